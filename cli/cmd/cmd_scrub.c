/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella volume scrub: the volume's own daemon checks its metadata on the LUN while guests run. */
#include "cli/cmd/cmd.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static void
show_damage(const json_t *result)
{
    const json_t *list = json_object_get(result, "damage"), *damage;
    char inode[32];
    size_t i;
    struct table *table = table_new(">BLOCK|WHAT|>INODE|WRONG");
    json_array_foreach(list, i, damage) {
        snprintf(inode, sizeof inode, "%lld", json_number(damage, "inode"));
        table_row(table, "%lld|%s|%s|%s", json_number(damage, "block"), json_text(damage, "kind"),
                  json_is_integer(json_object_get(damage, "inode")) ? inode : "-", json_text(damage, "why"));
    }
    table_print(table);
    if (json_number(result, "damaged") > (long long)json_array_size(list))
        printf("... and %lld more\n", json_number(result, "damaged") - (long long)json_array_size(list));
    printf("What to do: copy what matters while it can be read, look for errors at the array, then unmount volume %s on all\n"
           "hosts and run fsck.botella -n on its source (docs/runbooks.md, \"Damaged metadata\").\n", json_text(result, "label"));
}

static void
show_result(const json_t *result)
{
    long long damaged = json_number(result, "damaged"), undecided = json_number(result, "undecided");
    printf("Volume %s: %lld blocks checked, ", json_text(result, "label"), json_number(result, "blocks"));
    if (damaged)
        printf("%lld DAMAGED\n", damaged);
    else
        printf("none is damaged\n");
    if (undecided)
        printf("%lld more cannot be verified: a host may still have them in its journal; scrub again when no slot in\n"
               "botella volume show %s is LATE or recovering\n", undecided, json_text(result, "label"));
    if (damaged)
        show_damage(result);
}

static void
show_results(const json_t *results)
{
    const json_t *result;
    size_t i;
    if (!json_array_size(results))
        printf("No volume is mounted on this host.\n");
    json_array_foreach(results, i, result)
        show_result(result);
}

/* Reads --rate into 'args'; an exit code after words. */
static int
rate(struct command *command, json_t *args)
{
    const char *text = command_option(command, "rate");
    char *end;
    if (!text)
        return 0;
    errno = 0;
    long mib = strtol(text, &end, 10);
    if (errno || end == text || *end || mib < 1 || mib > 100000)
        return command_fail(command, -EINVAL, "--rate is in MiB per second, 1 to 100000, not '%s'", text);
    json_object_set_new(args, "rate_mib", json_integer(mib));
    return 0;
}

/* Has 'volume' scrubbed and adds what was found to 'results'. */
static int
scrub(struct command *command, const json_t *volume, const json_t *args, json_t *results)
{
    const char *label = json_text(volume, "label");
    json_t *result;
    int error = command_ask_socket(command, json_text(volume, "socket"), "volume.scrub", json_deep_copy(args), 0, &result);
    if (error == -EBUSY)
        return command_fail(command, error, "volume %s is being scrubbed already", label);
    if (error)
        return command_fail(command, error, "the scrub of volume %s did not finish: %s", label, bot_strerror(error));
    json_object_set_new(result, "label", json_string(label));
    json_array_append_new(results, result);
    return 0;
}

static int
exit_code(const json_t *results)
{
    const json_t *result;
    size_t i;
    int code = EXIT_DONE;
    json_array_foreach(results, i, result) {
        if (json_number(result, "damaged"))
            return EXIT_FAILED;
        if (json_number(result, "undecided"))
            code = EXIT_UNKNOWN;
    }
    return code;
}

int
cmd_volume_scrub(struct command *command)
{
    json_t *volumes = NULL, *volume, *results = json_array(), *args = json_object();
    size_t i;
    int code = rate(command, args);
    if (!code && command->arg_count) {
        code = volume_here(command, command->args[0], &volume);
        volumes = code ? NULL : json_pack("[o]", volume);
    } else if (!code) {
        code = volumes_get(command, &volumes);
        code = code ? code : command->incomplete ? EXIT_FAILED : EXIT_DONE;
    }
    /* What was found on one volume is told, whatever became of the others. */
    json_array_foreach(volumes, i, volume) {
        int failed = scrub(command, volume, args, results);
        code = code ? code : failed;
    }
    json_decref(volumes);
    json_decref(args);
    if (code && !json_array_size(results)) {
        json_decref(results);
        return code;
    }
    int found = exit_code(results), shown = command_show(command, results, show_results);
    return shown ? shown : code ? code : found;
}
