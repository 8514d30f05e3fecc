/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A *reason* why a host cannot run a guest.  Between hosts, for migrate/placing.h and in results it
 * is { check, text, error, shared }.  Lists of reasons are passed along in that form, so that those
 * of a later release arrive whole.  Code that decides on a reason parses it.
 */
#ifndef BOTELLA_DAEMON_PLAN_REASON_H
#define BOTELLA_DAEMON_PLAN_REASON_H

#include <jansson.h>
#include <stdbool.h>

/* The check that has failed. */
enum reason_check {
    REASON_REACHABILITY,
    REASON_MAINTENANCE,
    REASON_QUARANTINE,
    REASON_VOLUME, /* the guest's volume is not mounted, or is read-only */
    REASON_ZONE,
    REASON_LEASE,
    REASON_DEFINITION,
    REASON_MEMORY, /* the host's capacity (BOT_EREFUSED), or its huge pages (-ENOMEM) */
    REASON_CPU,
    REASON_NETWORK,
    REASON_DISK,
    REASON_ISO,
    REASON_BOOT, /* firmware, kernel or initrd */
    REASON_DEVICE,
    REASON_RULE,      /* apart or together */
    REASON_MIGRATION, /* an objection that the caller of plan_moves() has brought */
    REASON_UNKNOWN,   /* of another release; only parsing gives it */
};

struct reason {
    enum reason_check check;
    int error;        /* as the host has said; 0 if it has named no valid one */
    const char *text; /* for people; borrowed from the JSON */
    bool shared;      /* it holds for every host, such as a missing file on a volume */
};

/* Accepts anything, also NULL. */
struct reason reason_parse(const json_t *json);
/* Appends a reason to the array 'reasons', and returns it (borrowed), or NULL. */
json_t *reason_add(json_t *reasons, enum reason_check check, int error, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Appends ": TEXT; TEXT" to the text in 'why', as far as it fits. */
void reason_append_texts(const json_t *reasons, char *why, size_t why_size);

#endif
