/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Logging through libqb.  Libraries return errors; daemons and tools log, once.  A message says what failed, on which
 * object, with which error, and what follows from it.  libqb cuts lines at 512 bytes.
 */
#ifndef BOTELLA_BASE_LOG_H
#define BOTELLA_BASE_LOG_H

#include <qb/qblog.h>
#include <stdbool.h>

#define log_err(...)   log_write(LOG_ERR, __VA_ARGS__)
#define log_warn(...)  log_write(LOG_WARNING, __VA_ARGS__)
#define log_note(...)  log_write(LOG_NOTICE, __VA_ARGS__)
#define log_info(...)  log_write(LOG_INFO, __VA_ARGS__)
#define log_debug(...) log_write(LOG_DEBUG, __VA_ARGS__)

/* Logs one message.  Any thread may call it, but no signal handler. */
void log_write(int priority, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Starts logging for program 'name': to syslog, and to standard error with times if 'to_stderr'.  With 'debug' debug
 * messages too.  Call once per process, before threads start (after fork, if the process forks). */
void log_open(const char *name, bool to_stderr, bool debug);

/* Adds a log file 'path' (appended to).  Returns 0 or a negative error. */
int log_to_file(const char *path);

/* Says something that nobody must miss: to the log as an error, and on the machine's console ($BOTELLA_CONSOLE, else
 * /dev/console). */
void log_console(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Ends logging. */
void log_close(void);

#endif
