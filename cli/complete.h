/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Shell completion, from the verb table: `botella --complete WORD...`, called by botella.bash. */
#ifndef BOTELLA_CLI_COMPLETE_H
#define BOTELLA_CLI_COMPLETE_H

/* The exit code with which the shell is asked for file names, if there is no other candidate. */
#define COMPLETE_FILES 10

/* Prints the candidates for the last of 'words', one on each line.  Returns the exit code. */
int complete_words(int count, char **words);

#endif
