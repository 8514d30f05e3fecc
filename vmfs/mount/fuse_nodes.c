/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the kernel knows of inodes, and has open.
 *
 * It names an inode by its number alone, from the first answer that told it of one until it says that it has forgotten it.  So the table
 * remembers which generation is meant: a place that was used anew is not taken for the old file.  And what loses its last name stays until
 * it is forgotten: it may be somebody's working directory, or a fifo, of whose opening the kernel does not tell.
 *
 * Not so files with data, which go when they are closed: the kernel can know one for hours by a name that another host has taken away,
 * and their space is wanted.
 *
 * When another host has used a place anew, a file may still be open that had it before: then there is a node for each.  The first one is what
 * the kernel means by the number, the others count only how often they are open, which is asked and told with the generation.
 *
 *      heads[hash] --> node --next--> node --> 0       all in one piece of memory, that of the relay if there is one
 *
 * The 'generation' of a node below .snapshots is the index of a second entry, which is in no list and holds its struct fuse_view.
 *
 * The daemon may die between any two stores.  A node is in the table or not by one store of an index.  And a request that changes counts says
 * in its buffer how many changes it has made, and with which counts it begins the next one: so the daemon that serves it again leaves out
 * what was done, and the counts stay those of the kernel.
 */
#include "vmfs/mount/fuse_data.h"

#include "base/scope.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define HEADS       65536u
#define GROWTH_MAX  131072u            /* entries; then the kernel is asked to drop the unused ones */
#define NODES_BYTES (256ull << 20)     /* without a relay; untouched memory takes no room */

struct fuse_node {
    uint64_t number, lookups;
    uint32_t generation, next, opens;
    bool writes;                        /* somebody has opened it to write */
    bool has_data;
    bool nameless;                      /* the volume waits for it to be forgotten */
};

_Static_assert(sizeof(struct fuse_view) <= sizeof(struct fuse_node), "a view fits into an entry");

struct fuse_node_table {
    uint32_t heads[HEADS];
    uint32_t begun;                     /* nodes that were ever used; 0 is none */
    atomic_uint opened;                 /* files, ever */
    uint8_t unused[4088];
    struct fuse_node nodes[];
};

/* --- memory ----------------------------------------------------------------------------------------------------------------------- */

/* The place in its list of 'number': of the first node, or of the first one of 'generation' (if that is not 0) with that many 'opens'. */
static uint32_t *
find(const struct fuse_nodes *nodes, uint64_t number, uint32_t generation, uint32_t opens)
{
    struct fuse_node_table *table = nodes->table;
    uint32_t *at = &table->heads[(number * 0x9e3779b97f4a7c15ull >> 48) % HEADS];
    for (; *at; at = &table->nodes[*at].next) {
        const struct fuse_node *node = &table->nodes[*at];
        if (node->number == number && (!generation || node->generation == generation) && node->opens >= opens)
            break;
    }
    return at;
}

/* Does for a list what the last daemon may have died before: turn_to() moves the lookups, drop_unused() takes out what counts nothing. */
static void
set_right(const struct fuse_nodes *nodes, uint32_t *at, bool *used)
{
    while (*at) {
        struct fuse_node *node = &nodes->table->nodes[*at];
        if (find(nodes, node->number, 0, 0) != at)
            node->lookups = 0;
        if (!node->lookups && !node->opens) {
            *at = node->next;
            continue;
        }
        used[*at] = true;
        if (node->number >= FUSE_VIEW_IDS)
            used[node->generation] = true;
        at = &node->next;
    }
}

/* Those that are in no list are free. */
static int
find_free(struct fuse_nodes *nodes)
{
    struct fuse_node_table *table = nodes->table;
    CLEANUP_FREE bool *used = calloc(table->begun + 1ull, sizeof *used);
    if (!used)
        return -ENOMEM;
    for (unsigned i = 0; i < HEADS; i++)
        set_right(nodes, &table->heads[i], used);
    for (uint32_t i = 1; i <= table->begun; i++)
        if (!used[i]) {
            table->nodes[i].next = nodes->free;
            nodes->free = i;
        } else {
            nodes->growth++;
        }
    return 0;
}

/* For vmfs_set_knows(). */
static bool
knows(void *arg, uint64_t number, uint32_t generation)
{
    struct fuse_nodes *nodes = arg;
    SCOPED_LOCK(&nodes->mutex);
    uint32_t at = *find(nodes, number, 0, 0);
    struct fuse_node *node = &nodes->table->nodes[at];
    if (!at || node->generation != generation || node->has_data)
        return false;
    node->nameless = true;
    return true;
}

int
vmfs_fuse_nodes_init(struct fuse_nodes *nodes, struct vmfs_volume *vol, struct relay *relay)
{
    pthread_mutex_init(&nodes->mutex, NULL);
    nodes->vol = vol;
    nodes->root = (struct stat){ .st_ino = FUSE_ROOT_ID, .st_mode = S_IFDIR | 0700, .st_nlink = 1 };
    nodes->bytes = NODES_BYTES;
    nodes->is_left = relay;
    if (relay) {
        nodes->table = relay_part(relay, RELAY_NODES, &nodes->bytes);
    } else {
        void *memory = mmap(NULL, nodes->bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
        nodes->table = memory == MAP_FAILED ? NULL : memory;
    }
    int err = nodes->table ? find_free(nodes) : -ENOMEM;
    if (!err)
        vmfs_set_knows(vol, knows, nodes);
    return err;
}

static void
forget_nameless(struct fuse_nodes *nodes)
{
    const struct fuse_node_table *table = nodes->table;
    for (unsigned i = 0; i < HEADS; i++)
        for (uint32_t at = table->heads[i]; at; at = table->nodes[at].next)
            if (table->nodes[at].nameless)
                vmfs_forgotten(nodes->vol, table->nodes[at].number);
}

void
vmfs_fuse_nodes_free(struct fuse_nodes *nodes)
{
    vmfs_set_knows(nodes->vol, NULL, NULL);
    if (nodes->table)
        forget_nameless(nodes);
    if (nodes->table && !nodes->is_left)
        munmap(nodes->table, nodes->bytes);
    pthread_mutex_destroy(&nodes->mutex);
}

/* Returns 0 if the table is full. */
static uint32_t
entry_get(struct fuse_nodes *nodes)
{
    struct fuse_node_table *table = nodes->table;
    uint32_t new = nodes->free;
    if (!new && sizeof *table + (table->begun + 2ull) * sizeof *table->nodes > nodes->bytes)
        return 0;
    if (new)
        nodes->free = table->nodes[new].next;
    else
        new = ++table->begun;
    nodes->growth++;
    return new;
}

static void
entry_put(struct fuse_nodes *nodes, uint32_t old)
{
    nodes->table->nodes[old].next = nodes->free;
    nodes->free = old;
    nodes->growth -= nodes->growth > 0;
}

/* Puts 'node' before what is at 'at'. */
static int
add(struct fuse_nodes *nodes, uint32_t *at, const struct fuse_node *node)
{
    struct fuse_node_table *table = nodes->table;
    uint32_t new = entry_get(nodes);
    if (!new)
        return -ENOMEM;
    table->nodes[new] = *node;
    table->nodes[new].next = *at;
    atomic_signal_fence(memory_order_seq_cst);
    *at = new;
    return 0;
}

static int
add_view(struct fuse_nodes *nodes, uint64_t number, const struct fuse_view *view)
{
    struct fuse_node *all = nodes->table->nodes;
    uint32_t *at = find(nodes, number, 0, 0);
    if (*at)
        return memcmp(&all[all[*at].generation], view, sizeof *view) ? -ENOTUNIQ : 0;
    uint32_t second = entry_get(nodes);
    if (!second)
        return -ENOMEM;
    memcpy(&all[second], view, sizeof *view);
    int err = add(nodes, at, &(struct fuse_node){ .number = number, .generation = second });
    if (err)
        entry_put(nodes, second);
    return err;
}

/* From now on the kernel means the file of 'generation' by 'number'. */
static int
turn_to(struct fuse_nodes *nodes, uint64_t number, uint32_t generation)
{
    uint32_t *at = find(nodes, number, 0, 0);
    struct fuse_node *old = *at ? &nodes->table->nodes[*at] : NULL;
    if (old && old->generation == generation)
        return 0;
    if (old && !old->opens) {
        old->generation = generation;
        old->nameless = false;
        return 0;
    }
    int err = add(nodes, at, &(struct fuse_node){ .number = number, .generation = generation, .lookups = old ? old->lookups : 0 });
    atomic_signal_fence(memory_order_seq_cst);
    if (!err && old)
        old->lookups = 0;
    return err;
}

/* Takes out what is at 'at', if nothing is counted there.  Returns whether the volume waits to hear of it. */
static bool
drop_unused(struct fuse_nodes *nodes, uint32_t *at)
{
    uint32_t old = *at;
    struct fuse_node *node = &nodes->table->nodes[old];
    if (node->lookups || node->opens)
        return false;
    *at = node->next;
    atomic_signal_fence(memory_order_seq_cst);
    if (node->number >= FUSE_VIEW_IDS)
        entry_put(nodes, node->generation);
    entry_put(nodes, old);
    return node->nameless;
}

/* --- counting ---------------------------------------------------------------------------------------------------------------------- */

struct change {
    uint64_t number;
    uint32_t generation;                /* 0: whatever the kernel means */
    int64_t lookups;                    /* either these ... */
    int opens;                          /* ... or these */
    bool writes, has_data;
    const struct fuse_view *view;
    bool *ret_forgotten;                /* vmfs_forgotten() is to be said, without the mutex */
};

static uint64_t
sum(uint64_t count, int64_t change)
{
    return change < 0 && count < (uint64_t)-change ? 0 : count + (uint64_t)change;
}

/* How often the kernel was told of 'number', and has the file of 'generation' open. */
static struct fuse_count
count_of(const struct fuse_nodes *nodes, uint64_t number, uint32_t generation)
{
    const struct fuse_node *all = nodes->table->nodes;
    uint32_t at = *find(nodes, number, 0, 0);
    struct fuse_count count = { .lookups = at ? all[at].lookups : 0 };
    for (; at; at = all[at].next)
        if (all[at].number == number && all[at].generation == generation)
            count.opens += all[at].opens;
    return count;
}

/* Under the mutex. */
static int
apply(struct fuse_nodes *nodes, const struct change *change)
{
    int err = change->view ? add_view(nodes, change->number, change->view)
              : change->lookups > 0 ? turn_to(nodes, change->number, change->generation) : 0;
    uint32_t *at = find(nodes, change->number, change->opens ? change->generation : 0, change->opens < 0);
    if (!err && !*at && change->opens > 0)
        err = add(nodes, at, &(struct fuse_node){ .number = change->number, .generation = change->generation });
    if (err || !*at)
        return err;
    struct fuse_node *node = &nodes->table->nodes[*at];
    if (change->lookups > 0)
        node->has_data = change->has_data;
    node->writes = node->writes || change->writes;
    node->opens = (uint32_t)sum(node->opens, change->opens);
    node->lookups = sum(node->lookups, change->lookups);
    if (drop_unused(nodes, at) && change->ret_forgotten)
        *change->ret_forgotten = true;
    return 0;
}

/* Changes a count for a request.  Until 'next_steps' and 'steps' are the same, it was not made, or may have been: settle() tells. */
static int
apply_for(struct fuse_nodes *nodes, struct fuse_left *left, const struct change *change)
{
    left->next_steps = left->steps + 1;
    atomic_signal_fence(memory_order_seq_cst);
    left->counted = change->number;
    left->generation = change->generation;
    left->opened = change->opens;
    left->before = count_of(nodes, change->number, change->generation);
    atomic_signal_fence(memory_order_seq_cst);
    left->counting = true;
    int err = apply(nodes, change);
    if (!err)
        left->steps = left->next_steps;
    left->counting = false;
    return err;
}

static int
count(struct fuse_nodes *nodes, const struct change *change)
{
    struct fuse_left *left = vmfs_fuse_serves();
    SCOPED_LOCK(&nodes->mutex);
    if (!left)
        return apply(nodes, change);
    return left->step++ < left->steps ? 0 : apply_for(nodes, left, change);         /* 0: the daemon before us has done it */
}

int
vmfs_fuse_nodes_settle(const struct fuse_nodes *nodes, struct fuse_left *left)
{
    struct fuse_count now = count_of(nodes, left->counted, left->generation);
    if (left->counting && (now.lookups != left->before.lookups || now.opens != left->before.opens))
        left->steps = left->next_steps;
    left->counting = false;
    return left->steps && left->steps == left->next_steps ? left->opened : 0;
}

static int
remember(struct fuse_nodes *nodes, const struct change *change)
{
    pthread_mutex_lock(&nodes->mutex);
    bool is_crowded = nodes->growth >= GROWTH_MAX;
    if (is_crowded)
        nodes->growth = 0;
    pthread_mutex_unlock(&nodes->mutex);
    if (is_crowded && nodes->crowded)
        nodes->crowded(nodes->mount_point);
    return count(nodes, change);
}

int
vmfs_fuse_remember_view(struct fuse_nodes *nodes, uint64_t number, const struct fuse_view *view)
{
    return remember(nodes, &(struct change){ .number = number, .lookups = 1, .view = view });
}

bool
vmfs_fuse_view(struct fuse_nodes *nodes, uint64_t number, struct fuse_view *ret_view)
{
    SCOPED_LOCK(&nodes->mutex);
    const struct fuse_node *all = nodes->table->nodes;
    uint32_t at = number >= FUSE_VIEW_IDS ? *find(nodes, number, 0, 0) : 0;
    if (at)
        memcpy(ret_view, &all[all[at].generation], sizeof *ret_view);
    return at;
}

int
vmfs_fuse_remember(struct fuse_nodes *nodes, uint64_t number, uint32_t generation, mode_t type)
{
    return remember(nodes, &(struct change){ .number = number, .generation = generation, .lookups = 1, .has_data = S_ISREG(type) });
}

void
vmfs_fuse_forget(struct fuse_nodes *nodes, uint64_t number, uint64_t lookups)
{
    bool forgotten = false;
    const struct change change = { .number = number, .lookups = -(int64_t)MIN_OF(lookups, (uint64_t)INT64_MAX),
                                   .ret_forgotten = &forgotten };
    (void)count(nodes, &change);
    if (forgotten)
        vmfs_forgotten(nodes->vol, number);
}

int
vmfs_fuse_opened(struct fuse_nodes *nodes, uint64_t number, uint32_t generation, bool writes)
{
    return count(nodes, &(struct change){ .number = number, .generation = generation, .opens = 1, .writes = writes });
}

void
vmfs_fuse_closed(struct fuse_nodes *nodes, uint64_t number, uint32_t generation)
{
    bool forgotten = false;
    (void)count(nodes, &(struct change){ .number = number, .generation = generation, .opens = -1, .ret_forgotten = &forgotten });
    if (forgotten)
        vmfs_forgotten(nodes->vol, number);
}

uint32_t
vmfs_fuse_generation(struct fuse_nodes *nodes, uint64_t number)
{
    SCOPED_LOCK(&nodes->mutex);
    uint32_t at = *find(nodes, number, 0, 0);
    return at ? nodes->table->nodes[at].generation : 0;
}

uint64_t
vmfs_fuse_handle(struct fuse_nodes *nodes, uint32_t generation)
{
    return (uint64_t)atomic_fetch_add(&nodes->table->opened, 1) << 32 | generation;
}

int
vmfs_fuse_each_open(struct fuse_nodes *nodes, int (*each)(void *arg, const struct fuse_open_node *open), void *arg)
{
    const struct fuse_node_table *table = nodes->table;
    int err = 0;
    for (unsigned i = 0; !err && i < HEADS; i++)
        for (uint32_t at = table->heads[i]; !err && at; at = table->nodes[at].next) {
            const struct fuse_node *node = &table->nodes[at];
            const struct fuse_open_node open = { .number = node->number, .generation = node->generation, .opens = node->opens,
                                                 .writes = node->writes };
            if (node->opens)
                err = each(arg, &open);
        }
    return err;
}
