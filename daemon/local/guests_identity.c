/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/local/guests_identity.h"

#include "base/table.h"
#include "base/text.h"
#include "daemon/inventory/catalog.h"
#include "daemon/state/twin.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define ALARMS_MAX 8
#define MAC_KEY_SIZE 160
#define REMEDY "see \"A copied guest\" in the runbooks"

struct reporting {
    struct guests *guests;
    json_t *macs; /* "ZONE/NETWORK/MAC": the guest's key in the inventory */
};

/* Writes the MAC address of interface 'n' to 'ret_mac', and its key in a report to 'to'. */
static const char *
mac_key(const struct volume *volume, const struct guest_conf *conf, unsigned n, char ret_mac[18],
        char to[MAC_KEY_SIZE])
{
    if (conf->nics[n].mac[0])
        text_copy_into(ret_mac, 18, conf->nics[n].mac);
    else
        qemu_derive_mac(conf->uuid, n, ret_mac);
    text_lower(ret_mac);
    snprintf(to, MAC_KEY_SIZE, "%.63s/%s/%s", volume->zone, conf->nics[n].network, ret_mac);
    return to;
}

static void
report_guest(void *arg, struct guest *guest)
{
    const struct reporting *reporting = arg;
    const struct qemu_config *resolved = guest_resolved(guest);
    const struct guest_conf *conf = resolved ? &resolved->conf : guest_conf(guest);
    const struct volume *volume = guests_volume_of(reporting->guests, guest);
    if (!volume || guest_is_down(guest))
        return;

    char key[MAC_KEY_SIZE], mac[18];
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        if (conf->nics[n].present)
            json_object_set_new(reporting->macs, mac_key(volume, conf, n, mac, key),
                                json_sprintf("%s/%s", volume->uuid, guest_name(guest)));
}

void
guests_identity_report(struct guests *guests, json_t *report)
{
    struct reporting reporting = { .guests = guests, .macs = json_object() };
    guest_host_each(guests->host, report_guest, &reporting);
    json_object_set_new(report, "macs", reporting.macs);
}

/* Writes "NAME on volume LABEL". */
static const char *
describe(const struct inventory_table *table, const struct inventory_entry *entry, char to[160])
{
    json_t *view = inventory_view(table, entry);
    snprintf(to, 160, "%s on volume %s", entry->name, json_text(view, "volume_label"));
    json_decref(view);
    return to;
}

static bool
was_never_started(const struct inventory_entry *entry)
{
    return entry && !strcmp(entry->guest.record.wanted, "nothing");
}

/* A copy has a new run record, so of two stopped guests the one that has run is the original. */
static int
check_uuid(const struct inventory_table *table, const struct volume *volume,
           const struct guest_conf *conf, char *why, size_t why_size)
{
    const struct inventory_entry *self = inventory_table_find(table, volume->uuid, conf->name);
    bool is_new = !self || !self->facts || was_never_started(self);
    char other[160];

    for (size_t i = 0; i < table->count; i++) {
        const struct inventory_entry *entry = table->entries[i];
        if (entry == self || !guest_facts_have_uuid(&entry->guest, conf->uuid) ||
            !inventory_shows(table, entry))
            continue;

        bool is_held = inventory_owner(table, entry) != NULL;
        bool is_original = is_new && !was_never_started(entry);
        if (!is_held && !is_original)
            continue;

        snprintf(why, why_size,
                 "guest %s has the same UUID as guest %s: give the copy a new uuid (from uuidgen) "
                 "in its guest.conf, or delete one of them; " REMEDY,
                 conf->name, describe(table, entry, other));
        return BOT_EREFUSED;
    }
    return 0;
}

static int
check_mac(const struct inventory_table *table, const struct volume *volume,
          const struct guest_conf *conf, unsigned n, char *why, size_t why_size)
{
    char key[MAC_KEY_SIZE], mac[18], self[INVENTORY_KEY_SIZE];
    mac_key(volume, conf, n, mac, key);
    snprintf(self, sizeof self, "%s/%s", volume->uuid, conf->name);

    for (size_t i = 0; i < table->host_count; i++) {
        const struct inventory_host *host = &table->hosts[i];
        const char *user = json_str(host->reported.macs, key);
        const char *slash = strchr(user, '/');
        if (!host->reachable || !slash || !strcmp(user, self))
            continue;

        snprintf(why, why_size,
                 "guest %s: MAC address %s is in use on network %s by guest %s on host %s: %s "
                 "nic.%u.mac in guest.conf",
                 conf->name, mac, conf->nics[n].network, slash + 1, host->name,
                 conf->nics[n].mac[0] ? "remove or change" : "set", n);
        return BOT_EREFUSED;
    }
    return 0;
}

int
guests_identity_check(void *self, const char *mount_point, const struct guest_conf *conf, char *why,
                      size_t why_size)
{
    struct guests *guests = self;
    const struct volume *volume = volumes_find(guests->agent->volumes, mount_point);
    if (!volume)
        return 0;

    const struct inventory_table *table = inventory_table(guests->agent->inventory);
    int error = check_uuid(table, volume, conf, why, why_size);
    for (unsigned n = 0; !error && n < GUEST_NICS_MAX; n++)
        if (conf->nics[n].present)
            error = check_mac(table, volume, conf, n, why, why_size);
    return error;
}

int
guests_identity_check_twin(void *self, const char *mount_point, const struct guest_conf *conf,
                           char *why, size_t why_size)
{
    const struct agent *agent = ((struct guests *)self)->agent;
    const struct volume *volume = volumes_find(agent->volumes, mount_point);
    if (!volume)
        return 0;

    const struct inventory_table *table = inventory_table(agent->inventory);
    const struct twin twin = twin_find(table, catalog_seen(agent->inventory), volume->uuid,
                                       conf->name, conf->uuid);
    if (!twin.name)
        return 0;

    snprintf(why, why_size,
             "guest %s on volume %s has the same UUID, so this one is not started "
             "automatically; see \"A guest on two volumes\" in the runbooks",
             twin.name, twin.label);
    return twin.is_unread ? -EAGAIN : BOT_EREFUSED;
}

static void
raise_same_uuid(json_t *status, const struct inventory_table *table,
                const struct inventory_entry *first, const struct inventory_entry *second)
{
    json_auto_t *one = inventory_view(table, first);
    json_auto_t *other = inventory_view(table, second);
    json_t *subjects = json_pack("[oo]", inventory_subject(table, first->volume, first->name),
                                 inventory_subject(table, second->volume, second->name));
    alarm_raise(status, ALARM_SAME_UUID, subjects, "first", first->name, "first_volume",
                json_text(one, "volume_label"), "second", second->name, "second_volume",
                json_text(other, "volume_label"));
}

void
guests_identity_alarms(struct guests *guests, json_t *status)
{
    struct inventory *inventory = guests->agent->inventory;
    const struct inventory_table *table = inventory_table(inventory);
    const struct inventory_entry *pairs[ALARMS_MAX][2];
    json_t *seen = json_object(); /* UUID: index of its first entry */
    char uuid[37];
    size_t count = 0;

    for (size_t i = 0; i < table->count && count < ALARMS_MAX; i++) {
        const struct inventory_entry *entry = table->entries[i];
        snprintf(uuid, sizeof uuid, "%s", entry->guest.uuid ? entry->guest.uuid : "");
        text_lower(uuid);
        if (strlen(uuid) != 36 || !inventory_shows(table, entry))
            continue;

        const json_t *first = json_object_get(seen, uuid);
        if (!first) {
            json_object_set_new(seen, uuid, json_integer((json_int_t)i));
            continue;
        }
        pairs[count][0] = table->entries[json_integer_value(first)];
        pairs[count++][1] = entry;
    }
    json_decref(seen);

    for (size_t i = 0; i < count; i++) {
        raise_same_uuid(status, table, pairs[i][0], pairs[i][1]);
        inventory_refresh(inventory, pairs[i][0]->volume, pairs[i][0]->name);
        inventory_refresh(inventory, pairs[i][1]->volume, pairs[i][1]->name);
    }
}
