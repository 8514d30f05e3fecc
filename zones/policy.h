/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a guest may use on this host: guest-policy.conf(5).  Definitions come from volumes and from
 * other hosts, so a restricted host allows only what its own file lists.  No I/O.
 */
#ifndef BOTELLA_ZONES_POLICY_H
#define BOTELLA_ZONES_POLICY_H

#include "base/conf.h"
#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

#define POLICY_NAME "guest-policy.conf"

enum policy_kind {
    POLICY_PATH,
    POLICY_WRITE_PATH,
    POLICY_LUN,
    POLICY_READONLY_LUN,
    POLICY_BRIDGE,
    POLICY_PASSTHROUGH,
    POLICY_QEMU_ARGS,
    POLICY_LIVE_RESTORE,
    POLICY_VOLUME,
    POLICY_KINDS,
};

enum policy_choice { POLICY_AUTO, POLICY_NO, POLICY_YES };

struct policy_rule {
    enum policy_kind kind;
    char zone[GUEST_NAME_SIZE]; /* "": every guest */
    char value[GUEST_TEXT_SIZE];
};

/* All zeros is the policy of a host without the file. */
struct policy {
    enum policy_choice restricted, root, shared_user, landlock;
    struct policy_rule *rules;
    size_t count;
};

/* The host that decides.  Everything is borrowed. */
struct policy_host {
    const char *name;
    const struct policy *policy;
    bool several_zones;
    const json_t *volumes;  /* { MOUNT POINT: { zone, label } } */
    const json_t *networks; /* as in zones/network.h */
    bool is_exposed;        /* a host that reaches less than this one can write its definitions */
};

/* Returns 0, -ENOMEM, or BOT_ECONFIG with 'why'; '*ret_policy' is written only on success. */
int policy_parse(const struct conf *conf, struct policy *ret_policy,
                 struct conf_error *why) BOT_CHECK_RESULT;
void policy_clear(struct policy *policy);
const char *policy_kind_name(enum policy_kind kind);

/* A host of several zones is always restricted, and an exposed one by default.  A restricted host
 * never runs QEMU as root. */
bool policy_restricts(const struct policy_host *host);
bool policy_allows_root(const struct policy_host *host);
/* Whether a rule for 'zone' has exactly this value. */
bool policy_lists(const struct policy *policy, const char *zone, enum policy_kind kind,
                  const char *value);

/* Whether a guest of 'zone' may run with 'conf'.  'restoring': it has a disk of a live restore.
 * Returns 0, or BOT_EZONE with 'why', which has the lines that would allow it. */
int policy_check(const struct policy_host *host, const char *zone, const struct guest_conf *conf,
                 bool restoring, char *why, size_t why_size) BOT_CHECK_RESULT;

/* Returns { PATH: "r" | "rw" | "rwc" }: what the QEMU of such a guest may read, write, or create
 * files in. */
json_t *policy_paths(const struct policy_host *host, const char *zone);

#endif
