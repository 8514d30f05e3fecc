dnl SPDX-License-Identifier: GPL-2.0-or-later
PKG_CHECK_MODULES([SQLITE], [sqlite3 >= 3.38])
PKG_CHECK_MODULES([ODBC], [odbc])
