/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/drill/evidence.h"

#include "base/file.h"
#include "base/scope.h"
#include "base/text.h"

#include <fcntl.h>
#include <gnutls/gnutls.h>
#include <limits.h>
#include <stdio.h>

#define SEARCHED_BYTES (1 << 20) /* at the end of a console's log */
#define KEPT_BYTES (64 << 10)

struct evidence_console
evidence_read_console(const json_t *shown)
{
    struct evidence_console console = { 0 };
    const char *path = json_str(json_object_get(shown, "console"), "log");
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    off_t end = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);
    if (end <= 0)
        return console;

    off_t wanted = MIN_OF(end, (off_t)SEARCHED_BYTES);
    console.bytes = malloc((size_t)wanted);
    ssize_t size = console.bytes ? pread(fd, console.bytes, (size_t)wanted, end - wanted) : 0;
    console.size = (size_t)MAX_OF(size, (ssize_t)0);
    return console;
}

void
evidence_clear_console(struct evidence_console *console)
{
    free(console->bytes);
}

static bool
append_piece(FILE *image, const json_t *piece)
{
    CLEANUP_FREE char *text = strdup(json_str(piece, "png_base64"));
    if (!text)
        return false;

    const gnutls_datum_t encoded = { (uint8_t *)text, (unsigned)strlen(text) };
    gnutls_datum_t bytes;
    if (gnutls_base64_decode2(&encoded, &bytes))
        return false;

    bool is_written = fwrite(bytes.data, bytes.size, 1, image) == 1;
    gnutls_free(bytes.data);
    return is_written;
}

static bool
fetch_screen(struct backup_job *job, json_t *args, FILE *image)
{
    for (;;) {
        json_auto_t *piece = NULL;
        if (backup_job_call(job, "guest.screenshot", json_copy(args), &piece) ||
            !append_piece(image, piece))
            return false;
        if (!json_object_get(piece, "next"))
            return true;

        json_object_set(args, "image", json_object_get(piece, "image"));
        json_object_set(args, "offset", json_object_get(piece, "next"));
    }
}

static bool
keep_screen(struct backup_job *job, json_t *args, const char *path)
{
    CLEANUP_FREE char *png = NULL;
    size_t size = 0;
    FILE *image = open_memstream(&png, &size);
    if (!image)
        return false;

    bool is_complete = fetch_screen(job, args, image);
    return fclose(image) == 0 && is_complete && file_replace(path, png, size, 0600) == 0;
}

bool
evidence_keep(struct backup_job *job, json_t *copy, enum drill_source source, const char *slot,
              const struct evidence_console *console)
{
    json_auto_t *args = copy;
    const char *state_dir = json_str(job->context, "state_dir");
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/drills", state_dir);
    if (!*state_dir || text_check_name(slot) || file_make_folder(path, 0700))
        return false;

    size_t size = MIN_OF(console->size, (size_t)KEPT_BYTES);
    const char *tail = size ? console->bytes + console->size - size : "";
    snprintf(path, sizeof path, DRILL_EVIDENCE_PATH, state_dir, slot, drill_source_name(source),
             "log");
    (void)!file_replace_unsynced(path, tail, size, 0600);

    snprintf(path, sizeof path, DRILL_EVIDENCE_PATH, state_dir, slot, drill_source_name(source),
             "png");
    if (keep_screen(job, args, path))
        return true;

    unlink(path); /* It would show an earlier drill. */
    return false;
}
