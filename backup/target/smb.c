/* SPDX-License-Identifier: GPL-2.0-or-later */
/* SMB 2 and 3 through libsmbclient, which has global state and no flush. */
#include "backup/target/driver.h"

#include "backup/target/listing.h"
#include "base/scope.h"

#include <dlfcn.h>
#include <errno.h>
#include <libsmbclient.h>
#include <stdio.h>
#include <string.h>

#define SLICE_BYTES ((size_t)1 << 20) /* each must be transferred within the timeout */
#define ATTRIBUTE_DIRECTORY 0x10

struct smb {
    struct driver_config *config;
    SMBCCTX *context;
};

#define LIBRARY "libsmbclient.so.0"
/* clang-format off */
#define FUNCTIONS(X) \
    X(free_context) X(getFunctionClose) X(getFunctionClosedir) \
    X(getFunctionLseek) X(getFunctionMkdir) X(getFunctionOpen) \
    X(getFunctionOpendir) X(getFunctionRead) X(getFunctionReaddirPlus) \
    X(getFunctionRename) X(getFunctionRmdir) X(getFunctionStat) \
    X(getFunctionUnlink) X(getFunctionWrite) X(getOptionUserData) \
    X(init_context) X(new_context) X(setFunctionAuthDataWithContext) \
    X(setLogCallback) X(setOptionNoAutoAnonymousLogin) X(setOptionSmbEncryptionLevel) \
    X(setOptionUseCCache) X(setOptionUserData) X(setTimeout)
/* clang-format on */

static pthread_mutex_t library_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct {
#define DECLARE(name) __typeof__(smbc_##name) *(name);
    FUNCTIONS(DECLARE)
} smbc;

/* Fills 'smbc'.  The library is loaded on first use: it brings about 100 others, which would add
 * 50 ms to every backup that does not need it. */
static bool
load_library(void)
{
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_NODELETE);
    bool complete = library;
#define LOAD(name) complete = complete && (smbc.name = dlsym(library, "smbc_" #name));
    FUNCTIONS(LOAD)
    return complete;
}

static char *
url_of(const struct smb *smb, const char *path)
{
    char full[DRIVER_PATH_SIZE];
    snprintf(full, sizeof full, "%s%s%s", smb->config->url.path, *path ? "/" : "", path);
    return target_url_format("smb", &smb->config->url, full);
}

/* Returns the error of the last call.  The library reports a broken connection as any of these. */
static int
failure(void)
{
    return !errno || errno == EINVAL || errno == EBADF ? -ENOTCONN : -errno;
}

static void
authenticate(SMBCCTX *context, const char *server, const char *share, char *domain, int domain_size,
             char *user, int user_size, char *password, int password_size)
{
    const struct credentials *credentials = smbc.getOptionUserData(context);
    (void)server;
    (void)share;

    if (*credentials->domain)
        snprintf(domain, (size_t)domain_size, "%s", credentials->domain);
    snprintf(user, (size_t)user_size, "%s", credentials->user);
    snprintf(password, (size_t)password_size, "%s", credentials->password);
}

/* The library would write to standard output. */
static void
drop_log(void *data, int level, const char *message)
{
    (void)data;
    (void)level;
    (void)message;
}

static int
stat_path(const struct smb *smb, const char *path, struct stat *status)
{
    CLEANUP_FREE char *url = url_of(smb, path);
    return smbc.getFunctionStat(smb->context)(smb->context, url, status) ? failure() : 0;
}

static int
smb_open(struct driver_config *config, void **ret_self)
{
    struct smb *smb = calloc(1, sizeof *smb);
    if (!smb)
        return -ENOMEM;
    *ret_self = smb;
    smb->config = config;
    config->lacks_flush = true;

    if (!load_library())
        return target_fail(&config->detail, -ENOPKG, "%s; install the package libsmbclient",
                           dlerror());
    SMBCCTX *context = smb->context = smbc.new_context();
    if (!context)
        return -ENOMEM;

    smbc.setLogCallback(context, NULL, drop_log);
    smbc.setOptionUserData(context, &config->credentials);
    smbc.setFunctionAuthDataWithContext(context, authenticate);
    smbc.setOptionNoAutoAnonymousLogin(context, config->credentials.user[0] != 0);
    smbc.setOptionUseCCache(context, false);
    smbc.setTimeout(context, (int)config->timeout_s * 1000);
    if (config->credentials.encrypt)
        smbc.setOptionSmbEncryptionLevel(context, SMBC_ENCRYPTLEVEL_REQUIRE);
    if (!smbc.init_context(context))
        return target_fail(&config->detail, -EIO, "libsmbclient: %m");

    struct stat status;
    int error = stat_path(smb, "", &status);
    if (error == -EPERM || error == -EACCES)
        return target_fail(&config->detail, BOT_EAUTH,
                           "wrong user name or password, or no access to the share%s",
                           config->credentials.encrypt ? ", or no encryption" : "");
    if (error == -ENOENT || error == -ENODEV)
        return target_fail(&config->detail, -ENOENT, "the share and the directory must exist");
    if (error)
        return error;
    return S_ISDIR(status.st_mode) ? 0 : -ENOTDIR;
}

static void
smb_close(void *self)
{
    struct smb *smb = self;
    if (smb->context)
        smbc.free_context(smb->context, 1);
    free(smb);
}

static SMBCFILE *
open_file(const struct smb *smb, const char *path, int flags)
{
    CLEANUP_FREE char *url = url_of(smb, path);
    return smbc.getFunctionOpen(smb->context)(smb->context, url, flags, 0600);
}

static int
smb_write(void *self, const char *path, const void *data, size_t size)
{
    const struct smb *smb = self;
    SMBCCTX *context = smb->context;
    SMBCFILE *file = open_file(smb, path, O_WRONLY | O_CREAT | O_TRUNC);
    if (!file)
        return failure();

    int error = 0;
    for (size_t done = 0; !error && done < size;) {
        ssize_t count = smbc.getFunctionWrite(context)(context, file, (const char *)data + done,
                                                       MIN_OF(size - done, SLICE_BYTES));
        if (count <= 0)
            error = count ? failure() : -EIO;
        else
            done += (size_t)count;
    }

    if (smbc.getFunctionClose(context)(context, file) && !error)
        error = failure();
    return error;
}

static int
smb_read(void *self, const char *path, uint64_t offset, void *data, size_t size)
{
    const struct smb *smb = self;
    SMBCCTX *context = smb->context;
    SMBCFILE *file = open_file(smb, path, O_RDONLY);
    if (!file)
        return failure();

    int error = 0;
    if (smbc.getFunctionLseek(context)(context, file, (off_t)offset, SEEK_SET) < 0)
        error = failure();
    for (size_t done = 0; !error && done < size;) {
        ssize_t count = smbc.getFunctionRead(context)(context, file, (char *)data + done,
                                                      MIN_OF(size - done, SLICE_BYTES));
        if (count <= 0)
            error = count ? failure() : -ENODATA;
        else
            done += (size_t)count;
    }

    (void)smbc.getFunctionClose(context)(context, file);
    return error;
}

static int
smb_rename(void *self, const char *from, const char *to)
{
    const struct smb *smb = self;
    CLEANUP_FREE char *from_url = url_of(smb, from);
    CLEANUP_FREE char *to_url = url_of(smb, to);
    SMBCCTX *context = smb->context;

    /* The library would remove the old file without telling. */
    struct stat status;
    int error = stat_path(smb, to, &status);
    if (!error)
        return -EEXIST;
    if (error != -ENOENT)
        return error;

    return smbc.getFunctionRename(context)(context, from_url, context, to_url) ? failure() : 0;
}

static int
smb_size(void *self, const char *path, uint64_t *ret_size)
{
    struct stat status;
    int error = stat_path(self, path, &status);
    if (error)
        return error;

    *ret_size = (uint64_t)status.st_size;
    return S_ISDIR(status.st_mode) ? -EISDIR : 0;
}

static int
smb_list(void *self, const char *path, struct target_listing *listing)
{
    const struct smb *smb = self;
    CLEANUP_FREE char *url = url_of(smb, path);
    SMBCCTX *context = smb->context;
    SMBCFILE *directory = smbc.getFunctionOpendir(context)(context, url);
    if (!directory)
        return failure();

    /* The whole directory has been read, so NULL is its end. */
    int error = 0;
    while (!error) {
        const struct libsmb_file_info *entry = smbc.getFunctionReaddirPlus(context)(context,
                                                                                    directory);
        if (!entry)
            break;
        error = listing_add(listing, entry->name, entry->attrs & ATTRIBUTE_DIRECTORY, entry->size);
    }

    (void)smbc.getFunctionClosedir(context)(context, directory);
    return error;
}

static int
smb_unlink(void *self, const char *path)
{
    const struct smb *smb = self;
    CLEANUP_FREE char *url = url_of(smb, path);
    return smbc.getFunctionUnlink(smb->context)(smb->context, url) ? failure() : 0;
}

static int
smb_mkdir(void *self, const char *path)
{
    const struct smb *smb = self;
    CLEANUP_FREE char *url = url_of(smb, path);
    return smbc.getFunctionMkdir(smb->context)(smb->context, url, 0700) ? failure() : 0;
}

static int
smb_rmdir(void *self, const char *path)
{
    const struct smb *smb = self;
    CLEANUP_FREE char *url = url_of(smb, path);
    return smbc.getFunctionRmdir(smb->context)(smb->context, url) ? failure() : 0;
}

const struct driver driver_smb = {
    .lock = &library_mutex,
    .open = smb_open,
    .close = smb_close,
    .write = smb_write,
    .rename = smb_rename,
    .read = smb_read,
    .size = smb_size,
    .list = smb_list,
    .unlink = smb_unlink,
    .mkdir = smb_mkdir,
    .rmdir = smb_rmdir,
};
