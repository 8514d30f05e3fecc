/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A discovery session for the names of the targets, then one session for each target, which is asked for its units (REPORT LUNS).
 * All have random ISIDs, so they take nobody's session over.
 */
#include "lun/iscsi/discover.h"

#include "base/scope.h"
#include "lun/iscsi/iscsi_login.h"

#include <errno.h>
#include <iscsi/iscsi.h>
#include <iscsi/scsi-lowlevel.h>
#include <stdio.h>
#include <string.h>

#define ANSWER_TIMEOUT_S 5
#define REPORT_BYTES     4096       /* 511 units */

static struct iscsi_context *
context_for(const struct iscsi_login *login)
{
    struct iscsi_context *context = iscsi_create_context(login->initiator);
    if (!context)
        return NULL;
    iscsi_set_noautoreconnect(context, 1);
    iscsi_set_timeout(context, ANSWER_TIMEOUT_S);
    iscsi_set_isid_random(context, (uint32_t)(login->isid >> 16), (uint32_t)(login->isid & 0xffff));
    iscsi_set_session_type(context, login->target[0] ? ISCSI_SESSION_NORMAL : ISCSI_SESSION_DISCOVERY);
    if (login->target[0])
        iscsi_set_targetname(context, login->target);
    iscsi_login_set_chap(context, login);
    return context;
}

/* A session with 'login->target', or, without one, for discovery.  Errors: those of iscsi_login_error(), with a sentence in 'why'. */
static int
log_in(const struct iscsi_login *login, struct iscsi_context **ret_context, char *why, size_t why_size)
{
    struct iscsi_redirect redirect;
    for (unsigned redirects = 0;; redirects++) {
        struct iscsi_context *context = context_for(login);
        if (!context) {
            snprintf(why, why_size, "out of memory");
            return -ENOMEM;
        }
        if (iscsi_connect_sync(context, redirects ? redirect.portal : login->portal) == 0 && iscsi_login_sync(context) == 0) {
            *ret_context = context;
            return 0;
        }
        int redirected = iscsi_login_redirect(context, &redirect), error = iscsi_login_error(context);
        bool follow = redirected > 0 && redirects < ISCSI_REDIRECTS_MAX;
        char refusal[ISCSI_REFUSAL_MAX];
        iscsi_login_refusal(context, refusal, sizeof refusal);
        const char *text = redirected > 0 ? "too many redirects" : redirected < 0 ? "redirect to an invalid address" : refusal;
        if (!follow)
            snprintf(why, why_size, "%s%s%s does not respond or refuses the login: %s", login->portal, login->target[0] ? ", " : "",
                     login->target, text);
        if (!follow && error == -EACCES)
            iscsi_secret_explain(login, why, why_size);
        iscsi_destroy_context(context);
        if (!follow)
            return error;
    }
}

/* Many arrays authenticate themselves in normal sessions only.  Discovery yields nothing but names, and each target must still prove itself. */
static int
log_in_for_discovery(const struct iscsi_login *login, struct iscsi_context **ret_context, char *why, size_t why_size)
{
    int error = log_in(login, ret_context, why, why_size);
    if (error != -EACCES || !login->mutual.user[0])
        return error;
    struct iscsi_login one_way = *login;
    one_way.mutual.user[0] = '\0';
    error = log_in(&one_way, ret_context, why, why_size);
    explicit_bzero(&one_way, sizeof one_way);
    return error;
}

static void
log_out(struct iscsi_context *context)
{
    (void)iscsi_logout_sync(context);       /* the connection is closed in any case */
    iscsi_destroy_context(context);
}

/* Tells of each unit of a target.  -EIO: 'why' has a sentence. */
static int
ask_target(const char *portal, const struct iscsi_login *login, void (*found)(void *arg, const char *source), void *arg, char *why,
           size_t why_size)
{
    struct iscsi_context *context;
    if (log_in(login, &context, why, why_size))
        return -EIO;
    struct scsi_task *task = iscsi_reportluns_sync(context, 0, REPORT_BYTES);
    struct scsi_reportluns_list *list = task && task->status == SCSI_STATUS_GOOD ? scsi_datain_unmarshall(task) : NULL;
    for (uint32_t i = 0; list && i < list->num; i++) {
        char source[ISCSI_PORTAL_MAX + ISCSI_NAME_MAX + 32];
        snprintf(source, sizeof source, "iscsi://%s/%s/%u", portal, login->target, list->luns[i]);
        found(arg, source);
    }
    if (!list)
        snprintf(why, why_size, "%s, %s: it does not tell its units", portal, login->target);
    if (task)
        scsi_free_scsi_task(task);
    log_out(context);
    return list ? 0 : -EIO;
}

/* Fills in what all logins at 'portal' have in common. */
static int
prepare(const char *portal, const struct lun_options *options, struct iscsi_login *login, char *why, size_t why_size)
{
    struct iscsi_source source;
    struct iscsi_login secret;
    char text[ISCSI_PORTAL_MAX + 32];
    if (strlen(portal) > ISCSI_PORTAL_MAX || strpbrk(portal, ",/?")) {
        snprintf(why, why_size, "%.60s is not a portal: expected HOST or HOST:PORT", portal);
        return -EINVAL;
    }
    snprintf(text, sizeof text, "iscsi://%s/iqn.x/0", portal);      /* the portal is checked and completed like any other */
    int err = iscsi_source_parse(text, &source, why, why_size);
    if (!err)
        err = iscsi_secret_read(options, &secret, why, why_size);
    if (err)
        return err;
    iscsi_login_for(&source, 0, 0, options, NULL, login);
    login->target[0] = '\0';
    memcpy(login->user, secret.user, sizeof login->user);
    memcpy(login->password, secret.password, sizeof login->password);
    login->mutual = secret.mutual;
    explicit_bzero(&secret, sizeof secret);
    return 0;
}

int
lun_discover(const char *portal, const struct lun_options *options, void (*found)(void *arg, const char *source),
             void (*refused)(void *arg, const char *text), void *arg, char *why, size_t why_size)
{
    struct iscsi_login login;
    int err = prepare(portal, options, &login, why, why_size);
    if (err)
        return err;
    struct iscsi_context *context;
    if (log_in_for_discovery(&login, &context, why, why_size))
        return -ECONNREFUSED;
    struct iscsi_discovery_address *targets = iscsi_discovery_sync(context);
    if (!targets)
        snprintf(why, why_size, "%s has no target for us", login.portal);
    for (const struct iscsi_discovery_address *t = targets; t; t = t->next) {
        char text[512];
        if (strlen(t->target_name) > ISCSI_NAME_MAX)
            continue;
        snprintf(login.target, sizeof login.target, "%s", t->target_name);
        if (ask_target(login.portal, &login, found, arg, text, sizeof text))
            refused(arg, text);
    }
    if (targets)
        iscsi_free_discovery_data(context, targets);
    log_out(context);
    explicit_bzero(&login, sizeof login);
    return targets ? 0 : -ENOENT;
}
