#include "tools/shell/shards/scope.h"

#include "base/address_list.h"
#include "base/number.h"
#include "config/config_file.h"
#include "tools/shell/redis/notes.h"
#include "tools/shell/shards/each_shard.h"

enum scope {
    SCOPE_DEFAULT, /* the owner of its keys, or else the first shard in --cluster */
    SCOPE_ANY,     /* any shard that serves, since all give the same result */
    SCOPE_FIRST,   /* shard 0 */
    SCOPE_EACH,    /* all shards, one after the other */
    SCOPE_CHOSEN,  /* It needs --shard. */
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
    bool is_of_database; /* The row applies only in database 0. */
    enum scope (*choose)(const struct cli *cli, const struct cli_call *call); /* replaces `scope` */
} rows[] = {
    {"status", .scope = SCOPE_EACH},
    {"health", .scope = SCOPE_EACH},
    {"top", .scope = SCOPE_EACH},
    {"upgrade", "", .scope = SCOPE_EACH},
    {"upgrade", "finish", .scope = SCOPE_EACH},
    {"snapshot", "", .scope = SCOPE_EACH},
    {"snapshot", "compact", .scope = SCOPE_EACH},
    {"kv.backup", "forget", .scope = SCOPE_EACH},
    {"quarantine", "void", .choose = of_void},
    {"config", "get", .choose = of_config},
    {"config", "set", .choose = of_config},
    {"config", "save", .choose = of_config},
    {"member", "list", .scope = SCOPE_EACH},
    {"member", .scope = SCOPE_CHOSEN},
    {"leader", .scope = SCOPE_CHOSEN},
    {"failover", .scope = SCOPE_CHOSEN},
    {"kv.follow", "stop", .scope = SCOPE_EACH},
    {"kv.follow", .scope = SCOPE_CHOSEN},
    {"kv.following", .scope = SCOPE_EACH},
    {"outcome", .choose = of_session},
    {"cancel", .choose = of_session},

    {"dbsize", .scope = SCOPE_EACH, .is_of_database = true},
    {"flushdb", .scope = SCOPE_EACH, .is_of_database = true},
    {"delete-range", .scope = SCOPE_EACH, .is_of_database = true},
    {"flushall", .scope = SCOPE_EACH},
    {"swapdb", .scope = SCOPE_FIRST},
    {"keys", .scope = SCOPE_CHOSEN, .is_of_database = true},
    {"randomkey", .scope = SCOPE_CHOSEN, .is_of_database = true},
    {"function", "dump", .scope = SCOPE_CHOSEN},
    {"function", "kill", .scope = SCOPE_CHOSEN},
    {"function", "help", .scope = SCOPE_ANY},
    {"function", .scope = SCOPE_EACH},
    {"script", "kill", .scope = SCOPE_CHOSEN},
    {"script", "help", .scope = SCOPE_ANY},
    {"script", .scope = SCOPE_EACH},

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

static enum scope scope_of(const struct cli *cli, const struct cli_call *call)
{
    if (cli->connection == NULL || scope_is_chosen(cli)) {
        return SCOPE_DEFAULT;
    }
    for (const struct row *row = rows; row < rows + sizeof rows / sizeof rows[0]; row++) {
        if (matches(row, call)) {
            return row->is_of_database && cli->keyspace != 0 ? SCOPE_DEFAULT
                   : row->choose != NULL                     ? row->choose(cli, call)
                                                             : row->scope;
        }
    }
    return SCOPE_DEFAULT;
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

static bool has_shards(struct cli *cli)
{
    if (lists_shards(cli)) {
        return true;
    }
    const enum shard_presence presence = scope_discover(cli);
    return presence == SHARDS_PRESENT || presence == SHARDS_UNASSEMBLED;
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

enum exit_status scope_require_shard(struct cli *cli, const char *what)
{
    if (cli->connection == NULL || scope_is_chosen(cli) || !has_shards(cli)) {
        return EXIT_DONE;
    }
    return output_usage(&cli->output,
                        "Error: the cluster has shards, and %s applies to only one of them: %s "
                        "--shard N; '%sshard list' shows the shards",
                        what, cli->output.program == NULL ? "start the shell with" : "add",
                        output_program(&cli->output));
}

enum exit_status scope_admit_queued(struct cli *cli, const struct cli_call *call)
{
    const enum scope scope = scope_of(cli, call);
    char what[64];
    (void)snprintf(what, sizeof what, "%s in a transaction", call->command->name);
    return scope == SCOPE_EACH || scope == SCOPE_CHOSEN ? scope_require_shard(cli, what)
                                                        : EXIT_DONE;
}

static enum exit_status run_chosen(struct cli *cli, const struct cli_call *call)
{
    char what[64];
    const bool has_id = options_typed(call->options, OPTION_NODE_ID);
    (void)snprintf(what, sizeof what, "this %s command", call->command->name);
    const enum exit_status exit_status = scope_require_shard(cli, has_id ? "--node-id" : what);
    return exit_status != EXIT_DONE ? exit_status : call->command->run(cli, call);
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
    cli->shards.waited_ms = was_slow ? shard_discovery_wait_ms(cli->client) : 0;
    const enum exit_status exit_status = call->command->run(cli, call);
    cli->shards.waited_ms = 0;
    if (was_slow && exit_status == EXIT_DONE && has_shards(cli)) {
        notes_warn(cli, "the servers were slow to reply, so this has covered only one of the "
                        "shards; run it again, or list all shards in --cluster");
        return EXIT_NO_ANSWER;
    }
    return exit_status;
}

static enum exit_status run_on_each(struct cli *cli, const struct cli_call *call)
{
    switch (scope_discover(cli)) {
    case SHARDS_PRESENT:
        return each_shard_run(cli, call);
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
