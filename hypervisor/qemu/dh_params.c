/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/qemu/dh_params.h"

#include <gnutls/gnutls.h>
#include <string.h>

char *
qemu_dh_params(void)
{
    gnutls_dh_params_t params;
    if (gnutls_dh_params_init(&params))
        return NULL;

    gnutls_datum_t pem;
    int error = gnutls_dh_params_import_raw(params, &gnutls_ffdhe_2048_group_prime,
                                            &gnutls_ffdhe_2048_group_generator);
    if (!error)
        error = gnutls_dh_params_export2_pkcs3(params, GNUTLS_X509_FMT_PEM, &pem);
    gnutls_dh_params_deinit(params);
    if (error)
        return NULL;

    char *text = strndup((const char *)pem.data, pem.size);
    gnutls_free(pem.data);
    return text;
}
