/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The main() of a program that botellad runs through base/runner.h. */
#ifndef BOTELLA_BASE_HELPER_MAIN_H
#define BOTELLA_BASE_HELPER_MAIN_H

#include <jansson.h>

enum { HELPER_INPUT_FD = 3, HELPER_OUTPUT_FD = 4 };

/* Passes the input to 'work' and writes what it returns.  A member "error" with a text in that is a
 * failure.  Returns the exit code. */
int helper_main(json_t *(*work)(const json_t *input));

#endif
