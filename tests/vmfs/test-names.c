/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names: making, finding, linking, removing, renaming, on one host and on two that work in the same directory. */
#include "tests/test.h"

#include "base/scope.h"
#include "tests/vmfs/mount_fixture.h"
#include "vmfs/inode/inode.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define SIZE (512ull << 20)
#define NOREPLACE 1u
#define EXCHANGE  2u

struct world {
    struct ram_lun *ram;
    struct mount_host a, b;
};

static void
up(struct world *w)
{
    w->ram = mount_lun(SIZE, false);
    mount_up(&w->a, w->ram, 0);
    mount_up(&w->b, w->ram, 1);
}

static void
down(struct world *w)
{
    mount_down(&w->b);
    mount_down(&w->a);
    mount_lun_free(w->ram);
}

static void
touch(struct vmfs_inode *dir, const char *name)
{
    vmfs_inode_put(mount_make(dir, name, S_IFREG | 0644));
}

static int
exists(struct vmfs_inode *dir, const char *name)
{
    struct vmfs_inode *inode;
    int err = vmfs_lookup(dir, name, &inode);
    if (!err)
        vmfs_inode_put(inode);
    return err;
}

static void
test_make_and_find(void **state)
{
    struct world w;
    struct stat st;
    char *target, long_target[3001];
    struct vmfs_inode *inode;
    struct vmfs_new link = { .mode = S_IFLNK | 0777, .target = long_target };
    (void)state;
    up(&w);
    struct vmfs_inode *dir = mount_make(w.a.root, "d", S_IFDIR | 0755);
    touch(dir, "f");
    struct vmfs_new what = { .mode = S_IFREG };
    assert_int_equal(vmfs_make(dir, "f", &what, &inode), -EEXIST);
    assert_int_equal(vmfs_make(dir, "", &what, &inode), -EINVAL);
    assert_int_equal(vmfs_make(dir, "..", &what, &inode), -EINVAL);
    memset(long_target, 'n', 256);
    long_target[256] = '\0';
    assert_int_equal(vmfs_make(dir, long_target, &what, &inode), -ENAMETOOLONG);
    memset(long_target, 'x', 3000);
    long_target[3000] = '\0';
    assert_int_equal(vmfs_make(dir, "l", &link, &inode), 0);
    vmfs_inode_put(inode);
    link.target = "short";
    assert_int_equal(vmfs_make(dir, "s", &link, &inode), 0);
    vmfs_inode_put(inode);
    assert_int_equal(mount_links(w.a.root), 4);         /* vms, d */
    vmfs_inode_put(dir);

    inode = mount_walk(&w.b, "d/f");                    /* the other host sees it at once */
    assert_int_equal(vmfs_stat(inode, &st), 0);
    assert_int_equal(st.st_mode, S_IFREG | 0644);
    assert_int_equal(st.st_uid, 1000);
    assert_int_equal(st.st_nlink, 1);
    vmfs_inode_put(inode);
    inode = mount_walk(&w.b, "d/l");
    assert_int_equal(vmfs_readlink(inode, &target), 0);
    assert_string_equal(target, long_target);
    free(target);
    vmfs_inode_put(inode);
    inode = mount_walk(&w.b, "d/s");
    assert_int_equal(vmfs_readlink(inode, &target), 0);
    assert_string_equal(target, "short");
    free(target);
    assert_int_equal(vmfs_lookup(inode, "x", &dir), -ENOTDIR);
    vmfs_inode_put(inode);
    down(&w);
}

static void
test_remove(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    struct vmfs_inode *dir = mount_make(w.a.root, "d", S_IFDIR | 0755);
    touch(dir, "f");
    assert_int_equal(vmfs_rmdir(w.a.root, "d"), -ENOTEMPTY);
    assert_int_equal(vmfs_unlink(w.b.root, "d"), -EISDIR);
    assert_int_equal(vmfs_rmdir(dir, "f"), -ENOTDIR);
    assert_int_equal(vmfs_unlink(dir, "g"), -ENOENT);
    struct vmfs_inode *f = mount_walk(&w.b, "d/f"), *d = mount_walk(&w.b, "d");
    assert_int_equal(vmfs_link(f, d, "h"), 0);
    assert_int_equal(vmfs_link(f, d, "h"), -EEXIST);
    assert_int_equal(vmfs_link(d, w.b.root, "e"), -EPERM);
    assert_int_equal(mount_links(f), 2);
    assert_int_equal(vmfs_unlink(d, "f"), 0);
    assert_int_equal(mount_links(f), 1);
    assert_int_equal(vmfs_unlink(dir, "h"), 0);
    vmfs_inode_put(f);
    vmfs_inode_put(d);
    assert_int_equal(vmfs_rmdir(w.b.root, "d"), 0);
    struct vmfs_new what = { .mode = S_IFREG };
    struct vmfs_inode *inode;
    int err = vmfs_make(dir, "late", &what, &inode);
    assert_true(err == -ENOENT || err == -ESTALE);
    vmfs_inode_put(dir);
    assert_int_equal(mount_links(w.a.root), 3);
    assert_int_equal(mount_list(w.a.root, NULL, NULL), 1);
    down(&w);
}

static void
test_rename_files(void **state)
{
    struct world w;
    (void)state;
    up(&w);
    struct vmfs_inode *root = w.a.root, *d = mount_make(root, "d", S_IFDIR | 0755), *a = mount_make(root, "a", S_IFREG);
    touch(root, "b");
    assert_int_equal(vmfs_rename(root, "a", root, "b", NOREPLACE), -EEXIST);
    assert_int_equal(vmfs_rename(root, "x", root, "b", 0), -ENOENT);
    assert_int_equal(vmfs_rename(root, "a", root, "a", 0), 0);
    assert_int_equal(vmfs_rename(root, "a", root, "x", EXCHANGE), -ENOENT);
    assert_int_equal(vmfs_rename(root, "a", root, "c", NOREPLACE), 0);
    assert_int_equal(exists(w.b.root, "a"), -ENOENT);
    assert_int_equal(vmfs_rename(root, "c", root, "b", 0), 0);          /* over another file */
    assert_int_equal(exists(w.b.root, "c"), -ENOENT);
    struct vmfs_inode *b = mount_walk(&w.b, "b");
    assert_int_equal(vmfs_inode_number(b), vmfs_inode_number(a));
    vmfs_inode_put(b);
    assert_int_equal(vmfs_rename(root, "b", d, "e", 0), 0);
    assert_int_equal(vmfs_rename(root, "d", root, "e", 0), 0);
    assert_int_equal(vmfs_rename(d, "e", root, "e", 0), -ENOTEMPTY);    /* onto its own directory */
    touch(root, "f");
    assert_int_equal(vmfs_rename(root, "f", root, "e", 0), -EISDIR);
    assert_int_equal(vmfs_rename(root, "e", root, "f", 0), -ENOTDIR);
    assert_int_equal(vmfs_link(a, root, "twin"), 0);
    assert_int_equal(vmfs_rename(root, "twin", d, "e", 0), 0);          /* two names of one file: both stay */
    assert_int_equal(mount_links(a), 2);
    assert_int_equal(vmfs_rename(root, "f", d, "e", EXCHANGE), 0);
    struct vmfs_inode *f = mount_walk(&w.b, "f");
    assert_int_equal(vmfs_inode_number(f), vmfs_inode_number(a));
    vmfs_inode_put(f);
    vmfs_inode_put(a);
    vmfs_inode_put(d);
    down(&w);
}

static void
test_rename_directories(void **state)
{
    struct world w;
    uint64_t parent;
    (void)state;
    up(&w);
    struct vmfs_inode *root = w.a.root, *a = mount_make(root, "a", S_IFDIR | 0755), *b = mount_make(a, "b", S_IFDIR | 0755);
    struct vmfs_inode *c = mount_make(b, "c", S_IFDIR | 0755), *z = mount_make(root, "z", S_IFDIR | 0755);
    assert_int_equal(vmfs_rename(root, "a", c, "loop", 0), -EINVAL);
    assert_int_equal(vmfs_rename(root, "a", a, "loop", 0), -EINVAL);
    assert_int_equal(vmfs_rename(root, "z", c, "deep", 0), 0);
    assert_int_equal(vmfs_rename(a, "b", z, "loop", 0), -EINVAL);       /* z is below b now */
    assert_int_equal(mount_links(root), 4);
    assert_int_equal(vmfs_parent(z, &parent), 0);
    assert_int_equal(parent, vmfs_inode_number(c));
    assert_int_equal(vmfs_rename(c, "deep", root, "z", 0), 0);
    assert_int_equal(mount_links(root), 5);
    assert_int_equal(mount_links(c), 2);
    assert_int_equal(vmfs_rename(a, "b", root, "z", 0), 0);             /* over an empty directory */
    assert_int_equal(mount_links(a), 2);
    assert_int_equal(mount_links(root), 5);
    assert_int_equal(vmfs_rename(root, "a", root, "z", 0), -ENOTEMPTY);
    assert_int_equal(vmfs_rename(root, "a", b, "c", EXCHANGE), 0);      /* a is z/c now, c is a */
    struct vmfs_inode *there = mount_walk(&w.b, "z/c"), *here = mount_walk(&w.b, "a");
    assert_int_equal(vmfs_inode_number(there), vmfs_inode_number(a));
    assert_int_equal(vmfs_inode_number(here), vmfs_inode_number(c));
    assert_int_equal(vmfs_parent(here, &parent), 0);
    assert_int_equal(parent, vmfs_root(w.b.vol));
    vmfs_inode_put(there);
    vmfs_inode_put(here);
    vmfs_inode_put(a);
    vmfs_inode_put(b);
    vmfs_inode_put(c);
    vmfs_inode_put(z);
    down(&w);
}

/* --- two hosts in one directory ------------------------------------------------------------------------------------------- */

#define WORKERS 4
#define NAMES   40

struct worker {
    struct mount_host *host;
    struct vmfs_inode *dir, *sub;
    unsigned number, steps;
    bool in_dir[NAMES], in_sub[NAMES];
    uint64_t seed;
};

/* Each worker has names of its own, but all in the same two directories. */
static void *
work(void *arg)
{
    struct worker *w = arg;
    for (unsigned i = 0; i < w->steps; i++) {
        unsigned n = (unsigned)(ram_random(&w->seed) % NAMES), m = (unsigned)(ram_random(&w->seed) % NAMES);
        char name[32], other[32];
        snprintf(name, sizeof name, "w%u-%u", w->number, n);
        snprintf(other, sizeof other, "w%u-%u", w->number, m);
        struct vmfs_new what = { .mode = S_IFREG | 0600 };
        struct vmfs_inode *inode;
        switch (ram_random(&w->seed) % 4) {
        case 0:
            if (!w->in_dir[n]) {
                assert_int_equal(vmfs_make(w->dir, name, &what, &inode), 0);
                vmfs_inode_put(inode);
            }
            w->in_dir[n] = true;
            break;
        case 1:
            assert_int_equal(vmfs_unlink(w->dir, name), w->in_dir[n] ? 0 : -ENOENT);
            w->in_dir[n] = false;
            break;
        case 2:
            assert_int_equal(vmfs_rename(w->dir, name, w->sub, other, 0), w->in_dir[n] ? 0 : -ENOENT);
            w->in_sub[m] |= w->in_dir[n];
            w->in_dir[n] = false;
            break;
        case 3:
            assert_int_equal(vmfs_rename(w->sub, other, w->dir, name, 0), w->in_sub[m] ? 0 : -ENOENT);
            w->in_dir[n] |= w->in_sub[m];
            w->in_sub[m] = false;
            break;
        }
    }
    return NULL;
}

struct seen {
    struct worker *workers;
    bool sub;
    unsigned count[WORKERS][NAMES];
};

static void
see(void *arg, const char *name)
{
    struct seen *seen = arg;
    unsigned worker, n;
    if (sscanf(name, "w%u-%u", &worker, &n) == 2)
        seen->count[worker][n]++;
}

static void
test_two_hosts_in_one_directory(void **state)
{
    struct world w;
    struct worker workers[WORKERS];
    pthread_t threads[WORKERS];
    (void)state;
    up(&w);
    vmfs_inode_put(mount_make(w.a.root, "sub", S_IFDIR | 0755));
    for (unsigned i = 0; i < WORKERS; i++) {
        struct mount_host *host = i % 2 ? &w.b : &w.a;
        workers[i] = (struct worker){ .host = host, .dir = host->root, .sub = mount_walk(host, "sub"), .number = i,
                                      .steps = 150, .seed = i + 1 };
        assert_int_equal(pthread_create(&threads[i], NULL, work, &workers[i]), 0);
    }
    for (unsigned i = 0; i < WORKERS; i++)
        pthread_join(threads[i], NULL);
    for (unsigned round = 0; round < 4; round++) {
        struct seen seen = { .workers = workers, .sub = round % 2 };
        struct worker *looker = &workers[round / 2];
        mount_list(seen.sub ? looker->sub : looker->dir, see, &seen);
        for (unsigned i = 0; i < WORKERS; i++)
            for (unsigned n = 0; n < NAMES; n++)
                assert_int_equal(seen.count[i][n], seen.sub ? workers[i].in_sub[n] : workers[i].in_dir[n]);
    }
    for (unsigned i = 0; i < WORKERS; i++)
        vmfs_inode_put(workers[i].sub);
    down(&w);
}

/* --- two hosts that want the same names --------------------------------------------------------------------------------------- */

#define SHARED 12u

struct rival {
    struct vmfs_inode *dirs[2];
    uint64_t seed;
    unsigned first_id, steps;
    unsigned made, deleted, moved;
};

static bool
is_one_of(int err, int one, int other)
{
    if (err && err != one && err != other)
        print_error("unexpected: %s\n", bot_strerror(err));
    return err == 0 || err == one || err == other;
}

/* Makes, deletes, moves and exchanges what may be there or not; each file it makes has a user of its own. */
static void *
contend(void *arg)
{
    struct rival *r = arg;
    for (unsigned i = 0; i < r->steps; i++) {
        struct vmfs_inode *from = r->dirs[ram_random(&r->seed) % 2], *to = r->dirs[ram_random(&r->seed) % 2], *inode;
        const struct vmfs_new what = { .mode = S_IFREG | 0600, .uid = r->first_id + i };
        char name[8], other[8];
        int err;
        snprintf(name, sizeof name, "n%u", (unsigned)(ram_random(&r->seed) % SHARED));
        snprintf(other, sizeof other, "n%u", (unsigned)(ram_random(&r->seed) % SHARED));
        switch (ram_random(&r->seed) % 5) {
        case 0: case 1:
            err = vmfs_make(from, name, &what, &inode);
            assert_true(is_one_of(err, -EEXIST, 0));
            if (!err)
                vmfs_inode_put(inode);
            r->made += !err;
            break;
        case 2:
            err = vmfs_unlink(from, name);
            assert_true(is_one_of(err, -ENOENT, 0));
            r->deleted += !err;
            break;
        case 3:
            err = vmfs_rename(from, name, to, other, NOREPLACE);
            assert_true(is_one_of(err, -ENOENT, -EEXIST));
            r->moved += !err;
            break;
        case 4:
            err = vmfs_rename(from, name, to, other, EXCHANGE);
            assert_true(is_one_of(err, -ENOENT, 0));
            r->moved += !err;
            break;
        }
    }
    return NULL;
}

struct census {
    struct vmfs_inode *dir;
    uint8_t *seen;
    unsigned count;
};

static void
count_one(void *arg, const char *name)
{
    struct census *census = arg;
    struct vmfs_inode *inode;
    struct stat st;
    if (name[0] != 'n')
        return;
    assert_int_equal(vmfs_lookup(census->dir, name, &inode), 0);
    assert_int_equal(vmfs_stat(inode, &st), 0);
    assert_int_equal(st.st_nlink, 1);
    assert_int_equal(census->seen[st.st_uid]++, 0);         /* never one file under two names */
    census->count++;
    vmfs_inode_put(inode);
}

static void
test_two_hosts_want_the_same_names(void **state)
{
    struct world w;
    struct rival rivals[WORKERS];
    pthread_t threads[WORKERS];
    const unsigned steps = 300 / test_brief(4);
    unsigned left = 0, moved = 0;
    (void)state;
    up(&w);
    vmfs_inode_put(mount_make(w.a.root, "sub", S_IFDIR | 0755));
    for (unsigned i = 0; i < WORKERS; i++) {
        struct mount_host *host = i % 2 ? &w.b : &w.a;
        rivals[i] = (struct rival){ .dirs = { host->root, mount_walk(host, "sub") }, .seed = 100 + i, .first_id = i * steps,
                                    .steps = steps };
        assert_int_equal(pthread_create(&threads[i], NULL, contend, &rivals[i]), 0);
    }
    for (unsigned i = 0; i < WORKERS; i++) {
        pthread_join(threads[i], NULL);
        left += rivals[i].made - rivals[i].deleted;
        moved += rivals[i].moved;
    }
    assert_true(left > 0 && moved > 0);
    for (unsigned host = 0; host < 2; host++) {
        struct census census = { .seen = calloc(WORKERS, steps) };
        assert_non_null(census.seen);
        for (unsigned i = 0; i < 2; i++) {
            census.dir = rivals[host].dirs[i];
            mount_list(census.dir, count_one, &census);
        }
        assert_int_equal(census.count, left);
        free(census.seen);
    }
    for (unsigned i = 0; i < WORKERS; i++)
        vmfs_inode_put(rivals[i].dirs[1]);
    down(&w);
}

/* A host whose daemon died and came back holds its locks as before, though it knows nothing of them: the other host gets what
 * it wants all the same. */
static void
test_what_an_earlier_incarnation_held_is_given(void **state)
{
    struct world w;
    uint8_t data[4096] __attribute__((aligned(4096))) = { 5 };
    (void)state;
    up(&w);
    struct vmfs_inode *inode = mount_make(w.a.root, "f", S_IFREG | 0600);
    assert_int_equal(vmfs_write(inode, 0, data, sizeof data), sizeof data);
    vmfs_inode_put(inode);
    assert_int_equal(vmfs_sync_all(w.a.vol), 0);
    mount_crash(&w.a);
    mount_up(&w.a, w.ram, 0);
    inode = mount_walk(&w.b, "f");
    assert_int_equal(vmfs_write(inode, 0, data, sizeof data), sizeof data);
    vmfs_inode_put(inode);
    vmfs_inode_put(mount_make(w.b.root, "g", S_IFREG | 0600));
    down(&w);
}

static uint64_t
inodes_used(struct mount_host *host)
{
    struct statvfs st;
    assert_int_equal(vmfs_statfs(host->vol, &st), 0);
    return st.f_files - st.f_ffree;
}

/* What `df -i` shows: as many inodes as there are, on a host that has made them and on one that has not. */
static void
inodes_are_counted(void **state)
{
    struct ram_lun *ram = mount_lun(SIZE, true);
    struct mount_host a, b;
    char name[16];
    (void)state;
    mount_up(&a, ram, 0);
    uint64_t used = inodes_used(&a);            /* root, vms */
    assert_int_equal(used, 2);
    for (unsigned n = 0; n < 100; n++) {
        snprintf(name, sizeof name, "file%u", n);
        vmfs_inode_put(mount_make(a.root, name, S_IFREG | 0600));
    }
    assert_int_equal(inodes_used(&a), used + 100);
    for (unsigned n = 0; n < 60; n++) {
        snprintf(name, sizeof name, "file%u", n);
        assert_int_equal(vmfs_unlink(a.root, name), 0);
    }
    mount_down(&a);
    mount_up(&b, ram, 1);
    assert_int_equal(inodes_used(&b), used + 40);
    mount_down(&b);
    mount_lun_free(ram);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(inodes_are_counted),
        cmocka_unit_test(test_what_an_earlier_incarnation_held_is_given),
        cmocka_unit_test(test_make_and_find),
        cmocka_unit_test(test_remove),
        cmocka_unit_test(test_rename_files),
        cmocka_unit_test(test_rename_directories),
        cmocka_unit_test(test_two_hosts_in_one_directory),
        cmocka_unit_test(test_two_hosts_want_the_same_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
