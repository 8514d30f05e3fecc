/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The register of who exists: the one walk over the guests that volumes store, whether they are
 * here, in the recycle bin or at another site.  survey.h has the proofs that are built on it.
 *
 * It reads the volumes: not for the loop.
 */
#ifndef BOTELLA_HYPERVISOR_BIN_REGISTER_H
#define BOTELLA_HYPERVISOR_BIN_REGISTER_H

#include "hypervisor/bin/survey.h"
#include "hypervisor/bin/tree.h"

#define SITE_FOLDER ".replicas" /* docs/reference/replica-format.md */

struct registered {
    enum survey_state state;
    const struct volume_ref *volume;
    const char *name;
    const char *uuid;   /* of a replica's folder; else the definition's, perhaps invalid, or "-" */
    const char *site;   /* of SURVEY_AWAY and SURVEY_POINT; else "" */
    const char *entry;  /* of SURVEY_BINNED, its ID; else "" */
    const char *title;  /* "guest web", "guest web (at site west)" */
    const char *folder; /* that has its files */
    const char *path;   /* of its definition */
    int error;          /* why that cannot be read */
    const char *text;   /* the definition; "" after an error, or if a replica has none */
    size_t size;
    json_t *values; /* its keys */
};

/* An error ends the walk, which returns it. */
typedef int register_visitor(void *arg, const struct registered *guest);

/* Visits the guests of 'volume' that are in one of 'states'.  After an error it writes 'why',
 * unless 'visit' has done so. */
int register_on(const struct volume_ref *volume, unsigned states, register_visitor *visit,
                void *arg, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* The same for each volume of 'survey' that 'home' reaches; with NULL, for all. */
int register_each(const struct bin_survey *survey, const struct volume_ref *home, unsigned states,
                  register_visitor *visit, void *arg, char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;

/* Returns the record with the highest generation that the volumes of 'survey' have about the guest
 * 'uuid' for 'site', or NULL. */
json_t *register_record(const struct bin_survey *survey, const char *site, const char *uuid);
/* Returns { "N": FILE } for the disks of the guest that have stayed at another site. */
json_t *register_left_out(const struct bin_survey *survey, const char *uuid);

/* Whether 'volume' has files of replicas.  Locks, records and empty folders do not count. */
int register_has_replicas(const struct volume_ref *volume, bool *ret_has,
                          char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;
/* Copies the records that only 'volume' has to another volume of its zone, if there is one. */
int register_save_records(const struct bin_survey *survey, const struct volume_ref *volume,
                          char why[BIN_WHY_SIZE]) BOT_CHECK_RESULT;

#endif
