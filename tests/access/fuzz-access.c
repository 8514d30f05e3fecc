/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Fuzz target for what users type.  The input is taken as a login name, a group, a token, an audit
 * log, and as lines that an owner adds to guest.conf.  Those are then read by the real parser: what
 * the owner was allowed to write must not reach into the host or add a tag that grants rights.
 */
#include "tests/fuzz.h"

#include "access/account.h"
#include "access/audit.h"
#include "access/keys.h"
#include "access/login/id_token.h"
#include "access/secret.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_conf.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define HEAD "version = 1\nname = g\nuuid = 6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162\nmemory = 1G\n"

static void
check_names(const char *text)
{
    char group[ACCESS_GROUP_SIZE], again[ACCESS_GROUP_SIZE], name[SECRET_NAME_SIZE];
    struct account account;
    if (account_parse(text, &account))
        assert(account.name[0] && !strpbrk(account.name, "*=\\@\n") && strstr(text, account.name));
    if (access_group_normalize(text, group)) {
        bool valid = access_group_normalize(group, again);
        assert(valid && !strcmp(group, again));
    }
    if (secret_token_name(text, name))
        assert(!strncmp(text + 4, name, strlen(name)));
}

static void
check_id_token(const char *text)
{
    json_auto_t *keys = json_pack("{s:[{s:s, s:s, s:s}]}", "keys", "kty", "RSA", "n", "8_-xAQAB",
                                  "e", "AQAB");
    const char *why = NULL;
    json_auto_t *claims = id_token_read(text, &(struct id_token_rules){ keys, "i", "c", "n", 1 },
                                        &why);
    assert(!claims && why);
}

static void
check_audit(const uint8_t *data, size_t size)
{
    json_t *records = json_array(), *query = json_pack("{s:i}", "limit", 3);
    audit_select((const char *)data, size, query, 0, records);
    json_t *parts = json_pack("{s:O, s:O}", "a", records, "b", records);
    json_t *merged = audit_merge(parts, query);
    assert(json_array_size(merged) <= 3 && !json_array_size(merged) == !json_array_size(records));
    json_decref(merged);
    json_decref(parts);
    json_decref(query);
    json_decref(records);
}

static void
assert_harmless(const struct guest_conf *conf)
{
    json_t *tags = access_split_tags(conf->tags);
    assert(!json_object_get(tags, "lab") && !conf->owner[0]);
    json_decref(tags);
    assert(!conf->qemu_args[0] && !conf->passthrough[0]);
    assert(!strchr(conf->boot_kernel, '/') && !strchr(conf->boot_initrd, '/'));
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++)
        assert(!conf->disks[n].lun[0] && !strchr(conf->disks[n].file, '/') &&
               strcmp(conf->disks[n].file, GUEST_CONF_NAME) != 0);
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        assert(!strchr(conf->cdroms[n].file, '/'));
}

static void
check_edit(const char *lines)
{
    static struct guest_conf conf;
    char why[ACCESS_WHY_SIZE];
    struct guest_conf_text errors = { why, sizeof why, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &errors };
    const struct access_rights rights = { .granted_tags = json_pack("{s:b}", "lab", true) };
    const struct access_guest guest = { 0 };
    const struct access_change change = { &rights, &guest, API_RIGHT_OWN, NULL, why };
    CLEANUP_FREE char *text = NULL;
    if (asprintf(&text, HEAD "%s", lines) < 0)
        abort();
    if (access_check_edit(&change, HEAD, text) == 0 &&
        guest_conf_parse(text, strlen(text), GUEST_CONF_NAME, &report, &conf) == 0)
        assert_harmless(&conf);
    json_decref(rights.granted_tags);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_FREE char *text = strndup(size ? (const char *)data : "", size);
    check_names(text);
    check_id_token(text);
    check_audit(data, size);
    check_edit(text);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/access/corpus/access", FUZZ_BUDGET / 10);
}
#endif
