/*
 * The command `config`: shows and changes the options of running servers.
 *
 * Each server has its own options, so a command goes to every data member, or only to the one that
 * --node-id names. A listing groups the servers that have the same value. Cluster-wide settings are
 * in the store, and one call reads or changes them. Redis's parameters, such as `save`, go over
 * Redis connections.
 */
#include "tools/shell/handlers.h"

#include "config/config_file.h"
#include "config/review.h"
#include "tools/shell/output_result.h"
#include "tools/shell/shard_admin/scope.h"
#include "tools/shell/table.h"

#include "base/fixed_text.h"
#include "base/glob.h"
#include "base/memory.h"
#include "store/records/settings.h"

#include <stdio.h>
#include <stdlib.h>

/* An option with a value that some servers have. */
struct row {
    char *name;
    char *value;
    bool at_run_time;
    uint32_t servers; /* a bit for each position in `peers` */
};

struct config_table {
    struct slice pattern;
    size_t server; /* the position of the server that replies now */
    struct row *rows;
    size_t count;
};

/* ---- the servers ---- */

/* Finds the servers that the command is for. */
static enum exit_status find_servers(struct cli *cli, const struct cli_call *call,
                                     struct kvapp_peers *ret_peers)
{
    const int status = kvapp_members(cli->client, ret_peers);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    const bool is_for_all = !options_typed(call->options, OPTION_NODE_ID);
    const uint64_t id = options_number(call->options, OPTION_NODE_ID);
    size_t count = 0;
    for (size_t i = 0; i < ret_peers->count; i++) {
        const struct kvapp_peer peer = ret_peers->at[i];
        if (is_for_all ? !peer.witness : peer.id == id) {
            ret_peers->at[count++] = peer;
        }
    }
    ret_peers->count = count;
    if (count > 0 && ret_peers->at[0].witness) {
        return output_usage(&cli->output,
                            "Error: node %llu is a witness, which cannot check permissions: edit "
                            "its configuration file, and reload or restart it",
                            (unsigned long long)id);
    }
    if (is_for_all || count > 0) {
        return EXIT_DONE;
    }
    return output_usage(&cli->output, "Error: the cluster has no node %llu",
                        (unsigned long long)id);
}

/* Notes what went wrong with one server. Returns the exit status for it. */
static enum exit_status note_error(struct cli *cli, const struct kvapp_peer *peer, int status,
                                   json_t *errors)
{
    json_t *sentence = output_json_text(kvapp_client_error(cli->client));
    output_add(errors, json_pack("{s:I, s:o}", "id", (json_int_t)peer->id, "error", sentence));
    return status == KV_ERR_NOT_FOUND || status == KV_ERR_INVALID ? EXIT_USAGE
                                                                  : output_exit_status(status);
}

static const char *error_text(const json_t *errors, size_t i)
{
    return json_string_value(json_object_get(json_array_get(errors, i), "error"));
}

/* Prints the error `i` with the ids of all servers that have it, unless an earlier server had it.
 */
static void print_error(FILE *out, const json_t *errors, size_t i)
{
    const char *text = error_text(errors, i);
    size_t same = 0;
    for (size_t j = 0; j < json_array_size(errors); j++) {
        const bool is_same = strcmp(error_text(errors, j), text) == 0;
        if (is_same && j < i) {
            return;
        }
        same += is_same;
    }
    (void)fprintf(out, "Error: node%s", same == 1 ? "" : "s");
    for (size_t j = i; j < json_array_size(errors); j++) {
        if (strcmp(error_text(errors, j), text) == 0) {
            (void)fprintf(
                out, "%s %lld", j == i ? "" : ",",
                (long long)json_integer_value(json_object_get(json_array_get(errors, j), "id")));
        }
    }
    (void)fprintf(out, ": %s\n", text);
}

static void print_errors(struct cli *cli, const json_t *errors)
{
    (void)fflush(cli->output.out);
    for (size_t i = 0; i < json_array_size(errors); i++) {
        print_error(cli->output.complaints, errors, i);
    }
}

/* Sends the command to one server as Redis's CONFIG. The caller frees *ret_link, which owns the
 * reply. */
static int call_redis(struct cli *cli, const struct cli_call *call, const char *address,
                      struct redis_link **ret_link, struct kvapp_reply *ret_reply)
{
    struct slice *words = memory_new(call->count + 1, sizeof *words);
    words[0] = slice_of_string("config");
    memcpy(words + 1, call->arguments, call->count * sizeof *words);
    *ret_link = redis_link_new(cli->client, address, 0);
    const int status = redis_link_call(*ret_link, 0, words, call->count + 1, ret_reply);
    free(words);
    return status;
}

/* ---- get ---- */

/* Prints the parameters of any server, or of that of --node-id, as Redis's CONFIG GET does. Returns
 * EXIT_NOT, without printing, if there are none. */
static enum exit_status get_from_redis(struct cli *cli, const struct cli_call *call,
                                       const struct kvapp_peers *peers)
{
    struct redis_link *link;
    struct kvapp_reply reply;
    const char *address =
        options_typed(call->options, OPTION_NODE_ID) ? peers->at[0].address : NULL;
    const int status = call_redis(cli, call, address, &link, &reply);
    const enum exit_status exit_status = status != 0 ? cli_show_error(cli, status)
                                         : output_result_is_empty(&reply)
                                             ? EXIT_NOT
                                             : output_result(&cli->output, &reply, NULL);
    redis_link_free(link);
    return exit_status;
}

static void add_option(void *context, const struct kvapp_option *option)
{
    struct config_table *table = context;
    const uint32_t server = (uint32_t)1 << table->server;
    if (!glob_matches(table->pattern, slice_of_string(option->name))) {
        return;
    }
    size_t at = 0;
    for (; at < table->count && strcmp(table->rows[at].name, option->name) <= 0; at++) {
        struct row *row = &table->rows[at];
        if (strcmp(row->name, option->name) == 0 && strcmp(row->value, option->value) == 0) {
            row->servers |= server;
            return;
        }
    }
    table->rows = memory_grow(table->rows, (table->count + 1) * sizeof *table->rows);
    memmove(&table->rows[at + 1], &table->rows[at], (table->count - at) * sizeof *table->rows);
    table->count++;
    table->rows[at] = (struct row){
        .name = memory_copy_string(option->name),
        .value = memory_copy_string(option->value),
        .at_run_time = option->at_run_time,
        .servers = server,
    };
}

static bool matches_setting(struct slice pattern)
{
    bool matches = false;
    for (size_t id = 0; id < CLUSTER_SETTINGS; id++) {
        matches |= glob_matches(pattern, slice_of_string(cluster_setting_name(id)));
    }
    return matches;
}

/* Adds the cluster-wide settings, as options of all servers. Returns the status of the call. */
static int add_settings(struct cli *cli, struct config_table *table, size_t server_count)
{
    const struct kvapp_word word = KVAPP_WORD("kv.settings");
    struct kvapp_reply reply = {0};
    const int status = kvapp_call(cli->client, &word, 1, &reply);
    size_t cursor = 0;
    struct kvapp_value name;
    struct kvapp_value value;
    if (status != 0 || !kvapp_reply_value(&reply, &cursor, &value)) {
        return status;
    }
    while (kvapp_reply_value(&reply, &cursor, &name) &&
           kvapp_reply_value(&reply, &cursor, &value)) {
        char texts[2][SETTING_SIZE_MAX];
        (void)snprintf(texts[0], sizeof texts[0], "%.*s", (int)name.size, (const char *)name.bytes);
        (void)snprintf(texts[1], sizeof texts[1], "%.*s", (int)value.size,
                       value.size == 0 ? "" : (const char *)value.bytes);
        const struct kvapp_option option = {
            .name = texts[0], .value = texts[1], .at_run_time = true};
        for (table->server = 0; table->server < server_count; table->server++) {
            add_option(table, &option);
        }
    }
    return 0;
}

static void free_table(struct config_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        free(table->rows[i].name);
        free(table->rows[i].value);
    }
    free(table->rows);
}

static void print_table(FILE *out, const struct config_table *table,
                        const struct kvapp_peers *peers)
{
    static const struct column columns[] = {
        {"OPTION", "name", COLUMN_TEXT},
        {"VALUE", "value", COLUMN_TEXT},
        {"CHANGES", "changes", COLUMN_TEXT},
        {"NODES", "nodes", COLUMN_TEXT},
        {0},
    };
    json_t *rows = json_array();
    for (const struct row *row = table->rows; row < table->rows + table->count; row++) {
        const bool is_shared = cluster_setting_find(slice_of_string(row->name)) != CLUSTER_SETTINGS;
        struct buf nodes = {0};
        for (size_t i = 0; i < peers->count && !is_shared; i++) {
            if ((row->servers >> i & 1) != 0) {
                buf_print(&nodes, "%s%llu", nodes.size == 0 ? "" : " ",
                          (unsigned long long)peers->at[i].id);
            }
        }
        output_add(rows,
                   json_pack("{s:o, s:o, s:s, s:o}", "name", output_json_text(row->name), "value",
                             json_string_nocheck(row->value[0] == '\0' ? "-" : row->value),
                             "changes", row->at_run_time ? "at once" : "restart", "nodes",
                             is_shared ? json_string("cluster") : table_cell(&nodes)));
    }
    table_print(out, columns, rows);
    json_decref(rows);
}

/* One object for each server, so that programs need not look for it in lists. */
static json_t *table_json(const struct config_table *table, const struct kvapp_peers *peers)
{
    json_t *array = json_array();
    for (size_t i = 0; i < peers->count; i++) {
        json_t *options = json_object();
        for (size_t j = 0; j < table->count; j++) {
            const struct row *row = &table->rows[j];
            if ((row->servers >> i & 1) != 0) {
                output_set(options, row->name, output_json_text(row->value));
            }
        }
        output_add(array, json_pack("{s:I, s:s, s:o}", "id", (json_int_t)peers->at[i].id, "address",
                                    peers->at[i].address, "options", options));
    }
    return array;
}

static enum exit_status run_get(struct cli *cli, const struct cli_call *call,
                                const struct kvapp_peers *peers)
{
    const struct slice pattern = call->count > 1 ? call->arguments[1] : slice_of_string("*");
    const struct option *named = config_file_option(pattern); /* such as memory_max */
    struct config_table table = {.pattern = named == NULL ? pattern : slice_of_string(named->name)};
    json_t *errors = json_array();
    enum exit_status worst = EXIT_DONE;
    for (size_t i = 0; call->count <= 2 && i < peers->count; i++) {
        table.server = i;
        const int status = kvapp_config_list(cli->client, peers->at[i].address, add_option, &table);
        if (status != 0) {
            const enum exit_status exit_status = note_error(cli, &peers->at[i], status, errors);
            worst = exit_status > worst ? exit_status : worst;
        }
    }
    /* The servers' own options are of use without a leader, too. */
    const int status = call->count <= 2 && matches_setting(table.pattern)
                           ? add_settings(cli, &table, peers->count)
                           : 0;
    if (status != 0 && table.count == 0) {
        json_decref(errors);
        return cli_show_error(cli, status);
    }
    const enum exit_status of_redis =
        worst == EXIT_DONE && table.count == 0 ? get_from_redis(cli, call, peers) : EXIT_NOT;
    if (of_redis != EXIT_NOT) {
        json_decref(errors);
        return of_redis;
    }
    if (status != 0 && !cli->output.json) {
        (void)fprintf(cli->output.complaints,
                      "Note: the cluster-wide settings could not be read: %s\n",
                      kvapp_client_error(cli->client));
    }
    if (cli->output.json) {
        output_json(&cli->output, json_pack("{s:o, s:O}", "servers", table_json(&table, peers),
                                            "errors", errors));
    } else {
        print_errors(cli, errors);
        if (table.count > 0) {
            print_table(cli->output.out, &table, peers);
        }
    }
    if (worst == EXIT_DONE && table.count == 0) {
        worst = EXIT_NOT;
        cli->output.has_missed = true;
        if (!cli->output.json) {
            (void)fprintf(cli->output.complaints,
                          "No option matches; '%sconfig get' lists all options\n",
                          output_program(&cli->output));
        }
    }
    json_decref(errors);
    free_table(&table);
    return worst;
}

/* ---- set, save ---- */

static int change(struct cli *cli, const struct cli_call *call, const char *address)
{
    if (call->count == 1) {
        return kvapp_config_save(cli->client, address);
    }
    if (call->count > 3 || config_file_option(call->arguments[1]) == NULL) {
        struct redis_link *link;
        struct kvapp_reply reply;
        const int status = call_redis(cli, call, address, &link, &reply);
        redis_link_free(link);
        /* For a mistyped name, the native request has the better error. */
        if (call->count > 3 || status == 0 ||
            strstr(kvapp_client_error(cli->client), "CONFIG SET failed") != NULL) {
            return status;
        }
    }
    const struct kvapp_option option = {
        .name = (const char *)call->arguments[1].data,
        .value = (const char *)call->arguments[2].data,
    };
    return kvapp_config_change(cli->client, address, &option, 1);
}

/* Changes or saves the options of each server. */
static enum exit_status run_change(struct cli *cli, const struct cli_call *call,
                                   const struct kvapp_peers *peers)
{
    json_t *errors = json_array();
    enum exit_status worst = EXIT_DONE;
    size_t changed = 0;
    for (size_t i = 0; i < peers->count; i++) {
        const int status = change(cli, call, peers->at[i].address);
        if (status == 0) {
            changed++;
            continue;
        }
        const enum exit_status exit_status = note_error(cli, &peers->at[i], status, errors);
        worst = exit_status > worst ? exit_status : worst;
    }
    if (cli->output.json) {
        output_json(&cli->output, json_pack("{s:b, s:I, s:O}", "ok", worst == EXIT_DONE, "servers",
                                            (json_int_t)changed, "errors", errors));
    } else {
        print_errors(cli, errors);
        if (changed > 0) {
            (void)fprintf(cli->output.out, "OK, on %zu server%s\n", changed,
                          changed == 1 ? "" : "s");
        }
    }
    json_decref(errors);
    return worst;
}

/* Sends the oldest call that changes the setting, as CONFIG SET does, so that it needs no higher
 * feature level than necessary. */
static int change_setting(struct cli *cli, size_t id, const char *value,
                          struct kvapp_reply *ret_reply)
{
    const char *name = cluster_setting_name(id);
    const struct kvapp_word last = {value, strlen(value)};
    if (name == setting_password_name) {
        const struct kvapp_word words[] = {KVAPP_WORD("acl"), KVAPP_WORD("setuser"),
                                           KVAPP_WORD("default"), KVAPP_WORD("resetpass"), last};
        return kvapp_call(cli->client, words, 5, ret_reply);
    }
    if (name == setting_notify_name) {
        const struct kvapp_word words[] = {KVAPP_WORD("kv.notify"), last};
        return kvapp_call(cli->client, words, 2, ret_reply);
    }
    const struct kvapp_word words[] = {KVAPP_WORD("kv.config"), {name, strlen(name)}, last};
    return kvapp_call(cli->client, words, 3, ret_reply);
}

/* Servers would not see the mistake, because they get a finished write. */
static bool is_doubtful(const struct option *option, struct slice value, const char *canonical,
                        char *error, size_t error_size)
{
    if (option == &option_table[OPTION_REQUIREPASS]) {
        const char *mistake = password_guessable(value);
        return mistake != NULL && EXPLAINED(true, error, error_size, "requirepass: %s", mistake);
    }
    struct options alone = {0};
    alone.values[option - option_table] =
        (struct option_value){.source = OPTION_CHANGED, .text = slice_of_string(canonical)};
    return review_tool(&alone, NULL, error, error_size) != 0;
}

static enum exit_status run_change_setting(struct cli *cli, const struct cli_call *call,
                                           const struct option *option, size_t server_count)
{
    if (options_typed(call->options, OPTION_NODE_ID)) {
        return output_usage(&cli->output, "Error: %s is a cluster-wide setting; omit --node-id",
                            option->name);
    }
    struct slice value = call->arguments[2];
    /* With -x, the line break of echo or of a file does not belong to the value. */
    while (value.size > 0 &&
           (value.data[value.size - 1] == '\n' || value.data[value.size - 1] == '\r')) {
        value.size--;
    }
    if (value.size == 0 && options_typed(call->options, OPTION_STDIN)) {
        return output_usage(&cli->output,
                            "Error: -x reads the value from standard input, which is empty");
    }
    const size_t id = cluster_setting_find(slice_of_string(option->name));
    char text[SETTING_SIZE_MAX];
    char problem[SETTING_PROBLEM_SIZE];
    if (!cluster_setting_parse(id, value, text, problem)) {
        return output_usage(&cli->output, "Error: %s: %s", option->name, problem);
    }
    char error[OPTIONS_ERROR_SIZE];
    if (is_doubtful(option, value, text, error, sizeof error)) {
        return output_usage(&cli->output, "Error: %s", error);
    }
    struct kvapp_reply reply = {0};
    const int status = change_setting(cli, id, text, &reply);
    if (status != 0) {
        const enum exit_status exit_status = cli_show_error(cli, status);
        (void)scope_change_is_spreading(cli, &reply);
        return exit_status;
    }
    if (cli->output.json) {
        output_json(&cli->output, json_pack("{s:b, s:I, s:[]}", "ok", 1, "servers",
                                            (json_int_t)server_count, "errors"));
    } else {
        (void)fputs("OK, for the whole cluster\n", cli->output.out);
    }
    return EXIT_DONE;
}

enum exit_status commands_config_run(struct cli *cli, const struct cli_call *call)
{
    const struct slice verb = call->arguments[0];
    const bool gets = slice_equal(verb, slice_of_string("get"));
    const bool sets =
        slice_equal(verb, slice_of_string("set")) && call->count >= 3 && call->count % 2 == 1;
    const bool saves = slice_equal(verb, slice_of_string("save")) && call->count == 1;
    if (!gets && !sets && !saves) {
        return cli_show_usage(cli, call->command);
    }
    struct kvapp_peers peers;
    const enum exit_status found = find_servers(cli, call, &peers);
    if (found != EXIT_DONE) {
        return found;
    }
    const struct option *option =
        sets && call->count == 3 ? config_file_option(call->arguments[1]) : NULL;
    if (option != NULL && option->is_cluster_wide) {
        return run_change_setting(cli, call, option, peers.count);
    }
    return gets ? run_get(cli, call, &peers) : run_change(cli, call, &peers);
}
