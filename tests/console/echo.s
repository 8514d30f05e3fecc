# SPDX-License-Identifier: GPL-2.0-or-later
# A boot sector that copies what is typed, on the keyboard or the serial port, to both the screen
# and the serial port.  It boots within a second, also under emulation.
    .code16
    .set LOAD_ADDRESS, 0x7c00
    .set SERIAL_DATA, 0x3f8
    .set SERIAL_STATUS, 0x3fd

start:
    cld
    sti
    xor %ax, %ax
    mov %ax, %ds
    mov $(prompt - start + LOAD_ADDRESS), %si
greet:
    lodsb
    test %al, %al
    jz poll
    call put
    jmp greet

poll:
    mov $SERIAL_STATUS, %dx
    in %dx, %al
    test $1, %al
    jz keyboard
    mov $SERIAL_DATA, %dx
    in %dx, %al
    call put
    jmp poll
keyboard:
    mov $1, %ah
    int $0x16
    jz idle
    xor %ah, %ah
    int $0x16
    call put
    jmp poll
idle:
    hlt
    jmp poll

put:
    mov $SERIAL_DATA, %dx
    out %al, %dx
    mov $0x0e, %ah
    xor %bx, %bx
    int $0x10
    ret

prompt:
    .asciz "\r\necho> "
    .org 510
    .word 0xaa55
