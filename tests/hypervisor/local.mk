# SPDX-License-Identifier: GPL-2.0-or-later
hypervisor_tests = tests/hypervisor/test-guest-conf tests/hypervisor/fuzz-guest-conf tests/hypervisor/fuzz-qmp tests/hypervisor/test-qmp \
	tests/hypervisor/test-accel tests/hypervisor/test-process tests/hypervisor/test-cgroup tests/hypervisor/test-qemu-config \
	tests/hypervisor/test-guest-state tests/hypervisor/test-time-limits tests/hypervisor/test-guest \
	tests/hypervisor/test-run-record tests/hypervisor/test-guest-rpc tests/hypervisor/test-tap \
	tests/hypervisor/test-netgate tests/hypervisor/test-netlease tests/hypervisor/test-guest-gate \
	tests/hypervisor/test-console tests/hypervisor/test-qemu-user tests/hypervisor/test-guest-user \
	tests/hypervisor/test-file-rights tests/hypervisor/test-guest-define \
	tests/hypervisor/test-spellings tests/hypervisor/test-disk-format
check_PROGRAMS += $(hypervisor_tests)
TESTS += $(hypervisor_tests)
GUEST_HOSTS = tests/hypervisor/wait.h tests/hypervisor/fake_record.c tests/hypervisor/fake_record.h \
	tests/hypervisor/guests.c tests/hypervisor/guests.h
EXTRA_DIST += tests/hypervisor/corpus tests/hypervisor/make-guest.sh
tests_hypervisor_test_guest_conf_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_fuzz_guest_conf_SOURCES = tests/hypervisor/fuzz-guest-conf.c $(FUZZ_DRIVER)
tests_hypervisor_fuzz_guest_conf_LDADD = $(HYPERVISOR_LIBS)
tests_hypervisor_fuzz_qmp_SOURCES = tests/hypervisor/fuzz-qmp.c $(FUZZ_DRIVER)
tests_hypervisor_fuzz_qmp_LDADD = $(HYPERVISOR_LIBS)
tests_hypervisor_test_qmp_SOURCES = tests/hypervisor/test-qmp.c tests/hypervisor/wait.h
tests_hypervisor_test_qmp_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_accel_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_process_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_cgroup_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_qemu_config_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_time_limits_SOURCES = tests/hypervisor/test-time-limits.c \
	migrate/dest_step.c migrate/source_step.c
tests_hypervisor_test_time_limits_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_guest_state_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_guest_SOURCES = tests/hypervisor/test-guest.c $(GUEST_HOSTS)
tests_hypervisor_test_guest_LDADD = $(MIGRATE_LIBS) $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_run_record_SOURCES = tests/hypervisor/test-run-record.c tests/hypervisor/wait.h
tests_hypervisor_test_run_record_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_guest_rpc_SOURCES = tests/hypervisor/test-guest-rpc.c $(GUEST_HOSTS)
tests_hypervisor_test_guest_rpc_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_tap_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_guest_gate_SOURCES = tests/hypervisor/test-guest-gate.c tests/hypervisor/wait.h
tests_hypervisor_test_guest_gate_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_netgate_SOURCES = tests/hypervisor/test-netgate.c tests/hypervisor/wait.h
tests_hypervisor_test_netgate_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_netlease_SOURCES = tests/hypervisor/test-netlease.c tests/hypervisor/wait.h \
	vmfs/mount/netlease_nft.c
tests_hypervisor_test_netlease_LDADD = $(HYPERVISOR_LIBS) $(LOCK_LIBS) $(MNL_LIBS) $(BASE_LIBS) $(TEST_LIBS)
tests_hypervisor_test_console_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_file_rights_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_guest_define_SOURCES = tests/hypervisor/test-guest-define.c $(SYNCS)
tests_hypervisor_test_guest_define_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_qemu_user_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_guest_user_SOURCES = tests/hypervisor/test-guest-user.c $(GUEST_HOSTS)
tests_hypervisor_test_guest_user_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_spellings_LDADD = $(HYPERVISOR_LIBS) $(CLUSTER_LIBS) $(TEST_LIBS)
tests_hypervisor_test_disk_format_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
dist_check_SCRIPTS += tests/hypervisor/test-mistakes.sh
SYSTEM_TESTS += tests/hypervisor/test-mistakes.sh
hardware_tests = tests/hypervisor/test-ports.sh \
	tests/hypervisor/test-firmware.sh tests/hypervisor/test-tpm.sh tests/hypervisor/test-hardware.sh \
	tests/hypervisor/test-raw-lun.sh tests/hypervisor/test-levels.sh tests/hypervisor/test-upkeep.sh \
	tests/hypervisor/test-qemu-trouble.sh tests/hypervisor/test-certificates.sh \
	tests/hypervisor/test-reservations.sh tests/hypervisor/test-power.sh
dist_check_SCRIPTS += $(hardware_tests)
SYSTEM_TESTS += $(hardware_tests)
EXTRA_DIST += tests/hypervisor/tpm-commands.sh tests/hypervisor/button.s
check_PROGRAMS += tests/hypervisor/test-devices tests/hypervisor/test-lun-fence
TESTS += tests/hypervisor/test-devices tests/hypervisor/test-lun-fence
tests_hypervisor_test_devices_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
tests_hypervisor_test_lun_fence_LDADD = $(HYPERVISOR_LIBS) $(LUN_LIBS) $(TEST_LIBS)
check_PROGRAMS += tests/hypervisor/test-level
TESTS += tests/hypervisor/test-level
tests_hypervisor_test_level_LDADD = $(HYPERVISOR_LIBS) $(TEST_LIBS)
check_PROGRAMS += tests/hypervisor/test-lun-share tests/hypervisor/fuzz-scsi
TESTS += tests/hypervisor/test-lun-share tests/hypervisor/fuzz-scsi
tests_hypervisor_test_lun_share_LDADD = $(HYPERVISOR_LIBS) $(LUN_LIBS) $(TEST_LIBS)
tests_hypervisor_fuzz_scsi_SOURCES = tests/hypervisor/fuzz-scsi.c $(FUZZ_DRIVER)
tests_hypervisor_fuzz_scsi_LDADD = $(HYPERVISOR_LIBS) $(LUN_LIBS)
