/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The verbs of the `botella` command.
 *
 * How to add one:
 *   1. write `int cmd_NOUN_VERB(struct command *command)` in cli/cmd/cmd_NOUN.c (guests have no noun: cmd_guest.c), and
 *      declare it in cli/cmd/cmd.h.  It reads its arguments from command->args and command_option(), mostly does one
 *      command_call() to botellad, and returns command_show(), or an exit code;
 *   2. add one entry to the table in cli/verbs.c.
 * `--help`, `--json`, usage errors, the connection, progress and exit codes come by themselves.  On the other side
 * the call is served by a handler that a part of botellad added to agent->verbs (daemon/agent.h).
 */
#ifndef BOTELLA_CLI_VERB_H
#define BOTELLA_CLI_VERB_H

#include <stdbool.h>
#include <stddef.h>

struct command;

enum exit_code {
    EXIT_DONE = 0,
    EXIT_FAILED = 1,
    EXIT_USAGE = 2,
    EXIT_REFUSED = 3,           /* zone, capacity, lock, permission; the reason is on stderr */
    EXIT_UNKNOWN = 4,           /* it may or may not have been done */
};

struct verb_option {
    const char *name;           /* without "--" */
    const char *value;          /* what its value is called in the help; NULL: a switch */
    const char *help;
};

#define VERB_OPTIONS_MAX 12
#define VERB_ANY_ARGS    100u

struct verb {
    const char *noun;           /* "host"; NULL: stands at the top level */
    const char *name;           /* "ls" */
    const char *args;           /* usage of its arguments: "GUEST [HOST]"; "" */
    unsigned args_min, args_max;
    const char *summary;        /* one line, no full stop */
    const char *help;           /* what else there is to say, lines of at most 78 characters; may be NULL */
    int (*run)(struct command *command);
    struct verb_option options[VERB_OPTIONS_MAX];       /* ends with an empty one */
};

extern const struct verb verbs[];
extern const size_t verb_count;

/* Returns the verb 'noun' 'name' ('noun' NULL: at the top level), or NULL. */
const struct verb *verb_find(const char *noun, const char *name);
/* Is there a noun of that name? */
bool verb_is_noun(const char *noun);

#endif
