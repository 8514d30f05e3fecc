/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The probe: its order, and the steps for compare-and-write, RESERVE(6) and UNMAP.  See probe.h. */
#include "lun/probe/probe.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "lun/backend.h"
#include "lun/initiator.h"
#include "lun/probe/probe_private.h"

#include <errno.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define HAMMER_THREADS  6
#define HAMMER_ROUNDS   120         /* successes of each thread */
#define HAMMER_NS       (6 * NS_PER_S)
#define UNKNOWN_MAX     4           /* compare-and-writes of each thread that may stay without an answer */
#define LOOKS_MAX       4
#define ATTENTIONS_MAX  20
#define BLOCK_MAX       4096

void
probe_note(struct probe *p, const char *format, ...)
{
    char *to = p->verdict.reasons;
    size_t used = strlen(to), size = sizeof p->verdict.reasons;
    if (used + 2 >= size)
        return;
    va_list args;
    va_start(args, format);
    vsnprintf(to + used, size - used - 1, format, args);
    va_end(args);
    used = strlen(to);
    text_copy_into(to + used, size - used, "\n");
}

void
probe_step(struct probe *p, const char *step)
{
    if (p->options->progress)
        p->options->progress(p->options->arg, step);
}

int
probe_session(struct probe *p, unsigned host, bool begin)
{
    static const char *const roles[LUN_PROBE_HOSTS] = { "tool", "beat", "probe" };
    lun_queue_close(p->queues[host]);
    p->queues[host] = NULL;
    const struct lun_queue_options options = { .role = roles[host] };
    return begin ? lun_queue_open(p->luns[host], &options, &p->queues[host]) : 0;
}

/* Returns 'result', and remembers it if it does not tell what the array supports. */
static int
noted(struct probe *p, int result)
{
    bool answer = result >= 0 || result == -EOPNOTSUPP || result == -EINVAL || result == BOT_ERESERVED || result == BOT_EMISCOMPARE;
    if (!answer && !p->trouble)
        p->trouble = result;
    return result;
}

int
probe_unfinished(struct probe *p, const char *step)
{
    const char *advice = p->trouble == -ENOSPC ? "free space in the array's pool, or raise its limit of registrations"
                                               : "check the paths, the load and the log of the array";
    return lun_why(p->why, p->why_size, p->trouble == BOT_ERESERVED ? -EIO : p->trouble,
                   "the probe could not finish (%s: %s), so it is unknown how this LUN can fence: %s, then try again", step,
                   bot_strerror(p->trouble), advice);
}

static int
run_attended(struct probe *p, unsigned host, struct lun_io *io)
{
    int result = BOT_EATTENTION;
    for (int i = 0; i < ATTENTIONS_MAX && result == BOT_EATTENTION; i++)
        result = lun_run(p->queues[host], io);
    return noted(p, result);
}

int
probe_run(struct probe *p, unsigned host, enum lun_op op)
{
    struct lun_io io = { .op = op };
    return run_attended(p, host, &io);
}

int
probe_pr(struct probe *p, unsigned host, enum lun_op op, struct lun_pr *pr)
{
    struct lun_io io = { .op = op, .pr = pr };
    return run_attended(p, host, &io);
}

int
probe_write(struct probe *p, unsigned host, uint64_t offset, uint8_t value)
{
    uint8_t block[BLOCK_MAX] __attribute__((aligned(4096)));
    memset(block, value, sizeof block);
    return noted(p, lun_write(p->queues[host], p->options->offset + offset, block, p->luns[host]->info.block_bytes, false));
}

/* --- 1: nobody else is there ------------------------------------------------------------------------------------------------- */

static int
refuse_if_used(struct probe *p)
{
    CLEANUP_FREE uint64_t *keys = calloc(LUN_PR_KEYS_MAX, sizeof *keys);
    if (!keys)
        return -ENOMEM;
    uint8_t block[BLOCK_MAX] __attribute__((aligned(4096)));
    int error = lun_read(p->queues[0], p->options->offset, block, p->luns[0]->info.block_bytes);
    if (error == BOT_ERESERVED)
        return lun_why(p->why, p->why_size, BOT_EREFUSED, "another host has the LUN reserved");
    if (error < 0)
        return lun_why(p->why, p->why_size, error, "the LUN cannot be read: %s", bot_strerror(error));
    struct lun_pr pr = { .keys = keys };
    error = probe_pr(p, 0, LUN_PR_READ_KEYS, &pr);
    if (error == 0 && pr.key_count > 0)
        return lun_why(p->why, p->why_size, BOT_EREFUSED,
                       "%u registrations are on the LUN (the first has key %#llx): it is in use, or was left by a host that "
                       "died", pr.key_count, (unsigned long long)keys[0]);
    if (error == 0)
        error = probe_pr(p, 0, LUN_PR_READ_RESERVATION, &pr);
    if (error == 0 && pr.held)
        return lun_why(p->why, p->why_size, BOT_EREFUSED, "a reservation of type %d is on the LUN", (int)pr.type);
    return error == -EOPNOTSUPP ? 0 : error;
}

/* --- 2: compare and write ------------------------------------------------------------------------------------------------------ */

struct hammer {
    struct probe *p;
    unsigned host;
    unsigned wins, unknown;
    int error;
    uint64_t until_ns;
};

/* Reads what is there now, with patience: an array that stood still for a moment may have cost us the session. */
static int
look_again(struct lun_queue *queue, uint64_t offset, uint8_t *block, size_t size)
{
    int error = lun_read(queue, offset, block, size);
    for (int i = 1; i < LOOKS_MAX && (error == -ETIMEDOUT || error == BOT_EUNKNOWN || error == BOT_EATTENTION); i++)
        error = lun_read(queue, offset, block, size);
    return error;
}

/* Adds one to a number in the scratch area's first block, again and again.  One whose outcome stays unknown may have added, too. */
static void *
hammer(void *arg)
{
    struct hammer *h = arg;
    struct lun_queue *queue = h->p->queues[h->host];
    uint32_t block = h->p->luns[h->host]->info.block_bytes;
    uint8_t old[BLOCK_MAX] = { 0 }, new[BLOCK_MAX];
    while (h->wins < HAMMER_ROUNDS && h->error == 0 && clock_now_ns() < h->until_ns) {
        uint64_t number;
        memcpy(new, old, sizeof new);
        memcpy(&number, old, sizeof number);
        number++;
        memcpy(new, &number, sizeof number);
        int error = lun_caw(queue, h->p->options->offset, old, new);
        if (error == 0) {
            memcpy(old, new, sizeof old);
            h->wins++;
        } else if (error == BOT_EMISCOMPARE || error == BOT_EATTENTION) {
            h->error = look_again(queue, h->p->options->offset, old, block);
        } else if (error == BOT_EUNKNOWN && h->unknown < UNKNOWN_MAX) {
            h->unknown++;
            h->error = look_again(queue, h->p->options->offset, old, block);
        } else if (error != -EBUSY) {       /* busy: the others were always sooner; nothing was done */
            h->error = error;
        }
    }
    return NULL;
}

static int
caw_is_atomic(struct probe *p)
{
    struct hammer hammers[HAMMER_THREADS];
    pthread_t threads[HAMMER_THREADS];
    int started = 0;
    for (; started < HAMMER_THREADS; started++) {
        hammers[started] = (struct hammer){ .p = p, .host = (unsigned)started % p->hosts,
                                            .until_ns = clock_now_ns() + HAMMER_NS };
        if (pthread_create(&threads[started], NULL, hammer, &hammers[started]) != 0)
            break;
    }
    uint64_t wins = 0, unknown = 0, number;
    int error = started < HAMMER_THREADS ? -EAGAIN : 0;
    for (int i = 0; i < started; i++) {
        pthread_join(threads[i], NULL);
        wins += hammers[i].wins;
        unknown += hammers[i].unknown;
        if (hammers[i].error < 0)
            error = hammers[i].error;
    }
    uint8_t block[BLOCK_MAX];
    if (error == 0)
        error = look_again(p->queues[0], p->options->offset, block, p->luns[0]->info.block_bytes);
    if (error < 0)
        return error;
    memcpy(&number, block, sizeof number);
    p->verdict.caw = number >= wins && number <= wins + unknown;
    if (p->verdict.caw)
        probe_note(p, "compare-and-write: atomic (%llu won by %d threads of %u hosts)", (unsigned long long)wins,
                   HAMMER_THREADS, p->hosts);
    if (unknown)
        probe_note(p, "compare-and-write: %llu got no answer in time: is the array overloaded?", (unsigned long long)unknown);
    if (p->verdict.caw)
        return 0;
    probe_note(p, "compare-and-write: NOT atomic: %llu were reported as done, %llu are on the LUN", (unsigned long long)wins,
               (unsigned long long)number);
    return 0;
}

static int
caw_attended(struct probe *p, unsigned host, const void *expected, const void *desired)
{
    int result = BOT_EATTENTION;
    for (int i = 0; i < ATTENTIONS_MAX && result == BOT_EATTENTION; i++)
        result = lun_caw(p->queues[host], p->options->offset, expected, desired);
    return noted(p, result);
}

static int
probe_caw(struct probe *p)
{
    uint8_t zero[BLOCK_MAX] = { 0 }, one[BLOCK_MAX], back[BLOCK_MAX];
    uint32_t block = p->luns[0]->info.block_bytes;
    memset(one, 1, sizeof one);
    probe_step(p, "compare-and-write");
    int error = probe_write(p, 0, 0, 0);
    if (error < 0)
        return error;
    error = caw_attended(p, 0, zero, one);
    if (error == -EOPNOTSUPP || error == -EINVAL) {
        probe_note(p, "compare-and-write: not there");
        return 0;
    }
    if (error < 0)
        return error;
    p->trouble = 0;
    int second = caw_attended(p, 1, zero, zero);
    if (p->trouble)
        return probe_unfinished(p, "compare-and-write");
    error = lun_read(p->queues[p->hosts - 1], p->options->offset, back, block);
    if (error < 0)
        return error;
    if (second != BOT_EMISCOMPARE || memcmp(back, one, block) != 0) {
        probe_note(p, "compare-and-write: does not compare (%s)", second < 0 ? bot_errname(second) : "success");
        return 0;
    }
    error = probe_write(p, 0, 0, 0);
    return error < 0 ? error : caw_is_atomic(p);
}

/* --- 5: RESERVE(6) -------------------------------------------------------------------------------------------------------------- */

static bool
reserve6_works(struct probe *p)
{
    int error = probe_run(p, 0, LUN_RESERVE6);
    if (error < 0) {
        probe_note(p, "RESERVE(6): %s", error == -EOPNOTSUPP ? "not there" : bot_strerror(error));
        return false;
    }
    uint8_t block[BLOCK_MAX];
    int other = probe_run(p, 1, LUN_RESERVE6);
    int read = lun_read(p->queues[1], p->options->offset, block, p->luns[1]->info.block_bytes);
    int write = probe_write(p, 1, 0, 3);
    int own = probe_write(p, 0, 0, 4);
    if (other != BOT_ERESERVED || read != BOT_ERESERVED || write != BOT_ERESERVED || own != 0) {
        probe_note(p, "RESERVE(6): is accepted but does not exclude other hosts");
        (void)probe_run(p, 0, LUN_RELEASE6);
        return false;
    }
    int release = probe_run(p, 0, LUN_RELEASE6);
    int after = probe_write(p, 1, 0, 5);
    if (release < 0 || after < 0) {
        probe_note(p, "RESERVE(6): cannot be released (%s)", bot_errname(release < 0 ? release : after));
        return false;
    }
    if (probe_run(p, 0, LUN_RESERVE6) < 0)
        return false;
    int reset = probe_run(p, 1, LUN_RESET);
    int broken = reset < 0 ? reset : probe_write(p, 1, 0, 6);
    if (broken < 0)
        (void)probe_run(p, 0, LUN_RELEASE6);
    probe_note(p, "RESERVE(6): works%s", broken < 0 ? ", but LUN RESET does not break it" : "");
    return broken == 0;
}

/* --- 6: UNMAP --------------------------------------------------------------------------------------------------------------------- */

static bool
is_zero(const uint8_t *data, size_t size)
{
    return data[0] == 0 && memcmp(data, data + 1, size - 1) == 0;
}

/* Writes 'size' bytes at the scratch area's beginning, unmaps the 'part' in front and reads it.  1: zeros; 0: not. */
static int
try_unmap(struct probe *p, uint8_t *data, size_t size, size_t part)
{
    memset(data, 0x5a, size);
    uint64_t at = ROUND_UP(p->options->offset, (uint64_t)size);
    if (at + size > p->options->offset + p->options->length)
        at = p->options->offset;
    int error = lun_write(p->queues[0], at, data, size, false);
    if (error == 0)
        error = lun_unmap(p->queues[0], at, part);
    if (error == 0)
        error = lun_read(p->queues[0], at, data, part);
    return error < 0 ? error : is_zero(data, part);
}

static int
probe_unmap(struct probe *p)
{
    size_t size = LUN_PROBE_SCRATCH_MIN / 2;
    CLEANUP_FREE uint8_t *data = aligned_alloc(4096, size);
    if (!data)
        return -ENOMEM;
    probe_step(p, "UNMAP");
    int zero = try_unmap(p, data, size, size);
    if (zero == -EOPNOTSUPP) {
        probe_note(p, "UNMAP: not there");
        return 0;
    }
    if (zero < 0) {
        probe_note(p, "UNMAP: fails (%s)", bot_strerror(zero));
        return 0;
    }
    const struct lun_info *info = &p->luns[0]->info;
    p->verdict.unmap = true;
    p->verdict.zero_after_unmap = zero;
    uint64_t stated = info->unmap_granule_bytes, granule = stated;
    for (size_t part = 4096; zero && part <= size && granule <= 4096; part *= 2)
        if (try_unmap(p, data, size, part) == 1) {
            granule = MAX_OF(part, (size_t)granule);
            break;
        }
    p->verdict.unmap_granule_bytes = (uint32_t)MIN_OF(granule, (uint64_t)UINT32_MAX);
    probe_note(p, "UNMAP: works, reads %s afterwards, granule %u KiB%s", zero ? "zero" : "anything",
               p->verdict.unmap_granule_bytes / 1024, stated ? "" : " (not stated)");
    return 0;
}

/* --- the whole --------------------------------------------------------------------------------------------------------------------- */

static void
judge(struct lun_verdict *v)
{
    v->lockop = v->caw ? LUN_LOCKOP_CAW : v->pr_type ? LUN_LOCKOP_INTENT : v->reserve6 ? LUN_LOCKOP_RESERVE6 : LUN_LOCKOP_NONE;
    v->fence = v->pr_type ? LUN_FENCE_PR : LUN_FENCE_TIME;
}

static int
run_steps(struct probe *p)
{
    int error = refuse_if_used(p);
    if (error == 0)
        error = probe_caw(p);
    if (error == 0)
        error = p->luns[0]->info.is_nvme ? probe_nvme(p) : probe_reservations(p);
    probe_unregister(p);
    if (error < 0)
        return error;
    probe_step(p, "RESERVE(6)");
    p->trouble = 0;
    p->verdict.reserve6 = reserve6_works(p);
    if (!p->verdict.caw && !p->verdict.pr_type && !p->verdict.reserve6 && p->trouble)
        return probe_unfinished(p, "RESERVE(6)");
    error = probe_unmap(p);
    judge(&p->verdict);
    return error < 0 ? error : probe_copy(p);
}

static int
check_scratch(struct lun *lun, const struct lun_probe_options *o)
{
    if (o->length < LUN_PROBE_SCRATCH_MIN || o->offset % BLOCK_MAX || o->length % BLOCK_MAX)
        return -EINVAL;
    return o->offset > lun->info.size_bytes || o->length > lun->info.size_bytes - o->offset ? -EINVAL : 0;
}

int
lun_probe_luns(struct lun *luns[LUN_PROBE_HOSTS], const struct lun_probe_options *options, struct lun_verdict *ret_verdict,
               char *why, size_t why_size)
{
    if (check_scratch(luns[0], options) < 0)
        return lun_why(why, why_size, -EINVAL, "the scratch area does not fit the LUN");
    CLEANUP_FREE struct probe *p = calloc(1, sizeof *p);
    if (!p)
        return -ENOMEM;
    *p = (struct probe){ .options = options, .hosts = luns[LUN_PROBE_HOSTS - 1] ? LUN_PROBE_HOSTS : LUN_PROBE_HOSTS_MIN,
                         .why = why, .why_size = why_size };
    p->hosts = luns[0]->info.is_nvme ? 1 : p->hosts;
    int error = 0;
    unsigned opened = 0;
    for (; opened < p->hosts && error == 0; opened++) {
        p->luns[opened] = luns[opened];
        error = probe_session(p, opened, true);
    }
    if (error < 0 && error != -ETIMEDOUT && opened == LUN_PROBE_HOSTS) {
        probe_note(p, "sessions: the array refuses a third one (%s)", bot_strerror(error));
        p->hosts = LUN_PROBE_HOSTS_MIN;
        error = 0;
    }
    if (error < 0) {
        lun_why(why, why_size, error, "session %u of the probe: %s", opened, bot_strerror(error));
    } else {
        if (why && why_size)
            why[0] = '\0';
        error = run_steps(p);
        if (error < 0 && why && why_size && !why[0])
            lun_why(why, why_size, error, "the LUN broke down under the probe: %s", bot_strerror(error));
    }
    for (unsigned i = 0; i < opened; i++)
        lun_queue_close(p->queues[i]);
    if (error == 0)
        *ret_verdict = p->verdict;
    return error;
}

int
lun_probe(const char *source, const struct lun_options *options, const struct lun_probe_options *probe,
          struct lun_verdict *ret_verdict, char *why, size_t why_size)
{
    struct lun *luns[LUN_PROBE_HOSTS] = { NULL };
    int error = 0;
    struct stat st;
    if (stat(source, &st) == 0 && S_ISBLK(st.st_mode)) {
        struct lun_options own = options ? *options : (struct lun_options){ 0 };
        own.read_only = false;
        error = lun_block_open_paths(source, &own, luns, LUN_PROBE_HOSTS_MIN, LUN_PROBE_HOSTS, why, why_size);
        if (error < 0)
            return error;
    }
    for (unsigned i = 0; i < LUN_PROBE_HOSTS && error == 0 && !luns[i]; i++) {
        struct lun_options own = options ? *options : (struct lun_options){ 0 };
        char host[40], name[LUN_INITIATOR_SIZE];
        snprintf(host, sizeof host, "probe-%u-%08x", i, (unsigned)lun_nexus(NULL, NULL));
        own.initiator = lun_initiator(&own, false, 0, name);
        own.host_id = host;             /* only for the ISID */
        own.read_only = false;
        error = lun_open(source, &own, &luns[i], why, why_size);
    }
    if (error == 0) {
        error = lun_probe_luns(luns, probe, ret_verdict, why, why_size);
        lun_explain_masking(source, options ? options : &(struct lun_options){ 0 }, error, why, why_size);
    }
    for (unsigned i = 0; i < LUN_PROBE_HOSTS; i++)
        lun_close(luns[i]);
    return error;
}
