/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who QEMU runs as.
 *
 * Guests' disks belong to that user, and while a guest moves two hosts have them open: its number must be the same on all
 * hosts.  So it is a fixed one, which no host has to be told and no distribution or systemd gives to anybody.  The user needs no
 * entry in /etc/passwd.  A host that has one, of the name QEMU_USER, uses the number in there: that is the way out where
 * QEMU_USER_ID is somebody's.
 */
#ifndef BOTELLA_HYPERVISOR_QEMU_QEMU_USER_H
#define BOTELLA_HYPERVISOR_QEMU_QEMU_USER_H

#include "base/err.h"

#include <stddef.h>
#include <sys/types.h>

#define QEMU_USER "botella-qemu"
#define QEMU_USER_ID 74210              /* user and group */
#define QEMU_ZONE_USER_FIRST 2100000000u
#define QEMU_ZONE_USERS (1u << 24)
#define QEMU_GROUPS_MAX 32

struct qemu_user {
    uid_t uid;                          /* 0: QEMU runs as we do */
    gid_t gid;
    gid_t groups[QEMU_GROUPS_MAX];      /* with that of /dev/kvm */
    int group_count;
};

/* Finds out who QEMU runs as on this host.  Returns 0, or BOT_ECONFIG with a sentence in 'why'. */
int qemu_user_find(struct qemu_user *ret_user, char *why, size_t why_size) BOT_CHECK_RESULT;

/* The user of the guests of 'zone' ("": of none), the same on all hosts.  It has the groups of the shared user. */
uid_t qemu_user_of_zone(const char *zone);

/* For a QEMU without a guest: a user that owns nothing, or uid 0 if we are not root.  For any thread. */
struct qemu_user qemu_user_for_probe(void);

#endif
