/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/jobs/report.h"

#include "backup/jobs/ledger.h"
#include "base/table.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

static int
without_control(char c)
{
    return (unsigned char)c < ' ' || c == 0x7f ? ' ' : c;
}

/* Text from a guest, a server or a hook must not pass for lines of the report, nor drive a
 * terminal. */
static void
write_line(FILE *out, const char *label, const char *text)
{
    fputs(label, out);
    for (; text && *text; text++) {
        if (*text == '\n')
            fprintf(out, "\n%*s| ", (int)strlen(label), "");
        else
            fputc(without_control(*text), out);
    }
    fputc('\n', out);
}

static void
write_lines(FILE *out, const char *label, const json_t *texts)
{
    const json_t *text;
    size_t i;
    json_array_foreach(texts, i, text)
        write_line(out, label, json_string_value(text));
}

static const char *
size_of(const json_t *object, const char *key, char to[32])
{
    return text_format_size((uint64_t)json_number(object, key), to, 32);
}

static void
write_guest(FILE *out, const char *label, const json_t *guest, bool is_snapshot)
{
    char read[32], written[32], line[1024], duration[32];
    const json_t *disk;
    size_t i;

    write_line(out, label, json_text(guest, "guest"));
    if (json_flag(guest, "ok") && is_snapshot) {
        snprintf(line, sizeof line, "%s, %s", json_text(guest, "point"), json_text(guest, "kind"));
        write_line(out, "  OK:       ", line);
    } else if (json_flag(guest, "ok")) {
        snprintf(line, sizeof line, "%s, %s, %s; %s read, %s written in %s",
                 json_text(guest, "point"), json_text(guest, "kind"),
                 json_text(guest, "consistency"), size_of(guest, "read_bytes", read),
                 size_of(guest, "written_bytes", written),
                 text_duration((uint64_t)json_number(guest, "duration_ms"), duration,
                               sizeof duration));
        write_line(out, "  OK:       ", line);
    } else {
        write_line(out, "  FAILED:   ", json_text(guest, "error"));
    }

    json_array_foreach(json_object_get(guest, "left_out"), i, disk) {
        snprintf(line, sizeof line, "%s (%s)", json_text(disk, "disk"), json_text(disk, "why"));
        write_line(out, "  Left out: ", line);
    }

    time_t until_s = json_number(guest, "locked_until_ms") / 1000;
    struct tm local;
    if (until_s && localtime_r(&until_s, &local) &&
        strftime(line, sizeof line, "until %Y-%m-%d %H:%M:%S %Z", &local))
        write_line(out, "  Locked:   ", line);

    write_lines(out, "  Pruned:   ", json_object_get(guest, "pruned"));
    write_lines(out, "  Warning:  ", json_object_get(guest, "warnings"));
}

static const char *
state_of(const json_t *outcome)
{
    if (run_is(outcome, "ok"))
        return "OK";
    if (run_is(outcome, "failed"))
        return "FAILED";
    return json_text(outcome, "state");
}

const char *
report_kind(const json_t *outcome)
{
    if (json_object_get(outcome, "drill"))
        return "Drill";
    return json_object_get(outcome, "snapshots") ? "Snapshot" : "Backup";
}

void
report_subject(const json_t *outcome, char *to, size_t size)
{
    long long ok = json_number(outcome, "ok");
    long long total = ok + json_number(outcome, "failed");
    bool are_snapshots = json_object_get(outcome, "snapshots");

    char count[48] = "no";
    if (total)
        snprintf(count, sizeof count, "%lld of %lld", ok, total);

    const char *done = json_object_get(outcome, "drill") ? "proven" : "backed up";
    snprintf(to, size, "%s job %s: %s, %s %s%s %s", report_kind(outcome), json_text(outcome, "job"),
             state_of(outcome), count, are_snapshots ? "snapshot" : "guest", total == 1 ? "" : "s",
             are_snapshots ? "taken" : done);
}

/* Writes where, when and for how long the job has run. */
static void
write_facts(FILE *out, const json_t *outcome)
{
    long long started_ms = json_number(outcome, "started_ms");
    long long ms = json_number(outcome, "ended_ms") - started_ms;
    char text[256];

    /* A run whose guests are all away has written to no target. */
    bool is_idle = run_is(outcome, "ok") && json_object_get(outcome, "away") &&
                   !json_array_size(json_object_get(outcome, "guests")) &&
                   !json_object_get(outcome, "cluster_config");
    bool has_target = strcmp(report_kind(outcome), "Backup") == 0 && !is_idle;
    if (has_target) {
        write_line(out, "Target:   ", json_text(outcome, "target"));
        write_line(out, "Session:  ", json_text(outcome, "session"));
    }
    write_line(out, "Host:     ", json_text(outcome, "host"));

    struct tm local = { 0 };
    localtime_r(&(time_t){ started_ms / 1000 }, &local);
    strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S %Z", &local);
    write_line(out, "Started:  ", text);

    if (json_number(outcome, "attempt") > 1)
        fprintf(out, "Attempt:  %lld; %s\n", json_number(outcome, "attempt"),
                json_flag(outcome, "retry") ? "only the guests that had failed before"
                                            : "the one before was interrupted");

    write_line(out, "Duration: ", text_duration(ms > 0 ? (uint64_t)ms : 0, text, sizeof text));
    if (has_target)
        write_line(out, "Written:  ", size_of(outcome, "written_bytes", text));
}

/* Writes the guests that the run has passed over. */
static void
write_absent(FILE *out, const json_t *outcome)
{
    const json_t *guest;
    char text[256];
    size_t i;

    json_array_foreach(json_object_get(outcome, "deleted"), i, guest) {
        snprintf(text, sizeof text, "%s (%s) no longer exists", json_text(guest, "name"),
                 json_text(guest, "uuid"));
        write_line(out, "Deleted:  ", text);
    }

    json_array_foreach(json_object_get(outcome, "away"), i, guest) {
        snprintf(text, sizeof text, "%s is at site %s%s", json_text(guest, "name"),
                 json_text(guest, "site"),
                 json_flag(guest, "backed_up") ? ", where a job backs it up" : "");
        write_line(out, "Away:     ", text);
    }
}

static void
write_drill(FILE *out, const json_t *drill)
{
    char line[512], duration[32];
    write_line(out, "\nGuest ", json_text(drill, "guest"));
    if (!json_flag(drill, "ok")) {
        write_line(out, "  FAILED:   ", json_text(drill, "error"));
        return;
    }

    snprintf(line, sizeof line, "by its %s in %s, on host %s", json_text(drill, "sign"),
             text_duration((uint64_t)json_number(drill, "duration_ms"), duration, sizeof duration),
             json_text(drill, "host"));
    write_line(out, "  Proven:   ", line);
    if (json_object_get(drill, "point"))
        write_line(out, "  Point:    ", json_text(drill, "point"));
}

static void
write_drills(FILE *out, const json_t *outcome)
{
    const json_t *item;
    char text[256];
    size_t i;

    size_t left = json_array_size(json_object_get(outcome, "postponed"));
    if (left)
        fprintf(out, "Left:     %zu for the next run\n", left);
    json_array_foreach(json_object_get(outcome, "skipped"), i, item) {
        snprintf(text, sizeof text, "%s: %s", json_text(item, "guest"), json_text(item, "why"));
        write_line(out, "Skipped:  ", text);
    }

    json_array_foreach(json_object_get(outcome, "drills"), i, item)
        if (!json_flag(item, "ok"))
            write_drill(out, item);
    json_array_foreach(json_object_get(outcome, "drills"), i, item)
        if (json_flag(item, "ok"))
            write_drill(out, item);
}

static void
write_hooks(FILE *out, const json_t *outcome)
{
    const char *hook;
    json_t *output;

    json_object_foreach(json_object_get(outcome, "hooks"), hook, output) {
        fprintf(out, "\nOutput of %s\n  ", hook);
        for (const char *at = json_string_value(output); at && *at; at++) {
            if (*at == '\n')
                fputs("\n  ", out);
            else
                fputc(without_control(*at), out);
        }
        fputc('\n', out);
    }
}

void
report_write(FILE *out, const json_t *outcome)
{
    char subject[256];
    report_subject(outcome, subject, sizeof subject);
    fprintf(out, "%s\n\n", subject);

    if (json_object_get(outcome, "message"))
        write_line(out, "Error:    ", json_text(outcome, "message"));
    write_lines(out, "Warning:  ", json_object_get(outcome, "warnings"));
    write_facts(out, outcome);
    write_absent(out, outcome);
    write_drills(out, outcome);

    /* Failures come first. */
    const json_t *guests = json_object_get(outcome, "guests");
    bool are_snapshots = json_object_get(outcome, "snapshots");
    const json_t *guest;
    size_t i;
    json_array_foreach(guests, i, guest)
        if (!json_flag(guest, "ok"))
            write_guest(out, "\nGuest ", guest, are_snapshots);
    json_array_foreach(guests, i, guest)
        if (json_flag(guest, "ok"))
            write_guest(out, "\nGuest ", guest, are_snapshots);

    const json_t *configuration = json_object_get(outcome, "cluster_config");
    if (configuration)
        write_guest(out, "\nConfiguration ", configuration, false);

    write_hooks(out, outcome);
}

char *
report_text(const json_t *outcome)
{
    char *text = NULL;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    if (!out)
        return NULL;

    report_write(out, outcome);
    if (fclose(out) == 0)
        return text;
    free(text);
    return NULL;
}
