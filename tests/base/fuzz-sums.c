/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Any bytes can be read as a file of checksums, and a page that passes is written back the same. */
#include "base/sums.h"
#include "tests/fuzz.h"

#include <assert.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PATH_SIZE 32
#define HEADER_BYTES 280

static FILE *
new_file(char path[PATH_SIZE])
{
    snprintf(path, PATH_SIZE, "/tmp/fuzz-sums-XXXXXX");
    int fd = mkstemp(path);
    assert(fd >= 0);

    FILE *stream = fdopen(fd, "w");
    assert(stream);
    return stream;
}

static struct sums *
reopen(FILE *stream, const char *path)
{
    struct sums *sums = NULL;
    int error = fclose(stream) ? -1 : sums_open(path, &sums);
    assert(!error && sums);
    return sums;
}

static void
check_round_trip(const struct sums_key *key, const struct sums_page *page)
{
    static struct sums_page again;
    char path[PATH_SIZE];
    FILE *stream = new_file(path);
    sums_append(stream, key, page);

    struct sums *sums = reopen(stream, path);
    int error = sums_read(sums, key, &again);
    assert(!error && memcmp(page, &again, sizeof again) == 0);
    sums_close(sums);
    unlink(path);
}

/* The key of the header at 'at', as docs/reference/stored-files.md describes it. */
static struct sums_key
key_at(const uint8_t *at)
{
    struct sums_key key = { .page = 0 };
    memcpy(&key.identity, at + 8, sizeof key.identity);
    memcpy(&key.page, at + 16, sizeof key.page);
    memcpy(key.file, at + 24, NAME_MAX);
    key.identity = le64toh(key.identity);
    key.page = le32toh(key.page);
    return key;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sums_page page;
    char path[PATH_SIZE];
    FILE *stream = new_file(path);
    size_t written = fwrite(data, 1, size, stream);
    assert(written == size);

    struct sums *sums = reopen(stream, path);
    for (size_t at = 0; at + HEADER_BYTES <= size; at += sizeof(uint32_t)) {
        if (memcmp(data + at, "BSM1", 4) != 0)
            continue;

        const struct sums_key key = key_at(data + at);
        int error = sums_read(sums, &key, &page);
        assert(!error);
        check_round_trip(&key, &page);
    }

    sums_close(sums);
    unlink(path);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/base/corpus/sums", 1000);
}
#endif
