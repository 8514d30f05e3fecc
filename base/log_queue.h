/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_BASE_LOG_QUEUE_H
#define BOTELLA_BASE_LOG_QUEUE_H

#define LOG_QUEUE_MAX 8192

/*
 * From now until log_close(), a thread writes the log, so that a stalled disk or syslog holds up
 * no caller.  Messages beyond LOG_QUEUE_MAX are dropped and counted.  An error may be the last
 * message of the process, so its caller waits up to 100 ms, unless the log is known to be stalled.
 * log_close() waits up to 5 s.  If the thread cannot start, logging stays synchronous.
 */
void log_queue_start(void);

#endif
