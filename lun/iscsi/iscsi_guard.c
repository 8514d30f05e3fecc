/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What must be asked before a COMPARE AND WRITE is sent.
 *
 * The Linux target (LIO; seen with Debian's 6.1.0-56 and TCP) handles a compare-and-write that ends early wrongly:
 *      - turned away with RESERVATION CONFLICT or a pending UNIT ATTENTION: it releases a lock that it has not taken.  From
 *        then on two compare-and-writes of anybody run at the same time: not atomic any more (of 900 counted up by six threads
 *        512 to 740 were left), until the target is restarted, and nobody is told;
 *      - a UNIT ATTENTION, with expected data all zero; or PREEMPT AND ABORT or LUN RESET while it is under way: the target's
 *        kernel fails and serves nobody any more.
 * The end of a session with compare-and-writes under way did no harm when 25 processes were killed (900 of 900 afterwards), but
 * stopped the target when hosts that did nothing else were fenced: lock/slot_io.c sees to it that none is under way then.
 *
 * A host that is fenced meets exactly these.  So none is sent unless a command sent a moment ago met no unit attention, and
 * the registration made over this very session is known to stand, or there is no reservation; a TEST UNIT READY goes out right in
 * front of it, so that a unit attention of a reset hits that one.
 *
 *      registered, nothing heard since     TEST UNIT READY, unless the last good reply is younger than CLEAN_NS
 *      else                                READ RESERVATION: none: go;
 *                                          held: READ KEYS: our key is there: go; else BOT_ERESERVED, and nothing was sent
 *
 * That leaves a preempt between the answer and the compare-and-write.  It is closed by time: over a session with which a key was
 * registered none is sent in the first LUN_CAW_QUIET_MS after its login.  Whoever fences ends our sessions first (lun_expel()),
 * preempts, and ends them again, all within that time:
 *
 *      fences     |-- expel ends session 1 --| preempt |-- expel ends session 2 --|
 *      victim                       |- login: session 2, quiet ........ ends with it
 *                                                               |- login: session 3; READ KEYS: not there: nothing is sent
 *
 * A session that is about to be ended, as a write has had no answer over it for four fifths of the time it has, takes none any more.
 *
 * A key is never taken for registered because another path of this host has registered it: a new session has none.
 */
#include "lun/iscsi/iscsi_queue.h"

#include "base/clock.h"
#include "base/scope.h"

#include <errno.h>
#include <stdlib.h>

#define CLEAN_NS    (2 * NS_PER_MS)

int
iscsi_guard_path(const struct iscsi_queue *q, uint64_t now_ns, uint64_t *wake)
{
    for (unsigned n = 0; n < q->path_count; n++) {
        unsigned at = (q->preferred + n) % q->path_count;
        const struct iscsi_path *path = &q->paths[at];
        if (!path->allowed || path->nearly_late || !iscsi_path_has_room(path) || iscsi_queue_passes_by(q, at))
            continue;
        uint64_t quiet_until = path->key ? path->session.state_since_ns + LUN_CAW_QUIET_MS * NS_PER_MS : 0;
        if (now_ns >= quiet_until)
            return (int)at;
        *wake = MIN_OF(*wake, quiet_until);
    }
    return -1;
}

bool
iscsi_guard_passes(const struct iscsi_path *path, uint64_t now_ns)
{
    return path->key && path->key_is_sure && now_ns - path->session.clean_ns <= CLEAN_NS;
}

enum iscsi_guard_step
iscsi_guard_first(const struct iscsi_path *path)
{
    return path->key && path->key_is_sure ? ISCSI_GUARD_READY : ISCSI_GUARD_RESERVATION;
}

struct cdb
iscsi_guard_command(enum iscsi_guard_step step)
{
    if (step == ISCSI_GUARD_READY)
        return cdb_test_unit_ready();
    return cdb_pr_in(step == ISCSI_GUARD_KEYS ? LUN_PR_READ_KEYS : LUN_PR_READ_RESERVATION, CDB_PR_IN_BYTES);
}

static int
answer_keys(struct iscsi_path *path, const struct scsi_outcome *o, const uint8_t *data)
{
    uint64_t *keys = calloc(LUN_PR_KEYS_MAX, sizeof *keys);
    if (!keys)
        return -ENOMEM;
    struct lun_pr pr = { .keys = keys };
    int error = cdb_decode_pr_in(LUN_PR_READ_KEYS, data, o->transferred, &pr);
    bool found = false;
    for (uint32_t i = 0; error == 0 && i < pr.key_count && i < LUN_PR_KEYS_MAX; i++)
        found |= keys[i] == path->key;
    free(keys);
    if (error < 0)
        return error;
    path->key_is_sure = found;
    return found ? 0 : BOT_ERESERVED;
}

int
iscsi_guard_answer(struct iscsi_path *path, enum iscsi_guard_step *step, const struct scsi_outcome *o, const uint8_t *data)
{
    enum iscsi_guard_step asked = *step;
    *step = ISCSI_GUARD_NONE;
    if (o->kind == SCSI_FAILED)     /* a unit without persistent reservations has none */
        return asked == ISCSI_GUARD_RESERVATION && o->error == -EOPNOTSUPP ? 0 : o->error;
    if (asked == ISCSI_GUARD_READY)
        return 0;
    if (asked == ISCSI_GUARD_KEYS)
        return answer_keys(path, o, data);
    struct lun_pr pr = { 0 };
    int error = cdb_decode_pr_in(LUN_PR_READ_RESERVATION, data, o->transferred, &pr);
    if (error < 0 || !pr.held)
        return error;
    if (!path->key)
        return BOT_ERESERVED;
    *step = ISCSI_GUARD_KEYS;
    return 0;
}
