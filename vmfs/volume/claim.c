/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/volume/claim.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <uuid.h>

#define MAGIC "botella claim 1"
#define WAIT_MS 3000

enum { LAST, OWNER, WINNER, BLOCKS };

/* Numbers are little-endian. */
union record {
    struct {
        char magic[16];
        uuid_t token;
        uint64_t seconds, pid, pid_namespace;
        char boot_id[36], host[64];
        char machine_id[32]; /* zero up to release 0.5.0 */
    };
    _Alignas(VMFS_BLOCK_BYTES) uint8_t block[VMFS_BLOCK_BYTES];
};

static void
describe_self(union record *self)
{
    CLEANUP_CLOSE int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    CLEANUP_CLOSE int machine = open("/etc/machine-id", O_RDONLY | O_CLOEXEC);
    struct stat st;

    memset(self, 0, sizeof *self);
    memcpy(self->magic, MAGIC, sizeof self->magic);
    uuid_generate_random(self->token);
    self->seconds = htole64((uint64_t)time(NULL));
    self->pid = htole64((uint64_t)getpid());

    if (fd >= 0 && read(fd, self->boot_id, sizeof self->boot_id) > 0 &&
        !stat("/proc/self/ns/pid", &st))
        self->pid_namespace = htole64(st.st_ino);
    (void)gethostname(self->host, sizeof self->host - 1);
    if (machine >= 0)
        (void)!read(machine, self->machine_id, sizeof self->machine_id);
}

static bool
is_record(const void *block)
{
    return memcmp(block, MAGIC, sizeof MAGIC) == 0;
}

static bool
is_same_process(const union record *record, const union record *self)
{
    return record->pid == self->pid && record->pid_namespace == self->pid_namespace &&
           memcmp(record->boot_id, self->boot_id, sizeof self->boot_id) == 0 &&
           memcmp(record->host, self->host, sizeof self->host) == 0;
}

/* Machines that were installed from one image may share their name or their ID, but hardly both. */
static bool
is_of_earlier_boot(const union record *record, const union record *self)
{
    if (!self->machine_id[0] || !self->boot_id[0] || !record->boot_id[0])
        return false;
    return memcmp(record->machine_id, self->machine_id, sizeof self->machine_id) == 0 &&
           memcmp(record->host, self->host, sizeof self->host) == 0 &&
           memcmp(record->boot_id, self->boot_id, sizeof self->boot_id) != 0;
}

static bool
is_held(const union record *record, const union record *self)
{
    uint64_t then = le64toh(record->seconds);
    uint64_t now = le64toh(self->seconds);
    pid_t pid = (pid_t)le64toh(record->pid);

    if (!is_record(record) || MAX_OF(then, now) - MIN_OF(then, now) > VMFS_CLAIM_SECONDS)
        return false;
    if (is_of_earlier_boot(record, self))
        return false;

    /* A process of another machine or PID namespace cannot be looked up, and counts as alive. */
    if (!self->pid_namespace || record->pid_namespace != self->pid_namespace ||
        memcmp(record->boot_id, self->boot_id, sizeof self->boot_id) != 0)
        return true;
    return pid > 0 && record->pid != self->pid && (kill(pid, 0) == 0 || errno != ESRCH);
}

static bool
is_ours(const union record *record, const union record *self)
{
    return memcmp(record->token, self->token, sizeof self->token) == 0;
}

static int
refuse(const union record *rival, char *why, size_t why_size)
{
    char host[sizeof rival->host + 1] = "";
    memcpy(host, rival->host, sizeof rival->host);
    if (is_record(rival))
        snprintf(why, why_size, "process %llu on host %s is probing, formatting or repairing it",
                 (unsigned long long)le64toh(rival->pid), text_check_name(host) ? "?" : host);
    else
        snprintf(why, why_size, "another program has just probed, formatted or repaired it");
    return BOT_EREFUSED;
}

static int
get(struct lun_queue *queue, union record now[BLOCKS])
{
    return lun_read(queue, VMFS_CLAIM_OFFSET, now, VMFS_CLAIM_BYTES);
}

static int
put(struct lun_queue *queue, unsigned block, const union record *record)
{
    return lun_write(queue, VMFS_CLAIM_OFFSET + block * sizeof *record, record, sizeof *record,
                     true);
}

static int
check_free(const union record now[BLOCKS], const union record *self, char *why, size_t why_size)
{
    if (is_held(&now[WINNER], self))
        return refuse(&now[WINNER], why, why_size);
    if (is_held(&now[OWNER], self))
        return refuse(&now[OWNER], why, why_size);
    return 0;
}

int
vmfs_claim_look(struct lun_queue *queue, char *why, size_t why_size)
{
    union record self, now[BLOCKS];

    if (queue->lun->info.size_bytes < VMFS_GROUPS_OFFSET)
        return 0;

    describe_self(&self);
    int error = get(queue, now);
    if (error || is_same_process(&now[WINNER], &self)) /* OWNER may name a rival that has lost */
        return error;
    return check_free(now, &self, why, why_size) != 0;
}

/* After a rival was seen.  The winner may be probing, and so have the LUN reserved. */
static int
await_verdict(struct lun_queue *queue, const union record *self, char *why, size_t why_size)
{
    union record now[BLOCKS];

    clock_sleep_ms(WAIT_MS);
    int error = get(queue, now);
    if (error)
        return error == BOT_ERESERVED ? refuse(&(union record){ 0 }, why, why_size) : error;

    if (is_held(&now[WINNER], self))
        return refuse(&now[WINNER], why, why_size);
    return is_ours(&now[OWNER], self) ? 0 : refuse(&now[OWNER], why, why_size);
}

/* The protocol of claim.h.  Returns 0 if we have won. */
static int
compete(struct lun_queue *queue, const union record *self, bool takes_over, char *why,
        size_t why_size)
{
    union record now[BLOCKS];

    int error = put(queue, LAST, self);
    if (error)
        return error;
    if (!takes_over) {
        error = get(queue, now);
        if (!error)
            error = check_free(now, self, why, why_size);
        if (error)
            return error;
    }

    error = put(queue, OWNER, self);
    if (error)
        return error;
    error = get(queue, now);
    if (!error && !is_ours(&now[LAST], self))
        error = await_verdict(queue, self, why, why_size);
    if (error)
        return error;

    return put(queue, WINNER, self);
}

int
vmfs_claim_take(struct lun_queue *queue, bool takes_over, struct vmfs_claim *claim, char *why,
                size_t why_size)
{
    union record self, now[BLOCKS];

    describe_self(&self);
    int error = get(queue, now);
    if (!error && !takes_over)
        error = check_free(now, &self, why, why_size);
    if (error)
        return error;

    /* The release puts back what the blocks held, but no earlier claim. */
    for (unsigned i = 0; i < BLOCKS; i++)
        if (is_record(&now[i]))
            memset(&now[i], 0, sizeof now[i]);
    memcpy(claim->before, now, sizeof claim->before);

    error = compete(queue, &self, takes_over, why, why_size);
    claim->held = !error;
    return error;
}

int
vmfs_claim_take_damaged(struct lun_queue *queue, struct vmfs_claim *claim, char *why,
                        size_t why_size)
{
    int error = vmfs_claim_take(queue, false, claim, why, why_size);
    if (error != BOT_EMEDIUM)
        return error;

    memset(claim->before, 0, sizeof claim->before);
    error = lun_write(queue, VMFS_CLAIM_OFFSET, claim->before, sizeof claim->before, true);
    if (!error)
        error = vmfs_claim_take(queue, false, claim, why, why_size);
    return error == BOT_EMEDIUM ? 0 : error;
}

int
vmfs_claim_release(struct lun_queue *queue, struct vmfs_claim *claim, bool erases)
{
    if (!claim->held)
        return 0;

    claim->held = false;
    if (erases)
        memset(claim->before, 0, sizeof claim->before);
    return lun_write(queue, VMFS_CLAIM_OFFSET, claim->before, sizeof claim->before, true);
}
