/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/net/rtnl.h"

#include "base/scope.h"

#include <errno.h>
#include <string.h>

#define ANSWER_BYTES 65536

struct nlmsghdr *
rtnl_begin_link(union rtnl_request *request, uint16_t type, uint16_t flags, uint8_t family,
                unsigned index)
{
    memset(request, 0, sizeof *request);
    struct nlmsghdr *header = mnl_nlmsg_put_header(request);
    header->nlmsg_type = type;
    header->nlmsg_flags = flags;

    struct ifinfomsg *link = mnl_nlmsg_put_extra_header(header, sizeof *link);
    link->ifi_family = family;
    link->ifi_index = (int)index;
    return header;
}

static int
exchange(struct mnl_socket *socket, const struct nlmsghdr *header, mnl_cb_t each, void *data)
{
    CLEANUP_FREE char *answer = malloc(ANSWER_BYTES);
    if (!answer)
        return -ENOMEM;
    if (mnl_socket_sendto(socket, header, header->nlmsg_len) < 0)
        return -errno;

    int state = MNL_CB_OK;
    while (state == MNL_CB_OK) {
        ssize_t size = mnl_socket_recvfrom(socket, answer, ANSWER_BYTES);
        if (size < 0)
            return -errno;
        state = mnl_cb_run(answer, (size_t)size, 0, 0, each, data);
    }
    return state == MNL_CB_ERROR ? -errno : 0;
}

int
rtnl_talk(struct nlmsghdr *header, mnl_cb_t each, void *data)
{
    struct mnl_socket *socket = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);
    if (!socket)
        return -errno;

    header->nlmsg_flags |= NLM_F_REQUEST | NLM_F_ACK;
    int error = exchange(socket, header, each, data);
    mnl_socket_close(socket);
    return error;
}
