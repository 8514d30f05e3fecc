/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The parts of botellad; their list is in daemon/parts.c. */
#ifndef BOTELLA_DAEMON_PARTS_H
#define BOTELLA_DAEMON_PARTS_H

#include "daemon/agent.h"

extern const struct agent_part part_settings;
extern const struct agent_part part_roster;
extern const struct agent_part part_hosts;
extern const struct agent_part part_facts;
extern const struct agent_part part_interfaces;
extern const struct agent_part part_guests;
extern const struct agent_part part_outage;
extern const struct agent_part part_fstab;
extern const struct agent_part part_multipath;
extern const struct agent_part part_health;
extern const struct agent_part part_checklist;
extern const struct agent_part part_inspect;
extern const struct agent_part part_accel;
extern const struct agent_part part_successors;
extern const struct agent_part part_notices;
extern const struct agent_part part_members;
extern const struct agent_part part_credentials;
extern const struct agent_part part_zone_bridge;
extern const struct agent_part part_shutdown;
extern const struct agent_part part_uplinks;
extern const struct agent_part part_snapshots;
extern const struct agent_part part_space;
extern const struct agent_part part_doubts;
extern const struct agent_part part_storage;
extern const struct agent_part part_volumes;
extern const struct agent_part part_devices;
extern const struct agent_part part_monitor;
extern const struct agent_part part_streams;
extern const struct agent_part part_templates;
extern const struct agent_part part_provision;
extern const struct agent_part part_import;
extern const struct agent_part part_backup;
extern const struct agent_part part_jobs;
extern const struct agent_part part_integrity;
extern const struct agent_part part_sites;
extern const struct agent_part part_files;
extern const struct agent_part part_operations;
extern const struct agent_part part_history;
extern const struct agent_part part_access;
extern const struct agent_part part_alarms;
extern const struct agent_part part_zones;
extern const struct agent_part part_bulk;
extern const struct agent_part part_migration;
extern const struct agent_part part_plan;
extern const struct agent_part part_drills;
extern const struct agent_part part_balance;
extern const struct agent_part part_qualify;
extern const struct agent_part part_targets;

#endif
