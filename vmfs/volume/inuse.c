/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether a LUN is in use.
 *
 * Signatures are found by libblkid.  As the LUN may have no device node here (iSCSI without the kernel's initiator), its first
 * MiB and its last one are copied into a file in memory that is as long as the LUN and otherwise empty; every format that
 * libblkid knows has its magic there.
 */
#include "vmfs/volume/inuse.h"

#include "base/clock.h"
#include "base/scope.h"
#include "lock/idle.h"
#include "lock/slot.h"
#include "vmfs/format/super.h"
#include "vmfs/volume/claim.h"
#include "vmfs/volume/gpt.h"
#include "vmfs/volume/holders.h"

#include <blkid.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uuid.h>

#define WATCH_MS_MAX 5000u
#define READ_BYTES   ((uint64_t)8 * VMFS_MIB)
#define SAMPLES      256
#define SAMPLE_BYTES ((uint64_t)65536)

static void __attribute__((format(printf, 3, 4)))
found(struct vmfs_findings *findings, enum vmfs_finding_kind kind, const char *format, ...)
{
    if (findings->count == VMFS_FINDINGS_MAX) {
        struct vmfs_finding *last = &findings->item[VMFS_FINDINGS_MAX - 1];
        last->kind = MAX_OF(last->kind, kind);
        snprintf(last->text, sizeof last->text, "and more");
        return;
    }
    struct vmfs_finding *finding = &findings->item[findings->count++];
    finding->kind = kind;
    va_list args;
    va_start(args, format);
    vsnprintf(finding->text, sizeof finding->text, format, args);
    va_end(args);
}

/* --- signatures --------------------------------------------------------------------------------------------------------- */

/* Copies [from, from + size) of the LUN into 'fd' at the same place. */
static int
copy_part(struct lun_queue *queue, int fd, uint64_t from, size_t size)
{
    CLEANUP_FREE uint8_t *data = aligned_alloc(4096, ROUND_UP(size, (size_t)4096));
    if (!data)
        return -ENOMEM;
    int err = lun_read(queue, from, data, size);
    if (err)
        return err;
    ssize_t n = pwrite(fd, data, size, (off_t)from);
    return n < 0 ? -errno : (size_t)n == size ? 0 : -EIO;
}

static void
report_signature(blkid_probe probe, struct vmfs_findings *findings)
{
    const char *type = NULL, *label = NULL, *table = NULL, *uuid = NULL, *guid = "";
    (void)blkid_probe_lookup_value(probe, "PTUUID", &guid, NULL);
    (void)blkid_probe_lookup_value(probe, "LABEL", &label, NULL);
    (void)blkid_probe_lookup_value(probe, "UUID", &uuid, NULL);
    if (blkid_probe_lookup_value(probe, "TYPE", &type, NULL) == 0)
        found(findings, VMFS_FOUND_OLD, "it holds %s%s%s%s%s", type, label ? ", label " : "", label ? label : "",
              uuid ? ", uuid " : "", uuid ? uuid : "");
    else if (strncmp(guid, VMFS_GPT_GUID_PREFIX, strlen(VMFS_GPT_GUID_PREFIX)) == 0)
        findings->our_gpt = true;
    else if (blkid_probe_lookup_value(probe, "PTTYPE", &table, NULL) == 0)
        found(findings, VMFS_FOUND_OLD, "it has a partition table (%s)", table);
    else
        found(findings, VMFS_FOUND_OLD, "it holds something that libblkid knows");
}

static int
probe_signatures(int fd, unsigned sector_bytes, struct vmfs_findings *findings)
{
    blkid_probe probe = blkid_new_probe();
    if (!probe)
        return -ENOMEM;
    int err = -EIO;
    if (blkid_probe_set_device(probe, fd, 0, 0) || blkid_probe_set_sectorsize(probe, sector_bytes))
        goto out;
    blkid_probe_enable_superblocks(probe, 1);
    blkid_probe_set_superblocks_flags(probe, BLKID_SUBLKS_TYPE | BLKID_SUBLKS_LABEL | BLKID_SUBLKS_UUID);
    blkid_probe_enable_partitions(probe, 1);
    for (;;) {
        int more = blkid_do_probe(probe);
        if (more == 0)
            report_signature(probe, findings);
        err = more < 0 ? -EIO : 0;
        if (more != 0)
            break;
    }
out:
    blkid_free_probe(probe);
    return err;
}

/* The volume header of a VMFS extent is 1 MiB into it. */
static bool
is_vmware_extent(struct lun_queue *queue, uint64_t offset)
{
    _Alignas(4096) uint8_t block[4096];
    return !lun_read(queue, offset + VMFS_MIB, block, sizeof block) && !memcmp(block, "\x0d\xd0\x01\xc0", 4);
}

static void
look_for_vmware(struct lun *lun, struct lun_queue *queue, int fd, struct vmfs_findings *findings)
{
    blkid_probe probe = blkid_new_probe();
    blkid_partlist list = NULL;
    if (probe && !blkid_probe_set_device(probe, fd, 0, 0) && !blkid_probe_set_sectorsize(probe, lun->info.block_bytes))
        list = blkid_probe_get_partitions(probe);
    findings->vmware = is_vmware_extent(queue, 0);
    for (int i = 0; list && !findings->vmware && i < blkid_partlist_numof_partitions(list); i++)
        findings->vmware = is_vmware_extent(queue, (uint64_t)blkid_partition_get_start(blkid_partlist_get_partition(list, i)) * 512);
    blkid_free_probe(probe);
    if (findings->vmware)
        found(findings, VMFS_FOUND_OLD, "it holds a VMware VMFS datastore");
}

static int
look_for_signatures(struct lun *lun, struct lun_queue *queue, struct vmfs_findings *findings)
{
    uint64_t size = lun->info.size_bytes, part = MIN_OF(size, (uint64_t)VMFS_MIB);
    CLEANUP_CLOSE int fd = memfd_create("botella-signatures", MFD_CLOEXEC);
    if (fd < 0 || ftruncate(fd, (off_t)size))
        return -errno;
    int err = copy_part(queue, fd, 0, part);
    if (!err)
        err = copy_part(queue, fd, size - part, part);
    if (!err)
        look_for_vmware(lun, queue, fd, findings);
    return err ? err : probe_signatures(fd, lun->info.block_bytes, findings);
}

/* --- data without a signature ------------------------------------------------------------------------------------------- */

int
vmfs_inuse_read(struct lun_queue *queue, uint64_t offset, uint64_t length, uint64_t *ret_offset)
{
    CLEANUP_FREE uint8_t *data = aligned_alloc(4096, READ_BYTES);
    uint64_t end = ROUND_DOWN(queue->lun->info.size_bytes, (uint64_t)queue->lun->info.block_bytes);
    if (!data)
        return -ENOMEM;
    end = MIN_OF(end, offset + length);
    for (; offset < end; offset += READ_BYTES) {
        size_t size = MIN_OF(end - offset, READ_BYTES);
        /* A timeout for each MiB, as all hosts may read a slow LUN at once. */
        struct lun_io io = { .op = LUN_READ, .offset = offset, .iov = &(struct iovec){ data, size }, .iovcnt = 1,
                             .timeout_ms = queue->lun->timeout_ms * (uint32_t)MAX_OF(size / VMFS_MIB, 1u) };
        int err = lun_run(queue, &io);
        if (err < 0)
            return err;
        for (size_t at = 0; at < size; at += VMFS_MIB)
            if (data[at] || memcmp(data + at, data + at + 1, MIN_OF(size - at, (size_t)VMFS_MIB) - 1)) {
                *ret_offset = offset + at;
                return 1;
            }
    }
    return 0;
}

int
vmfs_inuse_sample(struct lun_queue *queue, uint64_t *ret_offset)
{
    uint64_t size = ROUND_DOWN(queue->lun->info.size_bytes, (uint64_t)queue->lun->info.block_bytes);
    int has = vmfs_inuse_read(queue, 0, VMFS_GROUPS_OFFSET, ret_offset);
    if (!has && size > VMFS_MIB)
        has = vmfs_inuse_read(queue, size - VMFS_MIB, VMFS_MIB, ret_offset);
    for (uint64_t n = 0; !has && n < SAMPLES; n++)
        has = vmfs_inuse_read(queue, ROUND_DOWN(size / SAMPLES * n, SAMPLE_BYTES), SAMPLE_BYTES, ret_offset);
    return has;
}

/* --- a volume of ours --------------------------------------------------------------------------------------------------- */

/* Reads the blocks of both arrays: 'slots' places of 4 KiB each. */
static int
read_slots(struct lun_queue *queue, unsigned slots, uint8_t *states, uint8_t *beats)
{
    int err = lun_read(queue, VMFS_STATE_OFFSET, states, slots * (size_t)VMFS_BLOCK_BYTES);
    return err ? err : lun_read(queue, VMFS_BEAT_OFFSET, beats, slots * (size_t)VMFS_BLOCK_BYTES);
}

/* When there is no room left, a host that beats takes the last place. */
static void
note_host(struct vmfs_findings *findings, const char *name, bool beats)
{
    if (findings->host_count < VMFS_FINDINGS_MAX)
        findings->host_count++;
    else if (!beats)
        return;
    snprintf(findings->hosts[findings->host_count - 1].name, sizeof findings->hosts[0].name, "%s", name);
    findings->hosts[findings->host_count - 1].beats = beats;
}

static void
report_slot(const struct vmfs_super *super, uint16_t slot, const uint8_t *block, bool moves, struct vmfs_findings *findings)
{
    struct slot_state state;
    char uuid[UUID_STR_LEN];
    int err = slot_state_decode(block, slot, super->volume_key, &state);
    if (!err)
        uuid_unparse_lower(state.host_uuid, uuid);
    if (moves || err || state.state != LOCK_SLOT_FREE)
        note_host(findings, err ? "?" : state.host_name, moves);
    if (moves)
        found(findings, VMFS_FOUND_LIVE, "host '%s' uses it now: its heartbeat in slot %u is active", err ? "?" : state.host_name,
              slot);
    else if (err)
        found(findings, VMFS_FOUND_OLD, "slot %u cannot be read (%s)", slot, bot_strerror(err));
    else if (state.state != LOCK_SLOT_FREE)
        found(findings, VMFS_FOUND_OLD, "host '%s' (%s) has slot %u and did not leave it; its heartbeat has stopped",
              state.host_name, uuid, slot);
}

static int
watch_hosts(struct lun_queue *queue, const struct vmfs_super *super, struct vmfs_findings *findings)
{
    unsigned slots = super->slot_count;
    size_t size = slots * (size_t)VMFS_BLOCK_BYTES;
    CLEANUP_FREE uint8_t *data = aligned_alloc(VMFS_BLOCK_BYTES, 3 * size);
    if (!data)
        return -ENOMEM;
    uint8_t *states = data, *first = data + size, *now = data + 2 * size;
    int err = read_slots(queue, slots, states, first);
    uint64_t moved = 0, watch_ms = MAX_OF(super->suspect_ms, 3 * super->beat_interval_ms);
    uint64_t end_ms = clock_now_ms() + MIN_OF(watch_ms, (uint64_t)WATCH_MS_MAX);
    while (!err && !moved && clock_now_ms() < end_ms) {
        clock_sleep_ms(MIN_OF(super->beat_interval_ms, 200u));
        err = read_slots(queue, slots, states, now);
        for (unsigned slot = 0; slot < slots && !err; slot++)
            if (memcmp(first + slot * VMFS_BLOCK_BYTES, now + slot * VMFS_BLOCK_BYTES, SLOT_BLOCK_BYTES))
                moved |= 1ull << slot;
    }
    for (unsigned slot = 0; slot < slots && !err; slot++)
        report_slot(super, (uint16_t)slot, states + slot * VMFS_BLOCK_BYTES, moved >> slot & 1, findings);
    return err;
}

/* Whether all slots are free, so that nobody needs to be watched. */
static int
all_free(struct lun_queue *queue, const struct vmfs_super *super, bool *ret_free)
{
    CLEANUP_FREE uint8_t *block = aligned_alloc(VMFS_BLOCK_BYTES, VMFS_BLOCK_BYTES);
    if (!block)
        return -ENOMEM;
    bool is_free = true;
    for (uint16_t slot = 0; slot < super->slot_count; slot++) {
        struct slot_state state;
        int err = lun_read(queue, VMFS_STATE_OFFSET + slot * (uint64_t)VMFS_BLOCK_BYTES, block, VMFS_BLOCK_BYTES);
        if (err)
            return err;
        if (slot_state_decode(block, slot, super->volume_key, &state) || state.state != LOCK_SLOT_FREE)
            is_free = false;
    }
    *ret_free = is_free;
    return 0;
}

static int
look_for_volume(struct lun *lun, struct lun_queue *queue, struct vmfs_findings *findings)
{
    struct vmfs_super super;
    struct vmfs_super_copy copies[VMFS_SUPER_COPIES];
    bool is_free = true;
    int err = vmfs_super_find(queue, lun->info.size_bytes, &super, copies, NULL, 0);
    if (err == BOT_EMAGIC && findings->our_gpt)
        found(findings, VMFS_FOUND_OLD, "it has the partition table of a Botella volume, but no superblock");
    if (err == BOT_EMAGIC)
        return 0;
    if (err <= BOT_ECHECKSUM && err >= BOT_ESHRUNK) {
        found(findings, VMFS_FOUND_OLD, "it holds a Botella volume whose superblock cannot be used (%s)", bot_strerror(err));
        return 0;
    }
    if (err)
        return err;
    found(findings, VMFS_FOUND_OLD, "it holds Botella volume '%s'%s%s", super.label[0] ? super.label : "(no label)", super.zone[0] ? " of zone " : "",
          super.zone);
    if (lun->info.size_bytes < VMFS_GROUPS_OFFSET)
        return 0;               /* cut off before, or within, what hosts would write: nobody can use it */
    err = all_free(queue, &super, &is_free);
    return err || is_free ? err : watch_hosts(queue, &super, findings);
}

/* --- reservations ------------------------------------------------------------------------------------------------------- */

static int
look_for_registrations(struct lun_queue *queue, struct vmfs_findings *findings)
{
    CLEANUP_FREE uint64_t *keys = calloc(LUN_PR_KEYS_MAX, sizeof *keys);
    if (!keys)
        return -ENOMEM;
    struct lun_pr pr = { .keys = keys };
    struct lun_io io = { .op = LUN_PR_READ_KEYS, .pr = &pr };
    int err = lun_run(queue, &io);
    if (err == -EOPNOTSUPP)
        return 0;
    if (err < 0)
        return err;
    if (pr.key_count && !lock_keys_are_idle(&pr))
        found(findings, VMFS_FOUND_OLD, "%u host path%s registered a reservation key, the first is %#llx", pr.key_count,
              pr.key_count == 1 ? " has" : "s have", (unsigned long long)keys[0]);
    struct lun_pr held = { 0 };
    io = (struct lun_io){ .op = LUN_PR_READ_RESERVATION, .pr = &held };
    err = lun_run(queue, &io);
    if (err >= 0 && held.held && !pr.key_count)
        found(findings, VMFS_FOUND_OLD, "it is reserved (type %d)", held.type);
    return err < 0 && err != -EOPNOTSUPP ? err : 0;
}

static int
register_and_clear(struct lun_queue *queue)
{
    struct lun_pr own = { .new_key = 0x626f746d6b667301 };      /* anything: it lives until the CLEAR */
    struct lun_io io = { .op = LUN_PR_REGISTER, .pr = &own };
    int err = lun_run(queue, &io);
    if (err < 0)
        return err;
    own.key = own.new_key;
    io = (struct lun_io){ .op = LUN_PR_CLEAR, .pr = &own };
    err = lun_run(queue, &io);
    return err < 0 ? err : 0;
}

int
vmfs_inuse_clear(struct lun_queue *queue)
{
    CLEANUP_FREE uint64_t *keys = calloc(LUN_PR_KEYS_MAX, sizeof *keys);
    if (!keys)
        return -ENOMEM;
    struct lun_pr pr = { .keys = keys }, held = { 0 };
    struct lun_io io = { .op = LUN_PR_READ_KEYS, .pr = &pr };
    int err = lun_run(queue, &io);
    if (err == -EOPNOTSUPP)
        return 0;
    if (err >= 0) {
        io = (struct lun_io){ .op = LUN_PR_READ_RESERVATION, .pr = &held };
        err = lun_run(queue, &io);
    }
    if (err < 0 || (pr.key_count == 0 && !held.held))
        return err < 0 ? err : 0;
    err = register_and_clear(queue);
    /* LIO refuses a session with the name of the holder, which may be this host before a crash.  It has another name. */
    struct lun_queue *other;
    if (err != BOT_ERESERVED || queue->lun->info.reach != LUN_REACH_ISCSI ||
        lun_queue_open(queue->lun, &(struct lun_queue_options){ .role = "beat" }, &other))
        return err;
    err = register_and_clear(other);
    lun_queue_close(other);
    return err;
}

/* --- this machine ------------------------------------------------------------------------------------------------------- */

/* Whether a loop device stands on the file 'path'. */
static void
look_for_loops(const char *path, struct vmfs_findings *findings)
{
    CLEANUP_FREE char *real = realpath(path, NULL);
    glob_t names = { 0 };
    if (real && glob("/sys/block/loop*/loop/backing_file", 0, NULL, &names) == 0) {
        for (size_t i = 0; i < names.gl_pathc; i++) {
            char backing[4096] = "", device[64] = "";
            FILE *file = fopen(names.gl_pathv[i], "re");
            if (!file)
                continue;
            if (fgets(backing, sizeof backing, file))
                backing[strcspn(backing, "\n")] = 0;
            fclose(file);
            if (!strcmp(backing, real) && sscanf(names.gl_pathv[i], "/sys/block/%63[^/]", device) == 1)
                found(findings, VMFS_FOUND_LIVE, "the file is in use by /dev/%s", device);
        }
    }
    globfree(&names);
}

static int
look_on_this_machine(const char *source, struct vmfs_findings *findings)
{
    struct stat st;
    if (strncmp(source, "iscsi://", 8) == 0 || stat(source, &st))
        return 0;                       /* no device node here */
    if (S_ISREG(st.st_mode)) {
        look_for_loops(source, findings);
        return 0;
    }
    if (!S_ISBLK(st.st_mode))
        return 0;
    /* The kernel refuses this while the device, or a partition of it, is mounted, swapped to or part of another device. */
    int fd = open(source, O_RDONLY | O_EXCL | O_CLOEXEC);
    if (fd < 0 && errno == EBUSY) {
        if (vmfs_holders_of(source) != VMFS_HOLDERS_PARTITIONS)
            found(findings, VMFS_FOUND_LIVE, "%s is in use on this machine: mounted, swap, or part of another device (see lsblk)",
                  source);
        return 0;
    }
    if (fd < 0)
        return -errno;
    close(fd);
    return 0;
}

static int
look_for_claim(struct lun_queue *queue, struct vmfs_findings *findings)
{
    char why[200];
    int held = vmfs_claim_look(queue, why, sizeof why);
    if (held > 0)
        found(findings, VMFS_FOUND_LIVE, "%s", why);
    return held < 0 ? held : 0;
}

int
vmfs_inuse_look(struct lun *lun, struct lun_queue *queue, struct vmfs_findings *ret_findings)
{
    struct vmfs_findings findings = { 0 };
    int err = look_on_this_machine(lun->source, &findings);
    if (!err)
        err = look_for_signatures(lun, queue, &findings);
    if (!err)
        err = look_for_registrations(queue, &findings);
    if (!err)
        err = look_for_claim(queue, &findings);     /* before the volume, which is complete when the claim ends */
    if (!err)
        err = look_for_volume(lun, queue, &findings);
    if (!err)
        *ret_findings = findings;
    return err;
}
