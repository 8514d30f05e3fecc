/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/pass.h"

#include "base/scope.h"
#include "import/calls.h"
#include "import/paths.h"
#include "import/plan.h"
#include "import/read/vmx.h"
#include "import/vsphere/download.h"
#include "import/vsphere/files.h"
#include "import/vsphere/lease.h"
#include "import/vsphere/proof.h"
#include "import/vsphere/route.h"

#include <assert.h>
#include <fcntl.h>
#include <string.h>

#define LUNS_MAX 16
#define SAMPLES 32
#define LOCKED_MS UINT64_C(60000) /* a backup, or the end of a shutdown, may hold a file */
#define GLANCE_MS UINT64_C(300)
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
    const char *copy; /* the folder for PASS_COMPARE */
    json_t *before;   /* the guest's object when the pass began */
    bool exports;     /* its disks come from an export */
    bool has_opened;  /* the importer has opened them */
    struct web_files web;
    const json_t *home; /* the datastore of the .vmx file */
    char vmx[PATH_MAX]; /* its path there */
    struct lun luns[LUNS_MAX];
    size_t lun_count;
    json_t *disks; /* for the report of a plan, which opens none */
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

/* Mounts the datastore if this host has its LUNs.  Otherwise its files will be downloaded. */
static int
open_lun(struct pass *pass, const json_t *store)
{
    struct job *job = pass->remote->batch->job;
    struct lun_devices devices;

    if (!route_find_lun(pass->remote, store, &devices))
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
    struct http_request head = { .is_head = true, .is_impatient = pass->kind == PASS_WARM };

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

/* The files that the importer has opened must be those that the journal's basis is about.  Later,
 * snapshots may come and go above them. */
static int
check_frozen(const struct pass *pass)
{
    const struct remote *remote = pass->remote;
    json_auto_t *basis = proof_basis(remote->vm);
    const char *version = soap_text(pass->before, "config/changeVersion");

    bool is_same = json_equal(basis, remote->journal.basis) &&
                   soap_is(remote->vm, "config/changeVersion", version);
    if (!pass->has_opened && !is_same)
        return WHY(pass->client->why, -EAGAIN, "it keeps being changed in VMware");
    if (!proof_basis_holds(remote->journal.basis, remote->vm, pass->exports))
        return WHY(pass->client->why, -EAGAIN, "its snapshots were changed during the copy");
    return 0;
}

static int
check_off(const struct pass *pass)
{
    const struct remote *remote = pass->remote;
    json_auto_t *content = proof_content(pass->before);

    if (!remote_is_off(remote) || proof_compare(content, remote->vm) != PROOF_SAME)
        return WHY(pass->client->why, -EAGAIN, "it was started in VMware during the copy");
    if (pass->kind == PASS_CUTOVER &&
        !proof_basis_holds(remote->journal.basis, remote->vm, remote->journal.is_exported))
        return WHY(pass->client->why, -EAGAIN, "its snapshots were changed during the copy");
    return 0;
}

/* A file of a running guest is also locked if its snapshot has just been deleted.  Another pass is
 * cheap until the copy has begun, so the first one does not wait. */
static void
set_patience(const struct pass *pass)
{
    bool glances = pass->kind == PASS_WARM && !pass->has_opened && !pass->remote->was_locked;

    pass->client->locked_ms = glances ? GLANCE_MS : MIN_OF(LOCKED_MS, pass->client->busy_ms);
}

static int
check_idle(struct job *job, json_t *machine, json_t *files)
{
    struct pass *pass = job->hooks_data;

    int error = web_files_explain(&pass->web, 0, &job->why);
    if (!error)
        error = remote_refresh(pass->remote);
    if (!error)
        error = pass->kind == PASS_WARM ? check_frozen(pass) : check_off(pass);
    if (error)
        return error;
    pass->has_opened = true;
    set_patience(pass);

    for (size_t i = 0; i < pass->lun_count; i++) {
        error = check_lun(pass, &pass->luns[i], machine, files);
        if (error)
            return error;
    }
    return 0;
}

static int
describe_stream(struct job *job, const char *address, struct job_stream *ret_stream)
{
    const struct pass *pass = job->hooks_data;
    const json_t *disk = lease_find_disk(pass->before, address);
    const json_t *backing = soap_get(disk, "backing");

    if (!disk)
        return WHY(&job->why, -EAGAIN, "vSphere does not list its disk %s", address);
    *ret_stream = (struct job_stream){ .bytes = lease_disk_bytes(disk),
                                       .uuid = soap_text(backing, "uuid"),
                                       .names = json_array() };

    /* The export of a snapshot lacks the layer that the guest writes to. */
    if (pass->kind == PASS_WARM)
        backing = soap_get(backing, "parent");
    for (; backing; backing = soap_get(backing, "parent"))
        json_array_append_new(ret_stream->names,
                              json_string(paths_name(soap_text(backing, "fileName"))));
    if (json_array_size(ret_stream->names))
        return 0;

    json_decref(ret_stream->names);
    return WHY(&job->why, -EAGAIN, "its disk %s has no snapshot", address);
}

static int
copy_stream(struct job *job, const char *address, const char *target, bool compares)
{
    const struct pass *pass = job->hooks_data;
    const struct remote *remote = pass->remote;
    const json_t *snapshot = proof_newest_snapshot(pass->before, remote->journal.snapshot);

    if (pass->kind == PASS_WARM && !snapshot)
        return WHY(&job->why, -EAGAIN, "its snapshots were changed during the copy");
    CLEANUP_CLOSE int fd = open(target, (compares ? O_RDONLY : O_WRONLY | O_DIRECT) | O_CLOEXEC);
    if (fd < 0)
        return WHY_ERRNO(&job->why, "cannot open the copy");

    const struct lease_disk disk = {
        .vm = pass->before,
        .snapshot = pass->kind == PASS_WARM ? snapshot : NULL,
        .device = lease_find_disk(pass->before, address),
        .fd = fd,
        .compares = compares,
    };
    return lease_copy(remote->batch, &disk);
}

/* A .vmx file names a disk relative to its own folder, or by its absolute path on ESXi.  Returns
 * its datastore or NULL, and sets '*file' to what is below 'folder' there. */
static const json_t *
find_store(const struct pass *pass, const char **file, char folder[PATH_MAX])
{
    static const char volumes[] = "/vmfs/volumes/";

    if (**file != '/') {
        paths_folder(pass->vmx, folder);
        return pass->home;
    }

    snprintf(folder, PATH_MAX, ".");
    if (has_prefix(*file, volumes))
        *file += strlen(volumes);
    return estate_locate(pass->client->objects, pass->remote->vm, file);
}

static int
locate(struct job *job, const char *file, char *to, size_t size)
{
    const struct pass *pass = job->hooks_data;
    const char *rest = file;
    char folder[PATH_MAX];
    char id[ESTATE_ID_SIZE];

    const json_t *store = find_store(pass, &rest, folder);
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

static json_t *
describe_disk(const struct pass *pass, const json_t *disk, size_t number)
{
    const json_t *device = lease_find_disk(pass->before, json_str(disk, "address"));
    const char *file = json_str(disk, "file");
    struct lun_devices unused;
    char folder[PATH_MAX];

    const json_t *store = find_store(pass, &file, folder);
    bool has_lun = store && route_find_lun(pass->remote, store, &unused);
    const char *path = pass->exports ? "export" : has_lun ? "lun" : "https";
    return json_pack("{s:o, s:s, s:I, s:s}", "file", json_sprintf(PLAN_DISK_FILE, number), "source",
                     json_str(disk, "file"), "bytes", (json_int_t)lease_disk_bytes(device), "path",
                     path);
}

static void
complete(struct job *job, json_t *machine)
{
    static const char *const keys[] = { "name", "description", "tags", "template", "start_order" };
    const struct pass *pass = job->hooks_data;
    const json_t *described = pass->remote->guest->machine;
    json_t *item;
    size_t i;

    for (i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set(machine, keys[i], json_object_get(described, keys[i]));

    machine_drop_note(machine, VMX_NOTE_UNCLEAN);
    json_array_extend(json_object_get(machine, "notes"), json_object_get(described, "notes"));

    json_array_foreach(json_object_get(machine, "nics"), i, item)
        complete_nic(&pass->remote->journal, machine, item);
    json_array_foreach(json_object_get(machine, "disks"), i, item)
        json_array_append_new(pass->disks, describe_disk(pass, item, i));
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
    .describe_stream = describe_stream,
    .copy_stream = copy_stream,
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

/* Returns a list for the importer, which adds to it even in a plan.  The copy of an earlier cutover
 * is no obstacle, as it is discarded first. */
static json_t *
uuids_in_use(const struct pass *pass)
{
    const struct remote *remote = pass->remote;
    json_t *uuids = json_deep_copy(remote->batch->args.import.uuids);

    for (size_t i = json_array_size(uuids); remote->sight.copy != COPY_NONE && i-- > 0;)
        if (soap_is(json_array_get(uuids, i), "", remote->journal.uuid))
            json_array_remove(uuids, i);
    return uuids;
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

    json_auto_t *uuids = uuids_in_use(pass);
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
        .name = pass->remote->journal.name,
        .options = options,
        .mark = pass->remote->journal.snapshot,
        .warm = is_warm,
        .cutover = pass->kind == PASS_CUTOVER,
        .dry_run = pass->kind == PASS_PLAN,
        .plan_only = pass->kind == PASS_PLAN,
        .replaces = pass->remote->sight.copy != COPY_NONE,
        .streams = pass->exports,
        .virtio = given->virtio && !is_warm,
        .verify = verifies,
    };
    job->hooks = &hooks;
    job->hooks_data = pass;

    int error = pass->kind == PASS_COMPARE ? import_compare(job, pass->copy)
                                           : import_run(job, ret_result);

    job->args = *given;
    job->hooks = NULL;
    job->hooks_data = NULL;
    return error;
}

/* The caller unmounts what this has mounted, also after an error. */
static int
mount_and_import(struct pass *pass, json_t **ret_result)
{
    struct batch *batch = pass->remote->batch;

    int error = web_files_open(&pass->web, pass->client, pass->remote->vm, batch->folder);
    if (error)
        return error;

    /* A comparison must not share a fault of our reader of VMFS with the copy. */
    if (pass->kind != PASS_COMPARE && (!pass->exports || pass->kind == PASS_PLAN)) {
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

static void
add_paths(const struct pass *pass, json_t *report)
{
    json_t *disks = json_object_get(report, "disks");
    json_t *disk;
    size_t i;

    if (pass->kind == PASS_PLAN)
        json_array_extend(disks, pass->disks);
    json_array_foreach(disks, i, disk)
        member_set_text(disk, "path", json_str(json_array_get(pass->disks, i), "path"));
}

static bool
uses_export(const struct remote *remote, enum pass_kind kind)
{
    const struct route route = route_plan(remote);

    if (kind == PASS_WARM || (kind == PASS_PLAN && route.is_warm))
        return route.exports_snapshot;
    return route.has_no_files;
}

static int
run(struct remote *remote, enum pass_kind kind, const char *copy, json_t **report)
{
    struct batch *batch = remote->batch;
    json_auto_t *before = json_copy(remote->vm);
    json_auto_t *disks = json_array();
    json_auto_t *result = NULL;
    struct pass pass = {
        .remote = remote,
        .client = &batch->client,
        .kind = kind,
        .copy = copy,
        .before = before,
        .exports = uses_export(remote, kind),
        .disks = disks,
    };

    const char *vmx = soap_text(remote->vm, "config/files/vmPathName");
    pass.home = estate_locate(pass.client->objects, remote->vm, &vmx);
    snprintf(pass.vmx, sizeof pass.vmx, "%s", vmx);

    set_patience(&pass);
    int error = mount_and_import(&pass, &result);
    if (error)
        error = web_files_explain(&pass.web, error, &batch->job->why);

    while (pass.lun_count)
        datastore_close(&pass.luns[--pass.lun_count].mount);
    web_files_close(&pass.web);

    json_t *entry = json_array_get(json_object_get(result, "guests"), 0);
    if (!error && entry) {
        add_paths(&pass, entry);
        json_decref(*report);
        *report = json_incref(entry);
    }
    return error;
}

int
pass_run(struct remote *remote, enum pass_kind kind, json_t **report)
{
    assert(kind != PASS_COMPARE);
    return run(remote, kind, NULL, report);
}

int
pass_compare(struct remote *remote, const char *folder)
{
    json_auto_t *none = NULL;
    return run(remote, PASS_COMPARE, folder, &none);
}
