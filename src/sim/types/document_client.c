/*
 * A Redis client that keeps a JSON document and a Bloom filter for a whole run, in a database that
 * the model ignores. Each transaction counts itself in the document, inserts a record into an array
 * of the newest ones, and adds the record's id to the filter. Its replies must show that
 *
 *   - each transaction is applied completely and at most once, and a refused one not at all;
 *   - the array and the filter have the last acknowledged record;
 *   - from level 11 on, a suggestion dictionary grows too, and ranks the new record first.
 *
 * In some runs the array outgrows a packed value, so that its elements are stored in a tree.
 */
#include "sim/clients/client_kinds.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/number.h"
#include "sim/faults/faults.h"
#include "sim/redis/replies.h"
#include "store/kv/kv.h"
#include "store/values/map.h"
#include "store/values/value_kind.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    DATABASE = 10,
    PATIENCE_US = 8 * 1000 * 1000,
    PAUSE_US_MAX = 200 * 1000,
    ROUNDS_MAX = 100,         /* in a run */
    KEPT_RECORDS = 24,        /* in the array, after its first element */
    TEXT_SIZE_MAX = 4096,     /* of a record */
    SHORT_TEXT_SIZE_MAX = 32, /* leaves scarce memory to the other clients */
};

/* All texts have the same length, so the newest one, with the highest score, ranks first. */
#define SUGGESTION_FORMAT "Record:%03" PRIu64

/* The values in the reply to EXEC. */
enum {
    ALL,
    CREATED,
    INSERTED,
    KEPT,
    COUNT,
    FOUND,
    ADDED_ALL,
    ADDED,
    IS_IN_FILTER,
    SUGGESTION_COUNT,
    BEST_ALL,
    BEST,
    VALUES
};

struct document_client {
    struct tcp_link link;
    bool has_selected;
    size_t reply_count; /* that the client waits for */
    uint64_t id;        /* of the newest record */
    uint64_t count_max; /* transactions that were not refused */
    /* The last acknowledged transaction; 0: none. */
    uint64_t known_id;
    uint64_t known_count;
    uint64_t known_suggestion_count; /* after the last acknowledged transaction */
};

/* ---- requests ---- */

/* Returns the record that the present transaction looks for. */
static uint64_t wanted_id(const struct document_client *client)
{
    return client->known_id != 0 ? client->known_id : client->id;
}

/* Appends inline requests. */
static void put_transaction(struct document_client *client, struct buf *out)
{
    struct simulation *simulation = client->link.simulation;
    const size_t size_max =
        memory_faults_are_drawn(simulation->memory) ? SHORT_TEXT_SIZE_MAX : TEXT_SIZE_MAX;
    const size_t size =
        simulation_draw(simulation, 0, least(simulation->workload->value_size_max, size_max));
    client->id++;
    client->count_max++;
    buf_print(out,
              "MULTI\r\n"
              "JSON.SET document $ '{\"count\":0,\"records\":[null]}' NX\r\n"
              "JSON.ARRINSERT document .records 1 '{\"id\":%" PRIu64 ",\"text\":\"",
              client->id);
    memset(buf_extend(out, size), 'a' + (int)(client->id % 26), size);
    buf_print(out,
              "\"}'\r\n"
              "JSON.ARRTRIM document .records 0 %d\r\n"
              "JSON.NUMINCRBY document .count 1\r\n"
              "JSON.GET document $.records[?(@.id==%" PRIu64 ")].id\r\n"
              "BF.INSERT filter CAPACITY 8 ITEMS %" PRIu64 "\r\n"
              "BF.EXISTS filter %" PRIu64 "\r\n",
              KEPT_RECORDS, wanted_id(client), client->id, wanted_id(client));
    buf_print(out,
              "FT.SUGADD suggestions " SUGGESTION_FORMAT " %" PRIu64 "\r\n"
              "FT.SUGGET suggestions rekord FUZZY MAX 1\r\n"
              "EXEC\r\n",
              client->id, client->id);
}

static void next(struct tcp_link *link)
{
    struct document_client *client = link->clients;
    if (link->simulation->workload->quiet || client->reply_count > 0 || client->id == ROUNDS_MAX) {
        return;
    }
    struct buf out = {0};
    if (client->has_selected) {
        put_transaction(client, &out);
    } else {
        buf_print(&out, "SELECT %d\r\n", DATABASE);
    }
    for (size_t i = 0; i < out.size; i++) {
        client->reply_count += out.data[i] == '\n';
    }
    tcp_link_ask(link, buf_slice(&out), PATIENCE_US);
    buf_done(&out);
}

static void on_lost(struct tcp_link *link)
{
    struct document_client *client = link->clients;
    client->has_selected = false;
    client->reply_count = 0;
    tcp_link_rest(link);
}

/* ---- replies ---- */

static bool has_wanted_record(const struct document_client *client, uint64_t count,
                              struct slice found)
{
    struct buf wanted = {0};
    if (client->known_id == 0 || count - client->known_count < KEPT_RECORDS) {
        buf_print(&wanted, "[%" PRIu64 "]", wanted_id(client));
    } else {
        buf_print(&wanted, "[]");
    }
    const bool is_equal = slice_equal(found, buf_slice(&wanted));
    buf_done(&wanted);
    return is_equal;
}

static bool has_right_suggestions(const struct document_client *client, uint64_t count,
                                  const struct redis_reply values[VALUES])
{
    char best[32];
    (void)snprintf(best, sizeof best, SUGGESTION_FORMAT, client->id);
    const uint64_t added =
        (uint64_t)values[SUGGESTION_COUNT].number - client->known_suggestion_count;
    return added >= 1 && added <= count - client->known_count &&
           slice_equal(values[BEST].text, slice_of_string(best));
}

static void check_transaction(struct document_client *client, struct slice bytes)
{
    struct simulation *simulation = client->link.simulation;
    struct redis_reply values[VALUES] = {0};
    uint64_t count = 0;
    const bool is_right =
        redis_replies_decode(bytes, values, VALUES) == bytes.size &&
        number_parse_digits(values[COUNT].text, &count) && count > client->known_count &&
        count <= client->count_max && values[CREATED].null == (count > 1) &&
        values[KEPT].number == 1 + (int64_t)least(count, KEPT_RECORDS) &&
        has_wanted_record(client, count, values[FOUND].text) && values[IS_IN_FILTER].number == 1 &&
        has_right_suggestions(client, count, values);
    if (!is_right) {
        simulation_fail(simulation, "exactly-once",
                        "record %" PRIu64 " of the document should have a count from %" PRIu64
                        " to %" PRIu64 " and find record %" PRIu64 ", but gets: %.*s",
                        client->id, client->known_count + 1, client->count_max, wanted_id(client),
                        SLICE_ARGS(bytes));
    }
    client->known_id = client->id;
    client->known_count = count;
    client->known_suggestion_count = (uint64_t)values[SUGGESTION_COUNT].number;
    simulation_reached(simulation, REACHED_DOCUMENT);
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct document_client *client = link->clients;
    struct redis_reply last = {0};
    size_t used = 0;
    size_t begin = 0; /* of the last reply */
    if (client->reply_count == 0 || link->must_close) {
        return bytes.size;
    }
    for (size_t i = 0; i < client->reply_count; i++) {
        begin = used;
        const int err = redis_reply_next_whole(bytes, &last, &used);
        if (err == KV_ERR_INCOMPLETE) {
            return 0;
        }
        CHECK(err == 0);
    }
    if (last.kind == '-') {
        client->count_max -= client->has_selected && !redis_reply_starts_with(&last, "UNKNOWN");
        tcp_link_close(link); /* Another server may do better. */
        return used;
    }
    if (client->has_selected) {
        check_transaction(client, slice_of(bytes.data + begin, used - begin));
    }
    client->has_selected = true;
    client->reply_count = 0;
    tcp_link_rest(link);
    return used;
}

/* ---- the client ---- */

static bool intercept(void *, const struct client_entry *entry)
{
    return entry->command != NULL && command_first(entry->command).database == DATABASE;
}

static void rewound(void *state, const struct kv *kv)
{
    const struct document_client *client = state;
    struct item room;
    if (map_find_stored(kv_map(kv), DATABASE, slice_of_string("document"), &room) != NULL) {
        simulation_reached(client->link.simulation, REACHED_REWOUND_DOCUMENT);
    }
}

/* A cache could evict the keys, and a migration refuses the writes. */
static bool may_run(const struct simulation *simulation)
{
    return memory_faults_cache_room(simulation->memory) == 0 &&
           clients_with(simulation, CLIENTS_EXCLUSIVE) == NULL;
}

static void init(struct client_group *group)
{
    struct document_client *client = group->state;
    tcp_link_init(&client->link, group, next, on_received, on_lost);
    client->link.pause_us_max = PAUSE_US_MAX;
}

const struct client_kind document_kind = {
    .size = sizeof(struct document_client),
    .init = init,
    .may_run = may_run,
    .intercept = intercept,
    .rewound = rewound,
};
