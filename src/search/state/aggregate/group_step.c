/* GROUPBY yields its groups in the order of their first rows. A row whose keys are lists belongs to
 * a group for each combination of their elements. */
#include "search/state/aggregate/reducers.h"

#include "base/hash.h"
#include "search/state/merge/merge.h"

#include <math.h>

enum { WORK_LOOKUP = 200 };

struct row_group {
    struct hash_node node;
    struct row_group *next;
    struct slice keys; /* encoded */
    size_t first_hit;
    struct reduction reductions[];
};

struct group_key {
    size_t column;
    struct datum value;     /* in the current combination */
    struct reader elements; /* of a list, after `value` */
};

struct group_step {
    struct row_step step;
    struct group_key *keys;
    size_t key_count;
    struct reducer *reducers;
    size_t reducer_count;
    size_t first_column; /* of the keys, which the results of the reducers follow */
    struct hash_table table;
    struct row_group *first;
    struct row_group **link;
    struct row_group *yielded;
    struct buf encoded;
};

static bool has_keys(const struct group_step *grouping, const struct row_group *group)
{
    struct reader keys = reader_of(group->keys);
    for (size_t i = 0; i < grouping->key_count; i++) {
        const struct datum key = datum_decode(&keys);
        if (datum_compare(&key, &grouping->keys[i].value) != 0) {
            return false;
        }
    }
    return true;
}

static struct row_group *add_group(struct group_step *grouping, struct aggregation *aggregation,
                                   uint64_t hash)
{
    size_t size = 0;
    for (size_t i = 0; i < grouping->key_count; i++) {
        size += datum_encoded_size(&grouping->keys[i].value);
    }
    const size_t reductions_size = grouping->reducer_count * sizeof(struct reduction);
    struct row_group *group =
        aggregation_allocate(aggregation, sizeof *group + reductions_size + size);
    if (group == NULL || !aggregation_reserve(aggregation, BUCKET_MEMORY)) {
        return NULL;
    }
    uint8_t *at = (uint8_t *)group->reductions + reductions_size;
    group->keys = slice_of(at, size);
    group->first_hit = aggregation->hit;
    for (size_t i = 0; i < grouping->key_count; i++) {
        at = datum_encode(&grouping->keys[i].value, at);
    }
    hash_table_insert(&grouping->table, &group->node, hash);
    *grouping->link = group;
    grouping->link = &group->next;
    return group;
}

/* Returns the group of the current combination, or NULL at a limit. */
static struct row_group *find_group(struct group_step *grouping, struct aggregation *aggregation)
{
    buf_clear(&grouping->encoded);
    for (size_t i = 0; i < grouping->key_count; i++) {
        struct datum value = grouping->keys[i].value;
        value.shown.size = 0;
        if (!datum_check_digits(&value, &aggregation->search->error) ||
            !aggregation_append(aggregation, &grouping->encoded, &value)) {
            return NULL;
        }
    }
    /* A client cannot predict the seed, and no result depends on it. */
    const uint64_t hash =
        hash_bytes_seeded(grouping->encoded.data, grouping->encoded.size, (uintptr_t)grouping);
    for (struct hash_node *node = hash_table_find(&grouping->table, hash); node != NULL;
         node = hash_node_next(node)) {
        struct row_group *group = CONTAINER_OF(node, struct row_group, node);
        if (has_keys(grouping, group)) {
            return group;
        }
    }
    return add_group(grouping, aggregation, hash);
}

static void rewind_key(struct group_key *key, const struct datum *row)
{
    key->value = row[key->column];
    key->elements = (struct reader){0};
    if (key->value.kind == DATUM_LIST && key->value.bytes.size > 0) {
        key->elements = reader_of(key->value.bytes);
        key->value = datum_decode(&key->elements);
    } else if (key->value.kind == DATUM_LIST || key->value.kind == DATUM_ABSENT) {
        key->value = datum_null();
    }
}

static bool next_combination(struct group_step *grouping, const struct datum *row)
{
    for (size_t i = grouping->key_count; i-- > 0;) {
        struct group_key *key = &grouping->keys[i];
        if (key->elements.left > 0) {
            key->value = datum_decode(&key->elements);
            return true;
        }
        rewind_key(key, row);
    }
    return false;
}

static bool on_row(struct row_step *step, struct aggregation *aggregation)
{
    struct group_step *grouping = CONTAINER_OF(step, struct group_step, step);
    for (size_t i = 0; i < grouping->key_count; i++) {
        rewind_key(&grouping->keys[i], aggregation->row);
    }
    bool is_added;
    do {
        struct row_group *group = find_group(grouping, aggregation);
        is_added = group != NULL && search_spend(aggregation->search, WORK_LOOKUP);
        for (size_t i = 0; is_added && i < grouping->reducer_count; i++) {
            is_added = reducer_add(&grouping->reducers[i], &group->reductions[i]);
        }
    } while (is_added && next_combination(grouping, aggregation->row));
    return false;
}

static bool on_yield(struct row_step *step, struct aggregation *aggregation)
{
    struct group_step *grouping = CONTAINER_OF(step, struct group_step, step);
    if (grouping->yielded == NULL) {
        aggregation->total = grouping->table.count;
    }
    grouping->yielded = grouping->yielded == NULL ? grouping->first : grouping->yielded->next;
    if (grouping->yielded == NULL) {
        return false;
    }
    struct datum *value = aggregation->row + grouping->first_column;
    for (struct reader keys = reader_of(grouping->yielded->keys); keys.left > 0;) {
        *value++ = datum_decode(&keys);
    }
    for (size_t i = 0; i < grouping->reducer_count; i++) {
        *value++ = reducer_result(&grouping->reducers[i], &grouping->yielded->reductions[i]);
    }
    return !aggregation_has_failed(aggregation) &&
           search_spend(aggregation->search,
                        WORK_KEY * (grouping->key_count + grouping->reducer_count));
}

static void on_done(struct row_step *step)
{
    struct group_step *grouping = CONTAINER_OF(step, struct group_step, step);
    for (size_t i = 0; i < grouping->reducer_count; i++) {
        for (struct row_group *group = grouping->first; group != NULL; group = group->next) {
            reduction_done(&grouping->reducers[i], &group->reductions[i]);
        }
        reducer_done(&grouping->reducers[i]);
    }
    hash_table_done(&grouping->table);
    buf_done(&grouping->encoded);
}

static bool resolve_keys(struct group_step *grouping, struct aggregation *aggregation,
                         struct reader list)
{
    grouping->key_count = reader_count_sized(list);
    grouping->keys =
        aggregation_allocate(aggregation, grouping->key_count * sizeof *grouping->keys);
    for (size_t i = 0; grouping->keys != NULL && i < grouping->key_count; i++) {
        const struct slice word = reader_sized(&list);
        const struct slice name = column_name_of(word);
        if (name.size == word.size) {
            return search_fail(
                &aggregation->search->error,
                "Bad arguments for GROUPBY: Unknown property `%.*s`. Did you mean `@%.*s`?",
                SLICE_ARGS(word), SLICE_ARGS(word));
        }
        if (!column_use(aggregation, name, LOADS_ANY_FIELD, &grouping->keys[i].column)) {
            return false;
        }
    }
    return grouping->keys != NULL;
}

static bool resolve_reducers(struct group_step *grouping, struct aggregation *aggregation,
                             const struct planned_step *first)
{
    const struct planned_step *end = first;
    for (; end != NULL && end->kind == PLANNED_REDUCE; end = end->next) {
        grouping->reducer_count++;
    }
    struct reducer *reducer =
        aggregation_allocate(aggregation, grouping->reducer_count * sizeof *reducer);
    grouping->reducers = reducer;
    bool is_valid = reducer != NULL;
    for (const struct planned_step *planned = first; is_valid && planned != end;
         planned = planned->next) {
        is_valid = reducer_init(reducer++, aggregation, planned);
    }
    return is_valid;
}

bool group_step_add(struct aggregation *aggregation, const struct planned_step *planned)
{
    struct group_step *grouping = aggregation_allocate(aggregation, sizeof *grouping);
    if (grouping == NULL || !resolve_keys(grouping, aggregation, planned->list) ||
        !resolve_reducers(grouping, aggregation, planned->next)) {
        return false;
    }
    grouping->step = (struct row_step){.on_row = on_row, .on_yield = on_yield, .on_done = on_done};
    grouping->link = &grouping->first;
    grouping->first_column = aggregation->column_count;
    if (aggregation->shard_end == NULL) {
        aggregation->shard_end = aggregation->link;
    }
    aggregation_add_step(aggregation, &grouping->step);
    aggregation->first_column = aggregation->column_count;
    aggregation->is_grouped = true;
    aggregation->loads_all = false;
    for (size_t i = 0; i < grouping->key_count + grouping->reducer_count; i++) {
        const struct slice name = i < grouping->key_count
                                      ? aggregation->columns[grouping->keys[i].column].name
                                      : grouping->reducers[i - grouping->key_count].name;
        size_t column;
        if (!column_add(aggregation, name, &column)) {
            return false;
        }
    }
    return true;
}

/* ---- shards ---- */

bool group_step_can_combine(struct row_step *step)
{
    const struct group_step *grouping = CONTAINER_OF(step, struct group_step, step);
    for (size_t i = 0; i < grouping->reducer_count; i++) {
        if (!reducer_can_combine(&grouping->reducers[i])) {
            return false;
        }
    }
    return true;
}

/* The key of the first row gives a group its place among those of all shards. The payload has the
 * group's keys, and then its reductions. */
void group_step_send(struct row_step *step, struct aggregation *aggregation)
{
    const struct group_step *grouping = CONTAINER_OF(step, struct group_step, step);
    struct search *search = aggregation->search;
    bool continues = true;
    for (const struct row_group *group = grouping->first; continues && group != NULL;
         group = group->next) {
        search_next_hit(search, search->hit_count);
        const struct shard_hit hit = {
            .key = search_hit_key(search, group->first_hit), .score = NAN, .distance = NAN};
        const size_t mark = part_begin_hit(search, &hit);
        for (struct reader keys = reader_of(group->keys); continues && keys.left > 0;) {
            const struct datum key = datum_decode(&keys);
            continues = part_append_datum(search, &key);
        }
        for (size_t i = 0; continues && i < grouping->reducer_count; i++) {
            continues = reduction_send(&grouping->reducers[i], &group->reductions[i]);
        }
        continues = part_end_hit(search, mark);
    }
}

bool group_step_combine(struct row_step *step, struct aggregation *aggregation,
                        struct slice payload)
{
    struct group_step *grouping = CONTAINER_OF(step, struct group_step, step);
    struct reader rest = reader_of(payload);
    for (size_t i = 0; i < grouping->key_count; i++) {
        if (!merge_take_datum(aggregation->search, &rest, &grouping->keys[i].value)) {
            return false;
        }
    }
    struct row_group *group = find_group(grouping, aggregation);
    bool continues = group != NULL && search_spend(aggregation->search, WORK_LOOKUP);
    for (size_t i = 0; continues && i < grouping->reducer_count; i++) {
        continues = reduction_combine(&grouping->reducers[i], &group->reductions[i], &rest);
    }
    return continues;
}
