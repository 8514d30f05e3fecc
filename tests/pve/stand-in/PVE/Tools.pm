# SPDX-License-Identifier: GPL-2.0-or-later
# Stands in for the one function of this module that the plugin calls.
package PVE::Tools;

use v5.36;

require 'syscall.ph';    ## no critic (RequireBarewordIncludes)

sub getxattr ($path, $name) {
    my $value = "\0" x 256;
    my $length = syscall SYS_getxattr(), $path, $name, $value, length $value;
    return $length < 0 ? undef : substr $value, 0, $length;
}

1;
