/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Shapes of volumes and locks. */
#include "api/shapes.h"

/* clang-format off */
const struct api_shape shape_volume = TYPE("Volume", "a volume of the cluster",
    KEY("uuid", "its UUID", STRING),
    KEY("label", "its label", STRING),
    KEY("zone", "its zone, or empty", STRING),
    KEY("hosts", "the hosts that have it mounted", ARRAY(STRING)),
    OPT("suspended_on", "those of them on which it is suspended", ARRAY(STRING)),
    KEY("stale", "no reachable host can read it", BOOLEAN));

const struct api_shape shape_stored = GROUP(
    OPT("answered_by", "the host that answered, if the call was relayed", STRING),
    OPT("warnings", "warnings", ARRAY(STRING)),
    OPT("incomplete", "set if only part of the work was done", &shape_failure));

const struct api_shape shape_slot = TYPE("Slot", "the place of a host on a volume",
    KEY("slot", "its number", INTEGER),
    KEY("state", "its state", STRING),
    KEY("generation", "counts its owners", INTEGER),
    KEY("incarnation", "counts restarts of its mount daemon", INTEGER),
    KEY("mine", "it belongs to this host", BOOLEAN),
    KEY("beat_matches", "its heartbeat is from that owner", BOOLEAN),
    KEY("beat_sequence", "counter of its heartbeat", INTEGER),
    KEY("beat_age_ms", "time since that changed", NULLABLE(INTEGER)),
    OPT("host", "name of its owner", STRING),
    OPT("host_uuid", "UUID of its owner", STRING),
    OPT("key", "its SCSI reservation key", STRING),
    OPT("recoverer", "the slot that is recovering it", INTEGER));

const struct api_shape shape_registrations = TYPE("Registrations",
    "the SCSI persistent reservation of a LUN",
    KEY("reserved", "the LUN is reserved", BOOLEAN),
    KEY("type", "type of the reservation", INTEGER),
    OPT("holder", "the key that holds it", NULLABLE(STRING)),
    OPT("more", "there are more keys than listed", BOOLEAN),
    KEY("keys", "the registered keys", ARRAY(OBJECT(
        KEY("key", "the key", STRING),
        KEY("in_use", "a host uses it", BOOLEAN),
        OPT("paths", "paths that it is registered on", INTEGER),
        OPT("joins", "it is that of a host that is mounting", BOOLEAN),
        OPT("keeps", "it may be there to keep a fenced host out", BOOLEAN),
        OPT("slot", "its slot", NULLABLE(INTEGER)),
        OPT("host", "its host", STRING)))),
    OPT("in_use", "for an unmounted LUN: a host uses it", BOOLEAN),
    OPT("findings", "for an unmounted LUN: the signs of that", ARRAY(STRING)));

const struct api_shape shape_scrubbed = GROUP(
    KEY("blocks", "metadata blocks checked", INTEGER),
    KEY("damaged", "blocks that are damaged", INTEGER),
    OPT("healed", "blocks that it has restored from their other copy", INTEGER),
    OPT("unmirrored", "blocks that have no second copy yet", INTEGER),
    KEY("undecided", "blocks that may still be in a journal", INTEGER),
    OPT("partition_table", "the protective GPT: whole, written, outdated, missing, foreign or none",
        STRING),
    KEY("ended_ns", "when it ended", INTEGER));

static const struct api_shape shape_tally = GROUP(
    KEY("ended_s", "when the check ended, in seconds since 1970; 0: it did not", INTEGER),
    KEY("checked_bytes", "compared with their checksums", INTEGER),
    KEY("damaged_bytes", "in the blocks that differed", INTEGER),
    KEY("unreadable_bytes", "that could not be read", INTEGER),
    KEY("covered_bytes", "that have checksums since", INTEGER),
    KEY("guests", "guests with files on the volume", INTEGER),
    KEY("guests_without_checksums", "those with data that was not checked", INTEGER),
    KEY("guests_uncovered", "those of them that still have data without checksums", INTEGER));

const struct api_shape shape_scrub = TYPE("Scrub", "the outcome of scrubbing a volume",
    KEY("label", "label of the volume", STRING),
    INCLUDE(shape_scrubbed),
    OPT("every_s", "time between automatic scrubs; 0: never", INTEGER),
    OPT("clean_s", "when one last found nothing, in seconds since 1970; 0: unknown", INTEGER),
    OPT("data_ended_s", "when a scrub last read all guest data; 0: never", INTEGER),
    OPT("data", "the check of guest data, which follows if the metadata is intact", OBJECT(
        INCLUDE(shape_tally),
        KEY("cleared", "guests that are out of doubt, as all their data matches", ARRAY(OBJECT(
            KEY("guest", "its name", STRING),
            KEY("volume_uuid", "the volume of its folder", STRING)))),
        KEY("not_covered", "the first 100 guests that got no new checksums", ARRAY(OBJECT(
            KEY("guest", "its name", STRING),
            KEY("why", "the reason", STRING)))),
        KEY("damage", "the first 1,000 ranges that differ", ARRAY(OBJECT(
            KEY("guest", "its name", STRING),
            KEY("volume_uuid", "the volume of its folder", STRING),
            KEY("file", "the file", STRING),
            KEY("offset", "of the range in the file", INTEGER),
            KEY("length", "of the range", INTEGER)))))),
    KEY("damage", "the damaged blocks", ARRAY(OBJECT(
        KEY("block", "its number", INTEGER),
        KEY("kind", "its type", STRING),
        KEY("code", "name of the error", STRING),
        KEY("why", "description", STRING),
        OPT("in_use_elsewhere", "a scrub on the host that uses it can heal it", BOOLEAN),
        KEY("inode", "the inode that it belongs to", NULLABLE(INTEGER))))));

const struct api_shape shape_mounted_volume = TYPE("MountedVolume",
    "a volume, as one host has it mounted",
    KEY("label", "its label", STRING),
    KEY("uuid", "its UUID", STRING),
    KEY("zone", "its zone, or empty", STRING),
    KEY("source", "its LUN", STRING),
    KEY("mount_point", "where it is mounted", STRING),
    KEY("socket", "path of its control socket", STRING),
    KEY("read_only", "it is mounted read-only", BOOLEAN),
    KEY("pid", "process id of its mount daemon", INTEGER),
    KEY("supervisor", "process id of that daemon's supervisor", NULLABLE(INTEGER)),
    KEY("now_ns", "the host's monotonic clock", INTEGER),
    KEY("size_bytes", "its size", INTEGER),
    KEY("lockop", "how it locks: caw, intent or reserve6", STRING),
    KEY("fence", "how it fences: pr or time", STRING),
    OPT("fence_method", "what ends a fenced host's writes: sessions, abort, wait or time", STRING),
    OPT("failover_ms", "time from a host's death until its failover begins", INTEGER),
    OPT("fencing", "both as a sentence", STRING),
    OPT("durable_writes", "how a write is made durable: plain, fua or flush", STRING),
    OPT("watchdog", "the watchdog in use", STRING),
    KEY("beat_interval_ms", "time between heartbeats", INTEGER),
    KEY("lease_ms", "length of a lease", INTEGER),
    KEY("suspect_ms", "silence after which a host is suspect", INTEGER),
    OPT("suspended", "all paths to its LUN are down, or its journal cannot be written", BOOLEAN),
    OPT("array_error", "set if the array has failed a request in the last minute", NULLABLE(OBJECT(
        KEY("code", "name of the error", STRING),
        KEY("why", "the request and the array's answer", STRING),
        KEY("count", "number of failed requests", INTEGER),
        KEY("last_ns", "when the last one failed, on the monotonic clock", INTEGER)))),
    OPT("paths_down", "the paths that are down, numbered from 0", ARRAY(INTEGER)),
    KEY("space", "its space", NULLABLE(OBJECT(
        KEY("total_bytes", "capacity", INTEGER),
        KEY("free_bytes", "free space", INTEGER),
        KEY("available_bytes", "free space without the reserve", INTEGER),
        KEY("pool_full", "the array has no space left for it", BOOLEAN)))),
    KEY("lost", "set if this host has lost it", NULLABLE(OBJECT(
        KEY("code", "name of the error", STRING),
        KEY("number", "negative error number", INTEGER),
        KEY("why", "description", STRING),
        KEY("since_ns", "when, on the monotonic clock", INTEGER)))),
    KEY("net_lease", "its network lease", NULLABLE(OBJECT(
        KEY("state", "its state", STRING),
        KEY("why", "the reason for that state", STRING)))),
    KEY("rejoin", "the options for mounting it again after a loss", NULLABLE(STRING)),
    OPT("self", "this host's slot", OBJECT(
        KEY("slot", "its number", INTEGER),
        KEY("generation", "counts its owners", INTEGER),
        KEY("incarnation", "counts restarts of the mount daemon", INTEGER))),
    OPT("slots", "all slots", ARRAY(&shape_slot)),
    OPT("damaged_slots", "the slots that heartbeats find damaged", ARRAY(INTEGER)),
    OPT("metadata_mirror", "all its metadata has a second copy", BOOLEAN),
    OPT("one_copy", "why that is not so", OBJECT(
        KEY("reason", "checking, copying, hosts, full, no_room or journal", STRING),
        KEY("age_ms", "for how long this mount has known it", INTEGER),
        OPT("blocks", "how many blocks it has found without one", INTEGER),
        OPT("grow_bytes", "by how much the volume must grow to get a mirror", INTEGER))),
    OPT("upgrade", "it lacks features: held until all hosts are upgraded, or allowed", STRING),
    OPT("healed_blocks", "blocks restored from their other copy since a clean scrub", INTEGER),
    OPT("cache", "this host's cache of its metadata", OBJECT(
        KEY("used_bytes", "its size", INTEGER),
        KEY("limit_bytes", "its present limit, which follows the need", INTEGER),
        KEY("share_bytes", "by how much the caches of all volumes on this host may grow", INTEGER),
        KEY("misses", "blocks read from the LUN", INTEGER),
        KEY("evictions", "blocks dropped to make room for others", INTEGER),
        KEY("too_small", "it cannot grow, and has been evicting for some minutes", BOOLEAN))),
    OPT("damaged_inode", "the last inode that an operation has found damaged", NULLABLE(INTEGER)),
    OPT("guest_data", "the last check of guest data; null: none yet", NULLABLE(OBJECT(
        INCLUDE(shape_tally)))),
    OPT("scrubbed", "the last scrub", NULLABLE(OBJECT(
        INCLUDE(shape_scrubbed)))),
    INCLUDE(shape_paged));

const struct api_shape shape_space = TYPE("Space", "the use of a volume's space",
    KEY("label", "label of the volume", STRING),
    KEY("uuid", "its UUID", STRING),
    KEY("total_bytes", "capacity", INTEGER),
    KEY("free_bytes", "free space", INTEGER),
    KEY("freeing", "entries in the queue of space to free", INTEGER),
    KEY("promised_bytes", "sum of the sizes of its thin files", INTEGER),
    KEY("held_bytes", "space held only by snapshots", INTEGER),
    KEY("other_bytes", "space used outside of guests", INTEGER),
    OPT("bin_entries", "guests in the recycle bin", INTEGER),
    OPT("bin_bytes", "space that they use", INTEGER),
    OPT("bin_reclaimable_bytes", "the part of it that can be freed", INTEGER),
    KEY("days_to_full", "forecast from recent growth", NULLABLE(INTEGER)),
    KEY("guests", "for each guest", ARRAY(OBJECT(
        KEY("guest", "its name", STRING),
        OPT("folder", "its folder", STRING),
        KEY("files", "number of files", INTEGER),
        KEY("size_bytes", "their size", INTEGER),
        KEY("used_bytes", "space that they use", INTEGER),
        KEY("held_bytes", "space held only by snapshots", INTEGER)))));

const struct api_shape shape_lock_holder = TYPE("LockHolder", "a host that has a lock",
    INCLUDE_OPTIONAL(shape_slot),
    KEY("alive", "its heartbeat is current", BOOLEAN),
    OPT("gone", "it has left its slot", BOOLEAN));

const struct api_shape shape_volume_locks = TYPE("VolumeLocks", "the locks of a volume",
    KEY("volume", "its label", STRING),
    KEY("guests", "the run records", ARRAY(OBJECT(
        KEY("name", "name of the guest", STRING),
        OPT("error", "why the record cannot be read; the other keys are then absent", STRING),
        OPT("uuid", "UUID of the guest", STRING),
        OPT("phase", "phase of the lock", STRING),
        OPT("mine", "it names this host", BOOLEAN),
        OPT("held", "this host holds it", BOOLEAN),
        OPT("changing", "this host is changing it", BOOLEAN),
        OPT("wanted", "the desired state", STRING),
        OPT("wanted_by", "who set that", STRING),
        OPT("wanted_since_ns", "when", INTEGER),
        OPT("deaths", "recent failures of its hosts", INTEGER),
        OPT("deaths_next", "that count after another failure", INTEGER),
        OPT("address", "address of the lock", INTEGER),
        OPT("sequence", "counts its changes", INTEGER),
        OPT("owner", "its holder", NULLABLE(&shape_lock_holder)),
        OPT("other", "the other host of a handover", NULLABLE(&shape_lock_holder))))),
    KEY("locks", "the locks that this host has", ARRAY(OBJECT(
        KEY("address", "its address", INTEGER),
        KEY("kind", "what it protects", STRING),
        KEY("held", "it is held", BOOLEAN),
        KEY("pinned", "it is not given up on request", BOOLEAN),
        KEY("users", "operations that use it", INTEGER),
        KEY("wanted", "another host waits for it", BOOLEAN),
        KEY("held_ms", "how long it has been held", NULLABLE(INTEGER)),
        KEY("wanted_ms", "how long that host has waited", NULLABLE(INTEGER)),
        KEY("root", "the lock that covers it", NULLABLE(INTEGER))))),
    INCLUDE(shape_paged));

const struct api_shape shape_volume_identity = TYPE("VolumeIdentity", "a volume on a LUN",
    KEY("label", "its label", STRING),
    KEY("uuid", "its UUID", STRING),
    KEY("zone", "its zone, or empty", STRING),
    KEY("copy", "the LUN is a copy or snapshot of the original", BOOLEAN),
    KEY("refused", "why it cannot be mounted", NULLABLE(STRING)));

const struct api_shape shape_cleared_reservations = TYPE("ClearedReservations",
    "the removal of stale keys, or in a dry run, the keys",
    OPT("removed", "number of keys removed", INTEGER),
    INCLUDE_OPTIONAL(shape_registrations),
    OPT("plan", "what a dry run would do; pass it back to do only that", ARRAY(STRING)),
    INCLUDE(shape_stored));
/* clang-format on */
