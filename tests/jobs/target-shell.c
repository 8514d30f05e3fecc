/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keeps a target open while a script does things to its server.  Each line of input is answered
 * with "ok", or with the error's name and message:
 *
 *      open TIMEOUT CREDENTIALS|- URL      put SIZE PATH       get OFFSET PATH (one byte)
 *      list|size|mkdir|lock|remove 0 PATH  retry SECONDS (for targets opened from now on)
 */
#include "backup/target/url.h"
#include "base/scope.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

static void
report(void *arg, const char *text)
{
    (void)arg;
    fprintf(stderr, "%s\n", text);
}

static int
execute(struct target **target, char *line, struct target_error *why)
{
    static struct target_retry retry = { .report = report };
    const char *verb = strsep(&line, " ");
    uint64_t number = line ? strtoull(strsep(&line, " "), NULL, 10) : 0;
    if (strcmp(verb, "retry") == 0) {
        retry.open_ms = retry.call_ms = number * 1000;
        return 0;
    }
    if (line && strcmp(verb, "open") == 0) {
        const char *file = strsep(&line, " ");
        const struct target_options options = { strcmp(file, "-") ? file : NULL, (unsigned)number,
                                                retry };
        target_close(*target);
        *target = NULL;
        return target_open(line ? line : "", &options, target, why);
    }
    if (!line || !*target)
        return target_fail(why, -EINVAL, "no path, or no open target");
    if (strcmp(verb, "put") == 0) {
        CLEANUP_FREE void *data = calloc(1, number + 1);
        return target_put(*target, line, data, number, why);
    }
    if (strcmp(verb, "get") == 0) {
        char byte = 0;
        int error = target_get(*target, line, number, &byte, 1, why);
        printf("%.1s", error ? "" : &byte);
        return error;
    }
    if (strcmp(verb, "list") == 0) {
        struct target_listing listing;
        int error = target_list(*target, line, &listing, why);
        for (size_t i = 0; i < listing.count; i++)
            printf("%s=%llu ", listing.entries[i].name,
                   (unsigned long long)listing.entries[i].size);
        target_listing_free(&listing);
        return error;
    }
    if (strcmp(verb, "size") == 0)
        return target_size(*target, line, &number, why);
    if (strcmp(verb, "lock") == 0)
        return target_lock(*target, line, why);
    return strcmp(verb, "mkdir") ? target_remove(*target, line, why)
                                 : target_mkdir(*target, line, why);
}

int
main(void)
{
    struct target *target = NULL;
    struct target_error why;
    char line[2048];
    signal(SIGPIPE, SIG_IGN);
    while (fgets(line, sizeof line, stdin)) {
        line[strcspn(line, "\n")] = 0;
        int error = execute(&target, line, &why);
        if (error)
            printf("%s %s\n", bot_errname(error), why.text);
        else
            puts("ok");
        fflush(stdout);
    }
    target_close(target);
    return 0;
}
