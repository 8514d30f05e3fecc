/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A token, a setting, or a definition from the other site, which then names nothing of a host. */
#include "tests/fuzz.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_conf.h"
#include "sites/definition.h"
#include "sites/pairing.h"
#include "sites/placement.h"

#include <assert.h>
#include <string.h>

static void
check_token(const char *text)
{
    json_auto_t *parsed = site_token_parse(text);
    json_auto_t *token = parsed ? site_token_format(parsed) : NULL;
    json_auto_t *again = token ? site_token_parse(json_string_value(token)) : NULL;
    assert(!parsed || json_equal(parsed, again));
}

static void
check_settings(const char *text)
{
    json_auto_t *pairing = json_pack("{s:s, s:s, s:s, s:s}", "addresses", text, "networks", text,
                                     "paths", text, "keep", text);
    json_decref(site_settings(pairing));
    json_decref(site_network_map(pairing, "networks"));
    assert(!site_allows_path(pairing, "/a/../b") && site_keep_ms(pairing));
    json_object_set_new(pairing, SITE_VOLUME_MAP, json_string(text));
    json_auto_t *ours = site_map_volume(pairing, "lan");
    assert(!ours ||
           (strstr(text, json_string_value(ours)) && !strchr(json_string_value(ours), '/')));
}

/* A flat definition names another volume only for a disk that is left out. */
static void
check_placement(const char *given)
{
    static struct guest_conf before, after;
    CLEANUP_FREE char *text = strdup(given);
    json_auto_t *outside = json_object();
    struct target_error why;
    if (!text || guest_conf_parse(text, strlen(text), GUEST_CONF_NAME, NULL, &before) ||
        site_definition_flatten(&text, outside, &why))
        return;
    int error = guest_conf_parse(text, strlen(text), GUEST_CONF_NAME, NULL, &after);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        assert(!error && !(after.disks[n].volume[0] && after.disks[n].backup));
    if (site_definition_spread(&text, outside, &why))
        return;
    error = guest_conf_parse(text, strlen(text), GUEST_CONF_NAME, NULL, &after);
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        assert(!error && !strcmp(after.disks[n].volume, before.disks[n].volume));
}

static void
check_definition(char **text)
{
    static struct guest_conf conf;
    json_auto_t *dropped = json_array();
    struct target_error why;
    if (site_definition_accept(text, NULL, dropped, &why))
        return;
    int error = guest_conf_parse(*text, strlen(*text), GUEST_CONF_NAME, NULL, &conf);
    assert(!error && !conf.qemu_args[0] && !conf.passthrough[0]);
    assert(!strchr(conf.boot_kernel, '/') && !strchr(conf.boot_initrd, '/'));
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        assert(!conf.disks[n].lun[0] && !conf.disks[n].volume[0]);
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        assert(!strchr(conf.cdroms[n].file, '/'));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_FREE char *text = strndup(size ? (const char *)data : "", size);
    if (!text)
        return 0;
    check_token(text);
    check_settings(text);
    check_placement(text);
    check_definition(&text);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/sites/corpus/site", FUZZ_BUDGET / 100);
}
#endif
