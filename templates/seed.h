/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a guest reads at its first boot: the files of a cloud-init NoCloud seed, or a Windows answer
 * file.  No I/O; seed_image.h puts them on a CD image.
 *
 * cloud-init's YAML is written as JSON, so that no user's text can change its structure.
 */
#ifndef BOTELLA_TEMPLATES_SEED_H
#define BOTELLA_TEMPLATES_SEED_H

#include "base/err.h"

#include <jansson.h>

/* What all guests of a deployment share.  Each may be NULL. */
struct seed_options {
    const char *users;     /* names, separated by commas */
    const char *ssh_keys;  /* as in an authorized_keys file */
    const char *user_data; /* passed on without its byte order mark */
    const char *unattend;  /* XML with placeholders such as {{name}} */
};

struct seed_guest {
    const char *name, *uuid;
    const char *mac;       /* of its first NIC; NULL: it has none */
    const json_t *network; /* from series_network() */
};

/* Call once before threads use seed_unattend(). */
void seed_init(void);

/* Both return 0 and '*ret_files' (file name: text), or -EINVAL with a message in 'why'. */
int seed_cloud_init(const struct seed_options *options, const struct seed_guest *guest,
                    json_t **ret_files, char *why, size_t why_size) BOT_CHECK_RESULT;
int seed_unattend(const struct seed_options *options, const struct seed_guest *guest,
                  json_t **ret_files, char *why, size_t why_size) BOT_CHECK_RESULT;

#endif
