/* Reads and decompresses every snapshot with the same checks as a server, and determines which
 * snapshot a server would use (src/log/data_dir.h). */
#include "tools/common/storage_blocking.h"
#include "tools/data_reader/inspection.h"

#include "base/memory.h"
#include "io/io.h"
#include "store/kv/state.h"

#include <errno.h>
#include <inttypes.h>

static void read_one(struct inspection *inspection, size_t at, struct io *io)
{
    const struct data_snapshot *snapshot = &inspection->dir.snapshots[at];
    const struct identity *identity = data_dir_owner(&inspection->dir);
    const uint64_t size = snapshot->walk.size;
    struct blocking_snapshot reading;
    blocking_snapshot_init_in(&reading, io, inspection->path, snapshot->index,
                              identity == NULL ? 0 : identity->cluster_id);
    reading.walk.size = size;
    enum snapshot_step step = blocking_snapshot_next(&reading);
    if (step == SNAPSHOT_CHUNK) {
        inspection->snapshot_times_ms[at] = snapshot_time_ms(buf_slice(&reading.walk.raw));
    }
    while (step == SNAPSHOT_CHUNK) {
        step = blocking_snapshot_next(&reading);
    }
    if (step == SNAPSHOT_BAD && reading.walk.io_result == -ENOENT) {
        reading.walk.err = KV_ERR_NOT_FOUND;
        reading.walk.offset = UINT64_MAX;
        reading.walk.what = "was removed during the inspection";
    }
    data_dir_take_snapshot(&inspection->dir, at, &reading.walk);
    inspection->bytes_read += size;
    if (inspection->progress != NULL) {
        inspection->progress(inspection);
    }
}

void inspection_read_snapshots(struct inspection *inspection)
{
    struct data_dir *dir = &inspection->dir;
    if (dir->snapshot_count == 0) {
        return;
    }
    inspection->snapshot_times_ms = memory_new(dir->snapshot_count, sizeof(uint64_t));
    struct io *io;
    int err = io_new(IO_BACKEND_PORTABLE, inspection->no_io, sizeof inspection->no_io, &io);
    for (size_t i = 0; i < dir->snapshot_count; i++) {
        if (err != 0) {
            dir->snapshots[i].walk.err = err;
            dir->snapshots[i].walk.offset = UINT64_MAX;
            dir->snapshots[i].walk.what = inspection->no_io;
        } else {
            read_one(inspection, i, io);
        }
    }
    if (err == 0) {
        io_free(io);
    }
}

/* ---- findings ---- */

static void find_damaged(struct inspection *inspection, bool replaced)
{
    const struct data_dir *dir = &inspection->dir;
    for (size_t i = 0; i < dir->snapshot_count; i++) {
        const struct snapshot_walk *walk = &dir->snapshots[i].walk;
        const struct file_name name = snapshot_name(dir->snapshots[i].index);
        bool newer = i >= dir->snapshot_chosen;
        bool fatal = newer && (walk->err == KV_ERR_VERSION || walk->err == KV_ERR_IO);
        bool removed = walk->err == KV_ERR_NOT_FOUND && inspection->server_running;
        if (walk->err == 0 && i + 2 < dir->snapshot_chosen) {
            inspection_note(inspection,
                            "%s: older than the two retained snapshots; the next start removes it",
                            name.text);
        } else if (walk->err != 0 && !removed) {
            inspection_find(inspection,
                            fatal || (newer && !replaced) ? VERDICT_REFUSED
                            : newer                       ? VERDICT_ASIDE
                                                          : VERDICT_UNUSED,
                            name.text, walk->offset, "%s", walk->what);
        }
    }
}

void inspection_judge_snapshots(struct inspection *inspection, const struct log_terms *terms)
{
    enum snapshot_match match = data_dir_match_log(&inspection->dir, terms);
    bool unclear = inspection_refusal(inspection) != NULL || inspection->server_running;
    find_damaged(inspection, match == SNAPSHOT_MATCHES);
    if (unclear) {
        /* The beginning or the end of the log is not known, or changes. */
        return;
    }
    if (match == SNAPSHOT_BEFORE_GAP) {
        inspection_find(inspection, VERDICT_REFUSED, "log-*", UINT64_MAX,
                        "the log begins with entry %" PRIu64
                        ", and no intact snapshot covers the earlier entries",
                        terms->base.index + 1);
    } else if (match == SNAPSHOT_CONTRADICTS_LOG) {
        inspection_find(inspection, VERDICT_REFUSED, "log-*", UINT64_MAX,
                        "the log begins after entry %" PRIu64
                        ", which has a different term in the snapshot",
                        terms->base.index);
    } else if (match == SNAPSHOT_REPLACES_LOG) {
        inspection_note(inspection,
                        "log-*: ends before the newest snapshot's entry %" PRIu64
                        ", or has a different term there; the next start discards the log",
                        data_dir_snapshot(&inspection->dir)->index);
    }
}
