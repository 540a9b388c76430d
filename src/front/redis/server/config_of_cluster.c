/*
 * Two parameters hold for the whole cluster: notify-keyspace-events and requirepass. A CONFIG SET
 * of one of them becomes a write of the store, before the request is queued or executed.
 */
#include "front/front.h"
#include "front/redis/execute.h"
#include "node/node.h"

#include "values/events.h"

enum { CHANGES_MAX = 64 }; /* parameters in one CONFIG SET */

static bool is_of_cluster(struct slice name)
{
    return redis_argument_is(name, "notify-keyspace-events") ||
           redis_argument_is(name, "requirepass");
}

/* Several parameters can be set together. If one of them holds for the whole cluster, sets the
 * others, and leaves that one in the request. Returns false after it has appended an error; then
 * nothing is set. */
static bool set_others(struct client_connection *connection, struct resp_request *request,
                       const struct resp_writer *writer, struct config_write *ret_write)
{
    const struct resp_request all = *request;
    if (all.count < 6 || all.count % 2 != 0 || all.count > 2 + 2 * CHANGES_MAX ||
        redis_of(connection)->mode != REDIS_MODE_NORMAL) {
        return true;
    }
    struct slice others[2 + 2 * CHANGES_MAX] = {{0}};
    size_t count = 2;
    size_t found = 0;
    for (size_t i = 2; i < all.count; i += 2) {
        const bool is_other = !is_of_cluster(all.arguments[i]);
        struct slice *to = is_other ? others + count : ret_write->pair + 2;
        to[0] = all.arguments[i];
        to[1] = all.arguments[i + 1];
        count += is_other ? 2 : 0;
        found += !is_other;
    }
    uint32_t classes;
    const bool is_wrong = found == 1 &&
                          redis_argument_is(ret_write->pair[2], "notify-keyspace-events") &&
                          !event_classes_parse(ret_write->pair[3], &classes);
    if (found != 1) {
        return true; /* cmd_config_set sets all of them, or says why not. */
    }
    ret_write->pair[0] = others[0] = all.arguments[0];
    ret_write->pair[1] = others[1] = all.arguments[1];
    *request = (struct resp_request){.arguments = ret_write->pair, .count = 4};
    if (is_wrong) {
        return true; /* The store answers with the error. */
    }
    const struct resp_request local = {.arguments = others, .count = count};
    cmd_config_set(connection, &local, writer);
    const bool is_set = writer->out->size > 0 && writer->out->data[0] == '+';
    if (is_set) {
        buf_clear(writer->out);
    }
    return is_set;
}

/* Writes the rule for a new password of `default`. */
static struct slice password_rule(struct slice password, struct config_write *write)
{
    if (password.size == 0) {
        return slice_of_string("nopass");
    }
    write->password[0] = '#';
    password_hash(password, write->password + 1);
    return slice_of(write->password, 1 + PASSWORD_HASH_SIZE);
}

/* Puts the write of the store into a CONFIG SET of one of the two. */
static enum redis_taken before(struct client_connection *connection, struct resp_request *request,
                               const struct resp_writer *writer)
{
    struct reply_form *form = &redis_of(connection)->request.form;
    struct config_write *write = &connection->node->front->redis->config_write;
    if (redis_id(form->row) != REDIS_CONFIG_SET) {
        return REDIS_NOT_HANDLED;
    }
    if (!set_others(connection, request, writer, write)) {
        return REDIS_REJECTED;
    }
    if (request->count != 4) {
        return REDIS_NOT_HANDLED;
    }
    struct slice *words = write->words;
    const struct slice value = request->arguments[3];
    if (argument_is(request, 2, "notify-keyspace-events")) {
        words[0] = slice_of_string("kv.notify");
        words[1] = value;
        *request = (struct resp_request){.arguments = words, .count = 2};
    } else if (argument_is(request, 2, "requirepass")) {
        words[0] = slice_of_string("acl");
        words[1] = slice_of_string("setuser");
        words[2] = slice_of_string(user_default_name);
        words[3] = slice_of_string("resetpass");
        words[4] = password_rule(value, write);
        *request = (struct resp_request){.arguments = words, .count = 5};
    }
    form->row = redis_find(redis_index_of(connection->node), request);
    return REDIS_NOT_HANDLED;
}

const struct redis_feature cluster_config_feature = {.before = before};
