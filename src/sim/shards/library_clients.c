/*
 * Applications of the C library, with several requests in flight. The first knows the members of
 * all shards, and the second those of only one.
 */
#include "sim/shards/run.h"

#include "client/client.h"
#include "store/commands/call.h"

#include <stdio.h>

enum { WINDOW = 8, BURST_MAX = 4, PAUSE_US_MAX = 300 * 1000, CHANGE_PERCENT = 5 };

struct slot {
    struct library_client *owner;
    bool is_used;
    struct key_request request;
    size_t change; /* instead of `request`; 0: none */
    struct buf words;
};

struct library_client {
    struct sharded *run;
    size_t writer;
    struct client_process process;
    struct sim_event next;
    bool has_directory;
    struct slot slots[WINDOW];
};

/* ---- replies ---- */

/* Whether a shard that owns the key may end a request with this status. */
static bool is_expected(const struct sharded *run, int status)
{
    return status == KV_ERR_TIMEOUT || status == KV_ERR_CONNECTION || status == KV_ERR_STOPPED ||
           status == KV_ERR_NO_LEADER || status == KV_ERR_BUSY || status == KV_ERR_REFUSED ||
           (status == KV_ERR_WRONG_SHARD && run->replaced != NULL);
}

static void on_reply(void *context, const struct kvapp_reply *reply)
{
    struct slot *slot = context;
    struct library_client *owner = slot->owner;
    struct sharded *run = owner->run;
    const bool has_succeeded = reply->status == 0 || reply->status == KV_ERR_NOT_FOUND;
    const char *error = kvapp_client_error(owner->process.client);
    slot->is_used = false;
    if (!owner->has_directory && owner->process.client->shards != NULL &&
        owner->process.client->shards->is_confirmed) {
        owner->has_directory = true;
        simulation_reached(&run->simulation, REACHED_SHARD_LEARNED);
    }
    if (reply->status == KV_ERR_OUTCOME_UNKNOWN) {
        return;
    }
    if (!has_succeeded && !is_expected(run, reply->status)) {
        simulation_fail(&run->simulation, "redirection", "the library fails with %s: %s",
                        kvapp_err_name(reply->status), error);
    } else if (slot->change != 0) {
        (has_succeeded ? users_acknowledged : users_refused)(run, slot->change);
    } else if (!has_succeeded) {
        keys_refused(run, &slot->request, slice_of_string(error));
    } else if (slot->request.is_write) {
        keys_appended(run, &slot->request, reply->count);
    } else {
        keys_read(run, &slot->request, slice_of(reply->data, reply->size));
    }
}

/* ---- requests ---- */

static struct command change_command(struct slice words)
{
    struct reader reader = reader_of(words);
    const struct slice name = reader_sized(&reader);
    const struct slice arguments = reader_bytes(&reader, reader.left);
    reader = reader_of(arguments);
    return command_call(command_row_of(name, reader_sized(&reader)), 0, arguments);
}

static struct command draw_command(struct slot *slot)
{
    struct sharded *run = slot->owner->run;
    buf_clear(&slot->words);
    slot->change = sharded_chance(run, CHANGE_PERCENT) && !run->simulation.healed
                       ? users_begin(run, false, &slot->words)
                       : 0;
    if (slot->change != 0) {
        return change_command(buf_slice(&slot->words));
    }
    const unsigned shard = keys_draw_shard(run, slot->owner->writer);
    const bool is_second = sharded_chance(run, 50);
    const bool is_write = sharded_chance(run, 60);
    slot->request = keys_begin(run, slot->owner->writer, shard, is_second, is_write);
    return (struct command){
        .operation = is_write ? OPERATION_APPEND : OPERATION_GET,
        .key = slice_of_string(slot->request.key),
        .value = is_write ? slice_of_string(slot->request.token) : slice_of(NULL, 0),
    };
}

static void submit(struct slot *slot)
{
    const struct command command = draw_command(slot);
    const bool is_at_any_member =
        command.operation == OPERATION_GET && sharded_chance(slot->owner->run, 50);
    slot->is_used = true;
    (void)client_submit_read(slot->owner->process.client, &command,
                             is_at_any_member ? KVAPP_READS_LINEARIZABLE : KVAPP_READS_DEFAULT,
                             on_reply, slot);
}

static void start(struct library_client *owner)
{
    struct sharded *run = owner->run;
    char lists[SIMULATED_SHARDS_MAX * LIST_SIZE];
    groups_list(run, lists);
    struct kvapp_client_options options = {.cluster = lists};
    if (owner->writer != CLUSTER_CLIENTS) {
        options.cluster = run->current[sharded_draw(run, 0, run->count - 1)]->list;
    }
    options.timeout_ms = (uint32_t)sharded_draw(run, 500, 4000);
    options.no_session = sharded_chance(run, 15);
    client_process_start(&owner->process, &options);
    owner->has_directory = false;
}

static void on_next(struct sim_event *event)
{
    struct library_client *owner = CONTAINER_OF(event, struct library_client, next);
    struct sharded *run = owner->run;
    if (run->simulation.quiet) {
        return;
    }
    if (owner->process.client == NULL) {
        start(owner);
    }
    uint64_t left = sharded_draw(run, 1, BURST_MAX);
    for (size_t i = 0; i < WINDOW && left > 0; i++) {
        if (!owner->slots[i].is_used) {
            submit(&owner->slots[i]);
            left--;
        }
    }
    sim_host_wake(owner->process.host);
    sim_world_schedule_in(run->simulation.world, event, sharded_draw(run, 1, PAUSE_US_MAX));
}

/* ---- processes ---- */

void library_clients_new(struct sharded *run)
{
    run->library_clients =
        arena_new(&run->simulation.arena, LIBRARY_CLIENTS, sizeof *run->library_clients);
    for (size_t i = 0; i < LIBRARY_CLIENTS; i++) {
        struct library_client *owner = &run->library_clients[i];
        char address[32];
        (void)snprintf(address, sizeof address, "10.1.2.%zu", i + 1);
        owner->run = run;
        owner->writer = CLUSTER_CLIENTS + i;
        owner->process.host = sim_host_new(run->simulation.world, address);
        owner->next.run = on_next;
        for (size_t n = 0; n < WINDOW; n++) {
            owner->slots[n].owner = owner;
        }
        sharded_add_process(run, owner->process.host,
                            (struct process){.turn = client_process_turn,
                                             .kill = client_process_kill,
                                             .context = &owner->process});
        sim_world_schedule(run->simulation.world, &owner->next, sharded_draw(run, 0, SECOND_US));
    }
}

void library_clients_free(struct sharded *run)
{
    for (size_t i = 0; i < LIBRARY_CLIENTS; i++) {
        struct library_client *owner = &run->library_clients[i];
        client_process_kill(&owner->process);
        for (size_t n = 0; n < WINDOW; n++) {
            buf_done(&owner->slots[n].words);
        }
    }
}
