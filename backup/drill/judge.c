/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/drill/judge.h"

#include <assert.h>
#include <stddef.h>

/* With drill.ports the agent does not count: it starts before most services. */
static const char *
answer_of(const struct judge_facts *facts)
{
    if (facts->agent_answers && !facts->needs_ports)
        return "agent";
    return facts->ports_open ? "ports" : NULL;
}

static struct judge_verdict
not_passed(enum judge_outcome outcome, enum judge_lack lack)
{
    return (struct judge_verdict){ .outcome = outcome, .lack = lack };
}

static struct judge_verdict
judge_late(const struct judge_facts *facts)
{
    if (facts->needs_text && !facts->shows_text)
        return not_passed(JUDGE_FAILED, JUDGE_LACKS_TEXT);

    /* Without any sign, the service may be fine at an address that the prober has not found. */
    bool has_booted = facts->agent_answers || facts->speaks_tcp;
    if (facts->needs_ports)
        return not_passed(has_booted ? JUDGE_FAILED : JUDGE_UNPROVEN, JUDGE_LACKS_PORTS);
    return not_passed(JUDGE_UNPROVEN, JUDGE_LACKS_ANSWER);
}

struct judge_verdict
judge(const struct judge_facts *facts)
{
    const char *answer = answer_of(facts);
    bool lacks_text = facts->needs_text && !facts->shows_text;
    bool text_suffices = (facts->needs_text || facts->accepts_text) && !facts->needs_ports;

    if (answer && !lacks_text && !facts->is_down)
        return (struct judge_verdict){ JUDGE_PROVEN, JUDGE_LACKS_NOTHING, true, answer };
    if (facts->shows_text && text_suffices)
        return (struct judge_verdict){ JUDGE_UNPROVEN, JUDGE_LACKS_ANSWER, true, "console" };
    if (facts->is_down)
        return not_passed(JUDGE_FAILED, JUDGE_LACKS_POWER);
    if (facts->is_late)
        return judge_late(facts);
    return not_passed(JUDGE_OPEN, JUDGE_LACKS_NOTHING);
}

const char *
judge_outcome_name(enum judge_outcome outcome)
{
    static const char *const names[] = {
        [JUDGE_PROVEN] = "proven",
        [JUDGE_UNPROVEN] = "unproven",
        [JUDGE_FAILED] = "failed",
    };
    assert(outcome != JUDGE_OPEN);
    return names[outcome];
}
