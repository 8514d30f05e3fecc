dnl SPDX-License-Identifier: GPL-2.0-or-later
PKG_CHECK_MODULES([LIBXML], [libxml-2.0 >= 2.9])
PKG_CHECK_MODULES([LIBARCHIVE], [libarchive >= 3.4])
