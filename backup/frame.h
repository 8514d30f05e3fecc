/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Frames, the unit of compression, encryption and checksums (docs/reference/backup-format.md):
 *
 *      raw bytes -> zstd -> [nonce, AES-256-CTR] -> stored bytes, of which the SHA-256 is kept
 *
 * No I/O.  A codec belongs to one thread.
 */
#ifndef BOTELLA_BACKUP_FRAME_H
#define BOTELLA_BACKUP_FRAME_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BACKUP_HASH_BYTES 32
#define BACKUP_HASH_TEXT_SIZE (2 * BACKUP_HASH_BYTES + 1)
#define BACKUP_SALT_BYTES 8
#define BACKUP_DATA_FRAME_MAX (1U << 20) /* raw bytes of a frame with a file's data */
#define BACKUP_FRAME_MAX (4U << 20)      /* raw bytes of any frame */
/* The most that 'raw' bytes take when stored. */
#define BACKUP_STORED_MAX(raw) ((raw) + (raw) / 128 + 1024)

struct backup_frame {
    uint32_t pack; /* index into the restore point's packs */
    uint32_t at;   /* offset in the pack */
    uint32_t stored, raw;
    uint8_t hash[BACKUP_HASH_BYTES];
};

struct backup_key {
    uint8_t salt[BACKUP_SALT_BYTES];
    unsigned iterations;
    uint8_t data[BACKUP_HASH_BYTES], manifest[BACKUP_HASH_BYTES];
};

struct backup_codec;

void backup_hash(const void *data, size_t size, uint8_t ret_hash[BACKUP_HASH_BYTES]);
/* Whether the SHA-256 of 'data' is 'hash'. */
bool backup_hash_matches(const void *data, size_t size, const uint8_t hash[BACKUP_HASH_BYTES]);
/* Reads exactly 'size' bytes from twice as many lower-case hexadecimal digits. */
bool backup_unhex(const char *text, void *ret_bytes, size_t size);
void backup_random(void *ret_bytes, size_t size);
bool backup_is_zero(const uint8_t *data, size_t size);

/* Completes 'key', whose salt and iterations are set. */
void backup_key_derive(struct backup_key *key, const char *passphrase);
/* Computes the HMAC of a manifest. */
void backup_key_sign(const struct backup_key *key, const void *data, size_t size,
                     uint8_t ret_mac[BACKUP_HASH_BYTES]);

/* 'key' is NULL for no encryption.  Returns NULL without memory. */
struct backup_codec *backup_codec_new(const struct backup_key *key);
void backup_codec_free(struct backup_codec *codec);
/* Encodes frame->raw bytes into 'stored', of BACKUP_STORED_MAX(); sets frame->stored and ->hash. */
int backup_frame_encode(struct backup_codec *codec, const void *raw, uint8_t *stored,
                        struct backup_frame *frame) BOT_CHECK_RESULT;
/* Decodes 'stored', which is overwritten, into frame->raw bytes.  Returns 0, BOT_ECHECKSUM or
 * BOT_ECORRUPT. */
int backup_frame_decode(struct backup_codec *codec, const struct backup_frame *frame,
                        uint8_t *stored, void *raw) BOT_CHECK_RESULT;

#endif
