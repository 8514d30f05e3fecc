/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One-way and mutual CHAP, and the secret file. */
#include "tests/test.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/text.h"
#include "tests/lun/rig.h"

#include <errno.h>
#include <gnutls/crypto.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char *_Atomic target_password; /* NULL: the array does not ask for CHAP */

/* RFC 1994: MD5 of identifier, secret and challenge, which is "0x" and hexadecimal digits. */
static void
chap_response(const char *id, const char *secret, const char *challenge, char to[33])
{
    uint8_t text[600] = { (uint8_t)strtoul(id, NULL, 10) }, digest[16];
    size_t size = 1;
    for (const char *at = secret; *at; at++)
        text[size++] = (uint8_t)*at;
    for (const char *at = challenge + 2; at[0] && at[1]; at += 2)
        text[size++] = (uint8_t)strtoul((char[]){ at[0], at[1], '\0' }, NULL, 16);
    assert_int_equal(gnutls_hash_fast(GNUTLS_DIG_MD5, text, size, digest), 0);
    text_hex(digest, sizeof digest, to);
}

static bool
chap(void *arg, struct fake_login *login)
{
    (void)arg;
    const char *response = fake_login_value(login, "CHAP_R"),
               *id = fake_login_value(login, "CHAP_I");
    const char *type = fake_login_value(login, "SessionType");
    char digest[33];
    if (fake_login_value(login, "AuthMethod")) {
        login->stay = target_password && !(type && strcmp(type, "Discovery") == 0);
        text_copy(login->answer, login->stay ? "AuthMethod=CHAP\n" : "AuthMethod=None\n");
    } else if (fake_login_value(login, "CHAP_A")) {
        login->stay = true;
        text_copy(login->answer, "CHAP_A=5\nCHAP_I=7\nCHAP_C=0x00112233445566778899aabbccddeeff\n");
    } else if (response) {
        chap_response("7", "initiator-secret", "0x00112233445566778899aabbccddeeff", digest);
        login->status = strcasecmp(response + 2, digest) == 0 ? 0 : 0x0201;
        if (id) {
            chap_response(id, target_password, fake_login_value(login, "CHAP_C"), digest);
            snprintf(login->answer, sizeof login->answer, "CHAP_N=array\nCHAP_R=0x%s\n", digest);
        }
    } else {
        return false;
    }
    return true;
}

static void
write_secrets(const char *text)
{
    snprintf(rig.secret_file, sizeof rig.secret_file, "test-arrays.%d.secret", (int)getpid());
    assert_int_equal(file_replace(rig.secret_file, text, strlen(text), 0600), 0);
    rig.options.secret_file = rig.secret_file;
}

static void
test_mutual_chap(void **unused)
{
    (void)unused;
    static const char mutual[] = "host:initiator-secret\r\n# array\ntarget=array:target-secret\n";
    static const struct {
        const char *file, *target_password;
        int error;
    } cases[] = {
        { "host:initiator-secret\n", "any", 0 },
        { "host:initiator-secret\nsome remark\n", "any", 0 },
        { "\xef\xbb\xbf\r\nhost:initiator-secret\r\n", "any", 0 },
        { "host:initiator-secret \n", "any", -EACCES },
        { "host:wrong-secret\n", "any", -EACCES },
        { mutual, "impostor-secret", -EACCES },
        { mutual, NULL, -EACCES },
        { "host:initiator-secret\ntarget=other:target-secret", "target-secret", -EACCES },
        { "host:initiator-secret\ntarget = array:target-secret", "target-secret", BOT_ECONFIG },
        { "host:initiator-secret\ntarget=array", "target-secret", BOT_ECONFIG },
        { "host:initiator-secret\ntarget=array:initiator-secret", "any", BOT_ECONFIG },
        { mutual, "target-secret", 0 },
    };
    fake_target_set(rig.target, &(struct fake_array){ .login = chap });
    for (unsigned i = 0; i < ARRAY_SIZE(cases); i++) {
        target_password = cases[i].target_password;
        write_secrets(cases[i].file);
        int error = try_open();
        if (error != cases[i].error)
            fail_msg("case %u: error %d: %s", i, error, rig.why);
        assert_null(strstr(rig.why, "-secret"));
        assert_true(!error || !strstr(cases[i].file, " \n") == !strstr(rig.why, "a space"));
    }
    assert_int_equal(discover(), 0); /* its discovery sessions have no authentication */
    open_lun();
    assert_int_equal(write_within(GUARD_MS), 0);
    target_password = "impostor-secret";
    assert_int_equal(discover(), 0);
    assert_string_equal(rig.source, "");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(test_mutual_chap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
