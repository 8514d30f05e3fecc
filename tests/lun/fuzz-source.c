/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for the names of iSCSI LUNs.  What is accepted can be written as one, and is the same when read again. */
#include "tests/fuzz.h"

#include "lun/iscsi/iscsi_source.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct lun_options options = { .host_id = "77c1e2a4-0a3b-4c5d-8e6f-102132435465" };
    char said[256] = "", written[ISCSI_PATHS_MAX * (ISCSI_PORTAL_MAX + ISCSI_NAME_MAX + 8) + 64];
    char *text = size ? strndup((const char *)data, size) : strdup("");
    struct iscsi_source source, again;
    assert(text);
    int error = iscsi_source_parse(text, &source, said, sizeof said);
    assert(error == 0 || (error == -EINVAL && said[0]));
    if (!error) {
        assert(source.path_count >= 1 && source.path_count <= ISCSI_PATHS_MAX);
        error = iscsi_source_format(&source, written, sizeof written);
        assert(error == 0);
        error = iscsi_source_parse(written, &again, said, sizeof said);
        assert(error == 0 && again.path_count == source.path_count && again.header_digest == source.header_digest);
        for (unsigned i = 0; i < source.path_count; i++) {
            struct iscsi_login login = { .user = "" };
            assert(strcmp(again.portals[i], source.portals[i]) == 0);
            assert(source.luns[i] >= 0 && again.luns[i] == source.luns[i] && strcmp(again.targets[i], source.targets[i]) == 0);
            iscsi_login_for(&source, i, i, &options, "tool", &login);
            assert(strcmp(login.portal, source.portals[i]) == 0 && login.initiator[0]);
        }
    }
    free(text);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/lun/corpus/source", FUZZ_BUDGET);
}
#endif
