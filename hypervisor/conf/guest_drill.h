/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The keys drill.*, which say how a guest proves that it works, and the names of the bridges that
 * isolate its test copies.  No I/O. */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_DRILL_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_DRILL_H

#include "hypervisor/conf/guest_conf.h"

#include <jansson.h>

#define GUEST_PORTS_MAX 16
#define GUEST_TRIAL_ID_LENGTH 5 /* hexadecimal digits */
#define GUEST_ISLAND_SIZE 16
#define GUEST_SITE_TEST_TAG "site-test"

/* Reads "22, 443".  Returns how many there are, or -EINVAL. */
int guest_ports_parse(const char *text, uint16_t ret_ports[GUEST_PORTS_MAX]) BOT_CHECK_RESULT;

/* Returns { exempt?, ports?, address?, group?, timeout_ms? }, or NULL if all are the defaults. */
json_t *guest_drill_encode(const struct guest_drill *drill);
/* 'json' may be NULL. */
struct guest_drill guest_drill_decode(const json_t *json);

static inline bool
guest_is_copy(const struct guest_conf *conf)
{
    return conf->trial.of[0] != '\0';
}

/* A copy that is not kept after its trial is stopped when a real guest needs its host.  So it takes
 * no room in a plan, and latches no standby. */
static inline bool
guest_gives_way(const struct guest_conf *conf)
{
    return guest_is_copy(conf) && conf->trial.id[0] != '\0';
}

/* Names the bridge that stands for 'network' in the trial 'id'. */
void guest_island_name(const char *id, const char *network, char ret_name[GUEST_ISLAND_SIZE]);
/* Whether 'name' is that of such a bridge in the trial 'id', or with NULL in any trial. */
bool guest_is_island(const char *name, const char *id);

#endif
