#!/usr/bin/perl
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Lists the files of a volume that no host has mounted: dump-volume.pl IMAGE
#
# A reader of the format written from docs/reference/format.md alone, without a line of vmfs/: what the two disagree about is a mistake in
# one of the three.  A line per name, fields separated by tabs:
#
#       path  type  permissions  uid  gid  links  size  mtime  blocks of 512 bytes  SHA-256 / target / major:minor
#
# size is 0 for directories, blocks are those of regular files.  Every block that is read must have its checksum, address,
# type, volume and owner; whatever else is not as the document says ends the program with status 1.
use strict;
use warnings;
no warnings 'portable';           # 64-bit constants
use Digest::SHA;
use List::Util qw(sum0);

my ($BLOCK, $MIB) = (4096, 1 << 20);
my %TYPE = (SUPER => 1, VOLUME => 2, SLOT => 3, BITMAP => 4, SUMMARY => 5, CHUNKMAP => 6, CHUNK => 7, INODE => 8,
            EXTENTS => 9,
            DIR => 10, SNAPSHOTS => 11, LIST => 12, OVERFLOW => 13);
my (%slot_generation, @owned);    # a lock that has an owner: offset, slot, generation
my (%super, %chunk_kind, %item_used, %cluster_owner, %node_seen, %links);

@ARGV == 1 or die "Usage: dump-volume.pl IMAGE\n";
open(my $lun, '<:raw', $ARGV[0]) or die "$ARGV[0]: $!\n";

sub wrong { die "$ARGV[0]: " . sprintf(shift, @_) . "\n" }

sub bytes_at {
    my ($offset, $length) = @_;
    sysseek($lun, $offset, 0);
    my ($data, $got) = ('', 0);
    while (length($data) < $length) {
        $got = sysread($lun, $data, $length - length($data), length($data));
        defined $got or wrong("reading at %d: %s", $offset, $!);
        $got or wrong("ends before %d", $offset + $length);
    }
    return $data;
}

# --- checksums (section 1) ----------------------------------------------------------------------------------

my @crc_table = map { my $c = $_; $c = $c & 1 ? 0x82f63b78 ^ ($c >> 1) : $c >> 1 for 1 .. 8; $c } 0 .. 255;

sub crc32c {
    my $crc = 0xffffffff;
    $crc = $crc_table[($crc ^ $_) & 0xff] ^ ($crc >> 8) for unpack('C*', $_[0]);
    return $crc ^ 0xffffffff;
}
crc32c('123456789') == 0xe3069283 or die "the checksum is wrong\n";

# SipHash-2-4; adding with wraparound in signed integers, rotating in unsigned ones.
sub add { use integer; my $sum = $_[0] + $_[1]; no integer; return $sum & 0xffffffffffffffff }
sub rotate { return (($_[0] << $_[1]) | ($_[0] >> (64 - $_[1]))) & 0xffffffffffffffff }

sub siphash {
    my ($key, $text) = @_;
    my ($k0, $k1) = unpack('Q<2', $key);
    my @v = ($k0 ^ 0x736f6d6570736575, $k1 ^ 0x646f72616e646f6d, $k0 ^ 0x6c7967656e657261, $k1 ^ 0x7465646279746573);
    my $round = sub {
        for (1 .. $_[0]) {
            $v[0] = add($v[0], $v[1]); $v[1] = rotate($v[1], 13) ^ $v[0]; $v[0] = rotate($v[0], 32);
            $v[2] = add($v[2], $v[3]); $v[3] = rotate($v[3], 16) ^ $v[2];
            $v[0] = add($v[0], $v[3]); $v[3] = rotate($v[3], 21) ^ $v[0];
            $v[2] = add($v[2], $v[1]); $v[1] = rotate($v[1], 17) ^ $v[2]; $v[2] = rotate($v[2], 32);
        }
    };
    my $padded = $text . ("\0" x (7 - length($text) % 8)) . chr(length($text) & 0xff);
    for my $word (unpack('Q<*', $padded)) {
        $v[3] ^= $word;
        $round->(2);
        $v[0] ^= $word;
    }
    $v[2] ^= 0xff;
    $round->(4);
    return $v[0] ^ $v[1] ^ $v[2] ^ $v[3];
}
siphash(pack('C16', 0 .. 15), pack('C15', 0 .. 14)) == 0xa129ca6149be45e5 or die "the hash is wrong\n";

# --- blocks (section 3) -------------------------------------------------------------------------------------

# A block as its bytes; the owner is not looked at if it is not given.
sub block {
    my ($number, $type, $owner) = @_;
    my $data = bytes_at($number * $BLOCK, $BLOCK);
    my ($magic, $is_type, $version, $is_block, undef, $crc, $flags, $volume, $is_owner, undef, $slot) =
        unpack('V v v Q< Q< V V a16 Q< V V', $data);
    my $where = sprintf('block %d', $number);
    $magic == 0x73664d56 or wrong("%s has magic %x", $where, $magic);
    substr($data, 24, 4, "\0" x 4);
    crc32c($data) == $crc or wrong("%s has a wrong checksum", $where);
    $version == 1 && $is_block == $number && $flags == 0 or wrong("%s has a wrong header", $where);
    check_fixed_mirror($number, $type eq 'SLOT' ? 2 + $is_owner : 1, $data, $crc) if $super{full} && $type =~ /^(VOLUME|SLOT)$/;
    $slot == 0 || ($super{area} && $is_type >= $TYPE{CHUNK}) or wrong("%s names a mirror slot", $where);
    check_mirror($number, $slot, $data, $crc) if $slot || ($super{area} && $type =~ /^(BITMAP|SUMMARY|CHUNKMAP)$/);
    $is_type == $TYPE{$type} or wrong("%s has type %d, not %s", $where, $is_type, $type);
    $super{uuid} //= $volume;
    $volume eq ($type eq 'SUPER' ? $super{uuid} : $super{made_as}) or wrong("%s is of another volume", $where);
    !defined $owner || $owner == $is_owner or wrong("%s belongs to %d, not to %d", $where, $is_owner, $owner);
    return $data;
}

# The first cluster of area $index of group $host (section 7).
sub area_at {
    my ($host, $index) = @_;
    return $super{first_cluster} + ($host + 1) * $super{group_clusters} - ($index + 1) * $super{area};
}

sub area_of {
    my $group = shift;
    return $group < $super{early} ? area_at($super{early} + int($group / $super{share}), 1 + $group % $super{share})
                                  : area_at($group - $super{stride}, 0);
}

sub compare_mirror {
    my ($number, $place, $data, $crc) = @_;
    substr($data, 24, 4, pack('V', $crc ^ $super{salt}));
    bytes_at($place * $BLOCK, $BLOCK) eq $data or wrong("block %d differs from its mirror", $number);
}

sub check_mirror {
    my ($number, $slot, $data, $crc) = @_;
    my $group = int((int($number / $super{cb}) - $super{first_cluster}) / $super{group_clusters});
    $group = int($slot / $super{area}) - 1 if $slot >= $super{area};
    compare_mirror($number, (area_of($group) + $slot % $super{area}) * $super{cb} + $number % $super{cb}, $data, $crc);
}

sub check_fixed_mirror {
    my ($number, $turn, $data, $crc) = @_;
    my $n = $turn < $super{early} ? 0 : 3 + int($turn / $super{early});
    compare_mirror($number, area_of($turn % $super{early}) * $super{cb} + $n, $data, $crc) if $n < $super{cb};
}

sub own_areas {
    my $host = shift;
    return if !$super{area} || $host < $super{first_host};
    my $early = grep { $super{early} + int($_ / $super{share}) == $host } 0 .. $super{early} - 1;
    own_clusters(area_at($host, $_), $super{area}, "mirror area $_ of group $host") for 0 .. $early;
}

sub zero {
    my ($data, $from, $what) = @_;
    substr($data, $from) =~ /^\0*$/ or wrong("%s: bytes from %d on are not zero", $what, $from);
}

# --- superblock, slots, groups (sections 4 to 7) ------------------------------------------------------------

sub read_super {
    my $data = block($MIB / $BLOCK, 'SUPER', 0);
    @super{qw(size super2 groups group_clusters shift)} = unpack('Q< Q< Q< V V', substr($data, 232, 32));
    $super{slots} = unpack('v', substr($data, 268, 2));
    $super{root} = unpack('Q<', substr($data, 304, 8));
    substr($data, 64, 16) eq $super{uuid} or wrong("the superblock is of another volume");
    my $incompat = unpack('Q<', substr($data, 224, 8));
    $super{made_as} = $incompat & 8 ? substr($data, 416, 16) : $super{uuid};
    $super{counts_inodes} = $incompat & 16;
    $super{partial} = $incompat & 32;
    $super{wide} = $incompat & 64;
    @super{qw(first_host stride share area salt)} = unpack('Q<2 V3', substr($data, 432, 28));
    $super{early} = $super{first_host} + $super{stride};
    $super{full} = ($incompat & 1536) == 1536;
    ($incompat & ~1784) == 0 or wrong("the volume has features that are not known");
    $super{super2} == $super{size} - $MIB or wrong("superblock copy 2 is not at the end");
    zero(substr($data, 0, 432), $incompat & 8 ? 432 : 408, 'superblock');
    zero($data, $incompat & 512 ? 460 : 432, 'superblock');
    for my $offset (6 * $MIB, $super{super2}) {
        my $copy = block($offset / $BLOCK, 'SUPER', 0);
        substr($copy, 28) eq substr($data, 28) or wrong("the superblock at %d differs", $offset);
    }
    $super{cluster} = 1 << $super{shift};
    $super{cb} = $super{cluster} / $BLOCK;
    $super{first_cluster} = 8 * $MIB / $super{cluster};
}

# A lock place (5.1): the record's fixed fields.
sub lock_place {
    my ($offset, $kind) = @_;
    my $data = bytes_at($offset, $BLOCK);
    my ($magic, $version, $is_kind, $mode, $phase, $address) = unpack('V v C C C x7 Q<', $data);
    $magic == 0x6b6c7442 && $version == 1 or wrong("no lock at %d", $offset);
    crc32c(substr($data, 0, 508)) == unpack('V', substr($data, 508, 4))
        or wrong("lock at %d has a wrong checksum", $offset);
    $is_kind == $kind && $address == $offset
        or wrong("lock at %d is of kind %d, place %d", $offset, $is_kind, $address);
    push @owned, [$offset, unpack('v x2 V', substr($data, 40, 8))] if $mode == 1;
    $mode <= 1 && $phase <= 3 or wrong("lock at %d has mode %d, phase %d", $offset, $mode, $phase);
    zero($data, 512, "lock at $offset");
}

# STATE of a slot (5.2), which must be free: then all is at home.  Its journal's clusters are in use.
sub read_slot {
    my $slot = shift;
    my $data = bytes_at(2 * $MIB + $slot * $BLOCK, $BLOCK);
    my ($magic, $version, $number, undef, $state, $generation) = unpack('V v v v C x V', $data);
    $slot_generation{$slot} = $generation;
    $magic == 0x74537442 && $version == 1 && $number == $slot or wrong("slot %d has no STATE", $slot);
    crc32c(substr($data, 0, 508)) == unpack('V', substr($data, 508, 4)) or wrong("slot %d has a wrong checksum", $slot);
    $state == 0 or wrong("a host has the volume mounted, or did not leave it: slot %d is not free", $slot);
    my ($offset, $bytes) = unpack('Q<2', substr($data, 40, 16));
    own_clusters($offset / $super{cluster}, $bytes / $super{cluster}, "journal of slot $slot") if $offset;
    my $root = block(4 * $MIB / $BLOCK + $slot, 'SLOT', $slot);
    my ($head, $tail, $entries, $orphan, $orphans, $reserve, $reserved) = unpack('Q<7', substr($root, 64, 56));
    zero($root, 120, "root of slot $slot");
    $orphans == 0 && $orphan == 0 or wrong("slot %d has orphans", $slot);
    my $queued = read_list($head, $slot);
    @$queued == $entries or wrong("slot %d has %d entries in its queue, not %d", $slot, scalar @$queued, $entries);
    my $kept = read_list($reserve, $slot);
    sum0(map { $_->[1] } @$kept) == $reserved or wrong("slot %d has another reserve than it says", $slot);
    $_->[2] == 1 && own_clusters($_->[0], $_->[1], "slot $slot") for @$queued, @$kept;
    $_->[2] == 2 && ($node_seen{$_->[0]} = "slot $slot") for @$queued;
    $_->[2] == 3 && ($links{$_->[0]} = 0) for @$queued;
}

# A chain of list blocks (section 12): [start, count, kind] of each run.
sub read_list {
    my ($block, $owner) = @_;
    my @runs;
    while ($block) {
        my $data = node($block, 'LIST', $owner);
        my ($next, $first, $count) = unpack('Q< V V', substr($data, 64, 16));
        for my $n ($first .. $count - 1) {
            my ($start, $length, undef, $kind) = unpack('Q< V V V', substr($data, 80 + 24 * $n, 24));
            push @runs, [$start, $length, $kind];
        }
        $block = $next;
    }
    return \@runs;
}

sub own_clusters {
    my ($start, $count, $who) = @_;
    for my $cluster ($start .. $start + $count - 1) {
        wrong("cluster %d is used by %s and by %s", $cluster, $cluster_owner{$cluster}, $who) if $cluster_owner{$cluster};
        $cluster_owner{$cluster} = $who;
    }
    return 1;
}

# An item of a node chunk, used once.
sub node {
    my ($number, $type, $owner) = @_;
    ($chunk_kind{int($number / $super{cb})} // 0) == 2 && $item_used{$number}
        or wrong("block %d is no node in use", $number);
    wrong("block %d is used twice: by %s, and by %d", $number, $node_seen{$number}, $owner) if $node_seen{$number};
    $node_seen{$number} = $owner || 'slot 0';
    return block($number, $type, $owner);
}

sub read_chunk {
    my ($cluster, $group) = @_;
    my ($kind, $items, $used) = unpack('V V Q<', substr(block($cluster * $super{cb}, 'CHUNK', $group), 64, 16));
    $items == ($kind == 1 ? int(($super{cb} - 1) / 2) : $super{cb} - 1)
        or wrong("chunk %d has %d items", $cluster, $items);
    $chunk_kind{$cluster} = $kind;
    for my $n (0 .. $items - 1) {
        my $place = $cluster * $super{cb} + 1 + ($kind == 1 ? 2 * $n : $n);
        $item_used{$place} = 1 if $used >> $n & 1;
    }
    own_clusters($cluster, 1, 'a chunk');
    return ($kind, $items - scalar grep { $used >> $_ & 1 } 0 .. $items - 1);
}

# Reads a group; returns the numbers of its clusters that are in use.
sub read_group {
    my $group = shift;
    my $first = $super{first_cluster} + $group * $super{group_clusters};
    my $place = $first * $super{cb};
    lock_place($place * $BLOCK, 2);
    my @bits = map { [split //, unpack('b*', substr($_, 64))] } block($place + 1, 'BITMAP', $group),
                                                                block($place + 3, 'CHUNKMAP', $group);
    my ($clusters, @said) = unpack('V5', substr(block($place + 2, 'SUMMARY', $group), 64, 20));
    my @found = (scalar(grep { !$_ } @{$bits[0]}[0 .. $super{group_clusters} - 1]), 0, 0, 0);
    own_clusters($first, 1, "group $group");
    own_areas($group);
    for my $n (grep { $bits[1][$_] } 0 .. $super{group_clusters} - 1) {
        my ($kind, $free) = read_chunk($first + $n, $group);
        $found[$kind] += $free;
        $found[3]++ if $kind == 1 && $super{counts_inodes};
    }
    $clusters == $super{group_clusters} && "@said" eq "@found"
        or wrong("summary of group %d: %s, not %s", $group, "@said", "@found");
    return map { $bits[0][$_] ? ($first + $_) : () } 0 .. $#{$bits[0]};
}

# --- inodes (sections 8 to 10) ------------------------------------------------------------------------------

sub read_inode {
    my $number = shift;
    ($chunk_kind{int($number / $super{cb})} // 0) == 1 && $item_used{$number}
        or wrong("inode %d is not in use", $number);
    lock_place($number * $BLOCK, 3);
    my $data = block($number + 1, 'INODE', $number);
    my %inode = (number => $number);
    @inode{qw(generation mode uid gid nlink flags size clusters)} = unpack('V6 Q<2', substr($data, 64, 40));
    @inode{qw(atime mtime ctime btime rdev parent)} = unpack('q<4 Q<2', substr($data, 104, 48));
    $inode{seed} = substr($data, 168, 16);
    @inode{qw(entries overflow)} = unpack('Q<2', substr($data, 184, 16));
    @inode{qw(snapshots)} = unpack('Q<', substr($data, 216, 8));
    @inode{qw(root birth level count bytes)} = unpack('Q< V v v v', substr($data, 272, 18));
    $inode{inline} = substr($data, 512, 1536);
    return \%inode;
}

# Calls $leaf with the body and counts of each leaf in order.  $size: of a branch's entry.
sub walk_tree {
    my ($inode, $type, $size, $leaf) = @_;
    return $leaf->($inode->{inline}, $inode->{count}, $inode->{bytes}, 0, undef) if $inode->{level} == 0;
    my $walk;
    $walk = sub {
        my ($block, $level, $low, $high) = @_;
        my $data = node($block, $type, $inode->{number});
        my ($is_level, $count, $bytes) = unpack('v3', substr($data, 64, 6));
        $is_level == $level && $count > 0 or wrong("node %d has level %d and %d entries", $block, $is_level, $count);
        my $body = substr($data, 72);
        return $leaf->($body, $count, $bytes, $low, $high) if $level == 0;
        my @keys = map { [unpack('Q<2', substr($body, $size * $_, 16))] } 0 .. $count - 1;
        $keys[0][0] == 0 or wrong("the first branch of node %d is at %d", $block, $keys[0][0]);
        for my $n (0 .. $#keys) {
            $walk->($keys[$n][1], $level - 1, $n ? $keys[$n][0] : $low, $n < $#keys ? $keys[$n + 1][0] : $high);
        }
    };
    $walk->($inode->{root}, $inode->{level} - 1, 0, undef);
}

# SHA-256 of a file's content.
sub file_content {
    my $inode = shift;
    my ($sha, $at, $clusters, $cluster) = (Digest::SHA->new(256), 0, 0, $super{cluster});
    my $zeros = sub {
        for (my $left = shift; $left > 0; $left -= $MIB) {
            $sha->add("\0" x ($left < $MIB ? $left : $MIB));
        }
    };
    my $part = sub {
        my ($physical, $mask) = @_;
        my $data = $mask ? bytes_at($physical * $cluster, $cluster) : "\0" x $cluster;
        my $base = $super{partial} && $mask >> 32 ? bytes_at(($mask >> 32) * $cluster, $cluster) : "\0" x $cluster;
        for my $unit (grep { !($mask >> $_ & 1) } 0 .. $super{cb} - 1) {
            substr($data, $unit * $BLOCK, $BLOCK, substr($base, $unit * $BLOCK, $BLOCK));
        }
        my $left = $inode->{size} - $at;
        $sha->add($left < $cluster ? substr($data, 0, $left) : $data);
        $at += $left < $cluster ? $left : $cluster;
    };
    walk_tree($inode, 'EXTENTS', 24, sub {
        my ($body, $count, undef, $low, $high) = @_;
        for my $n (0 .. $count - 1) {
            my ($logical, $physical, $length, undef, $mask) = unpack('Q< Q< V V Q<', substr($body, 32 * $n, 32));
            $physical &= (1 << 48) - 1 if $super{wide} && $mask >> 32;
            $logical >= $low && (!defined $high || $logical + $length <= $high)
                or wrong("inode %d: extent at %d is outside of its node",
                                                                                         $inode->{number}, $logical);
            own_clusters($physical, $length, "inode $inode->{number}");
            $clusters += $length;
            if ($super{partial} && $mask >> 32) {
                own_clusters($mask >> 32, 1, "inode $inode->{number}");
                $clusters++;
            }
            next if $logical * $cluster >= $inode->{size};
            $logical * $cluster >= $at or wrong("inode %d: extents overlap at %d", $inode->{number}, $logical);
            $zeros->($logical * $cluster - $at);
            $at = $logical * $cluster;
            $part->($physical + $_, $mask) for grep { ($logical + $_) * $cluster < $inode->{size} } 0 .. $length - 1;
        }
    });
    $zeros->($inode->{size} - $at);
    $clusters == $inode->{clusters}
        or wrong("inode %d has %d clusters, not %d", $inode->{number}, $clusters, $inode->{clusters});
    return $sha->hexdigest;
}

sub symlink_text {
    my $inode = shift;
    my $text = substr($inode->{inline}, 0, $inode->{size});
    $text .= substr(node($inode->{overflow}, 'OVERFLOW', $inode->{number}), 64, $inode->{size} - 1536) if $inode->{size} > 1536;
    length($text) == $inode->{size} && $text !~ /\0/ or wrong("inode %d: its target is torn", $inode->{number});
    return $text;
}

sub read_directory {
    my $inode = shift;
    my (@entries, $last);
    walk_tree($inode, 'DIR', 16, sub {
        my ($body, $count, $bytes, $low, $high) = @_;
        my $at = 0;
        for (1 .. $count) {
            my ($key, $number, $generation, $type, $length) = unpack('Q< Q< V C C', substr($body, $at, 22));
            my $name = substr($body, $at + 22, $length);
            my $hash = siphash($inode->{seed}, $name) & 0x7fffffffffffff00;
            $hash += 256 if $hash < 256;
            ($key & ~0xff) == $hash
                or wrong("directory %d: '%s' has key %x, not %x", $inode->{number}, $name, $key, $hash);
            $key >= $low && (!defined $high || $key < $high) && (!defined $last || $key > $last)
                or wrong("directory %d: '%s' is out of order", $inode->{number}, $name);
            $last = $key;
            push @entries, { inode => $number, generation => $generation, type => $type, name => $name };
            $at += 22 + $length;
        }
        $at == $bytes or wrong("directory %d: a leaf has %d bytes, not %d", $inode->{number}, $at, $bytes);
    });
    @entries == $inode->{entries} or wrong("directory %d has %d entries", $inode->{number}, scalar @entries);
    return @entries;
}

# --- the tree -----------------------------------------------------------------------------------------------

my %letter = (0010000 => 'p', 0020000 => 'c', 0040000 => 'd', 0060000 => 'b', 0100000 => 'f', 0120000 => 'l', 0140000 => 's');
my %details;                    # of inodes with several names

sub detail {
    my ($inode, $letter) = @_;
    return file_content($inode) if $letter eq 'f';
    return symlink_text($inode) if $letter eq 'l';
    my $dev = $inode->{rdev};
    return sprintf('%d:%d', ($dev >> 8 & 0xfff) | ($dev >> 32 & ~0xfff), ($dev & 0xff) | ($dev >> 12 & ~0xff)) if $letter =~ /[bc]/;
    return '-';
}

sub list {
    my ($path, $number, $entry, $above) = @_;
    my $inode = read_inode($number);
    my $letter = $letter{$inode->{mode} & 0170000} or wrong("inode %d has mode %o", $number, $inode->{mode});
    $inode->{snapshots} == 0 or wrong("inode %d has snapshots, which this program does not know", $number);
    if ($entry) {
        $entry->{generation} == $inode->{generation} or wrong("%s has another generation", $path);
        $entry->{type} == $inode->{mode} >> 12 or wrong("%s is of another type", $path);
    }
    my $seconds = int($inode->{mtime} / 1000000000);
    print join("\t", $path, $letter, sprintf('%o', $inode->{mode} & 07777), @$inode{qw(uid gid nlink)},
               $letter eq 'd' ? 0 : $inode->{size}, sprintf('%d.%09d', $seconds, $inode->{mtime} - $seconds * 1000000000),
               $letter eq 'f' ? $inode->{clusters} * $super{cluster} / 512 : 0,
               $details{$number} //= detail($inode, $letter)), "\n";
    $links{$number}++;
    if ($letter ne 'd') {
        $links{$number} <= $inode->{nlink} or wrong("%s has more names than links", $path);
        return;
    }
    $inode->{parent} == $above or wrong("%s hangs on %d, not on %d", $path, $inode->{parent}, $above);
    my $subdirectories = 0;
    for my $child (read_directory($inode)) {
        $subdirectories += $child->{type} == 4;
        list("$path/$child->{name}", $child->{inode}, $child, $number);
    }
    $inode->{nlink} == 2 + $subdirectories or wrong("%s has %d links", $path, $inode->{nlink});
}

read_super();
lock_place(7 * $MIB, 1);
my $begun = unpack('Q<', substr(block(7 * $MIB / $BLOCK + 1, 'VOLUME', 0), 64, 8));
my @marked = map { read_group($_) } 0 .. $begun - 1;
read_slot($_) for 0 .. $super{slots} - 1;
list('.', $super{root}, undef, $super{root});

# Nobody has the volume: an owner is a life of a host that is over (5.1), which it is if its slot has another generation by now.
for my $lock (@owned) {
    my ($offset, $slot, $generation) = @$lock;
    defined $slot_generation{$slot} && $slot_generation{$slot} != $generation or wrong("lock at %d is held", $offset);
}

# What is marked as used is what was found, and nothing else.
my $marked = @marked;
delete $cluster_owner{$_} or wrong("cluster %d is marked as used but is not", $_) for @marked;
wrong("cluster %d is used by %s but marked as free", %cluster_owner) if %cluster_owner;
for my $item (sort { $a <=> $b } keys %item_used) {
    my $inodes = $chunk_kind{int($item / $super{cb})} == 1;
    defined($inodes ? $links{$item} : $node_seen{$item})
        or wrong("%s %d is marked as used but is not", $inodes ? 'inode' : 'node', $item);
}
for my $number (grep { $links{$_} } keys %links) {
    my $inode = read_inode($number);
    ($inode->{mode} & 0170000) == 0040000 || $inode->{nlink} == $links{$number}
        or wrong("inode %d has %d names", $number, $links{$number});
}
print STDERR "$begun groups, $marked clusters in use\n";
