/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The OpenAPI document of the REST API, generated from the verb table. */
#ifndef BOTELLA_WEB_OPENAPI_H
#define BOTELLA_WEB_OPENAPI_H

#include <jansson.h>

/* Returns the document (OpenAPI 3.0), or NULL without memory. */
json_t *openapi_document(void);

#endif
