/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella-notify: sends notices (told.h) through one channel.
 *
 *      { channel, settings, cluster, host, notices }
 *          -> { sent: [NOTICE], final, deferred: [ADDRESS], error? }
 */
#include "backup/jobs/hook.h"
#include "backup/jobs/mail.h"
#include "backup/jobs/settings.h"
#include "base/op_serve.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "daemon/alarms/syslog_url.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <syslog.h>
#include <time.h>

#define LINE_SIZE 900
#define SOCKET_TIMEOUT_S 10
#define SYSLOG_NAME "botella-alarm"

struct delivery {
    const json_t *settings, *notices;
    const char *cluster, *host;
    json_t *sent;
    struct mail_outcome mail;
    struct target_error why;
};

static bool
is_state(const json_t *notice, const char *state)
{
    return json_says(notice, "state", state);
}

static const char *
label_of(const json_t *notice)
{
    if (is_state(notice, "raised"))
        return "ALARM";
    return is_state(notice, "cleared") ? "CLEARED" : "TEST";
}

static const char *
line_of(const json_t *notice, char line[LINE_SIZE])
{
    snprintf(line, LINE_SIZE, "%s: %s", label_of(notice), json_text(notice, "text"));
    for (char *at = line; *at; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f)
            *at = ' ';
    return line;
}

static const char *
date_of(const json_t *notice, char date[32])
{
    struct tm utc = { 0 };
    gmtime_r(&(time_t){ json_number(notice, "time_ms") / 1000 }, &utc);
    strftime(date, 32, "%Y-%m-%dT%H:%M:%SZ", &utc);
    return date;
}

/* --- syslog ----------------------------------------------------------------------------------- */

static int
level_of(const json_t *notice)
{
    if (!is_state(notice, "raised"))
        return LOG_NOTICE;
    return json_says(notice, "severity", "critical") ? LOG_CRIT : LOG_ERR;
}

/* Returns a socket, or a negative error with the reason for the last address in 'why'. */
static int
connect_to(const struct syslog_url *url, struct target_error *why)
{
    const struct addrinfo hints = { .ai_socktype = url->tcp ? SOCK_STREAM : SOCK_DGRAM };
    const struct timeval timeout = { .tv_sec = SOCKET_TIMEOUT_S };
    struct addrinfo *addresses;

    int error = getaddrinfo(url->host, url->port, &hints, &addresses);
    if (error)
        return target_fail(why, -EIO, "cannot resolve %s: %s", url->host, gai_strerror(error));

    int fd = -1;
    for (const struct addrinfo *at = addresses; at && fd < 0; at = at->ai_next) {
        fd = socket(at->ai_family, at->ai_socktype | SOCK_CLOEXEC, 0);
        if (fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) &&
            !connect(fd, at->ai_addr, at->ai_addrlen))
            break;

        if (errno == EINPROGRESS) /* this is how connect() reports that SO_SNDTIMEO has expired */
            errno = ETIMEDOUT;
        error = target_fail(why, -EIO, "cannot connect to %s port %s: %m", url->host, url->port);
        scope_close(&fd);
        fd = -1;
    }

    freeaddrinfo(addresses);
    return fd >= 0 ? fd : error;
}

/* RFC 5424; over TCP each message ends with a line feed (RFC 6587, section 3.4.2). */
static int
send_syslog(struct delivery *delivery)
{
    char line[LINE_SIZE], message[LINE_SIZE + 300], date[32];
    struct syslog_url url;
    json_t *notice;
    size_t i;

    bool remote = syslog_url_parse(json_str(delivery->settings, "syslog"), &url);
    CLEANUP_CLOSE int fd = remote ? connect_to(&url, &delivery->why) : -1;
    if (remote && fd < 0)
        return -EIO;

    openlog(SYSLOG_NAME, 0, LOG_DAEMON);
    json_array_foreach(delivery->notices, i, notice) {
        int level = level_of(notice);
        /* In a syslog header, "-" stands for a missing field. */
        int size = snprintf(message, sizeof message,
                            "<%d>1 %s %.63s " SYSLOG_NAME " - %.32s - %s\n", LOG_DAEMON | level,
                            date_of(notice, date), delivery->host,
                            text_or_dash(json_str(notice, "id")), line_of(notice, line));
        if (remote && !url.tcp)
            size--; /* a datagram needs no line feed */

        if (!remote)
            syslog(level, "%s", line);
        else if (send(fd, message, (size_t)size, 0) != size)
            return target_fail(&delivery->why, -EIO, "cannot send to %s port %s: %m", url.host,
                               url.port);
        json_array_append(delivery->sent, notice);
    }
    return 0;
}

/* --- e-mail ----------------------------------------------------------------------------------- */

static void
write_body(FILE *out, const struct delivery *delivery)
{
    char line[LINE_SIZE], hosts[LINE_SIZE], date[32];
    const json_t *notice;
    size_t i;

    json_array_foreach(delivery->notices, i, notice) {
        fprintf(out, "%s\n  Time:         %s\n", line_of(notice, line), date_of(notice, date));
        if (rpc_args_text(notice, "runbook"))
            fprintf(out, "  Kind:         %s (%s)\n  See:          %s\n", json_text(notice, "kind"),
                    json_text(notice, "severity"), json_text(notice, "runbook"));
        fprintf(out, "  Reported by:  %s\n\n", json_list(notice, "hosts", hosts, sizeof hosts));
    }
    fprintf(out, "Sent by host %s of cluster %s.\nFor all current alarms, run: botella alarm ls\n",
            delivery->host, delivery->cluster);
}

static int
send_mail(struct delivery *delivery)
{
    char subject[300], line[LINE_SIZE], more[40] = "";
    const json_t *first = NULL, *notice;
    size_t count = json_array_size(delivery->notices);
    size_t i, size;
    CLEANUP_FREE char *body = NULL;

    FILE *out = open_memstream(&body, &size);
    if (!out)
        return target_fail(&delivery->why, -ENOMEM, "out of memory");
    write_body(out, delivery);
    if (fclose(out))
        return target_fail(&delivery->why, -ENOMEM, "out of memory");

    /* The subject names the first raised alarm, or else the first notice. */
    json_array_foreach(delivery->notices, i, notice)
        if (!first || (!is_state(first, "raised") && is_state(notice, "raised")))
            first = notice;
    if (count > 1)
        snprintf(more, sizeof more, " (and %zu more)", count - 1);
    snprintf(subject, sizeof subject, "[%.63s] %.120s%s", delivery->cluster, line_of(first, line),
             more);

    int error = mail_send(delivery->settings, delivery->host, subject, body, &delivery->mail,
                          &delivery->why);
    if (delivery->mail.sent)
        json_array_extend(delivery->sent, (json_t *)delivery->notices);
    return error;
}

/* --- the hook --------------------------------------------------------------------------------- */

static int
run_hook(struct delivery *delivery, json_t *notice)
{
    json_t *input = json_copy(notice);
    /* The hook gets "-" for a missing ID, state or text. */
    json_t *environment = json_pack("{s:s, s:s*, s:s*, s:s, s:s, s:s}", "BOTELLA_CLUSTER",
                                    delivery->cluster, "BOTELLA_ALARM_KIND",
                                    rpc_args_text(notice, "kind"), "BOTELLA_ALARM_SEVERITY",
                                    rpc_args_text(notice, "severity"), "BOTELLA_ALARM_ID",
                                    text_or_dash(json_str(notice, "id")), "BOTELLA_ALARM_STATE",
                                    text_or_dash(json_str(notice, "state")), "BOTELLA_ALARM_TEXT",
                                    text_or_dash(json_str(notice, "text")));
    struct hook hook = { .program = json_str(delivery->settings, "hook"),
                         .environment = environment,
                         .input = input,
                         .timeout_ms = job_duration_ms(delivery->settings, "hook-timeout") };
    json_object_set_new(input, "cluster", json_string(delivery->cluster));

    int error = hook_run(&hook, &delivery->why);
    const char *last_line = strrchr(hook.output, '\n');
    size_t used = strlen(delivery->why.text);
    if (error && hook.output[0])
        snprintf(delivery->why.text + used, sizeof delivery->why.text - used, ": %.150s",
                 last_line ? last_line + 1 : hook.output);

    json_decref(environment);
    json_decref(input);
    return error;
}

/* A notice that the hook rejects holds back only later notices of the same alarm. */
static int
send_to_hook(struct delivery *delivery)
{
    const char *failed_id = "";
    json_t *notice;
    int failure = 0;
    size_t i;

    json_array_foreach(delivery->notices, i, notice) {
        if (failure == -ETIMEDOUT || json_says(notice, "id", failed_id))
            continue;
        int error = run_hook(delivery, notice);
        if (error) {
            failure = error;
            failed_id = json_str(notice, "id");
        } else {
            json_array_append(delivery->sent, notice);
        }
    }
    return failure;
}

static int
deliver(struct op *op, const char *call)
{
    (void)call;
    const json_t *input = op->args;
    const char *channel = json_str(input, "channel");
    /* The recipients get "-" for a missing cluster or host. */
    struct delivery delivery = { .settings = json_object_get(input, "settings"),
                                 .notices = json_object_get(input, "notices"),
                                 .cluster = text_or_dash(json_str(input, "cluster")),
                                 .host = text_or_dash(json_str(input, "host")),
                                 .sent = json_array(),
                                 .mail.deferred = json_array() };

    int error;
    if (strcmp(channel, "mail") == 0)
        error = send_mail(&delivery);
    else if (strcmp(channel, "hook") == 0)
        error = send_to_hook(&delivery);
    else
        error = send_syslog(&delivery);

    json_object_update_new(op->result,
                           json_pack("{s:o, s:b, s:o}", "sent", delivery.sent, "final",
                                     delivery.mail.sent, "deferred", delivery.mail.deferred));
    return error ? op_fail(op, error, "%s", delivery.why.text) : 0;
}

int
main(void)
{
    static struct op op;
    return op_serve(&op, deliver, OP_KILLED);
}
