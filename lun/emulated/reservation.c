/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/emulated/reservation.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

static bool
all_registrants(uint32_t type)
{
    return type == LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS || type == LUN_PR_EXCLUSIVE_ACCESS_ALL_REGISTRANTS;
}

static bool
type_is_known(uint32_t type)
{
    return type == 1 || type == 3 || (type >= 5 && type <= 8);
}

static struct reservation_entry *
find(const struct reservation *r, uint64_t nexus)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (r->entries[i].nexus == nexus)
            return (struct reservation_entry *)&r->entries[i];
    return NULL;
}

static bool
holds(const struct reservation *r, uint64_t nexus)
{
    return r->held && (all_registrants(r->type) ? find(r, nexus) != NULL : r->holder == nexus);
}

static void
drop_reservation(struct reservation *r)
{
    r->held = 0;
    r->type = 0;
    r->holder = 0;
}

static void
take_reservation(struct reservation *r, uint64_t nexus, uint32_t type)
{
    r->held = 1;
    r->type = type;
    r->holder = all_registrants(type) ? 0 : nexus;
}

static void
remove_entry(struct reservation *r, struct reservation_entry *entry)
{
    *entry = r->entries[--r->count];
}

/* REGISTER AND IGNORE EXISTING KEY, or with 'old_key' REGISTER (SPC-4, 5.13.7); 0 unregisters (5.13.11.3). */
static int
do_register(struct reservation *r, uint64_t nexus, uint64_t old_key, uint64_t key)
{
    struct reservation_entry *entry = find(r, nexus);
    if (old_key && (!entry || entry->key != old_key))
        return BOT_ERESERVED;
    if (key) {
        if (!entry) {
            if (r->count == RESERVATION_NEXUSES_MAX)
                return -ENOSPC;
            entry = &r->entries[r->count++];
            entry->nexus = nexus;
        }
        entry->key = key;
    } else if (entry) {
        bool holder = r->held && !all_registrants(r->type) && r->holder == nexus;
        remove_entry(r, entry);
        if (holder || (r->held && r->count == 0))
            drop_reservation(r);
    }
    r->generation++;
    return 0;
}

static int
do_reserve(struct reservation *r, uint64_t nexus, uint32_t type)
{
    if (!type_is_known(type))
        return -EINVAL;
    if (r->held)
        return holds(r, nexus) && r->type == type ? 0 : BOT_ERESERVED;
    take_reservation(r, nexus, type);
    return 0;
}

static int
do_release(struct reservation *r, uint64_t nexus, uint32_t type)
{
    if (!holds(r, nexus))
        return 0;
    if (r->type != type)
        return -EINVAL;
    drop_reservation(r);
    return 0;
}

/* Removes the registrations of others with 'victim' (0: all).  Returns how many. */
static unsigned
remove_victims(struct reservation *r, uint64_t nexus, uint64_t victim, struct reservation_victims *victims)
{
    unsigned removed = 0;
    for (uint32_t i = 0; i < r->count;) {
        struct reservation_entry *entry = &r->entries[i];
        if (entry->nexus == nexus || (victim && entry->key != victim)) {
            i++;
            continue;
        }
        if (victims)
            victims->nexuses[victims->count++] = entry->nexus;
        remove_entry(r, entry);
        removed++;
    }
    return removed;
}

/* PREEMPT and PREEMPT AND ABORT (SPC-4, 5.13.11.4 and .5). */
static int
do_preempt(struct reservation *r, uint64_t nexus, const struct lun_pr *pr, struct reservation_victims *victims)
{
    if (!type_is_known(pr->type))
        return -EINVAL;
    const struct reservation_entry *own = find(r, nexus);
    const struct reservation_entry *holder = r->held && !all_registrants(r->type) ? find(r, r->holder) : NULL;
    bool take = false;
    if (r->held && all_registrants(r->type)) {
        take = pr->victim == 0;
    } else if (r->held) {
        if (pr->victim == 0)
            return -EINVAL;
        take = holder && holder->key == pr->victim;
    } else if (pr->victim == 0) {
        return -EINVAL;
    }
    bool own_key = own->key == pr->victim;
    unsigned removed = remove_victims(r, nexus, pr->victim, victims);
    if (removed == 0 && !take && !own_key)
        return BOT_ERESERVED;
    if (take)
        take_reservation(r, nexus, pr->type);
    r->generation++;
    return 0;
}

static int
report(const struct reservation *r, struct lun_io *io)
{
    struct lun_pr *pr = io->pr;
    pr->generation = r->generation;
    if (io->op == LUN_PR_READ_KEYS) {
        pr->key_count = r->count;
        for (uint32_t i = 0; i < r->count && i < LUN_PR_KEYS_MAX; i++)
            pr->keys[i] = r->entries[i].key;
    } else if (io->op == LUN_PR_READ_RESERVATION) {
        pr->held = r->held;
        pr->type = r->type;
        const struct reservation_entry *holder = r->holder ? find(r, r->holder) : NULL;
        pr->key = holder ? holder->key : 0;
    } else {
        pr->types = 1 << 1 | 1 << 3 | 1 << 5 | 1 << 6 | 1 << 7 | 1 << 8;
        pr->aptpl_capable = pr->aptpl_active = false;
    }
    return 0;
}

/* The PERSISTENT RESERVE OUT service actions that need the sender's own key. */
static int
with_key(struct reservation *r, uint64_t nexus, struct lun_io *io, struct reservation_victims *victims)
{
    const struct reservation_entry *entry = find(r, nexus);
    if (!entry || entry->key != io->pr->key)
        return BOT_ERESERVED;
    switch (io->op) {
    case LUN_PR_RESERVE:
        return do_reserve(r, nexus, io->pr->type);
    case LUN_PR_RELEASE:
        return do_release(r, nexus, io->pr->type);
    case LUN_PR_CLEAR:
        r->count = 0;
        drop_reservation(r);
        r->generation++;
            return 0;
    default:
        return do_preempt(r, nexus, io->pr, io->op == LUN_PR_PREEMPT_ABORT ? victims : NULL);
    }
}

int
reservation_apply(struct reservation *r, uint64_t nexus, struct lun_io *io, struct reservation_victims *ret_victims)
{
    assert(nexus != 0);
    ret_victims->all = false;
    ret_victims->count = 0;
    int conflict = reservation_check(r, nexus, io->op);
    if (conflict < 0)
        return conflict;
    switch (io->op) {
    case LUN_PR_READ_KEYS: case LUN_PR_READ_RESERVATION: case LUN_PR_CAPABILITIES:
        return report(r, io);
    case LUN_PR_REGISTER:
        return do_register(r, nexus, io->pr->old_key, io->pr->new_key);
    case LUN_RESERVE6:
        r->reserve6 = nexus;
        return 0;
    case LUN_RELEASE6:
        if (r->reserve6 == nexus)
            r->reserve6 = 0;
        return 0;
    case LUN_RESET:
        r->reserve6 = 0;
        r->resets++;
        ret_victims->all = true;
        return 0;
    default:
        return with_key(r, nexus, io, ret_victims);
    }
}

/* RESERVE(6) shuts out everything of others but RELEASE(6), which does nothing, and a reset; persistent reservations
 * and RESERVE(6) shut each other out (SPC-2, 5.5.1). */
static int
check_reserve6(const struct reservation *r, uint64_t nexus, enum lun_op op)
{
    if (op == LUN_RELEASE6 || op == LUN_RESET)
        return 0;
    if (op == LUN_RESERVE6 && r->count > 0)
        return BOT_ERESERVED;
    return r->reserve6 && r->reserve6 != nexus ? BOT_ERESERVED : 0;
}

int
reservation_check(const struct reservation *r, uint64_t nexus, enum lun_op op)
{
    int conflict = check_reserve6(r, nexus, op);
    if (conflict < 0 || !r->held)
        return conflict;
    bool reads = op == LUN_READ;
    bool changes = op == LUN_WRITE || op == LUN_FLUSH || op == LUN_UNMAP || op == LUN_CAW;
    if (!reads && !changes)
        return 0;
    bool write_exclusive = r->type == LUN_PR_WRITE_EXCLUSIVE || r->type == LUN_PR_WRITE_EXCLUSIVE_REGISTRANTS_ONLY ||
                           r->type == LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS;
    if (reads && write_exclusive)
        return 0;
    bool holder_only = r->type == LUN_PR_WRITE_EXCLUSIVE || r->type == LUN_PR_EXCLUSIVE_ACCESS;
    bool allowed = holder_only ? r->holder == nexus : find(r, nexus) != NULL;
    return allowed ? 0 : BOT_ERESERVED;
}

void
reservation_nexus_lost(struct reservation *r, uint64_t nexus)
{
    if (r->reserve6 == nexus)
        r->reserve6 = 0;
}

unsigned
reservation_look(const struct reservation *r, uint64_t nexus, struct reservation_view *view)
{
    struct reservation_view now = { find(r, nexus) != NULL, r->held != 0, r->resets };
    unsigned events = 0;
    if (now.resets != view->resets)
        events |= 1u << LUN_EVENT_RESET;
    if ((view->registered && !now.registered) || (view->registered && view->held && !now.held))
        events |= 1u << LUN_EVENT_REGISTRATIONS_LOST;
    *view = now;
    return events;
}
