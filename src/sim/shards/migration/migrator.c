/* The operator of a migration, who repeats `kvapp migrate` and --cut-over until both succeed. */
#include "sim/shards/migration/migrator.h"

#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    TIMEOUT_MS = 2000,
    CLIENT_PORT_OFFSET = 1000,
    PAUSE_US_MAX = 300 * 1000,
    KILL_PERCENT = 4, /* of the operator's steps */
};

/* ---- what both commands begin with ---- */

struct invocation *invocation_new(struct blocking_process *process)
{
    const struct migrator *migrator = migrator_of(process);
    struct invocation *invocation = memory_new(1, sizeof *invocation);
    struct migration *migration = &invocation->migration;
    groups_list(migrator->run, invocation->cluster);
    if (sharded_chance(migrator->run, 50)) { /* The directory has the other shards. */
        invocation->cluster[strcspn(invocation->cluster, "/")] = '\0';
    }
    migration->options = migrator->options;
    migration->connection.options = (struct kvapp_client_options){
        .cluster = invocation->cluster,
        .timeout_ms = TIMEOUT_MS,
        .client_port_offset = CLIENT_PORT_OFFSET,
    };
    (void)snprintf(migration->url.shown, sizeof migration->url.shown, "redis://source:6379");
    migration->io = process->io;
    layout_set(&migration->layout, NULL);
    CHECK(target_init(&migration->target, migration->io, &migration->connection));
    invocation->source = (struct source){
        .migration = migration,
        .is_kvapp = true,
        .shards = memory_new(SIMULATED_SHARDS_MAX, sizeof *invocation->source.shards),
        .directory = memory_new(1, sizeof *invocation->source.directory),
    };
    return invocation;
}

void invocation_free(struct invocation *invocation)
{
    source_close(&invocation->source);
    invocation->migration.io = NULL; /* It belongs to the process. */
    migration_close(&invocation->migration);
    free(invocation);
}

bool invocation_discover(struct invocation *invocation, const struct mock_source *mock)
{
    struct source *source = &invocation->source;
    *source->directory = mock->directory;
    layout_set(&source->layout, source->directory);
    for (; source->count < mock->directory.count; source->count++) {
        source->shards[source->count] = shard_of(&invocation->migration, "source:6379",
                                                 source_link_name((unsigned)source->count).text);
    }
    return migration_find_shards(&invocation->migration) && source_load_links(source);
}

/* ---- the operator ---- */

/* A command that starts during a cut-over could create the links again, so the operator waits. */
static void on_next(struct sim_event *event)
{
    struct migrator *migrator = CONTAINER_OF(event, struct migrator, next);
    struct sharded *run = migrator->run;
    struct simulation *simulation = &run->simulation;
    if (migrator->is_over) {
        return;
    }
    const bool is_cutting_over = blocking_is_up(&migrator->cut_over);
    if (!simulation->healed && (simulation->options->faults & 1u << FAULT_CLIENT) != 0 &&
        sharded_chance(run, KILL_PERCENT)) {
        follow_kill(&migrator->follow);
    } else if (!is_cutting_over && !blocking_is_up(&migrator->follow)) {
        blocking_start(&migrator->follow);
    } else if (!is_cutting_over && migrator->following != NULL &&
               sim_world_now(simulation->world) >= migrator->cut_over_us) {
        blocking_start(&migrator->cut_over);
    }
    sim_world_schedule_in(simulation->world, event, sharded_draw(run, 1, PAUSE_US_MAX));
}

const char *migrator_problem(struct sharded *run)
{
    const struct migrator *migrator = run->migrator;
    if (migrator->is_over) {
        return blocking_is_up(&migrator->follow) ? "kvapp migrate still runs after the cut-over"
               : migrator->written_keys != (UINT64_C(1) << MOCK_KEYS) - 1
                   ? "a migrated key is not writable after the cut-over"
                   : NULL;
    }
    const char *error =
        migrator->following != NULL ? migrator->cut_over.last_error : migrator->follow.last_error;
    return error[0] != '\0' ? error : "the migration is not finished";
}

void migrator_new(struct sharded *run)
{
    struct simulation *simulation = &run->simulation;
    struct migrator *migrator = run->migrator = arena_new(&simulation->arena, 1, sizeof *migrator);
    const uint64_t duration_us = (uint64_t)simulation->options->duration_s * SECOND_US;
    migrator->run = run;
    migrator->options = arena_new(&simulation->arena, 1, sizeof *migrator->options);
    mock_source_init(&migrator->mock, run);
    blocking_init(&migrator->follow, run, follow_main, follow_kill);
    for (size_t i = 0; i < SIMULATED_SHARDS_MAX; i++) {
        blocking_init(&migrator->threads[i].process, run, follow_thread_main, follow_kill);
    }
    blocking_init(&migrator->cut_over, run, cut_over_main, blocking_kill);
    application_start(migrator);
    migrator->cut_over_us = sharded_draw(run, duration_us / 4, duration_us * 5 / 4);
    migrator->next.run = on_next;
    sim_world_schedule(simulation->world, &migrator->next, sharded_draw(run, 0, duration_us / 5));
}

void migrator_free(struct sharded *run)
{
    struct migrator *migrator = run->migrator;
    follow_kill(&migrator->follow);
    blocking_kill(&migrator->cut_over);
    blocking_done(&migrator->follow);
    for (size_t i = 0; i < SIMULATED_SHARDS_MAX; i++) {
        blocking_done(&migrator->threads[i].process);
    }
    blocking_done(&migrator->cut_over);
    mock_source_done(&migrator->mock);
    buf_done(&migrator->expected);
}
