# SPDX-License-Identifier: GPL-2.0-or-later
# The units of a host that was installed from the image.  Only the image enables them.
dist_pkglibexec_SCRIPTS += release/host/first-boot.sh release/host/banner.sh \
	release/host/console.sh
release_units = release/host/botella-first-boot.service release/host/botella-banner.service \
	release/host/botella-banner.path release/host/botella-banner.timer
nodist_systemd_DATA += $(release_units)
CLEANFILES += $(release_units)
$(release_units): %: %.in Makefile
	@$(MKDIR_P) release/host
	$(AM_V_GEN)sed 's|[@]pkglibexecdir[@]|$(pkglibexecdir)|' $< >$@

EXTRA_DIST += release/host/botella-first-boot.service.in release/host/botella-banner.service.in \
	release/host/botella-banner.path.in release/packages release/build.sh \
	release/repository.sh release/components.sh release/image.sh release/system.sh \
	release/host/botella-banner.timer.in \
	release/firmware.sh release/keyring.sh release/host/multipath.conf release/host/98-botella.link \
	release/installer/dialog.sh release/installer/keys.sh release/installer/network.sh \
	release/initrd.sh release/installer/answers.sh release/installer/configure.sh \
	release/installer/disks.sh release/installer/parted-devices.sh release/installer/preseed.cfg \
	release/installer/questions.sh release/installer/status release/installer/templates
