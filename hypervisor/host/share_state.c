/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/host/share_state.h"

#include "base/crc32c.h"
#include "hypervisor/host/lun_fence.h"

#include <endian.h>
#include <string.h>

#define MAGIC "BTLRESV1"
#define ID_MASK 0xffffffU

/* Little-endian. */
struct stored {
    char magic[8];
    uint32_t id, serial, generation;
    uint32_t type; /* 0: not reserved */
    uint64_t holder;
    struct {
        uint64_t guest, key; /* key 0: not registered */
        uint32_t serial, processes;
    } members[SHARE_GUESTS_MAX];
    uint8_t zeros[92];
    uint32_t checksum; /* CRC32C of all before it */
};
_Static_assert(sizeof(struct stored) == SHARE_STATE_BYTES, "one sector");

static uint64_t
registered_key(const struct share_state *state, uint64_t guest)
{
    for (uint32_t i = 0; i < state->reservation.count; i++)
        if (state->reservation.entries[i].nexus == guest)
            return state->reservation.entries[i].key;
    return 0;
}

void
share_state_encode(const struct share_state *state, uint8_t to[SHARE_STATE_BYTES])
{
    struct stored stored = { .id = htole32(state->id),
                             .serial = htole32(state->serial),
                             .generation = htole32(state->reservation.generation),
                             .type = htole32(state->reservation.type),
                             .holder = htole64(state->reservation.holder) };
    memcpy(stored.magic, MAGIC, sizeof stored.magic);

    for (unsigned i = 0; i < SHARE_GUESTS_MAX; i++) {
        const struct share_member *member = &state->members[i];
        stored.members[i].guest = htole64(member->guest);
        stored.members[i].key = htole64(registered_key(state, member->guest));
        stored.members[i].serial = htole32(member->serial);
        stored.members[i].processes = htole32(member->processes);
    }

    stored.checksum = htole32(crc32c(&stored, offsetof(struct stored, checksum)));
    memcpy(to, &stored, sizeof stored);
}

int
share_state_decode(const uint8_t from[SHARE_STATE_BYTES], struct share_state *ret_state)
{
    struct stored stored;
    memcpy(&stored, from, sizeof stored);
    if (memcmp(stored.magic, MAGIC, sizeof stored.magic) != 0)
        return BOT_EMAGIC;
    if (le32toh(stored.checksum) != crc32c(&stored, offsetof(struct stored, checksum)))
        return BOT_ECHECKSUM;

    *ret_state = (struct share_state){
        .id = le32toh(stored.id),
        .serial = le32toh(stored.serial),
        .reservation = { .generation = le32toh(stored.generation),
                         .held = stored.type != 0,
                         .type = le32toh(stored.type),
                         .holder = le64toh(stored.holder) },
    };

    struct reservation *reservation = &ret_state->reservation;
    for (unsigned i = 0; i < SHARE_GUESTS_MAX; i++) {
        uint64_t guest = le64toh(stored.members[i].guest);
        uint64_t key = le64toh(stored.members[i].key);
        ret_state->members[i] = (struct share_member){
            .guest = guest,
            .serial = le32toh(stored.members[i].serial),
            .processes = le32toh(stored.members[i].processes),
        };
        if (guest && key)
            reservation->entries[reservation->count++] = (struct reservation_entry){ .nexus = guest,
                                                                                     .key = key };
    }
    return 0;
}

struct share_member *
share_state_member(struct share_state *state, uint64_t guest)
{
    for (unsigned i = 0; i < SHARE_GUESTS_MAX; i++)
        if (state->members[i].guest == guest)
            return &state->members[i];
    return NULL;
}

struct share_member *
share_state_join(struct share_state *state, uint64_t guest, bool incoming)
{
    struct share_member *member = share_state_member(state, guest);
    if (member && incoming && member->processes) {
        member->processes++;
        return member;
    }

    /* A newcomer takes the entry of a guest that neither runs nor is registered. */
    for (unsigned i = 0; !member && i < SHARE_GUESTS_MAX; i++)
        if (!state->members[i].processes && !registered_key(state, state->members[i].guest))
            member = &state->members[i];
    if (!member)
        return NULL;

    state->serial++;
    *member = (struct share_member){ .guest = guest, .serial = state->serial, .processes = 1 };
    return member;
}

bool
share_state_may_write(const struct share_state *state, uint64_t guest)
{
    return reservation_check(&state->reservation, guest, LUN_WRITE) == 0;
}

uint64_t
share_state_key(const struct share_state *state, uint32_t serial)
{
    return LUN_FENCE_SHARE_TAG | (uint64_t)(state->id & ID_MASK) << 32 | serial;
}

bool
share_state_owns(const struct share_state *state, uint64_t key)
{
    return key == share_state_key(state, (uint32_t)key);
}

bool
share_state_admits(const struct share_state *state, uint64_t key)
{
    for (unsigned i = 0; i < SHARE_GUESTS_MAX; i++) {
        const struct share_member *member = &state->members[i];
        if (member->processes && share_state_key(state, member->serial) == key)
            return share_state_may_write(state, member->guest);
    }
    return false;
}
