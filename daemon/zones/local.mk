# SPDX-License-Identifier: GPL-2.0-or-later
MAN_PODS += docs/man/guest-policy.conf.5.pod
