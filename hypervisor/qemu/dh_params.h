/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Diffie-Hellman parameters for QEMU's TLS credentials.  A listening QEMU that finds none searches
 * for a prime, which takes an unbounded time and blocks its monitor.
 */
#ifndef BOTELLA_HYPERVISOR_QEMU_DH_PARAMS_H
#define BOTELLA_HYPERVISOR_QEMU_DH_PARAMS_H

#define QEMU_DH_PARAMS_FILE "dh-params.pem"

/* Returns the group ffdhe2048 of RFC 7919 in PEM, for the caller to free; NULL without memory. */
char *qemu_dh_params(void);

#endif
