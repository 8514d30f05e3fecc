#!/usr/bin/perl
# SPDX-License-Identifier: GPL-2.0-or-later
# Prints a POD file with each {VERB} in an =item line replaced by that verb's synopsis, and
# each line "=for include FILE" by that file.
# usage: synopses.pl BOTELLA FILE
use strict;
use warnings;
use File::Basename qw(dirname);

my ($botella, $file) = @ARGV;
defined $file or die "usage: synopses.pl BOTELLA FILE\n";
open my $pipe, '-|', $botella, '--synopses' or die "$botella: $!\n";
my %synopses = map { chomp; split /\t/ } <$pipe>;
close $pipe or die "$botella --synopses failed\n";

# What is typed as it stands is bold; placeholders are italic.
sub synopsis {
    my ($verb) = @_;
    my $text = $synopses{$verb} // die "$file: there is no verb \"$verb\"\n";
    $text =~ s{([a-z-][a-z0-9-]*)|(/?[A-Z]+)}{defined $1 ? "B<$1>" : "I<$2>"}ge;
    return $text;
}

sub lines_of {
    my ($path) = @_;
    open my $in, '<', $path or die "$path: $!\n";
    return map { /^=for include (\S+)/ ? lines_of(dirname($path) . "/$1") : $_ } <$in>;
}

for my $line (lines_of($file)) {
    $line =~ s/\{([a-z -]+)\}/synopsis($1)/ge if $line =~ /^=item /;
    print $line;
}
close STDOUT or die "synopses.pl: $!\n";
