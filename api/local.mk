# SPDX-License-Identifier: GPL-2.0-or-later
noinst_LIBRARIES += api/libapi.a
api_libapi_a_SOURCES = \
	api/news.c api/news.h \
	api/space_history.c api/space_history.h
API_LIBS = api/libapi.a
