/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella nic add, remove and set. */
#include "hypervisor/change/change_priv.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/log.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/devices/guest_nic.h"
#include "hypervisor/qemu/qemu_device.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define GATE_MS 30000
#define NAMES_SIZE ((size_t)GUEST_QUEUES_MAX * CHANGE_ID_SIZE)

/* A descriptor on its way to QEMU. */
struct passing {
    char name[CHANGE_ID_SIZE];
    int fd;
};

/* The connection of NIC 'n' to its network. */
struct wiring {
    unsigned n;
    char id[CHANGE_ID_SIZE];
    int taps[GUEST_QUEUES_MAX], vhosts[GUEST_QUEUES_MAX]; /* 0 or less: none */
    const char *network;
    atomic_bool gated; /* there is no need to wait for the network lease any more */
};

static bool
runs_with(const struct change *change, unsigned n)
{
    return change->live && change->running.conf.nics[n].present;
}

/* --- on the loop ------------------------------------------------------------------------------ */

static void
on_gated(void *arg, int error)
{
    struct wiring *wiring = arg;
    if (error)
        log_warn("the frames of a new NIC are not bound to the network lease");
    wiring->gated = true;
}

static void
on_passed(void *arg, int error, json_t *result, const char *why)
{
    (void)result;
    change_reply(arg, error ? op_fail(arg, error, "QEMU: getfd: %s", why) : 0);
}

static int
pass_step(struct change *change, void *arg)
{
    const struct passing *passing = arg;
    const struct guest *guest = change_guest(change);
    if (!guest || !guest_qmp(guest))
        return BOT_ENOTRUNNING;

    int error = qmp_send_fd(guest_qmp(guest), passing->name, passing->fd, on_passed, change);
    return error ? error : CHANGE_LATER;
}

static int
open_tap_step(struct change *change, void *arg)
{
    struct wiring *wiring = arg;
    struct guest *guest = change_guest(change);
    char why[GUEST_WHY_SIZE] = "";
    struct tap tap;

    if (!guest || !guest_qmp(guest))
        return BOT_ENOTRUNNING;

    int error = guest_nic_open(guest, &change->running.conf.nics[wiring->n], &tap, why, sizeof why);
    if (error)
        return op_fail(&change->op, error, "network %s: %s", wiring->network, why);
    for (unsigned q = 0; q <= tap.more_count; q++)
        wiring->taps[q] = tap_queue_fd(&tap, q);
    guest_open_vhost_net(guest, &change->running.conf.nics[wiring->n], wiring->vhosts);

    change->running.nic_mtus[wiring->n] = tap_link_mtu(tap.name);
    text_copy(guest->taps[wiring->n], tap.name);
    error = guest_save(guest);

    const char *const uuids[] = { guest->volume_uuid };
    struct netgate *netgate = guest->volume_uuid[0] ? guest->host->config.netgate : NULL;
    wiring->gated = !netgate;
    if (!error && netgate)
        error = netgate_add(netgate, guest->taps[wiring->n], uuids, 1, on_gated, wiring);
    return error;
}

static int
forget_tap_step(struct change *change, void *arg)
{
    struct guest *guest = change_guest(change);
    if (!guest)
        return 0;
    char *tap = guest->taps[*(const unsigned *)arg];
    if (!*tap)
        return 0;

    if (guest->host->config.netgate)
        netgate_remove(guest->host->config.netgate, tap);
    *tap = '\0';
    return guest_save(guest);
}

static int
rewire_step(struct change *change, void *arg)
{
    const struct wiring *wiring = arg;
    const struct guest *guest = change_guest(change);
    char why[GUEST_WHY_SIZE] = "";
    if (!guest)
        return BOT_ENOTRUNNING;

    int error = guest_nic_move(guest, guest->taps[wiring->n],
                               change->running.conf.nics[wiring->n].network, wiring->network, why,
                               sizeof why);
    if (error)
        return op_fail(&change->op, error, "network %s: %s", wiring->network, why);

    unsigned had = change->running.nic_mtus[wiring->n];
    unsigned mtu = guest_nic_mtu(guest, &change->conf.nics[wiring->n]);
    if (mtu && mtu < had)
        change_say(change, "warning",
                   "the MTU of network %s is %u, and was %u before: lower it in the guest",
                   wiring->network, mtu, had);
    return 0;
}

/* Checks, as a start does, the network lease, and that no other guest has the MAC address. */
static int
allowed_step(struct change *change, void *arg)
{
    const struct guest *guest = change_guest(change);
    char why[GUEST_WHY_SIZE] = "";
    (void)arg;
    if (!guest)
        return 0;

    int error = guest_may_start(guest, &change->conf, why, sizeof why);
    if (!error)
        error = guest_check_unique(guest, &change->conf, why, sizeof why);
    return error ? op_fail(&change->op, error, "%s", why) : 0;
}

/* --- on the thread ---------------------------------------------------------------------------- */

/* Returns QEMU's name of a descriptor. */
static const char *
name_fd(const char *kind, unsigned n, unsigned queue, char to[CHANGE_ID_SIZE])
{
    snprintf(to, CHANGE_ID_SIZE, "%s%u-%u", kind, n, queue);
    return to;
}

/* Hands the descriptors to QEMU, and lists their names. */
static int
pass_queues(struct change *change, const char *kind, unsigned n, const int *fds,
            char names[NAMES_SIZE])
{
    int error = 0;
    for (unsigned q = 0; !error && q < GUEST_QUEUES_MAX && fds[q] > 0; q++) {
        struct passing passing = { .fd = fds[q] };
        size_t used = strlen(names);
        snprintf(names + used, NAMES_SIZE - used, "%s%s", q ? ":" : "",
                 name_fd(kind, n, q, passing.name));
        error = change_call(change, pass_step, &passing);
    }
    return error;
}

static void
close_queues(struct wiring *wiring)
{
    for (unsigned q = 0; q < GUEST_QUEUES_MAX; q++) {
        if (wiring->taps[q] > 0)
            close(wiring->taps[q]);
        if (wiring->vhosts[q] > 0)
            close(wiring->vhosts[q]);
    }
}

void
change_nic_forget(struct change *change, unsigned n)
{
    char id[CHANGE_ID_SIZE];

    snprintf(id, sizeof id, QEMU_ID_NIC, n);
    (void)change_qmp_try(change, qmp_netdev_del(id));

    const struct guest_conf *conf = &change->running.conf;
    for (unsigned q = 0; q < guest_nic_queues(conf, &conf->nics[n]); q++)
        (void)change_qmp_try(change, qmp_closefd(name_fd("tap", n, q, id)));
    (void)change_call(change, forget_tap_step, &n);
}

static int
plug(struct change *change, unsigned n)
{
    struct wiring wiring = { .n = n, .network = change->running.conf.nics[n].network };
    snprintf(wiring.id, sizeof wiring.id, QEMU_ID_NIC, n);
    char taps[NAMES_SIZE] = "", vhosts[NAMES_SIZE] = "";

    int error = change_keep(change);
    if (!error)
        error = change_call(change, open_tap_step, &wiring);
    if (!error)
        error = pass_queues(change, "tap", n, wiring.taps, taps);
    if (!error)
        error = pass_queues(change, "vhost", n, wiring.vhosts, vhosts);
    close_queues(&wiring);

    /* No frame may leave before the network lease gates it. */
    for (uint64_t until_ms = clock_now_ms() + GATE_MS; !error && !wiring.gated;) {
        clock_sleep_ms(CHANGE_POLL_MS / 10);
        if (clock_now_ms() > until_ms)
            error = op_fail(&change->op, -ETIMEDOUT, "the network lease does not respond");
    }
    if (error) {
        (void)change_call(change, forget_tap_step, &n); /* so on_gated() is not called later */
        return error;
    }

    error = change_qmp(change, qmp_netdev_add(wiring.id, taps, *vhosts ? vhosts : NULL), NULL);
    if (error)
        return error;
    return change_qmp(change, qmp_device_add(qemu_nic_device(&change->running, n)), NULL);
}

static int
choose_number(struct change *change, unsigned *ret_number)
{
    const json_t *given = json_object_get(change->op.args, "number");

    for (unsigned n = 0; n < GUEST_NICS_MAX; n++) {
        if (given && json_integer_value(given) != n)
            continue;
        if (change->conf.nics[n].present || runs_with(change, n))
            continue;
        *ret_number = n;
        return 0;
    }

    if (given)
        return op_fail(&change->op, -EEXIST, "nic.%lld is in use", json_integer_value(given));
    return op_fail(&change->op, BOT_EREFUSED, "it has %d NICs, the limit", GUEST_NICS_MAX);
}

/* Plugs in the NIC of guest.conf, or says that it is pending. */
static int
attach(struct change *change, unsigned n)
{
    char why[GUEST_WHY_SIZE];
    struct guest_nic *nic = &change->running.conf.nics[n];

    *nic = change->conf.nics[n];
    if (!nic->mac[0])
        qemu_derive_mac(change->conf.uuid, n, nic->mac);

    change_say(change, "device", "nic.%u", n);
    change_say(change, "mac", "%s", nic->mac);
    change_say(change, "summary", "added nic.%u on %s, %s", n, nic->network, nic->mac);

    if (!change->live) {
        change_applied(change, NULL);
        return 0;
    }

    const char *reason = change_conflict(&change->running.conf, why, sizeof why);
    if (!reason && !qemu_nic_is_pluggable(&change->running, n))
        reason = change->running.ports[0] ? "the guest has no free PCIe port"
                                          : "the guest was started without hot-plug slots";
    change_applied(change, reason);
    return reason ? 0 : plug(change, n);
}

/* Takes NIC 'n' out of guest.conf again, unless QEMU may have it. */
static void
undo_add(struct change *change, unsigned n)
{
    CLEANUP_JSON json_t *settings = json_object();
    if (change_sync(change) || runs_with(change, n))
        return;

    change_setting(settings, "nic", n, "", NULL);
    if (change_write(change, settings))
        log_warn("guest %s: nic.%u stays in its guest.conf", change->name, n);
}

int
change_nic_add(struct change *change)
{
    CLEANUP_JSON json_t *settings = json_object();
    unsigned n = 0;

    int error = change_open(change);
    if (error)
        return error;
    error = choose_number(change, &n);
    if (error)
        return error;

    /* An empty value would remove the key from guest.conf instead of being refused. */
    const char *network = json_str(change->op.args, "network");
    if (!*network)
        return op_fail(&change->op, -EINVAL, "the name of the network is empty");

    change_setting(settings, "nic", n, "network", network);
    change_setting(settings, "nic", n, "model", rpc_args_text(change->op.args, "model"));
    change_setting(settings, "nic", n, "mac", rpc_args_text(change->op.args, "mac"));
    change_setting(settings, "nic", n, "hotplug", "yes");

    error = change_plan(change, settings, NULL);
    if (error)
        return error;
    error = change_call(change, allowed_step, NULL);
    if (error)
        return error;
    error = change_write(change, settings);
    if (error)
        return error;

    error = change_check_policy(change, &change->conf); /* guest.conf was read again */
    if (!error)
        error = change_unless_stopped(change, attach(change, n));
    if (error)
        undo_add(change, n);
    return error;
}

static int
open_nic(struct change *change, unsigned *ret_number)
{
    int error = change_number(change, "nic", "nic", GUEST_NICS_MAX, ret_number);
    if (error)
        return error;
    error = change_open(change);
    if (error)
        return error;

    if (!change->conf.nics[*ret_number].present && !runs_with(change, *ret_number))
        return op_fail(&change->op, -ENOENT, "it has no nic.%u", *ret_number);
    change_say(change, "device", "nic.%u", *ret_number);
    return 0;
}

int
change_nic_remove(struct change *change)
{
    CLEANUP_JSON json_t *settings = json_object();
    const char *reason = NULL;
    char id[CHANGE_ID_SIZE];
    unsigned n = 0;

    int error = open_nic(change, &n);
    if (error)
        return error;
    change_setting(settings, "nic", n, "", NULL);
    error = change_write(change, settings);
    if (error)
        return error;

    snprintf(id, sizeof id, QEMU_ID_NIC, n);
    if (runs_with(change, n) && !qemu_nic_is_pluggable(&change->running, n))
        reason = "the NIC is not in a hot-plug slot";
    else if (runs_with(change, n))
        error = change_unplug(change, id);
    if (error == -ETIMEDOUT && !change->op.why[0]) {
        reason = "the guest has not released the NIC yet";
        error = 0;
    }

    error = change_unless_stopped(change, error);
    change_applied(change, reason);
    change_say(change, "summary", "removed nic.%u", n);
    return error;
}

static int
set_link(struct change *change, const char *id, bool up)
{
    return change_qmp(change, qmp_set_link(id, up), NULL);
}

/* The link goes down while the network changes, so that the guest asks for a new address. */
static int
set_running(struct change *change, unsigned n, bool has_network, bool has_link)
{
    struct guest_nic *nic = &change->running.conf.nics[n];
    const struct guest_nic *next = &change->conf.nics[n];
    struct wiring wiring = { .n = n, .network = next->network };
    int error = 0;

    snprintf(wiring.id, sizeof wiring.id, QEMU_ID_NIC, n);
    if (has_network && strcmp(nic->network, next->network) != 0) {
        error = change_call(change, rewire_step, &wiring);
        if (error)
            return error;
        text_copy(nic->network, next->network);
        error = set_link(change, wiring.id, false);
        clock_sleep_ms(CHANGE_POLL_MS);
    }

    if (has_link)
        nic->link = next->link;
    if (!error)
        error = set_link(change, wiring.id, nic->link == GUEST_LINK_UP);
    if (error)
        return error;
    return change_keep(change);
}

int
change_nic_set(struct change *change)
{
    const char *network = rpc_args_text(change->op.args, "network");
    const char *link = rpc_args_text(change->op.args, "link");
    CLEANUP_JSON json_t *settings = json_object();
    unsigned n = 0;

    if (!network && !link)
        return op_fail(&change->op, -EINVAL, "give --link, --network or both");

    int error = open_nic(change, &n);
    if (error)
        return error;

    if (network)
        change_setting(settings, "nic", n, "network", network);
    if (link)
        change_setting(settings, "nic", n, "link", link);
    error = change_plan(change, settings, NULL);
    if (!error && network)
        error = change_check_policy(change, &change->conf);
    if (error)
        return error;

    if (runs_with(change, n)) {
        error = set_running(change, n, network != NULL, link != NULL);
        if (error)
            return error;
    }
    error = change_write(change, settings);
    if (error)
        return error;

    const struct guest_nic *nic = &change->conf.nics[n];
    change_applied(change, runs_with(change, n) ? NULL : "the NIC is not attached yet");
    change_say(change, "summary", "nic.%u is on %s, link %s", n, nic->network,
               nic->link == GUEST_LINK_UP ? "up" : "down");
    return 0;
}
