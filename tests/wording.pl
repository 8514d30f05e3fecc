#!/usr/bin/perl
# SPDX-License-Identifier: GPL-2.0-or-later
# Usage: wording.pl TREE
# Fails if a C string literal uses a retired phrase instead of the term in the glossary.
# Comments, identifiers and single lower-case words (JSON keys and values) are not checked.
use strict;
use warnings;
use File::Find;

my @folders = qw(api backup base cli cluster daemon hypervisor import lock lun migrate templates
    sites vmfs zones);

# Files in those folders that are not checked.  base/mutate.h describes the simulator's mutations.
# initiator.c has the suffix ":beat" of an initiator name, which arrays know.
my %exempt = map { $_ => 1 } qw(
    base/mutate.h lun/iscsi/iscsi_source.c lun/initiator.c
);

# Each entry: the retired phrase, and what to write instead.
my @retired = (
    [qr/\bshut(s|ting)? (\S+ ){0,2}out\b/i,                   'fenced'],
    [qr/\bbeats?\b(?! of slot)/i,                             'heartbeat'],
    [qr/\b(stands?|stood|standing) still\b/i,                 'downtime, paused or stalled'],
    [qr/\b(is|was|still) wanted\b|\bWANTED\b|\bruns nowhere/, 'desired state'],
    [qr/\b(its|their|no) rights\b/i,                          'lease'],
    [qr/\blease (ran out|is over)\b/i,                        'lease expired'],
    [qr/\blife\b(?! cycle)/i,                                 'generation'],
    [qr/(?<!botella-)\bkeeper\b/i,                            'supervisor'],
    [qr/\b(is|was|be|not) resigned\b|\bvolume of its own\b/i, 'resignature'],
    [qr/\b(be|being|was|has|not) moved\b/i,                   'migrated'],
    [qr/\bcannot (make|be made)\b|\b(was|would be) made\b/i,  'create'],
    [qr/\banew\b/i,                                           'rebuilt, or again'],
    [qr/\b(has ended|does not end|ended with)\b/i,            'exit or stop'],
    [qr/\bdoes not run\b(?! at)/i,                            'is not running'],
    [qr/\b(does|did) not answer\b/i,                          'does not respond'],
    [qr/\b(go|goes|went) on\b/i,                              'continue or resume'],
    [qr/\b(given|gives?) back\b/i,                            'release'],
    [qr/\bwritten down\b/i,                                   'recorded'],
    [qr/\bby itself\b/i,                                      'automatically'],
    [qr/\ball the same\b/i,                                   'anyway'],
    [qr/\b(nobody|somebody)\b/i,                              'the host, user or process meant'],
);

my $literal = qr/"(?:\\.|[^"\\\n])*"/;
my $skipped = qr{/\*.*?\*/|//[^\n]*|'(?:\\.|[^'\\])*'|\#\s*include[^\n]*}s;

# Returns the complaints about one file.  Adjacent literals count as one string.
sub check_file {
    my ($path, $name) = @_;
    open my $in, '<', $path or die "$path: $!\n";
    my $source = do { local $/; <$in> };
    my @complaints;
    while ($source =~ /$skipped|($literal(?:(?:\s|\\\n)*$literal)*)/g) {
        next unless defined $1;
        my ($raw, $offset) = ($1, $-[1]);
        my $text = join '', map { substr $_, 1, -1 } $raw =~ /$literal/g;
        next if $text =~ /^[a-z0-9_.-]*$/;
        $text =~ s/\\[nrt]/ /g;
        for my $entry (@retired) {
            next unless $text =~ /($entry->[0])/;
            my $phrase = $1;
            my $line = 1 + (substr($source, 0, $offset) =~ tr/\n//);
            push @complaints, "$name:$line: \"$phrase\" is retired; write: $entry->[1]\n";
        }
    }
    return @complaints;
}

@ARGV == 1 or die "Usage: wording.pl TREE\n";
my $tree = $ARGV[0] =~ s{/+$}{}r;
my @files;
find({ no_chdir => 1, wanted => sub { push @files, substr $_, length "$tree/" if /\.[ch]$/ } },
     grep { -d } map { "$tree/$_" } @folders);
@files or die "wording.pl: no C files in $tree\n";
my @complaints = map { check_file("$tree/$_", $_) } grep { !$exempt{$_} } sort @files;
print @complaints;
printf "%d files checked, %d complaints\n", scalar @files, scalar @complaints;
exit(@complaints ? 1 : 0);
