/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/fuzz.h"

#include <dirent.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SIZE_MAX_BYTES (256u << 10)     /* of a file of the corpus */
#define CHANGES_MAX    4000u            /* of a file */

static unsigned long runs;

/* So that there is a file with the input that broke it: FUZZ_SAVE=FILE in the environment. */
static void
save(const uint8_t *data, size_t size)
{
    const char *path = getenv("FUZZ_SAVE");
    FILE *file = path ? fopen(path, "wb") : NULL;
    if (path && (!file || fwrite(data, 1, size, file) != size || fclose(file)))
        perror(path);
}

/* Runs a copy of exactly that size, so that a sanitizer notices a read beyond it. */
static void
run(const uint8_t *data, size_t size)
{
    uint8_t *copy = malloc(size ? size : 1);
    if (!copy)
        abort();
    memcpy(copy, data, size);
    save(data, size);
    (void)LLVMFuzzerTestOneInput(size ? copy : NULL, size);
    free(copy);
    runs++;
}

static uint64_t
next_random(uint64_t *seed)
{
    *seed ^= *seed << 13;
    *seed ^= *seed >> 7;
    *seed ^= *seed << 17;
    return *seed;
}

/* A byte that is likely to matter: an edge, one that separates in text, a neighbour, or anything. */
static uint8_t
other_byte(uint8_t was, uint64_t *seed)
{
    static const uint8_t edges[] = { 0x00, 0x01, 0x7f, 0x80, 0xff, '\n', ' ', '"', '=', ':', '/', ',', '.', '[', ']', '{', '}',
                                     '0', '9' };
    uint64_t random = next_random(seed);
    switch (random >> 32 & 3) {
    case 0: return (uint8_t)random;
    case 1: return (uint8_t)(was + (random & 1 ? 1 : -1));
    default: return edges[random % sizeof edges];
    }
}

static void
run_changes(const uint8_t *data, size_t size, unsigned count)
{
    uint64_t seed = 0x9e3779b97f4a7c15;
    uint8_t *changed = malloc(size + 1);
    if (!changed)
        abort();
    for (unsigned i = 0; i < count && size > 0; i++) {
        memcpy(changed, data, size);
        for (uint64_t n = 1 + next_random(&seed) % 4; n > 0; n--) {
            size_t at = next_random(&seed) % size;
            changed[at] = other_byte(changed[at], &seed);
        }
        size_t at = next_random(&seed) % size, from = next_random(&seed) % size;
        size_t most = size - (at > from ? at : from);
        if (i % 8 == 7)     /* a piece of it once more, at another place */
            memmove(changed + at, data + from, next_random(&seed) % (most + 1));
        run(changed, size);
    }
    free(changed);
}

static int
run_file(const char *path, unsigned changes)
{
    FILE *file = fopen(path, "rb");
    uint8_t *data = malloc(SIZE_MAX_BYTES);
    if (!file || !data) {
        perror(path);
        free(data);
        if (file)
            fclose(file);
        return -1;
    }
    size_t size = fread(data, 1, SIZE_MAX_BYTES, file), cuts = changes / 10;
    fclose(file);
    run(data, size);
    for (size_t step = cuts ? size / cuts + 1 : 1, cut = 0; cuts && cut < size; cut += step)
        run(data, cut);
    run_changes(data, size, changes - (unsigned)cuts);
    free(data);
    return 0;
}

static int
is_file(const struct dirent *entry)
{
    return entry->d_name[0] != '.';
}

/* Returns how many files there are, or -1. */
static int
run_folder(const char *folder, unsigned budget)
{
    struct dirent **entries;
    int count = scandir(folder, &entries, is_file, alphasort), error = 0;
    if (count < 0) {
        perror(folder);
        return -1;
    }
    for (int i = 0; i < count; i++) {
        char path[4096 + 256];
        unsigned changes = budget / (unsigned)count;
        snprintf(path, sizeof path, "%s/%s", folder, entries[i]->d_name);
        changes = changes < CHANGES_MAX ? changes : CHANGES_MAX;
        error |= run_file(path, getenv("BOTELLA_BRIEF") ? (changes + 2) / 3 : changes);
        free(entries[i]);
    }
    free(entries);
    return error ? -1 : count;
}

int
fuzz_main(int argc, char **argv, const char *corpus, unsigned budget)
{
    char folder[4000];
    int files = argc - 1;
    snprintf(folder, sizeof folder, "%s/%s", getenv("srcdir") ? getenv("srcdir") : ".", corpus);
    for (int i = 1; i < argc && files > 0; i++)
        files = run_file(argv[i], 0) ? -1 : files;
    if (argc == 1)
        files = run_folder(folder, budget);
    printf("1..1\n# %d files, %lu runs\n%s 1 - the corpus and changes of it\n", files, runs, files > 0 ? "ok" : "not ok");
    return files > 0 ? 0 : 1;
}
