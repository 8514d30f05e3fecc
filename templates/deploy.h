/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Deployment: guests are created from a template (the call template.deploy).
 *
 *      template's files -clone-> base, in a stage -+- linked: snapshot, one clone for each guest
 *                                                  +- linked, other volume: one copy, then as above
 *                                                  `- full: one copy for each guest
 *
 * The base is private, so the template may change or be deleted meanwhile, and a crash leaves
 * nothing outside the stages (hypervisor/files/guest_stage.h).  All guests are complete before the
 * first is published.
 */
#ifndef BOTELLA_TEMPLATES_DEPLOY_H
#define BOTELLA_TEMPLATES_DEPLOY_H

#include "templates/work.h"

work_operation deploy_run;

#endif
