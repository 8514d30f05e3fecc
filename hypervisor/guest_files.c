/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "hypervisor/guest_files.h"

#include "base/array_time.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/loop.h"
#include "base/read_batch.h"
#include "base/scope.h"
#include "base/text.h"
#include "hypervisor/conf/guest_paths.h"
#include "hypervisor/files/guest_folder.h"
#include "hypervisor/files/guest_restore.h"
#include "hypervisor/guest_priv.h"
#include "hypervisor/monitor/guest_live.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

#define WRONG_BYTES 4096
#define FOREIGN_LOOK_MS 700
#define BATCH_GUESTS 8      /* a read batch expires */

_Static_assert(READ_BATCH_QEMU_UID == QEMU_USER_ID, "mount.botella recognizes QEMU by it");
_Static_assert(READ_BATCH_ZONE_UID_FIRST == QEMU_ZONE_USER_FIRST && READ_BATCH_ZONE_UIDS == QEMU_ZONE_USERS, "and by these");
_Static_assert(GUEST_NAME_SIZE == 64, "new_look() cuts names there");

/* Somebody who waits for volumes. */
struct looking {
    struct looking *next;
    struct guest_host *host;
    uint64_t id;
    struct guest_look *seen;
    size_t open;                        /* volumes that have not answered */
    char (*waits_for)[GUEST_PATH_SIZE]; /* they; "" = has answered */
    size_t asked;
    uint64_t until_ms;                  /* in array time */
    uint64_t batch_ns;                  /* 0: none */
    qb_loop_timer_handle timer;
    void (*done)(void *arg);
    void *arg;
};

/* What a volume's thread has to do.  It knows its looking by number only: that one may have given up. */
struct look_job {
    struct guest_host *host;
    uint64_t id;
    size_t place;                       /* in waits_for */
    char volume[GUEST_PATH_SIZE];
    char (*names)[GUEST_NAME_SIZE];     /* NULL: all */
    size_t name_count;
    uint64_t batch_ns;
    struct guest_look *seen;
};

enum work_kind {
    WORK_ORDERED,                       /* later work, but for WORK_ALONE, must see its result */
    WORK_LISTING,
    WORK_GUEST,
    WORK_ALONE,
};

struct files_work {
    struct files_work *next;            /* of the host, until done() was called */
    struct guest_host *host;
    char volume[GUEST_PATH_SIZE];
    char name[GUEST_NAME_SIZE];         /* of the guest, for WORK_GUEST */
    enum work_kind kind;
    bool ended;
    struct worker *worker;              /* NULL: it waits for earlier WORK_ORDERED */
    struct worker *alone;               /* its own thread, if it has one */
    void (*work)(void *arg), (*done)(void *arg, int error), (*drop)(void *arg);
    void *arg;
};

/* --- on the volume's thread ---------------------------------------------------------------------------------------------- */

static struct guest_look *
new_look(struct guest_look **list, const char *volume, const char *name)
{
    struct guest_look *look = calloc(1, sizeof *look);
    if (!look)
        return NULL;
    snprintf(look->volume, sizeof look->volume, "%s", volume);
    snprintf(look->name, sizeof look->name, "%.63s", name);
    look->next = *list;
    *list = look;
    return look;
}

/* The disk of a guest counts as locked on every host but the one that runs it. */
static bool
is_used_elsewhere(const char *path)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    return fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) && errno == EWOULDBLOCK;
}

/* Every look at a disk that another host uses is slow.  With dozens of them the volume would seem
 * not to respond, and such a guest is not about to be started here: so the rest is left out. */
static void
look_at_disks(struct guest_look *look, const char *directory)
{
    char path[GUEST_PATH_SIZE * 3];
    struct stat st;
    uint64_t begin_ms = clock_now_ms();
    for (unsigned n = 0; n < GUEST_DISKS_MAX && !look->cut_short; n++) {
        if (!look->conf.disks[n].present)
            continue;
        if (guest_disk_path(directory, &look->conf, n, path, sizeof path))
            continue;
        char unfinished[PATH_MAX];
        bool restoring = stat(path, &st) != 0;
        if (restoring && stat(guest_restore_path(directory, GUEST_RESTORE_DATA, look->conf.disks[n].file, unfinished), &st))
            continue;
        look->disks[n] = (struct guest_look_disk){ .there = true, .restoring = restoring, .size_bytes = (uint64_t)st.st_size,
                                                   .used_bytes = (uint64_t)st.st_blocks * 512 };
        look->cut_short = clock_now_ms() - begin_ms > FOREIGN_LOOK_MS && is_used_elsewhere(path);
    }
}

static void
look_at(struct guest_look *look)
{
    char directory[GUEST_PATH_SIZE * 2], path[GUEST_PATH_SIZE * 2 + 16], wrong[WRONG_BYTES] = "";
    struct guest_conf_text text = { wrong, sizeof wrong, 0 };
    struct guest_conf_report report = { guest_conf_collect, &text };
    struct stat st;
    snprintf(directory, sizeof directory, "%s/vms/%s", look->volume, look->name);
    look->error = stat(directory, &st) ? -errno : S_ISDIR(st.st_mode) ? 0 : -ENOENT;
    if (look->error)
        return;
    snprintf(path, sizeof path, "%s/" GUEST_CONF_NAME, directory);
    look->conf_error = guest_conf_read(path, &report, &look->conf);
    look->wrong = wrong[0] ? strdup(wrong) : NULL;
    if (!look->conf_error)
        look_at_disks(look, directory);
}

/* For a guest that may be started next. */
static void
look_closely(struct guest_look *look)
{
    char directory[GUEST_PATH_SIZE * 2], why[GUEST_WHY_SIZE];
    look_at(look);
    if (look->error || look->cut_short)
        return;
    snprintf(directory, sizeof directory, "%s/vms/%s", look->volume, look->name);
    for (unsigned n = 0; n < GUEST_DISKS_MAX && !look->conf_error && !look->not_raw; n++)
        if (guest_folder_check_disk(directory, &look->conf, n, why, sizeof why))
            look->not_raw = strdup(why);
    look->restart = guest_folder_for_restart(directory, look->name, look->conf_error ? NULL : &look->conf);
}

static void
look_at_all(struct look_job *job)
{
    char path[GUEST_PATH_SIZE + 8];
    snprintf(path, sizeof path, "%s/vms", job->volume);
    DIR *directory = opendir(path);
    if (!directory && errno != ENOENT) {
        struct guest_look *look = new_look(&job->seen, job->volume, "");
        if (look)
            look->error = -errno;
    }
    size_t count = 0;
    for (struct dirent *entry; directory && count < GUEST_LIST_MAX && (entry = readdir(directory)) != NULL;) {
        struct guest_look *look = text_check_name(entry->d_name) ? NULL : new_look(&job->seen, job->volume, entry->d_name);
        if (look) {
            if (count % BATCH_GUESTS == 0)
                read_batch_begin(job->volume);
            look_at(look);
            count++;
        }
    }
    if (directory)
        closedir(directory);
}

/* The configuration does not change while there are volumes. */
static void
touch(const struct guest_host *host, const char *volume)
{
    if (host->config.touching)
        host->config.touching(host->config.context, volume);
}

static void
job_work(void *arg)
{
    struct look_job *job = arg;
    if (!job->names)
        look_at_all(job);
    for (size_t i = 0; i < job->name_count; i++) {
        struct guest_look *look = text_check_name(job->names[i]) ? NULL : new_look(&job->seen, job->volume, job->names[i]);
        if (i % BATCH_GUESTS == 0)
            read_batch_begin(job->volume);
        if (i == 0 && job->batch_ns)
            read_batch_join(job->volume, job->batch_ns);
        if (look) {
            read_batch_guest(job->volume, look->name);
            look_closely(look);
        }
    }
    read_batch_end(job->volume);
}

static void
looks_free(struct guest_look *list)
{
    for (struct guest_look *next; list; list = next) {
        next = list->next;
        free(list->wrong);
        free(list->not_raw);
        free(list->restart);
        free(list);
    }
}

static void
job_drop(void *arg)
{
    struct look_job *job = arg;
    looks_free(job->seen);
    free(job->names);
    free(job);
}

/* --- on the loop --------------------------------------------------------------------------------------------------------- */

/* All have answered, or the time is up. */
static void
looking_end(struct looking *looking)
{
    struct guest_host *host = looking->host;
    struct looking **link = &host->lookings;
    while (*link != looking)
        link = &(*link)->next;
    *link = looking->next;
    (void)qb_loop_timer_del(host->loop, looking->timer);
    for (size_t i = 0; i < looking->asked; i++) {
        if (!looking->waits_for[i][0])
            continue;
        struct guest_look *look = new_look(&looking->seen, looking->waits_for[i], "");
        if (look)
            look->error = -ETIMEDOUT;
        log_warn("volume %s does not respond: its guests cannot be listed", looking->waits_for[i]);
    }
    for (const struct guest_look *look = looking->seen; look; look = look->next) {
        struct guest *guest = look->error || look->conf_error ? NULL : guest_find(host, look->name);
        if (guest && !strcmp(guest->volume, look->volume))
            guest_live_follow(guest, &look->conf);
    }
    const struct guest_look *before = host->looks;
    bool looked = host->looked;
    host->looks = looking->seen;
    host->looked = true;
    looking->done(looking->arg);
    host->looks = before;
    host->looked = looked;
    looks_free(looking->seen);
    free(looking->waits_for);
    free(looking);
}

static void
job_done(void *arg, int error)
{
    struct look_job *job = arg;
    struct looking *looking = error ? NULL : job->host->lookings;
    while (looking && looking->id != job->id)
        looking = looking->next;
    if (looking) {
        struct guest_look **last = &job->seen;
        while (*last)
            last = &(*last)->next;
        *last = looking->seen;
        looking->seen = job->seen;
        job->seen = NULL;
        looking->waits_for[job->place][0] = '\0';
        looking->open--;
    }
    if (looking && !looking->open)
        looking_end(looking);
}

static void
on_late(void *arg)
{
    struct looking *looking = arg;
    uint64_t left_ms = looking->open ? array_time_left_ms(looking->until_ms) : 0;
    if (!left_ms || qb_loop_timer_add(looking->host->loop, QB_LOOP_MED, left_ms * NS_PER_MS, looking, on_late, &looking->timer))
        looking_end(looking);
}

static int submit_work(struct guest_host *host, const char *volume, enum work_kind kind,
                       const char *name, void (*work)(void *arg),
                       void (*done)(void *arg, int error), void (*drop)(void *arg), void *arg);

/* Asks one volume; without memory for that it is as if it did not answer. */
static void
ask_volume(struct looking *looking, struct guest_volume *volume, const char *const *names, size_t name_count)
{
    size_t place = looking->asked++;
    snprintf(looking->waits_for[place], sizeof looking->waits_for[place], "%s", volume->mountpoint);
    struct look_job *job = calloc(1, sizeof *job);
    if (job && names)
        job->names = calloc(name_count + 1, sizeof *job->names);
    if (!job || (names && !job->names)) {
        free(job);
        return;
    }
    job->host = looking->host;
    job->id = looking->id;
    job->place = place;
    job->batch_ns = looking->batch_ns;
    job->name_count = names ? name_count : 0;
    snprintf(job->volume, sizeof job->volume, "%s", volume->mountpoint);
    for (size_t i = 0; i < job->name_count; i++)
        snprintf(job->names[i], sizeof job->names[i], "%s", names[i]);
    if (submit_work(looking->host, volume->mountpoint, names ? WORK_GUEST : WORK_LISTING,
                    names ? job->names[0] : NULL, job_work, job_done, job_drop, job))
        job_drop(job);
    else
        looking->open++;
}

static int
begin_look(struct guest_host *host, const char *volume, const char *const *names, size_t name_count, uint64_t batch_ns,
           void (*done)(void *arg), void *arg)
{
    size_t count = 0;
    for (struct guest_volume *v = host->volumes; v; v = v->next)
        count++;
    struct looking *looking = calloc(1, sizeof *looking);
    if (!looking)
        return -ENOMEM;
    *looking = (struct looking){ .host = host, .id = ++host->look_id, .batch_ns = batch_ns, .done = done, .arg = arg };
    looking->waits_for = calloc(count + 1, sizeof *looking->waits_for);
    int error = looking->waits_for ? 0 : -ENOMEM;
    bool any = false;
    for (struct guest_volume *v = host->volumes; v; v = v->next)
        any = any || !volume || !strcmp(volume, v->mountpoint);
    /* With nobody to ask it ends in the loop's next turn. */
    uint64_t look_ms = !any ? 0 : host->config.look_ms ? host->config.look_ms : GUEST_LOOK_MS;
    looking->until_ms = array_time_ms() + look_ms;
    if (!error)
        error = qb_loop_timer_add(host->loop, QB_LOOP_MED, look_ms * NS_PER_MS, looking, on_late, &looking->timer);
    if (error) {
        free(looking->waits_for);
        free(looking);
        return error;
    }
    looking->next = host->lookings;
    host->lookings = looking;
    for (struct guest_volume *v = host->volumes; v; v = v->next)
        if (!volume || !strcmp(volume, v->mountpoint))
            ask_volume(looking, v, names, name_count);
    return 0;
}

int
guest_host_look(struct guest_host *host, const char *volume, const char *const *names, size_t name_count,
                void (*done)(void *arg), void *arg)
{
    return begin_look(host, volume, names, name_count, 0, done, arg);
}

int
guest_host_look_in_batch(struct guest_host *host, const char *volume, const char *name, uint64_t batch_ns,
                         void (*done)(void *arg), void *arg)
{
    return begin_look(host, volume, &name, 1, batch_ns, done, arg);
}

const struct guest_look *
guest_host_looked(const struct guest_host *host, const char *volume, const char *name)
{
    const struct guest_look *look = host->looks;
    while (look && ((volume && strcmp(look->volume, volume)) || (name && strcmp(look->name, name))))
        look = look->next;
    return look;
}

/* --- other work on a volume's thread ---------------------------------------------------------------------------------------- */

static void
work_run(void *arg)
{
    struct files_work *work = arg;
    touch(work->host, work->volume);
    work->work(work->arg);
}

static void
work_drop(void *arg)
{
    struct files_work *work = arg;
    work->drop(work->arg);
    free(work);
}

static void
work_end(struct files_work *work, int error)
{
    struct files_work **link = &work->host->works;
    while (*link != work)
        link = &(*link)->next;
    *link = work->next;
    work->ended = true;
    work->done(work->arg, error);
}

/* Work on guests is bound by LUN round trips, so it goes to the least busy thread of the pool.
 * That on one guest stays in order.  The first thread is for listings. */
static size_t
lane_for(const struct guest_volume *volume, const struct files_work *work)
{
    size_t best = 0, least = SIZE_MAX;
    for (size_t lane = 1; work->kind == WORK_GUEST && lane < GUEST_LANES; lane++) {
        size_t load = 0;
        for (const struct files_work *other = work->host->works; other; other = other->next) {
            if (!other->worker || other->worker != volume->lanes[lane])
                continue;
            if (!strcmp(other->name, work->name))
                return lane;
            load++;
        }
        if (load < least) {
            least = load;
            best = lane;
        }
    }
    return best;
}

static struct worker *
worker_for(struct guest_volume *volume, const struct files_work *work)
{
    if (work->kind == WORK_ORDERED || work->kind == WORK_ALONE)
        return work->alone ? work->alone : volume->worker;
    struct worker **lane = &volume->lanes[lane_for(volume, work)];
    return *lane || !worker_open(work->host->loop, lane) ? *lane : volume->worker;
}

/* The list has the newest first. */
static bool
must_wait(const struct files_work *work)
{
    if (work->kind == WORK_ORDERED || work->kind == WORK_ALONE)
        return false;
    for (const struct files_work *earlier = work->next; earlier; earlier = earlier->next)
        if ((earlier->kind == WORK_ORDERED || !earlier->worker) &&
            !strcmp(earlier->volume, work->volume))
            return true;
    return false;
}

static void work_done(void *arg);

static int
work_start(struct files_work *work)
{
    struct guest_volume *volume = *guest_host_find_volume(work->host, work->volume);
    work->worker = volume ? worker_for(volume, work) : NULL;
    return volume ? worker_submit(work->worker, work_run, work_done, work_drop, work) : -ENODEV;
}

static void
start_waiting(struct guest_host *host)
{
    for (struct files_work *work = host->works; work;) {
        if (work->worker || must_wait(work)) {
            work = work->next;
            continue;
        }
        if (work_start(work)) {
            work_end(work, -ECANCELED);
            work_drop(work);
        }
        work = host->works;
    }
}

static void
work_done(void *arg)
{
    struct files_work *work = arg;
    if (!work->ended) {
        work_end(work, 0);
        worker_close(work->alone);
        if (work->kind == WORK_ORDERED)
            start_waiting(work->host);
    }
    work_drop(work);
}

int
guest_host_work(struct guest_host *host, const char *volume, void (*work)(void *arg), void (*done)(void *arg, int error),
                void (*drop)(void *arg), void *arg)
{
    return guest_host_work_for(host, volume, NULL, work, done, drop, arg);
}

static int
submit_work(struct guest_host *host, const char *volume, enum work_kind kind, const char *name,
            void (*work)(void *arg), void (*done)(void *arg, int error), void (*drop)(void *arg), void *arg)
{
    struct guest_volume *v = *guest_host_find_volume(host, volume);
    struct files_work *new = v ? calloc(1, sizeof *new) : NULL;
    if (!new)
        return v ? -ENOMEM : -ENODEV;
    *new = (struct files_work){ .next = host->works, .host = host, .kind = kind,
                                .work = work, .done = done, .drop = drop, .arg = arg };
    text_copy(new->volume, v->mountpoint);
    snprintf(new->name, sizeof new->name, "%s", name ? name : "");
    int error = kind == WORK_ALONE ? worker_open(host->loop, &new->alone) : 0;
    if (!error && !must_wait(new))
        error = work_start(new);
    if (error) {
        worker_close(new->alone);
        free(new);
        return error;
    }
    host->works = new;
    return 0;
}

int
guest_host_work_for(struct guest_host *host, const char *volume, const char *name,
                    void (*work)(void *arg), void (*done)(void *arg, int error),
                    void (*drop)(void *arg), void *arg)
{
    return submit_work(host, volume, name ? WORK_GUEST : WORK_ORDERED, name, work, done, drop, arg);
}

int
guest_host_work_alone(struct guest_host *host, const char *volume, void (*work)(void *arg),
                      void (*done)(void *arg, int error), void (*drop)(void *arg), void *arg)
{
    return submit_work(host, volume, WORK_ALONE, NULL, work, done, drop, arg);
}

/* Tells those who wait for work on 'mountpoint' (NULL: on any) that it is not for them to see the end. */
static void
works_cancel(struct guest_host *host, const char *mountpoint)
{
    for (struct files_work *work = host->works, *next; work; work = next) {
        next = work->next;
        if (!mountpoint || !strcmp(work->volume, mountpoint)) {
            work_end(work, -ECANCELED);
            if (work->worker)
                worker_close(work->alone);
            else
                work_drop(work);
        }
    }
}

/* --- for guest_host.c and guest.c ---------------------------------------------------------------------------------------- */

void
guest_files_volume_gone(struct guest_host *host, const char *mountpoint)
{
    for (struct looking *looking = host->lookings, *next; looking; looking = next) {
        next = looking->next;
        for (size_t i = 0; i < looking->asked; i++) {
            if (strcmp(looking->waits_for[i], mountpoint))
                continue;
            looking->waits_for[i][0] = '\0';
            looking->open -= looking->open > 0;
        }
        /* Not ended from here, but in the loop's next turn: we may be within somebody's call. */
        if (!looking->open) {
            (void)qb_loop_timer_del(host->loop, looking->timer);
            if (loop_soon(host->loop, on_late, looking, &looking->timer))
                log_err("a scan of guests cannot finish: no timer");
        }
    }
    works_cancel(host, mountpoint);
}

void
guest_host_stop_looking(struct guest_host *host)
{
    host->closing = true;
    while (host->lookings)
        looking_end(host->lookings);
    works_cancel(host, NULL);
}

void
guest_files_forget(struct guest_host *host)
{
    looks_free(host->at_once);
    host->at_once = NULL;
}

const struct guest_look *
guest_files_see(struct guest_host *host, const char *mountpoint, const char *name)
{
    static struct guest_look nothing = { .error = -EAGAIN, .conf_error = -EAGAIN };
    if (host->looked) {
        const struct guest_look *look = guest_host_looked(host, mountpoint, name);
        return look ? look : guest_host_looked(host, mountpoint, "");
    }
    if (!host->config.reads_at_once) {
        log_err("guest %s on %s: not scanned before use (a bug in botellad)", name, mountpoint);
        return &nothing;
    }
    guest_files_forget(host);
    struct guest_look *look = new_look(&host->at_once, mountpoint, name);
    if (!look)
        return NULL;
    look_closely(look);
    return look;
}
