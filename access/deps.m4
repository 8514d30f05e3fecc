dnl SPDX-License-Identifier: GPL-2.0-or-later
PKG_CHECK_MODULES([LDAP], [ldap >= 2.5])
PKG_CHECK_MODULES([PAM], [pam >= 1.4])
PKG_CHECK_MODULES([JOSE], [jose >= 11])
PKG_CHECK_MODULES([OTP], [liboath >= 2.6 libqrencode >= 4])
