/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "api/conform.h"

#include "api/shapes.h"
#include "base/scope.h"
#include "base/table.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PATH_SIZE 256

struct place {
    json_t *mismatches;
    char path[PATH_SIZE];
    const json_t *parent;
    bool partial; /* keys may be missing here, but not further down */
};

static void check(const struct place *place, const struct api_shape *shape, json_t *value);

static void
append_unique(json_t *list, json_t *item)
{
    size_t i = 0;
    while (i < json_array_size(list) && !json_equal(json_array_get(list, i), item))
        i++;
    if (i == json_array_size(list))
        json_array_append(list, item);
    json_decref(item);
}

/* Returns 'value' with the names of types in place of its data. */
static json_t *
outline(json_t *value)
{
    const char *key;
    json_t *item;
    size_t i;
    if (!json_is_array(value) && !json_is_object(value))
        return json_string(json_is_string(value)    ? "string"
                           : json_is_integer(value) ? "integer"
                           : json_is_real(value)    ? "number"
                           : json_is_boolean(value) ? "boolean"
                                                    : "null");
    json_t *copy = json_is_array(value) ? json_array() : json_object();
    json_array_foreach(value, i, item)
        append_unique(copy, outline(item));
    json_object_foreach(value, key, item)
        json_object_set_new(copy, key, outline(item));
    return copy;
}

static void
report(const struct place *place, const char *problem, json_t *value)
{
    json_t *types = value ? outline(value) : NULL;
    CLEANUP_FREE char *found = json_dumps(types, JSON_COMPACT | JSON_ENCODE_ANY);
    json_t *line = json_sprintf("%s: %s%s%s", place->path[0] ? place->path : ".", problem,
                                found ? " " : "", found ? found : "");
    json_object_set_new(place->mismatches, line ? json_string_value(line) : problem, json_true());
    json_decref(line);
    json_decref(types);
}

/* The place of the member 'key' of 'parent', or without a key, of its items. */
static struct place
inside(const struct place *place, const json_t *parent, const char *key)
{
    struct place inner = { .mismatches = place->mismatches, .parent = parent };
    snprintf(inner.path, sizeof inner.path, "%.180s%s%.64s", place->path, key ? "." : "[]",
             key ? key : "");
    return inner;
}

static void
check_required(const struct place *place, const struct api_shape *shape, const json_t *object)
{
    for (const struct api_field *field = shape->fields; field && field->shape; field++) {
        if (field->optional)
            continue;
        if (!field->key) {
            check_required(place, field->shape, object);
        } else if (!json_object_get(object, field->key)) {
            const struct place inner = inside(place, object, field->key);
            report(&inner, "missing", NULL);
        }
    }
}

static void
check_object(const struct place *place, const struct api_shape *shape, json_t *object)
{
    struct api_field field;
    const char *key;
    json_t *value;
    json_object_foreach(object, key, value) {
        bool declared = api_field_by_key(shape, key, &field);
        const struct place inner = inside(place, object, declared || !shape->item ? key : "*");
        check(&inner, declared ? field.shape : shape->item, value);
    }
    if (!place->partial)
        check_required(place, shape, object);
}

static void
check_items(const struct place *place, const struct api_shape *shape, json_t *array)
{
    const struct place inner = inside(place, array, NULL);
    for (size_t i = 0; i < json_array_size(array); i++)
        check(&inner, shape->item, json_array_get(array, i));
}

static bool
has_type(const struct api_shape *shape, const json_t *value)
{
    switch (shape->kind) {
    case SHAPE_STRING:
        for (const char *const *one = shape->values; json_is_string(value) && one && *one; one++)
            if (strcmp(*one, json_string_value(value)) == 0)
                return true;
        return json_is_string(value) && !shape->values;
    case SHAPE_INTEGER:
        return json_is_integer(value);
    case SHAPE_NUMBER:
        return json_is_number(value);
    case SHAPE_BOOLEAN:
        return json_is_boolean(value);
    case SHAPE_NULLABLE:
        return !value || json_is_null(value) || has_type(shape->item, value);
    case SHAPE_ARRAY:
        return json_is_array(value);
    case SHAPE_CHOICE:
        for (const struct api_field *one = shape->fields; one->shape; one++)
            if (has_type(one->shape, value))
                return true;
        return false;
    default:
        return json_is_object(value);
    }
}

/* Reports the mismatches of the alternative that has the fewest. */
static void
check_choice(const struct place *place, const struct api_shape *shape, json_t *value)
{
    json_t *best = NULL;
    for (const struct api_field *one = shape->fields; one->shape; one++) {
        if (!has_type(one->shape, value))
            continue;
        struct place trial = *place;
        trial.mismatches = json_object();
        check(&trial, one->shape, value);
        bool better = !best || json_object_size(trial.mismatches) < json_object_size(best);
        json_decref(better ? best : trial.mismatches);
        best = better ? trial.mismatches : best;
    }
    json_object_update(place->mismatches, best);
    json_decref(best);
}

/* The record of a call that this version does not know cannot be checked. */
static void
check_recorded(const struct place *place, const struct api_shape *shape, json_t *object)
{
    const struct api_verb *verb = api_verb_by_call(json_str(place->parent, "call"));
    const char *key;
    json_t *value;
    if (!verb)
        return;
    const struct place call = inside(place, object, verb->call);
    if (shape->kind == SHAPE_RESULT) {
        check(&call, verb->result, object);
        return;
    }
    json_object_foreach(object, key, value) {
        const struct place inner = inside(&call, object, key);
        if (!api_verb_param(verb, key) && strcmp(key, "keys") != 0) /* names the private ones */
            report(&inner, "undeclared", value);
    }
}

static void
check(const struct place *place, const struct api_shape *shape, json_t *value)
{
    if (!shape)
        report(place, "undeclared", value);
    else if (!has_type(shape, value))
        report(place, "unexpected", value);
    else if (shape->kind == SHAPE_NULLABLE && value && !json_is_null(value))
        check(place, shape->item, value);
    else if (shape->kind == SHAPE_ARRAY)
        check_items(place, shape, value);
    else if (shape->kind == SHAPE_OBJECT)
        check_object(place, shape, value);
    else if (shape->kind == SHAPE_CHOICE)
        check_choice(place, shape, value);
    else if (shape->kind == SHAPE_ARGUMENTS || shape->kind == SHAPE_RESULT)
        check_recorded(place, shape, value);
}

json_t *
conform_check(const struct api_shape *shape, json_t *value, unsigned flags)
{
    const struct place top = { .mismatches = json_object(), .partial = flags & CONFORM_STARTED };
    check(&top, shape, value);
    return top.mismatches;
}

static const char *
log_path(void)
{
    const char *path = secure_getenv("BOTELLA_RESULT_LOG");
    return path && *path ? path : NULL;
}

/* Takes over 'line'.  It is one write, as all processes of a test share the file. */
static void
append_line(const char *path, json_t *line)
{
    int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);

    if (fd >= 0) {
        if (line && write(fd, json_string_value(line), json_string_length(line)) < 0)
            perror("cannot write to $BOTELLA_RESULT_LOG");
        close(fd);
    }
    json_decref(line);
}

/* Takes over 'mismatches'. */
static void
append(const char *path, const char *name, const char *note, json_t *mismatches)
{
    const char *mismatch;
    json_t *item;

    json_object_foreach(mismatches, mismatch, item) {
        append_line(path, json_sprintf("%s%s: %s\n", name, note, mismatch));
    }
    json_decref(mismatches);
}

void
conform_log(const struct api_verb *verb, json_t *result, unsigned flags)
{
    const char *path = log_path();
    bool printed = flags & CONFORM_PRINTED;
    char command[80];
    if (!path)
        return;
    if (printed)
        snprintf(command, sizeof command, "botella %s%s%s", verb->noun ? verb->noun : "",
                 verb->noun ? " " : "", verb->name);
    append(path, printed ? command : verb->call, flags & CONFORM_STARTED ? " (no_wait)" : "",
           conform_check(printed && verb->prints ? verb->prints : verb->result, result, flags));
}

void
conform_log_alarm(enum alarm_kind which, json_t *values)
{
    static atomic_bool was_raised[ALARM_KINDS];
    const char *kind = alarm_kinds[which].name;
    const char *path = log_path();

    if (!path)
        return;

    if (!atomic_exchange(&was_raised[which], true))
        append_line(path, json_sprintf("raised %s\n", kind));
    append(path, kind, " (alarm)", conform_check(&shape_alarm_values, values, 0));
}

void
conform_log_event(const char *kind, json_t *event)
{
    const char *path = log_path();
    if (path)
        append(path, kind, " (event)", conform_check(&shape_cluster_event, event, 0));
}
