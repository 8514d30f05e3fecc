/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The checks of a qualification, and how they reach the hosts. */
#ifndef BOTELLA_QUALIFY_CHECKS_H
#define BOTELLA_QUALIFY_CHECKS_H

#include "qualify/qualify.h"

/* Every function returns 0, UNSAFE, or a negative error: then nothing is proved.  'why' explains.
 * Arguments in JSON are taken over, and 'ret_' may be NULL. */
#define UNSAFE 1
#define STALLED (-ETIME) /* a time limit was missed, but a host's own stall may be the cause */

/* calls.c.  Hosts are counted in a circle. */
const char *qualify_host(const struct qualify *q, size_t n);
/* Returns a call for qualify_together().  'args' may be NULL. */
json_t *qualify_call(const struct qualify *q, size_t host, const char *step, json_t *args);
int qualify_together(struct qualify *q, json_t *calls, json_t **ret_results);
int qualify_step(struct qualify *q, size_t host, const char *step, json_t *args,
                 json_t **ret_result);
int qualify_everywhere(struct qualify *q, const char *step, json_t *args, json_t **ret_results);
/* Calls a verb for the test guest. */
int qualify_verb(struct qualify *q, const char *verb, json_t *args, json_t **ret_result);

/* checks.c.  Each begins with the volume unmounted. */
int check_probe(struct qualify *q, size_t host);
int check_atomicity(struct qualify *q, size_t host);
int check_fencing(struct qualify *q, size_t host);
int check_paths(struct qualify *q, size_t host);
int check_locking(struct qualify *q, size_t host);
int check_migration(struct qualify *q, size_t host);
int check_filesystem(struct qualify *q, size_t host);

#endif
