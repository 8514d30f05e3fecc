/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where a LUN on an iSCSI target is, and as whom to log in there. */
#ifndef BOTELLA_LUN_ISCSI_ISCSI_SOURCE_H
#define BOTELLA_LUN_ISCSI_ISCSI_SOURCE_H

#include "lun/lun.h"

#define ISCSI_PATHS_MAX   8
#define ISCSI_NAME_MAX    223       /* RFC 7143, 4.2.7.1 */
#define ISCSI_PORTAL_MAX  127

/* A LUN number is the first two bytes of the SCSI address, as in Linux: 16384 + n is unit n in flat space addressing. */
#define ISCSI_LUN_MAX     32767

/* iscsi://PORTAL[:PORT][,PORTAL...]/IQN/LUN[,PORTAL.../IQN/LUN...][?digest=header] */
struct iscsi_source {
    unsigned path_count;
    char portals[ISCSI_PATHS_MAX][ISCSI_PORTAL_MAX + 1];    /* host:port, [v6]:port */
    char targets[ISCSI_PATHS_MAX][ISCSI_NAME_MAX + 1];      /* behind each portal */
    int luns[ISCSI_PATHS_MAX];
    bool header_digest;
};

struct iscsi_address;

/* Mutual CHAP: what the target must prove.  user empty: nothing. */
struct iscsi_mutual {
    char user[256], password[256];
};

/* Everything for one login. */
struct iscsi_login {
    char portal[ISCSI_PORTAL_MAX + 1];
    struct iscsi_address *address;  /* of the portal (iscsi_address.h); for sessions */
    char target[ISCSI_NAME_MAX + 1];
    char initiator[ISCSI_NAME_MAX + 1];
    int lun;
    uint64_t isid;                  /* 40 bits, of a random-type ISID (RFC 7143, 11.12.5) */
    bool header_digest;
    char user[256], password[256];  /* CHAP; user empty: none */
    struct iscsi_mutual mutual;
};

/* Understands 'text'.  -EINVAL with a sentence in 'why'. */
int iscsi_source_parse(const char *text, struct iscsi_source *ret_source, char *why, size_t why_size) BOT_CHECK_RESULT;

/* Copies the 'length' bytes of one portal, with the default port if it names none.  -EINVAL. */
int iscsi_portal_parse(const char *from, size_t length, char *to, size_t size) BOT_CHECK_RESULT;

/* Whether two paths have the same target name and LUN number. */
bool iscsi_source_same_target(const struct iscsi_source *source, unsigned one, unsigned other);

/* Writes 'source' as iscsi_source_parse() takes it.  -ENAMETOOLONG. */
int iscsi_source_format(const struct iscsi_source *source, char *to, size_t size) BOT_CHECK_RESULT;

/* Adds the paths of 'more', which leads to a unit with the same identity ('info'), to 'source'.  Left out: a portal that is there already, paths
 * beyond ISCSI_PATHS_MAX, and another target name or LUN number unless the identity is globally unique. */
void iscsi_source_merge(struct iscsi_source *source, const struct iscsi_source *more, const struct lun_info *info);

/* Reads "user:password", and a later line "target=user:password", from the file named in the options, if any, into '*login'.
 * Errors: of open(); BOT_ECONFIG if the file's mode is not 0600 or stricter, or it holds something else. */
int iscsi_secret_read(const struct lun_options *options, struct iscsi_login *login, char *why,
                      size_t why_size) BOT_CHECK_RESULT;
/* After a refused login: appends to 'why' if the secrets have blanks around them, which count, but cannot be seen. */
void iscsi_secret_explain(const struct iscsi_login *login, char *why, size_t why_size);

/* Fills in '*login' (but for address and credentials) for the session through 'portal' of 'source' in 'role', of a host that names this portal
 * as the one at 'place' (from 0).  The ISID is made from host, portal, unit and role, so that the next session of the same takes the old one
 * over; without a host id, or a role, it is random.
 * Each session has an initiator name of its own: the host's, with ":beat" behind for the role "beat" and, but in the first place,
 * ":2", ":3" ... for the place.  LIO takes the registration of a session for nothing if it has the initiator name of the reservation's
 * holder, in the same portal group, but another ISID. */
void iscsi_login_for(const struct iscsi_source *source, unsigned portal, unsigned place, const struct lun_options *options, const char *role,
                     struct iscsi_login *login);

/* What a host says of 'portal' in its struct lun_portals. */
uint32_t iscsi_portal_mark(const struct iscsi_source *source, unsigned portal);

#endif
