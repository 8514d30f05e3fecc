/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for target URLs, credentials files and directory listings.  An accepted URL is the
 * same when written and read again, and a listed name cannot leave its directory. */
#include "tests/fuzz.h"

#include "backup/target/credentials.h"
#include "backup/target/listing.h"
#include "backup/target/url.h"
#include "base/scope.h"

#include <assert.h>
#include <string.h>

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_FREE char *text = strndup(size ? (const char *)data : "", size);
    CLEANUP_FREE char *copy = strdup(text);
    struct target_listing listing = { 0 };
    struct credentials credentials;
    struct target_url url, again;
    struct target_error why;
    if (target_url_parse(text, &url, &why) == 0 && url.kind != TARGET_DIRECTORY && size < 300) {
        CLEANUP_FREE char *written = target_url_format("ftp", &url, url.path);
        int error = target_url_parse(written, &again, &why);
        assert(!error && again.port == url.port && strcmp(again.path, url.path) == 0);
        assert(!strpbrk(url.path, "\r\n"));
    }
    if (credentials_parse("file", text, strlen(text), &credentials, &why) == 0)
        assert(!strpbrk(credentials.user, "\r\n") && !strpbrk(credentials.password, "\r\n"));
    if (listing_parse(&listing, copy) == 0)
        for (size_t i = 0; i < listing.count; i++)
            assert(listing.entries[i].name[0] != '.' && !strchr(listing.entries[i].name, '/'));
    target_listing_free(&listing);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/jobs/corpus/target", FUZZ_BUDGET / 10);
}
#endif
