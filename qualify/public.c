/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "qualify/public.h"

#include "base/table.h"

#include <string.h>
#include <time.h>

#define WORD_MIN 3 /* a shorter name identifies nothing, and occurs in any text */

/* Returns the words that no published text may contain. */
static json_t *
private_words(const json_t *report, const json_t *facts, const char *cluster)
{
    json_t *words = json_pack("[s, s]", cluster, json_str(json_object_get(report, "lun"), "id"));
    const json_t *host;
    size_t i;

    json_array_foreach(json_object_get(report, "hosts"), i, host) {
        const json_t *known = json_object_get(facts, json_str(host, "name"));
        json_array_append(words, json_object_get(host, "name"));
        json_array_append(words, json_object_get(json_object_get(known, "hardware"), "serial"));
    }
    return words;
}

static bool
is_private(const json_t *words, const char *text)
{
    for (size_t i = 0; i < json_array_size(words); i++) {
        const char *word = json_string_value(json_array_get(words, i));
        if (word && strlen(word) >= WORD_MIN && strcasestr(text, word))
            return true;
    }
    return false;
}

/* Copies the members 'keys', which end with NULL, if they are numbers or harmless texts. */
static void
allow(json_t *to, const json_t *from, const json_t *words, const char *const *keys)
{
    for (; *keys; keys++) {
        const json_t *value = json_object_get(from, *keys);
        if (json_is_integer(value) ||
            (json_is_string(value) && !is_private(words, json_string_value(value))))
            json_object_set_new(to, *keys, json_deep_copy(value));
    }
}

#define ALLOW(to, from, words, ...) allow(to, from, words, (const char *[]){ __VA_ARGS__, NULL })

/* Whoever builds a program chooses what follows the numbers of its version. */
static void
allow_version(json_t *to, const char *key, const char *version)
{
    size_t length = strspn(version, "0123456789.");
    if (length)
        json_object_set_new(to, key, json_stringn(version, length));
}

static json_t *
public_host(const json_t *host, const json_t *facts, const json_t *words)
{
    const json_t *known = json_object_get(facts, json_str(host, "name"));
    const json_t *versions = json_object_get(known, "versions");
    json_t *to = json_object();

    ALLOW(to, json_object_get(known, "hardware"), words, "vendor", "model", "firmware", "cpu",
          "sockets", "cores", "threads", "memory_bytes");
    ALLOW(to, versions, words, "system", "accelerator");
    ALLOW(to, host, words, "paths");

    allow_version(to, "botella", json_str(host, "version"));
    allow_version(to, "kernel", json_str(host, "kernel"));
    allow_version(to, "qemu", json_str(versions, "qemu"));
    return to;
}

static json_t *
public_array(const json_t *report, const json_t *words)
{
    const json_t *lun = json_object_get(report, "lun");
    bool is_iscsi = strncmp(json_str(report, "source"), "iscsi://", strlen("iscsi://")) == 0;
    json_t *to = json_pack("{s:s}", "access", is_iscsi ? "iscsi" : "device");
    ALLOW(to, lun, words, "vendor", "size_bytes");
    /* LIO reports the name that its administrator gave to the LUN. */
    if (strncmp(json_str(lun, "vendor"), "LIO-ORG", strlen("LIO-ORG")) != 0)
        ALLOW(to, lun, words, "product");
    return to;
}

static json_t *
public_check(const json_t *check, const json_t *hosts, const json_t *words)
{
    /* When these pass, their detail is a fixed sentence with numbers. */
    static const char *const measured[] = { "probe", "atomicity", "locking",
                                            "paths", "migration", NULL };

    json_t *to = json_object();
    ALLOW(to, check, NULL, "check", "outcome");
    for (size_t i = 0; i < json_array_size(hosts); i++)
        if (json_says(check, "host", json_str(json_array_get(hosts, i), "name")))
            json_object_set_new(to, "host", json_integer((json_int_t)i + 1));

    for (const char *const *name = measured; *name; name++)
        if (json_says(check, "check", *name) && json_says(check, "outcome", "passed"))
            ALLOW(to, check, words, "detail");
    return to;
}

json_t *
qualify_public(const json_t *report, const json_t *facts, const char *cluster)
{
    json_auto_t *words = private_words(report, facts, cluster);
    const json_t *hosts = json_object_get(report, "hosts");
    const json_t *item;
    time_t began = (time_t)(json_number(report, "time_ms") / 1000);
    char date[16] = "";
    struct tm utc;
    size_t i;

    if (gmtime_r(&began, &utc))
        strftime(date, sizeof date, "%F", &utc);

    json_t *to = json_pack("{s:s, s:o, s:[], s:[]}", "date", date, "array",
                           public_array(report, words), "hosts", "checks");
    ALLOW(to, report, NULL, "verdict");
    ALLOW(to, report, words, "fencing", "fence_pause_ms");

    json_array_foreach(hosts, i, item)
        json_array_append_new(json_object_get(to, "hosts"), public_host(item, facts, words));
    json_array_foreach(json_object_get(report, "checks"), i, item)
        json_array_append_new(json_object_get(to, "checks"), public_check(item, hosts, words));
    return to;
}
