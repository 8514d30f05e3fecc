/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Process 1 of the demo's guest: a witness of what a disk keeps.
 *
 * It loads the kernel modules listed in /modules/order, brings eth0 up, finds the last record on its disk and then appends
 * numbered records, one per 4 KiB block: written with O_DIRECT, flushed, and only then named on the console.  So a number on a
 * console that is not on the disk is a lost write, and lab/demo-check.c can tell.
 *
 *      block n of the disk = record n: lab/record.h
 *
 * Console lines:  "guest: booted BOOT first N" once, then "record N BOOT N" for each.  A line that is being printed when the guest
 * moves begins on one host's console and ends on the next one's, behind whatever was cut off there earlier: "record 2130 BOOT 30".
 * Kernel command line: guest.ip=ADDRESS guest.pause_ms=N (between records, default 10) guest.disk=DEVICE (default /dev/vda)
 * guest.second=DEVICE (gets each record after the first disk has it).  TCP port 7 opens when it has read its disk.
 */
#include "lab/record.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static void __attribute__((noreturn, format(printf, 1, 2)))
die(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fputs("guest: FAILED: ", stdout);
    vprintf(format, args);
    printf(": %s\n", strerror(errno));
    va_end(args);
    sync();
    reboot(RB_POWER_OFF);
    for (;;)
        pause();
}

static void
load_modules(void)
{
    FILE *order = fopen("/modules/order", "re");
    if (!order)
        die("/modules/order");
    char name[256], path[300];
    while (fscanf(order, "%255s", name) == 1) {
        snprintf(path, sizeof path, "/modules/%s", name);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0 || syscall(SYS_finit_module, fd, "", 0) < 0)
            die("module %s", name);
        close(fd);
    }
    fclose(order);
}

/* Copies the value of 'key' on the kernel's command line into 'to'; "" if it is not there. */
static void
command_line(const char *key, char *to, size_t size)
{
    char line[2048];
    *to = 0;
    FILE *file = fopen("/proc/cmdline", "re");
    if (!file)
        die("/proc/cmdline");
    if (!fgets(line, sizeof line, file))
        die("/proc/cmdline");
    fclose(file);
    size_t length = strlen(key);
    for (char *rest = line, *word; (word = strsep(&rest, " \n")) != NULL;)
        if (strncmp(word, key, length) == 0 && word[length] == '=')
            snprintf(to, size, "%s", word + length + 1);
}

static void
network_up(const char *address)
{
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct ifreq request = { .ifr_name = "eth0" };
    struct sockaddr_in *to = (struct sockaddr_in *)&request.ifr_addr;
    to->sin_family = AF_INET;
    if (fd < 0 || inet_pton(AF_INET, address, &to->sin_addr) != 1 || ioctl(fd, SIOCSIFADDR, &request) < 0)
        die("address %s", address);
    inet_pton(AF_INET, "255.255.255.0", &to->sin_addr);
    if (ioctl(fd, SIOCSIFNETMASK, &request) < 0)
        die("netmask");
    request.ifr_flags = IFF_UP;
    if (ioctl(fd, SIOCSIFFLAGS, &request) < 0)
        die("eth0 up");
    close(fd);
}

/* The kernel accepts connections for a recovery drill.  Nothing reads them. */
static void
open_port(void)
{
    const struct sockaddr_in any = { .sin_family = AF_INET, .sin_port = htons(7) };
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&any, sizeof any) < 0 || listen(fd, 16) < 0)
        die("port 7");
}

/* Finds the first block without a valid record of its number.  Records are written in order, so the blocks are valid up to
 * some number and never after it: binary search, then a look backwards is not needed. */
static uint64_t
first_free(int fd, uint8_t *block, uint64_t blocks)
{
    uint64_t low = 0, high = blocks;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (pread(fd, block, RECORD_BYTES, (off_t)(middle * RECORD_BYTES)) != RECORD_BYTES)
            die("read of block %llu", (unsigned long long)middle);
        if (record_valid(block, middle))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void
boot_id(char to[40])
{
    int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    ssize_t got = fd < 0 ? -1 : read(fd, to, 36);
    if (got != 36)
        die("boot id");
    to[36] = 0;
    close(fd);
}

int
main(void)
{
    mkdir("/proc", 0755);
    mkdir("/sys", 0755);
    mkdir("/dev", 0755);
    if (mount("proc", "/proc", "proc", 0, NULL) < 0 || mount("sysfs", "/sys", "sysfs", 0, NULL) < 0)
        die("mount");
    mount("dev", "/dev", "devtmpfs", 0, NULL);  /* the kernel may have done it */
    setvbuf(stdout, NULL, _IOLBF, 0);
    load_modules();

    char text[64], boot[40];
    command_line("guest.ip", text, sizeof text);
    if (*text)
        network_up(text);
    command_line("guest.pause_ms", text, sizeof text);
    long pause_ms = *text ? strtol(text, NULL, 10) : 10;
    boot_id(boot);

    command_line("guest.disk", text, sizeof text);
    const char *disk = *text ? text : "/dev/vda";
    int fd;
    /* A Xen disk appears some time after its module is loaded. */
    for (int tries = 0; (fd = open(disk, O_RDWR | O_DIRECT | O_CLOEXEC)) < 0 && tries < 300; tries++)
        usleep(100000);
    if (fd < 0)
        die("%s", disk);
    off_t size = lseek(fd, 0, SEEK_END);
    uint64_t blocks = (uint64_t)size / RECORD_BYTES;
    uint8_t *block = aligned_alloc(4096, RECORD_BYTES);
    if (!block)
        die("memory");
    uint64_t number = first_free(fd, block, blocks);
    open_port();
    printf("guest: booted %s first %llu\n", boot, (unsigned long long)number);

    command_line("guest.second", text, sizeof text);
    int second = *text ? open(text, O_RDWR | O_DIRECT | O_CLOEXEC) : -1;
    if (*text && second < 0)
        die("%s", text);
    if (second >= 0)
        number = first_free(second, block, blocks);

    struct timespec pause_time = { pause_ms / 1000, pause_ms % 1000 * 1000000 };
    for (; number < blocks; number++) {
        record_make(block, number, boot);
        if (pwrite(fd, block, RECORD_BYTES, (off_t)(number * RECORD_BYTES)) != RECORD_BYTES || fdatasync(fd) < 0)
            die("write of record %llu", (unsigned long long)number);
        if (second >= 0 && (pwrite(second, block, RECORD_BYTES, (off_t)(number * RECORD_BYTES)) != RECORD_BYTES || fdatasync(second) < 0))
            die("second write of record %llu", (unsigned long long)number);
        printf("record %llu %s %llu\n", (unsigned long long)number, boot, (unsigned long long)number);
        nanosleep(&pause_time, NULL);
    }
    puts("guest: disk full, nothing left to do");
    for (;;)
        pause();
}
