/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The shapes of the verb table as OpenAPI 3.0 schemas. */
#ifndef BOTELLA_WEB_SCHEMA_H
#define BOTELLA_WEB_SCHEMA_H

#include "api/shape.h"
#include "api/verb.h"

#include <jansson.h>

/* Returns the schema of 'shape'; for a named type, a reference. */
json_t *schema_of(const struct api_shape *shape);
/* Returns the schema of the result of a call. */
json_t *schema_of_result(const struct api_verb *verb);
/* Returns all that those refer to: the value of "components/schemas". */
json_t *schema_components(void);

#endif
