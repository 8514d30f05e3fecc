/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The sender's half of a cycle, and the call site.sync. */
#include "sites/cycle.h"

#include "base/clock.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_text.h"
#include "hypervisor/files/guest_check.h"
#include "hypervisor/host/disk_format.h"
#include "hypervisor/files/guest_doubt.h"
#include "sites/base.h"
#include "sites/definition.h"
#include "sites/group.h"
#include "sites/instant.h"
#include "sites/role.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define RUN_BLOCKS (BACKUP_DATA_FRAME_MAX / BACKUP_BLOCK_BYTES)
#define OFFERS_MAX 512
#define REPORT_MS 1000

struct sending {
    const struct site *site;
    struct site_replica *own;
    const struct site_order *order;
    struct site_folder folder;
    struct site_link *link;
    struct backup_codec *codec;

    json_t *points;      /* the guest's, from before this cycle's own */
    json_t *point;       /* the one to send; NULL if the guest is unchanged */
    const json_t *base;  /* in 'points'; may be NULL */
    bool base_is_newest; /* the receiver has no later point */
    uint64_t instant_ms; /* when the guest had the state that is sent, by clock_now_ms() */

    /* For the progress and the result. */
    uint64_t reported_ms;
    uint64_t changed_bytes, compared_bytes, done_bytes, total_bytes;
    json_t *warnings;

    /* To tell the receiver which sectors of the open file are unchanged. */
    struct site_base base_file;
    struct site_changes written; /* since the base, also if everything is compared */
    struct byte_span accepted;
    struct byte_span marked;   /* covers the messages that have had such sectors */
    struct guest_check *check; /* may be NULL */

    /* The receiver's checksums, of blocks below 'sums_end'. */
    uint8_t sums[SITE_SUMS_MAX * SITE_SUM_BYTES];
    size_t sum_count;
    size_t sum_index; /* the next one to be compared */
    uint64_t sums_end;

    uint8_t raw[BACKUP_DATA_FRAME_MAX];
    uint8_t stored[BACKUP_STORED_MAX(BACKUP_DATA_FRAME_MAX)]; /* 'raw', compressed */
};

/* --- blocks ----------------------------------------------------------------------------------- */

static uint64_t
sum_block(const struct sending *it, size_t index)
{
    return index < it->sum_count ? site_wire_sum_block(it->sums, index) : SITE_NO_BLOCK;
}

/* Stores the answer about the blocks from 'from' on. */
static int
take_sums(struct sending *it, const json_t *answer, uint64_t from, uint64_t blocks)
{
    size_t size;
    const uint8_t *data = site_link_data(it->link, &size);
    const char *wrong = site_wire_check_sums(answer, data, size, from, blocks);
    if (wrong)
        return site_fail(it->site, BOT_EPROTO, "%s", wrong);

    it->sums_end = (uint64_t)json_number(answer, "end");
    it->sum_index = 0;
    it->sum_count = size / SITE_SUM_BYTES;
    memcpy(it->sums, data, size);
    return 0;
}

/* What to send for a block: nothing as the receiver has it already, a hole, or its data. */
enum action { SKIP, ZERO, DATA };

/* Adds the unchanged sectors among the 'size' bytes of 'data' to 'message'. */
static int
mark_unchanged(struct sending *it, json_t *message, const uint8_t *data, uint64_t offset,
               size_t size)
{
    struct site_unchanged marks;
    int error = site_base_mark(&it->base_file, &it->written, it->accepted, data, offset, size,
                               &marks);
    if (error)
        return error;

    site_wire_unchanged_encode(message, &marks, size);
    if (site_unchanged_any(&marks, (struct site_piece){ 0, size }))
        span_widen(&it->marked, (struct byte_span){ offset, offset + size });
    return 0;
}

static int
emit(struct sending *it, enum action action, const uint8_t *data, uint64_t offset, size_t size)
{
    if (action == SKIP)
        return site_link_check(it->link);

    json_auto_t *message = json_pack("{s:s, s:I, s:I}", "op", action == ZERO ? "zero" : "data",
                                     "offset", (json_int_t)offset, "length", (json_int_t)size);
    int error = mark_unchanged(it, message, data, offset, size);
    if (error)
        return error;
    if (action == ZERO)
        return site_link_send(it->link, json_incref(message), NULL, 0);

    struct backup_frame frame = { .raw = (uint32_t)size };
    error = backup_frame_encode(it->codec, data, it->stored, &frame);
    if (error)
        return site_fail_at(it->site, error, "compression");

    char hash[BACKUP_HASH_TEXT_SIZE];
    text_hex(frame.hash, sizeof frame.hash, hash);
    json_object_set_new(message, "sha256", json_string(hash));
    it->changed_bytes += size;
    return site_link_send(it->link, json_incref(message), it->stored, frame.stored);
}

/* Uses up the receiver's checksum of 'block', if there is one. */
static enum action
judge(struct sending *it, uint64_t block, const uint8_t *data, size_t size)
{
    if (sum_block(it, it->sum_index) == block) {
        const uint8_t *hash = it->sums + it->sum_index * SITE_SUM_BYTES + sizeof(uint64_t);
        it->sum_index++;
        it->compared_bytes += size;
        if (backup_hash_matches(data, size, hash))
            return SKIP;
    }
    return backup_is_zero(data, size) ? ZERO : DATA;
}

/* Has botellad raise the alarm for a new finding. */
static void
announce_finding(const struct sending *it)
{
    op_progress(&it->site->job->op, json_pack("{s:{s:s, s:s}}", "noted", "guest", it->order->guest,
                                              "volume", it->folder.volume->uuid));
}

/* A later repair changes no snapshot's history, so no cycle would send its block. */
static int
check_run(struct sending *it, const char *file, size_t size, uint64_t offset)
{
    uint64_t at = 0;
    int error = it->check ? guest_check_data(it->check, it->raw, size, offset, &at) : 0;
    if (error != BOT_ECORRUPT)
        return site_fail_at(it->site, error, file);

    announce_finding(it);
    return site_fail(it->site, error, GUEST_CHECK_REFUSAL, file, (unsigned long long)at,
                     guest_check_culprit(it->check));
}

/* Sends 'count' adjacent blocks.  Neighbours with the same action share a message. */
static int
send_run(struct sending *it, const struct site_changes *changes, uint64_t first, unsigned count)
{
    uint64_t offset = first * BACKUP_BLOCK_BYTES;
    size_t size = MIN_OF((uint64_t)count * BACKUP_BLOCK_BYTES, changes->size - offset);
    int error = site_changes_read(changes, it->raw, size, offset);
    if (!error)
        error = check_run(it, changes->file, size, offset);
    if (error)
        return error;

    enum action pending = SKIP; /* for the bytes from 'begin' to 'at' */
    size_t begin = 0;
    for (size_t at = 0; at < size; at += BACKUP_BLOCK_BYTES) {
        enum action action = judge(it, first + at / BACKUP_BLOCK_BYTES, it->raw + at,
                                   MIN_OF(size - at, (size_t)BACKUP_BLOCK_BYTES));
        if (action == pending)
            continue;

        error = emit(it, pending, it->raw + begin, offset + begin, at - begin);
        if (error)
            return error;
        pending = action;
        begin = at;
    }

    return emit(it, pending, it->raw + begin, offset + begin, size - begin);
}

static void
report_progress(struct sending *it, uint64_t offset)
{
    if (clock_now_ms() < it->reported_ms + REPORT_MS)
        return;

    it->reported_ms = clock_now_ms();
    op_progress(&it->site->job->op,
                json_pack("{s:o, s:I, s:I}", "text",
                          json_sprintf("replicating %s", it->order->guest), "done_bytes",
                          (json_int_t)it->done_bytes + (json_int_t)offset, "total_bytes",
                          (json_int_t)it->total_bytes));
}

/* Finds the next run of adjacent blocks, from 'block' on and below it->sums_end, that have changed
 * at either site.  '*ret_count' is 0 if there is none. */
static int
find_run(const struct sending *it, struct site_changes *changes, uint64_t block,
         uint64_t *ret_first, unsigned *ret_count)
{
    size_t index = it->sum_index;
    unsigned count = 0;

    *ret_first = block;
    while (count < RUN_BLOCKS) {
        uint64_t ours;
        int error = site_changes_next(changes, block, &ours);
        if (error)
            return error;

        uint64_t theirs = sum_block(it, index);
        uint64_t next = MIN_OF(ours, theirs);
        if (next >= it->sums_end || (count && next != block))
            break;

        if (!count)
            *ret_first = next;
        if (next == theirs)
            index++;
        block = next + 1;
        count++;
    }

    *ret_count = count;
    return 0;
}

/* Handles the blocks from 'block' to it->sums_end. */
static int
send_window(struct sending *it, struct site_changes *changes, uint64_t block)
{
    for (;;) {
        uint64_t first;
        unsigned count = 0;
        int error = find_run(it, changes, block, &first, &count);
        if (error || !count)
            return error;

        error = send_run(it, changes, first, count);
        if (error)
            return error;
        report_progress(it, first * BACKUP_BLOCK_BYTES);
        block = first + count;
    }
}

/* Sends "file", and settles what the base is used for.  The answer has the first checksums. */
static int
begin_file(struct sending *it, struct site_changes *changes, const json_t **ret_answer)
{
    bool has_base = site_point_is_in(changes->folder, it->base, changes->file);
    bool based = has_base && !it->order->compare;

    it->marked = (struct byte_span){ 0 };
    it->accepted = site_point_accepted(&it->folder, it->base, changes->file);
    it->accepted.end = MIN_OF(it->accepted.end, changes->size);
    it->accepted.begin = MIN_OF(it->accepted.begin, it->accepted.end);

    json_t *request = json_pack("{s:s, s:s, s:b, s:o*}", "op", "file", "name", changes->file,
                                "based", based, "accepted", site_wire_span_encode(it->accepted));
    int error = site_link_ask(it->link, request, ret_answer);
    if (error)
        return error;

    if (based && json_flag(*ret_answer, "based")) {
        changes->from = site_point_snapshot(it->base);
        changes->accepted = it->accepted;
    }
    if (!has_base || !json_flag(*ret_answer, "checks"))
        return 0;

    it->written = *changes;
    it->written.from = site_point_snapshot(it->base);
    return site_base_open(&it->base_file, changes->folder, it->base, changes->file);
}

/* Each answer of the receiver has the checksums for the next window of the file. */
static int
send_blocks(struct sending *it, struct site_changes *changes)
{
    const json_t *answer;
    int error = begin_file(it, changes, &answer);
    if (error)
        return error;

    uint64_t blocks = (changes->size + BACKUP_BLOCK_BYTES - 1) / BACKUP_BLOCK_BYTES;
    for (uint64_t block = 0;; block = it->sums_end) {
        error = take_sums(it, answer, block, blocks);
        if (error)
            return error;
        error = send_window(it, changes, block);
        if (error || it->sums_end == blocks)
            return error;

        error = site_link_ask(it->link, json_pack("{s:s}", "op", "more"), &answer);
        if (error)
            return error;
    }
}

/* Records that the sites have different bytes in 'span' of 'file', and has botellad raise the
 * alarm. */
static int
note_difference(struct sending *it, const char *file, struct byte_span span)
{
    /* The next cycle sends what was accepted during this one. */
    struct byte_span accepted = site_point_accepted(&it->folder, it->point, file);
    if (accepted.begin <= span.begin && span.end <= accepted.end)
        return 0;

    int error = guest_changed_note(it->folder.path, file, span);
    if (error)
        return site_fail_at(it->site, error, it->folder.path);

    const char *guest = it->order->guest;
    announce_finding(it);

    json_t *warning = json_sprintf(
        "guest %s: %s differs from its replica at site %s within the %llu "
        "bytes at offset %llu, in sectors that the guest has not changed. Botella cannot tell "
        "which site has the right data, so each keeps its own. If it is this site, run: "
        "botella backup accept %s",
        guest, file, it->site->name, (unsigned long long)(span.end - span.begin),
        (unsigned long long)span.begin, guest);
    json_array_append_new(it->warnings, warning);
    return 0;
}

/* This precedes the commit, whose answer may get lost: no later cycle would read those sectors. */
static int
ask_for_difference(struct sending *it, const char *file)
{
    if (it->marked.begin == it->marked.end)
        return 0;

    const json_t *answer;
    int error = site_link_ask(it->link, json_pack("{s:s}", "op", "difference"), &answer);
    if (error)
        return error;

    struct byte_span span;
    const char *wrong = site_wire_span(json_object_get(answer, "range"), it->marked, &span);
    if (wrong)
        return site_fail(it->site, BOT_EPROTO, "%s", wrong);
    return span.begin == span.end ? 0 : note_difference(it, file, span);
}

/* What older checksums cover, the replica has itself, and keeps if it differs. */
static int
open_check(struct sending *it, const struct site_folder *part, const struct guest_file *file)
{
    bool has_base = site_point_is_in(part, it->base, file->name);
    it->check = NULL;
    if (has_base && it->order->compare)
        return 0;

    int error = guest_check_open(file, has_base ? site_point_clock_ms(it->base) : 0, &it->check);
    return site_fail_at(it->site, error, file->name);
}

static int
send_file(struct sending *it, const char *name, uint64_t size)
{
    struct site_folder part;
    int error = site_point_locate(&it->folder, it->point, name, &part);
    if (error)
        return error;

    char path[PATH_MAX];
    site_point_path(&part, it->point, name, path);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return site_fail_at(it->site, -errno, path);

    struct site_changes changes = {
        .folder = &part,
        .file = name,
        .to = site_point_snapshot(it->point),
        .fd = fd,
        .size = size,
    };
    const struct guest_file place = { it->folder.path, part.path, name };
    error = open_check(it, &part, &place);
    if (!error)
        error = send_blocks(it, &changes);
    guest_check_close(it->check);
    site_changes_clear(&changes);
    site_changes_clear(&it->written);
    site_base_close(&it->base_file);
    if (error)
        return error;
    it->done_bytes += size;

    /* The changes were asked for by path, so they may have been those of another file. */
    if (!site_point_is_in(&part, it->point, name))
        return site_fail(it->site, -EAGAIN, "%s was renamed or replaced meanwhile", name);
    return ask_for_difference(it, name);
}

/* --- the cycle -------------------------------------------------------------------------------- */

static int
agree_on_base(struct sending *it)
{
    /* Only a group's snapshot is taken before the request. */
    json_int_t age_ms = 0;
    if (it->order->point)
        age_ms = (json_int_t)clock_now_ms() - (json_int_t)it->order->instant_ms;

    json_t *offers = json_array();
    const json_t *point;
    size_t i;
    json_array_foreach(it->points, i, point)
        if (i < OFFERS_MAX)
            json_array_append(offers, json_object_get(site_point_facts(point), "point"));

    json_t *request = json_pack("{s:s, s:s, s:s, s:I, s:I, s:o, s:I, s:s}", "op", "cycle", "uuid",
                                it->own->uuid, "guest", it->order->guest, "generation",
                                json_number(it->own->record, "generation"), "rpo_ms",
                                (json_int_t)it->order->rpo_ms, "points", offers, "age_ms", age_ms,
                                "volume", volume_ref_title(it->folder.volume));
    const json_t *answer;
    int error = site_link_ask(it->link, request, &answer);
    if (error)
        return error;

    if (!json_flag(answer, "volumes"))
        return site_refuse_release(it->site);

    it->base = site_point_find(it->points, rpc_args_text(answer, "base"));
    it->base_is_newest = it->base && json_flag(answer, "newest");
    return 0;
}

/* Deletes it->points, except for 'base' (may be NULL), the point of a group, those of the kind
 * SITE_KEPT, and those that the guest has brought along: these stay for a while, and as long as
 * the guest keeps its copies. */
static int
prune(struct sending *it, const json_t *base)
{
    int64_t keep_ms = (int64_t)site_keep_ms(it->site->pairing.json);
    const char *what;
    bool expired = site_sending_ms(it->site, it->points) > keep_ms &&
                   !guest_keeps_copies(it->folder.path, &what);
    const json_t *of_group = site_point_find(it->points, it->order->point);

    const json_t *point;
    size_t i;
    json_array_foreach(it->points, i, point) {
        enum site_kind kind = site_point_kind(point);
        bool is_spent = kind == SITE_SENT || (kind == SITE_RECEIVED && expired);
        if (!is_spent || point == base || point == of_group)
            continue;

        int error = site_point_forget(&it->folder, point);
        if (error)
            return error;
    }

    return site_folder_sweep(&it->folder, NULL);
}

int
site_check_owner(const struct site_folder *folder, const char *name, bool *ret_running)
{
    json_auto_t *shown = NULL;
    int error = site_volume_call(folder, "guest.show", json_pack("{s:s}", "name", name), &shown);
    *ret_running = json_says(shown, "wanted", "running");
    if (error)
        return error == -ENOENT ? 0 : error;

    const json_t *owner = json_object_get(shown, "owner");
    if (json_flag(owner, "alive") && !json_flag(shown, "mine"))
        return site_fail(folder->site, BOT_ELOCKED, "it runs on host %s", json_text(owner, "host"));
    return 0;
}

/* Takes and stores it->point. */
static int
take(struct sending *it, const char *conf, json_t *files, bool running)
{
    char id[BACKUP_ID_SIZE];
    backup_new_id(backup_wall_ms(), NULL, id);
    it->point = site_point_new(&it->folder, SITE_SENT, id, conf, files);
    if (!it->point)
        return site_fail(it->site, BOT_ECONFIG, "its definition is not valid UTF-8");
    json_object_set_new(site_point_facts(it->point), "running", json_boolean(running));

    CLEANUP_INSTANT struct site_instant instant = { 0 };
    int error = site_instant_add(&instant, &it->folder, it->point);
    if (error)
        return error;

    error = site_instant_take(&instant);
    if (error)
        return error;
    return site_point_save(&it->folder, it->point, it->points);
}

/* Whether the replica's newest point describes the guest, as long as its files are unchanged. */
static bool
may_be_idle(const struct sending *it, const char *conf, bool running)
{
    return it->base_is_newest && !it->order->compare && json_says(it->base, "conf", conf) &&
           running == json_flag(site_point_facts(it->base), "running");
}

/* Leaves it->point at NULL if the replica's newest point is still the guest's state. */
static int
capture(struct sending *it)
{
    CLEANUP_GUEST_UNLOCK struct guest_lock *lock = NULL;
    CLEANUP_FREE char *conf = NULL;
    int error = site_guest_lock(&it->folder, it->order->guest, &lock, &conf);
    if (error)
        return error;

    json_auto_t *files = NULL;
    error = site_folder_files(&it->folder, &files);
    if (error)
        return error;
    error = site_definition_check(conf, it->own->uuid, files, &it->site->job->why);
    if (error)
        return error;

    bool running = false;
    it->instant_ms = clock_now_ms();
    error = site_check_owner(&it->folder, it->order->guest, &running);
    if (error)
        return error;

    bool idle = false;
    if (may_be_idle(it, conf, running)) {
        error = site_point_is_idle(&it->folder, it->base, &idle);
        if (error)
            return error;
    }

    /* That it looked idle proves nothing if another host has taken it meanwhile. */
    if (idle)
        return site_check_owner(&it->folder, it->order->guest, &running);
    return take(it, conf, files, running);
}

/* In place of capture(), for a member of a group: the group has taken the snapshot. */
static int
adopt(struct sending *it)
{
    const json_t *point = site_point_find(it->points, it->order->point);
    it->instant_ms = it->order->instant_ms;
    if (!point || (point == it->base && !it->base_is_newest))
        return site_fail(it->site, -EAGAIN, "its points have changed meanwhile");

    it->point = point == it->base ? NULL : json_incref((json_t *)point);
    return 0;
}

/* Sends "begin", with the definition and the list of files. */
static int
announce_point(struct sending *it)
{
    json_t *facts = site_point_facts(it->point);
    json_auto_t *files = json_array();
    const char *name;
    json_t *content;

    json_object_foreach(json_object_get(facts, "contents"), name, content) {
        struct site_folder part;
        int error = site_point_locate(&it->folder, it->point, name, &part);
        if (error)
            return error;

        char path[PATH_MAX];
        site_point_path(&part, it->point, name, path);
        bool raw = getxattr(path, DISK_FORMAT_MARK, NULL, 0) >= 0;
        json_array_append_new(files, json_pack("{s:s, s:I, s:b, s:s*}", "name", name, "size",
                                               json_number(content, "size"), "raw", raw, "volume",
                                               part.home ? volume_ref_title(part.volume) : NULL));
        it->total_bytes += (uint64_t)json_number(content, "size");
    }

    json_t *message = json_pack("{s:s, s:O, s:O, s:O, s:O, s:O*}", "op", "begin", "point",
                                json_object_get(facts, "point"), "conf",
                                json_object_get(it->point, "conf"), "running",
                                json_object_get(facts, "running"), "files", files, "group",
                                json_object_get(facts, "group"));
    json_object_set(message, "successor", json_object_get(site_point_facts(it->base), "successor"));
    return site_link_send(it->link, message, NULL, 0);
}

static void
warn_of_kept_point(struct sending *it, const char *id)
{
    json_t *warning = json_sprintf(
        "guest %s may be older than its replica at site %s, as after a restore. The replica keeps "
        "its point %s until you delete that there with botella site remove --at",
        it->order->guest, it->site->name, id);
    json_array_append_new(it->warnings, warning);
}

/* Ends the cycle with "commit" or "current".  During a finding, the receiver pins a point. */
static int
conclude(struct sending *it, const char *op)
{
    const char *guest = it->order->guest;
    bool has_finding = guest_changed_has(it->folder.path);
    if (has_finding && !json_array_size(it->warnings)) {
        json_t *warning =
            json_sprintf("guest %s has the alarm guest.data_changed, so its replica at "
                         "site %s may differ from it; see botella status",
                         guest, it->site->name);
        json_array_append_new(it->warnings, warning);
    }

    const json_t *answer;
    int error = site_link_ask(it->link, json_pack("{s:s, s:b}", "op", op, "pin", has_finding),
                              &answer);
    if (!error && backup_is_id(json_str(answer, "kept")))
        warn_of_kept_point(it, json_str(answer, "kept"));
    return error;
}

/* Returns once the receiver has made the point durable. */
static int
send_point(struct sending *it)
{
    int error = announce_point(it);
    if (error)
        return error;

    const char *name;
    json_t *content;
    json_object_foreach(json_object_get(site_point_facts(it->point), "contents"), name, content) {
        error = send_file(it, name, (uint64_t)json_number(content, "size"));
        if (error)
            return error;
    }

    /* If the answer is lost, a group drops this point before it learns that it has arrived. */
    if (it->order->point && it->base) {
        error = site_point_note_successor(&it->folder, (json_t *)it->base,
                                          site_point_id(it->point));
        if (error)
            return error;
    }
    return conclude(it, "commit");
}

static int
run(struct sending *it)
{
    int error = site_points(&it->folder, &it->points);
    if (error)
        return error;

    /* The last digits of the UUID spread the guests over the other site's hosts. */
    unsigned first = it->order->attempt + (unsigned)strtoul(it->own->uuid + 32, NULL, 16);
    error = site_link_dial(it->site, first, SITE_CONNECT_MS, &it->link);
    if (error)
        return error;
    error = agree_on_base(it);
    if (error)
        return error;

    /* Pruning comes first, so that cycles which keep failing leave only one snapshot. */
    if (json_array_size(it->points) > (it->base ? 1 : 0)) {
        error = prune(it, it->base);
        if (error)
            return error;
    }

    /* The replica may be the only good copy.  Without a cycle, none of its points expires. */
    if (guest_doubt_has(it->folder.path))
        return site_fail(it->site, BOT_EREFUSED,
                         "guest %s has data that is in doubt, so its replica is left as it is; "
                         "restore it, or run botella accept %s",
                         it->order->guest, it->order->guest);

    error = it->order->point ? adopt(it) : capture(it);
    if (error)
        return error;
    if (!it->point)
        return conclude(it, "current");

    error = send_point(it);
    if (error)
        return error;

    /* The next cycle prunes again, and fails if that does. */
    if (prune(it, NULL))
        fprintf(stderr, "botella-backup: guest %s keeps an old snapshot: %s\n", it->order->guest,
                it->site->job->why.text);
    return 0;
}

static json_t *
describe_cycle(const struct sending *it)
{
    const json_t *point = it->point ? it->point : it->base;
    return json_pack("{s:s, s:b, s:I, s:I, s:I, s:I, s:O*}", "point", site_point_id(point), "idle",
                     !it->point, "age_ms", (json_int_t)(clock_now_ms() - it->instant_ms),
                     "sent_bytes", (json_int_t)site_link_bytes(it->link), "changed_bytes",
                     (json_int_t)it->changed_bytes, "compared_bytes",
                     (json_int_t)it->compared_bytes, "warnings",
                     json_array_size(it->warnings) ? it->warnings : NULL);
}

int
site_send(struct site_replica *own, const struct site_order *order, json_t *report)
{
    assert(own->is_locked);

    const struct site *site = own->folder.site;
    CLEANUP_FREE struct sending *it = calloc(1, sizeof *it);
    if (!it)
        return site_fail(site, -ENOMEM, "out of memory");
    it->codec = backup_codec_new(NULL);
    if (!it->codec)
        return site_fail(site, -ENOMEM, "out of memory");

    it->site = site;
    it->own = own;
    it->order = order;
    it->warnings = json_array();
    it->base_file.fd = -1;
    it->reported_ms = clock_now_ms();
    if (order->folder)
        it->folder = *order->folder;
    else
        site_folder_of_guest(&it->folder, site, own->folder.volume, order->guest, own->uuid);

    int error = run(it);
    if (!error)
        json_object_update_new(report, describe_cycle(it));

    site_link_close(it->link);
    backup_codec_free(it->codec);
    json_decref(it->points);
    json_decref(it->point);
    json_decref(it->warnings);
    return error;
}

static int
send_alone(const struct site *site, const struct volume_ref *volume, const struct site_order *order)
{
    CLEANUP_REPLICA struct site_replica own = { 0 };
    int error = site_replica_of_guest(site, backup_job_text(site->job, "uuid"), volume, &own);
    if (error)
        return error;
    error = site_replica_lock(&own, SITE_LOCK_WAIT_MS);
    if (error)
        return error;
    return site_send(&own, order, site->job->op.result);
}

/* A replica may have lost files of an idle group's point; a second attempt takes a new one. */
static int
send_group(const struct site *site, const json_t *members, struct site_order *order)
{
    int error = site_send_group(site, members, order, site->job->op.result);
    if (error != -EAGAIN || order->attempt)
        return error;

    order->attempt = 1;
    return site_send_group(site, members, order, site->job->op.result);
}

int
site_sync(struct backup_job *job)
{
    const struct site site = site_of(job);
    struct site_order order = {
        .guest = json_str(job->op.args, "guest"),
        .rpo_ms = (uint64_t)json_number(job->op.args, "rpo_ms"),
        .compare = op_has(&job->op, "compare"),
        .attempt = (unsigned)json_number(job->op.args, "attempt"),
    };
    const struct volume_ref *volume = site_volume(&site, json_str(job->op.args, "volume"));
    if (!volume)
        return site_fail(&site, BOT_EZONE, "guest %s is not in the zone that is paired with %s",
                         order.guest, site.name);

    uint64_t began_ms = clock_now_ms();
    const json_t *members = json_object_get(job->op.args, "members");
    int error = members ? send_group(&site, members, &order) : send_alone(&site, volume, &order);

    json_object_update_new(job->op.result,
                           json_pack("{s:s, s:s, s:I}", "site", site.name, "guest", order.guest,
                                     "duration_ms", (json_int_t)(clock_now_ms() - began_ms)));
    return error;
}
