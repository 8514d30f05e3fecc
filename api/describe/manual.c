/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "api/describe/describe.h"

#include "api/page.h"

#include <ctype.h>
#include <stdio.h>

static void print_details(const struct api_shape *shape);

/* Prints the type in a few words.  Returns the part whose keys or cases must follow, or NULL. */
static const struct api_shape *
print_type(const struct api_shape *shape, bool by_name)
{
    static const char *const words[] = {
        [SHAPE_STRING] = "string",   [SHAPE_INTEGER] = "integer",   [SHAPE_NUMBER] = "number",
        [SHAPE_BOOLEAN] = "boolean", [SHAPE_NULLABLE] = "null or ", [SHAPE_ARRAY] = "array of ",
        [SHAPE_OBJECT] = "object",   [SHAPE_CHOICE] = "one of",     [SHAPE_ARGUMENTS] = "object",
        [SHAPE_RESULT] = "object",
    };
    if (shape->name && by_name) {
        printf("I<%s>", shape->name);
        return NULL;
    }
    bool wraps = shape->item && !shape->fields;
    printf("%s", wraps && shape->kind == SHAPE_OBJECT ? "map of " : words[shape->kind]);
    for (const char *const *value = shape->values; value && *value; value++)
        printf("%sC<%s>", value == shape->values ? ": " : ", ", *value);
    return wraps ? print_type(shape->item, true) : shape->fields ? shape : NULL;
}

/* Paragraphs, as podchecker wants each =item to be unique. */
static void
print_fields(const struct api_shape *shape, bool all_optional)
{
    for (const struct api_field *field = shape->fields; field->shape; field++) {
        bool optional = all_optional || field->optional;
        if (!field->help && field->shape->name) {
            printf("The keys of I<%s>%s\n\n", field->shape->name, optional ? ", all optional" : "");
        } else if (!field->help) {
            print_fields(field->shape, optional);
        } else {
            if (field->key)
                printf("B<%s>%s: ", field->key, optional ? " (optional)" : "");
            const struct api_shape *details = print_type(field->shape, true);
            printf(" - %s\n\n", field->help);
            print_details(details);
        }
    }
}

static void
print_details(const struct api_shape *shape)
{
    if (!shape)
        return;
    printf("=over\n\n");
    print_fields(shape, false);
    if (shape->item) {
        printf("Other keys: ");
        const struct api_shape *details = print_type(shape->item, true);
        printf("\n\n");
        print_details(details);
    }
    printf("=back\n\n");
}

static void
print_shape(const char *lead, const struct api_shape *shape, bool by_name)
{
    printf("%s: ", lead);
    const struct api_shape *details = print_type(shape, by_name);
    printf("\n\n");
    print_details(details);
}

static void
print_list(const struct api_list *list)
{
    printf("A list, paged from its %s", list->from_end ? "end" : "start");
    for (size_t i = 0; list->order[i]; i++)
        printf(", %sB<%s>", i ? "" : "sorted by ", list->order[i]);
    if (list->default_limit)
        printf(". The default limit is %u", list->default_limit);
    if (list->always)
        printf(". The first page also has all items with C<%s>", list->always);
    printf(".\n\n");
}

static void
print_verb(const struct api_verb *verb)
{
    printf("=head2 ");
    if (verb->name)
        printf("botella %s%s%s%s", verb->noun ? verb->noun : "", verb->noun ? " " : "", verb->name,
               verb->call ? ", " : "");
    printf("%s\n\n", verb->call ? verb->call : "");
    if (verb->list)
        print_list(verb->list);
    print_shape(verb->prints ? "Result of the call" : "Result", verb->result, true);
    if (verb->prints)
        print_shape("Output of the command", verb->prints, true);
}

void
describe_manual(const struct api_types *types)
{
    const struct api_verb *verb;
    printf("=head1 RESULTS\n\n");
    for (size_t i = 0; (verb = api_verb_at(i)); i++)
        print_verb(verb);
    printf("=head1 TYPES\n\n");
    for (size_t i = 0; i < types->count; i++) {
        const struct api_shape *type = types->at[i];
        printf("=head2 %s\n\n%c%s.\n\n", type->name, toupper(type->help[0]), type->help + 1);
        if (type->fields)
            print_details(type);
        else
            print_shape("Type", type, false);
    }
}
