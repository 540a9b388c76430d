/* Search indexes: their list, and the definition of one. A user sees only the indexes on which
 * FT.INFO would succeed. The figures are those of one server of each shard. */
#include "base/amounts.h"
#include "base/json.h"
#include "console/browse/gather.h"
#include "search/index_access.h"
#include "search/state/definitions/catalog.h"
#include "server/connections/front.h"

static bool may_run(struct query *query, const char *command, struct slice name)
{
    if (query->viewer.database != 0) {
        reply_fail(query, 400, "only database 0 has indexes");
    } else if (!index_access_has_command(query->viewer.connection, command, name)) {
        reply_lacks(query, command);
    }
    return query->status == 200;
}

bool indexes_find(struct query *query, const char *command, struct index_view *ret_index)
{
    const struct client_connection *connection = query->viewer.connection;
    const struct slice name = query_text(query, PARAMETER_INDEX);
    if (!may_run(query, command, name)) {
        return false;
    }
    for (struct index_view index = {0}; view_next_index(connection->front->node, &index);) {
        if (!slice_equal(index.name, name)) {
            continue;
        }
        if (!index_access_allows(connection, command, &index)) {
            read_log_refusal(query, "key", name);
            reply_fail(query, 403, "this user may not read all keys that this index covers");
            return false;
        }
        *ret_index = index;
        return true;
    }
    reply_fail(query, 404, "this index does not exist");
    return false;
}

static void put_facts(const struct index_view *index, struct buf *out)
{
    const struct index_counts *counts = &index->counts;
    reply_put_escaped(out, "name", index->name);
    json_put_text(out, "on", index->schema->key_type == TYPE_JSON ? "JSON" : "HASH");
    json_put_text(out, "state",
                  index->is_out_of_memory        ? "out_of_memory"
                  : index->is_quarantined        ? "quarantined"
                  : index->is_scanning           ? "scanning"
                  : counts->unlinked_vectors > 0 ? "linking"
                                                 : "ready");
    json_put_number(out, "percent", counts->percent);
    json_put_number(out, "documents", counts->documents);
    json_put_number(out, "bytes", counts->memory);
    json_put_number(out, "invalid_keys", counts->invalid_keys);
}

enum route_step route_indexes(struct query *query)
{
    const struct client_connection *connection = query->viewer.connection;
    if (!may_run(query, "ft._list", slice_of(NULL, 0))) {
        return ROUTE_DONE;
    }
    struct slice next = {0};
    size_t count = 0;
    json_begin_array(&query->out, "indexes");
    for (struct index_view index = {0}; view_next_index(connection->front->node, &index);) {
        if (slice_compare(index.name, query_text(query, PARAMETER_FROM)) < 0 ||
            !index_access_allows(connection, "ft.info", &index)) {
            continue;
        }
        if (!reply_has_room(query, count++)) {
            next = index.name;
            break;
        }
        json_next_object(&query->out);
        put_facts(&index, &query->out);
        buf_put_u8(&query->out, '}');
    }
    buf_put_u8(&query->out, ']');
    if (next.size > 0) {
        reply_put_escaped(&query->out, "next", next);
    }
    return ROUTE_DONE;
}

static void put_fields(const struct schema *schema, struct buf *out)
{
    static const char *const types[] = {
        [FIELD_TAG] = "TAG", [FIELD_NUMERIC] = "NUMERIC", [FIELD_TEXT] = "TEXT",
        [FIELD_GEO] = "GEO", [FIELD_VECTOR] = "VECTOR",
    };
    json_begin_array(out, "fields");
    for (size_t i = 0; i < schema->field_count; i++) {
        json_next_object(out);
        reply_put_escaped(out, "name", schema->fields[i].name);
        json_put_text(out, "type", types[schema->fields[i].type]);
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ']');
}

static void put_words(struct slice command, struct buf *out)
{
    json_begin_array(out, "command");
    for (struct reader words = reader_of(command); words.left > 0;) {
        reply_put_element(out, reader_sized(&words));
    }
    buf_put_u8(out, ']');
}

static void put_command(const struct index_view *index, struct buf *out)
{
    const struct catalog_entry entry = {index->name, index->schema->definition};
    struct buf command = {0};
    catalog_put_command(CATALOG_INDEX, &entry, true, &command);
    put_words(buf_slice(&command), out);
    buf_done(&command);
}

static void put_synonyms(const struct query *query, const struct index_view *index, struct buf *out)
{
    enum { SHOWN_SIZE_MAX = 16 * 1024 };
    const struct client_connection *connection = query->viewer.connection;
    const struct map *map = view_map(connection->front->node);
    const size_t size = catalog_synonyms_size(map, index->name);
    if (size == 0 || !index_access_allows(connection, "ft.syndump", index)) {
        return;
    }
    if (size > SHOWN_SIZE_MAX) {
        json_put_bool(out, "too_many_synonyms", true);
        return;
    }
    struct buf commands = {0};
    struct buf room = {0};
    const struct catalog_entry entry = {index->name, catalog_synonyms(map, index->name, &room)};
    catalog_list_commands(CATALOG_SYNONYMS, &entry, true, &commands);
    buf_done(&room);
    json_begin_array(out, "synonyms");
    for (struct reader rest = reader_of(buf_slice(&commands)); rest.left > 0;) {
        json_next_object(out);
        put_words(reader_sized(&rest), out);
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ']');
    buf_done(&commands);
}

enum route_step route_index(struct query *query)
{
    struct buf *out = &query->out;
    struct index_view index;
    if (!indexes_find(query, "ft.info", &index)) {
        return ROUTE_DONE;
    }
    put_facts(&index, out);
    if (index.counts.invalid_keys > 0) {
        reply_put_escaped(out, "invalid_key", index.invalid_key);
        reply_put_escaped(out, "invalid_reason", slice_of_string(index.invalid_reason));
    }
    put_fields(index.schema, out);
    put_command(&index, out);
    put_synonyms(query, &index, out);
    return ROUTE_DONE;
}

/* ---- shards, which have the same definitions ---- */

/* Returns the worst state. A shard that lacks the index is about to build it. */
static const char *merge_states(const struct responses *indexes)
{
    static const char *const states[] = {"\"ready\"", "\"linking\"", "\"scanning\"",
                                         "\"quarantined\"", "\"out_of_memory\""};
    enum { SCANNING = 2, STATES = sizeof states / sizeof states[0] };
    size_t worst = 0;
    for (size_t i = 0; i < indexes->count; i++) {
        const size_t state =
            slice_find_word(response_member(indexes->at[i], "state"), states, STATES);
        worst = larger(worst, state < STATES ? state : SCANNING);
    }
    return states[worst];
}

static void merge_index(struct query *query, const struct responses *indexes)
{
    static const char *const sums[] = {"documents", "bytes", "invalid_keys"};
    struct buf *out = &query->out;
    struct slice shown = indexes->at[0];
    uint64_t percent = 100;
    for (size_t i = 0; i < indexes->count; i++) {
        percent = least(percent, response_number(indexes->at[i], "percent"));
        shown = response_member(indexes->at[i], "invalid_key").size > 0 ? indexes->at[i] : shown;
    }
    response_copy(shown, "state percent documents bytes invalid_keys", out);
    json_put_name(out, "state");
    buf_print(out, "%s", merge_states(indexes));
    json_put_number(out, "percent", percent);
    for (size_t name = 0; name < sizeof sums / sizeof sums[0]; name++) {
        uint64_t sum = 0;
        for (size_t i = 0; i < indexes->count; i++) {
            sum += response_number(indexes->at[i], sums[name]);
        }
        json_put_number(out, sums[name], sum);
    }
}

/* Returns an empty slice if the list lacks the index. */
static struct slice find_listed(struct slice response, struct slice name)
{
    for (struct slice rest = response_elements(response, "indexes"); rest.size > 0;) {
        const struct slice index = response_take_element(&rest);
        if (slice_equal(response_member(index, "name"), name)) {
            return index;
        }
    }
    return slice_of(NULL, 0);
}

static void merge_indexes(struct query *query, const struct responses *responses)
{
    response_copy(responses->at[0], "indexes", &query->out);
    json_begin_array(&query->out, "indexes");
    for (struct slice rest = response_elements(responses->at[0], "indexes"); rest.size > 0;) {
        struct responses indexes = {.at = {response_take_element(&rest)},
                                    .count = responses->count};
        for (size_t i = 1; i < indexes.count; i++) {
            indexes.at[i] = find_listed(responses->at[i], response_member(indexes.at[0], "name"));
        }
        json_next_object(&query->out);
        merge_index(query, &indexes);
        buf_put_u8(&query->out, '}');
    }
    buf_put_u8(&query->out, ']');
}

const struct spread spread_of_indexes = {.merge = merge_indexes};
const struct spread spread_of_index = {.merge = merge_index};
