/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Data of a guest that has changed although nothing wrote it: the snapshots say "unchanged", and a
 * backup or replica has other bytes.  Two notes in the guest's folder tell of it:
 *
 *      .snapshot-.changed      where it was found; while it exists, no copy of the guest is pruned
 *      .snapshot-.accepted     what an administrator has since declared right, and when
 *
 * The first is {time_ms, files: {FILE: {offset, length}}, findings: [{file, offset, length}]}.  Its
 * "files" have one range for each file that spans all findings.  The second is an array of
 * {time_ms, files}.  The functions do file I/O on a volume, and return 0 or a negative error.
 */
#ifndef BOTELLA_HYPERVISOR_FILES_GUEST_CHANGED_H
#define BOTELLA_HYPERVISOR_FILES_GUEST_CHANGED_H

#include "base/err.h"
#include "base/span.h"

#include <jansson.h>
#include <limits.h>
#include <stdint.h>

struct guest_finding {
    char file[NAME_MAX + 1];
    struct byte_span span;
};

struct guest_findings {
    struct guest_finding *items; /* for the caller to free */
    size_t count;
};

/* Records that 'span' of 'file' differs from its copy. */
int guest_changed_note(const char *folder, const char *file,
                       struct byte_span span) BOT_CHECK_RESULT;
/* Gives the findings in the folder 'from', if any, to a copy of that guest. */
int guest_changed_copy(const char *from, const char *to) BOT_CHECK_RESULT;
/* Whether the guest has a finding, or that cannot be told. */
bool guest_changed_has(const char *folder);
/* Gives the span of the findings in 'file'.  BOT_ECORRUPT: the note is damaged. */
int guest_changed_in(const char *folder, const char *file,
                     struct byte_span *ret_span) BOT_CHECK_RESULT;
int guest_changed_list(const char *folder, struct guest_findings *ret_findings) BOT_CHECK_RESULT;
/* Ends exactly these findings, which are repaired.  Those that were added meanwhile stay. */
int guest_changed_end(const char *folder, const struct guest_findings *repaired) BOT_CHECK_RESULT;
/* Has copies and checksums from before 'now_ms' take 'span' as written, although it is no finding.
 */
int guest_changed_supersede(const char *folder, const char *file, struct byte_span span,
                            int64_t now_ms) BOT_CHECK_RESULT;
/* Ends the findings at 'now_ms', and returns their "files" as a new reference.  -ENOENT: there are
 * none. */
int guest_changed_accept(const char *folder, int64_t now_ms, json_t **ret_files) BOT_CHECK_RESULT;
/* Returns what a copy of 'file' from the time 'copied_ms' must take as written since.
 * An acceptance that cannot be read raises the alarm again. */
struct byte_span guest_changed_accepted(const char *folder, const char *file, int64_t copied_ms);
/* Returns the time of the last acceptance, or 0. */
int64_t guest_changed_accepted_ms(const char *folder);

#endif
