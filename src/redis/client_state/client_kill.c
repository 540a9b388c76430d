/* CLIENT KILL. A filter with an id or an address looks up its client instead of visiting all. */
#include "redis/client_state/cmd_client.h"

#include "base/number.h"
#include "server/connections/front.h"
#include "server/feature.h"
#include "server/logins/login.h"

/* Which clients to end. NULL stands for any text. */
struct filter {
    uint64_t id; /* 0: any */
    enum client_type type;
    const struct slice *address;
    const struct slice *own_address; /* at which the client has connected */
    const struct slice *user;
    int64_t age_s; /* Younger clients stay. */
    bool skips_caller;
};

static bool read_id(struct slice text, const struct resp_writer *writer, uint64_t *ret_id)
{
    return (redis_parse_number(text, ret_id) && *ret_id > 0) ||
           WITH_ERROR(false, writer, "ERR client-id should be greater than 0");
}

static bool read_age(struct slice text, const struct resp_writer *writer, int64_t *ret_age_s)
{
    if (!number_parse(text, ret_age_s)) {
        return WITH_ERROR(false, writer, "ERR maxage is not an integer or out of range");
    }
    return *ret_age_s > 0 || WITH_ERROR(false, writer, "ERR maxage should be greater than 0");
}

static bool read_user(const struct handler_call *call, const struct slice *name,
                      struct filter *filter)
{
    filter->user = name;
    const struct map *map = view_map(call->front->node); /* NULL: it cannot be read now */
    if (accounts_find(&call->front->users->accounts, *name) == NULL && map != NULL &&
        !features_have_own_user(map, *name)) {
        return WITH_ERROR(false, call->writer, "ERR No such user '%.*s'", SLICE_ARGS(*name));
    }
    return true;
}

/* Reads the options of CLIENT KILL, or appends an error. */
static bool read_filter(const struct handler_call *call, struct filter *filter)
{
    const struct resp_request *request = call->request;
    for (size_t i = 2; i < request->count; i += 2) {
        const struct slice *value = &request->arguments[i + 1];
        bool is_right = true;
        if (i + 1 == request->count) {
            return WITH_ERROR(false, call->writer, "ERR syntax error");
        }
        if (argument_is(request, i, "id")) {
            is_right = read_id(*value, call->writer, &filter->id);
        } else if (argument_is(request, i, "type")) {
            is_right = client_read_type(*value, call->writer, &filter->type);
        } else if (argument_is(request, i, "maxage")) {
            is_right = read_age(*value, call->writer, &filter->age_s);
        } else if (argument_is(request, i, "addr")) {
            filter->address = value;
        } else if (argument_is(request, i, "laddr")) {
            filter->own_address = value;
        } else if (argument_is(request, i, "user")) {
            is_right = read_user(call, value, filter);
        } else if (argument_is(request, i, "skipme") &&
                   (slice_is_word(*value, "yes") || slice_is_word(*value, "no"))) {
            filter->skips_caller = slice_is_word(*value, "yes");
        } else {
            return WITH_ERROR(false, call->writer, "ERR syntax error");
        }
        if (!is_right) {
            return false;
        }
    }
    return true;
}

static bool is_text(const struct slice *wanted, const char *text)
{
    return slice_equal_string(*wanted, text);
}

static bool fits(const struct filter *filter, const struct client_connection *client)
{
    const uint64_t age_ms = front_now_ms(client->front) - client->opened_ms;
    return age_ms / 1000 >= (uint64_t)filter->age_s && client_has_type(client, filter->type) &&
           (filter->address == NULL || is_text(filter->address, connection_peer(client).text)) &&
           (filter->own_address == NULL ||
            is_text(filter->own_address, client_local_address(client).text)) &&
           (filter->user == NULL || client_has_user(client, *filter->user));
}

/* Closes the connection if it matches, and returns whether it did. A write that is under way may
 * still be applied. Nobody gets its reply. */
static bool kill_one(const struct client_connection *caller, const struct filter *filter,
                     struct client_connection *client)
{
    if (!fits(filter, client) || (client == caller && filter->skips_caller)) {
        return false;
    }
    struct buf *record = audit_begin(caller, "disconnect");
    audit_text(record, "client", slice_of_string(connection_peer(client).text));
    audit_end(caller, record);
    if (client == caller) {
        redis_of(client)->is_ending = true; /* after the reply */
    } else {
        connection_abort(client); /* A later turn frees it. */
    }
    return true;
}

/* Returns how many clients it has disconnected. */
static int64_t kill_matching(const struct client_connection *caller, const struct filter *filter)
{
    const struct client_index *index = &caller->front->client_index;
    if (filter->id != 0) {
        struct client_connection *found = client_index_find(index, filter->id);
        return found != NULL && kill_one(caller, filter, found);
    }
    int64_t count = 0;
    struct client_connection *client = NULL;
    while ((client = client_index_next(index, filter->address, client)) != NULL) {
        count += kill_one(caller, filter, client);
    }
    return count;
}

void cmd_client_kill(const struct handler_call *call)
{
    const bool is_old_form = call->request->count == 3; /* It has only an address. */
    struct filter filter = {.skips_caller = !is_old_form};
    if (is_old_form) {
        filter.address = &call->request->arguments[2];
    } else if (!read_filter(call, &filter)) {
        return;
    }
    const int64_t count = kill_matching(call->connection, &filter);
    if (!is_old_form) {
        resp_integer(call->writer, count);
    } else if (count == 0) {
        resp_error(call->writer, "ERR No such client");
    } else {
        resp_status(call->writer, "OK");
    }
}
