/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Addresses in calls: which are refused, which paths they name, and what is recorded of them. */
#include "tests/test.h"

#include "base/redact.h"
#include "base/scope.h"
#include "daemon/dispatch/addresses.h"
#include "zones/resolve.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Each has the password's marker "XX". */
static const char *const urls[] = {
    "ftp://bob:XX@nas/x",
    "FTP://bob:XX/XX@nas/x",
    "s3://KEY:/XX@host/b",
    "s3://KEY:XX@XX/XX@host:9000/b",
    "sftp://bob:XX%XX%40XX@[::1]:22/x",
    "sftp://bob:XX XX\"XX#XX?XX@nas/x",
    "sftp://bob@example.org:XX@nas/x",
    "smb://DOM;bob:XX://XX@nas/share",
    "smb://DOM\\bob%XX@nas/share",
    "smb://DOM/bob:XX@nas/share",
    "smb://nas/share,user=bob,password=XX",
    "ftp://bob:XX%40nas/x",
    "ftp://XX@nas",
    "https://nas/x?key=XX",
    "iscsi://bob%XX/XX@10.0.0.1/iqn.x/1",
    "iscsi://10.0.0.1:3260,bob%XX@10.0.0.2/iqn.x/1",
    "iscsi://10.0.0.1/iqn.x/1,bob%XX@10.0.0.2/iqn.x/1",
    "iscsi://10.0.0.1/iqn.x/1?digest=header&target_password=XX",
    "/root/vi://root:XX@esx/vm",
};
static const char *const bare[] = { "bob:XX/XX@nas/x", "bob%XX@10.0.0.1", "ftp:/bob:XX@nas",
                                    "\\\\bob:XX@nas\\share", "//bob:XX/XX@nas/share" };

static void
assert_clean(json_t *json, const char *address)
{
    CLEANUP_FREE char *text = json_dumps(json, JSON_ENCODE_ANY);
    if (strstr(text, "XX"))
        fail_msg("%s is left of %s", text, address);
    json_decref(json);
}

static void
assert_refused(const struct api_verb *verb, const char *key, json_t *value, const char *address)
{
    char why[400] = "";
    json_t *args = json_pack("{s:o}", key, value);
    if (addresses_screen(verb, args, why, sizeof why) != -EINVAL)
        fail_msg("%s takes %s as %s", verb->call, address, key);
    assert_clean(json_pack("[o, s]", args, why), address);
}

/* A parameter whose placeholder or help sounds like an address must not count as free text. */
static bool
takes_address(const struct api_param *param)
{
    static const char *const words[] = {
        "TARGET", "SOURCE", "URL", "PORTAL", "FILE", "PATH", "IP"
    };
    for (size_t i = 0; param->value && !(param->flags & API_CLIENT) && i < ARRAY_SIZE(words); i++)
        if (strstr(param->value, words[i]))
            return true;
    return false;
}

static void
try_verb(const struct api_verb *verb, const char *address)
{
    static const char *const keys[] = { "to", "mail-server", "connection", "cdrom", "new-key" };
    for (const struct api_param *param = verb->params; param->key; param++) {
        if (takes_address(param))
            assert_refused(verb, param->key,
                           json_pack(param->type == API_LIST ? "[s]" : "s", address), address);
        if (param->type != API_SETTINGS)
            continue;
        for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
            assert_refused(verb, param->key, json_pack("{s:s}", keys[i], address), address);
        assert_refused(verb, param->key, json_pack("{s:s}", address, "x"), address);
    }
}

static void
no_verb_takes_a_password(void **state)
{
    const struct api_verb *verb;
    (void)state;
    for (size_t i = 0; (verb = api_verb_at(i)); i++)
        for (size_t n = 0; verb->call && n < ARRAY_SIZE(urls); n++)
            try_verb(verb, urls[n]);
    assert_refused(api_verb_by_call("history.set"), "settings",
                   json_pack("{s:s}", "connection", "DSN=a;pqopt={sslpassword =XX}"), "an option");
    for (size_t n = 0; n < ARRAY_SIZE(bare); n++) {
        assert_refused(api_verb_by_call("backup.copy"), "from", json_string(bare[n]), bare[n]);
        assert_refused(api_verb_by_call("volume.create"), "source", json_string(bare[n]), bare[n]);
        assert_refused(api_verb_by_call("lun.list"), "places", json_pack("[s]", bare[n]), bare[n]);
        assert_refused(api_verb_by_call("alarm.set"), "settings",
                       json_pack("{s:s}", "mail-server", bare[n]), bare[n]);
    }
}

static void
valid_arguments_pass(void **state)
{
    static const char *const cases[][2] = {
        { "backup.run", "{\"to\":\"sftp://nas:22/home/bob@example.org\"}" },
        { "backup.run", "{\"to\":\"nfs://nas:/export/a@b\"}" },
        { "backup.run", "{\"to\":\"//srv/a:b@c\"}" },
        { "backup.list", "{\"guest\":\"@cluster\",\"from\":\"smb://nas/share/a@b\"}" },
        { "volume.create", "{\"source\":\"iscsi://[fe80::1%eth0]:1,b/iqn.x:y/1?digest=header\"}" },
        { "volume.create", "{\"source\":\"/dev/disk/by-id/a:b@c\",\"chap\":\"u:ftp://a:b@c\"}" },
        { "job.set", "{\"settings\":{\"to\":\"\",\"mail-to\":\"a@b\",\"hosts\":null}}" },
        { "guest.set", "{\"key\":\"description\",\"value\":\"see ftp://a:b@c\"}" },
        { "guest.create", "{\"conf\":{\"boot.append\":\"url=https://a:b@c/?d=e\"}}" },
        { "guest.set", "{\"conf\":{\"smbios.serial\":\"ds=nocloud;s=http://seed/?id=5\"}}" },
        { "snapshot.create", "{\"description\":\"before ssh://root@web\"}" },
        { "grant.add", "{\"group\":\"user:alice@example.org\"}" },
        { "directory.set", "{\"servers\":\"ldaps://a:636,ldaps://b:636/\"}" },
    };
    char why[400];
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        json_auto_t *args = json_loads(cases[i][1], 0, NULL);
        assert_non_null(args);
        if (addresses_screen(api_verb_by_call(cases[i][0]), args, why, sizeof why))
            fail_msg("%s: %s", cases[i][1], why);
    }
}

static void
records_lose_passwords(void **state)
{
    char text[200];
    (void)state;
    for (size_t n = 0; n < ARRAY_SIZE(urls); n++) {
        snprintf(text, sizeof text, "cannot open %s: no route", urls[n]);
        json_auto_t *record = json_pack("{s:{s:s}, s:[s]}", "args", "to", urls[n], "errors", text);
        assert_clean(redact_json(json_incref(record)), urls[n]);
        assert_string_equal(json_string_value(json_array_get(json_object_get(record, "errors"), 0)),
                            text);
    }
    for (size_t n = 0; n < ARRAY_SIZE(bare); n++)
        assert_clean(redact_json(json_pack("{s:s}", "target", bare[n])), bare[n]);
    assert_clean(redact_json(json_pack("{s:s}", "to", "s3://KEY:12/XX XX@host/b")), "a port");
    assert_clean(redact_json(json_string("no volume iscsi://bob%XX")), "a text that was cut off");
}

static void
the_rest_of_a_text_stays(void **state)
{
    static const char *const same[] = {
        "use iscsi://PORTAL[:PORT][,PORTAL...]/IQN/LUN[,PORTAL/IQN/LUN...][?digest=header]",
        "a URL that begins with smb://, nfs:// or s3://",
        "smtp://HOST[:PORT] or smtps://HOST[:PORT], for root@h1",
        "ldaps://dc:636: refused for alice@example.org",
        "iscsi://10.0.0.1:3260,10.0.0.2:3260/iqn.2026-01.example:x/1 by token:a@h1",
        "s3+http://127.0.0.1:9000/b/a@b, smb://nas/a%20b/c@d and https://[::1]:8443/",
        "nbd+unix:///disk?socket=/run/a",
    };
    char text[40] = "to ftp://a:b@nas/x and ftp://c@d";
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(same); i++)
        if (redact_finds(same[i]))
            fail_msg("%s", same[i]);
    redact_text(text, sizeof text);
    assert_string_equal(text, "to ftp://(omitted)@d");
    snprintf(text, sizeof text, "ftp://a:b@nas/x");
    redact_text(text, 18);
    assert_string_equal(text, "ftp://(omitted)@n");
}

static void
paths_are_decoded(void **state)
{
    static const char *const cases[][3] = {
        { "backup.guest", "{\"to\":\"FiLe:///v%2Ffar/\",\"credentials\":\"/c\",\"volume\":\"/v\"}",
          "[\"/v/far\",\"/v/far/default\"]" },
        { "backup.run", "{\"to\":\"/v\",\"session\":\"far\"}", "[\"/v\",\"/v/far\"]" },
        { "backup.run", "{\"to\":\"smb://nas/v\"}", "[]" },
        { "guest.import", "{\"source\":\"/a,b\",\"conf\":{\"cdrom\":\"/e\"},\"allow\":\"/c,/d\"}",
          "[\"/a,b\",\"/e\",\"/c\",\"/d\"]" },
        { "guest.set", "{\"key\":\"description\",\"value\":\"/a\"}", "[]" },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        json_auto_t *args = json_loads(cases[i][1], 0, NULL);
        json_auto_t *paths = addresses_paths(api_verb_by_call(cases[i][0]), args);
        CLEANUP_FREE char *text = json_dumps(paths, JSON_COMPACT);
        assert_string_equal(text, cases[i][2]);
    }
}

static void
links_are_followed(void **state)
{
    static const char *const links[][2] = { { "dangling", "/no-such-volume/far" },
                                            { "relative", "./dangling/a" },
                                            { "loop", "loop" } };
    static const char *const cases[][2] = {
        { "dangling", "/no-such-volume/far" },
        { "/relative//b/.", "/no-such-volume/far/a/b" },
        { "dangling/..", "/no-such-volume" },
        { "missing/../relative/../../../..", "/" },
    };
    char folder[] = "/tmp/botella-links.XXXXXX", path[PATH_MAX], resolved[PATH_MAX];
    (void)state;
    assert_non_null(mkdtemp(folder));
    for (size_t i = 0; i < ARRAY_SIZE(links); i++) {
        snprintf(path, sizeof path, "%s/%s", folder, links[i][0]);
        assert_int_equal(symlink(links[i][1], path), 0);
    }
    assert_int_equal(resolve_path(path, resolved), -ELOOP);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        snprintf(path, sizeof path, "%s/%s", folder, cases[i][0]);
        assert_int_equal(resolve_path(path, resolved), 0);
        assert_string_equal(resolved, cases[i][1]);
    }
    for (size_t i = 0; i < ARRAY_SIZE(links); i++) {
        snprintf(path, sizeof path, "%s/%s", folder, links[i][0]);
        assert_int_equal(unlink(path), 0);
    }
    assert_int_equal(rmdir(folder), 0);
}

static void
bind_mounts_are_followed(void **state)
{
    static char table[] = "20 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
                          "30 20 0:50 / /vmfs/far rw shared:1 - fuse.botella far rw\n"
                          "31 20 0:51 / /vmfs/near rw - fuse.botella near rw\n"
                          "32 20 0:50 /a\\040b /srv/my\\040store rw - fuse.botella far rw\n"
                          "33 20 0:51 / /mnt rw - fuse.botella near rw\n";
    static const char *const cases[][2] = {
        { "/srv/my store", "/vmfs/far/a b" },
        { "/srv/my store/x", "/vmfs/far/a b/x" },
        { "/mnt/x", "/vmfs/near/x" },
        { "/srv/my stores", NULL },
        { "/vmfs/far/x", NULL },
        { "/", NULL },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        FILE *mountinfo = fmemopen(table, strlen(table), "r");
        json_auto_t *paths = json_pack("[s]", cases[i][0]);
        json_auto_t *expected = json_pack("[s, s*]", cases[i][0], cases[i][1]);
        assert_int_equal(resolve_bind_mounts(mountinfo, paths), 0);
        assert_int_equal(fclose(mountinfo), 0);
        if (!json_equal(paths, expected))
            fail_msg("%s", cases[i][0]);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_verb_takes_a_password), cmocka_unit_test(valid_arguments_pass),
        cmocka_unit_test(records_lose_passwords),   cmocka_unit_test(the_rest_of_a_text_stays),
        cmocka_unit_test(paths_are_decoded),        cmocka_unit_test(links_are_followed),
        cmocka_unit_test(bind_mounts_are_followed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
