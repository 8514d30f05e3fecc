/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Checks that results are as the verb table declares them.  Only the tests turn this on. */
#ifndef BOTELLA_API_CONFORM_H
#define BOTELLA_API_CONFORM_H

#include "api/notice.h"
#include "api/shape.h"
#include "api/verb.h"

#include <jansson.h>

enum conform_flags {
    CONFORM_STARTED = 1 << 0, /* the answer to "no_wait": its own keys are all optional */
    CONFORM_PRINTED = 1 << 1, /* the output of --json */
};

/* Returns an object with one key for each mismatch, such as ".disks[].bus: missing".  They name
 * types, never values, which may be secret. */
json_t *conform_check(const struct api_shape *shape, json_t *value, unsigned flags);

/* If $BOTELLA_RESULT_LOG names an existing file, appends a line to it for each mismatch. */
void conform_log(const struct api_verb *verb, json_t *result, unsigned flags);
/* Likewise when an alarm or event is raised, as a test may never list it.  The first alarm of a
 * kind also appends "raised KIND", for tests/unraised-alarms.sh. */
void conform_log_alarm(enum alarm_kind which, json_t *values);
void conform_log_event(const char *kind, json_t *event);

#endif
