/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The bytes of STATE and BEAT (all numbers little-endian; what is not named is zero, and anything else is refused):
 *
 *      STATE                                           BEAT
 *        0  magic               4                        0  magic               4
 *        4  version             2                        4  version             2
 *        6  slot                2                        6  slot                2
 *        8  volume key          2                        8  volume key          2
 *       10  state               1                       10  request count       2
 *       11  keeps sessions      1                       12  generation          4
 *       12  generation          4                       16  incarnation         4
 *       16  incarnation         4                       20  losses of power     4
 *       20  recoverer's slot    2                       24  sequence            8
 *       22  reach               1                       32  journal's end       8
 *       23  keeps its key       1                       40  silent slots        8
 *       24  its generation      4                       48  PRGENERATION        4
 *       28  since               4                       52  zero               12
 *       32  reservation key     8                       64  requests     24 x  16:
 *       40  journal offset      8                             0  lock's address  8
 *       48  journal bytes       8                             8  id              4
 *       56  token               8                            12  target slot     2
 *       64  host uuid          16                            14  mode            1
 *       80  host name          64                            15  zero            1
 *      144  portals        8 x  4                      448  zero               60
 *      176  zero              332
 *      508  CRC32C              4                      508  CRC32C              4
 */
#include "lock/slot.h"

#include "base/crc32c.h"
#include "base/mutate.h"
#include "base/wire.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define SLOT_CRC_AT       508
#define SLOT_STATE_END    176
#define SLOT_BEAT_REQUESTS 64
#define SLOT_BEAT_HAS_END (1ull << 63)      /* without it, the field of the journal's end means nothing */
#define SLOT_BEAT_END     448

_Static_assert(SLOT_BEAT_REQUESTS + SLOT_REQUESTS_MAX * 16 == SLOT_BEAT_END, "requests do not fit");

/* --- keys and generations ----------------------------------------------------------------------------------------- */

uint32_t
slot_generation_next(uint32_t generation)
{
    assert(generation < SLOT_GENERATION_MAX);
    generation++;
    return (generation & 0xffffff) == 0 ? generation + 1 : generation;
}

/* In a key: no slot has these numbers. */
#define SLOT_OF_JOINING 0xffull
#define SLOT_OF_LEAVING 0xfeull
#define SLOT_OF_FLAGS   0xfdull
#define SLOT_JOIN_KEEPS 1ull
#define SLOT_FLAG_BITS  0xffffull       /* a serial number, and SLOT_JOIN_KEEPS */

static bool
slot_generation_is_valid(uint32_t generation)
{
    return (generation & 0xffffff) != 0;
}

uint64_t
slot_key(uint16_t volume_key, uint16_t slot, uint32_t generation, uint32_t incarnation)
{
    assert(volume_key != 0 && slot < LOCK_SLOTS_MAX && slot_generation_is_valid(generation));
    assert(incarnation != 0 && incarnation <= SLOT_INCARNATION_MAX);
    return (uint64_t)volume_key << 48 | (uint64_t)slot << 40 | (uint64_t)(generation & 0xffffff) << 16 | incarnation;
}

static uint64_t
slot_host_key(uint16_t volume_key, uint64_t of, const uint8_t host_uuid[16])
{
    assert(volume_key != 0);
    return (uint64_t)volume_key << 48 | of << 40 | (uint64_t)crc32c(host_uuid, 16) << 8 | host_uuid[15];
}

uint64_t
slot_join_key(uint16_t volume_key, const uint8_t host_uuid[16], bool keeps)
{
    return (slot_host_key(volume_key, SLOT_OF_JOINING, host_uuid) & ~SLOT_JOIN_KEEPS) | (keeps ? SLOT_JOIN_KEEPS : 0);
}

uint64_t
slot_flag_key(uint16_t volume_key, const uint8_t host_uuid[16], uint16_t serial, bool keeps)
{
    uint64_t bits = (uint64_t)serial << 1 | (keeps ? SLOT_JOIN_KEEPS : 0);
    return (slot_host_key(volume_key, SLOT_OF_FLAGS, host_uuid) & ~SLOT_FLAG_BITS) | (bits & SLOT_FLAG_BITS);
}

bool
slot_key_is_flag(uint64_t key, uint16_t volume_key)
{
    return slot_key_is_of_slot(key, volume_key, SLOT_OF_FLAGS);
}

bool
slot_key_is_of_join(uint64_t key, uint16_t volume_key, const uint8_t host_uuid[16])
{
    return (key | SLOT_JOIN_KEEPS) == slot_join_key(volume_key, host_uuid, true)
        || (key & ~SLOT_FLAG_BITS) == slot_flag_key(volume_key, host_uuid, 0, false);
}

uint64_t
slot_leave_key(uint16_t volume_key, const uint8_t host_uuid[16])
{
    return slot_host_key(volume_key, SLOT_OF_LEAVING, host_uuid);
}

bool
slot_key_keeps(uint64_t key, uint16_t volume_key)
{
    return slot_key_is_of_joining(key, volume_key) && key & SLOT_JOIN_KEEPS;
}

bool
slot_key_is_of_joining(uint64_t key, uint16_t volume_key)
{
    return key >> 40 == ((uint64_t)volume_key << 8 | SLOT_OF_JOINING) || slot_key_is_flag(key, volume_key);
}

bool
slot_key_is_of_leaving(uint64_t key, uint16_t volume_key)
{
    return key >> 40 == ((uint64_t)volume_key << 8 | SLOT_OF_LEAVING);
}

bool
slot_key_is_of(uint64_t key, uint16_t volume_key, uint16_t slot, uint32_t generation)
{
    return key >> 16 == slot_key(volume_key, slot, generation, 1) >> 16;
}

bool
slot_key_is_of_slot(uint64_t key, uint16_t volume_key, uint16_t slot)
{
    return key >> 40 == ((uint64_t)volume_key << 8 | slot);
}

uint32_t
slot_key_incarnation(uint64_t key)
{
    return (uint32_t)(key & SLOT_INCARNATION_MAX);
}

bool
slot_is_damaged(int error)
{
    return error == BOT_EMAGIC || error == BOT_ECHECKSUM || error == BOT_EVERSION || error == BOT_EADDRESS || error == BOT_ECORRUPT;
}

/* --- STATE -------------------------------------------------------------------------------------------------------- */

static bool
slot_is_zero(const uint8_t *from, size_t begin, size_t end)
{
    /* The first is zero, and each is as the one before it. */
    return begin == end || (from[begin] == 0 && memcmp(from + begin, from + begin + 1, end - begin - 1) == 0);
}

static bool
slot_name_is_valid(const char name[LOCK_HOST_NAME_MAX + 1])
{
    size_t length = strnlen(name, LOCK_HOST_NAME_MAX + 1);
    if (length > LOCK_HOST_NAME_MAX)
        return false;
    for (size_t i = 0; i < length; i++)
        if ((unsigned char)name[i] < 0x20 || (unsigned char)name[i] > 0x7e)
            return false;
    return slot_is_zero((const uint8_t *)name, length, LOCK_HOST_NAME_MAX + 1);
}

static bool
slot_recoverer_is_valid(const struct slot_state *s)
{
    if (s->state != LOCK_SLOT_RECOVERING)
        return s->recoverer.slot == LOCK_SLOT_NONE && s->recoverer.generation == 0;
    return s->recoverer.slot < LOCK_SLOTS_MAX && slot_generation_is_valid(s->recoverer.generation);
}

/* Those that are there stand first. */
static bool
slot_portals_are_valid(const struct lun_portals *portals, bool may_be)
{
    for (unsigned i = 0; i < LUN_PORTALS_MAX; i++)
        if (portals->marks[i] != 0 && (!may_be || (i > 0 && portals->marks[i - 1] == 0)))
            return false;
    return true;
}

bool
slot_state_is_valid(const struct slot_state *s)
{
    if (s->slot >= LOCK_SLOTS_MAX || s->volume_key == 0 || !slot_generation_is_valid(s->generation)
        || !slot_name_is_valid(s->host_name) || !slot_recoverer_is_valid(s) || s->since > s->incarnation
        || !slot_portals_are_valid(&s->portals, s->state != LOCK_SLOT_FREE))
        return false;
    switch (s->state) {
    case LOCK_SLOT_FREE:
        return s->incarnation == 0 && s->key == 0 && !s->keeps_sessions && s->reach == LUN_REACH_UNKNOWN && !s->keeps_key;
    case LOCK_SLOT_ACTIVE:
    case LOCK_SLOT_RECOVERING:
        return s->generation != SLOT_GENERATION_MAX && s->incarnation != 0 && s->incarnation <= SLOT_INCARNATION_MAX
            && s->key == slot_key(s->volume_key, s->slot, s->generation, s->incarnation)
            && (unsigned)s->reach <= LUN_REACH_LAST;
    }
    return false;
}

void
slot_state_init(struct slot_state *ret_state, uint16_t slot, uint16_t volume_key)
{
    *ret_state = (struct slot_state){
        .slot = slot, .volume_key = volume_key, .state = LOCK_SLOT_FREE, .generation = 1,
        .recoverer = { .slot = LOCK_SLOT_NONE },
    };
    assert(slot_state_is_valid(ret_state));
}

static void
slot_put_head(struct wire *w, uint32_t magic, uint16_t slot, uint16_t volume_key)
{
    wire_put32(w, magic);
    wire_put16(w, SLOT_VERSION);
    wire_put16(w, slot);
    wire_put16(w, volume_key);
}

/* Checks magic, checksum, version and address; then the cursor stands behind the head. */
static int
slot_get_head(struct wire *w, const uint8_t *from, uint32_t magic, uint16_t slot, uint16_t volume_key)
{
    if (wire_get32(w) != magic)
        return BOT_EMAGIC;
    wire_seek(w, SLOT_CRC_AT);
    if (wire_get32(w) != crc32c(from, SLOT_CRC_AT))
        return BOT_ECHECKSUM;
    wire_seek(w, 4);
    if (wire_get16(w) != SLOT_VERSION)
        return BOT_EVERSION;
    if (wire_get16(w) != slot || wire_get16(w) != volume_key)
        return BOT_EADDRESS;
    return 0;
}

void
slot_state_encode(const struct slot_state *s, uint8_t *to)
{
    assert(slot_state_is_valid(s));
    struct wire w = wire_writer(to, SLOT_BLOCK_BYTES);
    slot_put_head(&w, SLOT_STATE_MAGIC, s->slot, s->volume_key);
    wire_put8(&w, (uint8_t)s->state);
    wire_put8(&w, s->keeps_sessions);
    wire_put32(&w, s->generation);
    wire_put32(&w, s->incarnation);
    wire_put16(&w, s->recoverer.slot);
    wire_put8(&w, (uint8_t)s->reach);
    wire_put8(&w, s->keeps_key);
    wire_put32(&w, s->recoverer.generation);
    wire_put32(&w, s->since);
    wire_put64(&w, s->key);
    wire_put64(&w, s->journal_offset);
    wire_put64(&w, s->journal_bytes);
    wire_put64(&w, s->token);
    wire_put_bytes(&w, s->host_uuid, 16);
    wire_put_bytes(&w, s->host_name, LOCK_HOST_NAME_MAX + 1);
    for (unsigned i = 0; i < LUN_PORTALS_MAX; i++)
        wire_put32(&w, s->portals.marks[i]);
    assert(wire_offset(&w) == SLOT_STATE_END);
    wire_put_zero(&w, SLOT_CRC_AT - SLOT_STATE_END);
    wire_put32(&w, crc32c(to, SLOT_CRC_AT));
    assert(wire_error(&w) == 0 && wire_left(&w) == 0);
}

int
slot_state_decode(const uint8_t *from, uint16_t slot, uint16_t volume_key, struct slot_state *ret_state)
{
    struct wire w = wire_reader(from, SLOT_BLOCK_BYTES);
    int r = slot_get_head(&w, from, SLOT_STATE_MAGIC, slot, volume_key);
    if (r < 0)
        return r;
    struct slot_state s = { .slot = slot, .volume_key = volume_key };
    s.state = (enum lock_slot_state)wire_get8(&w);
    uint8_t keeps = wire_get8(&w);
    s.keeps_sessions = keeps == 1;
    s.generation = wire_get32(&w);
    s.incarnation = wire_get32(&w);
    s.recoverer.slot = wire_get16(&w);
    s.reach = (enum lun_reach)wire_get8(&w);
    uint8_t keeps_key = wire_get8(&w);
    s.keeps_key = keeps_key == 1;
    s.recoverer.generation = wire_get32(&w);
    s.since = wire_get32(&w);
    s.key = wire_get64(&w);
    s.journal_offset = wire_get64(&w);
    s.journal_bytes = wire_get64(&w);
    s.token = wire_get64(&w);
    wire_get_bytes(&w, s.host_uuid, 16);
    wire_get_bytes(&w, s.host_name, LOCK_HOST_NAME_MAX + 1);
    for (unsigned i = 0; i < LUN_PORTALS_MAX; i++)
        s.portals.marks[i] = wire_get32(&w);
    assert(wire_error(&w) == 0 && wire_offset(&w) == SLOT_STATE_END);
    bool zeros = keeps <= 1 && keeps_key <= 1 && slot_is_zero(from, SLOT_STATE_END, SLOT_CRC_AT);
    if (!zeros || !slot_state_is_valid(&s))
        return BOT_ECORRUPT;
    *ret_state = s;
    return 0;
}

/* --- BEAT --------------------------------------------------------------------------------------------------------- */

static bool
slot_request_is_valid(const struct slot_request *request)
{
    return request->mode >= LOCK_EXCLUSIVE && request->mode <= LOCK_MANY_WRITERS && request->target < LOCK_SLOTS_MAX
        && request->address % LOCK_PLACE_BYTES == 0;
}

bool
slot_beat_is_valid(const struct slot_beat *b)
{
    if (b->slot >= LOCK_SLOTS_MAX || b->volume_key == 0 || b->request_count > SLOT_REQUESTS_MAX)
        return false;
    /* Generation 0: nobody ever had a heart beat here. */
    if (b->generation == 0)
        return b->incarnation == 0 && b->sequence == 0 && b->request_count == 0 && b->power.losses == 0 && b->power.generation == 0;
    if (!slot_generation_is_valid(b->generation) || b->incarnation == 0 || b->incarnation > SLOT_INCARNATION_MAX)
        return false;
    for (unsigned i = 0; i < b->request_count; i++)
        if (!slot_request_is_valid(&b->requests[i]))
            return false;
    return true;
}

void
slot_beat_encode(const struct slot_beat *b, uint8_t *to)
{
    assert(slot_beat_is_valid(b));
    struct wire w = wire_writer(to, SLOT_BLOCK_BYTES);
    slot_put_head(&w, SLOT_BEAT_MAGIC, b->slot, b->volume_key);
    wire_put16(&w, b->request_count);
    wire_put32(&w, b->generation);
    wire_put32(&w, b->incarnation);
    wire_put32(&w, b->power.losses);
    wire_put64(&w, b->sequence);
    wire_put64(&w, b->journal_end ? b->journal_end | SLOT_BEAT_HAS_END : b->no_end);
    wire_put64(&w, b->silent);
    wire_put32(&w, b->power.generation);
    wire_put_zero(&w, SLOT_BEAT_REQUESTS - wire_offset(&w));
    for (unsigned i = 0; i < b->request_count; i++) {
        wire_put64(&w, b->requests[i].address);
        wire_put32(&w, b->requests[i].id);
        wire_put16(&w, b->requests[i].target);
        wire_put8(&w, (uint8_t)b->requests[i].mode);
        wire_put8(&w, 0);
    }
    wire_put_zero(&w, SLOT_CRC_AT - wire_offset(&w));
    wire_put32(&w, crc32c(to, SLOT_CRC_AT));
    assert(wire_error(&w) == 0 && wire_left(&w) == 0);
}

static void
slot_get_requests(struct wire *w, struct slot_beat *b, bool *ret_zeros)
{
    wire_seek(w, SLOT_BEAT_REQUESTS);
    for (unsigned i = 0; i < b->request_count; i++) {
        b->requests[i].address = wire_get64(w);
        b->requests[i].id = wire_get32(w);
        b->requests[i].target = wire_get16(w);
        b->requests[i].mode = (enum lock_mode)wire_get8(w);
        if (wire_get8(w) != 0)
            *ret_zeros = false;
    }
}

int
slot_beat_decode(const uint8_t *from, uint16_t slot, uint16_t volume_key, struct slot_beat *ret_beat)
{
    struct wire w = wire_reader(from, SLOT_BLOCK_BYTES);
    int r = slot_get_head(&w, from, SLOT_BEAT_MAGIC, slot, volume_key);
    if (r < 0)
        return r;
    struct slot_beat b = { .slot = slot, .volume_key = volume_key };
    b.request_count = wire_get16(&w);
    b.generation = wire_get32(&w);
    b.incarnation = wire_get32(&w);
    b.power.losses = wire_get32(&w);
    b.sequence = wire_get64(&w);
    uint64_t end = wire_get64(&w);
    b.journal_end = end & SLOT_BEAT_HAS_END ? end & ~SLOT_BEAT_HAS_END : 0;
    b.no_end = b.journal_end ? 0 : end;
    b.silent = wire_get64(&w);
    b.power.generation = wire_get32(&w);
    if (b.request_count > SLOT_REQUESTS_MAX)
        return BOT_ECORRUPT;
    bool zeros = slot_is_zero(from, 52, SLOT_BEAT_REQUESTS)
        && slot_is_zero(from, SLOT_BEAT_REQUESTS + b.request_count * 16u, SLOT_CRC_AT);
    slot_get_requests(&w, &b, &zeros);
    assert(wire_error(&w) == 0);
    if (!zeros || !slot_beat_is_valid(&b))
        return BOT_ECORRUPT;
    *ret_beat = b;
    return 0;
}

/* Before the name of the dead host.  No host is called so. */
static const char heir_of[] = "heir of ";

/* --- the changes of a STATE --------------------------------------------------------------------------------------- */

struct slot_state
slot_state_joined(const struct slot_state *old, const uint8_t host_uuid[16], const char *host_name, uint64_t token)
{
    assert(old->state == LOCK_SLOT_FREE && old->generation != SLOT_GENERATION_MAX);
    struct slot_state s = *old;
    s.state = LOCK_SLOT_ACTIVE;
    s.incarnation = 1;
    s.key = slot_key(s.volume_key, s.slot, s.generation, s.incarnation);
    memcpy(s.host_uuid, host_uuid, 16);
    memset(s.host_name, 0, sizeof s.host_name);
    for (size_t i = 0; i < LOCK_HOST_NAME_MAX && host_name[i]; i++)
        s.host_name[i] = host_name[i] >= 0x20 && host_name[i] <= 0x7e ? host_name[i] : '?';
    s.token = token;
    assert(slot_state_may_follow(old, &s));
    return s;
}

struct slot_state
slot_state_restarted(const struct slot_state *old, uint64_t token)
{
    assert(old->state == LOCK_SLOT_ACTIVE && old->incarnation < SLOT_INCARNATION_MAX);
    struct slot_state s = *old;
    s.incarnation++;
    s.since = 0;
    s.key = slot_key(s.volume_key, s.slot, s.generation, s.incarnation);
    s.token = token;
    assert(slot_state_may_follow(old, &s));
    return s;
}

uint32_t
slot_state_since(const struct slot_state *s)
{
    return s->since ? s->since : s->incarnation;
}

struct slot_state
slot_state_continued(const struct slot_state *old, uint64_t token)
{
    struct slot_state s = slot_state_restarted(old, token);
    s.since = slot_state_since(old);
    return s;
}

struct slot_state
slot_state_inherited(const struct slot_state *old, const uint8_t host_uuid[16], uint64_t token)
{
    struct slot_state s = slot_state_restarted(old, token);
    memcpy(s.host_uuid, host_uuid, 16);
    if (!slot_state_is_inherited(old)) {
        memset(s.host_name, 0, sizeof s.host_name);
        snprintf(s.host_name, sizeof s.host_name, "%s%.*s", heir_of, (int)(LOCK_HOST_NAME_MAX + 1 - sizeof heir_of), old->host_name);
    }
    assert(slot_state_may_follow(old, &s));
    return s;
}

bool
slot_state_is_inherited(const struct slot_state *s)
{
    return strncmp(s->host_name, heir_of, sizeof heir_of - 1) == 0;
}

struct slot_state
slot_state_recovering(const struct slot_state *old, struct lock_host recoverer, uint64_t token)
{
    struct slot_state s = *old;
    s.state = LOCK_SLOT_RECOVERING;
    s.recoverer = recoverer;
    s.token = token;
    assert(slot_state_may_follow(old, &s));
    return s;
}

struct slot_state
slot_state_freed(const struct slot_state *old, uint64_t token)
{
    struct slot_state s = *old;
    s.state = LOCK_SLOT_FREE;
    s.generation = MUTATE(SAME_GENERATION) ? old->generation : slot_generation_next(old->generation);
    s.incarnation = s.since = 0;
    s.recoverer = (struct lock_host){ .slot = LOCK_SLOT_NONE };
    s.key = 0;
    s.keeps_sessions = false;
    s.portals = (struct lun_portals){ 0 };
    s.reach = LUN_REACH_UNKNOWN;
    s.keeps_key = false;
    s.token = token;
    assert(slot_state_may_follow(old, &s));
    return s;
}

/* Which states may follow which, in the same generation; FREE follows in the next one only. */
static const unsigned state_moves[] = {
    [LOCK_SLOT_FREE] = 1u << LOCK_SLOT_ACTIVE,
    [LOCK_SLOT_ACTIVE] = 1u << LOCK_SLOT_ACTIVE | 1u << LOCK_SLOT_RECOVERING | 1u << LOCK_SLOT_FREE,
    [LOCK_SLOT_RECOVERING] = 1u << LOCK_SLOT_RECOVERING | 1u << LOCK_SLOT_FREE,
};

bool
slot_state_may_follow(const struct slot_state *old, const struct slot_state *state)
{
    if (!slot_state_is_valid(old) || !slot_state_is_valid(state) || old->slot != state->slot
        || old->volume_key != state->volume_key || !(state_moves[old->state] & 1u << state->state))
        return false;
    if (state->state == LOCK_SLOT_FREE)
        return state->generation == slot_generation_next(old->generation) || MUTATE(SAME_GENERATION);
    if (state->generation != old->generation)
        return false;
    if (old->state == LOCK_SLOT_FREE)
        return state->incarnation == 1;
    if (state->state == LOCK_SLOT_RECOVERING)
        return state->incarnation == old->incarnation;
    return state->incarnation == old->incarnation || state->incarnation == old->incarnation + 1;
}

const char *
lock_slot_state_name(enum lock_slot_state state)
{
    switch (state) {
    case LOCK_SLOT_FREE: return "free";
    case LOCK_SLOT_ACTIVE: return "active";
    case LOCK_SLOT_RECOVERING: return "recovering";
    }
    return "invalid";
}
