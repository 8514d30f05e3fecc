#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A thousand seeds of test-ranges.c.
exec tests/vmfs/test-ranges 0 1000
