/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What other guests need of the files that are about to be deleted.  A survey is what botellad's
 * loop knows, copied for a thread or a helper as a JSON object with the members of its struct.
 *
 * The functions that take 'why' ask the register (register.h) about those volumes: not for the
 * loop.
 */
#ifndef BOTELLA_HYPERVISOR_BIN_SURVEY_H
#define BOTELLA_HYPERVISOR_BIN_SURVEY_H

#include "base/err.h"
#include "base/volume_ref.h"

#include <jansson.h>
#include <stdbool.h>

#define BIN_WHY_SIZE 1024
#define MOVE_CONF_OLD ".guest.conf.moved" /* the definition during the switch of a move */

/* Where a guest is.  In each state it keeps its UUID and all that its definition names. */
enum survey_state {
    SURVEY_HERE = 1,
    SURVEY_BINNED = 2,
    SURVEY_AWAY = 4,    /* it is a replica, with the definition that it last had here, if any */
    SURVEY_POINT = 8,   /* the same, with the definition of its newest received point */
    SURVEY_MOVING = 16, /* with SURVEY_HERE: also at its old place during the switch of a move */
    SURVEY_LIVING = SURVEY_HERE | SURVEY_AWAY | SURVEY_POINT,
    SURVEY_ANY = SURVEY_LIVING | SURVEY_BINNED,
};

struct bin_survey {
    struct volume_refs volumes; /* those that respond on this host */
    struct volume_refs unseen;  /* the other volumes of the cluster */
    json_t *guests;             /* the inventory: [{name, uuid, volume (a label)}] */
    json_t *sites; /* what each paired site has activated: {SITE: {UUID: generation}} */
};

/* 'json' is taken over.  If it is NULL, or without memory, no volume responds. */
struct bin_survey survey_decode(json_t *json);
void survey_clear(struct bin_survey *survey);
#define CLEANUP_SURVEY __attribute__((cleanup(survey_clear)))

/* Writes the message into 'why' and returns 'error'. */
int bin_fail(char why[BIN_WHY_SIZE], int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same with "PATH: text of the error", unless 'error' is 0. */
int bin_fail_at(char why[BIN_WHY_SIZE], int error, const char *path);

/* Returns the volume with this label or mount point, or NULL. */
const struct volume_ref *survey_volume(const struct bin_survey *survey, const char *name);
/* Whether the zones let a guest on one of these volumes use files on the other. */
bool survey_reaches(const struct volume_ref *volume, const struct volume_ref *other);

/* In the following, guest 'name' on 'home' is the one that asks, and is not counted.  Any error
 * other than the one named means that there is no proof. */

/* -EEXIST: another guest here has 'uuid', or may have it, or survey_check_away() fails. */
int survey_check_uuid(const struct bin_survey *survey, const struct volume_ref *home,
                      const char *name, const char *uuid, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* -EEXIST: another guest here has it.  Passes over definitions that are unreadable or have no
 * valid UUID, and also finds a guest that is being moved or renamed. */
int survey_find_uuid(const struct bin_survey *survey, const struct volume_ref *home,
                     const char *name, const char *uuid, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* -EEXIST: it is the UUID of a replica of a paired site. */
int survey_check_away(const struct bin_survey *survey, const struct volume_ref *home,
                      const char *uuid, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* -EEXIST: another guest may need disks/UUID.  That is any with this UUID that is here or away,
 * or that another site has taken over.  One in the recycle bin counts if it has left a disk on
 * 'volume' (may be NULL). */
int survey_check_disks(const struct bin_survey *survey, const struct volume_ref *home,
                       const char *name, const char *uuid, const struct volume_ref *volume,
                       char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* -EBUSY: the definition of another guest in one of 'states', or a symbolic link in its folder,
 * leads to or below one of 'paths'.  An ejected CD does not count. */
int survey_check_paths(const struct bin_survey *survey, const struct volume_ref *home,
                       const char *name, unsigned states, const json_t *paths,
                       char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;

/* What to do about a guest in this state that needs something. */
const char *survey_remedy(enum survey_state state);

/* Whether 'text' names 'path' or something below it, also as a host would that mounts the volume
 * elsewhere.  No I/O. */
bool survey_text_names(const struct bin_survey *survey, const char *text, const char *path);

#endif
