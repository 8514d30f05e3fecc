/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Fuzz target for the lines of rpc: every line of the input is parsed; what is accepted is written, and is the same message when
 * read again.  And for the buffer that lines come from: the input goes through it in pieces of odd sizes.
 */
#include "tests/fuzz.h"

#include "base/rpc.h"
#include "base/rpc_parts.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

static void
run_line(const char *line, size_t size, struct rpc_buffer *parts)
{
    struct rpc_message message, again;
    const char *why = NULL, *text = NULL;
    char *written;
    size_t written_size;
    int error = rpc_message_parse(line, size, &message, &why);
    if (error) {
        assert(error == BOT_EPROTO && why);
        return;
    }
    if (message.kind == RPC_ERROR)
        assert(rpc_error_read(message.body, &text) < 0 && text);
    error = rpc_message_line(message.kind, message.id, message.name, json_incref(message.body), &written, &written_size);
    assert(error == 0 || error == -EMSGSIZE);
    if (!error) {
        assert(written_size > 0 && written[written_size - 1] == '\n');
        assert(!memchr(written, '\n', written_size - 1));
        error = rpc_message_parse(written, written_size - 1, &again, &why);
        assert(error == 0 && again.kind == message.kind && again.id == message.id);
        assert(!message.name == !again.name && (!message.name || strcmp(message.name, again.name) == 0));
        assert(!message.body == !again.body && (!message.body || json_equal(message.body, again.body)));
        rpc_message_clear(&again);
        free(written);
    }
    error = rpc_parts_take(parts, &message);
    assert(error == 0 || error == 1 || error == BOT_EPROTO);
    rpc_message_clear(&message);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rpc_buffer buffer = { .data = NULL }, parts = { .data = NULL };
    size_t taken = 0;
    for (size_t at = 0, piece = 1; at < size; at += piece, piece = piece * 3 % 4093 + 1) {
        if (piece > size - at)
            piece = size - at;
        char *room = rpc_buffer_room(&buffer, piece);
        assert(room);
        memcpy(room, data + at, piece);
        buffer.end += piece;
        const char *end;
        while (rpc_buffer_pending(&buffer) > 0 &&
               (end = memchr(buffer.data + buffer.at, '\n', rpc_buffer_pending(&buffer))) != NULL) {
            size_t length = (size_t)(end - (buffer.data + buffer.at));
            assert(memcmp(buffer.data + buffer.at, data + taken, length) == 0);
            run_line(buffer.data + buffer.at, length, &parts);
            rpc_buffer_take(&buffer, length + 1);
            taken += length + 1;
        }
    }
    assert(rpc_buffer_pending(&buffer) == size - taken);
    rpc_buffer_free(&buffer);
    rpc_buffer_free(&parts);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/base/corpus/rpc", FUZZ_BUDGET);
}
#endif
