/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/qemu/qemu_facts.h"

#include "base/process.h"
#include "base/scope.h"
#include "hypervisor/qemu/qemu_config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define QUERY_MS 10000

static const char *
next_line(const char *line)
{
    const char *newline = strchr(line, '\n');
    return newline ? newline + 1 : NULL;
}

/* Finds "NAME   description (alias of EXACT)" in the output of -machine help. */
static int
find_alias(const char *text, const char *name, char ret_exact[GUEST_NAME_SIZE])
{
    static const char mark[] = "(alias of ";
    size_t length = strlen(name);

    for (const char *line = text; line && *line; line = next_line(line)) {
        const char *end = strchrnul(line, '\n');
        const char *alias = memmem(line, (size_t)(end - line), mark, sizeof mark - 1);
        if (strncmp(line, name, length) != 0 || line[length] != ' ' || !alias)
            continue;

        alias += sizeof mark - 1;
        size_t exact = strcspn(alias, ")\n");
        if (exact >= GUEST_NAME_SIZE)
            return BOT_EPROTO;
        memcpy(ret_exact, alias, exact);
        ret_exact[exact] = '\0';
        return 0;
    }
    return -ENOENT;
}

int
qemu_machine_types(const char *program, char ret_q35[GUEST_NAME_SIZE], char ret_pc[GUEST_NAME_SIZE])
{
    CLEANUP_FREE char *text = NULL;
    char *const argv[] = { (char *)program, (char *)"-machine", (char *)"help", NULL };
    int error = process_output(argv, QUERY_MS, &text);
    if (error)
        return error;

    error = find_alias(text, "q35", ret_q35);
    if (error)
        return error;
    return find_alias(text, "pc", ret_pc);
}

/* The option came with QEMU 9.2.  Some distributions name their machine types without a version,
 * and then it is tried. */
static bool
has_reconnect_ms(const char *program, const char *version)
{
    if (*version)
        return strverscmp(version, "9.2") >= 0;

    CLEANUP_FREE char *text = NULL;
    char *const argv[] = { (char *)program, (char *)"-chardev",
                           (char *)"socket,id=a,reconnect-ms=1", (char *)"-version", NULL };
    return process_output(argv, QUERY_MS, &text) == 0;
}

int
qemu_facts_query(const char *program, struct qemu_facts *ret_facts, char *why, size_t why_size)
{
    struct qemu_facts facts = { 0 };
    int error = qemu_machine_types(program, facts.machine_q35, facts.machine_pc);
    if (error) {
        snprintf(why, why_size, "cannot query %s for its machine types (-machine help): %s",
                 program, bot_strerror(error));
        return error;
    }

    facts.reconnect_ms = has_reconnect_ms(program, qemu_machine_version(facts.machine_q35));
    *ret_facts = facts;
    return 0;
}
