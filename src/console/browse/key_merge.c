/*
 * Merges the shards' lists of keyspaces and of keys.
 *
 * Each shard lists its keys from the same position on. The merged page ends where the first of them
 * has stopped, so it misses no key, and its cursor is a position like that of a single shard: it
 * stays valid through a split. The shards' entries for one folder become one entry.
 */
#include "console/browse/gather.h"

#include "base/amounts.h"
#include "base/json.h"
#include "base/number.h"

#include <inttypes.h>

/* ---- keyspaces ---- */

/* Database 0 comes first, and all other keyspaces are in the first shard. */
static void merge_keyspaces(struct query *query, const struct responses *responses)
{
    struct buf *out = &query->out;
    struct responses databases = *responses;
    struct slice others = {0};
    for (size_t i = responses->count; i-- > 0;) {
        others = response_elements(responses->at[i], "keyspaces");
        databases.at[i] = response_take_element(&others);
    }
    response_copy(responses->at[0], "keyspaces", out);
    json_begin_array(out, "keyspaces");
    json_next_object(out);
    response_copy(databases.at[0], "keys", out);
    responses_put_sum(&databases, "keys", out);
    buf_put_u8(out, '}');
    if (others.size > 0) {
        json_next_element(out);
        buf_append_slice(out, others);
    }
    buf_put_u8(out, ']');
}

const struct spread spread_of_keyspaces = {
    .ignores_keyspace = true, .may_be_partial = true, .merge = merge_keyspaces};

/* ---- keys ---- */

/* One shard's entries. */
struct source {
    struct slice rest;
    struct slice entry; /* the next one; empty at the end */
    struct buf name;    /* of its key or folder */
    struct slice group; /* the part of the name by which the entry is merged */
};

static void advance(const struct query *query, struct source *source)
{
    source->entry = response_take_element(&source->rest);
    buf_clear(&source->name);
    if (!response_bytes(source->entry, "key", &source->name)) {
        (void)response_bytes(source->entry, "prefix", &source->name);
    }
    source->group = key_list_group(query, buf_slice(&source->name));
}

/* Finds the position before which all shards have listed their keys. Returns false if they have
 * listed all. */
static bool find_end(const struct query *query, const struct responses *responses, struct buf *end)
{
    const struct slice prefix = key_list_prefix(query);
    struct buf next = {0};
    for (size_t i = 0; i < responses->count; i++) {
        buf_set(&next, prefix);
        if (!response_bytes(responses->at[i], "next", &next)) {
            continue;
        }
        /* The next page gets the whole folder, unless this page could then make no progress. */
        const struct slice group = key_list_group(query, buf_slice(&next));
        if (slice_compare(slice_after(group, prefix.size), query_text(query, PARAMETER_FROM)) > 0) {
            next.size = group.size;
        }
        if (end->size == 0 || slice_compare(buf_slice(&next), buf_slice(end)) < 0) {
            buf_set(end, buf_slice(&next));
        }
    }
    buf_done(&next);
    return end->size > 0;
}

/* Returns the source with the least entry, or NULL at the end. */
static struct source *find_least(struct source *sources, size_t count)
{
    struct source *least_one = NULL;
    for (struct source *source = sources; source < sources + count; source++) {
        if (source->entry.size > 0 &&
            (least_one == NULL || slice_compare(source->group, least_one->group) < 0)) {
            least_one = source;
        }
    }
    return least_one;
}

/* Returns the number of keys that an entry stands for, or 0 if that is unknown. */
static uint64_t count_keys(struct slice entry)
{
    return response_member(entry, "key").size > 0 ? 1 : response_number(entry, "keys");
}

/* Appends the entry of `first`, merged with those of the later sources that have its group. */
static void put_group(struct query *query, struct source *first, const struct source *end)
{
    struct slice folder = buf_slice(&first->name);
    uint64_t count = count_keys(first->entry);
    bool is_merged = false;
    for (struct source *source = first + 1; source < end; source++) {
        if (source->entry.size == 0 || !slice_equal(source->group, first->group)) {
            continue;
        }
        /* Only a local key exists in several shards, and it is listed once. */
        if (response_member(first->entry, "key").size == 0 ||
            !slice_equal(buf_slice(&source->name), buf_slice(&first->name)) ||
            response_member(source->entry, "key").size == 0) {
            const uint64_t more = count_keys(source->entry);
            count = count == 0 || more == 0 ? 0 : count + more;
            folder = key_list_common_folder(folder, buf_slice(&source->name));
            is_merged = true;
        }
        advance(query, source);
    }
    json_next_object(&query->out);
    if (is_merged) {
        reply_put_escaped(&query->out, "prefix", folder);
    } else {
        response_copy(first->entry, "", &query->out);
    }
    if (is_merged && count > 0) {
        json_put_number(&query->out, "keys", count);
    }
    buf_put_u8(&query->out, '}');
    advance(query, first);
}

static void merge_keys(struct query *query, const struct responses *responses)
{
    struct source sources[SHARDS_MAX] = {0};
    struct buf end = {0};
    bool has_end = find_end(query, responses, &end);
    (void)key_list_take_count(query); /* The shards have accepted it. */
    for (size_t i = 0; i < responses->count; i++) {
        sources[i].rest = response_elements(responses->at[i], "entries");
        advance(query, &sources[i]);
    }
    json_begin_array(&query->out, "entries");
    for (size_t count = 0;; count++) {
        struct source *first = find_least(sources, responses->count);
        if (first == NULL || (has_end && slice_compare(first->group, buf_slice(&end)) >= 0)) {
            break;
        }
        if (!reply_has_room(query, count)) {
            buf_set(&end, first->group);
            has_end = true;
            break;
        }
        put_group(query, first, sources + responses->count);
    }
    buf_put_u8(&query->out, ']');
    if (has_end) {
        const size_t prefix_size = least(key_list_prefix(query).size, end.size);
        reply_put_escaped(&query->out, "next", slice_after(buf_slice(&end), prefix_size));
    }
    responses_put_sum(responses, "total", &query->out);
    responses_put_sum(responses, "visited", &query->out);
    for (size_t i = 0; i < responses->count; i++) {
        buf_done(&sources[i].name);
    }
    buf_done(&end);
}

/* A large page needs only about its share from each shard. */
static void divide_count(struct query *query, unsigned, struct slice parameters[PARAMETERS],
                         struct buf *room)
{
    uint64_t count;
    if (number_parse_digits(parameters[PARAMETER_COUNT], &count)) {
        buf_print(room, "%" PRIu64, count / query->gathering.shard_count + PAGE_ITEMS_MAX);
        parameters[PARAMETER_COUNT] = buf_slice(room);
    }
}

const struct spread spread_of_keys = {
    .takes_key = true, .may_be_partial = true, .adjust = divide_count, .merge = merge_keys};
