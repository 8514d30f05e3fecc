/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The syntax of guest-policy.conf. */
#include "zones/policy.h"

#include "base/scope.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define ALLOW "allow."

static const char *const kinds[POLICY_KINDS] = {
    "path",        "write-path", "lun",          "readonly-lun", "bridge",
    "passthrough", "qemu-args",  "live-restore", "volume",
};

const char *
policy_kind_name(enum policy_kind kind)
{
    return kinds[kind];
}

static const char *
read_choice(const struct conf *conf, const struct conf_entry *entry, struct policy *policy)
{
    const struct {
        const char *key;
        enum policy_choice *value;
    } choices[] = {
        { "restrict", &policy->restricted },
        { "root", &policy->root },
        { "shared-user", &policy->shared_user },
        { "landlock", &policy->landlock },
    };
    for (size_t i = 0; i < ARRAY_SIZE(choices); i++) {
        bool yes;
        if (strcmp(entry->key, choices[i].key) != 0)
            continue;
        if (conf_find(conf, entry->key) != entry)
            return "it is given twice";
        if (text_bool(entry->value, &yes))
            return "it must be yes or no";
        *choices[i].value = yes ? POLICY_YES : POLICY_NO;
        return NULL;
    }
    return "unknown key; see guest-policy.conf(5)";
}

static const char *
tidy_value(struct policy_rule *rule)
{
    char *value = rule->value;
    bool yes;
    switch (rule->kind) {
    case POLICY_PATH:
    case POLICY_WRITE_PATH:
    case POLICY_VOLUME:
        for (size_t end = strlen(value); end > 1 && value[end - 1] == '/'; end--)
            value[end - 1] = '\0';
        return *value == '/' ? NULL : "it must be an absolute path";
    case POLICY_BRIDGE:
        return text_check_name(value) ? "it must be the name of one bridge" : NULL;
    case POLICY_PASSTHROUGH:
        text_lower(value);
        return strspn(value, "0123456789abcdef:.") == 12 && !value[12]
                   ? NULL
                   : "it must be one PCI address, such as 0000:03:00.0";
    case POLICY_LIVE_RESTORE:
        if (text_bool(value, &yes))
            return "it must be yes or no";
        text_copy(rule->value, yes ? "yes" : "no");
        return NULL;
    default:
        return *value ? NULL : "it needs a value";
    }
}

/* allow.KIND or allow.ZONE.KIND; the name of a zone may have dots. */
static const char *
read_rule(const struct conf_entry *entry, struct policy_rule *rule)
{
    const char *zone = entry->key + strlen(ALLOW), *kind = strrchr(entry->key, '.') + 1;
    size_t length = kind > zone ? (size_t)(kind - zone) - 1 : 0;
    while (rule->kind < POLICY_KINDS && strcmp(kinds[rule->kind], kind) != 0)
        rule->kind++;
    if (rule->kind == POLICY_KINDS || length >= sizeof rule->zone)
        return "unknown key; see guest-policy.conf(5)";
    if (strlen(entry->value) >= sizeof rule->value)
        return "the value is too long";
    memcpy(rule->zone, zone, length);
    text_copy(rule->value, entry->value);
    return tidy_value(rule);
}

int
policy_parse(const struct conf *conf, struct policy *ret_policy, struct conf_error *why)
{
    struct policy policy = { .rules = calloc(conf->count + 1, sizeof *policy.rules) };
    if (!policy.rules) {
        (void)conf_complain(conf, NULL, why, "%s", bot_strerror(-ENOMEM));
        return -ENOMEM;
    }
    for (size_t i = 0; i < conf->count; i++) {
        const struct conf_entry *entry = &conf->entries[i];
        const char *wrong = strncmp(entry->key, ALLOW, strlen(ALLOW)) == 0
                                ? read_rule(entry, &policy.rules[policy.count++])
                                : read_choice(conf, entry, &policy);
        if (wrong) {
            policy_clear(&policy);
            return conf_complain(conf, entry, why, "%s", wrong);
        }
    }
    *ret_policy = policy;
    return 0;
}

void
policy_clear(struct policy *policy)
{
    free(policy->rules);
    *policy = (struct policy){ 0 };
}
