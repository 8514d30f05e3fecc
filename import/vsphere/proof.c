/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/proof.h"

#include <string.h>

/* --- which guest ------------------------------------------------------------------------------ */

json_t *
proof_origin(const json_t *objects, const json_t *vm, const char *server)
{
    const char *vmx = soap_text(vm, "config/files/vmPathName");
    const json_t *store = estate_locate(objects, vm, &vmx);
    char id[ESTATE_ID_SIZE];

    return json_pack("{s:s, s:s, s:s, s:s++}", "server", server, "id", soap_text(vm, ""), "uuid",
                     soap_text(vm, "config/uuid"), "file", estate_volume_id(store, id), "/", vmx);
}

static bool
has_mac(const json_t *vm, const char *mac)
{
    const json_t *device;

    soap_foreach(vm, ESTATE_DEVICES, i, device)
        if (*mac && !strcasecmp(soap_text(device, "macAddress"), mac))
            return true;
    return false;
}

/* Release 0.5.0 has recorded only what the copy keeps of the guest. */
static bool
resembles(const struct journal *journal, const json_t *vm)
{
    json_auto_t *snapshots = estate_snapshots(vm, journal->snapshot);
    const json_t *nic;
    size_t i;

    if (json_array_size(snapshots) || !strcasecmp(journal->uuid, soap_text(vm, "config/uuid")))
        return true;
    json_array_foreach(journal->nics, i, nic)
        if (has_mac(vm, json_str(nic, "mac")))
            return true;
    return !json_array_size(journal->nics) && json_flag(journal->options, "new_identity");
}

bool
proof_is_about(const struct journal *journal, const json_t *vm, const json_t *origin)
{
    const json_t *known = journal->origin;

    if (!known)
        return resembles(journal, vm);

    /* Storage vMotion changes its file, and another way to the same host its server and ID. */
    if (json_same(known, origin, "server") && json_same(known, origin, "id"))
        return true;
    return json_same(known, origin, "file") && json_same(known, origin, "uuid");
}

/* --- snapshots -------------------------------------------------------------------------------- */

/* Fills 'path' with the snapshots from below 'node' to the current one, if that is there. */
static bool
find_path(const json_t *node, const char *key, const char *current, json_t *path)
{
    json_t *tree;

    soap_foreach(node, key, i, tree) {
        if (soap_is(tree, "snapshot", current) ||
            find_path(tree, "childSnapshotList", current, path)) {
            json_array_insert(path, 0, tree);
            return true;
        }
    }
    return false;
}

static json_t *
path_of(const json_t *vm)
{
    json_t *path = json_array();

    (void)find_path(vm, "snapshot/rootSnapshotList", soap_text(vm, "snapshot/currentSnapshot"),
                    path);
    return path;
}

static const json_t *
base_of(const json_t *disk)
{
    const json_t *backing = soap_get(disk, "backing");

    while (soap_get(backing, "parent"))
        backing = soap_get(backing, "parent");
    return backing;
}

/* Returns the names of the files below the one that the guest writes to, from the base up. */
static json_t *
frozen_files(const json_t *disk)
{
    json_t *names = json_array();

    for (const json_t *link = soap_get(disk, "backing/parent"); link;
         link = soap_get(link, "parent"))
        json_array_insert_new(names, 0, json_string(soap_text(link, "fileName")));
    return names;
}

static bool
begins_with(const json_t *array, const json_t *start)
{
    const json_t *item;
    size_t i;

    json_array_foreach(start, i, item)
        if (!json_equal(item, json_array_get(array, i)))
            return false;
    return true;
}

/* A consolidation merges files, and leaves the snapshots as they are. */
static bool
has_same_files(const json_t *basis, const json_t *now)
{
    const json_t *names;
    size_t i;

    json_array_foreach(json_object_get(basis, "files"), i, names)
        if (!begins_with(json_array_get(json_object_get(now, "files"), i), names))
            return false;
    return json_same(basis, now, "disks");
}

json_t *
proof_basis(const json_t *vm)
{
    json_auto_t *path = path_of(vm);
    json_t *snapshots = json_array();
    json_t *disks = json_array();
    json_t *files = json_array();
    const json_t *item;
    size_t i;

    json_array_foreach(path, i, item)
        json_array_append_new(snapshots, json_pack("s++", soap_text(item, "id"), " ",
                                                   soap_text(item, "createTime")));
    for (i = 0; (item = estate_disk(vm, i)); i++) {
        json_array_append_new(disks, json_pack("[s, s, s]", soap_text(item, "key"),
                                               soap_text(item, "capacityInKB"),
                                               soap_text(base_of(item), "fileName")));
        json_array_append_new(files, frozen_files(item));
    }
    return json_pack("{s:o, s:o, s:o}", "snapshots", snapshots, "disks", disks, "files", files);
}

bool
proof_basis_holds(const json_t *basis, const json_t *vm, bool with_disks)
{
    const json_t *needed = json_object_get(basis, "snapshots");
    json_auto_t *now = proof_basis(vm);

    if (!json_array_size(needed) || !begins_with(json_object_get(now, "snapshots"), needed))
        return false;
    return !with_disks || has_same_files(basis, now);
}

size_t
proof_count_later_snapshots(const json_t *basis, const json_t *vm)
{
    json_auto_t *path = path_of(vm);
    size_t known = json_array_size(json_object_get(basis, "snapshots"));

    return json_array_size(path) > known ? json_array_size(path) - known : 0;
}

json_t *
proof_newest_snapshot(const json_t *vm, const char *name)
{
    json_auto_t *path = path_of(vm);
    const json_t *newest = json_array_get(path, json_array_size(path) - 1);

    return soap_is(newest, "name", name) ? soap_get(newest, "snapshot") : NULL;
}

/* --- content ---------------------------------------------------------------------------------- */

/* The API reference guarantees that disks which are not being written to have equal data if their
 * content IDs are equal.  For a disk without one, any change of the guest counts. */
json_t *
proof_content(const json_t *vm)
{
    json_t *content = json_array();
    const json_t *disk;

    for (size_t i = 0; (disk = estate_disk(vm, i)); i++) {
        const char *id = soap_text(disk, "backing/contentId");
        json_array_append_new(content, json_pack("[s, s, s]", soap_text(disk, "key"),
                                                 soap_text(disk, "capacityInKB"),
                                                 *id ? id : soap_text(vm, "config/changeVersion")));
    }
    return content;
}

json_t *
proof_content_differs(void)
{
    return json_string("differs");
}

enum proof
proof_compare(const json_t *content, const json_t *vm)
{
    json_auto_t *now = proof_content(vm);

    if (!content)
        return PROOF_NONE;
    return json_equal(content, now) ? PROOF_SAME : PROOF_DIFFERS;
}
