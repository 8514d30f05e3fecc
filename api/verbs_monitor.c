/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs for looking into running guests. */
#include "api/verbs.h"

const struct api_verb api_monitor_verbs[] = {
    {
        .name = "screenshot",
        .call = "guest.screenshot",
        .summary = "save the screen of a running guest as a PNG file",
        .help = "The guest may run on any host.  The default FILE is GUEST-TIME.png in the\n"
                "current directory; - is standard output.",
        .right = API_RIGHT_OPERATE,
        .object = API_OBJECT_GUEST,
        .route = API_ROUTE_OWNER,
        .params = {
            GUEST_ARG,
            { "file", API_TEXT, API_ARG | API_CLIENT, "FILE", "where to save it" },
            VOLUME_OPTION,
            { "image", API_TEXT, .help = "fetch more of this image, instead of taking one" },
            { "offset", API_INT, .help = "\"next\" of the previous answer", .max = INT32_MAX },
        },
    },
    {
        .name = "top",
        .call = "guest.top",
        .summary = "show the CPU, memory, disk and network use of running guests",
        .help = "Covers all hosts.  On a terminal it refreshes until Ctrl-C; otherwise, and\n"
                "with --json, it prints one sample.",
        .right = API_RIGHT_VIEW,
        .object = API_OBJECT_CLUSTER,
        .route = API_ROUTE_ALL,
        .params = {
            OPTION("sort", "KEY", "cpu (default), memory, disk, iops, net or name"),
            OPTION("on", "HOST", "only the guests on this host"),
            { "limit", API_INT, API_OPTION, "N",
              "the first N guests (default: what fits the terminal, else 1000)", .min = 1,
              .max = 2000 },
            { "count", API_INT, API_OPTION | API_CLIENT, "N", "exit after N samples", .min = 1,
              .max = INT32_MAX },
            { "interval", API_INT, API_OPTION | API_CLIENT, "SECONDS",
              "time from one sample to the next (default: 3)", .min = 1, .max = 3600 },
        },
    },
    { 0 },
};
