/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What programs expect of a filesystem, asked by system calls in a directory of it: posix.c runs the checks that the other
 * posix_*.c have, each in a process and a directory of its own, as root and as an ordinary user.
 *
 * A check that fails says where and goes on, so that one run tells all.
 */
#ifndef BOTELLA_TESTS_VMFS_POSIX_H
#define BOTELLA_TESTS_VMFS_POSIX_H

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <unistd.h>

enum posix_who { POSIX_ROOT = 1, POSIX_USER = 2, POSIX_BOTH = 3 };

struct posix_check {
    const char *name;
    enum posix_who who;
    void (*run)(void);
};

/* Each ends with an entry without a name. */
extern const struct posix_check posix_names[], posix_renames[], posix_modes[], posix_times[], posix_data[], posix_space[],
    posix_maps[], posix_xattrs[], posix_acls[], posix_locks[];

/* Users and groups that need no account.  USER is in GROUP and in TEAM. */
#define USER  20001
#define OTHER 20002
#define GROUP 20011
#define TEAM  20012
#define ALIEN 20013

#define OK(call) posix_expect((intmax_t)(call) >= 0, __FILE__, __LINE__, #call)
#define IS(what) posix_expect((errno = 0, (what)), __FILE__, __LINE__, #what)
#define FAILS(call, error) posix_expect_error((intmax_t)(call), error, __FILE__, __LINE__, #call)

bool posix_expect(bool good, const char *file, int line, const char *what);
bool posix_expect_error(intmax_t result, int error, const char *file, int line, const char *what);

/* From now on this process is 'user' with 'group' and no other group (of root's checks only); become(0, 0) goes back. */
void become(uid_t user, gid_t group);
/* Makes a file of 'size' bytes, all 'x'. */
void make_file(const char *name, mode_t mode, size_t size);
struct stat stat_of(const char *name);
mode_t mode_of(const char *name);
/* Waits until the clock that files' times are taken from has moved on. */
void tick(void);
/* Whether the kernel is that or a later one: it asks more of filesystems in user space. */
bool is_linux_6_6(void);
/* Does 'count' random calls in 'dir' and in 'reference', which another filesystem has; true if all had the same results. */
bool posix_compare(const char *dir, const char *reference, unsigned count, bool as_user);
/* Locks of bytes between this directory and 'other', the same one on another host. */
void posix_between(const char *other);
/* The same for a file that both have mapped, and store to in turn. */
void posix_maps_between(const char *other);
/* Locks a byte of 'name', to "read" or "write", says so and keeps it for 'seconds'. */
bool posix_hold(const char *name, const char *type, unsigned seconds);
/* Runs 'body' in another process and waits for it; false if it said false or died. */
bool in_child(bool (*body)(void *arg), void *arg);

#endif
