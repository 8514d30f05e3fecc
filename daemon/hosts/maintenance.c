/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/hosts/maintenance.h"

#include "base/clock.h"
#include "base/writer.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

void
maintenance_open(struct maintenance *maintenance, const char *state_dir)
{
    struct stat st;
    host_path(state_dir, "maintenance", maintenance->path, sizeof maintenance->path);
    maintenance->since_ns = stat(maintenance->path, &st) ? 0 : (int64_t)st.st_mtim.tv_sec * (int64_t)NS_PER_S + 1;
}

bool
maintenance_is_on(const struct maintenance *maintenance)
{
    return maintenance->since_ns != 0;
}

uint64_t
maintenance_age_ms(const struct maintenance *maintenance)
{
    int64_t age_ns = clock_wall_ns() - maintenance->since_ns;
    return age_ns > 0 ? (uint64_t)age_ns / NS_PER_MS : 0;
}

int
maintenance_set(struct maintenance *maintenance, bool on)
{
    static const char text[] = "This host gets no guests until: botella host maintenance HOST off\n";
    if (on == maintenance_is_on(maintenance) && !writer_is_pending(maintenance->path))
        return 0;
    int error = on ? writer_replace(maintenance->path, text, 0644, WRITER_PROMISED) : writer_remove(maintenance->path, WRITER_PROMISED);
    if (error)
        return error;
    maintenance->since_ns = on ? clock_wall_ns() : 0;
    return 0;
}
