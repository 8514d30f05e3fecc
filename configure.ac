dnl SPDX-License-Identifier: GPL-2.0-or-later
AC_PREREQ([2.71])
AC_INIT([botella], [0.6.0], [https://botella.invalid/issues], [botella], [https://botella.invalid/])
AC_CONFIG_SRCDIR([lun/lun.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects tar-pax dist-xz no-dist-gzip -Wall -Wno-portability -Werror])
AM_SILENT_RULES([yes])
AC_REQUIRE_AUX_FILE([tap-driver.sh])
AC_REQUIRE_AUX_FILE([test-driver])

AC_PROG_CC
AC_USE_SYSTEM_EXTENSIONS
AC_SYS_LARGEFILE
AC_PROG_RANLIB
AM_PROG_AR
AC_PROG_AWK
PKG_PROG_PKG_CONFIG([0.29])
AC_SUBST([ARFLAGS], [cr])

dnl --- options -----------------------------------------------------------
AC_ARG_ENABLE([werror],
  [AS_HELP_STRING([--enable-werror], [treat compiler warnings as errors (what CI does)])],
  [], [enable_werror=no])
AC_ARG_WITH([sanitizers],
  [AS_HELP_STRING([--with-sanitizers=LIST], [build with -fsanitize=LIST, for example address,undefined or thread])],
  [], [with_sanitizers=no])
AC_ARG_ENABLE([yields],
  [AS_HELP_STRING([--enable-yields], [let threads give way at random around mutexes, to find races (tests/yields.h)])],
  [], [enable_yields=no])
AC_ARG_ENABLE([coverage],
  [AS_HELP_STRING([--enable-coverage], [instrument for gcov])],
  [], [enable_coverage=no])

AC_DEFUN([BOTELLA_CFLAG],
  [AS_VAR_PUSHDEF([cache], [botella_cv_cflag_$1])
   AC_CACHE_CHECK([whether $CC accepts $1], [cache],
     [save_CFLAGS=$CFLAGS
      CFLAGS="$CFLAGS -Werror $1"
      AC_COMPILE_IFELSE([AC_LANG_PROGRAM()], [AS_VAR_SET([cache], [yes])], [AS_VAR_SET([cache], [no])])
      CFLAGS=$save_CFLAGS])
   AS_VAR_IF([cache], [yes], [WARN_CFLAGS="$WARN_CFLAGS $1"])
   AS_VAR_POPDEF([cache])])
WARN_CFLAGS=
BOTELLA_CFLAG([-Wall])
BOTELLA_CFLAG([-Wextra])
BOTELLA_CFLAG([-Wshadow])
BOTELLA_CFLAG([-Wformat=2])
BOTELLA_CFLAG([-Wvla])
BOTELLA_CFLAG([-Wundef])
BOTELLA_CFLAG([-Wstrict-prototypes])
BOTELLA_CFLAG([-Wmissing-prototypes])
BOTELLA_CFLAG([-Wold-style-definition])
BOTELLA_CFLAG([-Wpointer-arith])
BOTELLA_CFLAG([-Wwrite-strings])
BOTELLA_CFLAG([-Wimplicit-fallthrough])
BOTELLA_CFLAG([-Wjump-misses-init])
BOTELLA_CFLAG([-Wno-missing-field-initializers])
BOTELLA_CFLAG([-fno-strict-aliasing])
BOTELLA_CFLAG([-fno-common])
AS_IF([test "x$enable_werror" = xyes], [WARN_CFLAGS="$WARN_CFLAGS -Werror"])
AC_SUBST([WARN_CFLAGS])

SAN_CFLAGS=
AS_IF([test "x$with_sanitizers" != xno],
  [SAN_CFLAGS="-fsanitize=$with_sanitizers -fno-omit-frame-pointer -fno-sanitize-recover=all"])
AS_IF([test "x$enable_coverage" = xyes], [SAN_CFLAGS="$SAN_CFLAGS --coverage -fprofile-update=atomic"])
AC_SUBST([SAN_CFLAGS])
AM_CONDITIONAL([SANITIZED], [test "x$with_sanitizers" != xno])
AM_CONDITIONAL([COVERAGE], [test "x$enable_coverage" = xyes])
AM_CONDITIONAL([YIELDS], [test "x$enable_yields" = xyes])

dnl The simulator runs as many schedules as it can: its files are optimized as one program.
SIM_CFLAGS=
AS_IF([test "x$SAN_CFLAGS" = x],
  [AC_CACHE_CHECK([whether $CC optimizes programs as a whole], [botella_cv_lto],
     [save_CFLAGS=$CFLAGS
      CFLAGS="$CFLAGS -Werror -flto=auto"
      AC_LINK_IFELSE([AC_LANG_PROGRAM()], [botella_cv_lto=yes], [botella_cv_lto=no])
      CFLAGS=$save_CFLAGS])
   AS_VAR_IF([botella_cv_lto], [yes], [SIM_CFLAGS=-flto=auto])])
dnl It copies and clears blocks all the time, for which gcc has an instruction (rep movs) that is slower than the C library.
calls="-mmemcpy-strategy=unrolled_loop:64:noalign,libcall:-1:noalign -mmemset-strategy=unrolled_loop:64:noalign,libcall:-1:noalign"
AC_CACHE_CHECK([whether $CC can leave copying to the C library], [botella_cv_copy_calls],
  [save_CFLAGS=$CFLAGS
   CFLAGS="$CFLAGS -Werror $calls"
   AC_COMPILE_IFELSE([AC_LANG_PROGRAM()], [botella_cv_copy_calls=yes], [botella_cv_copy_calls=no])
   CFLAGS=$save_CFLAGS])
AS_VAR_IF([botella_cv_copy_calls], [yes], [SIM_CFLAGS="$SIM_CFLAGS $calls"])
dnl Its functions are small, and called by the million.  Where they end in one another gcc 12 takes a writer of bytes for one that writes past
dnl their end; but for those of sim/ all of them are compiled with that warning elsewhere.
inline="--param=max-inline-insns-auto=60 --param=max-inline-insns-single=400 --param=inline-min-speedup=5 --param=inline-unit-growth=100"
inline="$inline -Wno-stringop-overflow"
AC_CACHE_CHECK([whether $CC can be told to inline more], [botella_cv_inline],
  [save_CFLAGS=$CFLAGS
   CFLAGS="$CFLAGS -Werror $inline"
   AC_COMPILE_IFELSE([AC_LANG_PROGRAM()], [botella_cv_inline=yes], [botella_cv_inline=no])
   CFLAGS=$save_CFLAGS])
AS_VAR_IF([botella_cv_inline], [yes], [SIM_CFLAGS="$SIM_CFLAGS $inline"])
AC_SUBST([SIM_CFLAGS])

dnl --- libraries ---------------------------------------------------------
PKG_CHECK_MODULES([QB], [libqb >= 2.0])
PKG_CHECK_MODULES([JANSSON], [jansson >= 2.13])
PKG_CHECK_MODULES([UUID], [uuid])
PKG_CHECK_MODULES([BLKID], [blkid])
PKG_CHECK_MODULES([ISAL], [libisal])
PKG_CHECK_MODULES([ISCSI], [libiscsi >= 1.19])
AC_CHECK_HEADER([nvme/types.h], [], [AC_MSG_ERROR([the headers of libnvme are missing])])
PKG_CHECK_MODULES([URING], [liburing >= 2.3])
PKG_CHECK_MODULES([DEVMAPPER], [devmapper])
PKG_CHECK_MODULES([URCU], [liburcu-bp])
PKG_CHECK_MODULES([FUSE], [fuse3 >= 3.14])
PKG_CHECK_MODULES([COROSYNC], [libcpg libcmap libquorum libcfg])
PKG_CHECK_MODULES([GNUTLS], [gnutls >= 3.7])
PKG_CHECK_MODULES([MNL], [libmnl])
PKG_CHECK_MODULES([CMOCKA], [cmocka >= 1.1.5])
m4_include([templates/deps.m4])
m4_include([import/deps.m4])
m4_include([access/deps.m4])
m4_include([history/deps.m4])
m4_include([web/deps.m4])
m4_include([web/console/deps.m4])
m4_include([backup/deps.m4])
m4_include([backup/target/deps.m4])
AC_SEARCH_LIBS([pthread_create], [pthread])
AC_SEARCH_LIBS([dlopen], [dl])

AC_PATH_PROG([POD2MAN], [pod2man])
AS_IF([test -z "$POD2MAN"], [AC_MSG_ERROR([pod2man is needed for the manual pages; install perl])])
AC_PATH_PROG([PODCHECKER], [podchecker])
AS_IF([test -z "$PODCHECKER"], [AC_MSG_ERROR([podchecker is needed for the manual pages; install perl])])

AC_CONFIG_FILES([Makefile])
AC_CONFIG_LINKS([cli/report.sh:cli/report.sh
                 daemon/migration/upgrade.sh:daemon/migration/upgrade.sh])
AC_OUTPUT
