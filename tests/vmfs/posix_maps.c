/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Files in memory: mmap(), and programs run from the volume. */
#include "tests/vmfs/posix.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>

#define SIZE 20000

static void
private_maps(void)
{
    char data[4];
    make_file("f", 0644, SIZE);
    int fd = open("f", O_RDONLY);
    char *map = mmap(NULL, SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE, fd, 0);
    if (!posix_expect(map != MAP_FAILED, __FILE__, __LINE__, "a private map"))
        return;
    IS(map[0] == 'x' && map[SIZE - 1] == 'x' && map[SIZE] == 0);
    map[0] = 'y';
    IS(pread(fd, data, 4, 0) == 4 && data[0] == 'x');
    OK(munmap(map, SIZE));
    OK(close(fd));
}

static void
shared_maps(void)
{
    char data[4];
    make_file("f", 0644, SIZE);
    int fd = open("f", O_RDWR);
    char *map = mmap(NULL, SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED && !is_linux_6_6()) {     /* older ones have none of files that are not cached otherwise */
        FAILS(-1, ENODEV);
        return;
    }
    if (!posix_expect(map != MAP_FAILED, __FILE__, __LINE__, "a shared map"))
        return;
    IS(map[0] == 'x');
    map[0] = 'y';
    map[9000] = 'z';
    IS(pread(fd, data, 4, 0) == 4 && data[0] == 'y');           /* read() sees what the map has */
    IS(pwrite(fd, "w", 1, 1) == 1);
    IS(map[0] == 'y' && map[1] == 'w');                         /* and the map what write() did */
    OK(msync(map, SIZE, MS_SYNC));
    map[2] = 'v';
    OK(munmap(map, SIZE));
    OK(close(fd));
    fd = open("f", O_RDONLY);
    IS(pread(fd, data, 4, 0) == 4 && memcmp(data, "ywvx", 4) == 0);
    IS(pread(fd, data, 1, 9000) == 1 && data[0] == 'z');
    OK(close(fd));
    IS(stat_of("f").st_size == SIZE);
}

/* Maps a new file "f" of one page.  NULL: this kernel cannot. */
static volatile char *
map_page(int *ret_fd)
{
    make_file("f", 0644, 4096);
    *ret_fd = open("f", O_RDWR);
    char *map = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, *ret_fd, 0);
    if (map != MAP_FAILED)
        return map;
    IS(!is_linux_6_6());
    return NULL;
}

static void
sync_page(volatile char *map, int fd, char data[4096])
{
    OK(msync((void *)(uintptr_t)map, 4096, MS_SYNC));
    OK(fsync(fd));
    IS(pread(fd, data, 4096, 0) == 4096);
}

/* A child counts in the map while its parent writes other bytes of the page: both keep all. */
static void
stores_beside_writes(void)
{
    char data[4096];
    unsigned lost = 0;
    int fd, status;
    volatile char *map = map_page(&fd);
    if (!map)
        return;
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        alarm(120);
        for (char count = 'x'; map[3000] == count; map[3000] = count = (char)((count + 1) & 127))
            if (map[3001] == 'e')
                _exit(0);
        _exit(1);
    }
    for (off_t at = 0; at < 2000; at++)
        IS(pwrite(fd, "w", 1, at) == 1);
    map[3001] = 'e';
    IS(waitpid(pid, &status, 0) == pid && WIFEXITED(status) && WEXITSTATUS(status) == 0);
    sync_page(map, fd, data);
    for (unsigned at = 0; at < 2000; at++)
        lost += data[at] != 'w';
    if (!IS(lost == 0))
        printf("# %u writes are lost\n", lost);
    IS(data[2000] == 'x' && data[3000] == map[3000] && data[3001] == 'e');
    OK(close(fd));
}

/* Storing the value that a byte had when it was mapped is a change, too. */
static void
stores_of_earlier_values(void)
{
    char data[4096];
    int fd;
    volatile char *map = map_page(&fd);
    if (!map)
        return;
    map[1] = 'y';
    sync_page(map, fd, data);
    map[1] = 'x';
    sync_page(map, fd, data);
    IS(data[1] == 'x');
    IS(pwrite(fd, "w", 1, 2) == 1);
    map[2] = 'x';
    sync_page(map, fd, data);
    IS(data[2] == 'x');
    OK(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 10, 10));
    map[10] = 'x';
    sync_page(map, fd, data);
    IS(data[10] == 'x' && data[11] == 0);
    IS(map[200] == 'x');
    OK(ftruncate(fd, 100));
    OK(ftruncate(fd, 4096));
    map[200] = 'x';
    sync_page(map, fd, data);
    IS(data[200] == 'x' && data[201] == 0);
    OK(close(fd));
}

static char *
map_whole(const char *path, int *ret_fd)
{
    *ret_fd = open(path, O_RDWR);
    char *map = mmap(NULL, SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, *ret_fd, 0);
    if (map != MAP_FAILED)
        return map;
    IS(!is_linux_6_6());
    return NULL;
}

/* Stores all of 'state', as a program does that keeps it in memory.  Both hosts then read it. */
static void
save_state(char *map, const char *state, const int fds[2])
{
    char data[SIZE];
    memcpy(map, state, SIZE);
    OK(msync(map, SIZE, MS_SYNC));
    for (unsigned host = 0; host < 2; host++)
        IS(pread(fds[host], data, SIZE, 0) == SIZE && memcmp(data, state, SIZE) == 0);
}

void
posix_maps_between(const char *other)
{
    char path[4096], states[2][SIZE], data[4];
    int fds[2];
    make_file("f", 0644, SIZE);
    snprintf(path, sizeof path, "%s/f", other);
    char *maps[2] = { map_whole("f", &fds[0]), map_whole(path, &fds[1]) };
    if (!maps[0] || !maps[1])
        return;
    memcpy(states[0], maps[0], SIZE);
    memcpy(states[1], maps[1], SIZE);

    /* Each host changes bytes that the other stores unchanged; some pages do not change at all. */
    for (unsigned turn = 0; turn < 6; turn++) {
        for (size_t at = turn; at < SIZE; at += 7001)
            states[turn % 2][at] = (char)('a' + turn);
        save_state(maps[turn % 2], states[turn % 2], fds);
    }
    save_state(maps[0], states[0], fds);

    /* The other host uses write(), and this one does so in another page. */
    IS(pwrite(fds[1], states[1], SIZE, 0) == SIZE);
    IS(pwrite(fds[0], "w", 1, SIZE - 1) == 1);
    save_state(maps[0], states[0], fds);

    /* Pages that were not stored to stay the other host's. */
    IS(pwrite(fds[1], "next", 4, 4096) == 4);
    maps[0][0] = 'm';
    OK(msync(maps[0], SIZE, MS_SYNC));
    IS(pread(fds[1], data, 4, 4096) == 4 && memcmp(data, "next", 4) == 0);
    IS(pread(fds[1], data, 1, 0) == 1 && data[0] == 'm');
}

/* More pages than the daemon keeps copies of, and an end within a page. */
static void
large_maps(void)
{
    const size_t size = (40u << 20) + 100;
    char data = 0;
    int fd = open("f", O_CREAT | O_RDWR, 0644);
    OK(ftruncate(fd, (off_t)size));
    char *map = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED) {
        IS(!is_linux_6_6());
        return;
    }
    for (size_t at = 99; at < size; at += 4096)
        map[at] = (char)(1 + at % 101);
    OK(msync(map, size, MS_SYNC));
    OK(munmap(map, size));
    for (size_t at = 99; at < size; at += 4096)
        if (!IS(pread(fd, &data, 1, (off_t)at) == 1 && data == (char)(1 + at % 101)))
            break;
    IS(stat_of("f").st_size == (off_t)size);
    OK(close(fd));
}

static void
copy_program(const char *from, const char *to)
{
    char data[65536];
    ssize_t got;
    int in = open(from, O_RDONLY), out = open(to, O_CREAT | O_WRONLY, 0755);
    while ((got = read(in, data, sizeof data)) > 0)
        IS(write(out, data, (size_t)got) == got);
    OK(close(in));
    OK(close(out));
}

/* A program that was just copied can be run. */
static void
programs(void)
{
    int status;
    copy_program("/bin/true", "true");
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        execl("./true", "true", NULL);
        _exit(127);
    }
    IS(waitpid(pid, &status, 0) == pid && WIFEXITED(status) && WEXITSTATUS(status) == 0);
}

/* It runs as its owner, whoever starts it. */
static void
set_id_programs(void)
{
    char out[16] = "";
    int ends[2], status;
    copy_program("/usr/bin/id", "id");
    OK(chown("id", OTHER, ALIEN));
    OK(chmod("id", 04755));
    OK(pipe(ends));
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        if (dup2(ends[1], STDOUT_FILENO) < 0 || setgid(GROUP) || setuid(USER))
            _exit(126);
        execl("./id", "id", "-u", NULL);
        _exit(127);
    }
    IS(waitpid(pid, &status, 0) == pid && WIFEXITED(status) && WEXITSTATUS(status) == 0);
    OK(close(ends[1]));
    IS(read(ends[0], out, sizeof out - 1) > 0 && strtoul(out, NULL, 10) == OTHER);
    OK(close(ends[0]));
}

const struct posix_check posix_maps[] = {
    { "private maps", POSIX_USER, private_maps },
    { "shared maps", POSIX_USER, shared_maps },
    { "maps: stores beside writes", POSIX_USER, stores_beside_writes },
    { "maps: stores of earlier values", POSIX_USER, stores_of_earlier_values },
    { "maps: 40 MiB", POSIX_USER, large_maps },
    { "running programs", POSIX_USER, programs },
    { "programs that run as their owner", POSIX_ROOT, set_id_programs },
    { 0 },
};
