/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Changes to the definition of an existing guest. */
#ifndef BOTELLA_DAEMON_TEMPLATES_EDIT_H
#define BOTELLA_DAEMON_TEMPLATES_EDIT_H

#include "templates/work.h"

/* guest.template: sets or removes "template = yes". */
work_operation definition_template;

/* guest.rename: changes "name" in guest.conf, then renames the folder.  In between the guest cannot
 * start; after a crash there, the same call completes the change. */
work_operation definition_rename;

/* guest.edit: replaces guest.conf with "text", unless "checksum" is given and the file has changed
 * since.  With "dry_run" and no "text", returns the present "text" and its "checksum". */
work_operation definition_edit;

/* guest.upgrade_hardware: raises the hardware level and the machine version. */
work_operation definition_upgrade;

#endif
