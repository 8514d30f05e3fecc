/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The operation "generations" (replica-format.md): which guests exist at the other site. */
#ifndef BOTELLA_SITES_CENSUS_H
#define BOTELLA_SITES_CENSUS_H

#include "sites/link.h"
#include "sites/wire.h"

struct site_census {
    /* The question.  Name only guests that the other site knows of: it can claim any UUID. */
    json_t *uuids;                  /* {UUID: whether it is known to be deleted} */
    bool asks_backups;              /* the answer is to have "backed_up" */
    bool has_news;                  /* the other site is to ask back */
    unsigned connect_ms, answer_ms; /* time limits */

    /* The answer. */
    json_t *generations; /* {UUID: generation} of the guests that were activated there */
    json_t *claims;      /* the same, with those that a failover is about to activate */
    json_t *witness;     /* the URL of its witness, or NULL */
    json_t *guests;      /* {UUID: {state, running?, backed_up?}}; NULL from an earlier release */
    json_int_t time_ms;  /* when it was asked */
    unsigned round_trip_ms;
    bool is_silent; /* no host has responded within 'connect_ms' */
};

/* Asks the question, and fills in the answer.  site_census_clear() frees the JSON of both. */
int site_census_ask(const struct site *site, struct site_census *census) BOT_CHECK_RESULT;
/* Whether the answer has this state for the guest: "guest", "replica", "deleted" or "none". */
bool site_census_says(const struct site_census *census, const char *uuid, const char *state);
/* Notes in the replicas which of their guests were deleted, and which are back. */
void site_census_note(const struct site *site, const struct site_census *census);
void site_census_clear(struct site_census *census);
#define CLEANUP_CENSUS __attribute__((cleanup(site_census_clear)))

/* Adds this site's claims (claims.h) to an object. */
int site_census_list_claims(const struct site *site, json_t *claims) BOT_CHECK_RESULT;
/* Handles the request "generations". */
int site_census_answer(const struct site *site, struct site_link *link,
                       const json_t *request) BOT_CHECK_RESULT;

/* Returns when the guest of a replica's record was found to be deleted, or 0. */
json_int_t site_deleted_ms(const json_t *record);
/* Returns "left_out" of a record, for the sender's definition and the keys dropped from it. */
json_t *site_left_out(const char *conf, const json_t *dropped);
/* Refuses one more replica if a census could not cover it. */
int site_census_check_room(const struct site *site) BOT_CHECK_RESULT;

#endif
