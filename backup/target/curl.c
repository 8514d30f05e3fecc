/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * FTP, FTPS and SFTP through libcurl.
 *
 * These protocols have one answer for most failures ("550", "Failure").  So a refusal is first
 * -EACCES, and further requests then find out whether something was missing or already there.
 * All paths on the server are absolute, which makes FTP's working directory irrelevant.
 */
#include "backup/target/driver.h"

#include "backup/target/listing.h"
#include "base/clock.h"
#include "base/scope.h"

#include <curl/curl.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define POLL_MS 10
#define IMPLICIT_TLS_PORT 990
#define LISTING_BYTES_MAX ((size_t)128 << 20)
#define SYSTEM_KNOWN_HOSTS "/etc/ssh/ssh_known_hosts"

struct remote {
    struct driver_config *config;
    CURL *curl;
    CURLM *multi; /* holds the connection */
    bool sftp;
    char root[2 * TARGET_URL_MAX];
    uint64_t last_size; /* that size() has returned */
    /* The request in progress: */
    struct curl_slist *commands;
    char message[CURL_ERROR_SIZE];
    char reply[200]; /* the last line from an FTP server */
    curl_off_t moved;
    uint64_t active_ms;
    bool uploading;
};

struct buffer {
    char *data;
    size_t size, done;
};

/* --- requests --------------------------------------------------------------------------------- */

static size_t
discard(char *data, size_t one, size_t count, void *arg)
{
    (void)data;
    (void)arg;
    return one * count;
}

static size_t
keep_reply(char *data, size_t one, size_t count, void *arg)
{
    struct remote *remote = arg;
    snprintf(remote->reply, sizeof remote->reply, "%.*s", (int)(one * count), data);
    remote->reply[strcspn(remote->reply, "\r\n")] = 0;
    remote->active_ms = clock_now_ms();
    return one * count;
}

static int
watch_progress(void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
               curl_off_t up)
{
    struct remote *remote = arg;
    (void)down_total;
    (void)up_total;
    if (down + up != remote->moved)
        remote->active_ms = clock_now_ms();
    remote->moved = down + up;
    return clock_now_ms() - remote->active_ms > remote->config->timeout_s * 1000ULL;
}

/* A TLS 1.3 server sends session tickets that libcurl does not read during an upload.  Closing the
 * socket then resets the connection and loses the end of the file, so wait for the server to close.
 */
static int
close_socket(void *arg, curl_socket_t fd)
{
    const struct remote *remote = arg;
    uint64_t until_ms = remote->active_ms + remote->config->timeout_s * 1000ULL, now_ms;
    struct pollfd watch = { fd, POLLIN };
    char unread[4096];
    bool accepted = remote->uploading && remote->reply[0] == '1'; /* "150 Ok to send data" */
    if (accepted && remote->config->url.kind == TARGET_FTPS && !shutdown(fd, SHUT_WR))
        while ((now_ms = clock_now_ms()) < until_ms &&
               TEMP_FAILURE_RETRY(poll(&watch, 1, (int)(until_ms - now_ms))) > 0 &&
               recv(fd, unread, sizeof unread, MSG_DONTWAIT) > 0)
            continue;
    return close(fd);
}

static void
set_login(const struct remote *remote)
{
    const struct credentials *credentials = &remote->config->credentials;
    CURL *curl = remote->curl;
    bool with_key = remote->sftp && *credentials->key_file;
    if (*credentials->user) {
        curl_easy_setopt(curl, CURLOPT_USERNAME, credentials->user);
        curl_easy_setopt(curl, with_key ? CURLOPT_KEYPASSWD : CURLOPT_PASSWORD,
                         credentials->password);
    }
    if (remote->config->url.kind == TARGET_FTPS)
        curl_easy_setopt(curl, CURLOPT_USE_SSL, (long)CURLUSESSL_ALL);
    if (*credentials->ca_file) {
        curl_easy_setopt(curl, CURLOPT_CAINFO, credentials->ca_file);
        curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
    }
    if (!remote->sftp)
        return;
    curl_easy_setopt(curl, CURLOPT_SSH_KNOWNHOSTS,
                     *credentials->known_hosts ? credentials->known_hosts : SYSTEM_KNOWN_HOSTS);
    curl_easy_setopt(curl, CURLOPT_SSH_AUTH_TYPES,
                     with_key ? (long)CURLSSH_AUTH_PUBLICKEY
                              : (long)(CURLSSH_AUTH_PASSWORD | CURLSSH_AUTH_KEYBOARD));
    if (with_key)
        curl_easy_setopt(curl, CURLOPT_SSH_PRIVATE_KEYFILE, credentials->key_file);
}

/* Prepares a request for 'path', which 'suffix' "/" marks as a directory. */
static void
begin(struct remote *remote, const char *path, const char *suffix)
{
    const struct driver_config *config = remote->config;
    bool implicit = config->url.kind == TARGET_FTPS && config->url.port == IMPLICIT_TLS_PORT;
    const char *scheme = remote->sftp ? "sftp" : implicit ? "ftps" : "ftp";
    char full[DRIVER_PATH_SIZE];
    CURL *curl = remote->curl;
    snprintf(full, sizeof full, "%s%s/%s%s", remote->sftp ? "" : "/", remote->root, path,
             *path ? suffix : "");
    CLEANUP_FREE char *url = target_url_format(scheme, &config->url, full);
    curl_easy_reset(curl);
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, remote->message);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, (long)config->timeout_s);
    curl_easy_setopt(curl, CURLOPT_SERVER_RESPONSE_TIMEOUT, (long)config->timeout_s);
    curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(curl, CURLOPT_CLOSESOCKETFUNCTION, close_socket);
    curl_easy_setopt(curl, CURLOPT_CLOSESOCKETDATA, remote);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, watch_progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, remote);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, discard);
    curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, keep_reply);
    curl_easy_setopt(curl, CURLOPT_HEADERDATA, remote);
    curl_easy_setopt(curl, CURLOPT_FTP_FILEMETHOD, (long)CURLFTPMETHOD_NOCWD);
    curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, 512L << 10);
    curl_easy_setopt(curl, CURLOPT_UPLOAD_BUFFERSIZE, 1L << 20);
    curl_easy_setopt(curl, CURLOPT_NEW_FILE_PERMS, 0600L);
    curl_easy_setopt(curl, CURLOPT_NEW_DIRECTORY_PERMS, 0700L);
    set_login(remote);
}

/* Adds a command to the request; 'second' may be NULL.  Returns 0 or -ENOMEM. */
static int
add_command(struct remote *remote, const char *command, const char *first, const char *second)
{
    char line[4 * DRIVER_PATH_SIZE], root[2 * sizeof remote->root];
    const char *quote = remote->sftp ? "\"" : "";
    size_t length = 0;
    for (const char *at = remote->root; *at; at++) {
        if (remote->sftp && strchr("\"\\", *at))
            root[length++] = '\\';
        root[length++] = *at;
    }
    root[length] = 0;
    length = (size_t)snprintf(line, sizeof line, "%s %s%s/%s%s", command, quote, root, first,
                              quote);
    if (second)
        snprintf(line + length, sizeof line - length, " \"%s/%s\"", root, second);
    struct curl_slist *longer = curl_slist_append(remote->commands, line);
    if (!longer)
        curl_slist_free_all(remote->commands);
    remote->commands = longer;
    return longer ? 0 : -ENOMEM;
}

static int
translate(const struct remote *remote, CURLcode code)
{
    long status = 0;
    curl_easy_getinfo(remote->curl, CURLINFO_RESPONSE_CODE, &status);
    if (status == 421)
        return -ENOTCONN;
    if (status == 452 || status == 552)
        return -ENOSPC;
    switch (code) {
    case CURLE_OPERATION_TIMEDOUT:
    case CURLE_ABORTED_BY_CALLBACK:
        return -ETIMEDOUT;
    case CURLE_LOGIN_DENIED:
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_USE_SSL_FAILED:
    case CURLE_SSL_CACERT_BADFILE:
        return BOT_EAUTH;
    case CURLE_REMOTE_FILE_NOT_FOUND:
        return -ENOENT;
    case CURLE_REMOTE_DISK_FULL:
        return -ENOSPC;
    case CURLE_BAD_DOWNLOAD_RESUME:
    case CURLE_RANGE_ERROR:
        return -ENODATA;
    case CURLE_QUOTE_ERROR:
    case CURLE_REMOTE_ACCESS_DENIED:
    case CURLE_UPLOAD_FAILED:
    case CURLE_FTP_COULDNT_RETR_FILE:
        return -EACCES;
    case CURLE_SSH: /* SSH_FX_FAILURE is an answer; anything else is the connection */
        return strstr(remote->message, "Operation failed (4/") ? -EACCES : -ENOTCONN;
    case CURLE_WRITE_ERROR:
        return -EFBIG;
    case CURLE_OUT_OF_MEMORY:
        return -ENOMEM;
    default:
        return -ENOTCONN;
    }
}

/* Not curl_easy_perform(): while an FTP data connection is set up, libcurl at times watches no
 * socket, and that function then sleeps for a second. */
static CURLcode
transfer(const struct remote *remote)
{
    int running = 0;
    CURLMcode code = curl_multi_add_handle(remote->multi, remote->curl);
    while (!code && !(code = curl_multi_perform(remote->multi, &running)) && running)
        code = curl_multi_poll(remote->multi, NULL, 0, POLL_MS, NULL);
    const CURLMsg *message = code ? NULL : curl_multi_info_read(remote->multi, &running);
    CURLcode result = message ? message->data.result : CURLE_OUT_OF_MEMORY;
    curl_multi_remove_handle(remote->multi, remote->curl);
    return result;
}

static int
perform(struct remote *remote)
{
    remote->message[0] = remote->reply[0] = 0;
    remote->moved = 0;
    remote->active_ms = clock_now_ms();
    curl_easy_setopt(remote->curl, CURLOPT_QUOTE, remote->commands);
    CURLcode code = transfer(remote);
    curl_easy_setopt(remote->curl, CURLOPT_QUOTE, NULL);
    curl_slist_free_all(remote->commands);
    remote->commands = NULL;
    if (code == CURLE_OK)
        return 0;
    int error = translate(remote, code);
    const char *text = remote->reply[0] >= '4' && remote->reply[0] <= '5' ? remote->reply
                       : remote->message[0]                               ? remote->message
                                            : curl_easy_strerror(code);
    if (remote->sftp && code == CURLE_PEER_FAILED_VERIFICATION)
        text = "the server's host key is unknown or has changed: check the known-hosts file";
    else if (code == CURLE_LOGIN_DENIED)
        text = "wrong user name, password or key";
    else if (code == CURLE_USE_SSL_FAILED)
        text = "the server does not offer TLS";
    else if (error == -ETIMEDOUT)
        text = "";
    return target_fail(&remote->config->detail, error, "%s", text);
}

static int
run_command(struct remote *remote, const char *command, const char *first, const char *second)
{
    begin(remote, "", "/");
    curl_easy_setopt(remote->curl, CURLOPT_NOBODY, 1L);
    int error = add_command(remote, command, first, second);
    return error ? error : perform(remote);
}

/* --- finding out why -------------------------------------------------------------------------- */

static int
remote_size(void *self, const char *path, uint64_t *ret_size)
{
    struct remote *remote = self;
    curl_off_t size = -1;
    begin(remote, path, "");
    curl_easy_setopt(remote->curl, CURLOPT_NOBODY, 1L);
    int error = perform(remote);
    if (error)
        return error;
    curl_easy_getinfo(remote->curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &size);
    if (size < 0 && !remote->sftp) /* with SFTP, an empty file has no size */
        return target_fail(&remote->config->detail, -ENOTSUP, "the server has no SIZE command");
    *ret_size = remote->last_size = size < 0 ? 0 : (uint64_t)size;
    return 0;
}

/* Returns 0 if the file exists, or the directory if 'is_directory'; -ENOENT; or another error.
 * Keeps the text of the failure that is being looked into. */
static int
probe(struct remote *remote, const char *path, bool is_directory)
{
    struct target_error detail = remote->config->detail;
    uint64_t size;
    int error;
    if (!is_directory) {
        error = remote_size(remote, path, &size);
    } else if (remote->sftp) {
        begin(remote, path, "/");
        curl_easy_setopt(remote->curl, CURLOPT_DIRLISTONLY, 1L);
        error = perform(remote);
    } else {
        error = run_command(remote, "CWD", path, NULL);
        error = error == -EACCES ? -ENOENT : error;
    }
    if (!error || error == -ENOENT)
        remote->config->detail = detail;
    return error;
}

/* Returns the last name of 'path'. */
static const char *
split_path(const char *path, char parent[DRIVER_PATH_SIZE])
{
    const char *slash = strrchr(path, '/');
    snprintf(parent, DRIVER_PATH_SIZE, "%.*s", slash ? (int)(slash - path) : 0, path);
    return slash ? slash + 1 : path;
}

static int
probe_parent(struct remote *remote, const char *path)
{
    char parent[DRIVER_PATH_SIZE];
    split_path(path, parent);
    return probe(remote, parent, true);
}

/* --- operations ------------------------------------------------------------------------------- */

/* As usual for FTP, the URL's path starts in the login directory, unless it begins with "//". */
static int
find_ftp_root(struct remote *remote)
{
    const char *path = remote->config->url.path, *home = NULL;
    begin(remote, "", "/");
    curl_easy_setopt(remote->curl, CURLOPT_NOBODY, 1L);
    int error = perform(remote);
    if (error)
        return error;
    curl_easy_getinfo(remote->curl, CURLINFO_FTP_ENTRY_PATH, &home);
    bool absolute = strncmp(path, "//", 2) == 0;
    if (absolute || !home || *home != '/' || !home[1])
        home = "";
    snprintf(remote->root, sizeof remote->root, "%.1000s%s", home, path + absolute);
    return 0;
}

static int
remote_open(struct driver_config *config, void **ret_self)
{
    struct remote *remote = calloc(1, sizeof *remote);
    if (!remote)
        return -ENOMEM;
    *ret_self = remote;
    remote->config = config;
    remote->sftp = config->url.kind == TARGET_SFTP;
    if (remote->sftp && !*config->credentials.user)
        return target_fail(&config->detail, BOT_ECONFIG,
                           "SFTP needs a credentials file with a user");
    if (!(remote->curl = curl_easy_init()) || !(remote->multi = curl_multi_init()))
        return -ENOMEM;
    if (remote->sftp)
        snprintf(remote->root, sizeof remote->root, "%s", config->url.path);
    int error = remote->sftp ? 0 : find_ftp_root(remote);
    return error ? error : probe(remote, "", true);
}

static void
remote_close(void *self)
{
    struct remote *remote = self;
    curl_easy_cleanup(remote->curl);
    curl_multi_cleanup(remote->multi);
    free(remote);
}

static size_t
from_buffer(char *to, size_t one, size_t count, void *arg)
{
    struct buffer *buffer = arg;
    size_t size = MIN_OF(one * count, buffer->size - buffer->done);
    if (size)
        memcpy(to, buffer->data + buffer->done, size);
    buffer->done += size;
    return size;
}

static size_t
to_buffer(char *from, size_t one, size_t count, void *arg)
{
    struct buffer *buffer = arg;
    size_t size = MIN_OF(one * count, buffer->size - buffer->done);
    memcpy(buffer->data + buffer->done, from, size);
    buffer->done += size;
    return size;
}

static size_t
to_growing_buffer(char *from, size_t one, size_t count, void *arg)
{
    struct buffer *buffer = arg;
    size_t needed = buffer->done + one * count + 1;
    if (needed > buffer->size) {
        char *grown = needed > LISTING_BYTES_MAX ? NULL : realloc(buffer->data, 2 * needed);
        if (!grown)
            return 0;
        buffer->data = grown;
        buffer->size = 2 * needed;
    }
    buffer->data[needed - 1] = 0;
    return to_buffer(from, one, count, arg);
}

static int
upload(struct remote *remote, const char *path, struct buffer *buffer)
{
    buffer->done = 0;
    begin(remote, path, "");
    curl_easy_setopt(remote->curl, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(remote->curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)buffer->size);
    curl_easy_setopt(remote->curl, CURLOPT_READFUNCTION, from_buffer);
    curl_easy_setopt(remote->curl, CURLOPT_READDATA, buffer);
    remote->uploading = true;
    int error = perform(remote);
    remote->uploading = false;
    return error;
}

static int
remote_write(void *self, const char *path, const void *data, size_t size)
{
    struct remote *remote = self;
    struct buffer buffer = { (char *)data, size, 0 };
    int error = upload(remote, path, &buffer);
    if (error == -EACCES && probe_parent(remote, path) == -ENOENT)
        return -ENOENT;
    if (error != -ENOTCONN || !buffer.done)
        return error;
    /* vsftpd and OpenSSH report a full disk only by breaking off the transfer. */
    error = upload(remote, path, &buffer);
    struct target_error cause = remote->config->detail;
    if (error == -ENOTCONN && buffer.done && probe(remote, path, false) == 0)
        return target_fail(&remote->config->detail, -ENOSPC,
                           "presumably: the server responds, but broke off the upload twice: %s",
                           cause.text);
    return error;
}

static int
remote_rename(void *self, const char *from, const char *to)
{
    struct remote *remote = self;
    int error = remote->sftp ? run_command(remote, "rename", from, to)
                             : add_command(remote, "RNFR", from, NULL);
    if (!error && !remote->sftp)
        error = run_command(remote, "RNTO", to, NULL);
    if (error == -EACCES && probe(remote, to, false) == 0 && probe(remote, from, false) == 0)
        return -EEXIST;
    return error;
}

static int
remote_read(void *self, const char *path, uint64_t offset, void *data, size_t size)
{
    struct remote *remote = self;
    struct buffer buffer = { data, size, 0 };
    char range[48];
    snprintf(range, sizeof range, "%" PRIu64 "-%" PRIu64, offset, offset + size - 1);
    begin(remote, path, "");
    /* A range ends an FTP session.  If this is not the whole file after all, to_buffer() stops it.
     */
    if (offset || size != remote->last_size)
        curl_easy_setopt(remote->curl, CURLOPT_RANGE, range);
    curl_easy_setopt(remote->curl, CURLOPT_WRITEFUNCTION, to_buffer);
    curl_easy_setopt(remote->curl, CURLOPT_WRITEDATA, &buffer);
    int error = perform(remote);
    if (buffer.done == size) /* servers differ in how they end a partial download */
        return 0;
    uint64_t total = 0;
    if (error == -ENOTCONN && remote_size(remote, path, &total) == 0 && total < offset + size)
        return -ENODATA;
    if (error == -ENOENT && !remote->sftp && remote_size(remote, path, &total) == 0)
        return -EACCES;
    return error ? error : -ENODATA;
}

static int
fetch_listing(struct remote *remote, const char *path, struct target_listing *listing)
{
    struct buffer buffer = { 0 };
    /* Some FTP servers list a missing directory as empty. */
    int error = remote->sftp ? 0 : probe(remote, path, true);
    if (error)
        return error;
    begin(remote, path, "/");
    curl_easy_setopt(remote->curl, CURLOPT_FTP_FILEMETHOD, (long)CURLFTPMETHOD_SINGLECWD);
    curl_easy_setopt(remote->curl, CURLOPT_WRITEFUNCTION, to_growing_buffer);
    curl_easy_setopt(remote->curl, CURLOPT_WRITEDATA, &buffer);
    error = perform(remote);
    if (!error && strstr(remote->reply, "failed to open directory")) /* a success, to vsftpd */
        error = -EACCES;
    if (!error && (error = listing_parse(listing, buffer.data)) == BOT_EPROTO)
        target_fail(&remote->config->detail, error, "unknown format of the directory listing");
    free(buffer.data);
    return error;
}

/* To FTP a directory without access is missing, unless its parent lists it. */
static int
remote_list(void *self, const char *path, struct target_listing *listing)
{
    char parent[DRIVER_PATH_SIZE];
    const char *name = split_path(path, parent);
    int error = fetch_listing(self, path, listing);
    if (error != -ENOENT || !*path)
        return error;
    error = fetch_listing(self, parent, listing);
    for (size_t i = 0; !error && i < listing->count; i++)
        if (strcmp(listing->entries[i].name, name) == 0)
            return listing->entries[i].is_directory ? -EACCES : -ENOTDIR;
    return error ? error : -ENOENT;
}

static int
remote_unlink(void *self, const char *path)
{
    struct remote *remote = self;
    int error = run_command(remote, remote->sftp ? "rm" : "DELE", path, NULL);
    int found = error == -EACCES ? probe(remote, path, false) : 0;
    return found ? found : error;
}

static int
remote_mkdir(void *self, const char *path)
{
    struct remote *remote = self;
    const char *command = remote->sftp ? "mkdir" : "MKD";
    int error = run_command(remote, command, path, NULL);
    /* A lock may be released between the refusal and the probe, so try again. */
    for (unsigned round = 0; error == -EACCES && round < 3; round++) {
        int found = probe(remote, path, true);
        if (found != -ENOENT)
            return found ? found : -EEXIST;
        if ((found = probe_parent(remote, path)))
            return found;
        error = run_command(remote, command, path, NULL);
    }
    return error;
}

static int
remote_rmdir(void *self, const char *path)
{
    struct remote *remote = self;
    struct target_listing listing = { 0 };
    int error = run_command(remote, remote->sftp ? "rmdir" : "RMD", path, NULL);
    if (error != -EACCES)
        return error;
    error = remote_list(remote, path, &listing);
    if (!error)
        error = listing.count ? -ENOTEMPTY : -EACCES;
    target_listing_free(&listing);
    return error;
}

const struct driver driver_curl = {
    .open = remote_open,
    .close = remote_close,
    .write = remote_write,
    .rename = remote_rename,
    .read = remote_read,
    .size = remote_size,
    .list = remote_list,
    .unlink = remote_unlink,
    .mkdir = remote_mkdir,
    .rmdir = remote_rmdir,
};
