#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The lab run of the quick tier: three hosts format a volume, boot a guest, migrate it and fail it
# over.  It is one scenario of test-demo.sh, which runs all of them in the long tier.
exec "$(dirname "$0")/test-demo.sh" good
