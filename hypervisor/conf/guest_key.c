/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The table of guest.conf's keys, and how the value of each kind is read, written and refused.  What can go wrong is
 * always the file's fault, so every failure ends in a sentence that says what was there and what is allowed.
 */
#include "hypervisor/conf/guest_key.h"

#include "base/quantity.h"
#include "base/scope.h"
#include "base/suggest.h"
#include "base/text.h"
#include "hypervisor/conf/guest_clock.h"
#include "hypervisor/conf/guest_drill.h"
#include "hypervisor/conf/subnet.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define FIELD(s, f) offsetof(struct s, f), sizeof(((struct s *)NULL)->f)
#define TIB (1ull << 40)
#define GBIT_PER_S (125000000ull)
#define YESNO "no|yes"
#define BY(who) GUEST_SET_##who
#define ADMIN .class = GUEST_CLASS_ADMIN
#define AT_ONCE .at_once = true
#define LIVE .live = true
#define LATER .later = true
#define SINCE(release) LATER, .since = release
#define RATE .is_rate = true
#define FREE_TEXT .free_text = true
#define NAMES_GUESTS .names_guests = true
#define INVISIBLE .invisible = true
#define SITE_LOCAL .site_local = true
#define UNIQUE .unique = true
#define NOT_IN(what) .not_in[GUEST_DERIVED_##what] = true
#define AUTO_TO_8 "auto|1|2|3|4|5|6|7|8"

static const struct guest_key general_keys[] = {
    { "version", BY(OWNER), GUEST_KEY_NUMBER, FIELD(guest_conf, version), 1, UINT32_MAX },
    { "uuid", BY(ADMIN), GUEST_KEY_UUID, FIELD(guest_conf, uuid), ADMIN },
    { "name", BY(OWNER), GUEST_KEY_NAME, FIELD(guest_conf, name), ADMIN },
    { "description", BY(OWNER), GUEST_KEY_TEXT, FIELD(guest_conf, description), ADMIN, AT_ONCE, FREE_TEXT },
    { "tags", BY(TAGS), GUEST_KEY_NAMES, FIELD(guest_conf, tags), ADMIN, AT_ONCE, NOT_IN(TEST), NOT_IN(DEPLOYED) },
    { "owner", BY(ZONE_OWNER), GUEST_KEY_TEXT, FIELD(guest_conf, owner), LATER, ADMIN, AT_ONCE,
      NOT_IN(TEST), NOT_IN(DEPLOYED) },
    { "zone", BY(OWNER), GUEST_KEY_NAME, FIELD(guest_conf, zone), ADMIN },
    { "template", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, is_template), .words = YESNO, LATER, ADMIN,
      NOT_IN(TEST), NOT_IN(DEPLOYED) },
    { "cpu.count", BY(OWNER), GUEST_KEY_NUMBER, FIELD(guest_conf, cpu_count), 1, GUEST_CPUS_MAX },
    { "cpu.max", BY(OWNER), GUEST_KEY_NUMBER, FIELD(guest_conf, cpu_max), 0, GUEST_CPUS_MAX, LATER },
    { "cpu.sockets", BY(OWNER), GUEST_KEY_NUMBER, FIELD(guest_conf, cpu_sockets), 1, GUEST_CPUS_MAX },
    { "cpu.threads", BY(OWNER), GUEST_KEY_NUMBER, FIELD(guest_conf, cpu_threads), 1, 8 },
    { "cpu.model", BY(OWNER), GUEST_KEY_MODEL, FIELD(guest_conf, cpu_model) },
    { "cpu.weight", BY(ADMIN), GUEST_KEY_NUMBER, FIELD(guest_conf, cpu_weight), 1, 10000, INVISIBLE, LIVE },
    { "cpu.limit", BY(ADMIN), GUEST_KEY_CPU_LIMIT, FIELD(guest_conf, cpu_limit_percent), 0, GUEST_CPUS_MAX * 100,
      INVISIBLE, LIVE },
    { "cpu.pin", BY(ADMIN), GUEST_KEY_CPUS, FIELD(guest_conf, cpu_pin), INVISIBLE, LIVE, NOT_IN(TEST) },
    { "memory", BY(OWNER), GUEST_KEY_SIZE, FIELD(guest_conf, memory_bytes), 16ull << 20, 4 * TIB },
    { "memory.max", BY(OWNER), GUEST_KEY_SIZE, FIELD(guest_conf, memory_max_bytes), 0, 4 * TIB, LATER },
    { "memory.hugepages", BY(ADMIN), GUEST_KEY_WORD, FIELD(guest_conf, memory_hugepages), .words = "no|yes|1G",
      LATER, NOT_IN(TEST) },
    { "balloon", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, balloon), .words = YESNO, LATER },
    { "memory.share", BY(ADMIN), GUEST_KEY_YESNO, FIELD(guest_conf, memory_share), .words = YESNO, INVISIBLE },
    { "machine", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, machine), .words = "q35|pc" },
    { "machine.version", BY(OWNER), GUEST_KEY_VERSION, FIELD(guest_conf, machine_version), LATER },
    { "hardware", BY(OWNER), GUEST_KEY_NUMBER, FIELD(guest_conf, hardware), 1, GUEST_HARDWARE_TUNED, LATER },
    { "pcie-ports", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, pcie_ports), .words = YESNO, LATER },
    { "genid", BY(OWNER), GUEST_KEY_UUID, FIELD(guest_conf, genid), LATER, UNIQUE },
    { "smbios.uuid", BY(OWNER), GUEST_KEY_UUID, FIELD(guest_conf, smbios_uuid), LATER, UNIQUE, NOT_IN(COPY) },
    { "smbios.serial", BY(OWNER), GUEST_KEY_TEXT, FIELD(guest_conf, smbios_serial), LATER, FREE_TEXT, NOT_IN(COPY) },
    { "numa", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, numa), .words = "auto|1|2|3|4", LATER },
    { "iothreads", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, iothreads), .words = AUTO_TO_8 "|none", LATER },
    { "firmware", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, firmware), .words = "bios|uefi" },
    { "secure-boot", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, secure_boot), .words = YESNO, LATER },
    { "tpm", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, tpm), .words = YESNO, LATER },
    { "hotplug", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, hotplug), .words = YESNO, LATER },
    { "os", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, os), .words = GUEST_OS_WORDS },
    { "rtc", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, rtc), .words = "utc|local" },
    { "rtc.offset", BY(OWNER), GUEST_KEY_OFFSET, FIELD(guest_conf, rtc_offset), LATER, AT_ONCE },
    { "boot.order", BY(OWNER), GUEST_KEY_ORDER, FIELD(guest_conf, boot_order), .words = "disk|cdrom|network" },
    { "boot.kernel", BY(FILE), GUEST_KEY_PATH, FIELD(guest_conf, boot_kernel) },
    { "boot.initrd", BY(FILE), GUEST_KEY_PATH, FIELD(guest_conf, boot_initrd) },
    { "boot.append", BY(OWNER), GUEST_KEY_TEXT, FIELD(guest_conf, boot_append), FREE_TEXT },
    { "cloud-init", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, cloud_init), .words = YESNO, LATER },
    { "display", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, display), .words = "vnc|none" },
    { "serial", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, serial), .words = YESNO },
    { "agent", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, agent), .words = YESNO, LATER },
    { "agent.freeze", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, agent_freeze), .words = "auto|yes|copy|no",
      LATER, ADMIN, AT_ONCE },
    { "agent.set-time", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, agent_set_time), .words = YESNO, LATER },
    { "watchdog", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, watchdog), .words = "none|reset|pause" },
    { "rng", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, rng), .words = YESNO },
    { "usb", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_conf, usb), .words = YESNO },
    { "passthrough", BY(HOST), GUEST_KEY_PCI, FIELD(guest_conf, passthrough),
      NOT_IN(TEST) },
    { "failover", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, failover), .words = "restart|off", ADMIN, AT_ONCE,
      NOT_IN(TEST) },
    { "failover.priority", BY(ADMIN), GUEST_KEY_NUMBER, FIELD(guest_conf, failover_priority), 0, 1000, ADMIN, AT_ONCE,
      NOT_IN(TEST) },
    { "failover.limit", BY(ADMIN), GUEST_KEY_NUMBER, FIELD(guest_conf, failover_limit), 0, 100, ADMIN, AT_ONCE,
      NOT_IN(TEST) },
    { "failover.hosts", BY(OWNER), GUEST_KEY_NAMES, FIELD(guest_conf, failover_hosts), ADMIN, AT_ONCE, SITE_LOCAL,
      NOT_IN(TEST) },
    { "start", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, start), .words = "manual|auto", ADMIN, AT_ONCE,
      NOT_IN(TEST) },
    { "start.order", BY(OWNER), GUEST_KEY_NUMBER, FIELD(guest_conf, start_order), 0, 1000, ADMIN, AT_ONCE },
    { "start.delay", BY(OWNER), GUEST_KEY_TIME, FIELD(guest_conf, start_delay_ms), 0, 3600000, ADMIN, AT_ONCE },
    { "shutdown.timeout", BY(OWNER), GUEST_KEY_TIME, FIELD(guest_conf, shutdown_timeout_ms), 1000, 86400000, ADMIN, LIVE },
    { "together", BY(ADMIN), GUEST_KEY_NAMES, FIELD(guest_conf, together), LATER, ADMIN, AT_ONCE,
      NAMES_GUESTS, NOT_IN(TEST) },
    { "apart", BY(ADMIN), GUEST_KEY_NAMES, FIELD(guest_conf, apart), LATER, ADMIN, AT_ONCE, NAMES_GUESTS,
      NOT_IN(TEST) },
    { "migrate", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_conf, migrate), .words = "live|off", ADMIN, LIVE,
      NOT_IN(TEST) },
    { "migrate.max-downtime", BY(OWNER), GUEST_KEY_TIME, FIELD(guest_conf, migrate_downtime_ms), 1, 60000, ADMIN, LIVE },
    { "migrate.bandwidth", BY(ADMIN), GUEST_KEY_SIZE, FIELD(guest_conf, migrate_bandwidth),
      0, 800 * GBIT_PER_S, ADMIN, RATE, LIVE },
    { "qemu.args", BY(HOST), GUEST_KEY_TEXT, FIELD(guest_conf, qemu_args), FREE_TEXT, NOT_IN(TEST) },
    { "drill", BY(ADMIN), GUEST_KEY_YESNO, FIELD(guest_conf, drill.enabled), .words = YESNO, LATER, ADMIN, AT_ONCE },
    { "drill.ports", BY(OWNER), GUEST_KEY_PORTS, FIELD(guest_conf, drill.ports), LATER, ADMIN, AT_ONCE },
    { "drill.address", BY(OWNER), GUEST_KEY_SUBNETS, FIELD(guest_conf, drill.address), LATER, ADMIN, AT_ONCE,
      NOT_IN(COPY) },
    { "drill.group", BY(ADMIN), GUEST_KEY_NAME, FIELD(guest_conf, drill.group), LATER, ADMIN, AT_ONCE, NOT_IN(COPY) },
    { "drill.timeout", BY(OWNER), GUEST_KEY_TIME, FIELD(guest_conf, drill.timeout_ms), 0, 3600000, LATER, ADMIN,
      AT_ONCE },
    { "trial.of", BY(ADMIN), GUEST_KEY_UUID, FIELD(guest_conf, trial.of), LATER, ADMIN, NOT_IN(COPY) },
    { "trial.host", BY(ADMIN), GUEST_KEY_NAME, FIELD(guest_conf, trial.host), LATER, ADMIN, AT_ONCE, NOT_IN(COPY) },
    { "trial.id", BY(ADMIN), GUEST_KEY_NAME, FIELD(guest_conf, trial.id), LATER, ADMIN, AT_ONCE, NOT_IN(COPY) },
    { "trial.site", BY(ADMIN), GUEST_KEY_YESNO, FIELD(guest_conf, trial.site), .words = YESNO, LATER, ADMIN,
      NOT_IN(COPY) },
};

static const struct guest_key disk_keys[] = {
    { "file", BY(FILE), GUEST_KEY_FILE, FIELD(guest_disk, file) },
    { "volume", BY(OWNER), GUEST_KEY_NAME, FIELD(guest_disk, volume), INVISIBLE, SITE_LOCAL },
    { "lun", BY(HOST), GUEST_KEY_LUN, FIELD(guest_disk, lun) },
    { "bus", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_disk, bus), .words = "virtio-blk|scsi|sata|ide|pvscsi|lsi-sas" },
    { "serial", BY(OWNER), GUEST_KEY_TEXT, FIELD(guest_disk, serial) },
    { "wwn", BY(OWNER), GUEST_KEY_WWN, FIELD(guest_disk, wwn), LATER },
    { "discard", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_disk, discard), .words = YESNO },
    { "iops", BY(ADMIN), GUEST_KEY_NUMBER, FIELD(guest_disk, iops), 0, 10000000, INVISIBLE, LIVE },
    { "bandwidth", BY(ADMIN), GUEST_KEY_SIZE, FIELD(guest_disk, bandwidth), 0, 800 * GBIT_PER_S, RATE, INVISIBLE, LIVE },
    { "readonly", BY(DISK), GUEST_KEY_YESNO, FIELD(guest_disk, readonly), .words = YESNO },
    { "shared", BY(ADMIN), GUEST_KEY_YESNO, FIELD(guest_disk, shared), .words = YESNO, LATER },
    { "reservations", BY(ADMIN), GUEST_KEY_YESNO, FIELD(guest_disk, reservations), .words = YESNO, LATER },
    { "backup", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_disk, backup), .words = YESNO, LATER, ADMIN, AT_ONCE },
    { "hotplug", BY(OWNER), GUEST_KEY_YESNO, FIELD(guest_disk, hotplug), .words = YESNO, LATER },
    { "on-error", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_disk, on_error), .words = "stop|report" },
    { "backend", BY(ADMIN), GUEST_KEY_WORD, FIELD(guest_disk, backend),
      .words = "file|vhost-user|kernel|auto", LATER },
    { "format", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_disk, format), .words = "check|raw", LATER, AT_ONCE },
};

static const struct guest_key cdrom_keys[] = {
    { "file", BY(IMAGE), GUEST_KEY_PATH, FIELD(guest_cdrom, file) },
    { "media", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_cdrom, media), .words = "inserted|ejected", LATER },
};

static const struct guest_key nic_keys[] = {
    { "network", BY(NIC), GUEST_KEY_NAME, FIELD(guest_nic, network), INVISIBLE },
    { "mac", BY(NIC), GUEST_KEY_MAC, FIELD(guest_nic, mac), UNIQUE, NOT_IN(COPY) },
    { "model", BY(NIC), GUEST_KEY_WORD, FIELD(guest_nic, model), .words = "virtio-net|e1000e|e1000|rtl8139|vmxnet3" },
    { "slot", BY(NIC), GUEST_KEY_NUMBER, FIELD(guest_nic, slot), 0, GUEST_NIC_SLOT_MAX, LATER },
    { "queues", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_nic, queues), .words = AUTO_TO_8, LATER },
    { "limit", BY(ADMIN), GUEST_KEY_SIZE, FIELD(guest_nic, limit), 0, 800 * GBIT_PER_S, LATER, RATE,
      INVISIBLE, LIVE },
    { "link", BY(OWNER), GUEST_KEY_WORD, FIELD(guest_nic, link), .words = "up|down" },
    { "hotplug", BY(NIC), GUEST_KEY_YESNO, FIELD(guest_nic, hotplug), .words = YESNO, LATER },
    { "filter", BY(ADMIN), GUEST_KEY_WORD, FIELD(guest_nic, filter), .words = "none|mac|ip", LATER, ADMIN },
    { "addresses", BY(ADMIN), GUEST_KEY_SUBNETS, FIELD(guest_nic, addresses), LATER, ADMIN },
};

static const struct {
    const char *prefix;
    const struct guest_key *keys;
    size_t count;
    unsigned numbers;
    size_t offset, size;        /* of the array in struct guest_conf, and of one element */
} groups[GUEST_KEY_GROUPS] = {
    [GUEST_KEYS_GENERAL] = { "", general_keys, ARRAY_SIZE(general_keys), 1, 0, 0 },
    [GUEST_KEYS_DISK] = { "disk", disk_keys, ARRAY_SIZE(disk_keys), GUEST_DISKS_MAX, offsetof(struct guest_conf, disks),
                          sizeof(struct guest_disk) },
    [GUEST_KEYS_CDROM] = { "cdrom", cdrom_keys, ARRAY_SIZE(cdrom_keys), GUEST_CDROMS_MAX,
                           offsetof(struct guest_conf, cdroms), sizeof(struct guest_cdrom) },
    [GUEST_KEYS_NIC] = { "nic", nic_keys, ARRAY_SIZE(nic_keys), GUEST_NICS_MAX, offsetof(struct guest_conf, nics),
                         sizeof(struct guest_nic) },
};

/* --- finding ------------------------------------------------------------------------------------------------------ */

const char *
guest_key_name(const struct guest_key_ref *ref, char *to, size_t size)
{
    if (ref->group == GUEST_KEYS_GENERAL)
        snprintf(to, size, "%s", ref->key->name);
    else
        snprintf(to, size, "%s.%u.%s", groups[ref->group].prefix, ref->number, ref->key->name);
    return to;
}

void
guest_key_walk(void (*each)(void *arg, const struct guest_key_ref *ref), void *arg)
{
    for (int g = 0; g < GUEST_KEY_GROUPS; g++)
        for (unsigned n = 0; n < groups[g].numbers; n++)
            for (size_t k = 0; k < groups[g].count; k++)
                each(arg, &(struct guest_key_ref){ &groups[g].keys[k], (enum guest_key_group)g, n });
}

bool
guest_key_is_live(const struct guest_key_ref *ref, const struct guest_conf *running, const struct guest_conf *defined)
{
    unsigned n = ref->number;
    if (!ref->key->live || ref->group == GUEST_KEYS_GENERAL)
        return ref->key->live;
    if (ref->group == GUEST_KEYS_NIC)
        return running->nics[n].present && defined->nics[n].present;
    /* Only QEMU's own block layer has limits. */
    const struct guest_disk *disk = &running->disks[n];
    return disk->present && defined->disks[n].present && disk->backend == GUEST_BACKEND_FILE && !disk->reservations;
}

struct following {
    struct guest_conf *to;
    const struct guest_conf *from;
    bool differed;
};

bool
guest_key_take_live(const struct guest_key_ref *ref, struct guest_conf *to, const struct guest_conf *from)
{
    char had[GUEST_TEXT_SIZE], gets[GUEST_TEXT_SIZE];
    if (!guest_key_is_live(ref, to, from))
        return false;
    guest_key_value(to, ref, had);
    guest_key_value(from, ref, gets);
    size_t offset = groups[ref->group].offset + ref->number * groups[ref->group].size + ref->key->offset;
    memcpy((char *)to + offset, (const char *)from + offset, ref->key->size);
    return strcmp(had, gets) != 0;
}

static void
follow_key(void *arg, const struct guest_key_ref *ref)
{
    struct following *both = arg;
    both->differed |= guest_key_take_live(ref, both->to, both->from);
}

bool
guest_conf_take_live(struct guest_conf *conf, const struct guest_conf *from)
{
    struct following both = { .to = conf, .from = from };
    guest_key_walk(follow_key, &both);
    return both.differed;
}

const struct guest_key *
guest_key_next_general(const struct guest_key *key)
{
    const struct guest_key *next = key ? key + 1 : general_keys;
    return next < general_keys + ARRAY_SIZE(general_keys) ? next : NULL;
}

static const struct guest_key *
find_in_group(int group, const char *name)
{
    for (size_t k = 0; k < groups[group].count; k++)
        if (!strcmp(groups[group].keys[k].name, name))
            return &groups[group].keys[k];
    return NULL;
}

/* Says which names the group has, for an unknown key. */
static void
say_names(int group, const char *what, char *why, size_t why_size)
{
    struct suggestion meant = { group == GUEST_KEYS_GENERAL ? what : strchr(strchr(what, '.') + 1, '.') + 1 };
    for (size_t k = 0; k < groups[group].count; k++)
        suggest(&meant, groups[group].keys[k].name);
    if (!meant.text[0] && group == GUEST_KEYS_GENERAL)
        snprintf(meant.text, sizeof meant.text, "%s",
                 strlen(what) > 2 && strstr("vcpus", what) ? "; did you mean cpu.count?" : "; see guest.conf(5)");
    if (meant.text[0]) {
        snprintf(why, why_size, "unknown key \"%.64s\"%s", what, meant.text);
        return;
    }
    size_t used = (size_t)snprintf(why, why_size, "unknown key \"%.64s\"; %s.N has ", what, groups[group].prefix);
    for (size_t k = 0; k < groups[group].count && used < why_size; k++)
        used += (size_t)snprintf(why + used, why_size - used, "%s%s", k ? ", " : "", groups[group].keys[k].name);
}

/* Reads "N." at 'text' (no leading zeros).  Returns the place after the dot, or NULL. */
static const char *
read_number(const char *text, unsigned *ret_number)
{
    size_t digits = strspn(text, "0123456789");
    if (digits < 1 || digits > 4 || text[digits] != '.' || (digits > 1 && text[0] == '0'))
        return NULL;
    *ret_number = (unsigned)strtoul(text, NULL, 10);
    return text + digits + 1;
}

int
guest_key_find(const char *name, struct guest_key_ref *ret_ref, char *why, size_t why_size)
{
    for (int g = GUEST_KEYS_GENERAL + 1; g < GUEST_KEY_GROUPS; g++) {
        size_t length = strlen(groups[g].prefix);
        if (strncmp(name, groups[g].prefix, length) || name[length] != '.')
            continue;
        unsigned number = 0;
        const char *rest = read_number(name + length + 1, &number);
        if (!rest || number >= groups[g].numbers) {
            snprintf(why, why_size, "\"%.64s\": %s is followed by a number from 0 to %u, as in %s.0.%s", name,
                     groups[g].prefix, groups[g].numbers - 1, groups[g].prefix, groups[g].keys[0].name);
            return BOT_ECONFIG;
        }
        const struct guest_key *key = find_in_group(g, rest);
        if (!key) {
            say_names(g, name, why, why_size);
            return BOT_ECONFIG;
        }
        *ret_ref = (struct guest_key_ref){ key, (enum guest_key_group)g, number };
        return 0;
    }
    const struct guest_key *key = find_in_group(GUEST_KEYS_GENERAL, name);
    if (!key) {
        say_names(GUEST_KEYS_GENERAL, name, why, why_size);
        return BOT_ECONFIG;
    }
    *ret_ref = (struct guest_key_ref){ key, GUEST_KEYS_GENERAL, 0 };
    return 0;
}

/* --- reading values: each returns true and stores, or false ------------------------------------------------------- */

/* Returns the index of 'value' among 'words' ("a|b|c"), or -1. */
static int
word_index(const char *words, const char *value)
{
    size_t length = strlen(value);
    int index = 0;
    for (const char *word = words; word && length; index++) {
        const char *end = strchrnul(word, '|');
        if ((size_t)(end - word) == length && !strncasecmp(word, value, length))
            return index;
        word = *end ? end + 1 : NULL;
    }
    return -1;
}

/* The same, but any way to say no stands for the word that turns the feature off, and any way to
 * say yes for the other one of two. */
static int
choice_index(const char *words, const char *value)
{
    static const char *const offs[] = { "no", "off", "none", "down" };
    int index = word_index(words, value), off = -1;
    bool yes;
    if (index >= 0 || !words || text_bool(value, &yes))
        return index;
    for (size_t i = 0; i < ARRAY_SIZE(offs) && off < 0; i++)
        off = word_index(words, offs[i]);
    if (off < 0 || !yes)
        return off;
    if ((index = word_index(words, "yes")) >= 0)
        return index;
    const char *bar = strchr(words, '|');
    return bar && !strchr(bar + 1, '|') ? 1 - off : -1;
}

/* Rewrites 52-54-00-12-34-56, 5254.0012.3456 and 525400123456 with colons; 'value' has the room. */
static void
mac_with_colons(char *value)
{
    static const char *const forms[] = { "xx-xx-xx-xx-xx-xx", "xxxx.xxxx.xxxx", "xxxxxxxxxxxx" };
    for (size_t f = 0; f < ARRAY_SIZE(forms); f++) {
        char mac[] = "00:00:00:00:00:00";
        size_t i = 0, digits = 0;
        for (; forms[f][i] && value[i] && (forms[f][i] == 'x' || forms[f][i] == value[i]); i++)
            if (forms[f][i] == 'x') {
                mac[digits + digits / 2] = value[i];
                digits++;
            }
        if (!forms[f][i] && !value[i]) {
            memcpy(value, mac, sizeof mac);
            return;
        }
    }
}

/* Rewrites naa.5000..., 50:00:... and bare digits as 0x5000...; 'value' has the room. */
static void
wwn_with_prefix(char *value)
{
    char wwn[20] = "0x";
    size_t used = 2;
    text_lower(value);
    const char *c = value + (!strncmp(value, "0x", 2) ? 2 : !strncmp(value, "naa.", 4) ? 4 : 0);
    for (; *c && used < sizeof wwn - 1; c++)
        if (*c != ':')
            wwn[used++] = *c;
    if (used == 18)
        memcpy(value, wwn, sizeof wwn);
}

/* Returns 'value' in the spelling that is stored, in 'to' unless it is free text or a file name. */
static const char *
respell(const struct guest_key *key, const char *value, char to[GUEST_TEXT_SIZE])
{
    if (key->kind == GUEST_KEY_TEXT || key->kind == GUEST_KEY_FILE || key->kind == GUEST_KEY_PATH ||
        strlen(value) >= GUEST_TEXT_SIZE)
        return value;
    text_copy_into(to, GUEST_TEXT_SIZE, value);
    text_tidy(to);
    if (key->kind == GUEST_KEY_MAC)
        mac_with_colons(to);
    if (key->kind == GUEST_KEY_WWN)
        wwn_with_prefix(to);
    if (key->kind == GUEST_KEY_ORDER || key->kind == GUEST_KEY_PCI)
        text_lower(to);
    if (key->kind == GUEST_KEY_CPUS || key->kind == GUEST_KEY_CPU_LIMIT ||
        key->kind == GUEST_KEY_PCI) { /* "0-3, 6", "150 %" */
        for (char *c = to; (c = strchr(c, ' ')) != NULL;)
            if (isdigit((unsigned char)c[-1]) && isdigit((unsigned char)c[1]))
                c++;
            else
                memmove(c, c + 1, strlen(c));
    }
    return to;
}

/* "1Gb" is a gigabit where a bandwidth is concerned, which is given in bytes. */
static bool
means_bits(const struct guest_key *key, const char *value)
{
    return key->is_rate && quantity_may_be_bits(value);
}

static bool
names_ok(const char *value, const char *words)
{
    char copy[GUEST_TEXT_SIZE];
    if (strlen(value) >= sizeof copy)
        return false;
    text_copy(copy, value);
    for (char *rest = copy, *name; (name = strsep(&rest, ",")) != NULL;) {
        name += strspn(name, " ");
        for (size_t end = strlen(name); end && name[end - 1] == ' '; end--)
            name[end - 1] = '\0';
        if (words ? word_index(words, name) < 0 : text_check_name(name) != 0)
            return false;
    }
    return true;
}

static bool
mac_ok(const char *value)
{
    if (strlen(value) != 17)
        return false;
    for (int i = 0; i < 17; i++)
        if (i % 3 == 2 ? value[i] != ':' : !isxdigit((unsigned char)value[i]))
            return false;
    unsigned first = (unsigned)strtoul(value, NULL, 16);
    return !(first & 1) && strcmp(value, "00:00:00:00:00:00") != 0;
}

static bool
cpus_ok(const char *value)
{
    while (true) {
        unsigned long bounds[2];
        for (int i = 0; i < 2; i++) {
            size_t digits = strspn(value, "0123456789");
            if (digits < 1 || digits > 4)
                return false;
            bounds[i] = strtoul(value, NULL, 10);
            value += digits;
            if (i == 0 && *value != '-') {
                bounds[1] = bounds[0];
                break;
            }
            if (i == 0)
                value++;
        }
        if (bounds[1] < bounds[0] || bounds[1] >= 1024)
            return false;
        if (!*value)
            return true;
        if (*value++ != ',')
            return false;
    }
}

/* A path without "." and ".." and empty parts; 'relative_only': not from the root. */
static bool
path_ok(const char *value, bool relative_only)
{
    if (*value == '/') {
        if (relative_only)
            return false;
        value++;
    }
    while (true) {
        size_t length = strcspn(value, "/");
        if (length == 0 || (length == 1 && value[0] == '.') || (length == 2 && value[0] == '.' && value[1] == '.'))
            return false;
        if (!value[length])
            return true;
        value += length + 1;
    }
}

/* "0000:03:00.0,0000:04:00.1", each address once. */
static bool
pci_ok(const char *value)
{
    static const char form[] = "xxxx:xx:xx.x";
    const size_t length = sizeof form - 1;
    for (unsigned count = 0; count < GUEST_PASSTHROUGH_MAX; count++, value += length + 1) {
        for (size_t i = 0; i < length; i++)
            if (form[i] == 'x' ? !isxdigit((unsigned char)value[i]) : value[i] != form[i])
                return false;
        if (value[length] != ',')
            return !value[length];
        if (memmem(value + length, strlen(value + length), value, length))
            return false;
    }
    return false;
}

/* An iSCSI URL must not hold a CHAP secret: guest.conf is no place for one. */
static bool
lun_ok(const char *value)
{
    if (*value == '/')
        return path_ok(value, false);
    if (!strncmp(value, "iscsi://", 8))
        return !strpbrk(value, "@%? ");
    return text_check_name(value) == 0;
}

static bool
model_ok(const char *value)
{
    return isalnum((unsigned char)*value) &&
           strspn(value, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-+,=") == strlen(value);
}

/* "1.5" CPUs or "150%". */
static bool
read_cpu_limit(const char *value, uint64_t *ret_percent)
{
    size_t whole = strspn(value, "0123456789");
    if (whole < 1 || whole > 5)
        return false;
    uint64_t percent = strtoull(value, NULL, 10);
    const char *rest = value + whole;
    if (!strcmp(rest, "%")) {
        *ret_percent = percent;
        return true;
    }
    percent *= 100;
    if (*rest == '.' && isdigit((unsigned char)rest[1])) {
        percent += (uint64_t)(rest[1] - '0') * 10;
        rest += 2;
        if (isdigit((unsigned char)*rest))
            percent += (uint64_t)(*rest++ - '0');
    }
    *ret_percent = percent;
    return *rest == '\0';
}

static bool
uuid_ok(const char *value)
{
    uuid_t uuid;
    return strlen(value) == 36 && uuid_parse(value, uuid) == 0 && !uuid_is_null(uuid);
}

static bool
read_number_kind(const struct guest_key *key, const char *value, uint64_t *ret_number)
{
    uint64_t number = 0;
    bool ok = key->kind == GUEST_KEY_NUMBER      ? text_u64(value, &number) == 0
              : key->kind == GUEST_KEY_SIZE      ? text_size(value, &number) == 0
              : key->kind == GUEST_KEY_CPU_LIMIT ? read_cpu_limit(value, &number)
                                                 : text_time(value, &number) == 0;
    if (!ok || means_bits(key, value) || number < key->minimum || number > key->maximum)
        return false;
    *ret_number = number;
    return true;
}

static bool
text_kind_ok(const struct guest_key *key, const char *value)
{
    if (!*value || strlen(value) >= key->size)
        return false;
    switch (key->kind) {
    case GUEST_KEY_NAME: return text_check_name(value) == 0;
    case GUEST_KEY_NAMES: return names_ok(value, NULL);
    case GUEST_KEY_ORDER: return names_ok(value, key->words);
    case GUEST_KEY_UUID: return uuid_ok(value);
    case GUEST_KEY_MODEL: return model_ok(value);
    case GUEST_KEY_FILE: return path_ok(value, true);
    case GUEST_KEY_PATH: return path_ok(value, false);
    case GUEST_KEY_MAC: return mac_ok(value);
    case GUEST_KEY_WWN:
        return !strncmp(value, "0x", 2) && strspn(value + 2, "0123456789abcdef") == 16 && strtoull(value, NULL, 16);
    case GUEST_KEY_VERSION: return !fnmatch("+([0-9])+(.+([0-9]))", value, FNM_EXTMATCH);
    case GUEST_KEY_OFFSET: return guest_clock_parse(value, &(int64_t){ 0 });
    case GUEST_KEY_CPUS: return cpus_ok(value);
    case GUEST_KEY_PCI: return pci_ok(value);
    case GUEST_KEY_LUN: return lun_ok(value);
    case GUEST_KEY_SUBNETS: return subnet_parse_list(value, (struct subnet[SUBNETS_MAX]){ 0 }) > 0;
    case GUEST_KEY_PORTS: return guest_ports_parse(value, (uint16_t[GUEST_PORTS_MAX]){ 0 }) > 0;
    default: return true;
    }
}

/* --- messages ----------------------------------------------------------------------------------------------------- */

/* Writes what is allowed for 'key' into 'to'. */
static void
say_allowed(const struct guest_key *key, char *to, size_t size)
{
    char low[32], high[32];
    switch (key->kind) {
    case GUEST_KEY_TEXT: snprintf(to, size, "a string of 1 to %zu bytes", key->size - 1); break;
    case GUEST_KEY_NAME: snprintf(to, size, "a name: 1 to 63 of A-Z a-z 0-9 . _ -, not beginning with . or -"); break;
    case GUEST_KEY_NAMES: snprintf(to, size, "names of A-Z a-z 0-9 . _ - separated by commas"); break;
    case GUEST_KEY_ORDER: snprintf(to, size, "some of disk, cdrom, network, separated by commas"); break;
    case GUEST_KEY_UUID: snprintf(to, size, "a UUID, as uuidgen(1) prints it"); break;
    case GUEST_KEY_MODEL: snprintf(to, size, "\"zone\", or a CPU model that QEMU knows"); break;
    case GUEST_KEY_FILE: snprintf(to, size, "a file in the guest's directory, without \"..\""); break;
    case GUEST_KEY_PATH: snprintf(to, size,
                                  "a file in the guest's directory or an absolute path, without \"..\""); break;
    case GUEST_KEY_MAC: snprintf(to, size, "six bytes in hexadecimal with colons or dashes, not a multicast address"); break;
    case GUEST_KEY_WWN: snprintf(to, size, "16 hexadecimal digits, not all zero, such as 0x5000c29012345678"); break;
    case GUEST_KEY_VERSION: snprintf(to, size, "a version of QEMU's machine types, such as 7.2"); break;
    case GUEST_KEY_OFFSET: snprintf(to, size, "an offset from UTC such as +09:00 or -03:30, of at most 14 hours"); break;
    case GUEST_KEY_CPUS: snprintf(to, size, "CPUs of the host such as 0-3,6"); break;
    case GUEST_KEY_PCI:
        snprintf(to, size, "none, or up to %d different PCI addresses such as 0000:03:00.0, "
                 "separated by commas", GUEST_PASSTHROUGH_MAX);
        break;
    case GUEST_KEY_LUN:
        snprintf(to, size, "a WWID, an absolute path, or iscsi://PORTAL/TARGET/LUN without "
                 "credentials");
        break;
    case GUEST_KEY_SUBNETS:
        snprintf(to, size, "up to %d addresses or subnets such as 10.0.0.5 or 2001:db8::/64, separated by commas",
                 SUBNETS_MAX);
        break;
    case GUEST_KEY_PORTS: snprintf(to, size, "up to %d TCP ports separated by commas, such as 22,443", GUEST_PORTS_MAX); break;
    case GUEST_KEY_CPU_LIMIT: snprintf(to, size, "a number of CPUs such as 1.5, or 150%%"); break;
    case GUEST_KEY_NUMBER:
        snprintf(to, size, "a number from %" PRIu64 " to %" PRIu64, key->minimum, key->maximum);
        break;
    case GUEST_KEY_SIZE:
        snprintf(to, size, "a size such as 512M or 2G, from %s to %s", text_format_size(key->minimum, low, sizeof low),
                 text_format_size(key->maximum, high, sizeof high));
        break;
    case GUEST_KEY_TIME:
        snprintf(to, size, "a time such as 90s, 2m or 300ms, from %" PRIu64 " to %" PRIu64 " ms", key->minimum,
                 key->maximum);
        break;
    case GUEST_KEY_YESNO: snprintf(to, size, "yes or no"); break;
    case GUEST_KEY_WORD: snprintf(to, size, "one of %s", key->words); break;
    case GUEST_KEY_UNSUPPORTED: snprintf(to, size, "%s", key->words ? key->words : "nothing"); break;
    }
}

/* --- setting and showing ------------------------------------------------------------------------------------------ */

static char *
group_element(const struct guest_conf *conf, const struct guest_key_ref *ref)
{
    return (char *)conf + groups[ref->group].offset + ref->number * groups[ref->group].size;
}

static bool
set_field(char *field, const struct guest_key *key, const char *value)
{
    uint64_t number;
    int index;
    switch (key->kind) {
    case GUEST_KEY_NUMBER:
    case GUEST_KEY_SIZE:
    case GUEST_KEY_CPU_LIMIT:
    case GUEST_KEY_TIME:
        if (!read_number_kind(key, value, &number))
            return false;
        *(uint64_t *)(void *)field = number;
        return true;
    case GUEST_KEY_YESNO:
        if ((index = choice_index(key->words, value)) < 0)
            return false;
        *(bool *)field = index == 1;
        return true;
    case GUEST_KEY_WORD:
        if ((index = choice_index(key->words, value)) < 0)
            return false;
        assert(key->size == sizeof(int));
        *(int *)(void *)field = index;
        return true;
    case GUEST_KEY_UNSUPPORTED:
        return choice_index(key->words, value) >= 0;
    default:
        if (key->kind == GUEST_KEY_PCI && choice_index("none", value) == 0)
            value = "";
        else if (!text_kind_ok(key, value))
            return false;
        text_copy_into(field, key->size, value);
        return true;
    }
}

int
guest_key_set(struct guest_conf *conf, const struct guest_key_ref *ref, const char *value, char *why, size_t why_size)
{
    char *element = group_element(conf, ref);
    char respelled[GUEST_TEXT_SIZE];
    value = respell(ref->key, value, respelled);
    if (set_field(element + ref->key->offset, ref->key, value)) {
        switch (ref->group) {
        case GUEST_KEYS_DISK: conf->disks[ref->number].present = true; break;
        case GUEST_KEYS_CDROM: conf->cdroms[ref->number].present = true; break;
        case GUEST_KEYS_NIC: conf->nics[ref->number].present = true; break;
        default: break;
        }
        return 0;
    }
    char name[64], allowed[512];
    guest_key_name(ref, name, sizeof name);
    say_allowed(ref->key, allowed, sizeof allowed);
    if (means_bits(ref->key, value))
        snprintf(why, why_size, "%s = \"%.64s\" could mean bits or bytes; give bytes per second, "
                 "such as 125M or 125MB for 1 Gbit/s", name, value);
    else if (ref->key->kind == GUEST_KEY_UNSUPPORTED)
        snprintf(why, why_size, "%s = %.64s cannot be honoured by this version: %s; %s%s", name, value,
                 ref->key->reason,
                 ref->key->words ? "allowed values: " : "remove the line", ref->key->words ? allowed : "");
    else
        snprintf(why, why_size, "%s = \"%.64s\" is not allowed; it must be %s", name, value, allowed);
    return BOT_ECONFIG;
}

static void
word_at(const char *words, int index, char *to, size_t size)
{
    for (; index > 0 && words; index--)
        words = strchr(words, '|') ? strchr(words, '|') + 1 : NULL;
    assert(words);
    snprintf(to, size, "%.*s", (int)strcspn(words, "|"), words);
}

void
guest_key_value(const struct guest_conf *conf, const struct guest_key_ref *ref, char *to)
{
    const char *field = group_element(conf, ref) + ref->key->offset;
    uint64_t number = 0;
    if (ref->key->size == sizeof number)
        memcpy(&number, field, sizeof number);
    switch (ref->key->kind) {
    case GUEST_KEY_NUMBER: snprintf(to, GUEST_TEXT_SIZE, "%" PRIu64, number); break;
    case GUEST_KEY_CPU_LIMIT: snprintf(to, GUEST_TEXT_SIZE, "%" PRIu64 "%%", number); break;
    case GUEST_KEY_SIZE: {
        int unit = -1;
        while (number && number % 1024 == 0 && unit < 3) {
            number /= 1024;
            unit++;
        }
        snprintf(to, GUEST_TEXT_SIZE, "%" PRIu64 "%s", number, (const char *const[]){ "", "K", "M", "G", "T" }[unit + 1]);
        break;
    }
    case GUEST_KEY_TIME:
        if (number % 1000)
            snprintf(to, GUEST_TEXT_SIZE, "%" PRIu64 "ms", number);
        else
            snprintf(to, GUEST_TEXT_SIZE, "%" PRIu64 "s", number / 1000);
        break;
    case GUEST_KEY_YESNO: snprintf(to, GUEST_TEXT_SIZE, "%s", *(const bool *)field ? "yes" : "no"); break;
    case GUEST_KEY_WORD: word_at(ref->key->words, *(const int *)(const void *)field, to, GUEST_TEXT_SIZE); break;
    case GUEST_KEY_UNSUPPORTED: *to = '\0'; break;
    default: snprintf(to, GUEST_TEXT_SIZE, "%s", field); break;
    }
}
