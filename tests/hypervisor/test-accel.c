/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The boot sector must end under TCG, and the verdict must be the truth: whatever accel_decide() says, it must get
 * through the same boot sector here and now. */
#include "tests/test.h"

#include "hypervisor/qemu/accel.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char qemu[] = "/usr/bin/qemu-system-x86_64";

static void
tcg_gets_through(void **state)
{
    (void)state;
    struct accel_verdict verdict;
    assert_int_equal(accel_try(qemu, ACCEL_TCG, 60000, &verdict), 0);
    assert_true(verdict.took_ms > 0);
    print_message("# tcg: %s\n", verdict.why);
}

static void
what_does_not_end_is_killed_in_time(void **state)
{
    (void)state;
    struct accel_verdict verdict;
    assert_int_equal(accel_try(qemu, ACCEL_TCG, 20, &verdict), BOT_EQEMU);
    assert_int_equal(verdict.accel, ACCEL_TCG);
    assert_non_null(strstr(verdict.why, "did not finish within"));
}

static void
what_cannot_be_started_says_so(void **state)
{
    (void)state;
    struct accel_verdict verdict;
    assert_int_equal(accel_try("/nonexistent/qemu", ACCEL_KVM, 1000, &verdict), -ENOENT);
    assert_int_equal(verdict.accel, ACCEL_TCG);
    assert_non_null(strstr(verdict.why, "No such file"));
    assert_int_equal(accel_try("/bin/true", ACCEL_KVM, 1000, &verdict), BOT_EQEMU);
}

static void
the_verdict_is_true_and_kept(void **state)
{
    (void)state;
    char rundir[] = "/tmp/botella-accel-XXXXXX", path[64];
    assert_non_null(mkdtemp(rundir));
    snprintf(path, sizeof path, "%s/accel", rundir);
    struct accel_verdict first, second, again;
    accel_decide(qemu, ACCEL_AUTO, rundir, &first);
    print_message("# auto: %s, because %s\n", accel_name(first.accel), first.why);
    if (first.accel == ACCEL_KVM)
        assert_int_equal(accel_try(qemu, ACCEL_KVM, ACCEL_PROBE_MS, &again), 0);
    accel_decide(qemu, ACCEL_AUTO, rundir, &second);
    if (first.accel == ACCEL_KVM) {
        assert_string_equal(second.why, first.why);
        assert_true(second.accel == ACCEL_KVM && second.took_ms == 0);
    }
    assert_int_equal(access(path, F_OK) == 0, second.accel == ACCEL_KVM || first.conclusive || second.conclusive);
    /* A verdict of another boot counts for nothing. */
    FILE *file = fopen(path, "w");
    fputs("{\"accel\": \"kvm\", \"why\": \"old\", \"depends_on\": \"another kernel\"}\n", file);
    fclose(file);
    accel_decide(qemu, ACCEL_FORCE_TCG, rundir, &second);
    assert_int_equal(second.accel, ACCEL_TCG);
    accel_decide(qemu, ACCEL_FORCE_KVM, rundir, &second);
    assert_int_equal(second.accel, ACCEL_KVM);
    accel_decide("/bin/true", ACCEL_AUTO, rundir, &second);
    assert_int_equal(second.accel, ACCEL_TCG);
    (void)unlink(path);
    assert_int_equal(rmdir(rundir), 0);
}

int
main(void)
{
    if (access(qemu, X_OK)) {
        printf("1..0 # SKIP %s is not installed\n", qemu);
        return 0;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tcg_gets_through), cmocka_unit_test(what_does_not_end_is_killed_in_time),
        cmocka_unit_test(what_cannot_be_started_says_so), cmocka_unit_test(the_verdict_is_true_and_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
