/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/lease.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "import/paths.h"
#include "import/vsphere/download.h"

#include <string.h>

#define RENEW_MS UINT64_C(20000)
#define BUSES_MAX 64
#define SCHEME "https://"

struct lease {
    struct batch *batch;
    json_t *object; /* NULL until it is granted */
    uint64_t renewed_ms;
};

/* --- which disk is which ---------------------------------------------------------------------- */

static const json_t *
controller_of(const json_t *vm, const json_t *disk)
{
    const json_t *device;

    soap_foreach(vm, ESTATE_DEVICES, i, device)
        if (soap_is(device, "key", soap_text(disk, "controllerKey")))
            return device;
    return NULL;
}

static const char *
bus_of(const json_t *controller)
{
    const char *type = soap_text(controller, "@xsi");

    if (strstr(type, "AHCI") || strstr(type, "SATA"))
        return "sata";
    if (strstr(type, "NVME"))
        return "nvme";
    return strstr(type, "IDE") ? "ide" : "scsi";
}

const json_t *
lease_find_disk(const json_t *vm, const char *address)
{
    const json_t *disk;
    char own[64];

    for (size_t i = 0; (disk = estate_disk(vm, i)); i++) {
        const json_t *controller = controller_of(vm, disk);
        snprintf(own, sizeof own, "%s%.8s:%.8s", bus_of(controller),
                 soap_text(controller, "busNumber"), soap_text(disk, "unitNumber"));
        if (!strcasecmp(own, address))
            return disk;
    }
    return NULL;
}

uint64_t
lease_disk_bytes(const json_t *device)
{
    uint64_t bytes = soap_number(device, "capacityInBytes");
    return bytes ? bytes : MIN_OF(soap_number(device, "capacityInKB"), UINT64_C(1) << 50) << 10;
}

/* The key of a disk's URL ends like /ParaVirtualSCSIController1:0.  Returns whether it is one with
 * this type of controller. */
static bool
parse_key(const json_t *url, const char *type, unsigned long *ret_number, const char **ret_unit)
{
    const char *name = paths_name(soap_text(url, "key"));
    char *end;

    if (soap_is(url, "disk", "false") || strncmp(name, type, strlen(type)))
        return false;
    *ret_number = strtoul(name + strlen(type), &end, 10);
    *ret_unit = end + 1;
    return *end == ':' && *ret_number < BUSES_MAX;
}

/* How many members of the set 'buses' are below 'bus'. */
static int
rank_among(uint64_t buses, uint64_t bus)
{
    return __builtin_popcountll(buses & ((UINT64_C(1) << bus) - 1));
}

/* Some clients take the number in a key for the bus, and others for a count of the controllers of
 * that type.  Both give the same order, so the controllers are matched by that. */
const json_t *
lease_find_url(const json_t *info, const json_t *vm, const json_t *device)
{
    const json_t *controller = controller_of(vm, device);
    const char *type = soap_text(controller, "@xsi");
    uint64_t buses = 0, numbers = 0;
    const json_t *item;
    unsigned long number;
    const char *unit;

    for (size_t i = 0; (item = estate_disk(vm, i)); i++)
        if (soap_is(controller_of(vm, item), "@xsi", type))
            buses |= UINT64_C(1) << soap_number(controller_of(vm, item), "busNumber") % BUSES_MAX;
    soap_foreach(info, "deviceUrl", i, item)
        if (parse_key(item, type, &number, &unit))
            numbers |= UINT64_C(1) << number;
    if (__builtin_popcountll(buses) != __builtin_popcountll(numbers))
        return NULL;

    int rank = rank_among(buses, soap_number(controller, "busNumber") % BUSES_MAX);
    soap_foreach(info, "deviceUrl", i, item)
        if (parse_key(item, type, &number, &unit) && rank_among(numbers, number) == rank &&
            soap_is(device, "unitNumber", unit))
            return item;
    return NULL;
}

/* --- the lease -------------------------------------------------------------------------------- */

static int
wait_until_ready(const struct lease *lease)
{
    struct vsphere *client = &lease->batch->client;
    uint64_t until_ms = clock_now_ms() + client->busy_ms;

    for (uint64_t ms = 20;; ms = MIN_OF(2 * ms, UINT64_C(1000))) {
        int error = vsphere_refresh(client, lease->object);
        if (error || soap_is(lease->object, "state", "ready"))
            return error;
        if (!soap_is(lease->object, "state", "initializing"))
            return soap_fault(soap_get(lease->object, "error/fault"),
                              soap_text(lease->object, "error/localizedMessage"), client->why);

        if (clock_now_ms() >= until_ms)
            return WHY(client->why, -ETIMEDOUT, "its export was not ready within --timeout");
        error = http_pause(&client->http, ms, client->why);
        if (error)
            return error;
    }
}

static int
keep_alive(void *arg, unsigned percent)
{
    struct lease *lease = arg;
    uint64_t timeout_ms = MIN_OF(soap_number(lease->object, "info/leaseTimeout"), RENEW_MS) * 1000;

    if (clock_now_ms() - lease->renewed_ms <
        (timeout_ms ? MIN_OF(timeout_ms / 4, RENEW_MS) : RENEW_MS))
        return 0;
    lease->renewed_ms = clock_now_ms();
    return vsphere_call(&lease->batch->client, lease->object, "HttpNfcLeaseProgress",
                        json_pack("{s:o}", "percent", json_sprintf("%u", percent)), NULL);
}

/* This is tried after a cancellation too, as the lease would block the guest for minutes.  It keeps
 * the job's message. */
static void
end_lease(struct lease *lease, bool is_complete)
{
    struct vsphere *client = &lease->batch->client;
    const struct why kept = *client->why;
    bool ignores_cancel = client->http.ignores_cancel;

    client->http.ignores_cancel = true;
    if (lease->object)
        (void)!vsphere_call(client, lease->object,
                            is_complete ? "HttpNfcLeaseComplete" : "HttpNfcLeaseAbort", NULL, NULL);
    client->http.ignores_cancel = ignores_cancel;
    *client->why = kept;
    json_decrefp(&lease->object);
}

/* The host "*" is the server that has granted the lease.  It vouches for any other by its
 * fingerprint, and only it gets the session's cookie.  http_close() follows either way. */
static int
connect_to_host(const struct batch *batch, const char *server, const char *fingerprint,
                struct http *http)
{
    const struct http *own = &batch->client.http;

    if (*server == '*' || !strcmp(server, own->server)) {
        *http = *own;
        http->curl = curl_easy_init();
        return 0;
    }

    const struct http_peer peer = {
        .server = server,
        .fingerprint = fingerprint,
        .allows_sha1 = true,
        .ca_file = own->ca_file,
        .last_address = json_str(batch->addresses, server),
    };
    return http_open(http, &peer, batch->client.why);
}

static int
download_disk(struct lease *lease, const struct lease_disk *disk)
{
    struct why *why = lease->batch->client.why;
    const json_t *entry = lease_find_url(soap_get(lease->object, "info"), disk->vm, disk->device);
    const char *url = soap_text(entry, "url");
    struct http http;
    char server[sizeof http.server];

    const char *path = has_prefix(url, SCHEME) ? strchr(url + strlen(SCHEME), '/') : NULL;
    if (!path)
        return WHY(why, BOT_EREFUSED, "the export has no HTTPS address for %s",
                   soap_text(disk->device, "backing/fileName"));
    url += strlen(SCHEME);
    snprintf(server, sizeof server, "%.*s", (int)(path - url), url);

    const struct download download = {
        .batch = lease->batch,
        .path = path,
        .fd = disk->fd,
        .to = lease_disk_bytes(disk->device),
        .compares = disk->compares,
        .exporter = &http,
        .keep_alive = keep_alive,
        .arg = lease,
    };
    int error = connect_to_host(lease->batch, server, soap_text(entry, "sslThumbprint"), &http);
    if (!error)
        error = download_run(&download);
    http_close(&http);

    if (error == -EHOSTUNREACH)
        return WHY(why, -ENETUNREACH,
                   "%s; exports come from the guest's ESXi host, so this host "
                   "must reach that by its name",
                   why->text);
    return error;
}

int
lease_copy(struct batch *batch, const struct lease_disk *disk)
{
    struct lease lease = { .batch = batch };

    int error = vsphere_change(&batch->client, disk->snapshot ? disk->snapshot : disk->vm,
                               disk->snapshot ? "ExportSnapshot" : "ExportVm", NULL, &lease.object);
    if (!error)
        error = wait_until_ready(&lease);
    if (!error)
        error = download_disk(&lease, disk);

    end_lease(&lease, !error);
    return error;
}

int
lease_probe(struct batch *batch, const json_t *vm)
{
    struct lease lease = { .batch = batch };

    if (batch->has_exports)
        return 0;
    int error = vsphere_change(&batch->client, vm, "ExportVm", NULL, &lease.object);
    end_lease(&lease, false);

    if (error && !vsphere_is_passing(error))
        return error;
    batch->has_exports = true;
    return 0;
}
