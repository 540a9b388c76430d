/*
 * kvapp undo: copies keys from a past moment into the running cluster, as new writes.
 *
 * Runs undo for one cluster, or for each shard in turn.
 */
#include "tools/subcommands.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "client/client.h"
#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "tools/common/exit_status.h"
#include "tools/history/history_place.h"
#include "tools/undo/report.h"
#include "tools/undo/run.h"

#include <inttypes.h>

enum { TIMEOUT_MS = 60 * 1000 }; /* of each request, unless the user gives one */

/* ---- checks before any shard is changed ---- */

static bool check_options(const struct undo_request *request, char *error, size_t error_size)
{
    if (!shard_places_check_options(request->options, error, error_size)) {
        return false;
    }
    /* In a shard that the mistake has spared, the guess would be an innocent write. */
    if (request->guesses && !undo_request_copies(request)) {
        return EXPLAINED(false, error, error_size,
                         "undo cannot guess the mistake in several shards; specify its end with "
                         "--until, search for it with --command, or choose a shard with --shard");
    }
    return !options_given(request->options, OPTION_OUTPUT) ||
           EXPLAINED(false, error, error_size,
                     "--output has the keys of one shard, so it needs --shard");
}

static bool has_cluster(const struct history *history, uint64_t cluster_id)
{
    for (size_t i = 0; i < history->range_count; i++) {
        if (history->ranges[i].cluster_id == cluster_id) {
            return true;
        }
    }
    return false;
}

/* Returns the first entry from which a replay reaches the present without a gap. */
static uint64_t first_index_of(const struct history *history)
{
    return history->ranges[history->range_count - 1].first.index + 1;
}

static int refuse_history(const struct history *history, size_t shard,
                          const struct shard_directory *directory)
{
    for (size_t i = 0; i < directory->count; i++) {
        if (has_cluster(history, directory->rows[i].cluster_id)) {
            return tool_error("undo", EXIT_FAILED, "%s holds shard %zu, not shard %zu",
                              history->name, i, shard);
        }
    }
    return tool_error("undo", EXIT_FAILED,
                      "the history in %s is not from shard %zu of this cluster, or that shard has "
                      "been restored since; check --cluster, or add --other-cluster to copy the "
                      "keys anyway",
                      history->name, shard);
}

static int check_places(const struct undo_request *request, const struct shard_places *places,
                        const struct shard_directory *directory, uint64_t *ret_first_indexes)
{
    /* The newest manifest may be from before a split. */
    const bool may_have_more = places->has_set && !request->is_foreign;
    if (directory == NULL || directory->count < places->count ||
        (directory->count > places->count && !may_have_more)) {
        return tool_error("undo", EXIT_FAILED,
                          "%s has the history of %zu shards, but the cluster has %zu; check "
                          "--cluster, or choose a shard with --shard",
                          request->place, places->count, directory == NULL ? 0 : directory->count);
    }
    int exit_status = EXIT_DONE;
    for (size_t i = 0; i < directory->count && exit_status == EXIT_DONE; i++) {
        char error[HISTORY_ERROR_SIZE];
        struct history *history = shard_places_open(places, i, error, sizeof error);
        if (history == NULL) {
            return tool_error("undo", EXIT_USAGE, "%s", error);
        }
        if (!request->is_foreign && !has_cluster(history, directory->rows[i].cluster_id)) {
            exit_status = refuse_history(history, i, directory);
        }
        ret_first_indexes[i] = first_index_of(history);
        history_free(history);
    }
    return exit_status;
}

/* ---- all shards ---- */

static int run_shard(const struct undo_request *request, const char *place,
                     const struct cli_connection *connection,
                     const struct shard_directory *directory, size_t shard,
                     struct undo_totals *totals)
{
    struct undo_request own;
    undo_request_of_shard(request, shard, place, &own);
    own.is_part = true;
    if (own.mistake.databases == 0) {
        return EXIT_DONE;
    }
    struct cli_connection pinned = *connection;
    pinned.options.reason = pinned.reason;
    shard_choice_pin(&pinned.options, directory, shard, pinned.address);
    if (!request->only_checks) {
        printf("\nShard %zu\n", shard);
        (void)fflush(stdout);
    }
    return undo_run(&own, &pinned, totals);
}

/* A counter in one shard may issue the ids of records in another, so all shards are checked before
 * the first write. Replaying each of them twice needs the memory of only one. */
static int find_conflicts(const struct undo_request *request, const struct shard_places *places,
                          const struct cli_connection *connection,
                          const struct shard_directory *directory, struct undo_totals *totals)
{
    struct undo_request check = *request;
    check.only_checks = true;
    for (size_t i = 0; i < directory->count && !totals->has_conflict; i++) {
        const int status = run_shard(&check, places->at[i], connection, directory, i, totals);
        if (status != EXIT_DONE) {
            return tool_error("undo", (enum exit_status)status,
                              "nothing was written, because shard %zu cannot be checked for "
                              "conflicts; --shard selects one shard",
                              i);
        }
    }
    return EXIT_DONE;
}

/* After the check, a failure in one shard does not stop the others. It takes precedence over lost
 * keys. */
static int run_shards(const struct undo_request *request, const struct shard_places *places,
                      const struct cli_connection *connection,
                      const struct shard_directory *directory)
{
    const uint64_t began_ms = clock_wall_ms();
    struct undo_totals totals = {0};
    size_t failures = 0;
    const bool writes = options_number(request->options, OPTION_YES) != 0;
    int exit_status = writes && !undo_request_copies(request)
                          ? find_conflicts(request, places, connection, directory, &totals)
                          : EXIT_DONE;
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    for (size_t i = 0; i < directory->count; i++) {
        const int own = interrupt_pending()
                            ? EXIT_NO_ANSWER
                            : run_shard(request, places->at[i], connection, directory, i, &totals);
        exit_status = own != EXIT_DONE && failures == 0 ? own : exit_status;
        failures += own != EXIT_DONE && own != EXIT_STILL_LOST;
    }
    if (totals.matching_shards > 0) {
        printf("\n%s\n%10" PRIu64 "  %s\n", failures == 0 ? "All shards" : "So far",
               writes ? totals.restored : totals.writes, writes ? "restored" : "to restore");
    }
    if (failures == 0 && !writes && totals.writes > 0) {
        printf(REPORT_PREVIEWED);
        report_command_for_shards(request, totals.last_ms, stdout);
    }
    (void)fflush(stdout);
    if (failures == 0) {
        return totals.matching_shards > 0
                   ? exit_status
                   : tool_error("undo", EXIT_FAILED, "nothing matches in any shard");
    }
    (void)tool_error("undo", EXIT_FAILED, "failed in %zu of %zu shards; --shard selects one",
                     failures, directory->count);
    if (writes) {
        (void)fputs(REPORT_UNFINISHED, stderr);
        report_command_for_shards(request, larger(totals.last_ms, began_ms), stderr);
    }
    return exit_status;
}

static int undo_all(const struct undo_request *request, const struct shard_places *places,
                    const struct cli_connection *connection)
{
    char error[HISTORY_ERROR_SIZE];
    struct kvapp_client *client;
    if (!check_options(request, error, sizeof error)) {
        return tool_error("undo", EXIT_USAGE, "%s", error);
    }
    if (kvapp_client_new(&connection->options, &client) != 0) {
        return tool_error("undo", EXIT_NO_ANSWER, "%s", connection->reason);
    }
    const struct shard_directory *directory = NULL;
    uint64_t first_indexes[SHARDS_MAX];
    memset(first_indexes, 0xff, sizeof first_indexes); /* A split may add a shard meanwhile. */
    const int err = client_shard_directory(client, &directory);
    int exit_status = err == 0 ? check_places(request, places, directory, first_indexes)
                               : tool_error("undo", EXIT_NO_ANSWER, "%s: %s",
                                            kvapp_err_sentence(err), kvapp_client_error(client));
    if (exit_status == EXIT_DONE) {
        struct undo_request each = *request;
        each.first_indexes = first_indexes;
        exit_status = run_shards(&each, places, connection, directory);
    }
    kvapp_client_free(client);
    return exit_status;
}

/* ---- the command ---- */

static int undo_one(const struct undo_request *request, const char *place,
                    const struct cli_connection *connection)
{
    struct undo_totals ignored = {0};
    struct undo_request own;
    undo_request_of_shard(request, connection->options.shard, place, &own);
    if (own.mistake.databases == 0 || own.mistake.users != request->mistake.users) {
        return tool_error("undo", EXIT_USAGE,
                          "users, etcd keys and databases 1 to 15 are restored in shard 0");
    }
    if (connection->options.has_shard) { /* The option may come from a server's file. */
        printf("Only shard %" PRIu32 "\n", connection->options.shard);
    }
    return undo_run(&own, connection, &ignored);
}

static int connect_and_run(const struct undo_request *request)
{
    const struct options *options = request->options;
    struct cli_connection connection;
    if (!cli_connection_init(&connection, options)) {
        return tool_error("undo", EXIT_USAGE, "%s", connection.reason);
    }
    if (!options_given(options, OPTION_TIMEOUT)) {
        connection.options.timeout_ms = TIMEOUT_MS;
    }
    char error[HISTORY_ERROR_SIZE];
    struct shard_places places;
    const char *place =
        shard_places_find(&places, request->place, error, sizeof error)
            ? shard_places_choose(&places, request->place, options, error, sizeof error)
            : NULL;
    int exit_status;
    if (place == NULL) {
        exit_status = tool_error("undo", EXIT_USAGE, "%s", error);
    } else if (places.count == 0 || connection.options.has_shard) {
        exit_status = undo_one(request, place, &connection);
    } else {
        exit_status = undo_all(request, &places, &connection);
    }
    shard_places_done(&places);
    return exit_status;
}

int undo_main(const struct options *options)
{
    struct undo_request request;
    if (!undo_request_init(&request, options)) {
        return EXIT_USAGE;
    }
    const int exit_status = connect_and_run(&request);
    undo_request_done(&request);
    interrupt_release();
    return exit_status;
}
