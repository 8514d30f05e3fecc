/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Fuzz target for what an array answers: parameters of commands, and sense data.  The first byte of the input says which decoder
 * gets the rest.  Whatever is accepted is within the bounds that its users rely on.
 */
#include "tests/fuzz.h"

#include "lun/alua.h"
#include "lun/cdb.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <string.h>

static void
check_text(const char *text, size_t room)
{
    assert(strnlen(text, room) < room);
    for (; *text; text++)
        assert(isprint((unsigned char)*text));
}

static void
run_pr_in(enum lun_op op, const uint8_t *data, size_t size)
{
    uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_pr pr = { .keys = keys };
    int error = cdb_decode_pr_in(op, data, size, &pr);
    assert(error == 0 || error == BOT_EPROTO);
    if (!error && op == LUN_PR_READ_RESERVATION)
        assert(pr.type <= 15 && (pr.held || pr.type == 0));
}

static void
run_capacity(const uint8_t *data, size_t size)
{
    struct lun_info info = { .size_bytes = 0 };
    bool thin;
    if (cdb_decode_capacity(data, size, &info, &thin) == 0)
        assert(info.size_bytes > 0 && (info.block_bytes == 512 || info.block_bytes == 4096) &&
               info.size_bytes % info.block_bytes == 0);
}

/* INQUIRY, then an identification and a serial number on top of it, as a backend does. */
static void
run_identity(const uint8_t *data, size_t size)
{
    static const struct lun_info nothing;
    struct lun_info info = nothing;
    int (*const decoders[])(const uint8_t *, size_t, struct lun_info *) = { cdb_decode_identification, cdb_decode_serial };
    if (cdb_decode_inquiry(data, size, &info) == 0) {
        check_text(info.vendor, sizeof info.vendor);
        check_text(info.product, sizeof info.product);
    }
    for (unsigned i = 0; i < 2; i++) {
        int error = decoders[i](data, size, &info);
        assert(error == 0 || error == BOT_EPROTO || error == -ENOENT);
        assert(error || (info.id_length > 1 && info.id_length <= sizeof info.id));
    }
    int group = alua_port_group(data, size);
    assert(group >= -1 && group <= UINT16_MAX && (size > 5 || !alua_is_supported(data, size)));
    assert(alua_group_state(data, size, -1) == ALUA_UNKNOWN && alua_group_state(data, size, 0) <= ALUA_TRANSITIONING);
}

static void
run_limits(const uint8_t *data, size_t size)
{
    struct cdb_limits limits;
    bool cache, fua;
    if (cdb_decode_limits(data, size, &limits) == 0)
        assert(limits.caw_max_blocks <= 255 && limits.unmap_alignment_blocks <= INT32_MAX);
    int error = cdb_decode_caching(data, size, &cache, &fua);
    assert(error == 0 || error == BOT_EPROTO);
}

/* An outcome must say that nothing was done, or that it was, or that nobody knows; an error is negative. */
static void
run_sense(const uint8_t *data, size_t size)
{
    uint8_t key;
    uint16_t ascq;
    scsi_parse_sense(data + (size > 0), size - (size > 0), &key, &ascq);
    assert(key <= (SCSI_DEFERRED | 0x0f));
    for (enum lun_op op = LUN_READ; op <= LUN_NOTHING; op++) {
        struct scsi_outcome outcome = scsi_outcome_of(op, size > 0 ? data[0] : 0, key, ascq);
        assert(outcome.kind <= SCSI_LOST && (outcome.kind != SCSI_FAILED || outcome.error < 0));
        assert(outcome.error == 0 || outcome.kind == SCSI_FAILED);
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    unsigned which = data[0] % 7;
    data++;
    size--;
    switch (which) {
    case 0: run_pr_in(LUN_PR_READ_KEYS, data, size); break;
    case 1: run_pr_in(LUN_PR_READ_RESERVATION, data, size); break;
    case 2: run_pr_in(LUN_PR_CAPABILITIES, data, size); break;
    case 3: run_capacity(data, size); break;
    case 4: run_identity(data, size); break;
    case 5: run_limits(data, size); break;
    default: run_sense(data, size); break;
    }
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/lun/corpus/scsi", FUZZ_BUDGET);
}
#endif
