/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella-web: the console and the REST API over HTTPS.  It holds no rights: each request is a
 * call to botellad with the caller's token. */
#include "base/log.h"
#include "base/quantity.h"
#include "base/scope.h"
#include "web/certificate.h"
#include "web/openapi.h"
#include "web/server.h"

#include <errno.h>
#include <getopt.h>
#include <grp.h>
#include <malloc.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <sys/resource.h>

static const char usage[] =
    "Usage: botella-web [OPTION]...\n"
    "Serves the console, the REST API and metrics of a Botella cluster over HTTPS.\n"
    "  --config FILE  read FILE instead of " BOTELLA_SYSCONFDIR "-web/web.conf\n"
    "  --root DIR     all default paths are below DIR (also $BOTELLA_ROOT)\n"
    "  --openapi      print the OpenAPI document and exit\n"
    "  --debug        log more\n"
    "  --stderr       log to standard error too (the default on a terminal)\n"
    "  --help, --version\n"
    "It stays in the foreground.  SIGTERM: exit; guests and tasks keep running.\n"
    "SIGHUP: read the certificate and its key again.\n";

struct options {
    const char *config, *root;
    bool debug, to_stderr;
};

static volatile sig_atomic_t stop, reload;

static void
on_signal(int number)
{
    *(number == SIGHUP ? &reload : &stop) = 1;
}

static int
print_openapi(void)
{
    json_t *document = openapi_document();
    bool failed = json_dumpf(document, stdout, JSON_INDENT(2)) || puts("") < 0 || fflush(stdout);
    json_decref(document);
    return failed;
}

/* Returns -1 to go on, or an exit code. */
static int
parse(int argc, char **argv, struct options *options)
{
    static const struct option longs[] = {
        { "config", required_argument, NULL, 'c' }, { "root", required_argument, NULL, 'r' },
        { "openapi", no_argument, NULL, 'o' },      { "debug", no_argument, NULL, 'd' },
        { "stderr", no_argument, NULL, 'e' },       { "help", no_argument, NULL, 'h' },
        { "version", no_argument, NULL, 'V' },      { 0 },
    };
    for (int c; (c = getopt_long(argc, argv, "h", longs, NULL)) != -1;) {
        switch (c) {
        case 'c':
            options->config = optarg;
            break;
        case 'r':
            options->root = optarg;
            break;
        case 'd':
            options->debug = true;
            break;
        case 'e':
            options->to_stderr = true;
            break;
        case 'o':
            return print_openapi();
        case 'V':
            printf("botella-web %s\n", PACKAGE_VERSION);
            return 0;
        case 'h':
            printf("%s", usage);
            return 0;
        default:
            fprintf(stderr, "%s", usage);
            return 2;
        }
    }
    if (optind == argc)
        return -1;
    fprintf(stderr, "botella-web: unexpected argument %s\n%s", argv[optind], usage);
    return 2;
}

static int
configure(const struct options *options, struct config *config, struct conf_error *why)
{
    const char *root = options->root ? options->root : "";
    struct conf *conf = NULL;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s" BOTELLA_SYSCONFDIR "-web/web.conf", root);
    int error = conf_read(options->config ? options->config : path, &conf, why);
    if (!error || (error == -ENOENT && !options->config))
        error = config_load(conf, root, config, why);
    if (!error && conf)
        quantity_warn("botella-web", QUANTITY_DURATION,
                      "request-timeout = ", conf_text(conf, "request-timeout", NULL));
    conf_free(conf);
    return error;
}

/* Root is needed, if at all, only for the key and the port. */
static int
drop_privileges(const char *name, struct conf_error *why)
{
    const struct passwd *user = geteuid() == 0 ? getpwnam(name) : NULL;
    const char *reason = NULL;
    if (geteuid() == 0 && (!user || user->pw_uid == 0))
        reason = "\"user\" in web.conf must name an existing user other than root";
    else if ((user && (setgroups(0, NULL) || setgid(user->pw_gid) || setuid(user->pw_uid))) ||
             prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
        reason = bot_strerror(-errno);
#ifdef __SANITIZE_ADDRESS__
    (void)prctl(PR_SET_DUMPABLE, 1); /* the leak checker must be able to trace this process */
#endif
    if (reason)
        snprintf(why->text, sizeof why->text, "cannot switch to user %s: %s", name, reason);
    return reason ? -EPERM : 0;
}

static void
prepare_process(void)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        /* libwebsockets allocates a table of this size. */
        files.rlim_cur = files.rlim_max = MIN_OF(files.rlim_max, (rlim_t)SERVER_DESCRIPTORS_MAX);
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    (void)mallopt(M_MMAP_THRESHOLD, 256 << 10); /* large buffers go back to the system */
    signal(SIGPIPE, SIG_IGN);
    signal(SIGTERM, on_signal);
    signal(SIGHUP, on_signal);
    signal(SIGINT, on_signal);
}

static int
serve(const struct config *config, struct certificate *certificate, struct conf_error *why)
{
    struct server server;
    int error = server_open(&server, config, certificate, why);
    if (!error)
        error = drop_privileges(config->user, why);
    if (!error) {
        log_note("listening on %s", server.url);
        server_run(&server, &stop, &reload);
    }
    server_close(&server);
    return error;
}

int
main(int argc, char **argv)
{
    static struct config config;
    struct options options = { .root = getenv("BOTELLA_ROOT"), .to_stderr = isatty(STDERR_FILENO) };
    struct certificate certificate = { .status_fd = -1 };
    struct conf_error why = { "" };
    int code = parse(argc, argv, &options);
    if (code >= 0)
        return code;
    prepare_process();
    log_open("botella-web", options.to_stderr, options.debug);
    int error = configure(&options, &config, &why);
    if (!error)
        error = certificate_open(&certificate, &config, &why);
    if (!error)
        error = serve(&config, &certificate, &why);
    certificate_close(&certificate);
    if (error)
        fprintf(stderr, "botella-web: %s\n", why.text[0] ? why.text : bot_strerror(error));
    log_close();
    return error ? 1 : 0;
}
