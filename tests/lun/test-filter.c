/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/scope.h"
#include "lun/filter/filter.h"
#include "tests/lun/memory.h"
#include "tests/lun/hosts.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct memory_store *store;
static struct lun *bottom;
static struct lun_queue *below;     /* to see what is really there */
static uint8_t one[8192], two[8192], back[8192];

static int
set_up(void **state)
{
    (void)state;
    memset(one, 1, sizeof one);
    memset(two, 2, sizeof two);
    assert_int_equal(memory_store_create(&(struct memory_options){ .size_bytes = 1 << 20 }, &store), 0);
    assert_int_equal(memory_lun_open(store, NULL, &bottom), 0);
    assert_int_equal(lun_queue_open(bottom, NULL, &below), 0);
    return 0;
}

static int
tear_down(void **state)
{
    (void)state;
    lun_queue_close(below);
    lun_close(bottom);
    memory_store_free(store);
    return 0;
}

static struct lun *
another(void)
{
    struct lun *lun;
    assert_int_equal(memory_lun_open(store, NULL, &lun), 0);
    return lun;
}

static struct lun_queue *
queue_on(struct lun *lun)
{
    struct lun_queue *queue;
    assert_int_equal(lun_queue_open(lun, NULL, &queue), 0);
    return queue;
}

static void
finish(struct lun_queue *queue, struct lun *lun)
{
    lun_queue_close(queue);
    lun_close(lun);
}

static void
fails_the_nth(void **state)
{
    (void)state;
    struct lun *lun;
    assert_int_equal(filter_fail_open(another(), &lun), 0);
    struct lun_queue *queue = queue_on(lun);
    filter_fail_arm(lun, 0, 2, false, -EIO);
    assert_int_equal(lun_write(queue, 0, one, 512, false), 0);
    assert_int_equal(lun_read(queue, 0, back, 512), 0);         /* not counted */
    assert_int_equal(lun_write(queue, 512, one, 512, false), -EIO);
    assert_int_equal(lun_read(below, 512, back, 512), 0);
    assert_int_equal(back[0], 0);                               /* and not carried out */
    assert_int_equal(lun_write(queue, 512, one, 512, false), 0);
    assert_int_equal(filter_fail_count(lun), 3);

    filter_fail_arm(lun, FILTER_ALL, 1, true, BOT_ERESERVED);
    assert_int_equal(lun_read(queue, 0, back, 512), BOT_ERESERVED);
    assert_int_equal(lun_flush(queue), BOT_ERESERVED);
    filter_fail_arm(lun, FILTER_ALL, 0, false, 0);
    assert_int_equal(lun_flush(queue), 0);
    finish(queue, lun);
}

static void
loses_a_reply(void **state)
{
    (void)state;
    struct lun *lun;
    assert_int_equal(filter_lose_open(another(), &lun), 0);
    struct lun_queue *queue = queue_on(lun);
    uint8_t zero[512] = { 0 };
    filter_lose_arm(lun, FILTER_OP(LUN_CAW), 1);
    assert_int_equal(lun_write(queue, 512, two, 512, false), 0);
    assert_int_equal(lun_caw(queue, 0, zero, one), BOT_EUNKNOWN);
    assert_int_equal(lun_read(below, 0, back, 512), 0);
    assert_memory_equal(back, one, 512);
    assert_int_equal(lun_caw(queue, 0, one, two), 0);
    finish(queue, lun);
}

static void
tears_a_write(void **state)
{
    (void)state;
    struct lun *lun;
    assert_int_equal(filter_tear_open(another(), &lun), 0);
    struct lun_queue *queue = queue_on(lun);
    filter_tear_arm(lun, 2, 3);
    assert_int_equal(lun_write(queue, 0, one, 4096, false), 0);
    assert_int_equal(lun_write(queue, 0, two, 4096, false), BOT_EUNKNOWN);
    assert_int_equal(lun_write(queue, 0, two, 4096, false), -ENODEV);
    assert_int_equal(lun_read(queue, 0, back, 512), -ENODEV);
    assert_int_equal(lun_read(below, 0, back, 4096), 0);
    assert_memory_equal(back, two, 3 * 512);
    assert_memory_equal(back + 3 * 512, one, 5 * 512);
    filter_tear_arm(lun, 1, 0);
    assert_int_equal(lun_write(queue, 8192, two, 4096, false), BOT_EUNKNOWN);
    assert_int_equal(lun_read(below, 8192, back, 512), 0);
    assert_int_equal(back[0], 0);
    finish(queue, lun);
}

static void
drops_a_write(void **state)
{
    (void)state;
    struct lun *lun;
    assert_int_equal(filter_drop_open(another(), &lun), 0);
    struct lun_queue *queue = queue_on(lun);
    memcpy(two, "mark", 4);
    assert_int_equal(filter_drop_arm(lun, "mark", 2), 0);
    assert_int_equal(lun_write(queue, 0, one, 512, false), 0);          /* another one */
    assert_int_equal(lun_write(queue, 512, two, 512, false), 0);        /* the first */
    struct iovec iov = { two, 512 };
    struct lun_io io = { .op = LUN_WRITE, .offset = 1024, .iov = &iov, .iovcnt = 1 };
    assert_int_equal(lun_run(queue, &io), 512);                         /* the second: acknowledged as others are */
    assert_int_equal(lun_write(queue, 1536, two, 512, false), 0);
    assert_int_equal(lun_read(below, 0, back, 2048), 0);
    assert_memory_equal(back, one, 512);
    assert_memory_equal(back + 512, two, 512);
    assert_int_equal(back[1024], 0);                                    /* and not there */
    assert_memory_equal(back + 1536, two, 512);
    assert_int_equal(filter_drop_arm(lun, "", 1), -EINVAL);
    assert_int_equal(filter_drop_arm(lun, "longer than sixteen", 1), -EINVAL);
    finish(queue, lun);
}

static void
repeats_a_write(void **state)
{
    (void)state;
    struct lun *lun;
    assert_int_equal(filter_repeat_open(another(), &lun), 0);
    struct lun_queue *queue = queue_on(lun), *other = queue_on(lun);
    memcpy(two, "mark", 4);
    assert_int_equal(filter_repeat_arm(lun, "mark", 1), 0);
    assert_int_equal(lun_write(queue, 0, two, 4096, false), 0);
    assert_int_equal(lun_write(below, 0, one, 4096, false), 0);         /* somebody else owns it now */
    assert_int_equal(lun_read(queue, 0, back, 4096), 0);                /* reading brings nothing back */
    assert_memory_equal(back, one, 4096);
    assert_int_equal(lun_write(other, 8192, one, 512, false), 0);       /* writing does, on any queue */
    assert_int_equal(lun_read(below, 0, back, 4096), 0);
    assert_memory_equal(back, two, 4096);
    assert_int_equal(lun_write(below, 0, one, 4096, false), 0);
    assert_int_equal(lun_write(queue, 12288, one, 512, false), 0);      /* and again */
    assert_int_equal(lun_read(below, 0, back, 4096), 0);
    assert_memory_equal(back, two, 4096);
    lun_queue_close(other);
    finish(queue, lun);
}

static void
delays(void **state)
{
    (void)state;
    struct lun *lun;
    assert_int_equal(filter_delay_open(another(), &lun), 0);
    struct lun_queue *queue = queue_on(lun);
    filter_delay_set(lun, FILTER_OP(LUN_WRITE), 30);
    uint64_t start = clock_now_ns();
    struct batch batch;
    batch_begin(&batch, 2);
    batch_add(&batch, queue, LUN_WRITE, 0, one, 4096);
    batch_add(&batch, queue, LUN_WRITE, 0, two, 4096);
    assert_int_equal(lun_read(queue, 0, back, 512), 0);     /* overtakes them */
    assert_int_equal(back[0], 0);
    batch_wait(&batch);
    batch_end(&batch);
    assert_true(clock_now_ns() - start >= 30 * NS_PER_MS);
    assert_int_equal(lun_read(queue, 0, back, 512), 0);
    assert_int_equal(back[0], 2);                           /* in order */
    finish(queue, lun);
}

static void
freezes_and_thaws(void **state)
{
    (void)state;
    struct lun *lun;
    assert_int_equal(filter_freeze_open(another(), &lun), 0);
    struct lun_queue *queue = queue_on(lun);
    filter_freeze_set(lun, true);
    struct batch batch;
    batch_begin(&batch, 3);
    batch_add(&batch, queue, LUN_WRITE, 0, one, 4096);
    batch_add(&batch, queue, LUN_WRITE, 0, two, 4096);
    batch_add(&batch, queue, LUN_READ, 0, back, 512);
    clock_sleep_ms(20);
    assert_int_equal(batch.done, 0);
    uint8_t now[512];
    assert_int_equal(lun_read(below, 0, now, 512), 0);
    assert_int_equal(now[0], 0);
    filter_freeze_set(lun, false);
    batch_wait(&batch);
    assert_int_equal(back[0], 2);
    batch_end(&batch);
    finish(queue, lun);
}

static void
records_in_memory(void **state)
{
    (void)state;
    struct lun *lun;
    assert_int_equal(filter_record_open(another(), NULL, "h1", &lun), 0);
    struct lun_queue *queue = queue_on(lun);
    uint64_t before = clock_now_ns();
    uint8_t zero[512] = { 0 };
    assert_int_equal(lun_write(queue, 4096, one, 4096, false), 0);
    assert_int_equal(lun_caw(queue, 0, zero, two), 0);
    assert_int_equal(lun_caw(queue, 0, zero, two), BOT_EMISCOMPARE);
    assert_int_equal(lun_read(queue, 0, back, 512), 0);
    assert_int_equal(lun_unmap(queue, 8192, 1024), 0);
    struct filter_record list[8];
    assert_int_equal(filter_record_get(lun, list, 8), 4);
    assert_int_equal(list[0].op, LUN_WRITE);
    assert_int_equal(list[0].offset, 4096);
    assert_int_equal(list[0].length, 4096);
    assert_int_equal(list[0].crc32c, crc32c(one, 4096));
    assert_true(list[0].start_ns >= before && list[0].end_ns >= list[0].start_ns && list[1].start_ns >= list[0].end_ns);
    assert_int_equal(list[1].crc32c, crc32c(two, 512));
    assert_int_equal(list[2].result, BOT_EMISCOMPARE);
    assert_int_equal(list[3].op, LUN_UNMAP);
    assert_int_equal(list[3].length, 1024);
    finish(queue, lun);
}

static void
stacked_by_text(void **state)
{
    (void)state;
    char path[] = "/tmp/botella-test-filter.XXXXXX", spec[128], why[200] = "";
    close(mkstemp(path));
    snprintf(spec, sizeof spec, "record:%s,delay:1:write,delay-us:500,lose:write:2,fail:caw:1+", path);
    struct lun *lun;
    assert_int_equal(filter_open(spec, "h7", another(), &lun, why, sizeof why), 0);
    struct lun_queue *queue = queue_on(lun);
    assert_int_equal(lun_write(queue, 0, one, 512, false), 0);
    assert_int_equal(lun_write(queue, 512, two, 512, false), BOT_EUNKNOWN);
    assert_int_equal(lun_caw(queue, 0, one, two), -EIO);
    finish(queue, lun);

    FILE *file = fopen(path, "r");
    char line[256], host[16], op[16], result[16];
    unsigned long long start, end, offset, length;
    unsigned crc, lines = 0;
    while (fgets(line, sizeof line, file)) {
        assert_int_equal(sscanf(line, "%llu %llu %15s %15s %llu %llu %x %15s", &start, &end, host, op, &offset, &length, &crc,
                                result), 8);
        assert_true(start <= end);
        assert_string_equal(host, "h7");
        assert_string_equal(op, "write");
        assert_string_equal(result, "ok");      /* the reply is lost above the recorder */
        assert_true(offset == lines * 512 && length == 512);
        assert_int_equal(crc, crc32c(lines ? two : one, 512));
        lines++;
    }
    assert_int_equal(lines, 2);
    fclose(file);
    unlink(path);
}

static void
bad_text(void **state)
{
    (void)state;
    static const char *const specs[] = {
        "", "nonsense", "delay", "delay:x", "delay:1:2:3:4", "fail:write", "fail:write:0", "fail:wrote:1", "lose:any:x",
        "tear:1", "record", "delay:1,", "delay:1,what:2", "drop:x", "drop::1", "drop:x:y", "drop:longer than sixteen:1",
        "repeat:x", "repeat::1", "repeat:x:1:2",
    };
    for (size_t i = 0; i < ARRAY_SIZE(specs); i++) {
        char why[200] = "";
        struct lun *lun = NULL;
        assert_int_equal(filter_open(specs[i], "h", bottom, &lun, why, sizeof why), -EINVAL);
        assert_null(lun);
        assert_non_null(strstr(why, "filter"));
    }
    struct lun *lun;
    assert_int_equal(filter_open("record:/nowhere/x", "h", bottom, &lun, NULL, 0), -ENOENT);
    assert_int_equal(lun_read(below, 0, back, 512), 0);     /* the lun below is untouched */
}

int
main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(fails_the_nth), TEST(loses_a_reply), TEST(tears_a_write), TEST(drops_a_write), TEST(repeats_a_write),
        TEST(delays), TEST(freezes_and_thaws), TEST(records_in_memory), TEST(stacked_by_text), TEST(bad_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
