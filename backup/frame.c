/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/frame.h"

#include "base/text.h"

#include <errno.h>
#include <nettle/aes.h>
#include <nettle/ctr.h>
#include <nettle/hmac.h>
#include <nettle/nettle-meta.h>
#include <nettle/pbkdf2.h>
#include <nettle/sha2.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <zstd.h>

#define NONCE_BYTES 16
#define ZSTD_LEVEL 2

_Static_assert(BACKUP_STORED_MAX(BACKUP_FRAME_MAX) >=
                       ZSTD_COMPRESSBOUND(BACKUP_FRAME_MAX) + NONCE_BYTES &&
                   BACKUP_STORED_MAX(1) >= ZSTD_COMPRESSBOUND(1) + NONCE_BYTES,
               "incompressible data fits");

struct backup_codec {
    ZSTD_CCtx *compressor;
    ZSTD_DCtx *decompressor;
    size_t nonce_bytes; /* 0: no encryption */
    /* In hexadecimal: the data key, then the nonce of the current frame. */
    char password[2 * (BACKUP_HASH_BYTES + NONCE_BYTES) + 1];
};

void
backup_hash(const void *data, size_t size, uint8_t ret_hash[BACKUP_HASH_BYTES])
{
    struct sha256_ctx context;
    sha256_init(&context);
    sha256_update(&context, size, data);
    sha256_digest(&context, BACKUP_HASH_BYTES, ret_hash);
}

bool
backup_hash_matches(const void *data, size_t size, const uint8_t hash[BACKUP_HASH_BYTES])
{
    uint8_t actual[BACKUP_HASH_BYTES];
    backup_hash(data, size, actual);
    return memcmp(actual, hash, sizeof actual) == 0;
}

static int
hex_value(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    if (c >= 'a' && c <= 'f')
        return c - 'a' + 10;
    return -1;
}

bool
backup_unhex(const char *text, void *ret_bytes, size_t size)
{
    uint8_t *bytes = ret_bytes;
    if (!text)
        return false;

    for (size_t i = 0; i < 2 * size; i++) {
        int digit = hex_value(text[i]);
        if (digit < 0)
            return false;
        if (i % 2 == 0)
            bytes[i / 2] = (uint8_t)(digit << 4);
        else
            bytes[i / 2] |= (uint8_t)digit;
    }
    return text[2 * size] == '\0';
}

void
backup_random(void *ret_bytes, size_t size)
{
    /* A small request fails only if it is interrupted early in the boot. */
    while (getrandom(ret_bytes, size, 0) != (ssize_t)size)
        if (errno != EINTR)
            abort();
}

bool
backup_is_zero(const uint8_t *data, size_t size)
{
    return !size || (!data[0] && memcmp(data, data + 1, size - 1) == 0);
}

static void
hmac_of(const uint8_t key[BACKUP_HASH_BYTES], const void *data, size_t size, uint8_t *ret_mac)
{
    struct hmac_sha256_ctx context;
    hmac_sha256_set_key(&context, BACKUP_HASH_BYTES, key);
    hmac_sha256_update(&context, size, data);
    hmac_sha256_digest(&context, BACKUP_HASH_BYTES, ret_mac);
}

void
backup_key_derive(struct backup_key *key, const char *passphrase)
{
    uint8_t master[BACKUP_HASH_BYTES];
    pbkdf2_hmac_sha256(strlen(passphrase), (const uint8_t *)passphrase, key->iterations,
                       sizeof key->salt, key->salt, sizeof master, master);
    hmac_of(master, "data", strlen("data"), key->data);
    hmac_of(master, "manifest", strlen("manifest"), key->manifest);
    explicit_bzero(master, sizeof master);
}

void
backup_key_sign(const struct backup_key *key, const void *data, size_t size,
                uint8_t ret_mac[BACKUP_HASH_BYTES])
{
    hmac_of(key->manifest, data, size, ret_mac);
}

struct backup_codec *
backup_codec_new(const struct backup_key *key)
{
    struct backup_codec *codec = calloc(1, sizeof *codec);
    if (!codec)
        return NULL;

    codec->compressor = ZSTD_createCCtx();
    codec->decompressor = ZSTD_createDCtx();
    if (!codec->compressor || !codec->decompressor) {
        backup_codec_free(codec);
        return NULL;
    }

    if (key) {
        codec->nonce_bytes = NONCE_BYTES;
        text_hex(key->data, sizeof key->data, codec->password);
    }
    return codec;
}

void
backup_codec_free(struct backup_codec *codec)
{
    if (!codec)
        return;
    ZSTD_freeCCtx(codec->compressor);
    ZSTD_freeDCtx(codec->decompressor);
    explicit_bzero(codec, sizeof *codec);
    free(codec);
}

/* Encrypts or decrypts what follows the nonce.  Key and counter are derived as `openssl enc` does
 * it, so that the recovery script can pass the secret through a pipe. */
static void
apply_cipher(struct backup_codec *codec, uint8_t *stored, size_t size)
{
    uint8_t secret[AES256_KEY_SIZE + AES_BLOCK_SIZE];
    struct aes256_ctx aes;

    text_hex(stored, NONCE_BYTES, codec->password + 2 * BACKUP_HASH_BYTES);
    pbkdf2_hmac_sha256(strlen(codec->password), (const uint8_t *)codec->password, 1, 0,
                       (const uint8_t *)"", sizeof secret, secret);

    aes256_set_encrypt_key(&aes, secret);
    ctr_crypt(&aes, nettle_aes256.encrypt, AES_BLOCK_SIZE, secret + AES256_KEY_SIZE,
              size - NONCE_BYTES, stored + NONCE_BYTES, stored + NONCE_BYTES);
}

int
backup_frame_encode(struct backup_codec *codec, const void *raw, uint8_t *stored,
                    struct backup_frame *frame)
{
    size_t size = ZSTD_compressCCtx(codec->compressor, stored + codec->nonce_bytes,
                                    BACKUP_STORED_MAX(frame->raw) - codec->nonce_bytes, raw,
                                    frame->raw, ZSTD_LEVEL);
    if (ZSTD_isError(size))
        return -ENOMEM;

    frame->stored = (uint32_t)(size + codec->nonce_bytes);
    if (codec->nonce_bytes) {
        backup_random(stored, NONCE_BYTES);
        apply_cipher(codec, stored, frame->stored);
    }

    backup_hash(stored, frame->stored, frame->hash);
    return 0;
}

int
backup_frame_decode(struct backup_codec *codec, const struct backup_frame *frame, uint8_t *stored,
                    void *raw)
{
    if (!backup_hash_matches(stored, frame->stored, frame->hash))
        return BOT_ECHECKSUM;
    if (frame->stored <= codec->nonce_bytes)
        return BOT_ECORRUPT;

    if (codec->nonce_bytes)
        apply_cipher(codec, stored, frame->stored);

    size_t size = ZSTD_decompressDCtx(codec->decompressor, raw, frame->raw,
                                      stored + codec->nonce_bytes,
                                      frame->stored - codec->nonce_bytes);
    return size == frame->raw ? 0 : BOT_ECORRUPT;
}
