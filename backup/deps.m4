dnl SPDX-License-Identifier: GPL-2.0-or-later
PKG_CHECK_MODULES([ZSTD], [libzstd >= 1.4])
PKG_CHECK_MODULES([NETTLE], [nettle >= 3.6])
