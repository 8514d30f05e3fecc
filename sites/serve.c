/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * site.serve: listens for the other sites, with a process for each connection.  botellad replaces
 * it when a pairing or a volume changes, which ends the connections.
 */
#include "sites/cycle.h"

#include "base/scope.h"
#include "cluster/tls.h"
#include "sites/blocks.h"
#include "sites/census.h"
#include "sites/offer.h"
#include "sites/role.h"
#include "sites/switchover.h"
#include "sites/verdict.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#define CONNECTIONS_MAX 128
#define STEP_MS 200

/* The key of the token is replaced, so the token works once. */
static int
answer_pair(const struct site *site, struct site_link *link, const json_t *request)
{
    json_t *args = json_pack("{s:s, s:s, s:s, s:s, s:I}", "site", site->name, "id",
                             site->pairing.id, "key", json_str(request, "key"), "addresses",
                             json_str(request, "addresses"), "port", json_number(request, "port"));
    int error = backup_job_call(site->job, "site.paired", args, NULL);
    if (error)
        return error;
    return site_link_send(link, json_object(), NULL, 0);
}

static int
answer_running(const struct site *site, struct site_link *link, const json_t *request)
{
    json_auto_t *guests = NULL;
    int error = site_guests(site, &guests);
    if (error)
        return error;

    json_t *running = json_object();
    const json_t *uuid;
    size_t i;
    json_array_foreach(json_object_get(request, "uuids"), i, uuid)
        if (site_guest_runs(json_object_get(guests, json_string_value(uuid))))
            json_object_set_new(running, json_string_value(uuid), json_true());
    return site_link_send(link, json_pack("{s:o}", "running", running), NULL, 0);
}

/* Whether this host can serve the pairing.  After -ENODEV, the caller tries another host. */
static int
check_ready(const struct site *site)
{
    json_int_t expires_ms = site->pairing.expires_ms;
    if (!expires_ms)
        return site_check_volumes(site);

    /* The caller has only the token, and storing its key takes a manager. */
    if (backup_wall_ms() > expires_ms)
        return site_fail(site, BOT_EAUTH, "the token has expired");
    if (!json_flag(site->job->op.args, "manager"))
        return site_fail(site, -ENODEV, "host %s is no manager", backup_job_host(site->job));
    return 0;
}

/* Greets the caller, and serves its one request. */
static int
converse(const struct site *site, struct site_link *link)
{
    int error = check_ready(site);
    if (error)
        return error;

    const json_t *request;
    error = site_link_ask(link, json_pack("{s:i}", "protocol", SITE_PROTOCOL), &request);
    if (error)
        return error;

    const char *op = json_str(request, "op");
    if (site->pairing.expires_ms) {
        if (strcmp(op, "pair") != 0)
            return site_fail(site, BOT_EAUTH, "the sites are not paired yet");
        return answer_pair(site, link, request);
    }

    if (strcmp(op, "cycle") == 0)
        return site_receive(site, link, request);
    if (strcmp(op, "generations") == 0)
        return site_census_answer(site, link, request);
    if (strcmp(op, "running") == 0)
        return answer_running(site, link, request);
    if (strcmp(op, "verdicts") == 0)
        return site_answer_verdicts(site, link, request);
    if (strcmp(op, "check") == 0)
        return site_answer_offers(site, link);
    if (strcmp(op, "blocks") == 0)
        return site_answer_blocks(site, link, request);
    if (strcmp(op, "handover") == 0)
        return site_accept_handover(site, link, request);
    return site_fail(site, -ENOSYS, "unknown operation");
}

static void
serve(struct backup_job *job, int fd)
{
    struct site site = { .job = job, .name = "-" };
    CLEANUP_LINK struct site_link *link = NULL;
    if (site_link_accept(fd, json_object_get(job->op.args, "pairings"), &site, &link))
        return;

    int error = converse(&site, link);
    if (error)
        site_link_refuse(link, error);
}

/* Waits a while for a connection, with 'count' of them being served.  Returns it, or -1. */
static int
await_caller(int listener, unsigned count)
{
    struct pollfd ready = { .fd = count < CONNECTIONS_MAX ? listener : -1, .events = POLLIN };

    /* Without children to reap, it can wake up less often. */
    if (poll(&ready, 1, count ? STEP_MS : 10 * STEP_MS) <= 0)
        return -1;
    return accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

/* Serves 'fd' in a child that dies with this process.  Returns whether there is that child. */
static bool
fork_server(struct backup_job *job, int listener, int fd)
{
    pid_t parent = getpid();
    pid_t child = fork();
    if (child != 0)
        return child > 0;

    close(listener);
    if (!prctl(PR_SET_PDEATHSIG, SIGKILL) && getppid() == parent)
        serve(job, fd);
    _exit(0);
}

int
site_serve(struct backup_job *job)
{
    CLEANUP_CLOSE int listener = -1;
    const char *address = backup_job_text(job, "listen");
    int error = tcp_listen(address ? address : "", (uint16_t)json_number(job->op.args, "port"),
                           &listener);
    if (error)
        return backup_fail(&job->why, error, "%s", bot_strerror(error));
    op_progress(&job->op, json_pack("{s:b}", "listening", true));

    unsigned count = 0;
    while (!op_serve_cancelled()) {
        while (waitpid(-1, NULL, WNOHANG) > 0)
            count--;

        CLEANUP_CLOSE int fd = await_caller(listener, count);
        if (fd < 0)
            continue;
        if (fork_server(job, listener, fd))
            count++;
    }
    return 0;
}
