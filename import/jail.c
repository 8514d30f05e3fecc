/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/jail.h"

#include "base/file.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <linux/capability.h>
#include <linux/securebits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#define JAIL_USER 65534
/* The new root is built on a folder that every system has and that holds no source. */
#define NEW_ROOT "/proc"

pid_t
jail_fork(bool *ret_isolated)
{
    const unsigned long flags = CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWPID | SIGCHLD;
    *ret_isolated = !geteuid();
    pid_t pid = *ret_isolated ? (pid_t)syscall(SYS_clone, flags, NULL, NULL, NULL, NULL) : -1;
    if (pid >= 0 || (*ret_isolated && errno != EPERM && errno != EINVAL))
        return pid;
    *ret_isolated = false;
    return fork();
}

static bool
create_mount_point(char *path, bool is_folder)
{
    char *slash = strrchr(path, '/');
    if (!access(path, F_OK))
        return true;
    if (is_folder)
        return !file_make_folder(path, 0755);
    *slash = '\0';
    bool good = !file_make_folder(path, 0755);
    *slash = '/';
    return good && !mknod(path, S_IFREG | 0644, 0);
}

/* A read-only mount does not protect a device. */
static bool
is_writable_device(const char *path, const struct stat *st)
{
    int read_only = 0;
    if (!S_ISBLK(st->st_mode))
        return false;
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd < 0 || ioctl(fd, BLKROGET, &read_only) || !read_only;
}

static bool
expose(const char *from, const char *as, bool writable)
{
    char path[PATH_MAX + sizeof NEW_ROOT];
    struct stat st;
    snprintf(path, sizeof path, NEW_ROOT "%s", as);
    if (stat(from, &st))
        return false;
    struct mount_attr limits = {
        .attr_set = MOUNT_ATTR_NOSUID | (writable ? 0 : MOUNT_ATTR_RDONLY) |
                    (S_ISDIR(st.st_mode) || is_writable_device(from, &st) ? MOUNT_ATTR_NODEV : 0),
    };
    return create_mount_point(path, S_ISDIR(st.st_mode)) &&
           !mount(from, path, NULL, MS_BIND | MS_REC, NULL) &&
           !mount_setattr(AT_FDCWD, path, AT_RECURSIVE, &limits, sizeof limits);
}

/* If the path exists.  A link such as /bin stays a link: supermin copies it into the appliance,
 * which on Debian 13 has nothing else there. */
static bool
expose_system(const char *path)
{
    char link[64], target[64] = "";
    if (access(path, F_OK))
        return true;
    if (readlink(path, target, sizeof target - 1) < 0 || strncmp(target, "usr/", 4) != 0)
        return expose(path, path, false);
    snprintf(link, sizeof link, NEW_ROOT "%s", path);
    return !symlink(target, link);
}

static bool
switch_root(void)
{
    struct mount_attr read_only = { .attr_set = MOUNT_ATTR_RDONLY };
    if (mount_setattr(AT_FDCWD, NEW_ROOT, 0, &read_only, sizeof read_only) || chdir(NEW_ROOT))
        return false;
    /* Unlike chroot(), this releases the host's other mounts; but it fails in an initramfs. */
    if (!syscall(SYS_pivot_root, ".", "."))
        return !umount2(".", MNT_DETACH) && !chdir("/");
    return !chroot(".") && !chdir("/");
}

static bool
mount_new(const char *type, const char *path, const char *options)
{
    return !file_make_folder(path, 0755) && !mount(type, path, type, MS_NOSUID | MS_NODEV, options);
}

/* The appliance is made of the host's kernel and packages.  Most of /etc stays hidden. */
static const char *
furnish_appliance(const json_t *disks)
{
    static const char *const paths[] = {
        "/bin",
        "/sbin",
        "/boot",
        "/var/lib/dpkg",
        "/etc/alternatives",
        "/etc/debian_version",
        "/etc/os-release",
        "/etc/passwd",
        "/etc/group",
        "/etc/mke2fs.conf",
        "/dev/kvm",
        "/dev/zero",
    };
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++)
        if (!expose_system(paths[i]))
            return paths[i];
    if (!mount_new("tmpfs", NEW_ROOT "/tmp", "size=4g") ||
        !mount_new("tmpfs", NEW_ROOT "/var/tmp", "size=1g") ||
        !mount_new("proc", NEW_ROOT "/proc", "subset=pid"))
        return "mount";
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const char *path = json_string_value(json_array_get(disks, i));
        if (!expose(path, path, true))
            return path;
    }
    return NULL;
}

static const char *
build_root(const struct jail *jail, const char *program)
{
    static const char *const system[] = { "/usr", "/lib", "/lib64", "/etc/ld.so.cache" };
    size_t i;
    const json_t *path;
    if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
        mount("jail", NEW_ROOT, "tmpfs", MS_NOSUID | MS_NODEV, "mode=755,size=64k"))
        return "mount";
    for (i = 0; i < ARRAY_SIZE(system); i++)
        if (!expose_system(system[i]))
            return system[i];
    const char *failed = jail->appliance_disks ? furnish_appliance(jail->appliance_disks) : NULL;
    if (failed)
        return failed;
    json_array_foreach(jail->read, i, path)
        if (!expose(json_string_value(path), json_string_value(path), false))
            return json_string_value(path);
    if (program && !expose(program, program, false))
        return program;
    if (jail->write && !expose(jail->write, jail->write, true))
        return jail->write;
    if (!expose("/dev/null", "/dev/null", false) || !expose("/dev/urandom", "/dev/urandom", false))
        return "/dev";
    return switch_root() ? NULL : "pivot_root";
}

static bool
set_capabilities(uint32_t effective, uint32_t permitted, uint32_t inheritable)
{
    struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
    struct __user_cap_data_struct data[2] = { { effective, permitted, inheritable } };
    return !syscall(SYS_capset, &header, data);
}

static bool
has_access(const struct jail *jail)
{
    CLEANUP_CLOSE int fd = jail->input ? open(jail->input, O_RDONLY | O_NONBLOCK) : -1;
    return (!jail->input || fd >= 0) &&
           (!jail->write || !faccessat(AT_FDCWD, jail->write, W_OK, AT_EACCESS));
}

static bool
drop_privileges(const struct jail *jail, bool isolated)
{
    const uint32_t kept = isolated ? 1U << CAP_DAC_OVERRIDE : 0;
    const uint32_t switching = 1U << CAP_SETUID | 1U << CAP_SETGID;
    struct stat st = { 0 };
    if (jail->input)
        (void)stat(jail->input, &st);
    const uid_t users[] = { JAIL_USER, st.st_uid, 0 };
    if (prctl(PR_SET_SECUREBITS, SECBIT_NOROOT | SECBIT_NOROOT_LOCKED | SECBIT_NO_SETUID_FIXUP |
                                     SECBIT_NO_SETUID_FIXUP_LOCKED))
        return false;
    (void)setgroups(0, NULL); /* may be denied in a user namespace */
    if (!set_capabilities(kept | switching, kept | switching, 0))
        return false;
    for (size_t i = 0; i < ARRAY_SIZE(users); i++) {
        gid_t group = users[i] ? JAIL_USER : 0;
        if (setresgid(group, group, group) || setresuid(users[i], users[i], users[i])) {
            if (errno != EINVAL) /* not mapped in a user namespace */
                return false;
        } else if (has_access(jail)) {
            break;
        }
    }
    return set_capabilities(kept, kept, kept) &&
           (!kept || !prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_DAC_OVERRIDE, 0, 0));
}

static bool
become_user(const struct qemu_user *user)
{
    return user->uid && !setgroups((size_t)user->group_count, user->groups) &&
           !setresgid(user->gid, user->gid, user->gid) &&
           !setresuid(user->uid, user->uid, user->uid) && set_capabilities(0, 0, 0);
}

const char *
jail_enter(const struct jail *jail, const char *program, bool isolated)
{
    const char *failed = isolated ? build_root(jail, program) : NULL;
    if (failed)
        return failed;
    if (!geteuid() && !(jail->user ? become_user(jail->user) : drop_privileges(jail, isolated)))
        return "dropping privileges";
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_PDEATHSIG, SIGKILL))
        return "prctl";
    return NULL;
}
