/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What other hosts read of the locks of programs, in the bytes that a lock record has for its owner:
 *
 *      0  'F'; 0: nobody, and all other bytes are zero      1
 *      1  flock(2): mode in bits 0 and 1, somebody waits
 *         in bit 2; fcntl(2): the same in bits 3 to 5       1
 *      2  generation of the inode                           4
 *      6  number of hosts                                   1
 *      7  hosts: incarnation 2, generation 3, slot 1        6 each
 *     61  image locks: two bits for each of hosts 0 to 7;
 *         those of host 8 are bits 6 and 7 of byte 1        2
 *
 * Bit 6 of a slot: the host has nothing by flock(2); bit 7: it has something by fcntl(2).
 *
 * Run records of guests use the same bytes in another way, and begin with 1; their files are locked between the programs of a host only.
 */
#include "vmfs/flock/flock.h"

#include "base/wire.h"
#include "lock/slot.h"

#include <assert.h>
#include <string.h>

#define MARK        0x46u
#define MODE_BITS   0x3u
#define WANTED_BIT  0x4u
#define KIND_BITS   3u
#define NO_FILE     (1ull << 46)        /* in the life of a host: bits 6 and 7 of its slot */
#define SPANS       (1ull << 47)
#define LIFE_MASK   0xffffffffffffull
#define ANY_VOLUME  1
#define IMAGE_AT    (7 + 6 * VMFS_FLOCK_HOSTS_MAX)
#define IMAGE_MASK  0x3u

_Static_assert(LOCK_SLOTS_MAX <= 64, "two bits of a slot are free");
_Static_assert(IMAGE_AT + 2 <= VMFS_LOCK_APP_BYTES && VMFS_FLOCK_HOSTS_MAX <= 9, "all hosts have room");

uint64_t
vmfs_flock_life(struct lock_host host, uint32_t incarnation)
{
    return slot_key(ANY_VOLUME, host.slot, host.generation, incarnation) & LIFE_MASK;
}

unsigned
vmfs_flock_kinds(const struct vmfs_flock_record *record)
{
    unsigned kinds = 0;
    for (unsigned i = 0; i < record->count; i++)
        kinds |= record->hosts[i].has;
    return kinds;
}

unsigned
vmfs_flock_images(const struct vmfs_flock_record *record)
{
    unsigned image = 0;
    for (unsigned i = 0; i < record->count; i++)
        image |= record->hosts[i].image;
    return image;
}

/* The byte that has the image locks of host number 'i'. */
static unsigned
image_byte(unsigned i)
{
    return i < 8 ? IMAGE_AT + i / 4 : 1;
}

static unsigned
image_shift(unsigned i)
{
    return i < 8 ? i % 4 * 2 : 6;
}

/* Whether each host has something, and each mode a host. */
static bool
is_sound(const struct vmfs_flock_record *record)
{
    if (record->count > VMFS_FLOCK_HOSTS_MAX)
        return false;
    for (unsigned i = 0; i < record->count; i++)
        if (!record->hosts[i].has)
            return false;
    for (unsigned kind = 0; kind < VMFS_FLOCK_KINDS; kind++)
        if (record->modes[kind] > VMFS_FLOCK_EXCLUSIVE || !record->modes[kind] != !(vmfs_flock_kinds(record) & VMFS_FLOCK_BIT(kind)))
            return false;
    return true;
}

static unsigned
flags_of(const struct vmfs_flock_record *record, enum vmfs_flock_kind kind)
{
    return (record->modes[kind] | (record->wanted & VMFS_FLOCK_BIT(kind) ? WANTED_BIT : 0)) << KIND_BITS * kind;
}

/* A host, and what it has. */
static uint64_t
pack(const struct vmfs_flock_host *host)
{
    return host->life | (host->has & VMFS_FLOCK_BIT(VMFS_FLOCK_FILE) ? 0 : NO_FILE) |
           (host->has & VMFS_FLOCK_BIT(VMFS_FLOCK_SPAN) ? SPANS : 0);
}

static struct vmfs_flock_host
unpack(uint64_t packed)
{
    return (struct vmfs_flock_host){ .life = packed & ~(NO_FILE | SPANS),
                                     .has = (packed & NO_FILE ? 0 : VMFS_FLOCK_BIT(VMFS_FLOCK_FILE)) |
                                            (packed & SPANS ? VMFS_FLOCK_BIT(VMFS_FLOCK_SPAN) : 0) };
}

void
vmfs_flock_encode(const struct vmfs_flock_record *record, uint8_t to[VMFS_LOCK_APP_BYTES])
{
    struct wire w = wire_writer(to, VMFS_LOCK_APP_BYTES);
    assert(is_sound(record));
    memset(to, 0, VMFS_LOCK_APP_BYTES);
    if (record->count == 0 && !record->wanted)
        return;
    wire_put8(&w, MARK);
    wire_put8(&w, (uint8_t)(flags_of(record, VMFS_FLOCK_FILE) | flags_of(record, VMFS_FLOCK_SPAN)));
    wire_put32(&w, record->generation);
    wire_put8(&w, (uint8_t)record->count);
    for (unsigned i = 0; i < record->count; i++) {
        uint64_t packed = pack(&record->hosts[i]);
        wire_put32(&w, (uint32_t)packed);
        wire_put16(&w, (uint16_t)(packed >> 32));
        to[image_byte(i)] |= (uint8_t)(record->hosts[i].image << image_shift(i));
    }
    assert(!wire_error(&w));
}

bool
vmfs_flock_decode(const uint8_t from[VMFS_LOCK_APP_BYTES], struct vmfs_flock_record *ret_record)
{
    struct wire w = wire_reader(from, VMFS_LOCK_APP_BYTES);
    struct vmfs_flock_record record = { .count = 0 };
    *ret_record = record;
    uint8_t mark = wire_get8(&w);
    if (mark != MARK)
        return mark == 0;
    uint8_t flags = wire_get8(&w);
    for (unsigned kind = 0; kind < VMFS_FLOCK_KINDS; kind++, flags >>= KIND_BITS) {
        record.modes[kind] = flags & MODE_BITS;
        record.wanted |= flags & WANTED_BIT ? VMFS_FLOCK_BIT(kind) : 0;
    }
    record.generation = wire_get32(&w);
    record.count = wire_get8(&w);
    for (unsigned i = 0; i < record.count && i < VMFS_FLOCK_HOSTS_MAX; i++) {
        uint64_t low = wire_get32(&w);
        record.hosts[i] = unpack(low | (uint64_t)wire_get16(&w) << 32);
        if (record.hosts[i].has & VMFS_FLOCK_BIT(VMFS_FLOCK_SPAN))
            record.hosts[i].image = from[image_byte(i)] >> image_shift(i) & IMAGE_MASK;
    }
    if (is_sound(&record))
        *ret_record = record;           /* else damaged: as if nobody had it */
    return true;
}

/* Whether the slot of 'life' has gone on.  What we know of slots may be a moment old, so an earlier life there says nothing. */
static bool
is_over(const struct lock_slot_info *slots, int count, uint64_t life)
{
    unsigned slot = (unsigned)(life >> 40);
    uint32_t generation = (uint32_t)(life >> 16) & 0xffffffu, now;
    if ((int)slot >= count)
        return true;
    now = slots[slot].generation & 0xffffffu;
    if (now == 0)
        return false;
    if (now != generation)
        return ((now - generation) & 0xffffffu) < 0x800000u;
    return slots[slot].since > (life & 0xffffu);
}

void
vmfs_flock_drop_hosts(struct lockspace *ls, struct vmfs_flock_record *record, uint64_t life)
{
    struct lock_slot_info slots[LOCK_SLOTS_MAX];
    unsigned kept = 0;
    if (record->count == 0)
        return;
    int count = lockspace_slots(ls, slots, LOCK_SLOTS_MAX);
    for (unsigned i = 0; i < record->count; i++)
        if (record->hosts[i].life != life && (count < 0 || !is_over(slots, count, record->hosts[i].life)))
            record->hosts[kept++] = record->hosts[i];
    record->count = kept;
    for (unsigned kind = 0; kind < VMFS_FLOCK_KINDS; kind++)
        if (!(vmfs_flock_kinds(record) & VMFS_FLOCK_BIT(kind)))
            record->modes[kind] = VMFS_FLOCK_NONE;
}
