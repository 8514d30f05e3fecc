/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The journal on disk, byte by byte.
 *
 * A slot's journal is an extent of 4 KiB blocks whose place stands in the slot's STATE.  Block 0 is the anchor, the rest is a
 * ring.  A 'position' counts the bytes ever written into the ring in one generation; it is at ring + position % ring size.
 *
 *      | anchor |      free      | commit | commit | commit |      free ...        |
 *                                ^ tail                     ^ head
 *
 * A commit is a whole number of blocks (it may go round the end of the ring): a stream of records, cut into pieces, each block
 * with a prefix, so that no record's content ever stands at the beginning of a block and could be taken for a commit.
 *
 *      block 0     0  struct vmfs_disk_header     type JOURNAL, sequence = last LSN, owner = slot, crc over the WHOLE commit
 *                 64  struct vmfs_disk_commit's other fields
 *                192  stream, up to the end of the block
 *      block n     0  le32 magic "VMjc"   4  le32 n   8  stream
 *
 * Commits follow each other without a gap; one is begun when the one before is durable.  So at most the last one is torn, and
 * the end of the journal is the last commit whose checksum is right.  Replay goes from the tail named in that last commit.
 *
 * A record changes one block in one transaction:
 *
 *       0  le64 lsn            of the transaction; transactions of a commit are in order
 *       8  le64 block          number of the changed block
 *      16  le64 version        the block's header.sequence afterwards
 *      24  le64 lock           byte offset of the lock place of the root that protects it, or of a slot's STATE
 *      32  le64 lock_sequence  of that lock, or the slot's generation
 *      40  le64 lines          bit n: bytes [64 n, 64 n + 64) of the block follow; all ones: a full image
 *      48  le32 flags          1 = begins a new life of the block: what is at home before counts for nothing;
 *                              bits 8 to 19: where a shift goes to, bits 20 to 31: where it comes from
 *      52  le16 type           of the block
 *      54  le16 shift_bytes    so many bytes move within the block before the lines are applied; 0 without FAST_COW
 *      56  the lines, in order
 *
 * A record of lines goes on top of the record of the same block before it (version - 1).  Lines without a full image before
 * them (after the tail) are of a block that has been written home since: they are left out.
 *
 * The anchor names one commit not far from the end, so that reading begins there instead of searching the ring.  It is written
 * now and then, and checked against what stands there: an old or torn anchor costs a search, nothing else.
 *
 * The twin is a second extent of the same size in a distant group.  Its ring gets the same bytes; only its anchor differs.
 *
 * A ring is filled before it is used.  Each of its blocks then begins with a magic of the journal for ever, so that damage behind
 * the last commit differs from space that was not written yet.
 */
#ifndef BOTELLA_VMFS_META_JOURNAL_FORMAT_H
#define BOTELLA_VMFS_META_JOURNAL_FORMAT_H

#include "vmfs/core.h"
#include "vmfs/pool.h"

#define VMFS_LINE_BYTES      64u                /* unit of change that is recorded; a block has 64 lines */
#define JOURNAL_MAGIC_COMMIT 0x6d6a4d56u        /* "VMjm" */
#define JOURNAL_MAGIC_ANCHOR 0x616a4d56u        /* "VMja" */
#define JOURNAL_MAGIC_PIECE  0x636a4d56u        /* "VMjc" */
#define JOURNAL_MAGIC_TWIN   0x746a4d56u        /* "VMjt": the anchor of a twin */
#define JOURNAL_MAGIC_FILLER 0x666a4d56u        /* "VMjf" */
#define JOURNAL_FIRST_PREFIX 192u
#define JOURNAL_PIECE_PREFIX 8u
#define JOURNAL_RECORD_BYTES 56u
#define JOURNAL_COMMIT_MAX   (5u << 20)     /* no commit takes more bytes of the ring */
#define JOURNAL_LINES_FULL   UINT64_MAX
#define JOURNAL_BYTES_MIN    (64u * 1024)
#define JOURNAL_POSITION_MAX (1ull << 62)

#define JOURNAL_COMMIT_REPLAYED 0x1u    /* written by who replayed the journal: nothing before it counts */
#define JOURNAL_RECORD_FRESH    0x1u

/* Unlike flags, traits may be ignored. */
#define JOURNAL_TRAIT_FILLED  0x1u      /* the ring was filled */
#define JOURNAL_TRAIT_CHANGED 0x2u      /* the commit's field 'changed' is valid */

/* A Bloom filter of the addresses of locks. */
struct journal_locks {
    uint8_t bits[32];
};

struct vmfs_disk_commit {
    struct vmfs_disk_header header;     /* type JOURNAL; sequence = last_lsn; owner = slot */
    __le32 kind;                        /* JOURNAL_MAGIC_COMMIT */
    __le32 flags;                       /* JOURNAL_COMMIT_* */
    __le32 generation, incarnation;     /* of the slot */
    __le64 position;                    /* of this commit */
    __le64 previous;                    /* position of the commit before; own position if there is none */
    __le64 first_lsn, last_lsn;         /* of its transactions; none: first = last + 1 */
    __le64 tail_position;               /* of the commit in which replay begins ... */
    __le64 tail_lsn;                    /* ... with this transaction */
    __le64 ring_bytes;
    __le32 stream_bytes;
    __le32 records;
    __le64 twin;                        /* byte offset of the twin that gets this commit too; 0: none */
    __le32 traits;                      /* JOURNAL_TRAIT_* */
    __le32 reserved;
    struct journal_locks changed;       /* has each lock that a record names, from the tail up to this commit */
};
_Static_assert(sizeof(struct vmfs_disk_commit) == JOURNAL_FIRST_PREFIX, "commit's prefix");

struct vmfs_disk_anchor {
    struct vmfs_disk_header header;     /* type JOURNAL; crc of the block; owner = slot */
    __le32 kind;                        /* JOURNAL_MAGIC_ANCHOR or JOURNAL_MAGIC_TWIN */
    __le32 generation;
    __le64 position;                    /* of a commit ... */
    __le64 last_lsn;                    /* ... that ends with this LSN */
    __le64 ring_bytes;
    __le64 journal_offset;              /* in a twin: of the journal itself */
    __le32 traits;                      /* JOURNAL_TRAIT_FILLED */
    __le32 reserved;
};
static_assert(sizeof(struct vmfs_disk_anchor) == 112);

/* Whose journal it is and where. */
struct journal_place {
    uint8_t volume[16];
    uint16_t slot;
    uint32_t generation;
    uint64_t offset;            /* byte offset of the extent on the LUN */
    uint64_t bytes;
};

struct journal_commit {
    uint32_t flags, incarnation;
    uint64_t position, previous;
    uint64_t first_lsn, last_lsn;
    uint64_t tail_position, tail_lsn;
    uint32_t stream_bytes, records;
    uint64_t twin;
    uint32_t traits;
    struct journal_locks changed;
};

/* The anchor of a journal or of a twin. */
struct journal_anchor {
    struct journal_place place;         /* of the journal itself */
    uint64_t position, last_lsn;
    bool is_twin, is_filled;
};

/* An insertion into a sorted block moves its tail, which need not be recorded line by line. */
struct journal_shift {
    uint16_t to, from, bytes;   /* all 0: none */
};

struct journal_record {
    uint64_t lsn, block, version, lock, lock_sequence, lines;
    uint32_t flags;
    uint16_t type;
    const uint8_t *data;        /* the lines, inside the stream */
    struct journal_shift shift;
};

static inline uint64_t
journal_ring_bytes(const struct journal_place *place)
{
    return place->bytes - VMFS_BLOCK_BYTES;
}

/* Byte offset on the LUN of 'position', in the journal or twin that begins at byte 'extent'. */
static inline uint64_t
journal_offset_in(const struct journal_place *place, uint64_t extent, uint64_t position)
{
    return extent + VMFS_BLOCK_BYTES + position % journal_ring_bytes(place);
}

/* The same in the journal itself. */
static inline uint64_t
journal_offset_of(const struct journal_place *place, uint64_t position)
{
    return journal_offset_in(place, place->offset, position);
}

/* Whether 'place' can be a journal's: aligned, long enough, inside a volume of 'size_bytes'. */
bool journal_place_is_valid(const struct journal_place *place, uint64_t size_bytes);

/* Bytes on disk of a commit with 'stream_bytes' of records. */
uint64_t journal_commit_bytes(uint64_t stream_bytes);
/* The longest stream whose commit takes at most 'commit_bytes' (at least one block). */
uint64_t journal_stream_room(uint64_t commit_bytes);
/* Makes the blocks of a commit from its stream at 'to', which has room for journal_commit_bytes(). */
void journal_commit_encode(const struct journal_place *place, const struct journal_commit *commit, const uint8_t *stream,
                           uint8_t *to);
/*
 * Reads the fields of the commit whose first block is at 'data' and which should stand at 'position' (UINT64_MAX: at any that
 * maps to the byte 'ring_at' of the ring).  The checksum is not looked at: see journal_commit_decode().
 * Errors: BOT_EMAGIC (none), BOT_EADDRESS (another journal's, generation's or place's), BOT_EVERSION, BOT_ECORRUPT.
 */
int journal_commit_decode_fields(const struct journal_place *place, const uint8_t *data, uint64_t ring_at,
                                 struct journal_commit *ret_commit) BOT_CHECK_RESULT;
/* Checks the whole commit of 'commit->stream_bytes' at 'data' and joins its pieces into 'stream'.
 * Errors: BOT_ECHECKSUM, BOT_ECORRUPT (a piece is out of place). */
int journal_commit_decode(const struct journal_commit *commit, const uint8_t *data, uint8_t *stream) BOT_CHECK_RESULT;

/* Makes the anchor of the journal or twin that begins at byte 'extent'. */
void journal_anchor_encode(const struct journal_place *place, uint64_t extent, const struct journal_commit *commit, uint8_t *to);
/* Reads an anchor of any slot and generation of 'volume', which was found at byte 'extent'.  Errors as for a commit. */
int journal_anchor_parse(const uint8_t volume[16], uint64_t extent, const uint8_t *data, struct journal_anchor *ret_anchor)
    BOT_CHECK_RESULT;
/* Whether it is one of this journal or of its twin, in any generation. */
bool journal_anchor_is_of(const struct journal_anchor *anchor, const struct journal_place *place);
/* Reads the anchor of the journal itself, in this generation. */
int journal_anchor_decode(const struct journal_place *place, const uint8_t *data, uint64_t *ret_position,
                          uint64_t *ret_last_lsn) BOT_CHECK_RESULT;

/* Makes 'bytes' of filler, which are whole blocks. */
void journal_filler_encode(uint8_t *to, size_t bytes);
bool journal_is_filler(const uint8_t *data);
/* Whether the block at byte 'ring_at' of the ring begins like one that this slot has put there, in any turn or generation. */
bool journal_block_is_ours(const struct journal_place *place, const uint8_t *data, uint64_t ring_at);

void journal_locks_add(struct journal_locks *locks, uint64_t address);
bool journal_locks_may_have(const struct journal_locks *locks, uint64_t address);

/* Bytes in the stream of a record with 'lines'. */
size_t journal_record_bytes(uint64_t lines);
/* Appends a record of 'block_data''s lines at 'to'; returns its length. */
size_t journal_record_encode(const struct journal_record *record, const uint8_t *block_data, uint8_t *to);
/*
 * Reads the record at '*at' of the stream of 'commit', checks its fields against the commit and the volume's size, and moves
 * '*at' on.  Returns 1, 0 at the end of the stream, or BOT_ECORRUPT.
 */
int journal_record_next(const struct journal_commit *commit, uint64_t size_bytes, const uint8_t *stream, size_t *at,
                        struct journal_record *ret_record) BOT_CHECK_RESULT;
/* Applies the record's shift and lines to the block at 'block_data'. */
void journal_record_apply(const struct journal_record *record, uint8_t *block_data);

#endif
