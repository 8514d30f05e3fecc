/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A disk of an xl configuration: by position, by KEY=VALUE, or with the prefixes of xm. */
#include "import/read/xl.h"

#include "base/scope.h"
#include "base/text.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define BLANKS " \t\n"
#define IDE_DISKS 4
#define AHCI_DISKS 6

/* The first four can be given by position. */
enum field { TARGET, FORMAT, VDEV, ACCESS, DEVTYPE, SCRIPT, BACKEND, FIELDS };
static const char *const field_names[FIELDS] = {
    "target", "format", "vdev", "access", "devtype", "script", "backend",
};

struct spec {
    const char *fields[FIELDS];
    bool has_prefix; /* then the format has no position */
    const char *fault;
};

/* 'words' are separated by blanks. */
static bool
is_one_of(const char *word, const char *words)
{
    for (size_t length; (length = strcspn(words, " ")); words += length + (words[length] == ' '))
        if (strlen(word) == length && !strncasecmp(word, words, length))
            return true;
    return false;
}

static char *
trim(char *text)
{
    text += strspn(text, BLANKS);
    for (char *end = text + strlen(text); end > text && strchr(BLANKS, end[-1]);)
        *--end = '\0';
    return text;
}

static void
set_field(struct spec *spec, enum field field, const char *value)
{
    const char *old = spec->fields[field];
    if (old && *old && strcmp(old, value))
        spec->fault = "a parameter is given twice";
    spec->fields[field] = value;
}

static char *
strip_prefixes(struct spec *spec, char *item)
{
    for (char *colon; (colon = strchr(item, ':')); item = colon + 1) {
        *colon = '\0';
        if (is_one_of(item, "raw qcow qcow2 vhd")) {
            set_field(spec, FORMAT, item);
        } else if (is_one_of(item, "iscsi nbd enbd drbd")) {
            set_field(spec, SCRIPT, item);
        } else if (!is_one_of(item, "file phy tap tap2 tapdisk aio ioemu")) {
            *colon = ':';
            break;
        }
        spec->has_prefix = true;
    }
    return item;
}

static void
parse_positional(struct spec *spec, char *item)
{
    char *colon = strrchr(item, ':');
    enum field field = TARGET;
    while (field <= ACCESS &&
           (spec->fields[field] || (field == FORMAT && (spec->has_prefix || colon))))
        field++;
    if (field == VDEV && colon) {
        *colon = '\0';
        spec->has_prefix = true;
        set_field(spec, DEVTYPE, colon + 1);
    }
    if (field <= ACCESS)
        spec->fields[field] = item;
    else if (*item)
        spec->fault = "it has too many parameters";
}

static void
parse_item(struct spec *spec, char *item)
{
    char *equals = *item == '/' ? NULL : strchr(item, '=');
    if (equals) {
        *equals = '\0';
        for (enum field field = TARGET; field < FIELDS; field++) {
            if (!strcasecmp(trim(item), field_names[field])) {
                set_field(spec, field, trim(equals + 1));
                return;
            }
        }
        if (!is_one_of(item, "backendtype specification grant_usage colo-host colo-port "
                             "colo-export active-disk hidden-disk"))
            spec->fault = "it has an unknown parameter";
    } else if (!strcasecmp(item, "cdrom")) {
        set_field(spec, DEVTYPE, "cdrom");
    } else if (!is_one_of(item, "direct-io-safe discard no-discard trusted untrusted colo "
                                "no-colo")) {
        parse_positional(spec, item);
    }
}

static void
parse_spec(struct spec *spec, char *rest)
{
    while (rest && *(rest += strspn(rest, BLANKS))) {
        if (has_prefix(rest, "target=")) { /* takes the rest, with its commas */
            if (has_suffix(rest, ","))
                rest[strlen(rest) - 1] = '\0';
            set_field(spec, TARGET, rest + strlen("target="));
            break;
        }
        parse_item(spec, strip_prefixes(spec, trim(strsep(&rest, ","))));
    }
    for (enum field field = TARGET; field < FIELDS; field++)
        if (!spec->fields[field])
            spec->fields[field] = "";
}

static const char *
fault_of(const struct spec *spec)
{
    const char *const *fields = spec->fields;
    if (spec->fault)
        return spec->fault;
    if (*fields[FORMAT] && !is_one_of(fields[FORMAT], "raw qcow2 vhd qed"))
        return "the format is not raw, qcow2, vhd or qed";
    if (*fields[ACCESS] && !is_one_of(fields[ACCESS], "r ro w rw w!"))
        return "the access is not ro or rw";
    if (*fields[DEVTYPE] && !is_one_of(fields[DEVTYPE], "disk"))
        return "the devtype is not disk or cdrom";
    if (!*fields[TARGET] || !*fields[VDEV])
        return "it needs a target and a vdev";
    const char *slash = strrchr(fields[SCRIPT], '/'), *script = slash ? slash + 1 : fields[SCRIPT];
    if ((*script && !is_one_of(script, "block block-botella")) ||
        (*fields[BACKEND] && !is_one_of(fields[BACKEND], "0 Domain-0")))
        return "a script or another domain provides it; name its file or block device instead";
    return NULL;
}

/* 0 for xvda, hda and sda1, 26 for xvdaa; UINT_MAX for a device that is given by number. */
static unsigned
disk_index(const char *vdev)
{
    size_t prefix = has_prefix(vdev, "xvd")                            ? 3
                    : has_prefix(vdev, "hd") || has_prefix(vdev, "sd") ? 2
                                                                       : 0;
    unsigned number = 0;
    for (const char *at = vdev + prefix; prefix && isalpha((unsigned char)*at); at++)
        number = number * 26 + (unsigned)(tolower((unsigned char)*at) - 'a') + 1;
    return number - 1;
}

static bool
comes_before(const char *vdev, const char *other)
{
    if (disk_index(vdev) != disk_index(other))
        return disk_index(vdev) < disk_index(other);
    return strverscmp(vdev, other) < 0;
}

static void
sort_last(json_t *disks, const char *vdev)
{
    size_t last = json_array_size(disks) - 1, place = last;
    while (place && comes_before(vdev, json_str(json_array_get(disks, place - 1), "address")))
        place--;
    if (!json_array_insert(disks, place, json_array_get(disks, last)))
        json_array_remove(disks, last + 1);
}

/* The firmware of an HVM domain sees its first disks on an emulated controller. */
static const char *
bus_of(const char *vdev, bool is_hvm, bool has_ahci)
{
    if (is_hvm && has_prefix(vdev, "sd"))
        return "lsilogic";
    if (is_hvm && disk_index(vdev) < (has_ahci ? AHCI_DISKS : IDE_DISKS))
        return has_ahci ? "sata" : "ide";
    return "xen";
}

void
xl_read_disk(const char *text, bool is_hvm, bool has_ahci, json_t *machine)
{
    CLEANUP_FREE char *copy = strdup(text);
    struct spec spec = { 0 };
    char format[8];
    parse_spec(&spec, copy);
    const char *target = spec.fields[TARGET], *vdev = spec.fields[VDEV];
    if (!spec.fault && is_one_of(spec.fields[DEVTYPE], "cdrom")) {
        if (*target)
            machine_note(machine, "%s: the removable medium %s is not imported", vdev, target);
        return;
    }
    if (fault_of(&spec)) {
        machine_problem(machine, "cannot import the disk \"%.300s\": %s", text, fault_of(&spec));
        return;
    }
    bool readonly = is_one_of(spec.fields[ACCESS], "r ro");
    json_t *disk = machine_add_disk(machine, target, bus_of(vdev, is_hvm && !readonly, has_ahci));
    snprintf(format, sizeof format, "%s", *spec.fields[FORMAT] ? spec.fields[FORMAT] : "raw");
    text_lower(format);
    member_set_text(disk, "format", strcmp(format, "vhd") ? format : "vpc");
    member_set_text(disk, "address", vdev);
    member_set_flag(disk, "readonly", readonly);
    if (disk)
        sort_last(json_object_get(machine, "disks"), vdev);
    if (has_suffix(spec.fields[ACCESS], "!"))
        machine_note(machine, "%s was shared with other guests: this is a private copy", vdev);
    if (disk_index(vdev) != UINT_MAX && strpbrk(vdev, "123456789"))
        machine_note(machine, "the partition %s becomes a whole disk", vdev);
}
