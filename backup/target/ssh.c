/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/target/ssh.h"

#include "backup/target/known_hosts.h"
#include "base/file.h"
#include "base/scope.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define DEFAULT_PORT 22
#define SYSTEM_KNOWN_HOSTS "/etc/ssh/ssh_known_hosts"
#define KNOWN_HOSTS_BYTES_MAX ((size_t)64 << 20)

/* In order of preference.  libssh2 has the SHA-2 signatures of RSA from version 1.11 on. */
static const struct key_type {
    const char *name;
    const char *algorithms; /* NULL: as the name */
} key_types[] = {
    { "ssh-ed25519" },
    { "ecdsa-sha2-nistp256" },
    { "ecdsa-sha2-nistp384" },
    { "ecdsa-sha2-nistp521" },
    { "ssh-rsa", "rsa-sha2-512,rsa-sha2-256,ssh-rsa" },
    { "ssh-dss" },
};

/* Why no host key was accepted, in ascending order of importance. */
enum rejection { NO_ENTRY = 1, NO_ALGORITHM, CHANGED, REVOKED };

static const char *const rejection_texts[] = {
    [NO_ENTRY] = "the server's host key is not in",
    [NO_ALGORITHM] = "no common cipher, or no usable host key (RSA needs libssh2 1.11) in",
    [CHANGED] = "the server's host key has changed: it differs from the one in",
    [REVOKED] = "the server's host key is revoked in",
};

static unsigned
port_of(const struct ssh *ssh)
{
    return ssh->config->url.port ? ssh->config->url.port : DEFAULT_PORT;
}

int
ssh_lost(const struct ssh *ssh)
{
    char *text;
    int code = libssh2_session_last_error(ssh->session, &text, NULL, 0);
    shutdown(ssh->fd, SHUT_RDWR);
    if (code == LIBSSH2_ERROR_TIMEOUT || code == LIBSSH2_ERROR_SOCKET_TIMEOUT)
        return -ETIMEDOUT;
    return target_fail(&ssh->config->detail, -ENOTCONN, "%s", text);
}

/* Returns a socket, or an error. */
static int
connect_address(const struct addrinfo *address, unsigned timeout_s)
{
    const struct timeval timeout = { .tv_sec = timeout_s };
    const int on = 1;
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;

    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout); /* limits connect() */
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);

    if (connect(fd, address->ai_addr, address->ai_addrlen) == 0)
        return fd;
    int error = errno == EINPROGRESS ? -ETIMEDOUT : -errno;
    close(fd);
    return error;
}

static int
connect_socket(struct ssh *ssh)
{
    struct driver_config *config = ssh->config;
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
    struct addrinfo *addresses;
    char port[16];
    snprintf(port, sizeof port, "%u", port_of(ssh));
    int code = getaddrinfo(config->url.host, port, &hints, &addresses);
    if (code)
        return target_fail(&config->detail, -ENOTCONN, "cannot resolve %s: %s", config->url.host,
                           gai_strerror(code));

    for (const struct addrinfo *at = addresses; at && ssh->fd < 0; at = at->ai_next)
        ssh->fd = connect_address(at, config->timeout_s);
    freeaddrinfo(addresses);

    if (ssh->fd >= 0)
        return 0;
    if (ssh->fd == -ETIMEDOUT)
        return -ETIMEDOUT;
    return target_fail(&config->detail, -ENOTCONN, "%s", bot_strerror(ssh->fd));
}

/* Connects if the server has a known key of this type.  Returns 0, a rejection or an error. */
static int
try_key_type(struct ssh *ssh, const char *known_hosts, const struct key_type *type)
{
    ssh_end(ssh);
    ssh->session = libssh2_session_init_ex(NULL, NULL, NULL, &ssh->config->credentials);
    if (!ssh->session)
        return -ENOMEM;

    /* A key that matches none tells, before connecting, whether there is an entry of this type. */
    struct known_host_query query = {
        .host = ssh->config->url.host,
        .port = port_of(ssh),
        .type = type->name,
        .key = "",
        .key_size = 1,
    };
    if (known_hosts_find(ssh->session, known_hosts, &query) == KNOWN_HOST_ABSENT)
        return NO_ENTRY;
    if (libssh2_session_method_pref(ssh->session, LIBSSH2_METHOD_HOSTKEY,
                                    type->algorithms ? type->algorithms : type->name))
        return NO_ALGORITHM;

    libssh2_session_set_timeout(ssh->session, ssh->config->timeout_s * 1000L);
    int error = connect_socket(ssh);
    if (error)
        return error;
    int code = libssh2_session_handshake(ssh->session, ssh->fd);
    if (code == LIBSSH2_ERROR_KEX_FAILURE)
        return NO_ALGORITHM;
    if (code)
        return ssh_lost(ssh);

    query.key = libssh2_session_hostkey(ssh->session, &query.key_size, NULL);
    if (!query.key)
        return ssh_lost(ssh);
    enum known_host found = known_hosts_find(ssh->session, known_hosts, &query);
    if (found == KNOWN_HOST_MATCH)
        return 0;
    return found == KNOWN_HOST_REVOKED ? REVOKED : CHANGED;
}

static int
connect_known_server(struct ssh *ssh)
{
    struct driver_config *config = ssh->config;
    const char *own = config->credentials.known_hosts;
    const char *path = *own ? own : SYSTEM_KNOWN_HOSTS;
    CLEANUP_FREE char *text = NULL;
    size_t size;
    int error = file_read(path, KNOWN_HOSTS_BYTES_MAX, &text, &size);
    if (error && error != -ENOENT)
        return target_fail(&config->detail, BOT_EAUTH, "cannot read the host keys in %s: %s", path,
                           bot_strerror(error));

    int rejection = NO_ENTRY;
    for (size_t i = 0; !error && rejection != REVOKED && i < ARRAY_SIZE(key_types); i++) {
        int result = try_key_type(ssh, text, &key_types[i]);
        if (result <= 0)
            return result;
        rejection = MAX_OF(rejection, result);
    }

    return target_fail(&config->detail, BOT_EAUTH,
                       "%s %s; get the key with ssh-keyscan -t ed25519 -p %u %s, and verify its "
                       "fingerprint",
                       rejection_texts[rejection], path, port_of(ssh), config->url.host);
}

static void
answer_prompt(const char *name, int name_size, const char *instruction, int instruction_size,
              int count, const LIBSSH2_USERAUTH_KBDINT_PROMPT *prompts,
              LIBSSH2_USERAUTH_KBDINT_RESPONSE *responses, void **arg)
{
    const struct credentials *credentials = *arg;
    (void)name;
    (void)name_size;
    (void)instruction;
    (void)instruction_size;
    (void)prompts;
    if (count != 1)
        return;

    responses->text = strdup(credentials->password);
    if (responses->text)
        responses->length = (unsigned)strlen(credentials->password);
}

/* Returns a code of libssh2. */
static int
authenticate(LIBSSH2_SESSION *session, const struct credentials *credentials, const char *methods)
{
    const char *user = credentials->user;
    const char *password = credentials->password;
    unsigned user_size = (unsigned)strlen(user);
    if (*credentials->key_file)
        return libssh2_userauth_publickey_fromfile_ex(session, user, user_size, NULL,
                                                      credentials->key_file, password);

    int code = LIBSSH2_ERROR_AUTHENTICATION_FAILED;
    if (strstr(methods, "password"))
        code = libssh2_userauth_password_ex(session, user, user_size, password,
                                            (unsigned)strlen(password), NULL);
    if (code == LIBSSH2_ERROR_AUTHENTICATION_FAILED && strstr(methods, "keyboard-interactive"))
        code = libssh2_userauth_keyboard_interactive_ex(session, user, user_size, answer_prompt);
    return code;
}

static int
log_in(struct ssh *ssh)
{
    const struct credentials *credentials = &ssh->config->credentials;
    const char *methods = libssh2_userauth_list(ssh->session, credentials->user,
                                                (unsigned)strlen(credentials->user));
    if (!methods)
        return libssh2_userauth_authenticated(ssh->session) ? 0 : ssh_lost(ssh);

    switch (authenticate(ssh->session, credentials, methods)) {
    case 0:
        return 0;
    case LIBSSH2_ERROR_TIMEOUT:
    case LIBSSH2_ERROR_SOCKET_TIMEOUT:
    case LIBSSH2_ERROR_SOCKET_SEND:
    case LIBSSH2_ERROR_SOCKET_RECV:
        return ssh_lost(ssh);
    case LIBSSH2_ERROR_FILE:
        return target_fail(&ssh->config->detail, BOT_EAUTH,
                           "cannot read the key file %s, or its passphrase is wrong",
                           credentials->key_file);
    default:
        return target_fail(&ssh->config->detail, BOT_EAUTH, "wrong user name, password or key");
    }
}

static void
init_library(void)
{
    libssh2_init(0);
}

int
ssh_begin(struct ssh *ssh, struct driver_config *config)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    *ssh = (struct ssh){ .config = config, .fd = -1 };
    if (!*config->credentials.user)
        return target_fail(&config->detail, BOT_ECONFIG,
                           "SFTP needs a credentials file with a user");

    pthread_once(&once, init_library);
    int error = connect_known_server(ssh);
    if (error)
        return error;
    return log_in(ssh);
}

void
ssh_end(struct ssh *ssh)
{
    if (ssh->session && libssh2_userauth_authenticated(ssh->session))
        libssh2_session_disconnect(ssh->session, "done");
    if (ssh->fd >= 0)
        shutdown(ssh->fd, SHUT_RDWR);
    if (ssh->session)
        libssh2_session_free(ssh->session);
    scope_close(&ssh->fd);
    *ssh = (struct ssh){ .config = ssh->config, .fd = -1 };
}
