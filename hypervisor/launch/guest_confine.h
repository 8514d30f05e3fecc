/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The user and the Landlock ruleset of a guest's QEMU and swtpm. */
#ifndef BOTELLA_HYPERVISOR_LAUNCH_GUEST_CONFINE_H
#define BOTELLA_HYPERVISOR_LAUNCH_GUEST_CONFINE_H

#include "hypervisor/conf/guest_conf.h"
#include "hypervisor/qemu/qemu_user.h"

#include <jansson.h>
#include <sys/types.h>

#define GUEST_OWNER_NONE ((uid_t)-1)
#define GUEST_OWNER_MIXED ((uid_t)-2)

struct guest;
struct guest_host;

/* What the host's policy says about one launch: guest_host_ops.confine. */
struct guest_confinement {
    bool restricted;
    uid_t zone_uid; /* 0: there is only the shared user */
    bool prefers_zone_user, refuses_shared_user, allows_root;
    char no_restore[400]; /* why a live restore is not allowed; "": it is */
    json_t *paths;        /* { PATH: access of landlock_allow() }; NULL: no ruleset */
    json_t *mounts;       /* { MOUNT POINT: a value that differs for each mount } */
};

void guest_confinement_clear(struct guest_confinement *confinement);

/* Chooses the user.  'owner' is that of the disks if they cannot be given to another one, else
 * GUEST_OWNER_NONE.  Returns 0, or BOT_EREFUSED with 'why'.  Pure. */
int guest_confine_user(const struct guest_confinement *confinement, uid_t shared_uid, uid_t owner,
                       uid_t *ret_uid, char *why, size_t why_size) BOT_CHECK_RESULT;

/* Returns 0, or BOT_EREFUSED with 'why' if a file of the guest in 'folder' is behind a link that
 * its mount does not follow, or is not a regular file.  Of absolute paths, only
 * those below a key of 'mounts' are looked at.  File I/O on volumes. */
int guest_confine_check_files(const char *folder, const struct guest_conf *conf,
                              const json_t *mounts, char *why, size_t why_size) BOT_CHECK_RESULT;

/* Returns a ruleset for 'paths' and what QEMU itself needs, or a negative errno.  May block. */
int guest_confine_ruleset(const json_t *paths, const struct guest_conf *conf) BOT_CHECK_RESULT;

/* Asks guest_host_ops.confine.  Clear '*ret_confinement' whatever the result. */
int guest_confine_ask(const struct guest *guest, const struct guest_conf *conf,
                      struct guest_confinement *ret_confinement) BOT_CHECK_RESULT;
/* On a restricted host, as guest_may_start(); elsewhere 0.  For what a guest is about to get. */
int guest_confine_check(const struct guest *guest, const struct guest_conf *conf, char *why,
                        size_t why_size) BOT_CHECK_RESULT;
/* Frees the ruleset of its last launch. */
void guest_confine_forget(struct guest *guest);
/* A ruleset cannot be widened, so QEMU cannot open files of a volume that was mounted after it. */
bool guest_confine_reaches(const struct guest *guest, const char *mount_point);
/* Returns the user that a start or a failover would get. */
struct qemu_user guest_confine_usual_user(const struct guest_host *host,
                                          const struct guest_confinement *confinement);
/* Whether its QEMU runs, and as the user that all zones share. */
bool guest_has_shared_user(const struct guest *guest);

#endif
