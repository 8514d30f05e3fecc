/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/cmd/guest_table.h"

#include "base/rpc.h"
#include "base/table.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SUMMARY_ROWS_MAX 16

static bool
has_state(const json_t *guest, const char *state)
{
    return json_says(guest, "state", state);
}

void
guest_table_color(bool red)
{
    static bool is_red;
    const char *off = getenv("NO_COLOR");
    if (red != is_red && isatty(STDOUT_FILENO) && !(off && *off))
        (void)fputs(red ? "\033[31m" : "\033[0m", stdout);
    is_red = red;
}

bool
guest_table_is_down(const json_t *guest)
{
    return (has_state(guest, "stopped") || has_state(guest, "crashed")) &&
           json_says(guest, "wanted", "running");
}

static bool
is_stale(const json_t *guest)
{
    return json_is_true(json_object_get(guest, "stale"));
}

/* What is wrong with its definition or its run record, or NULL. */
static const char *
first_error(const json_t *guest)
{
    const char *error = json_string_value(json_array_get(json_object_get(guest, "errors"), 0));
    return error ? error : rpc_args_text(json_object_get(guest, "record"), "error");
}

static bool
needs_attention(const json_t *guest)
{
    return guest_table_is_down(guest) || is_stale(guest) || first_error(guest) ||
           json_flag(guest, "restoring") || json_flag(guest, "in_doubt") ||
           has_state(guest, "crashed") || has_state(guest, "paused") || has_state(guest, "unknown");
}

static void
add_row(struct table *table, const json_t *guest)
{
    long long cpus = json_number(guest, "cpus"), bytes = json_number(guest, "memory_bytes");
    char count[24] = "-", memory[32] = "-", notes[100];
    if (cpus > 0)
        snprintf(count, sizeof count, "%lld", cpus);
    if (bytes > 0)
        text_format_size((uint64_t)bytes, memory, sizeof memory);
    snprintf(notes, sizeof notes, "%s%s%s%s%s%s",
             json_is_true(json_object_get(guest, "template")) ? ", template" : "",
             json_flag(guest, "restoring") ? ", restore incomplete" : "",
             json_flag(guest, "in_doubt") ? ", in doubt" : "",
             guest_table_is_down(guest) ? ", desired state: running" : "",
             first_error(guest) ? ", errors" : "", is_stale(guest) ? ", stale" : "");
    table_row(table, "%s|%s|%s|%s|%s|%s|%s", json_text(guest, "name"),
              json_is_true(json_object_get(guest, "suspended")) ? "suspended"
                                                                : json_text(guest, "state"),
              json_text(guest, "host"), count, memory, json_text(guest, "volume_label"),
              notes[0] ? notes + 2 : "");
}

/* Returns how many guests have each value of the text member 'key'. */
static json_t *
count_by(const json_t *guests, const char *key)
{
    json_t *counts = json_object();
    const json_t *guest;
    size_t i;
    json_array_foreach(guests, i, guest) {
        const char *value = rpc_args_text(guest, key);
        if (value)
            json_object_set_new(counts, value, json_integer(json_number(counts, value) + 1));
    }
    return counts;
}

/* A blank line separates the first reason from the table. */
static const char *
gap(bool *first)
{
    const char *text = *first ? "\n" : "";
    *first = false;
    return text;
}

static void
show_reasons(const json_t *guests)
{
    json_t *stale = count_by(guests, "stale_why"), *count;
    const json_t *guest;
    const char *why;
    bool first = true;
    size_t i;
    json_array_foreach(guests, i, guest) {
        const char *name = json_text(guest, "name");
        size_t errors = json_array_size(json_object_get(guest, "errors"));
        why = rpc_args_text(guest, "why");
        guest_table_color(guest_table_is_down(guest));
        if (why && why[0] && needs_attention(guest))
            printf("%s%s: %s\n", gap(&first), name, why);
        guest_table_color(false);
        if (first_error(guest))
            printf("%s%s: %s%s\n", gap(&first), name, first_error(guest),
                   errors > 1 ? " (and more; see botella check GUEST)" : "");
    }
    json_object_foreach(stale, why, count)
        printf("%sStale data for %lld guest%s: %s\n", gap(&first), json_integer_value(count),
               json_integer_value(count) == 1 ? "" : "s", why);
    json_decref(stale);
}

void
guest_table_show(const json_t *guests)
{
    struct table *table = table_new("GUEST|STATE|HOST|>CPUS|>MEMORY|VOLUME|");
    const json_t *guest;
    size_t i;
    json_array_foreach(guests, i, guest)
        add_row(table, guest);
    table_print(table);
    show_reasons(guests);
}

/* Prints "TITLE: a 2, b 1", sorted by the value of 'key'. */
static void
show_counts(const char *title, const json_t *guests, const char *key)
{
    json_t *counts = count_by(guests, key), *count;
    bool any = json_object_size(counts) > 0;
    for (const char *separator = title; json_object_size(counts); separator = ", ") {
        const char *least = NULL, *name;
        json_object_foreach(counts, name, count)
            if (!least || strverscmp(name, least) < 0)
                least = name;
        printf("%s%s %lld", separator, least, json_number(counts, least));
        json_object_del(counts, least);
    }
    printf("%s", any ? "\n" : "");
    json_decref(counts);
}

void
guest_table_summarize(const json_t *guests, size_t total)
{
    json_t *guest;
    size_t i, attention = 0;
    if (total <= SUMMARY_ROWS_MAX) {
        guest_table_show(guests);
        return;
    }
    printf("%zu guests; botella list shows all", total);
    if (total > json_array_size(guests))
        printf(". Of the first %zu:", json_array_size(guests));
    printf("\n");
    show_counts("  by state: ", guests, "state");
    show_counts("  by host:  ", guests, "host");
    json_t *rows = json_array();
    json_array_foreach(guests, i, guest)
        if (needs_attention(guest) && attention++ < SUMMARY_ROWS_MAX)
            json_array_append(rows, guest);
    if (attention) {
        printf("\n");
        guest_table_show(rows);
    }
    if (attention > SUMMARY_ROWS_MAX)
        printf("%zu more guests need attention.\n", attention - SUMMARY_ROWS_MAX);
    json_decref(rows);
}
