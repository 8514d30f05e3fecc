#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# test-backup-s3.sh against SeaweedFS.
s3_server=seaweedfs exec "$(dirname "$0")/test-backup-s3.sh"
