/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What test-mount.sh and test-snapshots.sh do to mounted volumes:
 *
 *      exercise model FILE SEED STEPS [direct]     random I/O on FILE against a model in memory
 *      exercise align FILE                         what O_DIRECT must refuse
 *      exercise names DIR WHO SEED STEPS           makes, renames and removes names of its own; prints those that are left
 *      exercise log DIR LOG SEED                   writes and syncs for ever; what was synced is noted in LOG, elsewhere
 *      exercise check DIR LOG                      everything noted is there
 *      exercise super LUN version|incompat|ro_compat|crc       changes all copies of the superblock
 *      exercise epoch LUN INODE NUMBER             presets the number of the file's next snapshot; not while it is mounted
 *      exercise pieces FILE COUNT BYTE [check]     writes a block full of BYTE into every other cluster, or looks whether it is there
 *      exercise attribute FILE NAME [set]          prints an extended attribute, or sets it to what comes in
 *      exercise hold FILE                          opens FILE, unlinks it, says "held", waits for a line, checks it
 */
#include "base/crc32c.h"
#include "base/scope.h"
#include "vmfs/format/format.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define MUST(what)                                                                                                      \
    do {                                                                                                                \
        if (!(what)) {                                                                                                  \
            fprintf(stderr, "%s:%d: %s: %s\n", __FILE__, __LINE__, #what, strerror(errno));                             \
            exit(1);                                                                                                    \
        }                                                                                                               \
    } while (0)

static uint64_t seed = 1;

static uint64_t
some(uint64_t n)
{
    /* xorshift64* (Marsaglia, Vigna) */
    seed ^= seed >> 12;
    seed ^= seed << 25;
    seed ^= seed >> 27;
    return (seed * 0x2545f4914f6cdd1dull >> 16) % n;
}

/* --- model ---------------------------------------------------------------------------------------------------------------- */

#define MODEL_MAX (6u << 20)

struct model {
    int fd;
    uint8_t *data, *buffer;         /* buffer: aligned */
    uint64_t size, align;
};

static uint64_t
somewhere(const struct model *m)
{
    static const uint32_t to[] = { 1, 512, 4096, 65536 };
    uint64_t align = to[some(ARRAY_SIZE(to))];
    return ROUND_DOWN(some(MODEL_MAX), align < m->align ? m->align : align);
}

static void
model_write(struct model *m)
{
    uint64_t from = somewhere(m), size = ROUND_UP(1 + some(some(2) ? 300000 : 9000), m->align);
    for (uint64_t i = 0; i < size; i++)
        m->buffer[i] = (uint8_t)some(256);
    MUST(pwrite(m->fd, m->buffer, size, (off_t)from) == (ssize_t)size);
    memcpy(m->data + from, m->buffer, size);
    if (from + size > m->size)
        m->size = from + size;
}

static void
model_read(struct model *m)
{
    uint64_t from = somewhere(m), size = ROUND_UP(1 + some(300000), m->align);
    uint64_t expected = from >= m->size ? 0 : m->size - from < size ? m->size - from : size;
    MUST(pread(m->fd, m->buffer, size, (off_t)from) == (ssize_t)expected);
    MUST(memcmp(m->buffer, m->data + from, expected) == 0);
}

static void
model_size(struct model *m)
{
    uint64_t size = somewhere(m);
    MUST(ftruncate(m->fd, (off_t)size) == 0);
    if (size < m->size)
        memset(m->data + size, 0, m->size - size);
    m->size = size;
}

static void
model_space(struct model *m)
{
    static const int modes[] = { 0, FALLOC_FL_KEEP_SIZE, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, FALLOC_FL_ZERO_RANGE };
    int mode = modes[some(ARRAY_SIZE(modes))];
    uint64_t from = somewhere(m), size = 1 + some(400000);
    MUST(fallocate(m->fd, mode, (off_t)from, (off_t)size) == 0);
    if (mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
        memset(m->data + from, 0, size);
    if (!(mode & FALLOC_FL_KEEP_SIZE) && from + size > m->size)
        m->size = from + size;
}

static void
run_model(const char *path, unsigned steps, bool direct)
{
    struct model m = { .align = direct ? 512 : 1 };
    m.data = calloc(1, 2 * MODEL_MAX);
    m.buffer = aligned_alloc(4096, 1 << 20);
    MUST(m.data && m.buffer);
    m.fd = open(path, O_RDWR | O_CREAT | O_TRUNC | (direct ? O_DIRECT : 0), 0600);
    MUST(m.fd >= 0);
    for (unsigned i = 0; i < steps; i++) {
        switch (some(12)) {
        case 0:
            model_size(&m);
            break;
        case 1: case 2:
            model_space(&m);
            break;
        case 3: case 4: case 5:
            model_read(&m);
            break;
        case 6:
            MUST(fsync(m.fd) == 0);
            break;
        default:
            model_write(&m);
        }
    }
    struct stat st;
    MUST(fstat(m.fd, &st) == 0 && (uint64_t)st.st_size == m.size);
    close(m.fd);
    m.fd = open(path, O_RDONLY);
    for (uint64_t at = 0; at < m.size; at += 1 << 20) {
        ssize_t n = pread(m.fd, m.buffer, 1 << 20, (off_t)at);
        MUST(n > 0 && memcmp(m.buffer, m.data + at, (size_t)n) == 0);
    }
    close(m.fd);
    free(m.data);
    free(m.buffer);
}

static void
run_align(const char *path)
{
    char *buffer = aligned_alloc(4096, 8192);
    int fd = open(path, O_RDWR | O_CREAT | O_DIRECT, 0600);
    MUST(fd >= 0 && buffer);
    memset(buffer, 1, 8192);
    MUST(pwrite(fd, buffer, 8192, 0) == 8192);
    MUST(pread(fd, buffer, 1, 0) < 0 && errno == EINVAL);
    MUST(pread(fd, buffer, 512, 1) < 0 && errno == EINVAL);
    MUST(pwrite(fd, buffer, 100, 0) < 0 && errno == EINVAL);
    MUST(pwrite(fd, buffer, 4096, 77) < 0 && errno == EINVAL);
    MUST(pread(fd, buffer, 512, 512) == 512);
    MUST(pread(fd, buffer, 4096, 8192) == 0);
    close(fd);
    free(buffer);
}

/* --- names ------------------------------------------------------------------------------------------------------------------ */

#define NAMES 60

static void
run_names(const char *dir, const char *who, unsigned steps)
{
    bool there[NAMES] = { false };
    char from[512], to[512];
    for (unsigned i = 0; i < steps; i++) {
        unsigned a = (unsigned)some(NAMES), b = (unsigned)some(NAMES);
        snprintf(from, sizeof from, "%s/%s-%u", dir, who, a);
        snprintf(to, sizeof to, "%s/%s-%u", dir, who, b);
        switch (some(3)) {
        case 0: {
            int fd = open(from, O_RDWR | O_CREAT | O_EXCL, 0600);
            MUST(there[a] ? fd < 0 && errno == EEXIST : fd >= 0);
            if (fd >= 0)
                close(fd);
            there[a] = true;
            break;
        }
        case 1:
            MUST(there[a] ? unlink(from) == 0 : unlink(from) < 0 && errno == ENOENT);
            there[a] = false;
            break;
        case 2:
            MUST(there[a] ? rename(from, to) == 0 : rename(from, to) < 0 && errno == ENOENT);
            if (there[a] && a != b) {
                there[b] = true;
                there[a] = false;
            }
            break;
        }
    }
    for (unsigned i = 0; i < NAMES; i++)
        if (there[i])
            printf("%s-%u\n", who, i);
}

/* --- what was synced is there ------------------------------------------------------------------------------------------------- */

#define LOG_FILES  6
#define LOG_BLOCKS 2048             /* of 4 KiB in each file */

static void
log_block(uint8_t *block, unsigned file, unsigned n, unsigned version)
{
    memset(block, 0, 4096);
    for (unsigned i = 0; i < 4096; i += 64)
        snprintf((char *)block + i, 64, "file %u block %u version %u at %u", file, n, version, i);
}

/* The log is ours alone and elsewhere: what is in it was synced before.  Ends with the first error. */
static void
run_log(const char *dir, const char *log)
{
    static unsigned versions[LOG_FILES][LOG_BLOCKS];
    char path[512];
    uint8_t *block = aligned_alloc(4096, 4096);
    int fds[LOG_FILES], out = open(log, O_WRONLY | O_CREAT | O_APPEND, 0600), top = open(dir, O_RDONLY | O_DIRECTORY);
    MUST(out >= 0 && block && top >= 0);
    for (unsigned i = 0; i < LOG_FILES; i++) {
        snprintf(path, sizeof path, "%s/log-%u", dir, i);
        fds[i] = open(path, O_RDWR | O_CREAT | (i % 2 ? O_DIRECT : 0), 0600);
        if (fds[i] < 0)
            return;
    }
    for (unsigned names = 0;; names++) {
        unsigned file = (unsigned)some(LOG_FILES), count = 1 + (unsigned)some(8), done[8], n = 0;
        for (; n < count; n++) {
            done[n] = (unsigned)some(LOG_BLOCKS);
            log_block(block, file, done[n], versions[file][done[n]] + 1);
            if (pwrite(fds[file], block, 4096, done[n] * 4096) != 4096)
                return;
            versions[file][done[n]]++;
        }
        if (fsync(fds[file]))
            return;
        for (unsigned i = 0; i < n; i++)
            MUST(dprintf(out, "w %u %u %u\n", file, done[i], versions[file][done[i]]) > 0);
        if (names % 4)
            continue;
        snprintf(path, sizeof path, "%s/name-%u", dir, names);
        int fd = open(path, O_WRONLY | O_CREAT | O_EXCL, 0600);
        if (fd < 0 || fsync(fd) || close(fd) || fsync(top))
            return;
        MUST(dprintf(out, "n %u\n", names) > 0);
    }
}

static void
run_check(const char *dir, const char *log)
{
    static unsigned versions[LOG_FILES][LOG_BLOCKS];
    char line[128], path[512];
    uint8_t *block = malloc(4096), *expected = malloc(4096);
    FILE *in = fopen(log, "r");
    unsigned a, b, c, checked = 0;
    MUST(in && block && expected);
    while (fgets(line, sizeof line, in)) {
        if (sscanf(line, "w %u %u %u", &a, &b, &c) == 3) {
            versions[a][b] = c;
        } else if (sscanf(line, "n %u", &a) == 1) {
            snprintf(path, sizeof path, "%s/name-%u", dir, a);
            MUST(access(path, F_OK) == 0);
        }
    }
    for (unsigned file = 0; file < LOG_FILES; file++) {
        snprintf(path, sizeof path, "%s/log-%u", dir, file);
        int fd = open(path, O_RDONLY);
        for (unsigned n = 0; n < LOG_BLOCKS; n++) {
            if (!versions[file][n])
                continue;
            MUST(fd >= 0 && pread(fd, block, 4096, n * 4096) == 4096);
            /* Of what was not yet synced, a newer version may be there, but a whole one. */
            MUST(sscanf((char *)block, "file %u block %u version %u", &a, &b, &c) == 3);
            MUST(a == file && b == n && c >= versions[file][n]);
            log_block(expected, file, n, c);
            MUST(memcmp(block, expected, 4096) == 0);
            checked++;
        }
        if (fd >= 0)
            close(fd);
    }
    fclose(in);
    printf("%u blocks\n", checked);
}

/* --- superblocks, open files --------------------------------------------------------------------------------------------------- */

static void
run_epoch(const char *lun, off_t number, uint32_t epoch)
{
    CLEANUP_CLOSE int fd = open(lun, O_RDWR);
    struct vmfs_disk_inode inode;
    MUST(fd >= 0 && pread(fd, &inode, sizeof inode, (number + 1) * VMFS_BLOCK_BYTES) == sizeof inode);
    inode.epoch = htole32(epoch);
    inode.header.crc = 0;
    inode.header.crc = htole32(crc32c(&inode, sizeof inode));
    MUST(pwrite(fd, &inode, sizeof inode, (number + 1) * VMFS_BLOCK_BYTES) == sizeof inode);
}

static void
run_super(const char *lun, const char *what)
{
    int fd = open(lun, O_RDWR);
    struct stat st;
    MUST(fd >= 0 && fstat(fd, &st) == 0);
    union {
        struct vmfs_disk_super super;
        uint8_t data[VMFS_BLOCK_BYTES];
    } block;
    uint64_t last = 0;
    for (unsigned i = 0; i < 3; i++) {
        uint64_t at = i == 0 ? VMFS_SUPER0_OFFSET : i == 1 ? VMFS_SUPER1_OFFSET : last;
        MUST(pread(fd, &block, sizeof block, (off_t)at) == sizeof block);
        last = le64toh(block.super.super2_offset);
        if (strcmp(what, "version") == 0)
            block.super.header.version = htole16(VMFS_VERSION + 1);
        else if (strcmp(what, "incompat") == 0)
            block.super.incompat = htole64(1ull << 40);
        else if (strcmp(what, "ro_compat") == 0)
            block.super.ro_compat = htole64(1ull << 40);
        else if (strcmp(what, "block_bytes") == 0)
            block.super.block_bytes = htole32(le32toh(block.super.block_bytes) == 512 ? 4096 : 512);
        else
            block.data[200] ^= 1;
        if (strcmp(what, "crc") != 0) {
            block.super.header.crc = 0;
            block.super.header.crc = htole32(crc32c(&block, sizeof block));
        }
        MUST(pwrite(fd, &block, sizeof block, (off_t)at) == sizeof block);
    }
    close(fd);
}

static void
run_hold(const char *path)
{
    char line[16], data[5] = "", *got;
    int fd = open(path, O_RDWR | O_CREAT, 0600);
    MUST(fd >= 0 && pwrite(fd, "abcd", 4, 1 << 20) == 4 && unlink(path) == 0 && fsync(fd) == 0);
    puts("held");
    fflush(stdout);
    got = fgets(line, sizeof line, stdin);
    MUST(got && pread(fd, data, 4, 1 << 20) == 4 && strcmp(data, "abcd") == 0);
}

/* --- a file in many pieces --------------------------------------------------------------------------------------------------- */

static void
run_pieces(const char *path, unsigned count, char byte, bool check)
{
    char block[4096], there[4096];
    int fd = open(path, O_RDWR | O_CREAT, 0600);
    MUST(fd >= 0);
    memset(block, byte, sizeof block);
    for (unsigned i = 0; i < count; i++) {
        off_t offset = (off_t)i * 2 * 65536;
        if (check)
            MUST(pread(fd, there, sizeof there, offset) == sizeof there && memcmp(there, block, sizeof there) == 0);
        else
            MUST(pwrite(fd, block, sizeof block, offset) == sizeof block);
    }
    MUST(fsync(fd) == 0 && close(fd) == 0);
}

static void
run_attribute(const char *path, const char *name, bool set)
{
    char value[256];
    ssize_t size = set ? read(0, value, sizeof value) : getxattr(path, name, value, sizeof value);
    MUST(size >= 0);
    MUST((set ? setxattr(path, name, value, (size_t)size, 0) : write(1, value, (size_t)size)) >= 0);
}

int
main(int argc, char **argv)
{
    const char *what = argc > 2 ? argv[1] : "";
    if (strcmp(what, "model") == 0 && argc >= 5) {
        seed = strtoull(argv[3], NULL, 10) * 2 + 1;
        run_model(argv[2], (unsigned)atoi(argv[4]), argc > 5);
    } else if (strcmp(what, "align") == 0) {
        run_align(argv[2]);
    } else if (strcmp(what, "names") == 0 && argc == 6) {
        seed = strtoull(argv[4], NULL, 10) * 2 + 1;
        run_names(argv[2], argv[3], (unsigned)atoi(argv[5]));
    } else if (strcmp(what, "log") == 0 && argc == 5) {
        seed = strtoull(argv[4], NULL, 10) * 2 + 1;
        run_log(argv[2], argv[3]);
    } else if (strcmp(what, "check") == 0 && argc == 4) {
        run_check(argv[2], argv[3]);
    } else if (strcmp(what, "super") == 0 && argc == 4) {
        run_super(argv[2], argv[3]);
    } else if (strcmp(what, "epoch") == 0 && argc == 5) {
        run_epoch(argv[2], atoll(argv[3]), (uint32_t)atoll(argv[4]));
    } else if (strcmp(what, "pieces") == 0 && argc >= 5) {
        run_pieces(argv[2], (unsigned)atoi(argv[3]), argv[4][0], argc > 5);
    } else if (strcmp(what, "attribute") == 0 && argc >= 4) {
        run_attribute(argv[2], argv[3], argc > 4);
    } else if (strcmp(what, "hold") == 0) {
        run_hold(argv[2]);
    } else {
        fprintf(stderr, "exercise: what?\n");
        return 2;
    }
    return 0;
}
