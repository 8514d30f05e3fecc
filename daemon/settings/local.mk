# SPDX-License-Identifier: GPL-2.0-or-later
base_libbase_a_SOURCES += base/replica.c base/replica.h
cli_botella_LDADD += $(ZONES_LIBS)
