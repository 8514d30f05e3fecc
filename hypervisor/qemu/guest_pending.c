/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/qemu/guest_pending.h"

#include "base/json_member.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_clock.h"
#include "hypervisor/conf/guest_key.h"
#include "hypervisor/qemu/qemu_config.h"

#include <stdio.h>
#include <string.h>

struct comparison {
    const struct guest_conf *running, *defined;
    json_t *list;
};

static void
add(json_t *list, const char *key, const char *current, const char *next)
{
    json_array_append_new(list, json_pack("{s:s, s:o, s:o}", "key", key, "current",
                                          *current ? rpc_json_text(current) : json_null(), "next",
                                          *next ? rpc_json_text(next) : json_null()));
}

/* What the device of 'ref' is attached to; "" if 'conf' lacks it. */
static const char *
device_of(const struct guest_conf *conf, const struct guest_key_ref *ref)
{
    unsigned n = ref->number;
    if (ref->group == GUEST_KEYS_DISK && conf->disks[n].present)
        return conf->disks[n].lun[0] ? conf->disks[n].lun : conf->disks[n].file;
    if (ref->group == GUEST_KEYS_CDROM && conf->cdroms[n].present)
        return conf->cdroms[n].file[0] ? conf->cdroms[n].file : "empty";
    if (ref->group == GUEST_KEYS_NIC && conf->nics[n].present)
        return conf->nics[n].network;
    return "";
}

/* Each key of a device comes here, so only the first of them adds the entry. */
static void
add_device_once(json_t *list, const char *device, const char *current, const char *next)
{
    const json_t *last = json_array_get(list, json_array_size(list) - 1);
    if (!json_says(last, "key", device))
        add(list, device, current, next);
}

/* Whether the definition leaves the value to the start, so that any running value fits. */
static bool
is_decided_at_start(const struct comparison *both, const struct guest_key_ref *ref, const char *key)
{
    if (strcmp(ref->key->name, "backend") == 0 &&
        both->defined->disks[ref->number].backend == GUEST_BACKEND_AUTO &&
        both->running->disks[ref->number].backend != GUEST_BACKEND_KERNEL)
        return true;
    if (ref->key->kind == GUEST_KEY_VERSION && !both->defined->machine_version[0])
        return true;
    return strcmp(key, "numa") == 0 && both->defined->numa == GUEST_AUTO;
}

static void
compare_key(void *arg, const struct guest_key_ref *ref)
{
    const struct comparison *both = arg;
    if (ref->key->kind == GUEST_KEY_UNSUPPORTED || ref->key->at_once ||
        guest_key_is_live(ref, both->running, both->defined))
        return;
    char key[64];
    guest_key_name(ref, key, sizeof key);

    const char *has = device_of(both->running, ref);
    const char *gets = device_of(both->defined, ref);
    if (ref->group != GUEST_KEYS_GENERAL && (!*has || !*gets)) {
        key[strlen(key) - strlen(ref->key->name) - 1] = '\0'; /* "disk.1" of "disk.1.file" */
        if (*has || *gets)
            add_device_once(both->list, key, has, gets);
        return;
    }

    if (is_decided_at_start(both, ref, key))
        return;

    char current[GUEST_TEXT_SIZE], next[GUEST_TEXT_SIZE];
    guest_key_value(both->running, ref, current);
    guest_key_value(both->defined, ref, next);
    if (ref->key->kind == GUEST_KEY_MAC && !*next)
        qemu_derive_mac(both->defined->uuid, ref->number, next);
    if (strcmp(current, next) != 0)
        add(both->list, key, current, next);
}

json_t *
guest_pending(const struct guest_conf *running, const struct guest_conf *defined)
{
    struct comparison both = { .running = running, .defined = defined, .list = json_array() };
    if (both.list)
        guest_key_walk(compare_key, &both);
    return both.list;
}

static void
compare_live_key(void *arg, const struct guest_key_ref *ref)
{
    const struct comparison *both = arg;
    char key[64], current[GUEST_TEXT_SIZE], next[GUEST_TEXT_SIZE];
    if (!guest_key_is_live(ref, both->running, both->defined))
        return;

    guest_key_name(ref, key, sizeof key);
    guest_key_value(both->running, ref, current);
    guest_key_value(both->defined, ref, next);
    if (strcmp(current, next) != 0)
        add(both->list, key, current, next);
}

void
guest_pending_add_live(json_t *list, const struct guest_conf *running,
                       const struct guest_conf *defined)
{
    guest_key_walk(compare_live_key, &(struct comparison){ running, defined, list });
}

void
guest_pending_add_clock(json_t *list, const char *offset, const struct guest_conf *defined)
{
    char next[GUEST_OFFSET_SIZE];
    if (!defined->rtc_offset[0] || !guest_clock_format(guest_clock_offset(defined, 0), next))
        return;

    if (strcmp(offset, next) != 0)
        add(list, "rtc.offset", offset, defined->rtc_offset);
}
