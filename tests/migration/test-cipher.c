/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The cipher that two hosts negotiate for a guest's memory, in real handshakes. */
#include "tests/test.h"

#include "migrate/secret.h"

#include <gnutls/gnutls.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define RELEASED "NORMAL:-VERS-TLS1.3" /* 0.1.0 and 0.2.0 */
#define ADDED_BY_QEMU "+ECDHE-PSK:+DHE-PSK:+PSK"

static unsigned char secret[32];

static int
find_key(gnutls_session_t session, const char *user, gnutls_datum_t *key)
{
    (void)session, (void)user;
    *key = (gnutls_datum_t){ gnutls_calloc(1, sizeof secret), sizeof secret };
    return 0;
}

static gnutls_session_t
open_session(unsigned side, const char *priority, void *credentials, int fd)
{
    gnutls_session_t session;
    char text[200];
    snprintf(text, sizeof text, "%s:" ADDED_BY_QEMU, priority);
    assert_int_equal(gnutls_init(&session, side | GNUTLS_NONBLOCK), 0);
    assert_int_equal(gnutls_priority_set_direct(session, text, NULL), 0);
    assert_int_equal(gnutls_credentials_set(session, GNUTLS_CRD_PSK, credentials), 0);
    gnutls_transport_set_int(session, fd);
    return session;
}

static gnutls_cipher_algorithm_t
negotiate(const char *source, const char *destination)
{
    const gnutls_datum_t key = { secret, sizeof secret };
    gnutls_psk_client_credentials_t client;
    gnutls_psk_server_credentials_t server;
    int fds[2], errors[] = { GNUTLS_E_AGAIN, GNUTLS_E_AGAIN };
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    assert_int_equal(gnutls_psk_allocate_client_credentials(&client), 0);
    assert_int_equal(gnutls_psk_allocate_server_credentials(&server), 0);
    assert_int_equal(gnutls_psk_set_client_credentials(client, MIGRATION_SECRET_USER, &key,
                                                       GNUTLS_PSK_KEY_RAW),
                     0);
    gnutls_psk_set_server_credentials_function(server, find_key);
    gnutls_session_t sessions[] = { open_session(GNUTLS_CLIENT, source, client, fds[0]),
                                    open_session(GNUTLS_SERVER, destination, server, fds[1]) };
    for (int turn = 0; turn < 20; turn++)
        if (errors[turn % 2] == GNUTLS_E_AGAIN)
            errors[turn % 2] = gnutls_handshake(sessions[turn % 2]);
    gnutls_cipher_algorithm_t cipher = gnutls_cipher_get(sessions[0]);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(errors[i], 0);
        assert_int_equal(gnutls_protocol_get_version(sessions[i]), GNUTLS_TLS1_2);
        gnutls_deinit(sessions[i]);
        close(fds[i]);
    }
    gnutls_psk_free_client_credentials(client);
    gnutls_psk_free_server_credentials(server);
    return cipher;
}

static void
aes_is_used_unless_a_host_lacks_it(void **state)
{
    (void)state;
    const char *fast = migration_secret_priority_for(true);
    const char *slow = migration_secret_priority_for(false);
    const char *const peers[] = { fast, slow, RELEASED };
    for (int i = 0; i < 3; i++) {
        gnutls_cipher_algorithm_t best = peers[i] == slow ? GNUTLS_CIPHER_CHACHA20_POLY1305
                                                          : GNUTLS_CIPHER_AES_256_GCM;
        assert_int_equal(negotiate(fast, peers[i]), best);
        assert_int_equal(negotiate(peers[i], fast), best);
        assert_int_equal(negotiate(slow, peers[i]), GNUTLS_CIPHER_CHACHA20_POLY1305);
        assert_int_equal(negotiate(peers[i], slow), GNUTLS_CIPHER_CHACHA20_POLY1305);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(aes_is_used_unless_a_host_lacks_it) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
