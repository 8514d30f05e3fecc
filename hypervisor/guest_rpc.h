/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The guest verbs of botellad: calls with JSON arguments, answered when what was asked has come true.
 *
 *   guest.show      {"guest", "volume"?}            -> entry with everything
 *   guest.check     {"guest", "volume"?}            -> {"good": bool, "errors": [text]}
 *   guest.create    {"guest", "volume"?, "conf": {KEY: VALUE}, "disks"?: [SIZE | {"size", "file"?}]}   -> entry
 *   guest.set       {"guest", "volume"?, "key", "value" (null: take it out), "conf"?: {KEY: VALUE}} -> entry
 *   guest.delete    {"guest", "volume"?, "uuid"?, "keep_disks"?, "all"?, "purge"?, "hold"?, "dry_run"?}    -> see bin/delete.h
 *   guest.start     {"guest", "volume"?}            -> {"guest", "state"}
 *   guest.shutdown  {"guest", "force"?: bool}       -> the same; "force": ended when it does not power off in time
 *   guest.stop, guest.reboot, guest.reset, guest.pause, guest.resume  {"guest"}    -> the same
 *   guest.console   {"guest"}                       -> {"serial": path, "vnc": path, "log": path}
 *   With "no_wait": true, a start, shutdown, stop, reboot or pause is answered as soon as it has begun.
 *
 * "volume" is a mount point, label or UUID; without it the name is looked for on all volumes.  An entry has at least "name", "volume",
 * "state" (on this host) and, where it does not run here, "record" {"phase", "owner", "ours"}: where it runs. Who asks
 * is kept as the one who wants it (run record).
 */
#ifndef BOTELLA_HYPERVISOR_GUEST_RPC_H
#define BOTELLA_HYPERVISOR_GUEST_RPC_H

#include "base/rpc.h"
#include "hypervisor/guest.h"

/* Adds the verbs to 'verbs'; 'host' must outlive them.  A verb that 'verbs' has already keeps its handler, which may pass the call
 * on to guest_rpc_handle().  Returns 0 or a negative error. */
int guest_rpc_register(struct rpc_verbs *verbs, struct guest_host *host) BOT_CHECK_RESULT;
void guest_rpc_handle(struct rpc_request *request, json_t *args, void *host);

/* Returns what is known of 'guest' on this host, without asking anybody; 'full': with devices, consoles and
 * process.  For events and tools of botellad.  A new reference; NULL without memory. */
json_t *guest_to_json(const struct guest *guest, bool full) BOT_CHECK_RESULT;

#endif
