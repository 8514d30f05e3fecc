/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The data of files for the kernel.
 *
 * What has to wait (for another host's lock, new space, a block of the map, O_SYNC) comes through a worker and the library, which
 * only finds out whose file is meant; it is then answered in the same way as the rest.
 */
#include "vmfs/mount/fuse_data.h"

#include "vmfs/mount/fuse_view.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>

/* What READ and WRITE ask has one layout. */
#define SAME(field) (offsetof(struct fuse_read_in, field) == offsetof(struct fuse_write_in, field))
_Static_assert(SAME(fh) && SAME(offset) && SAME(size) && SAME(flags) && sizeof(struct fuse_read_in) == sizeof(struct fuse_write_in),
               "READ and WRITE differ");
_Static_assert(offsetof(struct fuse_read_in, read_flags) == offsetof(struct fuse_write_in, write_flags), "their flags differ");

static _Thread_local struct fuse_request *current;      /* what this thread serves; NULL once it goes its own way */
static _Thread_local enum { NO_HURRY, IN_HURRY, GAVE_UP } haste;        /* fuse_data_answer() */

static const struct fuse_write_in *
asked(const struct fuse_request *request)
{
    return (const struct fuse_write_in *)fuse_request_data(request) - 1;
}

static bool
is_write(const struct fuse_request *request)
{
    const struct fuse_in_header *header = fuse_request_header(request);
    return header->opcode == FUSE_WRITE;
}

/* Whether a READ or WRITE is for the page cache, which maps use.  The kernel names a lock owner in all other READs. */
static bool
is_cached(const struct fuse_request *request)
{
    uint32_t flags = asked(request)->write_flags;
    return request->all->baselines && (is_write(request) ? flags & FUSE_WRITE_CACHE : !(flags & FUSE_READ_LOCKOWNER));
}

static bool
is_uncached_write(const struct fuse_request *request)
{
    return request->io.write && request->all->baselines && !is_cached(request);
}

static void
io_done(struct vmfs_io *io, ssize_t result)
{
    struct fuse_request *request = io->arg;
    if (!io->write && !io->snapshot && is_cached(request))
        vmfs_baselines_fill(request->all->baselines, io, result);
    if (is_uncached_write(request))
        vmfs_baselines_uncached_end(request->all->baselines, &request->uncached, true);
    vmfs_inode_put(io->inode);
    fuse_request_end(request, result);
}

/* Fills in request->io, and has it under way. */
static void
begin(struct fuse_request *request, struct vmfs_inode *inode, uint32_t snapshot)
{
    const struct fuse_write_in *in = asked(request);
    struct vmfs_io *io = &request->io;
    *io = (struct vmfs_io){ .write = is_write(request), .inode = inode, .offset = in->offset, .size = in->size,
                            .data = fuse_request_data(request), .snapshot = snapshot, .done = io_done, .arg = request };
    if (in->flags & O_DIRECT)
        io->flags |= VMFS_IO_DIRECT;
    if (io->write && (in->flags & O_APPEND))
        io->flags |= VMFS_IO_APPEND;
    io->append_at = &fuse_request_left(request)->append_at;
    if (io->write && (in->write_flags & FUSE_WRITE_KILL_SUIDGID))
        io->flags |= VMFS_IO_DROP_SET_ID;
    if (is_uncached_write(request))
        vmfs_baselines_uncached_begin(request->all->baselines, &request->uncached, io);
    else if (!io->write && !snapshot && is_cached(request))
        vmfs_baselines_expect(request->all->baselines, io);
    fuse_request_begin(request);
}

static bool
is_sound(const struct fuse_request *request)
{
    const struct fuse_write_in *in = asked(request);
    return in->size <= VMFS_IO_MAX && in->offset <= INT64_MAX;
}

/* Whether an INTERRUPT is for a READ or WRITE, which cannot be called back; the library knows nothing of them. */
static bool
is_for_data(const struct fuse_request *request)
{
    const struct fuse_interrupt_in *in = (const void *)((const struct fuse_in_header *)fuse_request_header(request) + 1);
    return fuse_request_is_under_way(request->all, in->unique);
}

/* Has the library serve 'request'. */
static void
process(struct fuse_session *session, const struct fuse_request *request)
{
    struct fuse_statx_as_getattr getattr;
    struct fuse_buf buf = { .mem = fuse_request_header(request), .size = request->size };
    if (fuse_statx_is(request)) {
        fuse_statx_as_getattr(request, &getattr);
        buf = (struct fuse_buf){ .mem = &getattr, .size = sizeof getattr };
    }
    fuse_session_process_buf(session, &buf);
}

bool
vmfs_fuse_asks_birth(void)
{
    return current && fuse_statx_is(current);
}

/* --- without waiting ------------------------------------------------------------------------------------------------------------ */

/* Has not begun: the request is to be served elsewhere, unless it was answered when the volume was lost. */
static bool
give_up(struct fuse_request *request, struct vmfs_inode *inode)
{
    if (is_uncached_write(request))
        vmfs_baselines_uncached_end(request->all->baselines, &request->uncached, false);
    vmfs_inode_put(inode);
    if (fuse_request_withdraw(request))
        return false;
    fuse_request_put(request);
    return true;
}

static void
flush_done(struct vmfs_flush *flush, int error)
{
    struct fuse_request *request = flush->arg;
    vmfs_inode_put(flush->inode);
    fuse_request_end(request, error);
}

/* A guest's flush. */
static bool
try_flush(struct vmfs_volume *vol, struct fuse_request *request)
{
    const struct fuse_in_header *header = fuse_request_header(request);
    const struct fuse_fsync_in *in = (const void *)(header + 1);
    struct vmfs_inode *inode;
    if (!(in->fsync_flags & FUSE_FSYNC_FDATASYNC) || header->nodeid == FUSE_ROOT_ID || vmfs_view_is(header->nodeid) ||
        vmfs_inode_get(vol, header->nodeid, (uint32_t)in->fh, &inode))
        return false;
    request->io = (struct vmfs_io){ .write = false };       /* its answer is one of no bytes */
    request->flush = (struct vmfs_flush){ .inode = inode, .done = flush_done, .arg = request };
    fuse_request_begin(request);
    return vmfs_fsync_try(&request->flush) || give_up(request, inode);
}

bool
fuse_data_try(struct vmfs_volume *vol, struct fuse_request *request)
{
    const struct fuse_in_header *header = fuse_request_header(request);
    const struct fuse_write_in *in = asked(request);
    struct vmfs_inode *inode;
    if (header->opcode == FUSE_INTERRUPT && is_for_data(request)) {
        fuse_request_put(request);
        return true;
    }
    if (header->opcode == FUSE_FSYNC)
        return try_flush(vol, request);
    if ((header->opcode != FUSE_READ && header->opcode != FUSE_WRITE) || header->nodeid == FUSE_ROOT_ID ||
        vmfs_view_is(header->nodeid) || !is_sound(request) || (is_write(request) && ((in->flags & O_DSYNC) || is_cached(request))))
        return false;
    if (vmfs_inode_get(vol, header->nodeid, (uint32_t)in->fh, &inode))
        return false;
    begin(request, inode, 0);
    return vmfs_io_try(&request->io) || give_up(request, inode);
}

/* Whether 'request' can mostly be answered from memory. */
static bool
is_quick(struct fuse_request *request)
{
    const struct fuse_in_header *header = fuse_request_header(request);
    if (vmfs_view_is(header->nodeid))
        return false;
    switch (header->opcode) {
    case FUSE_LOOKUP:
        return strcmp((const char *)(header + 1), VMFS_VIEW_NAME) != 0;
    case FUSE_GETATTR:
    case FUSE_GETXATTR:
    case FUSE_CREATE:
    case FUSE_UNLINK:
    case FUSE_FORGET:
    case FUSE_FLUSH:
        return true;
    default:
        return fuse_statx_is(request);
    }
}

/* What is no answer that the kernel expects: it may come from not having waited. */
static bool
is_given_up(const struct fuse_out_header *header)
{
    return header->error && header->error != -ENOENT && header->error != -ENODATA && header->error != -ERANGE;
}

bool
fuse_data_answer(struct fuse_session *session, struct fuse_request *request)
{
    if (!is_quick(request))
        return false;
    current = request;
    fuse_request_left(request)->step = 0;
    haste = IN_HURRY;
    vmfs_hurry(true);
    vmfs_note_change(&fuse_request_left(request)->lsn);
    process(session, request);
    vmfs_note_change(NULL);
    vmfs_hurry(false);
    bool answered = haste == IN_HURRY;
    haste = NO_HURRY;
    current = NULL;
    if (answered) {
        fuse_request_put(request);
    } else {
        fuse_request_left(request)->steps = 0;      /* it counts anew: what was counted was taken back */
        request->done = fuse_request_left(request)->lsn;
    }
    return answered;
}

/* --- on a worker ---------------------------------------------------------------------------------------------------------------- */

/* Any thread may answer it, when another program has let go of a lock. */
static bool
may_wait(const struct fuse_in_header *header)
{
    const struct fuse_lk_in *in = (const void *)(header + 1);
    return header->opcode == FUSE_GETLK ||
           ((header->opcode == FUSE_SETLK || header->opcode == FUSE_SETLKW) && in->lk.type != F_UNLCK);
}

void
fuse_data_serve(struct fuse_session *session, struct fuse_request *request)
{
    const struct fuse_in_header *header = fuse_request_header(request);
    if (header->opcode == FUSE_INTERRUPT)
        fuse_request_interrupted(request->all, ((const struct fuse_interrupt_in *)(header + 1))->unique);
    if (may_wait(header)) {
        int err = fuse_request_wait(request);
        if (err)
            fuse_request_refuse(request, err);
        else
            process(session, request);      /* it may be gone before the library returns */
        return;
    }
    current = request;
    fuse_request_left(request)->step = 0;
    vmfs_note_change(&fuse_request_left(request)->lsn);
    process(session, request);
    vmfs_note_change(NULL);
    if (current)
        fuse_request_put(current);
    current = NULL;
}

ssize_t
fuse_data_reply(struct fuse_requests *all, const struct iovec *iov, int count)
{
    const struct fuse_out_header *header = iov->iov_base;
    bool is_current = current && current->unique == header->unique;     /* else of who waited for a lock, or an INTERRUPT that came late */
    if (is_current && haste == IN_HURRY && is_given_up(header)) {
        haste = GAVE_UP;
        return header->len;
    }
    if (is_current)
        return fuse_request_reply(all, current, iov, count);
    struct fuse_request *waited = fuse_request_waited(all, header->unique);
    ssize_t written = fuse_request_reply(all, waited, iov, count);
    if (waited)
        fuse_request_put(waited);
    return written;
}

struct fuse_left *
vmfs_fuse_serves(void)
{
    return current ? fuse_request_left(current) : NULL;
}

bool
vmfs_fuse_was_done(void)
{
    if (!current || !current->again)
        return current && current->done;
    uint64_t lsn = fuse_request_left(current)->lsn;
    return lsn && lsn <= current->all->lsn;
}

/* A write of a file opened with O_SYNC or O_DSYNC is answered when it is durable: this thread waits for that. */
static void
write_synced(struct fuse_request *request, bool data_only)
{
    struct vmfs_io *io = &request->io;
    ssize_t result = vmfs_io_run(io);
    int err = result > 0 ? vmfs_fsync(io->inode, data_only) : 0;
    io->arg = request;
    io_done(io, err ? err : result);
}

static void
serve(fuse_req_t req, fuse_ino_t node, const struct fuse_file_info *fi)
{
    struct fuse_request *request = current;
    struct vmfs_inode *inode;
    uint32_t snapshot = 0;
    int err = !is_sound(request) ? -EINVAL : vmfs_view_is(node) && !is_write(request) ?
              vmfs_view_file(req, node, &inode, &snapshot) : vmfs_fuse_inode(req, node, fi, &inode);
    if (err) {
        fuse_reply_err(req, vmfs_errno(err));
        return;
    }
    fuse_reply_none(req);       /* the library is through with it */
    current = NULL;
    int sync = is_write(request) ? fi->flags & O_SYNC : 0;
    begin(request, inode, snapshot);
    if (is_write(request) && is_cached(request) && vmfs_baselines_cover(request->all->baselines, &request->io))
        io_done(&request->io, vmfs_baselines_write(request->all->baselines, &request->io));
    else if (sync & O_DSYNC)
        write_synced(request, sync == O_DSYNC);
    else
        vmfs_io_submit(&request->io);
}

void
vmfs_fuse_read(fuse_req_t req, fuse_ino_t node, size_t size, off_t offset, struct fuse_file_info *fi)
{
    (void)size, (void)offset;
    serve(req, node, fi);
}

void
vmfs_fuse_write(fuse_req_t req, fuse_ino_t node, const char *data, size_t size, off_t offset, struct fuse_file_info *fi)
{
    assert(data == fuse_request_data(current));
    (void)data, (void)size, (void)offset;
    serve(req, node, fi);
}
