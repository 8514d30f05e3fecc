/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The result of guest.show, for people. */
#ifndef BOTELLA_CLI_CMD_GUEST_PAGE_H
#define BOTELLA_CLI_CMD_GUEST_PAGE_H

#include <jansson.h>

void guest_page_show(const json_t *guest);
/* Prints the settings that are stored, but not in effect yet. */
void guest_page_show_pending(const json_t *guest);

#endif
