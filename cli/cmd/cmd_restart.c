/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella volume restart: another mount.botella takes over while guests run, after an upgrade of the package say. */
#include "cli/cmd/cmd.h"
#include "cli/command.h"
#include "base/table.h"
#include "cli/cmd/volumes_here.h"

#include "base/clock.h"

#include <errno.h>
#include <stdio.h>

#define RESTART_MS 60000u
#define LOOK_MS    50u

static void
show_restarted(const json_t *result)
{
    printf("Volume %s: a new mount.botella took over after %lld ms. I/O was delayed meanwhile, and none failed.\n",
           json_text(result, "label"), json_number(result, "away_ms"));
}

/* Waits for a daemon other than process 'old'.  Returns 0 or an exit code, after words. */
static int
wait_for_next(struct command *command, const json_t *volume, long long old)
{
    uint64_t began_ms = clock_now_ms();
    while (clock_now_ms() - began_ms < RESTART_MS) {
        json_t *status;
        clock_sleep_ms(LOOK_MS);
        if (command_ask_socket(command, json_text(volume, "socket"), "volume.status", NULL, RESTART_MS, &status))
            continue;
        bool is_next = json_number(status, "pid") != old;
        json_decref(status);
        if (is_next)
            return command_show(command, json_pack("{s:s, s:I}", "label", json_text(volume, "label"), "away_ms",
                                                   (json_int_t)(clock_now_ms() - began_ms)), show_restarted);
    }
    return command_fail(command, -ETIMEDOUT, "volume %s: no other mount.botella has taken over within %u s; see the system log",
                        json_text(volume, "label"), RESTART_MS / 1000);
}

int
cmd_volume_restart(struct command *command)
{
    json_t *volume, *result = NULL;
    int code = volume_here(command, command->args[0], &volume);
    if (code)
        return code;
    if (json_is_integer(json_object_get(volume, "supervisor"))) {
        /* The daemon ends instead of answering, so nothing is known of the outcome. */
        int error = command_ask_socket(command, json_text(volume, "socket"), "volume.restart", NULL, RESTART_MS, &result);
        code = error && error != BOT_EUNKNOWN
             ? command_fail(command, error, "volume %s: %s", json_text(volume, "label"), bot_strerror(error))
             : wait_for_next(command, volume, json_number(volume, "pid"));
        json_decref(result);
    } else {
        code = command_fail(command, BOT_EREFUSED, "automatic restart is unavailable for volume %s: it was mounted in the "
                            "foreground, or its supervisor (botella-keeper) has died. Unmount it and mount it again", json_text(volume, "label"));
    }
    json_decref(volume);
    return code;
}
