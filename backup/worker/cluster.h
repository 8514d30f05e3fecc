/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The cluster's configuration (backup/bundle.h) as a restore point, always encrypted, in the folder
 * SESSION/@cluster.UUID.  Only the host that holds the CA has all of it.
 */
#ifndef BOTELLA_BACKUP_WORKER_CLUSTER_H
#define BOTELLA_BACKUP_WORKER_CLUSTER_H

#include "backup/worker/job.h"

/* backup.cluster: writes that point, on the host that holds the CA. */
backup_handler backup_cluster;
/* Has that host do it, as a part of backup.run, and sets "cluster_config" of the result. */
int backup_cluster_ask(struct backup_job *job) BOT_CHECK_RESULT;
/* cluster.fetch: for `botella cluster restore`, without botellad.  Unpacks the files into the
 * directory "into", if that is given. */
backup_handler backup_cluster_fetch;

#endif
