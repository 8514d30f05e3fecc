#!/usr/bin/perl -T
# SPDX-License-Identifier: GPL-2.0-or-later
# Calls the storage library as Proxmox does, and prints the result as text or JSON.
#
#     call.pl add NAME KEY VALUE...     what `pvesm add botella` does
#     call.pl extract VOLID VMID        the first step of importing a disk from an OVA
#     call.pl FUNCTION ARGUMENT...      "-" is undef, [X] a list, STDIN and STDOUT the handles
use v5.36;

use JSON::PP qw(encode_json);

use PVE::Storage;

local %ENV = (PATH => '/usr/sbin:/usr/bin:/sbin:/bin',
    map { ($_, $ENV{$_} =~ /(.*)/) } qw(BOTELLA_ROOT STORAGE_CFG));
my %special = ('-' => undef, STDIN => \*STDIN, STDOUT => \*STDOUT);
my ($function, @arguments) =
    map { exists $special{$_} ? $special{$_} : /\A\[(.*)\]\z/ ? [$1] : /(.*)/ } @ARGV;

if ($function eq 'extract') {
    require PVE::GuestImport;
    say PVE::GuestImport::extract_disk_from_import_file(@arguments);
} elsif ($function ne 'add') {
    my $result = PVE::Storage::config();
    $result = PVE::Storage->can($function)->($result, @arguments) if $function ne 'config';
    say ref $result ? encode_json($result) : $result if defined $result;
} elsif (PVE::Storage->can('add')) {
    PVE::Storage::add(@arguments);
} else {
    require PVE::API2::Storage::Config;
    PVE::API2::Storage::Config->create({ type => 'botella', storage => @arguments });
}
