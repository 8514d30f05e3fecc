# SPDX-License-Identifier: GPL-2.0-or-later

pkglibexec_PROGRAMS += integrations/xen/block-botella
integrations_xen_block_botella_SOURCES = \
	integrations/xen/disk.c integrations/xen/disk.h \
	integrations/xen/handover.c integrations/xen/handover.h \
	integrations/xen/main.c \
	integrations/xen/toolstack.c integrations/xen/toolstack.h \
	import/loop.c import/why.c
integrations_xen_block_botella_LDADD = $(BASE_LIBS)

import_libimport_a_SOURCES += \
	import/read/xl.c import/read/xl.h \
	import/read/xl_disk.c \
	import/read/xl_text.c \
	import/xl_write.c import/xl_write.h
