/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/launch/guest_confine.h"

#include "base/scope.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_folder.h"
#include "hypervisor/files/guest_nvram.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/qemu/qemu_access.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

void
guest_confinement_clear(struct guest_confinement *confinement)
{
    json_decref(confinement->paths);
    json_decref(confinement->mounts);
    *confinement = (struct guest_confinement){ 0 };
}

static uid_t
usual_uid(const struct guest_confinement *confinement, uid_t shared_uid)
{
    bool own_zone = confinement->prefers_zone_user || confinement->refuses_shared_user;
    return own_zone && confinement->zone_uid ? confinement->zone_uid : shared_uid;
}

static bool
is_allowed(const struct guest_confinement *confinement, uid_t shared_uid, uid_t uid)
{
    if (uid == shared_uid)
        return !confinement->refuses_shared_user;
    return uid != 0 && uid == confinement->zone_uid;
}

int
guest_confine_user(const struct guest_confinement *confinement, uid_t shared_uid, uid_t owner,
                   uid_t *ret_uid, char *why, size_t why_size)
{
    uid_t usual = usual_uid(confinement, shared_uid);
    *ret_uid = owner == GUEST_OWNER_NONE ? usual : owner;
    if (is_allowed(confinement, shared_uid, *ret_uid))
        return 0;
    if (owner != shared_uid && confinement->allows_root) {
        *ret_uid = 0;
        return 0;
    }

    *ret_uid = usual;
    char whom[32] = "several users";
    if (owner != GUEST_OWNER_MIXED)
        snprintf(whom, sizeof whom, "user %u", (unsigned)owner);
    const char *advice = "";
    if (owner == shared_uid)
        advice = ", or see shared-user in guest-policy.conf(5)";
    else if (!confinement->restricted)
        advice = ", or see root in guest-policy.conf(5)";
    snprintf(why, why_size,
             "its disks belong to %s, but QEMU runs as user %u on the destination; stop and start "
             "the guest%s",
             whom, (unsigned)usual, advice);
    return BOT_EREFUSED;
}

/* --- files ------------------------------------------------------------------------------------ */

static bool
is_on_volume(const json_t *mounts, const char *path)
{
    const char *mount_point;
    json_t *value;
    json_object_foreach((json_t *)mounts, mount_point, value)
        if (strncmp(path, mount_point, strlen(mount_point)) == 0 &&
            path[strlen(mount_point)] == '/')
            return true;
    return false;
}

/* This only explains a refusal.  The mount options enforce it, and without a race. */
static int
check_file(const char *path, char *why, size_t why_size)
{
    struct stat st;
    bool there = stat(path, &st) == 0;
    if (there && S_ISREG(st.st_mode))
        return 0;
    if (!there && errno != ELOOP)
        return 0;

    snprintf(why, why_size, "%.300s %s, which a restricted host refuses; name the file itself",
             path, there ? "is not a regular file" : "leads through a symbolic link");
    return BOT_EREFUSED;
}

int
guest_confine_check_files(const char *folder, const struct guest_conf *conf, const json_t *mounts,
                          char *why, size_t why_size)
{
    /* The CD images come first, and are filled in below. */
    const char *files[GUEST_CDROMS_MAX + 5] = {
        [GUEST_CDROMS_MAX] = conf->boot_kernel,
        conf->boot_initrd,
        conf->firmware == GUEST_FIRMWARE_UEFI ? guest_nvram_uefi_name(conf) : NULL,
        conf->tpm ? GUEST_TPM_STATE_NAME : NULL,
        conf->cloud_init ? GUEST_CLOUD_INIT_NAME : NULL,
    };
    for (unsigned n = 0; n < GUEST_CDROMS_MAX; n++)
        if (conf->cdroms[n].present && conf->cdroms[n].media == GUEST_MEDIA_INSERTED)
            files[n] = conf->cdroms[n].file;

    char path[GUEST_FOLDER_PATH_SIZE];
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        const char *file = files[i];
        if (!file || !*file || (*file == '/' && !is_on_volume(mounts, file)))
            continue;
        int error = check_file(guest_folder_path(folder, file, path), why, why_size);
        if (error)
            return error;
    }

    for (unsigned n = 0; n < GUEST_DISKS_MAX; n++) {
        if (!conf->disks[n].present || guest_disk_path(folder, conf, n, path, sizeof path))
            continue;
        int error = check_file(path, why, why_size);
        if (error)
            return error;
    }
    return 0;
}

int
guest_confine_ruleset(const json_t *paths, const struct guest_conf *conf)
{
    return qemu_access_ruleset(paths, conf->qemu_args[0] != '\0', conf->passthrough[0] != '\0');
}

/* --- on the loop ------------------------------------------------------------------------------ */

int
guest_confine_ask(const struct guest *guest, const struct guest_conf *conf,
                  struct guest_confinement *ret_confinement)
{
    const struct guest_host_config *config = &guest->host->config;
    *ret_confinement = (struct guest_confinement){ 0 };
    if (!config->ops || !config->ops->confine)
        return 0;
    return config->ops->confine(config->context, guest->volume, conf, ret_confinement);
}

int
guest_confine_check(const struct guest *guest, const struct guest_conf *conf, char *why,
                    size_t why_size)
{
    struct guest_confinement now;
    int error = guest_confine_ask(guest, conf, &now);
    if (error)
        snprintf(why, why_size, "its volume is not available: %s", bot_strerror(error));
    else if (now.restricted)
        error = guest_may_start(guest, conf, why, why_size);
    guest_confinement_clear(&now);
    return error;
}

void
guest_confine_forget(struct guest *guest)
{
    if (guest->ruleset > 0)
        close(guest->ruleset);
    json_decref(guest->mounts);
    guest->ruleset = 0;
    guest->mounts = NULL;
}

bool
guest_confine_reaches(const struct guest *guest, const char *mount_point)
{
    if (!guest->mounts)
        return true;

    const json_t *then = json_object_get(guest->mounts, mount_point);
    struct guest_confinement now;
    int error = guest_confine_ask(guest, &guest->conf, &now);
    bool reaches = !error && json_equal(then, json_object_get(now.mounts, mount_point));
    guest_confinement_clear(&now);
    return reaches;
}

struct qemu_user
guest_confine_usual_user(const struct guest_host *host, const struct guest_confinement *confinement)
{
    struct qemu_user user = host->user;
    if (user.uid)
        user.uid = usual_uid(confinement, user.uid);
    return user;
}

bool
guest_has_shared_user(const struct guest *guest)
{
    return guest->process.pidfd >= 0 && guest->uid && guest->uid == guest->host->user.uid;
}
