/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Objects allow further keys, so that a client keeps working when a release adds one. */
#include "web/schema.h"

#include <ctype.h>

#define NAME_SIZE 80

static json_t *definition_of(const struct api_shape *shape, bool partial);

static json_t *
reference(const char *name)
{
    return json_pack("{s:s+}", "$ref", "#/components/schemas/", name);
}

/* OpenAPI 3.0 ignores the siblings of "$ref". */
static json_t *
described(json_t *schema, const char *help)
{
    if (json_object_get(schema, "$ref"))
        schema = json_pack("{s:[o]}", "allOf", schema);
    json_object_set_new(schema, "description", json_string(help));
    return schema;
}

static void
append_to(json_t *schema, const char *key, json_t *item)
{
    if (!json_object_get(schema, key))
        json_object_set_new(schema, key, json_array());
    json_array_append_new(json_object_get(schema, key), item);
}

static void
add_fields(json_t *schema, const struct api_shape *shape, bool partial)
{
    json_auto_t *properties = json_object();
    struct api_field field;
    for (size_t i = 0; api_field_at(shape, i, &field); i++) {
        json_object_set_new(properties, field.key, described(schema_of(field.shape), field.help));
        if (!field.optional && !partial)
            append_to(schema, "required", json_string(field.key));
    }
    if (shape->fields)
        json_object_set(schema, "properties", properties);
    if (shape->item)
        json_object_set_new(schema, "additionalProperties", schema_of(shape->item));
}

/* "nullable" has no effect on a reference, so such a type is spelled out. */
static json_t *
definition_of(const struct api_shape *shape, bool partial)
{
    static const char *const types[SHAPE_RESULT + 1] = {
        [SHAPE_STRING] = "string",    [SHAPE_INTEGER] = "integer", [SHAPE_NUMBER] = "number",
        [SHAPE_BOOLEAN] = "boolean",  [SHAPE_ARRAY] = "array",     [SHAPE_OBJECT] = "object",
        [SHAPE_ARGUMENTS] = "object", [SHAPE_RESULT] = "object",
    };
    json_t *schema = shape->kind == SHAPE_NULLABLE
                         ? definition_of(shape->item, partial)
                         : json_pack("{s:s*}", "type", types[shape->kind]);
    for (const char *const *value = shape->values; value && *value; value++)
        append_to(schema, "enum", json_string(*value));
    if (shape->kind == SHAPE_NULLABLE)
        json_object_set_new(schema, "nullable", json_true());
    else if (shape->kind == SHAPE_INTEGER)
        json_object_set_new(schema, "format", json_string("int64"));
    else if (shape->kind == SHAPE_ARRAY)
        json_object_set_new(schema, "items", schema_of(shape->item));
    else if (shape->kind == SHAPE_OBJECT)
        add_fields(schema, shape, partial);
    else if (shape->kind == SHAPE_ARGUMENTS || shape->kind == SHAPE_RESULT)
        json_object_set_new(schema, "additionalProperties", json_true());
    else if (shape->kind == SHAPE_CHOICE)
        for (const struct api_field *one = shape->fields; one->shape; one++)
            append_to(schema, "anyOf", described(definition_of(one->shape, partial), one->help));
    return schema;
}

json_t *
schema_of(const struct api_shape *shape)
{
    return shape->name ? reference(shape->name) : definition_of(shape, false);
}

/* The result of a task has a schema of its own, as no key is required after "no_wait". */
static bool
has_own_schema(const struct api_verb *verb)
{
    return verb->flags & API_TASK || (!verb->result->name && verb->result->kind != SHAPE_ARRAY);
}

/* "host.hook_run" gives "HostHookRunResult". */
static const char *
result_name(const struct api_verb *verb, char to[NAME_SIZE])
{
    size_t length = 0;
    for (const char *at = verb->call; *at && length < NAME_SIZE - sizeof "Result"; at++)
        if (isalnum(*at))
            to[length++] = (char)(at == verb->call || !isalnum(at[-1]) ? toupper(*at) : *at);
    snprintf(to + length, NAME_SIZE - length, "Result");
    return to;
}

json_t *
schema_of_result(const struct api_verb *verb)
{
    char name[NAME_SIZE];
    return has_own_schema(verb) ? reference(result_name(verb, name)) : schema_of(verb->result);
}

json_t *
schema_components(void)
{
    json_t *schemas = json_object();
    struct api_types types = { 0 };
    const struct api_verb *verb;
    char name[NAME_SIZE];
    for (size_t i = 0; (verb = api_verb_at(i)); i++) {
        if (verb->call)
            api_types_add(&types, verb->result);
        if (verb->call && has_own_schema(verb))
            json_object_set_new(schemas, result_name(verb, name),
                                definition_of(verb->result, verb->flags & API_TASK));
    }
    for (size_t i = 0; i < types.count; i++)
        json_object_set_new(schemas, types.at[i]->name,
                            described(definition_of(types.at[i], false), types.at[i]->help));
    return schemas;
}
