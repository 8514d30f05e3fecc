/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The gate's operations by nft(8).  A program of its own, as libnftables ends the process that it is in when it has no memory or
 * meets a kernel that it does not know; it runs a few times in a guest's life.
 */
#include "hypervisor/net/netgate.h"

#include "base/file.h"
#include "base/process.h"
#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define NFT_PROGRAM  "/usr/sbin/nft"
#define NFT_LIMIT_MS 5000

/* Runs it; '*ret_text' is what it said, if it succeeded. */
static int
run(char *const *argv, char **ret_text, char *why, size_t why_size)
{
    CLEANUP_FREE char *text = NULL;
    int status = 0, error = process_run(argv, NFT_LIMIT_MS, &text, &status);
    if (error == -ENOENT)
        snprintf(why, why_size, "there is no " NFT_PROGRAM " (package nftables)");
    else if (error)
        snprintf(why, why_size, "nft: %s", bot_strerror(error));
    if (error)
        return error;
    if (status) {
        char ended[64];
        size_t line = strcspn(text, "\n");
        if (line)
            snprintf(why, why_size, "nft: %.*s", (int)(line < 200 ? line : 200), text);
        else
            snprintf(why, why_size, "nft exited with %s", process_status_text(status, ended, sizeof ended));
        return -EIO;
    }
    *ret_text = text;
    text = NULL;
    return 0;
}

static int
nft_list(void *context, char **ret_json, char *why, size_t why_size)
{
    char *const argv[] = { (char *)NFT_PROGRAM, (char *)"-jt", (char *)"list", (char *)"ruleset", (char *)"bridge", NULL };
    (void)context;
    return run(argv, ret_json, why, why_size);
}

static int
nft_apply(void *context, const char *script, bool check, char *why, size_t why_size)
{
    CLEANUP_FREE char *text = NULL;
    char *const argv[] = { (char *)NFT_PROGRAM, (char *)(check ? "-cf" : "-f"), context, NULL };
    int error = file_replace(context, script, strlen(script), 0600);
    if (error) {
        snprintf(why, why_size, "%s: %s", (const char *)context, bot_strerror(error));
        return error;
    }
    return run(argv, &text, why, why_size);
}

const struct netgate_ops netgate_nft_ops = { .list = nft_list, .apply = nft_apply };
