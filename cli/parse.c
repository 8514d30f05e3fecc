/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The command line of `botella`: finding the verb, its options and arguments; help. */
#include "cli/command.h"

#include "base/scope.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct verb_option common[] = {
    { "json", NULL, "print the result as JSON" },
    { "help", NULL, "print this help" },
    { "root", "DIR", "all files are below DIR (also $BOTELLA_ROOT)" },
};

const struct verb *
verb_find(const char *noun, const char *name)
{
    for (size_t i = 0; i < verb_count; i++)
        if (!strcmp(verbs[i].name, name) && (noun ? verbs[i].noun && !strcmp(verbs[i].noun, noun) : !verbs[i].noun))
            return &verbs[i];
    return NULL;
}

bool
verb_is_noun(const char *noun)
{
    for (size_t i = 0; i < verb_count; i++)
        if (verbs[i].noun && !strcmp(verbs[i].noun, noun))
            return true;
    return false;
}

static void
print_verb_line(FILE *to, const struct verb *verb)
{
    char left[128];
    snprintf(left, sizeof left, "%s%s%s %s", verb->noun ? verb->noun : "", verb->noun ? " " : "", verb->name,
             verb->args);
    fprintf(to, strlen(left) > 34 ? "  %s\n%37s%s\n" : "  %-34s %s%s\n", left, "", verb->summary);
}

/* Help for everything, or for the verbs of 'noun'. */
static void
print_overview(FILE *to, const char *noun)
{
    fprintf(to, "Usage: botella %s [--json] [--help]\n\n", noun ? noun : "VERB ...");
    for (size_t i = 0; i < verb_count; i++)
        if (!noun || (verbs[i].noun && !strcmp(verbs[i].noun, noun)))
            print_verb_line(to, &verbs[i]);
    if (!noun)
        fprintf(to, "\n`botella VERB --help` shows details; see also botella(8).\n"
                    "Exit codes: 0 done, 1 failed, 2 usage, 3 refused, 4 unknown outcome.\n");
}

static void
print_option(const struct verb_option *option)
{
    char left[64];
    snprintf(left, sizeof left, "--%s%s%s", option->name, option->value ? " " : "", option->value ? option->value : "");
    printf("  %-24s %s\n", left, option->help);
}

static void
print_help(const struct verb *verb)
{
    printf("Usage: botella %s%s%s%s%s%s\n\n%s.\n", verb->noun ? verb->noun : "", verb->noun ? " " : "", verb->name,
           verb->args[0] ? " " : "", verb->args, verb->options[0].name ? " [OPTION ...]" : "", verb->summary);
    if (verb->help)
        printf("\n%s\n", verb->help);
    printf("\nOptions:\n");
    for (unsigned i = 0; i < VERB_OPTIONS_MAX && verb->options[i].name; i++)
        print_option(&verb->options[i]);
    for (size_t i = 0; i < ARRAY_SIZE(common); i++)
        print_option(&common[i]);
}

static int
usage_error(struct command *command, const char *what, const char *which)
{
    const struct verb *verb = command->verb;
    command_fail(command, -EINVAL, "%s%s%s", what, *which ? ": " : "", which);
    fprintf(stderr, "Usage: botella %s%s%s %s   (see --help)\n", verb->noun ? verb->noun : "",
            verb->noun ? " " : "", verb->name, verb->args);
    return EXIT_USAGE;
}

/* Finds option 'name' (of 'size' bytes).  Returns where its value goes, or NULL. */
static const char **
find_option(struct command *command, const char *name, size_t size, const struct verb_option **ret_option,
            const char *common_values[ARRAY_SIZE(common)])
{
    const struct verb_option *options = command->verb->options;
    for (unsigned i = 0; i < VERB_OPTIONS_MAX && options[i].name; i++)
        if (strlen(options[i].name) == size && !memcmp(options[i].name, name, size)) {
            *ret_option = &options[i];
            return &command->values[i];
        }
    for (size_t i = 0; i < ARRAY_SIZE(common); i++)
        if (strlen(common[i].name) == size && !memcmp(common[i].name, name, size)) {
            *ret_option = &common[i];
            return &common_values[i];
        }
    return NULL;
}

/* Takes one word that begins with "--".  Returns how many words it took, or 0 after a usage error. */
static int
take_option(struct command *command, char **words, int count, const char *common_values[ARRAY_SIZE(common)])
{
    const char *name = words[0] + 2;
    size_t size = strcspn(name, "=");
    const char *value = name[size] == '=' ? name + size + 1 : NULL;
    const struct verb_option *option;
    const char **to = find_option(command, name, size, &option, common_values);
    if (!to) {
        usage_error(command, "unknown option", words[0]);
        return 0;
    }
    if (*to) {
        usage_error(command, "given twice", words[0]);
        return 0;
    }
    if (!option->value) {
        if (value)
            usage_error(command, "takes no value", words[0]);
        *to = "";
        return value ? 0 : 1;
    }
    if (value) {
        *to = value;
        return 1;
    }
    if (count < 2) {
        usage_error(command, "needs a value", words[0]);
        return 0;
    }
    *to = words[1];
    return 2;
}

/* Reads what stands behind the verb. */
static int
parse_rest(struct command *command, int count, char **words)
{
    const char *common_values[ARRAY_SIZE(common)] = { NULL };
    const struct verb *verb = command->verb;
    bool only_args = false;
    for (int i = 0; i < count;) {
        if (!only_args && !strcmp(words[i], "--")) {
            only_args = true;
            i++;
        } else if (!only_args && !strcmp(words[i], "-h")) {
            common_values[1] = "";
            i++;
        } else if (!only_args && !strncmp(words[i], "--", 2)) {
            int taken = take_option(command, words + i, count - i, common_values);
            if (!taken)
                return EXIT_USAGE;
            i += taken;
        } else if (!only_args && words[i][0] == '-' && words[i][1]) {
            return usage_error(command, "unknown option", words[i]);
        } else if (command->arg_count == verb->args_max) {
            return usage_error(command, "too many arguments", words[i]);
        } else {
            command->args[command->arg_count++] = words[i++];
        }
    }
    if (common_values[1]) {
        print_help(verb);
        return EXIT_DONE;
    }
    command->json = common_values[0] != NULL;
    command->root = common_values[2];
    if (command->arg_count < verb->args_min)
        return usage_error(command, "arguments are missing", "");
    return -1;
}

/* Is JSON wanted?  Asked before the words are read, so that what is wrong with them is told in JSON, too. */
static bool
wants_json(int count, char **words)
{
    for (int i = 0; i < count && strcmp(words[i], "--"); i++)
        if (!strcmp(words[i], "--json"))
            return true;
    return false;
}

int
command_parse(int argc, char **argv, struct command *command)
{
    *command = (struct command){ .json = wants_json(argc - 1, argv + 1) };
    if (argc < 2) {
        print_overview(stderr, NULL);
        return EXIT_USAGE;
    }
    const char *first = argv[1];
    if (!strcmp(first, "--help") || !strcmp(first, "-h") || !strcmp(first, "help")) {
        print_overview(stdout, NULL);
        return EXIT_DONE;
    }
    if (!strcmp(first, "--version")) {
        printf("botella %s\n", PACKAGE_VERSION);
        return EXIT_DONE;
    }
    int used = 2;
    command->verb = verb_find(NULL, first);
    if (!command->verb && verb_is_noun(first)) {
        if (argc < 3 || !strcmp(argv[2], "--help") || !strcmp(argv[2], "-h")) {
            print_overview(argc < 3 ? stderr : stdout, first);
            return argc < 3 ? EXIT_USAGE : EXIT_DONE;
        }
        command->verb = verb_find(first, argv[2]);
        used = 3;
        if (!command->verb) {
            command_fail(command, -EINVAL, "%s has no verb %s", first, argv[2]);
            print_overview(stderr, first);
            return EXIT_USAGE;
        }
    }
    if (!command->verb) {
        return command_fail(command, -EINVAL, "there is no verb %s; see botella --help", first);
    }
    return parse_rest(command, argc - used, argv + used);
}

int
command_run(struct command *command)
{
    int code = command->verb->run(command);
    rpc_client_close(command->client);
    command->client = NULL;
    free(command->source);
    command->source = NULL;
    return code == EXIT_DONE && command->incomplete ? EXIT_FAILED : code;
}
