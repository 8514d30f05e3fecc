/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/encoding.h"

#include <iconv.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

const char *
encoding_wide(const char *data, size_t size)
{
    if (size < 4)
        return NULL;

    if (!data[2] && !data[3])
        return "UTF-32LE";
    if (!data[0] && !data[1])
        return "UTF-32BE";
    if (memcmp(data, "\xff\xfe", 2) == 0 || !data[1])
        return "UTF-16LE";
    if (memcmp(data, "\xfe\xff", 2) == 0 || !data[0])
        return "UTF-16BE";
    return NULL;
}

char *
encoding_convert(const char *encoding, const char *data, size_t size)
{
    iconv_t converter = iconv_open("UTF-8", encoding);
    if ((intptr_t)converter == -1)
        return NULL;

    size_t room = size * 4;
    char *text = calloc(1, room + 1);
    char *in = (char *)data;
    char *out = text;
    bool good = text && iconv(converter, &in, &size, &out, &room) != (size_t)-1;
    iconv_close(converter);

    /* A crash of the writer can leave NUL bytes behind the text; inside it they are damage. */
    while (good && out > text && !out[-1])
        out--;
    if (good && strlen(text) == (size_t)(out - text))
        return text;

    if (text)
        explicit_bzero(text, (size_t)(out - text)); /* it may be a secret */
    free(text);
    return NULL;
}

/* Without a NUL byte it is no wide text, but may be a random key that begins like one. */
char *
encoding_narrow(const char *data, size_t size, size_t *ret_size)
{
    const char *wide = memchr(data, '\0', size) ? encoding_wide(data, size) : NULL;
    char *text = wide ? encoding_convert(wide, data, size) : calloc(1, size + 1);
    if (!text)
        return NULL;

    const char *from = wide ? encoding_skip_bom(text) : data;
    *ret_size = wide ? strlen(from) : size;
    memmove(text, from, *ret_size);
    text[*ret_size] = '\0';
    return text;
}

char *
encoding_skip_bom(const char *text)
{
    while (strncmp(text, ENCODING_BOM, strlen(ENCODING_BOM)) == 0)
        text += strlen(ENCODING_BOM);
    return (char *)text;
}
