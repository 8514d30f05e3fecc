/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella cluster restore: as `botella init`, with the CA, settings and jobs of a backup.
 *
 * botella-backup unpacks the files into STATE_DIR/restored, from where they are moved to their
 * places.  No file is overwritten, and botella.conf comes last, so the command can be repeated
 * after an interruption.
 */
#include "cli/cmd/cmd_cluster_restore.h"

#include "base/file.h"
#include "base/helper.h"
#include "base/scope.h"
#include "base/table.h"
#include "base/text.h"
#include "cli/cmd/cmd_join.h"
#include "cli/fields.h"
#include "cli/run.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>

#define CONTENT_BYTES_MAX (64U << 20)
#define EXIT_WAIT_MS 10000

struct rebuild {
    struct command *command;
    struct host host;
    struct roster_host self;
    char stage[HOST_PATH_SIZE + 16];
    json_t *result;
};

static int
remove_entry(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    (void)status;
    (void)type;
    (void)walk;
    return remove(path);
}

static int
remove_stage(const struct rebuild *rebuild)
{
    return nftw(rebuild->stage, remove_entry, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) &&
                   errno != ENOENT
               ? -errno
               : 0;
}

static int
fetch(struct rebuild *rebuild, json_t *args)
{
    struct command *command = rebuild->command;
    const struct rpc_client_hooks hooks = command_hooks(command);
    struct rpc_client *client;
    struct process worker;
    int fd = helper_start(HELPER_BACKUP, STDERR_FILENO, &worker);
    int error = fd < 0 ? fd : rpc_client_adopt(fd, &client);
    if (error)
        return command_fail(command, error, "cannot start botella-backup: %s", bot_strerror(error));
    error = rpc_client_call(client, "cluster.fetch", json_incref(args), 0, &hooks,
                            &rebuild->result);
    command_end_progress(command);
    int code = error ? command_fail(command, error, "%s", rpc_client_message(client)) : 0;
    rpc_client_close(client);
    (void)process_wait(&worker, EXIT_WAIT_MS, NULL);
    process_discard(&worker);
    return code;
}

/* --- files ------------------------------------------------------------------------------------ */

static bool
begins(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* With another version of these, the result would be a mixture of two clusters. */
static bool
is_essential(const char *path)
{
    return begins(path, "state/") || !strcmp(path, "etc/pki/ca.key") ||
           !strcmp(path, "etc/pki/ca.crt");
}

static int
create(const char *to, const char *data, size_t size, mode_t mode)
{
    char parent[PATH_MAX];
    snprintf(parent, sizeof parent, "%.*s", (int)(strrchr(to, '/') - to), to);
    int error = file_make_folder(parent, 0755);
    return error ? error : file_replace(to, data, size, mode & 0777);
}

/* Moves a file to its place, unless another is there.  Without 'moves' it only checks. */
static int
install(struct rebuild *rebuild, const char *path, bool moves)
{
    CLEANUP_FREE char *data = NULL, *present = NULL;
    char from[PATH_MAX], to[PATH_MAX];
    size_t size = 0, present_size = 0;
    struct stat status = { 0 };
    if (begins(path, "former/"))
        return 0;
    snprintf(from, sizeof from, "%s/%s", rebuild->stage, path);
    snprintf(to, sizeof to, "%s%s",
             begins(path, "etc/") ? rebuild->host.conf_dir : rebuild->host.state_dir,
             strchr(path, '/'));
    int error = file_read(from, CONTENT_BYTES_MAX, &data, &size);
    if (!error && stat(from, &status))
        error = -errno;
    if (error)
        return command_fail(rebuild->command, error, "cannot read %s: %s", from,
                            bot_strerror(error));
    error = file_read(to, CONTENT_BYTES_MAX, &present, &present_size);
    bool differs = error ? error != -ENOENT : present_size != size || memcmp(present, data, size);
    if (differs && is_essential(path))
        return command_fail(rebuild->command, BOT_EREFUSED,
                            "%s exists and is not that of the backup; move it away first", to);
    if (differs && moves)
        json_array_append_new(json_object_get(rebuild->result, "warnings"),
                              json_sprintf("%s exists and was kept; the backup's is %s", to, from));
    if (differs || !moves)
        return 0;
    if ((error && (error = create(to, data, size, status.st_mode))) || (error = file_remove(from)))
        return command_fail(rebuild->command, error, "cannot move %s to %s: %s", from, to,
                            bot_strerror(error));
    return 0;
}

static int
install_all(struct rebuild *rebuild, bool moves)
{
    const json_t *path;
    size_t i;
    json_array_foreach(json_object_get(rebuild->result, "files"), i, path) {
        int code = install(rebuild, json_string_value(path), moves);
        if (code)
            return code;
    }
    return 0;
}

/* --- the cluster ------------------------------------------------------------------------------ */

/* Every former host counts as removed: one that turns up again must not be let in. */
static int
make_roster(struct rebuild *rebuild)
{
    struct command *command = rebuild->command;
    const char *zones = command_option(command, "zone");
    struct roster_host *self = &rebuild->self;
    char path[PATH_MAX], name[ROSTER_NAME_SIZE];
    struct conf_error why;
    struct roster *roster;
    snprintf(path, sizeof path, "%s/former/cluster.conf", rebuild->stage);
    int error = roster_read(path, &roster, &why);
    if (error)
        return command_fail(command, error, "cannot read %s: %s", path, bot_strerror(error));
    rebuild->host.roster = roster;
    const struct roster_host *model = roster_find(roster, self->name);
    model = model ? model : roster_find(roster, roster->ca_host);
    if (!zones && model) {
        self->zones = model->zones;
        self->standby = model->standby;
    }
    roster->ca_host[0] = 0;
    while (!error && roster->host_count) {
        text_copy(name, roster->hosts[0].name);
        error = roster_remove(roster, name);
    }
    text_copy(roster->ca_host, self->name);
    if (error || (error = roster_add(roster, self)))
        return command_fail(command, error, "the host cannot be used: %s", bot_strerror(error));
    return 0;
}

static int
prepare(struct rebuild *rebuild)
{
    struct command *command = rebuild->command;
    struct host *host = &rebuild->host;
    const char *zone = command_option(command, "zone");
    char pki[HOST_PATH_SIZE + 16];
    int code = join_fresh_host(command, host);
    if (code || (code = join_first_host(command, host, &rebuild->self)))
        return code;
    if (zone && (roster_zones_parse(zone, &rebuild->self.zones) || rebuild->self.zones.count != 1))
        return command_fail(command, -EINVAL, "--zone needs the name of one zone");
    host_path(host->state_dir, "restored", rebuild->stage, sizeof rebuild->stage);
    host_path(host->conf_dir, "pki", pki, sizeof pki);
    int error = remove_stage(rebuild);
    if (error || (error = file_make_folder(host->conf_dir, 0755)) ||
        (error = file_make_folder(pki, 0700)) || (error = file_make_folder(rebuild->stage, 0700)))
        return command_fail(command, error, "cannot prepare %s and %s: %s", pki, rebuild->stage,
                            bot_strerror(error));
    return 0;
}

static int
rebuild_host(struct rebuild *rebuild, json_t *args)
{
    struct command *command = rebuild->command;
    struct host *host = &rebuild->host;
    json_object_set_new(args, "into", json_string(rebuild->stage));
    int code = fetch(rebuild, args);
    json_object_set_new(rebuild->result, "warnings", json_array());
    if (code || (code = make_roster(rebuild)) || (code = install_all(rebuild, false)) ||
        (code = install_all(rebuild, true)) ||
        (code = join_make_keys(command, host, NULL, &rebuild->self)))
        return code;
    text_copy(host->name, rebuild->self.name);
    text_copy(host->uuid, rebuild->self.uuid);
    json_object_update_new(rebuild->result,
                           json_pack("{s:s, s:s, s:s, s:o}", "host", host->name, "uuid", host->uuid,
                                     "address", rebuild->self.address[0], "former",
                                     json_sprintf("%s/former", rebuild->stage)));
    return join_write_configuration(command, host, host->roster);
}

static void
show(const json_t *result)
{
    bool is_done = json_object_get(result, "host");
    const json_t *item;
    char date[32];
    size_t i;
    fields_date(json_number(result, "time_ms"), date);
    printf("Cluster %s %s restored from %s (session %s, %s).\n", json_text(result, "cluster"),
           is_done ? "was" : "can be", json_text(result, "point"), json_text(result, "session"),
           date);
    struct table *table = table_new("FORMER HOST|ADDRESS|ZONES|STANDBY");
    json_array_foreach(json_object_get(result, "former_hosts"), i, item)
        table_row(table, "%s|%s|%s|%s", json_text(item, "host"), json_text(item, "address"),
                  json_text(item, "zones"), json_yes(item, "standby"));
    table_print(table);
    if (!is_done)
        return;
    printf("These count as removed. Host %s at %s holds the CA.\n"
           "The cluster is passive. Unless this is a rehearsal, run: botella cluster take-over\n"
           "The former cluster.conf, botella.conf and fstab are in %s.\n",
           json_text(result, "host"), json_text(result, "address"), json_text(result, "former"));
    json_array_foreach(json_object_get(result, "disabled_jobs"), i, item)
        printf("Job %s is disabled. Once the guests are back: botella job set %s enabled=yes\n",
               json_string_value(item), json_string_value(item));
    json_array_foreach(json_object_get(result, "disabled_tokens"), i, item)
        printf("Token %s is disabled. Unless it was revoked since: botella token enable %s\n",
               json_string_value(item), json_string_value(item));
    puts(
        "Only root is admitted until you have checked the grants, and run: botella cluster accept");
    json_array_foreach(json_object_get(result, "warnings"), i, item)
        printf("warning: %s\n", json_string_value(item));
}

int
cluster_restore(struct command *command, json_t *args)
{
    struct rebuild rebuild = { command };
    bool dry_run = command_has(command, "dry-run");
    int code = dry_run ? fetch(&rebuild, args) : prepare(&rebuild);
    if (!code && !dry_run && (code = rebuild_host(&rebuild, args)))
        (void)remove_stage(&rebuild); /* it holds the CA's key */
    if (!code && !command->json)
        show(rebuild.result);
    if (!code && !dry_run)
        json_object_set_new(rebuild.result, "services",
                            json_string(join_start_services(command, &rebuild.host)));
    json_object_set_new(rebuild.result, "dry_run", json_boolean(dry_run));
    if (!code && command->json)
        code = command_show(command, json_incref(rebuild.result), NULL);
    json_decref(rebuild.result);
    host_clear(&rebuild.host);
    return code;
}
