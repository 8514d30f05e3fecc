/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * make-datastore VERSION GIB FOLDER IMAGE...: writes a datastore with the files of FOLDER, and one
 * extent of GIB for each IMAGE.  Files are thin unless their names begin with "lazy" or "large".
 *
 * Prints a line for each file: its name, and where its lock, metadata, addresses, first pointer
 * block and first data are in a single IMAGE.
 */
#include "base/scope.h"
#include "tests/import/esx_writer.h"

#include <dirent.h>
#include <err.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

static void
add_file(struct writer *writer, struct writer_node *parent, const char *name)
{
    char target[256];
    ssize_t size = readlink(name, target, sizeof target);
    CLEANUP_CLOSE int fd = size > 0 ? writer_scratch(0) : open(name, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || (size > 0 && write(fd, target, (size_t)size) != size))
        err(1, "%s", name);
    writer_file(writer, parent, name, fd,
                size > 0                     ? WRITER_SYMLINK
                : !strncmp(name, "lazy", 4)  ? WRITER_LAZY
                : !strncmp(name, "large", 5) ? WRITER_LARGE
                                             : WRITER_THIN);
}

static void
add_folder(struct writer *writer, struct writer_node *folder, const char *path)
{
    CLEANUP_FREE struct dirent **entries = NULL;
    struct stat st;
    int count = chdir(path) ? -1 : scandir(".", &entries, NULL, alphasort);
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        if (lstat(name, &st) || !S_ISDIR(st.st_mode))
            add_file(writer, folder, name);
        else if (strcmp(name, ".") && strcmp(name, ".."))
            add_folder(writer, writer_folder(writer, folder, name), name);
        free(entries[i]);
    }
    if (count < 0 || chdir(".."))
        err(1, "%s", path);
}

int
main(int argc, char **argv)
{
    if (argc < 5 || argc > 4 + WRITER_EXTENTS_MAX)
        errx(2, "usage: make-datastore VERSION GIB FOLDER IMAGE...");
    struct writer_options options = {
        .version = (unsigned)strtoul(argv[1], NULL, 10),
        .extent_bytes = strtoul(argv[2], NULL, 10) * GIB,
        .seed = (uint64_t)argc,
    };
    for (int i = 4; i < argc; i++)
        if ((options.fds[options.extents++] = creat(argv[i], 0600)) < 0)
            err(1, "%s", argv[i]);
    struct writer *writer = writer_new(&options);
    add_folder(writer, NULL, argv[3]);
    for (const struct writer_node *node = writer_finish(writer); node; node = node->next) {
        const uint64_t places[] = { node->lock, node->metadata, node->addresses,
                                    node->pointer_block, node->data };
        printf("%s", node->name);
        for (size_t i = 0; i < ARRAY_SIZE(places); i++)
            printf("\t%" PRIu64, WRITER_DATA_OFFSET + places[i]);
        printf("\n");
    }
    writer_free(writer);
    return 0;
}
