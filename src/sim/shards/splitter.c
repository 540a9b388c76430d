/*
 * The operator who does what `kvapp client shard split` does, with the same planner. Each attempt
 * asks all shards, and then begins a split, cancels it, or only watches it. The operator's process
 * ends after each attempt, so requests of earlier ones may still arrive.
 */
#include "sim/shards/run.h"

#include "client/client.h"
#include "sim/redis/replies.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"
#include "store/encoding/shard_split.h"
#include "store/slots/records.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { TIMEOUT_MS = 1500, PAUSE_US_MAX = 400 * 1000, CANCEL_PERCENT = 15, RANGE_SLOTS = 128 };

enum phase { ASKING, PREPARING, SPLITTING, CANCELLING, ENDED };

struct splitter {
    struct sharded *run;
    struct client_process process; /* down between attempts */
    struct sim_event next;
    unsigned left;  /* splits, including the one that is under way */
    bool is_busy;   /* The servers of run->child are there, and their split has not ended. */
    unsigned count; /* of the shards, when the attempt began */
    enum phase phase;
    unsigned shard; /* that gets the next request */
    char problem[640];
    struct buf arguments;
    struct shard_report reports[SIMULATED_SHARDS_MAX];
    struct split_plan plan;
};

static void end_attempt(struct splitter *splitter)
{
    client_process_kill(&splitter->process);
    for (unsigned shard = 0; shard < SIMULATED_SHARDS_MAX; shard++) {
        free(splitter->reports[shard].directory);
        splitter->reports[shard].directory = NULL;
    }
}

static void give_up(struct splitter *splitter, const char *reason)
{
    (void)snprintf(splitter->problem, sizeof splitter->problem, "the split does not end: %s",
                   reason);
    SIMULATION_TRACE(&splitter->run->simulation, "operator", "%s", splitter->problem);
    splitter->phase = ENDED;
}

/* ---- deciding ---- */

/* Half of the splits move scattered slots, including that of the keys which are in use. */
static const bool *draw_slots(struct sharded *run, unsigned parent, bool slots[SLOTS])
{
    if (sharded_chance(run, 50)) {
        return NULL;
    }
    for (unsigned first = 0; first < SLOTS; first += RANGE_SLOTS) {
        const bool moves = sharded_chance(run, 50);
        for (unsigned slot = first; slot < first + RANGE_SLOTS; slot++) {
            slots[slot] = moves && run->owners[slot] == parent;
        }
    }
    slots[keys_present_slot(run, parent)] = true;
    return slots;
}

static void make_plan(struct splitter *splitter)
{
    struct sharded *run = splitter->run;
    const struct group *parent = run->child->parent;
    const struct shard_row child = group_describe(run->child, 0);
    bool slots[SLOTS];
    struct split_wish wish = {.parent = parent->shard,
                              .first_row =
                                  group_describe(parent, splitter->process.client->port_offset),
                              .member_count = child.member_count,
                              .slots = draw_slots(run, parent->shard, slots)};
    memcpy(wish.members, child.members, sizeof wish.members);
    memset(&splitter->plan, 0, sizeof splitter->plan);
    if (wish.first_row.cluster_id == 0) {
        give_up(splitter, "the leader has just changed");
    } else if (!shard_split_plan(splitter->reports, splitter->count, &wish, &run->simulation.chance,
                                 &splitter->plan)) {
        give_up(splitter, splitter->plan.error);
    } else {
        splitter->phase = splitter->reports[0].directory == NULL ? SPLITTING : PREPARING;
        splitter->shard = 0;
    }
}

static void decide(struct splitter *splitter)
{
    struct sharded *run = splitter->run;
    const unsigned parent = run->child->parent->shard;
    const enum split_phase phase = splitter->reports[parent].phase;
    if (phase == SPLIT_COPYING && !run->simulation.healed && sharded_chance(run, CANCEL_PERCENT)) {
        splitter->phase = CANCELLING;
        splitter->shard = parent;
    } else if (phase != SPLIT_NONE) {
        give_up(splitter, phase == SPLIT_COPYING  ? "it is copying"
                          : phase == SPLIT_FROZEN ? "it is frozen"
                                                  : "the child has not run");
    } else if (splitter->count > run->child->shard) {
        simulation_reached(&run->simulation, REACHED_SPLIT);
        splitter->is_busy = false;
        splitter->left--;
        splitter->phase = ENDED;
    } else if (splitter->count == run->count) {
        make_plan(splitter);
    } else {
        splitter->phase = ENDED;
    }
}

/* ---- requests ---- */

static void on_reply(void *context, const struct kvapp_reply *reply)
{
    struct splitter *splitter = context;
    struct sharded *run = splitter->run;
    const struct slice data = slice_of(reply->data, reply->size);
    if (reply->status != 0) {
        give_up(splitter, kvapp_client_error(splitter->process.client));
    } else if (splitter->phase == ASKING) {
        CHECK(shard_report_decode(data, &splitter->reports[splitter->shard]));
        if (++splitter->shard == splitter->count) {
            decide(splitter);
        }
    } else if (data.data[0] == VALUE_ERROR) {
        give_up(splitter, "a shard has refused it");
    } else if (splitter->phase != PREPARING) {
        if (splitter->phase == CANCELLING) {
            simulation_reached(&run->simulation, REACHED_SPLIT_CANCELLED);
        }
        splitter->phase = ENDED;
    } else if (++splitter->shard == splitter->count) {
        splitter->phase = SPLITTING;
        splitter->shard = run->child->parent->shard;
    }
    sim_world_schedule_in(run->simulation.world, &splitter->next, 0);
}

static void send_request(struct splitter *splitter)
{
    static const char *const words[] = {"stored", "prepare", "split", "cancel"};
    struct buf *arguments = &splitter->arguments;
    buf_clear(arguments);
    buf_put_sized(arguments, slice_of_string(words[splitter->phase]));
    if (splitter->phase == PREPARING || splitter->phase == SPLITTING) {
        struct buf bytes = {0};
        redis_put_words(arguments, "%" PRIu64, splitter->plan.ticket);
        shard_directory_encode(
            splitter->phase == PREPARING ? &splitter->plan.before : &splitter->plan.after, &bytes);
        buf_put_sized(arguments, buf_slice(&bytes));
        buf_done(&bytes);
    }
    SIMULATION_TRACE(&splitter->run->simulation, "operator", "sends %s to shard %u",
                     words[splitter->phase], splitter->shard);
    const struct command call =
        command_call(call_row(splitter->phase == ASKING ? SHARDS_NUMBER : SHARD_NUMBER), 0,
                     buf_slice(arguments));
    struct kvapp_client *client = splitter->process.client;
    CHECK(splitter->count == 1 || kvapp_shard_client(client, splitter->shard, &client) == 0);
    (void)client_submit_read(client, &call, KVAPP_READS_DEFAULT, on_reply, splitter);
    sim_host_wake(splitter->process.host);
}

/* Returns false if the operator is busy with something else. */
static bool begin_attempt(struct splitter *splitter)
{
    struct sharded *run = splitter->run;
    if (run->renewed != NO_SHARD || assembler_problem(run) != NULL) {
        return false;
    }
    if (!splitter->is_busy) {
        splitter->is_busy = true;
        run->child = group_add(run, run->count, run->current[sharded_draw(run, 0, run->count - 1)]);
        run->freeze_index = run->sendable_index = run->outcome_index = 0;
    }
    char lists[SIMULATED_SHARDS_MAX * LIST_SIZE];
    groups_list(run, lists);
    const struct kvapp_client_options options = {.cluster = lists, .timeout_ms = TIMEOUT_MS};
    client_process_start(&splitter->process, &options);
    splitter->count = run->count;
    splitter->phase = ASKING;
    splitter->shard = 0;
    return true;
}

static void on_next(struct sim_event *event)
{
    struct splitter *splitter = CONTAINER_OF(event, struct splitter, next);
    struct sharded *run = splitter->run;
    if (splitter->process.client != NULL ? splitter->phase != ENDED : begin_attempt(splitter)) {
        send_request(splitter);
        return;
    }
    end_attempt(splitter);
    if (splitter->left > 0) {
        sim_world_schedule_in(run->simulation.world, event, sharded_draw(run, 1, PAUSE_US_MAX));
    }
}

/* ---- the run ---- */

bool splitter_is_busy(const struct sharded *run)
{
    return run->splitter != NULL && run->splitter->is_busy;
}

const char *splitter_problem(const struct sharded *run)
{
    return run->splitter == NULL || run->splitter->left == 0 ? NULL : run->splitter->problem;
}

void splitter_new(struct sharded *run)
{
    const struct simulation_options *options = run->simulation.options;
    if (options->splits == 0) {
        return;
    }
    struct splitter *splitter = run->splitter =
        arena_new(&run->simulation.arena, 1, sizeof *splitter);
    splitter->run = run;
    splitter->left = options->splits;
    splitter->next.run = on_next;
    splitter->process.host = sim_host_new(run->simulation.world, "10.1.0.2");
    (void)snprintf(splitter->problem, sizeof splitter->problem, "a split does not begin");
    sharded_add_process(
        run, splitter->process.host,
        (struct process){.turn = client_process_turn, .context = &splitter->process});
    sim_world_schedule(run->simulation.world, &splitter->next,
                       sharded_draw(run, 0, (uint64_t)options->duration_s * SECOND_US / 2));
}

void splitter_free(struct sharded *run)
{
    if (run->splitter != NULL) {
        end_attempt(run->splitter);
        buf_done(&run->splitter->arguments);
    }
}
