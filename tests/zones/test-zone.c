/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "zones/zone.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static const struct zone none = { "" }, dmz = { "dmz" }, office = { "office" };
static char why[256];

static void
refused(int error, const char *because)
{
    assert_int_equal(error, BOT_EZONE);
    if (!strstr(why, because))
        fail_msg("\"%s\" does not say \"%s\"", why, because);
    why[0] = '\0';
}

static void
starting(void **state)
{
    (void)state;
    struct zone_host host = { "h1", { dmz }, 1 };
    struct zone_volume fast = { "fast", dmz }, both[] = { { "fast", dmz }, { "slow", office } };
    struct zone_guest guest = { .name = "web", .volumes = &fast, .volume_count = 1 };
    assert_int_equal(zone_allows_start(&host, &guest, why, sizeof why), 0);
    guest.zone = office;
    refused(zone_allows_start(&host, &guest, why, sizeof why),
            "guest web is of zone office, its volume fast of zone dmz");
    guest.zone = none;
    guest.volumes = both;
    guest.volume_count = 2;
    refused(zone_allows_start(&host, &guest, why, sizeof why),
            "its volume slow of zone office");
    guest.volumes = &fast;
    guest.volume_count = 1;
    struct zone_host other = { "h2", { office }, 1 };
    refused(zone_allows_start(&other, &guest, why, sizeof why),
            "guest web is of zone dmz, host h2 is in zone office");
    guest.volume_count = 0;
    refused(zone_allows_start(&host, &guest, why, sizeof why), "guest web has no zone");
}

static void
copying(void **state)
{
    (void)state;
    struct zone_volume fast = { "fast", dmz }, more = { "more", dmz }, slow = { "slow", office }, odd = { "odd", none };
    assert_int_equal(zone_allows_copy(&fast, &more, why, sizeof why), 0);
    refused(zone_allows_copy(&fast, &slow, why, sizeof why), "volume fast is of zone dmz, volume slow of zone office");
    refused(zone_allows_copy(&odd, &odd, why, sizeof why), "no zone");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(starting), cmocka_unit_test(copying),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
