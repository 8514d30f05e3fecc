/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/help.h"

#include "cli/syntax.h"

#include <string.h>

#define OVERVIEW_COLUMN 37
#define OPTION_COLUMN 27

/* Prints "migrate GUEST [HOST]".  Returns its width. */
static int
print_words(FILE *to, const struct api_verb *verb)
{
    char name[SYNTAX_NAME_SIZE];
    int width = fprintf(to, "%s", syntax_verb_name(verb, name));
    for (const struct api_param *param = verb->params; param->key; param++)
        if (param->flags & API_ARG)
            width += fprintf(to, param->flags & API_REQUIRED ? " %s%s" : " [%s]%s", param->value,
                             syntax_repeats(param) ? "..." : "");
    return width;
}

/* Prints "--volume VOLUME", or "GUEST".  Returns its width. */
static int
print_param(const struct api_param *param)
{
    char name[SYNTAX_NAME_SIZE];
    int width = printf("%s", syntax_param_name(param, name));
    if (param->flags & API_OPTION && param->value)
        width += printf(" %s", param->value);
    return width;
}

/* Ends a line that is 'width' wide with 'text' at 'column'; on the next line if need be. */
static void
print_at(FILE *to, int width, int column, const char *text)
{
    if (width >= column) {
        fprintf(to, "\n");
        width = 0;
    }
    fprintf(to, "%*s%s\n", column - width, "", text);
}

void
help_overview(FILE *to, const char *noun)
{
    const struct api_verb *verb;
    fprintf(to, "Usage: botella %s [--json] [--help]\n\n", noun ? noun : "VERB ...");
    for (size_t i = 0; (verb = api_verb_at(i)); i++) {
        if (!verb->name || (noun && (!verb->noun || strcmp(verb->noun, noun) != 0)))
            continue;
        int width = fprintf(to, "  ");
        width += print_words(to, verb);
        print_at(to, width, OVERVIEW_COLUMN, verb->summary);
    }
    if (!noun)
        fprintf(to, "\n`botella VERB --help` shows details; see also botella(8).\n"
                    "Exit codes: 0 done, 1 failed, 2 usage, 3 refused, 4 unknown outcome.\n");
}

static bool
has_params(const struct api_verb *verb, unsigned kind)
{
    for (const struct api_param *param = verb->params; param->key; param++)
        if (param->flags & kind)
            return true;
    return false;
}

static void
print_params(const struct api_param *params, unsigned kind)
{
    for (const struct api_param *param = params; param->key; param++) {
        if (!(param->flags & kind))
            continue;
        int width = printf("  ");
        width += print_param(param);
        print_at(stdout, width, OPTION_COLUMN, param->help);
    }
}

void
help_verb(const struct api_verb *verb)
{
    printf("Usage: botella ");
    print_words(stdout, verb);
    printf("%s\n\n%s.\n", has_params(verb, API_OPTION) ? " [OPTION ...]" : "", verb->summary);
    if (verb->help)
        printf("\n%s\n", verb->help);
    if (has_params(verb, API_ARG))
        printf("\nArguments:\n");
    print_params(verb->params, API_ARG);
    printf("\nOptions:\n");
    print_params(verb->params, API_OPTION);
    print_params(syntax_common, API_OPTION);
}

void
help_usage(const struct api_verb *verb)
{
    fprintf(stderr, "Usage: botella ");
    print_words(stderr, verb);
    fprintf(stderr, "   (see --help)\n");
}

void
help_synopses(void)
{
    const struct api_verb *verb;
    for (size_t i = 0; (verb = api_verb_at(i)); i++) {
        char name[SYNTAX_NAME_SIZE];
        if (!verb->name)
            continue;
        printf("%s\t", syntax_verb_name(verb, name));
        print_words(stdout, verb);
        for (const struct api_param *param = verb->params; param->key; param++) {
            if (!(param->flags & API_OPTION))
                continue;
            printf(param->flags & API_REQUIRED ? " " : " [");
            print_param(param);
            if (!(param->flags & API_REQUIRED))
                printf("]");
        }
        printf("\n");
    }
}
