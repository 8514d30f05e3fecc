/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for names in a recycle bin, and for the search for a path in a definition. */
#include "tests/fuzz.h"

#include "base/recycle.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/bin/survey.h"

#include <assert.h>
#include <stdio.h>

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_SURVEY struct bin_survey survey =
        survey_decode(json_pack("{s:[{s:s}]}", "volumes", "mount_point", "/a"));
    CLEANUP_FREE char *text = NULL;
    char id[RECYCLE_ID_SIZE];
    int length = asprintf(&text, "%.*s /a/vms/x/d", (int)size, size ? (const char *)data : "");
    assert(length > 0 && survey_text_names(&survey, text, "/a/vms/x/d"));
    assert(!recycle_parse_id(text, RECYCLE_SUFFIX " /a/vms/x/d", id) || !text_check_name(id));
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/bin/corpus/names", FUZZ_BUDGET / 10);
}
#endif
