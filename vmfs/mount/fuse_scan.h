/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Recognizes threads that scan a directory, such as ls -l, find and du.  No I/O.
 *
 * A directory is ordered by a seeded hash, so a thread that looks up many names in ascending order
 * has them from readdir.  The next files are then validated together, and the thread's requests
 * are answered as of that instant (vmfs/as_of.h).  Anything else that the thread does, and any
 * pause in which it could have heard from another host, ends the scan.
 */
#ifndef BOTELLA_VMFS_MOUNT_FUSE_SCAN_H
#define BOTELLA_VMFS_MOUNT_FUSE_SCAN_H

#include <pthread.h>
#include <stdint.h>

#define FUSE_SCANS_MAX 16
#define FUSE_SCAN_LEVELS 12           /* directories of a path */
#define FUSE_SCAN_RUN 16U             /* names in order that make a scan */
#define FUSE_SCAN_PAUSE_NS 2000000ULL /* from an answer to the thread's next request */
#define FUSE_SCAN_AGE_NS 100000000ULL /* of the instant */

struct fuse_scans {
    pthread_mutex_t mutex;
    struct fuse_scan {
        uint32_t thread; /* 0: unused */
        unsigned levels;
        uint64_t seen_ns;
        uint64_t as_of_ns; /* 0: nothing was validated ahead */
        uint64_t ahead;    /* the cookie up to which it was */
        struct fuse_scan_level {
            uint64_t dir, cookie;
            unsigned run;
        } level[FUSE_SCAN_LEVELS];
    } all[FUSE_SCANS_MAX];
};

enum fuse_scan_step {
    FUSE_SCAN_GO_ON,
    FUSE_SCAN_READ_AHEAD, /* validate the entries from this one on, then call fuse_scan_ahead() */
    FUSE_SCAN_ENDED,      /* this lookup is no part of the scan: repeat it as of now */
};

/* For a request that reads names or attributes: returns the instant whose state it must see.
 * 'thread' 0 never scans: it stands for every process outside our PID namespace. */
uint64_t fuse_scan_request(struct fuse_scans *scans, uint32_t thread, uint64_t now_ns);
void fuse_scan_answered(struct fuse_scans *scans, uint32_t thread, uint64_t now_ns);
/* For any other request. */
void fuse_scan_end(struct fuse_scans *scans, uint32_t thread);
/* The thread has found the entry 'cookie' in 'dir'; 0: none.  May be repeated. */
enum fuse_scan_step fuse_scan_lookup(struct fuse_scans *scans, uint32_t thread, uint64_t dir,
                                     uint64_t cookie);
/* The entries up to 'cookie' were validated after 'began_ns'. */
void fuse_scan_ahead(struct fuse_scans *scans, uint32_t thread, uint64_t cookie, uint64_t began_ns);

#endif
