/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What backends and filters share: their openers, checks that all of them make, and what becomes of a queue's options.
 * Not for users of lun/.
 */
#ifndef BOTELLA_LUN_BACKEND_H
#define BOTELLA_LUN_BACKEND_H

#include "lun/lun.h"

#define LUN_TIMEOUT_MS_DEFAULT 5000

/* Openers of the backends, for lun_open(); arguments as there.  '*options' is never NULL. */
int lun_file_open(const char *source, const struct lun_options *options, struct lun **ret_lun, char *why,
                  size_t why_size) BOT_CHECK_RESULT;
int lun_block_open(const char *source, const struct lun_options *options, struct lun **ret_lun, char *why,
                   size_t why_size) BOT_CHECK_RESULT;
/* Opens the first paths of the multipath device 'source', 'count' at most, each as a lun of its own: to the array they are different
 * initiators.  Leaves the rest of 'ret_luns' as it is.  BOT_EREFUSED if there are fewer than 'least'.
 * A namespace is one initiator.  For the probe. */
int lun_block_open_paths(const char *source, const struct lun_options *options, struct lun **ret_luns, unsigned least, unsigned count,
                         char *why, size_t why_size) BOT_CHECK_RESULT;
int lun_iscsi_open(const char *source, const struct lun_options *options, struct lun **ret_lun, char *why,
                   size_t why_size) BOT_CHECK_RESULT;

/* Writes a sentence for people into 'why' (may be NULL) of 'why_size' bytes and returns 'error'. */
int lun_why(char *why, size_t why_size, int error, const char *format, ...) __attribute__((format(printf, 4, 5)));

/* Fills in the fields of struct lun that do not depend on the backend. */
void lun_init(struct lun *lun, const struct lun_ops *ops, const char *source, const struct lun_options *options);

/* Checks 'io' against the lun's size, block size and access; fills in io->length of READ and WRITE.  Backends call it when
 * they begin an I/O and complete it with the error.  Returns 0, -EINVAL (not aligned, wrong buffers), -ERANGE (beyond the
 * end) or -EROFS. */
int lun_io_check(const struct lun *lun, struct lun_io *io) BOT_CHECK_RESULT;

/* Whether 'op' changes data on the LUN. */
bool lun_op_writes(enum lun_op op);
/* Whether 'op' is one of PERSISTENT RESERVE IN and OUT. */
bool lun_op_is_pr(enum lun_op op);
/* "read", "write", "flush", ... */
const char *lun_op_name(enum lun_op op);

/* The nexus of (host, role) as a number that is never 0: what stands for initiator name and ISID in the backends that have
 * no sessions of their own.  Without host_id it is random: nobody else's. */
uint64_t lun_nexus(const char *host_id, const char *role);

#endif
