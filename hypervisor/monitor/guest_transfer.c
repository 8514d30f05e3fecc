/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/monitor/guest_transfer.h"

#include "base/log.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_time.h"
#include "hypervisor/monitor/guest_qmp.h"
#include "hypervisor/qemu/qemu_device.h"
#include "hypervisor/qemu/qmp_migration.h"
#include "hypervisor/qemu/qmp_reply.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define QEMU_9_0 90000 /* as qmp_version() */

#define UNSAMPLED_BYTES (128 << 20) /* QEMU skips smaller blocks, and reports a rate of 0 */
#define SAMPLE_PAGES 65536          /* in all; QEMU takes 128 to 4096 per GiB */

/* Who waits for the reply to a command.  One of the callbacks is set. */
struct caller {
    guest_done *done;
    guest_transfer_queried *queried;
    guest_transfer_sampled *sampled;
    int (*check)(const json_t *reply); /* gives the error for 'done'; may be NULL */
    void *arg;
};

static void
on_reply(void *arg, int error, json_t *result, const char *why)
{
    const struct caller caller = *(struct caller *)arg;
    free(arg);

    if (caller.queried) {
        const struct transfer_status status = qmp_migration_status(error ? NULL : result);
        caller.queried(caller.arg, error, &status, why);
    } else if (caller.sampled) {
        int64_t bytes_per_s = 0;
        if (!error)
            error = qmp_dirty_rate(result, &bytes_per_s);
        caller.sampled(caller.arg, error, bytes_per_s);
    } else {
        if (!error && caller.check)
            error = caller.check(result);
        caller.done(caller.arg, error, why);
    }
}

static struct qmp *
monitor_of(const struct guest *guest)
{
    return guest ? guest_qmp(guest) : NULL;
}

/* Takes over the arguments of 'command', also if it fails. */
static int
submit(struct guest *guest, struct qmp_command command, struct caller caller)
{
    struct qmp *qmp = monitor_of(guest);
    struct caller *kept = qmp ? malloc(sizeof *kept) : NULL;
    if (!kept) {
        json_decref(command.arguments);
        return qmp ? -ENOMEM : -ENOTCONN;
    }

    *kept = caller;
    uint32_t limit_ms = guest_time_scan_ms(guest_conf(guest), QMP_TIMEOUT_MS);
    int error = qmp_run(qmp, command, limit_ms, on_reply, kept);
    if (error)
        free(kept);
    return error;
}

static int
run(struct guest *guest, struct qmp_command command, guest_done *done, void *arg)
{
    return submit(guest, command, (struct caller){ .done = done, .arg = arg });
}

bool
guest_transfer_needs_rousing(const struct guest *guest)
{
    return guest_sleeps(guest) || guest_machine(guest)->asleep;
}

int
guest_transfer_rouse(struct guest *guest, guest_done *done, void *arg)
{
    if (!guest_machine(guest)->asleep)
        return run(guest, qmp_system_wakeup(), done, arg);

    int error = run(guest, qmp_cont(), done, arg);
    if (!error && qmp_run(guest_qmp(guest), qmp_stop(), 0, NULL, NULL))
        log_warn("guest %s: it could not be paused again", guest_name(guest));
    return error;
}

int
guest_transfer_prepare(struct guest *guest, bool source, guest_done *done, void *arg)
{
    return run(guest, qmp_migration_capabilities(source), done, arg);
}

int
guest_transfer_set_limits(struct guest *guest, uint64_t downtime_ms, guest_done *done, void *arg)
{
    struct qmp_command limits =
        qmp_migration_limits(guest ? guest_conf(guest)->migrate_bandwidth : 0, downtime_ms);
    return run(guest, limits, done, arg);
}

int
guest_transfer_drop_tls(struct guest *guest, guest_done *done, void *arg)
{
    return run(guest, qmp_migration_no_tls(), done, arg);
}

int
guest_transfer_receive(struct guest *guest, guest_done *done, void *arg)
{
    return run(guest, qmp_migration_load(GUEST_TRANSFER_SOCKET), done, arg);
}

int
guest_transfer_attach(struct guest *guest, int fd, guest_done *done, void *arg)
{
    struct qmp *qmp = monitor_of(guest);
    if (!qmp)
        return -ENOTCONN;

    struct caller *kept = malloc(sizeof *kept);
    if (!kept)
        return -ENOMEM;
    *kept = (struct caller){ .done = done, .arg = arg };

    int error = qmp_send_fd(qmp, GUEST_TRANSFER_SOCKET, fd, on_reply, kept);
    if (error)
        free(kept);
    return error;
}

int
guest_transfer_send(struct guest *guest, guest_done *done, void *arg)
{
    return run(guest, qmp_migration_start(GUEST_TRANSFER_SOCKET), done, arg);
}

int
guest_transfer_query(struct guest *guest, guest_transfer_queried *done, void *arg)
{
    return submit(guest, qmp_query_migrate(), (struct caller){ .queried = done, .arg = arg });
}

int
guest_transfer_continue(struct guest *guest, guest_done *done, void *arg)
{
    return run(guest, qmp_migration_continue(), done, arg);
}

int
guest_transfer_cancel(struct guest *guest, guest_done *done, void *arg)
{
    return run(guest, qmp_migration_cancel(), done, arg);
}

int
guest_transfer_disconnect(struct guest *guest)
{
    return qmp_run(monitor_of(guest), qmp_migration_yank(), 0, NULL, NULL);
}

/* qemu_memory_block_bytes() avoids that fault of QEMU for all other memory. */
bool
guest_transfer_needs_pause(const struct guest *guest)
{
    const struct qemu_config *config = guest ? guest_resolved(guest) : NULL;
    if (!config || config->accel != ACCEL_TCG)
        return false;
    if (!config->conf.memory_hugepages && !config->dimm_count)
        return false;

    /* The process may be older than the installed program. */
    const struct qmp *qmp = guest_qmp(guest);
    return !qmp || qmp_version(qmp) < QEMU_9_0;
}

int
guest_transfer_pause(struct guest *guest, guest_done *done, void *arg)
{
    return run(guest, qmp_stop(), done, arg);
}

int
guest_transfer_lift_bandwidth(struct guest *guest, guest_done *done, void *arg)
{
    return run(guest, qmp_migration_limits(0, 0), done, arg);
}

static int
check_settled(const json_t *reply)
{
    return qmp_migration_is_finishing(reply) ? -EAGAIN : 0;
}

int
guest_transfer_check_settled(struct guest *guest, guest_done *done, void *arg)
{
    return submit(guest, qmp_query_status(),
                  (struct caller){ .done = done, .check = check_settled, .arg = arg });
}

/* QEMU's pvscsi_pre_save() asserts that no request is pending, in 7.2 and in 10.0. */
bool
guest_transfer_needs_idle_disks(const struct guest *guest)
{
    const struct qemu_config *config = guest_resolved(guest);
    for (unsigned n = 0; config && n < GUEST_DISKS_MAX; n++)
        if (config->conf.disks[n].present && config->conf.disks[n].bus == GUEST_BUS_PVSCSI)
            return true;
    return false;
}

static int
check_disks(const json_t *reply)
{
    return qmp_any_drive_full(reply) || qmp_any_drive_failed(reply) ? -EIO : 0;
}

int
guest_transfer_check_disks(struct guest *guest, guest_done *done, void *arg)
{
    return submit(guest, qmp_query_block(),
                  (struct caller){ .done = done, .check = check_disks, .arg = arg });
}

/* If QEMU refuses because it is sampling already, that result serves as well. */
int
guest_transfer_sample(struct guest *guest)
{
    struct qmp *qmp = monitor_of(guest);
    if (!qmp)
        return -ENOTCONN;
    if (guest_conf(guest)->memory_bytes <= UNSAMPLED_BYTES)
        return -ENODATA;

    uint64_t pages = SAMPLE_PAGES / ((guest_conf(guest)->memory_bytes >> 30) + 1);
    pages = MAX_OF(pages, 128U);
    pages = MIN_OF(pages, 4096U);
    return qmp_run(qmp, qmp_calc_dirty_rate((unsigned)pages), 0, NULL, NULL);
}

int
guest_transfer_dirty_rate(struct guest *guest, guest_transfer_sampled *done, void *arg)
{
    return submit(guest, qmp_query_dirty_rate(), (struct caller){ .sampled = done, .arg = arg });
}

/* Reads the beginning of /proc/PID/'file' of its QEMU; 'text' is empty if that fails. */
static void
read_proc(const struct guest *guest, const char *file, char *text, size_t size)
{
    char path[40];
    snprintf(path, sizeof path, "/proc/%d/%s", (int)guest_pid(guest), file);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t length = fd < 0 ? 0 : read(fd, text, size - 1);
    text[length > 0 ? length : 0] = '\0';
}

uint64_t
guest_transfer_resident_bytes(const struct guest *guest)
{
    const struct guest_conf *conf = guest_conf(guest);
    char text[128];
    read_proc(guest, "statm", text, sizeof text);
    const char *resident = strchr(text, ' '); /* the second field, in pages */
    if (!resident || conf->memory_hugepages)  /* Huge pages do not count as resident. */
        return conf->memory_bytes;

    uint64_t bytes = strtoull(resident, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE);
    return MIN_OF(bytes, conf->memory_bytes);
}

uint64_t
guest_transfer_growth_bytes(const struct guest *guest)
{
    static const char key[] = "\nRssShmem:";
    const struct qemu_config *config = guest_resolved(guest);

    if (!config || config->conf.memory_hugepages || !qemu_memory_is_special(config))
        return 0;

    char text[4096];
    read_proc(guest, "status", text, sizeof text);
    const char *line = strstr(text, key);
    uint64_t used = line ? strtoull(line + strlen(key), NULL, 10) << 10 : 0;
    uint64_t all = config->conf.memory_bytes;
    return used < all ? (all - used) >> 20 << 20 : 0; /* whole MiB */
}
