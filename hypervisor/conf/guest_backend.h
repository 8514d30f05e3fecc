/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What disk.N.backend = auto comes to.  No I/O. */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_BACKEND_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_BACKEND_H

#include "hypervisor/conf/guest_conf.h"

/* Why auto does not choose vhost-user for disk 'n'; NULL if it does.  'emulated': no KVM. */
const char *guest_backend_obstacle(const struct guest_conf *conf, unsigned n, bool emulated);
/* The backend that disk 'n' gets at a start; never auto. */
enum guest_backend guest_backend_of(const struct guest_conf *conf, unsigned n, bool emulated);
const char *guest_backend_name(enum guest_backend backend);

#endif
