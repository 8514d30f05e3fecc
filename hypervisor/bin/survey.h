/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What other guests need of the files that are about to be deleted.  A survey is what botellad's
 * loop knows, copied for a thread:
 *
 *      { volumes: [{label, zone, mount_point}],    those that respond on this host
 *        unseen: [{label, zone}],                  the other volumes of the cluster
 *        guests: [{name, uuid, volume}] }          the inventory; "volume" is a label
 *
 * The functions that take 'why' read the definitions on those volumes: not for the loop.
 */
#ifndef BOTELLA_HYPERVISOR_BIN_SURVEY_H
#define BOTELLA_HYPERVISOR_BIN_SURVEY_H

#include "base/err.h"

#include <jansson.h>
#include <stdbool.h>

#define BIN_WHY_SIZE 1024
#define MOVE_CONF_OLD ".guest.conf.moved" /* the definition during the switch of a move */

/* Writes the message into 'why' and returns 'error'. */
int bin_fail(char why[BIN_WHY_SIZE], int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same with "PATH: text of the error", unless 'error' is 0. */
int bin_fail_at(char why[BIN_WHY_SIZE], int error, const char *path);

/* Returns the member of "volumes" with this label or mount point, or NULL. */
const json_t *survey_volume(const json_t *survey, const char *name);
/* Whether the zones let a guest on one of these volumes use files on the other. */
bool survey_reaches(const json_t *volume, const json_t *other);

/* In the following, guest 'name' on 'home' is the one that asks, and is not counted.  Any error
 * other than the one named means that there is no proof. */

/* -EEXIST: another guest has 'uuid', or may have it. */
int survey_check_uuid(const json_t *survey, const json_t *home, const char *name, const char *uuid,
                      char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* The same, but passes over definitions that are unreadable or have no valid UUID, and also
 * finds a guest that is being moved or renamed. */
int survey_find_uuid(const json_t *survey, const json_t *home, const char *name, const char *uuid,
                     char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* -EBUSY: the definition of another guest, or a symbolic link in its folder, leads to or below one
 * of 'paths'.  An ejected CD does not count. */
int survey_check_paths(const json_t *survey, const json_t *home, const char *name,
                       const json_t *paths, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;

/* Whether 'text' names 'path' or something below it, also as a host would that mounts the volume
 * elsewhere.  No I/O. */
bool survey_text_names(const json_t *survey, const char *text, const char *path);

#endif
