/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/witness.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "sites/census.h"
#include "sites/permit.h"
#include "sites/replica.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define RECORDS_FOLDER "@sites"
#define TIMEOUT_S 10
#define LOCK_WAIT_MS 60000
#define WAITS_MAX 3
#define URL_MAX 4096

enum side { OURS, THEIRS };

static void
close_target(struct target **target)
{
    target_close(*target);
}
#define CLEANUP_TARGET __attribute__((cleanup(close_target)))

/* --- records ---------------------------------------------------------------------------------- */

static int
open_target(const struct site *site, struct target **ret_target)
{
    const struct site_witness *witness = &site->pairing.witness;
    if (!witness->url)
        return site_fail(site, -ENODEV,
                         "host %s does not have the target %s; see botella target ls",
                         backup_job_host(site->job), witness->target);

    const struct target_options options = {
        .credentials = witness->credentials,
        .timeout_s = TIMEOUT_S,
        .retry = { .cancelled = op_serve_cancelled },
    };
    int error = target_open(witness->url, &options, ret_target, &site->job->why);
    return error == -ENOENT ? -ENODEV : error;
}

static const char *
record_path(const struct site *site, enum side side, char to[TARGET_PATH_MAX])
{
    bool is_inviter = site->pairing.inviter == (side == OURS);
    snprintf(to, TARGET_PATH_MAX, RECORDS_FOLDER "/%s.%s.json", site->pairing.id,
             is_inviter ? "inviter" : "joiner");
    return to;
}

/* -ENOENT: it is missing or damaged. */
static int
read_record(const struct site *site, struct target *target, enum side side, json_t **ret_record)
{
    char path[TARGET_PATH_MAX];
    CLEANUP_FREE void *text = NULL;
    size_t size = 0;
    int error = target_get_all(target, record_path(site, side, path), SITE_CLAIMS_BYTES_MAX, &text,
                               &size, &site->job->why);
    if (error && error != -ENOENT && error != -EFBIG)
        return error;

    json_auto_t *record = error ? NULL : json_loadb(text, size, 0, NULL);
    if (json_number(record, "format") != SITE_FORMAT ||
        !json_is_object(json_object_get(record, "claims")))
        return site_fail(site, -ENOENT,
                         "it has no record of site %s; both sites need a target for the same place",
                         site->name);

    *ret_record = json_incref(record);
    return 0;
}

static int
read_theirs(const struct site *site, json_t **ret_record)
{
    CLEANUP_TARGET struct target *target = NULL;
    int error = open_target(site, &target);
    return error ? error : read_record(site, target, THEIRS, ret_record);
}

int
site_witness_add_theirs(const struct site *site, json_t *claims)
{
    json_auto_t *record = NULL;
    int error = read_theirs(site, &record);
    site_wire_add_claims(claims, json_object_get(record, "claims"));
    return error == -ENOENT ? 0 : error;
}

/* --- writing ---------------------------------------------------------------------------------- */

/* All hosts choose the same volume.  Close '*ret_fd' also after an error. */
static int
lock_writers(const struct site *site, int *ret_fd)
{
    const struct volume_ref *lowest = NULL;
    volume_refs_foreach(site->volumes, volume)
        if (!lowest || strcmp(volume->uuid, lowest->uuid) < 0)
            lowest = volume;
    if (!lowest)
        return site_fail(site, -ENODEV, "no volume of the zone is mounted here");

    char folder[PATH_MAX], path[PATH_MAX];
    tree_path(folder, "%s/" SITE_FOLDER "/%s", lowest->mount_point, site->name);
    int error = file_make_folder(folder, 0700);
    if (error)
        return site_fail_at(site, error, folder);

    *ret_fd = open(tree_path(path, "%s/witness.lock", folder), O_RDONLY | O_CREAT | O_CLOEXEC,
                   0600);
    if (*ret_fd < 0)
        return site_fail_at(site, -errno, path);
    return site_lock_file(site, *ret_fd, LOCK_WAIT_MS);
}

static bool
has_all(const json_t *stored, json_t *claims)
{
    const char *uuid;
    json_t *generation;
    json_object_foreach(claims, uuid, generation)
        if (json_number(stored, uuid) < json_integer_value(generation))
            return false;
    return true;
}

static int
write_record(const struct site *site, struct target *target, const json_t *record)
{
    char path[TARGET_PATH_MAX];
    CLEANUP_FREE char *text = json_dumps(record, JSON_COMPACT);
    if (!text)
        return site_fail(site, -ENOMEM, "out of memory");

    int error = target_mkdir(target, RECORDS_FOLDER, &site->job->why);
    if (error)
        return error;
    return target_put(target, record_path(site, OURS, path), text, strlen(text), &site->job->why);
}

int
site_witness_publish(const struct site *site, bool *ret_was_whole)
{
    CLEANUP_TARGET struct target *target = NULL;
    CLEANUP_CLOSE int lock_fd = -1;
    json_auto_t *claims = json_object();
    json_auto_t *stored = NULL;

    int error = site_check_volumes(site);
    if (!error)
        error = open_target(site, &target);
    if (!error)
        error = lock_writers(site, &lock_fd);
    if (!error)
        error = site_census_list_claims(site, claims);
    if (error)
        return error;

    error = read_record(site, target, OURS, &stored);
    if (error && error != -ENOENT)
        return error;
    *ret_was_whole = has_all(json_object_get(stored, "claims"), claims);

    /* The guests of a lost volume may come back. */
    if (site->pairing.lost)
        site_wire_add_claims(claims, json_object_get(stored, "claims"));

    json_auto_t *record = json_pack("{s:i, s:s, s:O}", "format", SITE_FORMAT, "url",
                                    site->pairing.witness.url, "claims", claims);
    return json_equal(record, stored) ? 0 : write_record(site, target, record);
}

static int
wait_out_leases(const struct site *site)
{
    uint64_t wait_ms = site_takeover_wait_ms(site_lease_ms());
    uint64_t until_ms = clock_now_ms() + wait_ms;

    backup_job_activity(site->job, "waiting %llu s, until site %s has paused the guests",
                        (unsigned long long)wait_ms / 1000, site->name);
    backup_job_wait(site->job, wait_ms);
    while (clock_now_ms() < until_ms) {
        int error = backup_job_pause(site->job, 100);
        if (error)
            return error;
    }
    return 0;
}

/* A record that has lost claims meanwhile may have renewed leases, so the wait begins again. */
int
site_witness_outwait(const struct site *site)
{
    for (unsigned waits = 0; waits <= WAITS_MAX; waits++) {
        bool was_whole = false;
        int error = site_witness_publish(site, &was_whole);
        if (error || (waits && was_whole))
            return error;

        error = wait_out_leases(site);
        if (error)
            return error;
    }
    return site_fail(site, -EIO, "it does not keep what is written to it");
}

int
site_witness_write(struct backup_job *job)
{
    const struct site site = site_of(job);
    bool was_whole;
    return site_witness_publish(&site, &was_whole);
}

/* --- reading ---------------------------------------------------------------------------------- */

static const char *
agreement_path(const struct site *site, const struct volume_ref *volume, char to[PATH_MAX])
{
    return tree_path(to, "%s/" SITE_FOLDER "/%s/witness", volume->mount_point, site->name);
}

static int
load_agreement(const struct site *site, json_t **ret_url)
{
    volume_refs_foreach(site->volumes, volume) {
        char path[PATH_MAX];
        CLEANUP_FREE char *text = NULL;
        size_t size;
        int error = file_read(agreement_path(site, volume, path), URL_MAX, &text, &size);
        if (error == -ENOENT)
            continue;
        if (error)
            return site_fail_at(site, error, path);

        *ret_url = rpc_json_text(text);
        return 0;
    }

    *ret_url = json_string("");
    return site->volumes.count ? 0 : site_fail(site, -ENODEV, "no volume is mounted here");
}

static int
store_agreement(const struct site *site, const char *url)
{
    volume_refs_foreach(site->volumes, volume) {
        char folder[PATH_MAX], path[PATH_MAX];
        tree_path(folder, "%s/" SITE_FOLDER "/%s", volume->mount_point, site->name);
        int error = file_make_folder(folder, 0700);
        if (error)
            return site_fail_at(site, error, folder);

        agreement_path(site, volume, path);
        error = *url ? file_replace(path, url, strlen(url), 0600) : file_remove(path);
        if (error && error != -ENOENT)
            return site_fail_at(site, error, path);
    }
    return 0;
}

/* Returns the URL by which the other site is known to write to this witness, or "".  It is kept on
 * the volumes, as that site may be dead when it is needed.  'record' may be NULL. */
static int
agree(const struct site *site, const json_t *record, json_t **ret_url)
{
    json_t *told = json_object_get(site->job->op.args, "told");
    json_t *known = json_object_get(site->job->op.args, "agreed");
    if (json_string_length(known) && (!told || json_equal(told, known))) {
        *ret_url = json_incref(known);
        return 0;
    }

    int error = load_agreement(site, ret_url);
    if (error || !told || json_equal(told, *ret_url))
        return error;

    const char *url = json_equal(json_object_get(record, "url"), told) ? json_string_value(told)
                                                                       : "";
    if (!*url && !json_string_length(*ret_url))
        return 0;
    json_decref(*ret_url);
    *ret_url = json_string(url);
    return store_agreement(site, url);
}

/* Returns why a record that could be read does not count, or NULL. */
static json_t *
objection(const struct site *site, const json_t *record, const json_t *agreed)
{
    const json_t *told = json_object_get(site->job->op.args, "told");
    if (told && !json_string_length(told))
        return json_sprintf("site %s uses no witness; run botella site set there", site->name);
    if (!told && !json_string_length(agreed))
        return json_sprintf("site %s has not confirmed that it uses it", site->name);
    if (record && !json_equal(json_object_get(record, "url"), agreed))
        return json_sprintf("site %s no longer writes to it; both sites need a target for the "
                            "same place",
                            site->name);
    return NULL;
}

/* The arguments "told" and "agreed" are the other site's URL from its last answer and from the
 * last run.  The result is {agreed, claimed} or {agreed, error}. */
int
site_witness_read(struct backup_job *job)
{
    const struct site site = site_of(job);
    json_auto_t *record = NULL;
    json_auto_t *failure = read_theirs(&site, &record) ? rpc_json_text(job->why.text) : NULL;

    json_auto_t *agreed = NULL;
    int error = agree(&site, record, &agreed);
    if (error)
        return error;
    json_object_set(job->op.result, "agreed", agreed);

    json_auto_t *refusal = objection(&site, record, agreed);
    if (refusal || failure) {
        json_object_set(job->op.result, "error", refusal ? refusal : failure);
        return 0;
    }

    json_auto_t *claims = json_object();
    site_wire_add_claims(claims, json_object_get(record, "claims"));
    json_object_set_new(job->op.result, "claimed", site_claims_judge(&site, claims));
    return 0;
}
