/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "web/config.h"

#include "base/scope.h"
#include "base/text.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>

#define LISTEN_DEFAULT "0.0.0.0:8443"

static const struct conf_known known[] = {
    { "listen" },          { "certificate" }, { "key" },
    { "console" },         { "state-dir" },   { "run-dir" },
    { "origin" },          { "user" },        { "connections-per-address" },
    { "request-timeout" },
};

/* ADDRESS:PORT, or [ADDRESS]:PORT for IPv6. */
static bool
parse_listen(const char *text, struct config *config)
{
    const struct addrinfo hints = { .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV,
                                    .ai_family = *text == '[' ? AF_INET6 : AF_INET,
                                    .ai_socktype = SOCK_STREAM };
    const char *colon = strrchr(text, ':');
    struct addrinfo *found;
    char host[128];
    uint64_t port;
    if (!colon || colon == text || text_u64(colon + 1, &port) || port > UINT16_MAX)
        return false;
    int brackets = *text == '[' && colon[-1] == ']';
    snprintf(host, sizeof host, "%.*s", (int)(colon - text) - 2 * brackets, text + brackets);
    if (getaddrinfo(host, colon + 1, &hints, &found))
        return false;
    memcpy(&config->listen, found->ai_addr, found->ai_addrlen);
    config->listen_size = found->ai_addrlen;
    freeaddrinfo(found);
    return true;
}

static int
take_path(const struct conf *conf, const char *key, char to[PATH_MAX], struct conf_error *why)
{
    const struct conf_entry *entry = conf_find(conf, key);
    if (!entry)
        return 0;
    if (entry->value[0] != '/' || strlen(entry->value) > PATH_MAX / 2)
        return conf_complain(conf, entry, why, "must be an absolute path");
    text_copy_into(to, PATH_MAX, entry->value);
    return 0;
}

static int
take_paths(const struct conf *conf, struct config *config, struct conf_error *why)
{
    if (take_path(conf, "certificate", config->certificate, why) ||
        take_path(conf, "key", config->key, why) ||
        take_path(conf, "console", config->console, why) ||
        take_path(conf, "state-dir", config->state_dir, why) ||
        take_path(conf, "run-dir", config->socket, why))
        return BOT_ECONFIG;
    if (!config->certificate[0] != !config->key[0])
        return conf_complain(conf, NULL, why, "set both certificate and key, or neither");
    return 0;
}

/* Stores it the way browsers send it: without the default port or a final slash. */
static int
take_origin(const struct conf *conf, struct config *config, struct conf_error *why)
{
    const struct conf_entry *entry = conf_find(conf, "origin");
    if (!entry)
        return 0;
    const char *text = entry->value;
    size_t host = strncasecmp(text, "https://", 8) ? 0 : strcspn(text + 8, "/ *"), end = 8 + host;
    if (!host || end >= sizeof config->origin || (text[end] && strcmp(text + end, "/") != 0))
        return conf_complain(conf, entry, why, "must be https://HOST or https://HOST:PORT");
    if (strncmp(text + end - 4, ":443", 4) == 0)
        end -= 4;
    snprintf(config->origin, sizeof config->origin, "%.*s", (int)end, text);
    return 0;
}

static int
take_all(const struct conf *conf, struct config *config, struct conf_error *why)
{
    const struct conf_entry *listen = conf_find(conf, "listen"), *user = conf_find(conf, "user");
    const struct conf_entry *timeout = conf_find(conf, "request-timeout");
    if (conf_check(conf, known, ARRAY_SIZE(known), why) || take_paths(conf, config, why) ||
        take_origin(conf, config, why) ||
        conf_number(conf, "connections-per-address", 1, CONFIG_CONNECTIONS_MAX,
                    &config->connections_per_address, why))
        return BOT_ECONFIG;
    if (listen && !parse_listen(listen->value, config))
        return conf_complain(conf, listen, why,
                             "must be an IP address and a port, such as 0.0.0.0:8443 or [::]:443");
    if (user && text_check_name(user->value))
        return conf_complain(conf, user, why, "must be the name of a user");
    if (user)
        text_copy(config->user, user->value);
    if (timeout && (text_time(timeout->value, &config->request_timeout_ms) ||
                    config->request_timeout_ms < 1000 || config->request_timeout_ms > 600000))
        return conf_complain(conf, timeout, why, "must be a time from 1s to 10min");
    return 0;
}

int
config_load(const struct conf *conf, const char *root, struct config *config,
            struct conf_error *why)
{
    *config = (struct config){ .console = BOTELLA_CONSOLEDIR,
                               .user = "nobody",
                               .request_timeout_ms = 10000,
                               .connections_per_address = 256 };
    (void)parse_listen(LISTEN_DEFAULT, config);
    snprintf(config->state_dir, sizeof config->state_dir, "%.2000s/var/lib/botella-web", root);
    snprintf(config->socket, sizeof config->socket, "%.2000s" BOTELLA_RUNDIR, root);
    int error = conf ? take_all(conf, config, why) : 0;
    size_t length = strlen(config->socket);
    snprintf(config->socket + length, sizeof config->socket - length, "/users.sock");
    return error;
}
