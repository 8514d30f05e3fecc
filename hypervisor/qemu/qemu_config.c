/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Deciding what guest.conf leaves open, and the JSON of it:
 *
 *   {"version": 1, "machine": "pc-q35-7.2", "accel": "tcg", "cpu_model": "qemu64",
 *    "conf": {"name": "web1", "memory": "256M", ...}, "pci": {"display": 2, "nic0": 8, "disk0": 16, ...},
 *    "devices": {"bridges": true, "controllers": 0, "dimms": [], ...}}
 *
 * "conf" has the keys of guest.conf and is read by the same code, so a resolved configuration from another host (it
 * comes over the network in a migration) is checked like a file that somebody typed.
 */
#include "hypervisor/qemu/qemu_config.h"

#include "base/conf.h"
#include "base/scope.h"
#include "base/siphash.h"
#include "base/text.h"
#include "hypervisor/conf/guest_backend.h"
#include "hypervisor/conf/guest_clock.h"
#include "hypervisor/conf/guest_key.h"
#include "hypervisor/conf/guest_profile.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define PCI_SLOT_LAST 30u
#define PORT_SLOT_LAST 8191
#define SPARE_NIC_PORTS 2
#define SPARE_DISK_PORTS 4
#define GIB (1ull << 30)
#define PHYS_BITS_DEFAULT 40u
#define PVSCSI_CONTROLLERS ((1u << QEMU_CONTROLLER_SAS) - (1u << QEMU_CONTROLLER_PVSCSI))

void
qemu_derive_mac(const char *uuid, unsigned number, char ret_mac[18])
{
    static const uint8_t key[16] = "botella nic mac";
    char text[64];
    snprintf(text, sizeof text, "%s nic %u", uuid, number);
    uint64_t hash = siphash24(key, text, strlen(text));
    /* 02: locally administered, unicast; b0:7e for the eye. */
    snprintf(ret_mac, 18, "02:b0:7e:%02x:%02x:%02x", (unsigned)(hash >> 16 & 0xff), (unsigned)(hash >> 8 & 0xff),
             (unsigned)(hash & 0xff));
}

/* The slots by name, for JSON in both directions. */
struct slot {
    char name[16];
    unsigned *value;
};

#define SLOTS_MAX (5 + QEMU_ROOT_NICS + QEMU_ROOT_DISKS)

static size_t
list_slots(struct qemu_config *config, struct slot slots[SLOTS_MAX])
{
    size_t count = 0;
    slots[count++] = (struct slot){ "display", &config->display_slot };
    slots[count++] = (struct slot){ "rng", &config->rng_slot };
    slots[count++] = (struct slot){ "scsi", &config->scsi_slot };
    slots[count++] = (struct slot){ "usb", &config->usb_slot };
    slots[count++] = (struct slot){ "watchdog", &config->watchdog_slot };
    for (unsigned n = 0; n < QEMU_ROOT_NICS; n++) {
        slots[count].value = &config->nic_slots[n];
        snprintf(slots[count++].name, sizeof slots[0].name, "nic%u", n);
    }
    for (unsigned n = 0; n < QEMU_ROOT_DISKS; n++) {
        slots[count].value = &config->disk_slots[n];
        snprintf(slots[count++].name, sizeof slots[0].name, "disk%u", n);
    }
    return count;
}

struct qemu_address
qemu_disk_address(const struct qemu_config *config, unsigned n)
{
    if (config->ports[0])
        return (struct qemu_address){ QEMU_PORT_BUS + QEMU_PORT_DISK + n };
    if (n < QEMU_ROOT_DISKS && !config->conf.hotplug && !config->conf.disks[n].hotplug)
        return (struct qemu_address){ 0, config->disk_slots[n] };
    return (struct qemu_address){ 2 + n / QEMU_BRIDGE_DISKS, 1 + n % QEMU_BRIDGE_DISKS };
}

struct qemu_address
qemu_nic_address(const struct qemu_config *config, unsigned n)
{
    if (config->ports[0])
        return (struct qemu_address){ QEMU_PORT_BUS + n };
    if (n < QEMU_ROOT_NICS && !config->conf.hotplug && !config->conf.nics[n].hotplug)
        return (struct qemu_address){ 0, config->nic_slots[n] };
    return (struct qemu_address){ 1, 1 + n };
}

struct qemu_address
qemu_controller_address(const struct qemu_config *config, unsigned bit)
{
    static const unsigned on_ports[] = { QEMU_CONTROLLER_SCSI_BRIDGED, QEMU_CONTROLLER_PVSCSI, QEMU_CONTROLLER_SAS };
    for (unsigned i = 0; config->ports[0] && i < ARRAY_SIZE(on_ports); i++)
        if (bit == on_ports[i])
            return (struct qemu_address){ QEMU_PORT_BUS + QEMU_PORT_CONTROLLER + i };
    if (bit == QEMU_CONTROLLER_SCSI)
        return (struct qemu_address){ 0, config->scsi_slot };
    return (struct qemu_address){ 1, QEMU_SLOT_CONTROLLER + bit - QEMU_CONTROLLER_SCSI_BRIDGED };
}

/* Ports cannot be hot-added, and each makes the boot longer: so there are a few spare ones. */
static void
resolve_ports(struct qemu_config *config)
{
    const struct guest_conf *conf = &config->conf;
    unsigned nics = GUEST_NICS_MAX, disks = GUEST_DISKS_MAX;
    while (nics && !conf->nics[nics - 1].present)
        nics--;
    while (disks && !conf->disks[disks - 1].present)
        disks--;
    for (unsigned n = 0; n < GUEST_NICS_MAX && n < nics + SPARE_NIC_PORTS; n++)
        config->ports[n] = (uint16_t)(conf->nics[n].slot ? conf->nics[n].slot : GUEST_NIC_SLOT_MAX + 1 + n);
    for (unsigned n = QEMU_PORT_CONTROLLER; n < QEMU_PORTS && n < QEMU_PORT_DISK + disks + SPARE_DISK_PORTS; n++)
        config->ports[n] = (uint16_t)(GUEST_NIC_SLOT_MAX + 1 + n);
}

int
qemu_disk_controller(const struct qemu_config *config, unsigned n)
{
    const struct guest_disk *disk = &config->conf.disks[n];
    bool bridged = config->conf.hotplug || disk->hotplug;
    if (disk->reservations)
        return -1;              /* it is a controller itself, in the disk's slot */
    switch (disk->bus) {
    case GUEST_BUS_SCSI: return bridged ? QEMU_CONTROLLER_SCSI_BRIDGED : QEMU_CONTROLLER_SCSI;
    case GUEST_BUS_PVSCSI: return QEMU_CONTROLLER_PVSCSI + (int)n / QEMU_PVSCSI_TARGETS;
    case GUEST_BUS_LSI_SAS: return QEMU_CONTROLLER_SAS + (int)n / QEMU_SAS_TARGETS;
    default: return -1;
    }
}

uint64_t
qemu_base_memory(const struct qemu_config *config)
{
    uint64_t bytes = config->conf.memory_bytes;
    for (unsigned k = 0; k < config->dimm_count; k++)
        bytes -= config->dimm_bytes[k];
    return bytes;
}

static unsigned
needed_controllers(const struct qemu_config *config)
{
    unsigned controllers = 0;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        int bit = config->conf.disks[n].present ? qemu_disk_controller(config, n) : -1;
        controllers |= bit < 0 ? 0 : 1u << bit;
    }
    return controllers;
}

static bool
needs_bridges(const struct qemu_config *config)
{
    const struct guest_conf *conf = &config->conf;
    bool needs = conf->hotplug || conf->agent || conf->balloon || conf->cloud_init ||
                 conf->passthrough[0] || config->controllers >> QEMU_CONTROLLER_SCSI_BRIDGED;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        needs = needs || (conf->disks[n].present && qemu_disk_address(config, n).bridge);
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        needs = needs || (conf->nics[n].present && qemu_nic_address(config, n).bridge);
    return needs;
}

/* Whoever serves a disk past QEMU reads and writes the guest's memory. */
static bool
needs_shared_memory(const struct guest_conf *conf)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].present && (conf->disks[n].backend == GUEST_BACKEND_VHOST_USER || conf->disks[n].reservations))
            return true;
    return false;
}

/* Whether a model such as "host,-avx2" or "host,avx2=off" turns the feature off. */
static bool
is_masked(const char *model, const char *feature, int length)
{
    char pattern[256];
    snprintf(pattern, sizeof pattern, "*,@(-%.*s|%.*s=@(off|no|false))?(,*)", length, feature, length, feature);
    return !fnmatch(pattern, model, FNM_EXTMATCH);
}

void
qemu_config_record_cpu(struct qemu_config *config, const char *vendor, const char *features)
{
    bool passes_through = !fnmatch("@(host|max)?(,*)", config->cpu_model, FNM_EXTMATCH);
    snprintf(config->cpu_vendor, sizeof config->cpu_vendor, "%s", vendor ? vendor : "");

    size_t used = 0;
    config->cpu_features[0] = '\0';
    for (const char *next = features && passes_through ? features : ""; *next; next += strspn(next, " ")) {
        size_t length = strcspn(next, " ");
        if (length && used + length + 1 < sizeof config->cpu_features && !is_masked(config->cpu_model, next, (int)length))
            used += (size_t)snprintf(config->cpu_features + used, sizeof config->cpu_features - used, "%s%.*s", used ? " " : "",
                                     (int)length, next);
        next += length;
    }
}

/* 'offset' may be NULL or invalid; it then is the one that QEMU starts with. */
static void
record_clock(struct qemu_config *config, const char *offset)
{
    int64_t seconds;
    if (!offset || !guest_clock_parse(offset, &seconds))
        seconds = guest_clock_offset(&config->conf, time(NULL));
    (void)guest_clock_format(seconds, config->clock_offset);
}

/* Returns its clock_offset, or NULL if that is still the one that QEMU starts with. */
static const char *
changed_clock(const struct qemu_config *config)
{
    char base[GUEST_OFFSET_SIZE] = "";
    (void)guest_clock_format(guest_clock_offset(&config->conf, time(NULL)), base);
    return config->clock_offset[0] && strcmp(config->clock_offset, base) != 0 ? config->clock_offset : NULL;
}

/* The address space also holds the hole below 4 GiB, padding of DIMMs and 64-bit PCI windows.  For
 * AMD models QEMU moves a large memory above 1 TiB. */
static void
widen_addresses(struct qemu_config *config)
{
    uint64_t top = MAX_OF(config->conf.memory_bytes, config->conf.memory_max_bytes) + 64 * GIB;
    unsigned bits = PHYS_BITS_DEFAULT;
    if (top < 1012 * GIB || strstr(config->cpu_model, "phys-bits"))
        return;
    while (1ull << bits < top + 1024 * GIB)
        bits++;
    size_t length = strlen(config->cpu_model);
    snprintf(config->cpu_model + length, sizeof config->cpu_model - length, ",phys-bits=%u", bits);
}

void
qemu_machine_name(enum guest_machine_type machine, const char *version, char ret_type[GUEST_NAME_SIZE])
{
    snprintf(ret_type, GUEST_NAME_SIZE, "pc-%s-%.16s", machine == GUEST_MACHINE_Q35 ? "q35" : "i440fx", version);
}

const char *
qemu_machine_version(const char *type)
{
    const char *dash = strrchr(type, '-');
    return dash && strlen(dash) <= GUEST_VERSION_SIZE && !fnmatch("-+([0-9])+(.+([0-9]))", dash, FNM_EXTMATCH) ? dash + 1 : "";
}

static void
resolve_machine(struct qemu_config *config, const struct qemu_resolver *resolver, const char *newest)
{
    struct guest_conf *conf = &config->conf;
    if (!conf->machine_version[0] && resolver->version)
        text_copy(conf->machine_version, resolver->version);
    if (conf->machine_version[0])
        qemu_machine_name(conf->machine, conf->machine_version, config->machine);
    else
        text_copy(config->machine, newest);
    conf->numa = guest_numa_choose(conf, &resolver->nodes);
}

int
qemu_resolve(const struct guest_conf *conf, const struct qemu_resolver *resolver, struct qemu_config *ret_config,
             char *why,
             size_t why_size)
{
    const char *machine = conf->machine == GUEST_MACHINE_Q35 ? resolver->machine_q35 : resolver->machine_pc;
    if (!machine || !*machine) {
        snprintf(why, why_size, "QEMU on this host has no machine type %s",
                 conf->machine == GUEST_MACHINE_Q35 ? "q35" : "pc");
        return BOT_ECONFIG;
    }
    CLEANUP_FREE struct qemu_config *config = calloc(1, sizeof *config);
    if (!config)
        return -ENOMEM;
    config->conf = *conf;
    config->accel = resolver->accel;
    resolve_machine(config, resolver, machine);
    const char *model = conf->cpu_model, *flags = strcmp(model, "zone") ? NULL : resolver->zone_cpu_flags;
    if (!strcmp(model, "zone"))
        model = resolver->zone_cpu_model  ? resolver->zone_cpu_model
                : config->accel == ACCEL_KVM ? QEMU_CPU_BASE_KVM
                                             : QEMU_CPU_BASE_TCG;
    snprintf(config->cpu_model, sizeof config->cpu_model, "%s%s", model, flags ? flags : "");
    widen_addresses(config);
    qemu_config_record_cpu(config, resolver->cpu_vendor, resolver->cpu_features);
    record_clock(config, NULL);
    config->display_slot = QEMU_SLOT_DISPLAY;
    config->rng_slot = QEMU_SLOT_RNG;
    config->scsi_slot = QEMU_SLOT_SCSI;
    config->usb_slot = QEMU_SLOT_USB;
    config->watchdog_slot = QEMU_SLOT_WATCHDOG;
    for (unsigned n = 0; n < QEMU_ROOT_DISKS; n++)
        config->disk_slots[n] = QEMU_SLOT_DISK + n;
    for (unsigned n = 0; n < QEMU_ROOT_NICS; n++)
        config->nic_slots[n] = QEMU_SLOT_NIC + n;
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        if (conf->nics[n].present && !conf->nics[n].mac[0])
            qemu_derive_mac(conf->uuid, n, config->conf.nics[n].mac);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        config->conf.disks[n].backend = resolver->unserved >> n & 1 ? GUEST_BACKEND_FILE
                                                                    : guest_backend_of(conf, n, resolver->accel == ACCEL_TCG);
    config->shares_memory = needs_shared_memory(&config->conf);
    if (guest_has_ports(conf))
        resolve_ports(config);
    config->controllers = needed_controllers(config);
    if (conf->firmware == GUEST_FIRMWARE_UEFI)
        config->boot_controllers = config->controllers & PVSCSI_CONTROLLERS;
    config->bridges = resolver->bridges || needs_bridges(config);
    config->vhost_net = resolver->vhost_net;
    *ret_config = *config;
    return 0;
}

/* --- JSON --------------------------------------------------------------------------------------------------------- */

struct conf_to_json {
    const struct guest_conf *conf, *defaults;
    json_t *to;
    bool failed;
};

static bool
group_present(const struct guest_conf *conf, const struct guest_key_ref *ref)
{
    return ref->group == GUEST_KEYS_GENERAL || (ref->group == GUEST_KEYS_DISK && conf->disks[ref->number].present) ||
           (ref->group == GUEST_KEYS_CDROM && conf->cdroms[ref->number].present) ||
           (ref->group == GUEST_KEYS_NIC && conf->nics[ref->number].present);
}

static void
key_to_json(void *arg, const struct guest_key_ref *ref)
{
    struct conf_to_json *out = arg;
    char name[64], value[GUEST_TEXT_SIZE], normal[GUEST_TEXT_SIZE];
    if (ref->key->kind == GUEST_KEY_UNSUPPORTED || !group_present(out->conf, ref))
        return;
    guest_key_value(out->conf, ref, value);
    guest_key_value(out->defaults, ref, normal);
    if (ref->key->later && !strcmp(value, normal))
        return;
    if (*value && json_object_set_new(out->to, guest_key_name(ref, name, sizeof name), json_string(value)))
        out->failed = true;
}

json_t *
qemu_mtus_to_json(const struct qemu_config *config)
{
    json_t *mtus = json_array();
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        json_array_append_new(mtus, json_integer(config->conf.nics[n].present ? config->nic_mtus[n] : 0));
    return mtus;
}

void
qemu_mtus_from_json(const json_t *json, unsigned ret_mtus[GUEST_NICS_MAX])
{
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        json_int_t mtu = json_integer_value(json_array_get(json, n));
        ret_mtus[n] = mtu > 0 && mtu <= UINT16_MAX ? (unsigned)mtu : 0;
    }
}

static json_t *
devices_to_json(const struct qemu_config *config)
{
    json_t *dimms = json_array();
    for (unsigned k = 0; k < config->dimm_count; k++)
        if (json_array_append_new(dimms, json_integer((json_int_t)config->dimm_bytes[k]))) {
            json_decref(dimms);
            return NULL;
        }
    json_t *ports = config->ports[0] ? json_array() : NULL;
    for (unsigned n = 0; ports && n < QEMU_PORTS; n++)
        json_array_append_new(ports, json_integer(config->ports[n]));
    bool has_mtus = false, outlasts_disks = config->shares_memory && !needs_shared_memory(&config->conf);
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        has_mtus = has_mtus || config->nic_mtus[n];
    json_t *mtus = has_mtus ? qemu_mtus_to_json(config) : NULL;
    return json_pack("{s:o*, s:b, s:b, s:i, s:i, s:o, s:o*, s:o*}", "mtus", mtus, "bridges", config->bridges, "vhost_net",
                     config->vhost_net, "controllers", (int)config->controllers, "boot_controllers",
                     (int)config->boot_controllers, "dimms", dimms, "ports", ports, "shared_memory",
                     outlasts_disks ? json_true() : NULL);
}

json_t *
qemu_config_to_json(const struct qemu_config *config)
{
    CLEANUP_FREE struct guest_conf *defaults = malloc(sizeof *defaults);
    if (!defaults)
        return NULL;
    guest_conf_defaults_of(&config->conf, defaults);
    struct conf_to_json out = { &config->conf, defaults, json_object(), false };
    guest_key_walk(key_to_json, &out);
    json_t *pci = json_object();
    struct slot slots[SLOTS_MAX];
    size_t count = list_slots((struct qemu_config *)config, slots);
    for (size_t i = 0; i < count; i++)
        if (json_object_set_new(pci, slots[i].name, json_integer(*slots[i].value)))
            out.failed = true;
    if (out.failed) {
        json_decref(out.to);
        json_decref(pci);
        return NULL;
    }
    return json_pack("{s:i, s:s, s:s, s:s, s:o, s:o, s:o, s:s*, s:s*, s:s*}", "version", QEMU_CONFIG_VERSION, "machine", config->machine,
                     "accel",
                     accel_name(config->accel), "cpu_model", config->cpu_model, "conf", out.to, "pci", pci,
                     "devices", devices_to_json(config), "cpu_vendor", *config->cpu_vendor ? config->cpu_vendor : NULL,
                     "cpu_features", *config->cpu_features ? config->cpu_features : NULL,
                     "clock_offset", changed_clock(config));
}

static int
conf_from_json(json_t *object, struct guest_conf *ret_conf, char *why, size_t why_size)
{
    CLEANUP_FREE char *text = NULL;
    size_t size;
    FILE *to = open_memstream(&text, &size);
    if (!to)
        return -ENOMEM;
    const char *key;
    json_t *value;
    bool good = json_is_object(object);
    json_object_foreach (object, key, value) {
        good = good && json_is_string(value) && !strpbrk(key, "\n=#") && !strchr(json_string_value(value), '\n');
        char *quoted = good ? conf_quote(json_string_value(value)) : NULL;
        good = quoted && fprintf(to, "%s = %s\n", key, quoted) > 0;
        free(quoted);
    }
    if (fclose(to))
        return -ENOMEM;
    if (!good) {
        snprintf(why, why_size, "\"conf\" is not an object of strings");
        return BOT_ECONFIG;
    }
    struct guest_conf_text collected = { why, why_size, 0 };
    struct guest_conf_report report = { guest_conf_collect, &collected };
    return guest_conf_parse(text, size, "resolved configuration", &report, ret_conf);
}

static int
slots_from_json(json_t *pci, struct qemu_config *config, char *why, size_t why_size)
{
    struct slot slots[SLOTS_MAX];
    size_t count = list_slots(config, slots);
    uint32_t used = 0;
    for (size_t i = 0; i < count; i++) {
        json_t *value = json_object_get(pci, slots[i].name);
        json_int_t slot = json_integer_value(value);
        if (!json_is_integer(value) || slot < 1 || slot > PCI_SLOT_LAST || used & 1u << slot) {
            snprintf(why, why_size, "\"pci\" has no slot of its own for %s", slots[i].name);
            return BOT_ECONFIG;
        }
        used |= 1u << slot;
        *slots[i].value = (unsigned)slot;
    }
    return 0;
}

/* 'devices' is NULL in the records of older versions. */
static int
devices_from_json(json_t *devices, struct qemu_config *config, char *why, size_t why_size)
{
    int bridges = 0, vhost_net = 0, controllers = 0, boot = 0;
    json_t *dimms = NULL;
    bool good = !devices ||
                (!json_unpack(devices, "{s:b, s:b, s:i, s:i, s:o}", "bridges", &bridges, "vhost_net",
                              &vhost_net, "controllers", &controllers, "boot_controllers", &boot,
                              "dimms", &dimms) &&
                 json_is_array(dimms) && json_array_size(dimms) <= QEMU_DIMMS_MAX);
    uint64_t left = config->conf.memory_bytes;
    for (size_t k = 0; good && k < json_array_size(dimms); k++) {
        uint64_t bytes = (uint64_t)json_integer_value(json_array_get(dimms, k));
        good = bytes > 0 && bytes < left;
        left -= bytes;
        config->dimm_bytes[config->dimm_count++] = bytes;
    }
    for (unsigned n = 0; n < QEMU_PORTS; n++) {
        json_int_t slot = json_integer_value(json_array_get(json_object_get(devices, "ports"), n));
        good = good && slot >= 0 && slot <= PORT_SLOT_LAST;
        config->ports[n] = (uint16_t)slot;
    }
    qemu_mtus_from_json(json_object_get(devices, "mtus"), config->nic_mtus);
    config->bridges = bridges;
    config->vhost_net = vhost_net;
    config->shares_memory = json_is_true(json_object_get(devices, "shared_memory")) || needs_shared_memory(&config->conf);
    config->controllers = (unsigned)controllers | needed_controllers(config);
    config->boot_controllers = (unsigned)boot;
    if (good && !(config->controllers >> QEMU_CONTROLLERS) &&
        !(config->boot_controllers & ~PVSCSI_CONTROLLERS) && (bridges || !needs_bridges(config)))
        return 0;
    snprintf(why, why_size, "\"devices\" is not valid for this definition");
    return BOT_ECONFIG;
}

int
qemu_config_from_json(const json_t *json, struct qemu_config *ret_config, char *why, size_t why_size)
{
    int version = 0;
    const char *machine, *accel, *cpu_model;
    json_t *conf, *pci;
    json_error_t wrong;
    CLEANUP_FREE struct qemu_config *config = calloc(1, sizeof *config);
    if (!config)
        return -ENOMEM;
    if (json_unpack_ex((json_t *)json, &wrong, 0, "{s:i}", "version", &version) == 0 && version > QEMU_CONFIG_VERSION) {
        snprintf(why, why_size, "version %d was written by a newer Botella", version);
        return BOT_EVERSION;
    }
    if (json_unpack_ex((json_t *)json, &wrong, 0, "{s:i, s:s, s:s, s:s, s:o, s:o}", "version", &version, "machine",
                       &machine,
                       "accel", &accel, "cpu_model", &cpu_model, "conf", &conf, "pci", &pci)) {
        snprintf(why, why_size, "not a resolved configuration: %s", wrong.text);
        return BOT_ECONFIG;
    }
    /* After a comma, a machine type could name files of this host. */
    if (version < 1 || strpbrk(machine, ",=") || strchr(cpu_model, '/') ||
        strlen(machine) >= sizeof config->machine || strlen(cpu_model) >= sizeof config->cpu_model ||
        (strcmp(accel, "tcg") && strcmp(accel, "kvm"))) {
        snprintf(why, why_size, "version, machine, accel or cpu_model is not valid");
        return BOT_ECONFIG;
    }
    text_copy(config->machine, machine);
    text_copy(config->cpu_model, cpu_model);
    qemu_config_record_cpu(config, json_string_value(json_object_get(json, "cpu_vendor")),
                           json_string_value(json_object_get(json, "cpu_features")));
    config->accel = strcmp(accel, "kvm") ? ACCEL_TCG : ACCEL_KVM;
    int error = conf_from_json(conf, &config->conf, why, why_size);
    record_clock(config, json_string_value(json_object_get(json, "clock_offset")));
    if (!error)
        error = slots_from_json(pci, config, why, why_size);
    if (!error)
        error = devices_from_json(json_object_get(json, "devices"), config, why, why_size);
    for (unsigned n = 0; n < GUEST_NICS_MAX && !error; n++)
        if (config->conf.nics[n].present && !config->conf.nics[n].mac[0]) {
            snprintf(why, why_size, "nic.%u has no MAC", n);
            error = BOT_ECONFIG;
        }
    if (!error)
        *ret_config = *config;
    return error;
}

/* --- text --------------------------------------------------------------------------------------------------------- */

char *
qemu_config_format(const struct qemu_config *config)
{
    json_t *json = qemu_config_to_json(config);
    char *text = json ? json_dumps(json, JSON_INDENT(2) | JSON_PRESERVE_ORDER) : NULL;
    json_decref(json);
    return text;
}

int
qemu_config_parse(const char *text, struct qemu_config *ret_config, char *why, size_t why_size)
{
    json_error_t wrong;
    json_t *json = json_loads(text, 0, &wrong);
    if (!json) {
        snprintf(why, why_size, "line %d of the resolved configuration: %s", wrong.line, wrong.text);
        return BOT_ECONFIG;
    }
    int error = qemu_config_from_json(json, ret_config, why, why_size);
    json_decref(json);
    return error;
}
