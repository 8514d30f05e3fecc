/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The number behind the name of a portal.
 *
 * A name server that does not answer keeps whoever asks it waiting for many seconds, and it may be silent for the same reason as a portal is.
 * The heartbeats go over another path then, and must not wait.  So a thread of its own asks whenever a session is about to connect, and the
 * session takes the number that was known before:
 *
 *      session     connect to 10.0.0.5 --x     connect to 10.0.0.5 --x     connect to 10.0.0.9 -->
 *      thread      array-a? ......... no answer    array-a? 10.0.0.9
 */
#ifndef BOTELLA_LUN_ISCSI_ISCSI_ADDRESS_H
#define BOTELLA_LUN_ISCSI_ISCSI_ADDRESS_H

#include "lun/iscsi/iscsi_source.h"

struct iscsi_address;

/* For 'portal', as iscsi_source_parse() makes it: host:port, [v6]:port.  NULL: out of memory. */
struct iscsi_address *iscsi_address_new(const char *portal);
/* A lookup that is under way goes on by itself.  NULL is fine. */
void iscsi_address_free(struct iscsi_address *address);

/* Writes number:port to 'to', without waiting.  -EINPROGRESS: it is being looked up for the first time; -ENOENT: there is no such name, or nobody
 * says so.  Any thread. */
int iscsi_address_get(struct iscsi_address *address, char to[ISCSI_PORTAL_MAX + 1]) BOT_CHECK_RESULT;

#endif
