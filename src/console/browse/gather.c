/*
 * A question is the route's name and all parameters, each with its size. A reply is the HTTP status
 * as a u16, and then the JSON object or the error's sentence.
 */
#include "console/browse/gather.h"

#include "base/json.h"
#include "base/slots.h"
#include "server/connections/front.h"
#include "server/route.h"
#include "shards/proxy/inquiry.h"

enum { PATIENCE_US = 20 * 1000 * 1000 }; /* The tunnels give up earlier on a shard that is down. */

const struct spread spread_of_key = {.takes_key = true};

static const struct shards *shards_of(const struct query *query)
{
    return query->viewer.connection->front->shards;
}

/* ---- asking ---- */

/* Returns the shards as bits. */
static unsigned choose_shards(const struct query *query, const struct spread *spread)
{
    const struct shards *shards = shards_of(query);
    const struct viewer *viewer = &query->viewer;
    const struct slice key = query_text(query, PARAMETER_KEY);
    if (!spread->ignores_keyspace && (viewer->is_etcd || viewer->database != 0)) {
        return 1;
    }
    /* Any shard may have a local key of this name. */
    if (spread->takes_key && (key.size > 0 || spread->merge == NULL) && !key_is_local(key)) {
        return 1U << shards->directory->owners[pins_slot(&shards->pins, key)];
    }
    return (1U << shards->directory->count) - 1;
}

/* etcd's users exist only in shard 0, which has all that they may see. */
bool gather_is_needed(const struct query *query, const struct spread *spread)
{
    const struct shards *shards = shards_of(query);
    return spread != NULL && shards->directory != NULL && !query->viewer.has_etcd_login &&
           (query->gathering.inquiry != NULL ||
            choose_shards(query, spread) != 1U << shards->number);
}

static bool asks_several(const struct gathering *gathering)
{
    return (gathering->shards & (gathering->shards - 1)) != 0;
}

static void ask(struct query *query, const char *route, const struct spread *spread, unsigned shard)
{
    struct slice parameters[PARAMETERS];
    struct buf room = {0};
    struct buf question = {0};
    for (enum parameter i = 0; i < PARAMETERS; i++) {
        parameters[i] = query_text(query, i);
    }
    if (spread->adjust != NULL && asks_several(&query->gathering)) {
        spread->adjust(query, shard, parameters, &room);
    }
    buf_put_sized(&question, slice_of_string(route));
    for (enum parameter i = 0; i < PARAMETERS; i++) {
        buf_put_sized(&question, parameters[i]);
    }
    if (query->status == 200) {
        inquiry_ask(query->gathering.inquiry, shard, buf_slice(&question));
    }
    buf_done(&room);
    buf_done(&question);
}

static enum route_step begin(struct query *query, const char *route, const struct spread *spread,
                             struct io_timer *timer)
{
    struct client_connection *connection = query->viewer.connection;
    inquiry_free(query->gathering.inquiry);
    query->gathering = (struct gathering){
        .inquiry = inquiry_new(connection, timer),
        .shards = choose_shards(query, spread),
        .shard_count = (unsigned)shards_of(query)->directory->count,
        .deadline_us = io_now_us(connection->front->io) + PATIENCE_US,
    };
    for (unsigned rest = query->gathering.shards; rest != 0; rest &= rest - 1) {
        ask(query, route, spread, (unsigned)__builtin_ctz(rest));
    }
    return query->status == 200 ? ROUTE_AGAIN : ROUTE_DONE;
}

/* ---- the replies ---- */

/* Returns the status. */
static int read_reply(const struct query *query, unsigned shard, struct slice *ret_body)
{
    if (!inquiry_reply(query->gathering.inquiry, shard, ret_body) || ret_body->size < 2) {
        return 503;
    }
    const int status = get_u16(ret_body->data);
    *ret_body = slice_after(*ret_body, 2);
    return status;
}

static void fail_as(struct query *query, unsigned shard)
{
    struct slice sentence;
    query->status = read_reply(query, shard, &sentence);
    buf_clear(&query->out);
    if (query->status == 503) {
        buf_print(&query->out, "the keys of shard %u are unavailable: ", shard);
    }
    buf_append_slice(&query->out, sentence);
    buf_put_u8(&query->out, '\n');
}

static void put_missing(unsigned shards, struct buf *out)
{
    json_begin_array(out, "missing_shards");
    for (; shards != 0; shards &= shards - 1) {
        json_next_element(out);
        buf_print(out, "%d", __builtin_ctz(shards));
    }
    buf_put_u8(out, ']');
}

static void finish(struct query *query, const struct spread *spread)
{
    const bool may_be_partial =
        spread->may_be_partial && slice_is_word(query_text(query, PARAMETER_PARTIAL), "1");
    struct responses responses = {0};
    unsigned missing = 0;
    for (unsigned rest = query->gathering.shards; rest != 0; rest &= rest - 1) {
        const unsigned shard = (unsigned)__builtin_ctz(rest);
        const int status = read_reply(query, shard, &responses.at[responses.count]);
        if (status == 200) {
            responses.count++;
        } else if (status == 503 && may_be_partial) {
            missing |= 1U << shard;
        } else if (status != 404 || spread->merge != NULL) {
            fail_as(query, shard);
            return;
        }
    }
    responses.is_partial = missing != 0;
    query->out.size = strlen("{"); /* The route may have begun here before the first split. */
    if (responses.count == 0) {
        fail_as(query, (unsigned)__builtin_ctz(query->gathering.shards));
    } else if (spread->merge == NULL || !asks_several(&query->gathering)) {
        response_copy(responses.at[0], "", &query->out);
    } else {
        spread->merge(query, &responses);
    }
    if (responses.count > 0 && missing != 0) {
        put_missing(missing, &query->out);
    }
}

enum route_step gather_step(struct query *query, const char *route, const struct spread *spread,
                            struct io_timer *timer)
{
    const struct gathering *gathering = &query->gathering;
    if (gathering->inquiry == NULL ||
        gathering->shard_count != shards_of(query)->directory->count) {
        return begin(query, route, spread, timer);
    }
    if (!inquiry_is_done(gathering->inquiry) &&
        io_now_us(query->viewer.connection->front->io) < gathering->deadline_us) {
        return ROUTE_AGAIN;
    }
    finish(query, spread);
    return ROUTE_DONE;
}

/* ---- the shard that is asked ---- */

struct slice gather_take_question(struct query *query, struct slice question)
{
    struct reader reader = reader_of(question);
    const struct slice route = reader_sized(&reader);
    for (enum parameter i = 0; i < PARAMETERS && reader.left > 0; i++) {
        buf_append_slice(&query->parameters[i], reader_sized(&reader));
    }
    return route;
}

void gather_put_reply(const struct query *query, struct buf *out)
{
    buf_put_u16(out, (uint16_t)query->status);
    buf_append_slice(out, buf_slice(&query->out));
    if (query->status == 200) {
        buf_put_u8(out, '}');
    } else {
        out->size -= strlen("\n");
    }
}
