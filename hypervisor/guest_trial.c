/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/guest_trial.h"

#include "base/scope.h"
#include "hypervisor/conf/guest_identity.h"
#include "hypervisor/conf/guest_key.h"
#include "hypervisor/qemu/qemu_config.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define KEY_SIZE 32

/* A NULL 'value' removes the key. */
static void
set(json_t *settings, const char *key, const char *value)
{
    json_object_set_new(settings, key, value ? json_string(value) : json_null());
}

static void
set_of(json_t *settings, const char *group, unsigned n, const char *key, const char *value)
{
    char name[KEY_SIZE];
    snprintf(name, sizeof name, "%s.%u.%s", group, n, key);
    set(settings, name, value);
}

static void
set_general(json_t *settings, const struct guest_conf *original,
            const struct guest_copying *copying)
{
    for (const struct guest_key *key = guest_key_next_general(NULL); key;
         key = guest_key_next_general(key))
        if (key->not_in[GUEST_DERIVED_TEST])
            set(settings, key->name, NULL);

    char uuid[UUID_STR_LEN];
    uuid_t random;
    uuid_generate(random);
    uuid_unparse_lower(random, uuid);
    set(settings, "uuid", copying->uuid ? copying->uuid : uuid);
    set(settings, "name", copying->name);
    if (original->genid[0])
        guest_genid_set(settings);

    set(settings, "failover", "off");
    set(settings, "migrate", "off");
    set(settings, "serial", "yes");
    set(settings, "display", "vnc");

    set(settings, "trial.of", original->uuid);
    set(settings, "trial.host", copying->host);
    set(settings, "trial.id", copying->id);
    set(settings, "trial.site", copying->is_site_test ? "yes" : NULL);
    set(settings, "tags", copying->is_site_test ? GUEST_SITE_TEST_TAG : NULL);
}

static void
set_nic(json_t *settings, const struct guest_conf *original, unsigned n,
        const struct guest_copying *copying)
{
    const struct guest_nic *nic = &original->nics[n];

    /* A derived address would follow the copy's UUID, and many guests go by their MAC address. */
    if (!nic->mac[0]) {
        char mac[sizeof nic->mac];
        qemu_derive_mac(original->uuid, n, mac);
        set_of(settings, "nic", n, "mac", mac);
    }
    if (copying->keeps_networks)
        return;

    char island[GUEST_ISLAND_SIZE];
    guest_island_name(copying->id, nic->network, island);
    set_of(settings, "nic", n, "network", island);
    set_of(settings, "nic", n, "filter", NULL);
}

static void
set_disk(json_t *settings, const struct guest_disk *disk, unsigned n)
{
    if (disk->lun[0])
        set_of(settings, "disk", n, "", NULL);
    else if (disk->backend == GUEST_BACKEND_VHOST_USER || disk->backend == GUEST_BACKEND_KERNEL)
        set_of(settings, "disk", n, "backend", "auto"); /* which a live restore can use */
}

int
guest_trial_define(const char *text, const struct guest_copying *copying, char **ret_text,
                   char *why, size_t why_size)
{
    assert(copying->id || copying->keeps_networks);
    assert(copying->is_site_test || !copying->keeps_networks);

    CLEANUP_FREE struct guest_conf *original = malloc(sizeof *original);
    if (!original) {
        snprintf(why, why_size, "out of memory");
        return -ENOMEM;
    }
    int error = guest_text_parse(text, strlen(text), GUEST_CONF_NAME, original, why, why_size);
    if (error)
        return error;

    json_auto_t *settings = json_object();
    set_general(settings, original, copying);
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        if (original->nics[n].present)
            set_nic(settings, original, n, copying);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (original->disks[n].present)
            set_disk(settings, &original->disks[n], n);

    char *copy;
    error = guest_text_apply(text, settings, &copy, why, why_size);
    if (error)
        return error;

    /* The text was edited line by line.  Only the parser can prove that the copy is harmless. */
    error = guest_text_parse(copy, strlen(copy), GUEST_CONF_NAME, NULL, why, why_size);
    if (error) {
        free(copy);
        return error;
    }
    *ret_text = copy;
    return 0;
}
