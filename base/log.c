/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

static bool want_debug;

/* libqb silently drops a message while another thread is logging, so callers take turns. */
void
log_write(int priority, const char *format, ...)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    char text[1024];
    va_list args;
    if (priority == LOG_DEBUG && !want_debug)
        return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    pthread_mutex_lock(&mutex);
    qb_log((uint8_t)priority, "%s", text);
    pthread_mutex_unlock(&mutex);
}

static void
target_setup(int target)
{
    int level = want_debug ? LOG_DEBUG : LOG_INFO;
    qb_log_filter_ctl(target, QB_LOG_FILTER_ADD, QB_LOG_FILTER_FILE, "*", level);
    qb_log_format_set(target, "%T %N[%P] %p: %b");
    qb_log_ctl(target, QB_LOG_CONF_ENABLED, QB_TRUE);
}

void
log_open(const char *name, bool to_stderr, bool debug)
{
    want_debug = debug;
    qb_log_init(name, LOG_DAEMON, LOG_INFO);
    qb_log_format_set(QB_LOG_SYSLOG, "%b");
    if (!to_stderr)
        return;
    qb_log_ctl(QB_LOG_SYSLOG, QB_LOG_CONF_ENABLED, QB_FALSE);
    target_setup(QB_LOG_STDERR);
}

int
log_to_file(const char *path)
{
    int target = qb_log_file_open(path);
    if (target < 0)
        return target;
    target_setup(target);
    return 0;
}

void
log_console(const char *format, ...)
{
    const char *path = getenv("BOTELLA_CONSOLE");
    char text[1024], stamp[32];
    time_t now = time(NULL);
    struct tm tm;
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    log_err("%s", text);
    localtime_r(&now, &tm);
    strftime(stamp, sizeof stamp, "%Y-%m-%d %H:%M:%S", &tm);
    int fd = open(path && *path ? path : "/dev/console", O_WRONLY | O_APPEND | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        log_info("cannot open the console: %s", strerror(errno));
        return;
    }
    if (dprintf(fd, "\r\nbotella: %s: %s\r\n", stamp, text) < 0)
        log_info("cannot write to the console: %s", strerror(errno));
    close(fd);
}

void
log_close(void)
{
    qb_log_fini();
}
