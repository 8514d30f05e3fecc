/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * From a resolved configuration to a QEMU command line.
 *
 * Two kinds of things meet here: what the guest sees (struct qemu_config: the same on every host) and where it is on
 * this host (struct qemu_place: directories, descriptors).  Only the first decides what the machine is, so that a QEMU
 * that waits for a migration differs from the one that sends it in -incoming and paths alone.
 *
 * Every QEMU is started with -S (its CPUs stand still until QMP says `cont`), -no-shutdown (a guest that powers off
 * leaves QEMU there to tell so; a QEMU that is gone has died), and sandboxed.  Devices are given as JSON: no name needs
 * escaping.
 */
#ifndef BOTELLA_HYPERVISOR_QEMU_QEMU_H
#define BOTELLA_HYPERVISOR_QEMU_QEMU_H

#include "hypervisor/qemu/qemu_device.h"
#include "hypervisor/qemu/qemu_facts.h"
#include "lun/block/bypass.h"

#define QEMU_PROGRAM "/usr/bin/qemu-system-x86_64"
#define QEMU_FD_FIRST 3                 /* descriptors are handed to QEMU from here on,
    in the order of qemu_command.fds */
#define QEMU_FDS_MAX 256

#define QEMU_OVMF_CODE "/usr/share/OVMF/OVMF_CODE_4M.fd"
#define QEMU_OVMF_VARS "/usr/share/OVMF/OVMF_VARS_4M.fd"
#define QEMU_OVMF_SECURE_CODE "/usr/share/OVMF/OVMF_CODE_4M.secboot.fd"
#define QEMU_OVMF_SECURE_VARS "/usr/share/OVMF/OVMF_VARS_4M.ms.fd" /* with Microsoft's keys */
#define QEMU_PVSCSI_ROM "pvscsi.rom"    /* in io_directory */
#define QEMU_PVSCSI_ROM_BYTES 32768

struct qemu_place {
    const char *program;                /* QEMU_PROGRAM */
    const char *guest_directory;        /* vms/NAME on the mounted volume */
    const char *io_directory;           /* QEMU may write here: the VNC socket */
    int qmp_fd, serial_fd;              /* listening UNIX sockets; serial_fd -1 if the guest has no serial port */
    int console_log_fd;                 /* gets all serial output; -1: none */
    char disk_sockets[GUEST_DISKS_MAX][108];    /* of disks that mount.botella serves */
    int nic_fds[GUEST_NICS_MAX][GUEST_QUEUES_MAX];      /* taps */
    int memory_fds[GUEST_NODES_MAX];    /* qemu_memory_is_passed() */
    struct bypass bypasses[GUEST_DISKS_MAX];    /* for disks with backend = kernel; BYPASS_NONE: the file is opened */
    int vhost_fds[GUEST_NICS_MAX][GUEST_QUEUES_MAX];    /* /dev/vhost-net; 0 or less: QEMU moves the packets */
    int lun_fds[GUEST_DISKS_MAX];       /* connected to the NBD servers of raw LUNs */
    int agent_fd;                       /* a listening UNIX socket, if the guest has an agent */
    int tpm_fd;                         /* connected to swtpm, if the guest has a TPM */
    bool reconnect_ms;                  /* qemu_facts.h */
    enum qemu_aio aio;
    bool waits;                         /* for a QMP client, before it opens any disk or other backend */
    bool incoming;                      /* -incoming defer */
};

/* A command line and the descriptors that go with it (still the caller's). */
struct qemu_command {
    char **argv;                        /* NULL at the end */
    size_t argc, size;
    int fds[QEMU_FDS_MAX];
    size_t fd_count;
    bool failed;                        /* out of memory */
};

/* Builds the command line.  Returns 0, -ENOMEM, or BOT_ECONFIG with a sentence in 'why' (a path that QEMU cannot
 * take, quotes in qemu.args that do not end).  On success free with qemu_command_free(). */
int qemu_command_build(const struct qemu_config *config, const struct qemu_place *place,
                       struct qemu_command *ret_command,
                       char *why, size_t why_size) BOT_CHECK_RESULT;
void qemu_command_free(struct qemu_command *command);

/* Whether this process may use io_uring (the kernel may have it switched off). */
enum qemu_aio qemu_aio_here(void);

/* The file with the code of a guest with firmware = uefi. */
const char *qemu_firmware(const struct guest_conf *conf);

#endif
