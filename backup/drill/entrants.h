/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which guests take part in a drill, and on which hosts. */
#ifndef BOTELLA_BACKUP_DRILL_ENTRANTS_H
#define BOTELLA_BACKUP_DRILL_ENTRANTS_H

#include "api/drill_source.h"
#include "backup/worker/job.h"
#include "hypervisor/conf/guest_drill.h"

struct entrant {
    char name[GUEST_NAME_SIZE], uuid[37], zone[GUEST_NAME_SIZE];
    struct guest_drill keys;
    json_t *hosts;       /* the names of those that may boot its copy, best first */
    const char *skipped; /* why the drill does not apply to it; NULL: it does */
    int error;           /* it cannot have its trial */
    struct target_error why;
};

struct entrants {
    struct entrant *items;
    size_t count;
};

/* 'args' are those of drill.run.  Clear the result also after an error. */
int entrants_find(struct backup_job *job, enum drill_source source, const json_t *args,
                  struct entrants *ret_entrants) BOT_CHECK_RESULT;
void entrants_clear(struct entrants *entrants);
#define CLEANUP_ENTRANTS __attribute__((cleanup(entrants_clear)))

#endif
