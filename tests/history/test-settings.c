/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Cluster settings: limits, the file, watches, the policy and convergence. */
#include "daemon/settings/settings.h"

#include "base/file.h"
#include "base/scope.h"
#include "tests/test.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define HOSTS 4
#define KEYS 6

struct node {
    struct settings *settings;
    char name[8];
    int64_t now_ms;
    uint64_t sent[HOSTS];
    json_t *mirror; /* of the section "s", kept by a watch */
};

static int64_t
node_now(void *data)
{
    return ((struct node *)data)->now_ms;
}

static void
on_change(void *data, const char *section, const char *key, json_t *value)
{
    struct node *node = data;
    assert_string_equal(section, "s");
    if (value)
        json_object_set(node->mirror, key, value);
    else
        json_object_del(node->mirror, key);
}

static void
open_node(struct node *node, unsigned index, const char *path)
{
    *node = (struct node){ .now_ms = 1000 };
    snprintf(node->name, sizeof node->name, "h%u", index);
    const struct settings_config config = { path, node->name, node_now, NULL, node };
    assert_int_equal(settings_open(&config, &node->settings), 0);
    node->mirror = settings_list(node->settings, "s");
    assert_int_equal(settings_watch(node->settings, "s", on_change, node), 0);
}

static void
close_node(struct node *node)
{
    settings_close(node->settings);
    json_decref(node->mirror);
}

static void
push(struct node *nodes, unsigned from, unsigned to)
{
    uint64_t *sent = &nodes[from].sent[to];
    while (*sent != settings_changes(nodes[from].settings)) {
        json_t *batch = settings_collect(nodes[from].settings, nodes[to].name, *sent, sent);
        settings_merge(nodes[to].settings, nodes[from].name, batch);
        json_decref(batch);
    }
}

static void
push_all(struct node *nodes)
{
    for (unsigned i = 0; i < HOSTS * HOSTS; i++)
        push(nodes, i / HOSTS, i % HOSTS);
}

static json_t *
text_of(size_t length)
{
    CLEANUP_FREE char *text = malloc(length);
    assert_non_null(text);
    memset(text, 'x', length);
    return json_stringn(text, length);
}

/* Hosts with skewed clocks write, delete, push and lose their copies in a random order. */
static void
converge(unsigned seed)
{
    struct node nodes[HOSTS];
    char key[8];
    for (unsigned i = 0; i < HOSTS; i++)
        open_node(&nodes[i], i, NULL);
    for (int step = 0; step < 120; step++) {
        unsigned a = (unsigned)rand_r(&seed) % HOSTS, b = (unsigned)rand_r(&seed) % HOSTS;
        int action = rand_r(&seed) % 10;
        snprintf(key, sizeof key, "k%d", rand_r(&seed) % KEYS);
        nodes[a].now_ms = 1000 + rand_r(&seed) % 20;
        if (action < 5) {
            json_t *value = action < 3 ? json_integer(step) : NULL;
            assert_int_equal(settings_set(nodes[a].settings, "s", key, value), 0);
        } else if (action < 9) {
            push(nodes, a, b);
        } else if (step % 4 == 0) {
            push_all(nodes);
            close_node(&nodes[a]);
            open_node(&nodes[a], a, NULL);
            for (unsigned i = 0; i < HOSTS; i++)
                nodes[i].sent[a] = 0;
            push_all(nodes);
        }
    }
    push_all(nodes);
    for (unsigned i = HOSTS; i--;) {
        json_t *list = settings_list(nodes[i].settings, "s");
        assert_true(json_equal(list, nodes[0].mirror));
        assert_true(json_equal(list, nodes[i].mirror));
        json_decref(list);
        close_node(&nodes[i]);
    }
}

static void
test_retiring_a_note_spares_a_later_value(void **state)
{
    struct node nodes[2];
    (void)state;

    open_node(&nodes[0], 0, NULL);
    open_node(&nodes[1], 1, NULL);
    assert_int_equal(settings_note(nodes[0].settings, "s", "old", json_integer(1)), 0);
    assert_int_equal(settings_note(nodes[0].settings, "s", "new", json_integer(1)), 0);
    push(nodes, 0, 1);

    nodes[0].now_ms = 2000;
    nodes[1].now_ms = 3000;
    assert_int_equal(settings_note(nodes[0].settings, "s", "new", json_integer(2)), 0);
    assert_int_equal(settings_retire(nodes[1].settings, "s", "old"), 0);
    assert_int_equal(settings_retire(nodes[1].settings, "s", "new"), 0);
    push(nodes, 1, 0);
    push(nodes, 0, 1);

    for (unsigned i = 0; i < 2; i++) {
        assert_null(settings_get(nodes[i].settings, "s", "old"));
        assert_int_equal(json_integer_value(settings_get(nodes[i].settings, "s", "new")), 2);
        close_node(&nodes[i]);
    }
}

static void
test_copies_converge(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 40; seed++)
        converge(seed);
}

static void
test_deletion_outlives_stale_copy_and_slow_clock(void **state)
{
    struct node nodes[HOSTS];
    (void)state;
    for (unsigned i = 0; i < HOSTS; i++)
        open_node(&nodes[i], i, NULL);
    assert_int_equal(settings_set(nodes[3].settings, "s", "token", json_true()), 0);
    push_all(nodes);
    nodes[0].now_ms = 5;
    assert_int_equal(settings_set(nodes[0].settings, "s", "token", NULL), 0);
    memset(nodes[3].sent, 0, sizeof nodes[3].sent);
    push(nodes, 3, 0);
    push_all(nodes);
    for (unsigned i = 0; i < HOSTS; i++) {
        assert_null(settings_get(nodes[i].settings, "s", "token"));
        close_node(&nodes[i]);
    }
}

static bool
is_not_h3(void *data, const char *host, const char *section, const char *key)
{
    (void)data;
    (void)key;
    return strcmp(host, "h3") != 0 || strcmp(section, "s") != 0;
}

static void
test_policy(void **state)
{
    const struct settings_policy policy = { is_not_h3, is_not_h3, NULL };
    struct node nodes[HOSTS];
    (void)state;
    for (unsigned i = 0; i < HOSTS; i++) {
        open_node(&nodes[i], i, NULL);
        settings_set_policy(nodes[i].settings, &policy);
    }
    assert_int_equal(settings_set(nodes[3].settings, "s", "grant", json_true()), -EACCES);
    settings_set_policy(nodes[3].settings, NULL);
    assert_int_equal(settings_set(nodes[3].settings, "s", "grant", json_true()), 0);
    assert_int_equal(settings_set(nodes[0].settings, "s", "secret", json_true()), 0);
    assert_int_equal(settings_set(nodes[0].settings, "open", "k", json_true()), 0);
    push_all(nodes);
    assert_null(settings_get(nodes[0].settings, "s", "grant"));
    assert_null(settings_get(nodes[3].settings, "s", "secret"));
    assert_non_null(settings_get(nodes[1].settings, "s", "secret"));
    assert_non_null(settings_get(nodes[3].settings, "open", "k"));
    settings_set_policy(nodes[0].settings, NULL);
    push_all(nodes);
    assert_non_null(settings_get(nodes[3].settings, "s", "secret"));
    for (unsigned i = 0; i < HOSTS; i++)
        close_node(&nodes[i]);
}

static void
test_limits(void **state)
{
    struct node nodes[2];
    char key[SETTINGS_KEY_MAX + 2] = "";
    (void)state;
    open_node(&nodes[0], 0, NULL);
    open_node(&nodes[1], 1, NULL);
    struct settings *settings = nodes[0].settings;
    assert_int_equal(settings_set(settings, "a/b", "k", json_true()), -EINVAL);
    assert_int_equal(settings_set(settings, "s", "", json_true()), -EINVAL);
    assert_int_equal(settings_set(settings, "s", "a\nb", json_true()), -EINVAL);
    assert_int_equal(settings_set(settings, "s", "\xff", json_true()), -EINVAL);
    memset(key, 'k', SETTINGS_KEY_MAX + 1);
    assert_int_equal(settings_set(settings, "s", key, json_true()), -EINVAL);
    assert_int_equal(settings_set(settings, "s", key + 1, json_true()), 0);
    assert_int_equal(settings_set(settings, "s", "Gestión/ventas", json_true()), 0);
    assert_int_equal(settings_set(settings, "s", "k", text_of(SETTINGS_VALUE_MAX - 1)), -E2BIG);
    for (int i = 0; i < SETTINGS_BYTES_MAX / SETTINGS_VALUE_MAX - 1; i++) {
        snprintf(key, sizeof key, "k%d", i);
        assert_int_equal(settings_set(settings, "s", key, text_of(SETTINGS_VALUE_MAX - 2)), 0);
    }
    assert_int_equal(settings_set(settings, "s", "k", text_of(SETTINGS_VALUE_MAX - 2)), -EDQUOT);
    push(nodes, 0, 1);
    assert_true(json_equal(nodes[0].mirror, nodes[1].mirror));
    close_node(&nodes[0]);
    close_node(&nodes[1]);
}

static void
test_file(void **state)
{
    char folder[] = "/tmp/botella-settings-XXXXXX", path[64], aside[80];
    struct node node;
    struct stat st;
    (void)state;
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/settings.json", folder);
    snprintf(aside, sizeof aside, "%s.unreadable", path);
    open_node(&node, 0, path);
    assert_int_equal(settings_set(node.settings, "s", "k", json_integer(7)), 0);
    close_node(&node);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    open_node(&node, 0, path);
    assert_int_equal(json_integer_value(settings_get(node.settings, "s", "k")), 7);
    assert_false(settings_fault(node.settings));
    close_node(&node);

    assert_int_equal(file_replace(path, "{\"version\":2}", 13, 0600), 0);
    open_node(&node, 0, path);
    assert_true(settings_fault(node.settings));
    assert_int_equal(unlink(aside), 0);
    assert_int_equal(rmdir(folder), 0);
    assert_int_equal(settings_set(node.settings, "s", "k", json_true()), -ENOENT);
    assert_null(settings_get(node.settings, "s", "k"));
    close_node(&node);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_copies_converge),
        cmocka_unit_test(test_retiring_a_note_spares_a_later_value),
        cmocka_unit_test(test_deletion_outlives_stale_copy_and_slow_clock),
        cmocka_unit_test(test_policy),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(test_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
