/*
 * The command table, for the console's completion and help. COMMAND DOCS cannot replace it: it
 * needs a permission that +@read lacks, and does not say what the user may run.
 *
 * The commands that the user may not run are in `denied`, without their help. The console needs
 * their keys for the slow log and MONITOR, and must recognize a dangerous one even if the user's
 * permissions have changed since.
 */
#include "base/json.h"
#include "console/browse/query.h"
#include "redis/state/handlers.h"
#include "redis/state/resp/resp_client.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "store/users/check.h"

/* Whether the user may run the command with some keys or channels. */
static bool may_run(const struct client_connection *connection, const struct command_row *row)
{
    /* The check of PUBLISH reads the channel, whatever the count. */
    const struct slice words[] = {slice_of_string(row->name), slice_of_string("")};
    const struct access_request request = {.row = row, .arguments = words, .count = 1};
    size_t place;
    return (row->redis == NULL || row->redis->refusal == NULL) &&
           user_check(connection->account->user, &login_accounts(connection)->commands, &request,
                      &place) != USER_LACKS_COMMAND;
}

/* Appends the inputs of command_row_keys. */
static void put_keys(const struct command_row *row, struct buf *out)
{
    const struct fixed_keys keys = command_row_fixed_keys(row);
    if (keys.first != 0 && (row->flags & ROW_PUBSUB) == 0) {
        json_put_name(out, "keys");
        buf_print(out, "[%d,%d,%d]", keys.first, keys.last, keys.step);
    }
    if (row->key_count_at != 0) {
        json_put_number(out, "key_count_at", row->key_count_at);
        json_put_number(out, "key_step", row->counts_pairs ? 2 : 1);
    }
    if (row->keys_behind.word != NULL) {
        json_put_text(out, "keyword", row->keys_behind.word);
        json_put_number(out, "keyword_from", row->keys_behind.from);
    }
}

static void put_help(const struct command_row *row, struct buf *out)
{
    json_put_text(out, "group", row->group);
    reply_put_escaped(out, "syntax", slice_of_string(row->syntax != NULL ? row->syntax : ""));
    reply_put_escaped(out, "summary", slice_of_string(row->summary));
    reply_put_escaped(out, "complexity", slice_of_string(row->complexity));
}

static void put_commands(struct query *query, const char *name, bool are_allowed)
{
    const struct client_connection *connection = query->viewer.connection;
    const int dangerous = access_category_named(slice_of_string("dangerous"));
    struct buf *out = &query->out;
    const struct command_row *row;
    json_begin_array(out, name);
    for (size_t i = 0; (row = redis_row(connection->front->users->index, i)) != NULL; i++) {
        if ((row->flags & ROW_CONTAINER) != 0 || may_run(connection, row) != are_allowed) {
            continue;
        }
        json_next_object(out);
        json_put_text(out, "name", row->name);
        put_keys(row, out);
        if ((access_categories(row) >> dangerous & 1) != 0) {
            json_put_bool(out, "is_dangerous", true);
        }
        if (are_allowed) {
            put_help(row, out);
        }
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ']');
}

enum route_step route_commands(struct query *query)
{
    put_commands(query, "commands", true);
    put_commands(query, "denied", false);
    return ROUTE_DONE;
}

/* ---- permissions ---- */

/* Tells the console which actions to offer, and the cluster time for new expiry times. The front
 * checks each command again. */

enum { NAMES_MAX = 128 };

enum route_step route_permissions(struct query *query)
{
    const struct slice key = query_text(query, PARAMETER_KEY);
    struct slice names = query_text(query, PARAMETER_QUERY);
    json_put_number(&query->out, "time_ms", query->now_ms);
    json_begin_array(&query->out, "allowed");
    for (size_t count = 0; names.size > 0; count++) {
        const struct slice name = text_split(&names, ',');
        if (count == NAMES_MAX) {
            return reply_fail(query, 400, "query can name at most 128 commands");
        }
        if (viewer_may_use(&query->viewer, name, key)) {
            reply_put_element(&query->out, name);
        }
    }
    buf_put_u8(&query->out, ']');
    return ROUTE_DONE;
}
