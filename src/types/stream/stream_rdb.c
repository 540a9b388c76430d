/*
 * Streams in Redis's serialised form, which src/types/rdb/stream.c explains. An entry of a node is
 *
 *     flags │ milliseconds │ sequence, both since the node's id │ fields │ number of elements
 *
 *     fields    number │ name │ value │ …
 *               value │ …, if the names are those of the node's first entry
 */
#include "types/dump/dump.h"

#include "base/memory.h"
#include "base/pause.h"
#include "store/values/string_value.h"
#include "types/dump/needs.h"
#include "types/rdb/write.h"
#include "types/stream/stream_groups.h"
#include "types/stream/stream_kind.h"
#include "types/stream/stream_producers.h"

#include <stdlib.h>

enum {
    ENTRY_SAME_FIELDS = 2,
    ENTRY_NUMBERS = 3, /* flags, milliseconds, sequence */
};

/* ---- entries ---- */

/* A node that is being written. */
struct node {
    struct buf entries; /* a part of a listpack */
    size_t entry_count;
    struct stream_id id;
    struct stream_entry first; /* whose names the others may share */
};

static bool has_same_names(const struct stream_entry *entry, const struct stream_entry *other)
{
    struct stream_entry left = *entry;
    struct stream_entry right = *other;
    bool is_same = left.field_count == right.field_count;
    for (uint64_t i = 0; i < entry->field_count && is_same; i++) {
        struct slice names[2];
        struct slice value;
        (void)stream_entry_field(&left, &names[0], &value);
        (void)stream_entry_field(&right, &names[1], &value);
        is_same = slice_equal(names[0], names[1]);
    }
    return is_same;
}

static void put_entry(const struct stream *stream, struct node *node, struct stream_entry entry)
{
    struct buf *out = &node->entries;
    const bool is_same = has_same_names(&entry, &node->first);
    listpack_put_number(out, is_same ? ENTRY_SAME_FIELDS : 0);
    listpack_put_number(out, (int64_t)(entry.id.ms - node->id.ms));
    listpack_put_number(out, (int64_t)(entry.id.sequence - node->id.sequence));
    if (!is_same) {
        listpack_put_number(out, (int64_t)entry.field_count);
    }
    for (uint64_t i = 0; i < entry.field_count; i++) {
        struct slice name;
        struct slice value;
        struct buf large = {0};
        if (!stream_entry_field(&entry, &name, &value)) {
            value = element_value_flatten(stream_entry_large_value(stream, &entry), &large);
        }
        if (!is_same) {
            listpack_put(out, name);
        }
        listpack_put(out, value);
        buf_done(&large);
    }
    const uint64_t others = is_same ? entry.field_count : 2 * entry.field_count + 1;
    listpack_put_number(out, (int64_t)(others + ENTRY_NUMBERS));
    node->entry_count++;
}

static void put_id_that_sorts(struct stream_id id, struct buf *out)
{
    stream_id_encode(id, buf_extend(out, STREAM_ID_SIZE));
}

/* Ends a node: its facts and the names of the first entry stand before the entries. */
static void end_node(struct node *node, struct buf *out)
{
    struct buf listpack = {0};
    struct stream_entry first = node->first;
    listpack_begin(&listpack);
    listpack_put_number(&listpack, (int64_t)node->entry_count);
    listpack_put_number(&listpack, 0); /* deleted ones */
    listpack_put_number(&listpack, (int64_t)first.field_count);
    for (uint64_t i = 0; i < node->first.field_count; i++) {
        struct slice name;
        struct slice value;
        (void)stream_entry_field(&first, &name, &value);
        listpack_put(&listpack, name);
    }
    listpack_put_number(&listpack, 0);
    buf_append_slice(&listpack, buf_slice(&node->entries));
    /* Whoever reads a listpack counts its elements if there are so many. */
    listpack_end(&listpack, UINT16_MAX);
    buf_put_u8(out, STREAM_ID_SIZE);
    put_id_that_sorts(node->id, out);
    rdb_put_packed(out, buf_slice(&listpack));
    buf_done(&listpack);
    buf_clear(&node->entries);
    node->entry_count = 0;
}

static void put_nodes(const struct stream *stream, struct buf *out)
{
    struct stream_walk *walk = memory_new(1, sizeof *walk);
    struct stream_entry entry;
    struct node node = {0};
    struct buf nodes = {0};
    uint64_t count = 0;
    stream_walk_begin(stream, STREAM_ID_ZERO, false, walk);
    while (stream_walk_next(walk, &entry)) {
        pause_point(DUMP_ELEMENT_WORK);
        if (node.entry_count == BLOCK_ENTRIES_MAX || node.entries.size >= BLOCK_SIZE_MAX) {
            end_node(&node, &nodes);
        }
        if (node.entry_count == 0) {
            node.first = entry;
            node.id = entry.id;
            count++;
        }
        put_entry(stream, &node, entry);
    }
    if (node.entry_count > 0) {
        end_node(&node, &nodes);
    }
    rdb_put_length(out, count);
    buf_append_slice(out, buf_slice(&nodes));
    buf_done(&nodes);
    buf_done(&node.entries);
    free(walk);
}

/* ---- groups ---- */

static void put_id(struct stream_id id, struct buf *out)
{
    rdb_put_length(out, id.ms);
    rdb_put_length(out, id.sequence);
}

static void put_consumer(const struct stream *stream, const struct stream_group *group,
                         struct slice name, const struct stream_consumer *consumer,
                         uint8_t rdb_type, struct buf *out)
{
    struct record_range range = pending_of(stream, group, consumer->number, STREAM_ID_ZERO);
    struct stream_pending pending;
    rdb_put_string(out, name);
    buf_put_u64(out, consumer->seen_ms);
    if (rdb_type >= RDB_STREAM_3) {
        buf_put_u64(out, (uint64_t)consumer->active_ms);
    }
    rdb_put_length(out, range.count);
    while (next_pending(stream, group, &range, &pending)) {
        pause_point(DUMP_ELEMENT_WORK);
        put_id_that_sorts(pending.id, out);
    }
}

static void put_group(const struct stream *stream, struct slice name,
                      const struct stream_group *group, uint8_t rdb_type, struct buf *out)
{
    struct record_range range = pending_of(stream, group, 0, STREAM_ID_ZERO);
    struct record_range consumers = consumers_of(stream, group);
    struct stream_pending pending;
    struct stream_consumer consumer;
    rdb_put_string(out, name);
    put_id(group->last, out);
    rdb_put_length(out, (uint64_t)group->entries_read);
    rdb_put_length(out, range.count);
    while (next_pending(stream, group, &range, &pending)) {
        pause_point(DUMP_ELEMENT_WORK);
        put_id_that_sorts(pending.id, out);
        buf_put_u64(out, pending.delivered_ms);
        rdb_put_length(out, pending.deliveries);
    }
    rdb_put_length(out, consumers.count);
    while (next_consumer(&consumers, &name, &consumer)) {
        put_consumer(stream, group, name, &consumer, rdb_type, out);
    }
}

/* ---- producers ---- */

/* A message in its RDB form, which is in a buffer: producer id, then idempotent id and entry id. */
struct encoded_message {
    const struct buf *bytes;
    size_t at;
    size_t producer_size;
    size_t size;
};

static struct slice producer_of(const struct encoded_message *message)
{
    return slice_of(message->bytes->data + message->at, message->producer_size);
}

/* Groups the messages by producer, and keeps the oldest first. */
static int compare_messages(const void *left, const void *right)
{
    const struct encoded_message *a = left;
    const struct encoded_message *b = right;
    const int order = slice_compare(producer_of(a), producer_of(b));
    return order != 0 ? order : (a->at > b->at) - (a->at < b->at);
}

/* Returns the number of producers. */
static uint64_t put_messages(const struct encoded_message *all, size_t count, struct buf *out)
{
    uint64_t producer_count = 0;
    for (size_t first = 0, end = 0; first < count; first = end, producer_count++) {
        const struct slice producer = producer_of(&all[first]);
        while (end < count && slice_equal(producer_of(&all[end]), producer)) {
            end++;
        }
        buf_append_slice(out, producer);
        rdb_put_length(out, end - first);
        for (size_t i = first; i < end; i++) {
            buf_append(out, slice_end(producer_of(&all[i])), all[i].size - producer.size);
        }
    }
    return producer_count;
}

static void put_producers(const struct stream *stream, uint64_t time_ms, struct buf *out)
{
    struct buf bytes = {0};
    struct buf producers = {0};
    struct encoded_message *all = NULL;
    size_t count = 0;
    size_t capacity = 0;
    struct message_walk walk;
    message_walk_begin(&walk, stream, time_ms);
    for (struct copied_message message; message_walk_next(&walk, &message);) {
        struct encoded_message encoded = {.bytes = &bytes, .at = bytes.size};
        pause_point(4 * DUMP_ELEMENT_WORK);
        rdb_put_string(&bytes, message.producer_id);
        encoded.producer_size = bytes.size - encoded.at;
        rdb_put_string(&bytes, message.message_id);
        put_id(message.id, &bytes);
        encoded.size = bytes.size - encoded.at;
        all = memory_make_room(all, count, &capacity, sizeof *all);
        all[count++] = encoded;
    }
    if (count > 0) {
        qsort(all, count, sizeof *all, compare_messages);
    }
    rdb_put_length(out, message_window_of(stream).seconds);
    rdb_put_length(out, message_window_of(stream).count);
    rdb_put_length(out, put_messages(all, count, &producers));
    buf_append_slice(out, buf_slice(&producers));
    rdb_put_length(out, count); /* Redis counts the messages that were added, */
    rdb_put_length(out, 0);     /* and the duplicates. */
    free(all);
    buf_done(&producers);
    buf_done(&bytes);
}

/* ---- all ---- */

uint32_t stream_needs(const struct item *item, uint64_t time_ms)
{
    const struct collection collection = collection_of_item(item, time_ms);
    const struct stream stream = stream_of(&collection);
    uint32_t needs = message_window_is_set(&stream) ? NEED_PRODUCERS : 0;
    struct message_walk walk;
    message_walk_begin(&walk, &stream, time_ms);
    for (struct copied_message message; message_walk_next(&walk, &message);) {
        pause_point(DUMP_ELEMENT_WORK);
        needs |= NEED_PRODUCERS | (message.has_digest_ids ? NEED_DIGESTS : 0);
    }
    return needs;
}

uint8_t stream_rdb_type(const struct item *item, uint64_t time_ms)
{
    const struct collection collection = collection_of_item(item, time_ms);
    const struct stream stream = stream_of(&collection);
    struct message_walk walk;
    message_walk_begin(&walk, &stream, time_ms);
    return message_window_is_set(&stream) || message_walk_next(&walk, &(struct copied_message){0})
               ? RDB_STREAM_4
               : RDB_STREAM_2;
}

const char *stream_encoding(const struct item *, uint8_t)
{
    return "stream";
}

void stream_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out)
{
    const struct collection collection = collection_of_item(item, time_ms);
    const struct stream stream = stream_of(&collection);
    struct record_range groups = groups_of(&stream);
    struct slice name;
    struct stream_group group;
    put_nodes(&stream, out);
    rdb_put_length(out, stream.length);
    put_id(stream.last, out);
    put_id(stream_first(&stream), out);
    put_id(stream.max_deleted, out);
    rdb_put_length(out, stream.added);
    rdb_put_length(out, groups.count);
    while (next_group(&groups, &name, &group)) {
        put_group(&stream, name, &group, rdb_type, out);
    }
    if (rdb_type >= RDB_STREAM_4) {
        put_producers(&stream, time_ms, out);
    }
}
