/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "lun/initiator.h"

#include "base/conf.h"
#include "base/text.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uuid/uuid.h>

#define NAME_PREFIX "iqn.2026-11.org.botella:"
#define MACHINE_ID_DIGITS 32

static const char *
below_root(const char *path, char to[PATH_MAX])
{
    const char *root = getenv("BOTELLA_ROOT");
    snprintf(to, PATH_MAX, "%s%s", root ? root : "", path);
    return to;
}

/* Reads what follows 'start' in the first line that begins so.  Leaves "" if there is none. */
static void
read_line(const char *path, const char *start, char *to, size_t size)
{
    char line[512];
    FILE *file = fopen(path, "re");
    to[0] = '\0';
    if (!file)
        return;

    while (fgets(line, sizeof line, file)) {
        if (strncmp(line, start, strlen(start)) != 0)
            continue;
        const char *value = line + strlen(start);
        snprintf(to, size, "%.*s", (int)strcspn(value, "\n"), value);
        break;
    }
    (void)fclose(file);
}

int
lun_standalone_identity(char ret_name[LUN_HOST_NAME_SIZE], char ret_id[LUN_HOST_ID_SIZE])
{
    static const uuid_t space = { 0x6b, 0x0d, 0x3e, 0x52, 0x91, 0xc4, 0x4a, 0x7f,
                                  0x8e, 0x25, 0xd0, 0x13, 0x77, 0xb9, 0x5c, 0xa6 };
    char machine[64];
    char firmware[64];
    char host[HOST_NAME_MAX + 1] = "";
    char all[256];
    char path[PATH_MAX];
    uuid_t uuid;

    read_line(below_root("/etc/machine-id", path), "", machine, sizeof machine);
    read_line(below_root("/sys/class/dmi/id/product_uuid", path), "", firmware, sizeof firmware);
    if (strspn(machine, "0123456789abcdef") != MACHINE_ID_DIGITS)
        return -ENOENT;

    (void)gethostname(host, sizeof host - 1);
    host[strcspn(host, ".")] = '\0';

    snprintf(all, sizeof all, "%s %s %s", machine, firmware, host);
    uuid_generate_sha1(uuid, space, all, strlen(all));
    uuid_unparse_lower(uuid, ret_id);
    snprintf(ret_name, LUN_HOST_NAME_SIZE, "%.63s", text_check_name(host) ? ret_id : host);
    return 0;
}

int
lun_own_identity(char ret_name[LUN_HOST_NAME_SIZE], char ret_id[LUN_HOST_ID_SIZE])
{
    char path[PATH_MAX];
    struct conf_error unused;
    struct conf *conf;
    uuid_t uuid;

    int error = conf_read(below_root(BOTELLA_SYSCONFDIR "/botella.conf", path), &conf, &unused);
    if (error == -ENOENT)
        return lun_standalone_identity(ret_name, ret_id);
    if (error)
        return -ENOENT;

    error = uuid_parse(conf_text(conf, "uuid", ""), uuid) ? -ENOENT : 0;
    if (!error) {
        uuid_unparse_lower(uuid, ret_id);
        snprintf(ret_name, LUN_HOST_NAME_SIZE, "%s", conf_text(conf, "host", ret_id));
    }
    conf_free(conf);
    return error;
}

const char *
lun_initiator(const struct lun_options *options, bool beat, unsigned place,
              char to[LUN_INITIATOR_SIZE])
{
    char host[LUN_HOST_NAME_SIZE];
    char own[LUN_HOST_ID_SIZE];
    char number[16] = "";

    const char *name = options->initiator ? options->initiator : options->host_id;
    if (!name)
        name = lun_own_identity(host, own) ? "unnamed" : own;
    if (place > 0)
        snprintf(number, sizeof number, ":%u", place + 1);

    snprintf(to, LUN_INITIATOR_SIZE, "%s%s%s%s", options->initiator ? "" : NAME_PREFIX, name,
             beat ? ":beat" : "", number);
    return to;
}

const char *
lun_initiator_of(const char *pattern, const char *host, const char *host_id,
                 char to[LUN_INITIATOR_SIZE])
{
    const char *mark = pattern ? strstr(pattern, "%h") : NULL;
    if (!mark)
        return lun_initiator(&(struct lun_options){ .host_id = host_id, .initiator = pattern },
                             false, 0, to);
    snprintf(to, LUN_INITIATOR_SIZE, "%.*s%s%s", (int)(mark - pattern), pattern, host, mark + 2);
    return to;
}

static void
add_kernel_names(json_t *list, const char *transport, const char *pattern, const char *start)
{
    char path[PATH_MAX];
    char name[LUN_INITIATOR_SIZE];
    glob_t found = { 0 };

    (void)glob(below_root(pattern, path), 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        read_line(found.gl_pathv[i], start, name, sizeof name);
        if (name[0])
            json_array_append_new(list,
                                  json_pack("{s:s, s:s}", "name", name, "transport", transport));
    }
    globfree(&found);
}

json_t *
lun_initiators_list(const struct lun_options *options, unsigned portals)
{
    char name[LUN_INITIATOR_SIZE];
    json_t *list = json_array();

    /* Each portal has two names: one for data, and one for the heartbeat. */
    for (unsigned n = 0; n < 2 * portals; n++) {
        bool beat = n % 2;
        unsigned place = n / 2;
        lun_initiator(options, beat, place, name);
        json_array_append_new(list, json_pack("{s:s, s:s, s:i}", "name", name, "transport", "iscsi",
                                              "portal", (int)(place + 1)));
    }

    add_kernel_names(list, "open-iscsi", "/etc/iscsi/initiatorname.iscsi", "InitiatorName=");
    add_kernel_names(list, "fc", "/sys/class/fc_host/host*/port_name", "0x");
    add_kernel_names(list, "nvme", "/etc/nvme/hostnqn", "");
    return list;
}

void
lun_explain_masking(const char *source, const struct lun_options *options, int error, char *why,
                    size_t why_size)
{
    char name[LUN_INITIATOR_SIZE];
    bool may_be_masked = error == -EACCES || error == -ENODEV;
    if (!why || !why_size || !may_be_masked || strncmp(source, "iscsi://", strlen("iscsi://")) != 0)
        return;

    size_t used = strnlen(why, why_size - 1);
    snprintf(why + used, why_size - used,
             "; check that the array maps the LUN to %s and to the same name with :beat (botella "
             "lun initiators)",
             lun_initiator(options, false, 0, name));
}
