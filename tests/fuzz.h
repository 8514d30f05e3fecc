/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What fuzz targets share: a program that runs a target's corpus, its files also cut short and with bytes changed (the same ones
 * every time), so that `make check` runs it.
 *
 * The targets are libFuzzer's: `./setup fuzz` builds them with FUZZER defined and lets it search (docs/internals/fuzzing.md).  What it finds
 * becomes a file of the corpus, which for tests/FOLDER/fuzz-NOUN.c is tests/FOLDER/corpus/NOUN/.
 */
#ifndef BOTELLA_TESTS_FUZZ_H
#define BOTELLA_TESTS_FUZZ_H

#include <stddef.h>
#include <stdint.h>

#define FUZZ_BUDGET 100000u         /* for targets that take microseconds */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Runs all files of the folder 'corpus' (below $srcdir), and about 'budget' changes of them; or only the files named in the
 * arguments, as they are.  Prints TAP.  To be returned by main().  With FUZZ_SAVE=FILE in the environment that file is the input that
 * broke it. */
int fuzz_main(int argc, char **argv, const char *corpus, unsigned budget);

#endif
