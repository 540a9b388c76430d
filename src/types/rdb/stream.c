/*
 * Reads a stream:
 *
 *     nodes │ entries │ last id │ [first id │ largest deleted id │ entries added] │ groups
 *     │ [producers]
 *     node       id of its first entry, 16 bytes that sort │ a listpack with up to some 100 entries
 *     group      name │ last delivered id │ [entries read] │ pending entries │ consumers
 *     pending    id │ delivered u64 │ number of deliveries
 *     consumer   name │ seen u64 │ [active u64] │ ids of its pending entries
 *     producers  seconds │ messages that are remembered │ each producer │ two counts for statistics
 *     producer   name │ its messages, each an idempotent id │ id
 *
 * Numbers are encoded as lengths (rdb_read_length), except for sortable ids and u64 fields. Fields
 * in brackets were added in later versions.
 */
#include "types/rdb/value.h"

#include "types/rdb/packed.h"
#include "types/stream/stream.h"

#include <stdlib.h>

enum {
    ENTRY_DELETED = 1,
    ENTRY_SAME_FIELDS = 2, /* The entry has the fields of the node's first one. */
};

/* What is known while a stream is read. */
struct stream_reading {
    struct rdb_input *input;
    struct rdb_sink *sink;
    uint8_t type;
    struct buf part; /* the one that goes to the sink next */
    uint64_t length;
    uint64_t added;
    struct stream_id first;
    struct stream_id last;
};

static struct stream_id read_id(struct rdb_input *input)
{
    const uint64_t ms = rdb_read_length(input);
    return (struct stream_id){ms, rdb_read_length(input)};
}

static void begin_part(struct stream_reading *reading, enum stream_part kind)
{
    buf_clear(&reading->part);
    buf_put_u8(&reading->part, (uint8_t)kind);
}

static void put_id(struct stream_reading *reading, struct stream_id id)
{
    buf_put_u64(&reading->part, id.ms);
    buf_put_u64(&reading->part, id.sequence);
}

static bool end_part(struct stream_reading *reading)
{
    const struct slice part = buf_slice(&reading->part);
    return !reading->input->has_error && reading->sink->take(reading->sink, &part, 1);
}

/* ---- entries ---- */

static bool fail_node(struct stream_reading *reading)
{
    rdb_fail(reading->input, "the entries of a stream are damaged");
    return false;
}

/* Reads a number of a node. A damaged one is 0, and the node's reader has failed. */
static int64_t next_number(struct packed *node)
{
    struct packed_element element = {0};
    if (!packed_next(node, &element) || !element.is_number) {
        node->reader.failed = true;
        return 0;
    }
    return element.number;
}

static void put_next(struct packed *node, struct buf *out)
{
    struct packed_element element = {0};
    if (packed_next(node, &element)) {
        buf_put_sized(out, element.bytes);
    } else {
        node->reader.failed = true;
    }
}

/* Reads an entry. `names` stands before the names of the node's first one. */
static bool read_entry(struct stream_reading *reading, struct stream_id base,
                       const struct packed *names, int64_t name_count, struct packed *node)
{
    const int64_t flags = next_number(node);
    const int64_t ms = next_number(node);
    const struct stream_id id = {base.ms + (uint64_t)ms,
                                 base.sequence + (uint64_t)next_number(node)};
    const bool has_names = (flags & ENTRY_SAME_FIELDS) == 0;
    struct packed same = *names;
    begin_part(reading, STREAM_PART_ENTRY);
    put_id(reading, id);
    const int64_t count = has_names ? next_number(node) : name_count;
    for (int64_t i = 0; i < count && !node->reader.failed; i++) {
        put_next(has_names ? node : &same, &reading->part);
        put_next(node, &reading->part);
    }
    (void)next_number(node); /* for those who go backward */
    if (node->reader.failed || count <= 0) {
        return fail_node(reading);
    }
    if ((flags & ENTRY_DELETED) != 0) {
        return true;
    }
    if (reading->length > 0 ? stream_id_compare(id, reading->last) <= 0 : stream_id_is_zero(id)) {
        return fail_node(reading);
    }
    reading->first = reading->length == 0 ? id : reading->first;
    reading->last = id;
    reading->length++;
    return end_part(reading);
}

/* A node says how many entries it has, how many of them are deleted, and the names of the fields of
 * the first one. */
static bool read_node(struct stream_reading *reading, struct stream_id base, struct slice bytes)
{
    struct packed node;
    struct packed_element name = {0};
    packed_begin(&node, PACKED_LISTPACK, bytes);
    const int64_t live = next_number(&node);
    const int64_t deleted = next_number(&node);
    const int64_t name_count = next_number(&node);
    const struct packed names = node;
    for (int64_t i = 0; i < name_count && packed_next(&node, &name); i++) {
    }
    const int64_t end = next_number(&node);
    if (node.reader.failed || end != 0 || live < 0 || deleted < 0) {
        return fail_node(reading);
    }
    const uint64_t count = (uint64_t)live + (uint64_t)deleted;
    for (uint64_t i = 0; i < count; i++) {
        if (!read_entry(reading, base, &names, name_count, &node)) {
            return false;
        }
    }
    return (!packed_next(&node, &name) && !node.reader.failed) || fail_node(reading);
}

static bool read_nodes(struct stream_reading *reading)
{
    struct rdb_input *input = reading->input;
    uint64_t count = rdb_read_length(input);
    struct buf room = {0};
    bool goes_on = true;
    for (; count > 0 && goes_on && !input->has_error; count--) {
        uint8_t base[STREAM_ID_SIZE] = {0};
        const struct slice id = rdb_read_string(input, &room);
        if (id.size == STREAM_ID_SIZE) {
            memcpy(base, id.data, STREAM_ID_SIZE);
        } else {
            (void)fail_node(reading);
        }
        const struct slice node = rdb_read_packed(input, &room);
        goes_on = !input->has_error && read_node(reading, stream_id_decode(base), node);
    }
    buf_done(&room);
    return goes_on && !input->has_error;
}

/* ---- facts ---- */

static bool read_facts(struct stream_reading *reading)
{
    struct rdb_input *input = reading->input;
    const uint64_t length = rdb_read_length(input);
    const struct stream_id last = read_id(input);
    struct stream_id deleted = {0};
    reading->added = reading->length;
    if (reading->type >= RDB_STREAM_2) {
        (void)read_id(input);
        deleted = read_id(input);
        reading->added = rdb_read_length(input);
    }
    if (length != reading->length || (length > 0 && stream_id_compare(last, reading->last) < 0)) {
        rdb_fail(input, "a stream's metadata does not match its entries");
    }
    reading->last = last;
    begin_part(reading, STREAM_PART_FACTS);
    put_id(reading, last);
    put_id(reading, deleted);
    buf_put_u64(&reading->part, reading->added);
    return end_part(reading);
}

/* ---- groups ---- */

/* A pending entry. Which consumer has it stands further behind. */
struct pending {
    uint8_t id[STREAM_ID_SIZE];
    uint64_t delivered_ms;
    uint64_t deliveries;
};

static int compare_pending(const void *a, const void *b)
{
    return memcmp(((const struct pending *)a)->id, ((const struct pending *)b)->id, STREAM_ID_SIZE);
}

/* Reads the pending entries of a group, in the order of their ids. */
static void read_all_pending(struct rdb_input *input, struct buf *out)
{
    uint64_t count = rdb_read_length(input);
    struct pending before = {0};
    for (; count > 0 && !input->has_error; count--) {
        struct pending pending;
        rdb_read(input, pending.id, STREAM_ID_SIZE);
        pending.delivered_ms = rdb_read_u64(input);
        pending.deliveries = rdb_read_length(input);
        if (out->size > 0 && compare_pending(&before, &pending) >= 0) {
            rdb_fail(input, "the pending entries of a group are out of order");
        }
        buf_append(out, &pending, sizeof pending);
        before = pending;
    }
}

/* Reads the ids of so many pending entries, which belong to the consumer before them. */
static bool read_pending_ids(struct stream_reading *reading, const struct buf *all, uint64_t count)
{
    struct rdb_input *input = reading->input;
    bool goes_on = true;
    for (; count > 0 && goes_on && !input->has_error; count--) {
        struct pending wanted = {0};
        rdb_read(input, wanted.id, STREAM_ID_SIZE);
        const struct pending *pending = all->size == 0
                                            ? NULL
                                            : bsearch(&wanted, all->data, all->size / sizeof wanted,
                                                      sizeof wanted, compare_pending);
        if (pending == NULL) {
            rdb_fail(input, "a consumer has a pending entry that its group does not have");
            break;
        }
        begin_part(reading, STREAM_PART_PENDING);
        put_id(reading, stream_id_decode(pending->id));
        buf_put_u64(&reading->part, pending->delivered_ms);
        buf_put_u64(&reading->part, pending->deliveries);
        goes_on = end_part(reading);
    }
    return goes_on && !input->has_error;
}

static bool put_consumer(struct stream_reading *reading, struct slice name, uint64_t seen_ms,
                         uint64_t active_ms)
{
    begin_part(reading, STREAM_PART_CONSUMER);
    buf_put_u64(&reading->part, seen_ms);
    buf_put_u64(&reading->part, active_ms);
    buf_append_slice(&reading->part, name);
    return end_part(reading);
}

static bool read_consumer(struct stream_reading *reading, const struct buf *all, struct buf *room)
{
    struct rdb_input *input = reading->input;
    const struct slice name = rdb_read_string(input, room);
    const uint64_t seen_ms = rdb_read_u64(input);
    const uint64_t active_ms = reading->type >= RDB_STREAM_3 ? rdb_read_u64(input) : seen_ms;
    return put_consumer(reading, name, seen_ms, active_ms) &&
           read_pending_ids(reading, all, rdb_read_length(input));
}

/* Entries that were given back with XNACK have no consumer. Here they get one with an empty name,
 * as Redis shows them, so that other consumers can still claim them. */
static bool read_given_back(struct stream_reading *reading, const struct buf *all)
{
    const uint64_t count = rdb_read_length(reading->input);
    return count == 0 || (put_consumer(reading, slice_of_string(""), 0, 0) &&
                          read_pending_ids(reading, all, count));
}

/* Older versions do not say how many entries a group has read. It is certain for a group that has
 * read none or all of them. */
static int64_t guess_entries_read(const struct stream_reading *reading, struct stream_id id)
{
    if (reading->length == 0 || stream_id_compare(id, reading->last) >= 0) {
        return (int64_t)reading->added;
    }
    const int order = stream_id_compare(id, reading->first);
    return order > 0 ? -1 : order == 0;
}

static bool read_group(struct stream_reading *reading, struct buf *room, struct buf *pending)
{
    struct rdb_input *input = reading->input;
    const struct slice name = rdb_read_string(input, room);
    const struct stream_id id = read_id(input);
    const int64_t entries_read = reading->type >= RDB_STREAM_2 ? (int64_t)rdb_read_length(input)
                                                               : guess_entries_read(reading, id);
    begin_part(reading, STREAM_PART_GROUP);
    put_id(reading, id);
    buf_put_u64(&reading->part, (uint64_t)entries_read);
    buf_append_slice(&reading->part, name);
    bool goes_on = end_part(reading);
    buf_clear(pending);
    read_all_pending(input, pending);
    uint64_t count = rdb_read_length(input);
    for (; count > 0 && goes_on && !input->has_error; count--) {
        goes_on = read_consumer(reading, pending, room);
    }
    if (goes_on && reading->type >= RDB_STREAM_5) {
        goes_on = read_given_back(reading, pending);
    }
    return goes_on && !input->has_error;
}

/* ---- producers ---- */

static bool read_window(struct stream_reading *reading)
{
    const uint64_t seconds = rdb_read_length(reading->input);
    const uint64_t count = rdb_read_length(reading->input);
    if (seconds < 1 || seconds > WINDOW_SECONDS_MAX || count < 1 || count > WINDOW_COUNT_MAX) {
        rdb_fail(reading->input, "the IDMP settings of a stream are out of range");
    }
    begin_part(reading, STREAM_PART_WINDOW);
    buf_put_u64(&reading->part, seconds);
    buf_put_u64(&reading->part, count);
    return (seconds == WINDOW_DEFAULT && count == WINDOW_DEFAULT) || end_part(reading);
}

static bool read_producer(struct stream_reading *reading, struct buf rooms[2])
{
    struct rdb_input *input = reading->input;
    const struct slice producer = rdb_read_string(input, &rooms[0]);
    bool goes_on = true;
    for (uint64_t count = rdb_read_length(input); count > 0 && goes_on; count--) {
        const struct slice message = rdb_read_string(input, &rooms[1]);
        if ((producer.size == 0 || message.size == 0) && input->skipped == 0) {
            rdb_fail(input, "a stream has an empty IDMP id");
        }
        begin_part(reading, STREAM_PART_MESSAGE);
        put_id(reading, read_id(input));
        buf_put_sized(&reading->part, producer);
        buf_append_slice(&reading->part, message);
        goes_on = end_part(reading);
    }
    return goes_on;
}

static bool read_producers(struct stream_reading *reading)
{
    struct rdb_input *input = reading->input;
    struct buf rooms[2] = {{0}, {0}};
    bool goes_on = read_window(reading);
    for (uint64_t count = rdb_read_length(input); count > 0 && goes_on && !input->has_error;
         count--) {
        goes_on = read_producer(reading, rooms);
    }
    (void)rdb_read_length(input);
    (void)rdb_read_length(input);
    buf_done(&rooms[0]);
    buf_done(&rooms[1]);
    return goes_on;
}

bool rdb_read_stream(struct rdb_input *input, uint8_t type, struct rdb_sink *sink)
{
    struct stream_reading reading = {.input = input, .sink = sink, .type = type};
    struct buf room = {0};
    struct buf pending = {0};
    bool goes_on = read_nodes(&reading) && read_facts(&reading);
    uint64_t count = goes_on ? rdb_read_length(input) : 0;
    for (; count > 0 && goes_on && !input->has_error; count--) {
        goes_on = read_group(&reading, &room, &pending);
    }
    if (goes_on && type >= RDB_STREAM_4) {
        goes_on = read_producers(&reading);
    }
    buf_done(&reading.part);
    buf_done(&room);
    buf_done(&pending);
    return goes_on && !input->has_error;
}
