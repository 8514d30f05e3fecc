/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The volumes mounted on this host, asked from their daemons, without botellad. */
#ifndef BOTELLA_CLI_CMD_VOLUMES_HERE_H
#define BOTELLA_CLI_CMD_VOLUMES_HERE_H

#include "cli/command.h"

/* Asks every RUNDIR/volume-*.sock for "volume.status".  Returns a new array of the answers; a daemon that does not
 * answer is told on stderr and left out, and makes 'command' incomplete; what a dead one has left is passed over. */
json_t *volumes_here(struct command *command, const struct host *host);

/* Reads the host's configuration, as command_host() does; a host needs no cluster for that. */
int volumes_host(struct command *command, struct host *host);
/* volumes_here() of that host.  Each has its socket's path as "socket".  Returns 0 or an exit code, after words. */
int volumes_get(struct command *command, json_t **ret_volumes);

/* Puts the source in the place of a first argument that says LABEL=NAME or UUID=UUID: that of a copy made by the array, or of a volume that is
 * none.  Returns 0 or an exit code, after words. */
int volume_source(struct command *command, bool copy);
/* Opens the LUN of the first argument and returns the exit code of 'run'. */
struct lun;
struct lun_queue;
int volume_with_lun(struct command *command, bool read_only, int (*run)(struct command *command, struct lun *lun, struct lun_queue *queue));

/* Shows what a volume's daemon says of registrations. */
void reservations_show(const json_t *answer);

/* Shows a list of volumes, for people. */
void volumes_show(const json_t *volumes);

#endif
