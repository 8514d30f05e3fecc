/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/launch/guest_prestart.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/launch/guest_confine.h"
#include "hypervisor/monitor/guest_logs.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define STARTS_MAX 2 /* per call: a fork holds up the loop */
#define REVIEW_MS 5000
#define BACKOFF_MAX 6 /* doublings of REVIEW_MS after failures */

struct prestart {
    char *definition;   /* that it was last reviewed with */
    json_t *basis;      /* basis_of() when its QEMU was started */
    uint64_t review_ms; /* when that is compared, or a start is tried, next */
    unsigned failures;
    bool requested;  /* in the present prestart_follow() */
    bool ending;     /* its QEMU was killed, and the placeholder goes when that has exited */
    bool fresh_logs; /* they exist only for this QEMU */
    struct launch_ticket waiter; /* a launch that needs the control group; id 0: none */
};

/* --- what can be prestarted ------------------------------------------------------------------- */

static bool
is_late_option(const char *word, size_t length)
{
    static const char *const late[] = { "-chardev", "-mon", "-device", "-global" };
    for (size_t i = 0; i < ARRAY_SIZE(late); i++)
        if (strlen(late[i]) == length && strncmp(word, late[i], length) == 0)
            return true;
    return false;
}

/* Whether QEMU acts on all these options only after the wait. */
static bool
has_only_late_options(const char *args)
{
    if (strpbrk(args, "\"\\"))
        return false;

    for (args += strspn(args, " \t"); *args; args += strspn(args, " \t")) {
        size_t length = strcspn(args, " \t");
        if (*args == '-' && !is_late_option(args, length))
            return false;
        args += length;
    }
    return true;
}

/* Returns why such a guest always starts cold, or NULL. */
static const char *
obstacle_of(const struct guest_conf *conf)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (conf->disks[n].present && conf->disks[n].lun[0])
            return "it has a raw LUN";
        if (conf->disks[n].present && conf->disks[n].backend == GUEST_BACKEND_KERNEL)
            return "it has a disk with backend = kernel";
    }

    if (conf->tpm)
        return "it has a TPM";
    if (conf->passthrough[0])
        return "it uses PCI passthrough";
    return has_only_late_options(conf->qemu_args) ? NULL : "its qemu.args could act too early";
}

/* Returns all that is fixed once its QEMU has been started, or NULL. */
static json_t *
basis_of(const struct guest *guest)
{
    const struct qemu_config *config = guest->resolved;
    struct guest_confinement rules;
    json_t *basis = NULL;
    if (!guest_confine_ask(guest, &config->conf, &rules))
        basis = json_pack("{s:o, s:[s, s, b], s:[I, b, b, O?, O?]}", "command",
                          guest_command_line(guest), "host", guest->volume, config->conf.cpu_pin,
                          config->vhost_net, "confinement", (json_int_t)rules.zone_uid,
                          rules.prefers_zone_user, rules.refuses_shared_user, rules.paths,
                          rules.paths ? rules.mounts : NULL);

    guest_confinement_clear(&rules);
    return basis;
}

/* --- placeholders ----------------------------------------------------------------------------- */

static struct guest *
find(const struct guest_host *host, const char *name)
{
    struct guest *holder = host->placeholders;
    while (holder && strcmp(holder->name, name) != 0)
        holder = holder->next;
    return holder;
}

static struct guest *
add(struct guest_host *host, const char *name, const char *volume)
{
    struct prestart *prestart = calloc(1, sizeof *prestart);
    struct guest *holder = prestart ? guest_new(host, name, volume) : NULL;
    if (!holder) {
        free(prestart);
        return NULL;
    }

    /* guest_new() has put it at the head of the host's guests. */
    host->guests = holder->next;
    holder->next = host->placeholders;
    host->placeholders = holder;
    holder->prestart = prestart;
    return holder;
}

static bool
has_qemu(const struct guest *holder)
{
    return holder->process.pidfd >= 0;
}

static void
clean(struct guest *holder)
{
    memset(holder->taps, 0, sizeof holder->taps); /* never gated, and the names may be reused */
    guest_clean(holder);
    if (holder->prestart->fresh_logs)
        guest_logs_discard(holder);
    holder->prestart->fresh_logs = false;
}

static void
destroy(struct guest *holder)
{
    struct prestart *prestart = holder->prestart;
    clean(holder);
    guest_free(holder);
    json_decref(prestart->basis);
    free(prestart->definition);
    free(prestart);
}

/* Destroys it now, or when its QEMU has exited. */
static void
discard(struct guest *holder)
{
    holder->prestart->ending = true;
    if (has_qemu(holder))
        guest_kill(holder);
    else
        destroy(holder);
}

static void
fail(struct guest *holder)
{
    struct prestart *prestart = holder->prestart;
    log_note("guest %s has no prestarted QEMU: %s", holder->name, holder->why);
    clean(holder);
    prestart->review_ms = clock_now_ms() + ((uint64_t)REVIEW_MS << prestart->failures);
    if (prestart->failures < BACKOFF_MAX)
        prestart->failures++;
}

static void
on_exit_of_qemu(struct guest *holder)
{
    const struct launch_ticket waiter = holder->prestart->waiter;
    char text[64];
    int status = -1;
    (void)process_ended(&holder->process, &status);
    process_forget(&holder->process);

    if (!holder->prestart->ending) {
        guest_say(holder, BOT_EQEMU, "its QEMU exited with %s",
                  process_status_text(status, text, sizeof text));
        fail(holder);
        return;
    }

    destroy(holder);
    struct guest *guest = waiter.id ? launch_guest(&waiter) : NULL;
    if (guest)
        launch_done(guest, 0);
}

void
prestart_launched(struct guest *holder, int error)
{
    holder->prestart->fresh_logs = !error && holder->launch.logs_were_empty;
    if (!error)
        error = guest_save(holder);
    if (!error)
        error = guest_reap_on_exit(holder, on_exit_of_qemu);
    if (!error)
        return;

    if (!holder->why[0])
        guest_say(holder, error, "%s", bot_strerror(error));
    fail(holder);
}

bool
prestart_has_group(const struct guest_host *host, const char *name)
{
    const struct guest *holder = find(host, name);
    return holder && holder->grouped;
}

/* --- following the requests ------------------------------------------------------------------- */

/* Returns the basis of a start from 'definition' now, or NULL after guest_say(). */
static json_t *
resolve(struct guest *holder, const char *definition)
{
    char why[GUEST_WHY_SIZE] = "";
    struct guest_conf_text wrong = { .text = why, .size = sizeof why };
    const struct guest_conf_report report = { .say = guest_conf_collect, .arg = &wrong };
    struct guest_conf *conf = &holder->conf;

    /* This reason stays unless a later step gives another one, or a launch begins. */
    guest_say(holder, BOT_ECONFIG, "its definition is not valid on this host");
    if (guest_conf_parse(definition, strlen(definition), GUEST_CONF_NAME, &report, conf) ||
        strcmp(conf->name, holder->name) != 0)
        return NULL;

    const char *obstacle = obstacle_of(conf);
    if (obstacle) {
        guest_say(holder, BOT_EREFUSED, "%s", obstacle);
        return NULL;
    }
    if (guest_may_start(holder, conf, why, sizeof why)) {
        guest_say(holder, BOT_EREFUSED, "%s", why);
        return NULL;
    }

    holder->aio = holder->host->aio;
    return guest_resolve(holder) ? NULL : basis_of(holder);
}

/* A running QEMU keeps its files although they are upgraded, rotated or deleted. */
static void
compare_files(void *arg, struct log_view *view)
{
    struct guest *holder = arg;
    if (view && memcmp(view->inodes, holder->launch.inodes, sizeof view->inodes) != 0)
        discard(holder);
}

/* Starts its QEMU, or ends one that is out of date.  Returns whether a start has begun. */
static bool
review(struct guest *holder, const char *definition)
{
    struct prestart *prestart = holder->prestart;
    bool same = prestart->definition && strcmp(prestart->definition, definition) == 0;
    bool is_due = !same || clock_now_ms() >= prestart->review_ms;
    if (holder->launch.id || prestart->ending || !is_due)
        return false;

    free(prestart->definition);
    prestart->definition = strdup(definition);
    prestart->review_ms = clock_now_ms() + REVIEW_MS;

    json_auto_t *basis = resolve(holder, definition);
    if (has_qemu(holder) && !json_equal(basis, prestart->basis)) {
        prestart->ending = true;
        guest_kill(holder);
    }

    const struct log_query query = { .guest = holder->name, .done = compare_files, .arg = holder };
    if (holder->reaping.watched && !holder->reaping.look)
        guest_logs_look(holder->host, &query, &holder->reaping.look);

    if (has_qemu(holder) || !basis)
        return false;
    json_decref(prestart->basis);
    prestart->basis = json_incref(basis);
    launch_begin(holder, false);
    return true;
}

static int
by_priority(const void *a, const void *b)
{
    const struct prestart_request *x = a, *y = b;
    if (x->priority != y->priority)
        return x->priority > y->priority ? -1 : 1;
    int order = strcmp(x->name, y->name);
    return order ? order : strcmp(x->volume, y->volume);
}

static bool
is_active(struct guest_host *host, const char *name)
{
    const struct guest *guest = guest_find(host, name);
    return guest && !guest_is_down(guest);
}

/* Returns the request's 'cold'.  Takes one of the budget's 'places' unless the guest cannot be
 * prestarted, and counts the 'starts' that it begins. */
static const char *
serve(struct guest_host *host, const struct prestart_request *request, uint64_t *places,
      unsigned *starts)
{
    struct guest *holder = find(host, request->name);
    if (!*places)
        return "the standby's prestart memory is used up";
    if (is_active(host, request->name) || (holder && strcmp(holder->volume, request->volume) != 0))
        return "the standby has another guest of its name";

    if (!holder)
        holder = add(host, request->name, request->volume);
    if (!holder)
        return bot_strerror(-ENOMEM);
    holder->prestart->requested = true;

    if (*starts < STARTS_MAX && review(holder, request->definition))
        ++*starts;
    if (!has_qemu(holder) && holder->why[0])
        return holder->why;

    --*places;
    return has_qemu(holder) && !holder->prestart->ending ? NULL : PRESTART_PENDING;
}

void
prestart_follow(struct guest_host *host, struct prestart_request *requests, size_t count,
                uint64_t budget_bytes)
{
    uint64_t places = budget_bytes / PRESTART_BYTES;
    unsigned starts = 0;
    qsort(requests, count, sizeof *requests, by_priority);

    for (struct guest *holder = host->placeholders; holder; holder = holder->next)
        holder->prestart->requested = false;
    for (size_t i = 0; i < count; i++)
        requests[i].cold = serve(host, &requests[i], &places, &starts);

    for (struct guest *holder = host->placeholders, *next; holder; holder = next) {
        next = holder->next;
        if (!holder->prestart->requested && !is_active(host, holder->name))
            discard(holder);
    }
}

/* --- the takeover ----------------------------------------------------------------------------- */

static bool
fits(const struct guest *holder, const struct guest *guest)
{
    if (!has_qemu(holder) || holder->prestart->ending)
        return false;
    if (guest->launch.incoming || guest->resuming || guest->restoring)
        return false;
    if (guest->uid != holder->uid || obstacle_of(&guest->resolved->conf))
        return false;

    json_auto_t *basis = basis_of(guest);
    return json_equal(basis, holder->prestart->basis);
}

/* Its message that it waits must not be quoted as the cause of a later crash. */
static void
skip_log(void *arg, struct log_view *view)
{
    struct guest *guest = arg;
    if (view)
        guest->log_offset = view->end;
}

static int
take(struct guest *guest, struct guest *holder)
{
    const struct log_query query = { .guest = guest->name, .done = skip_log, .arg = guest };
    guest_reap_cancel(holder);
    guest->process = holder->process;
    guest->group = holder->group;
    guest->grouped = holder->grouped;
    guest->log_offset = holder->log_offset;
    memcpy(guest->taps, holder->taps, sizeof guest->taps);
    guest->prepared = true;
    guest->launch.warm = true;

    /* The placeholder must not clean up what is now the guest's. */
    holder->process = (struct process)PROCESS_NONE;
    holder->prepared = false;
    holder->prestart->fresh_logs = false;
    destroy(holder);

    log_note("guest %s: takes over the prestarted QEMU %d", guest->name, (int)guest->process.pid);
    int error = guest_watch_process(guest);
    guest_logs_look(guest->host, &query, &guest->reaping.look);
    return error;
}

int
launch_take_prestarted(struct guest *guest)
{
    struct guest *holder = find(guest->host, guest->name);
    char from[GUEST_PATH_SIZE], to[GUEST_PATH_SIZE];
    if (!holder)
        return 0;

    if (fits(holder, guest)) {
        guest_run_path(holder, "", from, sizeof from);
        guest_run_path(guest, "", to, sizeof to);
        if (rename(from, to) == 0)
            return take(guest, holder);
    }

    /* The launch needs the control group, so it waits until that QEMU has exited. */
    if (has_qemu(holder)) {
        log_info("guest %s: the prestarted QEMU does not fit this start", guest->name);
        holder->prestart->waiter = launch_wait(guest);
    }
    discard(holder);
    return 0;
}

/* --- botellad starts and stops ---------------------------------------------------------------- */

void
prestart_close(struct guest_host *host)
{
    for (struct guest *holder = host->placeholders; holder; holder = holder->next)
        guest_kill(holder);
    while (host->placeholders) {
        guest_reap_now(host->placeholders);
        destroy(host->placeholders);
    }
}

/* The group finds a QEMU whose number was not saved.  But an older release may have run meanwhile,
 * and have put the guest itself there. */
static void
find_leftover(struct guest *holder)
{
    const struct guest_host *host = holder->host;
    char path[GUEST_PATH_SIZE];
    json_auto_t *state = json_load_file(guest_run_path(holder, "state.json", path, sizeof path), 0,
                                        NULL);
    if (json_says(state, "boot", host->boot_id))
        (void)!process_find((pid_t)json_number(state, "pid"),
                            (uint64_t)json_number(state, "start_ticks"), &holder->process);

    snprintf(path, sizeof path, "%s/guests/%s", host->run_directory, holder->name);
    holder->grouped = access(path, F_OK) != 0 &&
                      cgroup_find(CGROUP_MOUNTS, host->cgroup, holder->name, &holder->group) == 0;
    holder->prepared = true;
}

void
prestart_sweep(struct guest_host *host)
{
    char path[GUEST_PATH_SIZE];
    snprintf(path, sizeof path, "%s/" PRESTART_FOLDER, host->run_directory);
    DIR *folder = opendir(path);
    if (!folder)
        return;

    for (const struct dirent *entry; (entry = readdir(folder));) {
        if (text_check_name(entry->d_name))
            continue;
        struct guest *holder = add(host, entry->d_name, "");
        if (holder)
            find_leftover(holder);
    }
    closedir(folder);
    prestart_close(host);
}
