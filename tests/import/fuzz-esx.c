/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Changes to the metadata of a VMware datastore with two extents.  The first byte chooses VMFS-5 or
 * VMFS-6.  Each further five are a change: the number of a field (2), an operation, an operand (2).
 */
#include "base/scope.h"
#include "import/bytes.h"
#include "import/esx/directory.h"
#include "import/esx/file.h"
#include "tests/fuzz.h"
#include "tests/import/esx_writer.h"

#include <assert.h>

#define FIELDS_MAX 4096
#define CHANGES_MAX 32
#define CHANGE_BYTES 5
#define VISITS_MAX 30

struct field {
    int fd;
    uint64_t offset;
    size_t size;
};

static struct sample {
    struct esx_extent extents[2];
    struct field fields[FIELDS_MAX];
    size_t count;
} samples[2], *sample;

static unsigned visits, refusals;

static void
on_field(int fd, uint64_t offset, size_t size)
{
    assert(sample->count < FIELDS_MAX);
    sample->fields[sample->count++] = (struct field){ fd, offset, size };
}

static uint64_t
get(struct field field)
{
    uint64_t value = 0;
    if (pread(field.fd, &value, field.size, (off_t)field.offset) < 0)
        abort();
    return le64toh(value);
}

static void
set(struct field field, uint64_t value)
{
    if (pwrite(field.fd, &(uint64_t){ htole64(value) }, field.size, (off_t)field.offset) < 0)
        abort();
}

static void
build(unsigned version)
{
    static const uint64_t lengths[] = { 5 * MIB, 100, 5000, 200000, 9 * GIB, 3000 * GIB };
    const struct writer_options options = {
        version, { writer_scratch(0), writer_scratch(0) }, 2, GIB, .on_field = on_field,
    };
    struct writer *writer = writer_new(&options);
    struct writer_node *folder = writer_folder(writer, NULL, "folder");
    for (size_t i = 0; i < ARRAY_SIZE(lengths); i++) {
        CLEANUP_CLOSE int fd = writer_scratch(lengths[i]);
        set((struct field){ fd, 0, 1 }, 1);
        set((struct field){ fd, lengths[i] - 1, 1 }, 2);
        writer_file(writer, folder, (char[]){ (char)('a' + i), 0 }, fd,
                    i ? WRITER_THIN : WRITER_LAZY);
    }
    writer_finish(writer);
    writer_free(writer);
    for (size_t i = 0; i < 2; i++)
        sample->extents[i] = (struct esx_extent){ "image", options.fds[i], 0,
                                                  WRITER_DATA_OFFSET + GIB };
}

/* A file that opens can be read. */
static void
read_file(const struct esx_file *file)
{
    char data[600];
    struct why why;
    for (uint64_t at = 0, hole; (at = esx_file_next_data(file, at)) < file->length; at = hole) {
        hole = esx_file_next_hole(file, at);
        assert(at < hole && hole <= file->length);
        if (esx_file_read(file, at, data, MIN_OF(sizeof data, file->length - at), &why) ||
            esx_file_read(file, hole - 1, data, MIN_OF(sizeof data, file->length - hole + 1), &why))
            abort();
    }
}

static bool
is_refused(int error, const struct why *why)
{
    assert(!error || why->text[0]);
    refusals += error != 0;
    return error;
}

static void
visit(struct esx_fs *fs, const struct esx_entry *entry)
{
    struct esx_directory directory;
    struct esx_descriptor descriptor;
    struct esx_file file;
    struct why why = { "" };
    if (++visits > VISITS_MAX)
        return;
    if (entry->type == ESX_DIRECTORY) {
        if (is_refused(esx_directory_read(fs, entry, &directory, &why), &why))
            return;
        for (size_t i = 0; i < directory.count; i++) {
            const struct esx_entry *child = &directory.entries[i];
            assert(!strchr(child->name, '/') &&
                   esx_directory_find(&directory, child->name) == child);
            visit(fs, child);
        }
        esx_directory_free(&directory);
    } else if (!is_refused(esx_entry_descriptor(fs, entry, &descriptor, &why), &why)) {
        if (!is_refused(esx_file_open(fs, &descriptor, &file, &why), &why))
            read_file(&file);
        esx_file_close(&file);
    }
}

/* Returns the field that it has changed. */
static struct field
change(const uint8_t *data, uint64_t *ret_old)
{
    struct field field = sample->fields[le_at(data, 0, 2) % sample->count];
    uint64_t operand = le_at(data, 3, 2), operation = data[2] % 4, shift = data[2] / 4;
    if (operation == 3) /* reaches what the writer leaves zero */
        field.offset += shift;
    uint64_t old = *ret_old = get(field), other = get(sample->fields[operand % sample->count]);
    const uint64_t values[] = { old ^ operand << shift, operand << shift, other, operand };
    set(field, values[operation]);
    return field;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct field changed[CHANGES_MAX];
    uint64_t old[CHANGES_MAX];
    struct esx_fs fs;
    struct why why = { "" };
    if (!size)
        return 0;
    sample = &samples[data[0] % 2];
    if (!sample->count)
        build(data[0] % 2 ? 5 : 6);
    size_t count = MIN_OF((size - 1) / CHANGE_BYTES, (size_t)CHANGES_MAX);
    for (size_t i = 0; i < count; i++)
        changed[i] = change(data + 1 + i * CHANGE_BYTES, &old[i]);
    visits = refusals = 0;
    if (!is_refused(esx_fs_open(&fs, sample->extents, 2, &why), &why))
        visit(&fs, &esx_root);
    esx_fs_close(&fs);
    assert(count || (visits == 8 && !refusals));
    while (count--)
        set(changed[count], old[count]);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/import/corpus/esx", FUZZ_BUDGET / 100);
}
#endif
