#include "tools/shell/keyspace/elsewhere.h"

#include "tools/shell/data_commands/notes.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/status/info.h"

#include <stdio.h>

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
