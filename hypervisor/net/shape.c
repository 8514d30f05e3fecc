/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/net/shape.h"

#include "base/log.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "hypervisor/net/rtnl.h"
#include "hypervisor/net/spoof.h"

#include <net/if.h>

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/tc_act/tc_mirred.h>
#include <stdio.h>
#include <string.h>

#define IFB_PREFIX "botlim"
#define INGRESS TC_H_MAKE(TC_H_INGRESS, 0)
#define BURST_MIN (16ULL << 10) /* more than a jumbo frame */
#define BURST_MAX (64ULL << 20)
#define QUEUE_MIN (128ULL << 10) /* two offloaded segments */

_Static_assert(sizeof(struct spoof_program) + 256 < RTNL_REQUEST_BYTES, "a program must fit");

static struct nlmsghdr *
begin(union rtnl_request *request, uint16_t type, const struct tcmsg *where, const char *kind)
{
    memset(request, 0, sizeof *request);
    struct nlmsghdr *header = mnl_nlmsg_put_header(request);
    header->nlmsg_type = type;
    header->nlmsg_flags = NLM_F_CREATE | NLM_F_EXCL;
    memcpy(mnl_nlmsg_put_extra_header(header, sizeof *where), where, sizeof *where);
    mnl_attr_put_strz(header, TCA_KIND, kind);
    return header;
}

static int
add_ingress(unsigned index)
{
    union rtnl_request request;
    const struct tcmsg where = { .tcm_ifindex = (int)index,
                                 .tcm_handle = INGRESS,
                                 .tcm_parent = TC_H_INGRESS };
    return rtnl_talk(begin(&request, RTM_NEWQDISC, &where, "ingress"), NULL, NULL);
}

static void
put_redirect(struct nlmsghdr *header, unsigned to)
{
    const struct tc_mirred mirred = { .action = TC_ACT_STOLEN,
                                      .eaction = TCA_EGRESS_REDIR,
                                      .ifindex = to };

    struct nlattr *actions = mnl_attr_nest_start(header, TCA_BPF_ACT);
    struct nlattr *first = mnl_attr_nest_start(header, 1);
    mnl_attr_put_strz(header, TCA_ACT_KIND, "mirred");
    struct nlattr *options = mnl_attr_nest_start(header, TCA_ACT_OPTIONS);
    mnl_attr_put(header, TCA_MIRRED_PARMS, sizeof mirred, &mirred);

    mnl_attr_nest_end(header, options);
    mnl_attr_nest_end(header, first);
    mnl_attr_nest_end(header, actions);
}

/* With 'to', the frames that the program matches go to that link; else it returns the verdict. */
static int
add_classifier(unsigned index, const struct sock_filter *steps, unsigned count, unsigned to)
{
    union rtnl_request request;
    unsigned priority = to ? 2 : 1; /* The filter runs before the redirection. */
    const struct tcmsg where = { .tcm_ifindex = (int)index,
                                 .tcm_parent = INGRESS,
                                 .tcm_info = TC_H_MAKE(priority << 16, htons(ETH_P_ALL)) };
    struct nlmsghdr *header = begin(&request, RTM_NEWTFILTER, &where, "bpf");

    struct nlattr *options = mnl_attr_nest_start(header, TCA_OPTIONS);
    mnl_attr_put_u16(header, TCA_BPF_OPS_LEN, (uint16_t)count);
    mnl_attr_put(header, TCA_BPF_OPS, count * sizeof *steps, steps);
    if (to)
        put_redirect(header, to);
    else
        mnl_attr_put_u32(header, TCA_BPF_FLAGS, TCA_BPF_FLAG_ACT_DIRECT);
    mnl_attr_nest_end(header, options);

    return rtnl_talk(header, NULL, NULL);
}

/* The bucket holds 20 ms of traffic, the queue 60 ms. */
static int
add_bucket(unsigned index, uint64_t rate)
{
    union rtnl_request request;
    const struct tcmsg where = { .tcm_ifindex = (int)index, .tcm_parent = TC_H_ROOT };
    uint64_t burst = MAX_OF(rate / 50, BURST_MIN);
    burst = MIN_OF(burst, BURST_MAX);
    const struct tc_tbf_qopt bucket = {
        .rate = { .linklayer = TC_LINKLAYER_ETHERNET, .rate = (uint32_t)MIN_OF(rate, UINT32_MAX) },
        .limit = (uint32_t)MAX_OF(3 * burst, QUEUE_MIN),
    };

    struct nlmsghdr *header = begin(&request, RTM_NEWQDISC, &where, "tbf");
    struct nlattr *options = mnl_attr_nest_start(header, TCA_OPTIONS);
    mnl_attr_put(header, TCA_TBF_PARMS, sizeof bucket, &bucket);
    mnl_attr_put_u64(header, TCA_TBF_RATE64, rate);
    mnl_attr_put_u32(header, TCA_TBF_BURST, (uint32_t)burst);
    mnl_attr_nest_end(header, options);
    return rtnl_talk(header, NULL, NULL);
}

static int
add_ifb(const char *name)
{
    union rtnl_request request;
    struct nlmsghdr *header = rtnl_begin_link(&request, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL,
                                              AF_UNSPEC, 0);
    struct ifinfomsg *link = mnl_nlmsg_get_payload(header);
    link->ifi_flags = IFF_UP;
    link->ifi_change = IFF_UP;
    mnl_attr_put_strz(header, IFLA_IFNAME, name);

    struct nlattr *info = mnl_attr_nest_start(header, IFLA_LINKINFO);
    mnl_attr_put_strz(header, IFLA_INFO_KIND, "ifb");
    mnl_attr_nest_end(header, info);
    return rtnl_talk(header, NULL, NULL);
}

/* Limits both directions.  What the guest sends is the tap's ingress, which has no queue, so it
 * takes a detour through an ifb device. */
static int
add_limit(unsigned index, uint64_t rate)
{
    static const struct sock_filter all = BPF_STMT(BPF_RET | BPF_K, UINT32_MAX);
    char name[IFNAMSIZ];
    snprintf(name, sizeof name, IFB_PREFIX "%x", index);

    int error = add_ifb(name);
    if (error)
        return error;
    unsigned ifb = if_nametoindex(name);
    if (!ifb)
        return -ENODEV;
    error = add_bucket(ifb, rate);
    if (error)
        return error;
    error = add_classifier(index, &all, 1, ifb);
    if (error)
        return error;

    return add_bucket(index, rate);
}

static int
add_controls(unsigned index, const struct guest_nic *nic)
{
    struct spoof_program program;
    bool filters = nic->filter != GUEST_FILTER_NONE;
    int error = filters ? spoof_build(nic, &program) : 0;
    if (error)
        return error;

    error = add_ingress(index);
    if (error)
        return error;

    if (filters) {
        error = add_classifier(index, program.steps, program.count, 0);
        if (error)
            return error;
    }
    return nic->limit ? add_limit(index, nic->limit) : 0;
}

int
shape_apply(const char *tap, const struct guest_nic *nic, char *why, size_t why_size)
{
    if (nic->filter == GUEST_FILTER_NONE && !nic->limit)
        return 0;

    int error = add_controls(if_nametoindex(tap), nic);
    if (error)
        snprintf(why, why_size,
                 "cannot apply its filter or limit: %s; the kernel needs "
                 "sch_ingress and cls_bpf, and for a limit sch_tbf, act_mirred and ifb",
                 bot_strerror(error));
    return error;
}

/* Undoes add_limit().  What does not exist cannot be deleted, so errors mean nothing. */
static void
remove_limit(unsigned index)
{
    const struct tcmsg bucket = { .tcm_ifindex = (int)index, .tcm_parent = TC_H_ROOT };
    const struct tcmsg redirection = { .tcm_ifindex = (int)index,
                                       .tcm_parent = INGRESS,
                                       .tcm_info = TC_H_MAKE(2 << 16, htons(ETH_P_ALL)) };
    union rtnl_request request;
    char name[IFNAMSIZ];

    struct nlmsghdr *header = begin(&request, RTM_DELTFILTER, &redirection, "bpf");
    header->nlmsg_flags = 0;
    (void)!rtnl_talk(header, NULL, NULL);

    header = begin(&request, RTM_DELQDISC, &bucket, "tbf");
    header->nlmsg_flags = 0;
    (void)!rtnl_talk(header, NULL, NULL);

    snprintf(name, sizeof name, IFB_PREFIX "%x", index);
    unsigned ifb = if_nametoindex(name);
    if (ifb)
        (void)!rtnl_talk(rtnl_begin_link(&request, RTM_DELLINK, 0, AF_UNSPEC, ifb), NULL, NULL);
}

int
shape_change_limit(const char *tap, uint64_t rate)
{
    unsigned index = if_nametoindex(tap);
    if (!index)
        return -ENODEV;

    remove_limit(index);
    if (!rate)
        return 0;

    int error = add_ingress(index);
    return error && error != -EEXIST ? error : add_limit(index, rate);
}

/* Whether 'link' is an ifb device of add_limit() whose tap is gone. */
static bool
is_stale_ifb(const char *name, const json_t *link)
{
    if (strncmp(name, IFB_PREFIX, strlen(IFB_PREFIX)) != 0 || !json_says(link, "kind", "ifb"))
        return false;

    char *end;
    unsigned index = (unsigned)strtoul(name + strlen(IFB_PREFIX), &end, 16);
    if (!index || *end)
        return false;

    char tap[IFNAMSIZ];
    return !if_indextoname(index, tap) && errno == ENXIO;
}

void
shape_sweep(const json_t *links)
{
    const char *name;
    json_t *link;
    json_object_foreach((json_t *)links, name, link) {
        if (!is_stale_ifb(name, link))
            continue;

        union rtnl_request request;
        unsigned index = (unsigned)json_number(link, "index");
        int error = rtnl_talk(rtnl_begin_link(&request, RTM_DELLINK, 0, AF_UNSPEC, index), NULL,
                              NULL);
        if (error)
            log_debug("cannot delete %s: %s", name, bot_strerror(error));
    }
}
