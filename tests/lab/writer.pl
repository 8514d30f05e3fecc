#!/usr/bin/perl
# SPDX-License-Identifier: GPL-2.0-or-later
# writer.pl FILE STOP-FILE PAUSE: writes numbered blocks durably into a ring until STOP-FILE exists.
# It prints the number of each acknowledged block and the milliseconds that it took, and then "done"
# or an error.
use strict;
use warnings;
use Fcntl;
use Time::HiRes qw(sleep clock_gettime CLOCK_MONOTONIC);

my ($path, $stop, $pause) = @ARGV;
my ($places, $size) = (64, 4096);
local $| = 1;
sysopen my $file, $path, O_WRONLY | O_CREAT | O_SYNC or die "error: open: $!\n";
syswrite $file, sprintf("%4095d\n", 0) x $places or die "error: first write: $!\n";
for (my $n = 1; !-e $stop; $n++) {
    my $began = clock_gettime(CLOCK_MONOTONIC);
    sysseek $file, $n % $places * $size, 0;
    (syswrite($file, sprintf "%4095d\n", $n) // 0) == $size or die "error: block $n: $!\n";
    printf "%d %d\n", $n, 1000 * (clock_gettime(CLOCK_MONOTONIC) - $began);
    sleep $pause;
}
close $file or die "error: close: $!\n";
print "done\n";
