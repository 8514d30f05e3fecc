/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/local/guests_qemu.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/worker.h"
#include "daemon/inventory/inventory.h"
#include "daemon/inventory/zone_hardware.h"
#include "hypervisor/files/guest_nvram.h"
#include "hypervisor/host/hugepages.h"
#include "hypervisor/qemu/qemu.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define RETRY_FIRST_MS 2000U
#define RETRY_LAST_MS 300000U

/* What is known.  An attempt works on a copy, and asks only for what is missing. */
struct survey {
    struct guests_qemu *qemu;
    char run_dir[HOST_PATH_SIZE];
    enum accel_wish wish;
    bool had_kvm; /* under an earlier botellad */
    struct accel_verdict verdict;
    struct qemu_facts facts;
    bool is_usable, has_offered, has_certificates;
    json_t *offer; /* new, and not yet the agent's */
    char why[300]; /* "": no query has failed */
};

struct guests_qemu {
    struct guests *guests;
    struct survey known;
    struct survey *finished; /* the result of an attempt, until it is adopted */
    struct worker *worker;   /* during an attempt */
    uint64_t due_ms;         /* of the next attempt */
    unsigned delay_ms;       /* between attempts; 0 until the first is adopted */
    bool is_replaced;        /* the program has changed since the last attempt began */
};

/* --- an attempt ------------------------------------------------------------------------------- */

static void
choose_accel(struct survey *survey)
{
    struct accel_verdict *verdict = &survey->verdict;
    accel_decide(QEMU_PROGRAM, survey->wish, survey->run_dir, verdict);
    if (verdict->timed_out && survey->had_kvm)
        *verdict = (struct accel_verdict){ .accel = ACCEL_KVM,
                                           .why = "the trial was slow, but KVM has worked before" };
    if (verdict->accel == ACCEL_KVM)
        survey->has_offered = false;
}

static void
attempt(void *arg)
{
    struct survey *survey = arg;
    survey->why[0] = '\0';
    survey->is_usable = false;
    survey->has_certificates = guest_nvram_has_certificates();

    if (survey->verdict.accel != ACCEL_KVM)
        choose_accel(survey);

    if (!survey->facts.machine_q35[0]) {
        int error = qemu_facts_query(QEMU_PROGRAM, &survey->facts, survey->why, sizeof survey->why);
        if (error)
            return;
    }

    enum accel accel = survey->verdict.accel;
    if (accel == ACCEL_KVM && access("/dev/kvm", R_OK | W_OK)) {
        snprintf(survey->why, sizeof survey->why,
                 "KVM is required, but /dev/kvm cannot be opened: %s", bot_strerror(-errno));
        return;
    }
    survey->is_usable = true;

    if (survey->has_offered)
        return;
    survey->offer = qemu_offer_probe(QEMU_PROGRAM, accel);
    survey->has_offered = !json_object_set_new(survey->offer, "accel",
                                               json_string(accel_name(accel)));
    if (!survey->has_offered)
        snprintf(survey->why, sizeof survey->why, "cannot query %s -accel %s for its CPU models",
                 QEMU_PROGRAM, accel_name(accel));
}

static void
drop(void *arg)
{
    struct survey *survey = arg;
    if (survey)
        json_decref(survey->offer);
    free(survey);
}

static void
attempted(void *arg)
{
    struct survey *survey = arg;
    survey->qemu->finished = survey;
}

/* Makes the result of an attempt the known one.  Returns false if it has to wait. */
static bool
adopt(struct guests_qemu *qemu, const struct survey *survey)
{
    struct agent *agent = qemu->guests->agent;
    if (!guest_host_set_qemu(qemu->guests->host, survey->verdict.accel, &survey->facts))
        return false;

    if (!qemu->delay_ms || survey->verdict.accel != qemu->known.verdict.accel)
        log_note("guests run with %s: %s", accel_name(survey->verdict.accel), survey->verdict.why);
    if (survey->why[0] && strcmp(survey->why, qemu->known.why) != 0)
        log_err("%s", survey->why);

    if (survey->offer) {
        json_decref(agent->offer);
        agent->offer = survey->offer;
    }
    qemu->known = *survey;
    qemu->known.offer = NULL;

    qemu->delay_ms = qemu->delay_ms ? MIN_OF(2 * qemu->delay_ms, RETRY_LAST_MS) : RETRY_FIRST_MS;
    qemu->due_ms = clock_now_ms() + qemu->delay_ms;
    return true;
}

/* --- what follows from it --------------------------------------------------------------------- */

static bool
has_fallen_back(const struct survey *known)
{
    return known->wish == ACCEL_AUTO && known->verdict.accel == ACCEL_TCG;
}

bool
guests_qemu_is_ready(const struct guests_qemu *qemu)
{
    const char *accel = accel_name(qemu->known.verdict.accel);
    return qemu->known.is_usable && json_says(qemu->guests->agent->offer, "accel", accel);
}

int
guests_qemu_can_run(const struct guests_qemu *qemu, const struct guest_conf *conf, char *why,
                    size_t why_size)
{
    const struct agent *agent = qemu->guests->agent;
    char type[GUEST_NAME_SIZE];
    qemu_machine_name(conf->machine, conf->machine_version, type);

    if (!guests_qemu_is_ready(qemu))
        snprintf(why, why_size, "host %s cannot start guests: %s", agent->host.name,
                 qemu->known.why);
    else if (conf->machine_version[0] && !qemu_offer_has_machine(agent->offer, type))
        snprintf(why, why_size,
                 "this host's QEMU does not have machine type %s; install one that "
                 "has, or change machine.version",
                 type);
    else
        return 0;
    return BOT_EREFUSED;
}

struct census {
    const struct guests_qemu *qemu;
    json_t *status; /* may be NULL */
    bool shared_memory, secure_boot;
};

static void
count_guest(void *arg, struct guest *guest)
{
    struct census *census = arg;
    const struct qemu_config *config = guest_resolved(guest);
    if (!config)
        return;

    census->secure_boot |= config->conf.secure_boot;
    census->shared_memory |= config->accel == ACCEL_KVM && qemu_memory_is_passed(config);
    if (census->status && config->accel == ACCEL_TCG &&
        census->qemu->known.verdict.accel == ACCEL_KVM)
        alarm_raise(census->status, ALARM_GUEST_EMULATED,
                    guests_subject(census->qemu->guests->agent, guest));
}

void
guests_qemu_alarms(const struct guests_qemu *qemu, json_t *status)
{
    const struct survey *known = &qemu->known;
    struct census census = { .qemu = qemu, .status = status };
    guest_host_each(qemu->guests->host, count_guest, &census);

    if (!guests_qemu_is_ready(qemu))
        alarm_raise(status, ALARM_QEMU_UNUSABLE, NULL, "why", known->why);
    else if (known->why[0])
        alarm_raise(status, ALARM_CPU_QUERY_FAILED, NULL, "why", known->why);
    if (guests_qemu_is_ready(qemu) && has_fallen_back(known))
        alarm_raise(status, ALARM_HOST_EMULATED, NULL, "why", known->verdict.why);
    if (census.shared_memory && hugepages_are_denied(HUGEPAGES_SHMEM))
        alarm_raise(status, ALARM_NO_THP, NULL, "file", HUGEPAGES_SHMEM);
    if (census.secure_boot && !known->has_certificates)
        alarm_raise(status, ALARM_OLD_CERTIFICATES, NULL);
}

/* --- trying again ----------------------------------------------------------------------------- */

static void
end_attempt(struct guests_qemu *qemu)
{
    struct guests *guests = qemu->guests;
    if (!adopt(qemu, qemu->finished))
        return;

    free(qemu->finished);
    worker_close(qemu->worker);
    qemu->finished = NULL;
    qemu->worker = NULL;

    inventory_changed(guests->agent->inventory);
    guests_start_waiting(guests);
}

static bool
lacks_something(const struct guests_qemu *qemu)
{
    struct census census = { .qemu = qemu };
    if (!qemu->known.has_certificates)
        guest_host_each(qemu->guests->host, count_guest, &census);
    return qemu->known.why[0] || has_fallen_back(&qemu->known) || census.secure_boot;
}

void
guests_qemu_replaced(struct guests_qemu *qemu)
{
    qemu->is_replaced = true;
}

static void
begin_attempt(struct guests_qemu *qemu)
{
    struct survey *survey = malloc(sizeof *survey);
    if (!survey)
        return;
    *survey = qemu->known;
    if (qemu->is_replaced) {
        survey->facts.machine_q35[0] = '\0';
        survey->has_offered = false;
        qemu->is_replaced = false;
    }

    int error = worker_open(qemu->guests->agent->loop, &qemu->worker);
    if (!error)
        error = worker_submit(qemu->worker, attempt, attempted, drop, survey);
    if (error) {
        worker_close(qemu->worker);
        qemu->worker = NULL;
        free(survey);
    }
}

void
guests_qemu_tick(struct guests_qemu *qemu)
{
    if (qemu->finished)
        end_attempt(qemu);
    if (qemu->worker)
        return;

    if (qemu->is_replaced || (clock_now_ms() >= qemu->due_ms && lacks_something(qemu)))
        begin_attempt(qemu);
}

static enum accel_wish
wish_of(const struct host *host)
{
    const char *word = host->accel[0] ? host->accel : getenv("BOTELLA_ACCEL");
    if (!word || !*word || strcasecmp(word, "auto") == 0)
        return ACCEL_AUTO;
    if (strcasecmp(word, "kvm") == 0)
        return ACCEL_FORCE_KVM;
    if (strcasecmp(word, "tcg") == 0)
        return ACCEL_FORCE_TCG;
    log_warn("BOTELLA_ACCEL is ignored: it must be auto, kvm or tcg");
    return ACCEL_AUTO;
}

int
guests_qemu_open(struct guests *guests, struct guests_qemu **ret_qemu)
{
    struct agent *agent = guests->agent;
    struct guests_qemu *qemu = calloc(1, sizeof *qemu);
    if (!qemu)
        return -ENOMEM;

    qemu->guests = guests;
    agent->offer = json_incref(zone_hardware_last_offer(agent));
    struct survey survey = { .qemu = qemu,
                             .wish = wish_of(&agent->host),
                             .had_kvm = json_says(agent->offer, "accel", "kvm") };
    text_copy(survey.run_dir, agent->host.run_dir);

    attempt(&survey);
    (void)adopt(qemu, &survey); /* there are no guests yet */
    *ret_qemu = qemu;
    return 0;
}

void
guests_qemu_close(struct guests_qemu *qemu)
{
    if (!qemu)
        return;
    worker_close(qemu->worker);
    drop(qemu->finished);
    free(qemu);
}
