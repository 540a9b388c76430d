/*
 * Some parameters are cluster-wide: the settings of store/values/settings.h, notify-keyspace-events
 * and requirepass. A CONFIG SET of them becomes one write of the store, before the request is
 * queued or executed. The request's other parameters are set immediately.
 */
#include "redis/execute.h"
#include "server/connections/front.h"

#include "base/stand_in.h"
#include "store/records/settings.h"
#include "store/values/events.h"

/* The parameters of one request, by where they are set. */
struct split {
    struct slice local[2 + 2 * CONFIG_CHANGES_MAX]; /* a CONFIG SET for this server */
    size_t local_count;
    struct config_write *write; /* its words have the pairs for the cluster, from place 1 on */
    size_t count;               /* of these words */
    bool is_wrong;              /* The store will answer with an error. */
};

static void add_pair(struct slice *words, size_t *count, struct slice name, struct slice value)
{
    words[(*count)++] = name;
    words[(*count)++] = value;
}

static void add_for_cluster(struct split *split, struct slice name, struct slice value)
{
    const enum setting_id id = setting_find(name);
    struct setting setting;
    char problem[SETTING_PROBLEM_SIZE];
    uint32_t classes;
    for (size_t i = 1; i < split->count; i += 2) {
        split->is_wrong |= id != SETTINGS && setting_find(split->write->words[i]) == id;
    }
    add_pair(split->write->words, &split->count, name, value);
    if (id == SETTINGS) {
        split->is_wrong |=
            slice_is_word(name, setting_notify_name) && !event_classes_parse(value, &classes);
    } else {
        split->is_wrong |= !setting_parse(id, value, &setting, problem);
    }
}

static void split_request(const struct resp_request *request, struct split *split)
{
    add_pair(split->local, &split->local_count, request->arguments[0], request->arguments[1]);
    for (size_t i = 2; i < request->count; i += 2) {
        const struct slice name = request->arguments[i];
        const struct slice value = request->arguments[i + 1];
        if (setting_find(name) == SETTING_MAXMEMORY ||
            cluster_setting_find(name) != CLUSTER_SETTINGS) {
            add_for_cluster(split, name, value);
        } else {
            add_pair(split->local, &split->local_count, name, value);
        }
    }
}

/* Sets the parameters of this server. Returns false after it has appended an error; then nothing is
 * set. */
static bool set_local(struct handler_call call, const struct split *split)
{
    const struct resp_request local = {.arguments = split->local, .count = split->local_count};
    const struct resp_writer *writer = call.writer;
    call.request = &local;
    cmd_config_set(&call);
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

/* Returns the write for the pairs of the cluster. */
static struct resp_request write_of(const struct split *split)
{
    struct slice *words = split->write->words;
    if (slice_is_word(words[1], setting_password_name)) {
        words[4] = password_rule(words[2], split->write);
        words[0] = slice_of_string("acl");
        words[1] = slice_of_string("setuser");
        words[2] = slice_of_string(user_default_name);
        words[3] = slice_of_string("resetpass");
        return (struct resp_request){.arguments = words, .count = 5};
    }
    if (split->count == 3 && slice_is_word(words[1], setting_notify_name)) {
        words[1] = slice_of_string("kv.notify");
        return (struct resp_request){.arguments = words + 1, .count = 2};
    }
    words[0] = slice_of_string("kv.config");
    return (struct resp_request){.arguments = words, .count = split->count};
}

/* Returns why the parameters cannot be set by one request, or NULL. */
static const char *conflict_of(struct client_connection *connection, const struct split *split)
{
    for (size_t i = 1; i < split->count && split->count > 3; i += 2) {
        if (slice_is_word(split->write->words[i], setting_password_name)) {
            return "requirepass and other cluster-wide parameters must be set in separate requests";
        }
    }
    if (split->local_count > 2 && redis_of(connection)->mode != REDIS_MODE_NORMAL) {
        return "in a transaction, per-server and cluster-wide parameters must be set in separate "
               "requests";
    }
    return NULL;
}

/* Returns what is wrong with the event classes, a name or a password, or NULL. The store must not
 * check this, because old log entries keep their effect. */
static const char *mistake_of(const struct split *split)
{
    for (size_t i = 1; i < split->count; i += 2) {
        const struct slice name = split->write->words[i];
        const struct slice value = split->write->words[i + 1];
        if (slice_is_word(name, setting_notify_name) && value.size > 0 &&
            memchr(value.data, 'm', value.size) != NULL) {
            return "kvapp publishes no keymiss events: remove the class m. INFO counts "
                   "keyspace_misses";
        }
        if ((slice_is_word(name, setting_password_name) ||
             setting_find(name) == SETTING_CHANGES_STREAM) &&
            (stand_in_is_switch(value) || stand_in_is_placeholder(value))) {
            return "a word such as off, or a placeholder, would be used literally: specify the "
                   "real value, or \"\" for none";
        }
    }
    return NULL;
}

/* Puts the write of the store in the place of a CONFIG SET with parameters of the cluster. */
static enum redis_taken before(struct handler_call *call)
{
    const struct front *front = call->front;
    const enum redis_id id = redis_id(call->row);
    struct resp_request request = *call->request;
    const bool is_set =
        id == REDIS_CONFIG_SET || (id == REDIS_FT_CONFIG && hooks_as_config_set(call, &request));
    if (!is_set || request.count % 2 != 0 || request.count > 2 + 2 * CONFIG_CHANGES_MAX) {
        return REDIS_NOT_HANDLED;
    }
    struct split split = {.write = &front->redis->config_write, .count = 1};
    split_request(&request, &split);
    if (split.count == 1) {
        return REDIS_NOT_HANDLED;
    }
    const char *conflict = conflict_of(call->connection, &split);
    conflict = conflict != NULL ? conflict : mistake_of(&split);
    if (conflict != NULL) {
        return WITH_ERROR(REDIS_REJECTED, call->writer, "ERR CONFIG SET failed - %s", conflict);
    }
    if (!split.is_wrong && split.local_count > 2 && !set_local(*call, &split)) {
        return REDIS_REJECTED;
    }
    redis_substitute(call, write_of(&split));
    return REDIS_NOT_HANDLED;
}

const struct redis_hooks cluster_config_hooks = {.before = before};
