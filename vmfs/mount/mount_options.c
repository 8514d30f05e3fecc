/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Options of mount.botella, called by mount(8) as
 *
 *      mount.botella SOURCE DIR [-sfnv] [-N NAMESPACE] [-o OPTIONS] [-t TYPE]
 *
 * An unknown option is an error unless -s says otherwise.
 */
#include "vmfs/mount/mount_options.h"

#include "base/conf.h"
#include "base/quantity.h"
#include "base/scope.h"
#include "base/text.h"
#include "lun/initiator.h"
#include "vmfs/vmfs.h"
#include "vmfs/volume/find.h"

#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <uuid.h>

/* What mount(8) and systemd keep to themselves, and what the kernel does anyway. */
static const char *const ignored[] = {
    "defaults", "auto", "noauto", "nofail", "_netdev", "user", "nouser", "users", "owner", "group", "rw", "async", "atime",
    "noatime", "relatime", "norelatime", "diratime", "nodiratime", "strictatime", "nostrictatime", "lazytime", "nolazytime",
    "silent", "loud", "comment", "allow_other", "default_permissions",
};

static const char *const for_kernel[] = { "nosuid", "suid", "nodev", "dev", "noexec", "exec", "sync", "dirsync",
                                          "nosymfollow" };

static bool
is_in(const char *const *list, size_t count, const char *word)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(list[i], word) == 0)
            return true;
    return false;
}

static int
set_text(char **field, const char *value)
{
    char *copy = strdup(value);
    if (!copy)
        return -ENOMEM;
    free(*field);
    *field = copy;
    return 0;
}

static int
add_zone(struct mount_options *options, const char *zone)
{
    if (options->zone_count == MOUNT_ZONES_MAX || text_check_name(zone))
        return -EINVAL;
    options->zones[options->zone_count] = strdup(zone);
    if (!options->zones[options->zone_count])
        return -ENOMEM;
    options->zone_count++;
    return 0;
}

/* "name=value" options; 1 if the name is not one of them. */
static int
take_value(struct mount_options *options, const char *name, const char *value)
{
    uint64_t number;
    const struct {
        const char *name;
        char **field;
    } texts[] = {
        { "host", &options->host_name }, { "hostid", &options->host_id }, { "ctl", &options->ctl },
        { "run-dir", &options->run_dir }, { "initiator", &options->initiator }, { "secret-file", &options->secret_file },
        { "debug-filter", &options->filter },
    };
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        if (strcmp(texts[i].name, name) == 0)
            return value[0] ? set_text(texts[i].field, value) : -EINVAL;
    if (strcmp(name, "watchdog") == 0)
        return value[0] == '/' || strcmp(value, "off") == 0 ? set_text(&options->watchdog, value) : -EINVAL;
    if (strcmp(name, "zone") == 0) {
        options->zones_given = true;
        return value[0] ? add_zone(options, value) : 0;
    }
    if (strcmp(name, "user_id") == 0 || strcmp(name, "group_id") == 0)
        return 0;                       /* the kernel's own, which mount(8) finds in its table at a remount */
    if (strcmp(name, "suspend") == 0) {
        bool on = true;
        quantity_warn("mount.botella", QUANTITY_DURATION, "suspend=", value);
        if (text_time(value, &options->suspend_ms) == 0)
            return 0;
        if (strcmp(value, "forever") != 0 && text_bool(value, &on))
            return -EINVAL;
        options->suspend_ms = on ? UINT64_MAX : 0;
        return 0;
    }
    if (strcmp(name, "data-threads") == 0) {
        if (text_u64(value, &number) || number < 1 || number > LUN_THREADS_MAX)
            return -EINVAL;
        options->data_threads = (unsigned)number;
        return 0;
    }
    if (strcmp(name, "timeout") == 0) {
        if (text_u64(value, &number) || number < 100 || number > 600000)
            return -EINVAL;
        options->timeout_ms = (uint32_t)number;
        return 0;
    }
    return 1;
}

static int
take_word(struct mount_options *options, const char *word)
{
    if (strcmp(word, "ro") == 0)
        options->read_only = true;
    else if (strcmp(word, "fg") == 0)
        options->foreground = true;
    else if (strcmp(word, "debug") == 0)
        options->debug = true;
    else if (strcmp(word, "remount") == 0)
        options->remount = true;
    else if (strcmp(word, "rejoin") == 0)
        options->rejoin = true;
    else if (strcmp(word, "standalone") == 0)
        options->standalone = true;
    else if (strcmp(word, "range-locks") == 0)
        options->range_locks = true;
    else if (strcmp(word, "local-locks") == 0)
        options->local_locks = true;
    else if (strcmp(word, "trust-fua") == 0)
        options->trust_fua = true;
    else if (strcmp(word, "no-xcopy") == 0)
        options->no_xcopy = true;
    else if (is_in(for_kernel, ARRAY_SIZE(for_kernel), word)) {
        size_t used = strlen(options->kernel);
        snprintf(options->kernel + used, sizeof options->kernel - used, "%s%s", used ? "," : "", word);
    } else if (!is_in(ignored, ARRAY_SIZE(ignored), word) && strncmp(word, "x-", 2) && strncmp(word, "X-", 2) &&
               strncmp(word, "comment=", 8))
        return 1;
    return 0;
}

static int
take_list(struct mount_options *options, char *list, char *why, size_t why_size)
{
    char *save = NULL;
    for (char *word = strtok_r(list, ",", &save); word; word = strtok_r(NULL, ",", &save)) {
        char *equals = strchr(word, '=');
        int err = 1;
        if (equals) {
            *equals = '\0';
            err = take_value(options, word, equals + 1);
            *equals = '=';
        }
        if (err == 1)
            err = take_word(options, word);
        if (err == 1 && !options->sloppy) {
            snprintf(why, why_size, "unknown option \"%.200s\": see mount.botella(8)", word);
            return -EINVAL;
        }
        if (err < 0) {
            snprintf(why, why_size, "option \"%.200s\" has an invalid value: see mount.botella(8)", word);
            return err;
        }
    }
    return 0;
}

int
mount_options_parse(int argc, char **argv, struct mount_options *ret_options, char *why, size_t why_size)
{
    static const struct option longs[] = {
        { "foreground", no_argument, NULL, 'F' }, { "help", no_argument, NULL, 'h' }, { "version", no_argument, NULL, 'V' },
        { "resume", required_argument, NULL, 'R' }, { "rejoin", required_argument, NULL, 'J' },
        { NULL, 0, NULL, 0 },
    };
    struct mount_options options = { .suspend_ms = UINT64_MAX };
    CLEANUP_FREE char *lists = strdup("");
    int c;
    while ((c = getopt_long(argc, argv, "sfnvFdo:t:N:h", longs, NULL)) != -1) {
        char *longer;
        switch (c) {
        case 's': options.sloppy = true; break;
        case 'f': options.fake = true; break;
        case 'v': options.verbose = true; break;
        case 'F': options.foreground = true; break;
        case 'd': options.debug = true; break;
        case 'h': options.help = true; break;
        case 'V': options.version = true; break;
        case 'R': options.resume = optarg; break;
        case 'J': options.lost = optarg; break;
        case 'n': case 't': case 'N': break;
        case 'o':
            if (!lists || asprintf(&longer, "%s,%s", lists, optarg) < 0)
                return -ENOMEM;
            free(lists);
            lists = longer;
            break;
        default:
            snprintf(why, why_size, "wrong arguments: see mount.botella --help");
            return -EINVAL;
        }
    }
    /* The list is cut into words as it is read. */
    options.given = lists && lists[0] ? strdup(lists + 1) : strdup("");
    int err = lists && options.given ? take_list(&options, lists, why, why_size) : -ENOMEM;
    if (!err && options.range_locks && options.local_locks) {
        snprintf(why, why_size, "the options range-locks and local-locks cannot be combined");
        err = -EINVAL;
    }
    if (!err && !options.remount && strstr(options.kernel, "nosymfollow")) {
        snprintf(why, why_size, "the option nosymfollow is only for a remount");
        err = -EINVAL;
    }
    bool asks = options.help || options.version;
    if (!err && !asks && argc - optind != 2) {
        snprintf(why, why_size, "a source and a directory are needed: mount.botella SOURCE DIR [-o OPTIONS]");
        err = -EINVAL;
    }
    if (err) {
        mount_options_clear(&options);
        return err;
    }
    options.source = asks ? NULL : argv[optind];
    options.dir = asks ? NULL : argv[optind + 1];
    *ret_options = options;
    return 0;
}

void
mount_options_usage(void)
{
    puts("Usage: mount.botella SOURCE DIR [-F] [-d] [-o OPTIONS]\n"
         "       mount -t botella SOURCE DIR [-o OPTIONS]\n"
         "Mounts a Botella volume. SOURCE: iscsi://PORTAL/IQN/LUN, a block device, a file,\n"
         "label:NAME or uuid:UUID (LABEL= and UUID= are looked for by mount(8) itself).\n"
         "  -F, --foreground  stay in the foreground and log to standard error\n"
         "  -d                debug messages; with -v every FUSE request\n"
         "  -f                check only, do not mount\n"
         "  -s                ignore options that are not known\n"
         "  -n, -t TYPE, -N NAMESPACE  accepted from mount(8), without effect\n"
         "  --resume=NUMBERS  internal: passed by the supervisor (botella-keeper) to a restarted daemon\n"
         "  --rejoin=MOUNT    internal: passed by the supervisor to replace a lost mount\n"
         "  --help, --version\nOptions: ro, rejoin, standalone, range-locks, local-locks, trust-fua, fg, debug, data-threads=N,\n"
         "         zone=NAME, host=NAME, hostid=UUID, ctl=PATH, run-dir=DIR, watchdog=DEVICE, suspend=TIME, timeout=MS,\n"
         "         initiator=IQN, secret-file=PATH, debug-filter=SPEC, nosuid, nodev, nosymfollow, noexec, sync, dirsync, remount,\n"
         "         no-xcopy (ignored)");
}

void
mount_options_clear(struct mount_options *options)
{
    for (unsigned i = 0; i < options->zone_count; i++)
        free(options->zones[i]);
    free(options->found);
    free(options->host_name);
    free(options->host_id);
    free(options->run_dir);
    free(options->ctl);
    free(options->state_dir);
    free(options->initiator);
    free(options->secret_file);
    free(options->filter);
    free(options->watchdog);
    free(options->given);
    *options = (struct mount_options){ 0 };
}

/* --- the host's configuration --------------------------------------------------------------------------------------------- */

/* The zones of this host: "host.NAME.zones = a, b" of the cluster's configuration. */
static int
read_zones(struct mount_options *options, char *why, size_t why_size)
{
    struct conf *conf;
    char key[128];
    int err = vmfs_host_conf(NULL, "cluster.conf", &conf, why, why_size);
    if (err || !conf)
        return err;
    snprintf(key, sizeof key, "host.%s.zones", options->host_name);
    char *list = strdup(conf_text(conf, key, "")), *save = NULL;
    if (!list)
        err = -ENOMEM;
    for (char *zone = list ? strtok_r(list, ", \t", &save) : NULL; zone && !err; zone = strtok_r(NULL, ", \t", &save))
        err = add_zone(options, zone);
    if (err)
        snprintf(why, why_size, "%s: %s is not a list of zones", conf->path, key);
    free(list);
    conf_free(conf);
    return err;
}

static int
check_identity(struct mount_options *options, char *why, size_t why_size)
{
    if (!options->host_name || !options->host_id) {
        snprintf(why, why_size, "this host has no identity (neither %s/botella.conf nor /etc/machine-id): run "
                 "systemd-machine-id-setup, or give -o host=NAME,hostid=UUID", BOTELLA_SYSCONFDIR);
        return BOT_ECONFIG;
    }
    uuid_t uuid;
    if (uuid_parse(options->host_id, uuid) || text_check_name(options->host_name)) {
        snprintf(why, why_size, "host \"%.64s\" or its UUID \"%.64s\" is not valid", options->host_name, options->host_id);
        return BOT_ECONFIG;
    }
    memcpy(options->host_uuid, uuid, sizeof uuid);
    uuid_unparse_lower(uuid, options->host_id);     /* as others write it who end our sessions; the same length */
    return 0;
}

/* For a host outside any cluster.  The identity joins the options that a restarted daemon gets, as the host name may change meanwhile. */
static int
derive_identity(struct mount_options *options)
{
    char name[LUN_HOST_NAME_SIZE], uuid[LUN_HOST_ID_SIZE], *given;
    if (lun_standalone_identity(name, uuid))
        return 0;
    int err = options->host_name ? 0 : set_text(&options->host_name, name);
    if (!err)
        err = set_text(&options->host_id, uuid);
    if (err || asprintf(&given, "%s%sstandalone,host=%s,hostid=%s", options->given, options->given[0] ? "," : "", options->host_name, uuid) < 0)
        return -ENOMEM;
    free(options->given);
    options->given = given;
    options->standalone = true;
    return 0;
}

/* A host below another root than /, as in a lab, has its run directory there too. */
static int
find_state_dir(struct mount_options *options)
{
    size_t length = strlen(options->run_dir), tail = strlen(BOTELLA_RUNDIR);
    bool has_root = length > tail && strcmp(options->run_dir + length - tail, BOTELLA_RUNDIR) == 0;
    CLEANUP_FREE char *root = has_root ? strndup(options->run_dir, length - tail) : NULL;
    if (has_root && !root)
        return -ENOMEM;

    /* With its identity in the options, a mount does not depend on that file. */
    struct conf *conf;
    char why[256];
    if (vmfs_host_conf(root, "botella.conf", &conf, why, sizeof why) || !conf)
        return 0;

    char usual[PATH_MAX];
    snprintf(usual, sizeof usual, "%s/var/lib/botella", root ? root : "");
    bool is_ours = strcasecmp(conf_text(conf, "uuid", ""), options->host_id) == 0;
    int err = is_ours ? set_text(&options->state_dir, conf_text(conf, "state-dir", usual)) : 0;
    conf_free(conf);
    return err;
}

static int
read_watchdog(struct mount_options *options, char *why, size_t why_size)
{
    const char *value = getenv("BOTELLA_WATCHDOG");
    int err = value && value[0] ? take_value(options, "watchdog", value) : 0;
    if (err)
        snprintf(why, why_size, "BOTELLA_WATCHDOG must be a device or off");
    return err;
}

int
mount_options_configure(struct mount_options *options, char *why, size_t why_size)
{
    struct conf *conf = NULL;
    int err = 0;
    if (!options->host_name || !options->host_id || !options->run_dir || options->standalone)
        err = vmfs_host_conf(NULL, "botella.conf", &conf, why, why_size);
    if (err)
        return err;
    if (conf && options->standalone && !options->resume) {
        snprintf(why, why_size, "this host belongs to a cluster (%s): mount without the option standalone", conf->path);
        conf_free(conf);
        return BOT_ECONFIG;
    }
    if (conf && !options->host_name && conf_find(conf, "host"))
        err = set_text(&options->host_name, conf_text(conf, "host", ""));
    if (conf && !err && !options->host_id && conf_find(conf, "uuid"))
        err = set_text(&options->host_id, conf_text(conf, "uuid", ""));
    if (!err && !options->run_dir)
        err = set_text(&options->run_dir, conf ? conf_text(conf, "run-dir", BOTELLA_RUNDIR) : BOTELLA_RUNDIR);
    if (!err && !conf && !options->host_id)
        err = derive_identity(options);
    conf_free(conf);
    if (options->standalone && options->read_only)
        options->rejoin = false;        /* it has no slot, and is never fenced */
    if (!err)
        err = check_identity(options, why, why_size);
    if (!err && !options->standalone)
        err = find_state_dir(options);
    if (!err && !options->watchdog)
        err = read_watchdog(options, why, why_size);
    if (!err && !options->zones_given)
        err = read_zones(options, why, why_size);
    return err;
}

int
mount_options_find(struct mount_options *options, char *why, size_t why_size)
{
    char name[LUN_INITIATOR_SIZE];      /* not the host's ID: its ISID would end the sessions of a mount that searches meanwhile */
    const struct lun_options host = { .host_id = options->host_id, .initiator = options->initiator };
    const struct lun_options looks = { .initiator = lun_initiator(&host, false, 0, name), .secret_file = options->secret_file };
    if (!vmfs_is_tag(options->source))
        return 0;
    int err = vmfs_find_tag(options->source, false, &looks, NULL, &options->found, why, why_size);
    if (err && !why[0])
        snprintf(why, why_size, "%s", bot_strerror(err));
    if (!err) {
        options->shown = options->source;
        options->source = options->found;
    }
    return err;
}

static int
path_error(const char *path, int err, char *why, size_t why_size)
{
    snprintf(why, why_size, "%s: %s", path, err == -ENOTDIR ? "is not a directory" : strerror(-err));
    return err;
}

int
mount_options_resolve(struct mount_options *options, char source[PATH_MAX], char dir[PATH_MAX], char *why, size_t why_size)
{
    struct stat st;
    if (!strstr(options->source, "://") && realpath(options->source, source))
        options->source = source;
    if (options->lost)                  /* a dead mount cannot be examined */
        snprintf(dir, PATH_MAX, "%s", options->dir);
    else if (!realpath(options->dir, dir) || stat(dir, &st))
        return path_error(options->dir, -errno, why, why_size);
    else if (!S_ISDIR(st.st_mode))
        return path_error(options->dir, -ENOTDIR, why, why_size);
    if (!options->ctl && mkdir(options->run_dir, 0755) && errno != EEXIST)
        return path_error(options->run_dir, -errno, why, why_size);
    return 0;
}
