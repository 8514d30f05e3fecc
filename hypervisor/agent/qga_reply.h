/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Parses what qemu-guest-agent sends.  The guest controls every byte, so sizes are limited, and
 * text and addresses are rebuilt rather than passed on.  No I/O.
 *
 * The channel has no connections: it may still hold replies to earlier commands.  So each command
 * is preceded by guest-sync-delimited, which is answered with the byte 0xff and the caller's token.
 */
#ifndef BOTELLA_HYPERVISOR_AGENT_QGA_REPLY_H
#define BOTELLA_HYPERVISOR_AGENT_QGA_REPLY_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define QGA_BYTES_MAX (512u << 10) /* received for one command, stale replies included */
#define QGA_INTERFACES_MAX 64
#define QGA_ADDRESSES_MAX 16 /* per interface */

enum qga_step {
    QGA_MORE,    /* wait for more bytes */
    QGA_SYNCED,  /* send the command now */
    QGA_REPLY,   /* the reply is complete */
    QGA_INVALID, /* not the protocol, or too long */
};

/* Starts as { .token = ... }. */
struct qga_stream {
    uint32_t token;
    bool delimited; /* 0xff has come, so bytes are collected */
    bool synced;    /* the token has come, so the next line is the reply */
    size_t total;   /* bytes received */
    size_t used;    /* of 'line' */
    char *line;
};

/* Takes received bytes.  With QGA_REPLY, '*ret_reply' is the caller's: an object that has "return"
 * or "error".  Bytes after the end of a step were not asked for, and are dropped. */
enum qga_step qga_stream_feed(struct qga_stream *stream, const uint8_t *bytes, size_t size,
                              json_t **ret_reply);
void qga_stream_clear(struct qga_stream *stream);

/* Copies a JSON string, truncated, with '?' for each byte that is not printable ASCII.  Returns
 * 'to'. */
const char *qga_text(const json_t *text, char *to, size_t size);

/* Turns the result of guest-network-get-interfaces into [{"name", "mac", "addresses":
 * ["192.0.2.1/24"]}], without loopback and whatever is invalid. */
json_t *qga_interfaces(const json_t *result);
/* Returns the addresses in such a list, without prefix lengths and link-local ones. */
json_t *qga_addresses(const json_t *interfaces);

#endif
