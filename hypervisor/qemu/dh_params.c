/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/qemu/dh_params.h"

#include <gnutls/gnutls.h>
#include <string.h>

char *
qemu_dh_params(void)
{
    gnutls_dh_params_t params;
    gnutls_datum_t pem;
    char *text = NULL;
    if (gnutls_dh_params_init(&params))
        return NULL;
    if (!gnutls_dh_params_import_raw(params, &gnutls_ffdhe_2048_group_prime,
                                     &gnutls_ffdhe_2048_group_generator) &&
        !gnutls_dh_params_export2_pkcs3(params, GNUTLS_X509_FMT_PEM, &pem)) {
        text = strndup((const char *)pem.data, pem.size);
        gnutls_free(pem.data);
    }
    gnutls_dh_params_deinit(params);
    return text;
}
