#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Seeds of test-ranges.c: a thousand on new volumes, and a thousand on upgraded ones.
exec tests/vmfs/test-ranges 0 2000
