/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The QMP encoding of live migration: builds commands for qmp_run(), and decodes replies. */
#ifndef BOTELLA_HYPERVISOR_QEMU_QMP_MIGRATION_H
#define BOTELLA_HYPERVISOR_QEMU_QMP_MIGRATION_H

#include "hypervisor/qemu/qmp_command.h"
#include "hypervisor/qemu/report.h"

struct qmp_command qmp_migration_capabilities(bool source);
/* For a copy into a local descriptor, from which nothing comes back. */
struct qmp_command qmp_migration_save_capabilities(void);
struct qmp_command qmp_migration_load(const char *fd_name);
/* 0 selects the default. */
struct qmp_command qmp_migration_limits(uint64_t bytes_per_s, uint64_t downtime_ms);
struct qmp_command qmp_migration_no_tls(void);
struct qmp_command qmp_migration_start(const char *fd_name);
struct qmp_command qmp_migration_continue(void);
struct qmp_command qmp_migration_cancel(void);
struct qmp_command qmp_query_migrate(void);
struct qmp_command qmp_calc_dirty_rate(unsigned pages_per_gib);
struct qmp_command qmp_query_dirty_rate(void);
/* Shuts the connection down, even if QEMU's main loop hangs. */
struct qmp_command qmp_migration_yank(void);

/* Decodes the reply to query-migrate, and borrows its strings.  NULL gives TRANSFER_NONE. */
struct transfer_status qmp_migration_status(const json_t *reply);
/* By the reply to qmp_query_status(): whether a transfer still keeps the CPUs stopped. */
bool qmp_migration_is_finishing(const json_t *reply);
/* Likewise: whether the CPUs have not run since the end of a transfer. */
bool qmp_migration_is_sent(const json_t *reply);
/* Returns 0, -EAGAIN while QEMU is sampling, or -ENODATA. */
int qmp_dirty_rate(const json_t *reply, int64_t *ret_bytes_per_s);

#endif
