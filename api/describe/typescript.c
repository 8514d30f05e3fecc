/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "api/describe/describe.h"

#include <stdio.h>

static void print_type(const struct api_shape *shape, int indent);

static void
print_member(const char *key, bool optional, const char *help, int indent)
{
    printf("%*s/** %s */\n%*s'%s'%s: ", indent, "", help, indent, "", key, optional ? "?" : "");
}

/* The other keys of an object that has fields are left out, or a misspelled one would compile. */
static void
print_object(const struct api_shape *shape, int indent)
{
    struct api_field field;
    if (!shape->fields) {
        printf("Record<string, ");
        print_type(shape->item, indent);
        printf(">");
        return;
    }
    printf("{\n");
    for (size_t i = 0; api_field_at(shape, i, &field); i++) {
        print_member(field.key, field.optional, field.help, indent + 2);
        print_type(field.shape, indent + 2);
        printf(";\n");
    }
    printf("%*s}", indent, "");
}

static void
print_definition(const struct api_shape *shape, int indent)
{
    static const char *const simple[] = {
        [SHAPE_STRING] = "string",  [SHAPE_INTEGER] = "number",
        [SHAPE_NUMBER] = "number",  [SHAPE_BOOLEAN] = "boolean",
        [SHAPE_RESULT] = "unknown", [SHAPE_ARGUMENTS] = "Record<string, unknown>",
    };
    if (shape->values) {
        for (const char *const *value = shape->values; *value; value++)
            printf("%s'%s'", value == shape->values ? "" : " | ", *value);
    } else if (shape->kind == SHAPE_CHOICE) {
        for (const struct api_field *one = shape->fields; one->shape; one++) {
            printf("%s", one == shape->fields ? "" : " | ");
            print_type(one->shape, indent);
        }
    } else if (shape->kind == SHAPE_OBJECT) {
        print_object(shape, indent);
    } else if (shape->item) {
        printf("%s", shape->kind == SHAPE_ARRAY ? "Array<" : "");
        print_type(shape->item, indent);
        printf("%s", shape->kind == SHAPE_ARRAY ? ">" : " | null");
    } else {
        printf("%s", simple[shape->kind]);
    }
}

static void
print_type(const struct api_shape *shape, int indent)
{
    if (!shape || shape->name)
        printf("%s", shape ? shape->name : "never");
    else
        print_definition(shape, indent);
}

static void
print_arguments(const struct api_verb *verb)
{
    static const char *const types[] = {
        [API_TEXT] = "string",
        [API_BOOL] = "boolean",
        [API_INT] = "number",
        [API_LIST] = "string[]",
        [API_SETTINGS] = "Record<string, string | number | boolean | null | undefined>",
    };
    size_t count = 0;
    printf("{\n");
    for (const struct api_param *param = verb->params; param->key; param++) {
        bool optional = !(param->flags & API_REQUIRED);
        if (param->flags & API_CLIENT)
            continue;
        print_member(param->key, optional, param->help, 4);
        printf("%s%s;\n", types[param->type], optional ? " | null" : "");
        count++;
    }
    printf("%s  }", count ? "" : "    [key: string]: never;\n");
}

static void
print_result(const struct api_verb *verb)
{
    print_type(verb->result, 2);
}

static void
print_calls(const char *name, void (*print)(const struct api_verb *verb))
{
    const struct api_verb *verb;
    printf("\nexport interface %s {\n", name);
    for (size_t i = 0; (verb = api_verb_at(i)); i++) {
        if (!verb->call)
            continue;
        print_member(verb->call, false, verb->summary, 2);
        print(verb);
        printf(";\n");
    }
    printf("}\n");
}

void
describe_typescript(const struct api_types *types)
{
    const struct api_verb *verb;
    printf("// SPDX-License-Identifier: GPL-2.0-or-later\n"
           "// Generated from the verb table in api/.  Do not edit.\n");
    for (size_t i = 0; i < types->count; i++) {
        printf("\n/** %s */\nexport type %s = ", types->at[i]->help, types->at[i]->name);
        print_definition(types->at[i], 0);
        printf(";\n");
    }
    print_calls("Arguments", print_arguments);
    print_calls("Results", print_result);
    printf("\nexport type Call = keyof Results;\nexport type TaskCall =");
    for (size_t i = 0; (verb = api_verb_at(i)); i++)
        if (verb->flags & API_TASK)
            printf("\n  | '%s'", verb->call);
    printf(";\n");
}
