/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/files/appliance.h"

#include "backup/files/tree.h"
#include "base/clock.h"
#include "base/helper.h"
#include "base/scope.h"
#include "import/jail.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>

#define BUILD_MS 900000
#define MEMORY_MIB "768"
#define VARIABLES_MAX 16
#define OUTPUT_KEPT 400

/* $1 is the recipe, $2 the folder.  supermin does nothing if its output is newer than the package
 * database, but it copies the kernel with its old date.  The empty file tells libguestfs that this
 * is an appliance, and us that it is complete and synced. */
static const char build_script[] =
    "set -e; cd \"$2\"; exec 9>lock; flock 9; rm -rf current.*\n"
    "[ -e current/README.fixed ] || rm -rf current\n"
    "supermin --build --if-newer --copy-kernel -f ext2 \"$1\" -o \"$2/current\"\n"
    "[ -e current/README.fixed ] ||\n"
    "    { touch current/kernel; sync current/*; : >current/README.fixed; }\n";

struct program {
    struct jail jail;
    const char *const *argv;
    const json_t *environment;       /* an array of "NAME=VALUE" */
    const struct files_disks *disks; /* NULL: the builder, whose output goes to the link */
};

/* This and set_descriptors() return NULL, or the name of the call that has failed. */
static const char *
listen_for(const struct files_disks *disks)
{
    for (size_t i = 0; disks && i < disks->count; i++) {
        struct sockaddr_un address = { .sun_family = AF_UNIX };
        snprintf(address.sun_path, sizeof address.sun_path, FILES_SOCKET_FORMAT, i);
        if (bind(disks->items[i].socket, (struct sockaddr *)&address, sizeof address) ||
            listen(disks->items[i].socket, 1))
            return "bind";
    }
    return NULL;
}

/* What libguestfs prints may come from the guest, and is kept out of the log. */
static const char *
set_descriptors(const struct program *program, int link)
{
    int null = open("/dev/null", O_RDWR);
    int output = null;
    if (!program->disks)
        output = link;
    else if (getenv("LIBGUESTFS_DEBUG"))
        output = STDERR_FILENO;

    if (dup2(null, STDIN_FILENO) < 0 || dup2(output, STDOUT_FILENO) < 0 ||
        dup2(output, STDERR_FILENO) < 0 || dup2(link, HELPER_FD) < 0)
        return "dup2";
    return close_range(HELPER_FD + 1, ~0U, CLOSE_RANGE_CLOEXEC) ? "close_range" : NULL;
}

/* Runs in the child, and does not return. */
static void
become(const struct program *program, int link)
{
    const char *environment[VARIABLES_MAX + 1] = { 0 };
    for (size_t i = 0; i < VARIABLES_MAX; i++)
        environment[i] = json_string_value(json_array_get(program->environment, i));

    umask(022);
    const char *failed = jail_enter(&program->jail, program->argv[0], true);
    if (failed)
        goto fail;
    failed = listen_for(program->disks);
    if (failed)
        goto fail;
    failed = set_descriptors(program, link);
    if (failed)
        goto fail;

    execve(program->argv[0], (char *const *)program->argv, (char *const *)environment);
    failed = program->argv[0];

fail:
    dprintf(link, "cannot set up the sandbox: %s: %m", failed);
    _exit(1);
}

static int
start(struct backup_job *job, const struct program *program, struct files_jailed *ret_jailed)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return backup_fail(&job->why, -errno, "cannot start a process: %m");
    CLEANUP_CLOSE int theirs = ends[1];

    bool isolated;
    pid_t pid = jail_fork(&isolated);
    if (!pid && isolated)
        become(program, theirs);
    if (!pid)
        _exit(1);
    if (pid < 0) {
        close(ends[0]);
        return backup_fail(&job->why, -EAGAIN, "cannot start a process");
    }

    *ret_jailed = (struct files_jailed){
        .pid = pid, .link = { .fd = ends[0], .cancelled = op_serve_cancelled }
    };
    if (!isolated)
        return backup_fail(&job->why, -EPERM,
                           "libguestfs needs a sandbox, but namespaces are not permitted "
                           "on host %s",
                           backup_job_host(job));
    return 0;
}

int
files_jailed_stop(struct files_jailed *jailed)
{
    int status = -1;
    if (!jailed->pid)
        return status;

    kill(jailed->pid, SIGKILL);
    (void)waitpid(jailed->pid, &status, 0);
    close(jailed->link.fd);
    rpc_buffer_free(&jailed->link.in);
    jailed->pid = 0;
    return status;
}

static json_t *
base_environment(void)
{
    return json_pack("[s, s, s, s]", "LC_ALL=C", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/tmp",
                     "TMPDIR=/tmp");
}

/* If botellad has the variable 'name', the jail gets it too, and sees the path in it. */
static void
pass_on(const char *name, json_t *environment, json_t *visible)
{
    const char *value = getenv(name);
    if (value)
        json_array_append_new(environment, json_sprintf("%s=%s", name, value));
    if (value && *value == '/')
        json_array_append_new(visible, json_string(value));
}

/* Waits for the builder, and fails with the end of its output. */
static int
await_builder(struct backup_job *job, struct files_jailed *builder)
{
    struct rpc_buffer *in = &builder->link.in;
    uint64_t until_ms = clock_now_ms() + BUILD_MS;
    int error;

    do {
        error = files_link_fill(&builder->link, until_ms);
        if (rpc_buffer_pending(in) > OUTPUT_KEPT)
            rpc_buffer_take(in, rpc_buffer_pending(in) - OUTPUT_KEPT);
    } while (!error);
    if (error != -EPIPE)
        return backup_fail(&job->why, error, "building the appliance: %s", bot_strerror(error));

    siginfo_t ended = { 0 };
    if (!waitid(P_PID, (id_t)builder->pid, &ended, WEXITED | WNOWAIT) && !ended.si_status)
        return 0;
    return backup_fail(&job->why, -EIO, "cannot build the appliance of libguestfs: %.*s",
                       (int)rpc_buffer_pending(in), in->data ? in->data + in->at : "");
}

static int
build(struct backup_job *job, const char *recipe, char ret_appliance[PATH_MAX])
{
    const char *given = json_str(job->context, "appliance");
    const struct qemu_user user = { .uid = qemu_user_of_zone("(supermin)"),
                                    .gid = qemu_user_of_zone("(supermin)") };
    char folder[PATH_MAX];
    if ((mkdir(given, 0755) && errno != EEXIST) || !realpath(given, folder) ||
        chown(folder, user.uid, user.gid) || chmod(folder, 0755))
        return backup_fail(&job->why, -errno, "cannot create %s: %m", given);

    json_auto_t *environment = base_environment();
    json_auto_t *visible = json_pack("[s]", "/etc");
    json_auto_t *none = json_array();
    const struct program program = {
        .jail = { .read = visible, .write = folder, .appliance_disks = none, .user = &user },
        .argv = (const char *[]){ "/bin/sh", "-c", build_script, "sh", recipe, folder, NULL },
        .environment = environment,
    };

    struct files_jailed builder = { 0 };
    backup_job_activity(job, "preparing the libguestfs appliance");
    int error = start(job, &program, &builder);
    if (!error)
        error = await_builder(job, &builder);
    (void)files_jailed_stop(&builder);

    snprintf(ret_appliance, PATH_MAX, "%.4000s/current", folder);
    return error;
}

static int
find_appliance(struct backup_job *job, char ret_appliance[PATH_MAX])
{
    const char *fixed = getenv("LIBGUESTFS_PATH");
    if (fixed) {
        if (!realpath(fixed, ret_appliance))
            return backup_fail(&job->why, -ENOPKG, "LIBGUESTFS_PATH %s: %m", fixed);
        return 0;
    }

    glob_t found = { 0 };
    int error;
    if (glob("/usr/{lib/*,lib64,lib}/guestfs/supermin.d", GLOB_BRACE, NULL, &found))
        error = backup_fail(&job->why, -ENOPKG, FILES_NOT_INSTALLED);
    else
        error = build(job, found.gl_pathv[0], ret_appliance);
    globfree(&found);
    return error;
}

int
files_appliance_start(struct backup_job *job, const struct files_disks *disks,
                      struct files_jailed *ret_jailed)
{
    const char *library = getenv("BOTELLA_LIBGUESTFS"); /* for tests */
    const struct qemu_user user = qemu_user_for_probe();
    char appliance[PATH_MAX], path[PATH_MAX], helper[PATH_MAX];

    if (!realpath(helper_path(HELPER_FILES, path), helper))
        return backup_fail(&job->why, -errno, "cannot start %s: %m", path);
    int error = find_appliance(job, appliance);
    if (error)
        return error;

    json_auto_t *environment = base_environment();
    json_auto_t *visible = json_pack("[s]", appliance);
    json_array_append_new(environment, json_string("LIBGUESTFS_BACKEND=direct"));
    json_array_append_new(environment, json_string("LIBGUESTFS_MEMSIZE=" MEMORY_MIB));
    json_array_append_new(environment, json_sprintf("LIBGUESTFS_PATH=%s", appliance));
    if (json_says(job->context, "accel", "tcg"))
        json_array_append_new(environment, json_string("LIBGUESTFS_BACKEND_SETTINGS=force_tcg"));
    pass_on("LIBGUESTFS_DEBUG", environment, visible);
    pass_on("BOTELLA_LIBGUESTFS", environment, visible);

    json_auto_t *none = json_array();
    const struct program program = {
        .jail = { .read = visible, .appliance_disks = none, .user = &user },
        .argv = (const char *[]){ helper, library ? library : FILES_LIBRARY, NULL },
        .environment = environment,
        .disks = disks,
    };
    return start(job, &program, ret_jailed);
}
