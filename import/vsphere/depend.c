/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/depend.h"

#include "base/file.h"
#include "base/scope.h"
#include "import/paths.h"

#include <arpa/inet.h>
#include <string.h>

#define ADDRESSES_NAME "addresses"
#define ADDRESS_SIZE 64
#define HTTPS_PORT 443u

json_t *
depend_load_addresses(const struct batch *batch)
{
    char path[PATH_MAX];
    json_auto_t *stored = json_load_file(paths_join(batch->folder, ADDRESSES_NAME, path), 0, NULL);

    return json_is_object(stored) ? json_incref(stored) : json_object();
}

void
depend_save_addresses(const struct batch *batch)
{
    json_auto_t *stored = depend_load_addresses(batch);
    json_auto_t *all = json_copy(stored);
    char path[PATH_MAX];

    json_object_update(all, batch->addresses);
    member_set_text(all, batch->args.server.url, batch->client.http.address);
    CLEANUP_FREE char *text = json_dumps(all, JSON_INDENT(1));
    if (text && !json_equal(all, stored) && !file_make_folder(batch->folder, 0700))
        (void)!file_replace(paths_join(batch->folder, ADDRESSES_NAME, path), text, strlen(text),
                            0600);
}

int
depend_reach_host(const struct remote *remote)
{
    const struct batch *batch = remote->batch;
    const json_t *host = json_object_get(batch->client.objects,
                                         soap_text(remote->vm, "runtime.host"));
    const char *name = soap_text(host, "name");
    uint64_t port = soap_number(host, "summary.config.port");
    struct why *why = batch->client.why;
    char address[ADDRESS_SIZE];

    if (!*name || !soap_is(batch->client.content, "about/apiType", "VirtualCenter"))
        return 0;
    if (http_resolve(name, address))
        member_set_text(batch->addresses, name, address);

    json_auto_t *server = json_sprintf(strchr(name, ':') ? "[%s]:%u" : "%s:%u", name,
                                       port ? (unsigned)port : HTTPS_PORT);
    if (json_flag(batch->reached, soap_text(server, "")))
        return 0;
    if (http_probe(soap_text(server, ""), json_str(batch->addresses, name), why))
        return WHY(why, -ENETUNREACH,
                   "its export comes from its ESXi host, which this host cannot reach (%s): check "
                   "the name, the route and the firewall",
                   why->text);

    member_set_flag(batch->reached, soap_text(server, ""), true);
    return 0;
}

/* Writes the IPv4 router by which this host reaches 'address', or "". */
static const char *
find_router(const char *address, char to[ADDRESS_SIZE])
{
    FILE *routes = fopen("/proc/self/net/route", "re");
    struct in_addr target, router = { 0 };
    int longest = -1;
    char line[256];

    /* The columns are interface, destination, gateway, flags, three numbers, and mask. */
    while (routes && inet_pton(AF_INET, address, &target) == 1 &&
           fgets(line, sizeof line, routes)) {
        uint32_t columns[8];
        char *rest = line + strcspn(line, "\t");
        for (size_t i = 1; i < ARRAY_SIZE(columns); i++)
            columns[i] = (uint32_t)strtoul(rest, &rest, 16);

        int length = __builtin_popcount(columns[7]);
        if (columns[3] && (target.s_addr & columns[7]) == columns[1] && length > longest) {
            longest = length;
            router.s_addr = columns[2];
        }
    }
    if (routes)
        fclose(routes);

    *to = '\0';
    if (router.s_addr && !has_prefix(address, "127."))
        inet_ntop(AF_INET, &router, to, ADDRESS_SIZE);
    return to;
}

static bool
is_name_server(const json_t *vm)
{
    CLEANUP_FREE char *text = NULL;
    char address[ADDRESS_SIZE];
    size_t size;

    if (file_read("/etc/resolv.conf", 1 << 16, &text, &size))
        return false;
    for (char *rest = text; rest;)
        if (sscanf(strsep(&rest, "\n"), " nameserver %63s", address) == 1 &&
            estate_has_address(vm, address))
            return true;
    return false;
}

/* Returns the name of an NFS datastore that the guest serves, or NULL. */
static const char *
served_datastore(json_t *objects, const json_t *vm)
{
    const json_t *object;
    const char *id;

    json_object_foreach(objects, id, object)
        if (estate_has_address(vm, soap_text(object, "info/nas/remoteHost")))
            return soap_text(object, "summary/name");
    return NULL;
}

int
depend_check(const struct remote *remote, json_t *report)
{
    static const char advice[] = "move the other guests first, and this one through its ESXi host "
                                 "or from its files";
    const struct vsphere *client = &remote->batch->client;
    const char *store = served_datastore(client->objects, remote->vm);
    char router[ADDRESS_SIZE];

    if (estate_has_address(remote->vm, client->http.address))
        return WHY(client->why, BOT_EREFUSED, "it is %s, which the move needs: %s",
                   client->http.server, advice);
    if (estate_has_address(remote->vm, find_router(client->http.address, router)))
        return WHY(client->why, BOT_EREFUSED, "it is this host's router to %s: %s",
                   client->http.server, advice);
    if (estate_has_address(remote->vm, client->http.own_address))
        return WHY(client->why, BOT_EREFUSED, "it is this host: leave it out");
    if (store && remote->batch->count > 1)
        return WHY(client->why, BOT_EREFUSED,
                   "it serves the datastore %s: move it last and alone, with --guest", store);

    if (is_name_server(remote->vm))
        machine_note(report, "it is a name server of this host: Botella keeps the addresses that "
                             "it needs, but vCenter must find its hosts without it");
    return 0;
}
