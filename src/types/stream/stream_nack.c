/*
 * XNACK releases pending entries, so that any consumer can claim them immediately. A released entry
 * belongs to the consumer with the empty name, as after an import (types/rdb/stream.c), and has a
 * delivery time near 0 that gives the order of release. So it needs no record of its own, and every
 * Redis can load it.
 */
#include "types/stream/stream_commands.h"
#include "types/stream/stream_idle.h"

/* What happens to the count of deliveries. */
enum nack_mode { NACK_SILENT, NACK_FAIL, NACK_FATAL, NACK_MODES };

struct nack {
    enum nack_mode mode;
    int64_t deliveries; /* RETRYCOUNT; -1: the mode decides */
    bool is_forced;     /* Entries that are not pending become pending. */
    struct reader ids;
    int64_t count;
};

static bool parse_ids(struct store *store, struct reader *arguments, struct nack *nack)
{
    if (!parse_count(store, reader_sized(arguments), 1, "ERR numids must be a positive integer",
                     &nack->count)) {
        return false;
    }
    nack->ids = take_arguments(arguments, (uint64_t)nack->count);
    return reader_count_sized(nack->ids) == (uint64_t)nack->count ||
           fail(store, "ERR number of IDs doesn't match numids");
}

static bool parse_option(struct store *store, struct reader *arguments, struct nack *nack)
{
    const struct slice word = reader_sized(arguments);
    if (arguments->left > 0 && slice_is_word(word, "ids")) {
        return parse_ids(store, arguments, nack);
    }
    if (arguments->left > 0 && slice_is_word(word, "retrycount")) {
        return parse_integer_from(store, reader_sized(arguments), 0,
                                  "ERR Invalid RETRYCOUNT value, must be >= 0", &nack->deliveries);
    }
    if (!slice_is_word(word, "force")) {
        return fail_with(store, "ERR Unrecognized XNACK option '%.*s'", SLICE_ARGS(word));
    }
    nack->is_forced = true;
    return true;
}

static bool parse_nack(struct store *store, struct reader *arguments, struct nack *nack)
{
    static const char *const modes[NACK_MODES] = {"silent", "fail", "fatal"};
    const struct slice mode = reader_sized(arguments);
    while (nack->mode < NACK_MODES && !slice_is_word(mode, modes[nack->mode])) {
        nack->mode++;
    }
    if (nack->mode == NACK_MODES) {
        return fail(store, "ERR mode must be SILENT, FAIL, or FATAL");
    }
    while (arguments->left > 0) {
        if (!parse_option(store, arguments, nack)) {
            return false;
        }
    }
    return check_ids(store, nack->ids) &&
           (nack->count > 0 || fail(store, "ERR syntax error, expected IDS keyword"));
}

/* Returns false if the entry is not pending, and may not become so. */
static bool release(const struct map *map, struct stream *stream, struct stream_group *group,
                    const struct nack *nack, struct stream_id id)
{
    struct stream_pending pending = {.id = id};
    struct stream_entry entry;
    if (!pending_find(stream, group, id, &pending) &&
        !(nack->is_forced && stream_find(stream, id, &entry))) {
        return false;
    }
    if (nack->deliveries >= 0) {
        pending.deliveries = (uint64_t)nack->deliveries;
    } else if (nack->mode == NACK_FATAL) {
        pending.deliveries = INT64_MAX;
    } else if (nack->mode == NACK_SILENT && pending.deliveries > 0) {
        pending.deliveries--;
    }
    pending.delivered_ms = group->has_index ? idle_release_ms(stream, group) : 0;
    const struct stream_consumer nobody =
        consumer_see(map, stream, group, slice_of_string(""), false);
    pending_put(stream, group, &pending, nobody.number);
    return true;
}

void execute_xnack(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    const struct slice name = reader_sized(arguments);
    struct stream stream;
    struct stream_group group;
    struct nack nack = {.deliveries = -1};
    if (!open_stream(store, key, &stream) || !require_group(store, &stream, key, name, &group) ||
        !parse_nack(store, arguments, &nack)) {
        return;
    }
    const uint64_t added = nack.is_forced ? (uint64_t)nack.count : 0;
    if (!growth_fits(store, delivery_weight(&stream, &group, slice_of_string(""), added), reply)) {
        return;
    }
    const bool builds_index = store->is_newer && !group.has_index;
    if (builds_index && !idle_index_update(store, &stream, &group, reply)) {
        return;
    }
    int64_t count = 0;
    while (nack.ids.left > 0) {
        count += release(&store->map, &stream, &group, &nack, next_checked_id(&nack.ids));
    }
    if (count > 0 || builds_index) {
        group_put(&stream, name, &group);
        event_rename(&store->map, NULL);
        stream_close(&store->map, &stream);
    }
    reply_put_integer(&store->page, count);
}
