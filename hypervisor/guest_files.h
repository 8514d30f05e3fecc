/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The files of guests on the volumes.  A volume whose LUN does not answer lets every access hang, and the loop must not: it
 * answers people and other hosts, and beats.  So they are touched only on threads of the volume's own:
 *
 *      guest_host_look()  -> thread: stat, guest.conf, disks -> loop: done(), and while that runs, guest_get(), guest_reload()
 *                                                                      and guest_host_looked() know what was seen
 *      guest_host_work()  -> thread: work() (making, editing, removing, giving disks to QEMU's user) -> loop: done()
 *
 * A volume that does not answer within GUEST_LOOK_MS is passed over: what it has is not known, and guest_get() says so.
 */
#ifndef BOTELLA_HYPERVISOR_GUEST_FILES_H
#define BOTELLA_HYPERVISOR_GUEST_FILES_H

#include "hypervisor/guest.h"

#define GUEST_LOOK_MS   5000
#define GUEST_LIST_MAX  4096

/* What VOLUME/vms/NAME looked like. */
struct guest_look {
    struct guest_look *next;
    char volume[GUEST_PATH_SIZE];
    char name[GUEST_NAME_SIZE];     /* empty: about the volume as a whole, and 'error' is set */
    int error;                      /* 0: the directory is there; -ENOENT; -ETIMEDOUT: the volume does not answer; ... */
    int conf_error;                 /* of guest.conf, as guest_conf_read() */
    char *wrong;                    /* what is wrong with it, a line each; NULL: nothing */
    struct guest_conf conf;         /* if conf_error is 0 */
    char *not_raw;                  /* why a disk cannot be used; only if it was looked at by name */
    struct guest_conf *restart;     /* likewise: guest_folder_for_restart(); NULL: 'conf' must do */
    bool cut_short;                 /* it runs on another host: some 'disks', and the two above, were left out */
    struct guest_look_disk {
        bool there, restoring;
        uint64_t size_bytes, used_bytes;
    } disks[GUEST_DISKS_MAX];
};

/*
 * Looks at the guests 'names' (NULL: all that are there) on 'volume' (a mount point; NULL: every volume).  Texts are copied.
 * 'done' is called from the loop, never from within the call, exactly once; also when the host closes or a volume goes away
 * meanwhile (then it is not among what was seen).  Returns 0 or -ENOMEM: then it is not called.
 */
int guest_host_look(struct guest_host *host, const char *volume, const char *const *names, size_t name_count,
                    void (*done)(void *arg), void *arg) BOT_CHECK_RESULT;
/* The same for one guest of a batch that began at 'batch_ns' (clock_now_ns(); 0: none).  It sees at least what other
 * hosts had done by then, and shares its LUN reads with the rest of the batch. */
int guest_host_look_in_batch(struct guest_host *host, const char *volume, const char *name, uint64_t batch_ns,
                             void (*done)(void *arg), void *arg) BOT_CHECK_RESULT;

/* Ends all looks and work that somebody waits for, as if the volumes had gone away, before those who wait are taken away; no
 * guest is found any more.  guest_host_close() does it too. */
void guest_host_stop_looking(struct guest_host *host);

/* What was seen of 'name' on 'volume', in done(); NULL: it was not looked at.  With name NULL: the first of 'volume' (NULL: of
 * all); go on with ->next. */
const struct guest_look *guest_host_looked(const struct guest_host *host, const char *volume, const char *name);

/*
 * Has 'work' called on the thread of 'volume', then 'done' on the loop with error 0; if the volume goes away before that, done is
 * called with -ECANCELED, and may then touch nothing that 'work', which may still be under way, writes.  Afterwards 'drop' frees
 * 'arg', on either thread.  Returns 0, -ENODEV (no such volume) or -ENOMEM: then none is called.
 */
int guest_host_work(struct guest_host *host, const char *volume, void (*work)(void *arg), void (*done)(void *arg, int error),
                    void (*drop)(void *arg), void *arg) BOT_CHECK_RESULT;
/* The same for work that touches only guest 'name': it may run beside that for other guests. */
int guest_host_work_for(struct guest_host *host, const char *volume, const char *name,
                        void (*work)(void *arg), void (*done)(void *arg, int error),
                        void (*drop)(void *arg), void *arg) BOT_CHECK_RESULT;
/* The same on a thread of its own, for work that may wait for guest_lock(). */
int guest_host_work_alone(struct guest_host *host, const char *volume, void (*work)(void *arg),
                          void (*done)(void *arg, int error), void (*drop)(void *arg), void *arg) BOT_CHECK_RESULT;

#endif
