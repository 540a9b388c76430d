#include "base/memory.h"
#include "redis/state/resp/resp_client.h"
#include "store/encoding/reply_value.h"
#include "tools/connection/grpc_link.h"
#include "tools/connection/link.h"
#include "tools/connection/links.h"
#include "tools/connection/redis_result.h"
#include "tools/connection/resp_channel.h"
#include "tools/connection/shard_discovery.h"
#include "tools/connection/transaction.h"

#include <stdlib.h>

enum { ELECTION_POLL_MS = 50 };

struct redis_link {
    struct channel channel;
    char server[ADDRESS_SIZE_MAX]; /* the only address to use; empty: any server's */
    uint8_t database;              /* that the connection has selected */
    struct buf result;
    bool has_no_shards;
    enum { SHARDS_OF_PORT, ONE_SHARD, ALL_SHARDS } wanted; /* which keys the server should serve */
    struct redis_link *forwarder; /* for keys, if the cluster has shards; NULL until first use */
};

struct redis_link *redis_link_new(struct kvapp_client *client, const char *member, uint32_t wait_ms)
{
    struct redis_link *redis = memory_new(1, sizeof *redis);
    redis->channel = link_channel(client);
    redis->wanted = client->addressed != 0 ? ONE_SHARD : SHARDS_OF_PORT;
    if (member != NULL) {
        (void)address_add_port(member, client->port_offset, redis->server);
    }
    if (wait_ms != 0 && wait_ms < redis->channel.timeout_ms) {
        redis->channel.timeout_ms = wait_ms;
    }
    return redis;
}

static void free_one(struct redis_link *redis)
{
    if (redis != NULL) {
        channel_close(&redis->channel);
        buf_done(&redis->result);
        free(redis);
    }
}

void redis_link_free(struct redis_link *redis)
{
    free_one(redis == NULL ? NULL : redis->forwarder);
    free_one(redis);
}

static bool is_same_address(const struct io_address *a, const struct io_address *b)
{
    return slice_equal(slice_of(a->bytes, a->size), slice_of(b->bytes, b->size));
}

size_t redis_link_own_connections(const struct redis_link *redis, const struct redis_link *other,
                                  const struct grpc_link *etcd)
{
    const struct io_address *server = io_stream_address(redis->channel.stream);
    const struct channel *links[] = {&redis->channel, other == NULL ? NULL : &other->channel,
                                     etcd == NULL ? NULL : grpc_link_channel(etcd)};
    const struct list *all = &link_client(&redis->channel)->loop->connections;
    size_t count = 0;
    for (size_t i = 0; i < sizeof links / sizeof links[0]; i++) {
        count += links[i] != NULL && channel_is_up(links[i]) &&
                 is_same_address(io_stream_address(links[i]->stream), server);
    }
    for (struct list *at = all->next; at != all; at = at->next) {
        count += is_same_address(&CONTAINER_OF(at, struct connection, link)->peer, server);
    }
    return count;
}

/* Returns the status for the result, and explains an error. */
static int check_result(struct redis_link *redis)
{
    static const struct {
        const char *code;
        int status;
    } codes[] = {
        {"ERR ", KV_ERR_INVALID},
        {"WRONGTYPE ", KV_ERR_WRONG_TYPE},
        {"NOAUTH ", KV_ERR_LOGIN},
        {"WRONGPASS ", KV_ERR_LOGIN},
        {"NOPERM ", KV_ERR_FORBIDDEN},
        {"OOM ", KV_ERR_FULL},
        {"READONLY the cluster follows", KV_ERR_READ_ONLY},
        {"MASTERDOWN ", KV_ERR_INCOMPLETE},
        {"TRYAGAIN ", KV_ERR_BUSY},
        {"BUSY ", KV_ERR_BUSY},
        {"LOADING ", KV_ERR_BUSY},
        {"CLUSTERDOWN ", KV_ERR_NO_LEADER},
        {"UNKNOWN ", KV_ERR_OUTCOME_UNKNOWN},
    };
    struct reader reader = reader_of(buf_slice(&redis->result));
    struct reply_value value;
    if (!reply_value_next(&reader, &value) || value.kind != VALUE_ERROR) {
        return 0;
    }
    const size_t skipped = slice_has_prefix(value.bytes, slice_of_string("ERR ")) ? 4 : 0;
    client_explain(link_client(&redis->channel), "%.*s", (int)(value.bytes.size - skipped),
                   (const char *)value.bytes.data + skipped);
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        if (slice_has_prefix(value.bytes, slice_of_string(codes[i].code))) {
            return codes[i].status;
        }
    }
    return KV_ERR_INVALID;
}

static void put_request(struct redis_link *redis, const struct slice *words, size_t count)
{
    request_begin(&redis->channel.out, count);
    for (size_t i = 0; i < count; i++) {
        request_add(&redis->channel.out, words[i]);
    }
}

static int receive(struct redis_link *redis)
{
    struct channel *channel = &redis->channel;
    buf_clear(&redis->result);
    const uint64_t since_us = io_clock_us(channel->io);
    uint64_t missing = 1;
    int status;
    while ((status = redis_result_convert(&channel->in, &missing, &redis->result)) ==
           KV_ERR_INCOMPLETE) {
        if (!channel_wait(channel, since_us)) {
            return link_fail(channel);
        }
    }
    return status == 0 ? 0 : link_fail_malformed(channel);
}

static int exchange(struct redis_link *redis, const struct slice *words, size_t count)
{
    put_request(redis, words, count);
    return receive(redis);
}

/* For commands that only change the connection. */
static int prepare(struct redis_link *redis, const struct slice *words, size_t count)
{
    const int status = exchange(redis, words, count);
    return status != 0 ? status : check_result(redis);
}

static int ask_for_all_shards(struct redis_link *redis)
{
    const struct slice all = slice_of_string("KV.ALLSHARDS");
    const int status = exchange(redis, &all, 1);
    if (status != 0 || check_result(redis) == 0) {
        return status;
    }
    client_explain(link_client(&redis->channel),
                   "until `kvapp client upgrade finish`, this command needs --shard");
    return KV_ERR_WRONG_SHARD;
}

static int greet(struct channel *channel)
{
    struct redis_link *redis = CONTAINER_OF(channel, struct redis_link, channel);
    const struct access *access = link_client(channel)->access;
    const bool has_user = access->user[0] != '\0';
    const struct slice words[] = {
        slice_of_string("HELLO"), slice_of_string("3"), slice_of_string("AUTH"),
        slice_of_string(has_user ? access->user : "default"), slice_of_string(access->password)};
    redis->database = 0;
    const bool has_login = has_user || access->password[0] != '\0';
    int status = prepare(redis, words, has_login ? 5 : 2);
    if (status == 0 && redis->wanted == ONE_SHARD) {
        const struct slice span = slice_of_string("KV.SPANSLOTS");
        status = exchange(redis, &span, 1); /* A user may lack the permission for it. */
    } else if (status == 0 && redis->wanted == ALL_SHARDS) {
        status = ask_for_all_shards(redis);
    }
    if (status == KV_ERR_LOGIN) {
        return link_fail_login(channel);
    }
    return status == KV_ERR_INVALID ? KV_ERR_CONNECTION : status; /* The server refuses it. */
}

static int select_database(struct redis_link *redis, uint8_t database)
{
    if (database == redis->database) {
        return 0;
    }
    const struct decimal number = decimal(database);
    const struct slice select[] = {slice_of_string("SELECT"), slice_of_string(number.text)};
    const int status = prepare(redis, select, 2);
    redis->database = status == 0 ? database : redis->database;
    return status;
}

static int open_database(struct redis_link *redis, const char *server, uint8_t database)
{
    const int status = link_open(&redis->channel, server, greet);
    return status != 0 ? status : select_database(redis, database);
}

static int execute(struct redis_link *redis, bool is_write, const struct slice *words, size_t count)
{
    int status = exchange(redis, words, count);
    if (status == KV_ERR_CONNECTION && slice_is_word(words[0], "shutdown")) {
        reply_put_ok(&redis->result); /* On success, the server exits without a reply. */
        return 0;
    }
    if (status != 0) {
        return is_write ? KV_ERR_OUTCOME_UNKNOWN : status;
    }
    status = check_result(redis);
    if (status == KV_ERR_NO_LEADER) {
        channel_close(&redis->channel); /* The server may be cut off from the others. */
    }
    return status;
}

static int finish(const struct redis_link *redis, int status, struct kvapp_reply *ret_reply)
{
    *ret_reply = (struct kvapp_reply){.status = status};
    if (status == 0) {
        ret_reply->data = redis->result.data;
        ret_reply->size = redis->result.size;
    }
    return status;
}

int redis_link_call(struct redis_link *redis, uint8_t database, const struct slice *words,
                    size_t count, struct kvapp_reply *ret_reply)
{
    const int status = open_database(redis, redis->server, database);
    return finish(redis, status != 0 ? status : execute(redis, false, words, count), ret_reply);
}

/* ---- choosing the server ---- */

/* Any shard that has a leader will do, because its servers forward requests to the others. */
struct redis_link *redis_link_for_keys(struct redis_link *redis)
{
    struct kvapp_client *client = link_client(&redis->channel);
    if (client->addressed != 0 || redis->has_no_shards) {
        return redis;
    }
    client_process_received(client);
    if (redis->forwarder != NULL && channel_is_up(&redis->forwarder->channel)) {
        return redis->forwarder;
    }
    const struct shard_discovery found = shard_discover(client);
    redis->has_no_shards = found.presence == SHARDS_NONE;
    if (shard_known_directory(client) == NULL) {
        return redis;
    }
    if (found.presence == SHARDS_PRESENT) {
        (void)kvapp_shard_client(client, found.responder, &client);
    }
    free_one(redis->forwarder);
    redis->forwarder = redis_link_new(client, NULL, 0);
    redis->forwarder->wanted = ALL_SHARDS;
    return redis->forwarder;
}

/*
 * Directs the client to a server that says that it is the leader. Following MOVED or READONLY would
 * save a round trip, but a script can return these errors after it has written, and the command
 * would then run twice.
 */
static int find_leader(struct kvapp_client *client)
{
    const uint64_t deadline_us = io_clock_us(client->loop->io) + client->timeout_us;
    struct kvapp_peers peers;
    int status;
    while ((status = kvapp_members(client, &peers)) == 0 && peers.leader != peers.answered) {
        if (client->interrupted != NULL && client->interrupted(client->interrupted_context)) {
            return KV_ERR_STOPPED;
        }
        if (io_now_us(client->loop->io) >= deadline_us) {
            client_explain(client, "the command was not sent");
            return KV_ERR_NO_LEADER;
        }
        (void)loop_turn(client->loop, ELECTION_POLL_MS);
    }
    return status;
}

static int open_target(struct redis_link *redis, enum redis_target target, uint8_t database)
{
    struct kvapp_client *client = link_client(&redis->channel);
    char server[ADDRESS_SIZE_MAX] = "";
    CHECK(redis->server[0] == '\0');
    const int status = target == REDIS_TO_LEADER ? find_leader(client) : 0;
    if (status != 0) {
        channel_close(&redis->channel); /* Another shard may be able to forward. */
    } else if (target != REDIS_TO_ANY) {
        const struct endpoint *endpoint =
            target == REDIS_TO_LEADER ? client_leader_endpoint(client) : &client->endpoints[0];
        memcpy(server, endpoint->connection.address, sizeof server);
        if (strcmp(redis->channel.address, server) != 0) {
            channel_close(&redis->channel);
        }
    }
    return status != 0 ? status : open_database(redis, server, database);
}

int redis_link_call_at(struct redis_link *redis, enum redis_target target, uint8_t database,
                       const struct slice *words, size_t count, struct kvapp_reply *ret_reply)
{
    const int status = open_target(redis, target, database);
    return finish(redis,
                  status != 0 ? status : execute(redis, target == REDIS_TO_LEADER, words, count),
                  ret_reply);
}

/* ---- transactions ---- */

/* Sends a KV.FENCE for each watched key. */
static int send_fences(struct redis_link *redis, const struct transaction *transaction)
{
    int status = 0;
    struct reader keys = reader_of(buf_slice(&transaction->watched));
    while (status == 0 && keys.left > 0) {
        const struct watched_revision watched = transaction_next_watched(&keys);
        const struct decimal revision = decimal(watched.revision);
        const struct slice words[] = {slice_of_string("KV.FENCE"), watched.key,
                                      slice_of_string(revision.text)};
        status = select_database(redis, watched.database);
        status = status != 0 ? status : prepare(redis, words, 3);
    }
    return status;
}

/* Tries each database first: if a queued SELECT failed, EXEC would continue in the wrong one. */
static int try_databases(struct redis_link *redis, const struct transaction *transaction)
{
    struct reader commands = reader_of(buf_slice(&transaction->commands));
    struct buf scratch = {0};
    uint32_t tried = 0;
    int status = 0;
    while (status == 0 && commands.left > 0) {
        const uint8_t database = transaction_next_command(&commands, &scratch).database;
        status = (tried >> database & 1) != 0 ? 0 : select_database(redis, database);
        tried |= 1U << database;
    }
    buf_done(&scratch);
    return status != 0 ? status : select_database(redis, transaction->database);
}

/* Pipelines the commands, once the server has accepted MULTI. */
static int send_queue(struct redis_link *redis, const struct transaction *transaction,
                      uint8_t *ret_database)
{
    enum { PIPELINE_MAX = 1000 };
    const struct slice multi = slice_of_string("MULTI");
    struct reader commands = reader_of(buf_slice(&transaction->commands));
    struct buf scratch = {0};
    int status = prepare(redis, &multi, 1);
    while (status == 0 && commands.left > 0) {
        size_t sent = 0;
        for (; sent < PIPELINE_MAX && commands.left > 0; sent++) {
            const struct queued_command command = transaction_next_command(&commands, &scratch);
            put_request(redis, command.words, command.count);
            *ret_database = command.database;
        }
        for (; status == 0 && sent > 0; sent--) {
            status = receive(redis);
            status = status != 0 ? status : check_result(redis);
        }
    }
    buf_done(&scratch);
    return status;
}

int redis_link_transact(struct redis_link *redis, const struct transaction *transaction,
                        struct kvapp_reply *ret_reply)
{
    const struct slice exec = slice_of_string("EXEC");
    uint8_t database = transaction->database;
    int status = open_target(redis, REDIS_TO_LEADER, database);
    status = status != 0 ? status : send_fences(redis, transaction);
    status = status != 0 ? status : try_databases(redis, transaction);
    status = status != 0 ? status : send_queue(redis, transaction, &database);
    if (status == 0) {
        status = execute(redis, true, &exec, 1);
    } else if (status == KV_ERR_OUTCOME_UNKNOWN) {
        status = KV_ERR_CONNECTION; /* EXEC was not sent. */
    }
    if (status == 0 && reply_is_null(&(struct reply){.data = buf_slice(&redis->result)})) {
        status = KV_ERR_CONDITION;
    }
    redis->database = database;
    if (status != 0) {
        channel_close(&redis->channel); /* This discards the transaction and its fences. */
    }
    return finish(redis, status, ret_reply);
}
