/*
 * `kvapp migrate` with the mock source. The steps that talk to the source, and the loop that starts
 * the threads, replace those of tools/migrate/from_redis. All that faces the cluster is the tool's.
 */
#include "sim/shards/migration/migrator.h"

#include "base/memory.h"
#include "tools/migrate/from_redis/follower.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    POLL_MS_MAX = 40,
    RETRY_MS = 100,
    NO_BACKLOG_PERCENT = 10, /* of the connections to the source need a full sync */
    DISCONNECT_ONE_IN = 150, /* of the reads from its stream */
    SUBMIT_PERCENT = 25,     /* of the keys end a transaction of a full sync */
    STRAY_SEED_PERIOD = 3,   /* One of so many seeds has stray transactions, */
    STRAY_PERCENT = 5,       /* after this share of the reads. */
};

/* ---- the steps of tools/migrate/follow.h ---- */

struct mock_follower {
    struct follower tool;
    struct migration migration;
    struct sharded *run;
    const struct mock_source *mock;
    const struct mock_stream *stream;
    uint64_t snapshot_offset; /* of the full sync, */
    uint64_t snapshot_keys;   /* and a bit for each key that the shard owned then */
};

static struct mock_follower *follower_of(struct link_follower *base)
{
    return CONTAINER_OF(base, struct mock_follower, tool.base);
}

static enum source_offer offer_copy(struct mock_follower *follower)
{
    struct follower *tool = &follower->tool;
    const struct mock_source *mock = follower->mock;
    tool->wants_sync = true;
    tool->base.may_replace = true; /* Otherwise, the tool would stage the copy in a real file. */
    if (!follower_may_sweep(tool)) {
        return OFFER_NOTHING;
    }
    follower->snapshot_offset = follower->stream->bytes.size;
    follower->snapshot_keys = 0;
    for (size_t i = 0; i < MOCK_KEYS; i++) {
        const bool is_own = mock_source_owner(mock, &mock->keys[i]) == follower_number(tool);
        follower->snapshot_keys |= (uint64_t)is_own << i;
    }
    if (!follower_branch_for_copy(tool, &mock->directory)) {
        simulation_reached(&follower->run->simulation, REACHED_MIGRATE_BRANCHED_FOR_COPY);
        return OFFER_NOTHING;
    }
    if (tool->swept != 0 && tool->position.offset > 0) {
        simulation_reached(&follower->run->simulation, REACHED_MIGRATE_SWEPT);
    }
    return OFFER_COPY;
}

static enum source_offer connect_source(struct link_follower *base)
{
    struct mock_follower *follower = follower_of(base);
    struct follower *tool = &follower->tool;
    struct simulation *simulation = &follower->run->simulation;
    char position[LINK_TEXT_SIZE];
    tool->feed.channel.error[0] = '\0';
    buf_clear(&tool->input.bytes);
    follower_continue_at(tool, tool->submitted);
    if (tool->wants_sync || strcmp(tool->position.id, follower->stream->id) != 0 ||
        (!simulation->healed && simulation_chance(simulation, NO_BACKLOG_PERCENT))) {
        return offer_copy(follower);
    }
    if (base->applier.skipped != 0) {
        simulation_reached(simulation, REACHED_MIGRATE_SKIPPED);
    }
    position_format(&tool->position, position);
    return applier_submit(&base->applier, position) ? OFFER_CHANGES : OFFER_NOTHING;
}

static bool submit_part(struct mock_follower *follower)
{
    char position[LINK_TEXT_SIZE];
    (void)snprintf(position, sizeof position, "copy %" PRIu64 " %s", ++follower->tool.copy_count,
                   follower->stream->id);
    return applier_submit(&follower->tool.base.applier, position);
}

static bool copy(struct link_follower *base, char ret_position[LINK_TEXT_SIZE])
{
    struct mock_follower *follower = follower_of(base);
    struct follower *tool = &follower->tool;
    struct position position = {.offset = follower->snapshot_offset};
    struct buf value = {0};
    bool is_sent = true;
    for (size_t i = 0; i < MOCK_KEYS && is_sent; i++) {
        const struct mock_key *key = &follower->mock->keys[i];
        mock_key_read(key, follower_number(tool), position.offset, &value);
        if ((follower->snapshot_keys >> i & 1) != 0 && value.size > 0) {
            request_put_key(applier_add_in(&base->applier, 0), WORDS("SET", key->name),
                            buf_slice(&value));
            base->key_count++;
            is_sent = !sharded_chance(follower->run, SUBMIT_PERCENT) || submit_part(follower);
        }
    }
    buf_done(&value);
    memcpy(position.id, follower->stream->id, sizeof position.id);
    follower_continue_at(tool, position);
    position_format(&position, ret_position);
    tool->wants_sync = false;
    return is_sent && submit_part(follower);
}

/* Half of the reads end anywhere, also within a transaction. */
static void read_stream(struct mock_follower *follower)
{
    struct follower *tool = &follower->tool;
    struct buf *input = &tool->input.bytes;
    struct slice rest =
        slice_after(buf_slice(&follower->stream->bytes), tool->submitted.offset + input->size);
    if (sharded_chance(follower->run, 50)) {
        rest.size = sharded_draw(follower->run, 0, rest.size);
    }
    buf_append_slice(input, rest);
    const bool has_flush = input->size > 0 && slice_contains(buf_slice(input), "FLUSHALL");
    if (follower_apply_stream(tool) && has_flush && tool->swept == 0 && tool->source->count > 1) {
        simulation_reached(&follower->run->simulation, REACHED_MIGRATE_FLUSHED);
    }
}

/* Sends a transaction from before or after a shard's position, which the shard must refuse. The
 * tool does that only if a request is delayed or refused at the right moment, which is too rare. */
static void send_stray(struct mock_follower *follower)
{
    struct applier *applier = &follower->tool.base.applier;
    const struct mock_key *key =
        &follower->mock->keys[sharded_draw(follower->run, 0, MOCK_KEYS - 1)];
    const unsigned shard = layout_owner(applier->layout, 0, slice_of_string(key->name));
    for (struct lane *lane = applier->lanes; lane < applier_lanes_end(applier); lane++) {
        if (lane->target->shard != shard || !applier_drain(applier)) {
            continue;
        }
        struct channel *channel = &lane->target->channel;
        struct position position = position_parse(lane->committed);
        char expected[LINK_TEXT_SIZE];
        struct response reply;
        const bool is_late = position.offset > 0 && sharded_chance(follower->run, 50);
        position.offset = is_late ? position.offset - 1 : position.offset + 1;
        position_format(&position, expected);
        (void)(channel_call(channel, WORDS("MULTI"), &reply) && reply.type == '+' &&
               channel_call(channel,
                            WORDS("KV.FOLLOW", "AT", applier->link->name,
                                  decimal(*lane->epoch).text, expected, lane->committed),
                            &reply) &&
               channel_call(channel, WORDS("APPEND", key->name, "stray,"), &reply) &&
               channel_call(channel, WORDS("EXEC"), &reply));
    }
}

static void follow_stream(struct link_follower *base)
{
    struct mock_follower *follower = follower_of(base);
    struct sharded *run = follower->run;
    struct channel *channel = &follower->tool.feed.channel;
    while (channel->error[0] == '\0' && applier_poll(&base->applier)) {
        read_stream(follower);
        if (run->simulation.options->seed % STRAY_SEED_PERIOD == 0 && !run->simulation.healed &&
            sharded_chance(run, STRAY_PERCENT)) {
            send_stray(follower);
        }
        (void)applier_sleep(&base->applier, (uint32_t)sharded_draw(run, 1, POLL_MS_MAX));
        if (!run->simulation.healed && sharded_draw(run, 1, DISCONNECT_ONE_IN) == 1) {
            (void)channel_fail(channel, "the connection was closed");
        }
    }
}

static const char *problem(struct link_follower *base)
{
    return follower_of(base)->tool.feed.channel.error;
}

static const struct follow_steps steps = {.connect = connect_source,
                                          .copy = copy,
                                          .stream = follow_stream,
                                          .problem = problem,
                                          .sweep = follower_sweep};

/* ---- the threads ---- */

void follow_thread_main(struct blocking_process *process)
{
    struct migrator *migrator = migrator_of(process);
    struct link_thread *thread = CONTAINER_OF(process, struct link_thread, process);
    const struct invocation *invocation = migrator->following;
    const size_t number = (size_t)(thread - migrator->threads);
    struct mock_follower *follower = memory_new(1, sizeof *follower);
    struct migration *migration = &follower->migration;
    struct follower *tool = &follower->tool;
    follower->run = migrator->run;
    follower->mock = &migrator->mock;
    follower->stream = &migrator->mock.streams[number];
    *migration = invocation->migration;
    migration->io = process->io;
    CHECK(target_init(&migration->target, migration->io, &migration->connection));
    CHECK(migration_copy_shards(migration, &invocation->migration));
    tool->source = &invocation->source;
    tool->shard = &invocation->source.shards[number];
    tool->base.steps = &steps;
    tool->base.name = tool->shard->link.name;
    follower_init(tool, migration, &migrator->stops);
    thread->end = follow_run(&tool->base);
    atomic_store(&migrator->stops, true);
    if (thread->end >= LINK_TAKEN_OVER && !process->is_killed) {
        simulation_fail(process->simulation, "migration", "the link %s has given up: %s",
                        tool->base.name,
                        thread->end == LINK_FAILED ? process->last_error : "it was taken over");
    }
    follower_done(tool);
    migration->io = NULL; /* It belongs to the process. */
    migration_close(migration);
    free(follower);
}

static enum link_end run_threads(struct migrator *migrator, const struct source *source)
{
    enum link_end end = LINK_RUNS;
    atomic_store(&migrator->stops, false);
    for (size_t i = 0; i < source->count; i++) {
        migrator->threads[i].end = LINK_RUNS;
        if (!source->shards[i].awaits_link) {
            blocking_start(&migrator->threads[i].process);
        }
    }
    for (const struct link_thread *at = migrator->threads; at < migrator->threads + source->count;
         at++) {
        while (blocking_is_up(&at->process)) {
            (void)channel_sleep(migrator->follow.io, RETRY_MS);
        }
        end = at->end > end ? at->end : end;
    }
    return end;
}

void follow_kill(void *process)
{
    struct migrator *migrator = migrator_of(process);
    atomic_store(&migrator->stops, true);
    for (size_t i = 0; i < SIMULATED_SHARDS_MAX; i++) {
        blocking_kill(&migrator->threads[i].process);
    }
    blocking_kill(&migrator->follow);
}

/* ---- the main thread ---- */

/* An interrupted start leaves some shards without a link. They must be empty. */
static bool may_start(struct source *source)
{
    struct migration *migration = source->migration;
    for (size_t i = 0; i < migration->layout.count; i++) {
        bool is_empty = true;
        if ((source->unlinked_shards & SHARD_BIT(i)) != 0 &&
            !(source_target_is_empty(migration_target(migration, i), &is_empty) && is_empty)) {
            return !is_empty && migrate_fail("shard %zu has no link, and is not empty", i);
        }
    }
    return migration_check_level(migration) && migration->level >= SPLITS_LEVEL;
}

static bool start(struct migrator *migrator, struct invocation *invocation)
{
    struct source *source = &invocation->source;
    if (!invocation_discover(invocation, &migrator->mock)) {
        return false;
    }
    if (source->link_count == 0 && migrator->has_followed) {
        migrator->is_over = true;
        return false;
    }
    return may_start(source) && source_create_links(source);
}

/* After a split of either side. Returns false if the command ends instead. */
static bool restart(struct migrator *migrator, struct invocation *invocation)
{
    struct source *source = &invocation->source;
    for (; !migrator->follow.is_killed; (void)channel_sleep(migrator->follow.io, RETRY_MS)) {
        if (!invocation_discover(invocation, &migrator->mock)) {
            continue;
        }
        if (source->shards[0].link.epoch == 0) {
            return false;
        }
        if (source_start_links(source) == NULL) {
            return true;
        }
    }
    return false;
}

void follow_main(struct blocking_process *process)
{
    struct migrator *migrator = migrator_of(process);
    struct invocation *invocation = invocation_new(process);
    bool runs = start(migrator, invocation);
    while (runs && !process->is_killed) {
        migrator->following = invocation;
        migrator->has_followed = true;
        runs = run_threads(migrator, &invocation->source) == LINK_NEW_LAYOUT &&
               restart(migrator, invocation);
    }
    migrator->following = NULL;
    invocation_free(invocation);
}
