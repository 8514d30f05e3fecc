/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The names that people type to log in: alice, alice@example.org or EXAMPLE\alice. */
#ifndef BOTELLA_ACCESS_ACCOUNT_H
#define BOTELLA_ACCESS_ACCOUNT_H

#include <stdbool.h>

#define ACCOUNT_NAME_SIZE 64
#define ACCOUNT_DOMAIN_SIZE 64

struct account {
    char name[ACCOUNT_NAME_SIZE];
    bool has_domain;
};

/* Returns false if 'typed' cannot be the name of an account.  That excludes distinguished names and
 * wildcards. */
bool account_parse(const char *typed, struct account *ret_account);

#endif
