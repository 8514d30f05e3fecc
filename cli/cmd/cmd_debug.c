/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella volume debug: prints a structure of a volume as it stands on the LUN.  Changes nothing; needs no mount. */
#include "cli/cmd/cmd.h"
#include "cli/cmd/volumes_here.h"

#include "vmfs/fsck/debug.h"
#include "vmfs/format/super.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WHY_SIZE 512

static void
print_scalar(const json_t *value)
{
    if (json_is_integer(value))
        printf("%lld", (long long)json_integer_value(value));
    else
        printf("%s", json_string_value(value));
}

/* Parts of an entry on one line: "name a  inode 5". */
static void
print_entry(const json_t *object)
{
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)object, name, value) {
        printf("%s ", name);
        if (json_is_object(value)) {
            printf("( ");
            print_entry(value);
            printf(")  ");
        } else {
            print_scalar(value);
            printf("  ");
        }
    }
}

static void
print_object(const json_t *object, int indent)
{
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)object, name, value) {
        printf("%*s%s:", indent, "", name);
        if (json_is_object(value)) {
            putchar('\n');
            print_object(value, indent + 4);
        } else if (json_is_array(value)) {
            putchar('\n');
            for (size_t i = 0; i < json_array_size(value); i++) {
                printf("%*s", indent + 4, "");
                print_entry(json_array_get(value, i));
                putchar('\n');
            }
        } else {
            putchar(' ');
            print_scalar(value);
            putchar('\n');
        }
    }
}

static void
show_structure(const json_t *result)
{
    print_object(result, 0);
}

/* Reads the words behind the source: a path, SUPER, or a word and a number. */
static int
read_words(struct command *command, uint64_t *ret_number)
{
    const char *what = command->args[1], *text = command->arg_count > 2 ? command->args[2] : NULL;
    bool alone = *what == '/' || !strcmp(what, "SUPER");
    char *end = NULL;
    errno = 0;
    *ret_number = text ? strtoull(text, &end, 0) : 0;
    if (alone ? text != NULL : !text || !*text || *end || errno || *text == '-')
        return command_fail(command, -EINVAL,
                            "expected SUPER, SLOT n, GROUP n, INODE n, BLOCK n or a path beginning with /");
    return 0;
}

static int
debug(struct command *command, struct lun *lun, struct lun_queue *queue)
{
    struct vmfs_super super;
    json_t *object;
    uint64_t number;
    char why[WHY_SIZE] = "";
    int code = read_words(command, &number);
    if (code)
        return code;
    int error = vmfs_super_find(queue, lun->info.size_bytes, &super, NULL, why, sizeof why);
    if (error)
        return command_fail(command, error, "%s: %s", command->args[0], *why ? why : bot_strerror(error));
    error = vmfs_debug(queue, &super, command->args[1], number, &object);
    if (error == -ERANGE)
        return command_fail(command, error, "the volume has no %s %s", command->args[1], command->args[2]);
    if (error)
        return command_fail(command, error, "%s: %s", command->args[1], bot_strerror(error));
    return command_show(command, object, show_structure);
}

int
cmd_volume_debug(struct command *command)
{
    return volume_with_lun(command, true, debug);
}
