/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A manifest, a catalog and a page, separated by lines "---".  The manifest's checksum is put
 * right, as anyone who can write to the target could.  What is accepted names only plain files,
 * stays inside them and inside its packs, and is the same when written and read again.
 */
#include "tests/fuzz.h"

#include "backup/point.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"

#include <assert.h>
#include <string.h>

#define SEPARATOR "---\n"

struct part {
    const char *text;
    size_t size;
};

static struct part
split(struct part *rest)
{
    const char *stop = memmem(rest->text, rest->size, SEPARATOR, strlen(SEPARATOR));
    struct part part = { rest->text, stop ? (size_t)(stop - rest->text) : rest->size };
    size_t used = part.size + (stop ? strlen(SEPARATOR) : 0);
    *rest = (struct part){ rest->text + used, rest->size - used };
    return part;
}

static void
check_page(const struct backup_point *point, struct part part)
{
    static struct backup_page page, again;
    static char text[BACKUP_FRAME_MAX];
    const struct backup_page_ref *ref = &point->pages[point->page_count - 1];
    assert(backup_catalog_page(point, ref->file, ref->number) == ref);
    if (backup_page_parse(point, ref, part.text, part.size, &page))
        return;
    for (uint64_t i = 0; i < BACKUP_PAGE_BLOCKS; i++) {
        const struct backup_block *block = &page.blocks[i];
        if (!block->frame.raw)
            continue;
        assert(block->skip < block->frame.raw && block->frame.raw <= BACKUP_DATA_FRAME_MAX);
        assert(block->frame.pack < point->pack_count);
        assert(block->frame.at + block->frame.stored <= point->packs[block->frame.pack].size);
        assert(ref->number * BACKUP_PAGE_BYTES + i * BACKUP_BLOCK_BYTES +
                   backup_block_length(block) <=
               point->files[ref->file].size);
    }
    size_t size = backup_page_format(point, ref->number, &page, text);
    int error = backup_page_parse(point, ref, text, size, &again);
    assert(!error && memcmp(&page, &again, sizeof page) == 0);
}

static void
check_point(struct backup_point *point, struct part rest)
{
    struct part catalog = split(&rest);
    assert(backup_is_id(point->id) && !text_check_name(json_text(point->manifest, "guest")));
    for (unsigned i = 0; i < point->file_count; i++)
        assert(point->files[i].name[0] != '.' && !strchr(point->files[i].name, '/'));
    (void)backup_manifest_is_authentic(point);
    if (backup_catalog_parse(point, catalog.text, catalog.size))
        return;
    for (size_t i = 0; i < point->pack_count; i++)
        assert(!strchr(point->packs[i].name, '.') && point->packs[i].size <= BACKUP_PACK_MAX);
    if (point->page_count)
        check_page(point, rest);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct part rest = { (const char *)data, size };
    struct backup_point *point = NULL;
    if (!size)
        return 0;
    struct part part = split(&rest);
    if (!backup_manifest_parse(part.text, part.size, &point)) {
        check_point(point, rest);
        backup_point_free(point);
        return 0;
    }
    json_t *manifest = json_loadb(part.text, part.size, 0, NULL);
    json_object_del(manifest, "sha256");
    json_object_del(manifest, "hmac");
    CLEANUP_FREE char *text = json_object_size(manifest) ? backup_manifest_format(manifest, NULL)
                                                         : NULL;
    json_decref(manifest);
    if (text && !backup_manifest_parse(text, strlen(text), &point))
        check_point(point, rest);
    backup_point_free(point);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/backup/corpus/manifest", FUZZ_BUDGET / 30);
}
#endif
