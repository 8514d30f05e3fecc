/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Fuzz target for the arguments of a deployment: names, addresses, keys, users and answer files.
 * A refusal has a reason; an accepted guest has its own name and UUID, and a complete seed.
 */
#include "tests/fuzz.h"

#include "api/args.h"
#include "base/scope.h"
#include "templates/plan.h"
#include "templates/ssh_keys.h"

#include <assert.h>
#include <string.h>

static const char gold[] = "version = 1\nname = gold\nuuid = 11111111-2222-4333-8444-555555555555\n"
                           "memory = 64M\ntemplate = yes\nnic.0.network = lan\n";

static void
plan_last_guest(json_t *args)
{
    static struct guest_conf source;
    static struct plan_guest guest;
    struct plan plan;
    char why[1024] = "";
    int error = guest_conf_parse(gold, strlen(gold), "gold", NULL, &source);
    assert(!error);
    error = plan_init(&plan, args, gold, &source, why, sizeof why);
    if (!error) {
        error = plan_guest(&plan, plan.count - 1, &guest, why, sizeof why);
        assert(error ||
               (!strcmp(guest.conf.name, guest.name) && strcmp(guest.conf.uuid, source.uuid) != 0));
        assert(error || !guest.conf.cloud_init ||
               (json_object_get(guest.cloud_init, "meta-data") &&
                json_object_get(guest.cloud_init, "user-data")));
        plan_guest_clear(&guest);
    }
    assert(!error || why[0]);
    plan_clear(&plan);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char why[200];
    json_t *args = json_loadb((const char *)data, size, 0, NULL);
    if (args && !api_validate(api_verb_by_call("template.deploy"), args, why, sizeof why))
        plan_last_guest(args);
    CLEANUP_FREE char *text = strndup(size ? (const char *)data : "", size);
    json_auto_t *keys = json_array(), *warnings = json_array();
    if (ssh_keys_read(text, keys, warnings, why, sizeof why) == 0)
        assert(json_array_size(keys) && json_array_size(warnings) <= json_array_size(keys));
    json_decref(args);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/templates/corpus/plan", FUZZ_BUDGET / 10);
}
#endif
