/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A target that holds restore points (docs/reference/backup-format.md):
 *
 *      SESSION/NAME.UUID/                  a guest's "folder"; folders share nothing
 *          POINT/manifest.json, catalog, restore.sh, pages, owner, complete
 *          data/POINT/NUMBER.pack
 *          points, read-back, lock-ID, pin-ID-POINT, restore-ID-POINT
 *
 * Every call blocks and returns 0, or a negative error with '*why'.  One thread per store.
 */
#ifndef BOTELLA_BACKUP_STORE_H
#define BOTELLA_BACKUP_STORE_H

#include "backup/point.h"
#include "backup/target/target.h"
#include "base/secret_file.h"

#include <stdatomic.h>

#define BACKUP_MANIFEST "manifest.json"
#define BACKUP_CATALOG "catalog"
#define BACKUP_SCRIPT "restore.sh"
#define BACKUP_SPARE "pages"
#define BACKUP_SPARE_MAX (256U << 20)
#define BACKUP_COMPLETE "complete"
#define BACKUP_COMPLETE_MAX 32
#define BACKUP_PACK_SUFFIX ".pack"
#define BACKUP_DAMAGED_SUFFIX ".damaged"
#define BACKUP_SPELLINGS 4

/* KEY-FILE.former has a line for each earlier passphrase, and "none" if points may be plain. */
#define BACKUP_FORMER_SUFFIX ".former"
#define BACKUP_FORMER_NONE "none"
#define BACKUP_FORMER_MAX 32

#define PASSPHRASE_MIN 12
#define PASSPHRASE_MAX 1000 /* what `openssl enc` reads */

struct backup_store_config {
    const char *url;
    const char *credentials, *key_file; /* may be NULL */
    uint64_t bwlimit;                   /* bytes per second written or extracted; 0: no limit */
    const atomic_bool *cancel;          /* long calls fail with -ECANCELED once set; may be NULL */
    struct target_retry retry;
    /* Called now and then during long calls, with bytes done and to do.  May be NULL. */
    void (*progress)(void *arg, uint64_t done, uint64_t total);
    void *arg;
};

struct backup_store {
    struct target *target;
    struct backup_store_config config;
    char *passphrase;      /* NULL: no key file */
    struct backup_key key; /* the one derived last; iterations is 0 if there is none */
    uint64_t paced_ns;     /* when what was written is within the bandwidth limit */
    /* As 'key', for the other spellings of the passphrase. */
    struct backup_key other_keys[BACKUP_SPELLINGS];
    struct secret_file former_file;
    const char *former[BACKUP_FORMER_MAX]; /* its lines */
    struct backup_key former_keys[BACKUP_FORMER_MAX];
    bool was_plain;
    struct backup_pin *pin; /* see pin.h; may be NULL */
    bool is_writing;        /* during backup_write() */
};

struct backup_path {
    char text[TARGET_PATH_MAX];
};

/* Fills '*why' and returns 'error'.  The arguments may include why->text. */
int backup_fail(struct target_error *why, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Whether 'error' means that stored data is damaged or missing, not that the target fails. */
bool backup_is_damage(int error);
int64_t backup_wall_ms(void);
struct backup_path backup_path(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Returns the path of a pack; 'suffix' is BACKUP_PACK_SUFFIX or BACKUP_DAMAGED_SUFFIX. */
struct backup_path backup_pack_path(const char *folder, const char *name, const char *suffix);

int backup_store_open(const struct backup_store_config *config, struct backup_store **ret_store,
                      struct target_error *why) BOT_CHECK_RESULT;
/* Returns a store without a target, only for backup_point_unlock().  'key_file' may be NULL. */
int backup_keys_open(const char *key_file, struct backup_store **ret_store,
                     struct target_error *why) BOT_CHECK_RESULT;
void backup_store_close(struct backup_store *store);
bool backup_store_cancelled(const struct backup_store *store);
/* Reports progress.  Returns -ECANCELED if the work is to end. */
int backup_store_step(struct backup_store *store, uint64_t done, uint64_t total,
                      struct target_error *why) BOT_CHECK_RESULT;
/* Waits until the bandwidth limit allows the next transfer, of 'size' bytes. */
int backup_store_pace(struct backup_store *store, size_t size,
                      struct target_error *why) BOT_CHECK_RESULT;
/* As target_put(), within the bandwidth limit. */
int backup_store_put(struct backup_store *store, const char *path, const void *data, size_t size,
                     struct target_error *why) BOT_CHECK_RESULT;
/* As target_list() and target_remove(); what does not exist is empty, or removed. */
int backup_store_list(struct backup_store *store, const char *path, struct target_listing *ret_list,
                      struct target_error *why) BOT_CHECK_RESULT;
int backup_store_remove(struct backup_store *store, const char *path,
                        struct target_error *why) BOT_CHECK_RESULT;
/* Returns the entry 'name' of 'list', or NULL. */
const struct target_entry *backup_listed(const struct target_listing *list, const char *name);
/* Fails because 'path' exists, but is not in the listing of its directory. */
int backup_unlisted(struct target_error *why, const char *path);
/* Reads a whole object and compares its checksum.  The caller frees '*ret_data'. */
int backup_store_get(struct backup_store *store, const char *path, size_t max,
                     const uint8_t hash[BACKUP_HASH_BYTES], void **ret_data, size_t *ret_size,
                     struct target_error *why) BOT_CHECK_RESULT;
/* Completes 'key' from the store's passphrase. */
void backup_store_derive(struct backup_store *store, struct backup_key *key);

/* Loads only the manifest.  -ENOENT: there is no such point, or it was never completed. */
int backup_point_peek(struct backup_store *store, const char *folder, const char *id,
                      struct backup_point **ret_point, struct target_error *why) BOT_CHECK_RESULT;
/* Adds the catalog to such a point. */
int backup_point_catalog(struct backup_store *store, struct backup_point *point,
                         struct target_error *why) BOT_CHECK_RESULT;
/* Both of these.  No key is needed. */
int backup_point_load(struct backup_store *store, const char *folder, const char *id,
                      struct backup_point **ret_point, struct target_error *why) BOT_CHECK_RESULT;
/* Compares the checksum of the point's recovery script. */
int backup_point_check_script(struct backup_store *store, const struct backup_point *point,
                              struct target_error *why) BOT_CHECK_RESULT;
/* Checks the point against the store's key, before its files are read.  BOT_EAUTH: the key is wrong
 * or missing, or the point is not encrypted although there is a key. */
int backup_point_unlock(struct backup_store *store, struct backup_point *point,
                        struct target_error *why) BOT_CHECK_RESULT;

#endif
