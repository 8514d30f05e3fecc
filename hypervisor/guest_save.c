/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * RUNDIR/guests/NAME/state.json: what the next botellad must know.  /run is memory, so it is gone with the boot, and
 * the boot id in it says so even where it is not.
 *
 *   {"version": 1, "boot": "...", "volume": "/vmfs/fast", "state": "running", "wanted": "running", "held": true,
 *    "ran": true, "paused_by": 0, "crashes": 0, "force": false, "reboot": false, "cold": false, "pid": 4711,
 *    "start_ticks": 123456, "taps": ["guest0"], "volume_uuid": "...", "by": "root", "rescuing": false,
 *    "asleep": false, "change": "", "switching": false, "resuming": 0, "suspended_by": "",
 *    "mounts": {...}}
 */
#include "hypervisor/guest_priv.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/rpc.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define STATE_VERSION 1

static json_t *
taps_to_json(const struct guest *guest)
{
    json_t *taps = json_array();
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        (void)json_array_append_new(taps, json_string(guest->taps[n]));
    return taps;
}

int
guest_save(const struct guest *guest)
{
    const struct guest_machine *machine = &guest->machine;
    char path[GUEST_PATH_SIZE], temporary[GUEST_PATH_SIZE];
    guest_run_path(guest, "state.json", path, sizeof path);
    guest_run_path(guest, "state.json.new", temporary, sizeof temporary);
    json_t *json = json_pack(
        "{s:i, s:s, s:s, s:s, s:s, s:b, s:b, s:i, s:i, s:b, s:b, s:b, s:I, s:I, s:o, s:s, s:o, s:b, s:b}", "version", STATE_VERSION, "boot",
        guest->host->boot_id, "volume", guest->volume, "state", guest_state_name(machine->state), "wanted",
        machine->wanted == GUEST_WANT_RUNNING ? "running" : "stopped", "held", machine->held, "ran", machine->ran,
            "paused_by",
        (int)machine->paused_by, "crashes", (int)machine->crashes, "force", machine->force, "reboot", machine->reboot,
            "cold",
        machine->cold, "pid", (json_int_t)guest->process.pid, "start_ticks", (json_int_t)guest->process.start_ticks,
            "taps",
        taps_to_json(guest), "volume_uuid", guest->volume_uuid, "by", rpc_json_text(guest->by), "rescuing", guest->rescuing, "asleep",
        machine->asleep);
    if (!json || json_object_set_new(json, "change", json_string(guest->change)) ||
        (guest->mounts && json_object_set(json, "mounts", guest->mounts)) ||
        json_object_set_new(json, "suspended_by", rpc_json_text(guest->suspended_by)) ||
        json_object_set_new(json, "sleeps", json_boolean(guest->sleeps)) ||
        json_object_set_new(json, "resuming", json_integer(guest->resuming)) ||
        json_object_set_new(json, "switching", json_boolean(guest->switching))) {
        json_decref(json);
        return -ENOMEM;
    }
    /* Atomic against our own death; durability does not matter, for it dies with the boot. */
    int error = json_dump_file(json, temporary, JSON_INDENT(2) | JSON_PRESERVE_ORDER) || rename(temporary,
            path) ? -EIO : 0;
    json_decref(json);
    return error;
}

/* --- adopting ----------------------------------------------------------------------------------------------------- */

struct saved {
    struct guest_machine machine;
    const char *boot, *volume;
    pid_t pid;
    uint64_t start_ticks;
};

static bool
read_saved(json_t *json, struct saved *ret_saved)
{
    const char *state, *wanted;
    int version, held, ran, paused_by, crashes, force, reboot, cold;
    json_int_t pid, start_ticks;
    memset(ret_saved, 0, sizeof *ret_saved);
    if (json_unpack(json, "{s:i, s:s, s:s, s:s, s:s, s:b, s:b, s:i, s:i, s:b, s:b, s:b, s:I, s:I}", "version", &version,
                    "boot",
                    &ret_saved->boot, "volume", &ret_saved->volume, "state", &state, "wanted", &wanted, "held", &held,
                        "ran",
                    &ran, "paused_by", &paused_by, "crashes", &crashes, "force", &force, "reboot", &reboot, "cold",
                        &cold,
                    "pid", &pid, "start_ticks", &start_ticks) ||
        version != STATE_VERSION || guest_state_parse(state, &ret_saved->machine.state) || crashes < 0 ||
            start_ticks < 0 ||
        strlen(ret_saved->volume) >= GUEST_PATH_SIZE)
        return false;
    struct guest_machine *machine = &ret_saved->machine;
    machine->wanted = strcmp(wanted, "running") ? GUEST_WANT_STOPPED : GUEST_WANT_RUNNING;
    machine->held = held;
    machine->ran = ran;
    machine->paused_by = (unsigned)paused_by;
    machine->crashes = (unsigned)crashes;
    machine->force = force;
    machine->reboot = reboot;
    machine->cold = cold;
    ret_saved->pid = (pid_t)pid;
    ret_saved->start_ticks = (uint64_t)start_ticks;
    return true;
}

/* There is an entry for each number, but an older botellad has left out those without a NIC. */
static void
read_taps(struct guest *guest, json_t *json)
{
    const json_t *taps = json_object_get(json, "taps");
    bool packed = guest->resolved && json_array_size(taps) < GUEST_NICS_MAX;
    for (size_t n = 0, i = 0; n < GUEST_NICS_MAX; n++) {
        if (packed && !guest->resolved->conf.nics[n].present)
            continue;
        const char *tap = json_string_value(json_array_get(taps, i++));
        snprintf(guest->taps[n], sizeof guest->taps[n], "%s", tap ? tap : "");
    }
}

static void
read_change(struct guest *guest, json_t *json)
{
    const char *change = rpc_args_text(json, "change");
    snprintf(guest->change, sizeof guest->change, "%s", change ? change : "");
    const char *by = rpc_args_text(json, "suspended_by");
    snprintf(guest->suspended_by, sizeof guest->suspended_by, "%s", by ? by : "");
    guest->switching = json_is_true(json_object_get(json, "switching"));
    json_int_t resuming = json_integer_value(json_object_get(json, "resuming"));
    guest->resuming = resuming == GUEST_RESUME_LOADED ? GUEST_RESUME_LOADED : resuming ? GUEST_RESUME_LOADING : GUEST_RESUME_NONE;
    guest->devices_changed = true;      /* events were missed */
}

static void
read_confinement(struct guest *guest, json_t *json, pid_t pid)
{
    char path[32];
    struct stat st;
    snprintf(path, sizeof path, "/proc/%d", (int)pid);
    guest->uid = guest->host->user.uid && stat(path, &st) == 0 ? st.st_uid : guest->host->user.uid;
    guest->mounts = json_incref(json_object_get(json, "mounts"));
}

/* Loads what it runs with: the copy on this host. */
static void
read_resolved(struct guest *guest)
{
    char path[GUEST_PATH_SIZE], why[GUEST_WHY_SIZE] = "unreadable";
    guest_run_path(guest, "resolved.json", path, sizeof path);
    json_t *json = json_load_file(path, 0, NULL);
    guest->resolved = calloc(1, sizeof *guest->resolved);
    if (!json || !guest->resolved || qemu_config_from_json(json, guest->resolved, why, sizeof why)) {
        log_warn("guest %s: %s: %s; it keeps running, but cannot be restarted in place with the same configuration", guest->name, path,
                 why);
        free(guest->resolved);
        guest->resolved = NULL;
    } else {
        guest->conf = guest->resolved->conf;
    }
    json_decref(json);
}

struct guest *
guest_adopt(struct guest_host *host, const char *name)
{
    char path[GUEST_PATH_SIZE];
    struct saved saved;
    struct guest *guest = NULL;
    snprintf(path, sizeof path, "%.400s/guests/%.64s/state.json", host->run_directory, name);
    json_t *json = json_load_file(path, 0, NULL);
    if (!json || !read_saved(json, &saved) || text_check_name(name)) {
        log_warn("%s cannot be read: the saved state of guest %s is lost", path, name);
    } else if (strcmp(saved.boot, host->boot_id)) {
        log_info("%s is from another boot", path);
    } else if ((guest = guest_new(host, name, saved.volume)) != NULL) {
        guest->prepared = true;
        guest->grouped = cgroup_find(CGROUP_MOUNTS, host->cgroup, name, &guest->group) == 0;
        read_change(guest, json);
        const char *by = json_string_value(json_object_get(json, "by"));
        guest_set_by(guest, by ? by : "");
        guest->rescuing = json_is_true(json_object_get(json, "rescuing"));
        saved.machine.asleep = json_is_true(json_object_get(json, "asleep"));
        guest->sleeps = json_is_true(json_object_get(json, "sleeps"));
        read_resolved(guest);
        read_taps(guest, json);
        read_confinement(guest, json, saved.pid);
        guest_gate_adopt(guest, json_string_value(json_object_get(json, "volume_uuid")));
        saved.machine.shutdown_ms = (uint32_t)guest->conf.shutdown_timeout_ms;
        int error = process_find(saved.pid, saved.start_ticks, &guest->process);
        if (!error)
            error = guest_watch_process(guest);
        if (!error && guest->resuming == GUEST_RESUME_LOADING)
            guest_kill(guest);          /* it has a part of its memory: the restart in place loads all of it */
        log_note("guest %s: reattached, %s, QEMU %d%s", name, guest_state_name(saved.machine.state), (int)saved.pid,
                 error ? " has exited" : "");
        struct guest_step step = guest_machine_adopt(&guest->machine, &saved.machine, !error, clock_now_ms());
        if (step.actions & GUEST_DO_CLEAN)
            guest_reap_now(guest);
        guest_perform(guest, step.actions);
    }
    json_decref(json);
    return guest;
}
