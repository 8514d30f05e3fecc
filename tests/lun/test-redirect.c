/* SPDX-License-Identifier: GPL-2.0-or-later */
/* iSCSI logins that the target redirects or refuses. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "tests/lun/rig.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static _Atomic uint16_t redirect_status;
static const char *_Atomic redirect_host;
static _Atomic unsigned redirect_portal;

static bool
redirect(void *arg, struct fake_login *login)
{
    (void)arg;
    if (login->portal != 0)
        return false;
    rig.logins++;
    login->status = redirect_status;
    snprintf(login->answer, sizeof login->answer, "TargetAddress=%s:%u,%u\n", redirect_host,
             fake_target_port(rig.target, redirect_portal), rig.tag);
    return true;
}

static void
redirect_to(const char *host, unsigned portal, uint16_t status)
{
    redirect_host = host;
    redirect_portal = portal;
    redirect_status = status;
    rig.tag = 1;
    fake_target_set(rig.target, &(struct fake_array){ .login = redirect });
}

static void
test_redirects_are_followed(void **unused)
{
    (void)unused;
    for (uint16_t status = 0x0101; status <= 0x0102; status++) { /* temporary, permanent */
        redirect_to("127.0.0.1", 1, status);
        assert_int_equal(discover(), 0);
        open_lun();
        assert_int_equal(write_portal(), 1);
        assert_true(rig.lun->keeps_sessions);
        assert_int_equal(lun_expel(rig.lun, HOST, &rig.lun->portals), -EOPNOTSUPP);
        close_lun();
    }
}

static void
test_bad_redirects(void **unused)
{
    (void)unused;
    redirect_to("127.0.0.1", 0, 0x0101);
    assert_int_equal(try_open(), -ECONNREFUSED);
    assert_non_null(strstr(rig.why, "redirected more than 4 times"));
    assert_int_equal(rig.logins, 5);
    assert_int_equal(discover(), -ECONNREFUSED);
    assert_non_null(strstr(rig.why, "too many redirects"));
    fake_target_source(rig.target, "127.0.0.1", "0", rig.source, sizeof rig.source);
    redirect_to("", 1, 0x0101);
    assert_int_equal(try_open(), -ECONNREFUSED);
    assert_non_null(strstr(rig.why, "invalid address"));
}

/* A lost write is sent again only after a login to the portal group that may still have it. */
static void
test_redirect_to_another_portal_group(void **unused)
{
    (void)unused;
    redirect_to("127.0.0.1", 1, 0x0101);
    open_lun();
    rig.tag_after_write = 1;
    assert_int_equal(write_within(GUARD_MS), 0);
    assert_int_equal(rig.commands[1][WRITE], 2);
    assert_false(lun_has_doubts(rig.queue));
    rig.tag_after_write = 2;
    assert_int_equal(write_within(1000), BOT_EUNKNOWN);
    assert_int_equal(rig.commands[1][WRITE], 3);
    assert_int_equal(write_within(GUARD_MS), 0);
    assert_true(lun_has_doubts(rig.queue));
    rig.tag = 1;
    fake_target_shut(rig.target, 1, true);
    fake_target_shut(rig.target, 1, false);
    for (unsigned ms = 0; ms < GUARD_MS && lun_has_doubts(rig.queue); ms += 10)
        clock_sleep_ms(10);
    assert_false(lun_has_doubts(rig.queue));
}

static void
test_a_lost_single_attempt_stays_in_doubt(void **unused)
{
    (void)unused;
    static uint8_t block[4096];
    struct iovec iov = { block, sizeof block };
    struct lun_io io = { .op = LUN_WRITE, .once = true, .iov = &iov, .iovcnt = 1 };
    redirect_to("127.0.0.1", 1, 0x0101);
    open_lun();
    rig.tag_after_write = 2;
    assert_int_equal(lun_run(rig.queue, &io), BOT_EUNKNOWN);
    assert_true(lun_has_doubts(rig.queue));
}

static void
test_a_redirected_login_does_not_fence(void **unused)
{
    (void)unused;
    open_lun();
    redirect_to("127.0.0.1", 1, 0x0101);
    assert_int_equal(lun_expel(rig.lun, "a0b1c2d3-0a3b-4c5d-8e6f-102132435465", &rig.lun->portals),
                     -EACCES);
}

static _Atomic unsigned logins_left;

static bool
refuse(void *arg, struct fake_login *login)
{
    (void)arg;
    if (logins_left > 0) {
        logins_left--;
        return false;
    }
    login->status = redirect_status;
    return true;
}

/* Whichever login is the first too many, the error names the setting. */
static void
test_a_session_limit_is_explained(void **unused)
{
    static const struct {
        uint16_t status;
        const char *reason;
    } limits[] = {
        { 0x0206, "Too many connections" },
        { 0x0301, "Service unavailable" },
        { 0x0302, "Out of resources" },
    };
    (void)unused;
    fake_target_set(rig.target, &(struct fake_array){ .login = refuse });
    for (unsigned i = 0; i < ARRAY_SIZE(limits); i++) {
        redirect_status = limits[i].status;
        fake_target_source(rig.target, "127.0.0.1", "0", rig.source, sizeof rig.source);
        logins_left = i;
        assert_int_equal(try_open(), -ETOOMANYREFS);
        assert_non_null(strstr(rig.why, limits[i].reason));
        assert_non_null(strstr(rig.why, "allow multiple sessions on the target"));
    }
    struct lun_queue *second;
    logins_left = 100;
    open_lun();
    logins_left = 0;
    char why[400] = "";
    const struct lun_queue_options beat = { .role = "beat", .why = why, .why_size = sizeof why };
    int error = lun_queue_open(rig.lun, &beat, &second);
    assert_non_null(strstr(why, "Out of resources"));
    assert_non_null(strstr(bot_strerror(error), "allow multiple sessions on the target"));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(test_redirects_are_followed),
        RIG_TEST(test_bad_redirects),
        RIG_TEST(test_redirect_to_another_portal_group),
        RIG_TEST(test_a_lost_single_attempt_stays_in_doubt),
        RIG_TEST(test_a_redirected_login_does_not_fence),
        RIG_TEST(test_a_session_limit_is_explained),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
