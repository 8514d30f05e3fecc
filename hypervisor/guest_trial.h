/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The definition of a *test copy*: a guest that runs beside its original to show that this can be
 * recovered.  It is the same machine, with the same MAC addresses, but it reaches no network, raw
 * LUN or device, and never starts unless it is told to.  guest_conf_check() keeps it that way for
 * as long as it has the key trial.of.  No I/O.
 */
#ifndef BOTELLA_HYPERVISOR_GUEST_TRIAL_H
#define BOTELLA_HYPERVISOR_GUEST_TRIAL_H

#include "hypervisor/conf/guest_drill.h"

struct guest_copying {
    const char *name;
    const char *uuid;      /* NULL: a new one */
    const char *host, *id; /* of its trial; both NULL: the copy is kept afterwards */
    bool is_site_test;
    bool keeps_networks; /* of a site test: its NICs are on test networks already */
};

/* Derives the copy from 'text', the definition of the original.  Returns 0 and '*ret_text', which
 * is to be freed, or an error with 'why'. */
int guest_trial_define(const char *text, const struct guest_copying *copying, char **ret_text,
                       char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
