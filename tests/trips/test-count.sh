#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Parallel commands count once in a chain; periodic reads, other hosts and times do not count.
set -euo pipefail
got=$(python3 -S "$(dirname "$0")/count.py" /dev/fd/3 <<<"op 100 200 a" 3<<'TRACE'
10 20 a read 9000000 512 0 ok
100 140 a read 9000000 512 0 ok
101 110 a read 9004096 512 0 ok
111 120 a caw 9004096 512 0 ok
141 150 b read 9000000 512 0 ok
151 160 a write 3145728 512 0 ok
152 160 a read 2097152 65536 0 ok
153 160 a pr-read-keys 0 0 0 ok
154 160 a pr-read-reservation 0 0 0 ok
161 170 a pr-read-keys 0 0 0 ok
171 175 a read 1048576 4096 0 ok
176 180 a read 6291456 4096 0 ok
181 185 a read 99614720 4096 0 ok
186 188 a read 6553600 65536 0 ok
189 190 a write 6557696 4096 0 ok
195 205 a flush 0 0 0 ok
TRACE
)
echo "$got"
[[ $got == *'"commands": 4, "chain": 3, "caws": 1,'* ]]
