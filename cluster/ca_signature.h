/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Signatures with the CA's key, by which a host that takes over the CA proves its roster. */
#ifndef BOTELLA_CLUSTER_CA_SIGNATURE_H
#define BOTELLA_CLUSTER_CA_SIGNATURE_H

#include <stdbool.h>

/* Returns the signature of 'text' in hexadecimal, to be freed; NULL without FOLDER/ca.key. */
char *ca_signature_make(const char *folder, const char *text);
/* Whether 'signature' (may be NULL) of 'text' was made with the key of FOLDER/ca.crt. */
bool ca_signature_is_good(const char *folder, const char *text, const char *signature);
/* Whether 'key' (PEM) is the key of FOLDER/ca.crt. */
bool ca_signature_key_fits(const char *folder, const char *key);

#endif
