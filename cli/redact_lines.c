/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/redact_lines.h"

#include "base/redact.h"
#include "base/scope.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int
redact_lines(void)
{
    CLEANUP_FREE char *line = NULL;
    size_t size = 0;
    while (getline(&line, &size, stdin) > 0) {
        json_auto_t *record = *line == '{' ? redact_json(json_loads(line, 0, NULL)) : NULL;
        CLEANUP_FREE char *text = record ? json_dumps(record, JSON_COMPACT | JSON_ENCODE_ANY)
                                         : redact_copy(line);
        if (!text)
            return EXIT_FAILURE;
        printf("%.*s\n", (int)strcspn(text, "\n"), text);
    }
    return ferror(stdin) || fflush(stdout) ? EXIT_FAILURE : EXIT_SUCCESS;
}
