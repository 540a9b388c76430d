/* `kvapp client shard assemble`: store/encoding/shard_assembly.h explains why it is needed. */
#include "tools/shell/shard_admin/commands_shard.h"

#include "base/amounts.h"
#include "base/feature_level.h"
#include "base/memory.h"
#include "client/client.h"
#include "config/program/clock.h"
#include "tools/connection/found.h"
#include "tools/connection/shard_discovery.h"
#include "tools/shell/shard_admin/shard_pins.h"
#include "tools/shell/status/cluster_map.h"

#include <stdlib.h>

enum { STATUS_WAIT_MS = 2000, POLL_NS = 20 * 1000 * 1000 };

struct assembling {
    struct cli *cli;
    size_t count;
    struct kvapp_client *clients[SHARDS_MAX];
    struct shard_candidate candidates[SHARDS_MAX];
    struct shard_assembly plan;
};

static enum exit_status fail_at(struct cli *cli, size_t shard, int status)
{
    char text[1200];
    (void)snprintf(text, sizeof text, "shard %zu: %s", shard, kvapp_client_error(cli->client));
    return output_error(&cli->output, status, text);
}

/* ---- asking the shards ---- */

/* Returns 0 if no member replies. */
static uint64_t find_cluster_id(struct kvapp_client *client, uint64_t leader)
{
    struct kvapp_member members[MEMBERS_MAX];
    size_t count = 0;
    uint64_t cluster_id = 0;
    (void)kvapp_status(client, STATUS_WAIT_MS, members, &count);
    for (size_t i = 0; i < count; i++) {
        if (members[i].reachable && members[i].leader == leader) {
            cluster_id = members[i].cluster_id;
        }
    }
    return cluster_id;
}

int shards_describe(struct kvapp_client *client, struct shard_candidate *candidate)
{
    struct kvapp_peers peers;
    int status = client_shard_report(client, true, &candidate->report);
    status = status != 0 ? status : kvapp_members(client, &peers);
    if (status != 0) {
        return status;
    }
    struct shard_row *row = &candidate->row;
    row->cluster_id = find_cluster_id(client, peers.leader);
    row->client_port_offset = client->port_offset;
    row->member_count = peers.count;
    for (size_t i = 0; i < peers.count; i++) {
        row->members[i] =
            (struct shard_member){.id = peers.at[i].id, .is_witness = peers.at[i].witness};
        memcpy(row->members[i].address, peers.at[i].address, ADDRESS_SIZE_MAX);
    }
    if (row->cluster_id == 0) {
        client_explain(client, "its leader has just changed: try again");
        return KV_ERR_NO_LEADER;
    }
    return 0;
}

/* A cluster whose first split has not ended is the only shard of its directory. */
static bool describe_only_shard(struct assembling *assembling)
{
    struct shard_candidate *candidate = &assembling->candidates[0];
    assembling->clients[0] = assembling->cli->client;
    assembling->count = 1;
    return shards_describe(assembling->clients[0], candidate) == 0 &&
           candidate->report.directory != NULL && candidate->report.directory->count == 1;
}

static enum exit_status describe_all(struct assembling *assembling)
{
    struct cli *cli = assembling->cli;
    uint32_t count = 0;
    int status = kvapp_shard_count(cli->client, &count);
    if (status == KV_ERR_REFUSED && describe_only_shard(assembling)) {
        return EXIT_DONE;
    }
    if (status == KV_ERR_REFUSED || (status == 0 && count == 0)) {
        return output_refuse(&cli->output,
                             "list the members of every shard, as in --cluster A,B,C/D,E,F. `kvapp "
                             "init --shards N` writes such a list");
    }
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    /* The plan refuses a list that the cluster has no shard for. */
    count = (uint32_t)larger(count, address_list_count_shards(cli->connection->options.cluster));
    assembling->count = count;
    for (uint32_t i = 0; i < count; i++) {
        status = kvapp_shard_client(cli->client, i, &assembling->clients[i]);
        status = status != 0 ? status
                             : shards_describe(assembling->clients[i], &assembling->candidates[i]);
        if (status != 0) {
            return fail_at(cli, i, status);
        }
    }
    return EXIT_DONE;
}

/* ---- what needs --force ---- */

/* Whether the cluster that has had a row still has a leader. */
static bool is_running(struct cli *cli, const struct shard_row *row, uint64_t successor)
{
    if (row->cluster_id == successor) {
        return false;
    }
    const struct server_poll poll = cluster_map_poll_shard(cli->client, row, STATUS_WAIT_MS);
    bool has_leader = false;
    for (const struct kvapp_member *member = poll.at; member < poll.at + poll.count; member++) {
        has_leader |=
            member->reachable && member->cluster_id == row->cluster_id && member->leader != 0;
    }
    return has_leader;
}

/* Returns the generation of the terms of a listed cluster, which a restore does not change. */
static uint64_t find_generation(struct kvapp_client *client)
{
    struct kvapp_member members[MEMBERS_MAX];
    size_t count = 0;
    uint64_t term = 0;
    (void)kvapp_status(client, STATUS_WAIT_MS, members, &count);
    for (size_t i = 0; i < count; i++) {
        term = larger(term, members[i].reachable ? members[i].term : 0);
    }
    return term >> RAFT_GENERATION_SHIFT;
}

/* The copy of a parent may lack the RELEASE that the original has committed. Any one new server
 * that has heard of it can start the child, so all of them must deny that. */
static enum exit_status check_child(const struct assembling *assembling, size_t shard)
{
    const struct shard_report *report = &assembling->candidates[shard].report;
    if (assembling->plan.steps[shard] == ASSEMBLY_KEPT || report->phase == SPLIT_NONE ||
        report->child < assembling->count) {
        return EXIT_DONE;
    }
    const struct shard_row *row = &report->child_row;
    const struct server_poll poll =
        cluster_map_poll_shard(assembling->cli->client, row, STATUS_WAIT_MS);
    const uint64_t generation = find_generation(assembling->clients[shard]);
    const char *doubtful = poll.count == 0 ? row->members[0].address : NULL;
    for (const struct kvapp_member *member = poll.at; member < poll.at + poll.count; member++) {
        const bool is_new_server = member->reachable && member->cluster_id == row->cluster_id;
        if (is_new_server && member->term >> RAFT_GENERATION_SHIFT > generation) {
            return output_refuse(
                &assembling->cli->output,
                "a split of shard %zu has created shard %u at %s: add its servers to "
                "--cluster. To discard that shard with its newer writes, stop its "
                "servers, and use --force",
                shard, report->child, member->address);
        }
        if (!member->reachable || (is_new_server && member->leader != 0)) {
            doubtful = member->address;
        }
    }
    return doubtful == NULL
               ? EXIT_DONE
               : output_refuse(
                     &assembling->cli->output,
                     "shard %zu was being split, and shard %u may have taken its slots, because "
                     "the new server at %s does not reply, or still follows the old servers: "
                     "start it and stop those, or use --force to discard that shard",
                     shard, report->child, doubtful);
}

static enum exit_status check_losses(const struct assembling *assembling)
{
    const struct shard_assembly *plan = &assembling->plan;
    for (size_t i = 0; i < assembling->count; i++) {
        if (plan->steps[i] == ASSEMBLY_EMPTY) {
            return output_refuse(
                &assembling->cli->output,
                "the servers of shard %zu have none of its data: restore its backup "
                "there, or use --force to continue without its keys",
                i);
        }
        if (is_running(assembling->cli, &plan->replaced[i], plan->directory.rows[i].cluster_id)) {
            return output_refuse(
                &assembling->cli->output,
                "the old servers of shard %zu are still running at %s, and their newer "
                "writes would be lost: stop them, or use --force",
                i, plan->replaced[i].members[0].address);
        }
        const enum exit_status exit_status = check_child(assembling, i);
        if (exit_status != EXIT_DONE) {
            return exit_status;
        }
    }
    return EXIT_DONE;
}

/* ---- writing ---- */

int shards_choose_direct_port(struct kvapp_client *client)
{
    static const struct kvapp_word words[] = {{"kv.shard", 8}, {"direct", 6}};
    struct kvapp_levels levels;
    struct kvapp_reply reply;
    const int status = kvapp_upgrade(client, false, &levels);
    return status != 0 || levels.used < LEVEL_NEWEST_SETTINGS
               ? status
               : kvapp_call(client, words, 2, &reply);
}

static int send_directory(struct assembling *assembling, size_t shard, struct slice directory)
{
    const bool is_kept = assembling->plan.steps[shard] == ASSEMBLY_KEPT;
    struct kvapp_client *client = assembling->clients[shard];
    char number[8];
    const int digits = snprintf(number, sizeof number, "%zu", shard);
    const struct kvapp_word bytes = {directory.data, directory.size};
    const struct kvapp_word assign[] = {
        {"kv.shard", 8}, {"assign", 6}, {number, (size_t)digits}, bytes};
    const struct kvapp_word merge[] = {{"kv.shard", 8}, {"merge", 5}, bytes};
    struct kvapp_reply reply;
    const int status = shard == 0 && assembling->plan.steps[0] == ASSEMBLY_NEW
                           ? shards_choose_direct_port(client)
                           : 0;
    return status != 0 ? status
                       : kvapp_call(client, is_kept ? merge : assign, is_kept ? 3 : 4, &reply);
}

static enum exit_status send_all(struct assembling *assembling)
{
    struct buf directory = {0};
    enum exit_status exit_status = EXIT_DONE;
    shard_directory_encode(&assembling->plan.directory, &directory);
    for (int kept = 0; kept <= 1; kept++) {
        for (size_t shard = 0; shard < assembling->count && exit_status == EXIT_DONE; shard++) {
            if ((assembling->plan.steps[shard] == ASSEMBLY_KEPT) == (kept == 1)) {
                const int status = send_directory(assembling, shard, buf_slice(&directory));
                exit_status = status == 0 ? EXIT_DONE : fail_at(assembling->cli, shard, status);
            }
        }
    }
    buf_done(&directory);
    return exit_status;
}

/* ---- waiting ---- */

/* A member that is down does not count. It will serve when it returns. */
static int await_member(struct cli *cli, const char *address)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)cli->timeout_ms * 1000 * 1000;
    struct kvapp_client *client = NULL;
    int status = client_new_for_server(cli->client, address, &client);
    while (status == 0) {
        struct shard_report report = {0};
        status = client_shard_report(client, false, &report);
        const bool serves = report.directory != NULL;
        free(report.directory);
        if (serves || (status != 0 && status != KV_ERR_REFUSED) || clock_now_ns() > until_ns ||
            !cli_wait_until(cli, clock_now_ns() + POLL_NS)) {
            client_explain(cli->client, "%s", kvapp_client_error(client));
            break;
        }
        status = 0;
    }
    kvapp_client_free(client);
    return status == KV_ERR_CONNECTION ? 0 : status;
}

static enum exit_status await_shards(struct assembling *assembling)
{
    for (size_t shard = 0; shard < assembling->count; shard++) {
        const struct shard_row *row = &assembling->candidates[shard].row;
        for (size_t i = 0; assembling->plan.steps[shard] != ASSEMBLY_KEPT && i < row->member_count;
             i++) {
            const int status = row->members[i].is_witness
                                   ? 0
                                   : await_member(assembling->cli, row->members[i].address);
            if (status != 0) {
                return fail_at(assembling->cli, shard, status);
            }
        }
    }
    return EXIT_DONE;
}

static void show_result(const struct assembling *assembling)
{
    static const char *const words[] = {
        [ASSEMBLY_KEPT] = "unchanged",
        [ASSEMBLY_NEW] = "new",
        [ASSEMBLY_RESTORED] = "restored",
        [ASSEMBLY_EMPTY] = "emptied",
    };
    struct output *output = &assembling->cli->output;
    json_t *array = json_array();
    for (size_t shard = 0; shard < assembling->count; shard++) {
        const char *word = words[assembling->plan.steps[shard]];
        int slots = 0;
        for (unsigned slot = 0; slot < SLOTS; slot++) {
            slots += assembling->plan.directory.owners[slot] == shard;
        }
        output_add(array, json_pack("{s:i, s:i, s:s}", "shard", (int)shard, "slots", slots, "state",
                                    word));
        if (!output->json) {
            (void)fprintf(output->out, "shard %zu: %s, %d slots\n", shard, word, slots);
        }
    }
    if (output->json) {
        output_json(output, json_pack("{s:b, s:O}", "ok", 1, "shards", array));
    } else {
        (void)fprintf(output->out, "OK, %zu shards serve all slots\n", assembling->count);
    }
    json_decref(array);
}

/* Whether a listed shard does not exist yet. Its servers must stay empty until their split. */
static bool lists_future_shard(struct cli *cli)
{
    const enum shard_presence presence = shard_discover(cli->client).presence;
    const size_t listed = address_list_count_shards(cli->connection->options.cluster);
    return presence == SHARDS_NONE ||
           (presence == SHARDS_PRESENT && shard_known_directory(cli->client)->count < listed);
}

/* The other shards serve only after they have copied the rules from shard 0. */
static enum exit_status send_pins(struct assembling *assembling, const struct options *options)
{
    struct cli *cli = assembling->cli;
    struct pin_rules added;
    if (!pins_have_options(options)) {
        return EXIT_DONE;
    }
    if (assembling->plan.steps[0] != ASSEMBLY_NEW) {
        return output_refuse(&cli->output,
                             "shard 0 was assembled before, and keeps its prefix rules: omit them "
                             "here, and change them with '%sshard pins'",
                             output_program(&cli->output));
    }
    const enum exit_status exit_status =
        pins_read_options(cli, options, &(struct pin_rules){0}, &added);
    const int status = exit_status == EXIT_DONE ? pins_add(assembling->clients[0], &added) : 0;
    return status == 0 ? exit_status : fail_at(cli, 0, status);
}

static enum exit_status run(struct assembling *assembling, const struct options *options)
{
    const bool is_forced = options_number(options, OPTION_FORCE) != 0;
    struct prng chance;
    prng_init(&chance, io_random(assembling->cli->client->loop->io));
    /* A shard that has lost all its data waits for its founding. */
    if (is_forced && !lists_future_shard(assembling->cli) &&
        found_cluster(&assembling->cli->connection->options) == FOUND_RESULT_FAILED) {
        return output_refuse(&assembling->cli->output, "%s", assembling->cli->connection->reason);
    }
    enum exit_status exit_status = describe_all(assembling);
    if (exit_status == EXIT_DONE && !shard_assembly_plan(assembling->candidates, assembling->count,
                                                         NULL, &chance, &assembling->plan)) {
        return output_refuse(&assembling->cli->output, "%s", assembling->plan.error);
    }
    exit_status = exit_status != EXIT_DONE || is_forced ? exit_status : check_losses(assembling);
    exit_status = exit_status != EXIT_DONE ? exit_status : send_pins(assembling, options);
    exit_status = exit_status != EXIT_DONE ? exit_status : send_all(assembling);
    exit_status = exit_status != EXIT_DONE ? exit_status : await_shards(assembling);
    if (exit_status == EXIT_DONE) {
        show_result(assembling);
    }
    return exit_status;
}

enum exit_status shards_assemble(struct cli *cli, const struct options *options)
{
    struct assembling *assembling = memory_new(1, sizeof *assembling);
    assembling->cli = cli;
    const enum exit_status exit_status = run(assembling, options);
    for (size_t i = 0; i < assembling->count; i++) {
        free(assembling->candidates[i].report.directory);
    }
    free(assembling);
    return exit_status;
}
