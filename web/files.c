/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files of the console. */
#include "web/handlers.h"

#include "base/scope.h"
#include "web/server.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#define INDEX "index.html"
#define ASSETS "assets/" /* their names change with their content */

static const char *
type_of(const char *name)
{
    static const char *const types[][2] = {
        { ".html", "text/html; charset=utf-8" },
        { ".js", "text/javascript; charset=utf-8" },
        { ".mjs", "text/javascript; charset=utf-8" },
        { ".css", "text/css; charset=utf-8" },
        { ".txt", "text/plain; charset=utf-8" },
        { ".json", "application/json" },
        { ".map", "application/json" },
        { ".svg", "image/svg+xml" },
        { ".png", "image/png" },
        { ".ico", "image/x-icon" },
        { ".woff2", "font/woff2" },
    };
    const char *extension = strrchr(name, '.');
    for (size_t i = 0; extension && i < ARRAY_SIZE(types); i++)
        if (strcmp(extension, types[i][0]) == 0)
            return types[i][1];
    return "application/octet-stream";
}

/* Returns the descriptor of a regular file, or -1. */
static int
open_file(const struct client *client, const char *name, const char *suffix, size_t *ret_size)
{
    char path[REQUEST_NAME_SIZE + 8];
    struct stat st;
    snprintf(path, sizeof path, "%s%s", name, suffix);
    int fd = openat(client->server->console, path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return -1;
    if (fstat(fd, &st) || !S_ISREG(st.st_mode)) {
        close(fd);
        return -1;
    }
    *ret_size = (size_t)st.st_size;
    return fd;
}

static bool
send_file(struct client *client, const char *name)
{
    struct response response = { 200, type_of(name), .cache = "no-cache" };
    char encodings[256];
    (void)client_header(client, WSI_TOKEN_HTTP_ACCEPT_ENCODING, encodings, sizeof encodings);
    int fd = strstr(encodings, "gzip") ? open_file(client, name, ".gz", &response.size) : -1;
    response.headers = fd < 0 ? "Vary: Accept-Encoding\r\n"
                              : "Vary: Accept-Encoding\r\nContent-Encoding: gzip\r\n";
    if (fd < 0)
        fd = open_file(client, name, "", &response.size);
    if (strncmp(name, ASSETS, strlen(ASSETS)) == 0)
        response.cache = "max-age=31536000, immutable";
    if (fd >= 0)
        client_respond_file(client, &response, fd);
    return fd >= 0;
}

void
handle_file(struct client *client)
{
    const char *name = client->now.route.name;
    if (strcmp(name, "manual") == 0 || strcmp(name, "manual/") == 0) {
        client_respond(client,
                       &(struct response){ 302, "text/plain", "Location: /manual/" INDEX "\r\n" });
        return;
    }
    bool is_page = !strchr(basename(name), '.') || strcmp(name, INDEX) == 0;
    if (send_file(client, name) || (is_page && send_file(client, INDEX)))
        return;
    client_fail(client, 0, -ENOENT, "%s",
                is_page ? "the console is not installed; see \"console\" in web.conf(5)"
                        : "no such file");
}
