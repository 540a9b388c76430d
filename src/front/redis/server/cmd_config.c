/*
 * CONFIG, for the server that the client is connected to. It has two kinds of parameters:
 *
 * - Those of Redis that clients and tools ask for. Some are facts of kvapp, such as `databases`,
 *   others stand for an option, such as `maxmemory` for --memory-max, and for the rest the server
 *   only keeps what a client sets (kept_parameters.h).
 * - All other options of the server, under their own names (struct kvapp_settings).
 *
 * The names in a request may be in any case of letters, as in Redis.
 */
#include "front/front.h"
#include "front/redis/execute.h"
#include "front/redis/server/kept_parameters.h"
#include "node/node.h"

#include "base/glob.h"
#include "base/number.h"
#include "values/events.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    NAME_SIZE_MAX = 64,
    CHANGES_MAX = 64,          /* parameters in one CONFIG SET */
    CHANGES_SIZE = 16 * 1024,  /* bytes of their values */
    PARAMETER_SIZE_MAX = 4096, /* bytes of a value in Redis's words, with a zero */
    SENTENCE_SIZE_MAX = 1024,
};

struct parameter {
    const char *name;
    const char *value;   /* a fact; NULL: the value changes */
    const char *refusal; /* why a fact has this value, and what to do instead */
    /* Writes a value that changes. NULL: it is that of the option. */
    void (*format)(const struct kvapp_node *node, char ret_value[PARAMETER_SIZE_MAX]);
    /* The server's option that the parameter stands for; NULL: it cannot be changed. */
    const char *option;
    /* Turns the client's value into the option's. Returns NULL, or what is wrong in Redis's words.
     */
    const char *(*parse)(struct slice value, char ret_value[PARAMETER_SIZE_MAX]);
};

/* ---- log level ---- */

/* The first word for a level is the one that CONFIG GET shows. */
static const struct {
    const char *name;
    enum kvapp_log_level level;
    const char *option_value;
} log_levels[] = {
    {"debug", KVAPP_LOG_DEBUG, "debug"},   {"verbose", KVAPP_LOG_DEBUG, "debug"},
    {"notice", KVAPP_LOG_INFO, "info"},    {"warning", KVAPP_LOG_WARN, "warn"},
    {"warning", KVAPP_LOG_ERROR, "error"},
};

enum { LOG_LEVELS = sizeof log_levels / sizeof log_levels[0] };

static void format_log_level(const struct kvapp_node *node, char ret_value[PARAMETER_SIZE_MAX])
{
    size_t at = 0;
    while (log_levels[at].level != node->options.log_level) {
        at++;
        CHECK(at < LOG_LEVELS);
    }
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%s", log_levels[at].name);
}

static const char *parse_log_level(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    for (size_t i = 0; i < LOG_LEVELS; i++) {
        if (redis_argument_is(value, log_levels[i].name)) {
            (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%s", log_levels[i].option_value);
            return NULL;
        }
    }
    return "argument(s) must be one of the following: debug, verbose, notice, warning";
}

/* ---- numbers ---- */

static void format_memory(const struct kvapp_node *node, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRIu64, node->options.memory_max);
}

static const char *parse_memory(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    uint64_t bytes = 0;
    if (!redis_parse_memory(value, &bytes)) {
        return "argument must be a memory value";
    }
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRIu64, bytes);
    return NULL;
}

static void format_slowlog_time(const struct kvapp_node *node, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRId64, node->options.slowlog_us);
}

static void format_slowlog_entries(const struct kvapp_node *node,
                                   char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRIu32, node->options.slowlog_entries);
}

static void format_tracking_keys(const struct kvapp_node *node, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRIu32, node->options.tracking_keys);
}

static void format_latency_monitor(const struct kvapp_node *node,
                                   char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRIu32, node->options.latency_monitor_ms);
}

static const char *parse_integer(struct slice value, int64_t min,
                                 char ret_value[PARAMETER_SIZE_MAX])
{
    int64_t number = 0;
    if (!number_parse(value, &number)) {
        return "argument couldn't be parsed into an integer";
    }
    if (number < min) {
        return min < 0 ? "argument must be between -1 and 9223372036854775807 inclusive"
                       : "argument must be between 0 and 9223372036854775807 inclusive";
    }
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRId64, number);
    return NULL;
}

static const char *parse_number(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    return parse_integer(value, 0, ret_value);
}

static const char *parse_number_or_minus_one(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    return parse_integer(value, -1, ret_value);
}

static const char *parse_clients_max(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    const char *problem = parse_integer(value, 0, ret_value);
    return problem != NULL || strcmp(ret_value, "0") != 0
               ? problem
               : "argument must be between 1 and 4294967295 inclusive";
}

static void format_clients_max(const struct kvapp_node *node, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%zu", node->front->count_max);
}

static void format_client_timeout(const struct kvapp_node *node, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRIu64,
                   (node->options.client_timeout_ms + 999) / 1000); /* 0 would mean never. */
}

static const char *parse_client_timeout(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    int64_t seconds = 0;
    if (!number_parse(value, &seconds)) {
        return "argument couldn't be parsed into an integer";
    }
    if (seconds < 0 || seconds > INT32_MAX) {
        return "argument must be between 0 and 2147483647 inclusive";
    }
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRId64, seconds * 1000);
    return NULL;
}

static const char *parse_text(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    if (value.size >= PARAMETER_SIZE_MAX) {
        return "argument is too long";
    }
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%.*s", (int)value.size,
                   (const char *)value.data);
    return NULL;
}

static void format_port(const struct kvapp_node *node, char ret_value[PARAMETER_SIZE_MAX])
{
    const char *colon = strrchr(node->config.client_address, ':');
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%s", colon == NULL ? "" : colon + 1);
}

/* ---- the parameters of Redis ---- */

STATIC_CHECK(VALUE_SIZE_MAX == 1048576, "proto-max-bulk-len is the size of the largest value");
STATIC_CHECK(RESP_REQUEST_SIZE_MAX == 2097152, "so is client-query-buffer-limit");
STATIC_CHECK(DATABASES == 16, "that is the value of databases");

static void format_notify(const struct kvapp_node *node, char ret_value[PARAMETER_SIZE_MAX])
{
    struct buf letters = {0};
    event_classes_format(kv_notify(node->machine.kv), &letters);
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%.*s", (int)letters.size,
                   (const char *)letters.data);
    buf_done(&letters);
}

/* Only the hash of a password is known. */
static void format_password(const struct kvapp_node *node, char ret_value[PARAMETER_SIZE_MAX])
{
    const struct account *account = accounts_default(&node->front->redis->accounts);
    const bool has_none = (account->user->flags & USER_NO_PASSWORD) != 0;
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%s", has_none ? "" : "(redacted)");
}

static const struct parameter parameters[] = {
    {"acl-pubsub-default", .value = "resetchannels",
     .refusal = "new users may use no channels. `ACL SETUSER name allchannels` gives them all"},
    {"aclfile", .value = "", .refusal = "users are part of the data, on all servers"},
    {"client-query-buffer-limit", .value = "2097152",
     .refusal = "a request has at most 2 MiB, since a write is one entry of the log"},
    {"daemonize", .value = "no"},
    {"databases", .value = "16"},
    {"dir", .option = "data-dir"},
    {"io-threads", .value = "1"},
    {"latency-monitor-threshold", .format = format_latency_monitor,
     .option = "latency-monitor-threshold", .parse = parse_number},
    {"loglevel", .format = format_log_level, .option = "log-level", .parse = parse_log_level},
    {"maxclients", .format = format_clients_max, .option = "clients-max",
     .parse = parse_clients_max},
    {"maxmemory", .format = format_memory, .option = "memory-max", .parse = parse_memory},
    {"maxmemory-policy", .value = "noeviction",
     .refusal = "kvapp evicts no keys: when memory is full, writes get OOM. Let keys expire"},
    {"notify-keyspace-events", .format = format_notify},
    {"port", .format = format_port,
     .refusal = "start the server with another --bind or --client-port-offset"},
    {"proto-max-bulk-len", .value = "1048576",
     .refusal = "a value has at most 1 MiB, since a write is one entry of the log"},
    {"protected-mode", .value = "no",
     .refusal = "users (ACL SETUSER) and certificates (--tls-clients) say who may connect"},
    {"requirepass", .format = format_password},
    {"slowlog-log-slower-than", .format = format_slowlog_time, .option = "slowlog-log-slower-than",
     .parse = parse_number_or_minus_one},
    {"slowlog-max-len", .format = format_slowlog_entries, .option = "slowlog-max-len",
     .parse = parse_number},
    {"timeout", .format = format_client_timeout, .option = "client-timeout",
     .parse = parse_client_timeout},
    {"tls-ca-cert-file", .option = "tls-ca", .parse = parse_text},
    {"tls-cert-file", .option = "tls-cert", .parse = parse_text},
    {"tls-key-file", .option = "tls-key", .parse = parse_text},
    {"tracking-table-max-keys", .format = format_tracking_keys, .option = "tracking-table-max-keys",
     .parse = parse_number},
};

enum { PARAMETERS = sizeof parameters / sizeof parameters[0] };

static const struct parameter *find_parameter(struct slice name)
{
    for (size_t i = 0; i < PARAMETERS; i++) {
        if (redis_argument_is(name, parameters[i].name)) {
            return &parameters[i];
        }
    }
    return NULL;
}

/* The search for an option by its name. */
struct search {
    struct slice name;
    struct kvapp_setting found; /* Its value is NULL, since that was only borrowed. */
    bool has_value;
    char *ret_value; /* PARAMETER_SIZE_MAX; NULL: nobody asks for it */
};

static void compare_option(void *to, const struct kvapp_setting *setting)
{
    struct search *search = to;
    if (redis_argument_is(search->name, setting->name)) {
        search->found = *setting;
        search->found.value = NULL;
        search->has_value = setting->value[0] != '\0';
        if (search->ret_value != NULL) {
            (void)snprintf(search->ret_value, PARAMETER_SIZE_MAX, "%s", setting->value);
        }
    }
}

static struct search search_option(const struct kvapp_node *node, struct slice name,
                                   char *ret_value)
{
    const struct kvapp_settings *settings = node->options.settings;
    struct search search = {.name = name, .ret_value = ret_value};
    if (settings != NULL) {
        settings->list(settings->context, compare_option, &search);
    }
    return search;
}

static struct kvapp_setting find_option(const struct kvapp_node *node, struct slice name)
{
    return search_option(node, name, NULL).found;
}

static const char *parameter_value(const struct kvapp_node *node, const struct parameter *parameter,
                                   char text[PARAMETER_SIZE_MAX])
{
    text[0] = '\0';
    if (parameter->value != NULL) {
        return parameter->value;
    }
    if (parameter->format != NULL) {
        parameter->format(node, text);
    } else {
        (void)search_option(node, slice_of_string(parameter->option), text);
    }
    return text;
}

/* ---- CONFIG GET ---- */

/* The parameters that the patterns of a request select. */
struct selection {
    struct buf patterns; /* in lower case, each with its size */
    struct buf pairs;    /* names and values, as they are sent */
    struct resp_writer writer;
    size_t count;
};

static void select_if_matching(struct selection *selection, const char *name, const char *value)
{
    struct reader patterns = reader_of(buf_slice(&selection->patterns));
    while (patterns.left > 0) {
        if (glob_matches(reader_sized(&patterns), slice_of_string(name))) {
            resp_bulk_string(&selection->writer, name);
            resp_bulk_string(&selection->writer, value);
            selection->count++;
            return;
        }
    }
}

static void select_option(void *to, const struct kvapp_setting *setting)
{
    const struct slice name = slice_of_string(setting->name);
    if (find_parameter(name) == NULL && kept_find(name) == KEPT_MAX) {
        select_if_matching(to, setting->name, setting->value);
    }
}

void cmd_config_get(struct client_connection *connection, const struct resp_request *request,
                    const struct resp_writer *writer)
{
    const struct kvapp_node *node = connection->node;
    const struct kvapp_settings *settings = node->options.settings;
    struct selection selection = {.count = 0};
    selection.writer = (struct resp_writer){.out = &selection.pairs, .version = writer->version};
    for (size_t i = 2; i < request->count; i++) {
        const struct slice pattern = request->arguments[i];
        buf_put_u32(&selection.patterns, (uint32_t)pattern.size);
        for (size_t at = 0; at < pattern.size; at++) {
            const uint8_t letter = pattern.data[at];
            buf_put_u8(&selection.patterns,
                       letter >= 'A' && letter <= 'Z' ? (uint8_t)(letter + 'a' - 'A') : letter);
        }
    }
    for (size_t i = 0; i < PARAMETERS; i++) {
        char text[PARAMETER_SIZE_MAX];
        select_if_matching(&selection, parameters[i].name,
                           parameter_value(node, &parameters[i], text));
    }
    const char *name;
    for (size_t i = 0; (name = kept_name(i)) != NULL; i++) {
        const char *value = kept_value(&node->front->redis->kept, i);
        select_if_matching(&selection, name, value);
        if (kept_old_name(i) != NULL) {
            select_if_matching(&selection, kept_old_name(i), value);
        }
    }
    if (settings != NULL) {
        settings->list(settings->context, select_option, &selection);
    }
    resp_map(writer, selection.count);
    buf_append_slice(writer->out, buf_slice(&selection.pairs));
    buf_done(&selection.pairs);
    buf_done(&selection.patterns);
}

/* ---- CONFIG SET ---- */

/* The options that one request changes, with their new values. */
struct changes {
    struct kvapp_setting settings[CHANGES_MAX];
    size_t count;
    struct kvapp_setting kept[CHANGES_MAX]; /* other parameters, for kept_set */
    size_t kept_count;
    char values[CHANGES_SIZE];
    size_t size;
    char problem[KEPT_PROBLEM_SIZE];
};

/* Adds a change to `settings` or `kept`, which have `count` elements. Returns NULL, or what is
 * wrong. */
static const char *add_change(struct changes *changes, struct kvapp_setting *settings,
                              size_t *count, const char *name, struct slice value)
{
    CHECK(*count < CHANGES_MAX);
    if (value.size >= CHANGES_SIZE - changes->size) {
        return "the request is too large";
    }
    if (value.size > 0 && memchr(value.data, '\0', value.size) != NULL) {
        return "argument must not contain a zero byte";
    }
    char *text = changes->values + changes->size;
    if (value.size > 0) {
        memcpy(text, value.data, value.size);
    }
    text[value.size] = '\0';
    changes->size += value.size + 1;
    settings[(*count)++] = (struct kvapp_setting){.name = name, .value = text};
    return NULL;
}

/* Checks the new value of one of Redis's parameters. A fact may be set to what it is, since some
 * clients do that when they connect. Returns NULL, or what is wrong. */
static const char *change_parameter(const struct kvapp_node *node,
                                    const struct parameter *parameter, struct slice value,
                                    struct changes *changes)
{
    char text[PARAMETER_SIZE_MAX];
    if (slice_equal(value, slice_of_string(parameter_value(node, parameter, text)))) {
        return NULL;
    }
    if (parameter->refusal != NULL) {
        return parameter->refusal;
    }
    if (parameter->option == NULL ||
        !find_option(node, slice_of_string(parameter->option)).at_run_time) {
        return "can't set immutable config";
    }
    const char *problem = parameter->parse(value, text);
    return problem != NULL ? problem
                           : add_change(changes, changes->settings, &changes->count,
                                        parameter->option, slice_of_string(text));
}

/* Checks the new value of a parameter that is only kept. Returns NULL, or what is wrong. */
static const char *change_kept(const struct kvapp_node *node, size_t place, struct slice value,
                               struct changes *changes)
{
    char text[KEPT_SIZE_MAX];
    return kept_check(node, place, value, text, changes->problem)
               ? add_change(changes, changes->kept, &changes->kept_count, kept_name(place),
                            slice_of_string(text))
               : changes->problem;
}

static void put_failure(const struct resp_writer *writer, struct slice name, const char *problem)
{
    resp_error(writer, "ERR CONFIG SET failed (possibly related to argument '%.*s') - %s",
               (int)name.size, (const char *)name.data, problem);
}

/* Returns the name by which two names of the same option are equal, or NULL if it is unknown. */
static const char *target_of(const struct kvapp_node *node, struct slice name)
{
    const struct parameter *parameter = find_parameter(name);
    if (parameter != NULL) {
        return parameter->option != NULL ? parameter->option : parameter->name;
    }
    if (kept_find(name) != KEPT_MAX) {
        return kept_name(kept_find(name));
    }
    return find_option(node, name).name;
}

/* Checks the names in the request. Returns false after it has appended an error. */
static bool check_names(const struct kvapp_node *node, const struct resp_request *request,
                        const struct resp_writer *writer)
{
    const char *targets[CHANGES_MAX];
    const size_t count = (request->count - 2) / 2;
    if (request->count % 2 != 0 || count > CHANGES_MAX) {
        resp_error(writer, "ERR syntax error");
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        const struct slice name = request->arguments[2 + 2 * i];
        targets[i] = target_of(node, name);
        if (targets[i] == NULL) {
            resp_error(writer, "ERR Unknown option or number of arguments for CONFIG SET - '%.*s'",
                       (int)name.size, (const char *)name.data);
            return false;
        }
    }
    for (size_t i = 0; i < count; i++) {
        for (size_t other = 0; other < i; other++) {
            if (strcmp(targets[i], targets[other]) == 0) {
                put_failure(writer, request->arguments[2 + 2 * i], "duplicate parameter");
                return false;
            }
        }
    }
    return true;
}

/* Collects the changes that the request asks for. Returns false after it has appended an error. */
static bool read_changes(const struct kvapp_node *node, const struct resp_request *request,
                         const struct resp_writer *writer, struct changes *changes)
{
    for (size_t i = 2; i < request->count; i += 2) {
        const struct slice name = request->arguments[i];
        const struct parameter *parameter = find_parameter(name);
        const struct kvapp_setting option = find_option(node, name);
        const char *problem = "can't set immutable config";
        if (parameter != NULL) {
            problem = change_parameter(node, parameter, request->arguments[i + 1], changes);
        } else if (kept_find(name) != KEPT_MAX) {
            problem = change_kept(node, kept_find(name), request->arguments[i + 1], changes);
        } else if (option.at_run_time) {
            problem = add_change(changes, changes->settings, &changes->count, option.name,
                                 request->arguments[i + 1]);
        }
        if (problem != NULL) {
            put_failure(writer, name, problem);
            return false;
        }
    }
    return true;
}

void cmd_config_set(struct client_connection *connection, const struct resp_request *request,
                    const struct resp_writer *writer)
{
    const struct kvapp_node *node = connection->node;
    const struct kvapp_settings *settings = node->options.settings;
    struct changes changes;
    changes.count = 0;
    changes.kept_count = 0;
    changes.size = 0;
    if (!check_names(node, request, writer) || !read_changes(node, request, writer, &changes)) {
        return;
    }
    char sentence[SENTENCE_SIZE_MAX] = "";
    const int err = changes.count == 0 ? 0
                                       : settings->change(settings->context, changes.settings,
                                                          changes.count, sentence, sizeof sentence);
    for (size_t i = 0; i < changes.count; i++) {
        audit_option(connection, slice_of_string(changes.settings[i].name),
                     slice_of_string(changes.settings[i].value), err);
    }
    if (err != 0) {
        const struct slice name = request->arguments[2];
        if (request->count == 4) {
            put_failure(writer, name, sentence);
        } else {
            resp_error(writer, "ERR CONFIG SET failed - %s", sentence);
        }
        return;
    }
    for (size_t i = 0; i < changes.kept_count; i++) {
        const struct slice name = slice_of_string(changes.kept[i].name);
        kept_set(node->front->redis, kept_find(name), changes.kept[i].value);
        audit_option(connection, name, slice_of_string(changes.kept[i].value), 0);
    }
    resp_status(writer, "OK");
}

/* ---- CONFIG REWRITE, CONFIG RESETSTAT ---- */

void cmd_config_resetstat(struct client_connection *connection, const struct resp_request *request,
                          const struct resp_writer *writer)
{
    (void)request;
    server_stats_reset(connection->node);
    resp_status(writer, "OK");
}

void cmd_config_rewrite(struct client_connection *connection, const struct resp_request *request,
                        const struct resp_writer *writer)
{
    (void)request;
    const struct kvapp_settings *settings = connection->node->options.settings;
    char sentence[SENTENCE_SIZE_MAX] = "";
    if (!search_option(connection->node, slice_of_string("config"), NULL).has_value) {
        resp_error(writer, "ERR The server is running without a config file");
    } else if (settings->save(settings->context, sentence, sizeof sentence) != 0) {
        resp_error(writer, "ERR Rewriting config file: %s", sentence);
    } else {
        resp_status(writer, "OK");
    }
}
