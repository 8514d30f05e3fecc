/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a guest's hardware needs of the host before its QEMU starts: huge pages, KSM, vhost-net, PCI
 * devices, the agent's socket, an option ROM, and swtpm.
 */
#include "hypervisor/guest_priv.h"

#include "base/file.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/host/console.h"
#include "hypervisor/host/hugepages.h"
#include "hypervisor/host/ksm.h"
#include "hypervisor/host/vfio.h"
#include "hypervisor/qemu/pvscsi_rom.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>

#define SWTPM_PROGRAM "/usr/bin/swtpm"

static int
ready_memory(const struct guest *guest, char *why, size_t why_size)
{
    const struct guest_conf *conf = &guest->resolved->conf;
    int error = conf->memory_share ? ksm_start() : 0;
    if (error)
        log_warn("guest %s: KSM cannot be started: %s", guest->name, bot_strerror(error));

    if (!conf->memory_hugepages)
        return 0;
    uint64_t page_bytes = conf->memory_hugepages == GUEST_HUGEPAGES_1G ? 1u << 30 : 2u << 20;
    return hugepages_check(HUGEPAGES_POOLS, page_bytes, conf->memory_bytes, why, why_size);
}

/* Gives the VFIO groups of its PCI devices to the user of its QEMU. */
static int
lend_pci_devices(const struct guest *guest, char *why, size_t why_size)
{
    char list[GUEST_NAME_SIZE], path[32];
    uid_t uid = guest->uid;
    text_copy(list, guest->resolved->conf.passthrough);

    for (char *rest = *list ? list : NULL; rest;) {
        int group = vfio_group(VFIO_DEVICES, strsep(&rest, ","), why, why_size);
        if (group < 0)
            return group;

        snprintf(path, sizeof path, "/dev/vfio/%d", group);
        if (uid && chown(path, uid, (gid_t)-1)) {
            int error = -errno;
            snprintf(why, why_size, "passthrough: %s: %s", path, bot_strerror(error));
            return error;
        }
    }
    return 0;
}

/* mount.botella maps only memory that cannot shrink. */
static int
open_memory(const struct qemu_config *config, struct qemu_place *place)
{
    for (unsigned k = 0; k < qemu_memory_blocks(&config->conf); k++) {
        int fd = memfd_create("guest-memory", MFD_CLOEXEC | MFD_ALLOW_SEALING);
        place->memory_fds[k] = fd;
        if (fd < 0 || ftruncate(fd, (off_t)qemu_memory_block_bytes(config, k)) ||
            fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL))
            return -errno;
    }
    return 0;
}

static void
close_all(int *fds, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        if (fds[i] > 0)
            close(fds[i]);
        fds[i] = -1;
    }
}

bool
guest_open_vhost_net(const struct guest *guest, const struct guest_nic *nic,
                     int ret_fds[GUEST_QUEUES_MAX])
{
    if (!guest->resolved->vhost_net || nic->model != GUEST_NIC_VIRTIO)
        return false;

    for (unsigned q = 0; q < guest_nic_queues(&guest->resolved->conf, nic); q++) {
        ret_fds[q] = open("/dev/vhost-net", O_RDWR | O_CLOEXEC);
        if (ret_fds[q] >= 0)
            continue;
        log_note("guest %s: vhost-net is not used: /dev/vhost-net: %m", guest->name);
        close_all(ret_fds, q);
        return false;
    }
    return true;
}

static int
write_rom(const struct guest *guest)
{
    char path[GUEST_PATH_SIZE];
    CLEANUP_FREE uint8_t *rom = malloc(QEMU_PVSCSI_ROM_BYTES);
    if (!rom)
        return -ENOMEM;

    size_t size = pvscsi_rom_build(rom, QEMU_PVSCSI_ROM_BYTES);
    guest_run_path(guest, "io/" QEMU_PVSCSI_ROM, path, sizeof path);
    return file_replace(path, rom, size, 0644);
}

/* swtpm ends when QEMU closes its side; it is also in the guest's control group. */
static int
start_tpm(struct guest *guest, struct qemu_place *place, int log, char *why, size_t why_size)
{
    char state[sizeof guest->directory + 64], control[64];
    int ends[2];
    if (strchr(guest->directory, ',')) {
        snprintf(why, why_size, "%s: swtpm takes no comma in this path", guest->directory);
        return BOT_ECONFIG;
    }

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return -errno;
    place->tpm_fd = ends[0];

    snprintf(state, sizeof state, "backend-uri=file://%s/" GUEST_TPM_STATE_NAME, guest->directory);
    snprintf(control, sizeof control, "type=unixio,clientfd=%d", PROCESS_FD_FIRST);
    const char *argv[] = { SWTPM_PROGRAM, "socket", "--tpm2", "--terminate", "--tpmstate",
                           state,         "--ctrl", control,  NULL };
    struct process_options options = {
        .argv = (char *const *)argv, .fds = &ends[1], .fd_count = 1, .output = log
    };

    int error = guest_spawn(guest, &options, &guest->tpm);
    close(ends[1]);
    if (error)
        snprintf(why, why_size, "tpm = yes: " SWTPM_PROGRAM " cannot be started: %s%s",
                 bot_strerror(error), error == -ENOENT ? "; install the package swtpm" : "");
    return error;
}

/* Some errors come without 'why'.  After any, guest_hardware_close() closes what was opened. */
static int
open_devices(struct guest *guest, struct qemu_place *place, int log, char *why, size_t why_size)
{
    const struct guest_conf *conf = &guest->resolved->conf;
    int error = ready_memory(guest, why, why_size);
    if (error)
        return error;

    if (qemu_memory_is_passed(guest->resolved)) {
        error = open_memory(guest->resolved, place);
        if (error)
            return error;
    }

    error = lend_pci_devices(guest, why, why_size);
    if (error)
        return error;

    if (guest->resolved->boot_controllers) {
        error = write_rom(guest);
        if (error)
            return error;
    }

    if (conf->agent) {
        char path[GUEST_PATH_SIZE];
        guest_run_path(guest, GUEST_AGENT_SOCKET, path, sizeof path);
        place->agent_fd = console_listen(path);
        if (place->agent_fd < 0)
            return place->agent_fd;
    }

    if (conf->tpm) {
        error = start_tpm(guest, place, log, why, why_size);
        if (error)
            return error;
    }

    return guest_luns_open(guest, place, log);
}

int
guest_hardware_open(struct guest *guest, struct qemu_place *place, int log)
{
    const struct guest_conf *conf = &guest->resolved->conf;

    place->reconnect_ms = guest->host->facts.reconnect_ms;
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        if (conf->nics[n].present)
            guest_open_vhost_net(guest, &conf->nics[n], place->vhost_fds[n]);

    char why[GUEST_WHY_SIZE] = "";
    int error = open_devices(guest, place, log, why, sizeof why);
    if (error && *why)
        guest_say(guest, error, "%s", why);
    return error;
}

void
guest_hardware_close(struct qemu_place *place)
{
    for (unsigned n = 0; n < GUEST_NICS_MAX; n++)
        close_all(place->vhost_fds[n], GUEST_QUEUES_MAX);
    close_all(place->lun_fds, GUEST_DISKS_MAX);
    close_all(place->memory_fds, GUEST_NODES_MAX);
    if (place->agent_fd > 0)
        close(place->agent_fd);
    if (place->tpm_fd > 0)
        close(place->tpm_fd);
}

void
guest_hardware_clean(struct guest *guest)
{
    char path[GUEST_PATH_SIZE];
    process_discard(&guest->tpm);
    (void)unlink(guest_run_path(guest, GUEST_AGENT_SOCKET, path, sizeof path));
    (void)unlink(guest_run_path(guest, "io/" QEMU_PVSCSI_ROM, path, sizeof path));
}
