/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Commands against the byte layouts of SPC-4 and SBC-3; damaged replies never read beyond their end. */
#include "tests/test.h"

#include "base/scope.h"
#include "lun/cdb.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define CHECK_BYTES(c, ...)                                                                                             \
    do {                                                                                                                \
        static const uint8_t want[] = { __VA_ARGS__ };                                                                  \
        assert_int_equal((c).length, sizeof want);                                                                      \
        assert_memory_equal((c).bytes, want, sizeof want);                                                              \
    } while (0)

static void
data_commands(void **state)
{
    (void)state;
    struct cdb c = cdb_read16(0x0102030405060708, 0x10, 512);
    CHECK_BYTES(c, 0x88, 0, 1, 2, 3, 4, 5, 6, 7, 8, 0, 0, 0, 0x10, 0, 0);
    assert_int_equal(c.direction, CDB_IN);
    assert_int_equal(c.transfer_bytes, 8192);
    c = cdb_write16(0xff, 0x01020304, 1, true);
    CHECK_BYTES(c, 0x8a, 8, 0, 0, 0, 0, 0, 0, 0, 0xff, 1, 2, 3, 4, 0, 0);
    c = cdb_compare_and_write(7, 4096, false);
    CHECK_BYTES(c, 0x89, 0, 0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 1, 0, 0);
    assert_int_equal(c.transfer_bytes, 8192);
    c = cdb_synchronize_cache16();
    CHECK_BYTES(c, 0x91, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0);
    c = cdb_unmap();
    CHECK_BYTES(c, 0x42, 0, 0, 0, 0, 0, 0, 0, 24, 0);
    uint8_t p[CDB_UNMAP_BYTES];
    cdb_unmap_parameters(0x11, 0x22, p);
    static const uint8_t want[] = { 0, 22, 0, 16, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x11, 0, 0, 0, 0x22, 0, 0, 0, 0 };
    assert_memory_equal(p, want, sizeof want);
}

static void
extended_copy(void **state)
{
    (void)state;
    struct lun_info info = { .block_bytes = 512, .id_length = 17, .id = { 3, 0x60, 0x01, 0x40, 0x5a, [16] = 0x77 } };
    uint8_t inquiry[36] = { [5] = 0x08 }, p[CDB_COPY_BYTES];
    struct cdb c = cdb_extended_copy();
    CHECK_BYTES(c, 0x83, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 108, 0, 0);
    cdb_copy_parameters(&info, 0x1122, 0x3344, 120, p);
    static const uint8_t header[16] = { 0, 0x18, 0, 64, [11] = 28 };
    static const uint8_t unit[32] = { 0xe4, [4] = 1, 3, 0, 16, 0x60, 0x01, 0x40, 0x5a, [23] = 0x77, [30] = 2 };
    static const uint8_t segment[28] = { 2, 0, 0, 24, 0, 0, 0, 1, 0, 0, 0, 120, [18] = 0x11, 0x22, [26] = 0x33, 0x44 };
    assert_memory_equal(p, header, 16);
    assert_memory_equal(p + 16, unit, 32);
    assert_memory_equal(p + 48, unit, 32);
    assert_memory_equal(p + 80, segment, 28);
    assert_true(cdb_can_copy(inquiry, sizeof inquiry, &info));
    assert_false(cdb_can_copy(header, sizeof header, &info));
    memcpy(info.id + 1, "\x60\x00\x00\x0a", 4);         /* no company ID */
    assert_false(cdb_can_copy(inquiry, sizeof inquiry, &info));
}

static void
other_commands(void **state)
{
    (void)state;
    struct cdb c = cdb_test_unit_ready();
    CHECK_BYTES(c, 0, 0, 0, 0, 0, 0);
    c = cdb_reserve6();
    CHECK_BYTES(c, 0x16, 0, 0, 0, 0, 0);
    c = cdb_release6();
    CHECK_BYTES(c, 0x17, 0, 0, 0, 0, 0);
    c = cdb_inquiry(0x83, 0x102);
    CHECK_BYTES(c, 0x12, 1, 0x83, 1, 2, 0);
    c = cdb_inquiry(-1, 96);
    CHECK_BYTES(c, 0x12, 0, 0, 0, 96, 0);
    c = cdb_read_capacity16(32);
    CHECK_BYTES(c, 0x9e, 0x10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 32, 0, 0);
    c = cdb_mode_sense_caching(64);
    CHECK_BYTES(c, 0x1a, 8, 8, 0, 64, 0);
    c = cdb_pr_in(LUN_PR_READ_RESERVATION, 0x1234);
    CHECK_BYTES(c, 0x5e, 1, 0, 0, 0, 0, 0, 0x12, 0x34, 0);
}

static void
reserve_out(void **state)
{
    (void)state;
    struct lun_pr pr = { .key = 0x0102030405060708, .new_key = 0x1112131415161718, .victim = 0x2122232425262728,
                         .type = LUN_PR_WRITE_EXCLUSIVE_ALL_REGISTRANTS, .aptpl = true };
    uint8_t p[CDB_PR_OUT_BYTES];
    struct cdb c = cdb_pr_out(LUN_PR_REGISTER, &pr);
    CHECK_BYTES(c, 0x5f, 6, 0, 0, 0, 0, 0, 0, 24, 0);
    cdb_pr_out_parameters(LUN_PR_REGISTER, &pr, p);
    static const uint8_t reg[] = { 0, 0, 0, 0, 0, 0, 0, 0, 0x11, 0x12, 0x13, 0x14, 0x15, 0x16, 0x17, 0x18, 0, 0, 0, 0, 1, 0, 0, 0 };
    assert_memory_equal(p, reg, sizeof reg);
    pr.old_key = 0x3132333435363738;
    c = cdb_pr_out(LUN_PR_REGISTER, &pr);
    CHECK_BYTES(c, 0x5f, 0, 0, 0, 0, 0, 0, 0, 24, 0);
    cdb_pr_out_parameters(LUN_PR_REGISTER, &pr, p);
    static const uint8_t old[] = { 0x31, 0x32, 0x33, 0x34, 0x35, 0x36, 0x37, 0x38, 0x11, 0x12, 0x13, 0x14, 0x15, 0x16, 0x17, 0x18 };
    assert_memory_equal(p, old, sizeof old);
    c = cdb_pr_out(LUN_PR_PREEMPT_ABORT, &pr);
    CHECK_BYTES(c, 0x5f, 5, 7, 0, 0, 0, 0, 0, 24, 0);
    cdb_pr_out_parameters(LUN_PR_PREEMPT_ABORT, &pr, p);
    static const uint8_t pre[] = { 1, 2, 3, 4, 5, 6, 7, 8, 0x21, 0x22, 0x23, 0x24, 0x25, 0x26, 0x27, 0x28, 0, 0, 0, 0, 0, 0, 0, 0 };
    assert_memory_equal(p, pre, sizeof pre);
    static const struct { enum lun_op op; uint8_t action; } actions[] = {
        { LUN_PR_RESERVE, 1 }, { LUN_PR_RELEASE, 2 }, { LUN_PR_CLEAR, 3 }, { LUN_PR_PREEMPT, 4 },
    };
    for (size_t i = 0; i < ARRAY_SIZE(actions); i++)
        assert_int_equal(cdb_pr_out(actions[i].op, &pr).bytes[1], actions[i].action);
}

static void
reserve_in(void **state)
{
    (void)state;
    uint64_t keys[LUN_PR_KEYS_MAX];
    struct lun_pr pr = { .keys = keys };
    uint8_t data[32] = { 0, 0, 0, 9, 0, 0, 0, 16, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0, 6 };
    assert_int_equal(cdb_decode_pr_in(LUN_PR_READ_KEYS, data, 24, &pr), 0);
    assert_int_equal(pr.generation, 9);
    assert_int_equal(pr.key_count, 2);
    assert_true(keys[0] == 5 && keys[1] == 6);
    assert_int_equal(cdb_decode_pr_in(LUN_PR_READ_KEYS, data, 16, &pr), BOT_EPROTO);    /* a list cut short */
    assert_int_equal(cdb_decode_pr_in(LUN_PR_READ_KEYS, data, 7, &pr), BOT_EPROTO);
    data[21] = 7;
    assert_int_equal(cdb_decode_pr_in(LUN_PR_READ_RESERVATION, data, 24, &pr), 0);
    assert_true(pr.held && pr.key == 5 && pr.type == 7);
    assert_int_equal(cdb_decode_pr_in(LUN_PR_READ_RESERVATION, data, 8, &pr), BOT_EPROTO);
    data[7] = 0;
    assert_int_equal(cdb_decode_pr_in(LUN_PR_READ_RESERVATION, data, 8, &pr), 0);
    assert_false(pr.held);
    static const uint8_t caps[8] = { 0, 8, 1, 0x80, 0xea, 1 }, active[8] = { 0, 8, 1, 0x01 };
    assert_int_equal(cdb_decode_pr_in(LUN_PR_CAPABILITIES, active, 8, &pr), 0);
    assert_true(pr.aptpl_capable && pr.aptpl_active);
    assert_int_equal(cdb_decode_pr_in(LUN_PR_CAPABILITIES, caps, 8, &pr), 0);
    assert_true(pr.aptpl_capable && !pr.aptpl_active);
    assert_int_equal(pr.types, 1 << 1 | 1 << 3 | 1 << 5 | 1 << 6 | 1 << 7 | 1 << 8);
}

static void
identities(void **state)
{
    (void)state;
    struct lun_info info = { .vendor = "VENDOR", .product = "DISK" };
    static const uint8_t page[] = {
        0, 0x83, 0, 44,
        2, 1, 0, 4, 'T', '1', '0', 'x',             /* T10, of the unit */
        1, 0x93, 0, 8, 9, 9, 9, 9, 9, 9, 9, 9,      /* NAA, of the port: not the unit's */
        1, 3, 0, 16, 0x60, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15,   /* NAA */
    };
    assert_int_equal(cdb_decode_identification(page, sizeof page, &info), 0);
    assert_int_equal(info.id_length, 17);
    assert_int_equal(info.id[0], 3);
    assert_int_equal(info.id[1], 0x60);
    assert_int_equal(cdb_decode_identification(page, 30, &info), 0);    /* cut: what is whole counts */
    assert_int_equal(info.id[0], 1);
    assert_int_equal(cdb_decode_identification(page, 4, &info), -ENOENT);
    assert_int_equal(cdb_decode_identification(page, 3, &info), BOT_EPROTO);

    static const uint8_t serial[] = { 0, 0x80, 0, 6, 'A', 'B', '1', '2', ' ', ' ' };
    assert_int_equal(cdb_decode_serial(serial, sizeof serial, &info), 0);
    assert_int_equal(info.id_length, 29);
    assert_memory_equal(info.id + 25, "AB12", 4);
    static const uint8_t blank[] = { 0, 0x80, 0, 4, '0', '0', ' ', ' ' };
    assert_int_equal(cdb_decode_serial(blank, sizeof blank, &info), -ENOENT);
}

static void
geometry(void **state)
{
    (void)state;
    struct lun_info info = { 0 };
    bool thin, cache, fua;
    uint8_t capacity[32] = { 0, 0, 0, 0, 0, 0, 0xff, 0xff, 0, 0, 2, 0, 0, 0, 0xc0, 0 };
    assert_int_equal(cdb_decode_capacity(capacity, 32, &info, &thin), 0);
    assert_int_equal(info.size_bytes, 32 << 20);
    assert_int_equal(info.block_bytes, 512);
    assert_true(thin && info.reads_zero_after_unmap);
    capacity[10] = 1;       /* blocks of 256 bytes */
    assert_int_equal(cdb_decode_capacity(capacity, 32, &info, &thin), BOT_EBLOCKSIZE);
    memset(capacity, 0xff, 8);
    capacity[10] = 2;
    assert_int_equal(cdb_decode_capacity(capacity, 32, &info, &thin), BOT_EBLOCKSIZE);
    assert_int_equal(cdb_decode_capacity(capacity, 11, &info, &thin), BOT_EPROTO);

    uint8_t limits[64] = { [5] = 1, [10] = 0x20, [22] = 1, [31] = 8, [32] = 0x80, [35] = 3 };
    struct cdb_limits l;
    assert_int_equal(cdb_decode_limits(limits, 64, &l), 0);
    assert_int_equal(l.transfer_max_blocks, 0x2000);
    assert_int_equal(l.caw_max_blocks, 1);
    assert_int_equal(l.unmap_max_blocks, 0x100);
    assert_int_equal(l.unmap_granule_blocks, 8);
    assert_int_equal(l.unmap_alignment_blocks, 3);
    assert_int_equal(cdb_decode_limits(limits, 16, &l), 0);
    assert_int_equal(l.unmap_max_blocks, 0);

    uint8_t mode[24] = { 23, 0, 0x10, 0, 0x08, 18, 4 };
    assert_int_equal(cdb_decode_caching(mode, 24, &cache, &fua), 0);
    assert_true(cache && fua);
    mode[6] = mode[2] = 0;
    assert_int_equal(cdb_decode_caching(mode, 24, &cache, &fua), 0);
    assert_true(!cache && !fua);
    mode[3] = 200;
    assert_int_equal(cdb_decode_caching(mode, 24, &cache, &fua), BOT_EPROTO);

    uint8_t inquiry[36] = { 0 };
    memcpy(inquiry + 8, "LIO-ORG PRODUCT NAME  X ", 24);
    assert_int_equal(cdb_decode_inquiry(inquiry, 36, &info), 0);
    assert_string_equal(info.vendor, "LIO-ORG");
    assert_string_equal(info.product, "PRODUCT NAME  X");
    uint8_t t10[] = "\0\x83\0\x1d\2\1\0\x19" "RENAMED PRODUCT NAME  X:1", naa[24] = { 0, 0x83, 0, 20, 1, 3, 0, 16, 0x60, 0x01, 0x40, 0x5b };
    for (int is_lio = 1; is_lio >= 0; is_lio--, t10[31] = ' ', naa[11] = 0x6b) {
        struct lun_info by_t10 = info, by_naa = info;
        by_t10.is_lio = by_naa.is_lio = false;
        assert_true(cdb_decode_identification(t10, sizeof t10, &by_t10) == 0 && by_t10.is_lio == is_lio);
        assert_true(cdb_decode_identification(naa, sizeof naa, &by_naa) == 0 && by_naa.is_lio == is_lio);
    }
    inquiry[0] = 0x7f;
    assert_int_equal(cdb_decode_inquiry(inquiry, 36, &info), -ENODEV);
    inquiry[0] = 5;
    assert_int_equal(cdb_decode_inquiry(inquiry, 36, &info), -EMEDIUMTYPE);
}

static void
outcomes(void **state)
{
    (void)state;
    static const struct { enum lun_op op; uint8_t status, key; uint16_t ascq; enum scsi_kind kind; int error; unsigned events;
                          bool reset; } cases[] = {
        { LUN_READ, 0, 0, 0, SCSI_DONE, 0, 0, false },
        { LUN_READ, 2, 1, 0x1701, SCSI_DONE, 0, 0, false },
        { LUN_WRITE, 2, 0, 0, SCSI_ABORTED, 0, 0, false },      /* nothing says that it was carried out */
        { LUN_CAW, 2, 0, 0, SCSI_ABORTED, 0, 0, false },
        { LUN_WRITE, 0x18, 0, 0, SCSI_FAILED, BOT_ERESERVED, 0, false },
        { LUN_WRITE, 0x08, 0, 0, SCSI_BUSY, 0, 0, false },
        { LUN_WRITE, 0x28, 0, 0, SCSI_BUSY, 0, 0, false },
        { LUN_WRITE, 0x40, 0, 0, SCSI_ABORTED, 0, 0, false },
        { LUN_WRITE, 2, 0xb, 0x4400, SCSI_ABORTED, 0, 0, false },
        { LUN_CAW, 2, 0xe, 0x1d00, SCSI_FAILED, BOT_EMISCOMPARE, 0, false },
        { LUN_CAW, 2, 5, 0x2000, SCSI_FAILED, -EOPNOTSUPP, 0, false },
        { LUN_CAW, 2, 5, 0x2400, SCSI_FAILED, -EOPNOTSUPP, 0, false },
        { LUN_WRITE, 2, 5, 0x2400, SCSI_FAILED, -EINVAL, 0, false },
        { LUN_WRITE, 2, 5, 0x2100, SCSI_FAILED, -ERANGE, 0, false },
        { LUN_CHECK, 2, 5, 0x2500, SCSI_FAILED, -ENODEV, 0, false },
        { LUN_WRITE, 2, 7, 0x2707, SCSI_FAILED, -ENOSPC, 0, false },
        { LUN_WRITE, 2, 7, 0x2700, SCSI_FAILED, -EROFS, 0, false },
        { LUN_READ, 2, 3, 0x1100, SCSI_FAILED, BOT_EMEDIUM, 0, false },
        { LUN_READ, 2, 3, 0x1401, SCSI_FAILED, BOT_EMEDIUM, 0, false },
        { LUN_READ, 2, 3, 0x3100, SCSI_FAILED, -EIO, 0, false },
        { LUN_WRITE, 2, 3, 0x1100, SCSI_FAILED, -EIO, 0, false },
        { LUN_READ, 2, 4, 0x4400, SCSI_FAILED, -EIO, 0, false },
        { LUN_READ, 2, 2, 0x0401, SCSI_BUSY, 0, 0, false },
        { LUN_READ, 2, 2, 0x0402, SCSI_FAILED, -EIO, 0, false },
        { LUN_WRITE, 2, 2, 0x0407, SCSI_BUSY, 0, 0, false },
        { LUN_WRITE, 2, 2, 0x0414, SCSI_BUSY, 0, 0, false },
        { LUN_WRITE, 2, 2, 0x040b, SCSI_STANDBY, 0, 0, false },
        { LUN_WRITE, 2, 2, 0x040c, SCSI_STANDBY, 0, 0, false },
        { LUN_WRITE, 2, 6, 0x2a05, SCSI_ATTENTION, 0, 1u << LUN_EVENT_REGISTRATIONS_LOST, false },
        { LUN_WRITE, 2, 6, 0x2a03, SCSI_ATTENTION, 0, 1u << LUN_EVENT_REGISTRATIONS_LOST, false },
        { LUN_WRITE, 2, 6, 0x2903, SCSI_ATTENTION, 0, 1u << LUN_EVENT_RESET, true },
        { LUN_WRITE, 2, 6, 0x2907, SCSI_ATTENTION, 0, 0, true },
        { LUN_WRITE, 2, 6, 0x2a09, SCSI_ATTENTION, 0, 1u << LUN_EVENT_CAPACITY_CHANGED, false },
        { LUN_WRITE, 2, 6, 0x3807, SCSI_ATTENTION, 0, 1u << LUN_EVENT_SPACE_LOW, false },
        { LUN_READ, 2, 6, 0x3f0e, SCSI_ATTENTION, 0, 0, false },
        { LUN_READ, 0x77, 0, 0, SCSI_FAILED, -EIO, 0, false },
        { LUN_FLUSH, 2, 3, 0x0c00, SCSI_FAILED, -EIO, 1u << LUN_EVENT_WRITES_LOST, false },
        { LUN_FLUSH, 2, 2, 0x0800, SCSI_FAILED, -EIO, 1u << LUN_EVENT_WRITES_LOST, false },
        { LUN_WRITE, 2, 2, 0x0800, SCSI_FAILED, -EIO, 0, false },
        { LUN_FLUSH, 2, 7, 0x2707, SCSI_FAILED, -ENOSPC, 1u << LUN_EVENT_WRITES_LOST, false },
        { LUN_FLUSH, 2, 4, 0x4400, SCSI_FAILED, -EIO, 1u << LUN_EVENT_WRITES_LOST, false },
        { LUN_FLUSH, 2, SCSI_DEFERRED, 0, SCSI_ATTENTION, 0, 0, false },
        { LUN_FLUSH, 2, SCSI_DEFERRED | 1, 0x0c01, SCSI_ATTENTION, 0, 0, false },
        { LUN_FLUSH, 2, SCSI_DEFERRED | 3, 0x0c00, SCSI_ATTENTION, 0, 1u << LUN_EVENT_WRITES_LOST, false },
        { LUN_READ, 2, SCSI_DEFERRED | 3, 0x1100, SCSI_ATTENTION, 0, 1u << LUN_EVENT_WRITES_LOST, false },
        { LUN_CAW, 2, SCSI_DEFERRED | 4, 0x4400, SCSI_ATTENTION, 0, 1u << LUN_EVENT_WRITES_LOST, false },
        { LUN_WRITE, 2, SCSI_DEFERRED | 6, 0x2900, SCSI_ATTENTION, 0, 1u << LUN_EVENT_RESET, true },
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct scsi_outcome o = scsi_outcome_of(cases[i].op, cases[i].status, cases[i].key, cases[i].ascq);
        assert_int_equal(o.kind, cases[i].kind);
        assert_int_equal(o.error, cases[i].error);
        assert_int_equal(o.events, cases[i].events);
        assert_int_equal(o.reset, cases[i].reset);
    }
}

static void
senses(void **state)
{
    (void)state;
    uint8_t key;
    uint16_t ascq;
    static const uint8_t fixed[18] = { 0x70, 0, 6, [12] = 0x2a, [13] = 5 }, descriptor[8] = { 0x72, 6, 0x29, 3 };
    static const uint8_t earlier[18] = { 0x71, 0, 1, [12] = 0x17 }, earlier_descriptor[8] = { 0x73, 1, 0x17, 0 };
    scsi_parse_sense(fixed, sizeof fixed, &key, &ascq);
    assert_true(key == 6 && ascq == 0x2a05);
    scsi_parse_sense(fixed, 8, &key, &ascq);
    assert_true(key == 6 && ascq == 0);
    scsi_parse_sense(descriptor, sizeof descriptor, &key, &ascq);
    assert_true(key == 6 && ascq == 0x2903);
    scsi_parse_sense(descriptor, 0, &key, &ascq);
    assert_true(key == 0 && ascq == 0);
    scsi_parse_sense(earlier, sizeof earlier, &key, &ascq);
    assert_true(key == (SCSI_DEFERRED | 1) && ascq == 0x1700);
    scsi_parse_sense(earlier_descriptor, sizeof earlier_descriptor, &key, &ascq);
    assert_true(key == (SCSI_DEFERRED | 1) && ascq == 0x1700);
}

/* Random replies of every length, each in memory of its own so that a sanitizer sees a byte too far. */
static void
garbage(void **state)
{
    (void)state;
    uint64_t keys[LUN_PR_KEYS_MAX];
    srand(7);
    for (int round = 0; round < 20000; round++) {
        size_t size = (size_t)rand() % 80;
        uint8_t *data = malloc(size ? size : 1);
        for (size_t i = 0; i < size; i++)
            data[i] = rand() % 4 ? (uint8_t)(rand() % 24) : (uint8_t)rand();
        struct lun_info info = { .vendor = "V", .product = "P" };
        struct lun_pr pr = { .keys = keys };
        struct cdb_limits limits;
        bool x, y;
        uint8_t key;
        uint16_t ascq;
        for (enum lun_op op = LUN_PR_READ_KEYS; op <= LUN_PR_CAPABILITIES; op++)
            (void)!cdb_decode_pr_in(op, data, size, &pr);
        (void)!cdb_decode_capacity(data, size, &info, &x);
        (void)!cdb_decode_inquiry(data, size, &info);
        if (cdb_decode_identification(data, size, &info) == 0)
            assert_in_range(info.id_length, 2, LUN_ID_MAX);
        if (cdb_decode_serial(data, size, &info) == 0)
            assert_in_range(info.id_length, 26, LUN_ID_MAX);
        (void)!cdb_decode_limits(data, size, &limits);
        (void)!cdb_decode_caching(data, size, &x, &y);
        scsi_parse_sense(data, size, &key, &ascq);
        free(data);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(data_commands), cmocka_unit_test(extended_copy), cmocka_unit_test(other_commands), cmocka_unit_test(reserve_out),
        cmocka_unit_test(reserve_in), cmocka_unit_test(identities), cmocka_unit_test(geometry),
        cmocka_unit_test(outcomes), cmocka_unit_test(senses), cmocka_unit_test(garbage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
