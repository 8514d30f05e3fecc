/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The messages of the vSphere Web Services API, as JSON.  No I/O.
 *
 * An element is its text, or an object of its children in their order; repeated children are an
 * array.  "@xsi" is its xsi:type.  A reference to a managed object is {"@type": TYPE, "#": ID}.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_SOAP_H
#define BOTELLA_IMPORT_VSPHERE_SOAP_H

#include "import/machine.h"
#include "import/why.h"

#include <errno.h>

#define SOAP_EXPIRED (-EKEYEXPIRED) /* the session */
#define SOAP_BUSY (-EINPROGRESS)    /* another task has the object; nothing was done */
#define SOAP_UNKNOWN_METHOD (-ENOSYS)
#define SOAP_FREE_LICENSE                                                                        \
    "the license of this ESXi host allows no changes: shut the guest down there, and import it " \
    "without --warm or --cutover"

/* Returns the text of a call, to be freed. */
char *soap_request(const char *method, json_t *args);
/* Returns the "returnval" as a new reference, which may be NULL; or the fault as an error. */
int soap_reply(const char *data, size_t size, json_t **ret_value, struct why *why) BOT_CHECK_RESULT;
/* Returns the error for a MethodFault.  BOT_EREFUSED says that nothing was done, and that only a
 * person can help.  After -EREMOTEIO, the outcome is unknown. */
int soap_fault(const json_t *fault, const char *message, struct why *why) BOT_CHECK_RESULT;
/* Adds a RetrieveResult to 'objects': {ID: {"@type": TYPE, PROPERTY: value}}. */
int soap_add_objects(const json_t *page, json_t *objects, struct why *why) BOT_CHECK_RESULT;

/* Returns a new reference to a managed object. */
json_t *soap_ref(const char *type, const char *id);

/* These borrow from 'node'.  A 'path' is names with slashes between them, or "" for 'node' itself.
 * What is absent is NULL, "", 0 or false. */
json_t *soap_get(const json_t *node, const char *path);
const char *soap_text(const json_t *node, const char *path);
uint64_t soap_number(const json_t *node, const char *path);
bool soap_is(const json_t *node, const char *path, const char *text);
/* Item 'index' of an element that may be repeated. */
json_t *soap_item(const json_t *node, const char *path, size_t index);
/* Sets 'item' to each of them in turn.  It declares the counter 'index'. */
#define soap_foreach(node, path, index, item) \
    for (size_t index = 0; ((item) = soap_item((node), (path), (index))); (index)++)

#endif
