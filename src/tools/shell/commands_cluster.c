/* The commands `found`, `leader`, `snapshot` and `upgrade`. */
#include "tools/shell/handlers.h"

#include "client/snapshot.h"
#include "tools/connection/found.h"
#include "tools/shell/commands_member.h"
#include "tools/shell/member_output.h"
#include "tools/shell/output_result.h"

#include <stdio.h>
#include <unistd.h>

/* How long `snapshot compact` waits for a follower to apply a committed entry. */
enum { APPLY_TRIES = 50, APPLY_PAUSE_MS = 100 };

enum exit_status commands_cluster_found(struct cli *cli, const struct cli_call *call)
{
    (void)call;
    const enum found_result result = found_cluster(&cli->connection->options);
    if (result == FOUND_RESULT_FAILED) {
        return output_refuse(&cli->output, "the cluster has not been founded: %s",
                             cli->connection->reason);
    }
    const bool is_new = result == FOUND_RESULT_NEW || cli->connection->has_founded;
    if (cli->output.json) {
        output_json(&cli->output, json_pack("{s:b, s:b}", "ok", 1, "founded", is_new));
        return EXIT_DONE;
    }
    return output_status(&cli->output, is_new ? "OK, the cluster is founded"
                                              : "OK, the cluster exists already; nothing changed");
}

enum exit_status commands_cluster_leader(struct cli *cli, const struct cli_call *call)
{
    uint64_t to = 0;
    uint64_t leader = 0;
    if (!slice_is_word(call->arguments[0], "transfer")) {
        return cli_show_usage(cli, call->command);
    }
    if (call->count == 2 && !commands_member_parse_id(cli, call->arguments[1], &to)) {
        return EXIT_USAGE;
    }
    int status = kvapp_transfer(cli->client, to, &leader);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    if (cli->output.json) {
        output_json(&cli->output, json_pack("{s:b, s:I}", "ok", 1, "leader", (json_int_t)leader));
    } else {
        (void)fprintf(cli->output.out, "OK, node %llu leads\n", (unsigned long long)leader);
    }
    return EXIT_DONE;
}

/* Prints a line or adds an element for one member's snapshot. */
static void show_snapshot(struct cli *cli, const struct kvapp_peer *peer, int status,
                          uint64_t index, const char *error, json_t *array)
{
    json_int_t id = (json_int_t)peer->id;
    if (cli->output.json && status == 0) {
        output_add(array, json_pack("{s:I, s:I}", "id", id, "index", (json_int_t)index));
    } else if (cli->output.json) {
        output_add(array, json_pack("{s:I, s:o}", "id", id, "error", output_json_text(error)));
    } else if (status == 0 && index == 0) {
        (void)fprintf(
            cli->output.out,
            "node %llu: no snapshot, because it has just started and applied nothing yet\n",
            (unsigned long long)peer->id);
    } else if (status == 0) {
        (void)fprintf(cli->output.out, "node %llu: a snapshot up to entry %llu is on the disk\n",
                      (unsigned long long)peer->id, (unsigned long long)index);
    } else {
        (void)fprintf(cli->output.complaints, "Error: node %llu could not take a snapshot: %s\n",
                      (unsigned long long)peer->id, error);
    }
}

/* A member takes a new snapshot only after a new entry. This one changes nothing, because no key
 * has that revision. */
static int log_empty_write(struct cli *cli)
{
    static const char key[] = "kvapp:compact";
    struct kvapp_reply reply;
    const int status = kvapp_delete_if(cli->client, key, sizeof key - 1, INT64_MAX, &reply);
    return status == KV_ERR_CONDITION || status == KV_ERR_NOT_FOUND ? 0 : status;
}

static int find_undo_log(struct cli *cli, const struct kvapp_peer *peer, bool *ret_has_log)
{
    struct kvapp_levels levels;
    const int status = kvapp_upgrade(cli->client, false, &levels);
    for (size_t i = 0; status == 0 && i < levels.peers.count; i++) {
        *ret_has_log |=
            levels.peers.at[i].id == peer->id && levels.understood[i] >= SNAPSHOT_DROP_LEVEL;
    }
    return status;
}

/* A member keeps two snapshots and the log since the older one, so compacting takes two. */
static int take_snapshot(struct cli *cli, const struct kvapp_peer *peer, bool compacts,
                         json_t *array)
{
    uint64_t index = 0;
    int status = kvapp_snapshot(cli->client, peer->address, &index);
    const uint64_t first = index;
    bool has_undo_log = false;
    if (compacts && status == 0) {
        status = find_undo_log(cli, peer, &has_undo_log);
        status = status != 0 ? status : log_empty_write(cli);
    }
    for (int tries = 0; compacts && status == 0 && index == first; tries++) {
        if (tries == APPLY_TRIES) {
            show_snapshot(cli, peer, KV_ERR_TIMEOUT, 0, "it does not apply new entries", array);
            return KV_ERR_TIMEOUT;
        }
        (void)usleep(APPLY_PAUSE_MS * 1000);
        status = client_snapshot(cli->client, peer->address, has_undo_log, &index);
    }
    show_snapshot(cli, peer, status, index, kvapp_client_error(cli->client), array);
    return status;
}

enum exit_status commands_cluster_snapshot(struct cli *cli, const struct cli_call *call)
{
    const bool compacts = call->count == 1;
    if (compacts && !slice_is_word(call->arguments[0], "compact")) {
        return cli_show_usage(cli, call->command);
    }
    struct kvapp_peers peers;
    int status = kvapp_members(cli->client, &peers);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    json_t *array = json_array();
    enum exit_status exit_status = EXIT_DONE;
    for (size_t i = 0; i < peers.count; i++) {
        if (peers.at[i].witness) {
            continue; /* It copies the leader's snapshots when it needs one. */
        }
        enum exit_status one =
            output_exit_status(take_snapshot(cli, &peers.at[i], compacts, array));
        exit_status = one > exit_status ? one : exit_status;
    }
    if (cli->output.json) {
        output_json(&cli->output,
                    json_pack("{s:b, s:O}", "ok", exit_status == EXIT_DONE, "snapshots", array));
    }
    json_decref(array);
    return exit_status;
}

enum exit_status commands_cluster_upgrade(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_levels levels;
    bool raise = call->count == 1;
    if (raise && !slice_is_word(call->arguments[0], "finish")) {
        return cli_show_usage(cli, call->command);
    }
    int status = kvapp_upgrade(cli->client, raise, &levels);
    if (status == KV_ERR_REFUSED) {
        /* The message names the server to upgrade. The usual advice (--force) would not help. */
        (void)output_usage(&cli->output, "Error: %s", kvapp_client_error(cli->client));
        return output_exit_status(status);
    }
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    if (raise && !cli->output.json) {
        member_output_finished(&cli->output, &levels);
    } else {
        member_output_levels(&cli->output, &levels);
    }
    return EXIT_DONE;
}
