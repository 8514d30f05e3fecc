/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Streams a range of a datastore's file, or an exported disk, into a local file; or compares them.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_DOWNLOAD_H
#define BOTELLA_IMPORT_VSPHERE_DOWNLOAD_H

#include "import/vsphere/guest.h"

struct download {
    struct batch *batch;
    const json_t *datastore;
    const char *path;  /* on the datastore */
    uint64_t offset;   /* in that file, of the first byte */
    int fd;            /* zeros are not written to it, and the end is padded to 4 KiB */
    uint64_t from, to; /* the range in 'fd'; 'to' is beyond its last byte */
    bool compares;     /* it reads 'fd' instead, and a difference gives -EILSEQ */

    /* For an export, instead of 'datastore'.  'path' is then that of its URL, and 'from' is 0. */
    struct http *exporter;
    int (*keep_alive)(void *arg, unsigned percent); /* is called at least once a second */
    void *arg;
};

/* The buffers are static, so only one can run at a time.  Progress goes to the job's step. */
int download_run(const struct download *download) BOT_CHECK_RESULT;

#endif
