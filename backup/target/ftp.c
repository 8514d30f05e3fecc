/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * FTP and FTPS through libcurl.
 *
 * Reply 550 stands for most failures.  It is returned as -ENOENT, which request.c verifies.
 * All paths on the server are absolute, which makes FTP's working directory irrelevant.
 */
#include "backup/target/driver.h"

#include "backup/target/listing.h"
#include "backup/target/stall.h"
#include "base/clock.h"
#include "base/scope.h"

#include <ctype.h>
#include <curl/curl.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define POLL_MS 10
#define IMPLICIT_TLS_PORT 990
#define NO_TLS_REUSE 522
#define LISTING_BYTES_MAX ((size_t)512 << 20) /* a full disk of 62 TiB has 2 million packs */

struct remote {
    struct driver_config *config;
    CURL *curl;
    CURLM *multi; /* holds the connection */
    bool lacks_mlsd;
    char root[2 * TARGET_URL_MAX];
    uint64_t last_size; /* of the last file that was looked up; see remote_read() */
    /* The request in progress: */
    struct curl_slist *commands;
    char message[CURL_ERROR_SIZE];
    char reply[200];  /* the last line from the server */
    char caveat[200]; /* a line of a positive reply that says that the listing is incomplete */
    struct stall stall;
    bool uploading;
};

struct buffer {
    char *data;
    size_t size; /* of 'data' */
    size_t done; /* bytes transferred */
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

    /* Pure-FTPd: "226 Output truncated to N matches".  vsftpd: "226 Transfer done (but ...)". */
    if (remote->reply[0] == '1')
        remote->caveat[0] = 0; /* the transfer begins: that was the greeting */
    else if (strcasestr(remote->reply, " truncated") || strstr(remote->reply, "failed to open"))
        memcpy(remote->caveat, remote->reply, sizeof remote->caveat);
    remote->stall.active_ms = clock_now_ms();
    return one * count;
}

/* Discards what arrives until the server closes, or the transfer counts as stalled. */
static void
await_close(const struct remote *remote, curl_socket_t fd)
{
    uint64_t until_ms = remote->stall.active_ms + remote->stall.limit_ms;
    struct pollfd watch = { .fd = fd, .events = POLLIN };
    char unread[4096];

    for (uint64_t now_ms = clock_now_ms(); now_ms < until_ms; now_ms = clock_now_ms()) {
        if (TEMP_FAILURE_RETRY(poll(&watch, 1, (int)(until_ms - now_ms))) <= 0)
            return;
        if (recv(fd, unread, sizeof unread, MSG_DONTWAIT) <= 0)
            return;
    }
}

/* A TLS 1.3 server sends session tickets that libcurl does not read during an upload.  Closing the
 * socket then resets the connection and loses the end of the file, so the server closes first. */
static int
close_socket(void *arg, curl_socket_t fd)
{
    const struct remote *remote = arg;
    bool accepted = remote->uploading && remote->reply[0] == '1'; /* "150 Ok to send data" */
    if (accepted && remote->config->url.kind == TARGET_FTPS && shutdown(fd, SHUT_WR) == 0)
        await_close(remote, fd);
    return close(fd);
}

static void
set_login(const struct remote *remote)
{
    const struct credentials *credentials = &remote->config->credentials;
    CURL *curl = remote->curl;

    if (*credentials->user) {
        curl_easy_setopt(curl, CURLOPT_USERNAME, credentials->user);
        curl_easy_setopt(curl, CURLOPT_PASSWORD, credentials->password);
    }
    if (remote->config->url.kind == TARGET_FTPS)
        curl_easy_setopt(curl, CURLOPT_USE_SSL, (long)CURLUSESSL_ALL);
    if (*credentials->ca_file) {
        curl_easy_setopt(curl, CURLOPT_CAINFO, credentials->ca_file);
        curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
    }
}

/* Prepares a request for 'path', which 'suffix' "/" marks as a directory. */
static void
begin(struct remote *remote, const char *path, const char *suffix)
{
    const struct driver_config *config = remote->config;
    bool implicit = config->url.kind == TARGET_FTPS && config->url.port == IMPLICIT_TLS_PORT;
    const char *scheme = implicit ? "ftps" : "ftp";
    char full[DRIVER_PATH_SIZE];
    CURL *curl = remote->curl;
    snprintf(full, sizeof full, "/%s/%s%s", remote->root, path, *path ? suffix : "");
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
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, discard);
    curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, keep_reply);
    curl_easy_setopt(curl, CURLOPT_HEADERDATA, remote);
    curl_easy_setopt(curl, CURLOPT_FTP_FILEMETHOD, (long)CURLFTPMETHOD_NOCWD);
    curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, 512L << 10);
    curl_easy_setopt(curl, CURLOPT_UPLOAD_BUFFERSIZE, 1L << 20);
    set_login(remote);
}

/* Adds a command to the request.  Returns 0 or -ENOMEM. */
static int
add_command(struct remote *remote, const char *command, const char *path)
{
    char line[DRIVER_PATH_SIZE + 16];
    snprintf(line, sizeof line, "%s %s/%s", command, remote->root, path);

    struct curl_slist *longer = curl_slist_append(remote->commands, line);
    if (!longer)
        curl_slist_free_all(remote->commands);
    remote->commands = longer;
    return longer ? 0 : -ENOMEM;
}

/* The code of the last reply; 0 if there was none. */
static long
status_of(const struct remote *remote)
{
    return strtol(remote->reply, NULL, 10);
}

/* For negative replies; RFC 959, section 4.2. */
static int
translate_reply(const struct remote *remote)
{
    switch (status_of(remote)) {
    case 421:
    case 425:
    case 426:
    case NO_TLS_REUSE:
        return -ENOTCONN;
    case 450: /* busy; not -EIO, which stands for unreadable data */
        return -EREMOTEIO;
    case 451:
        return remote->uploading ? -ENOTCONN : -EIO; /* see remote_write() */
    case 452:
    case 552:
        return -ENOSPC;
    case 500:
    case 502:
    case 504:
        return -ENOTSUP;
    case 521:
    case 550:
    case 553:
        return -ENOENT;
    case 530:
    case 532:
        return -EACCES;
    default:
        return -EIO;
    }
}

static int
translate(const struct remote *remote, CURLcode code)
{
    if (status_of(remote) == 421)
        return -ENOTCONN;

    switch (code) {
    case CURLE_OPERATION_TIMEDOUT:
    case CURLE_ABORTED_BY_CALLBACK:
        return -ETIMEDOUT;
    case CURLE_LOGIN_DENIED:
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_USE_SSL_FAILED:
    case CURLE_SSL_CACERT_BADFILE:
        return BOT_EAUTH;
    case CURLE_REMOTE_FILE_NOT_FOUND: /* the last reply may be that to an ABOR */
        return -ENOENT;
    case CURLE_FTP_COULDNT_RETR_FILE:
        return status_of(remote) >= 400 ? translate_reply(remote) : -EIO;
    case CURLE_BAD_DOWNLOAD_RESUME:
    case CURLE_RANGE_ERROR:
        return -ENODATA;
    case CURLE_WRITE_ERROR:
    case CURLE_OUT_OF_MEMORY:
        return -ENOMEM;
    default:
        return status_of(remote) >= 400 ? translate_reply(remote) : -ENOTCONN;
    }
}

/* Not curl_easy_perform(): while an FTP data connection is set up, libcurl at times watches no
 * socket, and that function then sleeps for a second. */
static CURLcode
transfer(const struct remote *remote)
{
    int running = 0;
    CURLMcode code = curl_multi_add_handle(remote->multi, remote->curl);
    while (!code) {
        code = curl_multi_perform(remote->multi, &running);
        if (code || !running)
            break;
        code = curl_multi_poll(remote->multi, NULL, 0, POLL_MS, NULL);
    }

    const CURLMsg *message = code ? NULL : curl_multi_info_read(remote->multi, &running);
    CURLcode result = message ? message->data.result : CURLE_OUT_OF_MEMORY;
    curl_multi_remove_handle(remote->multi, remote->curl);
    return result;
}

static const char *
detail_of(const struct remote *remote, CURLcode code, int error)
{
    if (code == CURLE_LOGIN_DENIED)
        return "wrong user name, password or key";
    if (code == CURLE_USE_SSL_FAILED)
        return "the server does not offer TLS";
    if (error == -ETIMEDOUT)
        return "";

    if (remote->reply[0] == '4' || remote->reply[0] == '5')
        return remote->reply;
    return remote->message[0] ? remote->message : curl_easy_strerror(code);
}

/* Carries out the request that begin() has prepared, and frees its commands. */
static int
perform(struct remote *remote)
{
    remote->message[0] = remote->reply[0] = remote->caveat[0] = 0;
    stall_watch(&remote->stall, remote->curl, remote->config->timeout_s);
    curl_easy_setopt(remote->curl, CURLOPT_QUOTE, remote->commands);

    CURLcode code = transfer(remote);
    /* vsftpd requires a TLS session ticket, and an unused data connection has spent ours. */
    if (status_of(remote) == NO_TLS_REUSE && !remote->uploading && !remote->stall.moved) {
        curl_easy_setopt(remote->curl, CURLOPT_FRESH_CONNECT, 1L);
        code = transfer(remote);
    }

    curl_easy_setopt(remote->curl, CURLOPT_QUOTE, NULL);
    curl_slist_free_all(remote->commands);
    remote->commands = NULL;

    /* To libcurl some negative replies are a success, such as 450 to a listing. */
    if (code == CURLE_OK && status_of(remote) < 400)
        return 0;
    int error = translate(remote, code);
    return target_fail(&remote->config->detail, error, "%s", detail_of(remote, code, error));
}

/* With a "*" before the command, libcurl keeps the connection after a negative reply. */
static int
run_command(struct remote *remote, const char *command, const char *path)
{
    begin(remote, "", "/");
    curl_easy_setopt(remote->curl, CURLOPT_NOBODY, 1L);
    int error = add_command(remote, command, path);
    if (error)
        return error;
    return perform(remote);
}

/* --- operations ------------------------------------------------------------------------------- */

static int
file_size(struct remote *remote, const char *path, uint64_t *ret_size)
{
    /* Some servers refuse SIZE in ASCII mode, which libcurl selects for listings. */
    remote->commands = curl_slist_append(NULL, "TYPE I");
    if (!remote->commands)
        return -ENOMEM;
    int error = run_command(remote, "*SIZE", path);
    if (error)
        return error;

    if (strncmp(remote->reply, "213 ", 4) != 0 || !isdigit((unsigned char)remote->reply[4]))
        return target_fail(&remote->config->detail, BOT_EPROTO, "SIZE: %s", remote->reply);
    *ret_size = remote->last_size = strtoull(remote->reply + 4, NULL, 10);
    return 0;
}

/* Servers differ in what SIZE says of a directory. */
static int
remote_size(void *self, const char *path, uint64_t *ret_size)
{
    int error = run_command(self, "*CWD", path);
    if (!error)
        return -EISDIR;
    if (error != -ENOENT || !*path)
        return error;
    return file_size(self, path, ret_size);
}

/* As usual for FTP, the URL's path starts in the login directory, unless it begins with "//". */
static int
find_ftp_root(struct remote *remote)
{
    begin(remote, "", "/");
    curl_easy_setopt(remote->curl, CURLOPT_NOBODY, 1L);
    int error = perform(remote);
    if (error)
        return error;

    const char *path = remote->config->url.path;
    const char *home = NULL;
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
    config->lacks_flush = true;

    remote->curl = curl_easy_init();
    if (!remote->curl)
        return -ENOMEM;
    remote->multi = curl_multi_init();
    if (!remote->multi)
        return -ENOMEM;

    int error = find_ftp_root(remote);
    if (!error)
        error = run_command(remote, "*CWD", "");
    if (error == -ENOENT)
        target_fail(&config->detail, error, "the target directory must exist and be accessible");
    return error;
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
    struct buffer buffer = { .data = (char *)data, .size = size };
    int error = upload(remote, path, &buffer);
    if (error != -ENOTCONN || !buffer.done)
        return error;

    /* vsftpd reports a full disk only by breaking off the transfer.  A second attempt tells that
     * from a lost connection. */
    error = run_command(remote, "*DELE", path);
    if (error && error != -ENOENT)
        return error;
    error = upload(remote, path, &buffer);

    struct target_error cause = remote->config->detail;
    if (error == -ENOTCONN && buffer.done && file_size(remote, path, &(uint64_t){ 0 }) == 0)
        return target_fail(&remote->config->detail, -ENOSPC,
                           "presumably: the server responds, but broke off the upload twice: %s",
                           cause.text);
    return error;
}

static int
remote_rename(void *self, const char *from, const char *to)
{
    int error = add_command(self, "RNFR", from);
    if (error)
        return error;
    return run_command(self, "*RNTO", to);
}

static int
remote_read(void *self, const char *path, uint64_t offset, void *data, size_t size)
{
    struct remote *remote = self;
    struct buffer buffer = { .data = data, .size = size };
    char range[48];
    snprintf(range, sizeof range, "%" PRIu64 "-%" PRIu64, offset, offset + size - 1);

    begin(remote, path, "");
    /* A range ends an FTP session, so none is sent for what seems to be the whole file.  If it is
     * longer after all, to_buffer() stops the download. */
    if (offset || size != remote->last_size)
        curl_easy_setopt(remote->curl, CURLOPT_RANGE, range);
    curl_easy_setopt(remote->curl, CURLOPT_WRITEFUNCTION, to_buffer);
    curl_easy_setopt(remote->curl, CURLOPT_WRITEDATA, &buffer);

    int error = perform(remote);
    if (buffer.done == size) /* servers differ in how they end a partial download */
        return 0;

    uint64_t total = 0;
    if (error == -ENOTCONN && file_size(remote, path, &total) == 0 && total < offset + size)
        return -ENODATA;
    return error ? error : -ENODATA;
}

/* Lists the working directory: a path as an argument could be taken for a pattern, and some
 * servers list a missing one as empty. */
static int
fetch_listing(struct remote *remote, const char *command, const char *path, struct buffer *buffer)
{
    buffer->done = 0;
    begin(remote, path, "/");
    curl_easy_setopt(remote->curl, CURLOPT_FTP_FILEMETHOD, (long)CURLFTPMETHOD_SINGLECWD);
    curl_easy_setopt(remote->curl, CURLOPT_CUSTOMREQUEST, command);
    curl_easy_setopt(remote->curl, CURLOPT_WRITEFUNCTION, to_growing_buffer);
    curl_easy_setopt(remote->curl, CURLOPT_WRITEDATA, buffer);

    int error = perform(remote);
    if (error)
        return error;

    bool is_complete = !*remote->caveat && (status_of(remote) == 226 || status_of(remote) == 250);
    if (is_complete)
        return 0;
    return target_fail(&remote->config->detail, -EIO,
                       "the listing is incomplete; check the server's limits and permissions: %s",
                       *remote->caveat ? remote->caveat : remote->reply);
}

/* Some servers refuse NLST in an empty directory.  A LIST without output proves that case. */
static int
fetch_names(struct remote *remote, const char *path, struct buffer *buffer)
{
    int error = fetch_listing(remote, "NLST", path, buffer);
    if (buffer->done || (status_of(remote) != 450 && status_of(remote) != 550))
        return error;

    int list_error = fetch_listing(remote, "LIST", path, buffer);
    if (list_error)
        return list_error;
    return buffer->done ? error : 0;
}

static int
remote_list(void *self, const char *path, struct target_listing *listing)
{
    struct remote *remote = self;
    /* libcurl skips its own CWD if it believes that it is there already. */
    int error = run_command(remote, "*CWD", path);
    if (error)
        return error;

    struct buffer buffer = { 0 };
    bool by_name = remote->lacks_mlsd;
    if (!by_name) {
        error = fetch_listing(remote, "MLSD", path, &buffer);
        remote->lacks_mlsd = error == -ENOTSUP;
        by_name = status_of(remote) >= 500 && !buffer.done; /* 550: the command may be disabled */
    }
    if (by_name)
        error = fetch_names(remote, path, &buffer);
    if (error == -ENOENT && !*path) /* the root exists */
        error = -EACCES;

    if (!error) {
        enum listing_format format = by_name ? LISTING_NLST : LISTING_MLSD;
        error = listing_parse(listing, format, buffer.data, buffer.done);
        if (error == BOT_EPROTO)
            target_fail(&remote->config->detail, error, "the listing is malformed or cut off");
    }
    free(buffer.data);
    return error;
}

static int
remote_unlink(void *self, const char *path)
{
    return run_command(self, "*DELE", path);
}

static int
remote_mkdir(void *self, const char *path)
{
    return run_command(self, "*MKD", path);
}

/* A server on Windows cannot remove its working directory. */
static int
remote_rmdir(void *self, const char *path)
{
    int error = add_command(self, "*CWD", "");
    if (error)
        return error;
    return run_command(self, "*RMD", path);
}

const struct driver driver_ftp = {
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
