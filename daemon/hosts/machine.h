/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What this machine is made of, and what runs on it.  These block.  'root' is put before every
 * path.  What cannot be found out is left out.
 */
#ifndef BOTELLA_DAEMON_HOSTS_MACHINE_H
#define BOTELLA_DAEMON_HOSTS_MACHINE_H

#include <jansson.h>

/* Returns { vendor, model, serial, firmware, cpu, sockets, cores, threads, memory_bytes,
 * uptime_s }. */
json_t *machine_hardware(const char *root);
/* Returns { system, kernel, qemu, corosync }. */
json_t *machine_versions(const char *root);

#endif
