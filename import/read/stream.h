/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Unpacks a streamOptimized VMDK as it arrives, without seeking (VMware's "Virtual Disk Format
 * 5.0").  No I/O.
 *
 *      header, descriptor | grain ... table | ... | directory | footer | end
 *
 * After the header, each item begins with a marker.  Other writers than ESXi put the tables before
 * the grains.  Either way, a stream is whole only if it has as many grains as its tables name.
 */
#ifndef BOTELLA_IMPORT_READ_STREAM_H
#define BOTELLA_IMPORT_READ_STREAM_H

#include "import/why.h"

#include <stddef.h>
#include <stdint.h>

struct stream;

/* Gets the data of the disk in ascending order.  What it does not get is zeros. */
typedef int stream_sink(void *arg, uint64_t offset, const char *data, size_t size, struct why *why);

/* The disk must have 'bytes'.  Returns NULL without memory; free() ends it. */
struct stream *stream_new(uint64_t bytes, stream_sink *sink, void *arg);
/* Takes the next part of the file.  Returns BOT_ECORRUPT, or an error of the sink. */
int stream_add(struct stream *stream, const char *data, size_t size,
               struct why *why) BOT_CHECK_RESULT;
/* Checks that all of it has been added. */
int stream_check_end(const struct stream *stream, struct why *why) BOT_CHECK_RESULT;

#endif
