/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/site/offer.h"

#include "backup/site/cycle.h"
#include "backup/site/role.h"
#include "backup/site/verdict.h"
#include "base/scope.h"

#include <errno.h>
#include <string.h>

int
site_check_handover(const struct site *site)
{
    if (!site_allows(site->pairing.json, "switchover"))
        return site_fail(site, BOT_EREFUSED,
                         "a switchover is not allowed; there, run: botella site set %s "
                         "switchover=yes",
                         site->name);
    if (!site->volumes.count)
        return site_fail(site, -ENODEV, "no volume of the zone is mounted");
    return 0;
}

/* --- the site that gives them up -------------------------------------------------------------- */

/* It has the members of "cycle" and "begin". */
int
site_offer_add(const struct site_folder *folder, const char *uuid, const json_t *report,
               const char *conf, json_t *offers)
{
    json_auto_t *names = NULL, *outside = NULL, *files = json_array();
    char id[BACKUP_ID_SIZE];
    json_t *name;
    size_t i;
    int error = site_folder_files(folder, &names);
    if (error || (error = site_folder_outside(folder, &outside)))
        return error;
    json_array_foreach(names, i, name)
        json_array_append_new(files, json_pack("{s:O, s:O*}", "name", name, "volume",
                                               json_object_get(outside, json_string_value(name))));
    backup_new_id(backup_wall_ms(), NULL, id);
    json_t *offer = json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:O, s:b}", "op", "offer", "uuid",
                              uuid, "guest", json_text(report, "guest"), "volume",
                              volume_ref_title(folder->volume), "point", id, "conf", conf, "files",
                              files, "running",
                              json_is_true(json_object_get(report, "was_running")));
    if (json_array_append_new(offers, offer))
        return site_fail(folder->site, BOT_ECONFIG, "its definition is not valid UTF-8");
    return 0;
}

int
site_offer(const struct site *site, const json_t *offers, json_t **ret_answers)
{
    CLEANUP_LINK struct site_link *link = NULL;
    const json_t *answer;
    json_t *offer;
    size_t i;
    int error = site_link_dial(site, 0, SITE_CONNECT_MS, &link);
    if (!error)
        error = site_link_ask(link, json_pack("{s:s}", "op", "check"), NULL);
    if (error)
        return error == -ENOSYS ? 0 : error;
    json_array_foreach(offers, i, offer)
        if ((error = site_link_ask(link, json_incref(offer), NULL)))
            return error;
    if ((error = site_link_ask(link, json_pack("{s:s}", "op", "judge"), &answer)))
        return error;
    if (json_array_size(json_object_get(answer, "guests")) != json_array_size(offers))
        return site_fail(site, BOT_EPROTO, "site %s has not judged each guest", site->name);
    *ret_answers = json_incref(json_object_get(answer, "guests"));
    return 0;
}

/* --- the site that would receive them --------------------------------------------------------- */

static int
examine(const struct site *site, const json_t *offer, json_t *report)
{
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    json_auto_t *point = NULL;
    int error = site_imagine_cycle(site, offer, &replica, &point);
    struct site_activation how = { .point = point, .is_handover = true, .is_imagined = true };
    if (!error)
        error = site_prepare_activation(&replica, &how, report);
    site_activation_clear(&how);
    json_object_set_new(report, "start",
                        json_boolean(json_is_true(json_object_get(offer, "running"))));
    return error;
}

static int
send_judgement(const struct site *site, struct site_link *link, json_t *reports)
{
    static const char *const keys[] = { "ok", "error", "error_number", "warnings" };
    const json_t *report;
    size_t i;
    int error = site_foresee(site, reports);
    if (error)
        return error;
    json_t *answers = json_array();
    json_array_foreach(reports, i, report) {
        json_t *answer = json_object();
        for (size_t n = 0; n < ARRAY_SIZE(keys); n++)
            json_object_set(answer, keys[n], json_object_get(report, keys[n]));
        json_array_append_new(answers, answer);
    }
    return site_link_send(link, json_pack("{s:o}", "guests", answers), NULL, 0);
}

int
site_answer_offers(const struct site *site, struct site_link *link)
{
    json_auto_t *reports = json_array();
    const json_t *message;
    int error = site_check_handover(site);
    while (!error && !(error = site_link_ask(link, json_object(), &message))) {
        if (strcmp(json_text(message, "op"), "judge") == 0)
            return send_judgement(site, link, reports);
        if (json_array_size(reports) == SITE_HANDOVER_MAX)
            return site_fail(site, BOT_EPROTO, "too many guests");
        json_t *report = json_pack("{s:[]}", "warnings");
        json_array_append_new(reports, report);
        backup_job_outcome(site->job, report, examine(site, message, report));
    }
    return error;
}
