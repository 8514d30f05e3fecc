/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The keys of guest.conf: one table says name, kind, place in struct guest_conf, limits; reading, writing and messages
 * come from it.  It also has every property by which other code treats keys differently, so that nobody else lists names.
 */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_KEY_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_KEY_H

#include "hypervisor/conf/guest_conf.h"

enum guest_key_kind {
    GUEST_KEY_TEXT,         /* char[size] */
    GUEST_KEY_NAME,         /* char[size]: text_check_name() */
    GUEST_KEY_NAMES,        /* char[size]: names separated by commas */
    GUEST_KEY_UUID,         /* char[37] */
    GUEST_KEY_MODEL,        /* char[size]: a CPU model with optional +feature,-feature */
    GUEST_KEY_FILE,         /* char[size]: relative to the guest's directory */
    GUEST_KEY_PATH,         /* char[size]: absolute, or relative to the guest's directory */
    GUEST_KEY_MAC,          /* char[18] */
    GUEST_KEY_WWN,          /* char[19] */
    GUEST_KEY_VERSION,      /* char[size]: "7.2" */
    GUEST_KEY_OFFSET,       /* char[size]: "+09:00" */
    GUEST_KEY_CPUS,         /* char[size]: "0-3,6" */
    GUEST_KEY_PCI,          /* char[size]: PCI addresses separated by commas; "none" is stored as "" */
    GUEST_KEY_LUN,          /* char[size]: a WWID, an absolute path or an iSCSI URL */
    GUEST_KEY_SUBNETS,      /* char[size]: IP addresses or subnets separated by commas */
    GUEST_KEY_PORTS,        /* char[size]: TCP ports separated by commas */
    GUEST_KEY_ORDER,        /* char[size]: some of disk, cdrom, network */
    GUEST_KEY_NUMBER,       /* uint64_t within minimum and maximum */
    GUEST_KEY_CPU_LIMIT,    /* uint64_t, percent: "1.5" CPUs or "150%" */
    GUEST_KEY_SIZE,         /* uint64_t, bytes, within minimum and maximum */
    GUEST_KEY_TIME,         /* uint64_t, milliseconds, within minimum and maximum: "90", "90s", "2m", "300ms" */
    GUEST_KEY_YESNO,        /* bool */
    GUEST_KEY_WORD,         /* enum: index into words */
    GUEST_KEY_UNSUPPORTED,  /* only 'words' (values that ask for nothing) are accepted; reason says why */
};

enum guest_key_group { GUEST_KEYS_GENERAL, GUEST_KEYS_DISK, GUEST_KEYS_CDROM, GUEST_KEYS_NIC, GUEST_KEY_GROUPS };

/* A rollback or restore brings back the machine, and keeps its present administration. */
enum guest_key_class {
    GUEST_CLASS_MACHINE,
    GUEST_CLASS_ADMIN,
};

/* Who may set, change or remove a key, besides administrators.  access/keys.c enforces it. */
enum guest_key_setter {
    GUEST_SET_ADMIN,      /* nobody */
    GUEST_SET_HOST,       /* nobody, nor copy or undelete a guest with it: it uses the host's devices */
    GUEST_SET_OWNER,      /* the guest's owner */
    GUEST_SET_FILE,       /* the owner, to a file in the guest's folder */
    GUEST_SET_IMAGE,      /* the same, or to an image of the ISO library */
    GUEST_SET_DISK,       /* the owner, unless the disk is a raw LUN */
    GUEST_SET_NIC,        /* the owner, unless a NIC has a filter */
    GUEST_SET_TAGS,       /* the owner, if that gives or takes no role of others */
    GUEST_SET_ZONE_OWNER, /* an owner of the guest's zone */
};

/* Guests whose definition is made from that of another guest. */
enum guest_derived {
    GUEST_DERIVED_COPY,         /* one with a UUID of its own: guest_identity_renew() */
    GUEST_DERIVED_TEST,         /* a test copy: guest_trial_define() */
    GUEST_DERIVED_DEPLOYED,     /* a copy that is deployed from a template: templates/plan.c */
    GUEST_DERIVED_KINDS,
};

struct guest_key {
    const char *name;       /* within its group: "memory", or "bus" of disk.N.bus */
    enum guest_key_setter setter;
    enum guest_key_kind kind;
    size_t offset, size;    /* in struct guest_conf, or guest_disk, ... */
    uint64_t minimum, maximum;
    const char *words;      /* separated by | */
    const char *reason;     /* UNSUPPORTED: what is missing */
    bool later;             /* the first release lacked it: run.json has it only if it is not at its default */
    unsigned since;         /* with 'later': the release that every host needs for it (base/release.h); 0: any */
    enum guest_key_class class;
    bool at_once;           /* a running guest needs no restart for it */
    bool live;              /* nor for this one, which guest_live.h applies to its QEMU or its resolved configuration */
    bool is_rate;           /* in bytes per second: a value that could mean bits is refused */
    bool free_text;         /* botellad does not refuse a value that looks like an address with a password */
    bool names_guests;      /* its members are other guests, and follow their renaming: guest_rules.h */
    bool invisible;         /* the guest does not see it, so a machine that resumes from saved memory takes the present
                             * value; GUEST_CLASS_ADMIN and 'at_once' imply that */
    bool site_local;        /* its value means nothing at another site; GUEST_SET_HOST and GUEST_KEY_CPUS imply that */
    bool unique;            /* no two guests may have the same value, so it cannot be set for several at once */
    bool not_in[GUEST_DERIVED_KINDS];   /* such a guest does not inherit it */
};

/* A key as found in a file: which one and, for disks and so on, which number. */
struct guest_key_ref {
    const struct guest_key *key;
    enum guest_key_group group;
    unsigned number;
};

/* Finds 'name' ("disk.0.bus").  Returns 0 or BOT_ECONFIG with a sentence in 'why' that says what is allowed. */
int guest_key_find(const char *name, struct guest_key_ref *ret_ref, char *why, size_t why_size) BOT_CHECK_RESULT;

/* Sets the field of 'ref' in 'conf' from 'value'.  Returns 0 or BOT_ECONFIG with a sentence in 'why'. */
int guest_key_set(struct guest_conf *conf, const struct guest_key_ref *ref, const char *value, char *why,
                  size_t why_size) BOT_CHECK_RESULT;

/* Writes the value of 'ref' in 'conf' as text into 'to' of GUEST_TEXT_SIZE bytes. */
void guest_key_value(const struct guest_conf *conf, const struct guest_key_ref *ref, char *to);

/* Calls 'each' for every key that may be in a file, in the order of the table, for every number of its group. */
void guest_key_walk(void (*each)(void *arg, const struct guest_key_ref *ref), void *arg);

/* Returns the key that follows 'key' among those that belong to no device: the first for NULL, and NULL after the last. */
const struct guest_key *guest_key_next_general(const struct guest_key *key);

/* Whether a guest that runs with 'running' gets the value that 'defined' has for 'ref', without a restart. */
bool guest_key_is_live(const struct guest_key_ref *ref, const struct guest_conf *running, const struct guest_conf *defined);
/* Copies its value if it is.  Returns whether that was different. */
bool guest_key_take_live(const struct guest_key_ref *ref, struct guest_conf *to, const struct guest_conf *from);

/* Writes the full name of 'ref' ("disk.0.bus") into 'to' of 'size' bytes; returns 'to'. */
const char *guest_key_name(const struct guest_key_ref *ref, char *to, size_t size);

#endif
