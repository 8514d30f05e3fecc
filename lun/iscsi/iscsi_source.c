/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/iscsi/iscsi_source.h"

#include "base/scope.h"
#include "base/siphash.h"
#include "base/text.h"
#include "lun/backend.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define DEFAULT_PORT "3260"

/* Copies one portal, with the default port if it names none.  [v6] addresses stand in brackets. */
static int
parse_portal(const char *from, size_t length, char *to, size_t size)
{
    if (length == 0 || length >= size)
        return -EINVAL;
    memcpy(to, from, length);
    to[length] = '\0';
    const char *after = to[0] == '[' ? strchr(to, ']') : to;
    if (!after)
        return -EINVAL;
    const char *colon = strchr(after, ':');
    uint64_t port;
    if (!colon && length + sizeof ":" DEFAULT_PORT > size)
        return -EINVAL;
    if (!colon)
        text_copy_into(to + length, size - length, ":" DEFAULT_PORT);
    else if (colon == to || text_u64(colon + 1, &port) < 0 || port == 0 || port > 65535)
        return -EINVAL;
    return 0;
}

static int
parse_portals(const char *from, const char *end, struct iscsi_source *s)
{
    while (from <= end) {
        const char *comma = memchr(from, ',', (size_t)(end - from));
        const char *stop = comma ? comma : end;
        if (s->path_count == ISCSI_PATHS_MAX ||
            parse_portal(from, (size_t)(stop - from), s->portals[s->path_count], sizeof s->portals[0]) < 0)
            return -EINVAL;
        for (unsigned i = 0; i < s->path_count; i++)
            if (strcmp(s->portals[i], s->portals[s->path_count]) == 0)
                return -EINVAL;     /* the same path twice would be two sessions that throw each other out */
        s->path_count++;
        from = stop + 1;
    }
    return s->path_count > 0 ? 0 : -EINVAL;
}

int
iscsi_source_parse(const char *text, struct iscsi_source *ret_source, char *why, size_t why_size)
{
    static const char usage[] = "use iscsi://PORTAL[:PORT][,PORTAL...]/IQN/LUN[?digest=header]";
    struct iscsi_source s = { 0 };
    const char *at = text + strlen("iscsi://");
    const char *slash = strncmp(text, "iscsi://", strlen("iscsi://")) == 0 ? strchr(at, '/') : NULL;
    const char *last = slash ? strrchr(slash, '/') : NULL;
    if (!slash || last == slash || parse_portals(at, slash, &s) < 0)
        return lun_why(why, why_size, -EINVAL, "%s: %s", text, usage);
    size_t length = (size_t)(last - slash - 1);
    if (length == 0 || length > ISCSI_NAME_MAX || memchr(slash + 1, '/', length))
        return lun_why(why, why_size, -EINVAL, "%s: no target name; %s", text, usage);
    memcpy(s.target, slash + 1, length);

    char number[32];
    const char *option = strchr(last, '?');
    size_t digits = option ? (size_t)(option - last - 1) : strlen(last + 1);
    uint64_t lun;
    snprintf(number, sizeof number, "%.*s", (int)MIN_OF(digits, sizeof number - 1), last + 1);
    if (text_u64(number, &lun) < 0 || lun > 16383)
        return lun_why(why, why_size, -EINVAL, "%s: the LUN must be a number up to 16383; %s", text, usage);
    s.lun = (int)lun;
    if (option && strcmp(option, "?digest=header") != 0)
        return lun_why(why, why_size, -EINVAL, "%s: unknown option; %s", text, usage);
    s.header_digest = option != NULL;
    *ret_source = s;
    return 0;
}

int
iscsi_secret_read(const struct lun_options *options, struct iscsi_login *login, char *why, size_t why_size)
{
    login->user[0] = login->password[0] = '\0';
    const char *path = options->secret_file;
    if (!path)
        return 0;
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat st;
    if (fd < 0 || fstat(fd, &st) < 0)
        return lun_why(why, why_size, -errno, "secret file %s: %s", path, strerror(errno));
    if (!S_ISREG(st.st_mode) || st.st_mode & 0077)
        return lun_why(why, why_size, BOT_ECONFIG, "secret file %s must be a plain file of mode 0600", path);
    char text[sizeof login->user + sizeof login->password];
    ssize_t size = read(fd, text, sizeof text - 1);
    if (size < 0)
        return lun_why(why, why_size, -errno, "secret file %s: %s", path, strerror(errno));
    text[size] = '\0';
    text[strcspn(text, "\r\n")] = '\0';
    char *colon = strchr(text, ':');
    if (!colon || colon == text || (size_t)(colon - text) >= sizeof login->user || strlen(colon + 1) >= sizeof login->password ||
        colon[1] == '\0')
        return lun_why(why, why_size, BOT_ECONFIG, "secret file %s must hold one line, user:password", path);
    *colon = '\0';
    text_copy(login->user, text);
    text_copy(login->password, colon + 1);
    explicit_bzero(text, sizeof text);
    return 0;
}

void
iscsi_login_for(const struct iscsi_source *source, unsigned portal, unsigned place, const struct lun_options *options, const char *role,
                struct iscsi_login *login)
{
    static const uint8_t key[16] = "botella isid   1";
    text_copy(login->portal, source->portals[portal]);
    text_copy(login->target, source->target);
    login->lun = source->lun;
    login->header_digest = source->header_digest;
    const char *base = options->initiator ? options->initiator : "iqn.2026-11.org.botella:";
    const char *host = options->initiator ? "" : options->host_id ? options->host_id : "unnamed";
    bool beat = role && strcmp(role, "beat") == 0;
    char number[16] = "";
    if (role && place > 0)
        snprintf(number, sizeof number, ":%u", place + 1);
    snprintf(login->initiator, sizeof login->initiator, "%s%s%s%s", base, host, beat ? ":beat" : "", number);
    uint64_t isid = lun_nexus(NULL, NULL);
    if (options->host_id && role) {
        char name[1024];
        int length = snprintf(name, sizeof name, "%s|%s|%s|%d|%s", options->host_id, login->portal, login->target, login->lun,
                              role);
        isid = siphash24(key, name, MIN_OF((size_t)length, sizeof name - 1));
    }
    login->isid = isid & 0xffffffffffull;
}

uint32_t
iscsi_portal_mark(const struct iscsi_source *source, unsigned portal)
{
    static const uint8_t key[16] = "botella portal 1";
    char name[ISCSI_PORTAL_MAX + ISCSI_NAME_MAX + 32];
    int length = snprintf(name, sizeof name, "%s|%s|%d", source->portals[portal], source->target, source->lun);
    uint32_t mark = (uint32_t)siphash24(key, name, (size_t)length);
    return mark ? mark : 1;
}
