/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/pass.h"

#include "base/scope.h"
#include "import/calls.h"
#include "import/paths.h"
#include "import/read/vmx.h"
#include "import/vsphere/download.h"
#include "import/vsphere/files.h"

#include <fcntl.h>
#include <string.h>

#define LUNS_MAX 16
#define SAMPLES 32
#define SAMPLE_BYTES (UINT64_C(64) << 10)
#define MOUNT_PATH_SIZE sizeof(((struct datastore *)0)->path)

/* A datastore that this host reads directly. */
struct lun {
    const json_t *store;
    struct datastore mount;
};

struct pass {
    struct remote *remote;
    struct vsphere *client;
    enum pass_kind kind;
    struct web_files web;
    const json_t *home; /* the datastore of the .vmx file */
    char vmx[PATH_MAX]; /* its path there */
    struct lun luns[LUNS_MAX];
    size_t lun_count;
};

/* The block devices of one datastore, as struct datastore_source names them. */
struct devices {
    char first[PATH_MAX];
    char others[ESX_EXTENTS_MAX * PATH_MAX];
};

/* Returns the rest of a 'path' that is on that mount, or NULL. */
static const char *
below(const struct datastore *mount, const char *path)
{
    size_t length = strlen(mount->path);

    if (strncmp(path, mount->path, length) || path[length] != '/')
        return NULL;
    return path + length + 1;
}

/* Appends to a list that is separated by commas. */
static void
add_item(char *list, size_t size, const char *item)
{
    size_t length = strlen(list);
    snprintf(list + length, size - length, "%s%s", length ? "," : "", item);
}

/* --- LUNs ------------------------------------------------------------------------------------- */

static void
add_device(struct devices *devices, const char *path)
{
    if (*devices->first)
        add_item(devices->others, sizeof devices->others, path);
    else
        add_item(devices->first, sizeof devices->first, path);
}

/* ESXi names a LUN by its identifier, and so does udev.  A multipath device is preferred. */
static bool
find_device(const char *name, char to[PATH_MAX])
{
    static const struct {
        const char *esxi, *udev; /* what precedes the identifier */
    } prefixes[] = {
        { "naa.", "dm-uuid-mpath-3" }, { "naa.", "wwn-0x" },    { "eui.", "dm-uuid-mpath-2" },
        { "eui.", "scsi-2" },          { "eui.", "nvme-eui." },
    };

    /* The server chooses the name, which becomes part of a path, and of a list of paths. */
    if (strpbrk(name, "/,"))
        return false;

    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++) {
        if (!has_prefix(name, prefixes[i].esxi))
            continue;
        const char *id = name + strlen(prefixes[i].esxi);
        int length = snprintf(to, PATH_MAX, "/dev/disk/by-id/%s%s", prefixes[i].udev, id);
        if (length < PATH_MAX && !access(to, F_OK))
            return true;
    }
    return false;
}

/* Whether this host has all LUNs of the datastore. */
static bool
find_own_devices(const json_t *store, struct devices *devices)
{
    const json_t *extent;
    char path[PATH_MAX];

    soap_foreach(store, "info/vmfs/extent", i, extent) {
        if (!find_device(soap_text(extent, "diskName"), path))
            return false;
        add_device(devices, path);
    }
    return *devices->first != '\0';
}

/* Whether 'map', which is "DATASTORE=DEVICE,...", names the datastore.  "none" names none. */
static bool
find_mapped_devices(const json_t *store, const char *map, struct devices *devices)
{
    const char *name = soap_text(store, "summary/name");
    size_t length = strlen(name);
    CLEANUP_FREE char *copy = strdup(map);
    bool is_mapped = false;

    for (char *rest = copy; rest;) {
        const char *entry = strsep(&rest, ",");
        if (!strncmp(entry, name, length) && entry[length] == '=') {
            add_device(devices, entry + length + 1);
            is_mapped = true;
        }
    }
    return is_mapped;
}

/* Mounts the datastore if this host has its LUNs.  Otherwise its files will be downloaded. */
static int
open_lun(struct pass *pass, const json_t *store)
{
    struct job *job = pass->remote->batch->job;
    const char *map = json_str(pass->remote->journal.options, "luns");
    struct devices devices = { 0 };

    bool is_here = *map ? find_mapped_devices(store, map, &devices)
                        : find_own_devices(store, &devices);
    if (!is_here)
        return 0;

    const struct datastore_source source = {
        .device = devices.first,
        .extents = devices.others,
        .version = (unsigned)soap_number(store, "info/vmfs/majorVersion"),
        .warm = pass->kind == PASS_WARM,
    };
    struct lun *lun = &pass->luns[pass->lun_count++];
    lun->store = store;
    int error = datastore_open(job, &source, &lun->mount);
    if (error)
        return WHY(&job->why, error, "the LUN of %s: %s; --luns none uses HTTPS",
                   soap_text(store, "summary/name"), job->why.text);
    return 0;
}

static int
open_luns(struct pass *pass)
{
    for (size_t i = 0; pass->lun_count < LUNS_MAX; i++) {
        const json_t *store = estate_datastore(pass->client->objects, pass->remote->vm, i);
        if (!store)
            break;

        int error = open_lun(pass, store);
        if (error)
            return error;
    }
    return 0;
}

/* --- comparing a LUN with what ESXi sends ----------------------------------------------------- */

/* Compares parts of a file that is larger than SAMPLE_BYTES; 'whole' is the comparison of all of
 * it.  Half of the samples are where our reader sees data, since most of a thin disk is holes. */
static int
compare_samples(const struct download *whole)
{
    uint64_t size = whole->to;

    for (uint64_t n = 0; n <= SAMPLES; n++) {
        uint64_t at = (size - SAMPLE_BYTES) / SAMPLES * n;
        if (n % 2) {
            off_t data = lseek(whole->fd, (off_t)at, SEEK_DATA);
            if (data >= 0)
                at = (uint64_t)data;
        }

        struct download sample = *whole;
        sample.offset = at;
        sample.from = at;
        sample.to = MIN_OF(at + SAMPLE_BYTES, size);
        int error = download_run(&sample);
        if (error)
            return error;
    }
    return 0;
}

/* Guards against a wrong LUN, and against a fault in our reader of VMFS. */
static int
compare_file(const struct pass *pass, const struct lun *lun, const char *path)
{
    struct batch *batch = pass->remote->batch;
    const char *name = below(&lun->mount, path);
    struct http_request head = { .is_head = true };

    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return WHY_ERRNO(&batch->job->why, name);
    int error = vsphere_file(pass->client, lun->store, name, &head);
    if (error)
        return error;

    uint64_t size = (uint64_t)head.length;
    bool has_same_size = lseek(fd, 0, SEEK_END) == head.length;
    const struct download whole = {
        .batch = batch,
        .datastore = lun->store,
        .path = name,
        .fd = fd,
        .to = size,
        .compares = true,
    };

    job_step(batch->job, size, "%s: comparing %s on the LUN with ESXi's",
             pass->remote->journal.name, paths_name(name));
    if (!has_same_size)
        error = -EILSEQ;
    else if (batch->args.import.verify || size <= SAMPLES * SAMPLE_BYTES)
        error = download_run(&whole);
    else
        error = compare_samples(&whole);

    if (error != -EILSEQ)
        return error;
    return WHY(&batch->job->why, BOT_ECORRUPT,
               "%s on the LUN differs from what ESXi sends: if this is the right LUN, "
               "report that, and repeat the command with --luns none",
               name);
}

/* Skips a file that this command has compared already, unless its stamp has changed since. */
static int
compare_once(const struct pass *pass, const struct lun *lun, const char *path, json_t *stamp)
{
    json_t *compared = pass->remote->compared;
    json_auto_t *key = json_pack("s++", soap_text(lun->store, ""), "/", below(&lun->mount, path));

    if (!json_equal(json_object_get(compared, soap_text(key, "")), stamp)) {
        int error = compare_file(pass, lun, path);
        if (error)
            return error;
    }

    json_object_set(compared, soap_text(key, ""), stamp);
    return 0;
}

/* 'files' has the stamp of each file that the importer reads, by its path. */
static int
check_lun(const struct pass *pass, const struct lun *lun, json_t *machine, json_t *files)
{
    const char *path;
    json_t *stamp;

    int error = datastore_verify(&lun->mount, files, machine, pass->client->why);
    if (error)
        return error;

    json_object_foreach(files, path, stamp) {
        if (!below(&lun->mount, path))
            continue;
        machine_note(machine, "datastore %s is read from its LUN",
                     soap_text(lun->store, "summary/name"));

        /* A file that ESXi does not serve while the guest runs is compared after its shutdown. */
        error = compare_once(pass, lun, path, stamp);
        if (error == -EBUSY && pass->kind == PASS_WARM)
            return 0;
        if (error)
            return error;
    }
    return 0;
}

/* --- the importer's hooks (struct job_hooks) -------------------------------------------------- */

static int
copy_flat(struct job *job, const json_t *extent, const char *target)
{
    const struct pass *pass = job->hooks_data;

    /* qemu-img copies what is not to be downloaded. */
    const char *path = below(&pass->web.mount, json_str(extent, "path"));
    if (!path)
        return 1;
    const json_t *store = estate_locate(pass->client->objects, pass->remote->vm, &path);
    if (!store)
        return 1;

    CLEANUP_CLOSE int fd = open(target, O_WRONLY | O_DIRECT | O_CLOEXEC);
    if (fd < 0)
        return WHY_ERRNO(&job->why, "cannot write to the volume");

    const struct download download = {
        .batch = pass->remote->batch,
        .datastore = store,
        .path = path,
        .offset = member_number(extent, "offset"),
        .fd = fd,
        .to = member_number(extent, "bytes"),
    };
    return download_run(&download);
}

static int
check_idle(struct job *job, json_t *machine, json_t *files)
{
    const struct pass *pass = job->hooks_data;

    int error = web_files_explain(&pass->web, 0, &job->why);
    if (error)
        return error;

    if (pass->kind != PASS_WARM) {
        error = remote_refresh(pass->remote);
        if (error)
            return error;
        if (!remote_is_off(pass->remote))
            return WHY(&job->why, -EBUSY, "it was started in VMware during the copy");
    }

    for (size_t i = 0; i < pass->lun_count; i++) {
        error = check_lun(pass, &pass->luns[i], machine, files);
        if (error)
            return error;
    }
    return 0;
}

/* A .vmx file names a disk relative to its own folder, or by its absolute path on ESXi. */
static int
locate(struct job *job, const char *file, char *to, size_t size)
{
    static const char volumes[] = "/vmfs/volumes/";
    const struct pass *pass = job->hooks_data;
    const json_t *store = pass->home;
    const char *rest = file;
    char folder[PATH_MAX] = ".";
    char id[ESTATE_ID_SIZE];

    if (*file == '/') {
        if (has_prefix(file, volumes))
            rest += strlen(volumes);
        store = estate_locate(pass->client->objects, pass->remote->vm, &rest);
    } else {
        paths_folder(pass->vmx, folder);
    }
    if (!store)
        return WHY(&job->why, -ENOENT, "%s is on none of the guest's datastores", file);

    /* It is downloaded, unless its LUN is mounted. */
    snprintf(to, size, "%s/%s/%s/%s", pass->web.mount.path, estate_volume_id(store, id), folder,
             rest);
    for (const struct lun *lun = pass->luns; lun < pass->luns + pass->lun_count; lun++)
        if (lun->store == store)
            snprintf(to, size, "%s/%s/%s", lun->mount.path, folder, rest);
    return 0;
}

/* The journal has the NIC as it was before the cutover disconnected it. */
static void
complete_nic(const struct journal *journal, json_t *machine, json_t *nic)
{
    const json_t *known, *address;
    size_t i, n;

    json_array_foreach(journal->nics, i, known) {
        if (!member_is(nic, "mac", json_str(known, "mac")))
            continue;

        json_object_set(nic, "network", json_object_get(known, "network"));
        json_object_set(nic, "connected", json_object_get(known, "connected"));
        json_array_foreach(json_object_get(known, "addresses"), n, address)
            machine_note(machine, "the NIC %s had the address %s", json_str(nic, "mac"),
                         soap_text(address, ""));
    }
}

static void
complete(struct job *job, json_t *machine)
{
    static const char *const keys[] = { "name", "description", "tags", "template", "start_order" };
    const struct pass *pass = job->hooks_data;
    const json_t *described = pass->remote->guest->machine;
    json_t *nic;
    size_t i;

    for (i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set(machine, keys[i], json_object_get(described, keys[i]));

    machine_drop_note(machine, VMX_NOTE_UNCLEAN);
    json_array_extend(json_object_get(machine, "notes"), json_object_get(described, "notes"));

    json_array_foreach(json_object_get(machine, "nics"), i, nic)
        complete_nic(&pass->remote->journal, machine, nic);
}

static int
watch(struct job *job)
{
    const struct pass *pass = job->hooks_data;
    struct batch *batch = pass->remote->batch;

    if (!batch_is_space_check_due(batch))
        return 0;
    return batch_check_space(batch);
}

static const struct job_hooks hooks = {
    .complete = complete,
    .locate = locate,
    .check_idle = check_idle,
    .copy_flat = copy_flat,
    .watch = watch,
};

/* --- a pass ----------------------------------------------------------------------------------- */

/* Returns the journal's options.  The plan chooses the guest's UUID, and later passes keep that. */
static json_t *
options_of(const struct pass *pass)
{
    const struct journal *journal = &pass->remote->journal;
    json_t *options = json_pack("{s:{}}", "conf");

    json_object_update_new(options, json_deep_copy(journal->options));
    if (pass->kind != PASS_PLAN)
        member_set_text(json_object_get(options, "conf"), "uuid", journal->uuid);
    return options;
}

/* Lends the job to the importer, with the guest's .vmx file as the source. */
static int
run_importer(struct pass *pass, json_t **ret_result)
{
    struct job *job = pass->remote->batch->job;
    const struct import_args *given = &pass->remote->batch->args.import;
    const char *web = pass->web.mount.path;
    char id[ESTATE_ID_SIZE];
    char source[MOUNT_PATH_SIZE + ESTATE_ID_SIZE + PATH_MAX];
    char mounts[(1 + LUNS_MAX) * MOUNT_PATH_SIZE] = "";

    snprintf(source, sizeof source, "%s/%s/%s", web, estate_volume_id(pass->home, id), pass->vmx);
    add_item(mounts, sizeof mounts, web);
    for (size_t i = 0; i < pass->lun_count; i++)
        add_item(mounts, sizeof mounts, pass->luns[i].mount.path);

    /* The importer adds the guest's UUID to the list even in a plan, so it gets a copy. */
    json_auto_t *uuids = json_deep_copy(given->uuids);
    json_auto_t *options = options_of(pass);

    /* --verify is for the passes that end the command: not for the warm ones of a cutover. */
    bool is_warm = pass->kind == PASS_WARM;
    bool verifies = given->verify && is_warm == given->warm;

    job->args = (struct import_args){
        .source = source,
        .extents = "",
        .allow = mounts,
        .guest = "",
        .mount_point = given->mount_point,
        .socket = given->socket,
        .uuids = uuids,
        .level = given->level,
        .has_ports = given->has_ports,
        .name = pass->remote->journal.name,
        .options = options,
        .warm = is_warm,
        .cutover = pass->kind == PASS_CUTOVER,
        .dry_run = pass->kind == PASS_PLAN,
        .plan_only = pass->kind == PASS_PLAN,
        .virtio = given->virtio && !is_warm,
        .verify = verifies,
    };
    job->hooks = &hooks;
    job->hooks_data = pass;

    int error = import_run(job, ret_result);

    job->args = *given;
    job->hooks = NULL;
    job->hooks_data = NULL;
    return error;
}

/* pass_run() unmounts what this has mounted, also after an error. */
static int
mount_and_import(struct pass *pass, json_t **ret_result)
{
    struct batch *batch = pass->remote->batch;

    int error = web_files_open(&pass->web, pass->client, pass->remote->vm, batch->folder);
    if (error)
        return error;
    if (pass->kind != PASS_PLAN) {
        error = open_luns(pass);
        if (error)
            return error;
    }

    error = run_importer(pass, ret_result);
    if (!error)
        return 0;

    /* The importer sees only an I/O error where the server of a mount knows the cause. */
    for (size_t i = 0; i < pass->lun_count; i++)
        error = datastore_explain(&pass->luns[i].mount, error, &batch->job->why);
    return error;
}

int
pass_run(struct remote *remote, enum pass_kind kind, json_t **report)
{
    struct batch *batch = remote->batch;
    struct pass pass = { .remote = remote, .client = &batch->client, .kind = kind };
    json_auto_t *result = NULL;

    const char *vmx = soap_text(remote->vm, "config/files/vmPathName");
    pass.home = estate_locate(pass.client->objects, remote->vm, &vmx);
    snprintf(pass.vmx, sizeof pass.vmx, "%s", vmx);

    int error = mount_and_import(&pass, &result);
    if (error)
        error = web_files_explain(&pass.web, error, &batch->job->why);

    while (pass.lun_count)
        datastore_close(&pass.luns[--pass.lun_count].mount);
    web_files_close(&pass.web);

    json_decref(*report);
    *report = json_incref(json_array_get(json_object_get(result, "guests"), 0));
    return error;
}
