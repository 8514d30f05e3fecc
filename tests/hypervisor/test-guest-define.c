/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Definitions on a volume that is a folder here. */
#include "tests/test.h"

#include "hypervisor/bin/delete.h"
#include "hypervisor/guest_define.h"
#include "tests/base/syncs.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define UUID "6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162"

static char volume[] = "test-guest-define.XXXXXX";

static bool
exists(const char *name)
{
    char path[128];
    snprintf(path, sizeof path, "%s/vms/%s", volume, name);
    return access(path, F_OK) == 0;
}

/* The folder comes last: a guest that is there has its disks. */
static void
what_is_made_stays(void **state)
{
    char why[256] = "";
    json_t *conf = json_pack("{s:s}", "memory", "64M"), *disks = json_pack("[s, i]", "1M", 8192);
    (void)state;
    (void)syncs_take();
    static struct guest_conf made;
    if (guest_define(volume, "web", conf, disks, &made, why, sizeof why))
        fail_msg("%s", why);
    const char *said = syncs_take();
    const char *folder = strstr(said, "folder web"), *large = strstr(said, "file 1048576"), *small = strstr(said, "file 8192");
    unsigned files = 0;
    for (const char *at = said; (at = strstr(at, "file ")) && at < folder; at++)
        files++;
    assert_true(large && small && large < folder && small < folder && files == 3);
    assert_string_equal(said + strlen(said) - strlen("folder vms"), "folder vms");
    assert_true(exists("web/disk0.img") && exists("web/disk1.img") && exists("web/guest.conf"));
    json_decref(conf);
    json_decref(disks);
}

static void
what_is_deleted_does_not_come_back(void **state)
{
    static const char text[] = "version = 1\nname = web\nuuid = " UUID "\nmemory = 64M\n"
                               "disk.0.file = disk0.img\ndisk.1.file = disk1.img\n";
    static struct guest_deletion deletion;
    char path[PATH_MAX];
    (void)state;
    for (int keeps = 1; keeps >= 0; keeps--) {
        FILE *conf = fopen(tree_path(path, "%s/vms/web/guest.conf", volume), "w");
        assert_true(conf && fputs(text, conf) >= 0 && !fclose(conf));
        deletion = (struct guest_deletion){ .name = "web", .uuid = UUID, .what = keeps ? GUEST_DELETE_CONF : GUEST_DELETE_DISKS };
        deletion.survey = survey_decode(json_pack("{s:[{s:s, s:s}]}", "volumes", "label", "one", "mount_point", volume));
        strcpy(deletion.volume, volume);
        assert_int_equal(guest_delete_plan(&deletion), 0);
        assert_int_equal(guest_delete_files(&deletion), 0);
        (void)syncs_take();
        assert_int_equal(guest_delete_commit(&deletion), 0);
        guest_delete_clear(&deletion);
        assert_string_equal(syncs_take(), keeps ? "file 0, file 0, folder web" : "file 0, file 0, folder vms");
        assert_true(exists("web/disk0.img") == keeps && !exists("web/guest.conf"));
    }
    assert_false(exists("web"));
}

static int
make_volume(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(volume));
    return 0;
}

static int
remove_volume(void **state)
{
    char command[64];
    (void)state;
    snprintf(command, sizeof command, "rm -rf %s", volume);
    return system(command);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_made_stays), cmocka_unit_test(what_is_deleted_does_not_come_back),
    };
    return cmocka_run_group_tests(tests, make_volume, remove_volume);
}
