dnl SPDX-License-Identifier: GPL-2.0-or-later
PKG_CHECK_MODULES([SMBCLIENT], [smbclient])
PKG_CHECK_MODULES([LIBNFS], [libnfs >= 4.0 libnfs < 6])
PKG_CHECK_MODULES([LIBCURL], [libcurl >= 7.85])
PKG_CHECK_MODULES([LIBSSH2], [libssh2 >= 1.10])
