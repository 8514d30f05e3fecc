/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/answer.h"

#include "base/clock.h"
#include "base/scope.h"
#include "import/vsphere/copy.h"

#include <arpa/inet.h>
#include <linux/filter.h>
#include <net/if.h>
#include <netinet/ether.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <string.h>

#define BOOT_MS UINT64_C(60000)
#define REPLY_MS 200
#define ROUND_MS 1000

/* No host may take this address (RFC 3927).  With 0.0.0.0, a guest that is checking its own address
 * just then would see a conflict. */
#define SENDER "\xa9\xfe\xff\xfe"

struct frame {
    struct ether_header header;
    struct ether_arp arp;
} __attribute__((packed));

void
answer_expect(const struct remote *remote, json_t *report, bool is_new)
{
    json_t *addresses = json_array();
    const json_t *nic, *address;
    size_t i, n;

    json_array_foreach(remote->journal.nics, i, nic) {
        json_array_foreach(json_object_get(nic, "addresses"), n, address) {
            const char *text = soap_text(address, "");
            if (!strchr(text, ':'))
                json_array_append_new(addresses, json_stringn(text, strcspn(text, "/")));
        }
    }

    member_set_flag(report, "answered", false);
    json_array_append_new(remote->batch->started,
                          json_pack("{s:O, s:o, s:b}", "report", report, "addresses", addresses,
                                    "waits", is_new));
}

/* On a port of a bridge, only a socket for all protocols gets frames. */
static int
open_arp(unsigned interface)
{
    static struct sock_filter only_arp[] = {
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, offsetof(struct ether_header, ether_type)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_ARP, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, sizeof(struct frame)),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };
    const struct sock_fprog filter = { .len = ARRAY_SIZE(only_arp), .filter = only_arp };
    const struct sockaddr_ll place = { .sll_family = AF_PACKET,
                                       .sll_protocol = htons(ETH_P_ALL),
                                       .sll_ifindex = (int)interface };

    int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -1;
    if (!setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) &&
        !bind(fd, (const struct sockaddr *)&place, sizeof place))
        return fd;
    close(fd);
    return -1;
}

static void
send_requests(int fd, const struct ether_addr *guest, const json_t *addresses)
{
    struct frame frame = {
        .header.ether_type = htons(ETH_P_ARP),
        .arp.ea_hdr = { htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, 4, htons(ARPOP_REQUEST) },
    };
    struct sockaddr_ll own;
    const json_t *address;
    size_t i;

    if (getsockname(fd, (struct sockaddr *)&own, &(socklen_t){ sizeof own }))
        return;
    memcpy(frame.header.ether_dhost, guest, ETH_ALEN);
    memcpy(frame.header.ether_shost, own.sll_addr, ETH_ALEN);
    memcpy(frame.arp.arp_sha, own.sll_addr, ETH_ALEN);
    memcpy(frame.arp.arp_spa, SENDER, 4);

    json_array_foreach(addresses, i, address)
        if (inet_pton(AF_INET, json_string_value(address), frame.arp.arp_tpa) == 1)
            (void)send(fd, &frame, sizeof frame, 0);
}

/* It is asked at its tap if it runs on this host, and otherwise on a bridge of its network. */
static bool
replies_to_arp(const json_t *nic, const json_t *addresses)
{
    unsigned interface = if_nametoindex(json_str(nic, "interface"));
    uint64_t until_ms = clock_now_ms() + REPLY_MS;
    struct ether_addr guest;
    struct frame frame;

    if (!interface)
        interface = if_nametoindex(json_str(nic, "network"));
    if (!interface || !ether_aton_r(json_str(nic, "mac"), &guest))
        return false;
    CLEANUP_CLOSE int fd = open_arp(interface);
    if (fd < 0)
        return false;

    send_requests(fd, &guest, addresses);
    while (clock_now_ms() < until_ms && poll(&(struct pollfd){ fd, POLLIN }, 1, REPLY_MS) > 0)
        if (recv(fd, &frame, sizeof frame, 0) == sizeof frame &&
            frame.arp.ea_hdr.ar_op == htons(ARPOP_REPLY) &&
            !memcmp(frame.arp.arp_sha, &guest, ETH_ALEN))
            return true;
    return false;
}

/* Returns whether it has not answered, but still may. */
static bool
ask(const struct batch *batch, const json_t *expected)
{
    const json_t *addresses = json_object_get(expected, "addresses");
    json_t *report = json_object_get(expected, "report");
    json_auto_t *guest = NULL;
    const json_t *nic;
    size_t i;

    if (json_flag(report, "answered"))
        return false;
    if (copy_call(batch, "guest.show", json_pack("{s:s}", "guest", json_str(report, "uuid")),
                  &guest))
        return false;

    const json_t *agent = json_object_get(guest, "agent");
    bool has_answered = json_says(agent, "state", "running");
    json_array_foreach(json_object_get(guest, "nics"), i, nic)
        if (!has_answered && json_array_size(addresses))
            has_answered = replies_to_arp(nic, addresses);

    member_set_flag(report, "answered", has_answered);
    bool can_answer = json_array_size(addresses) || json_says(agent, "state", "not-responding");
    return !has_answered && can_answer && json_flag(expected, "waits");
}

void
answer_await(const struct batch *batch)
{
    uint64_t until_ms = clock_now_ms() + MIN_OF(BOOT_MS, batch->args.shutdown_ms);
    const json_t *expected;
    size_t i;

    for (;;) {
        size_t silent = 0;
        json_array_foreach(batch->started, i, expected)
            silent += !job_is_cancelled() && ask(batch, expected);
        if (!silent || clock_now_ms() >= until_ms)
            return;

        job_step(batch->job, 0, "the move is done; waiting for %zu guest%s to answer", silent,
                 silent == 1 ? "" : "s");
        clock_sleep_ms(ROUND_MS);
    }
}
