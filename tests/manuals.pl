#!/usr/bin/perl
# SPDX-License-Identifier: GPL-2.0-or-later
# What the programs say with --help, and what they take, against their manual pages: no option or verb is in one and not in the other.
# usage: manuals.pl SRCDIR BUILDDIR
use strict;
use warnings;

my ($srcdir, $builddir) = @ARGV;
defined $builddir or die "usage: manuals.pl SRCDIR BUILDDIR\n";
my $wrong = 0;

sub complain {
    print "@_\n";
    $wrong++;
}

# The standard output of 'command', which must end with 0.
sub output_of {
    my (@command) = @_;
    open my $pipe, '-|', @command or die "$command[0]: $!\n";
    my $text = do { local $/; <$pipe> } // '';
    close $pipe or complain("@command: exit status " . ($? >> 8));
    complain("@command: prints nothing") if $text eq '';
    return $text;
}

# A manual as plain text without formatting codes.
sub manual_of {
    my ($page) = @_;
    open my $in, '<:encoding(UTF-8)', "$srcdir/docs/man/$page.pod" or return complain("$page: there is no manual page"), '';
    my $text = do { local $/; <$in> };
    close $in;
    $text =~ s/^=for include (\S+)\.pod$/manual_of($1)/gme;
    $text =~ s/E<gt>/>/g;
    1 while $text =~ s/[BICFLS]<(?:<\s)?([^<>]*)(?:\s>)?>/$1/g;
    return $text;
}

sub options_in {
    my ($text) = @_;
    my %found;
    $found{$1} = 1 while $text =~ /(?<![\w-])(--[a-z][a-z0-9-]*[a-z0-9]|-[A-Za-z])(?![\w-])/g;
    return \%found;
}

# Those of %$these which %$those has not, but for the ones named.
sub missing {
    my ($these, $those, @but) = @_;
    my %but = map { $_ => 1 } @but;
    return grep { !$those->{$_} && !$but{$_} } sort keys %$these;
}

# The words of the list after "Options:" in a help text ("ro, zone=NAME, ..."), and the items of a manual like "=item zone=NAME".
sub mount_options_in {
    my ($text) = @_;
    my ($list) = $text =~ /^Options: (.*?)(?:\n\n|\n\S|\z)/ms or return {};
    return { map { /^([a-z-]+)/ ? ($1 => 1) : () } split /[,\s]+/, $list };
}

# What the getopt_long() of a source takes: its short options, and the long ones of its table.
sub options_of_parser {
    my ($file) = @_;
    open my $in, '<', "$srcdir/$file" or return complain("$file: $!"), {};
    my $text = do { local $/; <$in> };
    close $in;
    my ($shorts) = $text =~ /getopt_long\(argc, argv, "([a-zA-Z:]+)"/ or complain("$file: there is no getopt_long()");
    my %found = map { ("-$_" => 1) } ($shorts // '') =~ /([a-zA-Z])/g;
    $found{"--$1"} = 1 while $text =~ /\{ "([a-z-]+)", (?:no|required)_argument,/g;
    return \%found;
}

# Those of mount(8) that a source knows, but for the opposites (suid) and what it only lets pass.
sub mount_options_of_parser {
    my ($file) = @_;
    open my $in, '<', "$srcdir/$file" or return complain("$file: $!"), {};
    my $text = do { local $/; <$in> };
    close $in;
    my ($kernel) = $text =~ /for_kernel\[\] = \{(.*?)\}/s or complain("$file: there is no for_kernel");
    my %found = map { $_ => 1 } $text =~ /strcmp\((?:word|name), "([a-z-]+)"\)/g, $text =~ /\{ "([a-z-]+)", &options->/g,
        grep { !/^(?:suid|dev|exec)$/ } ($kernel // '') =~ /"([a-z]+)"/g;
    return \%found;
}

sub check_program {
    my ($path, $page, $parser) = @_;
    my $help = output_of("$builddir/$path", '--help');
    my $manual = manual_of($page);
    my ($in_help, $in_manual) = (options_in($help), options_in($manual));
    complain("$page: the manual does not have $_") for missing($in_help, $in_manual, '-h');
    complain("$path --help: does not have $_, the manual has") for missing($in_manual, $in_help, '-h', '-t');
    complain("$path --version: does not tell it") if output_of("$builddir/$path", '--version') !~ /^\S+ \d+\.\d+/;
    my $taken = options_of_parser($parser);
    complain("$page: the manual does not have $_, which the program takes") for missing($taken, $in_manual, '-h');
    complain("$page: the manual has $_, which the program does not take") for missing($in_manual, $taken, '-t');
    for my $option (sort keys %{ mount_options_in($help) }) {
        complain("$page: the manual does not have the mount option $option") if $manual !~ /^=item .*\b\Q$option\E\b/m;
    }
    if (%{ mount_options_in($help) }) {
        complain("$path --help: does not have the mount option $_") for missing(mount_options_of_parser($parser), mount_options_in($help));
    }
    my $status = system("exec '$builddir/$path' --no-such-option </dev/null >/dev/null 2>&1") >> 8;
    complain("$path: takes an option that does not exist") if $status == 0;
}

# The text of botella(8) about 'verb': the item that has its synopsis, up to the next item or heading.
sub verb_in_manual {
    my ($manual, $verb) = @_;
    return join "\n", grep { /\A=item [^\n]*\{\Q$verb\E\}/ } split /^(?==)/m, $manual;
}

# The synopses are generated, so they do not count: an option must be explained in its verb's text, or under OPTIONS.
sub check_verbs {
    my ($manual) = @_;
    my $botella = "$builddir/cli/botella";
    my $overview = output_of($botella, '--help', '--all');
    my $generated = output_of($^X, "$srcdir/docs/man/synopses.pl", $botella, "$srcdir/docs/man/botella.8.pod") =~ s/[BI]<([^<>]*)>/$1/gr;
    my %synopses = map { split /\t/ } split /\n/, output_of($botella, '--synopses');
    my $shared = options_in(join "\n", ($manual =~ /^=head1 OPTIONS\n(.*?)^=head1/ms)[0] =~ /^=item (.*)/mg);
    my %used;
    for my $verb (sort keys %synopses) {
        my $help = output_of($botella, split(/ /, $verb), '--help');
        my $part = verb_in_manual($manual, $verb);
        my ($in_help, $in_manual) = (options_in($help), options_in($part));
        %used = (%used, %$in_help);
        complain("botella --help: does not have the verb $verb") if $overview !~ /^  \Q$verb\E\s/m;
        complain("botella(8) does not have the verb: $verb") if $part !~ /\n\n\S/;
        complain("botella $verb --help: the first line is not its usage") if $help !~ /\AUsage: botella \Q$verb\E\b/;
        next if $part eq '';
        complain("botella(8) does not have the synopsis of $verb") if $generated !~ /^=item (?:.*, )?\Q$synopses{$verb}\E(?:,|$)/m;
        complain("botella $verb: its synopsis does not have $_") for missing($in_help, options_in($synopses{$verb}), qw(--json --help --root));
        complain("botella $verb: the manual does not have $_") for missing($in_help, $in_manual, keys %$shared);
        complain("botella $verb --help: does not have $_, the manual has") for missing($in_manual, $in_help);
        complain("botella $verb --help: does not have $_") for missing({ '--json' => 1, '--help' => 1 }, $in_help);
    }
    complain("botella --help: lists too few verbs") if keys %synopses < 20;
    complain("botella(8) has the option $_, no verb has") for missing($shared, \%used);
    complain("botella(8) has the verb $_, the program has not") for grep { !$synopses{$_} } map { /\{(.*?)\}/g } $manual =~ /^=item (.*)/mg;
    complain("botella(8) has a synopsis that is not generated: $_") for $manual =~ /^=item ([a-z].*)/mg;
}

# Each verb of ./setup tells what it does, and does nothing then.  (That of the simulator is the program's, which has to be built.)
sub check_setup {
    my $help = output_of("$srcdir/setup", '--help');
    for my $verb (qw(demo build check bench lab chaos install)) {
        complain("./setup --help: does not have $verb") if $help !~ /^  $verb\b/m;
        complain("./setup $verb --help: is no help") if output_of("$srcdir/setup", $verb, '--help') !~ /\AUsage: /;
    }
}

# Every key of a configuration file, as the tables of the sources have them, is in its manual.
sub check_keys {
    my ($page, $file, %prefixes) = @_;
    my ($manual, $keys) = (manual_of($page), 0);
    open my $in, '<', "$srcdir/$file" or return complain("$file: $!");
    my $text = do { local $/; <$in> };
    close $in;
    while ($text =~ /(\w+)\[\] = \{\n(.*?)\n\};/gs) {
        my ($table, $rows) = ($1, $2);
        my $prefix = $prefixes{$table} // next;
        while ($rows =~ /\{ "([a-z][a-z0-9.*-]*)"/g) {
            my $key = "$prefix$1";
            $key =~ s/^host\.\*/host.NAME/;
            $key =~ s/^removed\.\*/removed.UUID/;
            complain("$page: the manual does not have the key $key") if $manual !~ /(?<![\w.-])\Q$key\E(?![\w-]|\.\w)/;
            $keys++;
        }
    }
    complain("$file: no keys were found") if !$keys;
}

check_program('mkfs.botella', 'mkfs.botella.8', 'vmfs/volume/mkfs_main.c');
check_program('mount.botella', 'mount.botella.8', 'vmfs/mount/mount_options.c');
check_program('fsck.botella', 'fsck.botella.8', 'vmfs/fsck/fsck_main.c');
check_program('daemon/botellad', 'botellad.8', 'daemon/botellad.c');
check_program('web/botella-web', 'botella-web.8', 'web/botella-web.c');
check_keys('web.conf.5', 'web/config.c', known => '');
check_verbs(manual_of('botella.8'));
check_keys('guest.conf.5', 'hypervisor/conf/guest_key.c', general_keys => '', disk_keys => 'disk.N.', cdrom_keys => 'cdrom.N.', nic_keys => 'nic.N.');
check_keys('botella.conf.5', 'cluster/host.c', known => '');
check_keys('botella.conf.5', 'cluster/roster_file.c', known => '');
check_setup();
print "$wrong complaints\n";
exit($wrong ? 1 : 0);
