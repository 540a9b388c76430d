#include "base/memory.h"
#include "client/links/link.h"
#include "client/links/links.h"
#include "client/links/redis_result.h"
#include "commands/reply_value.h"
#include "redis/resp_client.h"

#include <stdio.h>
#include <stdlib.h>

struct redis_link {
    struct link link;
    uint8_t database; /* that the connection has selected */
    uint64_t missing; /* see redis_result_convert */
    struct buf result;
};

struct redis_link *redis_link_new(struct kvapp_client *client, const char *member, uint32_t wait_ms)
{
    struct redis_link *redis = memory_new(1, sizeof *redis);
    link_init(&redis->link, client);
    if (member != NULL) {
        (void)address_add_port(member, client->port_offset, redis->link.server);
    }
    if (wait_ms != 0 && (uint64_t)wait_ms * 1000 < client->timeout_us) {
        redis->link.timeout_us = (uint64_t)wait_ms * 1000;
    }
    return redis;
}

void redis_link_free(struct redis_link *redis)
{
    if (redis != NULL) {
        link_close(&redis->link);
        buf_done(&redis->result);
        free(redis);
    }
}

static int take_reply(struct link *link)
{
    struct redis_link *redis = CONTAINER_OF(link, struct redis_link, link);
    return redis_result_convert(&link->in, &redis->missing, &redis->result);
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
    client_explain(redis->link.client, "%.*s", (int)(value.bytes.size - skipped),
                   (const char *)value.bytes.data + skipped);
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        if (slice_has_prefix(value.bytes, slice_of_string(codes[i].code))) {
            return codes[i].status;
        }
    }
    return KV_ERR_INVALID;
}

static int exchange(struct redis_link *redis, const struct slice *words, size_t count)
{
    request_begin(&redis->link.out, count);
    for (size_t i = 0; i < count; i++) {
        request_add(&redis->link.out, words[i]);
    }
    redis->missing = 1;
    buf_clear(&redis->result);
    return link_wait(&redis->link, take_reply);
}

/* For commands that only change the connection. */
static int prepare(struct redis_link *redis, const struct slice *words, size_t count)
{
    const int status = exchange(redis, words, count);
    return status != 0 ? status : check_result(redis);
}

static int greet(struct link *link)
{
    struct redis_link *redis = CONTAINER_OF(link, struct redis_link, link);
    const struct access *access = link->client->access;
    const bool has_user = access->user[0] != '\0';
    const struct slice words[] = {
        slice_of_string("HELLO"), slice_of_string("3"), slice_of_string("AUTH"),
        slice_of_string(has_user ? access->user : "default"), slice_of_string(access->password)};
    redis->database = 0;
    const int status = prepare(redis, words, has_user || access->password[0] != '\0' ? 5 : 2);
    return status == KV_ERR_INVALID ? KV_ERR_CONNECTION : status; /* The server refuses it. */
}

static int call_once(struct redis_link *redis, uint8_t database, const struct slice *words,
                     size_t count)
{
    int status = link_open(&redis->link, greet);
    if (status == 0 && database != redis->database) {
        char number[4];
        (void)snprintf(number, sizeof number, "%u", database);
        const struct slice select[] = {slice_of_string("SELECT"), slice_of_string(number)};
        status = prepare(redis, select, 2);
        redis->database = status == 0 ? database : redis->database;
    }
    if (status == 0) {
        status = exchange(redis, words, count) != 0 ? KV_ERR_OUTCOME_UNKNOWN : check_result(redis);
    }
    return status;
}

int redis_link_call(struct redis_link *redis, uint8_t database, const struct slice *words,
                    size_t count, struct kvapp_reply *ret_reply)
{
    struct link *link = &redis->link;
    int status = call_once(redis, database, words, count);
    /* With --redis-writes moved, a follower replies "MOVED slot host:port". */
    const char *error = link->client->error;
    if (status == KV_ERR_INVALID && strncmp(error, "MOVED ", 6) == 0) {
        status = link_move(link, strrchr(error, ' ') + 1, greet);
        status = status != 0 ? status : call_once(redis, database, words, count);
    }
    *ret_reply = (struct kvapp_reply){.status = status};
    if (status == 0) {
        ret_reply->data = redis->result.data;
        ret_reply->size = redis->result.size;
    }
    return status;
}
