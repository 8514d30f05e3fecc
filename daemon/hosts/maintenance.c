/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "daemon/hosts/maintenance.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/scope.h"
#include "base/writer.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TEXT      "An administrator has closed this host, until: botella host maintenance HOST off\n"
#define TASK_TEXT "This host gets no guests while a rolling maintenance works on it.\n"

void
maintenance_open(struct maintenance *maintenance, const char *state_dir)
{
    struct stat st;
    host_path(state_dir, "maintenance", maintenance->path, sizeof maintenance->path);
    maintenance->since_ns = stat(maintenance->path, &st) ? 0 : (int64_t)st.st_mtim.tv_sec * (int64_t)NS_PER_S + 1;

    CLEANUP_FREE char *text = NULL;
    size_t size;
    bool is_read = !file_read(maintenance->path, sizeof TEXT + sizeof TASK_TEXT, &text, &size);
    maintenance->is_for_task = is_read && !strcmp(text, TASK_TEXT);
    maintenance->is_for_admin = is_read && !strcmp(text, TEXT);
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

static int
store(struct maintenance *maintenance, bool on, bool is_for_task)
{
    bool was = maintenance_is_on(maintenance);
    if (on == was && is_for_task == maintenance->is_for_task && !writer_is_pending(maintenance->path))
        return 0;
    int error = on ? writer_replace(maintenance->path, is_for_task ? TASK_TEXT : TEXT, 0644, WRITER_PROMISED)
                   : writer_remove(maintenance->path, WRITER_PROMISED);
    if (error)
        return error;
    maintenance->since_ns = on ? clock_wall_ns() : 0;
    maintenance->is_for_task = is_for_task;
    maintenance->is_for_admin = on && !is_for_task;
    return 0;
}

int
maintenance_set(struct maintenance *maintenance, bool on)
{
    return store(maintenance, on, false);
}

int
maintenance_begin(struct maintenance *maintenance, bool is_for_task)
{
    return store(maintenance, true, maintenance_is_on(maintenance) ? maintenance->is_for_task : is_for_task);
}
