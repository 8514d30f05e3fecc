/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "api/quantities.h"

#include "base/text.h"

#include <stdio.h>
#include <string.h>

static bool
is(const char *text, const char *word)
{
    return text && strcmp(text, word) == 0;
}

enum quantity_kind
api_quantity_kind(const struct api_param *param)
{
    const char *key = param->key;
    /* "lock_for" refuses every spelling that would need a warning. */
    if (param->type == API_INT || is(key, "lock_for"))
        return QUANTITY_NONE;

    if (is(param->value, "TIME") || is(param->value, "DURATION")) {
        bool is_age = is(key, "expires") || is(key, "since") || is(key, "time");
        return is_age ? QUANTITY_AGE : QUANTITY_DURATION;
    }
    if (is(param->value, "RATE") || is(key, "bandwidth"))
        return QUANTITY_RATE;
    return is(param->value, "SIZE") ? QUANTITY_SIZE : QUANTITY_NONE;
}

json_t *
api_quantity_warning(const struct api_param *param, const char *text)
{
    char prefix[64];
    bool is_increase = text && *text == '+';

    snprintf(prefix, sizeof prefix, "%s%s %s", param->flags & API_ARG ? "" : "--",
             is(param->key, "disks") ? "disk" : param->key, is_increase ? "+" : "");
    for (char *at = prefix; (at = strchr(at, '_'));)
        *at = '-';

    return quantity_warning(api_quantity_kind(param), prefix, is_increase ? text + 1 : text);
}

bool
api_read_number(const struct api_param *param, const char *word, uint64_t *ret_number)
{
    uint64_t step = 0; /* the parameter's unit, in what the parser returns; 0: none has read it */
    if (text_u64(word, ret_number) == 0)
        step = 1;
    else if (is(param->value, "SECONDS") && quantity_time_with_unit(word, ret_number))
        step = 1000;
    else if (is(param->value, "MIB") && !quantity_may_be_bits(word) &&
             text_size(word, ret_number) == 0)
        step = 1 << 20;

    if (!step || *ret_number % step)
        return false;
    *ret_number /= step;
    return *ret_number <= (uint64_t)param->max && (int64_t)*ret_number >= param->min;
}
