# SPDX-License-Identifier: GPL-2.0-or-later
daemon_botellad_SOURCES += \
	daemon/zones/bridges.c daemon/zones/bridges.h \
	daemon/zones/check.c \
	daemon/zones/confine.c \
	daemon/zones/crossing.c \
	daemon/zones/host_files.c \
	daemon/zones/latch.c \
	daemon/zones/networks.c \
	daemon/zones/peers.c \
	daemon/zones/private.h \
	daemon/zones/recorded.c \
	daemon/zones/report.c \
	daemon/zones/review.c \
	daemon/zones/zones.h
MAN_PODS += docs/man/guest-policy.conf.5.pod
