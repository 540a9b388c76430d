/*
 * The operator, who does what `kvapp client shard assemble --force` does, with the same planner.
 * That command blocks, so this file sends its requests itself. After an error, or if the operator's
 * process dies, it starts again, and requests of the earlier attempt may still arrive.
 */
#include "sim/shards/run.h"

#include "client/client.h"
#include "sim/redis/replies.h"
#include "store/commands/call.h"
#include "store/slots/records.h"

#include <stdio.h>
#include <stdlib.h>

enum { TIMEOUT_MS = 1500, PAUSE_US_MAX = 300 * 1000, DEATH_PERCENT = 4 };

/* Each phase visits the shards in order. */
enum phase { ASKING, ASSIGNING, MERGING, FINISHED };

struct assembler {
    struct sharded *run;
    struct client_process process; /* down between attempts */
    struct sim_event next;
    enum phase phase;
    unsigned shard;
    bool has_failed;
    bool was_interrupted; /* after it had begun to assign */
    char problem[640];
    struct buf arguments;
    struct shard_candidate candidates[SIMULATED_SHARDS_MAX];
    struct shard_assembly plan;
};

static void end_attempt(struct assembler *assembler)
{
    client_process_kill(&assembler->process);
    for (unsigned shard = 0; shard < SIMULATED_SHARDS_MAX; shard++) {
        free(assembler->candidates[shard].report.directory);
        assembler->candidates[shard].report.directory = NULL;
    }
}

static void give_up(struct assembler *assembler, const char *reason)
{
    (void)snprintf(assembler->problem, sizeof assembler->problem,
                   "the assembly fails at shard %u: %s", assembler->shard, reason);
    SIMULATION_TRACE(&assembler->run->simulation, "operator", "%s", assembler->problem);
    assembler->has_failed = true;
}

/* ---- replies ---- */

static void describe(struct assembler *assembler, struct slice reply)
{
    const struct group *group = assembler->run->current[assembler->shard];
    struct shard_candidate *candidate = &assembler->candidates[assembler->shard];
    CHECK(shard_report_decode(reply, &candidate->report));
    candidate->row = group_describe(group, assembler->process.client->port_offset);
    if (candidate->row.cluster_id == 0) {
        give_up(assembler, "its leader has just changed");
    }
}

static void on_reply(void *context, const struct kvapp_reply *reply)
{
    struct assembler *assembler = context;
    if (reply->status != 0) {
        give_up(assembler, kvapp_client_error(assembler->process.client));
    } else if (assembler->phase == ASKING) {
        describe(assembler, slice_of(reply->data, reply->size));
    }
    assembler->shard++;
    sim_world_schedule_in(assembler->run->simulation.world, &assembler->next, 0);
}

/* ---- requests ---- */

static void send_request(struct assembler *assembler)
{
    struct buf *arguments = &assembler->arguments;
    static const char *const words[] = {"stored", "assign", "merge"};
    buf_clear(arguments);
    buf_put_sized(arguments, slice_of_string(words[assembler->phase]));
    if (assembler->phase == ASSIGNING) {
        redis_put_words(arguments, "%u", assembler->shard);
        assembler->run->current[assembler->shard]->was_assigned = true;
    }
    if (assembler->phase != ASKING) {
        struct buf directory = {0};
        shard_directory_encode(&assembler->plan.directory, &directory);
        buf_put_sized(arguments, buf_slice(&directory));
        buf_done(&directory);
    }
    SIMULATION_TRACE(&assembler->run->simulation, "operator", "sends %s to shard %u",
                     words[assembler->phase], assembler->shard);
    const struct command call =
        command_call(call_row(assembler->phase == ASKING ? SHARDS_NUMBER : SHARD_NUMBER), 0,
                     buf_slice(arguments));
    struct kvapp_client *client = NULL;
    CHECK(kvapp_shard_client(assembler->process.client, assembler->shard, &client) == 0);
    (void)client_submit_read(client, &call, KVAPP_READS_DEFAULT, on_reply, assembler);
    sim_host_wake(assembler->process.host);
}

static void make_plan(struct assembler *assembler)
{
    struct sharded *run = assembler->run;
    memset(&assembler->plan, 0, sizeof assembler->plan);
    if (!shard_assembly_plan(assembler->candidates, run->count, run->owners,
                             &run->simulation.chance, &assembler->plan)) {
        give_up(assembler, assembler->plan.error);
    } else if (assembler->was_interrupted) {
        assembler->was_interrupted = false;
        simulation_reached(&run->simulation, REACHED_SHARD_REPLANNED);
    }
}

static void begin_attempt(struct assembler *assembler)
{
    char lists[SIMULATED_SHARDS_MAX * LIST_SIZE];
    groups_list(assembler->run, lists);
    const struct kvapp_client_options options = {.cluster = lists, .timeout_ms = TIMEOUT_MS};
    client_process_start(&assembler->process, &options);
    assembler->phase = ASKING;
    assembler->shard = 0;
    assembler->has_failed = false;
}

/* Moves to the next request. Returns false if there is none. */
static bool find_request(struct assembler *assembler)
{
    while (!assembler->has_failed && assembler->phase != FINISHED) {
        if (assembler->shard == assembler->run->count) {
            if (assembler->phase == ASKING) {
                make_plan(assembler);
            }
            assembler->phase++;
            assembler->shard = 0;
        } else if (assembler->phase == ASKING || (assembler->plan.steps[assembler->shard] ==
                                                  ASSEMBLY_KEPT) == (assembler->phase == MERGING)) {
            return true;
        } else {
            assembler->shard++;
        }
    }
    return false;
}

static void on_next(struct sim_event *event)
{
    struct assembler *assembler = CONTAINER_OF(event, struct assembler, next);
    struct sharded *run = assembler->run;
    if (assembler->process.client == NULL) {
        begin_attempt(assembler);
    }
    if (!run->simulation.healed && (run->simulation.result->faults & 1u << FAULT_CLIENT) != 0 &&
        sharded_chance(run, DEATH_PERCENT)) {
        give_up(assembler, "the operator has pressed Ctrl-C");
    }
    if (find_request(assembler)) {
        send_request(assembler);
        return;
    }
    end_attempt(assembler);
    if (assembler->has_failed) {
        assembler->was_interrupted |= assembler->phase != ASKING;
        assembler_begin(run);
    }
}

void assembler_begin(struct sharded *run)
{
    run->assembler->phase = ASKING;
    sim_world_schedule_in(run->simulation.world, &run->assembler->next,
                          sharded_draw(run, 0, PAUSE_US_MAX));
}

const char *assembler_problem(const struct sharded *run)
{
    return run->assembler->phase == FINISHED ? NULL : run->assembler->problem;
}

void assembler_new(struct sharded *run)
{
    struct assembler *assembler = run->assembler =
        arena_new(&run->simulation.arena, 1, sizeof *assembler);
    assembler->run = run;
    assembler->next.run = on_next;
    assembler->phase = FINISHED;
    assembler->process.host = sim_host_new(run->simulation.world, "10.1.0.1");
    (void)snprintf(assembler->problem, sizeof assembler->problem, "the assembly does not end");
    sharded_add_process(
        run, assembler->process.host,
        (struct process){.turn = client_process_turn, .context = &assembler->process});
}

void assembler_free(struct sharded *run)
{
    end_attempt(run->assembler);
    buf_done(&run->assembler->arguments);
}
