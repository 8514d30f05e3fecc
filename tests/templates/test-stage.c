/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A staged guest appears whole or not at all, and what a crash leaves is removed. */
#include "hypervisor/files/guest_stage.h"

#include "base/file.h"
#include "tests/test.h"

#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define CONF "version = 1\nname = web\nuuid = 11111111-2222-4333-8444-555555555555\nmemory = 64M\n"

static char volume[256], folder[GUEST_STAGE_PATH_SIZE], why[1024];

static const char *
below(const char *top, const char *name)
{
    static char path[2048];
    snprintf(path, sizeof path, "%s/%s", top, name);
    return path;
}

static bool
exists(const char *name)
{
    return !access(below(volume, name), F_OK);
}

static unsigned
staged_entries(void)
{
    unsigned count = 0;
    DIR *dir = opendir(below(volume, GUEST_STAGE_FOLDER));
    for (const struct dirent *entry; dir && (entry = readdir(dir));)
        count += entry->d_name[0] != '.';
    if (dir)
        closedir(dir);
    return count;
}

static struct guest_stage *
stage_web(void)
{
    struct guest_stage *stage = NULL;
    assert_int_equal(guest_stage_open(volume, &stage, why, sizeof why), 0);
    assert_int_equal(guest_stage_add(stage, "web", folder, why, sizeof why), 0);
    assert_int_equal(file_replace(below(folder, "disk0.img"), "data", 4, 0640), 0);
    return stage;
}

static int
set_up(void **state)
{
    const char *tmp = getenv("TMPDIR");
    (void)state;
    snprintf(volume, sizeof volume, "%s/botella-stage.XXXXXX", tmp ? tmp : "/tmp");
    return !mkdtemp(volume);
}

static int
remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st, (void)type, (void)ftw;
    return remove(path);
}

static int
tear_down(void **state)
{
    (void)state;
    return nftw(volume, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void
a_guest_appears_when_published(void **state)
{
    struct guest_stage *stage = stage_web();
    (void)state;
    assert_false(exists("vms/web"));
    assert_int_equal(guest_stage_publish(stage, "web", CONF, why, sizeof why), 0);
    guest_stage_close(stage);
    assert_true(exists("vms/web/disk0.img") && exists("vms/web/guest.conf"));
    assert_int_equal(staged_entries(), 0);
    assert_int_equal(guest_stage_check_name(volume, "web", why, sizeof why), -EEXIST);
}

static void
bad_input_leaves_nothing(void **state)
{
    struct guest_stage *stage = stage_web();
    (void)state;
    assert_int_equal(guest_stage_add(stage, "../web", folder, why, sizeof why), -EINVAL);
    assert_int_equal(guest_stage_publish(stage, "web", CONF "x = 1\n", why, sizeof why),
                     BOT_ECONFIG);
    assert_int_equal(guest_stage_add(stage, "db", folder, why, sizeof why), 0);
    assert_int_equal(guest_stage_publish(stage, "db", CONF, why, sizeof why), BOT_ECONFIG);
    assert_non_null(strstr(why, "has name = web"));
    guest_stage_close(stage);
    assert_false(exists("vms/web") || exists("vms/db"));
    assert_int_equal(staged_entries(), 0);
}

static void
qemu_can_enter_a_new_vms_under_any_umask(void **state)
{
    struct guest_stage *stage = stage_web();
    struct stat st;
    (void)state;
    assert_false(exists("vms"));
    mode_t before = umask(077);
    int error = guest_stage_publish(stage, "web", CONF, why, sizeof why);
    umask(before);
    guest_stage_close(stage);
    assert_int_equal(error, 0);
    assert_int_equal(stat(below(volume, "vms"), &st), 0);
    assert_int_equal(st.st_mode & 0777, 0755);
}

static void
a_name_taken_meanwhile_is_kept(void **state)
{
    struct guest_stage *stage = stage_web();
    (void)state;
    assert_int_equal(file_make_folder(below(volume, "vms/web"), 0755), 0);
    assert_int_equal(guest_stage_publish(stage, "web", CONF, why, sizeof why), -EEXIST);
    guest_stage_close(stage);
    assert_false(exists("vms/web/disk0.img"));
}

static void
only_abandoned_stages_are_swept(void **state)
{
    int status = 0;
    (void)state;
    struct guest_stage *live = stage_web();
    pid_t child = fork();
    if (!child) {
        (void)stage_web();
        _exit(!!symlink(volume, below(folder, "link")));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_int_equal(staged_entries(), 4);
    assert_int_equal(guest_stage_sweep(volume), 1);
    assert_int_equal(staged_entries(), 2);
    assert_int_equal(guest_stage_publish(live, "web", CONF, why, sizeof why), 0);
    assert_true(exists("vms/web/disk0.img"));
    guest_stage_close(live);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_guest_appears_when_published, set_up, tear_down),
        cmocka_unit_test_setup_teardown(bad_input_leaves_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(qemu_can_enter_a_new_vms_under_any_umask, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_name_taken_meanwhile_is_kept, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_abandoned_stages_are_swept, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
