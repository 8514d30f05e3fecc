/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "storage/scrub_tally.h"

#include "base/json_member.h"
#include "base/scope.h"
#include "base/scrub_notes.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>
#include <sys/xattr.h>

static const struct {
    const char *key;
    size_t at;
} counts[] = {
    { "checked_bytes", offsetof(struct scrub_tally, checked_bytes) },
    { "damaged_bytes", offsetof(struct scrub_tally, damaged_bytes) },
    { "unreadable_bytes", offsetof(struct scrub_tally, unreadable_bytes) },
    { "covered_bytes", offsetof(struct scrub_tally, covered_bytes) },
    { "guests", offsetof(struct scrub_tally, guests) },
    { "guests_without_checksums", offsetof(struct scrub_tally, guests_without_sums) },
    { "guests_uncovered", offsetof(struct scrub_tally, guests_uncovered) },
};

static uint64_t *
count_at(struct scrub_tally *tally, size_t index)
{
    return (uint64_t *)((char *)tally + counts[index].at);
}

static uint64_t
count_of(struct scrub_tally tally, size_t index)
{
    return *count_at(&tally, index);
}

void
scrub_tally_add(struct scrub_tally *sum, const struct scrub_tally *part)
{
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
        *count_at(sum, i) += count_of(*part, i);
}

json_t *
scrub_tally_encode(const struct scrub_tally *tally)
{
    json_t *object = json_pack("{s:I}", "ended_s", (json_int_t)tally->ended_s);
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
        json_object_set_new(object, counts[i].key, json_integer((json_int_t)count_of(*tally, i)));
    return object;
}

int
scrub_tally_store(const char *folder, const struct scrub_tally *tally)
{
    json_auto_t *object = scrub_tally_encode(tally);
    CLEANUP_FREE char *text = json_dumps(object, JSON_COMPACT);
    if (!text)
        return -ENOMEM;
    return setxattr(folder, SCRUB_NOTE_TALLY, text, strlen(text), 0) ? -errno : 0;
}

bool
scrub_tally_parse(const char *text, struct scrub_tally *ret_tally)
{
    json_auto_t *object = json_loads(text, 0, NULL);
    *ret_tally = (struct scrub_tally){ .ended_s = (uint64_t)json_number(object, "ended_s") };
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
        *count_at(ret_tally, i) = (uint64_t)json_number(object, counts[i].key);
    return ret_tally->ended_s != 0;
}

int
scrub_tally_load(const char *folder, struct scrub_tally *ret_tally)
{
    char text[SCRUB_TALLY_BYTES] = "";
    if (getxattr(folder, SCRUB_NOTE_TALLY, text, sizeof text - 1) < 0)
        return -errno;
    return scrub_tally_parse(text, ret_tally) ? 0 : -ENODATA;
}
