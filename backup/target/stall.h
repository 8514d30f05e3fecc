/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Aborts a transfer of libcurl that makes no progress, with CURLE_ABORTED_BY_CALLBACK. */
#ifndef BOTELLA_BACKUP_TARGET_STALL_H
#define BOTELLA_BACKUP_TARGET_STALL_H

#include <curl/curl.h>
#include <stdint.h>

struct stall {
    curl_off_t moved;   /* bytes, in both directions */
    uint64_t active_ms; /* when the server last showed life */
    uint64_t limit_ms;
};

/* To be called before each transfer. */
void stall_watch(struct stall *stall, CURL *curl, unsigned timeout_s);

#endif
