/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Trying KVM.  The boot sector below is put on a floppy image in memory; QEMU runs it as a process of its own with a
 * time limit and is killed after it.  Exit status EXIT_GOOD comes from the guest only (isa-debug-exit: status = 2 *
 * value + 1).
 */
#include "hypervisor/qemu/accel.h"

#include "base/clock.h"
#include "base/process.h"
#include "base/scope.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <time.h>

#define FLOPPY_BYTES 1474560
#define EXIT_GOOD (2 * 0x2a + 1)

#if defined(__x86_64__)
/* Loaded at 0x7c00 in real mode by the BIOS.  Page tables at 0x1000 (PML4), 0x2000 (PDPT), 0x3000 (PD) map the first
 * 2 MiB as they are.  Intel SDM volume 3, 9.9 "Mode switching" and 10.8.5 "Initializing IA-32e mode". */
__asm__(
    ".pushsection .rodata\n"
    ".code16\n"
    "accel_boot_start:\n"
    "    cli\n"
    "    xorw %ax, %ax\n"
    "    movw %ax, %ds\n"
    "    movw %ax, %es\n"
    "    movw %ax, %ss\n"
    "    movw $0x7c00, %sp\n"
    "    cld\n"
    "    movw $0x1000, %di\n"
    "    movw $0x1800, %cx\n"
    "    rep stosw\n"
    "    movw $0x2003, 0x1000\n"
    "    movw $0x3003, 0x2000\n"
    "    movw $0x0083, 0x3000\n"
    "    lgdt accel_boot_gdtr - accel_boot_start + 0x7c00\n"
    "    movl %cr0, %eax\n"
    "    orl $1, %eax\n"                            /* CR0.PE: protected mode */
    "    movl %eax, %cr0\n"
    "    ljmp $8, $(accel_boot_32 - accel_boot_start + 0x7c00)\n"
    ".code32\n"
    "accel_boot_32:\n"
    "    movw $16, %ax\n"
    "    movw %ax, %ds\n"
    "    movw %ax, %ss\n"
    "    movl %cr4, %eax\n"
    "    orl $0x20, %eax\n"                         /* CR4.PAE */
    "    movl %eax, %cr4\n"
    "    movl $0x1000, %eax\n"
    "    movl %eax, %cr3\n"
    "    movl $0xc0000080, %ecx\n"                  /* EFER.LME: long mode */
    "    rdmsr\n"
    "    orl $0x100, %eax\n"
    "    wrmsr\n"
    "    movl %cr0, %eax\n"
    "    orl $0x80000000, %eax\n"                   /* CR0.PG: paging */
    "    movl %eax, %cr0\n"
    "    ljmp $24, $(accel_boot_64 - accel_boot_start + 0x7c00)\n"
    ".code64\n"
    "accel_boot_64:\n"
    "    movl $20000000, %ecx\n"
    "1:  decl %ecx\n"
    "    jnz 1b\n"
    "    movw $0x501, %dx\n"
    "    movb $0x2a, %al\n"
    "    outb %al, %dx\n"
    "2:  hlt\n"
    "    jmp 2b\n"
    "    .balign 8\n"
    "accel_boot_gdt:\n"
    "    .quad 0\n"
    "    .quad 0x00cf9a000000ffff\n"                /* 8: 32-bit code */
    "    .quad 0x00cf92000000ffff\n"                /* 16: data */
    "    .quad 0x00af9a000000ffff\n"                /* 24: 64-bit code */
    "accel_boot_gdtr:\n"
    "    .word accel_boot_gdtr - accel_boot_gdt - 1\n"
    "    .long accel_boot_gdt - accel_boot_start + 0x7c00\n"
    "    .org accel_boot_start + 510\n"
    "    .word 0xaa55\n"
    ".popsection\n");
extern const unsigned char accel_boot_start[512];
static const unsigned char *const boot_sector = accel_boot_start;
#else
static const unsigned char *const boot_sector = NULL;
#endif

const char *
accel_name(enum accel accel)
{
    return accel == ACCEL_KVM ? "kvm" : "tcg";
}

/* --- trying ------------------------------------------------------------------------------------------------------- */

/* Returns a file in memory with the floppy image, or -errno. */
static int
make_floppy(void)
{
    int fd = memfd_create("botella-accel", MFD_CLOEXEC);
    if (fd < 0)
        return -errno;
    if (ftruncate(fd, FLOPPY_BYTES) || pwrite(fd, boot_sector, 512, 0) != 512) {
        int error = -errno;
        close(fd);
        return error;
    }
    return fd;
}

/* Takes the last line of 'messages' as what QEMU said. */
static void
last_line(int messages, char *to, size_t size)
{
    char text[1024];
    ssize_t got = pread(messages, text, sizeof text - 1, 0);
    text[got > 0 ? got : 0] = '\0';
    for (char *end = text + strlen(text); end > text && end[-1] == '\n';)
        *--end = '\0';
    char *line = strrchr(text, '\n');
    snprintf(to, size, "%.*s", (int)size - 1, line ? line + 1 : text);
}

static void __attribute__((format(printf, 2, 3)))
because(struct accel_verdict *verdict, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(verdict->why, sizeof verdict->why, format, args);
    va_end(args);
}

/* The CPU time of all its threads; 0 if that is unknown. */
static uint64_t
cpu_ms(pid_t pid)
{
    struct timespec used;
    clockid_t clock;
    if (clock_getcpuclockid(pid, &clock) || clock_gettime(clock, &used))
        return 0;
    return (uint64_t)used.tv_sec * 1000 + (uint64_t)used.tv_nsec / NS_PER_MS;
}

static int
run_qemu(const char *qemu, enum accel accel, uint32_t limit_ms, struct accel_verdict *verdict)
{
    CLEANUP_CLOSE int floppy = make_floppy();
    CLEANUP_CLOSE int messages = memfd_create("botella-accel-messages", MFD_CLOEXEC);
    if (floppy < 0 || messages < 0)
        return floppy < 0 ? floppy : -errno;
    char *const argv[] = {
        (char *)qemu, (char *)"-nodefaults", (char *)"-no-user-config", (char *)"-display", (char *)"none",
        (char *)"-machine", (char *)"pc", (char *)"-accel", (char *)accel_name(accel), (char *)"-m", (char *)"32",
        (char *)"-drive", (char *)"file=/proc/self/fd/3,format=raw,if=floppy",
        (char *)"-device", (char *)"isa-debug-exit,iobase=0x501,iosize=1",
        (char *)"-sandbox", (char *)"on,spawn=deny", NULL,
    };
    uint64_t begin = clock_now_ms();
    struct process process = PROCESS_NONE;
    int error = process_start(&(struct process_options){ .argv = argv, .fds = &floppy, .fd_count = 1,
                                                         .output = messages, .dies_with_caller = true },
                              &process);
    if (error)
        return error;
    int status = -1;
    bool ended = process_wait(&process, limit_ms, &status);
    verdict->took_ms = clock_now_ms() - begin;
    if (!ended) {
        verdict->conclusive = cpu_ms(process.pid) >= limit_ms / 5;
        (void)process_signal(&process, SIGKILL);
        (void)process_wait(&process, 5000, NULL);
    }
    process_forget(&process);
    if (!ended) {
        verdict->timed_out = true;
        because(verdict,
                "a test guest with %s did not finish within %u ms: it does not run at hardware speed",
                accel_name(accel), limit_ms);
        return BOT_EQEMU;
    }
    if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_GOOD) {
        verdict->accel = accel;
        because(verdict, "a test guest with %s ran in long mode within %u ms", accel_name(accel),
                (unsigned)verdict->took_ms);
        return 0;
    }
    char said[160];
    last_line(messages, said, sizeof said);
    because(verdict, "QEMU with %s exited with status %#x: %s", accel_name(accel), (unsigned)status,
            *said ? said : "no output");
    return BOT_EQEMU;
}

int
accel_try(const char *qemu, enum accel accel, uint32_t limit_ms, struct accel_verdict *ret_verdict)
{
    struct accel_verdict verdict = { .accel = ACCEL_TCG };
    int error = boot_sector ? run_qemu(qemu, accel, limit_ms, &verdict) : -EOPNOTSUPP;
    if (error && !verdict.why[0])
        because(&verdict, "%s could not be tried: %s", accel_name(accel), bot_strerror(error));
    *ret_verdict = verdict;
    return error;
}

/* --- keeping ------------------------------------------------------------------------------------------------------ */

/* What a verdict depends on, as text. */
static void
circumstances(const char *qemu, char *to, size_t size)
{
    struct utsname kernel;
    char boot_id[40] = "";
    if (uname(&kernel))
        memset(&kernel, 0, sizeof kernel);
    CLEANUP_CLOSE int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && read(fd, boot_id, 36) != 36)
        boot_id[0] = '\0';
    struct stat st = { 0 };
    if (stat(qemu, &st) && strchr(qemu, '/') == NULL) {
        char path[512];
        snprintf(path, sizeof path, "/usr/bin/%s", qemu);
        (void)stat(path, &st);
    }
    snprintf(to, size, "%s %s boot %s qemu %s %lld.%lld", kernel.release, kernel.version, boot_id, qemu,
             (long long)st.st_size, (long long)st.st_mtime);
}

static bool
read_kept(const char *path, const char *now, struct accel_verdict *verdict)
{
    json_t *kept = json_load_file(path, 0, NULL);
    const char *depends = json_string_value(json_object_get(kept, "depends_on"));
    const char *accel = json_string_value(json_object_get(kept, "accel"));
    const char *why = json_string_value(json_object_get(kept, "why"));
    bool works = accel && !strcmp(accel, "kvm");
    uint64_t age_ms = clock_now_ms() - (uint64_t)json_integer_value(json_object_get(kept, "tried_ms"));
    bool good = depends && why && !strcmp(depends, now) && (works || (json_object_get(kept, "tried_ms") && age_ms < ACCEL_FAILURE_MS));
    if (good) {
        verdict->accel = works ? ACCEL_KVM : ACCEL_TCG;
        verdict->timed_out = !works;
        verdict->took_ms = 0;
        because(verdict, "%s", why);
    }
    json_decref(kept);
    return good;
}

static void
keep(const char *path, const char *now, const struct accel_verdict *verdict)
{
    char temporary[600];
    snprintf(temporary, sizeof temporary, "%s.%d", path, (int)getpid());
    json_t *kept = json_pack("{s:s, s:s, s:s, s:I, s:I}", "accel", accel_name(verdict->accel), "why", verdict->why,
                             "depends_on",
                             now, "took_ms", (json_int_t)verdict->took_ms, "tried_ms", (json_int_t)clock_now_ms());
    /* Not kept is no harm: the next one tries again. */
    if (kept && json_dump_file(kept, temporary, JSON_INDENT(2)) == 0 && rename(temporary, path))
        (void)unlink(temporary);
    json_decref(kept);
}

void
accel_decide(const char *qemu, enum accel_wish wish, const char *rundir, struct accel_verdict *ret_verdict)
{
    struct accel_verdict verdict = { .accel = wish == ACCEL_FORCE_KVM ? ACCEL_KVM : ACCEL_TCG };
    char path[512], now[768];
    snprintf(path, sizeof path, "%s/accel", rundir);
    circumstances(qemu, now, sizeof now);
    if (wish != ACCEL_AUTO) {
        because(&verdict, "the configuration says %s", accel_name(verdict.accel));
    } else if (access("/dev/kvm", R_OK | W_OK)) {
        because(&verdict, "/dev/kvm cannot be opened: %s", strerror(errno));
    } else if (!read_kept(path, now, &verdict) && (!accel_try(qemu, ACCEL_KVM, ACCEL_PROBE_MS, &verdict) || verdict.conclusive)) {
        keep(path, now, &verdict);
    }
    *ret_verdict = verdict;
}
