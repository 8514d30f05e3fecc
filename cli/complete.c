/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/complete.h"

#include "base/scope.h"
#include "cli/cmd/volumes_here.h"
#include "cli/credentials.h"
#include "cli/syntax.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define CALL_MS 1000 /* a user is waiting at the prompt */

/* The command line up to the cursor. */
struct line {
    const struct api_verb *verb;
    const struct api_param *param; /* whose value is being typed; NULL: none */
    const char *root, *first_arg;
    bool only_args;
    const char *word; /* the word at the cursor */
    int kept;         /* bytes of it that precede the value, as in "--volume=" */
};

/* Where the names for a placeholder come from. */
static const struct source {
    const char *placeholder, *call;
    const char *list; /* the member of the result that is the array; NULL: the result itself */
    const char *key;
} sources[] = {
    { "GUEST", "guest.list", NULL, "name" },
    { "HOST", "host.list", NULL, "name" },
    { "VOLUME", "status", "cluster_volumes", "label" },
    { "ZONE", "zone.list", NULL, "name" },
    { "TASK", "task.list", "tasks", "id" },
    { "TEMPLATE", "guest.list", NULL, "name" },
    { "IMAGE", "iso.list", NULL, "name" },
    { "ENTRY", "bin.list", "entries", "guest" },
    { "SNAPSHOT", "snapshot.list", NULL, "snapshot" },
};

static void
offer(const struct line *line, const char *candidate)
{
    const char *typed = line->word + line->kept;
    if (candidate && strncmp(candidate, typed, strlen(typed)) == 0)
        printf("%.*s%s\n", line->kept, line->word, candidate);
}

static void
offer_verbs(const struct line *line, const char *noun)
{
    const struct api_verb *verb;
    for (size_t i = 0; (verb = api_verb_at(i)); i++)
        if (!noun)
            offer(line, verb->noun ? verb->noun : verb->name);
        else if (verb->noun && strcmp(verb->noun, noun) == 0)
            offer(line, verb->name);
}

static void
offer_options(const struct line *line, const struct api_param *params)
{
    char name[SYNTAX_NAME_SIZE];
    for (const struct api_param *param = params; param->key; param++)
        if (param->flags & API_OPTION)
            offer(line, syntax_param_name(param, name));
}

/* Returns the result of a call, or NULL; prints nothing. */
static json_t *
ask_botellad(const struct line *line, const char *call)
{
    struct rpc_client *client;
    struct host host;
    json_t *result = NULL;
    if (host_init(&host, line->root))
        return NULL;
    int error = credentials_connect(&host, &client);
    host_clear(&host);
    if (error)
        return NULL;
    bool of_guest = api_verb_param(api_verb_by_call(call), "guest") && line->first_arg;
    json_t *args = of_guest ? json_pack("{s:s}", "guest", line->first_arg) : NULL;
    error = rpc_client_call(client, call, args, CALL_MS, NULL, &result);
    rpc_client_close(client);
    return error ? NULL : result;
}

static void
offer_names(const struct line *line, const struct source *source)
{
    struct command command = { .verb = line->verb, .root = line->root };
    bool volumes = strcmp(source->placeholder, "VOLUME") == 0;
    json_t *result = ask_botellad(line, source->call), *item;
    json_t *list = source->list ? json_object_get(result, source->list) : result;
    size_t i;
    if (volumes && !result && volumes_get(&command, &result) == 0) /* these need no botellad */
        list = result;
    json_array_foreach(list, i, item)
        if (strcmp(source->placeholder, "TEMPLATE") != 0 || json_object_get(item, "template"))
            offer(line, rpc_args_text(item, source->key));
    json_decref(result);
}

/* Offers the values for one alternative of a placeholder.  Returns whether it can be a file. */
static bool
offer_kind(const struct line *line, const char *kind)
{
    static const char *const files[] = { "FILE", "DIR", "SOURCE", "DEVICE", "PATH" };
    if (islower((unsigned char)kind[0]))
        offer(line, kind);
    for (size_t i = 0; i < ARRAY_SIZE(sources); i++)
        if (strcmp(kind, sources[i].placeholder) == 0)
            offer_names(line, &sources[i]);
    for (size_t i = 0; i < ARRAY_SIZE(files); i++)
        if (strcmp(kind, files[i]) == 0)
            return true;
    return false;
}

static int
offer_values(const struct line *line)
{
    char kinds[SYNTAX_NAME_SIZE], *rest = kinds;
    bool files = false;
    if (line->verb->route == API_ROUTE_VOLUME && strcmp(line->param->key, "guest") == 0)
        return 0; /* a new name */
    snprintf(kinds, sizeof kinds, "%s", line->param->value);
    for (const char *kind; (kind = strsep(&rest, "|[],"));)
        files |= offer_kind(line, kind);
    return files ? COMPLETE_FILES : 0;
}

/* Returns the option that 'word' names, if that takes a value. */
static const struct api_param *
option_with_value(const struct line *line, const char *word)
{
    if (line->only_args || strncmp(word, "--", 2) != 0)
        return NULL;
    size_t size = strcspn(word + 2, "=");
    const struct api_param *option = syntax_option(line->verb->params, word + 2, size);
    if (!option)
        option = syntax_option(syntax_common, word + 2, size);
    return option && option->value ? option : NULL;
}

/* Reads the words between the verb and the cursor, and finds out what is being typed. */
static void
read_line(struct line *line, int count, char **words)
{
    size_t arguments = 0;
    for (int i = 0; i < count; i++) {
        const struct api_param *option = option_with_value(line, words[i]);
        const char *equals = strchr(words[i], '=');
        if (option && !equals && ++i == count) {
            line->param = option;
            return;
        }
        if (option == &syntax_common[SYNTAX_ROOT])
            line->root = equals ? equals + 1 : words[i];
        if (option)
            continue;
        if (!line->only_args && words[i][0] == '-')
            line->only_args = strcmp(words[i], "--") == 0;
        else if (arguments++ == 0)
            line->first_arg = words[i];
    }
    const char *equals = strchr(line->word, '=');
    if (line->only_args || line->word[0] != '-') {
        line->param = syntax_argument(line->verb, arguments);
    } else if (equals) {
        line->param = option_with_value(line, line->word);
        line->kept = line->param ? (int)(equals + 1 - line->word) : 0;
    }
}

int
complete_words(int count, char **words)
{
    if (count < 1)
        return EXIT_USAGE;
    struct line line = { .word = words[count - 1] };
    int verb_words = syntax_is_noun(words[0]) ? 2 : 1;
    if (count <= verb_words) {
        offer_verbs(&line, count == 2 ? words[0] : NULL);
        return 0;
    }
    line.verb = syntax_verb(verb_words == 2 ? words[0] : NULL, words[verb_words - 1]);
    if (!line.verb)
        return 0;
    read_line(&line, count - verb_words - 1, words + verb_words);
    if (line.param)
        return offer_values(&line);
    if (!line.only_args) {
        offer_options(&line, line.verb->params);
        offer_options(&line, syntax_common);
    }
    return 0;
}
