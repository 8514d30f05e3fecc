/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The filesystem's public face: what a front end (FUSE, the control socket, tests) can ask of a mounted volume.
 *
 * An inode is named by its number and generation; struct vmfs_inode is that file on this host, referenced by whoever uses
 * it.  All calls may be made from any thread unless said otherwise, may block (on the LUN, on another host that holds a
 * lock) and return 0 or a negative error; BOT_* errors are turned into errno values by vmfs_errno().
 *
 *      -EBUSY      another host holds the file and does not let go (a running guest's disk)
 *      -ESTALE     the file is no longer there (unlinked by another host, and its place reused)
 *      -EIO        and BOT_EFENCED, BOT_ELEASE, BOT_EPOWER, -ENODEV: this host has lost its rights or the LUN; nothing is written any more
 */
#ifndef BOTELLA_VMFS_VMFS_H
#define BOTELLA_VMFS_VMFS_H

#include "base/err.h"
#include "lock/lockspace.h"
#include "lun/lun.h"

#include <jansson.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/types.h>

struct vmfs_volume;
struct vmfs_inode;
struct vmfs_super;

/* --- volume (volume.c) ------------------------------------------------------------------------------------------------ */

/* News of a volume.  Called on threads of the lock layer; must not block.  Any may be NULL. */
struct vmfs_watch {
    void (*event)(void *arg, enum lockspace_event event, unsigned slot, uint64_t now_ns);
    /* This host has lost the volume: 'error' as in lockspace_ops.lost, 'why' a sentence. */
    void (*lost)(void *arg, int error, const char *why);
    /* How long its guests on this host may be heard on the network: lockspace_ops.voice. */
    void (*voice)(void *arg, const struct netlease_voice *voice);
    /* We want the lock at 'address' that 'owner' holds: tell it by the fast way. */
    void (*hint)(void *arg, uint64_t address, enum lock_mode mode, struct lock_host owner);
    /* Free space has fallen under a twentieth of the volume ('low'), or is above again. */
    void (*space)(void *arg, bool low, uint64_t free_bytes);
    /* The event "file_misled" or "bin_purged" of docs/reference/volume-calls.md; 'body' is borrowed. */
    void (*notice)(void *arg, const char *name, json_t *body);
};


struct vmfs_mount_options {
    uint8_t host_uuid[16];
    const char *host_name;
    const char *const *zones;       /* of this host, NULL at the end; NULL: the zone is not checked */
    bool read_only;                 /* no slot, nothing is written */
    bool resigns;                   /* it may be a copy that is being made a volume of its own (resign.h) */
    /* What the daemon before this one has left, and this one leaves to the next; stays the caller's.  NULL: there is none, nor will be. */
    struct relay *relay;
    /* Called with 'arg' before anything that has no name any more is destroyed: to reopen what is open since before.  If it was, and
     * vmfs_mount() fails, nothing is taken down: this process ends, and the next one tries.  May be NULL. */
    int (*reopen)(void *arg, struct vmfs_volume *vol);
    const char *run_dir;            /* where this host's mounts divide the memory for their caches; NULL: its cache does not grow */
    uint32_t lock_timeout_ms;       /* how long to wait for a lock of another host; 0: 30000 */
    const struct vmfs_watch *watch; /* or NULL */
    void *arg;
};

/*
 * Mounts the volume on 'lun', which stays the caller's and must outlive it: reads the superblock, checks the zone, joins the
 * lockspace (which may replay the journals of dead hosts), opens or makes this host's journal, starts the threads.
 * Errors of vmfs_super_read() and lockspace_join(), BOT_EZONE, BOT_EFENCED (others have taken over what this host had when 'relay' was
 * written); 'why' gets a sentence for people.
 */
int vmfs_mount(struct lun *lun, const struct vmfs_mount_options *options, struct vmfs_volume **ret_vol, char *why,
               size_t why_size) BOT_CHECK_RESULT;

/* Unmounts: all inodes must be put and closed.  Writes everything home, releases all locks, leaves the slot, frees.  An error
 * tells that something could not be written (the next mount replays the journal then); 'vol' is gone all the same. */
int vmfs_unmount(struct vmfs_volume *vol) BOT_CHECK_RESULT;

const struct vmfs_super *vmfs_super(const struct vmfs_volume *vol);
struct lockspace *vmfs_lockspace(struct vmfs_volume *vol);       /* NULL when mounted read-only */
bool vmfs_is_read_only(const struct vmfs_volume *vol);
/* Inode numbers have no more bits; with room for the volume to become eight times as large.  The same as long as it is mounted. */
unsigned vmfs_number_bits(const struct vmfs_volume *vol);
/* 0, or the error because of which the volume is lost. */
int vmfs_check(const struct vmfs_volume *vol) BOT_CHECK_RESULT;
/* Makes all that was done so far durable. */
int vmfs_sync_all(struct vmfs_volume *vol) BOT_CHECK_RESULT;
int vmfs_statfs(struct vmfs_volume *vol, struct statvfs *ret_statvfs) BOT_CHECK_RESULT;
/* A hint from another host: it wants the lock at 'address'. */
void vmfs_hinted(struct vmfs_volume *vol, uint64_t address, enum lock_mode mode, unsigned by_slot);
/* Returns the positive errno for a negative error of ours. */
int vmfs_errno(int error);

/* From now on each change of a name or an extended attribute that this thread makes puts the number of its transaction into '*lsn', before
 * anybody can learn of it: for who may have to ask again, and must know whether it was done.  NULL: no more. */
void vmfs_note_change(_Atomic uint64_t *lsn);
/* From now on, or (false) no longer, this thread must not wait: vmfs_lookup(), vmfs_stat(), vmfs_getxattr(), vmfs_make() and vmfs_unlink()
 * fail where they would, with -EAGAIN or what follows from it, and have done nothing then.  It must call nothing else that waits. */
void vmfs_hurry(bool hurry);

/* --- inodes (inode.c) ---------------------------------------------------------------------------------------------------- */

uint64_t vmfs_root(const struct vmfs_volume *vol);

/* Gets inode 'number'; 'generation' 0 if it is not known.  No I/O.  With a reference, dropped by vmfs_inode_put(). */
int vmfs_inode_get(struct vmfs_volume *vol, uint64_t number, uint32_t generation, struct vmfs_inode **ret_inode)
    BOT_CHECK_RESULT;
void vmfs_inode_put(struct vmfs_inode *inode);      /* NULL is fine */
uint64_t vmfs_inode_number(const struct vmfs_inode *inode);
struct vmfs_volume *vmfs_inode_volume(const struct vmfs_inode *inode);
/* 0 as long as it has not been read. */
uint32_t vmfs_inode_generation(const struct vmfs_inode *inode);

/* Opens: from now on the file stays when it is unlinked, until vmfs_close().  For writing the lock is taken at once, so that
 * a disk in use elsewhere is refused here (-EBUSY).  Takes a reference of its own. */
int vmfs_open(struct vmfs_inode *inode, bool write) BOT_CHECK_RESULT;
void vmfs_close(struct vmfs_inode *inode);
/* Closes whatever is still open, when nobody is left who could. */
void vmfs_close_all(struct vmfs_volume *vol);
/* For who has it open since a daemon before this one, 'count' times; 'writes': and may have written to it. */
void vmfs_reopen(struct vmfs_inode *inode, unsigned count, bool writes);

/*
 * For a front end that tells others of inodes, who then ask for them by number: with 'knows' a file stays when it is unlinked also while
 * somebody can ask for it ('knows' is called under locks and must not call back; NULL: nobody can).  Having noted that it tells
 * somebody, the front end asks vmfs_known(): -ESTALE, the file is being destroyed.  It says vmfs_forgotten() when nobody can ask any
 * more for a number for which 'knows' has said yes.
 */
void vmfs_set_knows(struct vmfs_volume *vol, bool (*knows)(void *arg, uint64_t number, uint32_t generation), void *arg);
int vmfs_known(struct vmfs_inode *inode) BOT_CHECK_RESULT;
void vmfs_forgotten(struct vmfs_volume *vol, uint64_t number);

int vmfs_stat(struct vmfs_inode *inode, struct stat *ret_stat) BOT_CHECK_RESULT;
/* When it was made; nothing changes that. */
int vmfs_birth(struct vmfs_inode *inode, struct timespec *ret_birth) BOT_CHECK_RESULT;

enum {
    VMFS_SET_MODE = 1, VMFS_SET_UID = 2, VMFS_SET_GID = 4, VMFS_SET_SIZE = 8, VMFS_SET_ATIME = 16, VMFS_SET_MTIME = 32,
};
struct vmfs_setattr {
    unsigned set;               /* VMFS_SET_* */
    mode_t mode;                /* permission bits only */
    uid_t uid;
    gid_t gid;
    uint64_t size;
    int64_t atime_ns, mtime_ns;
};
int vmfs_setattr(struct vmfs_inode *inode, const struct vmfs_setattr *attr) BOT_CHECK_RESULT;

/* --- locks of programs (flock.c, flock_span.c, flock_wait.c) ----------------------------------------------------------------- */

enum vmfs_flock_mode { VMFS_FLOCK_NONE = 0, VMFS_FLOCK_SHARED = 1, VMFS_FLOCK_EXCLUSIVE = 2 };

/* Those of one kind say nothing to those of the other, as on any Linux. */
enum vmfs_flock_kind {
    VMFS_FLOCK_FILE,            /* flock(2) */
    VMFS_FLOCK_SPAN,            /* bytes: fcntl(2) */
    VMFS_FLOCK_KINDS
};

#define VMFS_FLOCK_LOCAL (1ull << 63)   /* in 'number': not an inode, locked between the programs of this host only */

/* Bytes of a file that somebody has locked, or wants to. */
struct vmfs_span {
    uint64_t first, last;       /* up to INT64_MAX */
    enum vmfs_flock_mode mode;
    uint64_t owner;             /* a process, or an open file (F_OFD_SETLK) */
    uint64_t handle;            /* the open file it came through */
    uint32_t pid;               /* who asked for it last; 0: a program of another host */
    struct vmfs_span *next;
};

struct flock_file;

/*
 * A wish for a lock, between all hosts that have the volume mounted.  The caller fills in the first part and keeps it until done() has
 * been called: once, possibly from within vmfs_flock_submit().  'result': 0; -EWOULDBLOCK (another one has it, and 'wait' is false; of
 * bytes 'blocker' says who); -EINTR (cancelled); -EDEADLK (bytes: who has them waits for what this owner has); -ENOLCK (no memory, or more
 * hosts share it than can be written down); or the volume's error.
 */
struct vmfs_flock {
    struct vmfs_volume *vol;
    uint64_t number;            /* of the inode, which somebody has open */
    uint32_t generation;
    enum vmfs_flock_kind kind;
    uint64_t owner;             /* FILE: the open file; what it has is replaced */
    enum vmfs_flock_mode mode;  /* not NONE */
    struct vmfs_span span;      /* SPAN: what is wanted, with the same owner and mode */
    bool wait;
    bool test;                  /* SPAN: whether it could be had (F_GETLK); nothing is taken */
    void (*done)(struct vmfs_flock *flock, int result);
    void *arg;

    struct vmfs_span blocker;

    /* flock_wait.c's */
    struct flock_file *file;
    uint64_t until_ms;
    bool cancelled;
    bool refused;               /* -EDEADLK is on its way */
    TAILQ_ENTRY(vmfs_flock) link;
};

/* May block for another host's answer, but not for as long as somebody has the file. */
void vmfs_flock_submit(struct vmfs_flock *flock);
/* Whoever waits does not want it any more; from any thread until done() returns, also before vmfs_flock_submit(). */
void vmfs_flock_cancel(struct vmfs_flock *flock);
/* Lets go of what 'owner' has by flock(2), if anything. */
void vmfs_flock_drop(struct vmfs_volume *vol, uint64_t number, uint32_t generation, uint64_t owner);
/* Lets go of the bytes of 'what' (mode NONE), as far as its owner has them.  Nothing has changed after -ENOLCK (no memory)
 * and -EAGAIN (vmfs_hurry()). */
int vmfs_flock_drop_span(struct vmfs_volume *vol, uint64_t number, uint32_t generation, const struct vmfs_span *what) BOT_CHECK_RESULT;
/* Lets go of all bytes that were locked through the open file 'handle', which is no more. */
void vmfs_flock_drop_handle(struct vmfs_volume *vol, uint64_t number, uint32_t generation, uint64_t handle);
/* Nobody locks anything any more: all that wait get -EIO before this returns, all locks are gone.  Part of vmfs_unmount(). */
void vmfs_flocks_end(struct vmfs_volume *vol);

/* --- extended attributes (xattr.c) ------------------------------------------------------------------------------------------- */

#define VMFS_XATTR_CAPABILITY "security.capability"     /* rights of a program; whoever writes to it takes them away */

enum {
    VMFS_XATTR_CREATE = 1,      /* as XATTR_CREATE and XATTR_REPLACE of setxattr(2) */
    VMFS_XATTR_REPLACE = 2,
    VMFS_XATTR_DROP_SET_GROUP = 4,      /* who sets an access control list may not leave the set-group bit */
};

/* 'name' has its prefix: user., trusted., security., or it is one of system.posix_acl_access and _default.  -EOPNOTSUPP: another
 * prefix; -ENODATA: no such attribute; -ERANGE: 'size' is too small (0: only the length is asked for), or the name too long. */
int vmfs_getxattr(struct vmfs_inode *inode, const char *name, void *value, size_t size, size_t *ret_length) BOT_CHECK_RESULT;
/* -EEXIST and -ENODATA as 'flags' (VMFS_XATTR_*) say; -ENOSPC: a file has room for about 6000 bytes of them. */
int vmfs_setxattr(struct vmfs_inode *inode, const char *name, const void *value, size_t size, unsigned flags) BOT_CHECK_RESULT;
/* -ENODATA, but for an access control list: without one there is nothing to remove. */
int vmfs_removexattr(struct vmfs_inode *inode, const char *name) BOT_CHECK_RESULT;
/* The names, each with a NUL behind it; those of trusted. only if 'trusted'. */
int vmfs_listxattr(struct vmfs_inode *inode, bool trusted, char *names, size_t size, size_t *ret_length) BOT_CHECK_RESULT;

/* --- names (name.c, rename.c) ----------------------------------------------------------------------------------------------- */

/* What a new inode shall be. */
struct vmfs_new {
    mode_t mode;                /* type and permissions */
    mode_t umask;               /* taken off them, unless the directory hands on an access control list */
    uid_t uid;
    gid_t gid;
    dev_t rdev;
    const char *target;         /* of a symlink */
    uint32_t flags;             /* VMFS_INODE_* */
    struct vmfs_inode *origin;  /* set by vmfs_clone(): of whose snapshot 'origin_epoch' the new file is a clone; else NULL */
    uint32_t origin_epoch;
};

/* Names are 1 to 255 bytes without '/'; -ENAMETOOLONG, -EINVAL.  '*ret_inode' comes with a reference. */
int vmfs_lookup(struct vmfs_inode *dir, const char *name, struct vmfs_inode **ret_inode) BOT_CHECK_RESULT;
/* Makes a file, directory, symlink or special file, by the type in 'what->mode'. -EEXIST. */
int vmfs_make(struct vmfs_inode *dir, const char *name, const struct vmfs_new *what, struct vmfs_inode **ret_inode)
    BOT_CHECK_RESULT;
int vmfs_unlink(struct vmfs_inode *dir, const char *name) BOT_CHECK_RESULT;
int vmfs_rmdir(struct vmfs_inode *dir, const char *name) BOT_CHECK_RESULT;
int vmfs_link(struct vmfs_inode *inode, struct vmfs_inode *dir, const char *name) BOT_CHECK_RESULT;
/* 'flags': RENAME_NOREPLACE, RENAME_EXCHANGE as in renameat2(2). */
int vmfs_rename(struct vmfs_inode *from, const char *from_name, struct vmfs_inode *to, const char *to_name, unsigned flags)
    BOT_CHECK_RESULT;
/* The target of a symlink, terminated; '*ret_target' is the caller's to free. */
int vmfs_readlink(struct vmfs_inode *inode, char **ret_target) BOT_CHECK_RESULT;

/* Calls 'entry' for the entries with a cookie greater than 'after', at most VMFS_READDIR_MAX of them, until it
 * returns false.  "." and ".." are not among them. */
#define VMFS_READDIR_MAX 256
typedef bool vmfs_readdir_entry(void *arg, const char *name, uint64_t inode, uint32_t generation, uint8_t type,
                                uint64_t cookie);
int vmfs_readdir(struct vmfs_inode *dir, uint64_t after, vmfs_readdir_entry *entry, void *arg) BOT_CHECK_RESULT;
/* The directory above 'dir'. */
int vmfs_parent(struct vmfs_inode *dir, uint64_t *ret_inode) BOT_CHECK_RESULT;

/* Walks 'path' from the root; no symlinks, no "." or "..". */
int vmfs_walk(struct vmfs_volume *vol, const char *path, struct vmfs_inode **ret_inode) BOT_CHECK_RESULT;

/* --- data (data.c, file.c) ---------------------------------------------------------------------------------------------------- */

#define VMFS_IO_MAX (1024u * 1024u)     /* longest read or write */

enum vmfs_io_flags {
    VMFS_IO_DIRECT = 1,         /* -EINVAL unless offset and size are multiples of the LUN's block */
    VMFS_IO_APPEND = 2,         /* write at the end, whatever 'offset' says */
    VMFS_IO_DROP_SET_ID = 4,    /* who writes may not leave a program its set-id bits */
};

struct vmfs_segment;
struct vmfs_first;
struct vmfs_disk_snapshot;

/*
 * A read or write of a file.  The caller fills in the first part and keeps it, the data and its reference of the inode until
 * done() has been called: once, possibly from within vmfs_io_submit(), else on a thread that must not be blocked.
 * 'result': bytes (a read ends at the end of the file; a write is short only when space ran out or at the largest file size), or a negative error.
 */
struct vmfs_io {
    bool write;
    unsigned flags;             /* VMFS_IO_* */
    struct vmfs_inode *inode;
    uint64_t offset;
    size_t size;                /* at most VMFS_IO_MAX */
    void *data;                 /* aligned to 4096: goes to the LUN without a copy */
    const struct iovec *iov;    /* vmfs_io_try() with 'must_wait': in so many pieces; NULL: in 'data' */
    uint32_t snapshot;          /* a read: of the snapshot with this epoch (-ENOENT); 0: of the file as it is */
    void (*done)(struct vmfs_io *io, ssize_t result);
    void (*must_wait)(struct vmfs_io *io);      /* may be NULL; instead of done(): as if vmfs_io_try() had returned false after all */
    void *arg;
    _Atomic uint64_t *append_at;    /* VMFS_IO_APPEND: gets the offset, and one, before anything is written; if it has one, that counts */

    /* data.c's */
    struct vmfs_segment *segments;
    unsigned segment_count, segment_room;
    struct iovec *gathered;     /* of segments that are next to each other on the LUN */
    _Atomic unsigned pending;
    _Atomic int error;
    size_t length;              /* what it will return */
    uint8_t *bounce;            /* of unaligned reads */
    size_t bounce_skip;
    void *wait;
    const struct vmfs_disk_snapshot *from;      /* what 'snapshot' names, while it is read */
    bool is_counted;            /* in reads.h, on this side: */
    unsigned side;
    bool in_pair;               /* counted in the inode's 'pair_writes' */
    bool is_listed;             /* among the gate's 'writes', by this entry: */
    LIST_ENTRY(vmfs_io) in_gate;
    size_t flow_bytes;          /* flow.h; 0: it is not counted there */
    struct vmfs_io *next;       /* waits after it there */
    struct vmfs_first *first;   /* first.h; NULL: it is none */
    uint64_t sent_ns;           /* waits.h */
};

/* Starts 'io'.  May block: for another host's lock, for space, and for the whole of a write of parts of blocks. */
void vmfs_io_submit(struct vmfs_io *io);

/* Starts 'io' if nothing has to be waited for: the file is this host's, what its map needs is in memory, and there is space for a first
 * write.  False: nothing has happened, vmfs_io_submit() it on a thread that may wait.  So this one may be called on the thread
 * of the LUN's queue (lun_queue_watch()). */
bool vmfs_io_try(struct vmfs_io *io);

/* Has that thread look after 'watch', too. */
int vmfs_io_watch(struct vmfs_volume *vol, struct lun_watch *watch) BOT_CHECK_RESULT;
/* False once that has failed with -EOPNOTSUPP. */
bool vmfs_io_can_watch(struct vmfs_volume *vol);

/* The same, waiting for the result; 'done' and 'arg' are not used. */
ssize_t vmfs_io_run(struct vmfs_io *io) BOT_CHECK_RESULT;
ssize_t vmfs_read(struct vmfs_inode *inode, uint64_t offset, void *data, size_t size) BOT_CHECK_RESULT;
ssize_t vmfs_write(struct vmfs_inode *inode, uint64_t offset, const void *data, size_t size) BOT_CHECK_RESULT;

/* 'mode': 0, FALLOC_FL_KEEP_SIZE, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, FALLOC_FL_ZERO_RANGE [| KEEP_SIZE]. */
int vmfs_fallocate(struct vmfs_inode *inode, int mode, uint64_t offset, uint64_t length) BOT_CHECK_RESULT;
/* Everything written to this file so far is durable. 'data_only': times may be left out. */
int vmfs_fsync(struct vmfs_inode *inode, bool data_only) BOT_CHECK_RESULT;

/* The caller fills in the first part and keeps it, and its reference of the inode, until done() has been called: once, on a thread that must
 * not be blocked, maybe before vmfs_fsync_try() returns.  'error': 0 or negative. */
struct vmfs_flush {
    struct vmfs_inode *inode;
    void (*done)(struct vmfs_flush *flush, int error);
    void *arg;

    struct vmfs_flush *next;    /* flush.c's */
};
/* Begins what vmfs_fsync(inode, true) does, if nothing but the LUN has to be waited for.  False: nothing has happened, call that on a thread
 * that may wait.  Threads: as vmfs_io_try(). */
bool vmfs_fsync_try(struct vmfs_flush *flush);
/* SEEK_DATA, SEEK_HOLE. */
int vmfs_seek(struct vmfs_inode *inode, uint64_t offset, int whence, uint64_t *ret_offset) BOT_CHECK_RESULT;

/* --- snapshots and clones (snapset.c, reclaim.c, clone.c) ----------------------------------------------------------------- */

#define VMFS_SNAPSHOT_NAME_MAX  63
#define VMFS_SNAPSHOT_FILES_MAX 64      /* in one instant */

/* Takes a snapshot 'name' (1 to 63 bytes) of a file: waits for the writes under way, lets none begin meanwhile; constant work.
 * -EEXIST, -EINVAL (name, or not a file), -EISDIR, -ENOSPC, -ESTALE (it was deleted). */
int vmfs_snapshot_take(struct vmfs_inode *inode, const char *name, uint32_t *ret_epoch) BOT_CHECK_RESULT;
/* The same of 'count' files in the same instant: of all, or of none.  '*ret_held_ns': how long their writes had to wait.  -E2BIG. */
int vmfs_snapshot_take_all(struct vmfs_inode *const *inodes, unsigned count, const char *name, uint64_t *ret_held_ns)
    BOT_CHECK_RESULT;
/* Deletes it; its space comes back in the background, also after a crash.  One that has clones stays, unseen, until they are gone.
 * -ENOENT. */
int vmfs_snapshot_delete(struct vmfs_inode *inode, const char *name) BOT_CHECK_RESULT;
/* Gives the space of deleted snapshots back now. */
int vmfs_snapshot_reap(struct vmfs_inode *inode) BOT_CHECK_RESULT;

struct vmfs_snapshot_info {
    char name[VMFS_SNAPSHOT_NAME_MAX + 1];
    uint32_t epoch;
    uint32_t clones;
    int64_t created_ns;         /* since 1970; equal for files whose snapshots were taken together */
    uint64_t size;
};
/* Finds a snapshot by name or (name NULL) by epoch.  -ENOENT; directories have none. */
int vmfs_snapshot_find(struct vmfs_inode *inode, const char *name, uint32_t epoch, struct vmfs_snapshot_info *ret_info)
    BOT_CHECK_RESULT;
/* All snapshots, oldest first; '*ret_infos' is the caller's to free (NULL if there is none). */
int vmfs_snapshot_list(struct vmfs_inode *inode, struct vmfs_snapshot_info **ret_infos, unsigned *ret_count) BOT_CHECK_RESULT;
ssize_t vmfs_snapshot_read(struct vmfs_inode *inode, uint32_t epoch, uint64_t offset, void *data, size_t size) BOT_CHECK_RESULT;
/* As vmfs_seek(), in a snapshot. */
int vmfs_snapshot_seek(struct vmfs_inode *inode, uint32_t epoch, uint64_t offset, int whence, uint64_t *ret_offset)
    BOT_CHECK_RESULT;

struct vmfs_range_bytes {
    uint64_t offset, length;
};
/* Writes into 'ranges' where the file has changed between snapshot 'from' and the younger snapshot 'to' (0: now), from 'offset' on:
 * whole clusters, at most 'max' ranges.  '*ret_next': where to go on, UINT64_MAX when that was all.  -ENOENT, -EINVAL. */
int vmfs_snapshot_diff(struct vmfs_inode *inode, uint32_t from, uint32_t to, uint64_t offset, struct vmfs_range_bytes *ranges,
                       unsigned max, unsigned *ret_count, uint64_t *ret_next) BOT_CHECK_RESULT;
/* Makes the file what it was when the snapshot was taken, by writing what has changed since; the snapshots stay.  So do owner,
 * permissions and extended attributes, which no snapshot has; only set-id bits and capabilities are taken away.  If that is
 * interrupted the file cannot be opened until it was done again.  -EBUSY: it is open here, or in use on another host (unused.h).
 * -EDQUOT: it did not get its space, and the file reads as before. */
int vmfs_rollback(struct vmfs_inode *inode, const char *snapshot) BOT_CHECK_RESULT;
/* How much space that takes, or frees if it is negative. */
int vmfs_rollback_space(struct vmfs_inode *inode, const char *snapshot, int64_t *ret_bytes) BOT_CHECK_RESULT;
/* vmfs_rollback() for several files.  If one is refused, none is changed. */
int vmfs_rollback_all(struct vmfs_inode *const *inodes, unsigned count, const char *snapshot) BOT_CHECK_RESULT;
/* Only takes the space for that; the files read as before. */
int vmfs_rollback_reserve(struct vmfs_inode *const *inodes, unsigned count, const char *snapshot) BOT_CHECK_RESULT;
/* Brings what is known of a file home, so that other hosts can read its snapshots while this one keeps it. */
int vmfs_snapshot_settle(struct vmfs_inode *inode) BOT_CHECK_RESULT;
/* Makes file 'name' in 'dir', which has what 'snapshot' of 'origin' has, at once and without copying; and copies of the origin's
 * present owner, permissions and extended attributes, but no set-id bits and capabilities.
 * The origin can be deleted before it.  -ENOENT: no such snapshot; else as vmfs_make(). */
int vmfs_clone(struct vmfs_inode *origin, const char *snapshot, struct vmfs_inode *dir, const char *name,
               struct vmfs_inode **ret_inode) BOT_CHECK_RESULT;

/* Gives 'to' what 'from' has at 'offset', up to 'length' bytes, by sharing its clusters (share.c).  Returns how many bytes that has worked
 * for; the caller copies the rest. */
size_t vmfs_share(struct vmfs_inode *from, struct vmfs_inode *to, uint64_t offset, uint64_t length) BOT_CHECK_RESULT;

/* --- guests (guest.c) --------------------------------------------------------------------------------------------------------- */

enum vmfs_guest_wanted { VMFS_WANTED_NOTHING = 0, VMFS_WANTED_RUNNING = 1, VMFS_WANTED_STOPPED = 2 };

#define VMFS_GUEST_NAME_MAX 63
#define VMFS_GUEST_BY_MAX   35
#define VMFS_GUEST_DEATHS_NS (600ll * 1000000000)  /* a host that dies so soon after the guest was started may have died of it */

/* What the run record of a guest says. */
struct vmfs_guest_info {
    char name[VMFS_GUEST_NAME_MAX + 1];
    int error;                  /* in a list: why the record cannot be read; then only 'name' is known */
    uint8_t uuid[16];
    uint64_t address;           /* of the run record on the LUN */
    uint64_t sequence;
    enum lock_phase phase;
    bool owned;                 /* 'owner' names a life of a host that is (or was) the owner */
    struct lock_host owner;
    bool alive;                 /* that host has that generation now */
    bool mine;
    bool held;                  /* by this daemon, in memory: its disks can be written here */
    bool changing;              /* and for itself, as it changes the guest's files: nobody can start it meanwhile */
    struct lock_host other;     /* phases granted, returned */
    enum vmfs_guest_wanted wanted;
    char wanted_by[VMFS_GUEST_BY_MAX + 1];
    int64_t wanted_since_ns;    /* since 1970 */
    unsigned deaths;            /* hosts in a row that died within VMFS_GUEST_DEATHS_NS of its start; a person's start forgets them */
    unsigned deaths_next;       /* the same once it is taken from whoever has it */
};

/* Makes vms/NAME and its run record where they are missing, and ties the disks (names in vms/NAME) to it: from then on they
 * belong to whoever holds the run record.  Must not be owned elsewhere. */
int vmfs_guest_prepare(struct vmfs_volume *vol, const char *name, const uint8_t uuid[16], const char *const *disks,
                       unsigned disk_count) BOT_CHECK_RESULT;
/* On a copy of a volume: the run record is that of another guest from now on, which runs nowhere, is not wanted, and was stopped by 'by'.
 * Makes it where it is missing. */
int vmfs_guest_renew(struct vmfs_volume *vol, const char *name, const uint8_t uuid[16], const char *by) BOT_CHECK_RESULT;
/* Takes the run record and pins it.  BOT_ELOCKED: another host has it; BOT_ERUNNING: we have it already; -EBUSY: the
 * guest is rolled back here; -ENOENT. */
int vmfs_guest_take(struct vmfs_volume *vol, const char *name) BOT_CHECK_RESULT;
/* The same; '*ret_info' is the record that was written. */
int vmfs_guest_take_and_show(struct vmfs_volume *vol, const char *name,
                             struct vmfs_guest_info *ret_info) BOT_CHECK_RESULT;
/* Gives it back; everything of its disks is at home then.  BOT_ENOTRUNNING: not ours. */
int vmfs_guest_release(struct vmfs_volume *vol, const char *name) BOT_CHECK_RESULT;
/* Source: writes end (in flight ones land), everything is durable and at home, caches are dropped; held -> granted(to). */
int vmfs_guest_grant(struct vmfs_volume *vol, const char *name, const uint8_t to_uuid[16]) BOT_CHECK_RESULT;
/* Source, while it runs: writes dirty metadata home, so that the destination's open sees it. */
int vmfs_guest_checkpoint(struct vmfs_volume *vol, const char *name) BOT_CHECK_RESULT;
/* Destination: granted -> held by us, pinned. */
int vmfs_guest_accept(struct vmfs_volume *vol, const char *name) BOT_CHECK_RESULT;
/* Destination: granted -> returned. */
int vmfs_guest_give_back(struct vmfs_volume *vol, const char *name) BOT_CHECK_RESULT;
/* Source: returned (or granted to a host that is dead and recovered) -> held, pinned. */
int vmfs_guest_take_back(struct vmfs_volume *vol, const char *name) BOT_CHECK_RESULT;

int vmfs_guest_show(struct vmfs_volume *vol, const char *name, struct vmfs_guest_info *ret_info) BOT_CHECK_RESULT;
/* All guests with a run record, also one that cannot be read, or whose folder another host does not let go of within a second for all of them
 * ('error'); '*ret_infos' is the caller's to free. */
int vmfs_guest_list(struct vmfs_volume *vol, struct vmfs_guest_info **ret_infos, unsigned *ret_count) BOT_CHECK_RESULT;
/* Says what is wanted of it; needs the run record to be ours or free. */
int vmfs_guest_set_wanted(struct vmfs_volume *vol, const char *name, enum vmfs_guest_wanted wanted, const char *by)
    BOT_CHECK_RESULT;
/* Content of run.json: the configuration it was started with. Durable when it returns. */
int vmfs_guest_write_config(struct vmfs_volume *vol, const char *name, const char *text, size_t size) BOT_CHECK_RESULT;
int vmfs_guest_read_config(struct vmfs_volume *vol, const char *name, char **ret_text, size_t *ret_size) BOT_CHECK_RESULT;

/* --- what guests use (usage.c) ------------------------------------------------------------------------------------------------- */

struct vmfs_usage {
    unsigned files;
    uint64_t size_bytes;        /* promised */
    uint64_t used_bytes;        /* allocated, by the files and their snapshots; without what a clone shares with its origin */
    uint64_t held_bytes;        /* of these, what only snapshots have */
};
struct vmfs_guest_usage {
    char name[VMFS_GUEST_NAME_MAX + 1];
    bool is_foreign;            /* disks/UUID, and 'name' is that UUID */
    struct vmfs_usage usage;
};
/* What the files in each vms/GUEST and disks/UUID use, by name; '*ret_guests' is the caller's to free.
 * Asks no other host for a file that it has. */
int vmfs_usage(struct vmfs_volume *vol, struct vmfs_guest_usage **ret_guests, unsigned *ret_count) BOT_CHECK_RESULT;

/* --- snapshots of guests (guest_snap.c) ---------------------------------------------------------------------------------------- */

/* Files with their names, each with a reference. */
struct vmfs_files {
    struct vmfs_inode *inodes[VMFS_SNAPSHOT_FILES_MAX];
    char *names[VMFS_SNAPSHOT_FILES_MAX];
    unsigned count;
};

/* The files of a guest that its snapshots are of: all in vms/NAME but guest.conf, run.json and those whose name begins with a dot.
 * -ENOENT: no such guest; -E2BIG. */
int vmfs_guest_files(struct vmfs_volume *vol, const char *guest, struct vmfs_files *ret_files) BOT_CHECK_RESULT;
/* Takes a snapshot 'name' of all of them in one instant, as vmfs_snapshot_take_all(); on success 'ret_files' are to be put. */
int vmfs_guest_snapshot(struct vmfs_volume *vol, const char *guest, const char *name, struct vmfs_files *ret_files, uint64_t *ret_held_ns)
    BOT_CHECK_RESULT;
/* Leaves only those that have 'snapshot'.  -ENOENT: none has it.  After an error 'files' must be put all the same. */
int vmfs_files_with(struct vmfs_files *files, const char *snapshot) BOT_CHECK_RESULT;
void vmfs_files_put(struct vmfs_files *files);
/* Takes a snapshot that nobody sees, from which 'to' is going to be cloned; delete it then, its clones keep what they need. */
int vmfs_files_take_unseen(const struct vmfs_files *files, const char *to, char name[VMFS_SNAPSHOT_NAME_MAX + 1]) BOT_CHECK_RESULT;
/* Makes the files that have 'snapshot' what they were then.  Nobody can start the guest meanwhile.  BOT_ERUNNING: it runs here;
 * BOT_ELOCKED: elsewhere; -EBUSY: somebody has a disk open, or it is rolled back already. */
int vmfs_guest_rollback(struct vmfs_volume *vol, const char *guest, const char *snapshot) BOT_CHECK_RESULT;
/* Makes vms/TO with clones of the guest's files as they were in 'snapshot' (NULL: as they are now, in one instant).  It has no definition
 * yet.  -EEXIST, BOT_ELOCKED: the guest runs on another host. */
int vmfs_guest_clone(struct vmfs_volume *vol, const char *guest, const char *snapshot, const char *to) BOT_CHECK_RESULT;

#endif
