/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * This host's guest policy: its file, and the facts that zones/policy.h decides on.
 *
 * STATE-DIR/confinement.json keeps what other hosts must not be able to take back:
 *
 *      { "volumes": { MOUNT POINT: zone }, "zone_users": true, "trusting": false }
 *
 * A trusting host is not restricted by default: it had several zones around it under a release
 * that had no such default, so its guests may need what its policy does not list yet.
 */
#include "daemon/zones/private.h"

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "base/mirror.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/writer.h"
#include "daemon/inventory/inventory.h"
#include "daemon/settings/settings.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/guest.h"
#include "hypervisor/host/landlock.h"
#include "hypervisor/launch/guest_confine.h"
#include "hypervisor/qemu/qemu_user.h"
#include "zones/policy.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>

#define STATE_NAME "confinement.json"
#define REPORT_KEY "shared_user_guests"
#define SAVE_MS 2000
#define REPORTS_MS 10000 /* after the start, for the other hosts to connect */

struct confine {
    struct policy policy;
    struct stat file;        /* when it was read; zeros: there was none */
    struct conf_error wrong; /* "": nothing */
    bool loaded;
    uint64_t empty_ms; /* since when it has been empty or missing; 0: it is not */
    int changes;
    json_t *state;
    int mount_table; /* polls as changed after each mount or remount */
    json_t *sealed;  /* { MOUNT POINT: 0 or error } */
};

/* --- the file --------------------------------------------------------------------------------- */

/* While an editor saves the file, it is empty or missing, which must not lift a restriction. */
static bool
may_be_saving(struct confine *confine, bool empty)
{
    if (!empty)
        confine->empty_ms = 0;
    else if (!confine->empty_ms)
        confine->empty_ms = clock_now_ms();
    return empty && confine->loaded && clock_now_ms() - confine->empty_ms < SAVE_MS;
}

static bool
is_unchanged(const struct stat *now, const struct stat *before)
{
    return now->st_ino == before->st_ino && now->st_size == before->st_size &&
           now->st_ctim.tv_sec == before->st_ctim.tv_sec &&
           now->st_ctim.tv_nsec == before->st_ctim.tv_nsec;
}

/* A mistake in the file leaves the last good policy in force; without one, nothing is allowed. */
static const struct policy *
current_policy(struct agent *agent)
{
    struct confine *confine = agent->zones->confine;
    char path[HOST_PATH_SIZE * 2];
    struct stat st;
    (void)mirror_stat(host_path(agent->host.conf_dir, POLICY_NAME, path, sizeof path), &st);
    if (confine->loaded && !confine->wrong.text[0] && is_unchanged(&st, &confine->file))
        return &confine->policy;

    struct policy policy = { 0 };
    struct conf *conf = NULL;

    int error = conf_read(path, &conf, &confine->wrong);
    if (!error)
        error = policy_parse(conf, &policy, &confine->wrong);
    bool empty = error ? error == -ENOENT : conf->count == 0;
    conf_free(conf);
    if (!error || empty)
        confine->wrong.text[0] = '\0';
    if (may_be_saving(confine, empty)) {
        policy_clear(&policy);
        return &confine->policy;
    }

    if (!error || error == -ENOENT) {
        policy_clear(&confine->policy);
        confine->policy = policy;
        confine->changes++;
    } else if (!confine->loaded) {
        confine->policy.restricted = POLICY_YES;
    }

    confine->file = st;
    confine->loaded = true;
    return &confine->policy;
}

static bool
has_several_zones(const struct agent *agent)
{
    return agent->host.self && agent->host.self->zones.count > 1;
}

/* Iterates over the known volumes; with NULL it returns the first. */
static struct volume *
next_volume(struct agent *agent, const struct volume *last)
{
    struct volume *first = agent->volumes ? volumes_first(agent->volumes) : NULL;
    struct volume *volume = last ? last->next : first;
    while (volume && !volume->known)
        volume = volume->next;
    return volume;
}

/* Returns a host that reaches less than this one and may write to one of its volumes, or NULL.
 * Whether that host says that it has the volume mounted proves nothing. */
static const char *
find_lesser_writer(struct agent *agent)
{
    const struct roster *roster = agent->host.roster;
    struct reach reach = peers_reach(agent, NULL);

    for (unsigned i = 0; reach.self && i < roster->host_count; i++) {
        reach.peer = &roster->hosts[i];
        if (reach.peer == reach.self || reach_is_equal(&reach))
            continue;

        for (const struct volume *volume = NULL; (volume = next_volume(agent, volume));)
            if (reach_has(&reach, reach.peer, volume->zone))
                return reach.peer->name;
    }
    return NULL;
}

static bool
is_trusting(const struct agent *agent)
{
    return json_flag(agent->zones->confine->state, "trusting");
}

/* The caller adds the volumes and networks if it needs them. */
static struct policy_host
this_host(struct agent *agent)
{
    return (struct policy_host){
        .name = agent->host.name,
        .policy = current_policy(agent),
        .several_zones = has_several_zones(agent),
        .is_exposed = !is_trusting(agent) && find_lesser_writer(agent),
    };
}

bool
confine_restricts(struct agent *agent)
{
    const struct policy_host host = this_host(agent);
    return policy_restricts(&host);
}

bool
zones_uses_landlock(struct agent *agent)
{
    return agent->zones && confine_restricts(agent) &&
           agent->zones->confine->policy.landlock != POLICY_NO;
}

static void
store_state(struct agent *agent)
{
    char path[HOST_PATH_SIZE * 2];
    CLEANUP_FREE char *text = json_dumps(agent->zones->confine->state, JSON_INDENT(2));
    host_path(agent->host.state_dir, STATE_NAME, path, sizeof path);
    (void)writer_replace(path, text, 0644, WRITER_SYNCED);
}

/* --- volumes ---------------------------------------------------------------------------------- */

/* On a host of several zones, a mount point keeps the zone that it first had, unless the policy
 * lists it for the new one.  Returns whether 'zone' is accepted, and records it. */
static bool
accept_zone(struct agent *agent, const char *mount_point, const char *zone)
{
    json_t *zones = json_object_get(agent->zones->confine->state, "volumes");
    const char *former = json_string_value(json_object_get(zones, mount_point));
    if (!has_several_zones(agent) || (former && strcmp(former, zone) == 0))
        return true;
    if (former && !policy_lists(current_policy(agent), zone, POLICY_VOLUME, mount_point))
        return false;

    json_object_set_new(zones, mount_point, json_string(zone));
    store_state(agent);
    return true;
}

void
zones_set_zone(struct agent *agent, struct volume *volume)
{
    const char *mount_point = volume->mount_point;
    char zone[sizeof volume->zone];
    text_copy(zone, volume->claimed_zone);
    if (agent->zones && !accept_zone(agent, mount_point, zone))
        snprintf(zone, sizeof zone, "%cchanged-%08x)", ZONES_DISPUTED,
                 crc32c(mount_point, strlen(mount_point)));

    if (strcmp(zone, volume->zone) == 0)
        return;
    text_copy(volume->zone, zone);
    if (volume->known && !volume->lost && guest_paths_set_volume(mount_point, volume->label, zone))
        log_err("volume %s: its zone cannot be updated: no memory", volume->label);
}

static bool
mounts_changed(const struct confine *confine)
{
    struct pollfd table = { .fd = confine->mount_table, .events = POLLPRI };
    return table.fd < 0 || poll(&table, 1, 0) != 0;
}

/* A restriction by default can be brief, as while the appointment of a new host is on its way. */
static void
unseal_volumes(struct agent *agent)
{
    struct mount_attr options = { .attr_clr = MOUNT_ATTR_NOSYMFOLLOW };
    json_t *sealed = agent->zones->confine->sealed;

    for (const struct volume *volume = NULL; (volume = next_volume(agent, volume));) {
        if (!json_object_get(sealed, volume->mount_point))
            continue;
        if (mount_setattr(AT_FDCWD, volume->mount_point, 0, &options, sizeof options))
            log_warn("cannot clear nosymfollow on %s: %m", volume->mount_point);
        json_object_del(sealed, volume->mount_point);
    }
}

/* The options protect every program of this host that opens a volume's files, those of root too.
 * Setting them involves only the kernel, so a volume that hangs does not block it. */
void
zones_seal_volumes(struct agent *agent)
{
    struct mount_attr options = { .attr_set = MOUNT_ATTR_NOSYMFOLLOW | MOUNT_ATTR_NODEV |
                                              MOUNT_ATTR_NOSUID };
    if (!agent->zones)
        return;
    if (!confine_restricts(agent)) {
        unseal_volumes(agent);
        return;
    }

    struct confine *confine = agent->zones->confine;
    if (mounts_changed(confine))
        json_object_clear(confine->sealed);
    for (struct volume *volume = NULL; (volume = next_volume(agent, volume));) {
        zones_set_zone(agent, volume);
        if (json_object_get(confine->sealed, volume->mount_point))
            continue;

        int failed = mount_setattr(AT_FDCWD, volume->mount_point, 0, &options, sizeof options);
        json_object_set_new(confine->sealed, volume->mount_point,
                            json_integer(failed ? -errno : 0));
        (void)mounts_changed(confine); /* consumes the change that our own call caused */
    }
}

static json_t *
list_volumes(struct agent *agent)
{
    json_t *volumes = json_object();
    for (const struct volume *volume = NULL; (volume = next_volume(agent, volume));)
        json_object_set_new(volumes, volume->mount_point,
                            json_pack("{s:s, s:s}", "label", volume->label, "zone", volume->zone));
    return volumes;
}

json_t *
confine_mounts(struct agent *agent)
{
    json_t *mounts = json_object();
    for (const struct volume *volume = NULL; (volume = next_volume(agent, volume));)
        json_object_set_new(mounts, volume->mount_point,
                            json_sprintf("%s/%d/%u", volume->uuid, volume->self_slot,
                                         volume->self_generation));
    return mounts;
}

/* --- decisions -------------------------------------------------------------------------------- */

json_t *
confine_basis(struct agent *agent)
{
    return json_pack("[i, b, O?, o, o]", agent->zones->confine->changes,
                     mirror_is(MIRROR_POLICY, MIRROR_STALLED),
                     json_object_get(agent->zones->confine->state, "zone_users"),
                     list_volumes(agent), settings_list(agent->settings, ZONES_NETWORKS));
}

/* Whether a restricted host can confine the guests of 'volume' at all. */
static int
check_means(struct agent *agent, const struct volume *volume, char *why, size_t why_size)
{
    zones_seal_volumes(agent);
    const struct confine *confine = agent->zones->confine;
    const char *claimed = volume->claimed_zone, *self = agent->host.name;
    int error = (int)json_number(confine->sealed, volume->mount_point);

    if (volume->zone[0] == ZONES_DISPUTED)
        snprintf(why, why_size,
                 "the volume on %.200s has changed its zone; if that is intended, add "
                 "`allow.%s%svolume = %.200s` to " POLICY_NAME " of host %s",
                 volume->mount_point, claimed, *claimed ? "." : "", volume->mount_point, self);
    else if (error)
        snprintf(why, why_size, "host %s cannot set nosymfollow on %.200s: %s", self,
                 volume->mount_point, bot_strerror(error));
    else if (confine->policy.landlock != POLICY_NO && !landlock_is_available())
        snprintf(why, why_size, "the kernel of host %s lacks Landlock; see " POLICY_NAME "(5)",
                 self);
    else
        return 0;
    return BOT_EZONE;
}

int
confine_check(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
              bool restoring, char *why, size_t why_size)
{
    if (!agent->zones) {
        snprintf(why, why_size, "botellad is starting or stopping");
        return -EAGAIN;
    }
    if (mirror_is(MIRROR_POLICY, MIRROR_STALLED)) {
        snprintf(why, why_size, MIRROR_STALLED_TEXT, agent->host.name);
        return -EAGAIN;
    }

    struct policy_host host = this_host(agent);
    int error = policy_restricts(&host) ? check_means(agent, volume, why, why_size) : 0;
    if (error)
        return error;

    json_auto_t *volumes = list_volumes(agent);
    json_auto_t *networks = settings_list(agent->settings, ZONES_NETWORKS);
    host.volumes = volumes;
    host.networks = networks;
    return policy_check(&host, volume->zone, conf, restoring, why, why_size);
}

/* A zone needs its own user once it shares a host. */
static bool
needs_zone_user(struct agent *agent, const char *zone)
{
    const struct roster *roster = agent->host.roster;
    bool shares = false;
    for (unsigned i = 0; i < roster->host_count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        if (*zone && !roster_zones_have(&host->zones, zone))
            continue;
        shares = shares || host->zones.count > 1;
    }
    return shares;
}

static bool
refuses_shared_user(struct agent *agent)
{
    const struct confine *confine = agent->zones->confine;
    if (confine->policy.shared_user != POLICY_AUTO)
        return confine->policy.shared_user == POLICY_NO;
    return has_several_zones(agent) && json_is_true(json_object_get(confine->state, "zone_users"));
}

int
zones_confine(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
              struct guest_confinement *ret)
{
    if (!agent->zones)
        return -EAGAIN;

    struct policy_host host = this_host(agent);
    ret->restricted = policy_restricts(&host);
    ret->allows_root = policy_allows_root(&host);
    ret->zone_uid = qemu_user_of_zone(volume->zone);
    ret->refuses_shared_user = refuses_shared_user(agent);
    /* Files in qemu.args may have been given to the shared user. */
    ret->prefers_zone_user = (ret->restricted || !conf->qemu_args[0]) &&
                             needs_zone_user(agent, volume->zone);
    ret->mounts = confine_mounts(agent);
    if (!ret->restricted)
        return 0;

    if (!confine_check(agent, volume, conf, true, ret->no_restore, sizeof ret->no_restore))
        ret->no_restore[0] = '\0';
    if (host.policy->landlock == POLICY_NO)
        return 0;

    json_auto_t *volumes = list_volumes(agent);
    host.volumes = volumes;
    ret->paths = policy_paths(&host, volume->zone);
    return ret->paths && volumes && ret->mounts ? 0 : -ENOMEM;
}

/* --- the end of the shared user --------------------------------------------------------------- */

static void
count_shared(void *count, struct guest *guest)
{
    const struct qemu_config *running = guest_resolved(guest);
    *(int *)count += guest_has_shared_user(guest) && running && !running->conf.qemu_args[0];
}

void
confine_add_report(struct zones *zones, json_t *report)
{
    int count = 0;
    if (!zones->agent->guest_host)
        return;
    guest_host_each(zones->agent->guest_host, count_shared, &count);
    json_object_set_new(report, REPORT_KEY, json_integer(count));
}

/* Returns a host of our zones that needs the shared user, or with 'possibly' has not told yet. */
static const char *
find_shared_user(struct agent *agent, bool possibly)
{
    const struct roster *roster = agent->host.roster;
    for (unsigned i = 0; i < roster->host_count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        bool related = false;
        for (unsigned z = 0; z < host->zones.count; z++)
            related = related || roster_zones_have(&agent->host.self->zones, host->zones.names[z]);
        if (!related)
            continue;

        const struct inventory_host *known = inventory_table_host(agent->known, host->name);
        const json_t *count = known ? json_object_get(known->report, REPORT_KEY) : NULL;
        if (json_integer_value(count) || (possibly && !count))
            return host->name;
    }
    return NULL;
}

/* The trust ends once the administrator has decided, or if there is nobody to distrust. */
static void
review_trust(struct agent *agent)
{
    if (!is_trusting(agent))
        return;
    if (current_policy(agent)->restricted == POLICY_AUTO && !zones_sole(agent))
        return;

    json_object_set_new(agent->zones->confine->state, "trusting", json_false());
    store_state(agent);
}

void
confine_tick(struct zones *zones)
{
    struct agent *agent = zones->agent;
    json_t *state = zones->confine->state;

    review_trust(agent);
    zones_seal_volumes(agent);
    if (!has_several_zones(agent) || json_object_get(state, "zone_users") ||
        find_shared_user(agent, true))
        return;

    json_object_set_new(state, "zone_users", json_true());
    store_state(agent);
}

/* --- life ------------------------------------------------------------------------------------- */

/* Returns the mistake in the file, or a setting of it that has no effect, or NULL. */
static const char *
find_void_setting(struct agent *agent)
{
    const struct policy_host host = this_host(agent);
    if (agent->zones->confine->wrong.text[0])
        return agent->zones->confine->wrong.text;
    if (host.several_zones && host.policy->restricted == POLICY_NO)
        return "restrict = no has no effect on a host of several zones";
    if (host.policy->root == POLICY_YES && !policy_allows_root(&host))
        return "root = yes has no effect on a restricted host";
    return NULL;
}

static void
add_trust_alarm(struct agent *agent, json_t *status)
{
    if (!is_trusting(agent) || confine_restricts(agent))
        return;

    const char *other = find_lesser_writer(agent);
    if (other)
        alarm_raise(status, ALARM_POLICY_TRUSTING, NULL, "which", agent->host.name, "other", other);
}

void
confine_add_alarms(struct zones *zones, json_t *status)
{
    struct agent *agent = zones->agent;
    const char *wrong = find_void_setting(agent);
    if (wrong)
        alarm_raise(status, ALARM_POLICY_INVALID, NULL, "which", agent->host.name, "why", wrong);
    add_trust_alarm(agent, status);

    bool waits = has_several_zones(agent) && !refuses_shared_user(agent) &&
                 zones->confine->policy.shared_user == POLICY_AUTO;
    if (!waits)
        return;

    const char *other = find_shared_user(agent, false);
    if (!other && clock_now_ms() > agent->started_ms + REPORTS_MS)
        other = find_shared_user(agent, true);
    if (other)
        alarm_raise(status, ALARM_POLICY_SHARED_USER, NULL, "which", agent->host.name, "other",
                    other);
}

int
confine_open(struct zones *zones)
{
    char path[HOST_PATH_SIZE * 2];
    struct confine *confine = zones->confine = calloc(1, sizeof *confine);
    if (!confine)
        return -ENOMEM;

    confine->mount_table = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC);
    confine->sealed = json_object();

    host_path(zones->agent->host.state_dir, STATE_NAME, path, sizeof path);
    confine->state = json_load_file(path, 0, NULL);
    bool is_damaged = false;
    if (!json_is_object(json_object_get(confine->state, "volumes"))) {
        is_damaged = access(path, F_OK) == 0;
        if (is_damaged)
            log_warn("%s is damaged: the present zones of the volumes are accepted", path);
        json_decref(confine->state);
        confine->state = json_pack("{s:{}}", "volumes");
    }
    if (!confine->state || !confine->sealed)
        return -ENOMEM;

    /* Only an earlier botellad has stored the releases of the hosts, but not this key. */
    if (!json_object_get(confine->state, "trusting")) {
        bool was_upgraded = zones->agent->protocols && !is_damaged;
        json_object_set_new(confine->state, "trusting", json_boolean(was_upgraded));
        store_state(zones->agent);
    }
    return 0;
}

void
confine_close(struct zones *zones)
{
    struct confine *confine = zones->confine;
    if (!confine)
        return;

    if (confine->mount_table >= 0)
        close(confine->mount_table);
    policy_clear(&confine->policy);
    json_decref(confine->state);
    json_decref(confine->sealed);
    free(confine);
}
