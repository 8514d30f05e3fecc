# SPDX-License-Identifier: GPL-2.0-or-later
# Draws when each guest's CPUs ran, and on which host, as an SVG.  The last step ends the picture.
#
#     cpus GUEST HOST RESUME|STOP|QEMU NS       in the order of time for each guest
#     step NS TITLE

function x(ns) { return LEFT + WIDTH * (ns - begin) / (end - begin) }

function text(at_x, at_y, anchor, words, more) {
    printf "<text x='%.1f' y='%.1f' text-anchor='%s'%s>%s</text>\n", at_x, at_y, anchor, more, words
}

function bar(at_x, at_y, width, height, host) {
    printf "<rect x='%.1f' y='%d' width='%.1f' height='%d' fill='%s'/>\n", at_x, at_y, width, \
        height, host == standby ? "#222" : color[substr(host, 2)]
}

function draw_guests(    i, y, zone, last_zone) {
    for (i = 1; i <= guests; i++) {
        zone = guest[i]
        sub(/-[0-9]+$/, "", zone)
        top[guest[i]] = y = TOP + ROW * (i - 1) + GAP * (zones += zone != last_zone)
        if (zone != last_zone)
            text(LEFT - 8, y + 9, "end", zone)
        last_zone = zone
    }
    for (i = 1; i <= spans; i++)
        bar(x(from[i]), top[whose[i]], x(i in to ? to[i] : end) - x(from[i]), ROW - 1, where[i])
}

function draw_axes(    i, minute) {
    for (i = 1; i < steps; i++) {
        if (at[i] < begin)
            continue
        printf "<path d='M%.1f %dV%d' stroke='#555'/>\n", x(at[i]), TOP, bottom
        text(0, 0, "start", title[i],
             sprintf(" transform='translate(%.1f %d) rotate(-35)'", x(at[i]), TOP - 3))
    }
    for (minute = 0; begin + minute * 6e10 <= end; minute += end - begin > 6e11 ? 2 : 1)
        text(x(begin + minute * 6e10), bottom + 14, "middle", minute " min")
    for (i = 1; i <= 10; i++) {
        bar(LEFT + 60 * (i - 1), bottom + 26, 12, 12, "h" i)
        text(LEFT + 60 * (i - 1) + 16, bottom + 36, "start", "h" i == standby ? "standby" : "h" i)
    }
    text(LEFT + WIDTH, bottom + 36, "end", "One row per guest; white: its CPUs do not run")
}

BEGIN {
    LEFT = 70; WIDTH = 900; TOP = 110; ROW = 6; GAP = 8
    split("#08519c #6baed6 #3182bd #9ecae1 #756bb1 #bcbddc #31a354 #e6550d #fdae6b", color)
}

$1 == "cpus" && !($2 in seen) { seen[$2]; guest[++guests] = $2 }
$1 == "cpus" && $4 == "RESUME" && !(($2, $3) in running) {
    running[$2, $3] = ++spans
    whose[spans] = $2; where[spans] = $3; from[spans] = $5
}
$1 == "cpus" && $4 == "STOP" && ($2, $3) in running {
    to[running[$2, $3]] = $5
    delete running[$2, $3]
}
$1 == "step" {
    end = at[++steps] = $2
    title[steps] = substr($0, length($1 $2) + 3)
    if (title[steps] == "start")
        begin = $2
}

END {
    bottom = TOP + ROW * guests + GAP * 4
    printf "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 %d %d'", LEFT + WIDTH + 90, \
        bottom + 48
    print " font-family='sans-serif' font-size='11'><rect width='100%' height='100%' fill='#fff'/>"
    draw_guests()
    draw_axes()
    print "</svg>"
}
