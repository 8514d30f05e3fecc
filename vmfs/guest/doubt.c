/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vmfs/guest/doubt.h"

#include "base/clock.h"
#include "base/doubt_note.h"
#include "base/log.h"
#include "base/recycle.h"
#include "base/rpc.h"
#include "base/scope.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>

#define RUN_FILE "run.json"

static void
put_inode(struct vmfs_inode **inode)
{
    vmfs_inode_put(*inode);
}

#define CLEANUP_INODE __attribute__((cleanup(put_inode)))

/* --- directories ------------------------------------------------------------------------------ */

struct entry {
    char name[VMFS_NAME_MAX + 1];
    uint64_t inode;
    bool is_folder;
};

struct listing {
    struct entry *entries;
    size_t count;
    uint64_t cookie;
};

static bool
add_entry(void *arg, const char *name, uint64_t inode, uint32_t generation, uint8_t type,
          uint64_t cookie)
{
    struct listing *listing = arg;
    struct entry *entry = &listing->entries[listing->count++];
    (void)generation;

    *entry = (struct entry){ .inode = inode, .is_folder = type == DT_DIR };
    snprintf(entry->name, sizeof entry->name, "%s", name);
    listing->cookie = cookie;
    return true;
}

/* Free ret_listing->entries, also after an error. */
static int
list(struct vmfs_inode *folder, struct listing *ret_listing)
{
    *ret_listing = (struct listing){ 0 };

    for (;;) {
        size_t before = ret_listing->count;
        struct entry *room = reallocarray(ret_listing->entries, before + VMFS_READDIR_MAX,
                                          sizeof *room);
        if (!room)
            return -ENOMEM;
        ret_listing->entries = room;

        int error = vmfs_readdir(folder, ret_listing->cookie, add_entry, ret_listing);
        if (error || ret_listing->count == before)
            return error;
    }
}

static void
clear_listing(struct listing *listing)
{
    free(listing->entries);
}

#define CLEANUP_LISTING __attribute__((cleanup(clear_listing)))

static int
need_file(struct vmfs_inode *folder, const char *name, struct vmfs_inode **ret_file)
{
    const struct vmfs_new file = { .mode = S_IFREG | 0640 };
    int error = vmfs_make(folder, name, &file, ret_file);
    return error == -EEXIST ? vmfs_lookup(folder, name, ret_file) : error;
}

/* --- one note --------------------------------------------------------------------------------- */

/* Free '*ret_text', which ends with a NUL. */
static int
read_note(struct vmfs_inode *note, char **ret_text, size_t *ret_size)
{
    struct stat st;
    int error = vmfs_stat(note, &st);
    if (error)
        return error;

    size_t size = S_ISREG(st.st_mode) ? MIN_OF((size_t)st.st_size, (size_t)DOUBT_NOTE_MAX) : 0;
    *ret_text = calloc(1, size + 1);
    if (!*ret_text)
        return -ENOMEM;

    ssize_t got = size ? vmfs_read(note, 0, *ret_text, size) : 0;
    *ret_size = got < 0 ? 0 : (size_t)got;
    return got < 0 ? (int)got : 0;
}

int
vmfs_doubts_read(struct vmfs_inode *folder, json_t **ret_doubts)
{
    CLEANUP_INODE struct vmfs_inode *note = NULL;
    int error = vmfs_lookup(folder, DOUBT_NOTE, &note);
    if (error)
        return error;

    /* It counts even if it cannot be read. */
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;
    error = read_note(note, &text, &size);
    if (error == -ESTALE)
        return -ENOENT;

    *ret_doubts = doubt_note_parse(text, error ? 0 : size);
    return 0;
}

static int
append_line(struct vmfs_inode *note, const char *known, const json_t *doubt)
{
    CLEANUP_FREE char *line = json_dumps(doubt, 0);
    if (!line)
        return -ENOMEM;
    if (strstr(known, line))
        return 0;

    size_t length = strlen(line);
    line[length] = '\n';
    struct vmfs_io io = {
        .write = true,
        .flags = VMFS_IO_APPEND,
        .inode = note,
        .size = length + 1,
        .data = line,
    };
    ssize_t written = vmfs_io_run(&io);
    return written < 0 ? (int)written : 0;
}

static int
write_note(struct vmfs_inode *folder, const json_t *doubts)
{
    CLEANUP_INODE struct vmfs_inode *note = NULL;
    int error = need_file(folder, DOUBT_NOTE, &note);
    if (error)
        return error;

    CLEANUP_FREE char *known = NULL;
    size_t size = 0;
    error = read_note(note, &known, &size);
    for (size_t i = 0; !error && size < DOUBT_NOTE_FULL && i < json_array_size(doubts); i++)
        error = append_line(note, known, json_array_get(doubts, i));

    /* Without space for its lines, the note still counts. */
    if (error && error != -ENOSPC && error != -EDQUOT)
        return error;
    return vmfs_sync_all(vmfs_inode_volume(folder));
}

/* --- one folder ------------------------------------------------------------------------------- */

/* Calls for 'doubt' with each one of 'books' that is not settled. */
/* NOLINTBEGIN(bugprone-macro-parentheses): 'doubt' is declared */
#define foreach_due(books, doubt)                                                         \
    for (unsigned slot_ = 0; slot_ < (books)->count; slot_++)                             \
        for (const struct vmfs_doubt *doubt = (books)->of[slot_].doubts;                  \
             doubt < (books)->of[slot_].doubts + (books)->of[slot_].doubt_count; doubt++) \
            if (doubt->serial > (books)->settled[slot_])
/* NOLINTEND(bugprone-macro-parentheses) */

bool
vmfs_doubts_are_due(const struct vmfs_logbooks *books)
{
    foreach_due(books, doubt) return true;
    return false;
}

static json_t *
describe(const struct vmfs_doubt *doubt, const struct entry *file)
{
    static const char *const causes[VMFS_DOUBT_CAUSES_END] = {
        [VMFS_DOUBT_JOURNAL] = DOUBT_JOURNAL,
        [VMFS_DOUBT_REPAIR] = DOUBT_REPAIR,
        [VMFS_DOUBT_OVERWRITTEN] = DOUBT_OVERWRITTEN,
        [VMFS_DOUBT_REVERT] = DOUBT_REVERT,
    };
    json_t *line = json_pack("{s:s, s:I}", "cause", causes[doubt->cause], "time_ms",
                             (json_int_t)(doubt->serial / NS_PER_MS));

    /* The run record stands for all disks. */
    if (!file || strcmp(file->name, RUN_FILE) == 0)
        return line;

    json_object_set_new(line, "file", rpc_json_text(file->name));
    if (doubt->length)
        json_object_update_new(line, json_pack("{s:I, s:I}", "offset", (json_int_t)doubt->offset,
                                               "length", (json_int_t)doubt->length));
    return line;
}

static const struct entry *
find_inode(const struct listing *listing, uint64_t inode)
{
    for (size_t i = 0; i < listing->count; i++)
        if (listing->entries[i].inode == inode)
            return &listing->entries[i];
    return NULL;
}

/* A revert leaves a deleted guest as it was, so 'is_deleted' spares it that doubt. */
static int
note_folder(struct vmfs_inode *folder, const struct vmfs_logbooks *books, bool is_deleted)
{
    CLEANUP_LISTING struct listing files;
    int error = list(folder, &files);
    if (error)
        return error;

    json_auto_t *lines = json_array();
    foreach_due(books, doubt)
    {
        const struct entry *file = find_inode(&files, doubt->inode);
        bool is_meant = file || !doubt->inode || doubt->inode == vmfs_inode_number(folder);
        bool is_spared = is_deleted && doubt->cause == VMFS_DOUBT_REVERT;

        if (is_meant && !is_spared && json_array_append_new(lines, describe(doubt, file)))
            return -ENOMEM;
    }
    return json_array_size(lines) ? write_note(folder, lines) : 0;
}

int
vmfs_doubts_note(struct vmfs_inode *folder, const struct vmfs_logbooks *books)
{
    return vmfs_doubts_are_due(books) ? note_folder(folder, books, false) : 0;
}

/* --- all folders ------------------------------------------------------------------------------ */

struct tour {
    struct vmfs_volume *vol;
    const struct vmfs_logbooks *books;
    bool (*is_due)(void *arg);
    void *arg;
    bool is_over;
    int error; /* the first */
};

/* A damaged folder must not keep the doubts due for ever.  Its repair adds another one. */
static void
keep_error(struct tour *tour, const char *path, int error)
{
    if (!error || error == -ENOENT || error == -ENOTDIR || error == -ESTALE)
        return;

    log_warn("volume %s: %s cannot be marked as in doubt: %s", tour->vol->super.label, path,
             bot_strerror(error));
    if (!tour->error && !lock_is_damage(error))
        tour->error = error;
}

static int
note_path(struct tour *tour, const char *path, bool is_deleted)
{
    tour->is_over = !tour->is_due(tour->arg);
    if (tour->is_over)
        return 0;

    CLEANUP_INODE struct vmfs_inode *folder = NULL;
    int error = vmfs_walk(tour->vol, path, &folder);
    return error ? error : note_folder(folder, tour->books, is_deleted);
}

/* Visits PARENT/NAME, followed by 'suffix', for each folder NAME. */
static void
note_below(struct tour *tour, const char *parent, const char *suffix)
{
    CLEANUP_INODE struct vmfs_inode *folder = NULL;
    CLEANUP_LISTING struct listing listing = { 0 };
    int error = vmfs_walk(tour->vol, parent, &folder);
    if (!error)
        error = list(folder, &listing);
    keep_error(tour, parent, error);

    bool is_deleted = strcmp(parent, RECYCLE_FOLDER) == 0;
    for (size_t i = 0; i < listing.count && !tour->is_over; i++) {
        char path[VMFS_NAME_MAX + 32];
        snprintf(path, sizeof path, "%s/%s%s", parent, listing.entries[i].name, suffix);
        if (listing.entries[i].is_folder)
            keep_error(tour, path, note_path(tour, path, is_deleted));
    }
}

static int
note_revert(const struct tour *tour)
{
    bool is_reverted = false;
    foreach_due(tour->books, doubt) is_reverted = is_reverted || doubt->cause == VMFS_DOUBT_REVERT;
    if (!is_reverted || !tour->is_due(tour->arg))
        return 0;

    CLEANUP_INODE struct vmfs_inode *root = NULL;
    int error = vmfs_inode_get(tour->vol, vmfs_root(tour->vol), 0, &root);
    if (error)
        return error;

    CLEANUP_INODE struct vmfs_inode *mark = NULL;
    error = need_file(root, DOUBT_REVERTED, &mark);
    return error ? error : vmfs_sync_all(tour->vol);
}

int
vmfs_doubts_note_all(struct vmfs_volume *vol, const struct vmfs_logbooks *books,
                     bool (*is_due)(void *arg), void *arg)
{
    struct tour tour = { .vol = vol, .books = books, .is_due = is_due, .arg = arg };

    note_below(&tour, "vms", "");
    note_below(&tour, "disks", "");
    note_below(&tour, RECYCLE_FOLDER, "/guest");
    keep_error(&tour, DOUBT_REVERTED, note_revert(&tour));
    return tour.error;
}
