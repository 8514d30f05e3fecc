/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A qualification of scripted hosts: no failure of any call, and no bad evidence, gives "safe". */
#include "tests/test.h"

#include "base/clock.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "base/table.h"
#include "qualify/judge.h"
#include "qualify/qualify.h"

#include <errno.h>
#include <string.h>

#define GOOD                                                                                  \
    "{'lun': {}, 'uuid': 'u', 'increments': 5, 'counter': 15, 'acknowledged': [7], 'run': 1," \
    " 'rings': [{'last': 7, 'whole': true}], 'stopped': true, 'whole': true,"                 \
    " 'cluster_volumes': [{'uuid': 'u', 'hosts': [1, 2, 3]}]}"

static struct fault {
    const char *step, *change; /* of its result; NULL: it fails */
    const char *verdict;
    bool passes; /* it is gone when a check is repeated */
} fault;

void __wrap_clock_sleep_ms(uint64_t ms); /* NOLINT: the linker's name */

void
__wrap_clock_sleep_ms(uint64_t ms) /* NOLINT: the linker's name */
{
    (void)ms;
}

static json_t *
parse(const char *quoted)
{
    CLEANUP_FREE char *text = strdup(quoted);
    for (char *at = text; (at = strchr(at, '\''));)
        *at = '"';
    json_t *json = json_loads(text, 0, NULL);
    assert_non_null(json);
    return json;
}

static void
answer(struct qualify *qualify, json_t *calls)
{
    static int records;
    json_t *call;
    size_t i;
    (void)qualify;
    json_array_foreach(calls, i, call) {
        const char *step = rpc_args_text(json_object_get(call, "args"), "step");
        bool hit = strcmp(step ? step : json_text(call, "verb"), fault.step) == 0;
        hit &= !fault.passes || !json_flag(json_object_get(call, "args"), "again");
        json_auto_t *result = parse(GOOD);
        if (step && strcmp(step, "read-guest") == 0)
            json_object_set_new(result, "last", json_integer(records += 10));
        if (hit && fault.change)
            json_object_update_new(result, parse(fault.change));
        if (hit && !fault.change)
            json_object_set_new(call, "error", json_integer(-EIO));
        else
            json_object_set(call, "result", result);
    }
}

static void
assert_verdict(struct fault given)
{
    json_auto_t *args = json_object(), *hosts = parse("['a', 'b', 'c']");
    struct qualify qualify = { { .args = args }, hosts, answer };
    fault = given;
    assert_int_equal(qualify_run(&qualify), 0);
    assert_string_equal(json_text(qualify.op.result, "verdict"), fault.verdict);
    json_decref(qualify.op.result);
}

static void
only_a_complete_run_is_safe(void **state)
{
    static const char *const steps[] = {
        "format",       "count-caw",     "mount",       "count-flock", "fence",
        "be-fenced",    "write-fenced",  "read",        "cut-paths",   "status",
        "guest.create", "install-guest", "guest.start", "read-guest",  "guest.migrate",
        "guest.stop",   "unmount",       "fsck",        "stand-by",
    };
    (void)state;
    assert_verdict((struct fault){ "none", NULL, "safe" });
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        assert_verdict((struct fault){ steps[i], NULL, "incomplete" });
        assert_verdict((struct fault){ steps[i], "{'unsafe': 'so'}", "unsafe" });
    }
}

static void
evidence_of_other_hosts_decides(void **state)
{
    static const char *const faults[][2] = {
        { "count-caw", "{'counter': 14}" },
        { "count-flock", "{'counter': 16}" },
        { "be-fenced", "{'stopped': false}" },
        { "be-fenced", "{'acknowledged': [8]}" },
        { "fence", "{'rings': [{'last': 6, 'whole': true}]}" },
        { "fence", "{'slowest_ms': 30000}" },
        { "stand-by", "{'slowest_ms': 30000}" },
        { "cut-paths", "{'acknowledged': [8]}" },
        { "cut-paths", "{'acknowledged': []}" },
        { "read-guest", "{'whole': false}" },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++)
        assert_verdict((struct fault){ faults[i][0], faults[i][1], "unsafe" });
}

static void
a_stall_of_the_hosts_is_not_the_arrays_fault(void **state)
{
    static const struct fault faults[] = {
        { "fence", "{'slowest_ms': 26000, 'stalled_ms': 25000}", "incomplete" },
        { "fence", "{'slowest_ms': 26000, 'stalled_ms': 25000}", "safe", .passes = true },
        { "fence", "{'slowest_ms': 26000, 'stalled_ms': 2000}", "unsafe" },
        { "cut-paths", "{'slowest_ms': 900000, 'stalled_ms': 899000}", "incomplete" },
        { "cut-paths", "{'acknowledged': [8], 'slowest_ms': 900000, 'stalled_ms': 899000}",
          "unsafe" },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++)
        assert_verdict(faults[i]);
}

static void
a_pause_beyond_a_guests_timeout_is_a_warning(void **state)
{
    static const char *const pauses[][3] = {
        { "cut-paths", "{'slowest_ms': 10000}", NULL },
        { "stand-by", "{'slowest_ms': 12000}", "12.0 s: Windows guests without" },
        { "cut-paths", "{'slowest_ms': 30000}", "30.0 s: Windows guests without" },
        { "cut-paths", "{'slowest_ms': 35700}", "35.7 s: Linux guests" },
        { "cut-paths", "{'slowest_ms': 61000}", "61.0 s: Windows guests time out even" },
    };
    json_auto_t *args = json_object(), *hosts = parse("['a', 'b', 'c']");
    (void)state;

    for (size_t i = 0; i < ARRAY_SIZE(pauses); i++) {
        struct qualify qualify = { { .args = args }, hosts, answer };
        fault = (struct fault){ pauses[i][0], pauses[i][1] };
        assert_int_equal(qualify_run(&qualify), 0);

        const char *warning = rpc_args_text(qualify.op.result, "pause_warning");
        assert_true(pauses[i][2] ? warning && strstr(warning, pauses[i][2]) : !warning);
        assert_string_equal(json_text(qualify.op.result, "verdict"), "safe");
        json_decref(qualify.op.result);
    }
}

static void
every_lost_record_is_found(void **state)
{
    enum { PLACES = 8 };
    (void)state;
    for (uint32_t last = 1; last < 4 * PLACES; last++) {
        for (uint32_t lost = 0; lost <= last; lost++) {
            struct record ring[PLACES] = { 0 };
            for (uint32_t n = 1; n <= last; n++)
                if (n != lost)
                    ring[n % PLACES] = (struct record){ { 'Q', 'U', 'A', 'L' }, n };
            json_auto_t *rings = json_pack("[o]", judge_ring((char *)ring, PLACES, sizeof *ring));
            json_auto_t *acknowledged = json_pack("[i]", (int)last);
            assert_int_equal(!!judge_records(acknowledged, rings), lost && last - lost < PLACES);
        }
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_complete_run_is_safe),
        cmocka_unit_test(evidence_of_other_hosts_decides),
        cmocka_unit_test(a_stall_of_the_hosts_is_not_the_arrays_fault),
        cmocka_unit_test(a_pause_beyond_a_guests_timeout_is_a_warning),
        cmocka_unit_test(every_lost_record_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
