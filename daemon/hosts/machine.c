/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/hosts/machine.h"

#include "base/process.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/sysfs.h"
#include "base/text.h"
#include "hypervisor/qemu/qemu.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#define PROGRAM_MS 3000
#define COROSYNC_PROGRAM "/usr/sbin/corosync"

static void
set_text(json_t *object, const char *key, const char *text)
{
    if (*text)
        json_object_set_new(object, key, rpc_json_text(text));
}

static void
set_count(json_t *object, const char *key, uint64_t count)
{
    if (count)
        json_object_set_new(object, key, json_integer((json_int_t)count));
}

static FILE *
open_below(const char *root, const char *file)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", root, file);
    return fopen(path, "re");
}

/* If the line is "KEY: VALUE" or "KEY=VALUE", returns the value without quotes; else NULL. */
static const char *
value_of(char *line, const char *key)
{
    if (strncmp(line, key, strlen(key)) != 0)
        return NULL;

    char *at = line + strlen(key);
    at += strspn(at, " \t");
    if (*at != ':' && *at != '=')
        return NULL;

    at += 1 + strspn(at + 1, " \t\"'");
    at[strcspn(at, "\"'\n")] = '\0';
    return at;
}

/* Returns the first value of 'key' in the file 'name', or "".  It is stored in 'line'. */
static const char *
find_value(const char *root, const char *name, const char *key, char *line, int size)
{
    FILE *file = open_below(root, name);
    if (!file)
        return "";

    const char *value = NULL;
    while (!value && fgets(line, size, file))
        value = value_of(line, key);
    (void)fclose(file);
    return value ? value : "";
}

static void
count_cpus(const char *root, json_t *hardware)
{
    json_auto_t *sockets = json_object(), *cores = json_object();
    char line[4096], socket[32] = "", core[80];
    FILE *file = open_below(root, "proc/cpuinfo");
    uint64_t threads = 0;

    while (file && fgets(line, sizeof line, file)) {
        const char *value;
        if (value_of(line, "processor")) {
            threads++;
        } else if ((value = value_of(line, "physical id"))) {
            snprintf(socket, sizeof socket, "%.30s", value);
            json_object_set_new(sockets, socket, json_true());
        } else if ((value = value_of(line, "core id"))) {
            snprintf(core, sizeof core, "%s/%.30s", socket, value);
            json_object_set_new(cores, core, json_true());
        }
    }
    if (file)
        (void)fclose(file);

    set_count(hardware, "sockets", json_object_size(sockets));
    set_count(hardware, "cores", json_object_size(cores));
    set_count(hardware, "threads", threads);
}

json_t *
machine_hardware(const char *root)
{
    static const char *const dmi[][2] = { { "vendor", "sys/class/dmi/id/sys_vendor" },
                                          { "model", "sys/class/dmi/id/product_name" },
                                          { "serial", "sys/class/dmi/id/product_serial" },
                                          { "firmware", "sys/class/dmi/id/bios_version" } };
    json_t *hardware = json_object();
    char text[256];

    for (size_t i = 0; i < ARRAY_SIZE(dmi); i++)
        set_text(hardware, dmi[i][0], sysfs_text(root, dmi[i][1], text, sizeof text));
    set_text(hardware, "cpu", find_value(root, "proc/cpuinfo", "model name", text, sizeof text));
    count_cpus(root, hardware);
    const char *kib = find_value(root, "proc/meminfo", "MemTotal", text, sizeof text);
    set_count(hardware, "memory_bytes", strtoull(kib, NULL, 10) * 1024);
    set_count(hardware, "uptime_s", sysfs_number(root, "proc/uptime"));
    return hardware;
}

/* Both programs print "... version X ..." in their first line. */
static void
ask_version(const char *root, const char *program, const char *option, json_t *versions,
            const char *key)
{
    char path[PATH_MAX];
    CLEANUP_FREE char *output = NULL;
    const char *argv[] = { path, option, NULL };

    snprintf(path, sizeof path, "%s%s", root, program);
    if (process_output((char *const *)argv, PROGRAM_MS, &output))
        return;

    char *at = strstr(output, "version ");
    if (!at)
        return;
    at += strlen("version ");
    if (*at == '\'')
        at++;
    at[strcspn(at, "'\n")] = '\0';
    set_text(versions, key, at);
}

json_t *
machine_versions(const char *root)
{
    json_t *versions = json_object();
    char text[256];
    set_text(versions, "system",
             find_value(root, "etc/os-release", "PRETTY_NAME", text, sizeof text));
    set_text(versions, "kernel", sysfs_text(root, "proc/sys/kernel/osrelease", text, sizeof text));
    ask_version(root, QEMU_PROGRAM, "--version", versions, "qemu");
    ask_version(root, COROSYNC_PROGRAM, "-v", versions, "corosync");
    return versions;
}
