/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each zone's balancing mode and window, and the call balance.set. */
#include "daemon/balance/private.h"

#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "daemon/peers/reach.h"
#include "daemon/settings/settings.h"
#include "daemon/zones/zones.h"

#include <errno.h>
#include <string.h>

#define SECTION "balance"
#define WINDOW_MIN_MS 10000
#define WINDOW_MAX_MS 3600000

static const char *const mode_names[] = { "off", "advise", "automatic" };

static int
parse_mode(const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(mode_names); i++)
        if (strcmp(name, mode_names[i]) == 0)
            return (int)i;
    return -EINVAL;
}

static const json_t *
stored(const struct agent *agent, const char *zone)
{
    return agent->settings ? settings_get(agent->settings, SECTION, zone) : NULL;
}

enum balance_mode
policy_mode(const struct agent *agent, const char *zone)
{
    int mode = parse_mode(json_str(stored(agent, zone), "mode"));
    return mode < 0 ? BALANCE_OFF : (enum balance_mode)mode;
}

const char *
policy_mode_name(enum balance_mode mode)
{
    return mode_names[mode];
}

uint64_t
policy_window_ms(const struct agent *agent, const char *zone)
{
    long long ms = json_number(stored(agent, zone), "window_ms");
    return ms >= WINDOW_MIN_MS && ms <= WINDOW_MAX_MS ? (uint64_t)ms : BALANCE_WINDOW_MS;
}

const char *
policy_zone_of(struct agent *agent, const char *host)
{
    const char *zones[ROSTER_ZONES_MAX + 1];
    return zones_served(agent, host, zones) ? zones[0] : "";
}

void
policy_on_set(struct rpc_request *request, json_t *args, void *data)
{
    struct agent *agent = ((struct balancer *)data)->agent;
    const char *zone = json_str(args, "zone");
    const char *window = rpc_args_text(args, "window");
    int mode = parse_mode(json_str(args, "mode"));
    uint64_t window_ms = policy_window_ms(agent, zone);
    char why[400];

    if (mode < 0) {
        rpc_request_error(request, -EINVAL, "the mode is off, advise or automatic, not \"%.64s\"",
                          json_text(args, "mode"));
        return;
    }
    if (window &&
        (text_time(window, &window_ms) || window_ms < WINDOW_MIN_MS || window_ms > WINDOW_MAX_MS)) {
        rpc_request_error(request, -EINVAL, "--window takes a time from 10s to 1h, such as 5min");
        return;
    }
    if (!zones_check_name(agent, request, zone))
        return;
    if (zones_check_manager(agent, why, sizeof why)) {
        rpc_request_error(request, BOT_EZONE, "%s", why);
        return;
    }

    json_auto_t *fields = json_pack("{s:s}", "mode", mode_names[mode]);
    if (window)
        json_object_set_new(fields, "window_ms", json_integer((json_int_t)window_ms));
    int error = agent->settings ? settings_change(agent->settings, SECTION, zone, fields) : -ENODEV;
    if (error) {
        rpc_request_error(request, error, "%s", settings_strerror(error));
        return;
    }

    agent_event(agent, EVENT_BALANCE_SET, notice_values("zone", zone, "mode", mode_names[mode]));
    rpc_request_result(request, json_pack("{s:s, s:s, s:I}", "zone", zone, "mode", mode_names[mode],
                                          "window_ms", (json_int_t)window_ms));
}
