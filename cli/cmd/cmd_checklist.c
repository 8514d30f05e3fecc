/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella checklist: its output and its exit code. */
#include "cli/cmd/cmd_operations.h"

#include "base/table.h"
#include "cli/run.h"

#include <stdio.h>

static void
show(const json_t *result)
{
    const json_t *row, *finding;
    size_t i, n, open = 0, unknown = 0;

    json_array_foreach(json_object_get(result, "rows"), i, row) {
        printf("%-8s %s\n", json_text(row, "state"), json_text(row, "title"));
        json_array_foreach(json_object_get(row, "findings"), n, finding)
            printf("%8s - %s\n", "", text_or_dash(json_string_value(finding)));
        if (json_says(row, "state", "open") || json_says(row, "state", "manual"))
            printf("%8s To do: %s\n", "", json_text(row, "advice"));
        open += json_says(row, "state", "open");
        unknown += json_says(row, "state", "unknown");
    }

    if (open || unknown)
        printf("\nNot ready: %zu open, %zu unknown.\n", open, unknown);
    else
        puts("\nEverything that Botella can check is done. Check the manual rows yourself.");
}

int
cmd_checklist(struct command *command)
{
    json_auto_t *result = NULL;
    int code = run_request(command, &result);
    if (code)
        return code;
    code = run_report_with(command, json_incref(result), show);
    if (code)
        return code;

    if (json_says(result, "state", "done"))
        return 0;
    return json_says(result, "state", "open") ? EXIT_FAILED : EXIT_UNKNOWN;
}
