/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Deciding what guest.conf leaves open, and the JSON of it:
 *
 *   {"version": 1, "machine": "pc-q35-7.2", "accel": "tcg", "cpu_model": "qemu64",
 *    "conf": {"name": "web1", "memory": "256M", ...}, "pci": {"display": 2, "nic0": 8, "disk0": 16, ...}}
 *
 * "conf" has the keys of guest.conf and is read by the same code, so a resolved configuration from another host (it
 * comes over the network in a migration) is checked like a file that somebody typed.
 */
#include "hypervisor/qemu/qemu_config.h"

#include "base/conf.h"
#include "base/scope.h"
#include "base/siphash.h"
#include "base/text.h"
#include "hypervisor/conf/guest_key.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CPU_MODEL_TCG "qemu64"
#define CPU_MODEL_KVM "Nehalem"     /* x86-64-v2: what everything since 2009 has */
#define PCI_SLOT_LAST 30u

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

#define SLOTS_MAX (5 + GUEST_NICS_MAX + GUEST_DISKS_MAX)

static size_t
list_slots(struct qemu_config *config, struct slot slots[SLOTS_MAX])
{
    size_t count = 0;
    slots[count++] = (struct slot){ "display", &config->display_slot };
    slots[count++] = (struct slot){ "rng", &config->rng_slot };
    slots[count++] = (struct slot){ "scsi", &config->scsi_slot };
    slots[count++] = (struct slot){ "usb", &config->usb_slot };
    slots[count++] = (struct slot){ "watchdog", &config->watchdog_slot };
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        slots[count].value = &config->nic_slots[n];
        snprintf(slots[count++].name, sizeof slots[0].name, "nic%u", n);
    }
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        slots[count].value = &config->disk_slots[n];
        snprintf(slots[count++].name, sizeof slots[0].name, "disk%u", n);
    }
    return count;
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
    snprintf(config->machine, sizeof config->machine, "%s", machine);
    const char *model = conf->cpu_model;
    if (!strcmp(model, "zone"))
        model = resolver->zone_cpu_model  ? resolver->zone_cpu_model
                : config->accel == ACCEL_KVM ? CPU_MODEL_KVM
                                             : CPU_MODEL_TCG;
    snprintf(config->cpu_model, sizeof config->cpu_model, "%s", model);
    config->display_slot = QEMU_SLOT_DISPLAY;
    config->rng_slot = QEMU_SLOT_RNG;
    config->scsi_slot = QEMU_SLOT_SCSI;
    config->usb_slot = QEMU_SLOT_USB;
    config->watchdog_slot = QEMU_SLOT_WATCHDOG;
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        config->disk_slots[n] = QEMU_SLOT_DISK + n;
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        config->nic_slots[n] = QEMU_SLOT_NIC + n;
        if (conf->nics[n].present && !conf->nics[n].mac[0])
            qemu_derive_mac(conf->uuid, n, config->conf.nics[n].mac);
    }
    *ret_config = *config;
    return 0;
}

/* --- JSON --------------------------------------------------------------------------------------------------------- */

struct conf_to_json {
    const struct guest_conf *conf;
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
    char name[64], value[GUEST_TEXT_SIZE];
    if (ref->key->kind == GUEST_KEY_UNSUPPORTED || !group_present(out->conf, ref))
        return;
    guest_key_value(out->conf, ref, value);
    if (ref->key->later && strcspn(ref->key->words, "|") == strlen(value) && !strncmp(ref->key->words, value, strlen(value)))
        return;
    if (*value && json_object_set_new(out->to, guest_key_name(ref, name, sizeof name), json_string(value)))
        out->failed = true;
}

json_t *
qemu_config_to_json(const struct qemu_config *config)
{
    struct conf_to_json out = { &config->conf, json_object(), false };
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
    return json_pack("{s:i, s:s, s:s, s:s, s:o, s:o}", "version", QEMU_CONFIG_VERSION, "machine", config->machine,
                     "accel",
                     accel_name(config->accel), "cpu_model", config->cpu_model, "conf", out.to, "pci", pci);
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
    if (version < 1 || strlen(machine) >= sizeof config->machine || strlen(cpu_model) >= sizeof config->cpu_model ||
        (strcmp(accel, "tcg") && strcmp(accel, "kvm"))) {
        snprintf(why, why_size, "version, machine, accel or cpu_model is not valid");
        return BOT_ECONFIG;
    }
    text_copy(config->machine, machine);
    text_copy(config->cpu_model, cpu_model);
    config->accel = strcmp(accel, "kvm") ? ACCEL_TCG : ACCEL_KVM;
    int error = conf_from_json(conf, &config->conf, why, why_size);
    if (!error)
        error = slots_from_json(pci, config, why, why_size);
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
