/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The parts of test-ranges.c. */
#ifndef BOTELLA_TESTS_VMFS_RANGES_H
#define BOTELLA_TESTS_VMFS_RANGES_H

#include "tests/vmfs/mount_fixture.h"
#include "vmfs/fsck/repair.h"
#include "vmfs/meta/journal_format.h"

#define RANGES_LUN_BYTES (3ULL << 30) /* a mirror is half of it away */
#define RANGES_SMALL_BYTES (512ULL << 20)
#define RANGES_SECTOR 512U
#define RANGES_FILES 128U
#define RANGES_LOSSES 4096U

/* --- ranges_lun.c: one LUN at a time, on which damage of any size costs nothing --- */

enum fill { FILL_ZEROES, FILL_NOISE, FILL_UNREADABLE, FILLS };

struct damage {
    uint64_t offset, length;
    enum fill fill;
};

struct ram_lun *ranges_lun(uint64_t bytes);
/* Each sector of the range is damaged until it is written.  The image keeps the old content. */
void ranges_damage(const struct damage *damage);
bool ranges_hit(uint64_t offset, uint64_t length);
/* ranges_undo() takes back all writes since ranges_mark(). */
void ranges_mark(void);
void ranges_undo(struct ram_lun *ram);
/* The power fails after so many further writes, of which the last is torn; 0: it is back. */
void ranges_cut_power(unsigned writes);

/* --- ranges_volume.c --- */

/* Each unit of data is filled with copies of one. */
struct stamp {
    uint32_t family; /* a file and its clones */
    uint32_t serial; /* of the write */
    uint64_t offset; /* in the file */
};

#define FAMILY_DELETED 1000U
#define FAMILY_BUSY 1001U /* on a mounted volume, its last changes are only in the journal */

struct volume_kind {
    bool mounted; /* by a host that has died */
    bool deep, small;
    bool upgraded; /* it was filled before it got its mirror */
    bool aged;     /* the journal has gone round, and the twin of an earlier life is left */
};

/* The journal of slot 0, as the last host has left it. */
struct last_journal {
    struct journal_place place;
    uint64_t twin;
    uint64_t tail, end; /* positions */
};

struct ram_lun *ranges_volume(uint64_t seed, const struct volume_kind *kind,
                              struct last_journal *ret_journal);
void ranges_write(struct vmfs_inode *inode, uint32_t family, uint64_t offset, unsigned units);

/* --- ranges_census.c: reads the image of a consistent volume, without the code of fsck --- */

struct census_file {
    char path[200];
    uint64_t inode, size;
};

/* 4 KiB of a file or of a snapshot. */
struct unit {
    struct stamp stamp;
    const struct census_file *file;
    uint32_t epoch;  /* 0: of the file itself */
    uint64_t offset; /* in the file */
    uint64_t block;  /* on the LUN */
    uint64_t leaf;   /* that maps it, or the inode */
};

#define TARGET_KINDS 25U
#define TARGETS 512U

struct census {
    const uint8_t *image;
    struct vmfs_super super;
    struct census_file files[RANGES_FILES];
    unsigned file_count;
    struct unit *units; /* by serial and offset */
    size_t unit_count;
    uint64_t targets[TARGET_KINDS][TARGETS]; /* blocks, by kind of metadata */
    unsigned target_count[TARGET_KINDS];
    uint64_t journal; /* of slot 0 */
};

struct census *census_take(const struct ram_lun *ram);
void census_free(struct census *census);
/* The index of the first unit with 'stamp', or of a later one. */
size_t census_find(const struct census *census, const struct stamp *stamp);

/* --- ranges_live.c --- */

/* As ranges_damage(), while a host uses the volume.  It has unmounted it afterwards, or tried. */
void ranges_damage_live(struct ram_lun *ram, const struct census *census,
                        const struct damage *damage);

/* Lets a host recover the dead one, and adds the files that it doubts to 'outcome'.  The damage may
 * prevent that, unless it 'must' work. */
struct outcome;
void ranges_recover(struct ram_lun *ram, bool must, struct outcome *outcome);

/* --- ranges_judge.c --- */

/* How a seed fails; bits of its exit status. */
enum {
    FAILS_FULL = 1,     /* a byte outside the damage is not under its name */
    FAILS_MAPPED = 2,   /* nor where it must be, given that its leaf survives */
    FAILS_KEPT = 4,     /* it was freed or overwritten */
    FAILS_REPORT = 8,   /* a file differs, and that was not reported */
    FAILS_FOREIGN = 16, /* a file has data of another, or of a deleted one */
    FAILS_REPAIR = 32,  /* the repair failed, or left a volume that does not work */
};

struct outcome {
    bool mounted;
    struct last_journal journal;
    bool was_recovered;                       /* by another host, before the repair */
    struct repair_loss losses[RANGES_LOSSES]; /* their strings are not valid */
    unsigned loss_count;
};

unsigned ranges_judge(struct ram_lun *ram, const struct census *before,
                      const struct outcome *outcome);

#endif
