/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/cmd/guest_page.h"

#include "base/table.h"
#include "base/text.h"
#include "cli/cmd/guest_table.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* Prints nothing for an empty value.  A user's text must not control the terminal. */
static void __attribute__((format(printf, 2, 3)))
row(const char *label, const char *format, ...)
{
    char text[2048];
    va_list list;

    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);

    for (char *at = text; *at; at++)
        if ((unsigned char)*at < ' ')
            *at = ' ';
    if (*text && strcmp(text, "-") != 0)
        printf("  %-16s %s\n", label, text);
}

static const char *
size_of(const json_t *object, const char *key, char to[32])
{
    return json_object_get(object, key)
               ? text_format_size((uint64_t)json_number(object, key), to, 32)
               : "?";
}

static void
show_hardware(const json_t *guest)
{
    char size[32], used[32], label[32];
    const json_t *item;
    size_t i;

    printf("\nHardware\n");
    row("CPUs", "%lld", json_number(guest, "cpus"));
    row("Memory", "%s", size_of(guest, "memory_bytes", size));
    row("Firmware", "%s", json_str(guest, "firmware"));
    row("Boot order", "%s", json_str(guest, "boot_order"));

    json_array_foreach(json_object_get(guest, "disks"), i, item) {
        snprintf(label, sizeof label, "disk.%lld", json_number(item, "number"));
        if (*json_str(item, "lun"))
            row(label, "LUN %s, %s", json_str(item, "lun"), json_text(item, "bus"));
        else
            row(label, "%s%s%s, %s, %s with %s used%s", json_text(item, "file"),
                *json_str(item, "volume") ? " on " : "", json_str(item, "volume"),
                json_text(item, "bus"), size_of(item, "size_bytes", size),
                size_of(item, "used_bytes", used), json_flag(item, "missing") ? ": MISSING" : "");
    }

    json_array_foreach(json_object_get(guest, "nics"), i, item) {
        snprintf(label, sizeof label, "nic.%lld", json_number(item, "number"));
        row(label, "%s, %s", json_text(item, "network"), json_text(item, "mac"));
    }
}

static void
show_availability(const json_t *guest)
{
    const json_t *failover = json_object_get(guest, "failover");
    if (!failover)
        return;

    printf("\nAvailability\n");
    row("Failover", "%s, priority %lld", json_flag(failover, "restart") ? "restart" : "off",
        json_number(failover, "priority"));
    row("Only on hosts", "%s", json_str(failover, "hosts"));
    row("Together with", "%s", json_str(guest, "together"));
    row("Apart from", "%s", json_str(guest, "apart"));
    row("Start", "%s", json_str(guest, "start"));
}

void
guest_page_show_pending(const json_t *guest)
{
    const json_t *change;
    size_t i;
    json_array_foreach(json_object_get(guest, "pending"), i, change) {
        if (i == 0)
            printf("Pending until its next start:\n");
        row(json_text(change, "key"), "%s (now %s)", json_text(change, "next"),
            json_text(change, "current"));
    }
}

void
guest_page_show(const json_t *guest)
{
    char list[1024];
    printf("%s %s\n", json_flag(guest, "template") ? "Template" : "Guest",
           json_text(guest, "name"));

    guest_table_color(guest_table_is_down(guest));
    row("State", "%s%s", json_flag(guest, "suspended") ? "suspended" : json_text(guest, "state"),
        guest_table_is_down(guest) ? ", but it should be running" : "");
    row("Reason", "%s", json_str(guest, "why"));
    guest_table_color(false);

    if (json_flag(guest, "restoring"))
        row("Restore", "incomplete; to follow or complete it: botella restore %s --resume",
            json_text(guest, "name"));
    if (json_flag(guest, "in_doubt"))
        row("Data", "in doubt, see botella status; after checking it, run: botella accept %s",
            json_text(guest, "name"));
    row("Paused by", "%s", json_list(guest, "paused_by", list, sizeof list));
    row("Stale", "%s", json_str(guest, "stale_why"));
    row("Errors", "%s", json_str(guest, "errors"));
    row("Host", "%s", json_str(guest, "host"));
    row("Volume", "%s", json_str(guest, "volume_label"));
    row("Zone", "%s", json_str(guest, "zone"));
    row("IP addresses", "%s", json_list(guest, "addresses", list, sizeof list));
    row("Description", "%s", json_str(guest, "description"));
    row("Tags", "%s", json_str(guest, "tags"));
    row("Owner", "%s", json_str(guest, "owner"));
    row("UUID", "%s", json_str(guest, "uuid"));

    show_hardware(guest);
    show_availability(guest);

    if (json_array_size(json_object_get(guest, "pending")))
        printf("\n");
    guest_page_show_pending(guest);
}
