#!/usr/bin/perl
# SPDX-License-Identifier: GPL-2.0-or-later
# last-ran.pl PID: watches a QEMU until it ends, and prints when its guest last ran, in nanoseconds
# of base/clock.h.  It asks only the kernel, which counts the time of the virtual CPUs' threads.
#
# The guest must have a periodic timer (nohz=off), so that it runs even while it waits for its disk.
# QEMU also wakes the threads of a paused guest, for example to end them, but only briefly.
use strict;
use warnings;
use Time::HiRes qw(sleep clock_gettime);

my $CLOCK_BOOTTIME = 7;
my $PERIOD_S = 0.02;

# The guest runs if this many samples within the window show progress.
my $SAMPLES = 5;
my $WINDOW_S = 0.4;

sub first_line {
    my ($path) = @_;
    open my $file, '<', $path or return '';
    return <$file> // '';
}

# Returns the nanoseconds that the threads have used, or nothing once one of them has ended.
sub cpu_time {
    my $sum = 0;
    for my $thread (@_) {
        my ($ns) = first_line("$thread/schedstat") =~ /^(\d+)/ or return;
        $sum += $ns;
    }
    return $sum;
}

my $pid = shift // die "usage: last-ran.pl PID\n";
my @threads = grep { first_line("$_/comm") =~ m{CPU.*/(?:TCG|KVM)} } glob "/proc/$pid/task/*";
@threads or die "last-ran: process $pid has no virtual CPUs\n";

my $before = cpu_time(@threads);
my ($last_ran, @progress);
while (defined(my $used = cpu_time(@threads))) {
    if ($used > $before) {
        my $now = clock_gettime($CLOCK_BOOTTIME);
        @progress = grep { $_ > $now - $WINDOW_S } @progress, $now;
        $last_ran = $now if @progress >= $SAMPLES;
    }

    $before = $used;
    sleep $PERIOD_S;
}

defined $last_ran or die "last-ran: /proc/$pid/task/*/schedstat never showed a running guest\n";
printf "%.0f\n", $last_ran * 1e9;
