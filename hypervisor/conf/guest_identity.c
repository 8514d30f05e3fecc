/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/conf/guest_identity.h"

#include "base/table.h"
#include "base/text.h"
#include "hypervisor/conf/guest_key.h"

#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define KEY_SIZE 32

/* Replaces '*text' by the result, unless there is nothing to set. */
static int
apply(char **text, const json_t *settings, char *why, size_t why_size)
{
    if (!json_object_size(settings))
        return 0;

    char *changed;
    int error = guest_text_apply(*text, settings, &changed, why, why_size);
    if (error)
        return error;

    free(*text);
    *text = changed;
    return 0;
}

void
guest_genid_set(json_t *settings)
{
    char text[UUID_STR_LEN];
    uuid_t uuid;
    uuid_generate_random(uuid);
    uuid_unparse_lower(uuid, text);
    json_object_set_new(settings, "genid", json_string(text));
}

int
guest_genid_renew(char **text, char *why, size_t why_size)
{
    json_auto_t *settings = json_object();
    if (guest_text_has(*text, "genid"))
        guest_genid_set(settings);
    return apply(text, settings, why, why_size);
}

void
guest_wwn_generate(char wwn[19])
{
    char digits[17];
    uuid_t random;
    uuid_generate_random(random);
    text_hex(random + 8, 8, digits);
    snprintf(wwn, 19, "0x3%s", digits + 1); /* NAA 3: locally assigned */
}

void
guest_wwn_set(json_t *settings, unsigned n)
{
    char key[KEY_SIZE], wwn[19];
    snprintf(key, sizeof key, "disk.%u.wwn", n);
    guest_wwn_generate(wwn);
    json_object_set_new(settings, key, json_string(wwn));
}

void
guest_wwns_set(json_t *settings, const json_t *before, const json_t *values)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        char bus[KEY_SIZE], wwn[KEY_SIZE], file[KEY_SIZE], lun[KEY_SIZE];
        snprintf(file, sizeof file, "disk.%u.file", n);
        snprintf(lun, sizeof lun, "disk.%u.lun", n);
        snprintf(bus, sizeof bus, "disk.%u.bus", n);
        snprintf(wwn, sizeof wwn, "disk.%u.wwn", n);

        bool is_removed = !json_object_get(values, file) && !json_object_get(values, lun);
        if (is_removed && json_object_get(before, wwn))
            json_object_set_new(settings, wwn, json_null());

        bool is_new_on_sas = strcasestr(json_str(values, bus), "lsi-sas") &&
                             !strcasestr(json_str(before, bus), "lsi-sas");
        if (is_new_on_sas && !json_object_get(values, wwn))
            guest_wwn_set(settings, n);
    }
}

int
guest_wwns_add(const char *before, char **text, char *why, size_t why_size)
{
    json_auto_t *old = guest_text_values(before);
    json_auto_t *values = guest_text_values(*text);
    json_auto_t *settings = json_object();
    guest_wwns_set(settings, old, values);
    return apply(text, settings, why, why_size);
}

static void
remove_if_not_in_copy(void *settings, const struct guest_key_ref *ref)
{
    char name[KEY_SIZE];
    if (ref->key->not_in[GUEST_DERIVED_COPY])
        json_object_set_new(settings, guest_key_name(ref, name, sizeof name), json_null());
}

void
guest_identity_renew(json_t *settings, const struct guest_conf *conf)
{
    guest_key_walk(remove_if_not_in_copy, settings);

    if (conf->genid[0])
        guest_genid_set(settings);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        if (conf->disks[n].wwn[0] && !conf->disks[n].lun[0])
            guest_wwn_set(settings, n);
}
