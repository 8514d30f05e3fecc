/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for a cluster's configuration in a backup.  The input is a member of "files", which
 * is added to a valid bundle.  What is accepted stays inside the directory it is unpacked into. */
#include "tests/fuzz.h"

#include "backup/bundle.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/table.h"
#include "cluster/pki.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

static const char roster_file[] = "version = 1\ngeneration = 1\ncluster = c\nca-host = a\n"
                                  "uuid = 11111111-2222-3333-4444-555555555555\n"
                                  "host.a.id = 1\nhost.a.address = 127.0.0.1\nhost.a.zones = z\n"
                                  "host.a.uuid = 21111111-2222-3333-4444-555555555555\n";

static json_t *
valid_bundle(void)
{
    static const char *const made[] = {
        "etc/pki/ca.key", "etc/pki/ca.crt", "etc/pki", "etc/cluster.conf", "etc", ""
    };
    char root[] = "/tmp/botella-bundle.XXXXXX", path[128];
    struct roster *roster = NULL;
    struct target_error why;
    json_t *bundle = NULL;
    int error = !mkdtemp(root);
    snprintf(path, sizeof path, "%s/etc/pki", root);
    error = error || pki_ca_create(path, "c");
    snprintf(path, sizeof path, "%s/etc/cluster.conf", root);
    error = error || file_replace(path, roster_file, strlen(roster_file), 0644);
    snprintf(path, sizeof path, "%s/etc", root);
    error = error || bundle_collect(path, root, NULL, &bundle, &why) ||
            bundle_check(bundle, &roster, &why);
    for (size_t i = 0; i < ARRAY_SIZE(made); i++) {
        snprintf(path, sizeof path, "%s/%s", root, made[i]);
        (void)remove(path);
    }
    assert(!error);
    roster_free(roster);
    return bundle;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static json_t *valid;
    json_auto_t *added = json_loadb(size ? (const char *)data : "", size, 0, NULL);
    struct roster *roster = NULL;
    struct target_error why;
    const char *path;
    json_t *file;
    if (!json_is_object(added))
        return 0;
    valid = valid ? valid : valid_bundle();
    json_auto_t *bundle = json_deep_copy(valid), *names = json_array();
    json_object_update(json_object_get(bundle, "files"), added);
    if (bundle_check(bundle, &roster, &why))
        return 0;
    roster_free(roster);
    roster = NULL;
    json_object_foreach(added, path, file) {
        assert(*path != '/' && *path != '.' && !strstr(path, "/../") && strchr(path, '/'));
        assert(json_number(file, "mode") >= 0 && json_number(file, "mode") <= 0777);
    }
    int error = bundle_disable_jobs(bundle, 1, names, &why) ||
                bundle_adapt_settings(bundle, 1, names, &why) ||
                bundle_check(bundle, &roster, &why);
    assert(!error);
    roster_free(roster);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/backup/corpus/bundle", FUZZ_BUDGET / 30);
}
#endif
