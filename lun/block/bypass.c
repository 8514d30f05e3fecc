/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How a bypass is switched.  The device mapper has two tables for a disk: the active one, and one that waits for the next RESUME.
 *
 *      off     active: the loop device     waiting: none
 *              LOAD    the LUN waits
 *              SUSPEND what is under way through the mount ends; new I/O is kept in the kernel
 *              'may'?  no: CLEAR, RESUME   yes: RESUME, and the loop device waits again
 *      on      active: the LUN             waiting: the loop device
 *              RESUME  the kernel waits for what is under way to the LUN, and changes the tables
 *
 * Two locks for each bypass, of bytes of the device mapper's control file, so that they end with the process:
 *
 *      turn        one RESUME at a time: held for moments, or by who switches off while the LUN answers
 *      climb       held by who switches on, from LOAD to the end.  Free, and yet something waits or is suspended: who did that has died
 *
 * A process that dies between the last two steps of switching on leaves nothing that waits.  Then who switches off loads the way back: the
 * disk's name ends with the number of its loop device, which its user keeps.
 */
#include "lun/block/bypass.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/scope.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/dm-ioctl.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <linux/major.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/sysmacros.h>

#define CONTROL       "/dev/" DM_DIR "/" DM_CONTROL_NODE
#define SECTOR        512u
#define PARAMS_BYTES  48u               /* "MAJOR:MINOR SECTOR" */
#define LOOP_TRIES    100
#define CREATE_TRIES  100
#define CREATE_WAIT_MS 20
#define DEPS_MAX      16
#define OFF_AGAIN_MS  5

/* For udev, which shall leave guests' disks alone (libdevmapper.h: DM_UDEV_DISABLE_..., and that later events are told the same). */
#define UDEV_KEEP_OUT (0x004eu << 16)

enum lock { LOCK_TURN, LOCK_CLIMB };

struct place {                          /* a target of a table */
    dev_t device;
    uint64_t bytes, offset;
};

/* --- the device mapper ---------------------------------------------------------------------------------------------------- */

static int
open_control(void)
{
    int fd = open(CONTROL, O_RDWR | O_CLOEXEC);
    return fd < 0 ? errno == ENOENT || errno == ENODEV || errno == ENXIO ? -EOPNOTSUPP : -errno : fd;
}

static void
fill(struct dm_ioctl *dm, size_t size, const char *id, uint32_t flags)
{
    memset(dm, 0, size);
    dm->version[0] = DM_VERSION_MAJOR;
    dm->data_size = (uint32_t)size;
    dm->data_start = sizeof *dm;
    dm->flags = flags | DM_SKIP_LOCKFS_FLAG;
    dm->event_nr = UDEV_KEEP_OUT;
    snprintf(dm->uuid, sizeof dm->uuid, "%s", id);
}

/* A command without a table. */
static int
run(int control, unsigned long command, const char *id, uint32_t flags, struct dm_ioctl *ret_dm)
{
    struct dm_ioctl dm;
    fill(&dm, sizeof dm, id, flags);
    if (ioctl(control, command, &dm) < 0)
        return -errno;
    if (ret_dm)
        *ret_dm = dm;
    return 0;
}

/* Has the table of 'places' wait. */
static int
load(int control, const char *id, const struct place *places, unsigned count)
{
    size_t each = ROUND_UP(sizeof(struct dm_target_spec) + PARAMS_BYTES, (size_t)8), size = sizeof(struct dm_ioctl) + count * each;
    CLEANUP_FREE uint8_t *buffer = malloc(size);
    if (!buffer)
        return -ENOMEM;
    struct dm_ioctl *dm = (struct dm_ioctl *)buffer;
    fill(dm, size, id, 0);
    dm->target_count = count;
    uint64_t at = 0;
    for (unsigned i = 0; i < count; i++) {
        struct dm_target_spec *spec = (struct dm_target_spec *)(buffer + sizeof *dm + i * each);
        *spec = (struct dm_target_spec){ .sector_start = at / SECTOR, .length = places[i].bytes / SECTOR, .next = (uint32_t)each,
                                         .target_type = "linear" };
        snprintf((char *)(spec + 1), PARAMS_BYTES, "%u:%u %llu", major(places[i].device), minor(places[i].device),
                 (unsigned long long)(places[i].offset / SECTOR));
        at += places[i].bytes;
    }
    return ioctl(control, DM_TABLE_LOAD, dm) < 0 ? -errno : 0;
}

/* The kernel's form of a number of a device, in 64 bits (huge_encode_dev()). */
static dev_t
decode_device(uint64_t device)
{
    return makedev((unsigned)((device & 0xfff00) >> 8), (unsigned)((device & 0xff) | ((device >> 12) & 0xfff00)));
}

/* The device that the active table leads to; all its pieces lead to one.  0: it has none, or was not made here. */
static int
active_device(int control, const char *id, dev_t *ret_device, struct dm_ioctl *ret_dm)
{
    struct {
        struct dm_ioctl dm;
        uint64_t deps[1 + DEPS_MAX];            /* struct dm_target_deps */
    } ask;
    fill(&ask.dm, sizeof ask, id, 0);
    if (ioctl(control, DM_TABLE_DEPS, &ask.dm) < 0)
        return -errno;
    const struct dm_target_deps *deps = (const void *)((const uint8_t *)&ask + ask.dm.data_start);
    *ret_dm = ask.dm;
    *ret_device = (ask.dm.flags & DM_BUFFER_FULL_FLAG) || deps->count != 1 ? 0 : decode_device(deps->dev[0]);
    return 0;
}

static bool
is_loop(dev_t device)
{
    return major(device) == LOOP_MAJOR;
}

/* Of what active_device() found.  A disk without a table is being made. */
static bool
leads_past(const struct dm_ioctl *dm, dev_t device)
{
    return (dm->flags & DM_ACTIVE_PRESENT_FLAG) && !is_loop(device);
}

/* Takes a lock of the bypass with the number 'dm->dev', which ends when 'control' is closed, or let_go().  False: it is another's. */
static bool
take(int control, const struct dm_ioctl *dm, enum lock lock, bool wait)
{
    struct flock what = { .l_type = F_WRLCK, .l_start = (off_t)minor(decode_device(dm->dev)) * 2 + (off_t)lock, .l_len = 1 };
    int r;
    do
        r = fcntl(control, wait ? F_OFD_SETLKW : F_OFD_SETLK, &what);
    while (r < 0 && errno == EINTR);
    return r == 0;
}

/* --- finding them --------------------------------------------------------------------------------------------------------------- */

/* The first line of a file of the kernel's.  -ENOENT: what it tells of is gone. */
static int
read_line(const char *path, char *to, size_t size)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t length = fd < 0 ? -1 : read(fd, to, size - 1);
    if (length < 0)
        return errno == ENODEV || errno == ENXIO ? -ENOENT : -errno;
    to[length] = '\0';
    to[strcspn(to, "\n")] = '\0';
    return 0;
}

/* Calls 'each' for what is in 'folder' until it returns something else than 0, and returns that; or why it cannot be read. */
static int
each_entry(const char *folder, int (*each)(void *arg, const char *name), void *arg)
{
    DIR *dir = opendir(folder);
    if (!dir)
        return -errno;
    int r = 0;
    errno = 0;
    for (const struct dirent *entry; r == 0 && (entry = readdir(dir)); errno = 0)
        if (entry->d_name[0] != '.')
            r = each(arg, entry->d_name);
    if (r == 0)
        r = -errno;
    closedir(dir);
    return r;
}

struct listing {
    const char *prefix;
    int (*each)(void *arg, const char *id);
    void *arg;
};

static int
list_disk(void *arg, const char *name)
{
    const struct listing *listing = arg;
    char path[BYPASS_ID_SIZE], id[BYPASS_ID_SIZE];
    if (strncmp(name, "dm-", 3) != 0)
        return 0;
    snprintf(path, sizeof path, "/sys/block/%.60s/dm/uuid", name);
    int err = read_line(path, id, sizeof id);
    if (err)
        return err == -ENOENT ? 0 : err;
    return strncmp(id, listing->prefix, strlen(listing->prefix)) == 0 ? listing->each(listing->arg, id) : 0;
}

int
bypass_list(const char *prefix, int (*each)(void *arg, const char *id), void *arg)
{
    struct listing listing = { prefix, each, arg };
    return each_entry("/sys/block", list_disk, &listing);
}

static int
say_yes(void *arg, const char *id)
{
    (void)arg;
    (void)id;
    return 1;
}

/* 1, 0, or why that cannot be seen. */
static int
is_there(const char *id)
{
    return bypass_list(id, say_yes, NULL);
}

/* --- on and off --------------------------------------------------------------------------------------------------------------- */

int
bypass_is_on(const char *id)
{
    struct dm_ioctl dm;
    dev_t device;
    CLEANUP_CLOSE int control = open_control();
    int err = control < 0 ? control : active_device(control, id, &device, &dm);
    if (err == -EOPNOTSUPP && is_there(id) == 0)
        err = -ENXIO;
    return err ? err : leads_past(&dm, device);
}

static uint64_t
size_of(const struct dm_ioctl *dm)
{
    dev_t device = decode_device(dm->dev);
    char path[64], sectors[32] = "";
    snprintf(path, sizeof path, "/sys/dev/block/%u:%u/size", major(device), minor(device));
    FILE *file = fopen(path, "re");
    if (file && !fgets(sectors, sizeof sectors, file))
        sectors[0] = '\0';
    if (file)
        fclose(file);
    return strtoull(sectors, NULL, 10) * SECTOR;
}

/* Has the table wait that leads to the loop device. */
static int
load_way_back(int control, const char *id, const struct dm_ioctl *dm)
{
    const char *number = strrchr(dm->name, '.');
    struct place back = { .device = makedev(LOOP_MAJOR, number ? strtoul(number + 1, NULL, 10) : 0), .bytes = size_of(dm) };
    return load(control, id, &back, 1);
}

static int
load_pieces(int control, const char *id, const struct dm_ioctl *dm, dev_t lun, const struct bypass_piece *pieces, unsigned count)
{
    uint64_t bytes = 0;
    CLEANUP_FREE struct place *places = calloc(count, sizeof *places);
    if (!places)
        return -ENOMEM;
    for (unsigned i = 0; i < count; i++) {
        places[i] = (struct place){ .device = lun, .bytes = pieces[i].bytes, .offset = pieces[i].offset };
        bytes += pieces[i].bytes;
    }
    return bytes == size_of(dm) ? load(control, id, places, count) : -EINVAL;
}

/* The new table waits: makes it the active one if 'may' still says so. */
static int
change_tables(int control, const char *id, const struct dm_ioctl *dm, bool (*may)(void *arg), void *arg)
{
    int err = run(control, DM_DEV_SUSPEND, id, DM_SUSPEND_FLAG, NULL);
    if (!take(control, dm, LOCK_TURN, true))
        err = -EIO;
    if (!err && !may(arg))
        err = -EAGAIN;
    if (err)
        (void)!run(control, DM_TABLE_CLEAR, id, 0, NULL);
    int resumed = run(control, DM_DEV_SUSPEND, id, 0, NULL);
    if (err || resumed)
        return err ? err : resumed;
    /* Without it switching off would need memory, of which there may be none then. */
    err = load_way_back(control, id, dm);
    if (err && err != -ENXIO)
        log_warn("bypass %s: the way back does not lie ready: %s", id, bot_strerror(err));
    return 0;
}

int
bypass_on(const char *id, dev_t lun, const struct bypass_piece *pieces, unsigned count, bool (*may)(void *arg), void *arg)
{
    struct dm_ioctl dm;
    dev_t device;
    CLEANUP_CLOSE int control = open_control();
    int err = control < 0 ? control : active_device(control, id, &device, &dm);
    if (err)
        return err;
    if (!is_loop(device) || !take(control, &dm, LOCK_CLIMB, false))
        return -EAGAIN;
    err = load_pieces(control, id, &dm, lun, pieces, count);
    return err ? err : change_tables(control, id, &dm, may, arg);
}

/* One step towards it; 0: it is off. */
static int
off_step(int control, const char *id)
{
    struct dm_ioctl dm;
    dev_t device;
    int err = active_device(control, id, &device, &dm);
    if (err)
        return err == -ENXIO ? 0 : err;
    if (leads_past(&dm, device)) {
        err = dm.flags & DM_INACTIVE_PRESENT_FLAG ? 0 : load_way_back(control, id, &dm);
        if (!err)
            err = run(control, DM_DEV_SUSPEND, id, 0, NULL);
        return err ? err : -EAGAIN;             /* look again */
    }
    bool left = is_loop(device) && dm.flags & (DM_SUSPEND_FLAG | DM_INACTIVE_PRESENT_FLAG);
    if (left && take(control, &dm, LOCK_CLIMB, false)) {
        (void)!run(control, DM_TABLE_CLEAR, id, 0, NULL);
        (void)!run(control, DM_DEV_SUSPEND, id, 0, NULL);
    }
    return 0;
}

/* 0: it is off, or there is none. */
static int
try_off(const char *id)
{
    struct dm_ioctl dm = { 0 };
    CLEANUP_CLOSE int control = open_control();
    int err = control < 0 ? control : run(control, DM_DEV_STATUS, id, 0, &dm);
    if (err)
        return err == -ENXIO || (err == -EOPNOTSUPP && is_there(id) == 0) ? 0 : err;
    if (!take(control, &dm, LOCK_TURN, true))
        return -ENOLCK;
    do
        err = off_step(control, id);
    while (err == -EAGAIN || err == -EINTR);
    return err;
}

void
bypass_off(const char *id)
{
    int err, told = 0;
    while ((err = try_off(id)) != 0) {
        if (err != told)
            log_err("bypass %s cannot be switched off yet: %s", id, bot_strerror(err));
        told = err;
        clock_sleep_ms(OFF_AGAIN_MS);
    }
}

/* Whether the kernel's disk 'above' uses 'below' as a path: 1, 0, or an error. */
static int
is_path(void *arg, const char *name)
{
    const dev_t *devices = arg;
    char path[BYPASS_ID_SIZE + 80], number[32], line[32];
    snprintf(number, sizeof number, "%u:%u", major(devices[1]), minor(devices[1]));
    snprintf(path, sizeof path, "/sys/dev/block/%u:%u/slaves/%.100s/dev", major(devices[0]), minor(devices[0]), name);
    int err = read_line(path, line, sizeof line);
    return err == -ENOENT ? 0 : err ? err : strcmp(line, number) == 0;
}

static int
is_above(dev_t above, dev_t below)
{
    char path[80];
    dev_t devices[] = { above, below };
    snprintf(path, sizeof path, "/sys/dev/block/%u:%u/slaves", major(above), minor(above));
    int r = each_entry(path, is_path, devices);
    return r == -ENOENT ? 0 : r;        /* a disk that consists of no others */
}

/* Who switches it on may just have been told that he may: then he has the turn, and it is on when he is through. */
static int
off_if_there(void *arg, const char *id)
{
    dev_t lun = *(const dev_t *)arg, device;
    struct dm_ioctl dm;
    CLEANUP_CLOSE int control = open_control();
    bool have_turn = false;
    int err = control < 0 ? control : 0;
    while (!err && (err = active_device(control, id, &device, &dm)) == 0) {
        bool past = leads_past(&dm, device);
        int ours = !past ? 0 : device == lun || device == 0 ? 1 : is_above(device, lun);
        if (past && ours == 0)
            ours = is_above(lun, device);
        if (ours < 0)
            return ours;
        if (ours) {
            close(control);             /* and with it the turn */
            control = -1;
            bypass_off(id);
            return 0;
        }
        if (past)
            return 0;                   /* another LUN's, which may take its time */
        if (have_turn)
            return off_step(control, id);
        have_turn = take(control, &dm, LOCK_TURN, false);
        if (!have_turn)
            clock_sleep_ms(1);
    }
    return err == -ENXIO ? 0 : err;
}

int
bypass_off_all(dev_t lun)
{
    int err = bypass_list(BYPASS_ID_PREFIX, off_if_there, &lun);
    if (err)
        log_err("whether disks of guests lead past the mount to device %u:%u cannot be seen: %s", major(lun), minor(lun), bot_strerror(err));
    return err;
}

/* --- making one --------------------------------------------------------------------------------------------------------------- */

static int
open_number(const char *name, unsigned number, int flags)
{
    char path[32];
    snprintf(path, sizeof path, "/dev/%s%u", name, number);
    int fd = open(path, flags | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

/*
 * Puts a loop device on 'file'; '*ret_number' is its number.  It goes when nobody has it open.  Returned is a descriptor that its users keep:
 * open for writing only, so QEMU, which looks among what it was given for what is open as it wants, never takes it; and locked, so udev
 * leaves it alone: nobody shall look into a guest's disk and start what he finds there, a RAID or a volume group.
 */
static int
make_loop(int file, uint32_t block_bytes, unsigned *ret_number)
{
    struct loop_config config = { .fd = (uint32_t)file, .block_size = block_bytes,
                                  .info.lo_flags = LO_FLAGS_AUTOCLEAR | LO_FLAGS_DIRECT_IO };
    CLEANUP_CLOSE int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
    if (control < 0)
        return errno == ENOENT || errno == ENODEV || errno == ENXIO ? -EOPNOTSUPP : -errno;
    for (unsigned i = 0; i < LOOP_TRIES; i++) {
        int number = ioctl(control, LOOP_CTL_GET_FREE);
        if (number < 0)
            return -errno;
        int loop = open_number("loop", (unsigned)number, O_WRONLY);
        if (loop < 0)
            return loop;
        if (flock(loop, LOCK_EX | LOCK_NB) == 0 && ioctl(loop, LOOP_CONFIGURE, &config) == 0) {
            *ret_number = (unsigned)number;
            return loop;
        }
        int err = errno;
        close(loop);
        if (err != EBUSY && err != EWOULDBLOCK)     /* else somebody was faster, or looks at it */
            return -err;
        clock_sleep_ms(1);
    }
    return -EBUSY;
}

/* The mapped device on loop device 'number', opened; from then on it goes when it is closed. */
static int
make_disk(int control, const char *id, unsigned number, struct bypass *bypass)
{
    struct dm_ioctl dm;
    fill(&dm, sizeof dm, id, 0);
    snprintf(dm.name, sizeof dm.name, "%s.%u", id, number);
    /* The kernel takes a moment to remove the one of a program that has just ended. */
    for (unsigned i = 0; ioctl(control, DM_DEV_CREATE, &dm) < 0; i++) {
        if (errno != EBUSY || i == CREATE_TRIES)
            return errno == EBUSY ? -EEXIST : -errno;
        clock_sleep_ms(CREATE_WAIT_MS);
    }
    struct place place = { .device = makedev(LOOP_MAJOR, number) };
    uint64_t bytes;
    int err = ioctl(bypass->loop, BLKGETSIZE64, &bytes) < 0 ? -errno : 0;
    place.bytes = err ? 0 : bytes;
    if (!err)
        err = load(control, id, &place, 1);
    if (!err)
        err = run(control, DM_DEV_SUSPEND, id, 0, NULL);
    if (!err)           /* QEMU 9.1 and later take only descriptors whose O_DIRECT is as it wants */
        bypass->writes = open_number("dm-", minor(decode_device(dm.dev)), O_RDWR | O_DIRECT);
    if (!err)
        bypass->reads = open_number("dm-", minor(decode_device(dm.dev)), O_RDONLY | O_DIRECT);
    if (!err)
        err = bypass->writes < 0 ? bypass->writes : bypass->reads < 0 ? bypass->reads : 0;
    int removed = run(control, DM_DEV_REMOVE, id, DM_DEFERRED_REMOVE, NULL);
    return err ? err : removed;
}

int
bypass_make(const char *id, int file, uint32_t block_bytes, struct bypass *ret_bypass)
{
    struct bypass bypass = BYPASS_NONE;
    unsigned number = 0;
    CLEANUP_CLOSE int control = open_control();
    bypass.loop = control < 0 ? control : make_loop(file, block_bytes, &number);
    int err = bypass.loop < 0 ? bypass.loop : make_disk(control, id, number, &bypass);
    if (err)
        bypass_close(&bypass);
    else
        *ret_bypass = bypass;
    return err;
}

void
bypass_close(struct bypass *bypass)
{
    int *const fds[] = { &bypass->writes, &bypass->reads, &bypass->loop };
    for (unsigned i = 0; i < ARRAY_SIZE(fds); i++) {
        if (*fds[i] >= 0)
            close(*fds[i]);
        *fds[i] = -1;
    }
}
