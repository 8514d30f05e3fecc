/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The guest that a cutover has published here, and all that a move asks botellad to do with it. */
#ifndef BOTELLA_IMPORT_VSPHERE_COPY_H
#define BOTELLA_IMPORT_VSPHERE_COPY_H

#include "import/vsphere/guest.h"

/* Takes over 'args'.  'ret_result' may be NULL. */
int copy_call(const struct batch *batch, const char *verb, json_t *args,
              json_t **ret_result) BOT_CHECK_RESULT;

/* The journal cannot tell this: the process may have died before it has stored a change, and an
 * administrator may have started or deleted the guest. */
int copy_look(struct remote *remote, enum copy *ret_copy) BOT_CHECK_RESULT;

int copy_start(const struct remote *remote) BOT_CHECK_RESULT;
int copy_shut_down(const struct remote *remote) BOT_CHECK_RESULT;
/* Keeps it from starting by itself and from reaching a network.  It stores the journal first. */
int copy_retire(struct remote *remote) BOT_CHECK_RESULT;
/* Undoes that. */
int copy_reinstate(struct remote *remote) BOT_CHECK_RESULT;
/* Moves it into the recycle bin. */
int copy_discard(const struct remote *remote) BOT_CHECK_RESULT;

/* Writes the folder that the published copy has now. */
int copy_folder(const struct remote *remote, char ret_folder[PATH_MAX]) BOT_CHECK_RESULT;

#endif
