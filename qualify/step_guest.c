/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The test guest: a boot sector that writes a record (judge.h) at each timer tick. */
#include "qualify/step.h"

#include "base/scope.h"
#include "qualify/judge.h"

#include <fcntl.h>
#include <string.h>

#define DISK "vms/" QUALIFY_NAME "/disk0.img"
#define SECTOR ((size_t)512)
#define RING_SECTOR 8
#define PLACES 8192
#define TEXT(number) #number
#define NUMBER(name) TEXT(name)

static _Alignas(4096) char buffer[PLACES * SECTOR];

#if defined(__x86_64__)
/* The record is at 0x8000, and the packet for INT 13h, function 43h, at 0x9000.  The number is
 * only in memory, so it starts again if a migration loses that.  A failed write stops it. */
/* clang-format off */
__asm__(
    ".pushsection .rodata\n"
    ".code16\n"
    "recorder_start:\n"
    "    xorw %ax, %ax\n"
    "    movw %ax, %ds\n"
    "    movw %ax, %ss\n"
    "    movw $0x7c00, %sp\n"
    "    sti\n"
    "    movl $0x4c415551, 0x8000\n" /* RECORD_MAGIC */
    "    movl $0, 0x8004\n"
    "    rdtsc\n"
    "    movl %eax, 0x8008\n"
    "1:  hlt\n"
    "    incl 0x8004\n"
    "    movl 0x8004, %eax\n"
    "    andl $(" NUMBER(PLACES) " - 1), %eax\n"
    "    addl $" NUMBER(RING_SECTOR) ", %eax\n"
    "    movw $0x9000, %si\n"
    "    movl $0x00010010, (%si)\n"
    "    movl $0x00008000, 4(%si)\n"
    "    movl %eax, 8(%si)\n"
    "    movl $0, 12(%si)\n"
    "    movw $0x4300, %ax\n"
    "    movb $0x80, %dl\n"
    "    int $0x13\n"
    "    jnc 1b\n"
    "2:  hlt\n"
    "    jmp 2b\n"
    "    .fill 510 - (. - recorder_start), 1, 0\n"
    "    .word 0xaa55\n"
    ".code64\n"
    ".popsection\n");
/* clang-format on */
extern const char recorder_start[SECTOR] __attribute__((visibility("hidden")));
#endif

bool
step_install_guest(struct step *step)
{
#if defined(__x86_64__)
    CLEANUP_CLOSE int fd = step_open_file(step, DISK, O_WRONLY);
    memcpy(buffer, recorder_start, SECTOR);
    return (fd >= 0 && pwrite(fd, buffer, RING_SECTOR * SECTOR, 0) > 0 && !fsync(fd)) ||
           step_error(step, "cannot write the guest's disk: %m");
#else
    return step_error(step, "the test guest needs an x86-64 host");
#endif
}

bool
step_read_guest(struct step *step)
{
    CLEANUP_CLOSE int fd = step_open_file(step, DISK, O_RDONLY);
    if (fd < 0 || pread(fd, buffer, sizeof buffer, RING_SECTOR * SECTOR) != sizeof buffer)
        return step_error(step, "cannot read the guest's disk: %m");
    return !json_object_update_new(step->op.result, judge_ring(buffer, PLACES, SECTOR));
}
