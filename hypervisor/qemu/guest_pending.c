/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/qemu/guest_pending.h"

#include "base/rpc.h"
#include "base/scope.h"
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
    return ref->group == GUEST_KEYS_NIC && conf->nics[n].present ? conf->nics[n].network : "";
}

static void
compare_key(void *arg, const struct guest_key_ref *ref)
{
    const struct comparison *both = arg;
    char key[64], current[GUEST_TEXT_SIZE], next[GUEST_TEXT_SIZE];
    const char *has = device_of(both->running, ref), *gets = device_of(both->defined, ref);
    if (ref->key->kind == GUEST_KEY_UNSUPPORTED || ref->key->at_once)
        return;
    guest_key_name(ref, key, sizeof key);
    if (ref->group != GUEST_KEYS_GENERAL && (!*has || !*gets)) {
        key[strlen(key) - strlen(ref->key->name) - 1] = '\0';
        const json_t *last = json_array_get(both->list, json_array_size(both->list) - 1);
        if ((*has || *gets) && (!last || strcmp(rpc_args_text(last, "key"), key) != 0))
            add(both->list, key, has, gets);
        return;
    }
    if (strcmp(ref->key->name, "backend") == 0 &&
        both->defined->disks[ref->number].backend == GUEST_BACKEND_AUTO &&
        both->running->disks[ref->number].backend != GUEST_BACKEND_KERNEL)
        return;
    if ((ref->key->kind == GUEST_KEY_VERSION && !both->defined->machine_version[0]) ||
        (strcmp(key, "numa") == 0 && both->defined->numa == GUEST_AUTO))
        return; /* decided at the start */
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
    struct comparison both = { running, defined, json_array() };
    if (both.list)
        guest_key_walk(compare_key, &both);
    return both.list;
}
