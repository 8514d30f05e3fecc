/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzz target for secrets, durations, sizes and the names of volumes. */
#include "tests/fuzz.h"

#include "base/quantity.h"
#include "base/scope.h"
#include "base/secret_file.h"
#include "base/text.h"
#include "base/volume_name.h"

#include <assert.h>
#include <string.h>

/* What is not UTF-16 keeps its bytes, as backup keys depend on them. */
static void
check_secret(const char *data, size_t size)
{
    CLEANUP_SECRET struct secret_file file = { 0 };
    char why[200] = "", line[100];
    FILE *from = size ? fmemopen((void *)data, size, "r") : NULL;
    if (from) {
        secret_read_line(from, line, sizeof line);
        assert(!strpbrk(line, "\r\n"));
        fclose(from);
    }
    if (secret_file_decode(&(struct secret_kind){ "file" }, "f", data, size, &file, why,
                           sizeof why)) {
        assert(why[0] && memchr(data, '\0', size));
        return;
    }
    assert(memchr(data, '\0', size) || memcmp(file.whole, data, size) == 0);
    assert(!file.text[file.size] && !secret_has_outer_blank(secret_trim(file.text)));
}

/* Only what is valid gets a warning, and a bare number of seconds always does. */
static void
check_quantity(const char *text)
{
    uint64_t ms = 0, bytes;
    bool is_time = text_time(text, &ms) == 0, is_size = text_size(text, &bytes) == 0;
    json_auto_t *of_time = quantity_warning(QUANTITY_AGE, "", text);
    json_auto_t *of_size = quantity_warning(QUANTITY_SIZE, "", text);
    json_auto_t *of_rate = quantity_warning(QUANTITY_RATE, "", text);
    assert((is_time || !of_time) && (is_size || (!of_size && !of_rate)));
    assert(!ms || of_time || quantity_time_with_unit(text, &ms));
}

static void
check_volume(const char *text)
{
    enum volume_fit fit = volume_name_fit(text, "abc-1", "slow", "/vmfs/slow");
    assert(!fit || strstr(text, "slow") || strcasestr(text, "abc-1"));
    assert(*text != '/' || volume_name_fit(text, NULL, NULL, text) == VOLUME_FIT_UNIQUE);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *bytes = size ? (const char *)data : "";
    CLEANUP_FREE char *text = strndup(bytes, size);
    check_secret(bytes, size);
    check_quantity(text);
    check_volume(text);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/base/corpus/input", FUZZ_BUDGET / 5);
}
#endif
