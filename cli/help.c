/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/help.h"

#include "base/scope.h"
#include "cli/syntax.h"

#include <string.h>

#define OVERVIEW_COLUMN 37
#define OPTION_COLUMN 27
#define FOOTER                                                    \
    "`botella VERB --help` shows details; see also botella(8).\n" \
    "Exit codes: 0 done, 1 failed, 2 usage, 3 refused, 4 unknown outcome.\n"
#define DAILY                                                                   \
    "status,alarm ls,list,show,create,set,start,shutdown,stop,console,migrate," \
    "snapshot create,rollback,backup run,restore,delete,evacuate,volume df,top,tasks"

/* tests/cli/test-guidance.sh checks that every verb is in one. */
static const struct {
    const char *name, *summary, *verbs;
} groups[] = {
    { "setup", "form a cluster, and check and qualify it",
      "init,join,check,qualify,checklist,leave" },
    { "guests", "create, change, start, stop and delete guests",
      "list,show,create,set,edit,rename,start,shutdown,stop,reboot,reset,pause,suspend,resume,"
      "tag,console,screenshot,delete,undelete,bin,register" },
    { "devices", "disks, CD drives, NICs, CPUs and memory",
      "disk,cdrom,nic,resize,move,upgrade-hardware" },
    { "snapshots", "snapshots, rollbacks and clones", "snapshot,rollback,clone" },
    { "templates", "templates, ISO images, import from VMware, and export",
      "template,iso,import,export" },
    { "hosts", "hosts, maintenance and upgrades", "host,evacuate,updates" },
    { "placement", "migration, failover and load balancing",
      "migrate,bulk-migrate,failover,balance" },
    { "storage", "LUNs, volumes and locks", "lun,volume,lock,accept" },
    { "networks", "security zones, networks and host interfaces",
      "zone,network,interface,management" },
    { "backups", "targets, backups, restores, recovery drills and scheduled jobs",
      "target,backup,restore,file,drill,job,cluster" },
    { "sites", "replication and failover to a second site", "site" },
    { "monitoring", "alarms, events, tasks, metrics and support reports",
      "status,alarm,events,tasks,task,top,history,credentials,report" },
    { "access", "logins, roles, tokens and the audit log",
      "login,logout,whoami,session,grant,token,directory,sso,otp,audit" },
};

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

static void
print_line(FILE *to, const struct api_verb *verb)
{
    int width = fprintf(to, "  ");
    width += print_words(to, verb);
    print_at(to, width, OVERVIEW_COLUMN, verb->summary);
}

/* Prints the verbs that are 'words', or whose noun that is; NULL: all. */
static void
print_verbs(FILE *to, const char *words)
{
    const struct api_verb *verb;
    char name[SYNTAX_NAME_SIZE];
    for (size_t i = 0; (verb = api_verb_at(i)); i++)
        if (verb->name && (!words || strcmp(syntax_verb_name(verb, name), words) == 0 ||
                           (verb->noun && strcmp(verb->noun, words) == 0)))
            print_line(to, verb);
}

static void
print_list(FILE *to, const char *list)
{
    CLEANUP_FREE char *copy = strdup(list);
    for (char *rest = copy, *words; (words = strsep(&rest, ","));)
        print_verbs(to, words);
}

void
help_overview(FILE *to, const char *noun)
{
    fprintf(to, "Usage: botella %s [--json] [--help]\n\n", noun ? noun : "VERB ...");
    print_verbs(to, noun);
    if (!noun)
        fprintf(to, "\n" FOOTER);
}

void
help_daily(FILE *to)
{
    fprintf(to, "Usage: botella VERB ... [--json] [--help]\n\nDaily tasks:\n");
    print_list(to, DAILY);
    fprintf(to, "\nMore verbs, with `botella help GROUP`:\n");
    for (size_t i = 0; i < ARRAY_SIZE(groups); i++)
        fprintf(to, "  %-12s%s\n", groups[i].name, groups[i].summary);
    fprintf(to, "\n`botella --help --all` lists every verb.\n" FOOTER);
}

bool
help_group(const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(groups); i++) {
        if (strcmp(groups[i].name, name) != 0)
            continue;
        printf("%s: %s\n\n", name, groups[i].summary);
        print_list(stdout, groups[i].verbs);
        return true;
    }
    if (syntax_is_noun(name))
        help_overview(stdout, name);
    return syntax_is_noun(name);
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
