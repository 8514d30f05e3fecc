#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# dlm_controld's fence agent: preempts the other host's key, as fence_scsi does.
own=$(hostname | tr -d m)
exec sg_persist -n --out --preempt-abort -T 5 -K "$own" -S $((3 - own)) /dev/sda
