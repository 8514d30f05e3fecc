/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What botella accept and botella volume accept print. */
#include "cli/cmd/cmd.h"

#include "base/json_member.h"
#include "base/table.h"

#include <stdio.h>

void
show_guest_accepted(const json_t *result)
{
    printf("Guest %s is no longer in doubt.\n", json_text(result, "guest"));
}

void
show_volume_accepted(const json_t *result)
{
    const json_t *guests = json_object_get(result, "guests");
    if (json_flag(result, "reverted"))
        printf("The revert of volume %s is accepted.\n", json_text(result, "volume"));
    else if (!json_array_size(guests))
        printf("Nothing on volume %s is in doubt.\n", json_text(result, "volume"));

    const json_t *guest;
    size_t i;
    json_array_foreach(guests, i, guest)
        show_guest_accepted(guest);
}
