/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/qemu/qemu_files.h"

#include "base/text.h"

#include <fnmatch.h>
#include <string.h>

#define BLANKS " \t\"'"

/* 'pattern' may use ksh's @(a|b), ?(a) and *(a). */
static bool
matches(const char *text, const char *pattern)
{
    return fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

/* A use for reading does not replace an earlier one, which may allow more. */
static void
add(json_t *files, const char *path, const char *use)
{
    if (*path == '/' && (*use != 'r' || !json_object_get(files, path)))
        json_object_set_new(files, path, json_string(use));
}

/* Returns what QEMU does with the files in the 'value' of 'option', as a letter of qemu_files.h. */
static const char *
use_of(const char *option, const char *value)
{
    if (matches(option, "-@(D|pidfile)") ||
        matches(value, "@(file[,:]*|filter-dump,*|*,server?(=on)?(,*))"))
        return "c";
    if (matches(value, "pipe[,:]*"))
        return "p";
    if (matches(value, "*@(read?(-)only=on|media=cdrom)*"))
        return "r";
    return matches(option, "-@(drive|blockdev|hd[a-d]|pflash|chardev|serial)") ? "w" : "r";
}

static void
add_value(json_t *files, const char *option, char *value)
{
    const char *use = use_of(option, value);
    while (value) {
        const char *item = strsep(&value, ",");
        if (matches(item, "?(*([!/])@(file|filename|path|dir|splash)=|file:|pipe:|unix:)/*"))
            add(files, strchr(item, '/'), matches(item, "logfile=*") ? "c" : use);
    }
}

void
qemu_files_add(json_t *files, const struct guest_conf *conf)
{
    add(files, conf->boot_kernel, "r");
    add(files, conf->boot_initrd, "r");
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        if (conf->cdroms[n].present && conf->cdroms[n].media == GUEST_MEDIA_INSERTED)
            add(files, conf->cdroms[n].file, "r");

    /* QEMU accepts --option for -option.  The paths after -append are the guest's own. */
    char args[sizeof conf->qemu_args];
    char *rest;
    const char *option = "";
    text_copy(args, conf->qemu_args);
    for (char *word = strtok_r(args, BLANKS, &rest); word; word = strtok_r(NULL, BLANKS, &rest)) {
        if (*word == '-')
            option = word + (word[1] == '-');
        else if (strcmp(option, "-append") != 0)
            add_value(files, option, word);
    }
}
