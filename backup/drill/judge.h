/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the signs of a test copy prove.  A pure step. */
#ifndef BOTELLA_BACKUP_DRILL_JUDGE_H
#define BOTELLA_BACKUP_DRILL_JUDGE_H

#include <stdbool.h>

enum judge_outcome {
    JUDGE_OPEN,     /* keep watching */
    JUDGE_PROVEN,   /* the guest has answered, by its agent or on its ports */
    JUDGE_UNPROVEN, /* it runs, but whether it works is unknown */
    JUDGE_FAILED,
};

struct judge_facts {
    /* What is demanded. */
    bool needs_ports;  /* it has drill.ports */
    bool needs_text;   /* the caller expects a text on its console */
    bool accepts_text; /* without that, a login prompt ends the wait */

    /* What has been seen. */
    bool agent_answers;
    bool ports_open; /* all of drill.ports, or else any of the usual ones */
    bool speaks_tcp; /* it has accepted or refused a connection */
    bool shows_text; /* the expected one, or else a login prompt */
    bool is_down;    /* it has stopped, crashed, or paused for good */
    bool is_late;    /* its time is up */
};

/* Why it is not proven. */
enum judge_lack {
    JUDGE_LACKS_NOTHING,
    JUDGE_LACKS_POWER,
    JUDGE_LACKS_TEXT,
    JUDGE_LACKS_PORTS,
    JUDGE_LACKS_ANSWER,
};

struct judge_verdict {
    enum judge_outcome outcome;
    enum judge_lack lack;
    bool passed;      /* it is proven, or has shown the text that was enough for the caller */
    const char *sign; /* if it has passed: "agent", "ports" or "console" */
};

struct judge_verdict judge(const struct judge_facts *facts);
const char *judge_outcome_name(enum judge_outcome outcome);

#endif
