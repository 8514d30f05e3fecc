/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The entries of guest.list, for people. */
#ifndef BOTELLA_CLI_CMD_GUEST_TABLE_H
#define BOTELLA_CLI_CMD_GUEST_TABLE_H

#include <jansson.h>
#include <stdbool.h>

/* Prints one row for each guest, then the reasons for their notes. */
void guest_table_show(const json_t *guests);
/* Prints counts, and a table of bounded length.  'guests' are the first of 'total'. */
void guest_table_summarize(const json_t *guests, size_t total);
/* Whether it should be running, and is not. */
bool guest_table_is_down(const json_t *guest);
/* On a terminal, prints what follows in red, or as usual. */
void guest_table_color(bool red);

#endif
