#include "redis/administration/parameters.h"

#include "redis/large_requests/large.h"
#include "server/connections/front.h"

#include "store/values/events.h"

#include <inttypes.h>
#include <stdio.h>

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

static void format_log_level(const struct front *front, char ret_value[PARAMETER_SIZE_MAX])
{
    size_t at = 0;
    while (log_levels[at].level != front->options->log_level) {
        at++;
        CHECK(at < LOG_LEVELS);
    }
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%s", log_levels[at].name);
}

static const char *parse_log_level(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    for (size_t i = 0; i < LOG_LEVELS; i++) {
        if (slice_is_word(value, log_levels[i].name)) {
            (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%s", log_levels[i].option_value);
            return NULL;
        }
    }
    return "argument(s) must be one of the following: debug, verbose, notice, warning";
}

/* ---- numbers ---- */

/* Redis counts its main thread, too. */
static void format_io_threads(const struct front *front, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%zu", io_threads_count(front->io) + 1);
}

static void format_memory(const struct front *front, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRIu64, view_memory(front->node).max);
}

static const char *parse_memory(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    uint64_t bytes = 0;
    if (!setting_parse_memory(value, &bytes)) {
        return "argument must be a memory value";
    }
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRIu64, bytes);
    return NULL;
}

static const char *parse_backlog_size(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    const char *problem = parse_memory(value, ret_value);
    return problem == NULL && strcmp(ret_value, "0") == 0
               ? "argument must be between 1 and 9223372036854775807 inclusive"
               : problem;
}

/* The option may say `auto`. */
static void format_directory(const struct front *front, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%s", front->config->data_dir);
}

static void format_slowlog_time(const struct front *front, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRId64, front->options->slowlog_us);
}

static const char *parse_integer(struct slice value, int64_t min, int64_t max, int64_t factor,
                                 char ret_value[PARAMETER_SIZE_MAX])
{
    const struct setting_syntax syntax = {SYNTAX_NUMBER, .min = min, .max = max};
    struct setting setting;
    if (!setting_parse_as(&syntax, value, &setting, ret_value)) {
        return ret_value;
    }
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRId64, setting.number * factor);
    return NULL;
}

static const char *parse_number(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    return parse_integer(value, 0, INT64_MAX, 1, ret_value);
}

static const char *parse_number_or_minus_one(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    return parse_integer(value, -1, INT64_MAX, 1, ret_value);
}

static const char *parse_clients_max(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    const char *problem = parse_integer(value, 0, INT64_MAX, 1, ret_value);
    return problem != NULL || strcmp(ret_value, "0") != 0
               ? problem
               : "argument must be between 1 and 4294967295 inclusive";
}

static void format_clients_max(const struct front *front, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%zu", front->clients->count_max);
}

static void format_client_timeout(const struct front *front, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%" PRIu64,
                   (front->options->client_timeout_ms + 999) / 1000); /* 0 would mean never. */
}

static const char *parse_client_timeout(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    return parse_integer(value, 0, INT32_MAX, 1000, ret_value);
}

static const char *parse_text(struct slice value, char ret_value[PARAMETER_SIZE_MAX])
{
    if (value.size >= PARAMETER_SIZE_MAX) {
        return "argument is too long";
    }
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%.*s", SLICE_ARGS(value));
    return NULL;
}

static void format_port(const struct front *front, char ret_value[PARAMETER_SIZE_MAX])
{
    const char *colon = strrchr(front->config->client_address, ':');
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%s", colon == NULL ? "" : colon + 1);
}

/* ---- the parameters of Redis ---- */

STATIC_CHECK(DATABASES == 16, "that is the value of databases");

static void format_notify(const struct front *front, char ret_value[PARAMETER_SIZE_MAX])
{
    struct buf letters = {0};
    event_classes_format(kv_notify(view_keys(front->node)), &letters);
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%.*s", SLICE_ARGS(letters));
    buf_done(&letters);
}

static void format_request_size(const struct front *front, char ret_value[PARAMETER_SIZE_MAX])
{
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%zu", front->memory->request_limit);
}

/* Only the hash of a password is known. */
static void format_password(const struct front *front, char ret_value[PARAMETER_SIZE_MAX])
{
    const struct account *account = accounts_default(&front->users->accounts);
    const bool has_none = (account->user->flags & USER_NO_PASSWORD) != 0;
    (void)snprintf(ret_value, PARAMETER_SIZE_MAX, "%s", has_none ? "" : "(redacted)");
}

static const struct parameter parameters[] = {
    {"acl-pubsub-default", .value = "resetchannels",
     .refusal =
         "new users have no channel permissions. Grant them with `ACL SETUSER name allchannels`"},
    {"aclfile", .value = "",
     .refusal = "users are replicated with the data. Change them with ACL SETUSER"},
    {"client-query-buffer-limit", .format = format_request_size,
     .refusal = "the limit is derived from the server's free memory, up to 512 MiB"},
    {"daemonize", .value = "no"},
    {"databases", .value = "16"},
    {"dir", .format = format_directory, .option = "data-dir"},
    {"io-threads", .format = format_io_threads,
     .refusal = "start the server with --network-threads"},
    {"latency-monitor-threshold", .option = "latency-monitor-threshold", .parse = parse_number},
    {"loglevel", .format = format_log_level, .option = "log-level", .parse = parse_log_level},
    {"maxclients", .format = format_clients_max, .option = "clients-max",
     .parse = parse_clients_max},
    {"maxmemory", .format = format_memory, .option = "memory-max", .parse = parse_memory},
    {"notify-keyspace-events", .format = format_notify},
    {"port", .format = format_port,
     .refusal = "start the server with a different --bind or --client-port-offset"},
    {"repl-backlog-size", .option = "repl-backlog-size", .parse = parse_backlog_size},
    {"requirepass", .format = format_password},
    {"search-default-scorer", .value = "BM25STD", .refusal = "pass SCORER with each query"},
    {"search-min-prefix", .value = "1", .refusal = "a prefix of any length finds all its matches"},
    {"search-min-stem-len", .value = "4", .refusal = "use NOSTEM or VERBATIM to disable stemming"},
    {"search-on-timeout", .value = "fail", .refusal = "kvapp never returns partial results"},
    {"slowlog-log-slower-than", .format = format_slowlog_time, .option = "slowlog-log-slower-than",
     .parse = parse_number_or_minus_one},
    {"slowlog-max-len", .option = "slowlog-max-len", .parse = parse_number},
    {"timeout", .format = format_client_timeout, .option = "client-timeout",
     .parse = parse_client_timeout},
    {"tls-ca-cert-file", .option = "tls-ca", .parse = parse_text},
    {"tls-cert-file", .option = "tls-cert", .parse = parse_text},
    {"tls-key-file", .option = "tls-key", .parse = parse_text},
    {"tracking-table-max-keys", .option = "tracking-table-max-keys", .parse = parse_number},
};

enum { PARAMETERS = sizeof parameters / sizeof parameters[0] };

const struct parameter *parameter_at(size_t index)
{
    return index < PARAMETERS ? &parameters[index] : NULL;
}

const struct parameter *find_parameter(struct slice name)
{
    for (size_t i = 0; i < PARAMETERS; i++) {
        if (slice_is_word(name, parameters[i].name)) {
            return &parameters[i];
        }
    }
    return NULL;
}
