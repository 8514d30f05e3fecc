/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/estate.h"

#include "base/scope.h"
#include "base/text.h"
#include "import/candidates.h"
#include "import/plan.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define DEPTH_MAX 64 /* of folders; it also ends a cycle in the server's reply */
#define NAME_SIZE 512
#define VCENTER "VMware vCenter Server Appliance"
#define ORDER_MAX UINT64_C(1000)

/* --- names, paths and datastores -------------------------------------------------------------- */

/* vSphere escapes these three characters in names.  Returns the one that 'text' begins with,
 * or 0. */
static char
escaped_character(const char *text)
{
    if (has_prefix(text, "%25"))
        return '%';
    if (has_prefix(text, "%2f"))
        return '/';
    if (has_prefix(text, "%5c"))
        return '\\';
    return '\0';
}

/* 'to' may be 'name' itself. */
static const char *
unescape(const char *name, char to[NAME_SIZE])
{
    size_t length = 0;

    while (*name && length < NAME_SIZE - 1) {
        char plain = escaped_character(name);
        if (plain) {
            to[length++] = plain;
            name += 3;
        } else {
            to[length++] = *name++;
        }
    }

    to[length] = '\0';
    return to;
}

/* As plan_name(), but Latin letters only lose their accents. */
static const char *
simplify(const char *name, char *to, size_t size)
{
    /* For U+00C0 to U+00FF, which in UTF-8 are 0xc3 and a byte whose low six bits are the index. */
    static const char latin[] = "AAAAAAACEEEEIIIIDNOOOOOxOUUUUYTsaaaaaaaceeeeiiiidnooooo-ouuuuyty";
    char plain[NAME_SIZE] = "";

    for (size_t length = 0; *name && length < sizeof plain - 1; length++) {
        if (name[0] == '\xc3' && name[1]) {
            plain[length] = latin[name[1] & 63];
            name += 2;
        } else {
            plain[length] = *name++;
        }
    }
    return plan_name(plain, to, size);
}

/* A vApp and its guests have no parent among the folders, but one of the others. */
static json_t *
parent_of(const json_t *objects, const json_t *object)
{
    static const char *const keys[] = { "parentVApp", "parentFolder", "parent" };

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (soap_get(object, keys[i]))
            return json_object_get(objects, soap_text(object, keys[i]));
    return NULL;
}

/* Users see neither the root, nor the folder that each datacenter has for its virtual machines. */
static bool
is_hidden(const json_t *object)
{
    if (soap_is(object, "@type", "VirtualApp"))
        return false;
    return !soap_get(object, "parent") || soap_is(object, "parent/@type", "Datacenter");
}

static json_t *
path_of(const json_t *objects, const json_t *object)
{
    json_t *path = json_string(soap_text(object, "name"));

    for (int depth = 0; depth < DEPTH_MAX; depth++) {
        object = parent_of(objects, object);
        if (!object)
            break;
        if (is_hidden(object))
            continue;

        json_auto_t *below = path;
        path = json_pack("s++", soap_text(object, "name"), "/", soap_text(below, ""));
    }
    return path;
}

json_t *
estate_datacenter_path(const json_t *objects, const json_t *object)
{
    for (int depth = 0; depth < DEPTH_MAX; depth++) {
        if (!object || soap_is(object, "@type", "Datacenter"))
            break;
        object = parent_of(objects, object);
    }

    /* That is the name of the only datacenter of an ESXi host. */
    return object ? path_of(objects, object) : json_string("ha-datacenter");
}

json_t *
estate_datastore(const json_t *objects, const json_t *vm, size_t index)
{
    const json_t *ref;

    soap_foreach(vm, "datastore/ManagedObjectReference", i, ref) {
        /* A datastore that is hidden from this user does not count. */
        json_t *store = json_object_get(objects, soap_text(ref, ""));
        if (!store)
            continue;
        if (index == 0)
            return store;
        index--;
    }
    return NULL;
}

const char *
estate_volume_id(const json_t *datastore, char to[ESTATE_ID_SIZE])
{
    const char *url = soap_text(datastore, "summary/url");

    /* It is the last component of the URL, which may end with a slash. */
    for (const char *slash = strchr(url, '/'); slash && slash[1]; slash = strchr(url, '/'))
        url = slash + 1;
    snprintf(to, ESTATE_ID_SIZE, "%.*s", (int)strcspn(url, "/"), url);
    return to;
}

/* If '*path' begins with these three texts, advances it beyond them. */
static bool
skip_prefix(const char **path, const char *before, const char *name, const char *after)
{
    char prefix[NAME_SIZE + 8];

    snprintf(prefix, sizeof prefix, "%s%s%s", before, name, after);
    if (strncmp(*path, prefix, strlen(prefix)))
        return false;
    *path += strlen(prefix);
    return true;
}

/* The same for each way to name a datastore in a path. */
static bool
skip_datastore(const char **path, const json_t *store)
{
    const char *name = soap_text(store, "summary/name");
    char plain[NAME_SIZE];
    char id[ESTATE_ID_SIZE];

    unescape(name, plain);
    if (skip_prefix(path, "", estate_volume_id(store, id), "/"))
        return true;
    if (skip_prefix(path, "[", name, "] "))
        return true;
    if (skip_prefix(path, "[", plain, "] "))
        return true;
    return skip_prefix(path, "", plain, "/");
}

json_t *
estate_locate(const json_t *objects, const json_t *vm, const char **path)
{
    for (size_t i = 0;; i++) {
        json_t *store = estate_datastore(objects, vm, i);
        if (!store)
            return NULL;
        if (skip_datastore(path, store))
            return store;
    }
}

/* --- one guest -------------------------------------------------------------------------------- */

static enum estate_power
parse_power(const char *state)
{
    if (!strcmp(state, "poweredOff"))
        return POWER_OFF;
    if (!strcmp(state, "poweredOn"))
        return POWER_ON;
    if (!strcmp(state, "suspended"))
        return POWER_SUSPENDED;
    return POWER_UNKNOWN;
}

struct estate_runtime
estate_runtime(const json_t *vm)
{
    return (struct estate_runtime){
        .power = parse_power(soap_text(vm, "runtime.powerState")),
        .is_connected = soap_is(vm, "runtime.connectionState", "connected"),
    };
}

bool
estate_has_question(const json_t *vm)
{
    return soap_get(vm, "runtime.question") != NULL;
}

static void
add_snapshots(const json_t *node, const char *path, const char *name, json_t *found)
{
    const json_t *tree;

    soap_foreach(node, path, i, tree) {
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

bool
estate_has_tools(const json_t *vm)
{
    return !soap_is(vm, "guest.toolsRunningStatus", "guestToolsNotRunning");
}

bool
estate_has_address(const json_t *vm, const char *address)
{
    const json_t *net, *ip;
    bool has_it = soap_is(vm, "guest.ipAddress", address);

    soap_foreach(vm, "guest.net/GuestNicInfo", i, net) {
        soap_foreach(net, "ipConfig/ipAddress", n, ip)
            has_it |= soap_is(ip, "ipAddress", address);
        soap_foreach(net, "ipAddress", n, ip)
            has_it |= soap_is(ip, "", address);
    }
    return has_it && *address;
}

json_t *
estate_disk(const json_t *vm, size_t index)
{
    json_t *device;

    soap_foreach(vm, ESTATE_DEVICES, i, device)
        if (soap_is(device, "@xsi", "VirtualDisk") && index-- == 0)
            return device;
    return NULL;
}

/* Adds a problem if 'file' is on a datastore from which it cannot be read. */
static void
check_place(const json_t *objects, const json_t *vm, const char *file, json_t *machine)
{
    const json_t *store = estate_locate(objects, vm, &file);
    const char *type = soap_text(store, "summary/type");

    if (!soap_is(store, "summary/accessible", "true"))
        machine_problem(machine, "the datastore of %s is inaccessible, or hidden from this user",
                        file);
    else if (has_prefix(type, "vvol") || has_prefix(type, "pmem"))
        machine_problem(machine, "it is on %s, a %s datastore: move it to VMFS, NFS or vSAN first",
                        soap_text(store, "summary/name"), type);
    else if (has_prefix(type, "vsan") && estate_runtime(vm).power != POWER_OFF)
        machine_note(machine, "it is on vSAN: moving the running guest needs --cutover --cold");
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

/* Returns the name of a NIC's network.  For a distributed switch, the NIC has only the key of the
 * port group. */
static const char *
network_of(json_t *objects, const json_t *device)
{
    const char *key = soap_text(device, "backing/port/portgroupKey");
    const json_t *object;
    const char *id;

    if (!*key && soap_get(device, "backing/deviceName"))
        return soap_text(device, "backing/deviceName");
    if (!*key)
        return soap_text(device, "backing/opaqueNetworkId");

    json_object_foreach(objects, id, object)
        if (soap_is(object, "key", key))
            return soap_text(object, "name");
    return key;
}

json_t *
estate_network_names(json_t *objects)
{
    json_auto_t *used = json_object();
    json_t *names = json_array();
    char name[NAME_SIZE];
    const json_t *object;
    const char *key;

    json_object_foreach(objects, key, object) {
        const char *type = soap_text(object, "@type");
        if (has_suffix(type, "Network") || has_suffix(type, "Portgroup"))
            json_object_set_new(used, unescape(soap_text(object, "name"), name), json_array());
        estate_add_networks(objects, object, used);
    }

    json_object_foreach(used, key, object)
        json_array_append_new(names, json_string(key));
    return names;
}

void
estate_add_networks(json_t *objects, const json_t *vm, json_t *used)
{
    const json_t *device;
    char name[NAME_SIZE];

    soap_foreach(vm, ESTATE_DEVICES, i, device) {
        if (!soap_get(device, "macAddress"))
            continue;
        unescape(network_of(objects, device), name);
        if (!json_object_get(used, name))
            json_object_set_new(used, name, json_array());

        const char *id = soap_text(device, "backing/port/portgroupKey");
        if (!*id)
            id = soap_text(device, "backing/network");
        if (*id && !json_array_has_text(json_object_get(used, name), id))
            json_array_append_new(json_object_get(used, name), json_string(id));
    }
}

/* Returns the addresses that VMware Tools report for a NIC, except the link-local ones of IPv6. */
static json_t *
addresses_of(const json_t *vm, const char *mac)
{
    json_t *addresses = json_array();
    const json_t *net, *ip;

    soap_foreach(vm, "guest.net/GuestNicInfo", i, net) {
        if (strcasecmp(soap_text(net, "macAddress"), mac))
            continue;

        soap_foreach(net, "ipConfig/ipAddress", n, ip) {
            /* The guest chooses this text, so it can be anything. */
            const char *text = soap_text(ip, "ipAddress");
            bool is_address = !text[strspn(text, "0123456789abcdefABCDEF.:")];
            unsigned prefix = (unsigned)soap_number(ip, "prefixLength");
            if (is_address && !has_prefix(text, "fe80:"))
                json_array_append_new(addresses, json_sprintf("%.45s/%u", text, prefix));
        }
    }
    return addresses;
}

static bool
is_running(const json_t *vm)
{
    return estate_runtime(vm).power != POWER_OFF;
}

static void
add_nic(json_t *objects, const json_t *vm, const json_t *device, json_t *machine)
{
    const char *model = soap_text(device, "@xsi");
    const char *mac = soap_text(device, "macAddress");
    const char *link = is_running(vm) ? "connectable/connected" : "connectable/startConnected";
    char network[NAME_SIZE];

    if (has_prefix(model, "Virtual"))
        model += strlen("Virtual");
    unescape(network_of(objects, device), network);

    json_t *nic = machine_add_nic(machine, mac, model, network);
    member_set_flag(nic, "connected", soap_is(device, link, "true"));
    machine_set_nic_slot(nic, soap_text(device, "slotInfo/pciSlotNumber"));
    json_object_set_new(nic, "addresses", addresses_of(vm, mac));
}

static void
add_tag(json_t *machine, const char *text)
{
    const char *tags = json_str(machine, "tags");
    char name[GUEST_NAME_SIZE];
    char all[GUEST_TEXT_SIZE + 2];
    char item[GUEST_NAME_SIZE + 2];

    /* With commas around both, a search finds only whole tags. */
    snprintf(all, sizeof all, ",%s,", tags);
    snprintf(item, sizeof item, ",%s,", simplify(text, name, sizeof name));

    if (!*name || strlen(all) + strlen(name) > GUEST_TEXT_SIZE)
        machine_note(machine, "\"%s\" cannot become a tag", text);
    else if (!strcasestr(all, item))
        json_object_set_new(machine, "tags", json_pack("s++", tags, *tags ? "," : "", name));
}

/* Its tags in vCenter become tags here, and so do the folders that it is in. */
static void
add_tags(const json_t *objects, const json_t *vm, json_t *machine)
{
    const json_t *folder = vm;
    const json_t *tag;
    char name[NAME_SIZE];

    soap_foreach(vm, "@tags", i, tag)
        add_tag(machine, soap_text(tag, ""));

    for (int depth = 0; depth < DEPTH_MAX; depth++) {
        folder = parent_of(objects, folder);
        if (is_hidden(folder))
            break;
        add_tag(machine, unescape(soap_text(folder, "name"), name));
    }
}

/* It is the guest's place in the automatic start of its ESXi host. */
static void
add_start_order(const json_t *objects, const json_t *vm, json_t *machine)
{
    const json_t *host = json_object_get(objects, soap_text(vm, "runtime.host"));
    const json_t *entry;

    soap_foreach(host, "config.autoStart/powerInfo", i, entry) {
        uint64_t order = soap_number(entry, "startOrder");
        if (order && soap_is(entry, "key", soap_text(vm, "")))
            member_set_number(machine, "start_order", MIN_OF(order, ORDER_MAX));
    }
}

static void
check_state(const json_t *vm, json_t *machine)
{
    struct estate_runtime runtime = estate_runtime(vm);

    if (soap_get(vm, "@missing"))
        machine_problem(machine, "it is not accessible: %s", soap_text(vm, "@missing"));
    else if (!soap_get(vm, "config") || !runtime.is_connected)
        machine_problem(machine, "it is not accessible: %s",
                        soap_text(vm, "runtime.connectionState"));

    if (json_flag(machine, "tpm"))
        machine_problem(
            machine,
            "it has a vTPM: save its recovery keys, remove the vTPM and decrypt the guest first");
    else if (soap_get(vm, "config/keyId"))
        machine_problem(machine, "it is encrypted: decrypt it in VMware first");

    if (runtime.power == POWER_SUSPENDED)
        machine_problem(machine, "it is suspended: resume it, or power it off");
    if (estate_has_question(vm))
        machine_problem(machine, "it waits for the answer to a question in vSphere");
    if (soap_get(vm, "config/managedBy") || strstr(soap_text(vm, "config/annotation"), VCENTER) ||
        soap_is(soap_item(vm, "config/vAppConfig/product", 0), "name", VCENTER))
        machine_problem(machine, "it is part of vSphere, or managed by one of its extensions");

    if (is_running(vm) && !estate_has_tools(vm))
        machine_note(machine, "VMware Tools are not running: you must shut it down yourself");
}

static json_t *
new_machine(json_t *objects, const json_t *vm)
{
    const json_t *config = soap_get(vm, "config");
    const json_t *device;
    char name[NAME_SIZE];
    char simple[GUEST_NAME_SIZE];

    json_t *machine = machine_new(unescape(soap_text(vm, "name"), name));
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
    member_set_flag(machine, "running", is_running(vm));
    member_set_flag(machine, "template", soap_is(config, "template", "true"));

    soap_foreach(vm, ESTATE_DEVICES, i, device) {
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
    add_tags(objects, vm, machine);
    add_start_order(objects, vm, machine);
    return machine;
}

const char *
estate_unfrozen(const json_t *vm)
{
    const json_t *device;

    soap_foreach(vm, ESTATE_DEVICES, i, device) {
        if (has_prefix(soap_text(device, "backing/diskMode"), "independent"))
            return soap_text(device, "backing/fileName");
        if (soap_get(device, "sharedBus") && !soap_is(device, "sharedBus", "noSharing"))
            return "the disks of a shared SCSI bus";
        if (soap_is(device, "@xsi", "VirtualPCIPassthrough"))
            return "a guest with a PCI device of its host";
    }
    return NULL;
}

/* Takes over 'machine'. */
static struct estate_guest
guest_of(json_t *machine)
{
    return (struct estate_guest){
        .machine = machine,
        .id = json_str(machine, "id"),
        .name = json_str(machine, "name"),
        .path = json_str(machine, "path"),
        .import_as = json_str(machine, "import_as"),
        .nics = json_object_get(machine, "nics"),
        .start_order = member_number(machine, "start_order"),
        .is_running = json_flag(machine, "running"),
        .is_template = json_flag(machine, "template"),
        .problem = json_string_value(json_array_get(json_object_get(machine, "problems"), 0)),
    };
}

struct estate_guest
estate_describe(json_t *objects, const json_t *vm)
{
    return guest_of(new_machine(objects, vm));
}

/* --- selecting -------------------------------------------------------------------------------- */

/* Folders can have guests of the same name, which then all get their ID added to it. */
static void
make_names_unique(struct estate_list *all)
{
    json_auto_t *counts = json_object();
    char name[2 * GUEST_NAME_SIZE];
    char simple[GUEST_NAME_SIZE];

    for (size_t i = 0; i < all->count; i++) {
        const char *own = all->guests[i].import_as;
        member_set_number(counts, own, member_number(counts, own) + 1);
    }

    for (size_t i = 0; i < all->count; i++) {
        struct estate_guest *guest = &all->guests[i];
        if (*guest->import_as && member_number(counts, guest->import_as) <= 1)
            continue;

        snprintf(name, sizeof name, "%.48s-%.14s", guest->import_as, guest->id);
        member_set_text(guest->machine, "import_as", plan_name(name, simple, sizeof simple));
        guest->import_as = json_str(guest->machine, "import_as");
    }
}

static int
describe_all(json_t *objects, struct estate_list *ret_all, struct why *why)
{
    /* One more, as calloc() may return NULL for none. */
    struct estate_list all = { .guests = calloc(json_object_size(objects) + 1,
                                                sizeof *all.guests) };
    const json_t *object;
    const char *id;

    if (!all.guests)
        return WHY(why, -ENOMEM, "out of memory");

    json_object_foreach(objects, id, object)
        if (soap_is(object, "@type", "VirtualMachine"))
            all.guests[all.count++] = estate_describe(objects, object);
    make_names_unique(&all);

    *ret_all = all;
    return 0;
}

static bool
is_called(const struct estate_guest *guest, const char *name)
{
    return *name && (!strcmp(guest->name, name) || !strcmp(guest->path, name) ||
                     !strcmp(guest->import_as, name));
}

/* Finds the one guest that is called 'name'. */
static int
find(const struct estate_list *all, const char *name, struct estate_guest **ret_guest,
     struct why *why)
{
    json_auto_t *names = json_array();
    json_auto_t *matches = json_array();
    struct candidates text;

    for (struct estate_guest *guest = all->guests; guest < all->guests + all->count; guest++) {
        json_array_append_new(names, json_string(guest->name));
        if (!is_called(guest, name))
            continue;

        /* Guests in a vApp can even have the same path. */
        *ret_guest = guest;
        bool is_taken = json_array_has_text(matches, guest->path) || !strcmp(guest->path, name);
        json_array_append_new(matches, json_string(is_taken ? guest->import_as : guest->path));
    }

    size_t count = json_array_size(matches);
    if (count > 1)
        return WHY(why, BOT_EREFUSED, "%zu guests are called %s: give one of %s", count, name,
                   candidates_near(matches, "", &text));
    if (!count)
        return WHY(why, -ENOENT, "vSphere has no guest %s; it has %s", name,
                   candidates_near(names, name, &text));
    return 0;
}

static void
set_start_order(struct estate_guest *guest, uint64_t order)
{
    guest->start_order = order;
    if (order)
        member_set_number(guest->machine, "start_order", order);
    else
        json_object_del(guest->machine, "start_order");
}

static int
apply_order(struct estate_list *all, const char *order, struct why *why)
{
    CLEANUP_FREE char *copy = strdup(order);
    uint64_t place = 0;

    if (!*order)
        return 0;
    for (size_t i = 0; i < all->count; i++)
        set_start_order(&all->guests[i], 0);

    for (char *rest = copy; rest && *rest;) {
        struct estate_guest *guest = NULL;
        int error = find(all, strsep(&rest, ","), &guest, why);
        if (error)
            return error;
        assert(guest);
        set_start_order(guest, ++place);
    }
    return 0;
}

/* Checks that each name in 'guest' or 'only' matches exactly one guest. */
static int
check_names(const struct estate_list *all, const struct estate_selection *selection,
            struct why *why)
{
    struct estate_guest *unused;
    const json_t *name;
    size_t i;

    if (selection->guest)
        return find(all, selection->guest, &unused, why);

    json_array_foreach(selection->only, i, name) {
        int error = find(all, soap_text(name, ""), &unused, why);
        if (error)
            return error;
    }
    return 0;
}

static bool
matches_names(const struct estate_guest *guest, const struct estate_selection *selection)
{
    const json_t *name;
    size_t i;

    if (selection->guest)
        return is_called(guest, selection->guest);
    if (!selection->only)
        return true;

    json_array_foreach(selection->only, i, name)
        if (is_called(guest, soap_text(name, "")))
            return true;
    return false;
}

/* Returns a new array with the paths of all that has a guest below it, with slashes around each. */
static json_t *
list_folders(const struct estate_list *all)
{
    json_auto_t *seen = json_object();
    json_t *folders = json_pack("[s]", "/");

    for (size_t i = 0; i < all->count; i++) {
        const char *path = all->guests[i].path;
        for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
            json_auto_t *folder = json_pack("s+%", "/", path, (size_t)(slash + 1 - path));
            if (!json_flag(seen, soap_text(folder, "")))
                json_array_append(folders, folder);
            member_set_flag(seen, soap_text(folder, ""), true);
        }
    }
    return folders;
}

static bool
ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && !strcmp(text + strlen(text) - strlen(end), end);
}

/* Writes the path, as in list_folders(), of the one folder that is called 'name'.  That may have
 * vSphere's escapes, or the plain characters. */
static int
find_folder(const struct estate_list *all, const char *name, char to[PATH_MAX], struct why *why)
{
    json_auto_t *folders = list_folders(all);
    json_auto_t *matches = json_array();
    struct candidates text;
    char plain[NAME_SIZE];
    json_t *folder;
    size_t i;

    snprintf(to, PATH_MAX, "%s%s%s", *name == '/' ? "" : "/", name,
             has_suffix(name, "/") ? "" : "/");
    if (*name == '/' && json_array_has_text(folders, to))
        return 0;

    json_array_foreach(folders, i, folder) {
        const char *path = json_string_value(folder);
        if (ends_with(path, to) || ends_with(unescape(path, plain), to))
            json_array_append(matches, folder);
    }

    if (!json_array_size(matches))
        return WHY(why, -ENOENT, "vSphere has no folder %s with guests; it has %s", name,
                   candidates_near(folders, name, &text));
    if (json_array_size(matches) > 1)
        return WHY(why, BOT_EREFUSED, "%zu folders are called %s: give one of %s",
                   json_array_size(matches), name, candidates_near(matches, "", &text));
    snprintf(to, PATH_MAX, "%s", json_string_value(json_array_get(matches, 0)));
    return 0;
}

/* 'folder' is from find_folder(). */
static bool
is_selected(const json_t *objects, const struct estate_guest *guest,
            const struct estate_selection *selection, const char *folder)
{
    if (!matches_names(guest, selection))
        return false;
    if (strstr(guest->path, folder + 1) != guest->path)
        return false;
    return !selection->tag || json_flag(json_object_get(objects, guest->id), "@is_tagged");
}

static uint64_t
rank_of(const struct estate_guest *guest)
{
    return guest->start_order ? guest->start_order : UINT64_MAX;
}

/* Among guests of the same rank the stopped ones come last, as nobody waits for them. */
static bool
precedes(const struct estate_guest *one, const struct estate_guest *other)
{
    if (rank_of(one) != rank_of(other))
        return rank_of(one) < rank_of(other);
    if (one->is_running != other->is_running)
        return one->is_running;
    return strverscmp(one->path, other->path) < 0;
}

/* Drops the other guests, and sorts those that remain by insertion. */
static void
keep_selected(const json_t *objects, struct estate_list *list,
              const struct estate_selection *selection, const char *folder)
{
    size_t kept = 0;

    for (size_t i = 0; i < list->count; i++) {
        struct estate_guest guest = list->guests[i];
        if (!is_selected(objects, &guest, selection, folder)) {
            json_decref(guest.machine);
            continue;
        }

        size_t at = kept++;
        for (; at && precedes(&guest, &list->guests[at - 1]); at--)
            list->guests[at] = list->guests[at - 1];
        list->guests[at] = guest;
    }
    list->count = kept;
}

int
estate_select(json_t *objects, const struct estate_selection *selection,
              struct estate_list *ret_list, struct why *why)
{
    struct estate_list list = { 0 };
    char folder[PATH_MAX] = "/";

    int error = describe_all(objects, &list, why);
    if (error)
        return error;

    error = apply_order(&list, selection->order, why);
    if (!error)
        error = check_names(&list, selection, why);
    if (!error && selection->folder)
        error = find_folder(&list, selection->folder, folder, why);
    if (error) {
        estate_list_free(&list);
        return error;
    }

    keep_selected(objects, &list, selection, folder);
    *ret_list = list;
    return 0;
}

void
estate_list_free(struct estate_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        json_decref(list->guests[i].machine);
    free(list->guests);
    *list = (struct estate_list){ 0 };
}
