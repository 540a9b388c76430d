#include "tools/shell/keyspace/keyspace.h"

#include "base/number.h"
#include "tools/shell/data_commands/notes.h"
#include "tools/shell/status/info.h"

#include <stdio.h>

const char *keyspace_name(unsigned keyspace, char name[KEYSPACE_NAME_SIZE])
{
    if (keyspace >= KEYSPACE_ETCD) {
        (void)snprintf(name, KEYSPACE_NAME_SIZE, "%s", keyspace == KEYSPACE_ETCD ? "etcd" : "none");
    } else {
        (void)snprintf(name, KEYSPACE_NAME_SIZE, "%u", keyspace);
    }
    return name;
}

bool keyspace_select(struct cli *cli, struct slice name)
{
    uint64_t number = KEYSPACE_ETCD;
    if (!slice_is_word(name, "etcd") &&
        (!number_parse_digits(name, &number) || number >= DATABASES)) {
        (void)output_usage(&cli->output,
                           "Error: the keyspace must be a Redis database from 0 to %d, or etcd",
                           DATABASES - 1);
        return false;
    }
    cli->keyspace = (unsigned)number;
    return true;
}

enum exit_status keyspace_run_select(struct cli *cli, const struct cli_call *call)
{
    char name[KEYSPACE_NAME_SIZE];
    if (cli->output.program != NULL) {
        return output_usage(&cli->output,
                            "Error: select works only in the shell; for a single command, use "
                            "--keyspace, as in '%s--keyspace 3 list'",
                            cli->output.program);
    }
    if (!keyspace_select(cli, call->arguments[0])) {
        return EXIT_USAGE;
    }
    if (cli->output.json) {
        output_json(&cli->output, json_pack("{s:b, s:s}", "ok", 1, "keyspace",
                                            keyspace_name(cli->keyspace, name)));
    } else {
        (void)fputs("OK\n", cli->output.out);
    }
    return EXIT_DONE;
}

bool keyspace_enter(struct cli *cli, const struct cli_command *command)
{
    const bool is_etcd = cli->keyspace == KEYSPACE_ETCD;
    if (cli->keyspace == KEYSPACE_NONE && command->keys != KEYS_NONE) {
        (void)output_usage(&cli->output,
                           "Error: %s was not run, because an earlier select failed; select a "
                           "keyspace first, such as 'select 0'",
                           command->name);
        return false;
    }
    if (is_etcd && command->keys == KEYS_OF_REDIS) {
        (void)output_usage(
            &cli->output,
            "Error: %s needs a Redis database, such as '%s 0'; " KEYSPACE_ETCD_COMMANDS,
            command->name, cli->output.program == NULL ? "select" : "--keyspace");
        return false;
    }
    client_select(cli->client, is_etcd || command->keys == KEYS_NONE ? 0 : (uint8_t)cli->keyspace);
    return true;
}

/* ---- links ---- */

struct redis_link *keyspace_redis_link(struct cli *cli)
{
    if (cli->redis == NULL) {
        cli->redis = redis_link_new(cli->client, NULL, 0);
    }
    return cli->redis;
}

struct grpc_link *keyspace_etcd_link(struct cli *cli)
{
    if (cli->etcd == NULL) {
        cli->etcd = grpc_link_new(cli->client);
    }
    return cli->etcd;
}

void keyspace_close_links(struct cli *cli)
{
    redis_link_free(cli->redis);
    grpc_link_free(cli->etcd);
    cli->redis = NULL;
    cli->etcd = NULL;
    for (size_t i = 0; i < SHARDS_MAX; i++) {
        redis_link_free(cli->shards.links[i]);
        cli->shards.links[i] = NULL;
    }
}

/* ---- keys ---- */

int keyspace_get(struct cli *cli, struct slice key, struct kvapp_reply *ret_reply)
{
    return cli->keyspace == KEYSPACE_ETCD ? etcd_keys_get(keyspace_etcd_link(cli), key, ret_reply)
                                          : kvapp_get(cli->client, key.data, key.size, ret_reply);
}

int keyspace_put(struct cli *cli, struct slice key, struct slice value, const struct kvapp_how *how,
                 struct kvapp_reply *ret_reply)
{
    if (cli->keyspace == KEYSPACE_ETCD) {
        return etcd_keys_put(keyspace_etcd_link(cli), key, value, how, ret_reply);
    }
    return kvapp_put_with(cli->client, key.data, key.size, value.data, value.size, how, ret_reply);
}

int keyspace_delete(struct cli *cli, struct slice key, const struct kvapp_how *how,
                    struct kvapp_reply *ret_reply)
{
    if (cli->keyspace == KEYSPACE_ETCD) {
        return etcd_keys_delete(keyspace_etcd_link(cli), key, how, ret_reply);
    }
    return how->only_if == KVAPP_ALWAYS
               ? kvapp_delete(cli->client, key.data, key.size, ret_reply)
               : kvapp_delete_if(cli->client, key.data, key.size, how->revision, ret_reply);
}

int keyspace_stat(struct cli *cli, struct slice key, struct kvapp_reply *ret_reply,
                  struct kvapp_stat *ret_stat)
{
    return cli->keyspace == KEYSPACE_ETCD
               ? etcd_keys_stat(keyspace_etcd_link(cli), key, ret_reply, ret_stat)
               : kvapp_stat(cli->client, key.data, key.size, ret_reply, ret_stat);
}

int keyspace_list(struct cli *cli, const struct kvapp_range *range, struct kvapp_reply *ret_reply)
{
    return cli->keyspace == KEYSPACE_ETCD
               ? etcd_keys_list(keyspace_etcd_link(cli), range, ret_reply)
               : kvapp_list(cli->client, range, ret_reply);
}

int keyspace_delete_range(struct cli *cli, const struct kvapp_range *range,
                          struct kvapp_reply *ret_reply)
{
    return cli->keyspace == KEYSPACE_ETCD
               ? etcd_keys_delete_range(keyspace_etcd_link(cli), range, ret_reply)
               : kvapp_delete_range(cli->client, range, ret_reply);
}

/* ---- keys in another keyspace ---- */

/* A script with a login gets no notes: its user may lack the permission for these requests, and
 * each missing key would then add a refusal to the audit log. */
static bool is_wanted(struct cli *cli)
{
    if (cli->connection == NULL || cli->output.json || cli->output.quiet) {
        return false;
    }
    if (shard_known_directory(cli->client) != NULL) {
        return false; /* A note must not wait for another shard, which may be down. */
    }
    const struct kvapp_client_options *options = &cli->connection->options;
    const bool has_login =
        options->user != NULL || options->password != NULL || options->tls_cert != NULL;
    /* The login may be that of an etcd user, which a Redis connection would refuse. */
    const bool may_ask = notes_are_watched(cli) && cli->keyspace != KEYSPACE_ETCD;
    return (!has_login || may_ask) && notes_reserve(cli);
}

static bool has_key(struct cli *cli, unsigned keyspace, struct slice key)
{
    struct kvapp_reply reply;
    if (keyspace == KEYSPACE_ETCD) {
        return etcd_keys_get(keyspace_etcd_link(cli), key, &reply) == 0;
    }
    const struct slice words[] = {slice_of_string("EXISTS"), key};
    struct kvapp_value value;
    size_t cursor = 0;
    return redis_link_call(keyspace_redis_link(cli), (uint8_t)keyspace, words, 2, &reply) == 0 &&
           kvapp_reply_value(&reply, &cursor, &value) && value.integer > 0;
}

/* Returns a bit for each keyspace that has keys. */
static uint32_t find_used(struct cli *cli)
{
    struct kvapp_reply info;
    if (!is_wanted(cli) || !info_ask(keyspace_redis_link(cli), "keyspace etcd", &info)) {
        return 0;
    }
    uint32_t used = info_number(&info, "etcd_keys") > 0 ? 1U << KEYSPACE_ETCD : 0;
    for (unsigned i = 0; i < DATABASES; i++) {
        char name[KEYSPACE_NAME_SIZE + 2];
        (void)snprintf(name, sizeof name, "db%u", i);
        used |= info_text(&info, name).size > 0 ? 1U << i : 0;
    }
    return used;
}

static void note_keyspaces(struct cli *cli, uint32_t used, const struct slice *key)
{
    for (unsigned i = 0; i <= KEYSPACE_ETCD; i++) {
        char name[KEYSPACE_NAME_SIZE];
        if ((used & 1U << i) != 0 && (key == NULL || has_key(cli, i, *key))) {
            (void)keyspace_name(i, name);
            notes_print(cli, "%s%s has %s: use '%s %s'",
                        i == KEYSPACE_ETCD ? "etcd's keyspace" : "database ",
                        i == KEYSPACE_ETCD ? "" : name, key == NULL ? "keys" : "this key",
                        cli->output.program == NULL ? "select" : "--keyspace", name);
        }
    }
}

void elsewhere_note(struct cli *cli, const struct slice *key)
{
    const uint32_t own = 1U << cli->keyspace;
    const uint32_t used = find_used(cli);
    if (key != NULL || (used & own) == 0) {
        note_keyspaces(cli, used & ~own, key);
    }
}

void elsewhere_note_if_missing(struct cli *cli, struct slice key)
{
    /* A script that polls a queue would open a second connection each time. */
    if (cli->output.program != NULL && !notes_are_watched(cli)) {
        return;
    }
    const uint32_t used = find_used(cli) & ~(1U << cli->keyspace);
    if (used != 0 && !has_key(cli, cli->keyspace, key)) {
        note_keyspaces(cli, used, &key);
    }
}
