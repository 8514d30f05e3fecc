/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The answering side of the feasibility check.  What is in memory is checked at once.  The rest
 * becomes probes for a thread of the call's own, as a path may be on a filesystem that hangs.
 */
#include "daemon/plan/fit_private.h"

#include "base/array_time.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "base/worker.h"
#include "daemon/local/guests_qemu.h"
#include "daemon/plan/capacity.h"
#include "daemon/plan/plan.h"
#include "daemon/zones/uplinks.h"
#include "daemon/zones/zones.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/conf/guest_profile.h"
#include "hypervisor/devices/guest_luns.h"
#include "hypervisor/files/guest_folder.h"
#include "hypervisor/files/snapshot_journal.h"
#include "hypervisor/guest_files.h"
#include "hypervisor/host/hugepages.h"
#include "hypervisor/host/vfio.h"
#include "hypervisor/qemu/qemu.h"
#include "migrate/failover.h"
#include "migrate/placing.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#define SWTPM_PROGRAM "/usr/bin/swtpm"
#define THREADS_MAX 64 /* that may be hanging */

/* One call. */
struct fit_exam {
    struct fit_exam *next;
    struct fit *fit;
    struct rpc_request *request;
    enum fit_purpose purpose;
    json_t *reasons; /* an array for each guest */
    json_t *probes;  /* { index, check, what, shared } and what fit_probe() needs */
    json_t *prestarts;
    struct worker *worker;
    qb_loop_timer_handle timer;
};

/* One guest of it. */
struct subject {
    struct fit_exam *exam;
    struct guests *guests;
    const struct volume *volume;
    const json_t *running;
    const json_t *files; /* of a folder that does not exist yet; else NULL */
    json_t *reasons;
    struct guest_conf conf;
};

struct probing {
    struct fit_exam *exam; /* for the loop only */
    json_t *probes;        /* the thread's own copy */
};

static atomic_uint threads;

/* --- memory and rules ------------------------------------------------------------------------- */

static int
check_memory(struct guests *guests, const struct volume *volume, const struct guest_conf *conf,
             char *why, size_t why_size)
{
    const struct guest *known = guest_find(guests->host, conf->name);
    if (known && !guest_is_down(known) && strcmp(guest_volume(known), volume->mount_point) == 0)
        return 0; /* it has its memory already */
    return capacity_check(guests, conf->memory_bytes, why, why_size);
}

/* 'placed': whoever chose this host has seen to 'together', or moves the guests one by one. */
static int
check_rules(struct guests *guests, const struct volume *volume, const struct guest_conf *conf,
            bool placed, char *why, size_t why_size)
{
    json_t *spec = placing_spec(conf, volume->uuid, volume->zone);
    json_t *residents = plan_residents(guests->plan);
    const json_t *resident, *rival = NULL, *away = NULL, *near = NULL;
    size_t i;
    /* A migration brings the rules that the guest was started with; they may have changed. */
    json_array_foreach(residents, i, resident)
        if (placed && placing_is_same(spec, resident))
            placing_set_policy(spec, resident);
    json_array_foreach(residents, i, resident) {
        bool here = json_says(resident, "host", guests->agent->host.name);
        if (here && placing_are_related(spec, resident, "apart"))
            rival = resident;
        else if (!placed && placing_are_related(spec, resident, "together"))
            *(here ? &near : &away) = resident;
    }
    if (rival)
        snprintf(why, why_size, "it must be apart from guest %s, which runs on host %s",
                 json_text(rival, "guest"), json_text(rival, "host"));
    else if (away && !near)
        snprintf(why, why_size, "it must be together with guest %s, which runs on host %s",
                 json_text(away, "guest"), json_text(away, "host"));
    int error = rival || (away && !near) ? BOT_EREFUSED : 0;
    json_decref(residents);
    json_decref(spec);
    return error;
}

int
fit_has_room(void *context, const char *mount_point, const struct guest_conf *conf, bool placed,
             char *why, size_t why_size)
{
    struct guests *guests = context;
    const struct volume *volume = volumes_find(guests->agent->volumes, mount_point);
    int error = volume ? check_memory(guests, volume, conf, why, why_size) : 0;
    if (!error && volume)
        error = uplinks_check(guests->agent, volume, conf, why, why_size);
    return error || !volume ? error : check_rules(guests, volume, conf, placed, why, why_size);
}

/* --- hardware --------------------------------------------------------------------------------- */

static void
add_probe(const struct subject *subject, const char *check, const char *what, json_t *probe)
{
    json_object_set_new(probe, "index",
                        json_integer((json_int_t)json_array_size(subject->exam->reasons) - 1));
    json_object_set_new(probe, "check", json_string(check));
    json_object_set_new(probe, "what", rpc_json_text(what));
    json_array_append_new(subject->exam->probes, probe);
}

static void
check_cpu(const struct subject *subject, const struct qemu_zone *zone)
{
    const json_t *offer = subject->guests->agent->offer, *running = subject->running;
    const char *model = running ? json_text(running, "cpu") : subject->conf.cpu_model;
    const char *accel = rpc_args_text(offer, "accel");
    unsigned level = guest_profile(subject->conf.os)->cpu_level;
    char what[QEMU_CPU_MODEL_SIZE + 32];
    snprintf(what, sizeof what, "CPU model %s", model);
    char why[GUEST_WHY_SIZE], common[QEMU_CPU_MODEL_SIZE];
    snprintf(common, sizeof common, "%s%s", zone->cpu_model ? zone->cpu_model : zone->cpu_name,
             zone->cpu_flags);
    if (guests_qemu_can_run(subject->guests->qemu, &subject->conf, why, sizeof why)) {
        fit_add_reason(subject->reasons, "cpu", BOT_EREFUSED, "%s", why);
    } else if (running && accel && !json_says(running, "accel", accel)) {
        fit_add_reason(subject->reasons, "cpu", BOT_EREFUSED,
                       "it runs with %s, but this host has %s", json_text(running, "accel"), accel);
    } else if (running && !qemu_offer_has_machine(offer, json_text(running, "machine"))) {
        fit_add_reason(subject->reasons, "cpu", BOT_EREFUSED,
                       "this host's QEMU does not have machine type %s",
                       json_text(running, "machine"));
    } else if (strcmp(model, "zone") == 0) {
        if (level > zone->cpu_level)
            fit_add_reason(subject->reasons, "cpu", BOT_ECONFIG,
                           "its os needs a CPU of level x86-64-v%u, but the best model that all "
                           "hosts of its zone have is %s (see botella host show); set cpu.model",
                           level, zone->cpu_name);
    } else if (accel && strcmp(model, common) != 0 &&
               !json_object_get(subject->exam->fit->cpus, model)) {
        add_probe(subject, "cpu", what,
                  json_pack("{s:s, s:s, s:b}", "cpu", model, "accel", accel, "confined",
                            zones_uses_landlock(subject->guests->agent)));
    }
}

static void
check_networks(const struct subject *subject)
{
    char why[GUEST_WHY_SIZE];
    size_t before = json_array_size(subject->reasons);
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        const struct guest_nic *nic = &subject->conf.nics[n];
        int error = nic->present
                        ? zones_check_network(subject->guests->agent, subject->volume->zone,
                                              nic->network, why, sizeof why)
                        : 0;
        if (error)
            fit_add_reason(subject->reasons, "network", error, "nic.%u (network %s): %s", n,
                           nic->network, why);
    }
    if (json_array_size(subject->reasons) == before &&
        uplinks_check(subject->guests->agent, subject->volume, &subject->conf, why, sizeof why))
        fit_add_reason(subject->reasons, "network", BOT_EREFUSED, "%s", why);
}

static void
check_devices(const struct subject *subject)
{
    const struct guest_conf *conf = &subject->conf;
    const struct guest *known = guest_find(subject->guests->host, conf->name);
    uint64_t page_bytes = conf->memory_hugepages == GUEST_HUGEPAGES_1G ? 1u << 30 : 2u << 20;
    char list[GUEST_NAME_SIZE], why[GUEST_WHY_SIZE];
    if (conf->memory_hugepages && (!known || guest_is_down(known)) &&
        hugepages_check(HUGEPAGES_POOLS, page_bytes, conf->memory_bytes, why, sizeof why))
        fit_add_reason(subject->reasons, "memory", -ENOMEM, "%s", why);
    text_copy(list, conf->passthrough);
    for (char *rest = *list ? list : NULL; rest;)
        if (vfio_group(VFIO_DEVICES, strsep(&rest, ","), why, sizeof why) < 0)
            fit_add_reason(subject->reasons, "device", -ENODEV, "%s", why);
    if (conf->firmware == GUEST_FIRMWARE_UEFI)
        add_probe(subject, "boot", "firmware = uefi needs the package ovmf",
                  json_pack("{s:s}", "path", qemu_firmware(conf)));
    if (conf->tpm)
        add_probe(subject, "device", "tpm = yes needs the package swtpm: " SWTPM_PROGRAM,
                  json_pack("{s:s}", "path", SWTPM_PROGRAM));
}

/* What a start would find out by itself. */
static void
check_host(const struct subject *subject)
{
    const struct agent *agent = subject->guests->agent;
    bool has_nic = false;
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        has_nic |= subject->conf.nics[n].present;
    const char *const paths[] = { agent->host.run_dir, has_nic ? "/dev/net/tun" : NULL,
                                  json_says(agent->offer, "accel", "kvm") ? "/dev/kvm" : NULL };
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++)
        if (paths[i])
            add_probe(subject, "device", paths[i],
                      json_pack("{s:s, s:b}", "path", paths[i], "write", true));
}

/* --- files ------------------------------------------------------------------------------------ */

static bool
is_on_volume(struct volumes *volumes, const char *path)
{
    for (const struct volume *volume = volumes_first(volumes); volume; volume = volume->next) {
        size_t length = strlen(volume->mount_point);
        if (length && strncmp(path, volume->mount_point, length) == 0 && path[length] == '/')
            return true;
    }
    return false;
}

/* The plan asks again and again, and would keep the volumes busy. */
static void
need_file(const struct subject *subject, const char *check, const char *key, const char *path)
{
    enum fit_purpose purpose = subject->exam->purpose;
    bool shared = is_on_volume(subject->guests->agent->volumes, path);
    char what[GUEST_WHY_SIZE];
    snprintf(what, sizeof what, "%s: %.900s", key, path);
    if (!shared || purpose == FIT_START || purpose == FIT_MIGRATE)
        add_probe(subject, check, what,
                  json_pack("{s:o, s:b}", "path", rpc_json_text(path), "shared", shared));
}

/* 'file' is absolute, or in the guest's 'folder'. */
static void
need_named(const struct subject *subject, const char *check, const char *key, const char *folder,
           const char *file)
{
    char path[GUEST_FOLDER_PATH_SIZE];
    if (!subject->files || *file == '/')
        need_file(subject, check, key, guest_folder_path(folder, file, path));
    else if (!json_array_has_text(subject->files, file))
        fit_add_reason(subject->reasons, check, -ENOENT, "%s: %s is not among its files", key,
                       file);
}

static void
check_files(const struct subject *subject)
{
    const struct guest_conf *conf = &subject->conf;
    enum fit_purpose purpose = subject->exam->purpose;
    char folder[GUEST_PATH_SIZE * 2], path[GUEST_FOLDER_PATH_SIZE], key[32];
    const struct guest_look *scan = guest_host_looked(subject->guests->host,
                                                      subject->volume->mount_point, conf->name);
    snprintf(folder, sizeof folder, "%s/vms/%s", subject->volume->mount_point, conf->name);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &conf->disks[n];
        snprintf(key, sizeof key, "disk.%u.%s", n, disk->lun[0] ? "lun" : "file");
        /* The disks of a running guest cannot be removed, and are slow to look at from here. */
        if (disk->present && disk->lun[0] && !strstr(disk->lun, "://"))
            need_file(subject, "disk", key, guest_lun_source(disk->lun, path, sizeof path));
        else if (disk->present && purpose == FIT_START && !(scan && scan->disks[n].there) &&
                 !json_array_has_text(subject->files, disk->file) &&
                 !guest_disk_path(folder, conf, n, path, sizeof path))
            need_file(subject, "disk", key, path);
    }
    for (unsigned n = 0; n < GUEST_CDROMS_MAX && purpose != FIT_FAILOVER; n++) {
        const struct guest_cdrom *cdrom = &conf->cdroms[n];
        snprintf(key, sizeof key, "cdrom.%u.file", n);
        if (cdrom->present && cdrom->file[0] && cdrom->media == GUEST_MEDIA_INSERTED)
            need_named(subject, "iso", key, folder, cdrom->file);
    }
    if (conf->cloud_init)
        need_named(subject, "iso", "cloud-init", folder, GUEST_CLOUD_INIT_NAME);
    if (conf->boot_kernel[0])
        need_named(subject, "boot", "boot.kernel", folder, conf->boot_kernel);
    if (conf->boot_initrd[0])
        need_named(subject, "boot", "boot.initrd", folder, conf->boot_initrd);
}

/* --- one guest -------------------------------------------------------------------------------- */

static void
check_guest(const struct subject *subject)
{
    struct guests *guests = subject->guests;
    const struct guest_conf *conf = &subject->conf;
    const char *mount_point = subject->volume->mount_point;
    enum fit_purpose purpose = subject->exam->purpose;
    char why[GUEST_WHY_SIZE] = "";
    struct qemu_zone zone;
    if (guest_host_is_open(guests->host, why, sizeof why))
        fit_add_reason(subject->reasons, "maintenance", BOT_EREFUSED, "%s", why);
    int error = guests_may_start(guests, mount_point, conf, why, sizeof why);
    if (error) {
        const char *check = error == BOT_EZONE ? "zone" : "lease";
        fit_add_reason(subject->reasons, conf->is_template ? "definition" : check, error, "%s",
                       why);
    }
    if (error == BOT_EZONE)
        return; /* its paths may lead into another zone */
    const char *refused = zones_refused_files(guests->agent, subject->volume, conf->name);
    if (refused && purpose == FIT_FAILOVER)
        fit_add_reason(subject->reasons, "zone", BOT_EZONE, "%s", refused);
    error = guests_zone(guests, mount_point, conf, &zone, why, sizeof why);
    if (error)
        fit_add_reason(subject->reasons, "disk", error, "%s", why);
    else
        check_cpu(subject, &zone);
    check_networks(subject);
    check_devices(subject);
    if (purpose == FIT_FAILOVER)
        check_host(subject);
    check_files(subject);
    if (check_memory(guests, subject->volume, conf, why, sizeof why))
        fit_add_reason(subject->reasons, "memory", BOT_EREFUSED, "%s", why);
    if (check_rules(guests, subject->volume, conf, purpose >= FIT_MIGRATE, why, sizeof why))
        fit_add_reason(subject->reasons, "rule", BOT_EREFUSED, "%s", why);
}

static void
examine(struct subject *subject, const json_t *question)
{
    const char *text = json_text(question, "conf");
    char wrong[GUEST_WHY_SIZE / 2] = "";
    struct guest_conf_text collected = { wrong, sizeof wrong, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &collected };
    subject->running = json_object_get(question, "running");
    subject->files = json_object_get(question, "files");
    subject->reasons = json_array();
    if (json_array_append_new(subject->exam->reasons, subject->reasons))
        return;
    if (subject->volume && subject->exam->purpose == FIT_FAILOVER)
        json_array_append_new(subject->exam->prestarts,
                              standby_asked(subject->guests, subject->volume->uuid, question));
    if (!subject->volume || subject->volume->read_only)
        fit_add_reason(subject->reasons, "volume", BOT_EREFUSED, "its volume is %s on host %s",
                       subject->volume ? "read-only" : "not mounted",
                       subject->guests->agent->host.name);
    else if (guest_conf_parse(text, strlen(text), GUEST_CONF_NAME, &report, &subject->conf))
        fit_add_reason(subject->reasons, "definition", BOT_ECONFIG, "%.*s",
                       (int)strcspn(wrong, "\n"), wrong);
    else
        check_guest(subject);
}

/* --- one call --------------------------------------------------------------------------------- */

/* 'probes' have their "error", unless they have not ended.  What is not known stops only a
 * migration: a start would find out by itself. */
static void
finish(struct fit_exam *exam, json_t *probes)
{
    struct fit *fit = exam->fit;
    struct fit_exam **link = &fit->exams;
    json_t *probe;
    size_t i;
    json_array_foreach(probes, i, probe) {
        json_t *reasons = json_array_get(exam->reasons, (size_t)json_number(probe, "index"));
        int error = json_object_get(probe, "error") ? (int)json_number(probe, "error") : -EAGAIN;
        bool unknown = error == -EAGAIN;
        if (!error && rpc_args_text(probe, "cpu"))
            json_object_set_new(fit->cpus, json_str(probe, "cpu"), json_true());
        if (!error || (unknown && exam->purpose != FIT_MIGRATE))
            continue;
        json_t *reason = fit_add_reason(reasons, json_text(probe, "check"), error, "%s: %s",
                                        json_text(probe, "what"),
                                        unknown ? "it cannot be checked now; try again"
                                                : json_text(probe, "why"));
        if (!unknown && json_is_true(json_object_get(probe, "shared")))
            json_object_set_new(reason, "shared", json_true());
    }
    while (*link != exam)
        link = &(*link)->next;
    *link = exam->next;
    agent_timer_stop(fit->guests->agent, &exam->timer);
    worker_close(exam->worker);
    rpc_request_result(exam->request, json_pack("{s:o, s:o, s:o}", "reasons", exam->reasons,
                                                "prestarts", exam->prestarts, "capacity",
                                                failover_capacity(fit->guests->failover)));
    json_decref(exam->probes);
    free(exam);
}

static void
probe_all(void *arg)
{
    const struct probing *probing = arg;
    json_t *probe;
    size_t i;
    json_array_foreach(probing->probes, i, probe) {
        char why[GUEST_WHY_SIZE / 2] = "";
        const json_t *before = i ? json_array_get(probing->probes, i - 1) : NULL;
        if (json_equal(json_object_get(before, "cpu"), json_object_get(probe, "cpu"))) {
            json_object_set(probe, "error", json_object_get(before, "error"));
            json_object_set(probe, "why", json_object_get(before, "why"));
            continue;
        }
        json_object_set_new(probe, "error", json_integer(fit_probe(probe, why, sizeof why)));
        json_object_set_new(probe, "why", rpc_json_text(why));
    }
}

static void
drop_probing(void *arg)
{
    struct probing *probing = arg;
    json_decref(probing->probes);
    free(probing);
    atomic_fetch_sub(&threads, 1);
}

static void
on_late(void *data)
{
    struct fit_exam *exam = data;
    exam->timer = 0;
    finish(exam, exam->probes);
}

/* The worker is closed from a timer, not from within its own callback. */
static void
on_probed(void *arg)
{
    struct probing *probing = arg;
    struct fit_exam *exam = probing->exam;
    json_decref(exam->probes);
    exam->probes = json_incref(probing->probes);
    drop_probing(probing);
    agent_timer(exam->fit->guests->agent, &exam->timer, 0, on_late, exam);
}

static bool
begin_probing(struct fit_exam *exam)
{
    struct agent *agent = exam->fit->guests->agent;
    if (!json_array_size(exam->probes) || atomic_load(&threads) >= THREADS_MAX ||
        worker_open(agent->loop, &exam->worker))
        return false;
    struct probing *probing = malloc(sizeof *probing);
    if (!probing)
        return false;
    *probing = (struct probing){ exam, json_deep_copy(exam->probes) };
    atomic_fetch_add(&threads, 1);
    if (worker_submit(exam->worker, probe_all, on_probed, drop_probing, probing)) {
        drop_probing(probing);
        return false;
    }
    agent_timer(agent, &exam->timer, array_time_scale(FIT_PROBE_MS), on_late, exam);
    return true;
}

void
fit_on_call(struct rpc_request *request, json_t *args, void *data)
{
    struct fit *fit = data;
    const json_t *questions = json_object_get(args, "guests"), *question;
    enum fit_purpose purpose = FIT_START;
    size_t i;
    while (purpose < FIT_FAILOVER && !json_says(args, "purpose", fit_purpose_name(purpose)))
        purpose++;
    if (json_array_size(questions) > FIT_BATCH) {
        rpc_request_error(request, -EINVAL, "at most %d guests can be checked at once", FIT_BATCH);
        return;
    }
    struct fit_exam *exam = malloc(sizeof *exam);
    CLEANUP_FREE struct subject *subject = malloc(sizeof *subject);
    if (!exam || !subject) {
        free(exam);
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *exam = (struct fit_exam){ fit->exams, fit, request, purpose, json_array(), json_array() };
    exam->prestarts = json_array();
    fit->exams = exam;
    subject->exam = exam;
    subject->guests = fit->guests;
    subject->volume = volumes_find(fit->guests->agent->volumes, json_text(args, "volume"));
    json_array_foreach(questions, i, question)
        examine(subject, question);
    if (!begin_probing(exam))
        finish(exam, exam->probes);
}

void
fit_end_exams(struct fit *fit)
{
    while (fit->exams)
        finish(fit->exams, fit->exams->probes);
}
