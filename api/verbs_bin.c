/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verb table: the recycle bin.  With API_FILTERS, the handler checks the role on each entry. */
#include "api/verbs.h"

#define ENTRY_HELP "name or UUID of the deleted guest, or an ID from botella bin ls"
#define BIN_VOLUME_OPTION OPTION("volume", "VOLUME", "only this volume (default: all mounted here)")

/* clang-format off */
const struct api_verb api_bin_verbs[] = {
    {
        .name = "undelete",
        .call = "guest.undelete",
        .summary = "bring a deleted guest back from the recycle bin",
        .help = "It keeps its UUID, disks and snapshots.  Of several entries that match, the\n"
                "newest is taken.",
        .right = API_RIGHT_OWN,
        .object = API_OBJECT_VOLUME,
        .checks = { { API_CHECK_COPIES } },
        .route = API_ROUTE_VOLUME,
        .flags = API_MUTATES | API_FILTERS | API_LISTED,
        .params = {
            ARG("entry", "ENTRY", ENTRY_HELP),
            OPTION("as", "NAME", "give it this name"),
            BIN_VOLUME_OPTION,
        },
        .result = OBJECT(
            KEY("guest", "its name", STRING),
            KEY("uuid", "its UUID", STRING),
            KEY("volume", "label of its volume", STRING),
            KEY("id", "the id that it had in the bin", STRING)),
    },
    {
        .noun = "bin",
        .name = "ls",
        .call = "bin.list",
        .summary = "list the deleted guests in the recycle bin",
        .right = API_RIGHT_VIEW,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_FILTERS,
        .params = {
            OPTIONAL_ARG("entry", "ENTRY", ENTRY_HELP), BIN_VOLUME_OPTION,
            PAGE_OPTIONS,
        },
        .result = OBJECT(
            KEY("entries", "the deleted guests", ARRAY(&shape_bin_entry)),
            KEY("total", "their number, including any that are not listed", INTEGER),
            KEY("volumes", "the volumes that were searched", ARRAY(&shape_bin_retention)),
            KEY("unseen", "volumes that were not", ARRAY(STRING)),
            OPT("incomplete", "set if a volume could not be searched", &shape_failure)),
        .list = LIST("entries", { "deleted_ns", "id" }),
    },
    {
        .noun = "bin",
        .name = "purge",
        .call = "bin.purge",
        .summary = "permanently delete guests from the recycle bin",
        .confirm = "Delete permanently?  This cannot be undone.",
        .right = API_RIGHT_OWN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_MUTATES | API_FILTERS,
        .params = {
            OPTIONAL_ARG("entry", "ENTRY", ENTRY_HELP),
            SWITCH("all", "every entry that you own"),
            BIN_VOLUME_OPTION,
            SWITCH("force", "also if one of its volumes is missing, or an operation is unfinished"),
            DRY_RUN_SWITCH,
            YES_SWITCH,
        },
        .result = OBJECT(
            KEY("purged", "the purged guests", ARRAY(&shape_bin_entry)),
            KEY("total", "their number, including any that are not listed", INTEGER),
            KEY("dry_run", "nothing was changed", BOOLEAN),
            OPT("incomplete", "set if only part of the work was done", &shape_failure)),
    },
    {
        .noun = "bin",
        .name = "retention",
        .call = "bin.retention",
        .summary = "set how long deleted guests stay in the recycle bin",
        .help = "It also applies to the guests that are in the bin now.  botella bin ls shows it.",
        .right = API_RIGHT_ADMIN,
        .object = API_OBJECT_VOLUME,
        .route = API_ROUTE_VOLUME,
        .flags = API_MUTATES,
        .params = {
            ARG("time", "TIME", "such as 30d or 12h (a new volume has 7d)"),
            BIN_VOLUME_OPTION,
        },
        .result = OBJECT(
            KEY("volumes", "for each volume", ARRAY(&shape_bin_retention)),
            OPT("incomplete", "set if a volume was left out", &shape_failure),
            INCLUDE(shape_warned)),
    },
    { 0 },
};
/* clang-format on */
