# SPDX-License-Identifier: GPL-2.0-or-later
noinst_LIBRARIES += zones/libzones.a
zones_libzones_a_SOURCES = zones/zone.c zones/zone.h
ZONES_LIBS = zones/libzones.a $(BASE_LIBS)
EXTRA_DIST += zones/packages
