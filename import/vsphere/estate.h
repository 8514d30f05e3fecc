/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the objects of a vSphere server say about its guests.  No I/O.
 *
 * 'objects' is the result of soap_add_objects(), and 'vm' is one of them.
 */
#ifndef BOTELLA_IMPORT_VSPHERE_ESTATE_H
#define BOTELLA_IMPORT_VSPHERE_ESTATE_H

#include "import/vsphere/soap.h"

#define ESTATE_ID_SIZE 128
#define ESTATE_DEVICES "config/hardware/device"

enum estate_power {
    POWER_UNKNOWN, /* the server has not said, or has named a state that we do not know */
    POWER_OFF,
    POWER_ON,
    POWER_SUSPENDED,
};

struct estate_runtime {
    enum estate_power power;
    bool is_connected; /* the server is in touch with the guest's host, and can manage the guest */
};

struct estate_guest {
    /* What --inspect shows: a description of import/machine.h, with {id, path, import_as, running,
     * template, tags?, start_order?}.  It is a reference, which owns the members below. */
    json_t *machine;

    const char *id;        /* its key in 'objects' */
    const char *name;      /* in vSphere */
    const char *path;      /* its datacenter, folders and name */
    const char *import_as; /* the name that it gets here by default */
    json_t *nics;          /* those of 'machine', each with the "addresses" that the guest has */
    uint64_t start_order;  /* from 1; 0: it has none */
    bool is_running;       /* it is not known to be powered off */
    bool is_template;
    const char *problem; /* the first reason why it cannot be moved, or NULL */
};

struct estate_list {
    struct estate_guest *guests;
    size_t count;
};

/* A guest is selected if it meets all conditions that are not NULL.  A name may be its 'name',
 * 'path' or 'import_as', and must match exactly one guest. */
struct estate_selection {
    const char *guest;  /* a name */
    const json_t *only; /* an array of names; ignored if there is a 'guest' */
    /* A folder, vApp or datacenter above it: the end of exactly one path, or after a slash, a whole
     * path. */
    const char *folder;
    const char *tag;   /* the guests that vsphere_read_tags() has found for it */
    const char *order; /* names with commas between them, to replace vSphere's start order; or "" */
};

/* Returns the selected guests in start order.  estate_list_free() also accepts a list of zeros. */
int estate_select(json_t *objects, const struct estate_selection *selection,
                  struct estate_list *ret_list, struct why *why) BOT_CHECK_RESULT;
void estate_list_free(struct estate_list *list);

/* The caller releases its 'machine'.  Only estate_select() makes 'import_as' unique. */
struct estate_guest estate_describe(json_t *objects, const json_t *vm);
struct estate_runtime estate_runtime(const json_t *vm);
bool estate_has_question(const json_t *vm);
/* Returns a new array of references to the snapshots with this name, the oldest first. */
json_t *estate_snapshots(const json_t *vm, const char *name);

/* Names the first disk or device that rules out snapshots (borrowed), or returns NULL. */
const char *estate_unfrozen(const json_t *vm);
/* Whether VMware Tools are not known to be absent. */
bool estate_has_tools(const json_t *vm);
/* Whether VMware Tools report that the guest has this IP address. */
bool estate_has_address(const json_t *vm, const char *address);
/* Returns the disk number 'index' among its devices (borrowed), or NULL. */
json_t *estate_disk(const json_t *vm, size_t index);

/* Returns a new array with the distinct names of all networks, as --network takes them. */
json_t *estate_network_names(json_t *objects);
/* Adds the networks of its NICs to 'used', which is {NAME: [what identifies each of that name]}. */
void estate_add_networks(json_t *objects, const json_t *vm, json_t *used);

/* Returns a new string with the path of the datacenter that 'object' is in. */
json_t *estate_datacenter_path(const json_t *objects, const json_t *object);
/* Returns the datastore number 'index' of a virtual machine (borrowed), or NULL. */
json_t *estate_datastore(const json_t *objects, const json_t *vm, size_t index);
/* Writes its name below /vmfs/volumes; returns 'to'. */
const char *estate_volume_id(const json_t *datastore, char to[ESTATE_ID_SIZE]);
/* Returns the datastore (borrowed) of "[NAME] PATH", or of "ID/PATH" as below /vmfs/volumes, and
 * sets '*path' to the rest.  Returns NULL if that is none of the datastores of 'vm'. */
json_t *estate_locate(const json_t *objects, const json_t *vm, const char **path);

#endif
