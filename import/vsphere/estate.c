/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/estate.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "import/plan.h"

#include <stdio.h>
#include <string.h>

#define DEPTH_MAX 64
#define NAME_SIZE 512
#define ORDER_MAX UINT64_C(1000)

/* vSphere escapes these three characters in names. */
static const char *
unescape(const char *name, char to[NAME_SIZE])
{
    size_t length = 0;
    while (*name && length < NAME_SIZE - 1) {
        const char *plain = has_prefix(name, "%25")   ? "%"
                            : has_prefix(name, "%2f") ? "/"
                            : has_prefix(name, "%5c") ? "\\"
                                                      : NULL;
        to[length++] = *(plain ? plain : name);
        name += plain ? 3 : 1;
    }
    to[length] = '\0';
    return to;
}

/* As plan_name(), but Latin letters only lose their accents. */
static const char *
simplify(const char *name, char *to, size_t size)
{
    static const char latin[] = "AAAAAAACEEEEIIIIDNOOOOOxOUUUUYTsaaaaaaaceeeeiiiidnooooo-ouuuuyty";
    char plain[NAME_SIZE] = "";
    for (size_t length = 0; *name && length < sizeof plain - 1; name++)
        plain[length++] = *(*name == '\xc3' && name[1] ? &latin[*++name & 63] : name);
    return plan_name(plain, to, size);
}

static json_t *
parent_of(const json_t *objects, const json_t *object)
{
    return json_object_get(objects, soap_text(object, "parent"));
}

/* Leaves out the root, and the folder that each datacenter has for its virtual machines. */
static json_t *
path_of(const json_t *objects, const json_t *object)
{
    json_t *path = json_string(soap_text(object, "name"));
    for (int depth = 0; depth < DEPTH_MAX && (object = parent_of(objects, object)); depth++) {
        if (!soap_get(object, "parent") || soap_is(object, "parent/@type", "Datacenter"))
            continue;
        json_auto_t *below = path;
        path = json_pack("s++", soap_text(object, "name"), "/", soap_text(below, ""));
    }
    return path;
}

json_t *
estate_datacenter_path(const json_t *objects, const json_t *object)
{
    for (int depth = 0; depth < DEPTH_MAX && object && !soap_is(object, "@type", "Datacenter");
         depth++)
        object = parent_of(objects, object);
    return object ? path_of(objects, object) : json_string("ha-datacenter");
}

json_t *
estate_datastore(const json_t *objects, const json_t *vm, size_t index)
{
    const json_t *ref;
    for (size_t i = 0; (ref = soap_item(vm, "datastore/ManagedObjectReference", i)); i++)
        if (json_object_get(objects, soap_text(ref, "")) && !index--)
            return json_object_get(objects, soap_text(ref, ""));
    return NULL;
}

const char *
estate_volume_id(const json_t *datastore, char to[ESTATE_ID_SIZE])
{
    const char *url = soap_text(datastore, "summary/url");
    for (const char *slash; (slash = strchr(url, '/')) && slash[1];)
        url = slash + 1;
    snprintf(to, ESTATE_ID_SIZE, "%.*s", (int)strcspn(url, "/"), url);
    return to;
}

static bool
skips(const char **path, const char *before, const char *name, const char *after)
{
    char prefix[NAME_SIZE + 8];
    snprintf(prefix, sizeof prefix, "%s%s%s", before, name, after);
    bool found = !strncmp(*path, prefix, strlen(prefix));
    *path += found ? strlen(prefix) : 0;
    return found;
}

json_t *
estate_locate(const json_t *objects, const json_t *vm, const char **path)
{
    json_t *store;
    char plain[NAME_SIZE], id[ESTATE_ID_SIZE];
    for (size_t i = 0; (store = estate_datastore(objects, vm, i)); i++) {
        const char *name = soap_text(store, "summary/name");
        if (skips(path, "", estate_volume_id(store, id), "/") || skips(path, "[", name, "] ") ||
            skips(path, "[", unescape(name, plain), "] ") || skips(path, "", plain, "/"))
            break;
    }
    return store;
}

static void
add_snapshots(const json_t *node, const char *path, const char *name, json_t *found)
{
    const json_t *tree;
    for (size_t i = 0; (tree = soap_item(node, path, i)); i++) {
        if (soap_is(tree, "name", name))
            json_array_append(found, soap_get(tree, "snapshot"));
        add_snapshots(tree, "childSnapshotList", name, found);
    }
}

json_t *
estate_snapshots(const json_t *vm, const char *name)
{
    json_t *found = json_array();
    if (*name)
        add_snapshots(vm, "snapshot/rootSnapshotList", name, found);
    return found;
}

/* --- one guest -------------------------------------------------------------------------------- */

static void
check_place(const json_t *objects, const json_t *vm, const char *file, json_t *machine)
{
    const json_t *store = estate_locate(objects, vm, &file);
    const char *type = soap_text(store, "summary/type");
    if (!soap_is(store, "summary/accessible", "true"))
        machine_problem(machine, "the datastore of %s is inaccessible, or hidden from this user",
                        file);
    else if (has_prefix(type, "vsan") || has_prefix(type, "vvol") || has_prefix(type, "pmem"))
        machine_problem(
            machine,
            "it is on %s, a %s datastore, whose disks are not files: move it to VMFS or NFS first",
            soap_text(store, "summary/name"), has_prefix(type, "vsan") ? "vSAN" : type);
}

static void
add_disk(const json_t *objects, const json_t *vm, const json_t *device, json_t *machine)
{
    const char *file = soap_text(device, "backing/fileName");
    json_t *disk = machine_add_disk(machine, file, "");
    member_set_number(disk, "capacity_bytes",
                      MIN_OF(soap_number(device, "capacityInKB"), UINT64_C(1) << 50) << 10);
    if (strstr(soap_text(device, "backing/@xsi"), "RawDisk"))
        machine_problem(machine,
                        "%s is a raw disk: detach it, and attach its LUN here with disk.N.lun",
                        file);
    if (soap_get(device, "backing/keyId"))
        machine_problem(machine, "%s is encrypted: decrypt it in VMware first", file);
    if (soap_is(device, "backing/sharing", "sharingMultiWriter"))
        machine_problem(machine, "%s is shared with other guests: detach it first", file);
    if (has_prefix(soap_text(device, "backing/diskMode"), "independent")) {
        member_set_flag(disk, "independent", true);
        machine_note(machine,
                     "snapshots do not freeze %s: moving the running guest needs --cutover --cold",
                     file);
    }
    check_place(objects, vm, file, machine);
}

static const char *
network_of(json_t *objects, const json_t *device)
{
    const char *key = soap_text(device, "backing/port/portgroupKey"), *id;
    const json_t *object;
    if (!*key)
        return soap_text(device, soap_get(device, "backing/deviceName")
                                     ? "backing/deviceName"
                                     : "backing/opaqueNetworkId");
    json_object_foreach(objects, id, object)
        if (soap_is(object, "key", key))
            return soap_text(object, "name");
    return key;
}

static void
add_nic(json_t *objects, const json_t *vm, const json_t *device, json_t *machine)
{
    const char *model = soap_text(device, "@xsi"), *mac = soap_text(device, "macAddress");
    const json_t *net, *ip;
    char name[NAME_SIZE];
    json_t *addresses = json_array(),
           *nic = machine_add_nic(machine, mac,
                                  model + (has_prefix(model, "Virtual") ? strlen("Virtual") : 0),
                                  unescape(network_of(objects, device), name));
    member_set_flag(nic, "connected",
                    soap_is(device,
                            json_flag(machine, "running") ? "connectable/connected"
                                                          : "connectable/startConnected",
                            "true"));
    machine_set_nic_slot(nic, soap_text(device, "slotInfo/pciSlotNumber"));
    for (size_t i = 0; (net = soap_item(vm, "guest.net/GuestNicInfo", i)); i++)
        for (size_t n = 0; !strcasecmp(soap_text(net, "macAddress"), mac) &&
                           (ip = soap_item(net, "ipConfig/ipAddress", n));
             n++) {
            const char *text = soap_text(ip, "ipAddress"); /* the guest chooses it */
            if (!has_prefix(text, "fe80:") && !text[strspn(text, "0123456789abcdefABCDEF.:")])
                json_array_append_new(addresses,
                                      json_sprintf("%.45s/%u", text,
                                                   (unsigned)soap_number(ip, "prefixLength")));
        }
    json_object_set_new(nic, "addresses", addresses);
}

static void
add_tag(json_t *machine, const char *text)
{
    char name[GUEST_NAME_SIZE], all[GUEST_TEXT_SIZE + 2], item[GUEST_NAME_SIZE + 2];
    const char *tags = json_str(machine, "tags");
    snprintf(all, sizeof all, ",%s,", tags);
    snprintf(item, sizeof item, ",%s,", simplify(text, name, sizeof name));
    if (!*name || strlen(all) + strlen(name) > GUEST_TEXT_SIZE)
        machine_note(machine, "\"%s\" cannot become a tag", text);
    else if (!strcasestr(all, item))
        json_object_set_new(machine, "tags", json_pack("s++", tags, *tags ? "," : "", name));
}

static void
add_labels(const json_t *objects, const json_t *vm, json_t *machine)
{
    const json_t *item, *host = json_object_get(objects, soap_text(vm, "runtime.host"));
    char name[NAME_SIZE];
    for (size_t i = 0; (item = soap_item(vm, "@tags", i)); i++)
        add_tag(machine, soap_text(item, ""));
    item = vm;
    for (int depth = 0;
         depth < DEPTH_MAX && soap_is(item = parent_of(objects, item), "parent/@type", "Folder");
         depth++)
        add_tag(machine, unescape(soap_text(item, "name"), name));
    for (size_t i = 0; (item = soap_item(host, "config.autoStart/powerInfo", i)); i++)
        if (soap_is(item, "key", soap_text(vm, "")) && soap_number(item, "startOrder"))
            member_set_number(machine, "start_order",
                              MIN_OF(soap_number(item, "startOrder"), ORDER_MAX));
}

static void
check_state(const json_t *vm, json_t *machine)
{
    if (soap_get(vm, "@missing") || !soap_get(vm, "config") ||
        !soap_is(vm, "runtime.connectionState", "connected"))
        machine_problem(machine, "it is not accessible: %s",
                        soap_text(vm, soap_get(vm, "@missing") ? "@missing"
                                                               : "runtime.connectionState"));
    if (json_flag(machine, "tpm"))
        machine_problem(
            machine,
            "it has a vTPM: save its recovery keys, remove the vTPM and decrypt the guest first");
    else if (soap_get(vm, "config/keyId"))
        machine_problem(machine, "it is encrypted: decrypt it in VMware first");
    if (soap_is(vm, "runtime.powerState", "suspended"))
        machine_problem(machine, "it is suspended: resume it, or power it off");
    if (soap_get(vm, "config/managedBy") ||
        strstr(soap_text(vm, "config/annotation"), "VMware vCenter Server Appliance"))
        machine_problem(machine, "it is part of vSphere, or managed by one of its extensions");
    if (json_flag(machine, "running") &&
        soap_is(vm, "guest.toolsRunningStatus", "guestToolsNotRunning"))
        machine_note(machine,
                     "VMware Tools are not running: shut it down yourself before --cutover");
}

json_t *
estate_describe(json_t *objects, const json_t *vm)
{
    char name[NAME_SIZE], simple[GUEST_NAME_SIZE];
    json_t *machine = machine_new(unescape(soap_text(vm, "name"), name));
    const json_t *config = soap_get(vm, "config"), *device;
    member_set_text(machine, "id", soap_text(vm, ""));
    member_set_text(machine, "import_as", simplify(name, simple, sizeof simple));
    json_object_set_new(machine, "path", path_of(objects, vm));
    machine_set_uuid(machine, soap_text(config, "uuid"));
    member_set_text(machine, "description", soap_text(config, "annotation"));
    member_set_text(machine, "os", soap_text(config, "guestId"));
    member_set_text(machine, "firmware", soap_is(config, "firmware", "efi") ? "uefi" : "bios");
    member_set_flag(machine, "secure_boot",
                    soap_is(config, "bootOptions/efiSecureBootEnabled", "true"));
    member_set_number(machine, "vcpus", soap_number(config, "hardware/numCPU"));
    member_set_number(machine, "memory_mib", soap_number(config, "hardware/memoryMB"));
    member_set_flag(machine, "running", !soap_is(vm, "runtime.powerState", "poweredOff"));
    member_set_flag(machine, "template", soap_is(config, "template", "true"));
    for (size_t i = 0; (device = soap_item(vm, ESTATE_DEVICES, i)); i++) {
        if (soap_is(device, "@xsi", "VirtualDisk"))
            add_disk(objects, vm, device, machine);
        else if (soap_is(device, "@xsi", "VirtualTPM"))
            member_set_flag(machine, "tpm", true);
        else if (soap_get(device, "macAddress"))
            add_nic(objects, vm, device, machine);
    }
    check_state(vm, machine);
    if (config)
        check_place(objects, vm, soap_text(config, "files/vmPathName"), machine);
    add_labels(objects, vm, machine);
    return machine;
}

/* --- selecting -------------------------------------------------------------------------------- */

static bool
is_in_folder(const json_t *machine, const char *folder)
{
    char plain[NAME_SIZE];
    json_auto_t *path = json_pack("s+", "/", json_str(machine, "path"));
    json_auto_t *part = json_pack("s++", *folder == '/' ? "" : "/", folder,
                                  has_suffix(folder, "/") ? "" : "/");
    if (!path || !part)
        return false;
    snprintf(plain, sizeof plain, "%s", json_string_value(path));
    strrchr(plain, '/')[1] = '\0';
    return strstr(plain, json_string_value(part)) ||
           strstr(unescape(plain, plain), json_string_value(part));
}

static int
find(const json_t *all, const char *name, json_t **ret_machine, struct why *why)
{
    size_t i, count = 0;
    json_t *machine;
    json_array_foreach(all, i, machine)
        if (json_says(machine, "name", name) || json_says(machine, "path", name) ||
            json_says(machine, "import_as", name)) {
            *ret_machine = machine;
            count++;
        }
    if (count > 1)
        return WHY(why, BOT_EREFUSED,
                   "%zu guests are called %s: give the path that --inspect shows", count, name);
    return count ? 0
                 : WHY(why, -ENOENT, "vSphere has no guest %s; --inspect lists its guests", name);
}

/* Folders can have guests of the same name, which then all get their ID. */
static json_t *
describe_all(json_t *objects)
{
    json_auto_t *counts = json_object();
    json_t *all = json_array(), *item;
    char name[2 * GUEST_NAME_SIZE], simple[GUEST_NAME_SIZE];
    const char *id;
    size_t i;
    json_object_foreach(objects, id, item)
        if (soap_is(item, "@type", "VirtualMachine"))
            json_array_append_new(all, estate_describe(objects, item));
    json_array_foreach(all, i, item)
        member_set_number(counts, json_str(item, "import_as"),
                          member_number(counts, json_str(item, "import_as")) + 1);
    json_array_foreach(all, i, item) {
        const char *own = json_str(item, "import_as");
        snprintf(name, sizeof name, "%.48s-%.14s", own, json_str(item, "id"));
        if (!*own || member_number(counts, own) > 1)
            member_set_text(item, "import_as", plan_name(name, simple, sizeof simple));
    }
    return all;
}

static int
apply_order(const json_t *all, const char *order, struct why *why)
{
    CLEANUP_FREE char *copy = strdup(order);
    json_t *machine = NULL;
    size_t i;
    int error = 0;
    json_array_foreach(*order ? all : NULL, i, machine)
        json_object_del(machine, "start_order");
    i = 0;
    for (char *rest = copy; !error && rest && *rest;)
        if (!(error = find(all, strsep(&rest, ","), &machine, why)))
            member_set_number(machine, "start_order", ++i);
    return error;
}

/* Stopped guests come last, as nobody waits for them. */
static bool
precedes(const json_t *one, const json_t *other)
{
    uint64_t own = member_number(one, "start_order") - 1,
             theirs = member_number(other, "start_order") - 1;
    if (own != theirs)
        return own < theirs;
    if (json_flag(one, "running") != json_flag(other, "running"))
        return json_flag(one, "running");
    return strverscmp(json_str(one, "path"), json_str(other, "path")) < 0;
}

int
estate_select(json_t *objects, const json_t *args, json_t **ret_guests, struct why *why)
{
    const char *folder = rpc_args_text(args, "folder"), *tag = rpc_args_text(args, "tag");
    const char *names = rpc_args_text(args, "guest")            ? "guest"
                        : json_is_array(soap_get(args, "only")) ? "only"
                                                                : NULL;
    json_auto_t *all = describe_all(objects), *named = json_object();
    json_t *machine = NULL, *name;
    size_t i;
    int error = apply_order(all, json_str(args, "order"), why);
    for (i = 0; !error && names && (name = soap_item(args, names, i)); i++)
        if (!(error = find(all, soap_text(name, ""), &machine, why)))
            member_set_flag(named, json_str(machine, "id"), true);
    if (error)
        return error;
    *ret_guests = json_array();
    json_array_foreach(all, i, machine) {
        const char *id = json_str(machine, "id");
        if ((names && !json_flag(named, id)) || (folder && !is_in_folder(machine, folder)) ||
            (tag && !json_array_has_text(soap_get(json_object_get(objects, id), "@tags"), tag)))
            continue;
        size_t at = json_array_size(*ret_guests);
        while (at && precedes(machine, json_array_get(*ret_guests, at - 1)))
            at--;
        json_array_insert(*ret_guests, at, machine);
    }
    return 0;
}
