/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/claims.h"

#include "base/file.h"
#include "base/scope.h"
#include "cluster/pki.h"
#include "sites/replica.h"
#include "sites/wire.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define ID_BYTES 8
#define CLAIMS_SUFFIX ".json"
#define LOCK_SUFFIX ".lock"

static const char *
folder_on(const struct site *site, const struct volume_ref *volume, char to[PATH_MAX])
{
    return tree_path(to, "%s/" SITE_FOLDER "/%s/claims", volume->mount_point, site->name);
}

/* What stays after an error has no holder, and the next listing removes it. */
static void
remove_files(const char *stem)
{
    char path[PATH_MAX];
    unlink(tree_path(path, "%s" CLAIMS_SUFFIX, stem));
    unlink(tree_path(path, "%s" LOCK_SUFFIX, stem));
}

int
site_pending_store(const struct site *site, const json_t *claims, struct site_pending *ret_pending)
{
    char folder[PATH_MAX], path[PATH_MAX], id[2 * ID_BYTES + 1];
    CLEANUP_FREE char *text = json_dumps(claims, JSON_COMPACT);
    if (!text || pki_random_hex(id, ID_BYTES))
        return site_fail(site, -ENOMEM, "out of memory");
    if (!site->volumes.count)
        return site_fail(site, -ENODEV, "no volume of the zone is mounted here");

    int error = file_make_folder(folder_on(site, site->volumes.items, folder), 0700);
    if (error)
        return site_fail_at(site, error, folder);

    tree_path(path, "%s/%s" LOCK_SUFFIX, folder, id);
    ret_pending->lock_fd = open(path, O_RDONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (ret_pending->lock_fd < 0)
        return site_fail_at(site, -errno, path);
    tree_path(ret_pending->path, "%s/%s", folder, id);
    if (flock(ret_pending->lock_fd, LOCK_EX | LOCK_NB))
        return site_fail_at(site, -errno, path);

    tree_path(path, "%s" CLAIMS_SUFFIX, ret_pending->path);
    return site_fail_at(site, file_replace(path, text, strlen(text), 0600), path);
}

void
site_pending_clear(struct site_pending *pending)
{
    if (!*pending->path)
        return;
    remove_files(pending->path);
    close(pending->lock_fd);
    *pending->path = '\0';
}

/* A lock that cannot be examined counts as held. */
static bool
has_holder(const char *stem)
{
    char path[PATH_MAX];
    CLEANUP_CLOSE int fd = open(tree_path(path, "%s" LOCK_SUFFIX, stem), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno != ENOENT;
    return flock(fd, LOCK_EX | LOCK_NB) != 0;
}

struct listing {
    char folder[PATH_MAX];
    json_t *claims;
};

static int
add_file(void *arg, int, const struct dirent *entry)
{
    const struct listing *listing = arg;
    constexpr size_t length = 2 * ID_BYTES;
    char stem[PATH_MAX], path[PATH_MAX];
    if (strlen(entry->d_name) < length || strcmp(entry->d_name + length, CLAIMS_SUFFIX) != 0)
        return 0;

    tree_path(stem, "%s/%.*s", listing->folder, (int)length, entry->d_name);
    if (!has_holder(stem)) {
        remove_files(stem);
        return 0;
    }

    CLEANUP_FREE char *text = NULL;
    size_t size;
    int error = file_read(tree_path(path, "%s" CLAIMS_SUFFIX, stem), SITE_CLAIMS_BYTES_MAX, &text,
                          &size);
    if (error)
        return error == -ENOENT ? 0 : error;

    json_auto_t *claims = json_loadb(text, size, 0, NULL);
    if (!claims)
        return -EIO;
    site_wire_add_claims(listing->claims, claims);
    return 0;
}

int
site_pending_list(const struct site *site, json_t *claims)
{
    struct listing listing = { .claims = claims };
    volume_refs_foreach(site->volumes, volume) {
        int error = tree_each(AT_FDCWD, folder_on(site, volume, listing.folder), add_file,
                              &listing);
        if (error)
            return site_fail_at(site, error, listing.folder);
    }
    return 0;
}

/* A guest whose record cannot be read has the lowest generation. */
json_t *
site_claims_judge(const struct site *site, json_t *claims)
{
    const struct bin_survey survey = { .volumes = site->volumes };
    json_t *claimed = json_object();
    const char *uuid;
    json_t *theirs;

    json_object_foreach(claims, uuid, theirs) {
        if (site_stores(site, uuid, ""))
            continue;
        json_auto_t *record = register_record(&survey, site->name, uuid);
        if (json_integer_value(theirs) >= json_number(record, "generation"))
            json_object_set_new(claimed, uuid, json_true());
    }
    return claimed;
}
