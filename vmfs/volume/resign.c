/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How a copy becomes a volume of its own:
 *
 *      superblock: new uuid, label, identity of the LUN; flag RESIGN      nobody else mounts it from here on
 *      mount, as a host like any other                                    \
 *      recover the slots that were active: replay their journals           >  may be interrupted, and done again
 *      guests: guest.conf with a new UUID; run record: stopped            /
 *      superblock: without the flag
 *
 * All other blocks, and the journals, go on to have the uuid that the volume was made with (vmfs_super_made_as()), so nothing has to be
 * rewritten.  What stands for the volume elsewhere is of this LUN alone and can stay: reservation keys, slots, lock records.
 *
 * The hosts in the slots of a copy were connected to the original, so no reservation has to stay behind to keep them out of this LUN.
 * That is known only if the LUN has another identity and no registrations: not with --force on the original, nor after an interruption.
 *
 * Guests must be others than those of the original, as both may be seen by the same hosts: with the same UUID they would have the same MAC
 * addresses, and those that ran when the copy was made are wanted, so failover would start them at once.
 *
 * Failure modes: a cut in the first write of the superblock leaves a copy that was not touched, or the new superblock in some of its
 * places.  The first valid one counts, so it is one or the other; the second write makes them equal.
 */
#include "vmfs/volume/resign.h"

#include "base/scope.h"
#include "lock/idle.h"
#include "vmfs/space/group.h"
#include "vmfs/volume/gpt.h"
#include "vmfs/volume/recover.h"
#include "vmfs/format/super.h"
#include "vmfs/volume/volume.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <uuid.h>

#define GUESTS_DIR  "vms"
#define CONF_NAME   "guest.conf"
#define CONF_NEW    ".guest.conf.new"
#define LOCK_MS     10000u
#define LABEL_UUID  8                   /* digits of the uuid in a label */

/* --- the superblock ----------------------------------------------------------------------------------------------------------- */

static void
set_identity(struct vmfs_super *super, const struct lun_info *info)
{
    super->lun_id_length = (uint16_t)info->id_length;
    memset(super->lun_id, 0, sizeof super->lun_id);
    memcpy(super->lun_id, info->id, info->id_length);
}

static bool
has_identity(const struct vmfs_super *super, const struct lun_info *info)
{
    return super->lun_id_length == info->id_length && !memcmp(super->lun_id, info->id, info->id_length);
}

static void
set_label(struct vmfs_super *super, const char *label)
{
    char old[VMFS_LABEL_MAX + 1], uuid[UUID_STR_LEN];
    memcpy(old, super->label, sizeof old);
    memset(super->label, 0, sizeof super->label);
    uuid_unparse_lower(super->uuid, uuid);
    if (label)
        snprintf(super->label, sizeof super->label, "%s", label);
    else if (old[0])
        snprintf(super->label, sizeof super->label, "%.*s-%.*s", VMFS_LABEL_MAX - 1 - LABEL_UUID - 1, old, LABEL_UUID, uuid);
}

/* Makes '*super' that of another volume with the same blocks. */
static void
set_uuid(struct vmfs_super *super)
{
    if (!(super->incompat & VMFS_INCOMPAT_MADE_AS))
        memcpy(super->made_as, super->uuid, sizeof super->made_as);
    uuid_generate_random(super->uuid);
    super->incompat |= VMFS_INCOMPAT_MADE_AS | VMFS_INCOMPAT_RESIGN;
}

/* Reads the superblock, and whether the volume could be used but for being a copy. */
static int
find(struct lun *lun, struct lun_queue *queue, struct vmfs_super *ret_super, char *why, size_t why_size)
{
    bool read_only;
    int err = vmfs_super_find(queue, lun->info.size_bytes, ret_super, NULL, why, why_size);
    if (err)
        return err;
    struct vmfs_super super = *ret_super;
    set_identity(&super, &lun->info);
    super.incompat &= ~VMFS_INCOMPAT_RESIGN;
    err = vmfs_super_judge(&super, &lun->info, &read_only, why, why_size);
    if (!err && read_only) {
        snprintf(why, why_size, "volume '%s' uses a feature that this version can only read", super.label);
        err = BOT_EFEATURE;
    }
    return err;
}

/* False also if the array does not say. */
static bool
has_no_registrations(struct lun_queue *queue)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_pr pr = { .keys = keys };
    struct lun_io io = { .op = LUN_PR_READ_KEYS, .pr = &pr };
    return lun_run(queue, &io) >= 0 && (pr.key_count == 0 || lock_keys_are_idle(&pr));
}

static int
write_super(struct lun_queue *queue, struct vmfs_super *super)
{
    struct lock_visit visit;
    int err = lock_idle_enter(queue, &visit);
    if (!err)
        err = vmfs_super_write(queue, super);
    lock_idle_leave(&visit);
    return err;
}

/* One that was interrupted goes on with what it has; and writes nothing here, as the LUN may be reserved by whoever was interrupted. */
static int
begin(struct lun *lun, const struct vmfs_resign_options *options, bool *ret_unused_copy, struct vmfs_super *ret_before, char *why,
      size_t why_size)
{
    struct lun_queue *queue;
    struct vmfs_super super;
    int err = lun_queue_open(lun, &(struct lun_queue_options){ .role = "tool" }, &queue);
    if (err)
        return err;
    err = find(lun, queue, &super, why, why_size);
    *ret_unused_copy = !err && !has_identity(&super, &lun->info) && has_no_registrations(queue);
    if (!err && (!(super.incompat & VMFS_INCOMPAT_RESIGN) || !has_identity(&super, &lun->info))) {
        *ret_before = super;
        set_uuid(&super);
        set_identity(&super, &lun->info);
        set_label(&super, options->label);
        err = write_super(queue, &super);
        ret_before->sequence = super.sequence;
    }
    lun_queue_close(queue);
    return err;
}

/* The replayed journals can take the room that vmfs_resign_check_room() saw.  It is a copy again, and can still replace its original. */
static int
undo(struct lun *lun, struct vmfs_super *before)
{
    struct lun_queue *queue = NULL;
    int err = lun_queue_open(lun, &(struct lun_queue_options){ .role = "tool" }, &queue);
    if (!err)
        err = write_super(queue, before);
    lun_queue_close(queue);
    return err;
}

/* Everything is as it shall be: it is a volume like any other. */
static int
finish(struct vmfs_volume *vol, const struct vmfs_resign_options *options, struct vmfs_super *ret_super)
{
    struct vmfs_lock *lock;
    struct vmfs_super super;
    SCOPED_LOCK(&vmfs_mounted_of(vol)->follow_mutex);
    int err = vmfs_sync_all(vol);
    if (!err)
        err = vmfs_volume_lock(vol, LOCK_MS, &lock);
    if (err)
        return err;
    err = vmfs_super_find(vol->queue, lun_size(vol->lun), &super, NULL, NULL, 0);
    if (!err) {
        super.incompat &= ~VMFS_INCOMPAT_RESIGN;
        if (options->label)
            set_label(&super, options->label);
        err = vmfs_gpt_follow(vol->queue, lun_size(vol->lun), &super);
    }
    if (!err)
        err = vmfs_super_write(vol->queue, &super);
    int end = vmfs_volume_unlock(vol, lock);
    *ret_super = super;
    return err ? err : end;
}

/* --- guests ------------------------------------------------------------------------------------------------------------------- */

struct renewing {
    struct vmfs_volume *vol;
    const struct vmfs_resign_options *options;
    uint64_t cookie;
    bool more, relinking;
    int err;
    char *why;
    size_t why_size;
};

/* The whole of a small file, as text; to be freed. */
static int
read_text(struct vmfs_inode *file, const struct stat *st, char **ret_text)
{
    if (st->st_size > VMFS_IO_MAX)
        return -EFBIG;
    char *text = calloc(1, (size_t)st->st_size + 1);
    if (!text)
        return -ENOMEM;
    ssize_t size = vmfs_read(file, 0, text, (size_t)st->st_size);
    if (size < 0) {
        free(text);
        return (int)size;
    }
    *ret_text = text;
    return 0;
}

/* Puts a new guest.conf in the place of that in 'dir', with the same owner and permissions. */
static int
write_conf(struct vmfs_inode *dir, const struct stat *old, const char *text)
{
    const struct vmfs_new what = { .mode = old->st_mode, .uid = old->st_uid, .gid = old->st_gid };
    struct vmfs_inode *file;
    int err = vmfs_unlink(dir, CONF_NEW);
    if (!err || err == -ENOENT)
        err = vmfs_make(dir, CONF_NEW, &what, &file);
    if (err)
        return err;
    ssize_t size = vmfs_write(file, 0, text, strlen(text));
    err = size < 0 ? (int)size : (size_t)size < strlen(text) ? -ENOSPC : vmfs_fsync(file, false);
    vmfs_inode_put(file);
    return err ? err : vmfs_rename(dir, CONF_NEW, dir, CONF_NAME, 0);
}

static int
renew_conf(const struct renewing *r, struct vmfs_inode *dir, const char *name, uint8_t ret_uuid[16])
{
    CLEANUP_FREE char *text = NULL, *new = NULL;
    struct vmfs_inode *conf;
    struct stat st;
    int err = vmfs_lookup(dir, CONF_NAME, &conf);
    if (err)
        return err;
    err = vmfs_stat(conf, &st);
    if (!err)
        err = S_ISREG(st.st_mode) ? read_text(conf, &st, &text) : -ENOENT;
    vmfs_inode_put(conf);
    if (!err)
        err = r->relinking ? r->options->relink(r->options->arg, text, &new)
                           : r->options->renew(r->options->arg, name, text, &new, ret_uuid);
    return err || !new ? err : write_conf(dir, &st, new);
}

static bool
renew_guest(void *arg, const char *name, uint64_t number, uint32_t generation, uint8_t type, uint64_t cookie)
{
    struct renewing *r = arg;
    struct vmfs_inode *dir;
    uint8_t uuid[16] = { 0 };
    r->cookie = cookie;
    r->more = true;
    if (type != DT_DIR)
        return true;
    r->err = vmfs_inode_get(r->vol, number, generation, &dir);
    if (r->err)
        return false;
    r->err = renew_conf(r, dir, name, uuid);
    vmfs_inode_put(dir);
    if (r->err == -ENOENT) {                /* a folder, not a guest */
        r->err = 0;
        return true;
    }
    if (!r->err && !r->relinking)
        r->err = vmfs_guest_renew(r->vol, name, uuid, r->options->by);
    if (r->err)
        snprintf(r->why, r->why_size, "guest %s of the copy cannot be changed: %s", name, bot_strerror(r->err));
    return !r->err;
}

static int
renew_guests(struct renewing *r)
{
    struct vmfs_inode *guests;
    int err = vmfs_walk(r->vol, GUESTS_DIR, &guests);
    if (err)
        return err == -ENOENT ? 0 : err;
    do {
        r->more = false;
        err = vmfs_readdir(guests, r->cookie, renew_guest, r);
    } while (!err && !r->err && r->more);
    vmfs_inode_put(guests);
    return err ? err : r->err;
}

/* --- the whole ---------------------------------------------------------------------------------------------------------------- */

int
vmfs_resign_check_room(struct lun_queue *queue, const struct vmfs_super *super)
{
    if (super->incompat & VMFS_INCOMPAT_MADE_AS)    /* an earlier resignature has left its journal; after mkfs -U, undo() has to do */
        return 0;
    return vmfs_journal_check_room(&(struct vmfs_volume){ .queue = queue, .super = *super });
}

int
vmfs_resign(struct lun *lun, const struct vmfs_resign_options *options, struct vmfs_super *ret_super, char *why, size_t why_size)
{
    struct vmfs_mount_options mount = { .host_name = "resign", .resigns = true };
    struct renewing renewing = { .options = options, .why = why, .why_size = why_size };
    struct vmfs_super before = { 0 };
    bool unused_copy = false;
    if (uuid_parse(VMFS_RESIGN_HOST_ID, mount.host_uuid))
        return -EINVAL;
    int err = begin(lun, options, &unused_copy, &before, why, why_size);
    if (!err)
        err = vmfs_mount(lun, &mount, &renewing.vol, why, why_size);
    if (err == -ENOSPC && before.sequence && undo(lun, &before))
        snprintf(why, why_size, "the copy is full, and its resignature could not be undone: make a new copy");
    if (err)
        return err;
    err = vmfs_recover_all(vmfs_lockspace(renewing.vol), vmfs_super(renewing.vol), why, why_size);
    if (!err && unused_copy)
        lockspace_forget_fenced(vmfs_lockspace(renewing.vol));
    if (!err)
        err = renew_guests(&renewing);
    renewing.cookie = 0;
    renewing.relinking = true;
    if (!err && options->relink)
        err = renew_guests(&renewing);
    if (!err)
        err = finish(renewing.vol, options, ret_super);
    int end = vmfs_unmount(renewing.vol);
    return err ? err : end;
}

int
vmfs_resign_same(struct lun *lun, const char *label, struct vmfs_super *ret_super, char *why, size_t why_size)
{
    struct lun_queue *queue;
    int err = lun_queue_open(lun, &(struct lun_queue_options){ .role = "tool" }, &queue);
    if (err)
        return err;
    err = find(lun, queue, ret_super, why, why_size);
    if (!err && ret_super->incompat & VMFS_INCOMPAT_RESIGN) {
        snprintf(why, why_size, "volume '%s' has an interrupted resignature: finish it without --replace", ret_super->label);
        err = BOT_EREFUSED;
    }
    struct lock_visit visit = { 0 };
    if (!err)
        err = lock_idle_enter(queue, &visit);
    if (!err) {
        set_identity(ret_super, &lun->info);
        if (label)
            set_label(ret_super, label);
        err = vmfs_gpt_follow(queue, lun->info.size_bytes, ret_super);
    }
    if (!err)
        err = vmfs_super_write(queue, ret_super);
    lock_idle_leave(&visit);
    lun_queue_close(queue);
    return err;
}
