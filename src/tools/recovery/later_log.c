#include "tools/recovery/later_log.h"

#include "base/memory.h"
#include "tools/archive/archive_history.h"
#include "tools/backup/place.h"
#include "tools/common/shell_quote.h"
#include "tools/common/time_text.h"

#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>

static void report(const struct history *history, const struct history_base *base)
{
    const struct history_range *range = &history->ranges[base->range];
    const uint64_t last = range->last.index;
    if (last <= base->at.index) {
        return;
    }
    printf("\nNot restored: the archived log has %" PRIu64 " more revision%s, up to %" PRIu64
           " at %s.\nTo include the log, write a backup of its end, and restore that into empty "
           "directories instead:\n\n    kvapp rewind",
           last - base->at.index, last - base->at.index == 1 ? "" : "s", last,
           time_text_local(range->last.time_ms).text);
    shell_quote_print_path(stdout, history->name);
    if (history->range_count > 1) {
        printf(" --chain %016" PRIx64, range->chain);
    }
    printf(" --to-revision %" PRIu64 " --output until-%" PRIu64 ".backup\n", last, last);
}

void later_log_report(const char *backup)
{
    const char *slash = strrchr(backup, '/');
    const char *name = slash == NULL ? backup : slash + 1;
    struct placed_backup placed;
    if (!backup_place_read_name(name, &placed)) {
        return;
    }
    char *path = memory_copy_string(backup);
    char error[HISTORY_ERROR_SIZE];
    struct history *history = archive_history_open(dirname(path), error, sizeof error);
    for (size_t i = 0; history != NULL && i < history->base_count; i++) {
        if (strcmp(history->bases[i].name, name) == 0) {
            report(history, &history->bases[i]);
        }
    }
    history_free(history);
    free(path);
}
