/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/qemu/qemu_user.h"

#include "base/crc32c.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The user of our name, with its groups. */
static int
take_named(const struct passwd *named, struct qemu_user *user, char *why, size_t why_size)
{
    user->group_count = QEMU_GROUPS_MAX - 1;
    if (getgrouplist(QEMU_USER, named->pw_gid, user->groups, &user->group_count) < 0) {
        snprintf(why, why_size, "user " QEMU_USER " is in more than %d groups", QEMU_GROUPS_MAX - 1);
        return BOT_ECONFIG;
    }
    user->uid = named->pw_uid;
    user->gid = named->pw_gid;
    return 0;
}

/* The fixed number, if it is nobody else's. */
static int
take_fixed(struct qemu_user *user, char *why, size_t why_size)
{
    const struct passwd *other = getpwuid(QEMU_USER_ID);
    const struct group *others = other ? NULL : getgrgid(QEMU_USER_ID);
    if (other || others) {
        snprintf(why, why_size, "QEMU would run as user and group %d, and that is %s %s here: on every host create a user " QEMU_USER
                 " with a group of its own, with the same numbers everywhere", QEMU_USER_ID, other ? "user" : "group",
                 other ? other->pw_name : others->gr_name);
        return BOT_ECONFIG;
    }
    user->uid = user->gid = user->groups[0] = QEMU_USER_ID;
    user->group_count = 1;
    return 0;
}

/* Whoever may use KVM is in the group of its device; its number differs from host to host. */
static void
join_kvm(struct qemu_user *user)
{
    struct stat st;
    if (stat("/dev/kvm", &st) || !st.st_gid || (st.st_mode & 060) != 060)
        return;
    for (int i = 0; i < user->group_count; i++)
        if (user->groups[i] == st.st_gid)
            return;
    user->groups[user->group_count++] = st.st_gid;
}

int
qemu_user_find(struct qemu_user *ret_user, char *why, size_t why_size)
{
    struct qemu_user user = { 0 };
    const struct passwd *named = getpwnam(QEMU_USER);
    int error = named ? take_named(named, &user, why, why_size) : take_fixed(&user, why, why_size);
    if (error)
        return error;
    join_kvm(&user);
    *ret_user = user;
    return 0;
}

uid_t
qemu_user_of_zone(const char *zone)
{
    return QEMU_ZONE_USER_FIRST + crc32c(zone, strlen(zone)) % QEMU_ZONE_USERS;
}

struct qemu_user
qemu_user_for_probe(void)
{
    struct qemu_user user = { 0 };
    user.uid = user.gid = geteuid() ? 0 : qemu_user_of_zone("(probe)");
    join_kvm(&user);
    return user;
}
