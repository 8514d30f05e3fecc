/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The disks of a restore point or snapshot, served read-only over NBD.  Nothing here looks at what
 * a disk contains. */
#ifndef BOTELLA_BACKUP_FILES_DISKS_H
#define BOTELLA_BACKUP_FILES_DISKS_H

#include "backup/reader.h"
#include "backup/worker/job.h"
#include "hypervisor/conf/guest_conf.h"

#include <pthread.h>

struct files_disks;

struct files_disk {
    struct files_disks *all;
    struct backup_reader *reader; /* NULL: 'fd' is a snapshot's file */
    int fd, socket;
    uint64_t size;
    pthread_t thread;
    bool is_served;
};

struct files_disks {
    struct backup_store *store;
    struct backup_point *point; /* NULL: a snapshot */
    struct files_disk items[GUEST_DISKS_MAX];
    size_t count;
    json_t *names;           /* an array with the file name of each item */
    json_t *warnings;        /* an array of texts */
    pthread_mutex_t reading; /* a store is for one thread */
    pthread_mutex_t failing; /* guards what follows */
    int error;               /* of the last read that has failed */
    struct target_error why;
};

/* Opens the restore point of the job's arguments, or their snapshot in "folder" of its context.
 * Each disk gets a socket, which is yet to be bound.  Close them also after an error. */
int files_disks_open(struct backup_job *job, struct files_disks *ret_disks) BOT_CHECK_RESULT;
/* Starts to serve them, once their sockets are listening. */
int files_disks_serve(struct backup_job *job, struct files_disks *disks) BOT_CHECK_RESULT;
/* Returns the error of a read that has failed since the last call, with '*why'; or 0. */
int files_disks_failure(struct files_disks *disks, struct target_error *why);
/* Their clients must be gone. */
void files_disks_close(struct files_disks *disks);

#endif
