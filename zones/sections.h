/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Every section of the cluster settings (daemon/settings/settings.h): how it merges, which of its
 * fields are secret, and who may hold it.  What a host sends, drops, keeps when it leaves and
 * gets from a backup follows from this table alone.
 */
#ifndef BOTELLA_ZONES_SECTIONS_H
#define BOTELLA_ZONES_SECTIONS_H

#include "base/err.h"

#include <jansson.h>
#include <stdbool.h>

/* As the "zone" of an entry.  No zone can have this name, so only managers reach it. */
#define SECTION_MANAGERS_ONLY "@managers"

/* Left by `cluster restore`: see daemon/settings/rebuild.h. */
#define SECTION_REBUILD "rebuild"
#define SECTION_REBUILD_KEY "backup"

/* Who gets an entry, besides the managers. */
enum section_holders {
    SECTION_MANAGERS,
    SECTION_ALL,
    SECTION_ZONE,    /* the hosts of its "zone" */
    SECTION_CHOSEN,  /* those of its "zone", which may change; see daemon/settings/holders.h */
    SECTION_GUEST,   /* those of the guest with its "uuid"; without one, all */
    SECTION_BY_KEY,  /* those of the guest whose UUID is its key */
    SECTION_NOTICED, /* its "hosts", if it has the flag "notice" */
};

enum section_flags {
    /* botellad's own record, of which the later one wins.  All others merge by field, report a
     * change that loses, and have their changes noted on the volumes. */
    SECTION_STATE = 1 << 0,
    SECTION_OF_HOSTS = 1 << 1,   /* about the present members, so a rebuilt cluster omits it */
    SECTION_NAMES_ZONE = 1 << 2, /* an entry keeps its zone in existence */
    SECTION_BY_ZONES = 1 << 3,   /* its keys are ZONE/..., and that zone's hosts write them too */
    SECTION_DIGESTS = 1 << 4,    /* its secrets only verify a login, so all hosts may have them */
    SECTION_ACCESS = 1 << 5,     /* a host that has missed a change of it admits only root */
};

struct section {
    const char *name;
    enum section_holders holders;
    unsigned flags;
    const char *secrets[6]; /* patterns for the names of fields */
    const char *files;      /* a pattern for their copies in the run directory */
};

/* Ends with the entry, without a name, that stands for the sections of later releases. */
extern const struct section sections[];

/* 'name' may go on with "/KEY".  Never returns NULL. */
const struct section *section_find(const char *name);
bool section_is_secret(const struct section *section, const char *field);
int section_remove_files(const struct section *section, const char *run_dir) BOT_CHECK_RESULT;

/* These change the content of a settings.json. */
void sections_redact(json_t *file);
void sections_omit_hosts(json_t *file);

#endif
