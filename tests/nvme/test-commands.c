/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The block backend on a scripted NVMe controller that differs from the Linux target: it has host
 * IDs of 64 bits, lists a host once for each of many controllers, and can persist reservations.
 */
#include "tests/test.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lun/backend.h"
#include "lun/block/block.h"
#include "lun/probe/probe.h"

#include <errno.h>
#include <linux/fs.h>
#include <linux/nvme_ioctl.h>
#include <nvme/types.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>

#define BYTES (4U << 20)
#define CONTROLLERS 200
#define WAIT_MS 400
#define LOST 0x371
#define CONFLICT (NVME_SC_RESERVATION_CONFLICT | NVME_SC_DNR)

static struct unit {
    uint64_t key;
    uint32_t generation;
    uint8_t type;
    bool persists, ignores_keys, skips_replaces, lacks_abort;
    _Atomic bool reconnects;
    unsigned writes;
    int next_status;
} unit;
static struct lun *lun;
static struct lun_queue *queue;

static int
report(const struct nvme_passthru_cmd *command, struct nvme_resv_status *status)
{
    struct nvme_registered_ctrl *entries = (void *)status;
    status->gen = unit.generation;
    status->rtype = unit.type;
    status->ptpls = unit.persists;
    status->regctl[0] = unit.key ? CONTROLLERS : 0;
    for (size_t n = 1; n <= CONTROLLERS && n < command->data_len / sizeof *entries; n++)
        entries[n] = (struct nvme_registered_ctrl){ .rkey = unit.key };
    return command->cdw11 ? NVME_SC_HOSTID_FORMAT : 0;
}

static int
change_key(uint32_t word, const uint64_t *keys)
{
    bool matches = unit.key && (word & 8 || keys[0] == unit.key || unit.ignores_keys);
    if (word & 7 ? !matches : unit.key && unit.key != keys[1])
        return CONFLICT;
    unit.key = keys[1];
    unit.type = unit.key ? unit.type : 0;
    unit.persists = word >> 30 ? word >> 30 == NVME_RESERVATION_CPTPL_PERSIST : unit.persists;
    unit.generation += !unit.skips_replaces || (word & 7) != NVME_RESERVATION_RREGA_REPLACE_KEY;
    return 0;
}

static int
execute(const struct nvme_passthru_cmd *command)
{
    uint64_t *data;
    int status = unit.next_status;
    memcpy(&data, &command->addr, sizeof data);
    unit.next_status = 0;
    unit.writes += command->opcode == nvme_cmd_write || command->opcode == nvme_cmd_dsm;
    if (status || command->opcode < nvme_cmd_resv_register)
        return status;
    if (command->opcode == nvme_cmd_resv_report)
        return report(command, (void *)data);
    if (command->opcode == nvme_cmd_resv_register)
        return change_key(command->cdw10, data);
    if (unit.lacks_abort && (command->cdw10 & 7) == NVME_RESERVATION_RACQA_PREEMPT_AND_ABORT)
        return NVME_SC_INVALID_FIELD;
    if (data[0] != unit.key || data[1])
        return CONFLICT;
    unit.type = (uint8_t)(command->cdw10 >> 8);
    return 0;
}

/* --- in place of the kernel, block_find.c, nvme_look.c and path_state.c ----------------------- */

int
ioctl(int fd, unsigned long request, ...)
{
    va_list args;
    va_start(args, request);
    void *argument = va_arg(args, void *);
    va_end(args);
    (void)fd;
    if (request == NVME_IOCTL_IO_CMD)
        return execute(argument);
    assert_int_equal(request, BLKGETSIZE64);
    *(uint64_t *)argument = BYTES;
    return 0;
}

int
block_find(const char *node, bool any, struct block_paths *ret_paths, char *why, size_t why_size)
{
    *ret_paths = (struct block_paths){ .count = 1, .devices = { 1 }, .nvme = !any };
    snprintf(ret_paths->nodes[0], sizeof ret_paths->nodes[0], "%s", node);
    return lun_why(why, why_size, 0, "found");
}

bool
block_find_has_fua(dev_t device)
{
    return device;
}

bool
block_find_is_running(dev_t device)
{
    return device;
}

int
block_nvme_look(struct block_lun *block, struct lun_info *ret_info, char *why, size_t why_size)
{
    block->nvme.capabilities = NVME_NS_RESCAP_PTPL | NVME_NS_RESCAP_WEAR;
    *ret_info = (struct lun_info){
        BYTES, 4096, .can_unmap = true, .kernel_resends = true, .path_count = 1, .is_nvme = true
    };
    return lun_why(why, why_size, 0, "found");
}

bool
block_nvme_is_accessible(struct block_lun *block)
{
    block->lost_ms = WAIT_MS;
    return true;
}

struct path_state {
    struct lost_sample sample;
};

int
path_state_open(dev_t device, bool is_nvme, struct path_state **ret_reader)
{
    (void)device, (void)is_nvme;
    *ret_reader = calloc(1, sizeof **ret_reader);
    return 0;
}

const struct lost_sample *
path_state_read(struct path_state *reader, uint64_t now_ns)
{
    struct lost_sample *sample = &reader->sample;
    (void)now_ns;
    *sample = (struct lost_sample){ 1, { { 1, sample->paths[0].life + unit.reconnects, true } } };
    return sample;
}

void
path_state_close(struct path_state *reader)
{
    free(reader);
}

/* --- the tests -------------------------------------------------------------------------------- */

static int
set_up(void **state)
{
    char node[] = "test-commands.XXXXXX";
    (void)state;
    unit = (struct unit){ 0 };
    CLEANUP_CLOSE int fd = mkstemp(node);
    return ftruncate(fd, BYTES) ||
           lun_block_open(node, &(struct lun_options){ .timeout_ms = 60000 }, &lun, NULL, 0) ||
           lun_queue_open(lun, &(struct lun_queue_options){ .role = "data" }, &queue);
}

static int
tear_down(void **state)
{
    (void)state;
    unlink(lun->source);
    lun_queue_close(queue);
    lun_close(lun);
    return 0;
}

static int
run(enum lun_op op, struct lun_pr pr, uint32_t timeout_ms)
{
    return lun_run(queue, &(struct lun_io){ .op = op, .pr = &pr, .timeout_ms = timeout_ms });
}

static int
write_with(int status, bool once, uint32_t timeout_ms)
{
    static uint8_t block[4096];
    struct iovec iov = { block, sizeof block };
    unit.next_status = status;
    return lun_run(queue, &(struct lun_io){ .op = once ? LUN_WRITE : LUN_UNMAP,
                                            .length = sizeof block,
                                            .once = once,
                                            .iov = &iov,
                                            .iovcnt = 1,
                                            .timeout_ms = timeout_ms });
}

static void
the_probe_accepts_only_correct_reservations(void **state)
{
    const struct lun_probe_options options = { 0, LUN_PROBE_SCRATCH_MIN };
    struct lun *luns[LUN_PROBE_HOSTS] = { lun };
    struct lun_verdict verdict;
    (void)state;
    assert_int_equal(lun_probe_luns(luns, &options, &verdict, NULL, 0), 0);
    assert_int_equal(verdict.lockop, LUN_LOCKOP_INTENT);
    assert_true(verdict.aptpl && unit.persists && !unit.key);
    unit.ignores_keys = true;
    assert_int_equal(lun_probe_luns(luns, &options, &verdict, NULL, 0), 0);
    assert_int_equal(verdict.lockop, LUN_LOCKOP_NONE);
    assert_true(strstr(verdict.reasons, "wrong key") && !unit.key);
}

static void
only_a_refused_write_is_sent_again(void **state)
{
    (void)state;
    assert_int_equal(write_with(0x302, true, 0), 4096); /* ANA inaccessible */
    assert_int_equal(unit.writes, 2);
    assert_int_equal(write_with(NVME_SC_CAP_EXCEEDED, false, 0), -ENOSPC);
    assert_int_equal(write_with(CONFLICT, false, 0), BOT_ERESERVED);
    assert_int_equal(write_with(NVME_SC_INTERNAL, true, 0), BOT_EUNKNOWN);
    assert_int_equal(write_with(NVME_SC_INTERNAL | NVME_SC_DNR, false, 0), -EIO);
    uint64_t began_ms = clock_now_ms();
    assert_int_equal(write_with(LOST, false, 0), BOT_EATTENTION);
    assert_true(clock_now_ms() - began_ms >= WAIT_MS);
    assert_int_equal(unit.writes, 7);
}

/* On a busy machine a command may time out before it is sent. */
static void
a_lost_command_stays_in_doubt_past_its_timeout(void **state)
{
    (void)state;
    for (int registers = 0; registers < 2;) {
        uint64_t began_ms = clock_now_ms();
        unit.next_status = LOST;
        int r = registers ? run(LUN_PR_REGISTER, (struct lun_pr){ .new_key = 1 }, WAIT_MS / 2)
                          : write_with(LOST, true, WAIT_MS / 2);
        while (registers ? lun_late_keys(queue) : lun_has_doubts(queue))
            clock_sleep_ms(5);
        if (unit.next_status)
            continue;
        assert_int_equal(r, BOT_EUNKNOWN);
        assert_true(clock_now_ms() - began_ms >= WAIT_MS);
        registers++;
    }
}

static void
the_probe_accepts_uncounted_replaces_and_a_plain_preempt(void **state)
{
    const struct lun_probe_options options = { 0, LUN_PROBE_SCRATCH_MIN };
    struct lun *luns[LUN_PROBE_HOSTS] = { lun };
    struct lun_verdict verdict;
    (void)state;
    for (int round = 0; round < 2; round++) {
        unit.skips_replaces = round == 0;
        unit.lacks_abort = round == 1;
        assert_int_equal(lun_probe_luns(luns, &options, &verdict, NULL, 0), 0);
        assert_int_equal(verdict.lockop, LUN_LOCKOP_INTENT);
        assert_int_equal(verdict.fence_needs_reset, unit.lacks_abort);
    }
}

/* The controller fails after the write was sent, and the kernel reports a success. */
static void
a_write_during_a_path_failure_is_held(void **state)
{
    static uint8_t block[4096];
    const struct lost *lost = &((struct block_queue *)queue)->lost;
    (void)state;
    assert_int_equal(lun_write(queue, 0, block, sizeof block, false), 0);
    assert_int_equal(lost->until_ns, 0);
    unit.reconnects = true;
    uint64_t began_ms = clock_now_ms();
    assert_int_equal(lun_write(queue, 0, block, sizeof block, false), 0);
    assert_true(clock_now_ms() - began_ms >= WAIT_MS && !lun_has_doubts(queue));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_probe_accepts_only_correct_reservations),
        TEST(only_a_refused_write_is_sent_again),
        TEST(a_lost_command_stays_in_doubt_past_its_timeout),
        TEST(the_probe_accepts_uncounted_replaces_and_a_plain_preempt),
        TEST(a_write_during_a_path_failure_is_held),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
