/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The shape of a JSON value, as data.  Each verb declares its result with one.
 *
 * The OpenAPI schemas, the console's types, botella-json(7) and the check of replies in the tests
 * are derived from it.  api/shapes.h has the macros that build shapes, and the shared ones.
 */
#ifndef BOTELLA_API_SHAPE_H
#define BOTELLA_API_SHAPE_H

#include <stdbool.h>
#include <stddef.h>

enum api_shape_kind {
    SHAPE_STRING, /* one of 'values', if that is set */
    SHAPE_INTEGER,
    SHAPE_NUMBER,
    SHAPE_BOOLEAN,
    SHAPE_NULLABLE,  /* null, or 'item' */
    SHAPE_ARRAY,     /* of 'item' */
    SHAPE_OBJECT,    /* has 'fields'; with 'item', also other keys with values of that shape */
    SHAPE_CHOICE,    /* the shape of one of 'fields', which have no keys */
    SHAPE_ARGUMENTS, /* of the call that the key "call" beside it names */
    SHAPE_RESULT,    /* of that call */
};

struct api_field {
    const char *key;               /* NULL in an object: all fields of 'shape' are included */
    const struct api_shape *shape; /* NULL ends the list */
    const char *help;
    bool optional;
};

struct api_shape {
    enum api_shape_kind kind;
    const char *name, *help; /* of a shared type; else NULL */
    const struct api_shape *item;
    const struct api_field *fields;
    const char *const *values; /* ends with NULL */
};

/* Finds the field at 'index' of an object, counting included ones.  Returns whether it exists. */
bool api_field_at(const struct api_shape *object, size_t index, struct api_field *ret_field);
/* Finds the field 'key' of an object.  Returns whether it exists. */
bool api_field_by_key(const struct api_shape *object, const char *key, struct api_field *ret_field);

#define API_TYPES_MAX 256

/* The named types that the verbs use, sorted by name. */
struct api_types {
    const struct api_shape *at[API_TYPES_MAX];
    size_t count;
};

/* Adds the named types that 'shape' (which may be NULL) refers to, and itself if it has a name. */
void api_types_add(struct api_types *types, const struct api_shape *shape);

#endif
