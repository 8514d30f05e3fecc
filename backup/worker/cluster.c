/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/worker/cluster.h"

#include "backup/bundle.h"
#include "backup/immutable.h"
#include "backup/reader.h"
#include "backup/worker/health.h"
#include "backup/worker/look.h"
#include "backup/worker/owners.h"
#include "backup/worker/pins.h"
#include "backup/writer.h"
#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#define FILE_NAME "cluster.json"
#define CONTENT "cluster"

static void
free_roster(struct roster **roster)
{
    roster_free(*roster);
}
#define CLEANUP_ROSTER __attribute__((cleanup(free_roster)))

/* --- the backup ------------------------------------------------------------------------------- */

struct saving {
    struct backup_job *job;
    const char *session;
    int64_t began_ms;
    struct backup_owner owner;
    const struct backup_keep *keep; /* NULL: all */
    const struct roster *roster;
    json_t *report;
    struct backup_store *store;
    struct backup_claim claim;
    struct backup_survey survey;
    char folder[BACKUP_FOLDER_SIZE], id[BACKUP_ID_SIZE];
};

static int
write_point(struct saving *saving, const json_t *bundle)
{
    static const char *const reported[] = { "point", "kind", "consistency", "read_bytes",
                                            "written_bytes" };
    struct backup_job *job = saving->job;

    CLEANUP_CLOSE int fd = memfd_create(FILE_NAME, MFD_CLOEXEC);
    CLEANUP_FREE char *text = json_dumps(bundle, JSON_INDENT(1));
    size_t size = text ? strlen(text) : 0;
    int64_t time_ms = backup_wall_ms();
    if (fd < 0 || !text || write(fd, text, size) != (ssize_t)size)
        return backup_fail(&job->why, -ENOMEM, "out of memory");

    json_auto_t *entry = json_pack("{s:s, s:I, s:i}", "name", FILE_NAME, "size", (json_int_t)size,
                                   "mode", 0600);
    json_auto_t *manifest = json_pack("{s:s, s:s, s:s, s:s, s:I, s:s, s:s, s:s, s:s}", "content",
                                      CONTENT, "guest", saving->roster->cluster, "uuid",
                                      saving->roster->uuid, "session", saving->session, "time_ms",
                                      (json_int_t)time_ms, "zone", "", "volume", "", "host",
                                      backup_job_host(job), "consistency", "crash-consistent");
    struct backup_source source = { .entry = entry, .fd = fd };
    const struct backup_plan plan = {
        .survey = &saving->survey,
        .lock = saving->claim.lock,
        .id = saving->id,
        .owner = saving->owner,
        .sources = &source,
        .source_count = 1,
        .manifest = manifest,
    };

    backup_new_id(time_ms, saving->survey.newest_id[0] ? saving->survey.newest_id : NULL,
                  saving->id);
    int error = backup_write(saving->store, &plan, &job->why);
    if (error)
        return error;

    for (size_t i = 0; i < ARRAY_SIZE(reported); i++)
        json_object_set(saving->report, reported[i], json_object_get(manifest, reported[i]));
    return 0;
}

/* Without "keep" it removes what interrupted runs have left. */
static void
prune(struct saving *saving)
{
    struct backup_job *job = saving->job;
    struct backup_pruning pruning = { .keep = saving->keep,
                                      .owner = saving->owner,
                                      .judge = pins_judge(job),
                                      .backup_began_ms = saving->began_ms,
                                      .lock = saving->claim.lock,
                                      .removed = json_object_get(saving->report, "pruned"),
                                      .warnings = json_object_get(saving->report, "warnings") };
    if (!backup_prune_mutable(saving->store, saving->folder, &pruning, &job->why))
        return;

    backup_fail(&job->why, 0, "old restore points were not pruned: %s", job->why.text);
    json_array_append_new(pruning.warnings, rpc_json_text(job->why.text));
}

static int
save(struct saving *saving, const json_t *bundle)
{
    struct backup_job *job = saving->job;
    int error = backup_job_claim(job, saving->store, saving->folder, "backup", NULL,
                                 &saving->claim);
    if (error)
        goto out;

    error = backup_survey_newest(saving->store, saving->folder, &saving->survey, &job->why);
    if (error)
        goto out;
    error = backup_check_key(saving->store, &saving->survey, &job->why);
    if (error)
        goto out;

    saving->survey.lock = saving->claim.lock;
    error = health_read_back(job, saving->store, &saving->survey, saving->report);
    if (error)
        goto out;
    error = write_point(saving, bundle);
    if (error)
        goto out;
    error = backup_job_lock_point(job, saving->store, saving->claim.lock, saving->folder,
                                  saving->id, saving->report);
    if (error)
        goto out;
    prune(saving);

out:
    backup_survey_clear(&saving->survey);
    backup_job_release(&saving->claim);
    return error;
}

static json_t *
new_report(const char *host)
{
    return json_pack("{s:s, s:s, s:[], s:[], s:[]}", "guest", BACKUP_CLUSTER_NAME, "host", host,
                     "left_out", "pruned", "warnings");
}

int
backup_cluster(struct backup_job *job)
{
    const char *session = backup_job_text(job, "session");
    const char *rules = backup_job_text(job, "keep");
    uint64_t began_ms = clock_now_ms();
    struct saving saving = {
        .job = job,
        .session = session ? session : "default",
        .began_ms = backup_wall_ms(),
        .report = new_report(backup_job_host(job)),
    };
    json_object_set_new(job->op.result, "cluster_config", saving.report);

    if (!backup_job_text(job, "key_file") || text_check_name(saving.session))
        return backup_fail(&job->why, -EINVAL, "it needs a key file and a valid session name");
    int error = owners_of_run(job, &saving.owner);
    if (error)
        return error;

    struct backup_keep keep;
    if (rules) {
        error = backup_keep_parse(rules, &keep, job->why.text, sizeof job->why.text);
        if (error)
            return error;
        saving.keep = &keep;
    }

    json_auto_t *bundle = NULL;
    error = bundle_collect(json_str(job->context, "conf_dir"), json_str(job->context, "state_dir"),
                           json_object_get(saving.report, "warnings"), &bundle, &job->why);
    if (error)
        return error;

    CLEANUP_ROSTER struct roster *roster = NULL;
    error = bundle_check(bundle, &roster, &job->why);
    if (error)
        return error;
    saving.roster = roster;

    error = backup_job_store(job, "to", "credentials", &saving.store);
    if (error)
        return error;
    snprintf(saving.folder, sizeof saving.folder, "%.63s/" BACKUP_CLUSTER_NAME ".%.36s",
             saving.session, roster->uuid);
    backup_job_activity(job, "backing up the cluster's configuration");
    error = save(&saving, bundle);
    json_object_update_new(saving.report,
                           json_pack("{s:b, s:s, s:I}", "ok", true, "uuid", roster->uuid,
                                     "duration_ms", (json_int_t)(clock_now_ms() - began_ms)));

    if (error != -ENOTCONN && error != -ETIMEDOUT)
        backup_look_at_guest(job, saving.store, saving.session, saving.report);
    backup_store_close(saving.store);
    return error;
}

int
backup_cluster_ask(struct backup_job *job)
{
    static const char *const keys[] = { "to",       "session",   "owner",   "owner_ms",
                                        "keep",     "retry_for", "bwlimit", "credentials",
                                        "key_file", "lock_for" };
    const char *host = json_str(job->context, "ca_host");
    json_t *args = json_pack("{s:s}", "host", host);
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set(args, keys[i], json_object_get(job->op.args, keys[i]));

    json_auto_t *result = NULL;
    int error = backup_job_admit(job, NULL);
    if (!error)
        error = backup_job_call(job, "backup.cluster", json_incref(args), &result);
    json_decref(args);

    json_t *report = new_report(host);
    if (error) {
        backup_fail(&job->why, error,
                    "the cluster's configuration was not backed up on host %s, which holds the CA: "
                    "%s",
                    host, job->why.text);
    } else {
        json_object_update(report, json_object_get(result, "cluster_config"));
    }
    backup_job_outcome(job, report, error);
    json_object_set_new(job->op.result, "cluster_config", report);
    return error;
}

/* --- the restore ------------------------------------------------------------------------------ */

/* Loads the newest matching point of any session.  It refuses to choose between clusters. */
static int
find_point(struct backup_job *job, struct backup_store *store, struct backup_point **ret_point)
{
    struct backup_query query = backup_job_query(job);
    query.guest = BACKUP_CLUSTER_NAME;
    query.with_cluster = true;

    struct backup_folders folders;
    int error = backup_folders(store, &query, &folders, &job->why);
    CLEANUP_FREE struct backup_folder *items = folders.items;
    if (error)
        return error;

    const char *uuid = backup_job_text(job, "cluster");
    const struct backup_folder *best = NULL;
    for (size_t i = 0; i < folders.count; i++) {
        if (!items[i].newest[0] || (uuid && strcasecmp(uuid, items[i].uuid)))
            continue;
        if (best && strcmp(best->uuid, items[i].uuid))
            return backup_fail(&job->why, BOT_EREFUSED,
                               "several clusters are backed up there, such as %s and %s: name one",
                               best->uuid, items[i].uuid);
        if (!best || backup_folder_is_newer(&items[i], best))
            best = &items[i];
    }

    if (!best)
        return backup_fail(&job->why, -ENOENT,
                           "%s has no matching configuration of a cluster; it is backed up only "
                           "with --cluster-config",
                           target_name(store->target));
    return backup_point_load(store, best->path, best->newest, ret_point, &job->why);
}

static int
read_bundle(struct backup_job *job, struct backup_store *store, struct backup_point *point,
            json_t **ret_bundle)
{
    int error = backup_point_unlock(store, point, &job->why);
    if (error)
        return error;

    /* A guest's point has the same key, and the guest chooses what its disks hold. */
    if (!point->encrypted || !json_says(point->manifest, "content", CONTENT))
        return backup_fail(&job->why, BOT_ECORRUPT, "%s/%s is not the configuration of a cluster",
                           point->folder, point->id);

    CLEANUP_FREE char *text = NULL;
    error = backup_read_text(store, point, FILE_NAME, BUNDLE_TEXT_MAX, &text, &job->why);
    if (error)
        return error;

    /* bundle_check() refuses NULL as malformed. */
    *ret_bundle = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
    return 0;
}

static void
describe(struct backup_job *job, const struct backup_point *point, const json_t *bundle,
         const struct roster *roster)
{
    json_t *hosts = json_array();
    for (size_t i = 0; i < roster->host_count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        char zones[ROSTER_ZONES_MAX * (ROSTER_NAME_SIZE + 2)];
        json_array_append_new(hosts, json_pack("{s:s, s:s, s:s, s:b}", "host", host->name,
                                               "address", host->address[0], "zones",
                                               roster_zones_text(&host->zones, zones, sizeof zones),
                                               "standby", host->standby));
    }

    json_t *files = json_array();
    const char *path;
    json_t *file;
    json_object_foreach(json_object_get(bundle, "files"), path, file)
        json_array_append_new(files, json_string(path));

    json_object_update_new(job->op.result,
                           json_pack("{s:s, s:s, s:s, s:s, s:I, s:o, s:o}", "cluster",
                                     roster->cluster, "cluster_uuid", roster->uuid, "point",
                                     point->id, "session", json_text(point->manifest, "session"),
                                     "time_ms", json_number(point->manifest, "time_ms"),
                                     "former_hosts", hosts, "files", files));
}

/* Adapts the bundle to a new cluster, and unpacks it.  The result names what was disabled. */
static int
unpack(struct backup_job *job, const struct backup_point *point, json_t *bundle)
{
    int64_t time_ms = json_number(point->manifest, "time_ms");
    json_auto_t *jobs = json_array();
    json_auto_t *tokens = json_array();
    json_object_set(job->op.result, "disabled_jobs", jobs);
    json_object_set(job->op.result, "disabled_tokens", tokens);

    int error = bundle_disable_jobs(bundle, time_ms, jobs, &job->why);
    if (error)
        return error;
    error = bundle_adapt_settings(bundle, time_ms, tokens, &job->why);
    if (error)
        return error;

    const char *into = backup_job_text(job, "into");
    return into ? bundle_unpack(bundle, into, &job->why) : 0;
}

/* The caller frees the results, also after an error. */
static int
load_bundle(struct backup_job *job, struct backup_store **ret_store,
            struct backup_point **ret_point, json_t **ret_bundle, struct roster **ret_roster)
{
    int error = backup_job_store(job, "from", "credentials", ret_store);
    if (error)
        return error;
    error = find_point(job, *ret_store, ret_point);
    if (error)
        return error;
    assert(*ret_point);

    error = read_bundle(job, *ret_store, *ret_point, ret_bundle);
    if (error)
        return error;
    return bundle_check(*ret_bundle, ret_roster, &job->why);
}

int
backup_cluster_fetch(struct backup_job *job)
{
    if (!backup_job_text(job, "key_file"))
        return backup_fail(&job->why, -EINVAL, "it needs --key-file");

    struct backup_store *store = NULL;
    struct backup_point *point = NULL;
    json_auto_t *bundle = NULL;
    CLEANUP_ROSTER struct roster *roster = NULL;
    int error = load_bundle(job, &store, &point, &bundle, &roster);
    if (error == BOT_ECORRUPT || error == BOT_ECHECKSUM)
        backup_fail(&job->why, error, "%s; choose another restore point with --at or --session",
                    job->why.text);

    if (!error)
        error = unpack(job, point, bundle);
    if (!error)
        describe(job, point, bundle, roster);

    backup_point_free(point);
    backup_store_close(store);
    return error;
}
