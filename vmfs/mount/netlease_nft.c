/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The element of a network lease in the kernel, by netlink.
 *
 * A time-out cannot be changed in place before Linux 6.12, and deleting what is not there fails the whole batch.  So each
 * change is one batch, which the kernel carries out whole or not at all, and no frame sees the middle of it:
 *
 *      hold    add (it is there now, whatever was before) | delete | add with the time-out
 *      drop    add | delete
 */
#include "lock/netlease.h"

#include "base/clock.h"

#include <endian.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/if_arp.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

#define NFT_BATCH_BYTES 2048        /* five messages of at most 200 bytes */
#define NFT_ANSWER_MS   1000        /* the kernel answers before the call that asks returns */

struct netlease_nft {
    struct mnl_socket *socket;
    uint32_t sequence;
};

struct batch {
    char bytes[NFT_BATCH_BYTES];
    size_t used;
    uint32_t sequence;
};

static struct nlmsghdr *
put_message(struct batch *batch, uint16_t type, uint16_t flags, uint8_t family, uint16_t resource)
{
    struct nlmsghdr *header = mnl_nlmsg_put_header(batch->bytes + batch->used);
    header->nlmsg_type = type;
    header->nlmsg_flags = NLM_F_REQUEST | flags;
    header->nlmsg_seq = batch->sequence;
    struct nfgenmsg *more = mnl_nlmsg_put_extra_header(header, sizeof *more);
    more->nfgen_family = family;
    more->version = NFNETLINK_V0;
    more->res_id = htobe16(resource);
    return header;
}

static void
put_border(struct batch *batch, uint16_t type)
{
    batch->used += put_message(batch, type, 0, AF_UNSPEC, NFNL_SUBSYS_NFTABLES)->nlmsg_len;
}

/* 'ms' 0: without time-out. */
static void
put_element(struct batch *batch, uint16_t what, uint16_t flags, const char *set, uint64_t ms)
{
    const uint16_t ether = ARPHRD_ETHER;        /* as the kernel's meta expression gives it, in the host's byte order */
    struct nlmsghdr *header = put_message(batch, (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | what), flags, NFPROTO_BRIDGE, 0);
    mnl_attr_put_strz(header, NFTA_SET_ELEM_LIST_TABLE, NETLEASE_TABLE);
    mnl_attr_put_strz(header, NFTA_SET_ELEM_LIST_SET, set);
    struct nlattr *elements = mnl_attr_nest_start(header, NFTA_SET_ELEM_LIST_ELEMENTS);
    struct nlattr *element = mnl_attr_nest_start(header, NFTA_LIST_ELEM);
    struct nlattr *key = mnl_attr_nest_start(header, NFTA_SET_ELEM_KEY);
    mnl_attr_put(header, NFTA_DATA_VALUE, sizeof ether, &ether);
    mnl_attr_nest_end(header, key);
    if (ms)
        mnl_attr_put_u64(header, NFTA_SET_ELEM_TIMEOUT, htobe64(ms));
    mnl_attr_nest_end(header, element);
    mnl_attr_nest_end(header, elements);
    batch->used += header->nlmsg_len;
}

static int
open_socket(struct netlease_nft *nft)
{
    const struct timeval limit = { .tv_sec = NFT_ANSWER_MS / 1000 };
    if (nft->socket)
        return 0;
    nft->socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC);
    if (!nft->socket)
        return -errno;
    if (mnl_socket_bind(nft->socket, 0, MNL_SOCKET_AUTOPID) < 0 ||
        setsockopt(mnl_socket_get_fd(nft->socket), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit)) {
        int error = -errno;
        mnl_socket_close(nft->socket);
        nft->socket = NULL;
        return error;
    }
    return 0;
}

/* Looks through one read's messages: 1 = no verdict yet, 0 = done, else the error. */
static int
look(const char *bytes, size_t size, uint32_t sequence)
{
    int left = (int)size;
    for (const struct nlmsghdr *header = (const struct nlmsghdr *)bytes; mnl_nlmsg_ok(header, left);
         header = mnl_nlmsg_next(header, &left)) {
        if (header->nlmsg_type != NLMSG_ERROR || header->nlmsg_seq != sequence)
            continue;                   /* of a batch whose answer came too late */
        if (mnl_nlmsg_get_payload_len(header) < sizeof(struct nlmsgerr))
            return -EPROTO;
        return ((const struct nlmsgerr *)mnl_nlmsg_get_payload(header))->error;
    }
    return 1;
}

/* Sends the batch, whose last element asks for an answer.  All its messages have one number, new for each batch: the first error
 * is the batch's, and without one the answer says 0. */
static int
carry_out(struct netlease_nft *nft, const struct batch *batch)
{
    char answer[4096];
    int verdict = 1;
    if (mnl_socket_sendto(nft->socket, batch->bytes, batch->used) < 0)
        verdict = -errno;
    while (verdict > 0) {
        ssize_t got = mnl_socket_recvfrom(nft->socket, answer, sizeof answer);
        if (got < 0 && errno != EINTR)
            verdict = errno == EAGAIN ? -ETIMEDOUT : -errno;
        else if (got > 0)
            verdict = look(answer, (size_t)got, batch->sequence);
    }
    return verdict;
}

static int
change(void *context, const char *set, uint64_t ms)
{
    struct netlease_nft *nft = context;
    struct batch batch = { .sequence = ++nft->sequence };
    int error = open_socket(nft);
    if (error)
        return error;
    put_border(&batch, NFNL_MSG_BATCH_BEGIN);
    put_element(&batch, NFT_MSG_NEWSETELEM, NLM_F_CREATE, set, ms ? ms : 1);
    put_element(&batch, NFT_MSG_DELSETELEM, ms ? 0 : NLM_F_ACK, set, 0);
    if (ms)
        put_element(&batch, NFT_MSG_NEWSETELEM, NLM_F_CREATE | NLM_F_ACK, set, ms);
    put_border(&batch, NFNL_MSG_BATCH_END);
    error = carry_out(nft, &batch);
    if (error && error != -ENOENT) {    /* whatever is wrong with it: the next call has a new one */
        mnl_socket_close(nft->socket);
        nft->socket = NULL;
    }
    return error;
}

static int
nft_drop(void *context, const char *set)
{
    return change(context, set, 0);
}

static uint64_t
nft_now_ns(void *context)
{
    (void)context;
    return clock_now_ns();
}

static void
nft_close(void *context)
{
    struct netlease_nft *nft = context;
    if (nft->socket)
        mnl_socket_close(nft->socket);
    free(nft);
}

const struct netlease_ops netlease_nft_ops = { .hold = change, .drop = nft_drop, .now_ns = nft_now_ns, .close = nft_close };

int
netlease_nft_open(void **ret_context)
{
    *ret_context = calloc(1, sizeof(struct netlease_nft));
    return *ret_context ? 0 : -ENOMEM;
}
