/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_changed.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "base/table.h"
#include "hypervisor/conf/guest_conf.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* vmfs/mount/ctl_inventory.c has the first name too. */
#define CHANGED GUEST_SNAPSHOT_PREFIX ".changed"
#define ACCEPTED GUEST_SNAPSHOT_PREFIX ".accepted"
#define NOTE_BYTES_MAX (1U << 20)
#define ACCEPTANCES_MAX 64 /* a copy that is older than these raises the alarm again */

struct path {
    char text[PATH_MAX];
};

static struct path
path_of(const char *folder, const char *name)
{
    struct path path;
    snprintf(path.text, sizeof path.text, "%s/%s", folder, name);
    return path;
}

static struct byte_span
span_of(const json_t *files, const char *file)
{
    const json_t *range = json_object_get(files, file);
    json_int_t offset = json_number(range, "offset");
    json_int_t length = json_number(range, "length");
    if (offset < 0 || length < 0)
        return (struct byte_span){ 0 };
    return (struct byte_span){ (uint64_t)offset, (uint64_t)offset + (uint64_t)length };
}

static void
add_span(json_t *files, const char *file, struct byte_span span)
{
    span_widen(&span, span_of(files, file));
    json_object_set_new(files, file,
                        json_pack("{s:I, s:I}", "offset", (json_int_t)span.begin, "length",
                                  (json_int_t)(span.end - span.begin)));
}

/* Gives NULL for a note that does not exist, or after an error.  BOT_ECORRUPT: it is damaged. */
static int
load(const char *folder, const char *name, json_t **ret_note)
{
    CLEANUP_FREE char *text = NULL;
    size_t size;
    *ret_note = NULL;

    int error = file_read(path_of(folder, name).text, NOTE_BYTES_MAX, &text, &size);
    if (error)
        return error == -ENOENT ? 0 : error;

    *ret_note = json_loadb(text, size, 0, NULL);
    return *ret_note ? 0 : BOT_ECORRUPT;
}

/* Gives the "files" of the findings, which are empty after an error. */
static int
load_files(const char *folder, json_t **ret_files)
{
    json_auto_t *note = NULL;
    int error = load(folder, CHANGED, &note);

    json_t *files = json_object_get(note, "files");
    *ret_files = json_is_object(files) ? json_incref(files) : json_object();
    return note && !json_is_object(files) ? BOT_ECORRUPT : error;
}

static json_t *
new_note(json_t *files)
{
    json_int_t now_ms = clock_wall_ns() / (int64_t)NS_PER_MS;
    return json_pack("{s:I, s:O}", "time_ms", now_ms, "files", files);
}

static int
store(const char *folder, const char *name, const json_t *content)
{
    CLEANUP_FREE char *text = json_dumps(content, 0);
    if (!text)
        return -ENOMEM;
    return file_replace(path_of(folder, name).text, text, strlen(text), 0640);
}

/* A damaged note is replaced. */
int
guest_changed_note(const char *folder, const char *file, struct byte_span span)
{
    json_auto_t *files = NULL;
    int error = load_files(folder, &files);
    if (error && error != BOT_ECORRUPT)
        return error;

    add_span(files, file, span);
    json_auto_t *note = new_note(files);
    return store(folder, CHANGED, note);
}

int
guest_changed_copy(const char *from, const char *to)
{
    json_auto_t *files = NULL;
    int error = load_files(from, &files);
    if (error || !json_object_size(files))
        return error;

    json_auto_t *note = new_note(files);
    return store(to, CHANGED, note);
}

bool
guest_changed_has(const char *folder)
{
    return access(path_of(folder, CHANGED).text, F_OK) == 0 || errno != ENOENT;
}

int
guest_changed_in(const char *folder, const char *file, struct byte_span *ret_span)
{
    json_auto_t *files = NULL;
    int error = load_files(folder, &files);
    *ret_span = span_of(files, file);
    return error;
}

static json_t *
load_acceptances(const char *folder)
{
    json_t *notes;
    return load(folder, ACCEPTED, &notes) ? NULL : notes;
}

int
guest_changed_accept(const char *folder, int64_t now_ms, json_t **ret_files)
{
    if (access(path_of(folder, CHANGED).text, F_OK))
        return -errno;

    json_auto_t *found = NULL;
    int error = load_files(folder, &found);
    if (error && error != BOT_ECORRUPT)
        return error;

    /* A target may not have been written to since an earlier acceptance. */
    json_auto_t *earlier = NULL;
    error = load(folder, ACCEPTED, &earlier);
    if (error && error != BOT_ECORRUPT)
        return error;

    json_auto_t *accepted = json_is_array(earlier) ? json_incref(earlier) : json_array();
    json_array_append_new(accepted,
                          json_pack("{s:I, s:O}", "time_ms", (json_int_t)now_ms, "files", found));
    while (json_array_size(accepted) > ACCEPTANCES_MAX)
        json_array_remove(accepted, 0);

    error = store(folder, ACCEPTED, accepted);
    if (error)
        return error;
    error = file_remove(path_of(folder, CHANGED).text);
    if (error)
        return error;

    *ret_files = json_incref(found);
    return 0;
}

struct byte_span
guest_changed_accepted(const char *folder, const char *file, int64_t copied_ms)
{
    json_auto_t *notes = load_acceptances(folder);
    struct byte_span span = { 0 };
    const json_t *note;
    size_t i;

    json_array_foreach(notes, i, note)
        if (json_number(note, "time_ms") >= copied_ms)
            span_widen(&span, span_of(json_object_get(note, "files"), file));
    return span;
}

int64_t
guest_changed_accepted_ms(const char *folder)
{
    json_auto_t *notes = load_acceptances(folder);
    return json_number(json_array_get(notes, json_array_size(notes) - 1), "time_ms");
}
