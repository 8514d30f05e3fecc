/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/balance/demand.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/sysfs.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SPAN_MIN_MS 900
#define STAT_UTIME 11 /* fields of /proc/PID/stat after the name; stime follows */

static bool
read_text(int folder, const char *name, char *text, size_t size)
{
    text[0] = '\0';
    int fd = openat(folder, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;

    ssize_t length = read(fd, text, size - 1);
    close(fd);
    if (length <= 0)
        return false;

    text[length] = '\0';
    return true;
}

static uint64_t
status_bytes(const char *status, const char *key)
{
    const char *at = strstr(status, key);
    return at ? strtoull(at + strlen(key), NULL, 10) * 1024 : 0;
}

/* Returns how long the threads in a /proc/PID/task have waited for a CPU. */
static uint64_t
read_wait_ns(DIR *threads)
{
    char text[4096], name[300];
    uint64_t wait_ns = 0;

    for (const struct dirent *thread; (thread = readdir(threads));) {
        if (thread->d_name[0] == '.')
            continue;
        snprintf(name, sizeof name, "%s/schedstat", thread->d_name);
        if (read_text(dirfd(threads), name, text, sizeof text))
            wait_ns += sysfs_field(text, 1);
    }
    return wait_ns;
}

static bool
read_sample(DIR *threads, uint64_t now_ms, struct demand_sample *ret_sample)
{
    char text[4096];
    uint64_t wait_ns = read_wait_ns(threads);

    /* The process's name may contain anything, so fields are counted from its last ')'. */
    if (!read_text(dirfd(threads), "../stat", text, sizeof text))
        return false;
    const char *stat = strrchr(text, ')');
    if (!stat)
        return false;
    uint64_t ticks = sysfs_field(stat + 1, STAT_UTIME) + sysfs_field(stat + 1, STAT_UTIME + 1);

    if (!read_text(dirfd(threads), "../status", text, sizeof text))
        return false;
    *ret_sample = (struct demand_sample){
        .at_ms = now_ms,
        .run_ms = ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK),
        .wait_ms = wait_ns / NS_PER_MS,
        .bytes = status_bytes(text, "\nVmRSS:") + status_bytes(text, "\nVmSwap:") +
                 status_bytes(text, "\nHugetlbPages:"),
    };
    return true;
}

bool
demand_read(pid_t pid, uint64_t now_ms, struct demand_sample *ret_sample)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/task", (int)pid);
    DIR *threads = opendir(path);
    if (!threads)
        return false;

    bool alive = read_sample(threads, now_ms, ret_sample);
    closedir(threads);
    return alive;
}

void
demand_add(struct demand_window *window, const struct demand_sample *sample)
{
    if (window->count == ARRAY_SIZE(window->samples)) {
        window->count--;
        memmove(window->samples, window->samples + 1, window->count * sizeof *sample);
    }
    window->samples[window->count++] = *sample;
}

static uint64_t
growth(uint64_t before, uint64_t after)
{
    return after > before ? after - before : 0; /* a thread that ends takes its wait along */
}

struct demand
demand_average(const struct demand_window *window, uint64_t window_ms, double cpus_max)
{
    struct demand demand = { .cpus = -1 };
    if (!window->count)
        return demand;

    const struct demand_sample *last = &window->samples[window->count - 1];
    const struct demand_sample *first = last;
    uint64_t run_ms = 0, wait_ms = 0, bytes = last->bytes;
    for (; first > window->samples && last->at_ms - first->at_ms < window_ms; first--) {
        run_ms += growth(first[-1].run_ms, first->run_ms);
        wait_ms += growth(first[-1].wait_ms, first->wait_ms);
        bytes += first[-1].bytes;
    }

    uint64_t span_ms = last->at_ms - first->at_ms;
    demand.bytes = bytes / (uint64_t)(last - first + 1);
    demand.complete = span_ms >= window_ms;
    if (span_ms >= SPAN_MIN_MS) {
        double ran = (double)run_ms / (double)span_ms;
        double wanted = MIN_OF((double)(run_ms + wait_ms) / (double)span_ms, cpus_max);
        demand.cpus = MAX_OF(ran, wanted);
    }
    return demand;
}
