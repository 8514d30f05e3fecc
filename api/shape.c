/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "api/shape.h"

#include <assert.h>
#include <string.h>

/* Searches by 'key', or if that is NULL, counts '*index' down. */
static bool
find(const struct api_shape *object, const char *key, size_t *index, struct api_field *ret_field)
{
    for (const struct api_field *field = object->fields; field && field->shape; field++) {
        if (!field->key && find(field->shape, key, index, ret_field)) {
            ret_field->optional |= field->optional;
            return true;
        }
        if (field->key && (key ? strcmp(key, field->key) == 0 : (*index)-- == 0)) {
            *ret_field = *field;
            return true;
        }
    }
    return false;
}

bool
api_field_at(const struct api_shape *object, size_t index, struct api_field *ret_field)
{
    return find(object, NULL, &index, ret_field);
}

bool
api_field_by_key(const struct api_shape *object, const char *key, struct api_field *ret_field)
{
    size_t unused = 0;
    return find(object, key, &unused, ret_field);
}

/* Returns whether it is new. */
static bool
insert(struct api_types *types, const struct api_shape *shape)
{
    size_t at = types->count;
    for (size_t i = 0; i < types->count; i++)
        if (types->at[i] == shape)
            return false;
    assert(types->count < API_TYPES_MAX);
    for (types->count++; at && strcmp(types->at[at - 1]->name, shape->name) > 0; at--)
        types->at[at] = types->at[at - 1];
    types->at[at] = shape;
    return true;
}

void
api_types_add(struct api_types *types, const struct api_shape *shape)
{
    if (!shape || (shape->name && !insert(types, shape)))
        return;
    api_types_add(types, shape->item);
    for (const struct api_field *field = shape->fields; field && field->shape; field++)
        api_types_add(types, field->shape);
}
