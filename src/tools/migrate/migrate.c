#include "tools/migrate/migrate.h"

#include "base/memory.h"
#include "config/program/interrupt.h"

#include <stdlib.h>

static thread_local const struct trace *trace_in_use;

void migrate_redirect(const struct trace *trace)
{
    trace_in_use = trace;
}

/* One write per line, because several threads may print. */
static __attribute__((format(printf, 3, 0))) void print_line(FILE *out, const char *prefix,
                                                             const char *format, va_list arguments)
{
    struct buf line = {0};
    buf_vprint(&line, format, arguments);
    if (trace_in_use != NULL) {
        buf_put_u8(&line, 0);
        trace_in_use->sink(trace_in_use->context, out == stderr ? TRACE_ERROR : TRACE_INFO,
                           (const char *)line.data);
    } else {
        (void)fprintf(out, "%s%.*s\n", prefix, SHOWN(line));
        (void)fflush(out);
    }
    buf_done(&line);
}

void migrate_say(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_line(stdout, "", format, arguments);
    va_end(arguments);
}

bool migrate_fail(const char *format, ...)
{
    if (!interrupt_pending()) {
        va_list arguments;
        va_start(arguments, format);
        print_line(stderr, "kvapp migrate: ", format, arguments);
        va_end(arguments);
    }
    return false;
}

bool migrate_fail_at(const struct target *target)
{
    return migrate_fail("%s: %s", target_name(target).text, target->channel.error);
}

bool migrate_fail_at_target(const struct migration *migration)
{
    return migrate_fail_at(&migration->target);
}

/* ---- the cluster ---- */

bool migration_open(struct migration *migration)
{
    const bool is_portable = migration->connection.options.portable_io;
    char reason[512];
    migration->io = NULL;
    migration->source_tls = NULL;
    migration->target = (struct target){0};
    migration->other_shards = NULL;
    layout_set(&migration->layout, NULL);
    if (io_new(is_portable ? IO_BACKEND_PORTABLE : IO_BACKEND_AUTO, reason, sizeof reason,
               &migration->io) != 0) {
        return migrate_fail("%s", reason);
    }
    if (!target_init(&migration->target, migration->io, &migration->connection)) {
        return migrate_fail_at_target(migration);
    }
    return source_url_open_tls(migration->options, &migration->url, migration->io, reason,
                               sizeof reason, &migration->source_tls) ||
           migrate_fail("%s", reason);
}

/* Adds the target of the next shard. `directory` is as for target_choose_shard. */
static bool add_shard(struct migration *migration, const struct shard_directory *directory)
{
    if (migration->other_shards == NULL) {
        migration->other_shards = memory_new(SHARDS_MAX - 1, sizeof *migration->other_shards);
    }
    const unsigned shard = (unsigned)migration->layout.count++;
    struct target *target = migration_target(migration, shard);
    return (target_init(target, migration->io, &migration->connection) &&
            target_choose_shard(target, shard, directory)) ||
           migrate_fail_at(target);
}

bool migration_list_shards(struct migration *migration)
{
    bool is_open = true;
    while (is_open && migration->layout.count < migration->target.shard_count) {
        is_open = add_shard(migration, migration->target.directory);
    }
    return is_open;
}

/* A new connection reads the directory. */
static bool read_current_directory(struct target *target)
{
    channel_close(&target->channel);
    return target_call(target, WORDS("PING"), &(struct response){0}) || migrate_fail_at(target);
}

/* Only the parent of a split is certain to know of it. */
static bool merge_directories(struct migration *migration, struct shard_directory *directory)
{
    for (size_t shard = 1; shard < directory->count; shard++) {
        if (shard == migration->layout.count && !add_shard(migration, directory)) {
            return false;
        }
        struct target *target = migration_target(migration, shard);
        if (!read_current_directory(target)) {
            return false;
        }
        if (!shard_directory_is_related(directory, target->directory)) {
            return migrate_fail("shard %zu belongs to another cluster than shard 0; check "
                                "--cluster",
                                shard);
        }
        (void)shard_directory_merge(directory, target->directory);
    }
    return directory->count >= migration->target.shard_count ||
           migrate_fail("the cluster has %zu shards, but --cluster lists more", directory->count);
}

bool migration_find_shards(struct migration *migration)
{
    if (!read_current_directory(&migration->target)) {
        return false;
    }
    struct shard_directory *directory = migration->target.directory;
    const bool is_found = directory == NULL || merge_directories(migration, directory);
    if (is_found) {
        layout_set(&migration->layout, directory);
    }
    return is_found;
}

bool migration_copy_shards(struct migration *migration, const struct migration *original)
{
    migration->other_shards = memory_new(SHARDS_MAX - 1, sizeof *migration->other_shards);
    migration->layout = original->layout;
    for (unsigned shard = 0; shard < original->layout.count; shard++) {
        struct target *target = migration_target(migration, shard);
        const struct target *model =
            shard == 0 ? &original->target : &original->other_shards[shard - 1];
        if (shard > 0 && !target_init(target, migration->io, &migration->connection)) {
            return migrate_fail_at(target);
        }
        target->shard = shard;
        target->servers = model->servers;
        target->shard_count = model->shard_count;
    }
    return true;
}

bool migration_check_unsplit(struct migration *migration)
{
    for (size_t shard = 0; shard < migration->layout.count; shard++) {
        struct target *target = migration_target(migration, shard);
        if (!read_current_directory(target)) {
            return false;
        }
        if (layout_is_outdated(&migration->layout, target->directory)) {
            return migrate_fail("the cluster has just been split; run this command again");
        }
    }
    return true;
}

void migration_close(struct migration *migration)
{
    for (size_t i = 0; migration->other_shards != NULL && i < SHARDS_MAX - 1; i++) {
        target_done(&migration->other_shards[i]);
    }
    free(migration->other_shards);
    target_done(&migration->target);
    io_tls_free(migration->source_tls);
    io_free(migration->io);
}

/* A new cluster of version 0.8 starts at a low level, and raises it once it has a leader. */
bool migration_check_level(struct migration *migration)
{
    enum { LEVEL_MIN = 11, POLL_MS = 20, WAIT_US = 3 * 1000 * 1000 };
    const uint64_t until_us = io_clock_us(migration->io) + WAIT_US;
    do {
        if (!target_read_level(&migration->target, &migration->level)) {
            return migrate_fail_at_target(migration);
        }
    } while (migration->level < LEVEL_MIN && io_clock_us(migration->io) < until_us &&
             channel_sleep(migration->io, POLL_MS));
    return migration->level >= LEVEL_MIN ||
           migrate_fail("the cluster needs feature level %d. Upgrade its servers, and run `kvapp "
                        "client upgrade finish`",
                        LEVEL_MIN);
}

bool migration_start_link(const struct migration *migration, struct target *target,
                          struct source_link *link, bool resets)
{
    text_copy(link->source, sizeof link->source, slice_of_string(migration->url.shown));
    return target_start(target, link, resets ? LINK_RESETS : LINK_CONTINUES);
}
