/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * mkfs.botella: makes a Botella volume on a shared LUN.
 *
 *      open -> look who uses it -> are the arguments sound -> claim -> probe (what can the LUN really do) -> plan -> write
 *
 * Nothing is written before all that can refuse has been asked, but for the claim (claim.h) and the probe's scratch area,
 * whose content is put back if mkfs refuses.  A dry run does not probe.
 */
#include "base/conf.h"
#include "base/quantity.h"
#include "base/scope.h"
#include "base/text.h"
#include "lock/idle.h"
#include "lun/lun.h"
#include "lun/probe/probe.h"
#include "vmfs/format/mirror.h"
#include "vmfs/format/partial.h"
#include "vmfs/volume/claim.h"
#include "vmfs/volume/inuse.h"
#include "vmfs/volume/find.h"
#include "vmfs/volume/mkfs.h"

#include <errno.h>
#include <getopt.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <uuid.h>

#define EXIT_DONE   0
#define EXIT_FAILED 1       /* mkfs(8) knows no other */

struct mkfs_arguments {
    struct vmfs_mkfs_options options;
    struct lun_options lun;
    const char *source;
    unsigned force;         /* how often it was given */
    bool dry_run, json, quiet, no_xcopy;
    bool names_feature;     /* --enable or --disable was given */
    bool names_mirror;      /* the same for the metadata mirror */
    int probe;              /* 1 --probe, -1 --no-probe, 0: unless it is a plain file */
};

/* A LUN that is open. */
struct session {
    struct lun *lun;
    struct lun_queue *queue;
};

/* What there is to tell in the end. */
struct mkfs_outcome {
    const struct mkfs_arguments *arguments;
    struct vmfs_findings findings;
    struct vmfs_mkfs_verdict verdict;
    struct vmfs_super super;
    struct vmfs_claim claim;
    bool planned;
    char reasons[1800];     /* of the probe */
    char why[512];
};

static const char usage[] =
    "Usage: mkfs.botella [OPTION]... SOURCE\n"
    "Creates a Botella volume on SOURCE: a block device, a file, or iscsi://PORTAL[,PORTAL]/IQN/LUN.\n"
    "\n"
    "  -L, --label NAME        name of the volume\n"
    "  -z, --zone NAME         zone it belongs to; hosts of other zones cannot mount it\n"
    "  -c, --cluster SIZE      unit of allocation and copy-on-write, 16K to 256K (64K)\n"
    "      --enable partial-cow   fast first writes after a snapshot (the default with clusters of at most 64K)\n"
    "      --disable partial-cow  copy a whole cluster at its first write after a snapshot\n"
    "      --disable wide-epochs  limit partial-cow to a disk's first 65,535 snapshots\n"
    "      --disable metadata-mirror  make a volume that release 0.5.0 can mount\n"
    "      --disable full-mirror  make a volume that release 0.6.0 can mount\n"
    "  -s, --slots N           how many hosts may have it mounted at once, 1 to 64 (16)\n"
    "      --lockop METHOD         caw, intent or reserve6 (what the LUN can do best)\n"
    "      --fence pr|time     how dead hosts are fenced (what the LUN can do best)\n"
    "      --profile safe|fast how soon a silent host is declared dead (safe)\n"
    "      --lease TIME        instead of the profile's lease, up to 45s; with --fence time, the longest outage that guests survive\n"
    "      --probe, --no-probe test the LUN's features, or trust what it reports (test, unless it is a plain file)\n"
    "      --disable gpt       write no protective partition table\n"
    "      --no-xcopy          do not test the array's EXTENDED COPY\n"
    "  -U, --uuid UUID         instead of a random one\n"
    "  -f, --force             overwrite what is there; twice: even if a host uses it now\n"
    "  -n, --dry-run           only show what would be done\n"
    "      --json              print the result as JSON\n"
    "  -q, --quiet             print nothing unless it fails\n"
    "      --initiator NAME    iSCSI initiator name\n"
    "      --secret-file FILE  CHAP: file (mode 0600) with user:password\n"
    "  -h, --help\n"
    "      --version\n"
    "\n"
    "Exit status: 0 done, 1 failed or refused (nothing is changed then, unless it says so).  See mkfs.botella(8).\n";

/* --- arguments ------------------------------------------------------------------------------------------------------------ */

enum { OPT_LOCKOP = 256, OPT_FENCE, OPT_PROFILE, OPT_LEASE, OPT_JSON, OPT_INITIATOR, OPT_SECRET, OPT_PROBE, OPT_NO_PROBE, OPT_ENABLE,
       OPT_DISABLE, OPT_NO_XCOPY };

static const struct option long_options[] = {
    { "label", required_argument, NULL, 'L' }, { "zone", required_argument, NULL, 'z' },
    { "cluster", required_argument, NULL, 'c' }, { "slots", required_argument, NULL, 's' },
    { "lockop", required_argument, NULL, OPT_LOCKOP }, { "fence", required_argument, NULL, OPT_FENCE },
    { "profile", required_argument, NULL, OPT_PROFILE }, { "uuid", required_argument, NULL, 'U' },
    { "lease", required_argument, NULL, OPT_LEASE }, { "enable", required_argument, NULL, OPT_ENABLE },
    { "disable", required_argument, NULL, OPT_DISABLE }, { "no-xcopy", no_argument, NULL, OPT_NO_XCOPY },
    { "force", no_argument, NULL, 'f' }, { "dry-run", no_argument, NULL, 'n' }, { "json", no_argument, NULL, OPT_JSON },
    { "quiet", no_argument, NULL, 'q' }, { "initiator", required_argument, NULL, OPT_INITIATOR },
    { "secret-file", required_argument, NULL, OPT_SECRET }, { "probe", no_argument, NULL, OPT_PROBE },
    { "no-probe", no_argument, NULL, OPT_NO_PROBE }, { "help", no_argument, NULL, 'h' }, { "version", no_argument, NULL, 'V' },
    { NULL, 0, NULL, 0 },
};

static int
copy_name(char to[VMFS_LABEL_MAX + 1], const char *from)
{
    if (text_check_name(from)) {
        fprintf(stderr, "mkfs.botella: '%s' cannot be a name: 1 to 63 of A-Z a-z 0-9 . _ -\n", from);
        return -EINVAL;
    }
    snprintf(to, VMFS_LABEL_MAX + 1, "%s", from);
    return 0;
}

/* Reads one of 'count' words; returns its index + 1. */
static int
read_word(const char *option, const char *value, const char *const *words, int count)
{
    for (int i = 0; i < count; i++)
        if (!strcmp(value, words[i]))
            return i + 1;
    fprintf(stderr, "mkfs.botella: %s: '%s' is not %s or %s%s%s\n", option, value, words[0], words[1], count > 2 ? " or " : "",
            count > 2 ? words[2] : "");
    return -EINVAL;
}

static int
read_number(const char *option, const char *value, bool size, uint64_t *ret_value)
{
    int err = size ? text_size(value, ret_value) : text_u64(value, ret_value);
    if (!err && *ret_value > 0 && *ret_value <= UINT32_MAX)
        return 0;
    fprintf(stderr, "mkfs.botella: %s: '%s' is not a valid %s\n", option, value, size ? "size" : "number");
    return -EINVAL;
}

static int
read_lease(const char *value, uint32_t *ret_ms)
{
    uint64_t ms;
    if (text_time(value, &ms) || ms < 1000 || ms > LOCK_LEASE_MAX_MS) {
        fprintf(stderr, "mkfs.botella: --lease: '%s' is not a time between 1s and 45s\n", value);
        return -EINVAL;
    }
    quantity_warn("mkfs.botella", QUANTITY_DURATION, "--lease ", value);
    *ret_ms = (uint32_t)ms;
    return 0;
}

static int
read_feature(const char *value, bool enable, struct mkfs_arguments *a)
{
    if (strcmp(value, "gpt") == 0) {
        a->options.no_gpt = !enable;
        return 0;
    }

    if (strcmp(value, VMFS_MIRROR_FEATURE) == 0) {
        a->options.mirror = enable;
        a->names_mirror = true;
        return 0;
    }

    if (strcmp(value, VMFS_FULL_MIRROR_FEATURE) == 0) {
        a->options.no_full_mirror = !enable;
        return 0;
    }

    uint64_t features = vmfs_cow_features(value);
    bool is_fast = features & VMFS_INCOMPAT_FAST_COW, is_wide = features & VMFS_INCOMPAT_WIDE_EPOCHS;
    if (!features) {
        fprintf(stderr, "mkfs.botella: %s: '%s' is not partial-cow, wide-epochs, fast-cow, metadata-mirror, full-mirror or gpt\n",
                enable ? "--enable" : "--disable", value);
        return -EINVAL;
    }
    if (is_fast)
        a->options.no_fast_cow = !enable;
    if (is_wide && (enable || !is_fast))
        a->options.no_wide_epochs = !enable;
    if (enable || !is_wide) {
        a->options.partial_cow = enable;
        a->names_feature = true;
    }
    return 0;
}

static int
read_option(int option, const char *value, struct mkfs_arguments *a)
{
    static const char *const lockops[] = { "caw", "reserve6", "intent" }, *const fences[] = { "pr", "time" };
    uint64_t number;
    int word, err = 0;
    switch (option) {
    case 'L': return copy_name(a->options.label, value);
    case 'z': return copy_name(a->options.zone, value);
    case 'c':
        err = read_number("--cluster", value, true, &number);
        a->options.cluster_bytes = err ? 0 : (uint32_t)number;
        return err;
    case 's':
        err = read_number("--slots", value, false, &number);
        a->options.slots = err ? 0 : (unsigned)number;
        return err;
    case OPT_LOCKOP:
        word = read_word("--lockop", value, lockops, 3);
        a->options.lockop = word < 0 ? 0 : (enum lock_op_kind)word;
        return word < 0 ? word : 0;
    case OPT_FENCE:
        word = read_word("--fence", value, fences, 2);
        a->options.fence = word < 0 ? 0 : (enum lock_fence_kind)word;
        return word < 0 ? word : 0;
    case OPT_PROFILE:
        if (lock_profile_parse(value, &a->options.profile) == 0)
            return 0;
        fprintf(stderr, "mkfs.botella: --profile: '%s' is not safe or fast\n", value);
        return -EINVAL;
    case OPT_ENABLE: case OPT_DISABLE:
        return read_feature(value, option == OPT_ENABLE, a);
    case OPT_LEASE:
        return read_lease(value, &a->options.lease_ms);
    case 'U':
        a->options.uuid_may_be_reused = true;
        if (uuid_parse(value, a->options.uuid) == 0)
            return 0;
        fprintf(stderr, "mkfs.botella: --uuid: '%s' is not a UUID\n", value);
        return -EINVAL;
    case 'f': a->force++; return 0;
    case 'n': a->dry_run = true; return 0;
    case 'q': a->quiet = true; return 0;
    case OPT_JSON: a->json = true; return 0;
    case OPT_NO_XCOPY: a->no_xcopy = true; return 0;
    case OPT_PROBE: a->probe = 1; return 0;
    case OPT_NO_PROBE: a->probe = -1; return 0;
    case OPT_INITIATOR: a->lun.initiator = value; return 0;
    case OPT_SECRET: a->lun.secret_file = value; return 0;
    default: return -EINVAL;
    }
}

/* Returns 0, 1 for --help, or a negative error that was told; does not return from --version. */
static int
read_arguments(int argc, char **argv, struct mkfs_arguments *a)
{
    int option;
    while ((option = getopt_long(argc, argv, "L:z:c:s:U:fnqh", long_options, NULL)) != -1) {
        if (option == 'h')
            return 1;
        if (option == 'V') {
            puts("mkfs.botella " PACKAGE_VERSION);
            exit(0);
        }
        int err = option == '?' ? -EINVAL : read_option(option, optarg, a);
        if (err)
            return err;
    }
    if (argc - optind != 1) {
        fprintf(stderr, "mkfs.botella: %s\nTry mkfs.botella --help\n",
                argc == optind ? "a source is required: a device, a file or iscsi://..." : "only one source is allowed");
        return -EINVAL;
    }
    a->source = argv[optind];
    if (!a->names_feature)
        a->options.partial_cow = a->options.cluster_bytes <= 1u << VMFS_PARTIAL_SHIFT_MAX;

    /* Who disables one of these wants a volume for an old release. */
    bool is_for_old_release = a->options.no_wide_epochs || (a->names_feature && !a->options.partial_cow);
    if (!a->names_mirror)
        a->options.mirror = !is_for_old_release;
    return 0;
}

/* --- telling ---------------------------------------------------------------------------------------------------------------- */

static const char *
fence_name(enum lock_fence_kind fence)
{
    return fence == LOCK_FENCE_PR ? "pr" : "time";
}

static uint64_t
group_bytes(const struct vmfs_super *super)
{
    return (uint64_t)super->group_clusters << super->cluster_shift;
}

static void
put_plan(json_t *root, const struct mkfs_outcome *outcome)
{
    const struct vmfs_super *super = &outcome->super;
    char uuid[UUID_STR_LEN];
    uuid_unparse_lower(super->uuid, uuid);
    json_t *plan = json_pack(
        "{s:s s:s s:s s:I s:I s:I s:I s:i s:i s:I s:s s:s s:i s:b s:i s:s s:i s:i s:i s:b}",
        "uuid", uuid, "label", super->label, "zone", super->zone, "size_bytes", (json_int_t)super->size_bytes,
        "cluster_bytes", (json_int_t)1 << super->cluster_shift, "groups", (json_int_t)super->group_count,
        "group_bytes", (json_int_t)group_bytes(super), "slots", super->slot_count, "block_bytes", (int)super->block_bytes,
        "journal_bytes", (json_int_t)super->journal_bytes, "lockop", lock_op_name(super->lockop),
        "fence", fence_name(super->fence), "pr_type", super->pr_type, "fence_needs_reset", super->fence_needs_reset,
        "fence_wait_ms", (int)super->fence_wait_ms, "profile", lock_profile_name(outcome->arguments->options.profile),
        "beat_interval_ms", (int)super->beat_interval_ms, "suspect_ms", (int)super->suspect_ms,
        "lease_ms", (int)super->lease_ms, "probed", outcome->verdict.probed);
    if (!plan)
        return;
    json_object_set_new(plan, "partial_cow", json_boolean(vmfs_has_partial_cow(super)));
    json_object_set_new(plan, "wide_epochs", json_boolean(super->incompat & VMFS_INCOMPAT_WIDE_EPOCHS));
    json_object_set_new(plan, "fast_cow", json_boolean(vmfs_has_fast_cow(super)));
    json_object_set_new(plan, "metadata_mirror", json_boolean(vmfs_has_mirror(super)));
    json_object_set_new(plan, "xcopy", json_boolean(super->compat & VMFS_COMPAT_XCOPY));
    json_object_set_new(root, "volume", plan);
}

static void
print_json(const struct mkfs_outcome *outcome, int err)
{
    json_t *findings = json_array();
    for (unsigned i = 0; i < outcome->findings.count; i++)
        json_array_append_new(findings, json_pack("{s:s s:b}", "text", outcome->findings.item[i].text,
                                                  "live", outcome->findings.item[i].kind == VMFS_FOUND_LIVE));
    json_t *root = json_pack("{s:s s:b s:b s:o}", "source", outcome->arguments->source, "ok", err == 0,
                             "dry_run", outcome->arguments->dry_run, "found", findings);
    if (root && err) {
        json_object_set_new(root, "error", json_string(bot_errname(err)));
        json_object_set_new(root, "why", json_string(outcome->why));
    }
    if (root && outcome->reasons[0])
        json_object_set_new(root, "probe", json_string(outcome->reasons));
    if (root && outcome->planned)
        put_plan(root, outcome);
    if (root)
        json_dumpf(root, stdout, JSON_INDENT(2));
    putchar('\n');
    json_decref(root);
}

static void
print_locking(const struct vmfs_super *super, const struct vmfs_mkfs_verdict *verdict)
{
    struct lock_geometry geometry;
    vmfs_super_geometry(super, &geometry);
    printf("  locks by %s, dead hosts fenced by %s", super->lockop == LOCK_BY_CAW ? "compare-and-write"
           : super->lockop == LOCK_BY_INTENT ? "intents" : "RESERVE(6)",
           super->fence == LOCK_FENCE_PR ? "persistent reservation" : "time");
    if (super->fence == LOCK_FENCE_PR)
        printf(" (type %d)", super->pr_type);
    printf("%s\n", verdict->one_host ? "; test the fencing with botella qualify"
           : verdict->probed ? "; verified by the probe" : "; as reported by the LUN, not probed");
    printf("  heartbeat every %u ms; a host is suspected after %u ms, and its lease expires %u ms after its last heartbeat\n",
           super->beat_interval_ms, super->suspect_ms, super->lease_ms);
    if (verdict->one_host && !verdict->aptpl)
        puts("  WARNING: this array forgets reservations when it restarts. Each host needs a watchdog to mount it.");
    if (super->fence == LOCK_FENCE_TIME)
        printf("  WARNING: this LUN cannot fence a host. A dead host's guests start elsewhere only after %u s, and each host\n"
               "  that mounts the volume arms its watchdog, which resets the host if it stalls.\n",
               (lock_dead_ms(&geometry) + super->fence_wait_ms + 999) / 1000);
    if (super->fence == LOCK_FENCE_TIME)
        printf("  A storage outage longer than the lease (%u s) stops all guests.%s\n", super->lease_ms / 1000,
               super->lease_ms < LOCK_LEASE_MAX_MS ? " --lease 45s tolerates more, but slows failover down." : "");
}

/* A host outside any cluster has no zone but the one in its mount options. */
static void
print_mount_lines(const char *source, const struct vmfs_super *super)
{
    const char *name = super->label[0] ? super->label : "NAME";
    struct conf *conf = NULL;
    char why[200], zone[80] = "";
    bool standalone = !vmfs_host_conf(NULL, "botella.conf", &conf, why, sizeof why) && !conf;
    conf_free(conf);
    if (standalone && super->zone[0])
        snprintf(zone, sizeof zone, ",zone=%s", super->zone);
    printf("  mount it:  mount --mkdir -t botella %s%s%s%s /vmfs/%s\n"
           "  in fstab:  %s /vmfs/%s botella _netdev,nofail,rejoin%s 0 0\n", zone[0] ? "-o " : "", zone + !!zone[0], zone[0] ? " " : "", source, name,
           source, name, zone);
}

static void
print_outcome(const struct mkfs_outcome *outcome)
{
    const struct mkfs_arguments *a = outcome->arguments;
    const struct vmfs_super *super = &outcome->super;
    char uuid[UUID_STR_LEN], size[32], group[32], cluster[32], journal[32];
    uuid_unparse_lower(super->uuid, uuid);
    for (unsigned i = 0; i < outcome->findings.count; i++)
        printf("%s: %s\n", a->dry_run ? "would be overwritten" : "overwritten", outcome->findings.item[i].text);
    printf("%s: volume %s%s%s%s%s\n", a->source, super->label[0] ? super->label : "(no label)",
           super->zone[0] ? ", zone " : "", super->zone, a->dry_run ? " would be created" : " created, uuid ", a->dry_run ? "" : uuid);
    printf("  %s: %llu groups of %s, clusters of %s; at most %u hosts, a journal of %s each\n",
           text_format_size(super->size_bytes, size, sizeof size), (unsigned long long)super->group_count,
           text_format_size(group_bytes(super), group, sizeof group),
           text_format_size(1ull << super->cluster_shift, cluster, sizeof cluster), super->slot_count,
           text_format_size(super->journal_bytes, journal, sizeof journal));
    print_locking(super, &outcome->verdict);
    char tag[UUID_STR_LEN + 8];
    snprintf(tag, sizeof tag, "uuid:%s", uuid);
    if (!a->dry_run)                    /* the kernel numbers namespaces anew at each boot */
        print_mount_lines(outcome->verdict.one_host ? tag : a->source, super);
}

static void
print_failure(const struct mkfs_outcome *outcome, int err)
{
    const char *source = outcome->arguments->source;
    fprintf(stderr, "mkfs.botella: %s: %s\n", source, outcome->why[0] ? outcome->why : bot_strerror(err));
    for (unsigned i = 0; err == BOT_EREFUSED && !outcome->reasons[0] && i < outcome->findings.count; i++)
        fprintf(stderr, "  %s\n", outcome->findings.item[i].text);
    if (outcome->reasons[0])
        fprintf(stderr, "%s", outcome->reasons);
}

/* --- doing ------------------------------------------------------------------------------------------------------------------ */

static int
refuse_if_used(struct mkfs_outcome *outcome)
{
    bool live = false;
    for (unsigned i = 0; i < outcome->findings.count; i++)
        live = live || outcome->findings.item[i].kind == VMFS_FOUND_LIVE;
    unsigned needed = live ? 2 : outcome->findings.count ? 1 : 0;
    if (outcome->arguments->force >= needed)
        return 0;
    if (live)
        snprintf(outcome->why, sizeof outcome->why, "refused: it is in use now (--force twice overwrites it anyway)");
    else
        snprintf(outcome->why, sizeof outcome->why, "refused: it is not empty (--force overwrites what is there)");
    return BOT_EREFUSED;
}

/* 'alone': to write the volume. */
static int
session_open(const struct mkfs_arguments *a, bool alone, struct session *ret_session, char *why, size_t why_size)
{
    struct session session;
    int err = lun_open(a->source, &a->lun, &session.lun, why, why_size);
    if (err)
        return err;
    err = lun_queue_open(session.lun, &(struct lun_queue_options){ .role = "tool", .alone = alone }, &session.queue);
    if (err == -EBUSY)
        snprintf(why, why_size, "the kernel still has writes in flight from the previous user: try again later");
    if (err)
        lun_close(session.lun);
    else
        *ret_session = session;
    return err;
}

static void
session_close(struct session *session)
{
    lun_queue_close(session->queue);
    lun_close(session->lun);
}

static bool
shall_probe(const struct mkfs_arguments *a)
{
    struct stat st;
    if (a->dry_run || a->probe)
        return !a->dry_run && a->probe > 0;
    return stat(a->source, &st) || !S_ISREG(st.st_mode);
}

/* Another mkfs may have begun, or finished, since the LUN was looked at.  Its reservations must not be cleared. */
static int
claim(struct mkfs_outcome *outcome, const struct session *session)
{
    unsigned force = outcome->arguments->force;
    char why[200] = "";
    int err = lock_idle_release(session->queue);
    if (err >= 0)
        err = vmfs_claim_take(session->queue, force > 1, &outcome->claim, why, sizeof why);
    if (err && err != BOT_EREFUSED && (force > 1 || (force && vmfs_claim_look(session->queue, why, sizeof why) == 0))) {
        err = vmfs_inuse_clear(session->queue);
        if (!err)
            err = vmfs_claim_take(session->queue, force > 1, &outcome->claim, why, sizeof why);
    }
    if (err && why[0])
        snprintf(outcome->why, sizeof outcome->why, "refused: %s", why);
    if (err)
        return err;
    if (force)
        return vmfs_inuse_clear(session->queue);
    err = vmfs_inuse_look(session->lun, session->queue, &outcome->findings);
    return err ? err : refuse_if_used(outcome);
}

/* What is in the way: users of the LUN, wrong arguments.  Fills in findings and claims; clears reservations if told to. */
static int
look(struct mkfs_outcome *outcome)
{
    const struct mkfs_arguments *a = outcome->arguments;
    struct session session;
    int err = session_open(a, false, &session, outcome->why, sizeof outcome->why);
    if (err)
        return err;
    err = vmfs_inuse_look(session.lun, session.queue, &outcome->findings);
    if (!err)
        err = refuse_if_used(outcome);
    /* When it will be probed, claims do not matter: then this only finds what no LUN can do. */
    outcome->verdict = (struct vmfs_mkfs_verdict){
        .caw = true, .reserve6 = true, .pr_type = LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS,
    };
    if (!err && !shall_probe(a))
        err = vmfs_mkfs_claims(session.lun, session.queue, &outcome->verdict);
    if (!err)
        err = vmfs_mkfs_plan(&a->options, &session.lun->info, &outcome->verdict, &outcome->super, outcome->why,
                             sizeof outcome->why);
    outcome->planned = err == 0;
    if (!err && !a->dry_run)
        err = claim(outcome, &session);
    if (err == BOT_ERESERVED && !outcome->why[0])
        snprintf(outcome->why, sizeof outcome->why, "refused: another host has it reserved: it is in use, or being probed or formatted");
    session_close(&session);
    return err;
}

static void
tell_step(void *arg, const char *step)
{
    const struct mkfs_arguments *a = arg;
    if (!a->quiet && !a->json)
        fprintf(stderr, "mkfs.botella: probing: %s\n", step);
}

static void
take_verdict(struct mkfs_outcome *outcome, const struct lun_verdict *found)
{
    outcome->verdict = vmfs_mkfs_probed(found);
    snprintf(outcome->reasons, sizeof outcome->reasons, "%s", found->reasons);
}

/* Reads or writes the probe's scratch area. */
static int
scratch(const struct mkfs_arguments *a, void *data, bool write)
{
    struct session session;
    int err = session_open(a, false, &session, NULL, 0);
    if (err)
        return err;
    if (write)
        err = lun_write(session.queue, VMFS_SCRATCH_OFFSET, data, LUN_PROBE_SCRATCH_MIN, true);
    else
        err = lun_read(session.queue, VMFS_SCRATCH_OFFSET, data, LUN_PROBE_SCRATCH_MIN);
    session_close(&session);
    return err;
}

/* Tries what the LUN can do and plans accordingly. */
static int
probe_and_plan(struct mkfs_outcome *outcome)
{
    const struct mkfs_arguments *a = outcome->arguments;
    const struct lun_probe_options options = {
        .offset = VMFS_SCRATCH_OFFSET, .length = LUN_PROBE_SCRATCH_MIN, .progress = tell_step,
        .arg = (void *)(uintptr_t)a, .no_xcopy = a->no_xcopy,
    };
    CLEANUP_FREE uint8_t *before = aligned_alloc(VMFS_BLOCK_BYTES, LUN_PROBE_SCRATCH_MIN);
    struct lun_verdict found;
    struct session session;
    if (!before)
        return -ENOMEM;
    int err = scratch(a, before, false);
    if (err)
        return err;
    err = lun_probe(a->source, &a->lun, &options, &found, outcome->why, sizeof outcome->why);
    if (err) {
        (void)!scratch(a, before, true);
        return err;
    }
    take_verdict(outcome, &found);
    outcome->planned = false;
    err = session_open(a, false, &session, outcome->why, sizeof outcome->why);
    if (!err) {
        err = vmfs_mkfs_plan(&a->options, &session.lun->info, &outcome->verdict, &outcome->super, outcome->why,
                             sizeof outcome->why);
        session_close(&session);
    }
    outcome->planned = err == 0;
    int restored = err ? scratch(a, before, true) : 0;
    return err ? err : restored;
}

static int
run(struct mkfs_outcome *outcome)
{
    const struct mkfs_arguments *a = outcome->arguments;
    struct session session;
    int err = look(outcome);
    if (!err && shall_probe(a))
        err = probe_and_plan(outcome);
    if (err || a->dry_run)
        return err;
    err = session_open(a, true, &session, outcome->why, sizeof outcome->why);
    if (err)
        return err;
    /* Nobody was registered before the probe; an array whose reservations are broken may have kept some of the probe's. */
    if (outcome->verdict.probed)
        err = vmfs_inuse_clear(session.queue);
    if (!err)
        err = vmfs_mkfs_write_claimed(session.lun, session.queue, &outcome->super);
    if (err)
        snprintf(outcome->why, sizeof outcome->why, "writing failed half-way, there is no volume on it now: %s",
                 bot_strerror(err));
    (void)vmfs_claim_release(session.queue, &outcome->claim, true);     /* else it expires */
    session_close(&session);
    return err;
}

static void
give_up_claim(struct mkfs_outcome *outcome)
{
    struct session session;
    if (!outcome->claim.held || session_open(outcome->arguments, false, &session, NULL, 0))
        return;
    (void)vmfs_claim_release(session.queue, &outcome->claim, false);
    session_close(&session);
}

int
main(int argc, char **argv)
{
    struct mkfs_arguments arguments = { 0 };
    struct mkfs_outcome outcome = { .arguments = &arguments };
    int err = read_arguments(argc, argv, &arguments);
    if (err > 0) {
        fputs(usage, stdout);
        return EXIT_DONE;
    }
    if (err < 0)
        return EXIT_FAILED;
    err = run(&outcome);
    give_up_claim(&outcome);
    if (arguments.json)
        print_json(&outcome, err);
    else if (err)
        print_failure(&outcome, err);
    else if (!arguments.quiet)
        print_outcome(&outcome);
    return err ? EXIT_FAILED : EXIT_DONE;
}
