/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/health/checklist.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const char *const checklist_calls[] = {
    "status",   "failover.plan", "failover.history", "job.list",  "alarm.show", "grant.list",
    "otp.show", "drill.report",  "updates.show",     "site.list", NULL,
};

/* From best to worst.  A row has the worst state of its findings. */
enum state { DONE, MANUAL, UNKNOWN, OPEN };

/* A row of the checklist while it is judged.  It begins as DONE. */
struct row {
    const json_t *facts;
    enum state state;
    json_t *findings; /* their texts */
    size_t omitted;   /* findings beyond CHECKLIST_FINDINGS_MAX */
    bool is_needless; /* the cluster does not use what it is about */
};

/* Adds a finding to the row, unless it has the same one already. */
__attribute__((format(printf, 3, 4))) static void
note(struct row *row, enum state state, const char *format, ...)
{
    char text[800];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);

    /* What is in order is listed only as long as everything is. */
    if (state == DONE && row->state != DONE)
        return;
    if (state != DONE && row->state == DONE) {
        json_array_clear(row->findings);
        row->omitted = 0;
    }
    row->state = MAX_OF(row->state, state);

    /* What is unknown is never omitted. */
    json_auto_t *finding = rpc_json_text(text);
    if (json_array_has(row->findings, finding))
        return;
    if (json_array_size(row->findings) < CHECKLIST_FINDINGS_MAX || state == UNKNOWN)
        json_array_append(row->findings, finding);
    else
        row->omitted++;
}

/* Returns NULL, and makes the row unknown, if the call has failed. */
static json_t *
result_of(struct row *row, const char *call)
{
    const json_t *answer = json_object_get(row->facts, call);
    json_t *result = json_object_get(answer, "result");
    if (!result)
        note(row, UNKNOWN, "the call %s has failed: %s", call, json_text(answer, "message"));
    return result;
}

typedef void host_judge(struct row *row, const char *host, const json_t *checked);

/* Names the hosts without an answer, and gives the others to 'judge', which may be NULL. */
static void
each_host(struct row *row, host_judge *judge)
{
    const json_t *hosts = json_object_get(row->facts, "hosts");
    const json_t *host;
    size_t i;

    if (!json_array_size(hosts))
        note(row, UNKNOWN, "no host was asked");

    json_array_foreach(hosts, i, host) {
        const json_t *checked = json_object_get(host, "result");
        if (!checked)
            note(row, UNKNOWN, "no answer from host %s: %s", json_text(host, "host"),
                 json_text(host, "message"));
        else if (judge)
            judge(row, json_text(host, "host"), checked);
    }
}

/* --- hosts ------------------------------------------------------------------------------------ */

static void
judge_health(struct row *row, const char *host, const json_t *checked)
{
    const json_t *findings = json_object_get(checked, "findings");
    const json_t *finding;
    size_t i;

    if (!json_array_size(findings))
        note(row, UNKNOWN, "%s: botella check has no findings", host);

    /* Alarms have a row of their own. */
    json_array_foreach(findings, i, finding)
        if (!json_says(finding, "verdict", "ok") && !json_says(finding, "what", "alarm"))
            note(row, OPEN, "%s: %s: %s", host, json_text(finding, "what"),
                 json_text(finding, "text"));
}

static void
row_hosts(struct row *row)
{
    each_host(row, judge_health);
}

static void
row_alarms(struct row *row)
{
    const json_t *status = result_of(row, "status");
    const json_t *details = json_object_get(status, "alarm_details");
    const json_t *text;
    size_t i;

    each_host(row, NULL);
    json_array_foreach(json_object_get(status, "alarms"), i, text)
        if (!json_says(json_array_get(details, i), "severity", "info"))
            note(row, OPEN, "%s", text_or_dash(json_string_value(text)));
}

static void
judge_accel(struct row *row, const char *host, const json_t *checked)
{
    if (!json_says(checked, "accel", "kvm"))
        note(row, OPEN, "%s has accel = %s", host, json_text(checked, "accel"));
}

static void
row_kvm(struct row *row)
{
    each_host(row, judge_accel);
}

static void
judge_firewall(struct row *row, const char *host, const json_t *checked)
{
    if (!json_is_boolean(json_object_get(checked, "firewall")))
        note(row, UNKNOWN, "%s: its nftables rules cannot be read", host);
    else if (!json_flag(checked, "firewall"))
        note(row, OPEN, "%s has no input chain with the policy drop", host);
}

static void
row_firewall(struct row *row)
{
    each_host(row, judge_firewall);
}

static void
judge_updates(struct row *row, const char *host, const json_t *report)
{
    if (*json_str(report, "unreadable"))
        note(row, OPEN, "%s cannot read its sources: %s", host, json_str(report, "unreadable"));
    else if (!json_number(report, "refreshed_ms"))
        note(row, UNKNOWN, "%s has not read its sources yet", host);
    else if (!json_flag(report, "offered"))
        note(row, OPEN, "%s has no source of Botella's packages", host);

    if (json_flag(report, "broken"))
        note(row, OPEN, "%s has an incomplete installation", host);
    if (json_number(report, "waiting"))
        note(row, OPEN, "%s has waiting updates: %lld", host, json_number(report, "waiting"));
    if (json_array_size(json_object_get(report, "reboot")) ||
        json_array_size(json_object_get(report, "restart")) ||
        json_number(report, "outdated_guests"))
        note(row, OPEN, "%s runs outdated code", host);
}

static void
row_updates(struct row *row)
{
    const json_t *updates = result_of(row, "updates.show");
    const json_t *host;
    size_t i;

    if (*json_str(updates, "unfinished"))
        note(row, OPEN, "an upgrade is unfinished, at host %s", json_str(updates, "unfinished"));

    json_array_foreach(json_object_get(updates, "hosts"), i, host) {
        const json_t *report = json_object_get(host, "report");
        if (!report)
            note(row, UNKNOWN, "host %s does not report its updates", json_text(host, "host"));
        else if (!json_flag(report, "packaged"))
            note(row, MANUAL, "%s was not installed from packages", json_text(host, "host"));
        else
            judge_updates(row, json_text(host, "host"), report);
    }
}

/* --- storage ---------------------------------------------------------------------------------- */

static void
row_qualified(struct row *row)
{
    const json_t *hosts = json_object_get(row->facts, "hosts");
    const json_t *host;
    size_t i;

    if (!json_array_size(hosts))
        note(row, UNKNOWN, "no host was asked");

    json_array_foreach(hosts, i, host) {
        char key[80];
        snprintf(key, sizeof key, "qualify/%s", json_str(host, "uuid"));
        const json_t *proof = json_object_get(json_object_get(row->facts, "proofs"), key);

        if (!proof)
            note(row, OPEN, "%s has not taken part in a qualification", json_text(host, "host"));
        else if (json_says(proof, "verdict", "safe"))
            note(row, DONE, "%s is safe", json_text(proof, "array"));
        else
            note(row, OPEN, "%s: the last verdict, on %s, was %s", json_text(host, "host"),
                 json_text(proof, "array"), json_text(proof, "verdict"));
    }
}

static void
judge_fencing(struct row *row, const char *host, const json_t *checked)
{
    const json_t *volumes = json_object_get(checked, "volumes");
    const json_t *volume;
    size_t i;

    if (!json_array_size(volumes))
        note(row, OPEN, "%s has no volume", host);

    json_array_foreach(volumes, i, volume)
        if (*json_str(volume, "watchdog") && !json_says(volume, "watchdog", "armed"))
            note(row, OPEN, "the LUN of volume %s cannot fence, and %s has no watchdog",
                 json_text(volume, "label"), host);
}

static void
row_fencing(struct row *row)
{
    each_host(row, judge_fencing);
}

/* --- failover --------------------------------------------------------------------------------- */

/* Judges the plan for the guests of one host.  Returns how many of them are set to fail over. */
static size_t
judge_planned(struct row *row, const json_t *guests)
{
    const json_t *guest;
    size_t planned = 0;
    size_t i;

    json_array_foreach(guests, i, guest) {
        if (!json_flag(guest, "restart")) {
            note(row, DONE, "%s is set not to fail over", json_text(guest, "guest"));
            continue;
        }

        planned++;
        if (!*json_str(guest, "to"))
            note(row, OPEN, "%s: %s", json_text(guest, "guest"), json_text(guest, "why"));
    }
    return planned;
}

static void
row_plan(struct row *row)
{
    const json_t *plan = result_of(row, "failover.plan");
    const json_t *silent = json_object_get(plan, "unreachable");
    const json_t *host;
    size_t i;

    json_array_foreach(silent, i, host)
        note(row, UNKNOWN, "no plan from host %s", text_or_dash(json_string_value(host)));

    size_t planned = 0;
    json_array_foreach(json_object_get(plan, "hosts"), i, host)
        planned += judge_planned(row, json_object_get(host, "guests"));

    if (plan && !planned && !json_array_size(silent))
        note(row, OPEN, "no guest with failover = restart is running");
}

/* One restart proves it, whichever hosts are missing now. */
static void
row_failover(struct row *row)
{
    const json_t *history = result_of(row, "failover.history");
    const json_t *guest;
    const char *name;

    for (size_t i = json_array_size(history); i--;) {
        const json_t *failover = json_array_get(history, i);
        json_object_foreach(json_object_get(failover, "guests"), name, guest) {
            if (!json_object_get(guest, "running"))
                continue;
            note(row, DONE, "%s was restarted on %s when %s failed", name, json_text(guest, "to"),
                 json_text(failover, "host"));
            return;
        }
    }

    /* A host that has not answered may know of one. */
    each_host(row, NULL);
    if (row->state == DONE)
        note(row, OPEN, "no failover has restarted a guest yet");
}

static void
row_successors(struct row *row)
{
    const json_t *duties = json_object_get(row->facts, "duties");

    if (!duties) {
        note(row, UNKNOWN, "no host was asked");
        return;
    }

    if (json_array_size(json_object_get(duties, "managers")) < 2)
        note(row, OPEN, "no second manager would run the jobs and send e-mail");
    if (json_array_size(json_object_get(duties, "ca_key")) < 2)
        note(row, OPEN, "no second host has the key of the CA");
}

/* --- backups ---------------------------------------------------------------------------------- */

typedef void job_judge(struct row *row, const json_t *job);

/* Gives the enabled backup jobs to 'judge'.  Returns the result of job.list, or NULL. */
static const json_t *
each_job(struct row *row, job_judge *judge)
{
    const json_t *list = result_of(row, "job.list");
    const json_t *job;
    size_t count = 0;
    size_t i;

    json_array_foreach(json_object_get(list, "jobs"), i, job) {
        bool has_target = *json_str(json_object_get(job, "settings"), "to");
        if (!json_flag(job, "enabled") || !has_target)
            continue;
        judge(row, job);
        count++;
    }

    if (list && !count)
        note(row, OPEN, "there is no enabled backup job");
    return list;
}

static void
judge_run(struct row *row, const json_t *job)
{
    const json_t *run = json_object_get(job, "last_run");
    const char *name = json_text(job, "job");

    if (!json_is_object(run))
        note(row, OPEN, "job %s has not run yet", name);
    else if (json_says(run, "state", "running"))
        note(row, UNKNOWN, "job %s is running", name);
    else if (!json_says(run, "state", "ok"))
        note(row, OPEN, "the last run of job %s is %s", name, json_text(run, "state"));
    else if (!json_number(run, "ok"))
        note(row, OPEN, "the last run of job %s has saved nothing", name);
}

typedef void guest_judge(struct row *row, const json_t *guest);

/* Gives the rows of drill.report to 'judge'. */
static void
each_guest(struct row *row, guest_judge *judge)
{
    const json_t *guest;
    size_t i;
    json_array_foreach(json_object_get(result_of(row, "drill.report"), "guests"), i, guest)
        judge(row, guest);
}

/* A run that has succeeded says nothing about the guests that have joined its job since. */
static void
judge_backup(struct row *row, const json_t *guest)
{
    const char *name = json_text(guest, "guest");
    char disks[400];

    if (json_says(guest, "backup", "never"))
        note(row, OPEN, "%s has no backup yet", name);
    else if (json_says(guest, "backup", "missing"))
        note(row, OPEN, "the backups of %s are gone from the target", name);
    else if (json_says(guest, "backup", "damaged"))
        note(row, OPEN, "the last backup of %s is damaged", name);
    else if (json_says(guest, "backup", "unconfirmed"))
        note(row, OPEN, "the last backup of %s has not been seen at the target", name);
    else if (json_says(guest, "backup", "too_old"))
        note(row, OPEN, "the last backup of %s is too old", name);
    else if (json_says(guest, "backup", "partial"))
        note(row, OPEN, "the last backup of %s lacks %s", name,
             json_list(guest, "backup_lacks", disks, sizeof disks));
    else if (json_object_get(guest, "backup_left_out"))
        note(row, MANUAL, "the backups of %s leave out %s", name,
             json_list(guest, "backup_left_out", disks, sizeof disks));
}

static void
row_backups(struct row *row)
{
    const json_t *list = each_job(row, judge_run);
    char names[600];

    if (json_number(list, "uncovered_total"))
        note(row, OPEN, "guests without a job (%lld): %s", json_number(list, "uncovered_total"),
             json_list(list, "uncovered", names, sizeof names));

    each_guest(row, judge_backup);
    each_host(row, NULL);
}

static size_t
length_without_slashes(const char *url)
{
    size_t length = strlen(url);
    while (length > 1 && url[length - 1] == '/')
        length--;
    return length;
}

static bool
is_same_url(const char *a, const char *b)
{
    size_t length = length_without_slashes(a);
    return length_without_slashes(b) == length && strncmp(a, b, length) == 0;
}

/* Returns the last verification of the target at 'url', or NULL. */
static const json_t *
verification_of(const json_t *facts, const char *url)
{
    const json_t *last = NULL;
    const json_t *proof;
    const char *key;

    json_object_foreach(json_object_get(facts, "proofs"), key, proof) {
        if (!json_says(proof, "kind", "verify") || !is_same_url(json_str(proof, "target"), url))
            continue;
        if (json_number(proof, "time_ms") >= json_number(last, "time_ms"))
            last = proof;
    }
    return last;
}

static void
judge_verified(struct row *row, const json_t *job)
{
    const char *to = json_str(json_object_get(job, "settings"), "to");
    const json_t *proof = verification_of(row->facts, json_str(job, "target"));

    if (json_number(proof, "failed"))
        note(row, OPEN, "the last verification on %s has failed", to);
    else if (!json_object_get(job, "verified"))
        note(row, OPEN, "no restore point that is on %s now has been verified", to);
}

/* A later verification of another guest does not make up for it. */
static void
judge_proof(struct row *row, const json_t *guest)
{
    const json_t *proof = json_object_get(json_object_get(guest, "proofs"), "backup");
    if (!proof || json_flag(guest, "exempt"))
        return;

    if (!json_flag(proof, "passed"))
        note(row, OPEN, "%s was not recovered from its backup: %s", json_text(guest, "guest"),
             json_text(proof, "why"));
    else if (json_flag(proof, "overdue"))
        note(row, OPEN, "the drill of %s is overdue", json_text(guest, "guest"));
}

static void
row_restore(struct row *row)
{
    each_job(row, judge_verified);
    each_guest(row, judge_proof);
}

/* --- people ----------------------------------------------------------------------------------- */

/* Whether two sets of alarm settings send to the same places in the same way. */
static bool
sends_alike(const json_t *a, const json_t *b)
{
    static const char *const keys[] = { "mail-to",          "mail-server", "mail-from",
                                        "mail-credentials", "syslog",      "hook" };

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (strcmp(json_str(a, keys[i]), json_str(b, keys[i])) != 0)
            return false;
    return true;
}

static void
row_notifications(struct row *row)
{
    const json_t *shown = result_of(row, "alarm.show");
    if (!shown)
        return;

    const json_t *now = json_object_get(shown, "settings");
    const json_t *proof = json_object_get(json_object_get(row->facts, "proofs"), "notify/last");
    if (!*json_str(now, "mail-to") && !*json_str(now, "syslog") && !*json_str(now, "hook"))
        note(row, OPEN, "no e-mail address, syslog server or hook is set");
    else if (!proof || !sends_alike(now, json_object_get(proof, "settings")))
        note(row, OPEN, "the present settings have not been tested");
    else if (!json_flag(proof, "ok"))
        note(row, OPEN, "the last test has failed");
}

/* A token does not count. */
static bool
has_administrator(const json_t *grants)
{
    const json_t *grant;
    size_t i;

    json_array_foreach(grants, i, grant) {
        bool is_token = strncmp(json_str(grant, "group"), "token:", strlen("token:")) == 0;
        if (!is_token && json_says(grant, "role", "administrator") &&
            json_says(grant, "scope", "cluster"))
            return true;
    }
    return false;
}

static void
row_logins(struct row *row)
{
    const json_t *grants = result_of(row, "grant.list");
    const json_t *otp = result_of(row, "otp.show");

    if (grants && !has_administrator(json_object_get(grants, "grants")))
        note(row, OPEN, "no user or group is an administrator of the cluster");
    if (otp && !json_flag(otp, "required"))
        note(row, OPEN, "a password alone is enough to log in");
    else if (otp && !json_flag(otp, "by_invitation"))
        note(row, OPEN, "a password alone is enough to set up a second factor");

    const json_t *grant;
    size_t i;
    json_array_foreach(json_object_get(grants, "grants"), i, grant)
        if (json_says(grant, "sign_on", "name"))
            note(row, OPEN, "%s is whoever signs on with that name; see botella grant ls",
                 json_text(grant, "group"));
}

static void
row_witness(struct row *row)
{
    const json_t *sites = json_object_get(result_of(row, "site.list"), "sites");
    const json_t *site;
    size_t i;

    row->is_needless = sites && !json_array_size(sites);
    json_array_foreach(sites, i, site) {
        const json_t *witness = json_object_get(site, "witness");
        if (!witness)
            note(row, OPEN, "the pairing with site %s has none", json_text(site, "site"));
        else if (json_says(witness, "state", "failed"))
            note(row, OPEN, "site %s: %s", json_text(site, "site"), json_text(witness, "error"));
        else if (!json_says(witness, "state", "ok"))
            note(row, UNKNOWN, "this host has not read that of site %s", json_text(site, "site"));
    }
}

static void
row_keys(struct row *row)
{
    note(row, MANUAL, "Botella cannot see what is kept outside the cluster");
}

static const struct item {
    const char *id;
    void (*judge)(struct row *row);
    const char *title, *advice;
} items[] = {
    { "hosts", row_hosts, "Each host is healthy",
      "Run botella check on these hosts, and follow its advice." },
    { "alarms", row_alarms, "No alarm is active",
      "Follow their runbooks, and acknowledge notices: botella alarm ls" },
    { "kvm", row_kvm, "No host can fall back to emulation", "Run botella host require-kvm --all." },
    { "qualified", row_qualified, "The array is qualified",
      "Run botella qualify on a spare LUN, with all of its paths." },
    { "fencing", row_fencing, "A failed host is fenced",
      "Create a volume.  If its LUN cannot fence, add a watchdog: botella volume mount --help" },
    { "plan", row_plan, "Every guest can fail over",
      "Start the guests, and remove the obstacles that botella failover plan names." },
    { "failover", row_failover, "A failover has worked",
      "Cut the power of a host that runs a test guest, then read botella failover history." },
    { "successors", row_successors, "Each duty has a successor",
      "Run botella zone manager HOST on, and botella host copy-ca HOST." },
    { "backups", row_backups, "Every guest is backed up",
      "Cover all guests with botella job create, and try it with botella job run." },
    { "restore", row_restore, "The backups are verified",
      "On a manager, run botella backup verify --from TARGET." },
    { "witness", row_witness, "Each second site has a witness",
      "At both sites, add a target at a third place, and run botella site set SITE witness=NAME." },
    { "notifications", row_notifications, "Alarms are sent",
      "Run botella alarm set, and then botella alarm test on a manager." },
    { "logins", row_logins, "Administrators have their own logins, with a second factor",
      "Run botella grant add, and botella otp require on." },
    { "firewall", row_firewall, "Each host has a firewall",
      "Load /usr/share/doc/botella/botella.nft; see hardening.md." },
    { "updates", row_updates, "Each host is up to date",
      "Check the sources with botella updates show, and run botella cluster upgrade." },
    { "keys", row_keys, "The keys are kept outside the cluster",
      "Keep copies of each backup key, and of /etc/botella/pki/ca.key." },
};

static const char *const state_names[] = {
    [DONE] = "done",
    [MANUAL] = "manual",
    [UNKNOWN] = "unknown",
    [OPEN] = "open",
};

/* Takes over the row's findings. */
static json_t *
encode_row(const struct item *item, const struct row *row)
{
    if (row->omitted)
        json_array_append_new(row->findings, json_sprintf("and %zu more", row->omitted));

    return json_pack("{s:s, s:s, s:s, s:o, s:s*}", "id", item->id, "title", item->title, "state",
                     state_names[row->state], "findings", row->findings, "advice",
                     row->state == DONE ? NULL : item->advice);
}

static json_t *
list_unreachable(const json_t *facts)
{
    json_t *names = json_array();
    const json_t *host;
    size_t i;

    json_array_foreach(json_object_get(facts, "hosts"), i, host)
        if (!json_object_get(host, "result"))
            json_array_append(names, json_object_get(host, "host"));
    return names;
}

json_t *
checklist_step(const json_t *facts)
{
    json_t *rows = json_array();
    enum state worst = DONE;

    for (size_t i = 0; i < ARRAY_SIZE(items); i++) {
        struct row row = { .facts = facts, .state = DONE, .findings = json_array() };
        items[i].judge(&row);
        if (row.is_needless) {
            json_decref(row.findings);
            continue;
        }

        worst = MAX_OF(worst, row.state);
        json_array_append_new(rows, encode_row(&items[i], &row));
    }

    /* What only a person can check does not keep the whole list open. */
    if (worst == MANUAL)
        worst = DONE;
    return json_pack("{s:s, s:o, s:o}", "state", state_names[worst], "rows", rows, "unreachable",
                     list_unreachable(facts));
}
