/* SPDX-License-Identifier: GPL-2.0-or-later */
/* `botella --redact`: the filter through which report.sh passes all that it collects. */
#ifndef BOTELLA_CLI_REDACT_LINES_H
#define BOTELLA_CLI_REDACT_LINES_H

/* Copies standard input to standard output as base/redact.h leaves it.  Returns the exit code. */
int redact_lines(void);

#endif
