dnl SPDX-License-Identifier: GPL-2.0-or-later
PKG_CHECK_MODULES([SEED], [libarchive libxml-2.0])
