/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella-qualify: carries out one step of a qualification on this host. */
#ifndef BOTELLA_QUALIFY_STEP_H
#define BOTELLA_QUALIFY_STEP_H

#include "base/op.h"
#include "base/rpc.h"
#include "base/table.h"
#include "lun/lun.h"
#include "qualify/qualify.h"

#include <limits.h>

#define STEP_WAIT_MS 120000 /* for another host or a path */
#define STEP_POLL_MS 100

struct step {
    struct op op;
    const char *source, *host;
    struct lun_options options;
    char initiator[512];    /* the name that its mounts log in with */
    char secret_file[64];   /* holds the argument "chap" during this step */
    char folder[1024];      /* RUN-DIR/qualify, which exists during a qualification */
    char mount_point[1100]; /* in that folder */
    struct lun *lun;
    struct lun_queue *queue;
};

/* Every function returns whether it has succeeded, and else has called one of these two. */
#define step_error(step, ...) (step_note(step, "error", __VA_ARGS__), false)   /* proves nothing */
#define step_unsafe(step, ...) (step_note(step, "unsafe", __VA_ARGS__), false) /* is a finding */

/* main.c.  The first text for a key stays. */
void step_note(struct step *step, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void step_number(struct step *step, const char *key, uint64_t value);
/* Runs a program of sbin.  Returns its exit code, or -1; unless that is 0, it notes an error. */
int step_run(struct step *step, const char **argv);

/* step_lun.c */
bool step_open_volume(struct step *step); /* opens the LUN if it has a test volume */
void step_close_lun(struct step *step);
bool step_inspect(struct step *step);
bool step_format(struct step *step);
bool step_write_fenced(struct step *step);
bool step_erase(struct step *step);

/* step_mount.c */
bool step_claim(struct step *step);
bool step_release(struct step *step);
bool step_mount_from(struct step *step, const char *source);
bool step_mount(struct step *step);
bool step_unmount(struct step *step);
bool step_confirm_unused(struct step *step);
bool step_fsck(struct step *step);
/* Opens a file of the test volume for direct I/O.  Returns -1 after an error. */
int step_open_file(struct step *step, const char *name, int flags);

/* step_count.c */
bool step_count_caw(struct step *step);
bool step_count_flock(struct step *step);

/* step_fence.c */
bool step_fence(struct step *step);
bool step_be_fenced(struct step *step);
bool step_stand_by(struct step *step);

/* step_paths.c */
bool step_cut_paths(struct step *step);
void step_restore_paths(struct step *step); /* after an interrupted qualification */

/* step_guest.c */
bool step_install_guest(struct step *step);
bool step_read_guest(struct step *step);

#endif
