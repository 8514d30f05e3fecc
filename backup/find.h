/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds guests and restore points at a target. */
#ifndef BOTELLA_BACKUP_FIND_H
#define BOTELLA_BACKUP_FIND_H

#include "backup/store.h"

#define BACKUP_NAME_SIZE 64
/* In place of a guest's name, for the configuration of a cluster.  No guest can have it. */
#define BACKUP_CLUSTER_NAME "@cluster"

/* A member that is NULL matches everything. */
struct backup_query {
    const char *guest; /* name or UUID */
    const char *session;
    const char *at; /* a point's id, or its beginning, such as a date */
    /* The guests that exist, [{name, uuid, source?}].  The name of one stands for its UUID.  Only
     * if that has no matching point, it also stands for guests of that name that no longer exist.
     */
    const json_t *guests;
    bool no_namesakes; /* not even then */
    bool with_cluster; /* folders of BACKUP_CLUSTER_NAME can match, too */
};

struct backup_folder {
    char path[BACKUP_FOLDER_SIZE];
    char session[BACKUP_NAME_SIZE], uuid[37];
    /* From its newest readable manifest.  Without one, 'zone' and 'volume' are empty; they are "-"
     * if the manifest leaves them empty. */
    char guest[BACKUP_NAME_SIZE], zone[BACKUP_NAME_SIZE], volume[BACKUP_NAME_SIZE];
    char source[BACKUP_NAME_SIZE]; /* tells a guest from a copy with its UUID; "": not known */
    char name[BACKUP_NAME_SIZE];   /* of the guest today, if it exists; else as 'guest' */
    int64_t time_ms;               /* of 'newest'; 0: not known */
    char newest[BACKUP_ID_SIZE];   /* of the points that match, damaged or not; "": none */
};

struct backup_folders {
    struct backup_folder *items; /* to be freed, also after an error */
    size_t count;
};

bool backup_folder_is_cluster(const struct backup_folder *folder);
/* Lists the folders that match the query's guest and session. */
int backup_folders(struct backup_store *store, const struct backup_query *query,
                   struct backup_folders *ret_folders, struct target_error *why) BOT_CHECK_RESULT;
/* Whether 'a' has a newer point than 'b'. */
bool backup_folder_is_newer(const struct backup_folder *a, const struct backup_folder *b);
/* Returns the folder for a guest's new points.  It keeps its name when the guest is renamed. */
int backup_folder_for(struct backup_store *store, const char *session, const char *guest,
                      const char *uuid, char ret_path[BACKUP_FOLDER_SIZE],
                      struct target_error *why) BOT_CHECK_RESULT;
/* Loads the newest point that matches.  If that is damaged it fails: an older one is never
 * substituted.  BOT_EREFUSED: guests of several volumes have the name. */
int backup_find(struct backup_store *store, const struct backup_query *query,
                struct backup_point **ret_point, struct target_error *why) BOT_CHECK_RESULT;

#endif
