/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/fields.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define LIST_WIDTH_MAX 60 /* a longer list gets one line for each item */

static bool
is_nested(const json_t *value)
{
    return json_is_object(value) || json_is_array(value);
}

static bool
is_empty(const json_t *value)
{
    if (json_is_string(value))
        return json_string_length(value) == 0;
    if (is_nested(value))
        return json_array_size(value) + json_object_size(value) == 0;
    return !value || json_is_null(value);
}

static bool
fits_on_line(const json_t *value)
{
    const json_t *item;
    size_t i, width = 0;
    json_array_foreach(value, i, item)
        width += is_nested(item) ? LIST_WIDTH_MAX + 1 : json_string_length(item) + 2;
    return !json_is_object(value) && width <= LIST_WIDTH_MAX;
}

static void
print_scalar(const char *key, const json_t *value)
{
    const char *unit = strrchr(key, '_');
    json_int_t number = json_integer_value(value);
    char size[32];
    if (json_is_string(value))
        printf("%s", json_string_value(value));
    else if (json_is_boolean(value))
        printf("%s", json_is_true(value) ? "yes" : "no");
    else if (json_is_real(value))
        printf("%g", json_real_value(value));
    else if (!json_is_integer(value))
        printf("-");
    else if (unit && strcmp(unit, "_bytes") == 0 && number >= 1024)
        printf("%lld (%s)", number, text_format_size((uint64_t)number, size, sizeof size));
    else
        printf("%lld", number);
}

static void
print_line(const char *key, const json_t *value)
{
    const json_t *item;
    size_t i;
    if (!json_is_array(value))
        print_scalar(key, value);
    json_array_foreach(value, i, item) {
        printf("%s", i ? ", " : "");
        print_scalar(key, item);
    }
    printf("\n");
}

static int
key_width(json_t *object)
{
    const char *key;
    json_t *value;
    size_t width = 0;
    json_object_foreach(object, key, value)
        if (!is_empty(value))
            width = MAX_OF(width, strlen(key));
    return (int)width;
}

/* The depth is bounded by the JSON parser. */
static void
print_value(json_t *value, int indent) /* NOLINT(misc-no-recursion) */
{
    int width = key_width(value);
    const char *key;
    json_t *item;
    size_t i;
    if (!is_nested(value)) {
        printf("%*s", indent, "");
        print_line("", value);
    }
    json_array_foreach(value, i, item) {
        printf("%s", i && is_nested(item) ? "\n" : "");
        print_value(item, indent);
    }
    json_object_foreach(value, key, item) {
        if (is_empty(item))
            continue;
        printf("%*s%s:", indent, "", key);
        if (fits_on_line(item)) {
            printf("%*s", width - (int)strlen(key) + 1, "");
            print_line(key, item);
        } else {
            printf("\n");
            print_value(item, indent + 2);
        }
    }
}

void
fields_show(const json_t *result)
{
    if (!is_empty(result))
        print_value((json_t *)result, 0);
}

const char *
fields_date(long long ms, char to[FIELDS_DATE_SIZE])
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm local;
    if (!localtime_r(&seconds, &local) ||
        !strftime(to, FIELDS_DATE_SIZE, "%Y-%m-%d %H:%M:%S", &local))
        snprintf(to, FIELDS_DATE_SIZE, "-");
    return to;
}

void
fields_warn_unreachable(const json_t *result, const char *what)
{
    char hosts[1024];
    if (!json_array_size(json_object_get(result, "unreachable")))
        return;
    fflush(stdout);
    fprintf(stderr, "botella: warning: %s may be missing; unreachable: %s\n", what,
            json_list(result, "unreachable", hosts, sizeof hosts));
}

/* RFC 4180.  The apostrophe keeps a spreadsheet from taking the text for a formula. */
void
fields_csv_text(const char *text)
{
    const char *start = text + strspn(text, " \n");
    printf(",\"%s", *start && strchr("=+-@\t\r", *start) ? "'" : "");
    for (; *text; text++)
        printf("%c%s", *text, *text == '"' ? "\"" : "");
    putchar('"');
}

void
fields_csv_time(long long ms)
{
    struct tm utc = { 0 };
    char text[32];
    gmtime_r(&(time_t){ ms / 1000 }, &utc);
    strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &utc);
    printf("%s.%03lldZ", text, ms % 1000);
}
