/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/test.h"

#include "base/conf.h"
#include "base/file.h"
#include "base/scope.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static struct conf_error why;

static struct conf *
parse(const char *text)
{
    struct conf *conf = NULL;
    assert_int_equal(conf_parse("guest.conf", text, strlen(text), &conf, &why), 0);
    return conf;
}

static void
values_comments_and_quotes(void **state)
{
    (void)state;
    struct conf *conf = parse("# comment\n\n  name=web1\r\ndescription = \"a # b \\\"c\\\\ \"  # really\n"
                              "tags = a,b#c\t# d\nempty =\nboot.append = console=ttyS0 root=\"x\"\nlast = \xc3\xa4");
    assert_int_equal(conf->count, 6);
    assert_string_equal(conf_text(conf, "name", NULL), "web1");
    assert_string_equal(conf_text(conf, "description", NULL), "a # b \"c\\ ");
    assert_string_equal(conf_text(conf, "tags", NULL), "a,b#c");
    assert_string_equal(conf_text(conf, "empty", NULL), "");
    assert_string_equal(conf_text(conf, "boot.append", NULL), "console=ttyS0 root=\"x\"");
    assert_string_equal(conf_text(conf, "last", NULL), "\xc3\xa4");
    assert_string_equal(conf_text(conf, "none", "otherwise"), "otherwise");
    assert_int_equal(conf_find(conf, "tags")->line, 5);
    conf_free(conf);
    conf = parse("");
    assert_int_equal(conf->count, 0);
    conf_free(conf);
}

static void
wrong_lines_are_named(void **state)
{
    (void)state;
    static const struct { const char *text, *why; } cases[] = {
        { "a = 1\nhello\n", "guest.conf:2: not of the form key = value" },
        { "a = 1\n\n= 2", "guest.conf:3: the key before = is not valid" },
        { "a..b = 2", "guest.conf:1: the key before = is not valid" },
        { ".a = 2", "guest.conf:1: the key before = is not valid" },
        { "a b = 2", "guest.conf:1: the key before = is not valid" },
        { "a = \"x", "guest.conf:1: the closing quote is missing" },
        { "a = \"x\\", "guest.conf:1: only \\\" and \\\\ are known in quotes" },
        { "a = \"x\\n\"", "guest.conf:1: only \\\" and \\\\ are known in quotes" },
        { "a = \"x\" y", "guest.conf:1: unexpected text after the closing quote" },
        { "a = \xff", "guest.conf:1: not UTF-8 text, or a control character" },
        { "a = \x01", "guest.conf:1: not UTF-8 text, or a control character" },
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct conf *conf = NULL;
        assert_int_equal(conf_parse("guest.conf", cases[i].text, strlen(cases[i].text), &conf, &why), BOT_ECONFIG);
        assert_string_equal(why.text, cases[i].why);
        assert_null(conf);
    }
    struct conf *conf = NULL;
    assert_int_equal(conf_parse("x", "a = b\0c", 7, &conf, &why), BOT_ECONFIG);
}

static void
patterns(void **state)
{
    (void)state;
    assert_true(conf_match("name", "name"));
    assert_false(conf_match("name", "names"));
    assert_false(conf_match("name", "name.x"));
    assert_false(conf_match("name.x", "name"));
    assert_true(conf_match("disk.#.file", "disk.0.file"));
    assert_true(conf_match("disk.#.file", "disk.255.file"));
    assert_false(conf_match("disk.#.file", "disk.256.file"));
    assert_false(conf_match("disk.#.file", "disk.00.file"));
    assert_false(conf_match("disk.#.file", "disk.x.file"));
    assert_false(conf_match("disk.#.file", "disk..file"));
    assert_true(conf_match("host.*.address", "host.alpha-1.address"));
    assert_false(conf_match("host.*", "host"));
}

static void
unknown_and_repeated_keys(void **state)
{
    (void)state;
    static const struct conf_known known[] = { { "name" }, { "disk.#.file" }, { "peer", .repeat = true } };
    struct conf *conf = parse("name = a\npeer = b\npeer = c\ndisk.1.file = d\n");
    assert_int_equal(conf_check(conf, known, ARRAY_SIZE(known), &why), 0);
    conf_free(conf);
    conf = parse("name = a\n# x\ndisk.1.fil = d\n");
    assert_int_equal(conf_check(conf, known, ARRAY_SIZE(known), &why), BOT_ECONFIG);
    assert_string_equal(why.text, "guest.conf:3: disk.1.fil: unknown key");
    conf_free(conf);
    conf = parse("name = a\n# x\nname = d\n");
    assert_int_equal(conf_check(conf, known, ARRAY_SIZE(known), &why), BOT_ECONFIG);
    assert_string_equal(why.text, "guest.conf:3: name: already set on line 1");
    conf_free(conf);
}

static void
typed_values(void **state)
{
    (void)state;
    struct conf *conf = parse("n = 17\nyes = yes\nno = no\nbad = 7x\n");
    uint64_t n = 1, other = 5;
    bool yes = false, no = true;
    assert_int_equal(conf_number(conf, "n", 1, 17, &n, &why), 0);
    assert_int_equal(n, 17);
    assert_int_equal(conf_number(conf, "n", 1, 16, &n, &why), BOT_ECONFIG);
    assert_string_equal(why.text, "guest.conf:1: n: \"17\" is not a number from 1 to 16");
    assert_int_equal(conf_number(conf, "missing", 1, 16, &other, &why), 0);
    assert_int_equal(other, 5);
    assert_int_equal(conf_number(conf, "bad", 1, 16, &other, &why), BOT_ECONFIG);
    assert_int_equal(conf_bool(conf, "yes", &yes, &why), 0);
    assert_int_equal(conf_bool(conf, "no", &no, &why), 0);
    assert_true(yes && !no);
    assert_int_equal(conf_bool(conf, "n", &no, &why), BOT_ECONFIG);
    conf_free(conf);
}

static void
quoting_round_trip(void **state)
{
    (void)state;
    static const char *const values[] = { "", "a", " a", "a ", "#a", "a #b", "a#b", "\"a\"", "a\\b", "a\"b #\\", "\t" };
    for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
        char text[100];
        char *quoted = conf_quote(values[i]);
        snprintf(text, sizeof text, "k = %s\n", quoted);
        struct conf *conf = parse(text);
        assert_string_equal(conf_text(conf, "k", NULL), values[i]);
        conf_free(conf);
        free(quoted);
    }
}

static void
files(void **state)
{
    (void)state;
    struct conf *conf = NULL;
    assert_int_equal(conf_read("/nonexistent/x", &conf, &why), -ENOENT);
    assert_string_equal(why.text, "/nonexistent/x: cannot be read: No such file or directory");
    assert_int_equal(conf_read("/", &conf, &why), -EISDIR);
    assert_int_equal(conf_read("/dev/zero", &conf, &why), -EFBIG);
    char path[] = "/tmp/test-conf.XXXXXX";
    int fd = mkstemp(path);
    assert_int_equal(write(fd, "a = b\nc\n", 8), 8);
    close(fd);
    assert_int_equal(conf_read(path, &conf, &why), BOT_ECONFIG);
    assert_non_null(strstr(why.text, ":2: not of the form"));
    unlink(path);
}

static void
replacing_files(void **state)
{
    (void)state;
    char folder[] = "/tmp/test-conf.XXXXXX", path[100], *text;
    size_t size;
    struct stat st;
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/a/b", folder);
    assert_int_equal(file_make_folder(path, 0700), 0);
    assert_int_equal(file_make_folder(path, 0700), 0);
    snprintf(path, sizeof path, "%s/a/b/file", folder);
    assert_int_equal(file_replace(path, "one", 3, 0600), 0);
    assert_int_equal(file_replace(path, "second", 6, 0640), 0);
    assert_int_equal(file_read(path, 6, &text, &size), 0);
    assert_int_equal(size, 6);
    assert_string_equal(text, "second");
    free(text);
    assert_int_equal(file_read(path, 5, &text, &size), -EFBIG);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0640);
    assert_int_equal(file_make_folder(path, 0700), -ENOTDIR);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(file_replace("/nonexistent/x", "", 0, 0600), -ENOENT);
    snprintf(path, sizeof path, "%s/a/b", folder);
    assert_int_equal(rmdir(path), 0);           /* nothing else was left in there */
    snprintf(path, sizeof path, "%s/a", folder);
    assert_int_equal(rmdir(path), 0);
    assert_int_equal(rmdir(folder), 0);
}

/* In a folder of his, who is given a file puts links to others in its place as fast as he can: nothing else becomes his. */
static void
a_file_is_given_by_itself(void **state)
{
    (void)state;
    char folder[] = "/tmp/botella-give-XXXXXX", path[64], other[64], link[64];
    struct stat st;
    if (getuid())
        return;
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/file", folder);
    snprintf(other, sizeof other, "%s/other", folder);
    snprintf(link, sizeof link, "%s/link", folder);
    assert_int_equal(file_replace(other, "root's", 6, 0600), 0);
    pid_t child = fork();
    if (child == 0)
        prctl(PR_SET_PDEATHSIG, SIGKILL);
    while (child == 0)
        if (symlink(other, link) || rename(link, path))
            _exit(1);
    for (int i = 0; i < 300; i++) {
        assert_int_equal(file_replace_for(path, "his", 3, 0600, 4711, 4712), 0);
        assert_int_equal(stat(other, &st), 0);
        assert_int_equal(st.st_uid, 0);
    }
    kill(child, SIGKILL);
    assert_int_equal(waitpid(child, NULL, 0), child);
    assert_int_equal(file_replace_for(path, "his", 3, 0600, 4711, 4712), 0);
    assert_int_equal(lstat(path, &st), 0);
    assert_true(S_ISREG(st.st_mode) && st.st_uid == 4711 && st.st_gid == 4712 && (st.st_mode & 07777) == 0600);
    unlink(link);
    assert_true(unlink(path) == 0 && unlink(other) == 0 && rmdir(folder) == 0);
}

static void
random_text(void **state)
{
    (void)state;
    static const char alphabet[] = "ab.= \t#\"\\\n\r\xc3\xa4\x01";
    unsigned seed = 3;
    for (int round = 0; round < 20000; round++) {
        char text[60];
        struct conf *conf = NULL;
        for (size_t i = 0; i < sizeof text; i++)
            text[i] = alphabet[(unsigned)rand_r(&seed) % (sizeof alphabet - 1)];
        int error = conf_parse("x", text, (size_t)rand_r(&seed) % sizeof text, &conf, &why);
        assert_true((error == 0) == (conf != NULL));
        conf_free(conf);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_comments_and_quotes), cmocka_unit_test(wrong_lines_are_named),
        cmocka_unit_test(patterns), cmocka_unit_test(unknown_and_repeated_keys), cmocka_unit_test(typed_values),
        cmocka_unit_test(quoting_round_trip), cmocka_unit_test(files),
        cmocka_unit_test(replacing_files), cmocka_unit_test(a_file_is_given_by_itself), cmocka_unit_test(random_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
