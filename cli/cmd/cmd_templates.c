/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runners and formatters of the verbs for templates and the ISO library. */
#include "cli/cmd/cmd_templates.h"

#include "base/encoding.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "cli/run.h"
#include "templates/pieces.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* With stdio, not file_read(): it may be a pipe whose writer is slow. */
int
cmd_add_file(struct command *command, const char *path, json_t *args, const char *key)
{
    CLEANUP_FREE char *text = malloc(PIECES_BYTES_MAX + 1);
    FILE *from = !text ? NULL : strcmp(path, "-") ? fopen(path, "re") : stdin;
    size_t size = from ? fread(text, 1, PIECES_BYTES_MAX + 1, from) : 0;
    int error = !from || ferror(from) ? errno : 0;
    if (from && from != stdin)
        fclose(from);
    if (error)
        return command_fail(command, -error, "%s: %s", path, strerror(error));
    if (size > PIECES_BYTES_MAX)
        return command_fail(command, -EINVAL, "%s exceeds the limit of %zu KiB", path,
                            PIECES_BYTES_MAX / 1024);
    /* An answer file declares its encoding, so it cannot be converted alone. */
    CLEANUP_FREE char *narrow = strcmp(key, "unattend") ? encoding_narrow(text, size, &size) : NULL;
    if (json_object_set_new(args, key, pieces_split(narrow ? narrow : text, size)))
        return command_fail(command, -EINVAL, "%s is not UTF-8 text; convert it with iconv", path);
    return 0;
}

static void
show_renamed(const json_t *result)
{
    printf("%s: renamed to %s\n", json_text(result, "guest"), json_text(result, "name"));
}

static void
show_template(const json_t *result)
{
    printf("%s: is %s\n", json_text(result, "guest"),
           json_is_true(json_object_get(result, "template")) ? "a template" : "a guest");
}

/* --- the ISO library -------------------------------------------------------------------------- */

/* botellad reads the file, from another working directory. */
static int
cmd_iso_add(struct command *command)
{
    const char *file = command->args[0];
    CLEANUP_FREE char *real = realpath(file, NULL);
    json_t *args, *result;
    if (!real)
        return command_fail(command, -errno, "%s: %s%s", file, strerror(errno),
                            strstr(file, "://") ? "; download it first" : "");
    int code = run_args(command, &args);
    if (code)
        return code;
    if (!json_object_get(args, "name"))
        json_object_set_new(args, "name", json_string(basename(file)));
    json_object_set_new(args, "file", rpc_json_text(real));
    code = run_call(command, args, &result);
    return code ? code : run_report(command, result);
}

static void
show_image_added(const json_t *image)
{
    printf("%s: added as %s\nSHA-256: %s\n", json_text(image, "name"), json_text(image, "path"),
           json_text(image, "sha256"));
}

static void
show_images(const json_t *images)
{
    struct table *table = table_new("IMAGE|VOLUME|>SIZE|SHA-256|USED BY|PATH");
    const json_t *image;
    size_t i;
    json_array_foreach(images, i, image) {
        char size[32], users[48];
        size_t count = json_array_size(json_object_get(image, "used_by"));
        if (count > 3)
            snprintf(users, sizeof users, "%zu guests", count);
        else
            json_list(image, "used_by", users, sizeof users);
        table_row(table, "%s|%s|%s|%.12s|%s|%s", json_text(image, "name"),
                  json_text(image, "volume"),
                  text_format_size((uint64_t)json_number(image, "size_bytes"), size, sizeof size),
                  json_text(image, "sha256"), count ? users : "-", json_text(image, "path"));
    }
    table_print(table);
}

static void
show_verified(const json_t *result)
{
    const json_t *image;
    size_t i;
    json_array_foreach(json_object_get(result, "images"), i, image)
        printf("%s: %s\n", json_text(image, "path"), json_text(image, "state"));
}

static void
show_image_removed(const json_t *image)
{
    printf("%s: %s\n", json_text(image, "path"),
           json_is_true(json_object_get(image, "dry_run")) ? "would be removed" : "removed");
}

static void
show_upgraded(const json_t *result)
{
    const json_t *changes = json_object_get(result, "changes"), *item;
    bool enrolled = json_is_true(json_object_get(result, "enrolled"));
    size_t i;
    printf("%s: %s\n", json_text(result, "guest"),
           !json_array_size(changes) && !enrolled             ? "its hardware is up to date"
           : json_is_true(json_object_get(result, "dry_run")) ? "would be upgraded"
                                                              : "upgraded, from its next start on");
    json_array_foreach(changes, i, item)
        printf("  %s: %s -> %s\n", json_text(item, "key"),
               rpc_args_text(item, "from") ? json_text(item, "from") : "(not set)",
               json_text(item, "to"));
    if (enrolled)
        puts("  Secure Boot: Microsoft's certificates of 2023");
    if (json_is_true(json_object_get(result, "old_certificates")))
        puts("It lacks the Secure Boot certificates of 2023; --certificates enrolls them.");
}

const struct verb_code templates_codes[] = {
    { NULL, "edit", cmd_edit },
    { NULL, "rename", .show = show_renamed },
    { NULL, "template", .show = show_template },
    { NULL, "upgrade-hardware", .show = show_upgraded },
    { "iso", "add", cmd_iso_add, show_image_added },
    { "iso", "ls", .show = show_images },
    { "iso", "verify", .show = show_verified },
    { "iso", "rm", .show = show_image_removed },
    { 0 },
};
