/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "base/crc32c.h"
#include "lock/slot.h"

#include <endian.h>
#include <string.h>

#define SLOT 5
#define VOLUME 0xbeef

static const uint8_t uuid[16] = { 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16 };

static struct slot_state
state_active(void)
{
    struct slot_state free_state;
    slot_state_init(&free_state, SLOT, VOLUME);
    struct slot_state s = slot_state_joined(&free_state, uuid, "athens", 77);
    s.journal_offset = 1 << 20;
    s.journal_bytes = 1 << 22;
    return s;
}

static struct slot_beat
beat_full(void)
{
    struct slot_beat b = {
        .slot = SLOT, .volume_key = VOLUME, .generation = 3, .incarnation = 2, .sequence = 99, .journal_end = 123456,
        .silent = 0x8000000000000001, .power = { .losses = 7, .generation = 81 }, .request_count = SLOT_REQUESTS_MAX,
    };
    for (unsigned i = 0; i < SLOT_REQUESTS_MAX; i++)
        b.requests[i] = (struct slot_request){
            .address = (i + 1ull) * LOCK_PLACE_BYTES, .mode = LOCK_EXCLUSIVE, .target = (uint16_t)i, .id = i + 100,
        };
    return b;
}

static void
test_state_round_trip(void **unused)
{
    (void)unused;
    struct slot_state first = state_active(), back;
    first.keeps_sessions = true;
    first.reach = LUN_REACH_BLOCK;
    first.keeps_key = true;
    first.portals = (struct lun_portals){ { 5, 0xffffffff } };
    struct slot_state second = slot_state_recovering(&first, (struct lock_host){ .slot = 1, .generation = 8 }, 78);
    struct slot_state third = slot_state_freed(&second, 79);
    const struct slot_state *all[] = { &first, &second, &third };
    for (unsigned i = 0; i < 3; i++) {
        uint8_t bytes[SLOT_BLOCK_BYTES], again[SLOT_BLOCK_BYTES];
        slot_state_encode(all[i], bytes);
        assert_int_equal(slot_state_decode(bytes, SLOT, VOLUME, &back), 0);
        slot_state_encode(&back, again);
        assert_memory_equal(bytes, again, sizeof bytes);
        assert_int_equal(back.state, all[i]->state);
        assert_int_equal(back.generation, all[i]->generation);
        assert_int_equal(back.reach, i < 2 ? LUN_REACH_BLOCK : LUN_REACH_UNKNOWN);
        assert_int_equal(back.keeps_key, i < 2);
        assert_memory_equal(&back.portals, &all[i]->portals, sizeof back.portals);
        assert_true(back.portals.marks[1] == (i < 2 ? 0xffffffff : 0));
        assert_int_equal(back.keeps_sessions, i < 2);       /* who comes next may be another kind of host */
        assert_true(back.token == all[i]->token && back.key == all[i]->key);
        assert_string_equal(back.host_name, "athens");
        assert_true(back.journal_offset == 1 << 20 && back.journal_bytes == 1 << 22);
    }
}

static void
test_beat_round_trip(void **unused)
{
    (void)unused;
    struct slot_beat beat = beat_full(), back;
    uint8_t bytes[SLOT_BLOCK_BYTES];
    slot_beat_encode(&beat, bytes);
    assert_int_equal(slot_beat_decode(bytes, SLOT, VOLUME, &back), 0);
    assert_int_equal(back.request_count, SLOT_REQUESTS_MAX);
    assert_true(back.sequence == 99 && back.journal_end == 123456 && back.silent == beat.silent);
    assert_true(back.power.losses == 7 && back.power.generation == 81);
    for (unsigned i = 0; i < SLOT_REQUESTS_MAX; i++) {
        assert_true(back.requests[i].address == beat.requests[i].address);
        assert_int_equal(back.requests[i].target, i);
        assert_int_equal(back.requests[i].id, i + 100);
        assert_int_equal(back.requests[i].mode, LOCK_EXCLUSIVE);
    }
    /* Never used. */
    struct slot_beat empty = { .slot = SLOT, .volume_key = VOLUME };
    slot_beat_encode(&empty, bytes);
    assert_int_equal(slot_beat_decode(bytes, SLOT, VOLUME, &back), 0);
    assert_int_equal(back.generation, 0);
}

static void
test_every_flipped_byte_is_found(void **unused)
{
    (void)unused;
    struct slot_state state = state_active(), state_back;
    struct slot_beat beat = beat_full(), beat_back;
    uint8_t s[SLOT_BLOCK_BYTES], b[SLOT_BLOCK_BYTES];
    slot_state_encode(&state, s);
    slot_beat_encode(&beat, b);
    for (unsigned at = 0; at < SLOT_BLOCK_BYTES; at++) {
        for (unsigned bit = 0; bit < 8; bit++) {
            s[at] ^= (uint8_t)(1u << bit);
            b[at] ^= (uint8_t)(1u << bit);
            assert_true(slot_state_decode(s, SLOT, VOLUME, &state_back) < 0);
            assert_true(slot_beat_decode(b, SLOT, VOLUME, &beat_back) < 0);
            s[at] ^= (uint8_t)(1u << bit);
            b[at] ^= (uint8_t)(1u << bit);
        }
    }
}

static void
reseal(uint8_t *bytes)
{
    uint32_t crc = htole32(crc32c(bytes, 508));
    memcpy(bytes + 508, &crc, 4);
}

static int
state_with(unsigned at, uint8_t value)
{
    struct slot_state state = state_active(), back;
    uint8_t bytes[SLOT_BLOCK_BYTES];
    slot_state_encode(&state, bytes);
    bytes[at] = value;
    reseal(bytes);
    return slot_state_decode(bytes, SLOT, VOLUME, &back);
}

static int
beat_with(unsigned at, uint8_t value)
{
    struct slot_beat beat = beat_full(), back;
    uint8_t bytes[SLOT_BLOCK_BYTES];
    slot_beat_encode(&beat, bytes);
    bytes[at] = value;
    reseal(bytes);
    return slot_beat_decode(bytes, SLOT, VOLUME, &back);
}

static void
test_state_out_of_range_is_refused(void **unused)
{
    (void)unused;
    assert_int_equal(state_with(0, 0), BOT_EMAGIC);
    assert_int_equal(state_with(4, 9), BOT_EVERSION);
    assert_int_equal(state_with(6, 6), BOT_EADDRESS);
    assert_int_equal(state_with(8, 0), BOT_EADDRESS);
    assert_int_equal(state_with(10, 3), BOT_ECORRUPT);
    assert_int_equal(state_with(10, 0), BOT_ECORRUPT);      /* free, with a key */
    assert_int_equal(state_with(10, 2), BOT_ECORRUPT);      /* recovering, by nobody */
    assert_int_equal(state_with(11, 2), BOT_ECORRUPT);
    assert_int_equal(state_with(12, 2), BOT_ECORRUPT);      /* key is of another generation */
    assert_int_equal(state_with(12, 0), BOT_ECORRUPT);
    assert_int_equal(state_with(18, 1), BOT_ECORRUPT);      /* incarnation beyond 16 bits */
    assert_int_equal(state_with(20, 1), BOT_ECORRUPT);      /* active, with a recoverer */
    assert_int_equal(state_with(22, 4), BOT_ECORRUPT);      /* reached in a way that there is not */
    assert_int_equal(state_with(23, 2), BOT_ECORRUPT);
    assert_int_equal(state_with(30, 1), BOT_ECORRUPT);
    assert_int_equal(state_with(80, '\n'), BOT_ECORRUPT);
    assert_int_equal(state_with(100, 'x'), BOT_ECORRUPT);   /* behind the end of the name */
    assert_int_equal(state_with(143, 'x'), BOT_ECORRUPT);
    assert_int_equal(state_with(300, 1), BOT_ECORRUPT);
}

static void
test_beat_out_of_range_is_refused(void **unused)
{
    (void)unused;
    assert_int_equal(beat_with(1, 0), BOT_EMAGIC);
    assert_int_equal(beat_with(4, 9), BOT_EVERSION);
    assert_int_equal(beat_with(6, 6), BOT_EADDRESS);
    assert_int_equal(beat_with(10, 25), BOT_ECORRUPT);
    assert_int_equal(beat_with(10, 23), BOT_ECORRUPT);      /* something behind the last request */
    assert_int_equal(beat_with(12, 0), BOT_ECORRUPT);
    assert_int_equal(beat_with(16, 0), BOT_ECORRUPT);
    assert_int_equal(beat_with(52, 1), BOT_ECORRUPT);
    assert_int_equal(beat_with(64, 1), BOT_ECORRUPT);       /* address not at a place */
    assert_int_equal(beat_with(64 + 12, 64), BOT_ECORRUPT);
    assert_int_equal(beat_with(64 + 14, 0), BOT_ECORRUPT);
    assert_int_equal(beat_with(64 + 15, 1), BOT_ECORRUPT);
}

static void
test_keys(void **unused)
{
    (void)unused;
    assert_true(slot_key(0xbeef, 5, 3, 2) == 0xbeef050000030002);
    uint64_t key = slot_key(VOLUME, SLOT, 0x01000001, 1);   /* only the low 24 bits are in it */
    assert_true(key == slot_key(VOLUME, SLOT, 1, 1));
    assert_true(slot_key_is_of(slot_key(VOLUME, SLOT, 7, 65535), VOLUME, SLOT, 7));
    assert_false(slot_key_is_of(slot_key(VOLUME, SLOT, 7, 1), VOLUME, SLOT, 8));
    assert_false(slot_key_is_of(slot_key(VOLUME, SLOT, 7, 1), VOLUME, SLOT + 1, 7));
    assert_false(slot_key_is_of(slot_key(VOLUME + 1, SLOT, 7, 1), VOLUME, SLOT, 7));
    assert_true(slot_key_is_of_slot(slot_key(VOLUME, SLOT, 7, 1), VOLUME, SLOT));
    assert_false(slot_key_is_of_slot(slot_key(VOLUME, SLOT, 7, 1), VOLUME, SLOT + 1));
}

static void
test_generations_wrap_around(void **unused)
{
    (void)unused;
    assert_int_equal(slot_generation_next(1), 2);
    assert_int_equal(slot_generation_next(0x00ffffff), 0x01000001);
    assert_int_equal(slot_generation_next(0xfffffffe), 0xffffffff);
    struct slot_state s = state_active();
    s.generation = 0xffffff;
    s.key = slot_key(VOLUME, SLOT, s.generation, 1);
    struct slot_state freed = slot_state_freed(&s, 1);
    assert_int_equal(freed.generation, 0x01000001);

    /* In the last generation a slot is free for ever: nobody could free it again. */
    uint8_t bytes[SLOT_BLOCK_BYTES];
    struct slot_state last = state_active(), back;
    last.generation = SLOT_GENERATION_MAX - 1;
    last.key = slot_key(VOLUME, SLOT, last.generation, 1);
    slot_state_encode(&last, bytes);
    freed = slot_state_freed(&last, 2);
    assert_int_equal(freed.generation, SLOT_GENERATION_MAX);
    uint32_t generation = SLOT_GENERATION_MAX, crc;
    memcpy(bytes + 12, &generation, 4);
    uint64_t key = slot_key(VOLUME, SLOT, SLOT_GENERATION_MAX, 1);
    memcpy(bytes + 32, &key, 8);
    crc = htole32(crc32c(bytes, 508));
    memcpy(bytes + 508, &crc, 4);
    assert_int_equal(slot_state_decode(bytes, SLOT, VOLUME, &back), BOT_ECORRUPT);
}

static void
test_moves(void **unused)
{
    (void)unused;
    struct slot_state active = state_active();
    struct slot_state restarted = slot_state_restarted(&active, 2);
    assert_int_equal(restarted.incarnation, 2);
    assert_true(restarted.key != active.key);
    struct lock_host r1 = { .slot = 1, .generation = 8 }, r2 = { .slot = 2, .generation = 9 };
    struct slot_state recovering = slot_state_recovering(&restarted, r1, 3);
    struct slot_state taken_over = slot_state_recovering(&recovering, r2, 4);
    struct slot_state freed = slot_state_freed(&taken_over, 5);
    struct slot_state next = slot_state_joined(&freed, uuid, "a\nb", 6);
    assert_int_equal(next.generation, 2);
    assert_int_equal(next.incarnation, 1);
    assert_string_equal(next.host_name, "a?b");

    assert_false(slot_state_may_follow(&recovering, &restarted));   /* who is fenced does not come back */
    assert_false(slot_state_may_follow(&freed, &taken_over));
    assert_false(slot_state_may_follow(&freed, &active));           /* an old generation */
    assert_false(slot_state_may_follow(&restarted, &active));       /* an old incarnation */
    assert_false(slot_state_may_follow(&active, &next));            /* without having been free */
    struct slot_state kept = freed;
    kept.generation = active.generation;
    assert_false(slot_state_may_follow(&active, &kept));            /* freed without a new generation */
}

static void
test_long_name_is_cut(void **unused)
{
    (void)unused;
    char name[200];
    memset(name, 'n', sizeof name);
    name[199] = 0;
    struct slot_state free_state;
    slot_state_init(&free_state, SLOT, VOLUME);
    struct slot_state s = slot_state_joined(&free_state, uuid, name, 1);
    assert_int_equal(strlen(s.host_name), LOCK_HOST_NAME_MAX);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_state_round_trip),
        cmocka_unit_test(test_beat_round_trip),
        cmocka_unit_test(test_every_flipped_byte_is_found),
        cmocka_unit_test(test_state_out_of_range_is_refused),
        cmocka_unit_test(test_beat_out_of_range_is_refused),
        cmocka_unit_test(test_keys),
        cmocka_unit_test(test_generations_wrap_around),
        cmocka_unit_test(test_moves),
        cmocka_unit_test(test_long_name_is_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
