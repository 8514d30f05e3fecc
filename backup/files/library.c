/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/files/library.h"

#include "base/scope.h"

#include <dlfcn.h>
#include <string.h>

/* clang-format off */
#define FUNCTION(name) { "guestfs_" #name, offsetof(struct files_library, name) }
/* clang-format on */

const char *
files_library_load(const char *file, struct files_library *ret_library)
{
    static const struct {
        const char *name;
        size_t offset;
    } functions[] = {
        FUNCTION(create),           FUNCTION(set_error_handler),
        FUNCTION(last_error),       FUNCTION(last_errno),
        FUNCTION(add_drive_opts),   FUNCTION(launch),
        FUNCTION(is_config),        FUNCTION(list_devices),
        FUNCTION(list_filesystems), FUNCTION(vfs_label),
        FUNCTION(mount_options),    FUNCTION(blockdev_getsize64),
        FUNCTION(umount_all),       FUNCTION(ls),
        FUNCTION(statns),           FUNCTION(free_statns),
        FUNCTION(lstatnslist),      FUNCTION(free_statns_list),
        FUNCTION(readlinklist),     FUNCTION(pread),
    };
    _Static_assert(ARRAY_SIZE(functions) * sizeof(void *) == sizeof *ret_library, "all are listed");

    void *library = dlopen(file, RTLD_NOW);
    if (!library)
        return dlerror();

    for (size_t i = 0; i < ARRAY_SIZE(functions); i++) {
        void *function = dlsym(library, functions[i].name);
        if (!function)
            return dlerror();
        memcpy((char *)ret_library + functions[i].offset, &function, sizeof function);
    }
    return NULL;
}

void
files_strings_free(char **strings)
{
    for (size_t i = 0; strings && strings[i]; i++)
        free(strings[i]);
    free(strings);
}
