/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella-relay (relay.h).  A system call for each TLS record would cost more than the cipher does,
 * so GnuTLS reads from and writes to buffers, which move many records at a time:
 *
 *      QEMU -> from_qemu -> encrypt -> to_network   -> other host
 *      QEMU <- to_qemu   <- decrypt <- from_network <- other host
 *
 * A buffer is refilled only when it is empty.  That keeps the queue short, which matters because
 * whatever waits in it is sent while the guest is paused.
 */
#include "migrate/relay.h"

#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <gnutls/gnutls.h>
#include <grp.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define BATCH_BYTES (256 << 10)
#define RECORD_BYTES (16 << 10)    /* the most plaintext in one TLS record */
#define RECORD_OVERHEAD_BYTES 64   /* its header, nonce and tag take less */
#define QEMU_QUEUE_BYTES (1 << 20) /* towards the receiving QEMU, which reads 32 KiB at a time */
#define HANDSHAKE_MS 60000
#define STRANGER_MS 10000 /* for a peer that has begun its handshake */
#define LINGER_MS 5000    /* to send the last words of a QEMU that has hung up */
#define NOBODY 65534

struct buffer {
    size_t begin, end; /* of what is still to be consumed */
    char data[BATCH_BYTES + BATCH_BYTES / RECORD_BYTES * RECORD_OVERHEAD_BYTES];
};

struct pump {
    gnutls_session_t session;
    int network;
    struct buffer from_qemu, to_network, from_network, to_qemu;
    bool qemu_has_ended, network_has_ended; /* it sends no more */
    bool qemu_is_deaf;                      /* it receives no more, so its input is dropped */
    bool qemu_has_hung_up;                  /* both, although some of its output may be unread */
};

static gnutls_datum_t key;

__attribute__((noreturn)) static void
fail(const char *what, const char *why)
{
    fprintf(stderr, "%s: %s\n", what, why);
    _exit(EXIT_FAILURE);
}

/* --- buffers ---------------------------------------------------------------------------------- */

static size_t
held(const struct buffer *buffer)
{
    return buffer->end - buffer->begin;
}

static void
consume(struct buffer *buffer, size_t size)
{
    buffer->begin += size;
    if (!held(buffer))
        buffer->begin = buffer->end = 0;
}

/* These two return as recv() and send(), but -errno for an error. */
static ssize_t
fill(struct buffer *buffer, int fd)
{
    ssize_t got = recv(fd, buffer->data, BATCH_BYTES, MSG_DONTWAIT);
    if (got < 0)
        return -errno;
    buffer->end = (size_t)got;
    return got;
}

static ssize_t
drain(struct buffer *buffer, int fd)
{
    ssize_t sent = send(fd, buffer->data + buffer->begin, held(buffer),
                        MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0)
        return -errno;
    consume(buffer, (size_t)sent);
    return sent;
}

static ssize_t
push(gnutls_transport_ptr_t arg, const void *data, size_t size)
{
    struct pump *pump = arg;
    struct buffer *buffer = &pump->to_network;
    if (size > sizeof buffer->data - buffer->end) {
        gnutls_transport_set_errno(pump->session, ENOBUFS);
        return -1;
    }

    memcpy(buffer->data + buffer->end, data, size);
    buffer->end += size;
    return (ssize_t)size;
}

static ssize_t
pull(gnutls_transport_ptr_t arg, void *data, size_t size)
{
    struct pump *pump = arg;
    struct buffer *buffer = &pump->from_network;
    if (!held(buffer)) {
        gnutls_transport_set_errno(pump->session, EAGAIN);
        return -1;
    }

    size = MIN_OF(size, held(buffer));
    memcpy(data, buffer->data + buffer->begin, size);
    consume(buffer, size);
    return (ssize_t)size;
}

/* --- from QEMU to the other host -------------------------------------------------------------- */

static void
encrypt_batch(struct pump *pump)
{
    struct buffer *plain = &pump->from_qemu;

    while (held(plain)) {
        ssize_t taken = gnutls_record_send(pump->session, plain->data + plain->begin, held(plain));
        if (taken < 0)
            fail("cannot encrypt", gnutls_strerror((int)taken));
        consume(plain, (size_t)taken);
    }
}

static void
read_qemu(struct pump *pump)
{
    ssize_t got = fill(&pump->from_qemu, RELAY_FD_QEMU);
    if (got > 0) {
        encrypt_batch(pump);
    } else if (got != -EAGAIN) {
        /* QEMU's own stream tells the other end whether it is complete. */
        pump->qemu_has_ended = true;
        (void)shutdown(pump->network, SHUT_WR);
    }
}

static void
write_network(struct pump *pump)
{
    ssize_t sent = drain(&pump->to_network, pump->network);
    if (sent < 0 && sent != -EAGAIN)
        fail("the connection has failed", strerror((int)-sent));
}

/* --- from the other host to QEMU -------------------------------------------------------------- */

static void
end_input(struct pump *pump)
{
    pump->network_has_ended = true;
    pump->from_network.begin = pump->from_network.end = 0;
}

/* It stops when the input is used up, or the next record might not fit. */
static void
decrypt_batch(struct pump *pump)
{
    struct buffer *plain = &pump->to_qemu;

    while (held(&pump->from_network) && plain->end + RECORD_BYTES <= sizeof plain->data) {
        ssize_t got = gnutls_record_recv(pump->session, plain->data + plain->end, RECORD_BYTES);
        if (got > 0)
            plain->end += (size_t)got;
        else if (got == 0)
            end_input(pump);
        else if (got != GNUTLS_E_AGAIN)
            fail("the received data is invalid", gnutls_strerror((int)got));
    }
}

static void
read_network(struct pump *pump)
{
    ssize_t got = fill(&pump->from_network, pump->network);
    if (got == 0)
        end_input(pump);
    else if (got < 0 && got != -EAGAIN)
        fail("the connection has failed", strerror((int)-got));
}

static void
write_qemu(struct pump *pump)
{
    ssize_t sent = pump->qemu_is_deaf ? -EPIPE : drain(&pump->to_qemu, RELAY_FD_QEMU);
    if (sent >= 0 || sent == -EAGAIN)
        return;

    pump->qemu_is_deaf = true;
    consume(&pump->to_qemu, held(&pump->to_qemu));
}

/* Passes on what has arrived, until QEMU's socket is full. */
static void
deliver(struct pump *pump)
{
    do {
        if (!held(&pump->to_qemu))
            decrypt_batch(pump);
        if (held(&pump->to_qemu))
            write_qemu(pump);
    } while (!held(&pump->to_qemu) && held(&pump->from_network));

    if (pump->network_has_ended && !held(&pump->to_qemu) && !pump->qemu_is_deaf) {
        pump->qemu_is_deaf = true;
        (void)shutdown(RELAY_FD_QEMU, SHUT_WR);
    }
}

/* --- the loop --------------------------------------------------------------------------------- */

/* Waits until a socket is ready, and then moves one batch in each direction. */
static void
turn(struct pump *pump)
{
    bool reads_qemu = !pump->qemu_has_ended && !held(&pump->to_network);
    bool reads_network = !pump->network_has_ended && !held(&pump->to_qemu);
    struct pollfd fds[] = {
        { RELAY_FD_QEMU,
          (short)((reads_qemu ? POLLIN : 0) | (held(&pump->to_qemu) ? POLLOUT : 0)) },
        { pump->network,
          (short)((reads_network ? POLLIN : 0) | (held(&pump->to_network) ? POLLOUT : 0)) },
    };

    /* poll() would report a hang-up again and again. */
    if (pump->qemu_has_hung_up && !fds[0].events)
        fds[0].fd = -1;
    if (!fds[1].events)
        fds[1].fd = -1;

    int ready = poll(fds, ARRAY_SIZE(fds), pump->qemu_has_hung_up ? LINGER_MS : -1);
    if (ready == 0)
        fail("the connection has failed", "the other host takes no more data");
    pump->qemu_has_hung_up |= (fds[0].revents & POLLHUP) != 0;

    if (reads_network && fds[1].revents & ~POLLOUT)
        read_network(pump);
    deliver(pump);

    if (reads_qemu && fds[0].revents & ~POLLOUT)
        read_qemu(pump);
    if (held(&pump->to_network))
        write_network(pump);
}

static void
run(struct pump *pump)
{
    gnutls_transport_set_ptr(pump->session, pump);
    gnutls_transport_set_push_function(pump->session, push);
    gnutls_transport_set_pull_function(pump->session, pull);

    while (!pump->qemu_has_ended || !(pump->qemu_is_deaf || pump->qemu_has_hung_up))
        turn(pump);
}

/* --- the handshake ---------------------------------------------------------------------------- */

static int
find_key(gnutls_session_t session, const char *user, gnutls_datum_t *ret_key)
{
    (void)session;
    if (strcmp(user, MIGRATION_SECRET_USER) != 0)
        return -1;

    *ret_key = (gnutls_datum_t){ .data = gnutls_malloc(key.size), .size = key.size };
    if (!ret_key->data)
        return -1;
    memcpy(ret_key->data, key.data, key.size);
    return 0;
}

/* Returns 0, or an error of GnuTLS. */
static int
shake_hands(struct pump *pump, unsigned side, void *credentials, unsigned limit_ms)
{
    if (gnutls_init(&pump->session, side | GNUTLS_NO_SIGNAL | GNUTLS_NO_TICKETS) ||
        gnutls_priority_set_direct(pump->session, migration_secret_priority(), NULL) ||
        gnutls_credentials_set(pump->session, GNUTLS_CRD_PSK, credentials))
        fail("cannot set up TLS", "GnuTLS refuses its settings");

    /* Where queues go by priority, the hosts' heartbeats overtake the memory. */
    (void)setsockopt(pump->network, IPPROTO_IP, IP_TOS, &(int){ IPTOS_THROUGHPUT }, sizeof(int));
    (void)setsockopt(pump->network, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
    (void)fcntl(pump->network, F_SETFL, 0);
    gnutls_transport_set_int(pump->session, pump->network);
    gnutls_handshake_set_timeout(pump->session, limit_ms);

    int error = GNUTLS_E_AGAIN;
    while (error == GNUTLS_E_AGAIN || error == GNUTLS_E_INTERRUPTED)
        error = gnutls_handshake(pump->session);
    return error;
}

static void
greet(struct pump *pump)
{
    static gnutls_psk_client_credentials_t credentials;
    if (gnutls_psk_allocate_client_credentials(&credentials) ||
        gnutls_psk_set_client_credentials(credentials, MIGRATION_SECRET_USER, &key,
                                          GNUTLS_PSK_KEY_RAW))
        fail("cannot set up TLS", "out of memory");

    pump->network = RELAY_FD_NETWORK;
    int error = shake_hands(pump, GNUTLS_CLIENT, credentials, HANDSHAKE_MS);
    if (error)
        fail("the TLS handshake has failed", gnutls_strerror(error));
}

/* Returns a connection on which something has arrived.  A silent one gives way to the next. */
static int
await_caller(void)
{
    struct pollfd fds[] = {
        { .fd = RELAY_FD_QEMU },
        { .fd = RELAY_FD_NETWORK, .events = POLLIN },
        { .fd = -1, .events = POLLIN },
    };

    for (;;) {
        (void)poll(fds, ARRAY_SIZE(fds), -1);
        if (fds[0].revents)
            _exit(EXIT_SUCCESS);
        if (fds[2].revents)
            return fds[2].fd;

        int fd = accept4(RELAY_FD_NETWORK, NULL, NULL, SOCK_CLOEXEC);
        if (fd >= 0) {
            scope_close(&fds[2].fd);
            fds[2].fd = fd;
        }
    }
}

/* Turns callers away until one has the key. */
static void
admit(struct pump *pump)
{
    static gnutls_psk_server_credentials_t credentials;
    if (gnutls_psk_allocate_server_credentials(&credentials))
        fail("cannot set up TLS", "out of memory");
    gnutls_psk_set_server_credentials_function(credentials, find_key);

    for (;;) {
        pump->network = await_caller();
        if (shake_hands(pump, GNUTLS_SERVER, credentials, STRANGER_MS) == 0)
            break;
        gnutls_deinit(pump->session);
        close(pump->network);
    }

    close(RELAY_FD_NETWORK);
}

/* --- start-up --------------------------------------------------------------------------------- */

static void
read_key(void)
{
    unsigned char text[MIGRATION_SECRET_SIZE - 1];
    const gnutls_datum_t hex = { .data = text, .size = sizeof text };

    if (pread(RELAY_FD_SECRET, text, sizeof text, 0) != (ssize_t)sizeof text ||
        gnutls_hex_decode2(&hex, &key))
        fail("cannot set up TLS", "there is no key");
    close(RELAY_FD_SECRET);
}

/* Guest memory passes through it, so nobody may trace it, and it leaves no core dump. */
static void
drop_privileges(void)
{
    if (geteuid() == 0 && (setgroups(0, NULL) || setgid(NOBODY) || setuid(NOBODY)))
        fail("cannot drop privileges", strerror(errno));
    if (prctl(PR_SET_DUMPABLE, 0) || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
        fail("cannot drop privileges", strerror(errno));
}

int
main(int argc, char **argv)
{
    static struct pump pump;
    bool sends = argc == 2 && strcmp(argv[1], RELAY_SENDS) == 0;
    if (!sends && (argc != 2 || strcmp(argv[1], RELAY_RECEIVES) != 0)) {
        fputs("botella-relay is started by botellad for each live migration.\n", stderr);
        return 2;
    }

    if (!sends)
        (void)setsockopt(RELAY_FD_QEMU, SOL_SOCKET, SO_SNDBUFFORCE, &(int){ QEMU_QUEUE_BYTES },
                         sizeof(int));
    drop_privileges();
    read_key();

    if (sends)
        greet(&pump);
    else
        admit(&pump);
    run(&pump);
    _exit(EXIT_SUCCESS);
}
