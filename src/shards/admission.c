/*
 * Decides whether a native request belongs to this shard. A refusal has the directory and the pins
 * as its data, so the client library learns where all keys belong from its first mistake. `count`
 * is then the number of the right shard, and `revision` that of this shard. If there is no right
 * shard, `count` is UINT64_MAX.
 */
#include "shards/internal.h"

#include "server/connections/front.h"
#include "shards/slot_check.h"
#include "store/slots/scope.h"

#include <stdio.h>

__attribute__((format(printf, 3, 4))) static bool refuse(struct shard_refusal *refusal, int status,
                                                         const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(refusal->sentence, sizeof refusal->sentence, format, arguments);
    va_end(arguments);
    refusal->result.reply.status = status;
    refusal->result.sentence = refusal->sentence;
    return false;
}

static void put_directory(const struct shards *shards, struct buf *out)
{
    shard_directory_encode(shards->directory, out);
    if (pins_affect_routing(&shards->pins)) { /* Clients of release 0.8 cannot decode them. */
        pins_encode(&shards->pins, out);
    }
}

static bool redirect(const struct shards *shards, int shard, const char *what,
                     struct shard_refusal *refusal)
{
    put_directory(shards, &refusal->directory);
    refusal->result.reply = (struct reply){.revision = shards->number,
                                           .count = shard < 0 ? UINT64_MAX : (uint64_t)shard,
                                           .data = buf_slice(&refusal->directory)};
    if (shard == SHARD_EACH) {
        return refuse(refusal, KV_ERR_WRONG_SHARD,
                      "the request would cover only one of the %zu shards: choose one with --shard",
                      shards->directory->count);
    }
    if (shard == SHARD_SEVERAL) {
        return refuse(refusal, KV_ERR_WRONG_SHARD,
                      "the keys belong to different shards: give them the same hash tag, as in "
                      "{user1}:name and {user1}:mail");
    }
    return refuse(refusal, KV_ERR_WRONG_SHARD, "%s shard %d at %s, but this is shard %u", what,
                  shard, shards_view(shards, (unsigned)shard).primary->address, shards->number);
}

void shards_explain_move(struct shards *shards, struct shard_refusal *ret_refusal)
{
    shards_refresh(shards);
    ret_refusal->result.reply = (struct reply){.revision = shards->number, .count = UINT64_MAX};
    if (shards->directory != NULL) {
        put_directory(shards, &ret_refusal->directory);
        ret_refusal->result.reply.data = buf_slice(&ret_refusal->directory);
    }
    (void)refuse(ret_refusal, KV_ERR_WRONG_SHARD, "shard %u does not have these keys any more",
                 shards->number);
}

/* Whether it sets the prefix rules of a new cluster, which the other shards copy before they serve.
 */
static bool sets_first_pins(const struct shards *shards, const struct command *command)
{
    return command->operation == OPERATION_CALL && command->number == PIN_NUMBER &&
           shards->number == 0 && !shards->is_obstacle_brief &&
           server_of(shards)->records_digest == 0;
}

/* Without a directory, only what no slot is needed for works: sessions, and assembling. */
static bool admit_unassembled(const struct shards *shards, const struct command *command,
                              struct shard_refusal *refusal)
{
    static const uint8_t owners[SLOTS + 1];
    const bool asks_for_directory = command->operation == OPERATION_READ_CALL &&
                                    command->number == SHARDS_NUMBER &&
                                    command->arguments.size == 0;
    if (sets_first_pins(shards, command) ||
        (!asks_for_directory && !command_uses_indexes(command) &&
         command_shard(command, owners, &shards->pins) == SHARD_ANY)) {
        return true;
    }
    if (shards->is_obstacle_brief) { /* After KV_ERR_NO_LEADER, a client tries another member. */
        return refuse(refusal,
                      view_is_leader(server_of(shards)->host.node) ? KV_ERR_BUSY : KV_ERR_NO_LEADER,
                      "%s", shards->obstacle);
    }
    return refuse(refusal, KV_ERR_REFUSED, "%s", shards->obstacle);
}

bool shards_admit(const struct shards *shards, const struct command *command, unsigned addressed,
                  struct shard_refusal *ret_refusal)
{
    CHECK(shards->is_sharded);
    if (addressed != 0 && addressed - 1 != shards->number) {
        return shards->directory != NULL && addressed <= shards->directory->count
                   ? redirect(shards, (int)addressed - 1, "the request is for", ret_refusal)
                   : refuse(ret_refusal, KV_ERR_REFUSED,
                            "the request is for shard %u, but this server belongs to shard %u",
                            addressed - 1, shards->number);
    }
    if (shards->obstacle != NULL) {
        return admit_unassembled(shards, command, ret_refusal);
    }
    if (batch_searches_all_shards(command)) {
        return refuse(ret_refusal, KV_ERR_INVALID,
                      "with shards, a batch cannot search: send the command on its own");
    }
    /* A write with a session may be a retry, and the executor refuses the others. */
    if (command->session == 0 && command_is_blocked(command, &shards->pins)) {
        return refuse(ret_refusal, KV_ERR_BUSY,
                      "the rule for the key's prefix is changing: see `kvapp client shard pins`");
    }
    const int shard = command_shard(command, shards->directory->owners, &shards->pins);
    if (shard == (int)shards->number || shard == SHARD_ANY ||
        (shard == SHARD_EACH && (addressed != 0 || shards->directory->count == 1))) {
        return true;
    }
    /* It may be the retry of a write that was applied before the key moved. Only its session knows.
     */
    if (command->session != 0 && shard >= 0 &&
        shard_directory_may_have_moved(shards->directory, &shards->pins, shards->number,
                                       (unsigned)shard)) {
        return true;
    }
    return redirect(shards, shard,
                    command_changes_shared_items(command) ? "users, settings and indexes change at"
                    : command->database != 0              ? "databases 1 to 15 are in"
                                                          : "the key belongs to",
                    ret_refusal);
}

bool shards_submit_native(struct client_connection *connection, const struct request *request,
                          const struct command *command, struct slice bytes)
{
    struct front *front = connection->front;
    if (front->shards->checks_slots) {
        slot_check_native(connection, command);
    }
    if (!front->shards->is_sharded || !command_changes_shared_items(command) ||
        sets_first_pins(front->shards, command)) {
        return false;
    }
    if (request->is_traced || view_is_leader(front->node)) {
        shards_submit_change(front->shards, request, bytes, connection->user);
    } else { /* If it were queued, an election could let it skip the other shards. */
        request_fail(request, KV_ERR_NOT_LEADER, NULL);
    }
    return true;
}
