/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/files/guest_changed.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/json_member.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/conf/guest_conf.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

/* vmfs/mount/ctl_inventory.c has the first two names too. */
#define CHANGED GUEST_SNAPSHOT_PREFIX ".changed"
#define TEXT_XATTR "trusted.botella.text"
#define ACCEPTED GUEST_SNAPSHOT_PREFIX ".accepted"
#define NOTE_BYTES_MAX (1U << 20)
#define FINDINGS_MAX 256   /* further ones widen the last of their file */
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
range_of(const json_t *range)
{
    json_int_t offset = json_number(range, "offset");
    json_int_t length = json_number(range, "length");
    if (offset < 0 || length < 0)
        return (struct byte_span){ 0 };
    return span_at((uint64_t)offset, (uint64_t)length);
}

static struct byte_span
span_of(const json_t *files, const char *file)
{
    return range_of(json_object_get(files, file));
}

static json_t *
new_finding(const char *file, struct byte_span span)
{
    return json_pack("{s:o, s:I, s:I}", "file", json_string_nocheck(file), "offset",
                     (json_int_t)span.begin, "length", (json_int_t)(span.end - span.begin));
}

static void
add_span(json_t *files, const char *file, struct byte_span span)
{
    span_widen(&span, span_of(files, file));
    json_object_set_new(files, file,
                        json_pack("{s:I, s:I}", "offset", (json_int_t)span.begin, "length",
                                  (json_int_t)(span.end - span.begin)));
}

static json_t *
load_attribute(const char *path)
{
    CLEANUP_FREE char *text = malloc(XATTR_SIZE_MAX);
    ssize_t size = text ? getxattr(path, TEXT_XATTR, text, XATTR_SIZE_MAX) : -1;
    return size < 0 ? NULL : json_loadb(text, (size_t)size, 0, NULL);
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

    *ret_note = size ? json_loadb(text, size, 0, NULL) : load_attribute(path_of(folder, name).text);
    return *ret_note ? 0 : BOT_ECORRUPT;
}

/* Gives the "findings", which are empty after an error. */
static int
load_findings(const char *folder, json_t **ret_findings)
{
    json_auto_t *note = NULL;
    int error = load(folder, CHANGED, &note);

    json_t *findings = json_object_get(note, "findings");
    *ret_findings = json_is_array(findings) ? json_incref(findings) : json_array();
    return note && !json_is_array(findings) ? BOT_ECORRUPT : error;
}

static json_t *
files_of(const json_t *findings)
{
    json_t *files = json_object();
    const json_t *finding;
    size_t i;

    json_array_foreach(findings, i, finding)
        add_span(files, json_str(finding, "file"), range_of(finding));
    return files;
}

static int
load_files(const char *folder, json_t **ret_files)
{
    json_auto_t *findings = NULL;
    int error = load_findings(folder, &findings);
    *ret_files = files_of(findings);
    return error;
}

static int
store(const char *folder, const char *name, const json_t *content)
{
    CLEANUP_FREE char *text = json_dumps(content, 0);
    if (!text)
        return -ENOMEM;
    return file_replace(path_of(folder, name).text, text, strlen(text), 0640);
}

/* A full pool has no room for a file's data, but metadata is allocated in advance.  So this leaves
 * the note empty.  Returns whether it is stored. */
static bool
store_attribute(const char *path, const json_t *content)
{
    CLEANUP_FREE char *text = json_dumps(content, JSON_COMPACT);
    CLEANUP_CLOSE int fd = text ? open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0640)
                                : -1;
    if (fd < 0 || lseek(fd, 0, SEEK_END) != 0)
        return false;

    return fsetxattr(fd, TEXT_XATTR, text, strlen(text), 0) == 0 && fsync(fd) == 0 &&
           file_sync_folder_of(path) == 0;
}

static int
store_findings(const char *folder, json_t *findings)
{
    json_int_t now_ms = clock_wall_ns() / (int64_t)NS_PER_MS;
    json_auto_t *note = json_pack("{s:I, s:o, s:O}", "time_ms", now_ms, "files", files_of(findings),
                                  "findings", findings);

    /* Not every array says that its pool is the cause. */
    int error = store(folder, CHANGED, note);
    return error && store_attribute(path_of(folder, CHANGED).text, note) ? 0 : error;
}

/* Returns its index, or -1. */
static int
find(const json_t *findings, const char *file, struct byte_span span)
{
    json_auto_t *wanted = new_finding(file, span);
    for (size_t i = 0; i < json_array_size(findings); i++)
        if (json_equal(json_array_get(findings, i), wanted))
            return (int)i;
    return -1;
}

static int
add_finding(json_t *findings, const char *file, struct byte_span span)
{
    for (size_t i = json_array_size(findings); json_array_size(findings) >= FINDINGS_MAX && i--;) {
        const json_t *last = json_array_get(findings, i);
        if (!json_says(last, "file", file))
            continue;

        span_widen(&span, range_of(last));
        json_array_remove(findings, i);
        break;
    }
    return json_array_append_new(findings, new_finding(file, span)) ? -ENOMEM : 0;
}

/* A damaged note is replaced. */
int
guest_changed_note(const char *folder, const char *file, struct byte_span span)
{
    json_auto_t *findings = NULL;
    int error = load_findings(folder, &findings);
    if (error && error != BOT_ECORRUPT)
        return error;
    if (find(findings, file, span) >= 0)
        return 0;

    error = add_finding(findings, file, span);
    return error ? error : store_findings(folder, findings);
}

int
guest_changed_copy(const char *from, const char *to)
{
    json_auto_t *findings = NULL;
    int error = load_findings(from, &findings);
    if (error || !json_array_size(findings))
        return error;
    return store_findings(to, findings);
}

int
guest_changed_list(const char *folder, struct guest_findings *ret_findings)
{
    json_auto_t *findings = NULL;
    *ret_findings = (struct guest_findings){ 0 };
    int error = load_findings(folder, &findings);
    if (error || !json_array_size(findings))
        return error;

    ret_findings->items = calloc(json_array_size(findings), sizeof *ret_findings->items);
    if (!ret_findings->items)
        return -ENOMEM;

    const json_t *finding;
    size_t i;
    json_array_foreach(findings, i, finding) {
        text_copy(ret_findings->items[i].file, json_str(finding, "file"));
        ret_findings->items[i].span = range_of(finding);
    }
    ret_findings->count = json_array_size(findings);
    return 0;
}

int
guest_changed_end(const char *folder, const struct guest_findings *repaired)
{
    json_auto_t *findings = NULL;
    int error = load_findings(folder, &findings);
    if (error || !json_array_size(findings))
        return error;

    for (size_t i = 0; i < repaired->count; i++) {
        int index = find(findings, repaired->items[i].file, repaired->items[i].span);
        if (index >= 0)
            json_array_remove(findings, (size_t)index);
    }

    if (json_array_size(findings))
        return store_findings(folder, findings);
    return file_remove(path_of(folder, CHANGED).text);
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

/* A target may not have been written to since an earlier acceptance. */
static int
add_acceptance(const char *folder, json_t *files, int64_t now_ms)
{
    json_auto_t *earlier = NULL;
    int error = load(folder, ACCEPTED, &earlier);
    if (error && error != BOT_ECORRUPT)
        return error;

    json_auto_t *accepted = json_is_array(earlier) ? json_incref(earlier) : json_array();
    json_array_append_new(accepted,
                          json_pack("{s:I, s:O}", "time_ms", (json_int_t)now_ms, "files", files));
    while (json_array_size(accepted) > ACCEPTANCES_MAX)
        json_array_remove(accepted, 0);
    return store(folder, ACCEPTED, accepted);
}

int
guest_changed_supersede(const char *folder, const char *file, struct byte_span span, int64_t now_ms)
{
    json_auto_t *files = json_object();
    add_span(files, file, span);
    return add_acceptance(folder, files, now_ms);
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

    error = add_acceptance(folder, found, now_ms);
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
