/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a pairing stores about one guest, in VOLUME/.replicas/SITE/ (replica-format.md):
 *
 *      UUID/           the replica, unless the guest is active here
 *      UUID.disks/     on any volume: its files that belong in disks/UUID there
 *      UUID.json       the record
 *      UUID.lock       held by whoever sends, receives or changes the guest's role
 *      UUID.want       held by whoever waits for that; a receiver then gives up
 */
#ifndef BOTELLA_SITES_REPLICA_H
#define BOTELLA_SITES_REPLICA_H

#include "hypervisor/bin/register.h"
#include "sites/folder.h"

struct site_replica {
    struct site_folder folder;
    char uuid[37];  /* in lower case */
    bool exists;    /* its folder */
    json_t *record; /* an empty object if there is none */
    json_t *points; /* newest first */
    bool is_locked; /* site_replica_lock() was called, so the descriptors are set or -1 */
    int lock_fd, want_fd;
};

/* Fails with -ENODEV if another host has a volume of the zone that this one lacks. */
int site_check_volumes(const struct site *site) BOT_CHECK_RESULT;

/* Looks for the replica on all volumes, and loads it.  If there is none, it is placed on 'volume';
 * folder.volume stays NULL if that is.  Clear it also after an error. */
int site_replica_find(const struct site *site, const char *uuid, const struct volume_ref *volume,
                      struct site_replica *ret_replica) BOT_CHECK_RESULT;

/* The same, but always on 'volume', and without its points: for a guest that is active there. */
int site_replica_of_guest(const struct site *site, const char *uuid,
                          const struct volume_ref *volume,
                          struct site_replica *ret_replica) BOT_CHECK_RESULT;

/* Locks it, loads it again, and settles an interrupted change of role.  -EBUSY after 'wait_ms'. */
int site_replica_lock(struct site_replica *replica, unsigned wait_ms) BOT_CHECK_RESULT;
/* Finds the replica, and locks it if it exists.  The caller checks 'exists', and clears it. */
int site_replica_open(const struct site *site, const char *uuid, unsigned wait_ms,
                      struct site_replica *ret_replica) BOT_CHECK_RESULT;
/* Reads its record, whether it exists, and its points again. */
int site_replica_reload(struct site_replica *replica) BOT_CHECK_RESULT;

/* Locks another file of the pairing.  -EBUSY after 'wait_ms'. */
int site_lock_file(const struct site *site, int fd, unsigned wait_ms) BOT_CHECK_RESULT;

/* Whether another process waits for the lock.  It fits site_link_watch(). */
bool site_replica_is_wanted(void *replica);

/* Adds 'changes' (taken over) to the record, durably. */
int site_replica_note(struct site_replica *replica, json_t *changes) BOT_CHECK_RESULT;

/*
 * Files on other volumes are in disks/UUID for as long as the folder is a guest's.  They go there
 * before the folder is renamed to vms/, and come back after it has left.  Meanwhile the record's
 * "outside" names them, and whoever locks the replica fetches them back.
 */

/* Notes the files of 'folder' that are about to change places. */
int site_replica_note_outside(struct site_replica *replica,
                              const struct site_folder *folder) BOT_CHECK_RESULT;
/* Removes that note. */
int site_replica_forget_outside(struct site_replica *replica) BOT_CHECK_RESULT;
/* Loads it again, and fetches those files. */
int site_replica_gather(struct site_replica *replica) BOT_CHECK_RESULT;
/* Moves its files to disks/UUID, where it replaces none. */
int site_replica_disperse(struct site_replica *replica) BOT_CHECK_RESULT;

/* Deletes the folder with its parts, and the record. */
int site_replica_delete(struct site_replica *replica) BOT_CHECK_RESULT;

/* Unlocks it.  Accepts one that is all zeros. */
void site_replica_clear(struct site_replica *replica);
#define CLEANUP_REPLICA __attribute__((cleanup(site_replica_clear)))

/* Whether a volume has .replicas/SITE/UUID followed by 'suffix'. */
bool site_stores(const struct site *site, const char *uuid, const char *suffix);
/* Returns {UUID: true} of all that have a record or a folder. */
int site_replica_uuids(const struct site *site, json_t **ret_uuids) BOT_CHECK_RESULT;

#endif
