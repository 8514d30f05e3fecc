dnl SPDX-License-Identifier: GPL-2.0-or-later
PKG_CHECK_MODULES([WEBSOCKETS], [libwebsockets >= 4.1 openssl >= 1.1.1])
