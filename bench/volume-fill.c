/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes empty files on a volume, 1000 in a directory, faster than it goes through a mount.
 *
 *      volume-fill [-j] FILES SOURCE
 *
 *          -j  nothing is written home, and as soon as the journal is full the process ends as if it had been killed: what there is to
 *              replay cannot be more
 *
 * Prints one JSON object: files (how many it made), journal_bytes (in use at the end).  The host is the one that bench/lib.sh mounts as.
 */
#include "vmfs/core.h"
#include "vmfs/meta/journal_private.h"
#include "vmfs/vmfs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uuid.h>

#define HOST          "00000000-0000-4000-8000-00000000bbbb"
#define FILES_IN_DIR  1000u
#define FILES_IN_SYNC 32u           /* a commit has room for more */
#define ROOM_LEFT     32u           /* the journal is full when a 32th of it is left: what it keeps for itself */

struct fill {
    struct vmfs_volume *vol;
    struct vmfs_inode *root, *dir;
    unsigned long files, made;
    bool journal;
};

static int
make(struct vmfs_inode *dir, const char *kind, unsigned long number, mode_t mode, struct vmfs_inode **ret_inode)
{
    const struct vmfs_new what = { .mode = mode };
    char name[32];
    snprintf(name, sizeof name, "%s-%lu", kind, number);
    return vmfs_make(dir, name, &what, ret_inode);
}

/* Nothing goes home from now on but when somebody waits for room. */
static void
keep_in_journal(struct vmfs_journal *journal)
{
    pthread_mutex_lock(&journal->mutex);
    journal->options.no_background = true;
    journal->lsn_old = 0;
    pthread_mutex_unlock(&journal->mutex);
}

static bool
is_full(const struct fill *fill, struct vmfs_journal_stats *stats)
{
    vmfs_journal_stats(fill->vol, stats);
    return stats->used_bytes + stats->size_bytes / ROOM_LEFT > stats->size_bytes;
}

static int
run(struct fill *fill)
{
    struct vmfs_journal_stats stats = { 0 };
    int err = 0;
    if (fill->journal)
        keep_in_journal(fill->vol->journal);
    for (; !err && fill->made < fill->files; fill->made++) {
        struct vmfs_inode *file = NULL;
        if (fill->made % FILES_IN_DIR == 0) {
            vmfs_inode_put(fill->dir);
            fill->dir = NULL;
            err = make(fill->root, "directory", fill->made / FILES_IN_DIR, S_IFDIR | 0755, &fill->dir);
        }
        if (!err)
            err = make(fill->dir, "file", fill->made, S_IFREG | 0644, &file);
        vmfs_inode_put(file);
        if (!err && fill->journal && fill->made % FILES_IN_SYNC == 0) {
            err = vmfs_sync_all(fill->vol);
            if (!err && is_full(fill, &stats))
                break;
        }
    }
    vmfs_journal_stats(fill->vol, &stats);
    printf("{\"files\": %lu, \"journal_bytes\": %lu}\n", fill->made, (unsigned long)stats.used_bytes);
    fflush(stdout);
    if (!err && fill->journal)
        _exit(0);
    return err;
}

static int
mount_and_run(struct fill *fill, struct lun *lun, char *why, size_t why_size)
{
    struct vmfs_mount_options options = { .host_name = "bench" };
    if (uuid_parse(HOST, options.host_uuid))
        return -EINVAL;
    int err = vmfs_mount(lun, &options, &fill->vol, why, why_size);
    if (err)
        return err;
    err = vmfs_inode_get(fill->vol, vmfs_root(fill->vol), 0, &fill->root);
    if (!err)
        err = run(fill);
    vmfs_inode_put(fill->dir);
    vmfs_inode_put(fill->root);
    int end = vmfs_unmount(fill->vol);
    return err ? err : end;
}

int
main(int argc, char **argv)
{
    struct fill fill = { 0 };
    struct lun *lun = NULL;
    char why[256] = "";
    int option;
    while ((option = getopt(argc, argv, "j")) == 'j')
        fill.journal = true;
    if (option == -1 && optind + 2 == argc)
        fill.files = strtoul(argv[optind], NULL, 10);
    if (!fill.files) {
        fprintf(stderr, "usage: volume-fill [-j] FILES SOURCE\n");
        return 2;
    }
    int err = lun_open(argv[optind + 1], &(struct lun_options){ .host_id = HOST }, &lun, why, sizeof why);
    if (!err)
        err = mount_and_run(&fill, lun, why, sizeof why);
    if (err)
        fprintf(stderr, "volume-fill: %s: %s\n", argv[optind + 1], why[0] ? why : bot_strerror(err));
    lun_close(lun);
    return err ? 1 : 0;
}
