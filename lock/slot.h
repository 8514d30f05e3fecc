/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A slot: a host's place on the volume.  Two blocks, in two arrays of 4 KiB places:
 *
 *      STATE   who has the slot; changed by compare-and-write only, by its host and by whoever recovers it
 *      BEAT    the host's sign of life and its requests to others; written plainly, by its host only
 *
 *                join (generation g)          fence, then elected by compare-and-write
 *        FREE g -----------------> ACTIVE g -----------------> RECOVERING g, recoverer
 *          ^                        |    '--.                       |          '--. recoverer dead: the next one
 *          |    leave               |       '- restart of the       |
 *          '----- FREE g+1 <--------'          daemon:              |  replayed
 *                    ^                         incarnation + 1      |
 *                    '----------------------------------------------'
 *
 * A generation is one life of a host on the volume and is never used again in its slot; whatever names (slot, generation) is
 * the host's as long as STATE is active in that generation.  In a free slot it is the generation of the next life.
 *
 * The reservation key of a life of a daemon:
 *
 *      63            48 47       40 39                    16 15             0
 *      | volume, not 0 |   slot    | generation, low 24 bits |  incarnation  |
 *
 * It is never 0, as the volume's bits are not.  Wrap-around: generations have 32 bits and skip those whose low 24 bits are 0;
 * at the end (after 4 thousand million lives) the slot can not be used any more.  24 bits in the key are enough, as no
 * key of an older life of the slot is left when a new one begins: whoever frees a slot has removed them, and whoever takes it
 * removes what it finds.  Incarnations end at 65535; restarts after that go on with the last one, told from it by the BEAT only.
 *
 * Until a host has a slot it has a key of its own, with 255 in place of the slot and a hash of the host's uuid behind it.
 */
#ifndef BOTELLA_LOCK_SLOT_H
#define BOTELLA_LOCK_SLOT_H

#include "lock/lockspace.h"

#define SLOT_STATE_MAGIC      0x74537442u       /* "BtSt" */
#define SLOT_BEAT_MAGIC       0x74427442u       /* "BtBt" */
#define SLOT_VERSION          1
#define SLOT_BLOCK_BYTES      512
#define SLOT_REQUESTS_MAX     24
#define SLOT_INCARNATION_MAX  0xffffu
#define SLOT_GENERATION_MAX   0xffffffffu

struct slot_state {
    uint16_t slot;
    uint16_t volume_key;
    enum lock_slot_state state;
    bool keeps_sessions;            /* its sessions at the array can not be ended by lun_expel(); false while free */
    enum lun_reach reach;           /* how its host reaches the LUN; UNKNOWN while free */
    struct lun_portals portals;     /* what lun_expel() must know to end its sessions; none while free */
    bool keeps_key;                 /* its registration must stay when it leaves (fence.c); false while free */
    uint32_t generation;
    uint32_t incarnation;           /* 0 while free */
    uint32_t since;                 /* from this incarnation on each daemon knows what the one before it did; 0: none did.  0 while free */
    struct lock_host recoverer;     /* in RECOVERING */
    uint64_t key;                   /* reservation key; 0 while free */
    uint8_t host_uuid[16];
    char host_name[LOCK_HOST_NAME_MAX + 1];
    uint64_t journal_offset, journal_bytes;     /* kept while the slot is free: the next life uses the same */
    uint64_t token;                 /* unique to each attempt to change it */
};

/* "I want this lock": read by 'target' at its next scan. */
struct slot_request {
    uint64_t address;
    enum lock_mode mode;
    uint16_t target;                /* slot */
    uint32_t id;                    /* changes when the request is made (or made again) */
};

/* What a host knows of the array's power; zeros: nothing (see power.c). */
struct slot_power {
    uint32_t losses;                /* how often it was lost */
    uint32_t generation;            /* PRGENERATION since, as last read */
};

struct slot_beat {
    uint16_t slot;
    uint16_t volume_key;
    uint32_t generation, incarnation;
    uint64_t sequence;              /* + 1 at each renewal */
    uint64_t journal_end;           /* the host's journal is durable up to this position; 0: unknown */
    uint64_t no_end;                /* what the field has instead, such as a stored uptime */
    uint64_t silent;                /* bit n: the network says that slot n is silent */
    struct slot_power power;
    uint16_t request_count;
    struct slot_request requests[SLOT_REQUESTS_MAX];
};

/* Makes the STATE of a slot that was never used: free, generation 1. */
void slot_state_init(struct slot_state *ret_state, uint16_t slot, uint16_t volume_key);

/* Whether all fields are in range and fit each other. */
bool slot_state_is_valid(const struct slot_state *state);
bool slot_beat_is_valid(const struct slot_beat *beat);

/* Write the SLOT_BLOCK_BYTES at 'to'; the fields must be valid (asserted). */
void slot_state_encode(const struct slot_state *state, uint8_t *to);
void slot_beat_encode(const struct slot_beat *beat, uint8_t *to);

/* Read the SLOT_BLOCK_BYTES at 'from', which are those of 'slot' on volume 'volume_key'.
 * Errors: BOT_EMAGIC, BOT_ECHECKSUM, BOT_EVERSION, BOT_EADDRESS (of another slot or volume), BOT_ECORRUPT. */
int slot_state_decode(const uint8_t *from, uint16_t slot, uint16_t volume_key,
                      struct slot_state *ret_state) BOT_CHECK_RESULT;
int slot_beat_decode(const uint8_t *from, uint16_t slot, uint16_t volume_key, struct slot_beat *ret_beat) BOT_CHECK_RESULT;

/* Whether 'error', of reading a STATE or BEAT, means that none stands there, rather than that it cannot be read now. */
bool slot_is_damaged(int error);

/* Returns the generation after 'generation'.  A slot that has come to SLOT_GENERATION_MAX can not be joined any more. */
uint32_t slot_generation_next(uint32_t generation);

/* The key of a life; 'volume_key' and 'incarnation' must not be 0. */
uint64_t slot_key(uint16_t volume_key, uint16_t slot, uint32_t generation, uint32_t incarnation);
/* The key with which a host joins.  Two that want the same slot must not have the same key: who gets another one could not be told from the
 * first over a path that was lost meanwhile.  'keeps': it stands in the place of one that has to stay, and has to stay itself (fence.c). */
uint64_t slot_join_key(uint16_t volume_key, const uint8_t host_uuid[16], bool keeps);
/* A join key that is also its flag for one change of a STATE (intent_flag.c). */
uint64_t slot_flag_key(uint16_t volume_key, const uint8_t host_uuid[16], uint16_t serial, bool keeps);
bool slot_key_is_flag(uint64_t key, uint16_t volume_key);
/* Whether 'key' is one with which that host joins. */
bool slot_key_is_of_join(uint64_t key, uint16_t volume_key, const uint8_t host_uuid[16]);
/* Whether it is one of any host with 'keeps'. */
bool slot_key_keeps(uint64_t key, uint16_t volume_key);
/* Whether it is one of any host. */
bool slot_key_is_of_joining(uint64_t key, uint16_t volume_key);
/* The key with which a host that has left still holds the reservation, until another takes it over (fence.c). */
uint64_t slot_leave_key(uint16_t volume_key, const uint8_t host_uuid[16]);
bool slot_key_is_of_leaving(uint64_t key, uint16_t volume_key);
/* Whether 'key' is one of (slot, generation), of whichever incarnation. */
bool slot_key_is_of(uint64_t key, uint16_t volume_key, uint16_t slot, uint32_t generation);
/* Whether 'key' is one of 'slot', of whichever generation. */
bool slot_key_is_of_slot(uint64_t key, uint16_t volume_key, uint16_t slot);

/* The incarnation in 'key'. */
uint32_t slot_key_incarnation(uint64_t key);

/* The changes of a STATE, as new images.  'token' unique to the attempt. */
struct slot_state slot_state_joined(const struct slot_state *old, const uint8_t host_uuid[16], const char *host_name,
                                    uint64_t token);
struct slot_state slot_state_restarted(const struct slot_state *old, uint64_t token);
/* The same by a daemon that has what the last one had in memory; and the first one of those that did ('since', told for any STATE). */
struct slot_state slot_state_continued(const struct slot_state *old, uint64_t token);
uint32_t slot_state_since(const struct slot_state *state);
/* The same by another host, once the old one is fenced (heir.c).  It is named as its heir, and frees the slot when the journal is
 * replayed: nothing else of that life is for it to go on with. */
struct slot_state slot_state_inherited(const struct slot_state *old, const uint8_t host_uuid[16], uint64_t token);
bool slot_state_is_inherited(const struct slot_state *state);
struct slot_state slot_state_recovering(const struct slot_state *old, struct lock_host recoverer, uint64_t token);
/* Free, in the next generation. */
struct slot_state slot_state_freed(const struct slot_state *old, uint64_t token);

/* Whether 'state' may follow 'old': the table of allowed moves. */
bool slot_state_may_follow(const struct slot_state *old, const struct slot_state *state);

const char *lock_slot_state_name(enum lock_slot_state state);

#endif
