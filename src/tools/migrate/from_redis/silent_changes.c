/*
 * Changes for which Redis sends no keyspace event, so that --scan must look for them: flushes,
 * SWAPDB, functions, indexes, the reads and ACKs of consumer groups, and all writes to Bloom
 * filters and suggestion dictionaries.
 */
#include "tools/migrate/from_redis/mirror.h"

#include "base/memory.h"
#include "store/commands/call.h"
#include "tools/migrate/target.h"
#include "types/rdb/value.h"

#include <search.h>
#include <stdlib.h>

static uint64_t count_calls(struct slice info, const char *const *fields)
{
    uint64_t total = 0;
    for (; *fields != NULL; fields++) {
        total += first_number_in_info(info_field(info, *fields));
    }
    return total;
}

/* A module may spell the names of its commands in capitals. */
static uint64_t count_writes(struct slice info, const char *group)
{
    uint64_t total = 0;
    while (info.size > 0) {
        struct slice line = text_split(&info, '\n');
        struct slice name = text_split(&line, ':');
        (void)text_split(&name, '_'); /* "cmdstat" */
        const struct command_row *row = command_row_named(name);
        if (row != NULL && (row->flags & ROW_WRITES) != 0 && strcmp(row->group, group) == 0) {
            total += first_number_in_info(line);
        }
    }
    return total;
}

struct silent_counts silent_counts_in_info(struct slice info)
{
    struct silent_counts counts = {
        .flushes =
            count_calls(info, WORDS("cmdstat_flushall", "cmdstat_flushdb", "cmdstat_swapdb")),
        .functions = count_calls(info, WORDS("cmdstat_function|load", "cmdstat_function|delete",
                                             "cmdstat_function|flush", "cmdstat_function|restore")),
        .indexes = count_writes(info, "search"),
    };
    for (unsigned type = 0; type < VALUE_TYPES; type++) {
        if (type_is_silent(type)) {
            counts.writes[type] = count_writes(info, value_kinds[type]->group);
        }
    }
    return counts;
}

/* ---- streams ---- */

int changed_key_compare(const void *first, const void *second)
{
    const struct changed_key *a = first;
    const struct changed_key *b = second;
    return a->database == b->database ? slice_compare(a->name, b->name)
                                      : (a->database > b->database) - (a->database < b->database);
}

static bool is_stream(struct slice dump)
{
    struct rdb_input input;
    rdb_input_begin(&input, dump, NULL);
    return dump.size > 0 && rdb_kind_of(&input, dump.data[0]) == RDB_KIND_STREAM;
}

void stream_keys_note(struct stream_keys *keys, const struct changed_key *key, struct slice dump)
{
    struct changed_key *const *found = tfind(key, &keys->root, changed_key_compare);
    if (found != NULL && !is_stream(dump)) {
        struct changed_key *kept = *found;
        (void)tdelete(key, &keys->root, changed_key_compare);
        free(kept);
    } else if (found == NULL && is_stream(dump)) {
        struct changed_key *kept = memory_new(1, sizeof *kept + key->name.size);
        *kept = (struct changed_key){key->database, slice_of(kept + 1, key->name.size)};
        if (key->name.size > 0) {
            memcpy(kept + 1, key->name.data, key->name.size);
        }
        CHECK(tsearch(kept, &keys->root, changed_key_compare) != NULL);
    }
}

static void list_node(const void *node, VISIT visit, void *out)
{
    if (visit == postorder || visit == leaf) {
        buf_append(out, *(const struct changed_key *const *)node, sizeof(struct changed_key));
    }
}

void stream_keys_list(const struct stream_keys *keys, struct buf *out)
{
    twalk_r(keys->root, list_node, out);
}

void stream_keys_done(struct stream_keys *keys)
{
    tdestroy(keys->root, free);
    keys->root = NULL;
}
