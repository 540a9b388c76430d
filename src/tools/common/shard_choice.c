#include "tools/common/shard_choice.h"

#include "base/fixed_text.h"
#include "client/client.h"
#include "config/config_file.h"
#include "config/options.h"
#include "config/program/clock.h"
#include "tools/common/cli.h"
#include "tools/connection/shard_discovery.h"

#include <stdlib.h>

/* In a server's file, the option says what that server is, and not what a client should see. */
static bool is_chosen(const struct options *given)
{
    const bool is_of_server =
        given->values[OPTION_SHARD].source == OPTION_FROM_FILE && !given->file->is_for_client;
    const bool covers_all =
        given->subcommand->owner == OWNER_CLIENT || given->subcommand->owner == OWNER_BENCH;
    return options_given(given, OPTION_SHARD) && !(is_of_server && covers_all);
}

/* Points the options at the members of `row`, whose list it writes to `list`. */
static void point_at(struct kvapp_client_options *options, const struct shard_row *row,
                     char list[SHARD_LIST_SIZE])
{
    struct buf members = {0};
    shard_row_put_cluster(row, &members);
    text_copy(list, SHARD_LIST_SIZE, slice_of_string((const char *)members.data));
    buf_done(&members);
    options->cluster = list;
    options->client_port_offset = row->client_port_offset;
}

static bool use_row(struct cli_connection *connection, const struct shard_directory *directory,
                    unsigned responder)
{
    struct kvapp_client_options *options = &connection->options;
    if (options->shard >= directory->count) {
        return EXPLAINED(false, connection->reason, sizeof connection->reason,
                         "there is no shard %u: the cluster has the shards 0 to %zu",
                         options->shard, directory->count - 1);
    }
    if (options->shard != responder) {
        point_at(options, &directory->rows[options->shard], connection->address);
    }
    return true;
}

/* Requests about members name no shard, so this one checks that the servers are the right ones. */
static bool check_unassembled(struct cli_connection *connection)
{
    struct kvapp_client *client = NULL;
    struct shard_report report = {0};
    const bool is_other = kvapp_client_new(&connection->options, &client) == 0 &&
                          client_shard_report(client, false, &report) == KV_ERR_REFUSED &&
                          strstr(kvapp_client_error(client), "the request is for shard") != NULL;
    if (is_other) {
        (void)snprintf(connection->reason, sizeof connection->reason,
                       "%.400s, which is not assembled: list all shards, as in --cluster "
                       "A,B,C/D,E,F",
                       kvapp_client_error(client));
    }
    free(report.directory);
    kvapp_client_free(client);
    return !is_other;
}

bool shard_choice_apply(struct cli_connection *connection)
{
    struct kvapp_client_options *options = &connection->options;
    const struct kvapp_client_options any = *options;
    struct kvapp_client *client = NULL;
    options->has_shard = is_chosen(connection->given);
    options->shard = (uint32_t)options_number(connection->given, OPTION_SHARD);
    const size_t listed = address_list_count_shards(options->cluster);
    if (!options->has_shard || (listed > 1 && options->shard < listed) ||
        kvapp_client_new(&any, &client) != 0) {
        return true;
    }
    struct shard_discovery found = shard_discover(client);
    struct shard_report report = {0};
    /* Slow servers must not be taken for the chosen shard, so they get the whole timeout. */
    if (found.presence == SHARDS_UNKNOWN && found.has_timed_out) {
        (void)client_shard_report(client, false, &report);
    }
    const struct shard_directory *directory =
        report.directory != NULL ? report.directory : shard_known_directory(client);
    bool is_valid = true;
    if (listed > 1) { /* Only a split can have created a shard that is not listed. */
        is_valid = (report.directory == NULL && !shard_directory_is_confirmed(client)) ||
                   use_row(connection, directory, SHARDS_MAX);
    } else if (directory != NULL) {
        is_valid = use_row(connection, directory,
                           report.directory != NULL ? report.number : found.responder);
    } else if (found.presence == SHARDS_UNASSEMBLED) {
        is_valid = check_unassembled(connection);
    } else if (found.presence == SHARDS_NONE) {
        is_valid = EXPLAINED(false, connection->reason, sizeof connection->reason,
                             "this cluster has no shards: omit --shard");
    }
    free(report.directory);
    kvapp_client_free(client);
    return is_valid;
}

void shard_choice_pin(struct kvapp_client_options *options, const struct shard_directory *directory,
                      size_t shard, char list[SHARD_LIST_SIZE])
{
    const size_t listed = address_list_count_shards(options->cluster);
    options->has_shard = true;
    options->shard = (uint32_t)shard;
    if (listed == 1 || shard >= listed) {
        point_at(options, &directory->rows[shard], list);
    }
}

/* ---- waiting for a split ---- */

enum { NS_PER_MS = 1000000, POLL_MS = 20 };

int shard_await_own_state(struct kvapp_client *client, const struct kvapp_client_options *options)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)options->timeout_ms * NS_PER_MS;
    for (;;) {
        struct shard_report report = {0};
        const int err = client_shard_report(client, true, &report);
        free(report.directory);
        if (err != 0 || report.phase != SPLIT_FROZEN || report.child != options->shard ||
            clock_now_ns() >= until_ns) {
            return err;
        }
        (void)kvapp_client_run(client, POLL_MS);
    }
}
