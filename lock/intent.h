/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Intents: compare-and-write for LUNs that have only reads, writes and persistent reservations.
 * This is their block (format.md, 5.7) and the decision of one round; there is no I/O here.
 * docs/internals/locking.md, "Intents", has the protocol.
 */
#ifndef BOTELLA_LOCK_INTENT_H
#define BOTELLA_LOCK_INTENT_H

#include "lock/slot.h"

#define INTENT_MAGIC 0x6e497442U /* "BtIn" */
#define INTENT_ADDRESSES 60
#define INTENT_EVERYTHING UINT64_MAX /* as an address */

/* The blocks that a slot's host is about to change. */
struct intent {
    struct lock_host host;
    uint64_t token; /* of the new STATE; 0 for lock records */
    unsigned count;
    uint64_t addresses[INTENT_ADDRESSES];
};

void intent_encode(const struct intent *intent, uint16_t volume_key, uint8_t to[SLOT_BLOCK_BYTES]);
/* Zeros, and an intent of another slot or volume, are an empty one.  Returns false for a damaged
 * block, which may have named anything: it is decoded as INTENT_EVERYTHING of generation 0. */
bool intent_decode(const uint8_t from[SLOT_BLOCK_BYTES], uint16_t slot, uint16_t volume_key,
                   struct intent *ret_intent);
bool intent_names(const struct intent *intent, uint64_t address);
/* Whether its host can write no more.  'state' was read after it; NULL: that block is damaged. */
bool intent_is_void(const struct intent *intent, const struct slot_state *state);

/* Another host whose flag is up. */
struct intent_rival {
    uint64_t flag;   /* differs for each change */
    uint64_t key;    /* one that it has registered; 0: none */
    uint16_t slot;   /* LOCK_SLOT_NONE: its key is its flag */
    bool is_overdue; /* it may be fenced */
};

enum intent_move {
    INTENT_ENTER, /* compare and write */
    INTENT_YIELD, /* lower our flag, and wait */
    INTENT_WAIT,  /* with our flag up */
    INTENT_EVICT, /* preempt '*ret_key' */
    INTENT_DRAIN, /* all rivals are fenced, but the array may have admitted a write before that */
};

/* Members go first, by slot; then the others, by key. */
enum intent_move intent_decide(const struct intent_rival *self, const struct intent_rival *rivals,
                               unsigned count, uint64_t *ret_key);

#endif
