/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "sites/blocks.h"

#include "base/scope.h"
#include "sites/replica.h"

#include <errno.h>
#include <string.h>

#define ANSWER_MS 120000

/* --- the guest's site ------------------------------------------------------------------------- */

static int
read_block(void *arg, const struct mend_block *block, uint8_t *to)
{
    struct site_link *link = arg;
    json_t *request = json_pack("{s:o, s:I, s:I}", "file", rpc_json_text(block->file), "offset",
                                (json_int_t)block->offset, "sum", (json_int_t)block->sum);
    site_link_limit(link, ANSWER_MS);
    int error = site_link_ask(link, request, NULL);
    if (error)
        return error == -ENOENT ? BOT_EPEER : error;

    size_t size;
    const uint8_t *data = site_link_data(link, &size);
    if (size != SUMS_BLOCK_BYTES)
        return -ENOENT;

    memcpy(to, data, size);
    return 0;
}

int
site_offer_replica(struct backup_job *job, const json_t *pairing, struct mend *mend)
{
    const struct site site = site_enter(job, pairing);
    CLEANUP_LINK struct site_link *link = NULL;
    int error = site_link_dial(&site, 0, SITE_CONNECT_MS, &link);
    if (error)
        return error;

    const json_t *answer;
    site_link_limit(link, ANSWER_MS);
    json_t *request = json_pack("{s:s, s:s}", "op", "blocks", "uuid", mend_guest_uuid(mend));
    error = site_link_ask(link, request, &answer);
    if (error || !json_flag(answer, "exists"))
        return error;

    char name[96];
    snprintf(name, sizeof name, "the replica at site %.64s", site.name);
    error = mend_from(mend, &(struct mend_copy){ name, read_block, link });
    return error ? error : site_link_send(link, json_object(), NULL, 0);
}

/* --- the replica's site ----------------------------------------------------------------------- */

/* Looks for the block in all points, newest first.  -ENOENT: none has it with that checksum. */
static int
find_block(const struct site_replica *replica, const struct mend_block *block, uint8_t *to)
{
    const json_t *point;
    size_t i;

    json_array_foreach(replica->points, i, point) {
        struct site_folder part;
        char path[PATH_MAX];
        if (!site_point_has(&replica->folder, point, block->file))
            continue;

        int error = site_point_locate(&replica->folder, point, block->file, &part);
        if (error)
            return error;

        memset(to, 0, SUMS_BLOCK_BYTES);
        error = mend_read_file(site_point_path(&part, point, block->file, path), block->offset, to);
        if (error && error != -ENOENT)
            return site_fail_at(replica->folder.site, error, path);
        if (!error && sums_of(to, SUMS_BLOCK_BYTES) == block->sum)
            return 0;
    }
    return -ENOENT;
}

static int
answer_block(const struct site_replica *replica, struct site_link *link, const json_t *request)
{
    const struct site *site = replica->folder.site;
    const struct mend_block block = {
        .file = json_str(request, "file"),
        .offset = (uint64_t)json_number(request, "offset"),
        .sum = (uint32_t)json_number(request, "sum"),
    };
    if (!backup_is_file_name(block.file) || block.offset > INT64_MAX - SUMS_BLOCK_BYTES)
        return site_fail(site, BOT_EPROTO, "the request for a block is malformed");

    CLEANUP_FREE uint8_t *data = malloc(SUMS_BLOCK_BYTES);
    if (!data)
        return site_fail(site, -ENOMEM, "out of memory");

    int error = find_block(replica, &block, data);
    if (error && error != -ENOENT)
        return error;
    return site_link_send(link, json_object(), data, error ? 0 : SUMS_BLOCK_BYTES);
}

/* It takes no lock, as points never change, and the checksum proves what is sent. */
int
site_answer_blocks(const struct site *site, struct site_link *link, const json_t *request)
{
    CLEANUP_REPLICA struct site_replica replica = { 0 };
    int error = site_replica_find(site, json_str(request, "uuid"), NULL, &replica);
    if (!error)
        error = site_link_send(link, json_pack("{s:b}", "exists", replica.exists), NULL, 0);

    while (!error && replica.exists) {
        error = site_link_receive(link, &request);
        if (error || !json_object_get(request, "file"))
            break;
        error = answer_block(&replica, link, request);
    }
    return error;
}
