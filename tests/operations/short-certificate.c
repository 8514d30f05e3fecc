/* SPDX-License-Identifier: GPL-2.0-or-later */
/* short-certificate CA_DIR HOST_DIR: prints the host's certificate, signed anew for ten days. */
#include "base/scope.h"
#include "cluster/pki.h"

#include <stdio.h>

#define DAY_S ((time_t)86400)

int
main(int argc, char **argv)
{
    struct pki_identity host;
    CLEANUP_FREE char *request = NULL;
    CLEANUP_FREE char *pem = NULL;
    time_t now = time(NULL);
    if (argc != 3 || pki_host_identity(argv[2], &host) ||
        pki_request(argv[2], host.name, &request) ||
        pki_sign(argv[1], request, host.name, host.uuid, now - DAY_S, now + 10 * DAY_S, &pem))
        return 1;
    return fputs(pem, stdout) < 0;
}
