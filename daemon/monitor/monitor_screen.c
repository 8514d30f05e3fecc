/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * guest.screenshot.  An image may exceed the size of an answer.  Then the answer has "next", and
 * the caller repeats the call with "image" and "offset" until it has all pieces.
 */
#include "daemon/monitor/private.h"

#include "base/clock.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "daemon/inventory/inventory.h"
#include "daemon/local/guests.h"
#include "hypervisor/monitor/guest_screen.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <stdio.h>
#include <string.h>

#define PIECE_BYTES ((size_t)128 << 10)
#define KEEP_MS 60000
#define KEPT_MAX 8

struct screenshot {
    struct screenshot *next;
    struct monitor *monitor;
    struct rpc_request *request; /* until QEMU has answered */
    char guest[GUEST_NAME_SIZE], id[24];
    struct guest_screen screen;
    qb_loop_timer_handle timer;
};

static void
discard(struct screenshot *shot)
{
    struct screenshot **link = &shot->monitor->screenshots;
    while (*link && *link != shot)
        link = &(*link)->next;
    if (*link)
        *link = shot->next;

    agent_timer_stop(shot->monitor->agent, &shot->timer);
    monitor_release(shot->monitor);
    free(shot->screen.png);
    free(shot);
}

static void
on_expired(void *data)
{
    struct screenshot *shot = data;
    shot->timer = 0;
    discard(shot);
}

/* Keeps the screenshot for the calls that fetch its other pieces.  The oldest one makes room. */
static void
keep(struct screenshot *shot)
{
    struct screenshot **link = &shot->monitor->screenshots;
    unsigned count = 0;
    for (; *link; link = &(*link)->next)
        count++;
    *link = shot;

    agent_timer(shot->monitor->agent, &shot->timer, KEEP_MS, on_expired, shot);
    if (count == KEPT_MAX)
        discard(shot->monitor->screenshots);
}

/* Returns whether there is more to fetch. */
static bool
send_piece(const struct screenshot *shot, struct rpc_request *request, size_t offset)
{
    const struct guest_screen *screen = &shot->screen;
    size_t size = MIN_OF(screen->size - offset, PIECE_BYTES);
    size_t end = offset + size;
    bool more = end < screen->size;
    gnutls_datum_t text;
    if (gnutls_base64_encode2(&(gnutls_datum_t){ screen->png + offset, (unsigned)size }, &text)) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return false;
    }

    json_t *result = json_pack("{s:s, s:s, s:I, s:I, s:I, s:s#}", "guest", shot->guest, "image",
                               shot->id, "width", (json_int_t)screen->width, "height",
                               (json_int_t)screen->height, "size_bytes", (json_int_t)screen->size,
                               "png_base64", text.data, (int)text.size);
    gnutls_free(text.data);
    if (more)
        json_object_set_new(result, "next", json_integer((json_int_t)end));
    rpc_request_result(request, result);
    return more;
}

static void
on_taken(void *arg, int error, const struct guest_screen *screen, const char *why)
{
    struct screenshot *shot = arg;
    if (error) {
        rpc_request_error(shot->request, error, "guest %s: no screenshot: %s", shot->guest, why);
        discard(shot);
        return;
    }

    shot->screen = *screen;
    bool more = send_piece(shot, shot->request, 0);
    if (more && !shot->monitor->closed)
        keep(shot);
    else
        discard(shot);
}

static void
fetch(struct monitor *monitor, struct rpc_request *request, const json_t *args)
{
    struct screenshot *shot = monitor->screenshots;
    size_t offset = (size_t)json_number(args, "offset");
    while (shot && (!json_says(args, "image", shot->id) || !json_says(args, "guest", shot->guest)))
        shot = shot->next;

    if (!shot)
        rpc_request_error(request, -ENOENT, "the screenshot has expired; take another one");
    else if (offset >= shot->screen.size)
        rpc_request_error(request, -EINVAL, "the offset is beyond the end of the screenshot");
    else if (!send_piece(shot, request, offset))
        discard(shot);
}

static void
refuse_down(struct agent *agent, struct rpc_request *request, const json_t *args)
{
    const char *name = json_str(args, "guest");
    if (inventory_table_find(inventory_table(agent->inventory), json_str(args, "volume"), name))
        rpc_request_error(request, BOT_ENOTRUNNING, "guest %s is not running", name);
    else
        rpc_request_error(request, -ENOENT, "there is no guest %s", name);
}

void
monitor_on_screenshot(struct rpc_request *request, json_t *args, void *data)
{
    struct monitor *monitor = data;
    const char *name = json_str(args, "guest");
    if (rpc_args_text(args, "image")) {
        fetch(monitor, request, args);
        return;
    }

    struct guest *guest = guests_find_active(monitor->agent, name, rpc_args_text(args, "volume"));
    if (!guest) {
        refuse_down(monitor->agent, request, args);
        return;
    }

    struct screenshot *shot = malloc(sizeof *shot);
    if (!shot) {
        rpc_request_error(request, -ENOMEM, "out of memory");
        return;
    }
    *shot = (struct screenshot){ .monitor = monitor, .request = request };
    snprintf(shot->guest, sizeof shot->guest, "%s", guest_name(guest));
    snprintf(shot->id, sizeof shot->id, "%llx", (unsigned long long)clock_now_ns());
    monitor->references++;
    guest_screenshot(guest, on_taken, shot);
}

void
monitor_close_screenshots(struct monitor *monitor)
{
    for (struct screenshot *shot = monitor->screenshots, *next; shot; shot = next) {
        next = shot->next;
        discard(shot);
    }
}
