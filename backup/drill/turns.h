/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * In which order guests have their drills, and how much of a run's budget each gets.  A pure step.
 *
 * The guest whose last drill is oldest goes first, whatever its outcome was, and the first turn of
 * a run is never cut short.  So every guest has its turn, however small the budget is.
 */
#ifndef BOTELLA_BACKUP_DRILL_TURNS_H
#define BOTELLA_BACKUP_DRILL_TURNS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TURNS_UNLIMITED UINT64_MAX

struct turn_guest {
    const char *name;
    const char *zone, *group; /* guests with the same of both boot together, unless 'group' is "" */
    int64_t tried_ms;         /* 0: never */
    void *data;

    int64_t turn_ms; /* set by turns_order(): the oldest 'tried_ms' of its group */
};

/* Sorts the guests into turns. */
void turns_order(struct turn_guest *guests, size_t count);
/* Returns how many of the sorted 'guests' belong to the turn of the first. */
size_t turns_length(const struct turn_guest *guests, size_t count);
/* Returns how long the next turn may take; 0: it is left for the next run.  A 'budget_ms' of 0 is
 * no limit. */
uint64_t turns_allowance_ms(uint64_t budget_ms, uint64_t spent_ms, bool is_first);

#endif
