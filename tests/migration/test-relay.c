/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Two relays, with this program as both QEMUs and as the network between them. */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "migrate/relay.h"

#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define STREAM_BYTES (3 << 20)
#define PATIENCE_MS 60000
#define NO_DAMAGE SIZE_MAX

static const char marker[] = "the memory of a guest";
static char sent[STREAM_BYTES], received[STREAM_BYTES];
static unsigned seed;

/* Bytes on their way from one socket to another. */
struct wire {
    int from, to;
    char data[70000];
    size_t begin, end, passed;
    size_t damage_at; /* a bit of this byte is flipped */
    bool has_ended;
};

struct pair {
    struct relay source, destination;
    int source_qemu, destination_qemu;
    struct wire forth, back;
};

static int
listen_locally(struct sockaddr_in *ret_address)
{
    socklen_t size = sizeof *ret_address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    *ret_address = (struct sockaddr_in){ AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };

    assert_int_equal(bind(fd, (struct sockaddr *)ret_address, size), 0);
    assert_int_equal(listen(fd, 4), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)ret_address, &size), 0);
    return fd;
}

static int
connect_to(const struct sockaddr_in *address)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)address, sizeof *address), 0);
    return fd;
}

static void
open_pair(struct pair *pair, bool has_same_secret)
{
    char secret[MIGRATION_SECRET_SIZE], program[PATH_MAX];
    struct sockaddr_in address;
    int ends[2];
    snprintf(program, sizeof program, "%s/migrate/botella-relay", getenv("builddir"));
    *pair = (struct pair){ .source = RELAY_NONE, .destination = RELAY_NONE };

    CLEANUP_CLOSE int listener = listen_locally(&address);
    assert_int_equal(migration_secret_new(secret), 0);
    pair->destination_qemu = relay_start(&pair->destination, program, RELAY_RECEIVES, listener,
                                         secret);
    assert_true(pair->destination_qemu >= 0);

    /* A stranger that says nothing, and one that speaks no TLS, keep nobody out. */
    CLEANUP_CLOSE int silent = connect_to(&address);
    CLEANUP_CLOSE int plain = connect_to(&address);
    assert_int_equal(send(plain, "QEVM\0\0\0\3", 8, 0), 8);
    while (recv(plain, received, sizeof received, 0) > 0)
        continue;

    if (!has_same_secret)
        assert_int_equal(migration_secret_new(secret), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    pair->source_qemu = relay_start(&pair->source, program, RELAY_SENDS, ends[0], secret);
    assert_true(pair->source_qemu >= 0);
    close(ends[0]);

    int far = connect_to(&address);
    pair->forth = (struct wire){ .from = ends[1], .to = far, .damage_at = NO_DAMAGE };
    pair->back = (struct wire){ .from = far, .to = ends[1], .damage_at = NO_DAMAGE };
}

static void
close_pair(struct pair *pair)
{
    relay_stop(&pair->source);
    relay_stop(&pair->destination);
    close(pair->source_qemu);
    close(pair->destination_qemu);
    close(pair->forth.from);
    close(pair->forth.to);
}

static size_t
random_size(size_t limit)
{
    size_t size = 1 + (size_t)rand_r(&seed) % (rand_r(&seed) % 2 ? 100 : 70000);
    return MIN_OF(size, limit);
}

static void
carry(struct wire *wire)
{
    if (wire->begin == wire->end && !wire->has_ended) {
        ssize_t got = recv(wire->from, wire->data, random_size(sizeof wire->data), MSG_DONTWAIT);
        wire->has_ended = got == 0 || (got < 0 && errno != EAGAIN);
        wire->begin = 0;
        wire->end = got > 0 ? (size_t)got : 0;

        assert_null(memmem(wire->data, wire->end, marker, sizeof marker));
        if (wire->damage_at - wire->passed < wire->end)
            wire->data[wire->damage_at - wire->passed] ^= 1;
        wire->passed += wire->end;
        if (wire->has_ended)
            shutdown(wire->to, SHUT_WR);
    }

    ssize_t put = send(wire->to, wire->data + wire->begin, wire->end - wire->begin,
                       MSG_DONTWAIT | MSG_NOSIGNAL);
    if (put >= 0 || errno != EAGAIN)
        wire->begin = put >= 0 ? wire->begin + (size_t)put : wire->end;
}

/* Writes 'size' bytes of 'sent' into 'from' and shuts it down.  Returns how many 'to' gets. */
static size_t
stream(struct pair *pair, int from, int to, size_t size)
{
    size_t put = 0, got = 0;

    for (uint64_t until_ms = clock_now_ms() + PATIENCE_MS; clock_now_ms() < until_ms;) {
        ssize_t done = send(from, sent + put, random_size(size - put), MSG_DONTWAIT | MSG_NOSIGNAL);
        put += done > 0 ? (size_t)done : 0;
        if (put == size)
            shutdown(from, SHUT_WR);

        carry(&pair->forth);
        carry(&pair->back);

        done = recv(to, received + got, random_size(sizeof received - got + 1), MSG_DONTWAIT);
        if (done == 0 || (done < 0 && errno != EAGAIN))
            break;
        if (done < 0)
            clock_sleep_ms(1);
        got += done > 0 ? (size_t)done : 0;
    }

    assert_memory_equal(received, sent, got);
    return got;
}

static void
both_directions_arrive_whole_and_encrypted(void **state)
{
    static struct pair pair;
    (void)state;

    for (unsigned round = 1; round <= 3; round++) {
        seed = round;
        size_t size = STREAM_BYTES - 1 - (size_t)rand_r(&seed) % 100000;
        open_pair(&pair, true);
        assert_int_equal(stream(&pair, pair.source_qemu, pair.destination_qemu, size), size);
        assert_int_equal(stream(&pair, pair.destination_qemu, pair.source_qemu, 999), 999);
        close_pair(&pair);
    }
}

static void
a_flipped_bit_never_reaches_qemu(void **state)
{
    static struct pair pair;
    char why[200];
    (void)state;

    for (unsigned round = 1; round <= 5; round++) {
        seed = round;
        open_pair(&pair, true);
        pair.forth.damage_at = 1000 + (size_t)rand_r(&seed) % 500000;

        size_t got = stream(&pair, pair.source_qemu, pair.destination_qemu, STREAM_BYTES - 1);
        assert_true(got < pair.forth.damage_at);
        assert_non_null(strstr(relay_failure(&pair.destination, why, sizeof why), "invalid"));
        close_pair(&pair);
    }
}

static void
another_secret_sends_nothing(void **state)
{
    static struct pair pair;
    char why[200];
    (void)state;

    open_pair(&pair, false);
    assert_int_equal(stream(&pair, pair.source_qemu, pair.source_qemu, 1000), 0);
    assert_non_null(strstr(relay_failure(&pair.source, why, sizeof why), "handshake"));

    /* The destination still waits for the right caller. */
    assert_int_equal(poll(&(struct pollfd){ pair.destination_qemu, POLLIN }, 1, 0), 0);
    close_pair(&pair);
}

int
main(void)
{
    for (size_t i = 0; i < sizeof sent; i++)
        sent[i] = i % 4096 < sizeof marker ? marker[i % 4096] : (char)rand_r(&seed);

    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_directions_arrive_whole_and_encrypted),
        cmocka_unit_test(a_flipped_bit_never_reaches_qemu),
        cmocka_unit_test(another_secret_sends_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
