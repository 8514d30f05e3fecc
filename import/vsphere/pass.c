/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/pass.h"

#include "base/clock.h"
#include "base/scope.h"
#include "import/calls.h"
#include "import/paths.h"
#include "import/read/vmx.h"
#include "import/vsphere/download.h"
#include "import/vsphere/estate.h"
#include "import/vsphere/files.h"

#include <fcntl.h>
#include <string.h>

#define LUNS_MAX 16
#define SAMPLES 32
#define SAMPLE_BYTES (UINT64_C(64) << 10)

struct pass {
    struct remote *remote;
    struct vsphere *client;
    enum pass_kind kind;
    struct web_files web;
    const json_t *home; /* the datastore of the .vmx file */
    char vmx[PATH_MAX]; /* its path there */
    struct lun {
        const json_t *store;
        struct datastore mount;
    } luns[LUNS_MAX];
    size_t lun_count;
};

/* Returns the rest of a 'path' that is on that mount, or NULL. */
static const char *
below(const struct datastore *mount, const char *path)
{
    size_t length = strlen(mount->path);
    return !strncmp(path, mount->path, length) && path[length] == '/' ? path + length + 1 : NULL;
}

/* --- LUNs ------------------------------------------------------------------------------------- */

static void
add_item(json_t *object, const char *key, const char *item)
{
    const char *list = json_str(object, key);
    json_object_set_new(object, key, json_pack("s++", list, *list ? "," : "", item));
}

static void
add_device(json_t *args, const char *path)
{
    add_item(args, *json_str(args, "source") ? "extents" : "source", path);
}

/* ESXi names a LUN by its identifier, and so does udev. */
static bool
find_device(const char *name, char to[PATH_MAX])
{
    static const char *const links[][2] = {
        { "naa.", "dm-uuid-mpath-3" }, { "naa.", "wwn-0x" },    { "eui.", "dm-uuid-mpath-2" },
        { "eui.", "scsi-2" },          { "eui.", "nvme-eui." },
    };
    for (size_t i = 0; i < ARRAY_SIZE(links) && !strpbrk(name, "/,"); i++)
        if (has_prefix(name, links[i][0]) &&
            snprintf(to, PATH_MAX, "/dev/disk/by-id/%s%s", links[i][1], name + 4) < PATH_MAX &&
            !access(to, F_OK))
            return true;
    return false;
}

/* Returns the arguments of datastore_open(), or NULL. */
static json_t *
devices_of(const json_t *store, const char *map)
{
    const char *name = soap_text(store, "summary/name");
    CLEANUP_FREE char *copy = strdup(map);
    json_auto_t *args = json_object();
    const json_t *extent;
    char path[PATH_MAX];
    for (char *rest = copy, *entry; (entry = strsep(&rest, ","));)
        if (!strncmp(entry, name, strlen(name)) && entry[strlen(name)] == '=')
            add_device(args, entry + strlen(name) + 1);
    for (size_t i = 0; !*map && (extent = soap_item(store, "info/vmfs/extent", i)); i++) {
        if (!find_device(soap_text(extent, "diskName"), path))
            return NULL;
        add_device(args, path);
    }
    return json_object_size(args) ? json_incref(args) : NULL;
}

static int
open_luns(struct pass *pass, json_t *args)
{
    struct job *job = pass->remote->batch->job;
    const json_t *store;
    for (size_t i = 0; pass->lun_count < LUNS_MAX &&
                       (store = estate_datastore(pass->client->objects, pass->remote->vm, i));
         i++) {
        json_auto_t *devices = devices_of(store, json_str(args, "luns"));
        if (!devices)
            continue;
        struct lun *lun = &pass->luns[pass->lun_count++];
        lun->store = store;
        member_set_flag(devices, "warm", pass->kind == PASS_WARM);
        job->op.args = devices;
        int error = datastore_open(job, (unsigned)soap_number(store, "info/vmfs/majorVersion"),
                                   &lun->mount);
        job->op.args = args;
        if (error)
            return WHY(&job->why, error, "the LUN of %s: %s; --luns none uses HTTPS",
                       soap_text(store, "summary/name"), job->why.text);
        add_item(args, "allow", lun->mount.path);
    }
    return 0;
}

/* --- downloads -------------------------------------------------------------------------------- */

static int
copy_flat(struct job *job, const json_t *extent, const char *target)
{
    const struct pass *pass = job->hooks_data;
    const char *path = below(&pass->web.mount, json_str(extent, "path"));
    const json_t *store = path ? estate_locate(pass->client->objects, pass->remote->vm, &path)
                               : NULL;
    if (!store)
        return 1;
    CLEANUP_CLOSE int fd = open(target, O_WRONLY | O_DIRECT | O_CLOEXEC);
    if (fd < 0)
        return WHY_ERRNO(&job->why, "cannot write to the volume");
    return download_run(&(struct download){ pass->remote->batch, store, path,
                                            member_number(extent, "offset"), fd, 0,
                                            member_number(extent, "bytes") });
}

/* Half of the samples are where our reader sees data, since most of a thin disk is holes. */
static int
compare_file(const struct pass *pass, const struct lun *lun, const char *path)
{
    struct batch *batch = pass->remote->batch;
    struct http_request head = { .is_head = true };
    const char *name = below(&lun->mount, path);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    int error = fd < 0 ? WHY_ERRNO(&batch->job->why, name)
                       : vsphere_file(pass->client, lun->store, name, &head);
    if (error)
        return error;
    uint64_t size = (uint64_t)head.length;
    bool is_whole = json_flag(batch->args, "verify") || size <= SAMPLES * SAMPLE_BYTES;
    error = lseek(fd, 0, SEEK_END) == head.length ? 0 : -EILSEQ;
    job_step(batch->job, size, "%s: comparing %s on the LUN with ESXi's", remote_name(pass->remote),
             paths_name(name));
    for (uint64_t n = 0; !error && n <= (is_whole ? 0 : SAMPLES); n++) {
        uint64_t at = (size - SAMPLE_BYTES) / SAMPLES * n;
        off_t data = n % 2 ? lseek(fd, (off_t)at, SEEK_DATA) : -1;
        at = data < 0 ? at : (uint64_t)data;
        error = download_run(&(struct download){ batch, lun->store, name, at, fd, at,
                                                 is_whole ? size : MIN_OF(at + SAMPLE_BYTES, size),
                                                 .compares = true });
    }
    if (error != -EILSEQ)
        return error;
    return WHY(&batch->job->why, BOT_ECORRUPT,
               "%s on the LUN differs from what ESXi sends: if this is the right LUN, "
               "report that, and repeat the command with --luns none",
               name);
}

/* --- the importer's hooks ----------------------------------------------------------------------
 */

/* A file that ESXi does not serve while the guest runs is compared after its shutdown. */
static int
check_lun(const struct pass *pass, const struct lun *lun, json_t *machine, json_t *files)
{
    const char *path;
    json_t *stamp;
    int error = datastore_verify(&lun->mount, files, machine, pass->client->why);
    json_object_foreach(files, path, stamp) {
        const char *name = below(&lun->mount, path);
        if (error || !name)
            continue;
        json_auto_t *key = json_pack("s++", soap_text(lun->store, ""), "/", name);
        machine_note(machine, "datastore %s is read from its LUN",
                     soap_text(lun->store, "summary/name"));
        if (!json_equal(json_object_get(pass->remote->compared, soap_text(key, "")), stamp))
            error = compare_file(pass, lun, path);
        if (!error)
            json_object_set(pass->remote->compared, soap_text(key, ""), stamp);
        if (error == -EBUSY && pass->kind == PASS_WARM)
            return 0;
    }
    return error;
}

static int
check_idle(struct job *job, json_t *machine, json_t *files)
{
    const struct pass *pass = job->hooks_data;
    int error = web_files_explain(&pass->web, 0, &job->why);
    if (!error && pass->kind != PASS_WARM &&
        !(error = vsphere_refresh(pass->client, pass->remote->vm)) && !remote_is_off(pass->remote))
        return WHY(&job->why, -EBUSY, "it was started in VMware during the copy");
    for (size_t i = 0; !error && i < pass->lun_count; i++)
        error = check_lun(pass, &pass->luns[i], machine, files);
    return error;
}

static int
locate(struct job *job, const char *file, char *to, size_t size)
{
    static const char volumes[] = "/vmfs/volumes/";
    const struct pass *pass = job->hooks_data;
    const char *rest = file + (has_prefix(file, volumes) ? strlen(volumes) : 0);
    const json_t *store = *file == '/'
                              ? estate_locate(pass->client->objects, pass->remote->vm, &rest)
                              : pass->home;
    char folder[PATH_MAX] = ".", id[ESTATE_ID_SIZE];
    if (!store)
        return WHY(&job->why, -ENOENT, "%s is on none of the guest's datastores", file);
    if (*file != '/')
        paths_folder(pass->vmx, folder);
    snprintf(to, size, "%s/%s/%s/%s", pass->web.mount.path, estate_volume_id(store, id), folder,
             rest);
    for (const struct lun *lun = pass->luns; lun < pass->luns + pass->lun_count; lun++)
        if (lun->store == store)
            snprintf(to, size, "%s/%s/%s", lun->mount.path, folder, rest);
    return 0;
}

static void
complete_nic(json_t *machine, json_t *nic, const json_t *known)
{
    const json_t *address;
    size_t i;
    json_object_set(nic, "network", json_object_get(known, "network"));
    json_object_set(nic, "connected", json_object_get(known, "connected"));
    json_array_foreach(json_object_get(known, "addresses"), i, address)
        machine_note(machine, "the NIC %s had the address %s", json_str(nic, "mac"),
                     soap_text(address, ""));
}

static void
complete(struct job *job, json_t *machine)
{
    static const char *const keys[] = { "name", "description", "tags", "template", "start_order" };
    const struct remote *remote = ((const struct pass *)job->hooks_data)->remote;
    json_t *nic, *known;
    size_t i, n;
    for (i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set(machine, keys[i], json_object_get(remote->machine, keys[i]));
    machine_drop_note(machine, VMX_NOTE_UNCLEAN);
    json_array_extend(json_object_get(machine, "notes"), json_object_get(remote->machine, "notes"));
    json_array_foreach(json_object_get(machine, "nics"), i, nic)
        json_array_foreach(json_object_get(remote->journal, "nics"), n, known)
            if (member_is(nic, "mac", json_str(known, "mac")))
                complete_nic(machine, nic, known);
}

static int
watch(struct job *job)
{
    struct batch *batch = ((const struct pass *)job->hooks_data)->remote->batch;
    return clock_now_ms() - batch->watched_ms >= BATCH_WATCH_MS ? batch_check_space(batch) : 0;
}

/* --- a pass ----------------------------------------------------------------------------------- */

static json_t *
args_of(const struct pass *pass)
{
    static const char *const keys[] = { "mount_point", "socket", "level", "has_ports", "uuids" };
    const json_t *given = pass->remote->batch->args, *journal = pass->remote->journal;
    char id[ESTATE_ID_SIZE];
    bool is_warm = pass->kind == PASS_WARM, is_plan = pass->kind == PASS_PLAN;
    json_t *args = json_pack(
        "{s:o, s:s, s:s, s:b, s:b, s:b, s:b, s:b, s:b, s:{}}", "source",
        json_sprintf("%s/%s/%s", pass->web.mount.path, estate_volume_id(pass->home, id), pass->vmx),
        "allow", pass->web.mount.path, "name", remote_name(pass->remote), "dry_run", is_plan,
        "plan_only", is_plan, "warm", is_warm, "cutover", pass->kind == PASS_CUTOVER, "virtio",
        json_flag(given, "virtio") && !is_warm, "verify",
        json_flag(given, "verify") && is_warm == json_flag(given, "warm"), "conf");
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set_new(args, keys[i], json_deep_copy(json_object_get(given, keys[i])));
    json_object_update_new(args, json_deep_copy(json_object_get(journal, "options")));
    if (!is_plan)
        member_set_text(json_object_get(args, "conf"), "uuid", json_str(journal, "uuid"));
    return args;
}

int
pass_run(struct remote *remote, enum pass_kind kind, json_t **report)
{
    static const struct job_hooks hooks = { complete, locate, check_idle, copy_flat, watch };
    struct batch *batch = remote->batch;
    struct job *job = batch->job;
    struct pass pass = { remote, &batch->client, kind };
    const char *vmx = soap_text(remote->vm, "config/files/vmPathName");
    pass.home = estate_locate(pass.client->objects, remote->vm, &vmx);
    snprintf(pass.vmx, sizeof pass.vmx, "%s", vmx);
    int error = web_files_open(&pass.web, pass.client, remote->vm, batch->folder);
    json_auto_t *args = args_of(&pass), *result = NULL;
    job->op.args = args;
    if (!error && kind != PASS_PLAN)
        error = open_luns(&pass, args);
    job->hooks = &hooks;
    job->hooks_data = &pass;
    if (!error && (error = import_run(job, &result)))
        for (size_t i = 0; i < pass.lun_count; i++)
            error = datastore_explain(&pass.luns[i].mount, error, &job->why);
    if (error)
        error = web_files_explain(&pass.web, error, &job->why);
    job->hooks = job->hooks_data = NULL;
    job->op.args = batch->args;
    while (pass.lun_count)
        datastore_close(&pass.luns[--pass.lun_count].mount);
    web_files_close(&pass.web);
    json_decref(*report);
    *report = json_incref(json_array_get(json_object_get(result, "guests"), 0));
    return error;
}
