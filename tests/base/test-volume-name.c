/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The ways to name a volume. */
#include "base/volume_name.h"

#include "base/scope.h"
#include "tests/test.h"

#include <stdio.h>
#include <string.h>

#define UUID "0a1b2c3d-2222-4333-8444-55555555abcd"
#define UPPER "0A1B2C3D-2222-4333-8444-55555555ABCD"

static void
test_spellings(void **state)
{
    static const char *const names[][12] = {
        [VOLUME_FIT_NONE] = { "", "-", "Slow", "LABEL=", "UUID=slow", ("LABEL=" UUID),
                              "LABEL=/vmfs/slow", "/vmfs", "/vmfs/slow/vms", "/vmfs/slower",
                              "vmfs/slow", "/vmfs/slow/.." },
        [VOLUME_FIT_LABEL] = { "slow", "LABEL=slow", "label=slow", "label:slow" },
        [VOLUME_FIT_UNIQUE] = { UUID, UPPER, ("UUID=" UPPER), ("uuid:" UUID), "/vmfs/slow",
                                "/vmfs/slow/", "//vmfs/./slow//." },
    };
    (void)state;
    for (unsigned fit = 0; fit < ARRAY_SIZE(names); fit++)
        for (size_t i = 0; i < ARRAY_SIZE(names[fit]) && names[fit][i]; i++)
            if (volume_name_fit(names[fit][i], UUID, "slow", "/vmfs/slow") != fit)
                fail_msg("%s", names[fit][i]);
    assert_int_equal(volume_name_fit("label", UUID, "label", NULL), VOLUME_FIT_LABEL);
    assert_int_equal(volume_name_fit(NULL, UUID, "slow", NULL), VOLUME_FIT_NONE);
    assert_int_equal(volume_name_fit("", "", "", ""), VOLUME_FIT_NONE);
}

static void
test_a_uuid_wins_over_a_label(void **state)
{
    json_auto_t *volumes = json_pack("[{s:s}, {s:s, s:s}]", "label", UUID, "label", "slow", "uuid",
                                     UUID);
    (void)state;
    assert_ptr_equal(volume_name_find(UUID, volumes), json_array_get(volumes, 1));
    assert_ptr_equal(volume_name_find("LABEL=" UUID, volumes), json_array_get(volumes, 0));
    assert_null(volume_name_find("-", volumes));
}

/* Every spelling finds its own volume among others with similar names. */
static void
test_random_volumes(void **state)
{
    static const char *const forms[][2] = {
        { "v", "" },         { "LABEL=v", "" },  { "Label:v", "" },     { "ABC-", "" },
        { "uuid=aBc-", "" }, { "/vmfs/v", "/" }, { "/vmfs//v", "/./" },
    };
    json_auto_t *volumes = json_array();
    (void)state;
    for (unsigned i = 0; i < 120; i++)
        json_array_append_new(volumes, json_pack("{s:o, s:o, s:o}", "label", json_sprintf("v%u", i),
                                                 "uuid", json_sprintf("abc-%u", i), "mount_point",
                                                 json_sprintf("/vmfs/v%u", i)));
    for (unsigned round = 0, seed = 1; round < 1000; round++) {
        const char *const *form = forms[(size_t)rand_r(&seed) % ARRAY_SIZE(forms)];
        unsigned number = (unsigned)rand_r(&seed) % 150;
        char name[64];
        snprintf(name, sizeof name, "%s%u%s", form[0], number, form[1]);
        if (volume_name_find(name, volumes) != json_array_get(volumes, number))
            fail_msg("%s", name);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_spellings),
        cmocka_unit_test(test_a_uuid_wins_over_a_label),
        cmocka_unit_test(test_random_volumes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
