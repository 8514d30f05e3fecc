/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The gate through which guests' frames go: the table of the network lease (lock/netlease.h, docs/internals/locking.md).
 *
 *      table bridge botella
 *        set volume-UUID          one for each volume mounted here; mount.botella keeps its element while the rights stand
 *        chain guest3             of a guest's tap: a rule for each volume it has disks on; not in the set: counted, dropped
 *        set lease-guest3         only for a tap with netgate_lease(), which has one more rule; botellad keeps its element
 *        map taps                 guest3 -> its chain
 *        chain frames             where the bridge takes a frame from a port: looks the port up in 'taps'
 *        counter muted            frames that were dropped
 *
 * It is there while a volume is mounted or a guest has a tap.  What shall be there is kept here and put into the kernel as a
 * whole, in one transaction, whenever it changes: by nft(8), on a thread of its own, as the kernel may take its time.  Sets that are
 * there already keep their elements.  What an earlier botellad left is taken over, or removed once netgate_settled().  A transaction
 * that fails is tried again every few seconds.
 *
 * A guest is not gated by a volume whose daemon cannot keep the element (an older one, or the kernel refuses): it would be mute for
 * nothing.  botellad says so.
 *
 * Everything belongs to the thread of the loop but ops.  Needs CAP_NET_ADMIN in the network namespace of the bridges.
 */
#ifndef BOTELLA_HYPERVISOR_NET_NETGATE_H
#define BOTELLA_HYPERVISOR_NET_NETGATE_H

#include "base/err.h"

#include <net/if.h>
#include <qb/qbloop.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NETGATE_VOLUMES_MAX 16      /* of one guest */
#define NETGATE_UUID_SIZE   37
#define NETGATE_WHY_SIZE    256
#define NETGATE_LEASE_SET   "lease-"    /* and the name of a tap */

/* The kernel, or a test.  On the gate's thread, one call at a time; may block, for seconds at most. */
struct netgate_ops {
    /* Stores what there is in family "bridge", as `nft -jt list ruleset bridge` tells it, into '*ret_json' (malloc()ed).
     * Returns 0, or an error with a sentence in 'why'. */
    int (*list)(void *context, char **ret_json, char *why, size_t why_size);
    /* Carries out 'script', whole or not at all; 'check': only finds out whether it could.  Returns alike. */
    int (*apply)(void *context, const char *script, bool check, char *why, size_t why_size);
};

struct netgate_config {
    qb_loop_t *loop;
    const struct netgate_ops *ops;
    void *ops_context;
    /* It works, or it does not ('why'): whenever that changes, and the first time.  From the loop. */
    void (*told)(void *context, bool works, const char *why);
    void *context;
};

struct netgate;

/* Starts; whether this kernel can do it is found out soon.  Returns 0 or a negative error. */
int netgate_open(const struct netgate_config *config, struct netgate **ret_gate) BOT_CHECK_RESULT;

/* Ends: if no tap is left (and it is settled, so that this is known) the table is removed, which may block for some seconds.  Those
 * who wait are not called.  NULL is fine. */
void netgate_close(struct netgate *gate);

/* The volume is mounted here; 'keeps': its daemon keeps the element, so its guests can be gated by it. */
void netgate_volume(struct netgate *gate, const char *uuid, bool keeps);
/* It is mounted no longer.  Taps that are still there stay gated by it. */
void netgate_volume_gone(struct netgate *gate, const char *uuid);

/*
 * A guest with disks on the 'count' volumes 'uuids' has the tap 'name'.  'done' (may be NULL) is called when that is in the kernel
 * (0) or cannot be (error, in words through told()); never from within the call, nor after netgate_remove().  Returns 0 or a
 * negative error: -ENOMEM, -E2BIG, -EINVAL (a name that cannot be one).
 */
int netgate_add(struct netgate *gate, const char *name, const char *const *uuids, unsigned count,
                void (*done)(void *arg, int error), void *arg) BOT_CHECK_RESULT;
/* The tap's frames pass only until a time of clock_now_ms(); UINT64_MAX: without an end.  Until the first call, what an earlier
 * botellad has said applies. */
void netgate_lease(struct netgate *gate, const char *name, uint64_t until_ms);
/* The tap goes away.  Unknown names are ignored. */
void netgate_remove(struct netgate *gate, const char *name);

/* From now on all taps of living guests are known: what is not, is removed. */
void netgate_settled(struct netgate *gate);
/* Somebody has found that the table is not as it was: it is looked at and put right. */
void netgate_check(struct netgate *gate);

/* Whether the last transaction succeeded; if not, '*ret_why' (may be NULL) tells why, as long as nothing is called. */
bool netgate_works(const struct netgate *gate, const char **ret_why);

/* --- netgate_script.c --------------------------------------------------------------------------------------------- */

struct netgate_wish_volume {
    char uuid[NETGATE_UUID_SIZE];
    bool keeps;
};

struct netgate_wish_tap {
    char name[IFNAMSIZ];
    unsigned count;
    char uuids[NETGATE_VOLUMES_MAX][NETGATE_UUID_SIZE];
    bool is_told;                       /* by netgate_lease() */
    uint64_t until_ms;
};

struct netgate_wish {
    const struct netgate_wish_volume *volumes;
    size_t volume_count;
    const struct netgate_wish_tap *taps;
    size_t tap_count;
    bool settled;
    uint64_t now_ms;
};

/* Returns the script (malloc()ed) that makes what 'listed' tells what 'wish' wants; NULL: no memory, or 'listed' is not JSON.
 * '*ret_check': nothing is wanted and nothing is there: the script has one of everything, to be tried only. */
char *netgate_script(const struct netgate_wish *wish, const char *listed, bool *ret_check);
/* The script that removes the table, whether it is there or not. */
extern const char netgate_removal[];
/* Whether 'name' can stand in a script. */
bool netgate_name_good(const char *name);

/* --- netgate_nft.c ------------------------------------------------------------------------------------------------ */

/* nft(8); scripts are written to the file that is the context, a path (const char *) that must stay. */
extern const struct netgate_ops netgate_nft_ops;

#endif
