/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/bin/guest_aside.h"

#include "base/file.h"
#include "hypervisor/bin/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define PREFIX ".aside-"

const char *
guest_aside_file(const char *name)
{
    if (strncmp(name, PREFIX, strlen(PREFIX)) != 0)
        return NULL;

    const char *number = name + strlen(PREFIX);
    size_t digits = strspn(number, "0123456789");
    if (!digits || number[digits] != '-')
        return NULL;

    const char *file = number + digits + 1;
    return *file && *file != '.' ? file : NULL;
}

static int
add_name(void *names, int folder, const struct dirent *entry)
{
    (void)folder;
    if (entry->d_type != DT_REG || !guest_aside_file(entry->d_name))
        return 0;
    return json_array_append_new(names, json_string(entry->d_name)) ? -EILSEQ : 0;
}

int
guest_aside_list(const char *folder, json_t *names)
{
    return tree_each(AT_FDCWD, folder, add_name, names);
}

static int
match_name(void *file, int folder, const struct dirent *entry)
{
    const char *aside = guest_aside_file(entry->d_name);
    (void)folder;
    return aside && strcmp(aside, file) == 0 ? -EEXIST : 0;
}

bool
guest_aside_has(const char *folder, const char *file)
{
    return tree_each(AT_FDCWD, folder, match_name, (void *)file) == -EEXIST;
}

static int
rename_within(const char *folder, const char *from, const char *to)
{
    char old[PATH_MAX], new[PATH_MAX];
    tree_path(old, "%s/%s", folder, from);
    tree_path(new, "%s/%s", folder, to);

    if (renameat2(AT_FDCWD, old, AT_FDCWD, new, RENAME_NOREPLACE))
        return -errno;
    return file_sync_folder_of(new);
}

int
guest_aside_put(const char *folder, const char *file)
{
    char name[PATH_MAX];
    int error = -EEXIST;
    for (unsigned n = 1; error == -EEXIST; n++)
        error = rename_within(folder, file, tree_path(name, PREFIX "%u-%s", n, file));
    return error;
}

int
guest_aside_restore(const char *folder, const char *name)
{
    const char *file = guest_aside_file(name);
    return file ? rename_within(folder, name, file) : -EINVAL;
}
