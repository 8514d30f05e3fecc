/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/secret.h"

#include "base/text.h"

#include <errno.h>
#include <sys/random.h>

int
migration_secret_new(char to[MIGRATION_SECRET_SIZE])
{
    uint8_t bytes[(MIGRATION_SECRET_SIZE - 1) / 2];
    ssize_t got = getrandom(bytes, sizeof bytes, 0);
    if (got != (ssize_t)sizeof bytes)
        return got < 0 ? -errno : -EIO;
    text_hex(bytes, sizeof bytes, to);
    return 0;
}

/* TLS 1.2, because the other end may be the QEMU of an older release.  That reads and writes in
 * different threads, which is unsafe with the automatic rekeying of TLS 1.3.  GnuTLS has no AES-GCM
 * with ECDHE-PSK, so the key exchange is plain PSK.  The key is random, and used only once. */
#define PRIORITY "NORMAL:%SERVER_PRECEDENCE:-VERS-TLS1.3:-KX-ALL:+PSK:-CIPHER-ALL"

const char *
migration_secret_priority_for(bool aes)
{
    return aes ? PRIORITY ":+AES-256-GCM:+CHACHA20-POLY1305" : PRIORITY ":+CHACHA20-POLY1305";
}

const char *
migration_secret_priority(void)
{
#if defined(__x86_64__)
    return migration_secret_priority_for(__builtin_cpu_supports("aes") && __builtin_cpu_supports("pclmul"));
#else
    return migration_secret_priority_for(false);
#endif
}
