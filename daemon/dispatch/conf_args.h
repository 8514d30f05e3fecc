/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The keys of guest.conf that a call sets. */
#ifndef BOTELLA_DAEMON_DISPATCH_CONF_ARGS_H
#define BOTELLA_DAEMON_DISPATCH_CONF_ARGS_H

#include "api/verb.h"

#include <jansson.h>

typedef void conf_arg_visitor(void *arg, const char *key, const char *value);

/* Visits each key that gets a value.  A text that the handler will refuse has none. */
void conf_args_each(const struct api_verb *verb, const json_t *args, conf_arg_visitor *visit,
                    void *arg);

#endif
