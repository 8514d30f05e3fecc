/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The process behind one disk.N.lun: botellad, started again as hypervisor/devices/guest_luns.c
 * says. It holds the guest's reservation key and serves the LUN to QEMU, outlives botellad, and
 * ends when QEMU closes its socket.
 */
#ifndef BOTELLA_DAEMON_GUESTS_LUN_SERVER_H
#define BOTELLA_DAEMON_GUESTS_LUN_SERVER_H

/* Returns the exit code. */
int lun_server_main(int argc, char **argv);

#endif
