/* SPDX-License-Identifier: GPL-2.0-or-later */
/* fsck.botella: checks a volume, and repairs it.  Exit codes of fsck(8): 0 nothing wrong, 1 repaired, 4 errors left, 8 could not
 * check, 16 usage, 32 cancelled. */
#include "lock/idle.h"
#include "lun/initiator.h"
#include "vmfs/format/logbook.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/partial.h"
#include "vmfs/format/super.h"
#include "vmfs/fsck/fsck.h"

#include "base/scope.h"
#include "base/text.h"
#include "vmfs/volume/claim.h"
#include "vmfs/volume/find.h"
#include "vmfs/fsck/fsck_gpt.h"
#include "vmfs/fsck/fsck_recover.h"
#include "vmfs/fsck/fsck_search.h"
#include "vmfs/fsck/repair.h"

#include <errno.h>
#include <getopt.h>
#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { EXIT_CLEAN = 0, EXIT_REPAIRED = 1, EXIT_ERRORS_LEFT = 4, EXIT_OPERATIONAL = 8, EXIT_USAGE = 16, EXIT_CANCELLED = 32 };

enum mode {
    MODE_ASK,                   /* on a terminal; else as MODE_CHECK */
    MODE_CHECK,                 /* -n */
    MODE_SAFE,                  /* -p: repair if nothing is lost by it */
    MODE_ALL,                   /* -y */
};

struct settings {
    struct vmfs_claim claim;    /* keeps other repairs out, from the first write on */
    char rival[200];            /* who has it instead */
    const char *source;
    enum mode mode;
    const char *initiator, *secret;
    char host_name[LUN_HOST_NAME_SIZE], host_id[LUN_HOST_ID_SIZE];
    bool json, quiet, force, verbose;
    const char *feature;        /* --enable */
    bool enables_mirror;        /* that is the feature */
    bool progress;              /* on a terminal */
    bool free_unattributed;
    bool finds_super;
    bool overwritten;           /* metadata was destroyed, so guest data may be, too */
    struct vmfs_doubt doubts[VMFS_LOGBOOK_DOUBTS / 2];      /* about the files that the plan affects */
    size_t doubt_count;         /* may exceed their room */
    bool loses_journal;         /* the plan gives up changes that a journal had */
    bool doubts_all;            /* that every guest is in doubt has been stored */
    struct fsck_host *host;     /* during a repair */
    struct lun_queue *queue;
    int admit_error;
    uint64_t unattributed_bytes;
    json_t *findings, *changes, *affected;
    unsigned pass;
};

static const char usage_text[] =
    "Usage: fsck.botella [-n | -p | -y] [-f] [-q] [-v] [--json] [--initiator NAME] [--secret-file FILE] SOURCE\n"
    "Checks the volume on SOURCE (a device, a file, or iscsi://PORTAL/IQN/LUN) and repairs it.  Without -n, -p and -y it\n"
    "says what a repair would change and asks; where it cannot ask, it changes nothing.\n"
    "\n"
    "  -n          change nothing\n"
    "  -p, -a      repair without asking if no data is lost\n"
    "  -y          repair without asking, even if data is lost: damaged data cannot be recovered\n"
    "  -f          check even if a host has the volume mounted (changes nothing): what it changes meanwhile looks like damage\n"
    "  -q          print the result only\n"
    "  -v          verbose output\n"
    "  --json      print what was found and changed as JSON\n"
    "  --enable FEATURE       with -p or -y: turn on partial-cow, wide-epochs, fast-cow or metadata-mirror;\n"
    "                         older releases cannot mount it then\n"
    "  --free-unattributed    free data whose map is lost, instead of keeping it in /lost+found\n"
    "  --find-superblock      search the whole LUN for a superblock, and with -y restore it; check nothing else\n"
    "  --initiator NAME   iSCSI initiator name\n"
    "  --secret-file FILE CHAP: file (mode 0600) with user:password\n"
    "  --help, --version\n"
    "  -C, -T, -t TYPE    accepted from fsck(8), without effect\n"
    "Exit codes: 0 nothing wrong, 1 repaired, 4 errors are left, 8 could not check, 16 wrong usage, 32 cancelled\n";

static void
cancelled(int number)
{
    (void)number;
    _exit(EXIT_CANCELLED);      /* nothing was changed: agree() lets no signal in from then on */
}

static void
print_finding(void *arg, const struct fsck_finding *finding)
{
    struct settings *settings = arg;
    static const char *const severities[] = { "note", "leak", "error" };
    static const char *const destroyed[] = { "block-damaged", "block-unreadable", "lock-damaged", "slot-damaged", "journal-damaged",
                                             "block-mirrored", "mirror-damaged", "gpt-missing", "gpt-foreign" };
    for (size_t i = 0; i < ARRAY_SIZE(destroyed); i++)
        settings->overwritten |= !strcmp(finding->code, destroyed[i]);
    if (settings->json) {
        json_array_append_new(settings->findings,
                              json_pack("{s:s, s:s, s:I, s:I, s:s}", "severity", severities[finding->severity], "code",
                                        finding->code, "block", (json_int_t)finding->block, "inode",
                                        (json_int_t)finding->inode, "text", finding->text));
        return;
    }
    bool is_important = !strcmp(finding->code, "in-use") || !strcmp(finding->code, "mirror-full");
    if (settings->quiet || (finding->severity == FSCK_NOTE && !settings->verbose && !is_important))
        return;
    if (settings->progress)
        fputs("\r\033[K", stderr);
    printf("%s: %s: %s\n", severities[finding->severity], finding->code, finding->text);
}

static void
print_progress(void *arg, unsigned pass, const char *what, uint64_t done, uint64_t total)
{
    struct settings *settings = arg;
    if (settings->json || settings->quiet)
        return;
    if (settings->progress && total && done % 64 == 0)
        fprintf(stderr, "\rpass %u of 7: %s %u %%\033[K", pass, what, (unsigned)(100 * done / total));
    else if (!settings->progress && settings->verbose && settings->pass != pass)
        printf("pass %u of 7: %s\n", pass, what);
    settings->pass = pass;
}

static int
parse(int argc, char **argv, struct settings *settings)
{
    static const struct option options[] = {
        { "json", no_argument, NULL, 'j' }, { "help", no_argument, NULL, 'h' }, { "version", no_argument, NULL, 'V' },
        { "initiator", required_argument, NULL, 'I' }, { "secret-file", required_argument, NULL, 'S' },
        { "enable", required_argument, NULL, 'E' }, { "free-unattributed", no_argument, NULL, 'U' },
        { "find-superblock", no_argument, NULL, 'F' }, { 0 },
    };
    const char *feature = NULL;
    for (int c; (c = getopt_long(argc, argv, "napyfqvCTt:", options, NULL)) != -1;) {
        switch (c) {
        case 'n': settings->mode = MODE_CHECK; break;
        case 'a': case 'p': settings->mode = MODE_SAFE; break;
        case 'y': settings->mode = MODE_ALL; break;
        case 'C': case 'T': case 't': break;
        case 'f': settings->force = true; break;
        case 'q': settings->quiet = true; break;
        case 'v': settings->verbose = true; break;
        case 'j': settings->json = true; break;
        case 'E': feature = optarg; break;
        case 'U': settings->free_unattributed = true; break;
        case 'F': settings->finds_super = true; break;
        case 'I': settings->initiator = optarg; break;
        case 'S': settings->secret = optarg; break;
        case 'h': fputs(usage_text, stdout); exit(EXIT_CLEAN);
        case 'V': puts("fsck.botella " PACKAGE_VERSION); exit(EXIT_CLEAN);
        default: fputs(usage_text, stderr); return -EINVAL;
        }
    }
    if (optind != argc - 1) {
        fputs(usage_text, stderr);
        return -EINVAL;
    }
    settings->enables_mirror = feature && !strcmp(feature, VMFS_MIRROR_FEATURE);
    if (feature && (!(vmfs_cow_features(feature) || settings->enables_mirror) || settings->mode < MODE_SAFE || settings->force)) {
        fputs("fsck.botella: --enable takes partial-cow, wide-epochs, fast-cow or metadata-mirror, needs -p or -y, and excludes -f\n",
              stderr);
        return -EINVAL;
    }
    if (settings->finds_super && (feature || settings->force || settings->json)) {
        fputs("fsck.botella: --find-superblock excludes --enable, --json and -f\n", stderr);
        return -EINVAL;
    }
    settings->feature = feature;
    settings->source = argv[optind];
    return 0;
}

/* --- repair ------------------------------------------------------------------------------------------------------------------- */

static void
print_change(void *arg, const struct repair_change *change)
{
    struct settings *settings = arg;
    settings->overwritten |= !strcmp(change->code, "superblock") || !strcmp(change->code, "journal");
    settings->loses_journal |= change->loses && change->inode && !strcmp(change->code, "journal");
    if (settings->json)
        json_array_append_new(settings->changes, json_pack("{s:b, s:s, s:I, s:s}", "loses", change->loses, "code", change->code,
                                                           "inode", (json_int_t)change->inode, "text", change->text));
    else if (!settings->quiet)
        printf("%s: %s: %s\n", change->loses ? "loss" : "repair", change->code, change->text);
}

static void
note_doubt(struct settings *settings, const struct repair_loss *loss)
{
    if (!strcmp(loss->state, "attributes-lost"))
        return;

    if (settings->doubt_count < ARRAY_SIZE(settings->doubts))
        settings->doubts[settings->doubt_count] = (struct vmfs_doubt){ VMFS_DOUBT_REPAIR, loss->inode, loss->offset, loss->length };
    settings->doubt_count++;
}

/* The hosts then keep these guests from starting by themselves, and from losing their copies. */
static int
store_doubts(void *arg, const struct vmfs_super *super)
{
    struct settings *settings = arg;
    struct vmfs_doubt doubts[ARRAY_SIZE(settings->doubts) + 2];
    size_t count = MIN_OF(settings->doubt_count, ARRAY_SIZE(settings->doubts));
    memcpy(doubts, settings->doubts, count * sizeof *doubts);

    bool doubts_all = settings->overwritten || settings->doubt_count > count;
    if (doubts_all && !settings->doubts_all)
        doubts[count++] = (struct vmfs_doubt){ VMFS_DOUBT_REPAIR };
    /* Checksums cannot show that writes are lost, so it needs a cause that no scrub ends. */
    if (settings->loses_journal)
        doubts[count++] = (struct vmfs_doubt){ VMFS_DOUBT_JOURNAL };
    settings->loses_journal = false;
    settings->doubt_count = 0;
    settings->doubts_all = settings->doubts_all || doubts_all;

    /* Without a slot of its own it takes the one that a host would take last. */
    const struct lockspace *ls = settings->host->ls;
    unsigned slot = ls ? lockspace_self(ls).slot : super->slot_count - 1U;
    return count ? vmfs_logbook_add(settings->queue, super, slot, doubts, count) : 0;
}

static void
print_loss(void *arg, const struct repair_loss *loss)
{
    struct settings *settings = arg;
    note_doubt(settings, loss);
    if (settings->json) {
        json_t *length = loss->length ? json_integer((json_int_t)loss->length) : json_null();
        json_array_append_new(settings->affected,
                              json_pack("{s:s, s:s?, s:s?, s:I, s:I, s:o}", "state", loss->state, "guest", loss->guest, "path", loss->path,
                                        "inode", (json_int_t)loss->inode, "offset", (json_int_t)loss->offset, "length", length));
        return;
    }

    printf("affected: %s: ", loss->state);
    if (loss->guest)
        printf("guest %s: ", loss->guest);
    printf("%s (inode %llu)", loss->path ? loss->path : "a file without a name", (unsigned long long)loss->inode);
    if (loss->length)
        printf(", bytes %llu to %llu", (unsigned long long)loss->offset, (unsigned long long)(loss->offset + loss->length - 1));
    else if (loss->offset)
        printf(", from byte %llu to its end", (unsigned long long)loss->offset);
    putchar('\n');
}

static bool
ask(const struct repair_result *plan)
{
    char answer[16] = "";
    fflush(stdout);
    fprintf(stderr, "Make these %llu changes? %llu of them lose data. [y/N] ", (unsigned long long)plan->changes,
            (unsigned long long)plan->losses);
    return fgets(answer, sizeof answer, stdin) && (answer[0] == 'y' || answer[0] == 'Y');
}

static bool
agree(void *arg, const struct repair_result *plan)
{
    struct settings *settings = arg;
    settings->unattributed_bytes = plan->unattributed_bytes;
    bool yes = settings->mode == MODE_ALL || (settings->mode == MODE_SAFE && !plan->losses) ||
               (settings->mode == MODE_ASK && ask(plan));
    if (settings->mode == MODE_SAFE && !yes)
        fprintf(stderr, "fsck.botella: %s: the repair would lose data: review this plan, then use -y\n",
                settings->source);
    if (yes)
        settings->admit_error = fsck_host_admit(settings->host, settings->queue);
    if (yes && !settings->admit_error && !settings->claim.held)
        settings->admit_error = vmfs_claim_take_damaged(settings->queue, &settings->claim, settings->rival, sizeof settings->rival);
    if (settings->admit_error)
        return false;
    if (yes) {
        signal(SIGINT, SIG_IGN);
        signal(SIGTERM, SIG_IGN);
    }
    return yes;
}

/* --- result ------------------------------------------------------------------------------------------------------------------- */

static void
print_result(const struct settings *settings, const struct fsck_result *result, bool repaired)
{
    char used[32], all[32];
    if (settings->json) {
        json_t *object = json_pack("{s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:i, s:O, s:O, s:b}", "source", settings->source,
                                   "label",
                                   result->label, "errors", (json_int_t)result->errors, "leaks", (json_int_t)result->leaks,
                                   "inodes", (json_int_t)result->inodes, "files", (json_int_t)result->files, "directories",
                                   (json_int_t)result->directories, "clusters", (json_int_t)result->clusters,
                                   "clusters_used", (json_int_t)result->clusters_used, "journals_replayed",
                                   (int)result->journals_replayed, "findings", settings->findings, "changes", settings->changes,
                                   "repaired", repaired);
        json_object_set(object, "affected", settings->affected);
        json_object_set_new(object, "unattributed_bytes", json_integer((json_int_t)settings->unattributed_bytes));
        json_object_set_new(object, "guest_data_in_doubt", json_boolean(settings->overwritten));
        json_dumpf(object, stdout, JSON_INDENT(2));
        putchar('\n');
        json_decref(object);
        return;
    }
    if (settings->overwritten)
        puts("warning: parts of the LUN were overwritten or are unreadable.  fsck.botella cannot vouch for guest data, even in files that "
             "it does not list.  After the repair, this volume's guests start only by hand: check or restore each, then run botella accept.");
    snprintf(used, sizeof used, "%llu", (unsigned long long)result->clusters_used);
    snprintf(all, sizeof all, "%llu", (unsigned long long)result->clusters);
    printf("%s: %s: %llu errors, %llu leaks; %llu inodes (%llu files, %llu directories), %s of %s initialized clusters used\n",
           settings->source, result->errors ? "DAMAGED" : repaired ? "repaired" : "clean", (unsigned long long)result->errors,
           (unsigned long long)result->leaks, (unsigned long long)result->inodes, (unsigned long long)result->files,
           (unsigned long long)result->directories, used, all);
}

/* Whether vmfs_super_find() has read all places, and found none of them intact. */
static bool
is_super_lost(int error)
{
    return error == BOT_EMAGIC || error == BOT_ECHECKSUM || error == BOT_EADDRESS || error == BOT_ECORRUPT || error == BOT_EMEDIUM;
}

static void
print_error(const struct settings *settings, int error, const struct repair_result *result)
{
    const char *why = *result->after.why ? result->after.why : result->before.why;
    bool meets_new_host = settings->admit_error == BOT_ERESERVED;       /* its reservation refuses our claim */

    if (*settings->rival)
        fprintf(stderr, "fsck.botella: %s: refused: %s.  Wait until it exits.  If it was interrupted, run this on that host, or "
                "wait for %d minutes\n", settings->source, settings->rival, VMFS_CLAIM_SECONDS / 60);
    else if ((result->outdated || meets_new_host) && !result->broken_off)
        fprintf(stderr, "fsck.botella: %s: the volume was mounted or changed during the check, so nothing was repaired: unmount it on all "
                "hosts and run the check again\n", settings->source);
    else if (error == -EBUSY && !*why)
        fprintf(stderr, "fsck.botella: %s: the volume is mounted by a host: unmount it there, or check it read-only with -f\n", settings->source);
    else if (result->broken_off)
        fprintf(stderr, "fsck.botella: %s: the repair was aborted: %s.  The volume cannot be mounted until fsck.botella has been run "
                "again\n", settings->source, bot_strerror(error));
    else if (error == BOT_EREFUSED && *why)
        fprintf(stderr, "fsck.botella: %s: nothing was changed: %s\n", settings->source, why);
    else if (error == -ENOSPC)
        fprintf(stderr, "fsck.botella: %s: the volume has no room for the repair, and nothing was repaired.  Copy the LUN, then try "
                "--free-unattributed, which needs less room but gives up data whose map is lost\n", settings->source);
    else if (*why)
        fprintf(stderr, "fsck.botella: %s: the check could not be finished, and nothing was repaired: %s.  Check that the array and all "
                "paths to it work, then run it again\n", settings->source, why);
    else if (!result->before.no_volume)
        fprintf(stderr, "fsck.botella: %s: the check could not be finished: %s\n", settings->source, bot_strerror(error));
    else if (is_super_lost(error))
        fprintf(stderr, "fsck.botella: %s: if it held a volume that was overwritten, run fsck.botella --find-superblock\n",
                settings->source);
}

/* Opens the LUN for a check, or for a repair. */
static int
open_lun(const struct settings *settings, bool writes, struct lun **ret_lun, struct lun_queue **ret_queue)
{
    const struct lun_options lun_options = { .read_only = !writes, .host_id = writes ? settings->host_id : NULL,
                                             .initiator = settings->initiator, .secret_file = settings->secret };
    const struct lun_queue_options queue_options = { .role = "fsck" };
    char why[512] = "";
    int error = lun_open(settings->source, &lun_options, ret_lun, why, sizeof why);
    if (error) {
        fprintf(stderr, "fsck.botella: %s: %s\n", settings->source, *why ? why : bot_strerror(error));
        return error;
    }
    error = lun_queue_open(*ret_lun, &queue_options, ret_queue);
    if (error) {
        fprintf(stderr, "fsck.botella: %s: %s\n", settings->source, bot_strerror(error));
        lun_close(*ret_lun);
    }
    return error;
}

/* No host has it mounted: the repair has seen to that. */
static int
enable_feature(const struct settings *settings, struct lun *lun, struct lun_queue *queue, const struct fsck_result *state)
{
    struct vmfs_super super;
    int error = vmfs_super_find(queue, lun_size(lun), &super, NULL, NULL, 0);
    if (!error && (state->errors || super.cluster_shift > VMFS_PARTIAL_SHIFT_MAX)) {
        fprintf(stderr, "fsck.botella: %s: %s needs a volume without errors, and clusters of at most 64K\n", settings->source,
                settings->feature);
        return BOT_EREFUSED;
    }
    super.incompat |= vmfs_cow_features(settings->feature);
    if (!error)
        error = vmfs_super_write(queue, &super);
    if (!error && !settings->json)
        printf("%s is enabled\n", settings->feature);
    return error;
}

/* The repair has enabled it.  If that was all it did, the volume was not repaired. */
static int
report_mirror(const struct settings *settings, struct lun *lun, struct lun_queue *queue, struct repair_result *result)
{
    struct vmfs_super super;
    int error = vmfs_super_find(queue, lun_size(lun), &super, NULL, NULL, 0);
    if (error)
        return error;
    if (!vmfs_has_mirror(&super)) {
        fprintf(stderr, "fsck.botella: %s: %s needs a volume without errors\n", settings->source, settings->feature);
        return BOT_EREFUSED;
    }

    if (result->done && !result->before.errors && !result->before.leaks && !settings->overwritten) {
        result->before = result->after;
        result->done = false;
    }
    if (!settings->json)
        printf("%s is enabled\n", settings->feature);
    return 0;
}

static int
repair(struct settings *settings, struct lun *lun, struct lun_queue *queue, const struct fsck_options *check,
       struct repair_result *ret_result)
{
    struct repair_options options = { .check = *check, .change = print_change, .agree = agree, .loss = print_loss, .begin = store_doubts,
                                      .free_unattributed = settings->free_unattributed, .enable_mirror = settings->enables_mirror };
    struct fsck_host host = { .name = settings->host_name[0] ? settings->host_name : NULL, .id = settings->host_id,
                              .leave_out = settings->mode == MODE_ALL };
    int error = fsck_host_join(&host, lun, queue);
    if (*host.why)
        fprintf(stderr, "fsck.botella: %s: %s%s\n", settings->source, host.why,
                (error == BOT_ECORRUPT || error == BOT_EMEDIUM) && !host.leave_out ? " (-y continues with the usable part of that journal)"
                : host.left_out ? "; the journal is skipped" : "");
    if (error)
        return error;
    if (host.ls) {
        options.check.joined = true;
        options.check.slot = lockspace_self(host.ls).slot;
        queue = lockspace_queue(host.ls);
    }
    options.lost_journals = host.lost_journals;
    settings->host = &host;
    settings->queue = queue;
    error = vmfs_repair(lun, queue, &options, ret_result);
    if (!error && !settings->admit_error)
        error = fsck_gpt_repair(lun, queue, &options, ret_result);
    settings->host = NULL;
    if (!error)
        error = settings->admit_error;
    if (!error && settings->enables_mirror)
        error = report_mirror(settings, lun, queue, ret_result);
    ret_result->done = ret_result->done || (!error && (host.left_out || host.cut_short));
    if (!error && settings->feature && !settings->enables_mirror)
        error = enable_feature(settings, lun, queue, ret_result->done ? &ret_result->after : &ret_result->before);
    (void)vmfs_claim_release(queue, &settings->claim, true);    /* else it expires */
    fsck_host_leave(&host);
    return error;
}

/* The source may say what is on the volume instead of where it is. */
static int
find_source(struct settings *settings, char **found)
{
    const struct lun_options options = { .initiator = settings->initiator, .secret_file = settings->secret };
    char why[2048] = "";
    int error = vmfs_is_tag(settings->source)
                    ? vmfs_find_tag(settings->source, false, &options, NULL, found, why, sizeof why) : 0;
    if (error)
        fprintf(stderr, "fsck.botella: %s\n", *why ? why : bot_strerror(error));
    else if (*found)
        settings->source = *found;
    return error;
}

/* --- a lost superblock -------------------------------------------------------------------------------------------------------- */

static const char *
why_not_found(int error)
{
    switch (error) {
    case -ENOENT: return "no superblock was found";
    case BOT_ESTALE: return "only a superblock from before the volume's last growth was found, and a repair with it would lose data";
    case BOT_EIDENTITY: return "only the superblock of an earlier volume was found: the LUN has been formatted again since";
    default: return bot_strerror(error);
    }
}

static void
print_found(const struct settings *settings, const struct vmfs_super *super)
{
    char size[32], date[32] = "";
    time_t seconds = (time_t)(super->created_ns / 1000000000);
    struct tm fields;

    if (gmtime_r(&seconds, &fields))
        strftime(date, sizeof date, "%F %R UTC", &fields);
    printf("%s: found the superblock of volume '%s' of %s, created on %s\n", settings->source, super->label,
           text_format_size(super->size_bytes, size, sizeof size), date);
}

/* Returns the exit code. */
static int
restore_super(const struct settings *settings, struct lun *lun, struct lun_queue *queue, const struct fsck_options *options)
{
    struct vmfs_super super;
    int error = vmfs_super_find(queue, lun_size(lun), &super, NULL, NULL, 0);
    if (!is_super_lost(error)) {
        fprintf(stderr, "fsck.botella: %s: %s\n", settings->source,
                error ? bot_strerror(error) : "its superblock is not lost: run fsck.botella without --find-superblock");
        return EXIT_OPERATIONAL;
    }

    error = fsck_search_super(queue, lun_size(lun), options, &super);
    if (settings->progress)
        fputs("\r\033[K", stderr);
    if (error) {
        fprintf(stderr, "fsck.botella: %s: %s\n", settings->source, why_not_found(error));
        return EXIT_OPERATIONAL;
    }

    print_found(settings, &super);
    if (settings->mode != MODE_ALL) {
        puts("If that is the volume that was last on this LUN, add -y to restore the superblock.");
        return EXIT_ERRORS_LEFT;
    }

    error = vmfs_super_write(queue, &super);
    if (error) {
        fprintf(stderr, "fsck.botella: %s: the superblock cannot be written: %s%s\n", settings->source, bot_strerror(error),
                error == BOT_ERESERVED ? "; unmount the volume on all hosts, and run botella volume reservations SOURCE --clear" : "");
        return EXIT_OPERATIONAL;
    }
    puts("The superblock is restored.  Now run fsck.botella -p to plan the repair of the rest.");
    return EXIT_REPAIRED | EXIT_ERRORS_LEFT;
}

static int
run(struct settings *settings)
{
    const struct fsck_options options = { .finding = print_finding, .progress = print_progress, .arg = settings,
                                          .even_in_use = settings->force };
    bool writes = settings->mode != MODE_CHECK && !settings->force;
    struct repair_result result = { 0 };
    struct lun *lun;
    struct lun_queue *queue;
    /* An array admits only this host's names.  With its ID, a repair also replaces the sessions that it had before a crash. */
    if (strncmp(settings->source, "iscsi://", strlen("iscsi://")) != 0 || lun_own_identity(settings->host_name, settings->host_id))
        snprintf(settings->host_id, sizeof settings->host_id, "%s", FSCK_HOST_ID);
    if (open_lun(settings, writes, &lun, &queue))
        return EXIT_OPERATIONAL;
    struct lock_visit visit = { 0 };
    int error = writes ? lock_idle_enter(queue, &visit) : 0;
    if (!error && settings->finds_super) {
        int status = restore_super(settings, lun, queue, &options);
        lock_idle_leave(&visit);
        lun_queue_close(queue);
        lun_close(lun);
        return status;
    }
    if (!error)
        error = writes ? repair(settings, lun, queue, &options, &result) : vmfs_fsck(lun, queue, &options, &result.before);
    if (!error && !writes)
        error = fsck_gpt_check(lun, queue, &options, &result.before);
    lock_idle_leave(&visit);
    lun_queue_close(queue);
    lun_close(lun);
    if (settings->progress)
        fputs("\r\033[K", stderr);
    if (error)
        print_error(settings, error, &result);
    const struct fsck_result *now = result.done ? &result.after : &result.before;
    if (!error || settings->json)
        print_result(settings, now, result.done);
    if (error)
        return EXIT_OPERATIONAL;
    return (result.done ? EXIT_REPAIRED : EXIT_CLEAN) | (now->errors ? EXIT_ERRORS_LEFT : EXIT_CLEAN);
}

int
main(int argc, char **argv)
{
    struct settings settings = { .progress = isatty(STDERR_FILENO) };
    if (parse(argc, argv, &settings))
        return EXIT_USAGE;
    if (settings.mode == MODE_ASK && (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO) || settings.json))
        settings.mode = MODE_CHECK;
    signal(SIGINT, cancelled);
    signal(SIGTERM, cancelled);
    settings.progress = settings.progress && !settings.json && !settings.quiet;
    if (settings.json) {
        settings.findings = json_array();
        settings.changes = json_array();
        settings.affected = json_array();
    }
    CLEANUP_FREE char *found = NULL;
    int status = find_source(&settings, &found) ? EXIT_OPERATIONAL : run(&settings);
    json_decref(settings.findings);
    json_decref(settings.changes);
    json_decref(settings.affected);
    return status;
}
