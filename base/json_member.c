/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/json_member.h"

#include <string.h>

const char *
json_str(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}

long long
json_number(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

bool
json_says(const json_t *object, const char *key, const char *text)
{
    return *text && strcmp(json_str(object, key), text) == 0;
}

bool
json_says_uuid(const json_t *object, const char *key, const char *uuid)
{
    return *uuid && strcasecmp(json_str(object, key), uuid) == 0;
}

bool
json_flag(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

bool
json_same(const json_t *a, const json_t *b, const char *key)
{
    return json_equal(json_object_get(a, key), json_object_get(b, key));
}

json_t *
json_find(const json_t *objects, const char *key, const char *text)
{
    for (size_t i = 0; i < json_array_size(objects); i++)
        if (json_says(json_array_get(objects, i), key, text))
            return json_array_get(objects, i);
    return NULL;
}

bool
json_array_has(const json_t *values, const json_t *value)
{
    for (size_t i = 0; i < json_array_size(values); i++)
        if (json_equal(json_array_get(values, i), value))
            return true;
    return false;
}

bool
json_array_has_text(const json_t *values, const char *text)
{
    json_auto_t *value = json_string(text);
    return json_array_has(values, value);
}
