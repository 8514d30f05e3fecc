/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Resources: paths such as guests/web/snapshots, each method of which is a call of the verb table.
 * A {segment} of the path is the parameter of that name.  No I/O.
 */
#ifndef BOTELLA_WEB_RESOURCES_H
#define BOTELLA_WEB_RESOURCES_H

#include "base/err.h"

#include <jansson.h>
#include <stdbool.h>

#define RESOURCE_METHODS_SIZE 40

struct resource {
    const char *method, *path; /* below REQUEST_API */
    const char *call;
    const char *id; /* its operationId */
    bool creates;   /* it answers with 201 */
};

/* Returns NULL past the last one. */
const struct resource *resource_at(size_t index);
/* Returns the resource at 'path' with 'method' (NULL: any), or NULL. */
const struct resource *resource_find(const char *method, const char *path);
/* Writes the methods of 'path' as in an Allow header; returns 'to'. */
const char *resource_methods(const char *path, char to[RESOURCE_METHODS_SIZE]);

/* Whether its other arguments are in the body, rather than in the query. */
bool resource_has_body(const struct resource *resource);
/* Whether its path has the parameter 'key'. */
bool resource_binds(const struct resource *resource, const char *key);
/* Adds the segments of 'path', which is that of 'resource', to 'args'.  Returns 0, or -EINVAL with
 * a sentence in 'why'. */
int resource_bind(const struct resource *resource, const char *path, json_t *args, char *why,
                  size_t why_size) BOT_CHECK_RESULT;
/* Returns the HTTP status of a call with 'args' that succeeds. */
unsigned resource_status(const struct resource *resource, const json_t *args);

#endif
