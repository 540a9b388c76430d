#include "tools/shell/shard_admin/scope.h"

#include "base/address_list.h"
#include "base/assert.h"
#include "base/number.h"
#include "config/config_file.h"
#include "tools/shell/data_commands/notes.h"
#include "tools/shell/handlers.h"
#include "tools/shell/status/shard_summary.h"

#include <stdlib.h>

enum scope {
    SCOPE_DEFAULT, /* the owner of its keys, or else the first shard in --cluster */
    SCOPE_MERGED,  /* all shards, through a server that merges their replies */
    SCOPE_ANY,     /* any shard that serves, since all give the same result */
    SCOPE_FIRST,   /* shard 0 */
    SCOPE_EACH,    /* all shards, one after the other */
    SCOPE_CHOSEN,  /* It needs --shard. */
};

/* What a command would damage if it took one shard for the whole cluster. */
enum changes {
    CHANGES_NOTHING, /* also the kill commands, which must not wait for the busy server */
    CHANGES_SERVERS, /* It works without a leader, so it must not wait for one. */
    CHANGES_CLUSTER,
};

/* ---- the table ---- */

/* The ids of the members repeat between shards. */
static enum scope of_config(const struct cli *cli, const struct cli_call *call)
{
    const bool sets_one = call->count == 3 && slice_is_word(call->arguments[0], "set");
    const struct option *option = sets_one ? config_file_option(call->arguments[1]) : NULL;
    (void)cli;
    if (option != NULL && option->is_cluster_wide) {
        return SCOPE_FIRST;
    }
    const bool has_id = call->options != NULL && options_typed(call->options, OPTION_NODE_ID);
    return has_id ? SCOPE_CHOSEN : SCOPE_EACH;
}

/* Each shard has its own log indexes. */
static enum scope of_void(const struct cli *cli, const struct cli_call *call)
{
    (void)cli;
    return call->count == 1 ? SCOPE_EACH : SCOPE_CHOSEN;
}

/* Session ids repeat between shards, so the wrong shard would answer for another client's write. */
static enum scope of_session(const struct cli *cli, const struct cli_call *call)
{
    uint64_t session = 0;
    return !number_parse_digits(call->arguments[0], &session) || session == 0 ||
                   shard_of_doubtful_write(cli->client, session) >= 0
               ? SCOPE_DEFAULT
               : SCOPE_CHOSEN;
}

/* The first row that matches applies. */
static const struct row {
    const char *name;
    const char *subcommand; /* NULL: any arguments; "": none */
    enum scope scope;
    enum changes changes;
    bool is_of_database; /* The row applies only in database 0. */
    bool needs_first; /* If shard 0 fails, the others are skipped. It has a migration's losses. */
    enum scope (*choose)(const struct cli *cli, const struct cli_call *call); /* replaces `scope` */
    /* With SCOPE_EACH: prints one text for all shards, instead of a section for each. */
    enum exit_status (*summarize)(struct cli *cli, const struct cli_call *call);
} rows[] = {
    {"status", .scope = SCOPE_EACH, .summarize = shard_summary_status},
    {"health", .scope = SCOPE_EACH, .summarize = shard_summary_health},
    {"top", .scope = SCOPE_EACH, .summarize = top_run_on_all_shards},
    {"upgrade", "", .scope = SCOPE_EACH},
    {"upgrade", "finish", .scope = SCOPE_EACH, .changes = CHANGES_CLUSTER},
    {"snapshot", "", .scope = SCOPE_EACH, .changes = CHANGES_SERVERS},
    {"snapshot", "compact", .scope = SCOPE_EACH, .changes = CHANGES_SERVERS},
    {"kv.backup", "forget", .scope = SCOPE_EACH, .changes = CHANGES_CLUSTER},
    {"quarantine", "void", .choose = of_void, .changes = CHANGES_SERVERS},
    {"config", "get", .choose = of_config},
    {"config", "set", .choose = of_config, .changes = CHANGES_SERVERS},
    {"config", "save", .choose = of_config, .changes = CHANGES_SERVERS},
    {"member", "list", .scope = SCOPE_EACH},
    {"member", .scope = SCOPE_CHOSEN, .changes = CHANGES_CLUSTER},
    {"leader", .scope = SCOPE_CHOSEN, .changes = CHANGES_CLUSTER},
    {"failover", .scope = SCOPE_CHOSEN, .changes = CHANGES_CLUSTER},
    {"kv.follow", "abandon", .scope = SCOPE_EACH, .changes = CHANGES_CLUSTER},
    {"kv.follow", "release", .scope = SCOPE_EACH, .changes = CHANGES_CLUSTER},
    {"kv.follow", "stop", .scope = SCOPE_EACH, .changes = CHANGES_CLUSTER, .needs_first = true},
    {"kv.follow", .scope = SCOPE_CHOSEN, .changes = CHANGES_CLUSTER},
    {"kv.following", .scope = SCOPE_EACH},
    {"kv.losses", .scope = SCOPE_EACH},
    {"kv.skiplosses", .scope = SCOPE_EACH, .changes = CHANGES_CLUSTER},
    {"outcome", .choose = of_session},
    {"cancel", .choose = of_session, .changes = CHANGES_CLUSTER},

    {"dbsize", .scope = SCOPE_EACH, .is_of_database = true},
    {"flushdb", .scope = SCOPE_EACH, .is_of_database = true, .changes = CHANGES_CLUSTER},
    {"delete-range", .scope = SCOPE_EACH, .is_of_database = true, .changes = CHANGES_CLUSTER},
    {"flushall", .scope = SCOPE_EACH, .changes = CHANGES_CLUSTER},
    {"swapdb", .scope = SCOPE_FIRST},
    {"keys", .scope = SCOPE_MERGED, .is_of_database = true},
    {"scan", .scope = SCOPE_MERGED, .is_of_database = true},
    {"randomkey", .scope = SCOPE_MERGED, .is_of_database = true},
    {"function", "dump", .scope = SCOPE_CHOSEN},
    {"function", "kill", .scope = SCOPE_CHOSEN},
    {"function", "list", .scope = SCOPE_EACH},
    {"function", "stats", .scope = SCOPE_EACH},
    {"function", "help", .scope = SCOPE_ANY},
    {"function", .scope = SCOPE_EACH, .changes = CHANGES_CLUSTER},
    {"script", "kill", .scope = SCOPE_CHOSEN},
    {"script", "exists", .scope = SCOPE_EACH},
    {"script", "help", .scope = SCOPE_ANY},
    {"script", .scope = SCOPE_EACH, .changes = CHANGES_CLUSTER},

    {"acl", "list", .scope = SCOPE_ANY},
    {"acl", "getuser", .scope = SCOPE_ANY},
    {"acl", "whoami", .scope = SCOPE_ANY},
    {"ping", .scope = SCOPE_ANY},
    {"echo", .scope = SCOPE_ANY},
    {"publish", .scope = SCOPE_ANY},
    {"cluster", .scope = SCOPE_ANY},
    {"command", .scope = SCOPE_ANY},
    {"module", .scope = SCOPE_ANY},
};

static bool matches(const struct row *row, const struct cli_call *call)
{
    if (strcmp(row->name, call->command->name) != 0 || row->subcommand == NULL) {
        return strcmp(row->name, call->command->name) == 0;
    }
    return call->count == 0 ? row->subcommand[0] == '\0'
                            : slice_is_word(call->arguments[0], row->subcommand);
}

/* Returns NULL if no row applies. */
static const struct row *row_of(const struct cli *cli, const struct cli_call *call)
{
    if (cli->connection == NULL || scope_is_chosen(cli)) {
        return NULL;
    }
    for (const struct row *row = rows; row < rows + sizeof rows / sizeof rows[0]; row++) {
        if (matches(row, call)) {
            return row->is_of_database && cli->keyspace != 0 ? NULL : row;
        }
    }
    return NULL;
}

static enum scope scope_of(const struct cli *cli, const struct cli_call *call)
{
    const struct row *row = row_of(cli, call);
    return row == NULL ? SCOPE_DEFAULT : row->choose != NULL ? row->choose(cli, call) : row->scope;
}

/* ---- what the cluster is ---- */

bool scope_is_chosen(const struct cli *cli)
{
    return cli->connection != NULL && cli->connection->options.has_shard;
}

static bool lists_shards(const struct cli *cli)
{
    return cli->connection != NULL &&
           address_list_count_shards(cli->connection->options.cluster) > 1;
}

enum shard_presence scope_discover(struct cli *cli)
{
    struct shard_discovery *found = &cli->shards.found;
    if (found->presence != SHARDS_NONE && !shard_directory_is_confirmed(cli->client)) {
        *found = shard_discover(cli->client);
    }
    return shard_known_directory(cli->client) != NULL ? SHARDS_PRESENT : found->presence;
}

enum shard_presence scope_discover_again(struct cli *cli)
{
    struct shard_discovery *found = &cli->shards.found;
    const bool is_known =
        found->presence == SHARDS_NONE || shard_directory_is_confirmed(cli->client);
    const struct shard_discovery fresh = shard_discover(cli->client);
    if (!is_known || fresh.presence != SHARDS_UNKNOWN) {
        *found = fresh;
    }
    return shard_known_directory(cli->client) != NULL ? SHARDS_PRESENT : found->presence;
}

struct kvapp_client *scope_serving_client(struct cli *cli)
{
    struct shard_discovery *found = &cli->shards.found;
    struct kvapp_client *client = NULL;
    if (!lists_shards(cli) || scope_is_chosen(cli)) {
        return NULL;
    }
    if (!found->has_leader) {
        *found = shard_discover(cli->client);
    }
    return found->has_leader && kvapp_shard_client(cli->client, found->responder, &client) == 0
               ? client
               : NULL;
}

/* A command retries while the servers start or are slow. If it changes something, the discovery
 * must wait as long, or the command would reach a shard that the discovery has missed. */
static enum shard_presence discover_for(struct cli *cli, const struct cli_call *call)
{
    const enum shard_presence presence = scope_discover_again(cli);
    const enum changes changes = row_of(cli, call)->changes;
    struct shard_discovery *found = &cli->shards.found;
    if (presence != SHARDS_UNKNOWN || changes == CHANGES_NOTHING ||
        (changes == CHANGES_SERVERS && !found->has_timed_out)) {
        return presence;
    }
    const struct shard_discovery second = shard_discover_patiently(cli->client);
    if (second.presence != SHARDS_UNKNOWN) {
        *found = second;
    }
    return second.presence;
}

static bool is_sharded(enum shard_presence presence)
{
    return presence == SHARDS_PRESENT || presence == SHARDS_UNASSEMBLED;
}

static bool has_shards(struct cli *cli)
{
    return lists_shards(cli) || is_sharded(scope_discover(cli));
}

bool scope_change_is_spreading(struct cli *cli, const struct kvapp_reply *failure)
{
    struct kvapp_client *first = cli->client;
    struct kvapp_reply outcome;
    if (failure->status != KV_ERR_OUTCOME_UNKNOWN || failure->session == 0 ||
        cli->connection == NULL ||
        (!scope_is_chosen(cli) &&
         (scope_discover(cli) != SHARDS_PRESENT || kvapp_shard_client(first, 0, &first) != 0))) {
        return false;
    }
    const int status = kvapp_outcome(first, failure->session, failure->sequence, &outcome);
    if (status != 0 && status != KV_ERR_RESULT_GONE) {
        return false;
    }
    notes_warn(cli,
               "shard 0 has applied the change, but not every shard has confirmed it. A shard that "
               "is down gets it when it returns; '%shealth' shows which one that is",
               output_program(&cli->output));
    return true;
}

/* ---- running ---- */

static enum exit_status ask_for_shard(struct cli *cli, const char *what)
{
    return output_usage(&cli->output,
                        "Error: the cluster has shards, and %s applies to only one of them: %s "
                        "--shard N; '%sshard list' shows the shards",
                        what, cli->output.program == NULL ? "start the shell with" : "add",
                        output_program(&cli->output));
}

enum exit_status scope_require_shard(struct cli *cli, const char *what)
{
    return cli->connection == NULL || scope_is_chosen(cli) || !has_shards(cli)
               ? EXIT_DONE
               : ask_for_shard(cli, what);
}

enum exit_status scope_admit_queued(struct cli *cli, const struct cli_call *call)
{
    const enum scope scope = scope_of(cli, call);
    char what[64];
    (void)snprintf(what, sizeof what, "%s in a transaction", call->command->name);
    const bool needs_shard =
        (scope == SCOPE_MERGED || scope == SCOPE_EACH || scope == SCOPE_CHOSEN) &&
        (lists_shards(cli) || is_sharded(discover_for(cli, call)));
    return needs_shard ? ask_for_shard(cli, what) : EXIT_DONE;
}

/* The servers may have returned just after the discovery gave up. */
static enum exit_status check_afterwards(struct cli *cli, enum exit_status exit_status,
                                         const char *advice)
{
    if (exit_status != EXIT_DONE || !has_shards(cli)) {
        return exit_status;
    }
    notes_warn(cli,
               "the servers were slow to reply, so this has covered only one of the shards; %s",
               advice);
    return EXIT_NO_ANSWER;
}

static enum exit_status run_chosen(struct cli *cli, const struct cli_call *call)
{
    char what[64];
    const bool has_id = options_typed(call->options, OPTION_NODE_ID);
    (void)snprintf(what, sizeof what, "this %s command", call->command->name);
    const enum shard_presence presence =
        lists_shards(cli) ? SHARDS_PRESENT : discover_for(cli, call);
    if (is_sharded(presence)) {
        return ask_for_shard(cli, has_id ? "--node-id" : what);
    }
    if (presence == SHARDS_NONE || row_of(cli, call)->changes == CHANGES_NOTHING) {
        return call->command->run(cli, call);
    }
    return cli_is_interrupted(cli)
               ? EXIT_NO_ANSWER
               : check_afterwards(
                     cli, call->command->run(cli, call),
                     "check that the servers in --cluster are the shard that you meant");
}

static enum exit_status run_on_any(struct cli *cli, const struct cli_call *call)
{
    if (scope_serving_client(cli) == NULL) {
        return call->command->run(cli, call);
    }
    const enum exit_status exit_status = each_shard_run_one(cli, cli->shards.found.responder, call);
    cli->shards.found.has_leader = exit_status != EXIT_NO_ANSWER;
    return exit_status;
}

/* Servers that were too slow for the discovery may have replied to the command after all. */
static enum exit_status run_undecided(struct cli *cli, const struct cli_call *call)
{
    const bool was_slow = cli->shards.found.has_timed_out;
    const bool is_change = row_of(cli, call)->changes != CHANGES_NOTHING;
    if (is_change && cli_is_interrupted(cli)) {
        return EXIT_NO_ANSWER;
    }
    cli->shards.waited_ms = was_slow ? shard_discovery_wait_ms(cli->client) : 0;
    const enum exit_status exit_status = call->command->run(cli, call);
    cli->shards.waited_ms = 0;
    return was_slow || is_change
               ? check_afterwards(cli, exit_status, "run it again, or list all shards in --cluster")
               : exit_status;
}

/* --cluster may lack the shards of later splits, so a change waits for a server's directory. */
static enum exit_status run_on_all_known(struct cli *cli, const struct cli_call *call)
{
    uint32_t count = 0;
    const struct row *row = row_of(cli, call);
    if (row->summarize != NULL && !cli->output.json) {
        return row->summarize(cli, call);
    }
    const bool may_guess =
        shard_directory_is_confirmed(cli->client) || row->changes != CHANGES_CLUSTER;
    const int status = may_guess ? 0 : kvapp_shard_count(cli->client, &count);
    return status == 0 ? each_shard_run(cli, call) : cli_show_error(cli, status);
}

static enum exit_status run_on_each(struct cli *cli, const struct cli_call *call)
{
    switch (discover_for(cli, call)) {
    case SHARDS_PRESENT:
        return run_on_all_known(cli, call);
    case SHARDS_UNASSEMBLED:
        notes_warn(cli, "these servers belong to a shard that is not assembled, so this covers "
                        "only that shard; list all shards, as in --cluster A,B,C/D,E,F");
        return call->command->run(cli, call);
    case SHARDS_UNKNOWN:
        return run_undecided(cli, call);
    default:
        return call->command->run(cli, call);
    }
}

/* The error has named `outcome` and `cancel`, which need the shard. */
static enum exit_status run_by_keys(struct cli *cli, const struct cli_call *call)
{
    const enum exit_status exit_status = call->command->run(cli, call);
    const bool may_be_unknown =
        exit_status == EXIT_NO_ANSWER && cli->output.program != NULL && !scope_is_chosen(cli);
    const int shard = may_be_unknown ? shard_of_doubtful_write(cli->client, 0) : -1;
    if (shard >= 0) {
        notes_print(cli, "the write went to shard %d, so outcome and cancel need --shard %d", shard,
                    shard);
    }
    return exit_status;
}

enum exit_status scope_run(struct cli *cli, const struct cli_call *call)
{
    switch (scope_of(cli, call)) {
    case SCOPE_ANY:
        return run_on_any(cli, call);
    case SCOPE_FIRST:
        return scope_discover(cli) == SHARDS_PRESENT ? each_shard_run_one(cli, 0, call)
                                                     : call->command->run(cli, call);
    case SCOPE_EACH:
        return run_on_each(cli, call);
    case SCOPE_CHOSEN:
        return run_chosen(cli, call);
    default:
        return run_by_keys(cli, call);
    }
}

/* ---- each shard in turn ---- */

enum exit_status each_shard_run_one(struct cli *cli, unsigned shard, const struct cli_call *call)
{
    struct kvapp_client *const root = cli->client;
    struct cli_connection *const connection = cli->connection;
    struct redis_link *const redis = cli->redis;
    const unsigned keyspace = cli->keyspace;
    const int status = kvapp_shard_client(root, shard, &cli->client);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    struct cli_connection of_shard = *connection;
    of_shard.options.has_shard = true;
    of_shard.options.shard = shard;
    cli->connection = &of_shard;
    cli->redis = cli->shards.links[shard];
    cli->keyspace = 0; /* the only one that every shard has */
    client_select(cli->client, 0);

    const enum exit_status exit_status = call->command->run(cli, call);

    cli->shards.links[shard] = cli->redis;
    cli->client = root;
    cli->connection = connection;
    cli->redis = redis;
    cli->keyspace = keyspace;
    return exit_status;
}

static enum exit_status run_as_text(struct cli *cli, unsigned shard, const struct cli_call *call)
{
    (void)fprintf(cli->output.out, "%sShard %u:\n", shard == 0 ? "" : "\n", shard);
    (void)fflush(cli->output.out);
    const enum exit_status exit_status = each_shard_run_one(cli, shard, call);
    (void)fflush(cli->output.out);
    return exit_status;
}

static enum exit_status run_as_json(struct cli *cli, unsigned shard, const struct cli_call *call,
                                    json_t *array)
{
    FILE *const out = cli->output.out;
    char *text = NULL;
    size_t size = 0;
    cli->output.out = open_memstream(&text, &size);
    CHECK(cli->output.out != NULL);
    const enum exit_status exit_status = each_shard_run_one(cli, shard, call);
    CHECK(fclose(cli->output.out) == 0);
    cli->output.out = out;
    json_t *object = json_pack("{s:i}", "shard", (int)shard);
    json_t *printed = json_loadb(text, size, JSON_ALLOW_NUL | JSON_DISABLE_EOF_CHECK, NULL);
    (void)json_object_update(object, printed); /* An interrupted command may print nothing. */
    output_add(array, object);
    json_decref(printed);
    free(text);
    return exit_status;
}

/* Errors go to another stream than the headings, so this names their shards. */
static void print_failed(struct cli *cli, uint32_t failed)
{
    FILE *out = cli->output.complaints;
    (void)fprintf(out, "\nNot OK: shard%s", (failed & (failed - 1)) != 0 ? "s" : "");
    for (unsigned shard = 0, printed = 0; shard < SHARDS_MAX; shard++) {
        if ((failed >> shard & 1) != 0) {
            (void)fprintf(out, "%s %u", printed++ == 0 ? "" : ",", shard);
        }
    }
    (void)fputc('\n', out);
}

enum exit_status each_shard_run(struct cli *cli, const struct cli_call *call)
{
    const size_t count = shard_known_directory(cli->client)->count;
    struct output *output = &cli->output;
    json_t *array = json_array();
    enum exit_status worst = EXIT_DONE;
    uint32_t failed = 0;
    size_t missed = 0;
    cli->shards.is_one_of_all = true;
    const bool needs_first = row_of(cli, call)->needs_first;
    for (unsigned shard = 0; shard < count && !(needs_first && (failed & 1) != 0); shard++) {
        output->has_missed = false;
        const enum exit_status exit_status = cli_is_interrupted(cli) ? EXIT_NO_ANSWER
                                             : output->json ? run_as_json(cli, shard, call, array)
                                                            : run_as_text(cli, shard, call);
        if (exit_status == EXIT_NOT && output->has_missed) {
            missed++;
        } else if (exit_status != EXIT_DONE) {
            failed |= 1U << shard;
            worst = exit_status > worst ? exit_status : worst;
        }
    }
    cli->shards.is_one_of_all = false;
    output->has_missed = missed == count;
    worst = missed == count ? EXIT_NOT : worst;
    if (output->json) {
        output_json(output, json_pack("{s:b, s:O}", "ok", worst == EXIT_DONE, "shards", array));
    } else if (failed != 0) {
        print_failed(cli, failed);
    }
    json_decref(array);
    return worst;
}
