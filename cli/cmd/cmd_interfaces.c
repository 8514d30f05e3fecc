/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Formatters for a host's facts and its network interfaces. */
#include "cli/run.h"

#include "base/rpc.h"
#include "base/table.h"
#include "base/text.h"
#include "lun/initiator.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

static void
print_known(const char *label, const json_t *object, const char *key)
{
    if (rpc_args_text(object, key))
        printf("%-13s%s\n", label, json_text(object, key));
}

static void
show_luns(const json_t *luns)
{
    struct table *table = table_new("VOLUME|TRANSPORT|PATH|STATE");
    const json_t *lun, *path;
    size_t i, j;
    json_array_foreach(luns, i, lun)
        json_array_foreach(json_object_get(lun, "paths"), j, path)
            table_row(table, "%s|%s|%s|%s", json_text(lun, "volume"), json_text(lun, "transport"),
                      json_text(path, "path"), json_text(path, "state"));
    table_print(table);
}

static void
show_initiators(const json_t *initiators)
{
    struct table *table = table_new("INITIATOR NAME|FOR");
    const json_t *item;
    size_t i;
    json_array_foreach(initiators, i, item)
        if (json_number(item, "portal"))
            table_row(table, "%s|iscsi://, portal %lld", json_text(item, "name"),
                      json_number(item, "portal"));
        else
            table_row(table, "%s|%s", json_text(item, "name"), json_text(item, "transport"));
    table_print(table);
}

static int
run_initiators(struct command *command)
{
    const struct lun_options options = { .initiator = command_option(command, "initiator") };
    char name[LUN_HOST_NAME_SIZE], id[LUN_HOST_ID_SIZE];
    json_auto_t *args = NULL;
    int code = run_args(command, &args);
    if (code)
        return code;
    if (!options.initiator && lun_own_identity(name, id))
        return command_fail(command, BOT_ECONFIG,
                            "this host has no identity, or you cannot read it: run this as root, "
                            "after botella init, botella join or systemd-machine-id-setup");
    unsigned portals = (unsigned)json_number(args, "portals");
    return command_show(command, lun_initiators_list(&options, portals ? portals : 2),
                        show_initiators);
}

static void
show_facts(const json_t *facts)
{
    const json_t *hardware = json_object_get(facts, "hardware");
    const json_t *versions = json_object_get(facts, "versions");
    time_t expires = (time_t)json_number(facts, "certificate_expires_s");
    char text[40];
    struct tm end;
    print_known("Host:", facts, "host");
    print_known("Vendor:", hardware, "vendor");
    print_known("Model:", hardware, "model");
    print_known("Serial:", hardware, "serial");
    print_known("Firmware:", hardware, "firmware");
    print_known("CPU:", hardware, "cpu");
    printf("Topology:    sockets %lld, cores %lld, threads %lld\n",
           json_number(hardware, "sockets"), json_number(hardware, "cores"),
           json_number(hardware, "threads"));
    printf("Memory:      %s\n",
           text_format_size((uint64_t)json_number(hardware, "memory_bytes"), text, sizeof text));
    printf("Uptime:      %s\n",
           text_duration((uint64_t)json_number(hardware, "uptime_s") * 1000, text, sizeof text));
    printf("Botella:     %s, protocol %lld\n", json_text(versions, "botella"),
           json_number(versions, "protocol"));
    print_known("System:", versions, "system");
    print_known("Kernel:", versions, "kernel");
    print_known("QEMU:", versions, "qemu");
    print_known("Accelerator:", versions, "accelerator");
    print_known("Corosync:", versions, "corosync");
    if (expires && gmtime_r(&expires, &end) && strftime(text, sizeof text, "%F", &end))
        printf("Certificate: expires on %s\n", text);
    else
        printf("Certificate: cannot be read\n");
    if (json_object_get(facts, "initiators")) {
        printf("\n");
        show_initiators(json_object_get(facts, "initiators"));
    }
    if (json_array_size(json_object_get(facts, "luns"))) {
        printf("\n");
        show_luns(json_object_get(facts, "luns"));
    }
}

static const char *
details_of(const json_t *item, char *to, size_t size)
{
    const char *kind = json_str(item, "kind");
    char ports[200];
    json_list(item, "ports", ports, sizeof ports);
    to[0] = '\0';
    if (!json_object_get(item, "mac"))
        snprintf(to, size, "configured, but missing");
    else if (strcmp(kind, "bridge") == 0)
        snprintf(to, size, "ports: %s; guests: %lld%s", *ports ? ports : "-",
                 json_number(item, "guest_ports"),
                 json_is_true(json_object_get(item, "vlan_filtering")) ? "; filters VLANs" : "");
    else if (strcmp(kind, "bond") == 0)
        snprintf(to, size, "ports: %s; %s", ports, json_text(item, "mode"));
    else if (strcmp(kind, "vlan") == 0)
        snprintf(to, size, "VLAN %lld on %s", json_number(item, "vlan"), json_text(item, "parent"));
    else if (json_number(item, "speed_mbit"))
        snprintf(to, size, "%lld Mbit/s %s", json_number(item, "speed_mbit"),
                 rpc_args_text(item, "driver") ? json_text(item, "driver") : "");
    return to;
}

static void
show_interfaces(const json_t *result)
{
    struct table *table = table_new("INTERFACE|KIND|LINK|>MTU|MAC|ADDRESSES|PORT OF|DETAILS");
    char addresses[400], details[300];
    const json_t *item;
    size_t i;
    json_array_foreach(json_object_get(result, "interfaces"), i, item)
        table_row(table, "%s|%s|%s|%lld|%s|%s|%s|%s", json_text(item, "name"),
                  json_text(item, "kind"),
                  json_is_true(json_object_get(item, "link")) ? "up" : "down",
                  json_number(item, "mtu"), json_text(item, "mac"),
                  json_list(item, "addresses", addresses, sizeof addresses),
                  json_text(item, "master"), details_of(item, details, sizeof details));
    table_print(table);
    if (rpc_args_text(result, "read_only"))
        fprintf(stderr, "Note: %s.\n", json_text(result, "read_only"));
}

static void
show_change(const json_t *result, const char *done, const char *would)
{
    const json_t *line;
    size_t i;
    if (!json_is_true(json_object_get(result, "dry_run"))) {
        printf("%s %s %s on host %s.\n", done, json_text(result, "kind"), json_text(result, "name"),
               json_text(result, "host"));
        return;
    }
    printf("These lines would be %s /etc/network/interfaces on host %s:\n\n", would,
           json_text(result, "host"));
    json_array_foreach(json_object_get(result, "stanzas"), i, line)
        printf("%s\n", json_string_value(line));
    if (json_is_true(json_object_get(result, "disruptive")))
        printf("\nThe host's traffic may be interrupted meanwhile.\n");
}

static void
show_added(const json_t *result)
{
    show_change(result, "Created", "added to");
}

static void
show_set(const json_t *result)
{
    show_change(result, "Changed", "in");
}

static void
show_zone_bridge(const json_t *result)
{
    char hosts[2048];
    printf("Bridge %s %s changed on: %s\n", json_text(result, "name"),
           json_flag(result, "dry_run") ? "can be" : "was",
           json_list(result, "hosts", hosts, sizeof hosts));
}

static void
show_removed(const json_t *result)
{
    show_change(result, "Removed", "removed from");
}

static void
show_confirmed(const json_t *result)
{
    printf("The change of %s is permanent.\n", json_text(result, "name"));
}

const struct verb_code interfaces_codes[] = {
    { "host", "facts", .show = show_facts },
    { "lun", "initiators", run_initiators },
    { "interface", "ls", .show = show_interfaces },
    { "interface", "add", .show = show_added },
    { "interface", "set", .show = show_set },
    { "zone", "bridge", .show = show_zone_bridge },
    { "interface", "remove", .show = show_removed },
    { "interface", "confirm", .show = show_confirmed },
    { 0 },
};
