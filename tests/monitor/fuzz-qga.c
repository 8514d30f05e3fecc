/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The input is all that a guest's agent sends for one command.  Whatever is passed on to users is
 * printable ASCII, and of limited size. */
#include "tests/fuzz.h"

#include "hypervisor/agent/qga_reply.h"

#include <assert.h>
#include <string.h>

static void
check_text(const char *text)
{
    for (; *text; text++)
        assert(*text >= ' ' && *text <= '~');
}

static void
check_reply(const json_t *reply)
{
    char text[40];
    const json_t *entry;
    size_t i;
    json_t *interfaces = qga_interfaces(json_object_get(reply, "return"));
    json_t *addresses = qga_addresses(interfaces);
    assert(json_array_size(interfaces) <= QGA_INTERFACES_MAX);
    json_array_foreach(interfaces, i, entry)
        check_text(json_string_value(json_object_get(entry, "name")));
    json_array_foreach(addresses, i, entry)
        assert(strspn(json_string_value(entry), "0123456789abcdef.:") == json_string_length(entry));
    check_text(qga_text(json_object_get(json_object_get(reply, "error"), "desc"), text, 40));
    json_decref(addresses);
    json_decref(interfaces);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct qga_stream stream = { .token = 7 };
    enum qga_step step = QGA_MORE;
    json_t *reply = NULL;
    for (size_t at = 0, piece; at < size && step < QGA_REPLY; at += piece) {
        const uint8_t *newline = memchr(data + at, '\n', size - at);
        piece = newline ? (size_t)(newline - data) + 1 - at : size - at;
        step = qga_stream_feed(&stream, data + at, piece, &reply);
    }
    assert((step == QGA_REPLY) == json_is_object(reply));
    check_reply(reply);
    json_decref(reply);
    qga_stream_clear(&stream);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/monitor/corpus/qga", FUZZ_BUDGET / 5);
}
#endif
