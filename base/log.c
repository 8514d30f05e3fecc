/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/log.h"

#include "base/clock.h"
#include "base/log_queue.h"
#include "base/redact.h"
#include "base/scope.h"
#include "base/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#define ABORT_WAIT_MS 100
#define CLOSE_WAIT_MS 5000

struct message {
    struct message *next;
    uint64_t queued_ms;
    unsigned dropped; /* after this one */
    int priority;
    char text[];
};

static bool want_debug;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;

static struct {
    struct message *first, *last; /* the first stays while it is being written */
    unsigned count;
    bool open;
} queue;

static void
write_message(const struct message *message)
{
    unsigned late_s = (unsigned)((clock_now_ms() - message->queued_ms) / 1000);
    if (late_s > 1)
        qb_log((uint8_t)message->priority, "%s (logged %u s late)", message->text, late_s);
    else
        qb_log((uint8_t)message->priority, "%s", message->text);
}

static void *
write_queue(void *arg)
{
    SCOPED_LOCK(&mutex);
    while (queue.open) {
        struct message *message = queue.first;
        if (!message) {
            pthread_cond_broadcast(&changed);
            pthread_cond_wait(&changed, &mutex);
            continue;
        }
        unsigned dropped = message->dropped;
        pthread_mutex_unlock(&mutex);
        write_message(message);
        if (dropped)
            qb_log(LOG_WARNING, "%u messages were dropped: the log was too slow", dropped);
        pthread_mutex_lock(&mutex);
        queue.first = message->next;
        queue.count--;
        free(message);
    }
    return arg;
}

/* Under the mutex. */
static void
flush_queue(uint64_t limit_ms)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    uint64_t ns = (uint64_t)until.tv_nsec + limit_ms * NS_PER_MS;
    until = (struct timespec){ until.tv_sec + (time_t)(ns / 1000000000), (long)(ns % 1000000000) };
    while (queue.first && !pthread_cond_clockwait(&changed, &mutex, CLOCK_MONOTONIC, &until))
        continue;
}

/* Under the mutex. */
static void
enqueue(int priority, const char *text)
{
    size_t size = strlen(text) + 1;
    struct message *message = queue.count < LOG_QUEUE_MAX ? malloc(sizeof *message + size) : NULL;
    if (!message) {
        if (queue.first)
            queue.last->dropped++;
        return;
    }
    *message = (struct message){ .queued_ms = clock_now_ms(), .priority = priority };
    memcpy(message->text, text, size);
    *(queue.first ? &queue.last->next : &queue.first) = message;
    queue.last = message;
    queue.count++;
    pthread_cond_broadcast(&changed);
}

/* The last messages may explain the abort, so the thread gets time to write them. */
static void
on_abort(int number)
{
    (void)poll(NULL, 0, ABORT_WAIT_MS);
    (void)raise(number);
}

void
log_queue_start(void)
{
    const struct sigaction once = { .sa_handler = on_abort, .sa_flags = (int)SA_RESETHAND };
    (void)sigaction(SIGABRT, &once, NULL);
    SCOPED_LOCK(&mutex);
    queue.open = !thread_detach(write_queue, NULL);
}

/* libqb silently drops a message while another thread is logging, so callers take turns. */
void
log_write(int priority, const char *format, ...)
{
    char text[1024];
    va_list args;
    if (priority == LOG_DEBUG && !want_debug)
        return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    redact_text(text, sizeof text);
    SCOPED_LOCK(&mutex);
    if (queue.open)
        enqueue(priority, text);
    else
        qb_log((uint8_t)priority, "%s", text);
}

static void
target_setup(int target)
{
    qb_log_filter_ctl(target, QB_LOG_FILTER_ADD, QB_LOG_FILTER_FILE, "*", LOG_INFO);
    if (want_debug) /* not libqb's own messages: they take no turns, and would displace ours */
        qb_log_filter_ctl(target, QB_LOG_FILTER_ADD, QB_LOG_FILTER_FILE, __FILE__, LOG_DEBUG);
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
    SCOPED_LOCK(&mutex);
    flush_queue(CLOSE_WAIT_MS);
    if (queue.first)
        return; /* the thread is still inside libqb */
    queue.open = false;
    pthread_cond_broadcast(&changed);
    qb_log_fini();
}
