/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a deployment will create: each guest's name, guest.conf and first-boot files.  No I/O. */
#ifndef BOTELLA_TEMPLATES_PLAN_H
#define BOTELLA_TEMPLATES_PLAN_H

#include "hypervisor/conf/guest_conf.h"
#include "templates/seed.h"
#include "templates/series.h"

#define PLAN_ANSWER_IMAGE "unattend.iso"

struct plan {
    json_t *args;                    /* of template.deploy; borrowed */
    const char *text;                /* the template's guest.conf; borrowed */
    json_t *settings;                /* what changes in it for all guests */
    json_t *withheld;                /* { KEY: VALUE } of the template that they do not get */
    const struct guest_conf *source; /* 'text', parsed; borrowed */
    const json_t *level; /* guest_level.h; borrowed, and set by the caller; may be NULL */
    unsigned count, first;
    bool numbered;
    char *ssh_keys, *user_data, *unattend;
};

struct plan_guest {
    char name[SERIES_NAME_SIZE];
    char *text; /* its guest.conf */
    struct guest_conf conf;
    json_t *network;              /* from series_network() */
    json_t *cloud_init, *answers; /* the files of each image; NULL: it has none */
};

/* The functions return 0, or a negative error with a message in 'why'.  Either way, the matching
 * _clear() follows. */

/* 'source' is 'text', parsed. */
int plan_init(struct plan *plan, json_t *args, const char *text, const struct guest_conf *source,
              char *why, size_t why_size) BOT_CHECK_RESULT;
void plan_clear(struct plan *plan);

/* Describes guest 'index' (from 0), with a new UUID. */
int plan_guest(const struct plan *plan, unsigned index, struct plan_guest *guest, char *why,
               size_t why_size) BOT_CHECK_RESULT;
void plan_guest_clear(struct plan_guest *guest);

#endif
