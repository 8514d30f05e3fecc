/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/target/s3_reply.h"

#include "base/scope.h"
#include "base/text.h"

#include <ctype.h>
#include <errno.h>
#include <libxml/parser.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define ENTRIES_MAX (8U << 20) /* the packs of the largest restore point are in one directory */
#define DATE_FORMAT "%Y-%m-%dT%H:%M:%S"

static void
free_document(xmlDoc **document)
{
    xmlFreeDoc(*document);
}
#define CLEANUP_DOCUMENT __attribute__((cleanup(free_document)))

static bool
is_element(const xmlNode *node, const char *name)
{
    return node && node->type == XML_ELEMENT_NODE && strcmp((const char *)node->name, name) == 0;
}

/* Returns the root element, or NULL.  No reply has a DTD, so none has entities either. */
static const xmlNode *
parse(const char *text, size_t size, xmlDoc **ret_document)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, xmlInitParser);
    if (!size || size > INT_MAX)
        return NULL;

    *ret_document = xmlReadMemory(text, (int)size, NULL, "UTF-8",
                                  XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING |
                                      XML_PARSE_NOCDATA);
    if (!*ret_document || (*ret_document)->intSubset)
        return NULL;
    return xmlDocGetRootElement(*ret_document);
}

static const xmlNode *
child_of(const xmlNode *parent, const char *name)
{
    const xmlNode *child = parent ? parent->children : NULL;
    while (child && !is_element(child, name))
        child = child->next;
    return child;
}

/* Returns "" unless the child exists and holds nothing but text. */
static const char *
text_of(const xmlNode *parent, const char *name)
{
    const xmlNode *child = child_of(parent, name);
    const xmlNode *text = child ? child->children : NULL;
    if (!text || text->type != XML_TEXT_NODE || text->next)
        return "";
    return (const char *)text->content;
}

/* Undoes encoding-type=url.  %00 stays, or it would cut a foreign key down to one of ours. */
static void
decode(char *text)
{
    const char *from = text;
    for (; *from; from++) {
        if (*from == '%' && isxdigit((unsigned char)from[1]) && isxdigit((unsigned char)from[2]) &&
            strncmp(from, "%00", 3) != 0) {
            *text++ = (char)strtoul((char[]){ from[1], from[2], 0 }, NULL, 16);
            from += 2;
        } else {
            *text++ = (char)(*from == '+' ? ' ' : *from);
        }
    }
    *text = 0;
}

static int
add_entry(struct s3_listing *listing, const xmlNode *node, enum s3_kind kind, bool has_versions,
          bool is_encoded)
{
    const char *key = text_of(node, kind == S3_PREFIX ? "Prefix" : "Key");
    bool needs_version = has_versions && kind != S3_PREFIX;
    const char *version = needs_version ? text_of(node, "VersionId") : "";
    if (!*key || (needs_version && !*version) || strlen(version) >= S3_TOKEN_SIZE)
        return BOT_EPROTO;
    uint64_t size = 0;
    if (kind == S3_OBJECT && (text_u64(text_of(node, "Size"), &size) || size > INT64_MAX))
        return BOT_EPROTO;

    size_t count = listing->count;
    if (count == ENTRIES_MAX)
        return -E2BIG;
    if ((count & (count - 1)) == 0) { /* the capacity is the next power of two */
        void *grown = reallocarray(listing->entries, count ? 2 * count : 1,
                                   sizeof *listing->entries);
        if (!grown)
            return -ENOMEM;
        listing->entries = grown;
    }

    struct s3_entry *entry = &listing->entries[listing->count++];
    *entry = (struct s3_entry){
        .kind = kind, .key = strdup(key), .version = strdup(version), .size = size
    };
    if (!entry->key || !entry->version)
        return -ENOMEM;
    if (is_encoded)
        decode(entry->key);
    return 0;
}

static int
read_continuation(struct s3_listing *listing, const xmlNode *root, bool has_versions,
                  bool is_encoded)
{
    const char *is_truncated = text_of(root, "IsTruncated");
    const char *next = text_of(root, has_versions ? "NextKeyMarker" : "NextContinuationToken");
    const char *next_version = text_of(root, "NextVersionIdMarker");

    listing->is_truncated = strcmp(is_truncated, "false") != 0;
    if (!listing->is_truncated)
        return 0;
    if (strcmp(is_truncated, "true") != 0 || !*next || strlen(next) >= S3_TOKEN_SIZE ||
        strlen(next_version) >= S3_TOKEN_SIZE)
        return BOT_EPROTO;

    char decoded[S3_TOKEN_SIZE];
    text_copy(decoded, next);
    if (has_versions && is_encoded)
        decode(decoded);
    /* A page that leads to itself would be fetched forever. */
    if (!strcmp(decoded, listing->next) && !strcmp(next_version, listing->next_version))
        return BOT_EPROTO;

    text_copy(listing->next, decoded);
    text_copy(listing->next_version, next_version);
    return 0;
}

int
s3_listing_parse(struct s3_listing *listing, bool has_versions, const char *text, size_t size)
{
    CLEANUP_DOCUMENT xmlDoc *document = NULL;
    const xmlNode *root = parse(text, size, &document);
    if (!is_element(root, has_versions ? "ListVersionsResult" : "ListBucketResult"))
        return BOT_EPROTO;

    bool is_encoded = strcmp(text_of(root, "EncodingType"), "url") == 0;
    int error = read_continuation(listing, root, has_versions, is_encoded);
    for (const xmlNode *node = root->children; !error && node; node = node->next) {
        if (is_element(node, has_versions ? "Version" : "Contents"))
            error = add_entry(listing, node, S3_OBJECT, has_versions, is_encoded);
        else if (has_versions && is_element(node, "DeleteMarker"))
            error = add_entry(listing, node, S3_DELETE_MARKER, has_versions, is_encoded);
        else if (is_element(node, "CommonPrefixes"))
            error = add_entry(listing, node, S3_PREFIX, has_versions, is_encoded);
    }
    return error;
}

void
s3_listing_remove(struct s3_listing *listing, size_t index)
{
    struct s3_entry *entry = &listing->entries[index];
    free(entry->key);
    free(entry->version);
    listing->count--;
    memmove(entry, entry + 1, (listing->count - index) * sizeof *entry);
}

void
s3_listing_clear(struct s3_listing *listing)
{
    for (size_t i = 0; i < listing->count; i++) {
        free(listing->entries[i].key);
        free(listing->entries[i].version);
    }
    free(listing->entries);
    *listing = (struct s3_listing){ 0 };
}

void
s3_error_parse(const char *text, size_t size, struct s3_error *ret_error)
{
    CLEANUP_DOCUMENT xmlDoc *document = NULL;
    const xmlNode *root = parse(text, size, &document);
    snprintf(ret_error->code, sizeof ret_error->code, "%s", text_of(root, "Code"));
    snprintf(ret_error->message, sizeof ret_error->message, "%s", text_of(root, "Message"));
    snprintf(ret_error->region, sizeof ret_error->region, "%s", text_of(root, "Region"));
}

int
s3_lock_configuration_parse(const char *text, size_t size, bool *ret_is_enabled,
                            bool *ret_has_default)
{
    CLEANUP_DOCUMENT xmlDoc *document = NULL;
    const xmlNode *root = parse(text, size, &document);

    /* A server that does not know the question, such as rclone, lists the bucket. */
    if (!is_element(root, "ObjectLockConfiguration") && !is_element(root, "ListBucketResult"))
        return BOT_EPROTO;
    *ret_is_enabled = strcmp(text_of(root, "ObjectLockEnabled"), "Enabled") == 0;
    *ret_has_default = *text_of(child_of(child_of(root, "Rule"), "DefaultRetention"), "Mode");
    return 0;
}

/* Reads a time of ISO 8601.  SeaweedFS writes it in its own time zone. */
static bool
parse_date(const char *date, int64_t *ret_time_s)
{
    struct tm time = { 0 };
    const char *rest = strptime(date, DATE_FORMAT, &time);
    if (!rest)
        return false;
    if (*rest == '.')
        rest += 1 + strspn(rest + 1, "0123456789");

    struct tm zone = { 0 };
    rest = strptime(rest, "%z", &zone);
    if (!rest || *rest)
        return false;

    *ret_time_s = timegm(&time) - zone.tm_gmtoff;
    return true;
}

int
s3_retention_parse(const char *text, size_t size, int64_t *ret_until_s, bool *ret_is_compliance)
{
    CLEANUP_DOCUMENT xmlDoc *document = NULL;
    const xmlNode *root = parse(text, size, &document);
    if (!is_element(root, "Retention") && !is_element(root, "ObjectLockRetention"))
        return BOT_EPROTO;

    const char *date = text_of(root, "RetainUntilDate");
    int64_t until_s = 0;
    if (*date && !parse_date(date, &until_s))
        return BOT_EPROTO;

    *ret_until_s = MAX_OF(until_s, (int64_t)0);
    *ret_is_compliance = strcmp(text_of(root, "Mode"), "COMPLIANCE") == 0;
    return 0;
}

const char *
s3_date_format(int64_t time_s, char to[S3_DATE_SIZE])
{
    struct tm time;
    if (!gmtime_r(&(time_t){ time_s }, &time) ||
        !strftime(to, S3_DATE_SIZE, DATE_FORMAT "Z", &time))
        *to = 0;
    return to;
}
