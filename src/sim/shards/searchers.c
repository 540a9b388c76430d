/*
 * Clients that write documents and search them, each time at any server. A document is a counter,
 * so a result shows which writes it has seen. It must have each document once, with all writes that
 * were acknowledged or seen before the search began. Otherwise it must be an error.
 */
#include "sim/shards/run.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/number.h"
#include "sim/redis/replies.h"

#include <inttypes.h>
#include <stdio.h>

#define DOCUMENT_SUFFIX "}document"

enum { SEARCHERS = 2, DOCUMENTS = 12, TIMEOUT_US = 2 * SECOND_US };

enum round { CREATE, WRITE, SEARCH, SCORED_SEARCH, ROWS, SUM };

struct searcher {
    struct tcp_link link;
    enum round round;
    size_t document;               /* of a write */
    uint64_t losses;               /* run->losses when the round began */
    bool is_checked;               /* No shard was being renewed then. */
    uint64_t count_min[DOCUMENTS]; /* searchers.count_min then */
};

struct searchers {
    struct searcher at[SEARCHERS];
    bool has_index;
    uint64_t count_min[DOCUMENTS]; /* the highest value in any reply since the last loss */
    uint64_t count_max[DOCUMENTS]; /* the writes that were sent */
};

static bool is_document(struct slice key)
{
    const struct slice suffix = slice_of_string(DOCUMENT_SUFFIX);
    return key.size > suffix.size &&
           slice_equal(slice_of(slice_end(key) - suffix.size, suffix.size), suffix);
}

void searchers_note_loss(struct sharded *run)
{
    run->searchers->has_index = false;
    memset(run->searchers->count_min, 0, sizeof run->searchers->count_min);
}

/* ---- requests ---- */

static void send_round(struct searcher *searcher, const char *key)
{
    static const char *const requests[] = {
        [CREATE] = "FT._CREATEIFNX documents SCHEMA n NUMERIC",
        [SEARCH] = "FT.SEARCH documents * SORTBY n LIMIT 0 100",
        [SCORED_SEARCH] = "FT.SEARCH documents * WITHSCORES LIMIT 0 100",
        [ROWS] = "FT.AGGREGATE documents * LOAD 2 @__key @n",
        [SUM] = "FT.AGGREGATE documents * GROUPBY 0 REDUCE SUM 1 @n AS n",
    };
    if (searcher->round == WRITE) {
        tcp_link_ask_line(&searcher->link, TIMEOUT_US, "HINCRBY %s n 1", key);
    } else {
        tcp_link_ask_line(&searcher->link, TIMEOUT_US, "%s", requests[searcher->round]);
    }
}

static void on_next(struct tcp_link *link)
{
    struct searcher *searcher = CONTAINER_OF(link, struct searcher, link);
    struct sharded *run = sharded_of(link->simulation);
    struct searchers *all = run->searchers;
    if (run->simulation.quiet) {
        return;
    }
    if (link->state != LINK_OPEN) {
        struct group *group = run->current[sharded_draw(run, 0, run->count - 1)];
        text_copy(link->moved, sizeof link->moved,
                  slice_of_string(group_draw_data_member(group)->direct_address));
    } else if (sharded_chance(run, 10)) {
        tcp_link_close(link); /* on_lost continues. */
        return;
    }
    const struct group *group = group_at(run, slice_of_string(link->moved));
    char key[KEY_NAME_SIZE];
    searcher->document = sharded_draw(run, 0, DOCUMENTS - 1);
    (void)snprintf(key, sizeof key, "{%zu" DOCUMENT_SUFFIX, searcher->document);
    const bool is_owner =
        group != NULL && run->owners[keys_slot(slice_of_string(key))] == group->shard;
    searcher->round = is_owner && sharded_chance(run, 70) ? WRITE
                      : !all->has_index ? CREATE
                                        : (enum round)sharded_draw(run, SEARCH, SUM);
    searcher->losses = run->losses;
    searcher->is_checked = run->renewed == NO_SHARD;
    memcpy(searcher->count_min, all->count_min, sizeof all->count_min);
    all->count_max[searcher->document] += searcher->round == WRITE;
    send_round(searcher, key);
}

static void on_lost(struct tcp_link *link)
{
    tcp_link_end_round(link);
    sim_world_schedule_in(link->simulation->world, &link->next, link->pause_us_max / 2);
}

/* ---- replies ---- */

/* Takes a list of names and values. Returns the value of "n", and sets the key if it has one. */
static uint64_t take_fields(struct slice bytes, size_t *used, struct slice *key)
{
    uint64_t count = 0;
    for (int64_t left = redis_reply_take(bytes, used).number / 2; left > 0; left--) {
        const struct slice name = redis_reply_take(bytes, used).text;
        const struct slice value = redis_reply_take(bytes, used).text;
        if (slice_is_word(name, "__key")) {
            *key = value;
        } else {
            CHECK(slice_is_word(name, "n") && number_parse_digits(value, &count));
        }
    }
    return count;
}

static void check_count(struct sharded *run, const char *what, uint64_t count, uint64_t count_min,
                        uint64_t count_max)
{
    if (count < count_min || count > count_max) {
        simulation_fail(&run->simulation, "search",
                        "a search has found %" PRIu64 " writes of %s, instead of %" PRIu64
                        " to %" PRIu64,
                        count, what, count_min, count_max);
    }
}

static void check_sum(struct sharded *run, const struct searcher *searcher, struct slice bytes)
{
    size_t used = 0;
    struct slice key;
    const bool has_row = redis_reply_take(bytes, &used).number > 1;
    (void)redis_reply_take(bytes, &used);
    uint64_t sum_min = 0;
    uint64_t sum_max = 0;
    for (size_t i = 0; i < DOCUMENTS; i++) {
        sum_min += searcher->count_min[i];
        sum_max += run->searchers->count_max[i];
    }
    check_count(run, "all documents", has_row ? take_fields(bytes, &used, &key) : 0, sum_min,
                sum_max);
}

static void check_rows(struct sharded *run, const struct searcher *searcher, struct slice bytes)
{
    struct searchers *all = run->searchers;
    uint64_t counts[DOCUMENTS] = {0};
    size_t used = 0;
    const int64_t values_per_row = searcher->round == ROWS ? 1 : searcher->round == SEARCH ? 2 : 3;
    const int64_t row_count = (redis_reply_take(bytes, &used).number - 1) / values_per_row;
    if (redis_reply_take(bytes, &used).number != row_count) {
        simulation_fail(&run->simulation, "search", "a total differs from the number of results");
    }
    for (int64_t row = 0; row < row_count; row++) {
        struct slice key = searcher->round == ROWS ? bytes : redis_reply_take(bytes, &used).text;
        if (searcher->round == SCORED_SEARCH) {
            (void)redis_reply_take(bytes, &used);
        }
        const uint64_t count = take_fields(bytes, &used, &key);
        uint64_t document;
        CHECK(is_document(key) &&
              number_parse_digits(slice_of(key.data + 1, key.size - sizeof DOCUMENT_SUFFIX),
                                  &document) &&
              document < DOCUMENTS);
        if (counts[document] != 0) {
            simulation_fail(&run->simulation, "search", "a search has found %.*s twice",
                            SLICE_ARGS(key));
        }
        counts[document] = count;
    }
    for (size_t i = 0; i < DOCUMENTS; i++) {
        check_count(run, "a document", counts[i], searcher->count_min[i], all->count_max[i]);
        all->count_min[i] = larger(all->count_min[i], counts[i]);
    }
}

static void check_error(struct sharded *run, const struct searcher *searcher,
                        const struct redis_reply *reply)
{
    static const char *const words[] = {"TRYAGAIN", "LOADING", "CLUSTERDOWN", "UNKNOWN"};
    bool is_expected = searcher->round == WRITE && redis_reply_starts_with(reply, "MOVED");
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        is_expected |= redis_reply_starts_with(reply, words[i]);
    }
    if (!is_expected) {
        simulation_fail(&run->simulation, "search", "an unexpected error at %s: %.*s",
                        searcher->link.moved, SLICE_ARGS(reply->text));
    }
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    const struct searcher *searcher = CONTAINER_OF(link, struct searcher, link);
    struct sharded *run = sharded_of(link->simulation);
    struct searchers *all = run->searchers;
    struct redis_reply reply;
    size_t size = 0;
    if (redis_reply_next_whole(bytes, &reply, &size) != 0) {
        return 0;
    }
    SIMULATION_TRACE(&run->simulation, "clients", "searcher %zu, round %d at %s: %c%.*s",
                     link->number, searcher->round, link->moved, reply.kind,
                     SLICE_ARGS(reply.text));
    tcp_link_end_round(link);
    tcp_link_pause(link);
    if (!searcher->is_checked || searcher->losses != run->losses) {
        return size;
    }
    if (reply.kind == '-') {
        check_error(run, searcher, &reply);
    } else if (searcher->round == CREATE) {
        all->has_index = true;
    } else if (searcher->round == WRITE) {
        uint64_t *count_min = &all->count_min[searcher->document];
        *count_min = larger(*count_min, (uint64_t)reply.number);
    } else {
        (searcher->round == SUM ? check_sum : check_rows)(run, searcher, bytes);
        simulation_reached(&run->simulation, REACHED_SHARD_SEARCH);
        run->has_searched = true;
    }
    return size;
}

void searchers_new(struct sharded *run)
{
    run->searchers = arena_new(&run->simulation.arena, 1, sizeof *run->searchers);
    for (size_t i = 0; i < SEARCHERS; i++) {
        sharded_add_link(run, &run->searchers->at[i].link, 7, i, on_next, on_received, on_lost);
    }
}
