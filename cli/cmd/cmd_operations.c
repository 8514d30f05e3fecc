/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters for certificates and support bundles. */
#include "cli/cmd/cmd_operations.h"

#include "base/helper.h"
#include "base/scope.h"
#include "base/table.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

bool
run_program(const char *const *argv, int output)
{
    posix_spawn_file_actions_t actions;
    int status = -1;
    pid_t pid;
    fflush(stdout);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (posix_spawnp(&pid, argv[0], &actions, NULL, (char *const *)argv, environ) == 0)
        (void)TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
    posix_spawn_file_actions_destroy(&actions);
    return status == 0;
}

static void
show_renewed(const json_t *result)
{
    time_t until = (time_t)json_number(result, "expires_s");
    struct tm end;
    char date[16];
    strftime(date, sizeof date, "%F", gmtime_r(&until, &end));
    printf("The certificate of host %s is valid until %s.\n", json_text(result, "host"), date);
}

static void
show_required(const json_t *result)
{
    json_auto_t *one = json_pack("[s]", json_text(result, "host"));
    const json_t *all = json_object_get(result, "hosts");
    const json_t *host;
    size_t i;

    json_array_foreach(all ? all : one, i, host)
        printf("Host %s now starts guests only with KVM.\n", json_string_value(host));
}

static void
show_report(const json_t *result)
{
    printf("%s\n", json_text(result, "file"));
    fprintf(stderr, "It has no keys or passwords, but names and addresses: look before you send "
                    "it.\n");
}

static int
write_report(const struct host *host, int fd)
{
    CLEANUP_FREE char *self = realpath("/proc/self/exe", NULL);
    char script[PATH_MAX];
    if (!self)
        return -errno;
    helper_path(HELPER_REPORT, script);
    const char *const argv[] = {
        "bash", script, self, host->conf_dir, host->state_dir, host->corosync_dir, NULL,
    };
    return run_program(argv, fd) && fsync(fd) == 0 ? 0 : -EIO;
}

static int
cmd_report(struct command *command)
{
    const char *file = command_option(command, "output");
    char name[128], stamp[32];
    struct conf_error why;
    struct host host;
    time_t now = time(NULL);
    struct tm utc;
    if (geteuid() != 0)
        return command_fail(command, -EACCES, "only root can write a report");
    if (host_init(&host, command->root))
        return command_fail(command, -EINVAL, "the path given with --root is too long");
    (void)!host_read(&host, &why); /* a broken host needs a report most of all */
    host_clear(&host);
    strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &utc));
    snprintf(name, sizeof name, "botella-report-%s-%s.tar.gz", host.name[0] ? host.name : "host",
             stamp);
    file = file ? file : name;
    CLEANUP_CLOSE int fd = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return command_fail(command, -errno, "cannot create %s: %m", file);
    int error = write_report(&host, fd);
    if (!error)
        return command_show(command, json_pack("{s:o}", "file", rpc_json_text(file)), show_report);
    (void)unlink(file);
    return command_fail(command, error, "cannot write %s: %s", file, bot_strerror(error));
}

static void
show_address(const json_t *result)
{
    printf("Host %s has the address %s%s%s.\n", json_text(result, "host"),
           json_text(result, "address"), *json_str(result, "address2") ? " and " : "",
           json_str(result, "address2"));
    puts(json_flag(result, "checked")
             ? "Remove its old address once botella status shows no alarm about it."
             : "The host cannot be reached, so the address was not checked.");
}

static void
show_copied(const json_t *result)
{
    printf("Host %s has the key of the CA. To take over, run there: botella host take-ca\n",
           json_text(result, "host"));
}

static void
show_taken(const json_t *result)
{
    printf("Host %s holds the CA.\n", json_text(result, "host"));
    if (!json_says(result, "former", json_str(result, "host")))
        printf("If host %s is lost, run: botella host remove %s\n", json_text(result, "former"),
               json_text(result, "former"));
}

static void
show_accepted(const json_t *result)
{
    char hosts[2048];
    puts("The present settings count as current.");
    if (json_array_size(json_object_get(result, "unreachable")))
        printf("Not reached: %s\n", json_list(result, "unreachable", hosts, sizeof hosts));
}

static const char *
fate_of(const json_t *volume)
{
    if (json_says(volume, "state", "in-use"))
        return "they still use it";
    if (json_says(volume, "state", "abandoned"))
        return "they have stopped without unmounting it";
    if (json_says(volume, "state", "unmounted"))
        return "all have unmounted it in order, as in a planned shutdown";
    return json_text(volume, "why");
}

static void
show_former_hosts(const json_t *result)
{
    struct table *table = table_new("VOLUME|STATE|FORMER HOSTS|DETAIL");
    const json_t *volume;
    char hosts[1024];
    size_t i;

    json_array_foreach(json_object_get(result, "volumes"), i, volume)
        table_row(table, "%s|%s|%s|%s", json_text(volume, "label"), json_text(volume, "state"),
                  json_list(volume, "hosts", hosts, sizeof hosts), fate_of(volume));
    table_print(table);
}

static void
show_taken_over(const json_t *result)
{
    if (json_flag(result, "dry_run"))
        show_former_hosts(result);
    else
        puts("The cluster is active, and mounts its volumes. Add the other hosts with botella "
             "join.");
}

/* Shows what the volumes know of the former hosts before it asks. */
static int
cmd_take_over(struct command *command)
{
    if (!command->json && !command_has(command, "dry-run") && !command_has(command, "yes")) {
        json_auto_t *preview = NULL;
        int code = run_call(command, json_pack("{s:b}", "dry_run", true), &preview);
        if (code)
            return code;
        show_former_hosts(preview);
        fflush(stdout);
    }
    return run_generic(command);
}

const struct verb_code operations_codes[] = {
    { "host", "set", .show = show_address },
    { "cluster", "accept", .show = show_accepted },
    { "cluster", "take-over", cmd_take_over, show_taken_over },
    { "host", "renew", .show = show_renewed },
    { "host", "require-kvm", .show = show_required },
    { "host", "copy-ca", .show = show_copied },
    { "host", "take-ca", .show = show_taken },
    { "host", "drain", cmd_drain },
    { "host", "undrain", cmd_undrain },
    { "cluster", "shutdown", cmd_cluster_shutdown },
    { NULL, "checklist", cmd_checklist },
    { NULL, "leave", cmd_leave },
    { NULL, "report", cmd_report },
    { 0 },
};
