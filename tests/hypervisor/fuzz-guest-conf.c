/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for guest.conf.  What is accepted can be written, and is the same when read again. */
#include "tests/fuzz.h"

#include "base/scope.h"
#include "hypervisor/conf/guest_conf.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static char said[16384];
    struct guest_conf_text collected = { said, sizeof said, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &collected };
    CLEANUP_FREE struct guest_conf *conf = calloc(1, sizeof *conf), *again = calloc(1, sizeof *again);
    assert(conf && again);
    int error = guest_conf_parse((const char *)data, size, "fuzz", &report, conf);
    assert((error != 0) == (collected.used != 0));
    if (error)
        return 0;
    char *text = guest_conf_format(conf);
    assert(text && guest_conf_parse(text, strlen(text), "again", &report, again) == 0);
    assert(!memcmp(conf, again, sizeof *conf));
    free(text);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/hypervisor/corpus/guest-conf", FUZZ_BUDGET);
}
#endif
