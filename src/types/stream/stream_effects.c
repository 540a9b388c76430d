/*
 * Compares streams: first entries, then ids and counters, then groups, then producers.
 *
 * Two things may differ at a replica. It has its own times at which consumers were last seen, as a
 * replica of Redis does. And XSETID cannot reset the largest deleted id, so after a trim with ACKED
 * it may be 0-1 instead of 0-0. Both ids give every group the same lag.
 */
#include "types/effects/compare.h"

#include "base/pause.h"
#include "store/tree/elements_diff.h"
#include "types/dump/needs.h"
#include "types/stream/stream_groups.h"
#include "types/stream/stream_kind.h"
#include "types/stream/stream_producers.h"

#include <inttypes.h>
#include <stdio.h>

/* Finding a group by its number is a linear search. When many groups have changed, sending the
 * whole stream is faster than more than this many steps. */
enum { GROUP_STEPS_MAX = 1 << 20 };

/* Each new or delivered entry takes a command, and a standby site limits the commands of a
 * transaction. A stream that needs more than this many is sent whole. */
enum { STREAM_COMMANDS_MAX = LIMIT(100 * 1000, 32) };

struct comparison {
    struct emitter *out;
    uint64_t commands_before; /* the number of commands in `out` when the comparison began */
    struct emitter_key key;
    struct stream before;
    struct stream after;
    /* The replica's stream after the commands so far. */
    uint64_t length;
    uint64_t added;
    struct stream_id last;
    struct stream_id max_deleted;
    /* the group that find_group has looked for last; its number is 0 at first */
    bool has_group;
    struct slice group_name;
    struct stream_group group;
    uint64_t group_steps; /* of all these searches */
    bool has_producers;   /* A record of stream_producers.h has changed. */
};

static void emitter_id(struct emitter *out, struct stream_id id)
{
    char text[2 * sizeof "18446744073709551615"];
    (void)snprintf(text, sizeof text, "%" PRIu64 "-%" PRIu64, id.ms, id.sequence);
    emitter_word(out, text);
}

static bool ids_equal(struct stream_id a, struct stream_id b)
{
    return stream_id_compare(a, b) == 0;
}

static bool has_too_many_commands(const struct comparison *streams)
{
    return streams->out->state.count - streams->commands_before > STREAM_COMMANDS_MAX;
}

/* ---- entries ---- */

/* Large values are compared as records. */
static bool entries_equal(struct stream_entry a, struct stream_entry b)
{
    bool is_equal = a.field_count == b.field_count;
    for (uint64_t i = 0; is_equal && i < a.field_count; i++) {
        struct slice names[2];
        struct slice values[2];
        is_equal = stream_entry_field(&a, &names[0], &values[0]) ==
                       stream_entry_field(&b, &names[1], &values[1]) &&
                   slice_equal(names[0], names[1]) && slice_equal(values[0], values[1]);
    }
    return is_equal;
}

static void delete_entry(struct comparison *streams, struct stream_id id)
{
    emitter_variadic(streams->out, "XDEL", streams->key);
    emitter_id(streams->out, id);
    if (stream_id_compare(id, streams->max_deleted) > 0) {
        streams->max_deleted = id;
    }
}

/* Deletes those entries of an old block that are gone, unless they precede the new first entry.
 * Returns false if one was inserted or rewritten. */
static bool compare_block(struct comparison *streams, const struct element *block,
                          struct stream_id first)
{
    struct stream_entry entries[BLOCK_ENTRIES_MAX];
    const size_t count = stream_block_read(block, entries);
    if (streams->after.length == 0 || stream_id_compare(entries[count - 1].id, first) < 0) {
        streams->length -= count;
        return true;
    }
    struct stream_walk walk;
    struct stream_entry kept;
    stream_walk_begin(&streams->after, entries[0].id, false, &walk);
    bool has_kept = stream_walk_next(&walk, &kept);
    for (size_t i = 0; i < count; i++) {
        const int order = has_kept ? stream_id_compare(kept.id, entries[i].id) : 1;
        if (order < 0 || (order == 0 && !entries_equal(kept, entries[i]))) {
            return false;
        }
        if (order == 0) {
            has_kept = stream_walk_next(&walk, &kept);
            continue;
        }
        streams->length--;
        if (stream_id_compare(entries[i].id, first) > 0) {
            delete_entry(streams, entries[i].id);
        }
    }
    return true;
}

static bool remove_entries(struct comparison *streams)
{
    const struct stream_id first = stream_first(&streams->after);
    struct elements_diff diff;
    elements_diff_begin(&diff, &streams->before.collection.elements,
                        &streams->after.collection.elements);
    while (elements_diff_next(&diff)) {
        if (diff.before.has_element && !compare_block(streams, &diff.before.element, first)) {
            return false;
        }
    }
    const bool is_emptied = streams->after.length == 0;
    if (streams->before.length > 0 &&
        (is_emptied || stream_id_compare(stream_first(&streams->before), first) < 0)) {
        emitter_key_command(streams->out, "XTRIM", streams->key);
        emitter_word(streams->out, is_emptied ? "MAXLEN" : "MINID");
        if (is_emptied) {
            emitter_number(streams->out, 0);
        } else {
            emitter_id(streams->out, first);
        }
    }
    return true;
}

static void add_entry(struct comparison *streams, struct stream_entry *entry)
{
    emitter_key_command(streams->out, "XADD", streams->key);
    emitter_id(streams->out, entry->id);
    for (uint64_t i = 0; i < entry->field_count; i++) {
        struct slice name;
        struct element_value value = {0};
        if (!stream_entry_field(entry, &name, &value.bytes)) {
            value = stream_entry_large_value(&streams->after, entry);
        }
        emitter_bytes(streams->out, name);
        emitter_element(streams->out, value);
    }
    streams->last = entry->id;
    streams->length++;
    streams->added++;
}

static bool add_entries(struct comparison *streams)
{
    struct stream_walk walk;
    struct stream_entry entry;
    struct stream_id from = streams->last;
    if (stream_id_next(&from)) {
        stream_walk_begin(&streams->after, from, false, &walk);
        while (!streams->out->state.is_lost && stream_walk_next(&walk, &entry)) {
            if (has_too_many_commands(streams)) {
                return false;
            }
            add_entry(streams, &entry);
        }
    }
    return streams->out->state.is_lost || streams->length == streams->after.length;
}

/* Whether the replica has the new ids and counters already. */
static bool has_ids(const struct comparison *streams)
{
    const struct stream *after = &streams->after;
    return ids_equal(streams->last, after->last) && streams->added == after->added &&
           ids_equal(streams->max_deleted, after->max_deleted);
}

static bool set_ids(const struct comparison *streams)
{
    const struct stream *after = &streams->after;
    if (has_ids(streams)) {
        return true;
    }
    struct stream_id max_deleted = after->max_deleted;
    if (stream_id_is_zero(max_deleted) && !stream_id_is_zero(streams->max_deleted)) {
        max_deleted.sequence = 1;
    }
    emitter_key_command(streams->out, "XSETID", streams->key);
    emitter_id(streams->out, after->last);
    emitter_word(streams->out, "ENTRIESADDED");
    emitter_number(streams->out, (int64_t)after->added);
    emitter_word(streams->out, "MAXDELETEDID");
    emitter_id(streams->out, max_deleted);
    /* Redis rejects anything else. */
    return after->added >= after->length && after->added <= INT64_MAX &&
           stream_id_compare(after->last, max_deleted) >= 0 &&
           stream_id_compare(after->last, streams->max_deleted) >= 0;
}

/* ---- groups ---- */

static void begin_xgroup(const struct comparison *streams, const char *subcommand,
                         struct slice group)
{
    emitter_command_in(streams->out, streams->key.database, "XGROUP");
    emitter_word(streams->out, subcommand);
    emitter_bytes(streams->out, streams->key.name);
    emitter_bytes(streams->out, group);
}

static bool compare_group(const struct comparison *streams, struct slice name)
{
    struct stream_group old = {0};
    struct stream_group new;
    const bool existed = group_find(&streams->before, name, &old);
    if (!group_find(&streams->after, name, &new)) {
        begin_xgroup(streams, "DESTROY", name);
        return true;
    }
    if (!existed || !ids_equal(old.last, new.last) || old.entries_read != new.entries_read) {
        begin_xgroup(streams, existed ? "SETID" : "CREATE", name);
        emitter_id(streams->out, new.last);
        emitter_word(streams->out, "ENTRIESREAD");
        emitter_number(streams->out, new.entries_read);
        if (!streams->before.exists) {
            emitter_word(streams->out, "MKSTREAM");
        }
    }
    /* Other records name the group by its number, which must mean the same in both streams. */
    return new.entries_read >= ENTRIES_READ_UNKNOWN &&
           (existed ? new.number == old.number : new.number > streams->before.group_count);
}

/* Returns false if the group was destroyed. */
static bool find_group(struct comparison *streams, uint32_t number)
{
    if (streams->group.number != number) {
        struct record_range groups = groups_of(&streams->after);
        do {
            pause_point(PAUSE_COMPARE);
            streams->group_steps++;
            streams->has_group = next_group(&groups, &streams->group_name, &streams->group);
        } while (streams->has_group && streams->group.number != number);
        streams->group.number = number;
    }
    return streams->has_group;
}

static bool compare_consumer(const struct comparison *streams, struct slice name)
{
    struct stream_consumer old;
    struct stream_consumer new;
    const bool existed = consumer_find(&streams->before, &streams->group, name, &old);
    const bool exists = consumer_find(&streams->after, &streams->group, name, &new);
    if (existed && exists) {
        return old.number == new.number;
    }
    begin_xgroup(streams, exists ? "CREATECONSUMER" : "DELCONSUMER", streams->group_name);
    emitter_bytes(streams->out, name);
    return true;
}

static bool compare_pending(const struct comparison *streams, struct stream_id id)
{
    struct emitter *out = streams->out;
    struct stream_pending pending;
    struct stream_entry entry;
    struct slice consumer;
    if (!pending_find(&streams->after, &streams->group, id, &pending)) {
        emitter_key_command(out, "XACK", streams->key);
        emitter_bytes(out, streams->group_name);
        emitter_id(out, id);
        return true;
    }
    if (pending.deliveries > INT64_MAX || pending.delivered_ms > INT64_MAX ||
        !stream_find(&streams->after, id, &entry) ||
        !consumer_find_name(&streams->after, &streams->group, pending.consumer, &consumer)) {
        return false;
    }
    emitter_key_command(out, "XCLAIM", streams->key);
    emitter_bytes(out, streams->group_name);
    emitter_bytes(out, consumer);
    emitter_number(out, 0);
    emitter_id(out, id);
    emitter_word(out, "TIME");
    emitter_number(out, (int64_t)pending.delivered_ms);
    emitter_word(out, "RETRYCOUNT");
    emitter_number(out, (int64_t)pending.deliveries);
    emitter_word(out, "FORCE");
    emitter_word(out, "JUSTID");
    return true;
}

/* stream_groups.h has the layout of the keys. */
static bool compare_record(struct comparison *streams, const struct elements_diff *diff)
{
    const bool is_rewritten = diff->before.has_element && diff->after.has_element;
    const struct slice key =
        diff->after.has_element ? diff->after.element.key : diff->before.element.key;
    const size_t rest_at = 1 + sizeof(uint32_t);
    switch (key.data[0]) {
    case RECORD_FACTS:
        streams->has_producers |= key.size > 1;
        return true;
    case RECORD_GROUP:
        return compare_group(streams, slice_after(key, 1));
    case RECORD_CONSUMER:
        return !find_group(streams, record_number(key, 1)) ||
               compare_consumer(streams, slice_after(key, rest_at));
    case RECORD_PENDING:
        return !find_group(streams, record_number(key, 1)) ||
               compare_pending(streams, stream_id_decode(key.data + rest_at));
    case RECORD_NAME:
    case RECORD_LARGE_VALUE:
        return !is_rewritten || element_values_equal(field_value(&diff->before.element),
                                                     field_value(&diff->after.element));
    default:
        return true;
    }
}

static bool compare_records(struct comparison *streams)
{
    struct elements_diff diff;
    elements_diff_begin(&diff, &streams->before.collection.members,
                        &streams->after.collection.members);
    while (!streams->out->state.is_lost && elements_diff_next(&diff)) {
        if (streams->group_steps > GROUP_STEPS_MAX || has_too_many_commands(streams) ||
            !compare_record(streams, &diff)) {
            return false;
        }
    }
    return true;
}

/* ---- producers ---- */

static bool compare_window(const struct comparison *streams)
{
    const struct message_window old = message_window_of(&streams->before);
    const struct message_window new = message_window_of(&streams->after);
    if (old.seconds == new.seconds && old.count == new.count) {
        return true;
    }
    streams->out->state.needs |= NEED_PRODUCERS;
    emitter_key_command(streams->out, "XCFGSET", streams->key);
    emitter_word(streams->out, "IDMP-DURATION");
    emitter_number(streams->out, new.seconds);
    emitter_word(streams->out, "IDMP-MAXSIZE");
    emitter_number(streams->out, new.count);
    /* The replica now forgets all messages, but only the new ones would be sent. */
    struct message_walk walk;
    message_walk_begin(&walk, &streams->after, 0);
    return !streams->before.exists || !message_walk_next(&walk, &(struct copied_message){0});
}

/* The replica forgets old messages automatically. XIDMPRECORD requires that the entry exists. */
static bool add_messages(const struct comparison *streams)
{
    struct emitter *out = streams->out;
    struct message_walk walk = {.stream = &streams->after};
    struct copied_message message;
    struct stream_entry entry;
    struct elements_diff diff;
    elements_diff_begin(&diff, &streams->before.collection.members,
                        &streams->after.collection.members);
    while (!out->state.is_lost && elements_diff_next(&diff)) {
        if (!diff.after.has_element ||
            !message_walk_read(&walk, diff.after.element.key, &message)) {
            continue;
        }
        if (has_too_many_commands(streams) || !stream_find(&streams->after, message.id, &entry)) {
            return false;
        }
        out->state.needs |= NEED_PRODUCERS | (message.has_digest_ids ? NEED_DIGESTS : 0);
        emitter_key_command(out, "XIDMPRECORD", streams->key);
        emitter_bytes(out, message.producer_id);
        emitter_bytes(out, message.message_id);
        emitter_id(out, message.id);
    }
    return true;
}

/* ---- all ---- */

bool stream_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                      const struct item *after)
{
    const struct collection collections[] = {compared_collection(before, TYPE_STREAM),
                                             collection_of_item(after, 0)};
    const struct stream old = stream_of(&collections[0]);
    struct comparison streams = {
        .out = out,
        .commands_before = out->state.count,
        .key = key,
        .before = old,
        .after = stream_of(&collections[1]),
        .length = old.length,
        .added = old.added,
        .last = old.last,
        .max_deleted = old.max_deleted,
    };
    /* Without entries, only XGROUP CREATE creates the key, which is too late for XSETID. */
    if (!old.exists && streams.after.length == 0 &&
        (groups_of(&streams.after).count == 0 || !has_ids(&streams))) {
        return false;
    }
    return remove_entries(&streams) && add_entries(&streams) && set_ids(&streams) &&
           compare_records(&streams) &&
           (!streams.has_producers || (compare_window(&streams) && add_messages(&streams)));
}
