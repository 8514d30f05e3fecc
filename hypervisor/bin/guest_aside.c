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
    name += strlen(PREFIX);
    size_t digits = strspn(name, "0123456789");
    return digits && name[digits] == '-' && name[digits + 1] && name[digits + 1] != '.'
               ? name + digits + 1
               : NULL;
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
    if (renameat2(AT_FDCWD, tree_path(old, "%s/%s", folder, from), AT_FDCWD,
                  tree_path(new, "%s/%s", folder, to), RENAME_NOREPLACE))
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
    return guest_aside_file(name) ? rename_within(folder, name, guest_aside_file(name)) : -EINVAL;
}
