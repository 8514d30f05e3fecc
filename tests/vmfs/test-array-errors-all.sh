#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The whole table of test-array-errors.c.
exec tests/vmfs/test-array-errors --all
