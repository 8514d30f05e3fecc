/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_IMPORT_ESX_ARRAY_H
#define BOTELLA_IMPORT_ESX_ARRAY_H

#include <stdlib.h>

/* Makes room for one more element in an array that only ever grows through this function.  Returns
 * the array, or NULL and leaves it as it was. */
static inline void *
array_grow(void *array, size_t count, size_t element_size)
{
    return count & (count - 1) ? array : reallocarray(array, count ? 2 * count : 1, element_size);
}

#endif
