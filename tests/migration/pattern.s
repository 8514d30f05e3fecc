# SPDX-License-Identifier: GPL-2.0-or-later
# A boot sector that checks its own memory.  Each pass verifies and rewrites both ends of every page
# from 2 to 10 MiB.  On the serial port it prints "B" at boot, "." after a pass, "!" for a bad page.
    .code16
    .set LOAD_ADDRESS, 0x7c00
    .set SERIAL_DATA, 0x3f8
    .set FIRST, 2 << 20
    .set END, 10 << 20
    .set PAGE, 4096

start:
    # Unreal mode: %fs keeps a limit of 4 GiB.
    cli
    xor %ax, %ax
    mov %ax, %ds
    lgdt table - start + LOAD_ADDRESS
    mov %cr0, %eax
    inc %ax
    mov %eax, %cr0
    mov $8, %bx
    mov %bx, %fs
    dec %ax
    mov %eax, %cr0
    sti

    mov $SERIAL_DATA, %dx
    mov $'B', %al
    out %al, %dx
    xor %ecx, %ecx # the number of the pass
pass:
    mov $FIRST, %esi
page:
    lea (%esi, %ecx), %ebx
    jecxz write
    cmp %ebx, %fs:(%esi)
    jne wrong
    cmp %ebx, %fs:PAGE - 4(%esi)
    je write
wrong:
    mov $'!', %al
    out %al, %dx
write:
    inc %ebx
    mov %ebx, %fs:(%esi)
    mov %ebx, %fs:PAGE - 4(%esi)
    add $PAGE, %esi
    cmp $END, %esi
    jb page

    mov $'.', %al
    out %al, %dx
    .rept 4 # timer ticks
    hlt
    .endr
    inc %ecx
    jmp pass

# The null descriptor doubles as the operand of lgdt.
    .balign 8
table:
    .word 15
    .long table - start + LOAD_ADDRESS
    .word 0
    .quad 0x00cf93000000ffff

    .org 510
    .word 0xaa55
