/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Before QEMU is started as a user of its own, that user must be let into the guest's directory, get its disks, and be able to read
 * what else is in there.  They are on the volume, so this is done on the volume's thread; the launch goes on when it is done.  What
 * happened to the guest meanwhile (it was stopped, its volume is lost) its machine knows: then the launch has failed.
 *
 * The disks of a guest that comes from another host are that host's: nobody else can change whose they are, and its QEMU must be
 * able to open them again if the guest stays there.  So the QEMU here runs as their owner, if this host allows that user
 * (guest_confine.h).  So that the other host sees whose
 * they are, a change is published: it would reach the LUN much later.
 */
#include "hypervisor/guest_priv.h"

#include "base/log.h"
#include "base/read_batch.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_key.h"
#include "hypervisor/conf/guest_lock.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_doubt.h"
#include "hypervisor/files/guest_folder.h"
#include "hypervisor/files/guest_memory.h"
#include "hypervisor/files/guest_nvram.h"
#include "hypervisor/files/guest_restore.h"
#include "hypervisor/files/snapshot_journal.h"
#include "hypervisor/host/file_rights.h"
#include "hypervisor/launch/guest_confine.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define FILES_MAX (GUEST_DISKS_MAX + GUEST_CDROMS_MAX + 3)  /* with kernel, initrd and cloud-init */

struct owning {
    struct launch_ticket ticket;
    char directory[GUEST_PATH_SIZE + GUEST_NAME_SIZE + 8];
    char volume[GUEST_PATH_SIZE];
    bool incoming, unconfirmed, unattended;
    bool unprivileged;                  /* else QEMU runs as we do, and needs no rights */
    struct file_user user;
    struct guest_conf conf;
    char disks[GUEST_DISKS_MAX + 2][GUEST_PATH_SIZE];   /* with UEFI and TPM state */
    char files[FILES_MAX][GUEST_PATH_SIZE]; /* in its directory, which it only reads */
    unsigned disk_count, file_count;

    bool changed;                       /* something was */
    struct guest_confinement confinement;
    uid_t owner;                        /* of the disks that it writes; see guest_confine_user() */
    int ruleset;                        /* 0: none */
    uint64_t restoring;
    bool suspended;                     /* or that is not known */
    int error;
    char why[GUEST_WHY_SIZE];
};

/* --- on the volume's thread --------------------------------------------------------------------------------------- */

/* 'result' is what came of letting the user have 'file', or for "" the directory. */
static void
note(struct owning *owning, const char *file, const char *what, int result)
{
    if (result >= 0) {
        owning->changed = owning->changed || result > 0;
    } else if (!owning->incoming) {
        owning->error = result;
        snprintf(owning->why, sizeof owning->why, "%.500s%s%.300s cannot be %s the user of QEMU: %s", owning->directory, *file ? "/" : "",
                 file, what, strerror(-result));
    }
}

static void
own_disk(struct owning *owning, int folder, const char *file)
{
    struct stat st;
    CLEANUP_CLOSE int fd = file_rights_open(folder, file);
    if (fd < 0 || fstat(fd, &st) || !S_ISREG(st.st_mode) || owning->incoming)
        return;
    note(owning, file, "given to", file_rights_give(fd, &owning->user));
}

static void
lend_file(struct owning *owning, int folder, const char *file)
{
    CLEANUP_CLOSE int fd = file_rights_open(folder, file);
    if (fd >= 0)
        note(owning, file, "opened to", file_rights_lend(fd, &owning->user, 4));
}

/* Opens MOUNT/disks/UUID on the volume of disk 'n', through no link. */
static int
open_foreign_folder(const struct owning *owning, unsigned n)
{
    char path[GUEST_DISK_PATH_SIZE];
    int error = guest_disk_path(owning->directory, &owning->conf, n, path, sizeof path);
    if (error)
        return error;
    path[strlen(path) - strlen(owning->conf.disks[n].file) - 1] = '\0';
    char *slash = memrchr(path, '/', (size_t)(strrchr(path, '/') - path));
    *slash = '\0';
    CLEANUP_CLOSE int volume = file_rights_open_folder(path);
    return volume < 0 ? volume : file_rights_open(volume, slash + 1);
}

/* The target of a link is not given away, and may belong to the shared user. */
static void
note_owner(struct owning *owning, int folder, const char *file)
{
    struct stat st;
    CLEANUP_CLOSE int fd = folder < 0 ? folder : file_rights_open(folder, file);
    if (fd == -ELOOP)
        owning->confinement.prefers_zone_user = false;
    if (fd >= 0 && owning->incoming && fstat(fd, &st) == 0)
        owning->owner = owning->owner == GUEST_OWNER_NONE || owning->owner == st.st_uid ? st.st_uid : GUEST_OWNER_MIXED;
}

static int
choose_user(struct owning *owning, int folder)
{
    bool looks = owning->incoming || (owning->confinement.prefers_zone_user && !owning->confinement.restricted);
    owning->owner = GUEST_OWNER_NONE;
    for (unsigned n = 0; looks && n < owning->disk_count; n++)
        note_owner(owning, folder, owning->disks[n]);
    for (unsigned n = 0; looks && n < GUEST_DISKS_MAX; n++) {
        const struct guest_disk *disk = &owning->conf.disks[n];
        CLEANUP_CLOSE int other = disk->present && disk->volume[0] && !disk->readonly ? open_foreign_folder(owning, n) : -ENOENT;
        note_owner(owning, other, disk->file);
    }
    return guest_confine_user(&owning->confinement, owning->user.uid, owning->owner, &owning->user.uid, owning->why,
                              sizeof owning->why);
}

static int
confine(struct owning *owning)
{
    const struct guest_confinement *confinement = &owning->confinement;
    if (owning->restoring && confinement->no_restore[0]) {
        text_copy(owning->why, confinement->no_restore);
        return BOT_EZONE;
    }
    int error = guest_confine_check_files(owning->directory, &owning->conf, confinement->mounts, owning->why, sizeof owning->why);
    if (error || !confinement->paths)
        return error;
    int ruleset = guest_confine_ruleset(confinement->paths, &owning->conf);
    if (ruleset < 0) {
        snprintf(owning->why, sizeof owning->why, "its Landlock ruleset cannot be created: %s", bot_strerror(ruleset));
        return ruleset;
    }
    owning->ruleset = ruleset;
    return 0;
}

/* MOUNT/disks/UUID/FILE on another volume, which nobody else may be able to enter. */
static void
own_foreign_disk(struct owning *owning, unsigned n)
{
    const struct guest_disk *disk = &owning->conf.disks[n];
    CLEANUP_CLOSE int folder = open_foreign_folder(owning, n);
    CLEANUP_CLOSE int parent = folder < 0 ? folder : openat(folder, "..", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0)
        return;
    note(owning, disk->file, "opened to", file_rights_lend(parent, &owning->user, 1));
    note(owning, disk->file, "opened to", file_rights_lend(folder, &owning->user, 1));
    if (disk->readonly)
        lend_file(owning, folder, disk->file);
    else
        own_disk(owning, folder, disk->file);
}

/* Of files that are missing, and of links, QEMU tells if it cannot open them. */
static void
own_files(struct owning *owning)
{
    if (!owning->incoming)
        owning->restoring = guest_restore_disks(owning->directory, &owning->conf);
    if (owning->confinement.restricted)
        owning->error = confine(owning);
    if (!owning->incoming && !owning->error)
        owning->error = guest_nvram_make(owning->directory, &owning->conf, owning->why, sizeof owning->why);
    CLEANUP_CLOSE int folder = file_rights_open_folder(owning->directory);
    if (!owning->error && owning->unprivileged)
        owning->error = choose_user(owning, folder);
    if (folder < 0 || owning->error || !owning->user.uid)
        return;
    note(owning, "", "opened to", file_rights_lend(folder, &owning->user, 1));
    for (unsigned n = 0; n < owning->disk_count && !owning->error; n++)
        own_disk(owning, folder, owning->disks[n]);
    for (unsigned n = 0; n < owning->file_count && !owning->error; n++)
        lend_file(owning, folder, owning->files[n]);
    for (unsigned n = 0; n < GUEST_DISKS_MAX && !owning->error; n++)
        if (owning->conf.disks[n].present && owning->conf.disks[n].volume[0])
            own_foreign_disk(owning, n);
    if (!owning->incoming && !owning->error)
        guest_folder_mark_disks(owning->directory, &owning->conf);
}

struct comparison {
    const struct guest_conf *read, *now;
    bool same;
};

/* The start itself ejects a missing CD image, and an earlier one may just have pinned the machine version. */
static void
compare_key(void *arg, const struct guest_key_ref *ref)
{
    struct comparison *both = arg;
    char read[GUEST_TEXT_SIZE], now[GUEST_TEXT_SIZE];
    if (ref->key->at_once || ref->key->kind == GUEST_KEY_UNSUPPORTED || ref->key->kind == GUEST_KEY_VERSION ||
        ref->group == GUEST_KEYS_CDROM)
        return;
    guest_key_value(both->read, ref, read);
    guest_key_value(both->now, ref, now);
    both->same = both->same && !strcmp(read, now);
}

static bool
is_same_disk(const struct guest_disk *a, const struct guest_disk *b)
{
    return a->present == b->present && !strcmp(a->file, b->file) && !strcmp(a->volume, b->volume) && !strcmp(a->lun, b->lun);
}

/* Before the run record was taken, another host may have replaced or renamed the guest, made it a template, changed its disks or
 * rolled it back to other hardware. */
static int
confirm_definition(struct owning *owning)
{
    CLEANUP_FREE struct guest_conf *now = malloc(sizeof *now);
    char path[GUEST_FOLDER_PATH_SIZE];
    struct guest_conf_text wrong = { owning->why, sizeof owning->why, 0 };
    const struct guest_conf_report report = { guest_conf_collect, &wrong };
    bool barred = guest_lock_bars_start(owning->volume, owning->conf.name);
    int error = now ? guest_conf_read(guest_folder_path(owning->directory, GUEST_CONF_NAME, path), &report, now) : -ENOMEM;
    if (error)
        return error;
    bool same = !barred && !now->is_template && !strcmp(now->name, owning->conf.name) && !strcmp(now->uuid, owning->conf.uuid);
    for (unsigned n = 0; same && n < GUEST_DISKS_MAX; n++)
        same = is_same_disk(&now->disks[n], &owning->conf.disks[n]);
    struct comparison both = { &owning->conf, now, same };
    guest_key_walk(compare_key, &both);
    if (both.same)
        return 0;
    snprintf(owning->why, sizeof owning->why, "another command changed its definition during the start; start it again");
    return -EBUSY;
}

/* The run record is ours by now, so the recovery of its last holder has stored its doubts. */
static int
check_no_doubt(struct owning *owning)
{
    int result = guest_doubt_collect(owning->directory, &owning->conf);
    if (!result)
        result = guest_doubt_look(owning->directory);

    if (result > 0)
        snprintf(owning->why, sizeof owning->why, GUEST_DOUBT_REFUSAL, owning->conf.name);
    else if (result < 0)
        snprintf(owning->why, sizeof owning->why, "it cannot be told whether its data is in doubt: %s", bot_strerror(result));
    return result > 0 ? BOT_EREFUSED : result;
}

static void
own_work(void *arg)
{
    struct owning *owning = arg;
    char leftover[GUEST_FOLDER_PATH_SIZE];
    read_batch_begin(owning->volume);
    read_batch_guest(owning->volume, owning->conf.name);
    owning->error = owning->incoming ? 0 : snapshot_journal_check_start(owning->volume, owning->conf.name, owning->why, sizeof owning->why);
    if (!owning->error && owning->unconfirmed)
        owning->error = confirm_definition(owning);
    if (!owning->error && owning->unattended)
        owning->error = check_no_doubt(owning);
    if (!owning->error)
        own_files(owning);
    owning->suspended = !owning->error && !owning->incoming && guest_memory_is_suspended(owning->directory) != 0;
    /* A host has crashed while it was saving the memory. */
    bool has_leftover = !owning->error && !owning->incoming &&
                        access(guest_memory_path(owning->directory, GUEST_MEMORY_UNNAMED, leftover), F_OK) == 0;
    read_batch_end(owning->volume);
    if (has_leftover && guest_memory_remove(owning->directory, GUEST_MEMORY_UNNAMED))
        log_warn("%s cannot be removed", leftover);
}

/* For a prestarted QEMU: the guest's files are still another host's, and are not looked at. */
static void
confine_work(void *arg)
{
    struct owning *owning = arg;
    const struct guest_confinement *confinement = &owning->confinement;
    int ruleset = confinement->paths ? guest_confine_ruleset(confinement->paths, &owning->conf) : 0;
    owning->ruleset = MAX_OF(ruleset, 0);
    owning->error = MIN_OF(ruleset, 0);
    if (!owning->error && owning->unprivileged)
        owning->error = guest_confine_user(confinement, owning->user.uid, GUEST_OWNER_NONE, &owning->user.uid, owning->why,
                                           sizeof owning->why);
}

/* --- on the loop -------------------------------------------------------------------------------------------------- */

static void
published(void *arg, int error, const struct run_record_state *state, const char *why)
{
    (void)arg, (void)state;
    if (error)
        log_info("other hosts will see the new owner of a guest's disks with a delay: %s", why);
}

static void
owned(void *arg, int error)
{
    struct owning *owning = arg;
    struct guest *guest = launch_guest(&owning->ticket);
    if (!guest)
        return;
    if (error) {
        guest_say(guest, error, "its volume became unavailable");
        launch_done(guest, error);
        return;
    }
    guest->uid = owning->user.uid;
    guest->ruleset = owning->ruleset;
    guest->mounts = owning->ruleset ? json_deep_copy(owning->confinement.mounts) : NULL;
    owning->ruleset = 0;
    guest->restoring = owning->restoring;
    guest->launch.suspended = owning->suspended;
    if (owning->changed && !owning->incoming)
        guest->host->config.record->publish(guest->host->config.record_context, guest->volume, guest->name, published, NULL);
    if (owning->unprivileged && !guest->uid)
        log_warn("guest %s: its disks belong to an unknown user: by root = yes in guest-policy.conf, its QEMU runs as root until "
                 "the guest is stopped and started", guest->name);
    if (owning->error)
        guest_say(guest, owning->error, "%s", owning->why);
    launch_done(guest, owning->error);
}

static void
drop(void *arg)
{
    struct owning *owning = arg;
    if (owning->ruleset)
        close(owning->ruleset);
    guest_confinement_clear(&owning->confinement);
    free(owning);
}

/* Those with an absolute path are not the guest's: who put them there decides who may read them. */
static void
add_file(struct owning *owning, const char *file)
{
    if (*file && *file != '/')
        snprintf(owning->files[owning->file_count++], sizeof owning->files[0], "%s", file);
}

static void
add_writable(struct owning *owning, const char *file)
{
    snprintf(owning->disks[owning->disk_count++], sizeof owning->disks[0], "%s", file);
}

static void
list_files(struct owning *owning, const struct guest_conf *conf)
{
    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (!guest_disk_is_local(&conf->disks[n]))
            continue;
        if (conf->disks[n].readonly)
            add_file(owning, conf->disks[n].file);
        else
            add_writable(owning, conf->disks[n].file);
    }
    if (conf->firmware == GUEST_FIRMWARE_UEFI)
        add_writable(owning, guest_nvram_uefi_name(conf));
    if (conf->tpm)
        add_writable(owning, GUEST_TPM_STATE_NAME);
    if (conf->cloud_init)
        add_file(owning, GUEST_CLOUD_INIT_NAME);
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        if (conf->cdroms[n].present && conf->cdroms[n].media == GUEST_MEDIA_INSERTED)
            add_file(owning, conf->cdroms[n].file);
    add_file(owning, conf->boot_kernel);
    add_file(owning, conf->boot_initrd);
}

int
launch_own_files(struct guest *guest)
{
    struct guest_host *host = guest->host;
    const struct guest_conf *conf = launch_conf(guest);
    bool incoming = guest->launch.incoming;
    char why[GUEST_WHY_SIZE] = "";
    guest_confine_forget(guest);
    int error = guest_confine_check(guest, conf, why, sizeof why);
    if (error) {
        guest_say(guest, error, "%s", why);
        return error;
    }
    if (!host->config.unprivileged && !host->config.host_id && conf->firmware == GUEST_FIRMWARE_BIOS && !conf->tpm)
        return 0;
    if (host->no_user[0]) {
        guest_say(guest, BOT_ECONFIG, "it cannot be started: %s", host->no_user);
        return BOT_ECONFIG;
    }
    struct owning *owning = calloc(1, sizeof *owning);
    if (!owning)
        return -ENOMEM;
    text_copy(owning->directory, guest->directory);
    text_copy(owning->volume, guest->volume);
    owning->ticket = launch_wait(guest);
    owning->incoming = incoming;
    owning->unconfirmed = guest->conf_unconfirmed && !incoming;
    owning->unattended = (guest->unattended || guest->crashed_ms) && !incoming;
    guest->conf_unconfirmed = guest->unattended = false;
    owning->unprivileged = host->config.unprivileged;
    owning->user = (struct file_user){ host->user.uid, host->user.gid };
    owning->conf = *conf;
    list_files(owning, &owning->conf);
    error = guest_confine_ask(guest, conf, &owning->confinement);
    if (!error)
        error = guest_host_work_for(host, guest->volume, guest->name, guest->prestart ? confine_work : own_work, owned, drop, owning);
    if (error) {
        drop(owning);
        launch_done(guest, error);
    }
    return 0;
}
