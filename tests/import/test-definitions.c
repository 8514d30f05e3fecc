/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From a foreign definition to guest.conf, and back to OVF. */
#include "tests/test.h"

#include "base/file.h"
#include "base/scope.h"
#include "hypervisor/conf/guest_level.h"
#include "import/os.h"
#include "import/ovf_write.h"
#include "import/plan.h"
#include "import/read/vmx.h"
#include "import/read/xl.h"
#include "import/read/xml.h"

#include <ctype.h>
#include <errno.h>
#include <iconv.h>
#include <stdio.h>
#include <string.h>

#define NEW_UUID "99999999-9999-4999-8999-999999999999"
#define LINES(...) ((const char *const[]){ __VA_ARGS__, NULL })

static struct why why;
static struct plan_options switches; /* for plan() */

static char *
fixture(const char *name)
{
    char path[4096], *text;
    size_t size;
    snprintf(path, sizeof path, "%s/tests/import/corpus/%s",
             getenv("srcdir") ? getenv("srcdir") : ".", name);
    assert_int_equal(file_read(path, 1 << 20, &text, &size), 0);
    return text;
}

static json_t *
read_machine(const char *text)
{
    json_auto_t *source = NULL;
    json_t *machine = NULL;
    if (*text == '<' ? xml_read(text, strlen(text), &source, &why)
                     : vmx_read(text, strlen(text), "file", &machine, &why))
        fail_msg("%s", why.text);
    return source ? json_incref(json_array_get(json_object_get(source, "guests"), 0)) : machine;
}

static json_t *
read_fixture(const char *name)
{
    CLEANUP_FREE char *text = fixture(name);
    return read_machine(text);
}

static int
plan(json_t *machine, const char *networks, const char *settings, char **ret_text)
{
    json_auto_t *keys = NULL, *overrides = json_loads(settings, 0, NULL);
    struct plan_options options = switches;
    options.name = "guest";
    options.uuid = NEW_UUID;
    options.networks = networks;
    options.settings = overrides;
    return plan_guest(machine, &options, &keys, ret_text, &why);
}

/* A line that begins with ! is the beginning of one that must be absent. */
static void
assert_plan(json_t *machine, const char *networks, const char *settings, const char *const *lines)
{
    CLEANUP_FREE char *text = NULL;
    char line[256];
    if (plan(machine, networks, settings, &text))
        fail_msg("%s", why.text);
    for (; *lines; lines++) {
        bool absent = **lines == '!';
        snprintf(line, sizeof line, "\n%s%s", *lines + absent, absent ? "" : "\n");
        if (!text || !strstr(text, line) != absent)
            fail_msg("%s:\n%s", *lines, text);
    }
}

static void
assert_refused(json_t *machine, const char *settings, const char *words)
{
    CLEANUP_FREE char *text = NULL;
    assert_true(plan(machine, "", settings, &text) < 0);
    if (!strstr(why.text, words))
        fail_msg("%s", why.text);
}

static void
assert_files(const json_t *machine, const char *const *files)
{
    const json_t *disks = json_object_get(machine, "disks");
    size_t n = 0;
    for (; files[n]; n++)
        assert_string_equal(json_str(json_array_get(disks, n), "file"), files[n]);
    assert_int_equal(json_array_size(disks), n);
}

static void
test_vmx(void **state)
{
    json_auto_t *machine = read_fixture("vmx/server.vmx");
    (void)state;
    assert_string_equal(json_str(machine, "name"), "Mail \"A\"");
    assert_files(machine, LINES("a.vmdk", "b.vmdk", "c.vmdk", "d.vmdk"));
    assert_plan(machine, "vm network=lan, br1", "{}",
                LINES("uuid = 42000102-0304-0506-0708-090a0b0c0d0e", "description = first second",
                      "os = windows-2022", "cpu.count = 4", "cpu.sockets = 2", "memory = 4096M",
                      "firmware = uefi", "secure-boot = yes", "tpm = yes", "rtc = local",
                      "disk.0.bus = pvscsi", "disk.1.bus = lsi-sas", "disk.3.bus = sata",
                      "nic.0.network = lan", "nic.0.mac = 00:50:56:00:00:0a",
                      "nic.0.model = vmxnet3", "nic.1.network = br1", "nic.1.model = e1000",
                      "nic.1.mac = 00:50:56:00:00:0b", "nic.1.link = down", "!nic.2", "!cdrom"));
    CLEANUP_FREE char *notes = json_dumps(json_object_get(machine, "notes"), 0);
    for (const char *const *word = LINES("setup.iso", "off.vmdk", "serial0", "TPM", "nvme"); *word;
         word++)
        assert_non_null(strstr(notes, *word));
}

static void
test_overrides(void **state)
{
    json_auto_t *machine = read_fixture("vmx/server.vmx");
    (void)state;
    assert_plan(machine, "dvportgroup-7=none",
                "{\"cpu.count\": \"3\", \"firmware\": \"bios\", \"machine\": \"pc\","
                " \"description\": \"\", \"tags\": \"old\"}",
                LINES("cpu.count = 3", "!cpu.sockets", "secure-boot = no", "disk.3.bus = ide",
                      "!description", "tags = old", "nic.0.network = VM-Network", "!nic.1"));
    assert_refused(machine, "{\"memory\": \"4M\"}", "KEY=VALUE");
    assert_refused(machine, "{\"disk.0.file\": \"x\"}", "disk move");
    assert_refused(machine, "{\"name\": \"x\"}", "--name");
    assert_refused(machine, "{\"tags\\nqemu.args\": \"x\"}", "cannot be set");
}

/* Writes the lines in another order, letter case and spacing, with other line ends. */
static void
scramble(const char *text, FILE *to, unsigned *seed)
{
    const char *end = LINES("\n", "\r\n", "\r", " \t\n\n")[rand_r(seed) % 4];
    CLEANUP_FREE char *copy = strdup(text);
    char *lines[100];
    size_t count = 0;
    for (char *rest = copy, *line; (line = strsep(&rest, "\n")); count++) {
        size_t place = (size_t)rand_r(seed) % (count + 1);
        lines[count] = place < count ? lines[place] : line;
        lines[place] = line;
    }
    for (size_t i = 0; i < count; i++) {
        bool has_free_text = strstr(lines[i], "Name") || strstr(lines[i], "annotation") ||
                             strstr(lines[i], "guestOS") || strstr(lines[i], "portgroup");
        bool in_value = false;
        for (const char *at = lines[i]; *at; at++) {
            in_value |= *at == '"';
            if (*at == ' ' && !in_value)
                fputs(LINES("", " ", "\t")[rand_r(seed) % 3], to);
            else
                fputc((in_value && has_free_text) || rand_r(seed) % 2 ? *at : toupper(*at), to);
        }
        fputs(end, to);
    }
}

static void
test_vmx_variants(void **state)
{
    static const char *const encodings[] = {
        "UTF-8", "WINDOWS-1252", "UTF-16", "UTF-16LE", "UTF-16BE", "UTF-32",
    };
    CLEANUP_FREE char *base = fixture("vmx/server.vmx");
    memcpy(strstr(base, "Mail"), "B\xc3\xbcr", 4); /* NOLINT(bugprone-not-null-terminated-result) */
    json_auto_t *expected = read_machine(base);
    (void)state;
    for (unsigned round = 0, seed = 1; round < 120; round++) {
        char text[4096], encoded[sizeof text * 4], *in = text, *out = encoded;
        FILE *to = fmemopen(text, sizeof text, "w");
        if (round % 12 == 0)
            fputs("\xef\xbb\xbf", to);
        scramble(base, to, &seed);
        fclose(to);
        size_t size = strlen(text), room = sizeof encoded;
        iconv_t converter = iconv_open(encodings[round % ARRAY_SIZE(encodings)], "UTF-8");
        assert_int_equal(iconv(converter, &in, &size, &out, &room), 0);
        iconv_close(converter);
        json_auto_t *machine = NULL;
        assert_int_equal(vmx_read(encoded, sizeof encoded - room, "file", &machine, &why), 0);
        if (!json_equal(machine, expected))
            fail_msg("round %u: %s", round, text);
    }
    json_auto_t *japanese = read_fixture("vmx/shift-jis.vmx");
    assert_string_equal(json_str(japanese, "name"), "\xe3\x83\x86\xe3\x82\xb9\xe3\x83\x88");
}

static void
test_bad_vmx(void **state)
{
    static const char *const cases[][2] = {
        { "", "not a .vmx file" },
        { "memSize = \"-1\"", "not a positive whole number" },
        { "numvcpus = \"99999999999999999999999\"", "not a positive whole number" },
        { "memSize = \"64\"\nfirmware = \"coreboot\"", "not bios or efi" },
        { "displayName = \"x\"\nencryption.data = \"AAAA\"", "encrypted" },
    };
    json_t *none;
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_true(vmx_read(cases[i][0], strlen(cases[i][0]), "x", &none, &why) < 0);
        assert_non_null(strstr(why.text, cases[i][1]));
    }
    json_auto_t *cut = read_machine("memSize = \"64\"\nscsi0:0.fileName = \"a.vm");
    assert_refused(cut, "{}", "line 2 has no closing quote");
}

static json_t *
machine_with_disks(const char *os, const char *bus, unsigned count)
{
    json_t *machine = machine_new("x");
    member_set_number(machine, "memory_mib", 64);
    member_set_text(machine, "os", os);
    machine_add_nic(machine, "", "PCNet32", "lan");
    while (count--)
        machine_add_disk(machine, "disk", bus);
    return machine;
}

static void
test_controllers(void **state)
{
    json_auto_t *many = machine_with_disks("rhel7-64", "lsilogic", GUEST_DISKS_MAX);
    json_auto_t *old = machine_with_disks("winNetStandard", "buslogic", 1);
    json_auto_t *uefi = machine_with_disks("windows11-64", "lsi-sas", 2);
    (void)state;
    assert_plan(many, "", "{}", LINES("disk.5.bus = sata", "disk.6.bus = lsi-sas"));
    machine_add_disk(many, "disk", "pvscsi");
    assert_refused(many, "{}", "the limit is 60");
    assert_plan(old, "", "{}", LINES("machine = pc", "disk.0.bus = ide", "nic.0.model = rtl8139"));
    member_set_text(uefi, "firmware", "uefi");
    assert_plan(uefi, "", "{}", LINES("disk.0.bus = sata", "disk.1.bus = lsi-sas", "tpm = no"));
}

static int
reset_switches(void **state)
{
    (void)state;
    switches = (struct plan_options){ 0 };
    return 0;
}

/* Words that begin with ! must be absent. */
static void
assert_notes(const json_t *machine, const char *const *words)
{
    CLEANUP_FREE char *notes = json_dumps(json_object_get(machine, "notes"), 0);
    for (; *words; words++)
        if (!strstr(notes, *words + (**words == '!')) != (**words == '!'))
            fail_msg("%s: %s", *words, notes);
}

#define WITH_UUID "memSize = 64\nuuid.bios = 42 00 01 02 03 04 05 06-07 08 09 0a 0b 0c 0d 0e\n"
#define IN_ORDER "42000102-0304-0506-0708-090a0b0c0d0e"
#define SWAPPED "02010042-0403-0605-0708-090a0b0c0d0e"
#define SERIAL "VMware-42 00 01 02 03 04 05 06-07 08 09 0a 0b 0c 0d 0e"

static void
test_identity(void **state)
{
    /* 0x0706050403020100 and 0xff0e0d0c0b0a0908 */
    json_auto_t *machine = read_machine(
        WITH_UUID "virtualHW.version = 13\n"
                  "vm.genid = 506097522914230528\nvm.genidX = -68102598988003064");
    json_auto_t *old = read_machine(WITH_UUID "virtualHW.version = 11");
    json_auto_t *upgraded = read_machine(WITH_UUID
                                         "virtualHW.version = 19\nacpi.smbiosVersion2.7 = FALSE");
    json_auto_t *level = guest_level_new(2, "");
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    CLEANUP_FREE char *text = NULL;
    (void)state;
    switches.level = level;
    assert_plan(machine, "", "{}",
                LINES("uuid = " IN_ORDER, "smbios.uuid = " SWAPPED, "smbios.serial = " SERIAL,
                      "genid = 03020100-0504-0706-0809-0a0b0c0d0eff"));
    assert_plan(old, "", "{}", LINES("smbios.uuid = " IN_ORDER));
    assert_plan(upgraded, "", "{}", LINES("smbios.uuid = " IN_ORDER));

    assert_int_equal(plan(machine, "", "{}", &text), 0);
    assert_int_equal(guest_conf_parse(text, strlen(text), "first", NULL, conf), 0);
    CLEANUP_FREE char *descriptor = ovf_write(conf, NULL, 0);
    json_auto_t *exported = read_machine(descriptor);
    assert_plan(exported, "", "{}", LINES("smbios.uuid = " SWAPPED, "smbios.serial = " SERIAL));
    for (char *ours; (ours = strstr(descriptor, ":Botella"));)
        ours[1] = 'X';
    json_auto_t *foreign = read_machine(descriptor);
    assert_plan(foreign, "", "{}", LINES("smbios.uuid = " SWAPPED, "smbios.serial = " SERIAL));
    switches.new_identity = true;
    assert_plan(machine, "", "{}", LINES("!smbios", "!genid = 03020100-0504"));
}

static void
test_disk_identity(void **state)
{
    json_auto_t *machine = machine_with_disks("", "pvscsi", 2);
    json_auto_t *level = guest_level_new(2, "");
    json_auto_t *kvm = read_machine(
        "<domain><memory>65536</memory><genid>" IN_ORDER "</genid>"
        "<sysinfo type='smbios'><system><entry name='serial'>S 1</entry></system></sysinfo>"
        "<devices><disk><source file='a'/><wwn>5000000000000001</wwn></disk></devices></domain>");
    (void)state;
    switches.level = level;
    for (size_t n = 0; n < 2; n++)
        machine_set_disk_uuid(machine, json_array_get(json_object_get(machine, "disks"), n),
                              "60 00 C2 91 02 03 04 05-06 07 08 09 0a 0b 0c 0d");
    assert_plan(machine, "", "{\"disk.1.bus\": \"sata\"}",
                LINES("disk.0.serial = 6000c29102030405060708090a0b0c0d",
                      "disk.0.wwn = 0x5000c29102030405", "!disk.1.serial", "!disk.1.wwn"));
    assert_notes(machine, LINES("by-id", "disk.1: the serial number", "disk.1: its WWN"));
    assert_plan(kvm, "", "{}", LINES("smbios.serial = S 1", "disk.0.wwn = 0x5000000000000001"));
    assert_string_equal(json_str(kvm, "genid"), IN_ORDER);
}

static void
test_dropped_settings(void **state)
{
    json_auto_t *machine = read_machine(
        "memSize = 64\nvhv.enable = TRUE\nmem.hotadd = FALSE\n"
        "sched.cpu.min = 500\nsched.mem.min = 0\nRemoteDisplay.vnc.password = secret\n"
        "future.option = 1\nvm.genid = 5\nbios.hddOrder = sata0:1\nvc.uuid = 1\n"
        "usb.present = TRUE\nserial0.present = FALSE\nserial0.fileName = log\n"
        "scsi0:0.present = TRUE\nscsi0:0.fileName = a.vmdk\nscsi0:0.virtualSSD = 1\n"
        "scsi0:0.mode = independent-persistent\nscsi9:0.present = TRUE\n");
    (void)state;
    assert_notes(machine,
                 LINES("vhv.enable", "sched.cpu.min", "remotedisplay.vnc.password", "future.option",
                       "vm.genid", "bios.hddorder", "USB", "scsi0:0.virtualssd", "independent",
                       "scsi9:0", "!secret", "!hotadd", "!sched.mem", "!vc.uuid", "!serial0",
                       "!memsize", "!filename"));
}

static void
test_unmapped_networks(void **state)
{
    json_auto_t *machine = machine_with_disks("", "", 0);
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    CLEANUP_FREE char *text = NULL;
    (void)state;
    for (const char *const *name = LINES("Production VLAN 100", "Production VLAN 200", "a-b", "a b",
                                         "a/b", "\xc3\xa4", "\xc3\xb6");
         *name; name++)
        machine_add_nic(machine, "", "e1000", *name);
    assert_int_equal(plan(machine, "", "{}", &text), 0);
    assert_int_equal(guest_conf_parse(text, strlen(text), "first", NULL, conf), 0);
    for (size_t n = 0; n < json_array_size(json_object_get(machine, "nics")); n++) {
        assert_in_range(strlen(conf->nics[n].network), 1, 15);
        for (size_t other = 0; other < n; other++)
            assert_string_not_equal(conf->nics[n].network, conf->nics[other].network);
    }
}

static void
test_generic_devices(void **state)
{
    json_auto_t *same = read_fixture("vmx/server.vmx"), *generic = json_deep_copy(same);
    (void)state;
    assert_plan(same, "", "{}", LINES("disk.0.bus = pvscsi"));
    assert_notes(same, LINES("--generic"));
    switches.generic = true;
    assert_plan(generic, "", "{}",
                LINES("disk.0.bus = sata", "disk.1.bus = sata", "nic.0.model = e1000e"));
    assert_plan(generic, "", "{\"os\": \"windows-2008\"}", LINES("nic.0.model = e1000"));
    assert_notes(generic, LINES("!--generic"));
}

static void
test_os_names(void **state)
{
    static const char *const cases[][2] = {
        { "windows9-64", "windows-10" },
        { "windows9Server64Guest", "windows-2016" },
        { "windows2022srvNext-64", "windows-2025" },
        { "Microsoft Windows Server 2012 R2", "windows-2012" },
        { "Windows2019_64", "windows-2019" },
        { "longhorn-64", "windows-2008" },
        { "darwin21-64", "other" },
        { "other-64", "other" },
        { "other3xLinux64Guest", "linux" },
        { "rhel/9.2", "rhel9" },
        { "", "linux" },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_string_equal(os_profile(cases[i][0]), cases[i][1]);
        assert_string_equal(os_profile(os_vmware_type(cases[i][1])), cases[i][1]);
    }
}

static void
test_ovf(void **state)
{
    json_auto_t *machine = read_fixture("xml/appliance.ovf");
    (void)state;
    assert_files(machine, LINES("a.vmdk", ""));
    assert_int_equal(member_number(json_array_get(json_object_get(machine, "disks"), 1),
                                   "capacity_bytes"),
                     5 << 20);
    assert_plan(machine, "", "{}",
                LINES("os = rhel8", "cpu.count = 6", "memory = 3072M", "firmware = uefi",
                      "disk.1.bus = pvscsi", "cdrom.0.file = cdrom0.iso", "nic.0.model = e1000e",
                      "nic.0.mac = 00:50:56:00:00:01", "nic.1.network = dmz", "!nic.2"));
}

static void
test_libvirt(void **state)
{
    json_auto_t *kvm = read_fixture("xml/kvm.xml"), *xen = read_fixture("xml/xen.xml");
    (void)state;
    assert_files(kvm, LINES("/root.qcow2", "/dev/vg/data"));
    assert_plan(kvm, "", "{}",
                LINES("uuid = 11111111-2222-3333-4444-555555555555", "os = windows-2019",
                      "cpu.count = 2", "memory = 1908M", "machine = q35", "secure-boot = yes",
                      "tpm = yes", "agent = yes", "rtc = utc", "disk.0.bus = scsi",
                      "disk.1.bus = virtio-blk", "disk.1.backend = auto", "disk.1.serial = data",
                      "nic.0.network = br0", "nic.0.model = virtio-net"));
    assert_plan(xen, "", "{}",
                LINES("memory = 512M", "machine = pc", "disk.0.bus = virtio-blk",
                      "nic.0.mac = 00:16:3e:00:00:01"));
}

static void
test_bad_xml(void **state)
{
    static const char *const cases[][2] = {
        { "<!DOCTYPE d [<!ENTITY a 'b'>]><domain><name>&a;</name></domain>", "DOCTYPE" },
        { "<!DOCTYPE d [<!ENTITY a SYSTEM 'other.xml'>]><Envelope>&a;</Envelope>", "DOCTYPE" },
        { "<!DOCTYPE d SYSTEM 'other.dtd'><Envelope/>", "DOCTYPE" },
        { "<domain><name>&a;</name></domain>", "invalid XML in line 1" },
        { "<Envelope>\n<VirtualSystem>", "invalid XML in line 2" },
        { "", "invalid XML" },
        { "<Envelope/>", "no VirtualSystem" },
        { "<html/>", "neither" },
        { "<domain><memory unit='EiB'>16</memory></domain>", "memory size" },
    };
    json_t *none;
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_true(xml_read(cases[i][0], strlen(cases[i][0]), &none, &why) < 0);
        if (!strstr(why.text, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], why.text);
    }
}

/* Random guests keep their definition, and the order of their disks, through export and import. */
static void
test_round_trip(void **state)
{
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    (void)state;
    for (unsigned round = 0, seed = 1; round < 50; round++) {
        struct ovf_disk disks[20];
        CLEANUP_FREE char *first = NULL, *second = NULL;
        json_auto_t *machine = machine_with_disks("windows11-64", "", 0);
        size_t count = (size_t)rand_r(&seed) % ARRAY_SIZE(disks);
        member_set_text(machine, "description", "<a> & \"b\" ]]> &amp;");
        member_set_number(machine, "sockets", 1);
        member_set_text(machine, "firmware", round % 2 ? "uefi" : "bios");
        member_set_flag(machine, "tpm", round % 3);
        member_set_text(json_array_get(json_object_get(machine, "nics"), 0), "mac",
                        "52:54:00:00:00:01");
        for (unsigned n = 0; n < count; n++) {
            disks[n] = (struct ovf_disk){ n, "", 1 << 20, 512 };
            snprintf(disks[n].file, sizeof disks[n].file, "%u.vmdk", n);
            machine_add_disk(machine, disks[n].file,
                             LINES("virtio-blk", "scsi", "pvscsi", "sata")[rand_r(&seed) % 4]);
        }
        assert_int_equal(plan(machine, "", "{}", &first), 0);
        assert_int_equal(guest_conf_parse(first, strlen(first), "first", NULL, conf), 0);
        CLEANUP_FREE char *descriptor = ovf_write(conf, disks, count);
        json_auto_t *again = read_machine(descriptor);
        assert_int_equal(plan(again, "", "{}", &second), 0);
        assert_string_equal(first, second);
        for (size_t n = 0; n < count; n++)
            assert_string_equal(json_str(json_array_get(json_object_get(again, "disks"), n),
                                         "file"),
                                disks[n].file);
    }
}

static void
test_nic_names(void **state)
{
    json_auto_t *vmx = read_machine(
        "memSize = 64\nethernet0.present = TRUE\nethernet0.pciSlotNumber = 192\n"
        "ethernet1.present = TRUE\nethernet1.pciSlotNumber = 1184\n"
        "ethernet2.present = TRUE\nethernet2.pciSlotNumber = -1\n");
    json_auto_t *ovf = read_machine(
        "<Envelope><VirtualSystem id='a'><VirtualHardwareSection><Item>"
        "<ResourceType>10</ResourceType><Config key='slotInfo.pciSlotNumber' value='160'/>"
        "</Item></VirtualHardwareSection></VirtualSystem></Envelope>");
    (void)state;
    assert_plan(vmx, "br0", "{}",
                LINES("hardware = 4", "nic.0.slot = 192", "nic.1.slot = 161", "!nic.2.slot"));
    assert_plan(vmx, "br0", "{\"hardware\": \"2\"}", LINES("hardware = 2", "!nic.0.slot"));
    assert_plan(vmx, "br0", "{\"machine\": \"pc\"}", LINES("!hardware", "!nic.0.slot"));
    assert_plan(vmx, "br0", "{\"os\": \"windows\"}", LINES("!hardware", "!nic.0.slot"));
    switches.virtio_disks = switches.virtio_nics = true;
    assert_plan(ovf, "br0", "{\"memory\": \"64M\"}",
                LINES("nic.0.slot = 160", "nic.0.model = virtio-net"));

    json_auto_t *level = guest_level_new(GUEST_HARDWARE_TUNED, "");
    switches.level = level;
    assert_plan(vmx, "br0", "{}", LINES("hardware = 4", "pcie-ports = yes", "nic.0.slot = 192"));
    assert_plan(vmx, "br0", "{\"hardware\": \"3\"}", LINES("!pcie-ports", "nic.0.slot = 192"));
    assert_plan(vmx, "br0", "{\"pcie-ports\": \"no\"}", LINES("hardware = 4", "!nic.0.slot"));
}

static void
test_clock_offset(void **state)
{
    json_auto_t *level = guest_level_new(GUEST_HARDWARE_TUNED, "");
    json_auto_t *vmx = read_machine("memSize = 64\nrtc.diffFromUTC = -12600\n");
    json_auto_t *absurd = read_machine("memSize = 64\nrtc.diffFromUTC = 86400\n");
    json_auto_t *kvm = read_machine(
        "<domain><memory>65536</memory><clock offset='variable' adjustment='32407'/></domain>");
    json_auto_t *adjusted = read_machine(
        "<domain><memory>65536</memory><clock offset='utc' adjustment='32400'/></domain>");
    json_auto_t *zoned = read_machine(
        "<domain><memory>65536</memory><clock offset='timezone' timezone='Asia/Tokyo'/></domain>");
    json_auto_t *based = read_machine("<domain><memory>65536</memory><clock offset='variable' "
                                      "basis='localtime' adjustment='3600'/></domain>");
    static const char xl[] = "type = 'hvm'\nmemory = 64\nrtc_timeoffset = 32400\n";
    json_auto_t *xen = NULL;
    json_auto_t *ovf = read_machine("<Envelope><VirtualSystem id='a'><VirtualHardwareSection>"
                                    "<ExtraConfig key='rtc.diffFromUTC' value='3600'/>"
                                    "</VirtualHardwareSection></VirtualSystem></Envelope>");
    CLEANUP_FREE struct guest_conf *conf = malloc(sizeof *conf);
    CLEANUP_FREE char *text = NULL;
    (void)state;

    switches.level = level;
    assert_plan(vmx, "", "{}", LINES("rtc = local", "rtc.offset = -03:30"));
    assert_plan(absurd, "", "{}", LINES("rtc = utc", "!rtc.offset"));
    assert_plan(kvm, "", "{}", LINES("rtc = local", "rtc.offset = +09:00"));
    assert_plan(adjusted, "", "{}", LINES("rtc = local", "rtc.offset = +09:00"));
    assert_int_equal(xl_read(xl, strlen(xl), "file", &xen, &why), 0);
    assert_plan(xen, "", "{}", LINES("rtc = local", "rtc.offset = +09:00"));
    assert_plan(zoned, "", "{}", LINES("rtc = local", "!rtc.offset"));
    assert_plan(based, "", "{}", LINES("rtc = local", "!rtc.offset"));
    assert_int_equal(json_array_size(json_object_get(zoned, "notes")), 1);
    assert_int_equal(json_array_size(json_object_get(based, "notes")), 1);
    assert_plan(ovf, "", "{\"memory\": \"64M\"}", LINES("rtc = local", "rtc.offset = +01:00"));

    assert_int_equal(plan(vmx, "", "{}", &text), 0);
    assert_int_equal(guest_conf_parse(text, strlen(text), "first", NULL, conf), 0);
    CLEANUP_FREE char *descriptor = ovf_write(conf, NULL, 0);
    json_auto_t *exported = read_machine(descriptor);
    assert_plan(exported, "", "{}", LINES("rtc = local", "rtc.offset = -03:30"));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_vmx),
        cmocka_unit_test(test_overrides),
        cmocka_unit_test(test_vmx_variants),
        cmocka_unit_test(test_bad_vmx),
        cmocka_unit_test(test_controllers),
        cmocka_unit_test(test_os_names),
        cmocka_unit_test(test_ovf),
        cmocka_unit_test(test_libvirt),
        cmocka_unit_test(test_bad_xml),
        cmocka_unit_test(test_round_trip),
        cmocka_unit_test_teardown(test_identity, reset_switches),
        cmocka_unit_test_teardown(test_disk_identity, reset_switches),
        cmocka_unit_test_teardown(test_generic_devices, reset_switches),
        cmocka_unit_test_teardown(test_nic_names, reset_switches),
        cmocka_unit_test_teardown(test_clock_offset, reset_switches),
        cmocka_unit_test(test_dropped_settings),
        cmocka_unit_test(test_unmapped_networks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
