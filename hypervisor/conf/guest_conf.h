/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * guest.conf: what a guest is.  One "key = value" per line as base/conf.h reads it; guest.conf(5) has the keys.
 *
 * The file is made to be edited by people, so reading it says everything that is wrong, each with file and line and
 * with what is allowed there, and accepts nothing it does not know.  A key that is known but that this version cannot
 * honour is refused too, unless its value asks for nothing ("nic.0.filter = none"): a guest never runs with less than its file
 * says.
 *
 *      guest.conf --guest_conf_read()--> struct guest_conf --qemu_resolve()--> struct qemu_config --> argv
 *
 * Not in it: where the guest runs and what is wanted of it (run record), secrets.
 */
#ifndef BOTELLA_HYPERVISOR_CONF_GUEST_CONF_H
#define BOTELLA_HYPERVISOR_CONF_GUEST_CONF_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GUEST_CONF_VERSION 1
#define GUEST_CONF_NAME "guest.conf"
#define GUEST_SNAPSHOT_PREFIX ".snapshot-"  /* of the files beside it that hold its earlier versions */
/* State that hardware keeps in the guest's folder. */
#define GUEST_UEFI_VARS_NAME "uefi-vars.fd"
#define GUEST_UEFI_SECURE_VARS_NAME "uefi-vars-secure.fd"
#define GUEST_TPM_STATE_NAME "tpm.state"
#define GUEST_CLOUD_INIT_NAME "cloud-init.iso"
#define GUEST_CONF_BYTES_MAX (256 * 1024)

#define GUEST_NAME_SIZE 64
#define GUEST_PATH_SIZE 512
#define GUEST_TEXT_SIZE 1024
#define GUEST_DISKS_MAX 60  /* a PCI slot each: see qemu_config.h */
#define GUEST_CDROMS_MAX 2
#define GUEST_CDROM_NONE "none"         /* the file of an ejected drive that never had an image: older releases need one */
#define GUEST_NICS_MAX 12
#define GUEST_PASSTHROUGH_MAX 4
#define GUEST_LUN_SIZE 256
#define GUEST_CPUS_MAX 255
#define GUEST_HARDWARE_PORTS 3  /* level 2 with PCIe root ports, which give NICs their names */
#define GUEST_HARDWARE_TUNED 4  /* of new guests: guest_level.h */
#define GUEST_OFFSET_SIZE 8
#define GUEST_NIC_SLOT_MAX 999
#define GUEST_VERSION_SIZE 8
#define GUEST_NODES_MAX 4       /* vhost-user has eight memory regions, and holes split the first node */
#define GUEST_QUEUES_MAX 8
#define GUEST_AUTO 0            /* numa, iothreads, nic.N.queues */
#define GUEST_IOTHREADS_NONE 9

enum guest_machine_type { GUEST_MACHINE_Q35, GUEST_MACHINE_PC };
enum guest_firmware { GUEST_FIRMWARE_BIOS, GUEST_FIRMWARE_UEFI };
enum guest_os {
    GUEST_OS_LINUX, GUEST_OS_WINDOWS, GUEST_OS_OTHER,
    GUEST_OS_RHEL5, GUEST_OS_RHEL6, GUEST_OS_RHEL7, GUEST_OS_RHEL8, GUEST_OS_RHEL9, GUEST_OS_RHEL10,
    GUEST_OS_WINDOWS_XP, GUEST_OS_WINDOWS_2003, GUEST_OS_WINDOWS_2008, GUEST_OS_WINDOWS_7,
    GUEST_OS_WINDOWS_2012, GUEST_OS_WINDOWS_8, GUEST_OS_WINDOWS_2016, GUEST_OS_WINDOWS_10,
    GUEST_OS_WINDOWS_2019, GUEST_OS_WINDOWS_2022, GUEST_OS_WINDOWS_11, GUEST_OS_WINDOWS_2025,
};
#define GUEST_OS_WORDS \
    "linux|windows|other|rhel5|rhel6|rhel7|rhel8|rhel9|rhel10|windows-xp|windows-2003|" \
    "windows-2008|windows-7|windows-2012|windows-8|windows-2016|windows-10|windows-2019|" \
    "windows-2022|windows-11|windows-2025"
enum guest_hugepages { GUEST_HUGEPAGES_NO, GUEST_HUGEPAGES_2M, GUEST_HUGEPAGES_1G };
enum guest_rtc { GUEST_RTC_UTC, GUEST_RTC_LOCAL };
enum guest_display { GUEST_DISPLAY_VNC, GUEST_DISPLAY_NONE };
enum guest_bus {
    GUEST_BUS_VIRTIO_BLK, GUEST_BUS_SCSI, GUEST_BUS_SATA, GUEST_BUS_IDE, GUEST_BUS_PVSCSI,
    GUEST_BUS_LSI_SAS,
};
enum guest_backend { GUEST_BACKEND_FILE, GUEST_BACKEND_VHOST_USER, GUEST_BACKEND_KERNEL, GUEST_BACKEND_AUTO };
enum guest_format { GUEST_FORMAT_CHECK, GUEST_FORMAT_RAW };
enum guest_media { GUEST_MEDIA_INSERTED, GUEST_MEDIA_EJECTED };
enum guest_on_error { GUEST_ON_ERROR_STOP, GUEST_ON_ERROR_REPORT };
enum guest_nic_model {
    GUEST_NIC_VIRTIO, GUEST_NIC_E1000E, GUEST_NIC_E1000, GUEST_NIC_RTL8139, GUEST_NIC_VMXNET3,
};
enum guest_link { GUEST_LINK_UP, GUEST_LINK_DOWN };
enum guest_watchdog { GUEST_WATCHDOG_NONE, GUEST_WATCHDOG_RESET, GUEST_WATCHDOG_PAUSE };
enum guest_freeze { GUEST_FREEZE_AUTO, GUEST_FREEZE_YES, GUEST_FREEZE_COPY, GUEST_FREEZE_NO };
enum guest_failover { GUEST_FAILOVER_RESTART, GUEST_FAILOVER_OFF };
enum guest_start_mode { GUEST_START_MANUAL, GUEST_START_AUTO };
enum guest_migrate { GUEST_MIGRATE_LIVE, GUEST_MIGRATE_OFF };

struct guest_disk {
    bool present;
    char file[GUEST_PATH_SIZE];     /* guest_disk_path() finds it; empty for a LUN */
    char volume[GUEST_NAME_SIZE];   /* label; empty: the guest's own */
    char lun[GUEST_LUN_SIZE];       /* a whole LUN instead of a file */
    bool shared;                    /* other guests write to that LUN too */
    bool reservations;              /* the guest can use SCSI persistent reservations on it */
    bool backup;
    bool hotplug;                   /* it is in its hot-pluggable slot */
    enum guest_format format;
    enum guest_bus bus;
    char serial[37];                /* guest_disk_serial_max(); empty: none */
    char wwn[19];                   /* "0x" and 16 digits; empty: none */
    bool discard;
    uint64_t iops;                  /* per second, 0: no limit */
    uint64_t bandwidth;             /* bytes per second, 0: no limit */
    bool readonly;
    enum guest_on_error on_error;
    enum guest_backend backend;     /* who reads and writes the file: QEMU, mount.botella for it, or the kernel */
};

struct guest_cdrom {
    bool present;
    char file[GUEST_PATH_SIZE];     /* absolute, or relative to the guest's directory */
    enum guest_media media;
};

enum guest_filter { GUEST_FILTER_NONE, GUEST_FILTER_MAC, GUEST_FILTER_IP };

struct guest_nic {
    bool present;
    char network[GUEST_NAME_SIZE];  /* a network of its zone, or a bridge */
    char mac[18];                   /* empty: derived from the UUID, the same on every host */
    enum guest_nic_model model;
    unsigned queues;
    enum guest_link link;
    enum guest_filter filter;
    char addresses[400];            /* that the IP filter lets it use: subnet_parse_list() */
    uint64_t limit;                 /* bytes per second in each direction; 0: none */
    bool hotplug;                   /* it is in its hot-pluggable slot */
    uint64_t slot;                  /* the number of its root port; 0: the default */
};

/* How a guest proves that it works: guest_drill.h. */
struct guest_drill {
    bool enabled;                   /* drills that select many guests take it */
    char ports[112];                /* TCP ports that must all answer; empty: its agent, or any usual port */
    char address[200];              /* at which they must answer: subnet_parse_list(); empty: any of its own */
    char group[GUEST_NAME_SIZE];    /* the guests of a group boot together; empty: none */
    uint64_t timeout_ms;            /* 0: that of the drill */
};

/* The mark of a test copy: hypervisor/guest_trial.h. */
struct guest_trial {
    char of[37];                    /* the UUID of the original; empty: this is no copy */
    char host[GUEST_NAME_SIZE];     /* it is deleted when the trial 'id' on this host is over; empty: it is kept */
    char id[GUEST_NAME_SIZE];
    bool site;                      /* it is from `site test`, and may be on test networks */
};

struct guest_conf {
    uint64_t version;
    char uuid[37];
    char name[GUEST_NAME_SIZE];
    char description[GUEST_TEXT_SIZE];
    char tags[GUEST_TEXT_SIZE];
    char owner[161];                /* a group, as in access/rights.h; empty: none */
    char zone[GUEST_NAME_SIZE];     /* empty: the volume's */
    bool is_template;

    uint64_t cpu_count, cpu_sockets, cpu_threads;
    uint64_t cpu_max;               /* with those that can be hot-added; 0: none can */
    char cpu_model[GUEST_NAME_SIZE];/* "zone" or a model of QEMU */
    uint64_t cpu_weight;            /* 1 to 10000, 100 is normal */
    uint64_t cpu_limit_percent;     /* of one CPU: 150 = one and a half; 0: none */
    char cpu_pin[GUEST_NAME_SIZE];  /* "0-3,6"; empty: none */
    uint64_t memory_bytes;
    uint64_t memory_max_bytes;      /* with what can be hot-added; 0: nothing can */
    enum guest_hugepages memory_hugepages;
    bool balloon;
    bool memory_share;              /* let KSM merge equal pages */

    uint64_t hardware;
    char machine_version[GUEST_VERSION_SIZE];   /* "7.2"; empty: not pinned */
    char genid[37], smbios_uuid[37], smbios_serial[65];     /* empty: none */
    unsigned numa, iothreads;
    enum guest_machine_type machine;
    enum guest_firmware firmware;
    bool secure_boot, tpm;
    bool hotplug;                   /* of every disk and NIC */
    enum guest_os os;
    enum guest_rtc rtc;
    char rtc_offset[GUEST_OFFSET_SIZE];     /* guest_clock.h; empty: the time zone of its host */
    bool pcie_ports;                        /* see guest_has_ports() */
    char boot_order[GUEST_NAME_SIZE];   /* "disk,cdrom,network" in any order */
    char boot_kernel[GUEST_PATH_SIZE];
    char boot_initrd[GUEST_PATH_SIZE];
    char boot_append[GUEST_TEXT_SIZE];

    enum guest_display display;
    bool serial;
    enum guest_watchdog watchdog;
    bool rng;
    bool usb;
    bool agent;
    bool agent_set_time;
    enum guest_freeze agent_freeze;
    bool cloud_init;
    char passthrough[GUEST_NAME_SIZE];  /* PCI addresses separated by commas; empty: none */

    enum guest_failover failover;
    uint64_t failover_priority;     /* 0 to 1000, the highest goes first */
    char failover_hosts[GUEST_TEXT_SIZE];   /* names separated by commas; empty: any */
    uint64_t failover_limit;        /* hosts in a row that may die soon after its start; 0: any number */
    char together[GUEST_TEXT_SIZE], apart[GUEST_TEXT_SIZE];     /* names of guests, separated by commas */
    enum guest_start_mode start;
    uint64_t start_order;
    uint64_t start_delay_ms;
    uint64_t shutdown_timeout_ms;
    enum guest_migrate migrate;
    uint64_t migrate_downtime_ms;   /* the longest pause that a migration may plan */
    uint64_t migrate_bandwidth;     /* bytes per second, 0: no limit */
    char qemu_args[GUEST_TEXT_SIZE];/* unsupported */
    struct guest_drill drill;
    struct guest_trial trial;

    struct guest_disk disks[GUEST_DISKS_MAX];
    struct guest_cdrom cdroms[GUEST_CDROMS_MAX];
    struct guest_nic nics[GUEST_NICS_MAX];
};

/* Hears what is wrong: called once per error with a whole sentence ("vms/a/guest.conf:3: ..."). */
struct guest_conf_report {
    void (*say)(void *arg, const char *message);
    void *arg;
};

/* A report that collects into a text of 'size' bytes, one line per error; begin with used = 0. */
struct guest_conf_text {
    char *text;
    size_t size, used;
};
/* The 'say' of a guest_conf_report whose arg is a struct guest_conf_text; what does not fit is dropped. */
void guest_conf_collect(void *text, const char *message);

/* Sets 'defaults' to what the keys of 'conf' would be if its file did not set them; that depends
 * on its OS profile. */
void guest_conf_defaults_of(const struct guest_conf *conf, struct guest_conf *defaults);

/* Copies the keys that decide where and when a guest starts; they take effect without a restart. */
void guest_conf_take_placement(struct guest_conf *conf, const struct guest_conf *from);
/* Copies those of guest_key_is_live().  Returns whether any was different. */
bool guest_conf_take_live(struct guest_conf *conf, const struct guest_conf *from);

/* The longest serial number that 'bus' can carry. */
size_t guest_disk_serial_max(enum guest_bus bus);

/* Whether 'os' is any version of Windows. */
bool guest_os_is_windows(enum guest_os os);

/* Sets every field to its default; uuid, name and memory have none. */
void guest_conf_defaults(struct guest_conf *conf);

/*
 * Reads 'size' bytes of 'text', which came from 'file' (for messages only), into '*ret_conf'.  All errors are told to
 * 'report'.  Returns 0, BOT_EVERSION (written by a newer program) or BOT_ECONFIG; '*ret_conf' is written on success
 * only. No I/O, from any thread.
 */
int guest_conf_parse(const char *text, size_t size, const char *file, const struct guest_conf_report *report,
                     struct guest_conf *ret_conf) BOT_CHECK_RESULT;

/* Reads and parses the file 'path'.  Returns as above or a negative errno of opening and reading (told too). */
int guest_conf_read(const char *path, const struct guest_conf_report *report, struct guest_conf *ret_conf)
    BOT_CHECK_RESULT;

/* Checks what one key alone does not show (CPU topology, buses, twice the same file or address); part of
 * guest_conf_parse(), public for definitions that were made by a program. */
int guest_conf_check(const struct guest_conf *conf, const char *file, const struct guest_conf_report *report)
    BOT_CHECK_RESULT;

/* Returns 'conf' as text with every key that is not at its default; malloc()ed, NULL when out of memory. */
char *guest_conf_format(const struct guest_conf *conf) BOT_CHECK_RESULT;

/*
 * Sets 'key' to 'value' in 'text' (NUL-terminated) and leaves comments, order and everything else as it is; a 'value'
 * of NULL takes the key out.  The result is parsed and checked.  On success '*ret_text' is malloc()ed.  Errors as for
 * guest_conf_parse(), -ENOMEM; -ENOENT if a key to take out is not there; -EINVAL for a value of several lines.
 */
int guest_conf_edit(const char *text, const char *key, const char *value, const char *file,
                    const struct guest_conf_report *report, char **ret_text) BOT_CHECK_RESULT;

#endif
