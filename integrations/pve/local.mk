# SPDX-License-Identifier: GPL-2.0-or-later
# Proxmox loads plugins from /usr/share/perl5 only, which is where the package puts these.
pveplugindir = $(datadir)/perl5/PVE/Storage/Custom
dist_pveplugin_DATA = integrations/pve/PVE/Storage/Custom/BotellaPlugin.pm
pvemoduledir = $(datadir)/perl5/Botella
dist_pvemodule_DATA = integrations/pve/Botella/Mount.pm integrations/pve/Botella/RawStream.pm

pve_tests = tests/pve/test-plugin.sh tests/pve/test-recovery.sh tests/pve/test-tpm.sh
SYSTEM_TESTS += $(pve_tests)
EXTRA_DIST += $(pve_tests) integrations/pve/packages .perlcriticrc \
	debian/botella-pve.install debian/botella-pve.triggers \
	tests/pve/call.pl tests/pve/nodes.sh tests/pve/cluster/PVE/Cluster.pm tests/pve/stand-in/PVE/GuestImport.pm \
	tests/pve/stand-in/PVE/Tools.pm tests/pve/stand-in/PVE/Storage.pm tests/pve/stand-in/PVE/Storage/DirPlugin.pm
