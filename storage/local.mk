# SPDX-License-Identifier: GPL-2.0-or-later
noinst_LIBRARIES += storage/libstorage.a
storage_libstorage_a_SOURCES = \
	storage/calls.c storage/calls.h \
	storage/describe.c storage/describe.h \
	storage/df.c \
	storage/fence.c \
	storage/grow.c \
	storage/locks.c \
	storage/op.c storage/op.h \
	storage/reservations.c \
	storage/restart.c \
	storage/scrub.c \
	storage/slots.c storage/slots.h \
	storage/volumes.c storage/volumes.h
STORAGE_LIBS = storage/libstorage.a $(API_LIBS)
