/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/ask.h"

#include "base/scope.h"
#include "cluster/tls.h"

#include <errno.h>
#include <stdio.h>

struct asking {
    const struct ask *ask;
    qb_loop_t *loop;
    struct rpc_conn *conn;
    json_t *args;
    bool done;
    int error;
    json_t *result;
    struct conf_error *why;
};

static void
finish(struct asking *asking, int error, const char *why)
{
    asking->done = true;
    asking->error = error;
    snprintf(asking->why->text, sizeof asking->why->text, "%s", why);
    qb_loop_stop(asking->loop);
}

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    struct asking *asking = data;
    asking->result = json_incref(answer->result);
    finish(asking, answer->error, answer->message);
}

/* The connection ended; the call has been told before this. */
static void
on_closed(void *data, int error)
{
    struct asking *asking = data;
    asking->conn = NULL;
    if (error == BOT_EAUTH)
        finish(asking, BOT_EAUTH, "the other host refused the connection: is the token used or expired?");
}

static void
on_ready(void *data, struct tls_stream *stream, const struct tls_peer *peer)
{
    struct asking *asking = data;
    (void)peer;
    struct rpc_conn_config config = {
        .loop = asking->loop, .fd = tls_fd(stream), .ops = &tls_transport_ops, .transport = stream, .closed = on_closed,
        .data = asking,
    };
    const struct rpc_callback callback = { .done = on_answer, .data = asking };
    int error = rpc_conn_open(&config, &asking->conn);
    if (error) {
        tls_close(stream);
        finish(asking, error, bot_strerror(error));
        return;
    }
    error = rpc_conn_call(asking->conn, asking->ask->verb, asking->args, asking->ask->timeout_ms, &callback);
    asking->args = NULL;
    if (error)
        finish(asking, error, bot_strerror(error));
}

static void
on_failed(void *data, int error, const char *why)
{
    finish(data, error, why);
}

int
ask_host(const struct ask *ask, json_t **ret_result, struct conf_error *why)
{
    struct asking asking = { .ask = ask, .args = ask->args, .why = why };
    struct tls_credentials *credentials = NULL;
    struct tls_stream *stream;
    int fd = -1, error = ask->pki_folder ? tls_credentials_open(ask->pki_folder, &credentials) : tls_credentials_stranger(&credentials);
    why->text[0] = '\0';
    asking.loop = qb_loop_create();
    if (!error && !asking.loop)
        error = -ENOMEM;
    if (!error)
        error = tcp_dial(ask->address, ask->port, &fd);
    if (!error) {
        struct tls_config config = {
            .loop = asking.loop, .fd = fd, .credentials = credentials, .pin = ask->pin, .timeout_ms = ask->timeout_ms,
            .ready = on_ready, .failed = on_failed, .data = &asking,
        };
        error = tls_open(&config, &stream);
        if (error)
            close(fd);
    }
    if (error) {
        snprintf(why->text, sizeof why->text, "%s", bot_strerror(error));
    } else {
        qb_loop_run(asking.loop);
        error = asking.done ? asking.error : BOT_EUNKNOWN;
    }
    rpc_conn_close(asking.conn);
    json_decref(asking.args);
    if (error)
        json_decref(asking.result);
    else
        *ret_result = asking.result;
    tls_credentials_free(credentials);
    if (asking.loop)
        qb_loop_destroy(asking.loop);
    return error;
}
