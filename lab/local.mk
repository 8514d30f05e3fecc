# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += lab/lab.sh lab/lib.sh lab/node.sh lab/array.sh lab/array-init.sh lab/kernel.sh lab/guest.sh lab/cluster.sh lab/demo.sh \
	lab/demo-evidence.sh lab/demo-repair.sh lab/demo-sabotage.sh lab/mec.sh lab/mec-site.sh lab/mec-steps.sh lab/mec-evidence.sh lab/mec-timeline.awk
EXTRA_DIST += lab/like/arrays.ini lab/like/like.sh lab/like/mypy.ini lab/like/relay.py
EXTRA_DIST += lab/apt.sh lab/preflight.sh lab/toolchain.sh
EXTRA_DIST += lab/sites.sh lab/demo-sites.sh lab/demo-sites.awk
noinst_PROGRAMS += lab/guest-init lab/demo-check lab/demo-rot lab/demo-witness lab/delay-line
lab_guest_init_SOURCES = lab/guest-init.c lab/record.h
# Process 1 of a guest that has no libraries; sanitizers do not link statically.
lab_guest_init_CFLAGS = -O2 $(WARN_CFLAGS)
lab_guest_init_LDFLAGS = -static
lab_demo_check_SOURCES = lab/demo-check.c lab/record.h
lab_demo_check_LDADD = $(BASE_LIBS)
lab_demo_rot_SOURCES = lab/demo-rot.c
lab_demo_witness_SOURCES = lab/demo-witness.c
lab_demo_witness_LDADD = $(BASE_LIBS)
lab_delay_line_SOURCES = lab/delay-line.c
lab_delay_line_LDADD = $(BASE_LIBS)
