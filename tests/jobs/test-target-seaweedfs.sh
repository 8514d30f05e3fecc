#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# test-target-s3.sh against SeaweedFS.
s3_server=seaweedfs exec "$(dirname "$0")/test-target-s3.sh"
