# SPDX-License-Identifier: GPL-2.0-or-later
# A boot sector that prints "booted" on the serial port, and powers off at the ACPI power button.
        .code16
        .set PM1_STATUS, 0x600
        .set PM1_ENABLE, 0x602
        .set PM1_CONTROL, 0x604
        .set POWER_BUTTON, 0x100
        .set SLEEP_NOW, 0x2000
start:  xor %ax, %ax
        mov %ax, %ds
        mov $PM1_ENABLE, %dx
        mov $POWER_BUTTON, %ax
        out %ax, %dx

        mov $0x7c00 + text - start, %si
        mov $end - text, %cx
        mov $0x3f8, %dx
        cld
        rep outsb

        mov $PM1_STATUS, %dx
        sti
idle:   hlt
        in %dx, %ax
        test $POWER_BUTTON, %ax
        jz idle

        mov $PM1_CONTROL, %dx
        mov $SLEEP_NOW, %ax
        out %ax, %dx
        jmp .

text:   .ascii "booted\n"
end:    .org 510
        .word 0xaa55
