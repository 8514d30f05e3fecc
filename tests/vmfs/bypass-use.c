/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the shell in bypass-init.sh needs:
 *
 *      bypass-use call SOCKET CALL [JSON]              one call, its answer on standard output
 *      bypass-use hold SOCKET FILE PATH PROGRAM...     makes the bypass of FILE, which is PATH on the volume, and runs PROGRAM with its
 *                                                      disk's name in DISK, and as hypervisor/qemu/qemu.c has them for QEMU, the
 *                                                      descriptors in LOOP, READS and WRITES
 *      bypass-use load DISK                            writes to it and reads what it has written, until a signal comes; then reads
 *                                                      all of it.  0: everything was there; 1: something was not; 2: a write was refused
 *      bypass-use shut-out LUN                         takes all registrations but its own away, as who fences does
 *      bypass-use insist DISK                          writes to it, refused or not, until a signal comes.  0: some writes were refused, and
 *                                                      none after the first of these was taken
 */
#include "base/rpc.h"
#include "base/scope.h"
#include "lun/block/bypass.h"
#include "lun/lun.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <linux/fs.h>

#define BLOCK 4096u

static volatile sig_atomic_t ends;

static void
on_signal(int number)
{
    (void)number;
    ends = 1;
}

static json_t *
call(const char *socket, const char *verb, json_t *args)
{
    struct rpc_client *client;
    json_t *result = NULL;
    int err = rpc_client_open(socket, &client);
    if (err) {
        fprintf(stderr, "%s: %s\n", socket, bot_strerror(err));
        exit(1);
    }
    err = rpc_client_call(client, verb, args, 60000, NULL, &result);
    if (err) {
        fprintf(stderr, "%s: %s\n", verb, rpc_client_message(client));
        exit(1);
    }
    rpc_client_close(client);
    return result;
}

static int
run_call(char **argv)
{
    json_t *result = call(argv[0], argv[1], argv[2] ? json_loads(argv[2], 0, NULL) : NULL);
    json_dumpf(result, stdout, JSON_COMPACT | JSON_ENCODE_ANY);
    putchar('\n');
    return 0;
}

/* Says in the variable 'name' which descriptor it is, and leaves it open for the program. */
static void
give(const char *name, int fd)
{
    char number[16];
    snprintf(number, sizeof number, "%d", fd);
    setenv(name, number, 1);
    fcntl(fd, F_SETFD, 0);
}

static int
run_hold(char **argv)
{
    struct bypass bypass;
    struct stat st;
    char disk[64];
    json_t *answer = call(argv[0], "bypass.expect", json_pack("{s:s}", "path", argv[2]));
    const char *id = json_string_value(json_object_get(answer, "id"));
    if (!id) {
        printf("refused: %s\n", json_string_value(json_object_get(answer, "refused")));
        return 3;
    }
    int file = open(argv[1], O_RDWR | O_CLOEXEC);
    int err = file < 0 ? -errno : bypass_make(id, file, (uint32_t)json_integer_value(json_object_get(answer, "block_bytes")), &bypass);
    if (err || fstat(bypass.writes, &st)) {
        printf("no bypass: %s\n", bot_strerror(err));
        return 1;
    }
    close(file);
    give("WRITES", bypass.writes);
    give("READS", bypass.reads);
    give("LOOP", bypass.loop);
    snprintf(disk, sizeof disk, "/dev/dm-%u", minor(st.st_rdev));
    setenv("DISK", disk, 1);
    execvp(argv[3], argv + 3);
    perror(argv[3]);
    return 1;
}

/* --- load ------------------------------------------------------------------------------------------------------------------------ */

struct load {
    int fd;
    unsigned blocks;
    uint32_t *written;              /* the number that each block holds; 0: what was there */
    uint64_t *block;
    uint64_t wrong;
};

static bool
is_right(struct load *load, unsigned at)
{
    if (pread(load->fd, load->block, BLOCK, (off_t)at * BLOCK) != BLOCK) {
        printf("block %u cannot be read: %s\n", at, strerror(errno));
        return false;
    }
    for (unsigned i = 0; load->written[at] && i < BLOCK / 8; i++) {
        if (load->block[i] == ((uint64_t)at << 32 | load->written[at]))
            continue;
        printf("block %u has %llx at %u, not number %u\n", at, (unsigned long long)load->block[i], i * 8, load->written[at]);
        return false;
    }
    return true;
}

static int
run_load(char **argv)
{
    struct load load = { .fd = open(argv[0], O_RDWR | O_DIRECT) };
    uint64_t bytes, seed = 88172645463325252u;
    if (load.fd < 0 || ioctl(load.fd, BLKGETSIZE64, &bytes) || posix_memalign((void **)&load.block, BLOCK, BLOCK))
        return 1;
    load.blocks = (unsigned)(bytes / BLOCK);
    load.written = calloc(load.blocks, sizeof *load.written);
    for (uint32_t number = 1; !ends; number++) {
        seed ^= seed << 13, seed ^= seed >> 7, seed ^= seed << 17;
        unsigned at = (unsigned)(seed >> 16) % load.blocks, look = (unsigned)(seed >> 36) % load.blocks;
        for (unsigned i = 0; i < BLOCK / 8; i++)
            load.block[i] = (uint64_t)at << 32 | number;
        if (pwrite(load.fd, load.block, BLOCK, (off_t)at * BLOCK) != BLOCK) {
            printf("write %u refused: %s\n", number, strerror(errno));
            return 2;
        }
        load.written[at] = number;
        load.wrong += !is_right(&load, look);
    }
    for (unsigned at = 0; at < load.blocks; at++)
        load.wrong += !is_right(&load, at);
    return load.wrong != 0;
}

static int
run_insist(char **argv)
{
    int fd = open(argv[0], O_RDWR | O_DIRECT);
    uint64_t *block, taken = 0, refused = 0, late = 0;
    if (fd < 0 || posix_memalign((void **)&block, BLOCK, BLOCK))
        return 1;
    for (uint64_t number = 1; !ends; number++) {
        for (unsigned i = 0; i < BLOCK / 8; i++)
            block[i] = number;
        bool good = pwrite(fd, block, BLOCK, (off_t)(number % 64 * BLOCK)) == BLOCK;
        if (!good && refused++ == 0)
            printf("refused after %llu: %s\n", (unsigned long long)taken, strerror(errno));
        taken += good;
        late += good && refused;
        if (refused)
            usleep(2000);
    }
    printf("taken %llu, refused %llu, taken after that %llu\n", (unsigned long long)taken, (unsigned long long)refused,
           (unsigned long long)late);
    return refused == 0 || late > 0;
}

static int
run_shut_out(char **argv)
{
    static uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_options options = { .host_id = "33333333-3333-4333-8333-333333333333" };
    struct lun_queue_options tool = { .role = "tool" };
    struct lun *lun;
    struct lun_queue *queue;
    char why[256] = "";
    int err = lun_open(argv[0], &options, &lun, why, sizeof why);
    if (!err)
        err = lun_queue_open(lun, &tool, &queue);
    struct lun_pr pr = { .new_key = 0x333, .keys = keys }, held = { 0 };
    for (unsigned i = 0; !err && i < 3; i++)        /* the first ones may only be told of something */
        err = lun_run(queue, &(struct lun_io){ .op = LUN_PR_REGISTER, .pr = &pr }) == BOT_EATTENTION && i < 2 ? 0 : err;
    if (!err)
        err = lun_run(queue, &(struct lun_io){ .op = LUN_PR_READ_KEYS, .pr = &pr });
    if (err >= 0)
        err = lun_run(queue, &(struct lun_io){ .op = LUN_PR_READ_RESERVATION, .pr = &held });
    for (unsigned i = 0; err >= 0 && i < pr.key_count; i++) {
        struct lun_pr preempt = { .key = 0x333, .victim = keys[i], .type = held.type };
        unsigned first = 0;
        while (keys[first] != keys[i])
            first++;
        if (keys[i] == 0x333 || first < i)      /* ours; another path's, which went with the first one's */
            continue;
        err = lun_run(queue, &(struct lun_io){ .op = LUN_PR_PREEMPT, .pr = &preempt });
        printf("key %llx: %s\n", (unsigned long long)keys[i], bot_strerror(err));
    }
    if (err < 0)
        printf("%s %s\n", why, bot_strerror(err));
    return err < 0;
}

int
main(int argc, char **argv)
{
    signal(SIGTERM, on_signal);
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (argc > 3 && strcmp(argv[1], "call") == 0)
        return run_call(argv + 2);
    if (argc > 5 && strcmp(argv[1], "hold") == 0)
        return run_hold(argv + 2);
    if (argc == 3 && strcmp(argv[1], "shut-out") == 0)
        return run_shut_out(argv + 2);
    if (argc == 3 && strcmp(argv[1], "insist") == 0)
        return run_insist(argv + 2);
    return argc == 3 && strcmp(argv[1], "load") == 0 ? run_load(argv + 2) : 64;
}
