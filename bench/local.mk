# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += bench/headline.sh bench/copy.sh bench/memory.sh bench/remote.sh bench/handover.sh bench/handover.py
EXTRA_DIST += bench/workloads.sh bench/traces bench/ageing.sh bench/growth.sh bench/growth.py
EXTRA_DIST += bench/bench.sh bench/lib.sh bench/data.sh bench/guest.sh bench/guest-init.sh bench/locks.sh \
	bench/snapshots.sh bench/files.sh bench/scale.sh bench/format.sh bench/failover.sh bench/control.sh bench/sanlock-load.c
EXTRA_DIST += bench/controller.sh bench/suspend.sh bench/lasting.sh bench/paths.sh bench/rivals.sh bench/rivals
noinst_PROGRAMS += bench/fuse-null bench/lun-load bench/lock-load bench/name-load bench/volume-fill bench/vhost-load
bench_fuse_null_SOURCES = bench/fuse-null.c
bench_fuse_null_LDADD = $(FUSE_LIBS)
bench_lun_load_SOURCES = bench/lun-load.c
bench_lun_load_LDADD = $(LUN_LIBS) $(BASE_LIBS)
bench_lock_load_SOURCES = bench/lock-load.c
bench_lock_load_LDADD = $(LOCK_LIBS) $(LUN_LIBS) $(BASE_LIBS)
bench_name_load_SOURCES = bench/name-load.c
bench_name_load_LDADD = $(BASE_LIBS)
bench_volume_fill_SOURCES = bench/volume-fill.c
bench_volume_fill_LDADD = $(VMFS_LIBS) $(LOCK_LIBS) $(LUN_LIBS) $(BASE_LIBS)
bench_vhost_load_SOURCES = bench/vhost-load.c
bench_vhost_load_LDADD = $(VMFS_LIBS) $(LOCK_LIBS) $(LUN_LIBS) $(BASE_LIBS)
EXTRA_DIST += bench/flash.sh bench/scrub.sh
noinst_PROGRAMS += bench/lock-meter.so
bench_lock_meter_so_SOURCES = bench/lock-meter.c
bench_lock_meter_so_CFLAGS = $(AM_CFLAGS) -fPIC -fno-sanitize=all
bench_lock_meter_so_LDFLAGS = $(AM_LDFLAGS) -shared -fno-sanitize=all
