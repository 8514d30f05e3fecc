# SPDX-License-Identifier: GPL-2.0-or-later
EXTRA_DIST += import/packages docs/internals/vmware-vmfs.md
AM_CFLAGS += $(patsubst -I%,-isystem%,$(LIBXML_CFLAGS) $(LIBARCHIVE_CFLAGS))

# What botella and botellad need to use the helper.
noinst_LIBRARIES += import/libimport-client.a
import_libimport_client_a_SOURCES = \
	import/machine.c import/machine.h \
	import/why.c import/why.h
IMPORT_CLIENT_LIBS = import/libimport-client.a $(HYPERVISOR_LIBS)
cli_botella_LDADD += $(IMPORT_CLIENT_LIBS)
daemon_botellad_LDADD += $(IMPORT_CLIENT_LIBS)

noinst_LIBRARIES += import/libimport.a
import_libimport_a_SOURCES = \
	import/args.c import/args.h \
	import/bytes.h \
	import/calls.h \
	import/candidates.c import/candidates.h \
	import/child.c import/child.h \
	import/datastore.c import/datastore.h \
	import/export.c \
	import/fd.h \
	import/baseline.c import/baseline.h \
	import/fill.c import/fill.h \
	import/image.c import/image.h \
	import/import.c \
	import/jail.c import/jail.h \
	import/job.c import/job.h \
	import/loop.c import/loop.h \
	import/merge.c import/merge.h \
	import/network_map.c import/network_map.h \
	import/os.c import/os.h \
	import/ova_write.c import/ova_write.h \
	import/ovf_write.c import/ovf_write.h \
	import/paths.c import/paths.h \
	import/plan.c import/plan.h \
	import/source.c import/source.h \
	import/uefi.c import/uefi.h \
	import/v2v.c import/v2v.h \
	import/staged.c import/staged.h \
	import/virtio.c import/virtio.h \
	import/warm.c import/warm.h \
	import/esx/array.h \
	import/esx/address.c import/esx/address.h \
	import/esx/directory.c import/esx/directory.h \
	import/esx/file.c import/esx/file.h \
	import/esx/fs.c import/esx/fs.h \
	import/esx/lvm.c import/esx/lvm.h \
	import/esx/partition.c import/esx/partition.h \
	import/esx/server.c import/esx/server.h \
	import/vsphere/answer.c import/vsphere/answer.h \
	import/vsphere/args.c import/vsphere/args.h \
	import/vsphere/batch.c \
	import/vsphere/check.c import/vsphere/check.h \
	import/vsphere/client.c import/vsphere/client.h \
	import/vsphere/copy.c import/vsphere/copy.h \
	import/vsphere/depend.c import/vsphere/depend.h \
	import/vsphere/download.c import/vsphere/download.h \
	import/vsphere/estate.c import/vsphere/estate.h \
	import/vsphere/files.c import/vsphere/files.h \
	import/vsphere/guest.c import/vsphere/guest.h \
	import/vsphere/http.c import/vsphere/http.h \
	import/vsphere/journal.c import/vsphere/journal.h \
	import/vsphere/lease.c import/vsphere/lease.h \
	import/vsphere/move.c import/vsphere/move.h \
	import/vsphere/pass.c import/vsphere/pass.h \
	import/vsphere/proof.c import/vsphere/proof.h \
	import/vsphere/route.c import/vsphere/route.h \
	import/vsphere/soap.c import/vsphere/soap.h \
	import/vsphere/step.c import/vsphere/step.h \
	import/read/archive.c \
	import/read/delta.c import/read/delta.h \
	import/read/esp.c import/read/esp.h \
	import/read/identify.c import/read/identify.h \
	import/read/libvirt.c \
	import/read/manifest.c \
	import/read/ovf.c \
	import/read/package.c import/read/package.h \
	import/read/stream.c import/read/stream.h \
	import/read/vmdk.c import/read/vmdk.h \
	import/read/vmx.c import/read/vmx.h \
	import/read/vmx_text.c \
	import/read/vmx_unused.c \
	import/read/xml.c import/read/xml.h
IMPORT_LIBS = import/libimport.a api/libapi.a $(IMPORT_CLIENT_LIBS) \
	$(LIBXML_LIBS) $(LIBARCHIVE_LIBS) $(GNUTLS_LIBS) $(BLKID_LIBS) $(FUSE_LIBS) $(LIBCURL_LIBS)

pkglibexec_PROGRAMS += import/botella-convert
import_botella_convert_SOURCES = import/main.c
import_botella_convert_LDADD = $(IMPORT_LIBS)
EXTRA_DIST += bench/import.sh bench/cutover.sh bench/vsphere.sh
