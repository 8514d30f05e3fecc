/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Usage lines and --help, from the verb table. */
#ifndef BOTELLA_CLI_HELP_H
#define BOTELLA_CLI_HELP_H

#include "api/verb.h"

#include <stdio.h>

/* Lists all verbs, or those of 'noun'. */
void help_overview(FILE *to, const char *noun);
/* Prints the --help of a verb. */
void help_verb(const struct api_verb *verb);
/* Prints the line that follows a usage error. */
void help_usage(const struct api_verb *verb);
/* Prints one line for each verb, with all its arguments and options: the input of botella(8). */
void help_synopses(void);
/* Prints the daily verbs and the groups. */
void help_daily(FILE *to);
/* Prints the verbs of a group or a noun.  Returns false if there is no such name. */
bool help_group(const char *name);

#endif
