#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# test-backup-s3.sh against rclone, which has neither versions nor locks.
s3_server=rclone exec "$(dirname "$0")/test-backup-s3.sh"
