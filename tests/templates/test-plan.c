/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a deployment gives each guest: name, address, definition, seed and answer file. */
#include "templates/plan.h"

#include "api/verb.h"
#include "base/rpc.h"
#include "base/scope.h"
#include "hypervisor/qemu/qemu_config.h"
#include "templates/pieces.h"
#include "templates/seed_image.h"
#include "tests/test.h"

#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define UUID "11111111-2222-4333-8444-555555555555"
#define GOLD                                                                            \
    "# kept\nversion = 1\nname = gold\nuuid = " UUID "\nmemory = 64M\ntemplate = yes\n" \
    "nic.0.network = lan\nnic.0.mac = 52:54:00:00:00:01\n"

static struct guest_conf source;
static struct plan_guest guest;
static char why[1024];

static json_t *
parse(const char *text)
{
    CLEANUP_FREE char *copy = strdup(text);
    for (char *at = copy; (at = strchr(at, '\''));)
        *at = '"';
    json_t *json = json_loads(copy, 0, NULL);
    assert_non_null(json);
    return json;
}

/* Plans guest 'index' into 'guest'.  'json' has ' for ". */
static int
plan_from(const char *text, const char *json, unsigned index)
{
    struct plan plan;
    json_t *args = parse(json), *defaults = parse("{'name':'web'}");
    json_object_update_missing(args, defaults);
    plan_guest_clear(&guest);
    memset(&guest, 0, sizeof guest);
    assert_int_equal(guest_conf_parse(text, strlen(text), "gold", NULL, &source), 0);
    int error = plan_init(&plan, args, text, &source, why, sizeof why);
    if (!error)
        error = plan_guest(&plan, index, &guest, why, sizeof why);
    plan_clear(&plan);
    json_decref(args);
    json_decref(defaults);
    return error;
}

static void
plans(const char *json, unsigned index)
{
    if (plan_from(GOLD, json, index))
        fail_msg("%s: %s", json, why);
}

static void
refuses(const char *json, unsigned index, const char *words)
{
    assert_int_equal(plan_from(GOLD, json, index), -EINVAL);
    if (!strstr(why, words))
        fail_msg("no \"%s\" in \"%s\"", words, why);
}

static void
seed_file_is(const char *name, const char *json)
{
    const char *text = rpc_args_text(guest.cloud_init, name);
    assert_non_null(text);
    json_t *got = json_loads(strchr(text, '{'), 0, NULL), *expected = parse(json);
    if (!json_equal(got, expected))
        fail_msg("%s is %s", name, text);
    json_decref(got);
    json_decref(expected);
}

static void
guests_are_numbered(void **state)
{
    static const char *const cases[][2] = {
        { "{}", "web" },
        { "{'count':1}", "web-1" },
        { "{'first':7}", "web-7" },
        { "{'name':'a###b','first':0}", "a000b" },
        { "{'name':'a#','first':123}", "a123" },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        plans(cases[i][0], 0);
        assert_string_equal(guest.conf.name, cases[i][1]);
    }
    refuses("{'name':'a#b#'}", 0, "cannot be a guest's name");
}

static void
tags_and_owner_are_not_inherited(void **state)
{
    static const char shared[] = GOLD "tags = templates,nightly\nowner = builders\n";
    (void)state;

    assert_int_equal(plan_from(shared, "{}", 0), 0);
    assert_string_equal(guest.conf.tags, "");
    assert_string_equal(guest.conf.owner, "");

    assert_int_equal(plan_from(shared, "{'conf':{'tags':'nightly','owner':'web'}}", 0), 0);
    assert_string_equal(guest.conf.tags, "nightly");
    assert_string_equal(guest.conf.owner, "web");
}

static void
a_guest_has_its_own_identity(void **state)
{
    (void)state;
    plans("{'conf':{'cpu.sockets':'2','cpu.count':'4','description':'a # b'}}", 0);
    assert_string_not_equal(guest.conf.uuid, UUID);
    assert_string_equal(guest.conf.nics[0].mac, "");
    assert_string_equal(guest.conf.description, "a # b");
    assert_int_equal(guest.conf.cpu_count, 4);
    assert_false(guest.conf.is_template || guest.conf.cloud_init || guest.cloud_init);
    assert_memory_equal(guest.text, "# kept\nversion = 1\nname = web\n", 30);
    refuses("{'conf':{'uuid':'" UUID "'}}", 0, "gets its own");
    refuses("{'count':2,'conf':{'nic.0.mac':'52:54:00:00:00:02'}}", 0, "several guests");
    refuses("{'conf':{'tags':'a\\nqemu.args = x'}}", 0, "single-line");
    refuses("{'conf':{'tags = a\\nqemu.args':'x'}}", 0, "single-line");
}

static void
bad_addresses_are_refused(void **state)
{
    (void)state;
    refuses("{'address':'10.0.0.5'}", 0, "prefix length");
    refuses("{'address':'10.0.0.5/33'}", 0, "prefix length");
    refuses("{'address':'10.0.0.5/24,'}", 0, "prefix length");
    refuses("{'address':'10.0.0.5/24','gateway':'10.0.0.7'}", 2, "gateway's address");
    refuses("{'address':'10.0.0.5/24','gateway':'fd00::1'}", 0, "each IP version");
    refuses("{'address':'255.255.255.255/32'}", 1, "outside the subnet");
    refuses("{'dns':'10.0.0.1'}", 0, "need --address");
    refuses("{'address':'10.0.0.5/24','conf':{'nic.0.network':''}}", 0, "needs a NIC");
}

static uint32_t
next_random(uint64_t *seed)
{
    *seed = *seed * 6364136223846793005ULL + 1442695040888963407ULL;
    return (uint32_t)(*seed >> 32);
}

static const char *
ipv4(uint32_t ip, unsigned prefix, char to[32])
{
    snprintf(to, 32, "%u.%u.%u.%u/%u", ip >> 24, ip >> 16 & 255, ip >> 8 & 255, ip & 255, prefix);
    return to;
}

static void
addresses_count_as_integers_do(void **state)
{
    char text[32];
    uint64_t seed = 1;
    (void)state;
    for (unsigned i = 0; i < 20000; i++) {
        uint32_t first = next_random(&seed), index = next_random(&seed) % 1000;
        unsigned prefix = 16 + next_random(&seed) % 15;
        uint32_t mask = UINT32_MAX >> prefix, host = (first & mask) + index;
        json_t *network = NULL;
        int error = series_network(ipv4(first, prefix, text), NULL, NULL, index, &network, why,
                                   sizeof why);
        assert_int_equal(error, host > 0 && host < mask ? 0 : -EINVAL);
        if (!error)
            assert_string_equal(
                rpc_args_text(json_array_get(json_object_get(network, "subnets"), 0), "address"),
                ipv4(first + index, prefix, text));
        json_decref(network);
    }
}

static void
the_seed_has_name_network_and_users(void **state)
{
    char mac[18], expected[1024];
    (void)state;
    plans(
        "{'name':'a_b','count':2,'address':'10.0.0.5/24, fd00::ff/64','gateway':'fd00::1',"
        "'dns':'10.0.0.2','user':'ops','ssh_keys':['# note\\r\\n\\nssh-rsa AAAAB ','x: y\\r\\n']}",
        1);
    assert_true(guest.conf.cloud_init);
    snprintf(expected, sizeof expected, "{'instance-id':'%s','local-hostname':'a-b-2'}",
             guest.conf.uuid);
    seed_file_is("meta-data", expected);
    qemu_derive_mac(guest.conf.uuid, 0, mac);
    snprintf(expected, sizeof expected,
             "{'version':1,'config':[{'type':'physical','name':'eth0','mac_address':'%s','subnets':"
             "[{'type':'static','address':'10.0.0.6/24','dns_nameservers':['10.0.0.2']},"
             "{'type':'static6','address':'fd00::100/64','gateway':'fd00::1'}]}]}",
             mac);
    seed_file_is("network-config", expected);
    seed_file_is("user-data", "{'manage_etc_hosts':true,'users':[{'name':'ops','shell':'/bin/bash',"
                              "'sudo':'ALL=(ALL) NOPASSWD:ALL',"
                              "'ssh_authorized_keys':['ssh-rsa AAAAB x: y']}]}");
    assert_memory_equal(rpc_args_text(guest.cloud_init, "user-data"), "#cloud-config\n", 14);

    plans("{'user_data':['#!/bin/sh\\n'],'ssh_keys':['ssh-rsa AAAAB']}", 0);
    assert_string_equal(rpc_args_text(guest.cloud_init, "user-data"), "#!/bin/sh\n");
    seed_file_is("vendor-data",
                 "{'manage_etc_hosts':true,'ssh_authorized_keys':['ssh-rsa AAAAB']}");
    assert_null(json_object_get(guest.cloud_init, "network-config"));

    assert_int_equal(plan_from(GOLD "cloud-init = yes\n", "{}", 0), 0);
    assert_non_null(guest.cloud_init);
    refuses("{'user':'ops,Root'}", 0, "\"Root\" is not a user name");
    refuses("{'ssh_keys':['-----BEGIN OPENSSH PRIVATE KEY-----']}", 0, "private key");
    refuses("{'ssh_keys':['ssh-rsa AAAAB\\nhello']}", 0, "line 2");
    refuses("{'ssh_keys':['ssh-rsa AAAAB \\u2028']}", 0, "line 1");
    refuses("{'ssh_keys':[]}", 0, "no key");
}

static void
the_answer_file_is_filled_in(void **state)
{
    (void)state;
    plans("{'unattend':['<unattend>{{name}} {{{address}}} {{mac}} {{x}}</unattend>'],"
          "'address':'10.0.0.5/24','conf':{'nic.0.mac':'52:54:00:00:00:02','cdrom.0.file':'/a'}}",
          0);
    assert_string_equal(rpc_args_text(guest.answers, "autounattend.xml"),
                        "<unattend>web {10.0.0.5/24} 52-54-00-00-00-02 {{x}}</unattend>");
    assert_string_equal(guest.conf.cdroms[1].file, PLAN_ANSWER_IMAGE);
    assert_null(guest.cloud_init);
    assert_int_equal(plan_from(GOLD "cdrom.0.file = " PLAN_ANSWER_IMAGE "\n", "{}", 0), 0);
    assert_false(guest.conf.cdroms[0].present);
    refuses("{'unattend':['<unattend>{{gateway}}</unattend>']}", 0, "has no value");
    refuses("{'unattend':['<unattend>\\n<a></unattend>']}", 0, "line 2 is not well-formed");
    refuses("{'unattend':['<html/>']}", 0, "not an answer file");
    refuses("{'name':'sixteen-letters-','unattend':['<unattend>{{name}}</unattend>']}", 0, "15");
    refuses("{'unattend':['<unattend/>'],'conf':{'cdrom.0.file':'/a','cdrom.1.file':'/b'}}", 0,
            "free CD drive");
}

static void
an_image_holds_its_files(void **state)
{
    const char *tmp = getenv("TMPDIR");
    char path[512], data[1024];
    struct archive_entry *entry;
    size_t count = 0;
    (void)state;
    plans("{'address':'10.0.0.5/24'}", 0);
    snprintf(path, sizeof path, "%s/botella-%s.iso", tmp ? tmp : "/tmp", guest.conf.uuid);
    assert_int_equal(seed_image_write(path, "cidata", guest.cloud_init), 0);
    struct archive *archive = archive_read_new();
    archive_read_support_format_iso9660(archive);
    assert_int_equal(archive_read_open_filename(archive, path, 2048), ARCHIVE_OK);
    assert_int_equal(unlink(path), 0);
    while (archive_read_next_header(archive, &entry) == ARCHIVE_OK) {
        if (archive_entry_filetype(entry) != AE_IFREG)
            continue;
        const char *text = rpc_args_text(guest.cloud_init, archive_entry_pathname(entry));
        assert_non_null(text);
        assert_int_equal(archive_read_data(archive, data, sizeof data), strlen(text));
        assert_memory_equal(data, text, strlen(text));
        count++;
    }
    archive_read_free(archive);
    assert_int_equal(count, 3);
}

static void
pieces_keep_any_utf8_text(void **state)
{
    static const char *const letters[] = { "a", "\xc3\xa4", "\xe2\x82\xac", "\xf0\x9f\x8d\xbe" };
    static char text[5 * API_TEXT_MAX];
    uint64_t seed = 2;
    (void)state;
    for (unsigned round = 0; round < 200; round++) {
        size_t size = 0, wanted = next_random(&seed) % (sizeof text - 8), i;
        for (*text = '\0'; size < wanted;)
            size += (size_t)snprintf(text + size, 5, "%s", letters[next_random(&seed) % 4]);
        json_t *pieces = pieces_split(text, size), *piece;
        json_array_foreach(pieces, i, piece)
            assert_true(json_string_length(piece) <= API_TEXT_MAX);
        CLEANUP_FREE char *joined = pieces_join(pieces);
        assert_non_null(joined);
        assert_string_equal(joined, text);
        json_decref(pieces);
    }
    assert_null(pieces_split("\xff\xfe<", 3));
    assert_null(pieces_split("a\0b", 3));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(guests_are_numbered),
        cmocka_unit_test(a_guest_has_its_own_identity),
        cmocka_unit_test(tags_and_owner_are_not_inherited),
        cmocka_unit_test(bad_addresses_are_refused),
        cmocka_unit_test(addresses_count_as_integers_do),
        cmocka_unit_test(the_seed_has_name_network_and_users),
        cmocka_unit_test(the_answer_file_is_filled_in),
        cmocka_unit_test(an_image_holds_its_files),
        cmocka_unit_test(pieces_keep_any_utf8_text),
    };
    seed_init();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    plan_guest_clear(&guest);
    return failed;
}
