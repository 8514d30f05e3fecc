/* SPDX-License-Identifier: GPL-2.0-or-later */
#define FUSE_USE_VERSION 314
#include "import/vsphere/files.h"

#include "base/scope.h"
#include "import/paths.h"
#include "import/vsphere/estate.h"

#include <fuse.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#define BLOCK (UINT64_C(4) << 20)
#define MEMORY_BLOCKS UINT64_C(4)

/* The first failure of the server.  FUSE itself can only say EIO. */
struct web_failure {
    int error;
    struct why why;
};

struct file {
    struct file *next;
    const json_t *datastore;
    const char *rest; /* the part of 'path' that is on the datastore */
    uint64_t size;
    unsigned open_count;
    /* Block N is cached in slot N % slots of the file 'cache', if that slot's tag is N + 1.  The
     * cache exists from the first read to the last close; 'tags' is NULL otherwise. */
    int cache;
    uint64_t slots;
    uint64_t *tags;
    char path[];
};

/* The state of the forked process that serves the mount.  It has one thread. */
static struct {
    struct vsphere *client;
    const json_t *vm;
    const char *scratch;
    struct web_failure *failure;
    struct file *files; /* all that have been looked up */
    struct why why;
} server;

/* Records 'error' with the server's message, and returns the error for FUSE. */
static int
fail(int error)
{
    if (!server.failure->error)
        *server.failure = (struct web_failure){ .error = error, .why = server.why };
    return -EIO;
}

static struct file *
find(const char *path)
{
    struct file *file = server.files;
    while (file && strcmp(file->path, path))
        file = file->next;
    return file;
}

/* Asks for the size of a file, and adds it to the server's list. */
static int
learn(const char *path)
{
    struct http_request request = { .is_head = true };
    CLEANUP_FREE struct file *file = calloc(1, sizeof *file + strlen(path) + 1);
    if (!file)
        return -ENOMEM;

    memcpy(file->path, path, strlen(path) + 1);
    file->rest = file->path + 1;
    file->datastore = estate_locate(server.client->objects, server.vm, &file->rest);
    if (!file->datastore)
        return -ENOENT;

    /* A file that does not exist is an answer, not a failure of the server. */
    int error = vsphere_file(server.client, file->datastore, file->rest, &request);
    if (error == -ENOENT)
        return error;
    if (error)
        return fail(error);

    file->size = (uint64_t)request.length;
    file->next = server.files;
    server.files = file;
    file = NULL;
    return 0;
}

/* No folder is listed, so any name counts as one unless it ends like a file that we read. */
static int
on_getattr(const char *path, struct stat *st, struct fuse_file_info *info)
{
    bool is_file = has_suffix(path, ".vmdk") || has_suffix(path, ".vmx") ||
                   has_suffix(path, ".vmtx");

    (void)info;
    if (is_file && !find(path)) {
        int error = learn(path);
        if (error)
            return error;
    }

    const struct file *file = find(path);
    *st = (struct stat){ .st_mode = S_IFDIR | 0555, .st_nlink = 1 };
    if (file) {
        st->st_mode = S_IFREG | 0444;
        st->st_size = (off_t)file->size;
    }
    return 0;
}

static int
on_open(const char *path, struct fuse_file_info *info)
{
    (void)info;
    find(path)->open_count++;
    return 0;
}

static int
on_release(const char *path, struct fuse_file_info *info)
{
    struct file *file = find(path);

    (void)info;
    file->open_count--;
    if (!file->open_count && file->tags) {
        close(file->cache);
        free(file->tags);
        file->tags = NULL;
    }
    return 0;
}

/* A large delta is read in any order, so all of it is kept on the volume.  Any other file gets a
 * few blocks of memory. */
static int
open_cache(struct file *file)
{
    bool is_spooled = !has_suffix(file->path, "-flat.vmdk") && file->size > MEMORY_BLOCKS * BLOCK;
    char path[PATH_MAX];

    if (is_spooled) {
        file->slots = file->size / BLOCK + 1;
        paths_join(server.scratch, "delta-XXXXXX", path);
        file->cache = mkstemp(path);
    } else {
        file->slots = MEMORY_BLOCKS;
        file->cache = memfd_create("blocks", 0);
    }
    if (file->cache < 0)
        return WHY_ERRNO(&server.why, "cannot keep a download");
    if (is_spooled && unlink(path))
        return WHY_ERRNO(&server.why, "cannot keep a download");

    file->tags = calloc(file->slots, sizeof *file->tags);
    if (!file->tags)
        return WHY_ERRNO(&server.why, "cannot keep a download");
    return 0;
}

static int
append(void *end, const char *data, size_t size, struct why *why)
{
    (void)why;
    *(char **)end = mempcpy(*(char **)end, data, size);
    return 0;
}

/* Makes sure that the block is in the cache. */
static int
load(const struct file *file, uint64_t block)
{
    static char buffer[BLOCK];
    uint64_t slot = block % file->slots;
    uint64_t size = MIN_OF(BLOCK, file->size - block * BLOCK);
    char *end = buffer;
    struct http_request request = {
        .sink = append, .arg = &end, .offset = block * BLOCK, .bytes = size
    };

    if (file->tags[slot] == block + 1)
        return 0;
    file->tags[slot] = 0;

    int error = vsphere_file(server.client, file->datastore, file->rest, &request);
    if (error)
        return error;
    errno = ENOSPC; /* a short write sets none */
    if (pwrite(file->cache, buffer, size, (off_t)(slot * BLOCK)) != (ssize_t)size)
        return WHY_ERRNO(&server.why, "cannot keep a download");

    file->tags[slot] = block + 1;
    return 0;
}

static int
on_read(const char *path, char *to, size_t size, off_t offset, struct fuse_file_info *info)
{
    struct file *file = find(path);
    uint64_t at = (uint64_t)offset;
    uint64_t end = MIN_OF(at + size, file->size);

    (void)info;
    if (server.failure->error)
        return -EIO;
    if (!file->tags) {
        int error = open_cache(file);
        if (error)
            return fail(error);
    }

    while (at < end) {
        size_t part = MIN_OF(end - at, BLOCK - at % BLOCK);
        int error = load(file, at / BLOCK);
        if (error)
            return fail(error);
        if (pread(file->cache, to, part, (off_t)(at % (file->slots * BLOCK))) != (ssize_t)part)
            return fail(WHY(&server.why, -EIO, "cannot read a download back"));
        at += part;
        to += part;
    }
    return (int)(at - (uint64_t)offset);
}

/* Serves the FUSE connection 'fd'.  Returns the exit status of the process. */
static int
serve(int fd)
{
    static const struct fuse_operations operations = {
        .getattr = on_getattr, .open = on_open, .release = on_release, .read = on_read
    };
    char name[] = "vsphere";
    char *argv[] = { name, NULL };
    struct fuse_args args = FUSE_ARGS_INIT(1, argv);
    char mounted[32];

    if (prctl(PR_SET_PDEATHSIG, SIGKILL))
        return 1;
    if (dup2(fd, JAIL_FUSE_FD) < 0)
        return 1;
    closefrom(JAIL_FUSE_FD + 1);
    vsphere_forked(server.client, &server.why);

    struct fuse *fuse = fuse_new(&args, &operations, sizeof operations, NULL);
    if (!fuse)
        return 1;

    /* libfuse takes such a path for a connection that is mounted already. */
    snprintf(mounted, sizeof mounted, "/dev/fd/%d", JAIL_FUSE_FD);
    if (fuse_mount(fuse, mounted))
        return 1;
    return fuse_loop(fuse) != 0;
}

int
web_files_open(struct web_files *files, struct vsphere *client, const json_t *vm,
               const char *scratch)
{
    void *shared = mmap(NULL, sizeof *files->failure, PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    *files = (struct web_files){ .failure = shared == MAP_FAILED ? NULL : shared };

    CLEANUP_CLOSE int fd = datastore_mount(&files->mount, client->why);
    if (fd < 0)
        return fd;

    if (!files->failure)
        return WHY_ERRNO(client->why, "cannot start a process");
    files->server = fork();
    if (files->server < 0)
        return WHY_ERRNO(client->why, "cannot start a process");
    if (files->server > 0)
        return 0;

    server = (typeof(server)){
        .client = client, .vm = vm, .scratch = scratch, .failure = files->failure
    };
    _exit(serve(fd));
}

void
web_files_close(struct web_files *files)
{
    if (files->server > 0 && !kill(files->server, SIGKILL))
        (void)waitpid(files->server, NULL, 0);
    datastore_close(&files->mount);
    if (files->failure)
        (void)munmap(files->failure, sizeof *files->failure);
}

int
web_files_explain(const struct web_files *files, int error, struct why *why)
{
    if (!files->failure || !files->failure->error || error == -ECANCELED)
        return error;
    return WHY(why, files->failure->error, "%s", files->failure->why.text);
}
