/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for addresses in calls and records: the input is an address, a table of mounts and
 * a password. */
#include "tests/fuzz.h"

#include "backup/target/url.h"
#include "base/redact.h"
#include "base/scope.h"
#include "daemon/dispatch/addresses.h"
#include "zones/resolve.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define MARKER "\001marker"

static void
try_address(const char *text)
{
    const struct api_verb *verb = api_verb_by_call("backup.run");
    json_auto_t *args = json_pack("{s:o}", "to", json_string_nocheck(text));
    CLEANUP_FREE char *redacted = redact_copy(text), *exact = strdup(text);
    struct target_error refusal;
    struct target_url url;
    char why[400];
    assert(redact_finds(text) == (strcmp(redacted, text) != 0));
    redact_text(exact, strlen(text) + 1);
    int error = addresses_screen(verb, args, why, sizeof why);
    json_auto_t *paths = addresses_paths(verb, args);
    if (error)
        assert(strcmp(json_string_value(json_object_get(args, "to")), REDACTED) == 0);
    else if (!target_url_parse(text, &url, &refusal))
        assert((url.kind == TARGET_DIRECTORY) == (json_array_size(paths) > 0));
}

static void
try_password(const char *scheme, char separator, const char *password)
{
    char url[600];
    if (strstr(password, MARKER))
        return;
    snprintf(url, sizeof url, "%s://bob%c%.500s" MARKER "@host/x", scheme, separator, password);
    json_auto_t *record = redact_json(json_pack("{s:o}", "to", json_string_nocheck(url)));
    const char *left = json_string_value(json_object_get(record, "to"));
    assert(!left || !strstr(left, MARKER));
}

static void
try_mounts(char *text)
{
    FILE *mountinfo = *text ? fmemopen(text, strlen(text), "r") : NULL;
    json_auto_t *paths = json_pack("[s]", "/srv/a b/c");
    if (!mountinfo)
        return;
    assert(resolve_bind_mounts(mountinfo, paths) == 0);
    (void)fclose(mountinfo);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_FREE char *text = strndup(size ? (const char *)data : "", size);
    try_address(text);
    try_mounts(text);
    try_password("s3", ':', text);
    try_password("iscsi", '%', text);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/zones/corpus/addresses", FUZZ_BUDGET);
}
#endif
