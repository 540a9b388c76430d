/*
 * Merges streams, for undo. A new entry must get the same id in both runs, since its client may
 * have stored that. Groups must change in the same way. A trim removes only what it really found.
 */
#include "base/memory.h"
#include "types/stream/stream_groups.h"
#include "types/stream/stream_kind.h"

#include <stdlib.h>

/* Moves to the next changed record of a group or a producer. */
static const struct elements_diff_side *next_record(struct elements_diff *diff)
{
    while (elements_diff_next(diff)) {
        const struct elements_diff_side *side =
            diff->after.has_element ? &diff->after : &diff->before;
        const struct slice key = side->element.key;
        if (key.data[0] != RECORD_LARGE_VALUE && !record_is_of_index(key) &&
            (key.size > 1 || key.data[0] != RECORD_FACTS)) {
            return side;
        }
    }
    return NULL;
}

static bool records_agree(const struct value_merge *merge, bool *ret_has_changes)
{
    struct elements_diff real;
    struct elements_diff trial;
    elements_diff_begin(&real, &merge->before.members, &merge->after.members);
    elements_diff_begin(&trial, &merge->intended.members, &merge->trial.members);
    for (*ret_has_changes = false;; *ret_has_changes = true) {
        const struct elements_diff_side *a = next_record(&real);
        const struct elements_diff_side *b = next_record(&trial);
        if (a == NULL || b == NULL) {
            return a == b;
        }
        if (real.after.has_element != trial.after.has_element ||
            !slice_equal(a->element.key, b->element.key) ||
            (real.after.has_element && !slice_equal(a->element.value, b->element.value))) {
            return false;
        }
    }
}

/* Whether the real command has only noted a consumer or built an index, as a poll does that finds
 * nothing. The trial may have found entries, but no client has got those. */
static bool is_empty_poll(const struct value_merge *merge)
{
    const struct stream before = stream_of(&merge->before);
    const struct stream after = stream_of(&merge->after);
    struct elements_diff real;
    elements_diff_begin(&real, &merge->before.members, &merge->after.members);
    for (const struct elements_diff_side *side; (side = next_record(&real)) != NULL;) {
        const uint8_t kind = side->element.key.data[0];
        const bool keeps_progress = kind == RECORD_GROUP && real.before.has_element &&
                                    real.after.has_element &&
                                    memcmp(real.before.element.value.data + GROUP_PROGRESS_OFFSET,
                                           real.after.element.value.data + GROUP_PROGRESS_OFFSET,
                                           GROUP_VALUE_SIZE - GROUP_PROGRESS_OFFSET) == 0;
        if (!real.after.has_element ||
            (kind != RECORD_CONSUMER && kind != RECORD_NAME && !keeps_progress)) {
            return false;
        }
    }
    return before.exists && before.length == after.length &&
           stream_id_compare(before.last, after.last) == 0;
}

static void copy_entry(struct stream *to, const struct stream *from, struct stream_entry *entry,
                       struct buf *scratch)
{
    const size_t count = entry->field_count;
    struct element_value *values = memory_new(count, sizeof *values);
    struct buf fields = {0};
    bool has_large = false;
    for (size_t i = 0; i < count; i++) {
        struct slice name;
        const bool is_small = stream_entry_field(entry, &name, &values[i].bytes);
        buf_put_sized(&fields, name);
        buf_put_sized(&fields, values[i].bytes);
        values[i] = is_small ? values[i] : stream_entry_large_value(from, entry);
        has_large |= !is_small;
    }
    if (has_large) {
        stream_append_large(to, entry->id, reader_of(buf_slice(&fields)), values, count, scratch);
    } else {
        stream_append(to, entry->id, reader_of(buf_slice(&fields)), count, scratch);
    }
    buf_done(&fields);
    free(values);
}

/* After a conflict, the same id may belong to a lost entry. Large values are not compared. */
static bool has_entry_like(const struct stream *stream, struct stream_entry *entry)
{
    struct stream_entry own;
    bool is_same = stream_find(stream, entry->id, &own) && own.field_count == entry->field_count;
    for (uint64_t i = 0; is_same && i < own.field_count; i++) {
        struct slice names[2];
        struct slice values[2];
        (void)stream_entry_field(&own, &names[0], &values[0]);
        (void)stream_entry_field(entry, &names[1], &values[1]);
        is_same = slice_equal(names[0], names[1]) && slice_equal(values[0], values[1]);
    }
    return is_same;
}

/* Repeats the real changes of the entries on the intended stream. */
static void repeat_changes(struct value_merge *merge, struct stream_entry *added, uint64_t removed)
{
    const struct stream before = stream_of(&merge->before);
    const struct stream after = stream_of(&merge->after);
    const struct stream trial = stream_of(&merge->trial);
    struct stream result;
    struct stream_walk walk;
    struct buf scratch = {0};
    CHECK(stream_open(merge->map, merge->key, &result));
    if (added != NULL) {
        copy_entry(&result, &after, added, &scratch);
    }
    stream_walk_begin(&before, STREAM_ID_ZERO, false, &walk);
    for (struct stream_entry entry, kept; removed > 0 && stream_walk_next(&walk, &entry);) {
        if (!stream_find(&after, entry.id, &kept)) {
            (void)(has_entry_like(&result, &entry) && stream_remove(&result, entry.id, &scratch));
            removed--;
        }
    }
    result.last = trial.last;
    result.added = trial.added;
    stream_close(merge->map, &result);
    buf_done(&scratch);
}

static bool merge_streams(struct value_merge *merge)
{
    const struct stream before = stream_of(&merge->before);
    const struct stream after = stream_of(&merge->after);
    const struct stream intended = stream_of(&merge->intended);
    const struct stream trial = stream_of(&merge->trial);
    if (merge->names_removals) {
        merge->takes_trial = true;
        return true;
    }
    bool has_changed_records;
    const bool has_new_id = stream_id_compare(before.last, after.last) != 0;
    const bool is_new_in_trial = stream_id_compare(intended.last, trial.last) != 0;
    if (!records_agree(merge, &has_changed_records) || has_new_id != is_new_in_trial ||
        (has_new_id && stream_id_compare(after.last, trial.last) != 0)) {
        merge->takes_trial = false;
        return !is_new_in_trial && is_empty_poll(merge);
    }
    struct stream_entry entry;
    const bool has_entry =
        stream_id_compare(after.last, before.last) > 0 && stream_find(&after, after.last, &entry);
    const uint64_t removed = before.length + has_entry - after.length;
    merge->takes_trial = removed == 0 && trial.length == intended.length + has_entry;
    if (merge->takes_trial || has_changed_records || !trial.exists) {
        return merge->takes_trial || !trial.exists;
    }
    if (has_entry && stream_id_compare(after.last, intended.last) <= 0) {
        return false;
    }
    repeat_changes(merge, has_entry ? &entry : NULL, removed);
    return true;
}

static bool has_changed_groups(const struct value_merge *merge)
{
    struct elements_diff real;
    elements_diff_begin(&real, &merge->before.members, &merge->after.members);
    return next_record(&real) != NULL;
}

const struct value_repair stream_repair = {.merge = merge_streams,
                                           .needs_trial = has_changed_groups};
