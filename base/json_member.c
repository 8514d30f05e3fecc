/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/json_member.h"

#include <string.h>

const char *
json_str(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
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
