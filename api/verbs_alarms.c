/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for alarm notifications. */
#include "api/verbs.h"

/* A server URL that is refused may contain a password. */
#define SETTINGS_FLAGS (API_ARG | API_REQUIRED | API_PRIVATE)

/* clang-format off */
const struct api_verb api_alarms_verbs[] = {
    {
        .noun = "alarm",
        .name = "ls",
        .call = "alarm.list",
        .summary = "list the cluster's alarms, and the hosts that report them",
        .right = API_RIGHT_VIEW,
        .flags = API_FILTERS | API_RECORDS,
        .items = { API_ITEMS_ALARMS, "alarms" },
        .params = { PAGE_OPTIONS },
        .result = OBJECT(
            KEY("alarms", "the active alarms", ARRAY(&shape_alarm)),
            INCLUDE(shape_merged)),
        .list = LIST("alarms", { "since_ms", "id" }),
    },
    {
        .noun = "alarm",
        .name = "ack",
        .call = "alarm.ack",
        .summary = "acknowledge alarms, with a comment for the other administrators",
        .help = "The alarm stays in the list, but the console's badge no longer counts it.\n"
                "If it clears and is raised again, it needs a new acknowledgement.",
        .right = API_RIGHT_OPERATE,
        .flags = API_MUTATES,
        .params = {
            { "alarms", API_LIST, API_ARG | API_REQUIRED, "ALARM",
              "an ID, or a kind for all of it" },
            OPTION("comment", "TEXT", "what is being done about it; at most 500 bytes"),
            SWITCH("undo", "take the acknowledgement back"),
        },
        .result = OBJECT(KEY("alarms", "the alarms that were meant", ARRAY(&shape_alarm))),
    },
    {
        .noun = "alarm",
        .name = "set",
        .call = "alarm.set",
        .summary = "have alarms sent by syslog, e-mail or a hook",
        .help = "Syslog:   syslog (local, udp://HOST[:PORT] or tcp://HOST[:PORT])\n"
                "E-mail:   mail-to, mail-from, mail-server, mail-credentials\n"
                "Hook:     hook, hook-timeout\n"
                "All:      delay, hosts\n"
                "Limits:   snapshot-age, snapshot-size\n"
                "An empty VALUE removes the key.\n"
                "\n"
                "Example:  botella alarm set mail-to=ops@example.org mail-server=smtp://mail",
        .right = API_RIGHT_ADMIN,
        .flags = API_MUTATES | API_RECORDS,
        .params = { { "settings", API_SETTINGS, SETTINGS_FLAGS, "KEY=VALUE", "see botella(8)" } },
        .result = OBJECT(
            INCLUDE(shape_settings),
            KEY("sender", "the host that sends the notifications", NULLABLE(STRING))),
    },
    {
        .noun = "alarm",
        .name = "show",
        .call = "alarm.show",
        .summary = "show the notification settings, and the host that sends",
        .right = API_RIGHT_ADMIN,
        .flags = API_RECORDS,
        .result = OBJECT(
            INCLUDE(shape_settings),
            KEY("sender", "the host that sends the notifications", NULLABLE(STRING))),
    },
    {
        .noun = "alarm",
        .name = "test",
        .call = "alarm.test",
        .summary = "send a test message through each configured channel",
        .right = API_RIGHT_ADMIN,
        .route = API_ROUTE_HOST,
        .flags = API_MUTATES | API_RECORDS,
        .params = { OPTION("host", "HOST", "send it from this host; default: the local one") },
        .result = OBJECT(
            KEY("host", "the host that sent the messages", STRING),
            KEY("channels", "for each channel", ARRAY(OBJECT(
                KEY("channel", "its name", STRING),
                KEY("ok", "the message was sent", BOOLEAN),
                OPT("error", "why it was not", STRING)))),
            OPT("incomplete", "set if a message was not sent", &shape_failure)),
    },
    { 0 },
};
/* clang-format on */
