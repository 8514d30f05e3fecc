/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether all steps of a move can succeed, before the first.  Nothing here changes a guest. */
#ifndef BOTELLA_IMPORT_VSPHERE_CHECK_H
#define BOTELLA_IMPORT_VSPHERE_CHECK_H

#include "import/vsphere/guest.h"

/* Checks that each name in --network and --luns means one thing to these guests. */
int check_names(const struct batch *batch, const struct estate_list *list) BOT_CHECK_RESULT;

/* Checks one guest by itself, and replaces '*report' by its plan, which has its "conf".  The
 * journal gets its state and the options, but only in memory. */
int check_forward(struct remote *remote, json_t **report) BOT_CHECK_RESULT;
int check_revert(struct remote *remote) BOT_CHECK_RESULT;

/* What the guests of a batch need together. */
struct tally {
    uint64_t bytes;     /* on the volume */
    json_t *identities; /* {UUID, or network and MAC address: the guest that has it} */
    json_t *starts;     /* the guests for site.fit */
};

struct tally tally_new(void);
void tally_free(struct tally *tally);
/* Adds a guest with the 'plan' of check_forward(), unless it conflicts with the others. */
int tally_add(struct tally *tally, const struct remote *remote,
              const json_t *plan) BOT_CHECK_RESULT;
/* Asks the cluster as `start` would.  Returns {UUID: message} for those that could not start. */
int tally_place(const struct tally *tally, const struct batch *batch,
                json_t **ret_refused) BOT_CHECK_RESULT;
/* Asks that for one guest, if the cutover would start it. */
int check_start(const struct remote *remote, const json_t *plan) BOT_CHECK_RESULT;

#endif
