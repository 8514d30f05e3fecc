/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The ISO library: the files in VOLUME/iso.  An image's SHA-256 is kept in an extended attribute,
 * so that both appear with one rename.  Without work->volume, all of work->op.volumes.items are
 * meant.
 */
#ifndef BOTELLA_TEMPLATES_ISO_H
#define BOTELLA_TEMPLATES_ISO_H

#include "templates/work.h"

/* The calls iso.add, iso.upload, iso.list, iso.verify and iso.remove. */
work_operation iso_add, iso_upload, iso_list, iso_verify, iso_remove;

#endif
