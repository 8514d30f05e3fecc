/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Having another mount.botella take over: after an upgrade, say. */
#include "vmfs/mount/ctl.h"

#include "base/log.h"
#include "vmfs/core.h"
#include "vmfs/mount/supervisor.h"

#include <errno.h>
#include <unistd.h>

bool
vmfs_ctl_is_supervised(const struct vmfs_ctl_options *options)
{
    return options->supervisor && getppid() == options->supervisor;
}

int
vmfs_ctl_restart(const struct vmfs_ctl_options *options, const json_t *args, json_t **ret_result)
{
    (void)args, (void)ret_result;
    int err = vmfs_sync_all(options->vol);      /* so that there is little to replay */
    if (err)
        return err;
    if (!vmfs_ctl_is_supervised(options))
        return -EOPNOTSUPP;
    log_note("volume %s: restarting mount.botella on request", vmfs_super(options->vol)->label);
    _exit(SUPERVISOR_NEXT);
}
