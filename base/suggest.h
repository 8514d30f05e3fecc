/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the word that was probably meant by a mistyped one. */
#ifndef BOTELLA_BASE_SUGGEST_H
#define BOTELLA_BASE_SUGGEST_H

#include <stdbool.h>

#define SUGGEST_WORD_SIZE 80

/* Set 'typed', and zero the rest. */
struct suggestion {
    const char *typed;
    unsigned distance;
    bool is_known;                     /* a candidate is exactly what was typed */
    char text[SUGGEST_WORD_SIZE + 24]; /* "; did you mean WORD?", or empty */
};

/* 'candidate' may be NULL. */
void suggest(struct suggestion *suggestion, const char *candidate);

#endif
