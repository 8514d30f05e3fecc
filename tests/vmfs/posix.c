/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * posix DIR: runs the checks of posix.h in DIR, which everybody may write, and prints TAP.  Wants to be root.
 * posix DIR WORD: only those with WORD in their name.
 * posix DIR --compare REFERENCE root|user: random calls in DIR do the same as in REFERENCE, which another filesystem has.
 * posix DIR --between OTHER: locks of bytes hold between DIR and OTHER, which is the same directory on another host.
 * posix DIR --maps-between OTHER: a file that both map in turn never mixes their states.
 * posix DIR --hold FILE read|write SECONDS: locks a byte, says so and keeps it so long.
 * posix DIR --set-xattrs FILE...: gives files attributes; posix DIR --xattrs FILE...: prints those they have.
 */
#include "tests/vmfs/posix.h"

#include <grp.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <time.h>

static bool failed;

bool
posix_expect(bool good, const char *file, int line, const char *what)
{
    int error = errno;
    if (!good) {
        printf("# %s:%d: %s%s%s\n", file, line, what, error ? ": " : "", error ? strerror(error) : "");
        failed = true;
    }
    return good;
}

bool
posix_expect_error(intmax_t result, int error, const char *file, int line, const char *what)
{
    int got = result < 0 ? errno : 0;
    if (got == error)
        return true;
    printf("# %s:%d: %s: %s expected, got: %s\n", file, line, what, strerrorname_np(error), got ? strerror(got) : "success");
    failed = true;
    return false;
}

void
become(uid_t user, gid_t group)
{
    OK(seteuid(0));
    OK(setgroups(0, NULL));
    OK(setegid(group));
    if (user != 0)
        OK(seteuid(user));
}

void
make_file(const char *name, mode_t mode, size_t size)
{
    char *data = malloc(size + 1);
    int fd = open(name, O_CREAT | O_EXCL | O_WRONLY, 0600);
    IS(data != NULL);
    memset(data, 'x', size);
    OK(fd);
    IS(write(fd, data, size) == (ssize_t)size);
    OK(fchmod(fd, mode));
    OK(close(fd));
    free(data);
}

struct stat
stat_of(const char *name)
{
    struct stat st = { 0 };
    posix_expect(lstat(name, &st) == 0, __FILE__, __LINE__, name);
    return st;
}

mode_t
mode_of(const char *name)
{
    return stat_of(name).st_mode & 07777;
}

void
tick(void)
{
    struct timespec before, now;
    clock_gettime(CLOCK_REALTIME_COARSE, &before);
    do
        clock_gettime(CLOCK_REALTIME_COARSE, &now);
    while (now.tv_sec == before.tv_sec && now.tv_nsec == before.tv_nsec);
}

bool
is_linux_6_6(void)
{
    struct utsname name;
    unsigned major, minor;
    return uname(&name) == 0 && sscanf(name.release, "%u.%u", &major, &minor) == 2 && (major > 6 || (major == 6 && minor >= 6));
}

bool
in_child(bool (*body)(void *arg), void *arg)
{
    int status;
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        failed = false;
        bool good = body(arg);
        fflush(stdout);
        _exit(good && !failed ? 0 : 1);
    }
    return pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

/* --- running ------------------------------------------------------------------------------------------------------------- */

struct run {
    const struct posix_check *check;
    const char *folder;
    bool user;
};

static bool
run_check(void *arg)
{
    const struct run *run = arg;
    const gid_t team = TEAM;
    umask(022);
    if (mkdir(run->folder, 0755) || chdir(run->folder))
        return false;
    if (run->user && (chown(".", USER, GROUP) || setgroups(1, &team) || setresgid(GROUP, GROUP, GROUP) ||
                      setresuid(USER, USER, USER)))
        return false;
    run->check->run();
    return true;
}

static bool
run_all(const struct posix_check *checks, const char *word)
{
    static unsigned number;
    bool good = true;
    for (; checks->name; checks++) {
        for (int user = 0; user < 2; user++) {
            char folder[32];
            if (!(checks->who & (user ? POSIX_USER : POSIX_ROOT)) || (word && !strstr(checks->name, word)))
                continue;
            snprintf(folder, sizeof folder, "check-%u", ++number);
            bool passed = in_child(run_check, &(struct run){ checks, folder, user });
            printf("%sok %u - %s: %s\n", passed ? "" : "not ", number, user ? "user" : "root", checks->name);
            good = good && passed;
        }
    }
    return good;
}

/* --- for test-posix.sh -------------------------------------------------------------------------------------------------------- */

static bool
set_xattrs(char **files)
{
    static char value[3000];
    bool good = true;
    memset(value, 'v', sizeof value);
    for (; *files; files++)
        good = good && setxattr(*files, "user.small", "s", 1, 0) == 0 && setxattr(*files, "user.large", value, sizeof value, 0) == 0;
    return good;
}

static bool
print_xattrs(char **files)
{
    char names[4096], value[4096];
    for (; *files; files++) {
        ssize_t size = llistxattr(*files, names, sizeof names);
        if (size < 0)
            return false;
        for (char *name = names; name < names + size; name += strlen(name) + 1) {
            ssize_t length = lgetxattr(*files, name, value, sizeof value - 1);
            value[length < 0 ? 0 : length] = '\0';
            printf("%s %s %zd %s\n", *files, name, length, value);
        }
    }
    return true;
}

int
main(int argc, char **argv)
{
    static const struct posix_check *const all[] = { posix_names, posix_renames, posix_modes, posix_times, posix_data,
                                                     posix_space, posix_maps, posix_xattrs, posix_acls, posix_locks };
    bool good = true;
    if (argc < 2 || chdir(argv[1])) {
        fprintf(stderr, "usage: posix DIR [WORD]\n");
        return 2;
    }
    if (argc == 5 && strcmp(argv[2], "--compare") == 0)
        return posix_compare(".", argv[3], 2000, strcmp(argv[4], "user") == 0) && !failed ? 0 : 1;
    if (argc == 4 && strcmp(argv[2], "--between") == 0) {
        posix_between(argv[3]);
        return failed ? 1 : 0;
    }
    if (argc == 4 && strcmp(argv[2], "--maps-between") == 0) {
        posix_maps_between(argv[3]);
        return failed ? 1 : 0;
    }
    if (argc == 6 && strcmp(argv[2], "--hold") == 0)
        return posix_hold(argv[3], argv[4], (unsigned)strtoul(argv[5], NULL, 10)) ? 0 : 1;
    if (argc > 2 && strcmp(argv[2], "--set-xattrs") == 0)
        return set_xattrs(argv + 3) ? 0 : 1;
    if (argc > 2 && strcmp(argv[2], "--xattrs") == 0)
        return print_xattrs(argv + 3) ? 0 : 1;
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        good = run_all(all[i], argv[2]) && good;
    return good ? 0 : 1;
}
