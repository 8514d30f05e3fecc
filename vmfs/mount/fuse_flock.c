/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * FUSE: locks of programs.  Who waits keeps no thread; the kernel's word that he was interrupted ends it.
 *
 * flock(2) always comes here.  Locks of bytes (fcntl(2)) do, all of them, unless the mount has "local-locks".  The kernel does not say which
 * are a process's (F_SETLK) and which an open file's (F_OFD_SETLK, as QEMU locks its images), nor that an open file which had some is gone.
 *
 *      F_SETLK        owner = the process      gone with FLUSH, at each close() of the file by that process
 *      F_OFD_SETLK    owner = the open file    gone with RELEASE, which names no owner, but the handle that they came through
 */
#include "vmfs/mount/fuse_private.h"

#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>

struct wish {
    struct vmfs_flock flock;
    fuse_req_t req;
};

static void
on_interrupt(fuse_req_t req, void *data)
{
    struct wish *wish = data;
    (void)req;
    vmfs_flock_cancel(&wish->flock);
}

/* What F_GETLK says.  A process of another host has no pid here. */
static void
reply_blocker(fuse_req_t req, const struct vmfs_span *span, bool is_free)
{
    struct flock lock = { .l_type = F_UNLCK };
    if (!is_free) {
        lock.l_type = span->mode == VMFS_FLOCK_EXCLUSIVE ? F_WRLCK : F_RDLCK;
        lock.l_start = (off_t)span->first;
        lock.l_len = span->last == INT64_MAX ? 0 : (off_t)(span->last - span->first + 1);
        lock.l_pid = (pid_t)span->pid;
    }
    fuse_reply_lock(req, &lock);
}

static void
on_done(struct vmfs_flock *flock, int result)
{
    struct wish *wish = flock->arg;
    fuse_req_interrupt_func(wish->req, NULL, NULL);     /* waits for on_interrupt() */
    if (flock->test && (result == 0 || result == -EWOULDBLOCK))
        reply_blocker(wish->req, &flock->blocker, result == 0);
    else
        fuse_reply_err(wish->req, vmfs_errno(result));
    free(wish);
}

/* Asks for what 'flock' says, as the open file 'fi'. */
static void
submit(fuse_req_t req, fuse_ino_t node, const struct fuse_file_info *fi, const struct vmfs_flock *flock)
{
    struct wish *wish = calloc(1, sizeof *wish);
    if (!wish) {
        fuse_reply_err(req, ENOLCK);
        return;
    }
    wish->req = req;
    wish->flock = *flock;
    wish->flock.vol = vmfs_fuse_volume(req);
    wish->flock.number = node;
    wish->flock.generation = (uint32_t)fi->fh;
    wish->flock.owner = fi->lock_owner;
    wish->flock.done = on_done;
    wish->flock.arg = wish;
    if (flock->wait)        /* programs do not expect EINTR from a non-blocking request */
        fuse_req_interrupt_func(req, on_interrupt, wish);
    vmfs_flock_submit(&wish->flock);
}

void
vmfs_fuse_flock(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, int op)
{
    const struct vmfs_flock flock = { .kind = VMFS_FLOCK_FILE, .wait = !(op & LOCK_NB),
                                      .mode = op & LOCK_EX ? VMFS_FLOCK_EXCLUSIVE : VMFS_FLOCK_SHARED };
    if (!(op & LOCK_UN)) {
        submit(req, node, fi, &flock);
        return;
    }
    vmfs_flock_drop(vmfs_fuse_volume(req), node, (uint32_t)fi->fh, fi->lock_owner);
    fuse_reply_err(req, 0);
}

/* The library has turned the kernel's first and last byte into these. */
static struct vmfs_span
span_of(const struct fuse_file_info *fi, const struct flock *lock)
{
    return (struct vmfs_span){ .first = (uint64_t)lock->l_start, .owner = fi->lock_owner, .handle = fi->fh, .pid = (uint32_t)lock->l_pid,
                               .last = lock->l_len ? (uint64_t)lock->l_start + (uint64_t)lock->l_len - 1 : INT64_MAX,
                               .mode = lock->l_type == F_WRLCK ? VMFS_FLOCK_EXCLUSIVE
                                       : lock->l_type == F_RDLCK ? VMFS_FLOCK_SHARED : VMFS_FLOCK_NONE };
}

void
vmfs_fuse_setlk(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, struct flock *lock, int wait)
{
    const struct vmfs_span span = span_of(fi, lock);
    const struct vmfs_flock flock = { .kind = VMFS_FLOCK_SPAN, .mode = span.mode, .span = span, .wait = wait };
    if (span.mode == VMFS_FLOCK_NONE)
        fuse_reply_err(req, vmfs_errno(vmfs_flock_drop_span(vmfs_fuse_volume(req), node, (uint32_t)fi->fh, &span)));
    else
        submit(req, node, fi, &flock);
}

void
vmfs_fuse_getlk(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, struct flock *lock)
{
    const struct vmfs_span span = span_of(fi, lock);
    const struct vmfs_flock flock = { .kind = VMFS_FLOCK_SPAN, .mode = span.mode, .span = span, .test = true };
    submit(req, node, fi, &flock);
}

void
vmfs_fuse_flush(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    const struct vmfs_span all = { .last = INT64_MAX, .owner = fi->lock_owner };
    if (!vmfs_fuse_nodes(req)->keeps_spans) {
        fuse_reply_err(req, ENOSYS);                    /* an older kernel, which asks once */
        return;
    }
    fuse_reply_err(req, vmfs_errno(vmfs_flock_drop_span(vmfs_fuse_volume(req), node, (uint32_t)fi->fh, &all)));
}

void
vmfs_fuse_unlock(fuse_req_t req, fuse_ino_t node, const struct fuse_file_info *fi)
{
    if (fi->flock_release)
        vmfs_flock_drop(vmfs_fuse_volume(req), node, (uint32_t)fi->fh, fi->lock_owner);
    if (vmfs_fuse_nodes(req)->keeps_spans)
        vmfs_flock_drop_handle(vmfs_fuse_volume(req), node, (uint32_t)fi->fh, fi->fh);
}
