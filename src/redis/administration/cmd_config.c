/*
 * CONFIG, for the server that the client is connected to. It has three kinds of parameters:
 *
 * - Those of Redis that clients and tools ask for. Some are facts of kvapp, such as `databases`,
 *   others stand for an option, such as `maxmemory` for --memory-max, and for the rest the server
 *   only keeps what a client sets (kept_parameters.h).
 * - Settings of the whole cluster, which config_of_cluster.c changes.
 * - All other options of the server, under their own names (struct kvapp_settings).
 *
 * Parameter names are case-insensitive, as in Redis.
 */
#include "redis/administration/kept_parameters.h"
#include "redis/administration/parameters.h"
#include "redis/execute.h"
#include "server/connections/front.h"

#include "base/fixed_text.h"
#include "base/glob.h"
#include "config/option_table.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    NAME_SIZE_MAX = 64,
    CHANGES_SIZE = 16 * 1024, /* bytes of the values in one CONFIG SET */
    SENTENCE_SIZE_MAX = 1024,
};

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
    if (slice_is_word(search->name, setting->name)) {
        search->found = *setting;
        search->found.value = NULL;
        search->has_value = setting->value[0] != '\0';
        if (search->ret_value != NULL) {
            (void)snprintf(search->ret_value, PARAMETER_SIZE_MAX, "%s", setting->value);
        }
    }
}

static struct search search_option(const struct front *front, struct slice name, char *ret_value)
{
    const struct kvapp_settings *settings = front->options->settings;
    struct search search = {.name = name, .ret_value = ret_value};
    if (settings != NULL) {
        settings->list(settings->context, compare_option, &search);
    }
    return search;
}

static struct kvapp_setting find_option(const struct front *front, struct slice name)
{
    return search_option(front, name, NULL).found;
}

static const char *parameter_value(const struct front *front, const struct parameter *parameter,
                                   char text[PARAMETER_SIZE_MAX])
{
    text[0] = '\0';
    if (parameter->value != NULL) {
        return parameter->value;
    }
    if (parameter->format != NULL) {
        parameter->format(front, text);
        return text;
    }
    const struct slice name = slice_of_string(parameter->option);
    const struct option *option = option_find(name);
    if (option_has_number_field(option)) { /* Redis shows no units. */
        (void)snprintf(text, PARAMETER_SIZE_MAX, "%" PRIu64,
                       option_field_get(option, front->options));
    } else {
        (void)search_option(front, name, text);
    }
    return text;
}

/* ---- CONFIG GET ---- */

/* Each pattern is matched with each parameter. The names of all parameters fit. */
enum { PATTERNS_SIZE_MAX = 16 * 1024 };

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

static void cmd_config_get(const struct handler_call *call)
{
    const struct kvapp_settings *settings = call->front->options->settings;
    struct selection selection = {.count = 0};
    selection.writer =
        (struct resp_writer){.out = &selection.pairs, .version = call->writer->version};
    size_t size = 0;
    for (size_t i = 2; i < call->request->count; i++) {
        size += call->request->arguments[i].size + 1;
    }
    if (size > PATTERNS_SIZE_MAX) {
        resp_error(call->writer, "ERR the patterns can have at most %d bytes in total",
                   PATTERNS_SIZE_MAX);
        return;
    }
    for (size_t i = 2; i < call->request->count; i++) {
        const struct slice pattern = call->request->arguments[i];
        buf_put_u32(&selection.patterns, (uint32_t)pattern.size);
        for (size_t at = 0; at < pattern.size; at++) {
            const uint8_t letter = pattern.data[at];
            buf_put_u8(&selection.patterns,
                       letter >= 'A' && letter <= 'Z' ? (uint8_t)(letter + 'a' - 'A') : letter);
        }
    }
    const struct parameter *parameter;
    for (size_t i = 0; (parameter = parameter_at(i)) != NULL; i++) {
        char text[PARAMETER_SIZE_MAX];
        select_if_matching(&selection, parameter->name,
                           parameter_value(call->front, parameter, text));
    }
    for (enum setting_id id = 0; id < SETTINGS; id++) {
        if (find_parameter(slice_of_string(setting_name(id))) == NULL) {
            select_if_matching(&selection, setting_name(id), view_setting(call->front->node, id));
        }
    }
    const char *name;
    for (size_t i = 0; (name = kept_name(i)) != NULL; i++) {
        const char *value = kept_value(&call->front->redis->kept, i);
        select_if_matching(&selection, name, value);
        if (kept_old_name(i) != NULL) {
            select_if_matching(&selection, kept_old_name(i), value);
        }
    }
    if (settings != NULL) {
        settings->list(settings->context, select_option, &selection);
    }
    resp_map(call->writer, selection.count);
    buf_append_slice(call->writer->out, buf_slice(&selection.pairs));
    buf_done(&selection.pairs);
    buf_done(&selection.patterns);
}

/* ---- CONFIG SET ---- */

/* The options that one request changes, with their new values. */
struct changes {
    struct kvapp_setting settings[CONFIG_CHANGES_MAX];
    size_t count;
    struct kvapp_setting kept[CONFIG_CHANGES_MAX]; /* other parameters, for kept_set */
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
    CHECK(*count < CONFIG_CHANGES_MAX);
    if (value.size >= CHANGES_SIZE - changes->size) {
        return "the request is too large";
    }
    if (value.size > 0 && memchr(value.data, '\0', value.size) != NULL) {
        return "argument must not contain a zero byte";
    }
    char *text = changes->values + changes->size;
    text_copy(text, value.size + 1, value);
    changes->size += value.size + 1;
    settings[(*count)++] = (struct kvapp_setting){.name = name, .value = text};
    return NULL;
}

/* Whether a client's value is the current one. Facts may be spelled differently: NO, 512mb. */
static bool is_current(const struct parameter *parameter, struct slice value, const char *current)
{
    uint64_t bytes = 0;
    uint64_t current_bytes = 0;
    if (parameter->refusal == NULL) {
        return slice_equal_string(value, current);
    }
    return access_is_same_word(value, slice_of_string(current)) ||
           (setting_parse_memory(value, &bytes) &&
            setting_parse_memory(slice_of_string(current), &current_bytes) &&
            bytes == current_bytes);
}

/* Checks the new value of one of Redis's parameters. A fact may be set to what it is, since some
 * clients do that when they connect. Returns NULL, or what is wrong. */
static const char *change_parameter(const struct front *front, const struct parameter *parameter,
                                    struct slice value, struct changes *changes)
{
    char text[PARAMETER_SIZE_MAX];
    if (is_current(parameter, value, parameter_value(front, parameter, text))) {
        return NULL;
    }
    if (parameter->refusal != NULL) {
        return parameter->refusal;
    }
    if (parameter->option == NULL ||
        !find_option(front, slice_of_string(parameter->option)).at_run_time) {
        return "can't set immutable config";
    }
    const char *problem = parameter->parse(value, text);
    if (problem != NULL) {
        text_copy(changes->problem, sizeof changes->problem, slice_of_string(problem));
        return changes->problem;
    }
    return add_change(changes, changes->settings, &changes->count, parameter->option,
                      slice_of_string(text));
}

/* Checks the new value of a parameter that is only kept. Returns NULL, or what is wrong. */
static const char *change_kept(const struct front *front, size_t place, struct slice value,
                               struct changes *changes)
{
    char text[KEPT_SIZE_MAX];
    return kept_check(front, place, value, text, changes->problem)
               ? add_change(changes, changes->kept, &changes->kept_count, kept_name(place),
                            slice_of_string(text))
               : changes->problem;
}

static void put_failure(const struct resp_writer *writer, struct slice name, const char *problem)
{
    resp_error(writer, "ERR CONFIG SET failed (possibly related to argument '%.*s') - %s",
               SLICE_ARGS(name), problem);
}

/* Returns the name by which two names of the same option are equal, or NULL if it is unknown. */
static const char *target_of(const struct front *front, struct slice name)
{
    const struct parameter *parameter = find_parameter(name);
    if (parameter != NULL) {
        return parameter->option != NULL ? parameter->option : parameter->name;
    }
    if (setting_find(name) != SETTINGS) {
        return setting_name(setting_find(name));
    }
    if (kept_find(name) != KEPT_MAX) {
        return kept_name(kept_find(name));
    }
    return find_option(front, name).name;
}

/* Checks the names in the request. Returns false after it has appended an error. */
static bool check_names(const struct handler_call *call)
{
    const char *targets[CONFIG_CHANGES_MAX];
    const size_t count = (call->request->count - 2) / 2;
    if (call->request->count % 2 != 0 || count > CONFIG_CHANGES_MAX) {
        return WITH_ERROR(false, call->writer, "ERR syntax error");
    }
    for (size_t i = 0; i < count; i++) {
        const struct slice name = call->request->arguments[2 + 2 * i];
        targets[i] = target_of(call->front, name);
        if (targets[i] == NULL) {
            return WITH_ERROR(false, call->writer,
                              "ERR Unknown option or number of arguments for CONFIG SET - '%.*s'",
                              SLICE_ARGS(name));
        }
    }
    for (size_t i = 0; i < count; i++) {
        for (size_t other = 0; other < i; other++) {
            if (strcmp(targets[i], targets[other]) == 0) {
                put_failure(call->writer, call->request->arguments[2 + 2 * i],
                            "duplicate parameter");
                return false;
            }
        }
    }
    return true;
}

/* Collects the changes that the request asks for. Returns false after it has appended an error. */
static bool read_changes(const struct handler_call *call, struct changes *changes)
{
    const struct front *front = call->front;
    for (size_t i = 2; i < call->request->count; i += 2) {
        const struct slice name = call->request->arguments[i];
        const struct parameter *parameter = find_parameter(name);
        const struct kvapp_setting option = find_option(front, name);
        const char *problem = "can't set immutable config";
        if (parameter != NULL) {
            problem = change_parameter(front, parameter, call->request->arguments[i + 1], changes);
        } else if (setting_find(name) != SETTINGS) {
            problem = NULL; /* It has this value already: config_of_cluster.c. */
        } else if (kept_find(name) != KEPT_MAX) {
            problem = change_kept(front, kept_find(name), call->request->arguments[i + 1], changes);
        } else if (option.at_run_time) {
            problem = add_change(changes, changes->settings, &changes->count, option.name,
                                 call->request->arguments[i + 1]);
        }
        if (problem != NULL) {
            put_failure(call->writer, name, problem);
            return false;
        }
    }
    return true;
}

void cmd_config_set(const struct handler_call *call)
{
    struct front *front = call->front;
    const struct kvapp_settings *settings = front->options->settings;
    struct changes changes;
    changes.count = 0;
    changes.kept_count = 0;
    changes.size = 0;
    if (!check_names(call) || !read_changes(call, &changes)) {
        return;
    }
    char sentence[SENTENCE_SIZE_MAX] = "";
    const int err = changes.count == 0 ? 0
                                       : settings->change(settings->context, changes.settings,
                                                          changes.count, sentence, sizeof sentence);
    for (size_t i = 0; i < changes.count; i++) {
        audit_option(call->connection, slice_of_string(changes.settings[i].name),
                     slice_of_string(changes.settings[i].value), err);
    }
    if (err != 0) {
        const struct slice name = call->request->arguments[2];
        if (call->request->count == 4) {
            put_failure(call->writer, name, sentence);
        } else {
            resp_error(call->writer, "ERR CONFIG SET failed - %s", sentence);
        }
        return;
    }
    for (size_t i = 0; i < changes.kept_count; i++) {
        const struct slice name = slice_of_string(changes.kept[i].name);
        kept_set(front, kept_find(name), changes.kept[i].value);
        audit_option(call->connection, name, slice_of_string(changes.kept[i].value), 0);
    }
    resp_status(call->writer, "OK");
}

/* ---- CONFIG REWRITE, CONFIG RESETSTAT ---- */

static void cmd_config_resetstat(const struct handler_call *call)
{
    server_stats_reset(call->front);
    resp_status(call->writer, "OK");
}

static void cmd_config_rewrite(const struct handler_call *call)
{
    const struct kvapp_settings *settings = call->front->options->settings;
    char sentence[SENTENCE_SIZE_MAX] = "";
    if (!search_option(call->front, slice_of_string("config"), NULL).has_value) {
        resp_error(call->writer, "ERR The server is running without a config file");
    } else if (settings->save(settings->context, sentence, sizeof sentence) != 0) {
        resp_error(call->writer, "ERR Rewriting config file: %s", sentence);
    } else {
        resp_status(call->writer, "OK");
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "server"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("config|get"),
     .arity = -3,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.0.0",
     .complexity = "O(N), N patterns",
     .summary = "Returns the settings whose names match the patterns",
     .syntax = "{parameter}...",
     .redis = HANDLER(.execute = cmd_config_get)},
    {.name = WITH_DEFAULTS("config|resetstat"),
     .arity = 2,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .since = "2.0.0",
     .complexity = "O(1)",
     .summary = "Resets the statistics in INFO and LATENCY HISTOGRAM",
     .redis = HANDLER(.execute = cmd_config_resetstat)},
    {.name = WITH_DEFAULTS("config|rewrite"),
     .arity = 2,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.8.0",
     .complexity = "O(N), N settings",
     .summary = "Writes the current settings to the configuration file",
     .redis = HANDLER(.execute = cmd_config_rewrite)},
    {.name = WITH_DEFAULTS("config|set"),
     .arity = -4,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .since = "2.0.0",
     .complexity = "O(N), N settings",
     .summary = "Changes settings",
     .syntax = "{parameter value}...",
     .redis = HANDLER(.execute = cmd_config_set, .id = REDIS_CONFIG_SET)},
};

const struct command_rows redis_config_rows = COMMAND_ROWS(rows);
