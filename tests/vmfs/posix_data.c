/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Data: appending, sizes, copying, large files. */
#include "tests/vmfs/posix.h"

#include <limits.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/uio.h>

static void
appending(void)
{
    char data[16] = { 0 };
    make_file("f", 0644, 3);
    int fd = open("f", O_RDWR | O_APPEND);
    IS(pwrite(fd, "end", 3, 0) == 3);           /* Linux: at the end all the same */
    IS(pread(fd, data, 16, 0) == 6 && memcmp(data, "xxxend", 6) == 0);
    OK(lseek(fd, 0, SEEK_SET));
    IS(write(fd, "more", 4) == 4);
    IS(lseek(fd, 0, SEEK_CUR) == 10);
    OK(truncate("f", 1));
    IS(write(fd, "y", 1) == 1);
    IS(pread(fd, data, 16, 0) == 2 && memcmp(data, "xy", 2) == 0);
    OK(close(fd));
}

#define LINES 300
#define LINE_BYTES 37

static bool
append_lines(void *arg)
{
    char line[LINE_BYTES];
    memset(line, *(char *)arg, sizeof line);
    int fd = open("log", O_WRONLY | O_APPEND);
    for (unsigned i = 0; i < LINES; i++)
        IS(write(fd, line, sizeof line) == sizeof line);
    return close(fd) == 0;
}

static bool
append_both(void *arg)
{
    (void)arg;
    char a = 'a', b = 'b';
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0)
        _exit(append_lines(&a) ? 0 : 1);
    return append_lines(&b);
}

/* Two processes append to one file: no line is lost or torn. */
static void
appending_from_two(void)
{
    char line[LINE_BYTES];
    unsigned count[2] = { 0 };
    make_file("log", 0644, 0);
    IS(in_child(append_both, NULL));
    for (unsigned i = 0; i < 100000 && stat_of("log").st_size < 2 * LINES * LINE_BYTES; i++)
        tick();
    int fd = open("log", O_RDONLY);
    while (read(fd, line, sizeof line) == sizeof line) {
        IS((line[0] == 'a' || line[0] == 'b') && memcmp(line, line + 1, sizeof line - 1) == 0);
        count[line[0] == 'b']++;
    }
    IS(count[0] == LINES && count[1] == LINES);
    OK(close(fd));
}

static void
sizes(void)
{
    char data[8192];
    make_file("f", 0644, 5000);
    int fd = open("f", O_RDWR);
    OK(ftruncate(fd, 10));
    OK(ftruncate(fd, 8192));
    IS(read(fd, data, sizeof data) == 8192 && data[9] == 'x' && data[10] == 0 && memcmp(data + 10, data + 11, 8181) == 0);
    IS(pread(fd, data, 10, 8192) == 0 && pread(fd, data, 10, 8190) == 2);
    FAILS(ftruncate(fd, -1), EINVAL);
    FAILS(lseek(fd, -1, SEEK_SET), EINVAL);
    FAILS(truncate(".", 0), EISDIR);
    FAILS(pread(fd, data, 10, -1), EINVAL);
    OK(close(fd));
    fd = open("f", O_RDONLY);
    FAILS(ftruncate(fd, 0), EINVAL);
    FAILS(write(fd, "x", 1), EBADF);
    OK(close(fd));
    fd = open(".", O_RDONLY);
    FAILS(read(fd, data, 1), EISDIR);
    OK(close(fd));
}

static void
pieces(void)
{
    char a[3], b[5000], c[4];
    struct iovec iov[3] = { { a, 3 }, { b, sizeof b }, { c, 4 } };
    memset(a, 'a', sizeof a);
    memset(b, 'b', sizeof b);
    memset(c, 'c', sizeof c);
    int fd = open("f", O_CREAT | O_RDWR, 0644);
    IS(writev(fd, iov, 3) == 5007);
    memset(b, 0, sizeof b);
    IS(preadv(fd, iov, 3, 0) == 5007 && a[2] == 'a' && b[0] == 'b' && b[4999] == 'b' && c[0] == 'c');
    IS(pwritev2(fd, iov, 1, -1, RWF_APPEND) == 3);
    IS(stat_of("f").st_size == 5010);
    IS(pwritev2(fd, iov, 1, 0, RWF_DSYNC) == 3);
    OK(close(fd));
    fd = open("f", O_WRONLY | O_SYNC);
    IS(write(fd, a, 3) == 3);
    OK(close(fd));
}

static void
copying(void)
{
    off_t from = 1000, to = 70000;
    char data[10000], expected[10000];
    make_file("a", 0644, 100000);
    int in = open("a", O_RDONLY), out = open("b", O_CREAT | O_RDWR, 0644);
    ssize_t copied = 0, got;
    while (copied < 10000 && (got = copy_file_range(in, &from, out, &to, (size_t)(10000 - copied), 0)) > 0)
        copied += got;
    IS(copied == 10000 && from == 11000 && to == 80000);
    IS(stat_of("b").st_size == 80000);
    memset(expected, 'x', sizeof expected);
    IS(pread(out, data, sizeof data, 70000) == sizeof data && memcmp(data, expected, sizeof data) == 0);
    IS(pread(out, data, 1, 69999) == 1 && data[0] == 0);
    FAILS(copy_file_range(out, NULL, in, NULL, 10, 0), EBADF);
    OK(close(in));
    OK(close(out));
}

/* 60 TiB of nothing but an end. */
static void
large_files(void)
{
    const off_t far = 60ll << 40;
    char data[2];
    int fd = open("f", O_CREAT | O_RDWR, 0644);
    OK(ftruncate(fd, far));
    IS(stat_of("f").st_size == far && stat_of("f").st_blocks == 0);
    IS(pwrite(fd, "z", 1, far) == 1);
    IS(pread(fd, data, 2, far - 1) == 2 && data[0] == 0 && data[1] == 'z');
    IS(stat_of("f").st_blocks <= 512);
    IS(lseek(fd, 0, SEEK_DATA) > far - 300000);
    OK(ftruncate(fd, 0));
    IS(stat_of("f").st_blocks == 0);
    OK(close(fd));
}

/* Every size that is accepted can be written up to its last byte. */
static void
largest_file(void)
{
    struct statvfs st;
    char data[2];
    OK(statvfs(".", &st));
    const off_t max = LLONG_MAX - (off_t)st.f_bsize + 1;
    int fd = open("f", O_CREAT | O_RDWR, 0644);
    FAILS(ftruncate(fd, LLONG_MAX), EFBIG);
    FAILS(ftruncate(fd, max + 1), EFBIG);
    FAILS(fallocate(fd, 0, max - 1, 2), EFBIG);
    FAILS(pwrite(fd, "z", 1, max), EFBIG);
    IS(stat_of("f").st_size == 0 && stat_of("f").st_blocks == 0);
    OK(ftruncate(fd, max));
    IS(pwrite(fd, "yz", 2, max - 1) == 1);
    IS(pread(fd, data, 2, max - 1) == 1 && data[0] == 'y');
    IS(stat_of("f").st_size == max);
    OK(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, LLONG_MAX));
    IS(stat_of("f").st_blocks == 0);
    OK(ftruncate(fd, 0));
    OK(close(fd));
}

/* What ulimit -f says. */
static void
limits(void)
{
    const struct rlimit limit = { 10000, 10000 };
    int fd = open("f", O_CREAT | O_RDWR, 0644);
    signal(SIGXFSZ, SIG_IGN);
    OK(setrlimit(RLIMIT_FSIZE, &limit));
    IS(pwrite(fd, "xx", 2, 9999) == 1);
    FAILS(pwrite(fd, "x", 1, 10000), EFBIG);
    FAILS(ftruncate(fd, 10001), EFBIG);
    FAILS(fallocate(fd, 0, 0, 20000), EFBIG);
    IS(stat_of("f").st_size == 10000);
    OK(close(fd));
}

static void
the_volume(void)
{
    struct statvfs st;
    OK(statvfs(".", &st));
    IS(st.f_namemax == 255 && st.f_bsize >= 4096 && st.f_frsize > 0);
    IS(st.f_blocks >= st.f_bfree && st.f_bfree >= st.f_bavail && st.f_bavail > 0);
    IS(pathconf(".", _PC_NAME_MAX) == 255 && pathconf(".", _PC_LINK_MAX) > 1);
    int fd = open(".", O_RDONLY);
    OK(fsync(fd));
    OK(syncfs(fd));
    OK(close(fd));
}

const struct posix_check posix_data[] = {
    { "appending", POSIX_BOTH, appending },
    { "appending from two processes", POSIX_USER, appending_from_two },
    { "sizes", POSIX_BOTH, sizes },
    { "reading and writing in pieces", POSIX_USER, pieces },
    { "copying within the kernel", POSIX_USER, copying },
    { "files of 60 TiB", POSIX_USER, large_files },
    { "the largest file", POSIX_USER, largest_file },
    { "limits of size", POSIX_BOTH, limits },
    { "what is said of the volume", POSIX_USER, the_volume },
    { 0 },
};
