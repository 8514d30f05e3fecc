/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Mounts the volumes that this host should have, each as soon as that succeeds: those in fstab
 * whose array was not up at boot, and those of its zones (zone_mounts.h).
 *
 * A mounted iscsi:// volume takes the portals and the secret of a changed setting.
 * A volume that has been mounted since the boot is left alone, so that an unmount lasts.  Those
 * are noted in the run directory, which survives a restart of botellad but not a reboot.
 */
#include "daemon/storage/part_fstab.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/mirror.h"
#include "base/mutate.h"
#include "base/text.h"
#include "base/worker.h"
#include "daemon/members/members.h"
#include "daemon/parts.h"
#include "daemon/peers/gossip.h"
#include "daemon/settings/settings.h"
#include "daemon/settings/zone_mounts.h"
#include "daemon/state/table.h"
#include "daemon/storage/mounts.h"

#include <errno.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RETRY_MS 5000  /* also before the first try: the boot's own mount may be under way */
#define GOSSIP_MS 2000 /* after a start, for the settings that this host has missed */
#define UNSEEN_MS 60000
#define RECONNECT_MS 60000 /* beyond the lease: a new login may have to wait for old commands */
#define TURN_MS 3000       /* between hosts, so that `volume mount` can take them one by one */
#define STAMP_SIZE 64
#define FROM_FSTAB "botella"

struct attempt {
    struct entry *entry; /* the loop's */
    char table[PATH_MAX], given[PATH_MAX], why[400];
    char dir[PATH_MAX]; /* 'given' as the mount table names it */
    int error;
};

struct entry {
    struct entry *next;
    struct fstab *fstab;
    struct worker *worker;       /* for a line of fstab */
    json_t *wanted;              /* else the cluster setting */
    struct rpc_request *request; /* waits for the outcome */
    char stamp[STAMP_SIZE];      /* tells a setting from earlier ones for the same directory */
    char dir[PATH_MAX], why[400];
    bool busy, done, released;
    bool was_accused; /* a record on the volume has called this host removed */
    bool unseen;      /* it was mounted, but botellad has not found it yet */
    uint64_t at_ms;
};

struct fstab {
    struct agent *agent;
    char table[PATH_MAX], noted[PATH_MAX];
    struct entry *first;
    struct runner runner;
};

/* Whether the mount table in the file 'table' has 'dir' without "noauto".  With a 'source', the
 * line must also have that. */
static bool
lists(const char *table, const char *source, const char *dir)
{
    FILE *file = mirror_stream(table);
    struct mntent entry;
    char line[8192];
    bool found = false;
    while (file && !found && getmntent_r(file, &entry, line, sizeof line))
        found = strcmp(entry.mnt_dir, dir) == 0 && !hasmntopt(&entry, "noauto") &&
                (!source || strcmp(entry.mnt_fsname, source) == 0);
    if (file)
        fclose(file);
    return found;
}

static void
note_mounted(struct entry *entry)
{
    char type[] = "botella";
    struct mntent line = {
        .mnt_fsname = entry->stamp, .mnt_dir = entry->dir, .mnt_type = type, .mnt_opts = type
    };
    FILE *file = setmntent(entry->fstab->noted, "ae");
    if (!file || addmntent(file, &line))
        log_warn("%s: %s", entry->fstab->noted, strerror(errno));
    if (file)
        endmntent(file);

    entry->done = true;
    entry->unseen = false;
    entry->at_ms = 0;
}

static void
attempt_work(void *arg)
{
    struct attempt *attempt = arg;
    char program[] = "/bin/mount", fstab[] = "--fstab", target[] = "--target";
    char *const argv[] = { program, fstab, attempt->table, target, attempt->given, NULL };

    if (!realpath(attempt->given, attempt->dir)) /* not on the loop: it may block */
        text_copy(attempt->dir, attempt->given);
    if (!mounts_have(attempt->dir))
        attempt->error = mounts_run(argv, attempt->why, sizeof attempt->why);
}

static void
attempt_done(void *arg)
{
    struct attempt *attempt = arg;
    struct entry *entry = attempt->entry;
    entry->busy = false;
    entry->at_ms = clock_now_ms() + RETRY_MS;

    /* With "nofail", mount(8) also succeeds if it does not find the source. */
    const char *why = attempt->error || attempt->why[0] ? attempt->why : "its LUN was not found";
    if (mounts_have(attempt->dir))
        note_mounted(entry);
    else if (strcmp(entry->why, why) != 0)
        log_warn("%s cannot be mounted yet: %s; retrying", entry->dir, why);

    text_copy(entry->why, why);
    free(attempt);
}

static void
try_mount(struct entry *entry)
{
    struct attempt *attempt = calloc(1, sizeof *attempt);
    if (!attempt)
        return;

    attempt->entry = entry;
    text_copy(attempt->table, entry->fstab->table);
    text_copy(attempt->given, entry->dir);
    entry->busy = worker_submit(entry->worker, attempt_work, attempt_done, free, attempt) == 0;
    if (!entry->busy)
        free(attempt);
}

static struct entry *
new_entry(struct fstab *fstab, const char *stamp, const char *dir)
{
    struct entry *entry = calloc(1, sizeof *entry);
    if (!entry)
        return NULL;

    text_copy(entry->stamp, stamp);
    text_copy(entry->dir, dir);
    entry->fstab = fstab;
    entry->done = lists(fstab->noted, stamp, dir);
    entry->next = fstab->first;
    fstab->first = entry;
    return entry;
}

/* --- the volumes of this host's zones --------------------------------------------------------- */

static void
answer(struct entry *entry, int error, const char *why)
{
    struct rpc_request *request = entry->request;
    entry->request = NULL;
    if (request && error)
        rpc_request_error(request, error, "%s", why);
    else if (request)
        rpc_request_result(request, json_object());
}

static struct volume *
volume_of(const struct entry *entry)
{
    struct volumes *volumes = entry->fstab->agent->volumes;
    return volumes ? volumes_find(volumes, json_str(entry->wanted, "uuid")) : NULL;
}

static void
on_mounted(void *arg, const struct rpc_answer *outcome)
{
    struct entry *entry = arg;
    entry->busy = false;

    json_t *record = json_object_get(outcome->result, "record");
    if (record) { /* nothing was mounted; if the record does not count, the next try does that */
        members_preview(entry->fstab->agent, json_str(entry->wanted, "uuid"), record);
        entry->was_accused = true;
        if (!entry->fstab->agent->host.self)
            answer(entry, BOT_EREFUSED, "the volume records that this host was removed");
        return;
    }

    entry->unseen = !outcome->error;
    struct volume *volume = volume_of(entry);
    if (volume && !volume->away_ns)
        volume->away_extra_ms = 0;
    entry->at_ms = clock_now_ms() + (entry->unseen ? UNSEEN_MS : RETRY_MS);

    if (outcome->error && strncmp(entry->why, outcome->message, sizeof entry->why - 1) != 0)
        log_warn("%s cannot be mounted yet: %s; retrying", entry->dir, outcome->message);
    snprintf(entry->why, sizeof entry->why, "%s", outcome->error ? outcome->message : "");
    if (outcome->error)
        answer(entry, outcome->error, outcome->message);
}

static bool
is_ours(const struct agent *agent, const json_t *wanted)
{
    const char *zone = rpc_args_text(wanted, "zone"), *label = rpc_args_text(wanted, "label");
    return zone && label && !text_check_name(label) && agent->host.self &&
           roster_zones_have(&agent->host.self->zones, zone);
}

/* Returns the entry for a setting, which it adds if necessary; or NULL. */
static struct entry *
entry_of(struct fstab *fstab, const json_t *wanted)
{
    char stamp[STAMP_SIZE], dir[PATH_MAX];
    if (!is_ours(fstab->agent, wanted))
        return NULL;
    for (struct entry *entry = fstab->first; entry; entry = entry->next)
        if (entry->wanted && json_equal(entry->wanted, wanted))
            return entry;

    snprintf(stamp, sizeof stamp, "%.36s@%lld", json_str(wanted, "uuid"),
             json_number(wanted, "since_ms"));
    json_t *copy = json_deep_copy(wanted);
    zone_mounts_dir(fstab->agent, json_str(wanted, "label"), dir);
    struct entry *entry = copy ? new_entry(fstab, stamp, dir) : NULL;
    if (!entry) {
        json_decref(copy);
        return NULL;
    }

    entry->wanted = copy;
    entry->at_ms = fstab->agent->started_ms + GOSSIP_MS;
    const struct volume *volume = volume_of(entry);
    if (!volume)
        return entry;

    /* The first host to return from a suspension would fence those that wait for their turn. */
    if (!volume->suspended_ns)
        entry->at_ms = clock_now_ms() + (uint64_t)(volume->self_slot + 2) * TURN_MS;
    for (const struct entry *older = entry->next; older; older = older->next)
        entry->done &= strcmp(older->stamp, stamp) != 0; /* a merge has kept its time */
    return entry;
}

static bool
is_being_mounted(const struct entry *entry)
{
    for (const struct entry *other = entry->fstab->first; other; other = other->next)
        if (other->busy && strcmp(other->dir, entry->dir) == 0)
            return true;
    return false;
}

/* Only a mounted iscsi:// volume can follow its setting to other portals or another secret. */
static bool
can_reconnect(const struct entry *entry, const struct volume *volume)
{
    return strstr(volume->source, "://") && strstr(json_str(entry->wanted, "source"), "://");
}

/* Whether the entry's setting is unchanged, and is of one of this host's zones. */
static bool
is_current(const struct entry *entry)
{
    const struct agent *agent = entry->fstab->agent;
    const json_t *now = settings_get(agent->settings, ZONE_MOUNTS_SECTION,
                                     json_str(entry->wanted, "label"));
    return json_equal(now, entry->wanted) && is_ours(agent, now);
}

static void
follow_setting(struct entry *entry)
{
    struct fstab *fstab = entry->fstab;
    struct volume *volume = volume_of(entry);
    if (volume && (entry->unseen || !can_reconnect(entry, volume))) {
        if (volume->away_ns)
            return;
        volume->away_extra_ms = 0;
        note_mounted(entry);
        answer(entry, 0, NULL);
    } else if (!is_current(entry)) {
        entry->done = true;
        answer(entry, BOT_ESTALE, "another command has changed the volume's settings");
    } else if (clock_now_ms() >= entry->at_ms && !is_being_mounted(entry)) {
        entry->busy = true;
        if (volume)
            volume->away_extra_ms = RECONNECT_MS;

        const char *ca_host = fstab->agent->host.roster->ca_host;
        json_auto_t *args = json_copy(entry->wanted);
        json_object_set_new(args, "unless_removed",
                            json_boolean(!entry->was_accused && !entry->request &&
                                         !gossip_is_current(fstab->agent->gossip, ca_host)));
        zone_mounts_run(fstab->agent, &fstab->runner, volume ? "reconnect" : "mount", args,
                        (struct run_config){ .arg = entry, .done = on_mounted });
    }
}

void
fstab_mount_now(struct agent *agent, const char *uuid, struct rpc_request *request)
{
    void *self = agent_part_self(agent, &part_fstab);
    struct entry *entry = self ? entry_of(self, zone_mounts_find(agent, uuid)) : NULL;
    if (!entry) {
        rpc_request_error(request, -EAGAIN, "it has not received the cluster settings yet");
        return;
    }

    answer(entry, BOT_ESTALE, "another command is mounting the volume");
    entry->request = request;
    entry->done = false;
    if (!entry->unseen)
        entry->at_ms = 0;
    if (!entry->busy)
        follow_setting(entry);
}

static void
on_released(void *arg, const struct rpc_answer *outcome)
{
    struct entry *entry = arg;
    entry->busy = false;
    entry->released = !outcome->error;
    entry->at_ms = clock_now_ms() + RETRY_MS;
}

/* A removed host unmounts what it has mounted by itself, once none of its guests runs. */
static void
release(struct entry *entry, const struct inventory_table *table)
{
    const struct inventory_host *self = inventory_table_host(table, table->self);
    if (!entry->wanted || entry->released || !volume_of(entry) || is_being_mounted(entry))
        return;
    if (self && self->reported.used_bytes)
        return;
    if (!entry->unseen && clock_now_ms() < entry->at_ms)
        return;

    entry->unseen = false;
    entry->busy = true;
    zone_mounts_run(entry->fstab->agent, &entry->fstab->runner, "release", entry->wanted,
                    (struct run_config){ .arg = entry, .done = on_released });
}

/* --- the part --------------------------------------------------------------------------------- */

static void
on_inventory(void *self, const struct inventory_table *table)
{
    struct fstab *fstab = self;
    const struct settings *settings = fstab->agent->settings;
    json_auto_t *all = settings ? settings_list(settings, ZONE_MOUNTS_SECTION) : NULL;
    const char *label;
    json_t *wanted;
    json_object_foreach(all, label, wanted)
        (void)entry_of(fstab, wanted);

    for (struct entry *entry = fstab->first; entry; entry = entry->next) {
        if (!fstab->agent->host.self && !MUTATE(REMOVED_KEEPS_VOLUMES))
            release(entry, table);
        if (entry->done || entry->busy || !fstab->agent->host.self)
            continue;
        if (entry->wanted)
            follow_setting(entry);
        else if (mounts_have(entry->dir))
            note_mounted(entry);
        else if (!lists(fstab->table, NULL, entry->dir))
            entry->done = true;
        else if (clock_now_ms() >= entry->at_ms)
            try_mount(entry);
    }
}

/* A line of fstab is reported only while its volume is not mounted. */
static bool
is_reported(const struct entry *entry)
{
    const struct agent *agent = entry->fstab->agent;
    if (entry->wanted)
        return is_current(entry);
    if (agent->volumes && volumes_find(agent->volumes, entry->dir))
        return false;
    return lists(entry->fstab->table, NULL, entry->dir);
}

json_t *
fstab_wanted(struct agent *agent)
{
    const struct fstab *fstab = agent_part_self(agent, &part_fstab);
    json_t *mounts = json_object();
    for (const struct entry *entry = fstab ? fstab->first : NULL; entry; entry = entry->next) {
        if (!is_reported(entry))
            continue;

        json_t *mount = entry->wanted ? json_copy(entry->wanted)
                                      : json_pack("{s:b}", "in_fstab", true);
        json_object_set_new(mount, "why", rpc_json_text(entry->done ? "" : entry->why));
        json_object_set_new(mounts, entry->dir, mount);
    }
    return mounts;
}

static int
add_entry(struct fstab *fstab, const char *dir)
{
    struct entry *entry = new_entry(fstab, FROM_FSTAB, dir);
    if (!entry)
        return -ENOMEM;

    entry->at_ms = clock_now_ms() + RETRY_MS;
    return worker_open(fstab->agent->loop, &entry->worker);
}

static void
close_part(void *self)
{
    struct fstab *fstab = self;
    runner_stop(&fstab->runner);
    for (struct entry *entry = fstab->first, *next; entry; entry = next) {
        next = entry->next;
        answer(entry, -ECANCELED, "botellad is stopping");
        json_decref(entry->wanted);
        worker_close(entry->worker);
        free(entry);
    }
    free(fstab);
}

static int
open_part(struct agent *agent, void **ret_self)
{
    struct fstab *fstab = calloc(1, sizeof *fstab);
    struct mntent entry;
    char line[8192];
    int error = 0;
    if (!fstab)
        return -ENOMEM;

    fstab->agent = agent;
    fstab->runner = (struct runner){ .loop = agent->loop };
    snprintf(fstab->table, sizeof fstab->table, "%.4000s/../fstab", agent->host.conf_dir);
    snprintf(fstab->noted, sizeof fstab->noted, "%.4000s/fstab-mounted", agent->host.run_dir);

    FILE *file = setmntent(fstab->table, "re");
    while (file && !error && getmntent_r(file, &entry, line, sizeof line))
        if (strcmp(entry.mnt_type, "botella") == 0 && !hasmntopt(&entry, "noauto"))
            error = add_entry(fstab, entry.mnt_dir);
    if (file)
        endmntent(file);
    if (error) {
        close_part(fstab);
        return error;
    }

    *ret_self = fstab;
    return 0;
}

const struct agent_part part_fstab = {
    .name = "fstab",
    .open = open_part,
    .close = close_part,
    .inventory = on_inventory,
};
