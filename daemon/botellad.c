/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botellad(8): the agent of a host. */
#include "daemon/agent.h"

#include "base/log.h"
#include "base/log_queue.h"
#include "base/mirror.h"
#include "base/process.h"
#include "base/scope.h"
#include "daemon/guests/lun_server.h"
#include "hypervisor/devices/guest_luns.h"

#include <errno.h>
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#define RELOAD_WAIT_MS 10

static const char usage[] =
    "Usage: botellad [--root DIR] [--debug] [--log FILE] [--stderr]\n"
    "The agent of a Botella host: cluster, guests, migration, failover; serves the command `botella`.\n"
    "  --root DIR    all files are below DIR (also $BOTELLA_ROOT)\n"
    "  --debug       log more\n"
    "  --log FILE    log to FILE, too\n"
    "  --stderr      log to standard error instead of syslog (the default on a terminal)\n"
    "  --help, --version\n"
    "It stays in the foreground.  SIGHUP: read cluster.conf again; SIGTERM: exit; guests keep running.\n";

struct options {
    const char *root, *log;
    bool debug, to_stderr;
};

static struct agent *agent;
static qb_loop_timer_handle reload_timer;

static int32_t
on_end(int32_t number, void *data)
{
    (void)number;
    qb_loop_stop(data);
    return 0;
}

static void
reload(void *data)
{
    reload_timer = 0;
    if (!mirror_is(MIRROR_ANY_TOPIC, MIRROR_BEHIND) && !mirror_is(MIRROR_ANY_TOPIC, MIRROR_STALLED))
        agent_reload(agent);
    else
        agent_timer(agent, &reload_timer, RELOAD_WAIT_MS, reload, data);
}

static int32_t
on_hangup(int32_t number, void *data)
{
    (void)number, (void)data;
    if (agent && !reload_timer)
        reload(NULL);
    return 0;
}

/* Returns -1 to go on, or an exit code. */
static int
parse(int argc, char **argv, struct options *options)
{
    static const struct option longs[] = {
        { "root", required_argument, NULL, 'r' }, { "debug", no_argument, NULL, 'd' },
        { "log", required_argument, NULL, 'l' }, { "stderr", no_argument, NULL, 'e' },
        { "help", no_argument, NULL, 'h' }, { "version", no_argument, NULL, 'V' }, { 0 },
    };
    for (int c; (c = getopt_long(argc, argv, "h", longs, NULL)) != -1;) {
        switch (c) {
        case 'r': options->root = optarg; break;
        case 'l': options->log = optarg; break;
        case 'd': options->debug = true; break;
        case 'e': options->to_stderr = true; break;
        case 'V': printf("botellad %s\n", PACKAGE_VERSION); return 0;
        case 'h': printf("%s", usage); return 0;
        default: fprintf(stderr, "%s", usage); return 2;
        }
    }
    if (optind < argc) {
        fprintf(stderr, "botellad: unexpected argument %s\n%s", argv[optind], usage);
        return 2;
    }
    return -1;
}

int
main(int argc, char **argv)
{
    struct options options = { .to_stderr = isatty(STDERR_FILENO) };
    struct conf_error why = { "" };
    qb_loop_signal_handle handle;
    if (argc > 1 && strcmp(argv[1], GUEST_LUN_VERB) == 0)
        return lun_server_main(argc, argv);
    int code = parse(argc, argv, &options);
    if (code >= 0)
        return code;
    signal(SIGPIPE, SIG_IGN);
    process_reserve_fds();
    log_open("botellad", options.to_stderr, options.debug);
    int error = options.log ? log_to_file(options.log) : 0;
    if (error) {
        fprintf(stderr, "botellad: cannot log to %s: %s\n", options.log, bot_strerror(error));
        return 1;
    }
    qb_loop_t *loop = qb_loop_create();
    if (!loop || qb_loop_signal_add(loop, QB_LOOP_HIGH, SIGTERM, loop, on_end, &handle) ||
        qb_loop_signal_add(loop, QB_LOOP_HIGH, SIGINT, loop, on_end, &handle) ||
        qb_loop_signal_add(loop, QB_LOOP_HIGH, SIGHUP, loop, on_hangup, &handle)) {
        fprintf(stderr, "botellad: no event loop\n");
        return 1;
    }
    log_queue_start();
    error = agent_open(loop, options.root, &agent, &why);
    if (error) {
        log_err("cannot start: %s", why.text[0] ? why.text : bot_strerror(error));
        if (!options.to_stderr)
            fprintf(stderr, "botellad: cannot start: %s\n", why.text[0] ? why.text : bot_strerror(error));
        if (error == -ENOENT)
            fprintf(stderr, "botellad: this host belongs to no cluster: use `botella init` or `botella join` first\n");
        code = 1;
    } else {
        process_skip_exec_wait();
        qb_loop_run(loop);
        log_note("exiting; guests keep running");
        code = agent->exit_code;
        agent_close(agent);
    }
    qb_loop_destroy(loop);
    log_close();
    return code;
}
