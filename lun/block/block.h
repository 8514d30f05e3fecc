/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the parts of the block backend share.
 *
 *      block.c          the lun and its queues
 *      block_data.c     reads, writes and flushes through io_uring, O_DIRECT
 *      block_find.c     which disk, or which paths of a multipath device, stand behind a name; what is refused
 *      block_look.c     size, identity and abilities, by SCSI commands over each path
 *      block_path.c     the paths of a queue, and who may use one now
 *      block_scsi.c     I/O that has to be a SCSI command of its own: which path, guards, retries
 *      block_sg.c       one SCSI command, through SG_IO
 *      block_watch.c    paths that fail, come back, appear
 *      lost_step.c      when a write may complete that was in flight while a path failed; path_state.c finds such failures
 *      multipath.c      the table and the settings of a multipath device
 *      nvme_*.c         what differs for an NVMe namespace, which counts as a disk with one path
 *      workers.c        threads for what blocks
 *
 *                 reads, writes, flushes                       compare-and-write, reservations, unmap, reset
 *      engine thread --io_uring--> /dev/mapper/mpathX      workers --SG_IO--> /dev/sdb, /dev/sdc (the paths)
 *                                     '-- kernel: sdb or sdc --'
 *
 * The paths are the kernel's: it has one session (I_T nexus) for each, which all processes and both roles of this host
 * share, and it moves reads and writes to another path by itself.  So a key is registered over every path, once.
 */
#ifndef BOTELLA_LUN_BLOCK_BLOCK_H
#define BOTELLA_LUN_BLOCK_BLOCK_H

#include "lun/cdb.h"
#include "lun/block/multipath.h"
#include "lun/block/nvme_step.h"
#include "lun/block/path_state.h"
#include "lun/block/workers.h"

#include <pthread.h>
#include <sys/types.h>

#define BLOCK_PATHS_MAX     MULTIPATH_PATHS_MAX
#define BLOCK_PATH_COMMANDS 4       /* at once over one path, those that the kernel sends by itself aside */
/* Threads: as many as can be stuck on all paths; and to look at the paths, with one for the search and one for a question. */
#define BLOCK_WORKERS(paths)  ((paths) * BLOCK_PATH_COMMANDS)
#define BLOCK_WATCHERS(paths) ((paths) + 2)

/* What stands behind a name. */
struct block_paths {
    unsigned count;
    dev_t devices[BLOCK_PATHS_MAX];
    char nodes[BLOCK_PATHS_MAX][64];    /* /dev/sdb */
    bool multipath, nvme;
};

#define BLOCK_LATE_MAX 32

struct block_nvme {
    uint32_t nsid;
    uint8_t capabilities;           /* RESCAP */
    struct nvme_times times;
    _Atomic bool has_short_ids;     /* host IDs of 64 bits */
};

struct block_lun {
    struct lun lun;
    char *node;                     /* what data goes to */
    bool any;                       /* also a single path of a multipath device: for the probe */
    struct block_paths found;       /* as of opening */
    uint32_t unmap_max_blocks;
    struct block_nvme nvme;
    _Atomic uint32_t lost_ms;       /* for so long a command may run after the kernel has given it up */
    struct {
        _Atomic uint64_t device, until_ns;
    } late_keys[BLOCK_LATE_MAX];    /* registrations that may still take effect (lun_late_keys()) */
};

struct block_path {
    dev_t device;
    char node[64];                  /* "": this place is free */
    int fd;                         /* for SG_IO; -1: never could be opened */
    bool up;                        /* answered last time */
    bool allowed;                   /* for what changes something */
    bool standby;                   /* the array carries nothing over it now */
    uint64_t key;                   /* registered over it by this queue; 0: none */
    bool key_is_sure;               /* and nothing has been heard since that may have removed it */
    unsigned commands;              /* have taken it */
    unsigned late;                  /* of these have no answer yet, and should */
    bool tested;                    /* by block_watch.c, at this moment */
};

struct block_queue;

/* Finding out whether a path answers. */
struct block_test {
    struct worker_job job;          /* first */
    struct block_queue *queue;
    unsigned path, events;
};

struct engine;
struct block_data;
struct block_scsi;

struct block_queue {
    struct lun_queue queue;
    struct lun_queue_options options;
    uint32_t timeout_ms;
    struct engine *engine;
    struct workers *workers;
    struct workers *watcher;        /* more of them, for looking at the paths */
    int fd;                         /* for data */
    bool copies;                    /* data is copied, so that an I/O can be given up in time (role "beat") */
    _Atomic unsigned abandoned;     /* writes that were given up, and have not ended */
    struct lost lost;
    struct path_state *path_state;  /* NULL: no write is resent, or that does no harm */

    pthread_mutex_t mutex;          /* guards the paths */
    pthread_cond_t changed;         /* one was given back, is up, or may carry writes */
    struct block_path paths[BLOCK_PATHS_MAX];
    unsigned path_count;            /* places that were ever used */
    unsigned preferred;
    uint64_t key;                   /* registered last by this queue, over whichever path; 0: none */

    /* the engine's thread only */
    struct block_scsi *first;       /* commands under way */
    struct block_data *data;        /* data under way */
    unsigned held;                  /* of that: writes that wait until a lost copy cannot land */
    unsigned busy;                  /* both, abandoned ones, and looking at the paths */
    struct worker_job question;     /* whether our key is still there, after a conflict */
    bool asking;
    int key_found;                  /* its result: block_scsi_find_key() */
    struct worker_job search;       /* which paths there are now */
    uint32_t removed;               /* its result: places that are free since */
    struct block_test tests[BLOCK_PATHS_MAX];
    uint64_t watch_ns;              /* when to look at the paths again */
    bool searching, told_gone;
    bool writes_lost;               /* LUN_EVENT_WRITES_LOST, and nobody listens */
    bool told_up[BLOCK_PATHS_MAX];  /* PATH_LOST and PATH_BACK, as last told */
    uint64_t down_since_ns;         /* no path up since; 0: some is */
};

static inline uint32_t
block_lost_ms(const struct block_queue *q)
{
    return ((const struct block_lun *)q->queue.lun)->lost_ms;
}

static inline bool
block_needs_flush(const struct block_queue *q, const struct lun_io *io)
{
    return io->op == LUN_WRITE && io->fua && q->queue.lun->info.volatile_cache && !q->queue.lun->info.fua_works;
}

/* Finds the disk or the paths behind 'node'.  Refuses (with a sentence in 'why') what must not be used: partitions, paths of a
 * multipath device, other mapped devices.  'any': also a single path of a
 * multipath device.  Errors: -EINVAL, -EOPNOTSUPP (neither SCSI nor NVMe), BOT_EREFUSED, of the system calls. */
int block_find(const char *node, bool any, struct block_paths *ret_paths, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Whether the kernel gives the disk a durable write as one command. */
bool block_find_has_fua(dev_t device);
/* What the kernel thinks of a path: only a device that is "running" is sent anything, the others would make us wait. */
bool block_find_is_running(dev_t device);

/* Asks the unit for everything in struct lun_info.  Errors as lun_open(). */
int block_look(struct block_lun *lun, struct lun_info *ret_info, char *why, size_t why_size) BOT_CHECK_RESULT;

/* Runs one SCSI command over 'fd' and waits for it, for 7 s at least if there is no answer (block_path.c); 'data' holds
 * cdb->transfer_bytes.  From any thread. */
struct scsi_outcome block_sg_run(int fd, enum lun_op op, const struct cdb *cdb, void *data, uint32_t timeout_ms);
/* LOGICAL UNIT RESET, as the kernel does it. */
int block_sg_reset(int fd) BOT_CHECK_RESULT;

/* Begins 'io', which is a READ, WRITE or FLUSH, through io_uring; on the engine's thread. */
void block_data_begin(struct block_queue *q, struct lun_io *io);
/* Begins to watch for resent writes, once the paths are known. */
int block_data_open(struct block_queue *q) BOT_CHECK_RESULT;
/* Gives up what takes too long and can be; returns when to call again at the latest. */
uint64_t block_data_tick(struct block_queue *q, uint64_t now_ns);

/* Begins 'io' as SCSI commands of its own; on the engine's thread. */
void block_scsi_begin(struct block_queue *q, struct lun_io *io);
/* Gives up what takes too long; returns when to call again at the latest. */
uint64_t block_scsi_tick(struct block_queue *q, uint64_t now_ns);
/* On a worker: which registrations are there over some path.  1: our key is; 0: it is not; or an error. */
int block_scsi_find_key(struct block_queue *q, uint32_t timeout_ms) BOT_CHECK_RESULT;

/* For a namespace: block_look(); whether a path is usable; and an I/O of block_scsi_begin() with one buffer, on a worker. */
int block_nvme_look(struct block_lun *lun, struct lun_info *ret_info, char *why, size_t why_size) BOT_CHECK_RESULT;
bool block_nvme_is_accessible(struct block_lun *lun);
int block_nvme_run(struct block_queue *q, const struct lun_io *io, uint64_t deadline_ns) BOT_CHECK_RESULT;

/* --- block_path.c ------------------------------------------------------------------------------------------------------- */

/* For what a command is: any path that answers will do; one that may carry writes; the same, and it is not waited for until a path that answers is
 * let in. */
enum block_use { BLOCK_ASK, BLOCK_CHANGE, BLOCK_CHANGE_NOW };
/* Takes the next path behind 'after' (-1: the first one) for a command.  Waits until 'until_ns' for the first one, and for one that has too much to
 * do.  Returns its place; -EAGAIN: one has to be let in first (BLOCK_CHANGE_NOW); or -ETIMEDOUT. */
int block_path_take(struct block_queue *q, int after, enum block_use use, uint64_t until_ns) BOT_CHECK_RESULT;
/* The same for a certain one.  0, -ENODEV: it does not answer; or -ETIMEDOUT. */
int block_path_take_this(struct block_queue *q, unsigned path, uint64_t until_ns) BOT_CHECK_RESULT;
void block_path_give_back(struct block_queue *q, unsigned path);
/* A registration goes to the kernel over 'path' which will let writes in there.  Returns a number for block_path_opened(), to be called when the
 * kernel has let go of it, or -EBUSY: it has too many. */
int block_path_opens(struct block_queue *q, unsigned path) BOT_CHECK_RESULT;
void block_path_opened(struct block_queue *q, int number, bool is_lost);
/* See lun_late_keys(). */
uint32_t block_path_late_keys(struct block_queue *q);
/* 'path' did not answer, or did. */
void block_path_note(struct block_queue *q, unsigned path, bool answered);
/* What the outcome of 'cdb' over 'path' tells of it: whether it is in standby. */
void block_path_heard(struct block_queue *q, unsigned path, const struct cdb *cdb, const struct scsi_outcome *o);
/* What a unit attention over 'path' told: changes what is known of the path. */
void block_path_attention(struct block_queue *q, unsigned path, const struct scsi_outcome *o);
/* With q->mutex: whether anybody has this place. */
bool block_path_is_there(const struct block_path *p);
/* Has the paths of 'found'; of the others those that nobody uses go.  Returns a bit for each place that is free since. */
uint32_t block_path_set(struct block_queue *q, const struct block_paths *found);

/* --- block_watch.c ------------------------------------------------------------------------------------------------------ */

/* Looks at all paths for the first time, before the workers run; those that answer may carry writes. */
void block_watch_first(struct block_queue *q);
/* Looks at the paths when it is time, and tells of those that are lost; returns when to call again at the latest. */
uint64_t block_watch_tick(struct block_queue *q, uint64_t now_ns);
void block_queue_tell(struct block_queue *q, enum lun_event event, unsigned path);
void block_queue_tell_all(struct block_queue *q, unsigned events, unsigned path);

#endif
