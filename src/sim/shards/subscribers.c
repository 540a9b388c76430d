/* A subscriber at each shard, and the check that a connection gets a message at most once. */
#include "sim/shards/run.h"

#include "base/fixed_text.h"
#include "base/number.h"
#include "sim/redis/replies.h"

#include <inttypes.h>

enum { TIMEOUT_US = 2 * SECOND_US };

struct message {
    unsigned shard; /* at which it was published */
    uint64_t step;
    /* For each subscriber, the connection that has received it last; 0: none. */
    uint64_t connections[SIMULATED_SHARDS_MAX];
};

struct subscriber {
    struct tcp_link link; /* Its number is that of its shard. */
    uint64_t connection;  /* counts them */
};

struct subscribers {
    struct subscriber at[SIMULATED_SHARDS_MAX];
    struct buf messages; /* struct message */
};

void subscribers_put_publish(struct sharded *run, unsigned shard, struct buf *words)
{
    struct buf *messages = &run->subscribers->messages;
    const struct message message = {.shard = shard, .step = run->simulation.step};
    redis_put_words(words, "PUBLISH news %zu", messages->size / sizeof message);
    buf_append(messages, &message, sizeof message);
}

static void take_message(struct subscriber *subscriber, struct slice text)
{
    struct sharded *run = sharded_of(subscriber->link.simulation);
    const struct buf *messages = &run->subscribers->messages;
    const size_t shard = subscriber->link.number;
    uint64_t number = 0;
    if (!number_parse_digits(text, &number) || number >= messages->size / sizeof(struct message)) {
        simulation_fail(&run->simulation, "subscription", "nobody has published the message %.*s",
                        SLICE_ARGS(text));
        return;
    }
    struct message *message = (struct message *)messages->data + number;
    if (message->connections[shard] == subscriber->connection) {
        simulation_fail(&run->simulation, "subscription",
                        "message %" PRIu64 " arrives twice at shard %zu", number, shard);
    }
    message->connections[shard] = subscriber->connection;
    if (message->shard != shard) {
        simulation_reached(&run->simulation, REACHED_SHARD_MESSAGE);
    }
    bool is_everywhere = message->step > run->probe_step;
    for (unsigned i = 0; i < run->count; i++) {
        is_everywhere &= message->connections[i] != 0;
    }
    run->has_broadcast |= is_everywhere;
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    if (bytes.data[0] == '-') {
        tcp_link_close(link);
        return bytes.size;
    }
    struct redis_reply values[4]; /* the array, its kind, the channel, and a count or the message */
    size_t used = 0;
    for (size_t size; (size = redis_replies_decode(slice_after(bytes, used), values, 4)) > 0;
         used += size) {
        tcp_link_end_round(link);
        if (values[3].kind == '$') {
            take_message(CONTAINER_OF(link, struct subscriber, link), values[3].text);
        }
    }
    return used;
}

static void on_next(struct tcp_link *link)
{
    struct group *group = sharded_of(link->simulation)->current[link->number];
    CONTAINER_OF(link, struct subscriber, link)->connection++;
    text_copy(link->moved, sizeof link->moved,
              slice_of_string(group_draw_data_member(group)->direct_address));
    tcp_link_ask_line(link, TIMEOUT_US, "SUBSCRIBE news");
}

static void on_lost(struct tcp_link *link)
{
    tcp_link_end_round(link);
    sim_world_schedule_in(link->simulation->world, &link->next, 2 * link->pause_us_max);
}

void subscribers_add(struct sharded *run, unsigned shard)
{
    sharded_add_link(run, &run->subscribers->at[shard].link, 3, shard, on_next, on_received,
                     on_lost);
}

void subscribers_new(struct sharded *run)
{
    run->subscribers = arena_new(&run->simulation.arena, 1, sizeof *run->subscribers);
    for (unsigned shard = 0; shard < run->count; shard++) {
        subscribers_add(run, shard);
    }
}

void subscribers_free(struct sharded *run)
{
    buf_done(&run->subscribers->messages);
}
