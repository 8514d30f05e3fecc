/* SPDX-License-Identifier: GPL-2.0-or-later */
/* botella-watchdog DEVICE FOLDER: feeds the host watchdog for mount.botella; see watchdog.h. */
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/process.h"
#include "base/scope.h"
#include "vmfs/mount/harden.h"
#include "vmfs/mount/watchdog.h"

#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <linux/watchdog.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#define CLASS "/sys/class/watchdog/"
#define MODPROBE_MS 30000

/* Returns whether there is any mount.botella, and the earliest deadline. */
static bool
read_deadlines(DIR *folder, uint64_t *ret_deadline_ms)
{
    bool any = false;

    *ret_deadline_ms = WATCHDOG_NEVER;
    rewinddir(folder);
    for (const struct dirent *entry; (entry = readdir(folder));) {
        if (strncmp(entry->d_name, WATCHDOG_PREFIX, strlen(WATCHDOG_PREFIX)) != 0)
            continue;

        CLEANUP_CLOSE int fd = openat(dirfd(folder), entry->d_name, O_RDONLY | O_CLOEXEC);
        uint64_t deadline_ms;
        if (fd >= 0 && !watchdog_is_locked(fd)) {
            unlinkat(dirfd(folder), entry->d_name, 0);
            continue;
        }

        /* A deadline that cannot be read counts as missed. */
        if (pread(fd, &deadline_ms, sizeof deadline_ms, 0) != sizeof deadline_ms)
            deadline_ms = 0;
        *ret_deadline_ms = MIN_OF(*ret_deadline_ms, deadline_ms);
        any = true;
    }
    return any;
}

/* Fails for a driver with nowayout.  "V" is the magic close of the kernel's watchdog API. */
static bool
disarm(int device)
{
    if (ioctl(device, WDIOC_SETOPTIONS, &(int){ WDIOS_DISABLECARD }))
        return false;
    return write(device, "V", 1) == 1;
}

/* After SIGTERM, the mounts that remain start another feeder. */
static void
feed(int device, int timeout_s, DIR *folder, const sigset_t *terminate)
{
    const struct timespec period = { .tv_nsec = WATCHDOG_PERIOD_MS * (long)NS_PER_MS };
    bool starving = false;
    bool may_leave = true; /* false once the device has refused to be disarmed */
    bool terminated = false;

    for (;;) {
        uint64_t deadline_ms;
        bool needed = read_deadlines(folder, &deadline_ms);
        bool late = clock_now_ms() + (uint64_t)timeout_s * 1000 > deadline_ms;

        if (!late && may_leave && (!needed || terminated)) {
            if (disarm(device))
                return;
            may_leave = false;
        }

        if (!late)
            (void)ioctl(device, WDIOC_KEEPALIVE, 0);
        if (late && !starving)
            log_console("a mount.botella has stalled: unless it continues, the watchdog resets "
                        "this host in %d s",
                        timeout_s);
        starving = late;

        terminated |= sigtimedwait(terminate, NULL, &period) > 0;
    }
}

static const char *
hint_for(int error)
{
    if (error == ENOENT)
        return "; load the driver of this host's watchdog";
    if (error == EBUSY)
        return "; another program uses it, such as systemd with RuntimeWatchdogSec";
    return "";
}

/* Returns the descriptor, or -1 after a message. */
static int
open_device(const char *path, int *ret_timeout_s)
{
    struct watchdog_info info;
    int device = open(path, O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    if (device < 0) {
        int error = errno;
        fprintf(stderr, "cannot open the watchdog %s: %s%s\n", path, strerror(error),
                hint_for(error));
        return -1;
    }

    *ret_timeout_s = WATCHDOG_TIMEOUT_S;
    if (ioctl(device, WDIOC_GETSUPPORT, &info)) {
        fprintf(stderr, "%s is not a watchdog device\n", path);
    } else if (ioctl(device, WDIOC_SETTIMEOUT, ret_timeout_s) ||
               *ret_timeout_s > WATCHDOG_TIMEOUT_MAX_S) {
        fprintf(stderr, "the watchdog %s does not accept a timeout of %d s; use another one\n",
                path, WATCHDOG_TIMEOUT_S);
        (void)disarm(device);
    } else {
        return device;
    }
    close(device);
    return -1;
}

/* Once opened, such a device resets the host even if we find that it does not suit. */
static bool
has_no_way_out(const char *folder)
{
    char path[PATH_MAX];
    CLEANUP_FREE char *text = NULL;
    size_t size;

    snprintf(path, sizeof path, "%s/nowayout", folder);
    return file_read(path, PATH_MAX, &text, &size) == 0 && text[0] == '1';
}

static int
open_first(char path[PATH_MAX], int *ret_timeout_s)
{
    glob_t found = { 0 };
    int device = -1;

    (void)glob(CLASS "watchdog*", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && device < 0; i++) {
        snprintf(path, PATH_MAX, "/dev/%s", found.gl_pathv[i] + strlen(CLASS));
        if (has_no_way_out(found.gl_pathv[i]))
            fprintf(stderr, "%s cannot be disarmed, and is used only if it is named;\n", path);
        else
            device = open_device(path, ret_timeout_s);
    }
    globfree(&found);
    return device;
}

static bool
load_softdog(void)
{
    char program[] = "/sbin/modprobe", module[] = "softdog";
    CLEANUP_FREE char *output = NULL;
    int status = 0;

    if (access("/sys/module/softdog", F_OK) == 0)
        return false; /* it has been tried */

    int error = process_run((char *[]){ program, module, NULL }, MODPROBE_MS, &output, &status);
    if (error || status)
        fprintf(stderr, "modprobe softdog has failed;\n");
    return !error && !status;
}

/* As open_device(), for WATCHDOG_ANY.  'path' gets the device's name. */
static int
open_any(char path[PATH_MAX], int *ret_timeout_s)
{
    int device = open_first(path, ret_timeout_s);
    if (device < 0 && load_softdog())
        device = open_first(path, ret_timeout_s);
    if (device < 0)
        fprintf(stderr, "this host has no usable watchdog\n");
    return device;
}

static void
detach(void)
{
    CLEANUP_CLOSE int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        dup2(null, fd);

    setsid();
    log_open("botella-watchdog", false, false);
    harden();
    if (chdir("/") || sched_setscheduler(0, SCHED_RR, &(struct sched_param){ .sched_priority = 1 }))
        log_info("no real-time priority: %s", strerror(errno));
}

/* The folder's lock lets one start at a time, so that a locked feeder file means an open device. */
static int
run(const char *wanted, DIR *folder)
{
    char path[PATH_MAX];
    sigset_t terminate;
    int timeout_s;

    sigemptyset(&terminate);
    sigaddset(&terminate, SIGTERM);
    sigaddset(&terminate, SIGINT);
    sigprocmask(SIG_SETMASK, &terminate, NULL);

    CLEANUP_CLOSE int feeder = openat(dirfd(folder), WATCHDOG_FEEDER, O_RDWR | O_CLOEXEC);
    if (feeder < 0 || flock(dirfd(folder), LOCK_EX)) {
        perror("cannot lock the watchdog's folder");
        return 1;
    }
    if (fcntl(feeder, F_OFD_SETLK, &(struct flock){ .l_type = F_WRLCK }))
        return 0; /* another feeder runs */

    snprintf(path, sizeof path, "%s", wanted);
    CLEANUP_CLOSE int device = strcmp(wanted, WATCHDOG_ANY) == 0 ? open_any(path, &timeout_s)
                                                                 : open_device(path, &timeout_s);
    if (device < 0)
        return 1;
    pid_t child = fork();
    if (child < 0) {
        perror("cannot start botella-watchdog");
        (void)disarm(device);
        return 1;
    }
    if (child > 0)
        return 0;

    flock(dirfd(folder), LOCK_UN);
    detach();
    log_note("watchdog %s is armed, with a timeout of %d s", path, timeout_s);
    feed(device, timeout_s, folder, &terminate);

    log_note("watchdog %s is disarmed", path);
    log_close();
    return 0;
}

int
main(int argc, char **argv)
{
    DIR *folder = argc == 3 ? opendir(argv[2]) : NULL;
    if (!folder) {
        fprintf(stderr, "botella-watchdog is started by mount.botella\n");
        return 2;
    }

    int code = run(argv[1], folder);
    closedir(folder);
    return code;
}
