#!/usr/bin/perl
# SPDX-License-Identifier: GPL-2.0-or-later
# Converts api/notices.def.
#
#     notices.pl json     all of it, as { alarms, events } by name
#     notices.pl ts       the translations, as a module of the console
#     notices.pl pod      copies standard input, with the lists in place of {alarms} and {events}
use strict;
use warnings;
use File::Basename;
use JSON::PP;

my %columns = (
    alarms => [qw(symbol name severity subjects identity runbook en es)],
    events => [qw(symbol name severity subjects runbook en es)],
);
my $string = qr/"(?:\\.|[^"\\])*"/;

sub cell {
    my ($source) = @_;
    return $source =~ s/^\s+//r if $source !~ /"/;
    return join '', map { substr($_, 1, -1) =~ s/\\(.)/$1/gr } $source =~ /$string/g;
}

sub read_table {
    my ($path) = @_;
    open my $in, '<:encoding(UTF-8)', $path or die "$path: $!\n";
    my $text = do { local $/; <$in> };
    close $in;
    my %table;
    while ($text =~ /^(ALARM|EVENT)\(((?:$string|[^")])*)\)/gm) {
        my ($list, $row, %kind) = (lc($1) . 's', $2, type => lc $1);
        @kind{ @{ $columns{$list} } } = map { cell($_) } $row =~ /(?:$string|[^",])+/g;
        $kind{$_} = lc $kind{$_} for qw(severity subjects);
        die "$path: $kind{name} is declared twice\n" if $table{$list}{ $kind{name} };
        $table{$list}{ $kind{name} } = \%kind;
    }
    return \%table;
}

sub pod_item {
    my ($kind) = @_;
    my $message = $kind->{en};
    $message =~ s/\{(\w+)(?::\w+)?\}/I<\U$1>/g;
    1 while $message =~ s/\{\w+(?:=[\w-]+)?\?([^{}]*)\}/[$1]/;
    $message =~ s/\]\[/] [/g;
    my $subjects = join ', ', $kind->{subjects} =~ /guest|volume|zone|job|host|cluster/g;
    $subjects .= '; one for each host' if $kind->{subjects} =~ /local/;
    return "=item B<$kind->{name}> ($kind->{severity} $kind->{type}; $subjects)\n\n"
        . "$message\n\nSee F<$kind->{runbook}>.\n\n";
}

sub pod_list {
    my ($kinds) = @_;
    return "=over\n\n" . join('', map { pod_item($kinds->{$_}) } sort keys %$kinds) . '=back';
}

my $table = read_table(dirname(__FILE__) . '/notices.def');
my $json = JSON::PP->new->utf8->canonical->pretty;
my $format = shift // '';
if ($format eq 'json') {
    print $json->encode($table);
} elsif ($format eq 'ts') {
    print "// Generated from api/notices.def.\n";
    for my $list (sort keys %$table) {
        my %spanish = map { $_->{name} => $_->{es} } values %{ $table->{$list} };
        print "\n// prettier-ignore\nexport const $list: Record<string, string> = ",
            $json->encode(\%spanish) =~ s/\n\z/;\n/r;
    }
} elsif ($format eq 'pod') {
    print s/^\{(alarms|events)\}$/pod_list($table->{$1})/er while <>;
} else {
    die "usage: notices.pl json|ts|pod\n";
}
