/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The QMP encoding of live migration: builds command arguments, decodes replies and events. */
#ifndef BOTELLA_HYPERVISOR_QEMU_QMP_MIGRATION_H
#define BOTELLA_HYPERVISOR_QEMU_QMP_MIGRATION_H

#include "hypervisor/qemu/qmp.h"
#include "hypervisor/qemu/report.h"

/* The user name of the pre-shared key. */
#define QMP_PSK_USER "botella"

/* Arguments of migrate-set-capabilities. */
json_t *qmp_migration_capabilities(bool source);
/* Arguments of migrate-set-parameters.  0 selects the default. */
json_t *qmp_migration_limits(uint64_t bytes_per_s, uint64_t downtime_ms);
/* Arguments of object-add for TLS credentials 'object', whose key file is in 'directory'. */
json_t *qmp_migration_credentials(const char *object, const char *directory, bool listens);
/* Arguments of migrate-set-parameters that select those credentials. */
json_t *qmp_migration_tls(const char *object);

/* Decodes the reply to query-migrate, and borrows its strings.  NULL gives TRANSFER_NONE. */
struct transfer_status qmp_migration_status(const json_t *reply);
struct vm_event qmp_decode_event(const struct qmp_event *event);

#endif
