/*
 * `kvapp migrate --cut-over` with the mock source. The tool's hand_over.c runs these steps, which
 * follow those of tools/migrate/from_redis/cut_over.c.
 */
#include "sim/shards/migration/migrator.h"

enum { POLL_MS = 20 };

struct cut_over {
    struct migrator *migrator;
    struct source *source;
};

static bool fence(void *context)
{
    struct migrator *migrator = ((struct cut_over *)context)->migrator;
    SIMULATION_TRACE(&migrator->run->simulation, "source", "is fenced");
    migrator->mock.is_fenced |= !migrator->cut_over.is_killed;
    return true;
}

static bool lift(void *context)
{
    struct migrator *migrator = ((struct cut_over *)context)->migrator;
    struct simulation *simulation = &migrator->run->simulation;
    if (migrator->cut_over.is_killed) {
        return false;
    }
    if (migrator->has_opened) {
        simulation_fail(simulation, "cut-over", "the source is reopened after a shard has opened");
    }
    simulation_reached(simulation, REACHED_MIGRATE_ABANDONED);
    migrator->mock.is_fenced = false;
    return true;
}

/* Waits until the cluster has all that a shard of the source has written so far. */
static bool await_stream(const struct cut_over *cut_over, size_t number)
{
    const struct mock_stream *stream = &cut_over->migrator->mock.streams[number];
    const struct shard *shard = &cut_over->source->shards[number];
    struct io *io = cut_over->source->migration->io;
    const uint64_t offset = stream->bytes.size;
    const uint64_t until_us = io_clock_us(io) + shard->channel.timeout_ms * 1000ULL;
    while (source_load_links(cut_over->source)) {
        const struct position at = position_parse(shard->link.position);
        if (shard->link.epoch != 0 && strcmp(at.id, stream->id) == 0 && at.offset >= offset) {
            return true;
        }
        if (io_clock_us(io) >= until_us) {
            return migrate_fail("the cluster has not caught up with %s", shard->link.name);
        }
        (void)channel_sleep(io, POLL_MS);
    }
    return false;
}

static bool await_streams(const struct cut_over *cut_over)
{
    bool is_done = true;
    for (size_t i = 0; i < cut_over->source->count && is_done; i++) {
        is_done = await_stream(cut_over, i);
    }
    return is_done;
}

static bool drain(void *context)
{
    const struct cut_over *cut_over = context;
    return await_streams(cut_over) &&
           site_record_revision(cut_over->source, cut_over->migrator->mock.revision);
}

static bool prove(void *context)
{
    const struct cut_over *cut_over = context;
    return cut_over->source->count == cut_over->migrator->mock.directory.count
               ? source_prove_cluster(cut_over->source)
               : migrate_fail("the source has just been split");
}

static bool run(struct cut_over *cut_over)
{
    static const struct hand_over_steps steps = {
        .fence = fence, .drain = drain, .prove = prove, .lift = lift};
    if (!source_await_complete_copy(cut_over->source) || !await_streams(cut_over)) {
        return false;
    }
    struct simulation *simulation = &cut_over->migrator->run->simulation;
    struct hand_over hand_over = source_hand_over(cut_over->source);
    const bool resumes = hand_over.is_committed;
    hand_over.steps = &steps;
    hand_over.source = cut_over;
    if (!hand_over_run(&hand_over)) {
        return false;
    }
    simulation_reached(simulation, resumes ? REACHED_MIGRATE_RESUMED : REACHED_MIGRATE_CUT_OVER);
    return true;
}

void cut_over_main(struct blocking_process *process)
{
    struct migrator *migrator = migrator_of(process);
    struct invocation *invocation = invocation_new(process);
    struct cut_over cut_over = {migrator, &invocation->source};
    migrator->is_over = invocation_discover(invocation, &migrator->mock) &&
                        (invocation->source.link_count == 0 || run(&cut_over));
    invocation_free(invocation);
}
