#include "tools/shell/machines.h"

#include "base/amounts.h"
#include "base/feature_level.h"
#include "base/fixed_text.h"
#include "client/client.h"
#include "config/program/clock.h"
#include "io/address.h"
#include "tools/cert/pem_keys.h"
#include "tools/connection/shard_discovery.h"
#include "tools/shell/new_member.h"

#include <inttypes.h>
#include <stdlib.h>

enum { STATUS_WAIT_MS = 5000, POLL_NS = 100 * 1000 * 1000, REPORT_POLLS = 50 };

/* ---- requests ---- */

int machines_read(struct kvapp_client *client, struct buf *ret_description)
{
    static const struct kvapp_word word = {"kv.machines", sizeof "kv.machines" - 1};
    struct kvapp_reply reply;
    struct kvapp_value value;
    size_t cursor = 0;
    const int status = kvapp_call(client, &word, 1, &reply);
    if (status == 0 && kvapp_reply_value(&reply, &cursor, &value)) {
        buf_set(ret_description, slice_of(value.bytes, value.size));
    }
    return status;
}

int machines_change(struct kvapp_client *client, const char *action, struct slice argument)
{
    const struct kvapp_word words[] = {{"kv.machine", sizeof "kv.machine" - 1},
                                       {action, strlen(action)},
                                       {argument.data, argument.size}};
    struct kvapp_reply reply;
    return kvapp_call(client, words, 3, &reply);
}

int machines_record(struct kvapp_client *client, const char *name, struct slice text)
{
    struct io_tls_identity identity;
    struct buf certificate = {0};
    struct buf argument = {0};
    CHECK(pem_find_identity(text, &identity));
    pem_put_certificates(text, PEM_HOLDERS, &certificate);
    struct machine_record record = {.certificate = buf_slice(&certificate),
                                    .keys = key_hash_slice(&identity.key)};
    text_copy(record.name, sizeof record.name, slice_of_string(name));
    machine_record_encode(&record, &argument);
    const int status = machines_change(client, "set", buf_slice(&argument));
    buf_done(&certificate);
    buf_done(&argument);
    return status;
}

/* Asks only the server that has just replied, because a dead member would delay the status. */
static uint64_t ask_cluster_id(struct kvapp_client *client, const struct kvapp_peers *peers)
{
    const struct kvapp_peer *peer = host_list_find_peer(peers, peers->answered);
    const struct kvapp_client_options options = {.cluster = peer == NULL ? "" : peer->address,
                                                 .client_port_offset = client->port_offset,
                                                 .share_loop_with = client};
    struct kvapp_client *own = NULL;
    struct kvapp_member members[MEMBERS_MAX] = {0};
    size_t count = 0;
    if (kvapp_client_new(&options, &own) == 0) {
        (void)kvapp_status(own, STATUS_WAIT_MS, members, &count);
        kvapp_client_free(own);
    }
    return members[0].cluster_id;
}

/* ---- opening ---- */

static bool has_machines(const struct machines *machines)
{
    struct machine_record record;
    struct reader items = reader_of(buf_slice(&machines->description));
    return description_next_machine(&items, &record);
}

enum exit_status machines_open(struct machines *machines, struct cli *cli,
                               struct kvapp_client *client)
{
    char path[CLUSTER_PATH_SIZE];
    machines->cli = cli;
    machines->client = client;
    machines->files = (struct instructions){.out = cli->output.out,
                                            .directory = &machines->directory,
                                            .data_dir = CONFIG_AUTO_DATA_DIR};
    machines->has_directory = cluster_directory_find(cli_config_path(cli), path);
    if (machines->has_directory &&
        (cluster_directory_init(&machines->directory, path, 0, NULL) != 0 ||
         cluster_directory_open(&machines->directory) != 0)) {
        return output_refusal(&cli->output, "file", "%s",
                              cluster_directory_error(&machines->directory));
    }
    if (cli->connection == NULL || !cli->connection->options.tls) {
        return EXIT_DONE;
    }
    struct kvapp_levels levels;
    int status = kvapp_upgrade(client, false, &levels);
    if (status != 0 || levels.used < LEVEL_MACHINES) {
        return status == 0 ? EXIT_DONE : cli_show_error(cli, status);
    }
    status = machines_read(client, &machines->description);
    machines->is_described = status == 0 && (machines->has_directory || has_machines(machines));
    if (machines->is_described) {
        machines->cluster_id = ask_cluster_id(client, &levels.peers);
        status = machines->cluster_id == 0 ? KV_ERR_CONNECTION : 0;
    }
    /* A user who may only change the members of a cluster without machines gets no description. */
    return status == 0 || !(machines->has_directory || machines->is_described)
               ? EXIT_DONE
               : cli_show_error(cli, status);
}

void machines_done(struct machines *machines)
{
    cluster_directory_done(&machines->directory);
    buf_done(&machines->description);
}

/* ---- reading ---- */

bool machines_find_member(const struct machines *machines, unsigned shard,
                          const struct kvapp_peer *peer, struct placement *ret_placement)
{
    *ret_placement =
        (struct placement){.shard = shard, .id = peer->id, .cluster_id = machines->cluster_id};
    text_copy(ret_placement->address, ADDRESS_SIZE_MAX, slice_of_string(peer->address));
    return description_find_placement(buf_slice(&machines->description), ret_placement);
}

uint64_t machines_highest_id(const struct machines *machines, unsigned shard, uint64_t limit)
{
    uint64_t highest = 0;
    struct placement one;
    for (struct reader items = reader_of(buf_slice(&machines->description));
         description_next_placement(&items, &one);) {
        highest = one.shard == shard && one.id <= limit ? larger(highest, one.id) : highest;
    }
    return highest;
}

static bool has_reported(const struct machines *machines, const char *name)
{
    struct machine_record record;
    return description_find_machine(buf_slice(&machines->description), name, &record) &&
           record.has_reported;
}

static size_t count_on_host(const struct machines *machines, const char *address)
{
    size_t count = 0;
    struct machine_record record;
    for (struct reader items = reader_of(buf_slice(&machines->description));
         description_next_machine(&items, &record);) {
        count += host_is_same(record.name, address);
    }
    return count;
}

/* ---- choosing a machine ---- */

/* Whether the host has a member that has run, but no machine yet. */
static bool awaits_report(const struct machines *machines, const char *address)
{
    struct kvapp_peers peers = {0};
    bool has_member = false;
    const struct shard_directory *shards = shard_known_directory(machines->cli->client);
    for (size_t shard = 0; shards != NULL && shard < shards->count; shard++) {
        for (size_t i = 0; i < shards->rows[shard].member_count; i++) {
            has_member |= host_is_same(shards->rows[shard].members[i].address, address);
        }
    }
    size_t running = 0;
    (void)kvapp_members(machines->client, &peers);
    for (size_t i = 0; i < peers.count; i++) {
        running += peers.at[i].connected && host_is_same(peers.at[i].address, address);
    }
    return count_on_host(machines, address) < larger(running, has_member);
}

static bool is_taken(const struct machines *machines, const char *name,
                     const struct kvapp_peers *peers, uint64_t leaving,
                     const struct placement *member)
{
    for (const struct kvapp_peer *peer = peers->at; peer < peers->at + peers->count; peer++) {
        struct placement other;
        if (peer->id != member->id && (peer->id != leaving || peer->connected) &&
            strcmp(machines_find_member(machines, member->shard, peer, &other) ? other.machine
                                                                               : peer->address,
                   name) == 0) {
            return true;
        }
    }
    return false;
}

/* Several machines share a host mainly in trials on loopback. There, a new port is a new machine.
 */
enum exit_status machines_choose(struct machines *machines, const struct kvapp_peers *peers,
                                 uint64_t leaving, struct placement *member)
{
    /* After a founding or `upgrade finish`, the machines take a moment to report. */
    for (int polls = 0; polls < REPORT_POLLS && awaits_report(machines, member->address) &&
                        cli_wait_until(machines->cli, clock_now_ns() + POLL_NS);
         polls++) {
        (void)machines_read(machines->client, &machines->description);
    }
    const struct slice description = buf_slice(&machines->description);
    struct machine_record record;
    member->cluster_id = machines->cluster_id;
    memcpy(member->machine, member->address, ADDRESS_SIZE_MAX);
    const bool is_shared = count_on_host(machines, member->address) > 1;
    const bool is_named = description_find_machine(description, member->address, &record);
    for (struct reader items = reader_of(description);
         !is_named && description_next_machine(&items, &record);) {
        const bool is_trial = is_shared && address_is_loopback(record.name);
        if (host_is_same(record.name, member->address) && !is_trial &&
            !is_taken(machines, record.name, peers, leaving, member)) {
            memcpy(member->machine, record.name, ADDRESS_SIZE_MAX);
            break;
        }
    }
    if (is_taken(machines, member->machine, peers, leaving, member)) {
        return output_refuse(&machines->cli->output,
                             "the machine %s already has a member of this Raft cluster; choose "
                             "another host or port",
                             member->machine);
    }
    return machines->has_directory || has_reported(machines, member->machine)
               ? EXIT_DONE
               : output_refuse(&machines->cli->output,
                               "%s is not an enrolled machine; run this where the CA's key is, "
                               "which writes its file",
                               member->machine);
}

/* ---- files ---- */

/* The running members report their own directories, which may end in /shard-N. */
static void put_data_dir(struct option_set *options, const char *inherited)
{
    struct buf path = {0};
    buf_print(&path, "%s", inherited != NULL ? inherited : CONFIG_AUTO_DATA_DIR);
    buf_put_u8(&path, '\0');
    char *last = strrchr((char *)path.data, '/');
    if (last != NULL && strncmp(last, "/shard-", strlen("/shard-")) == 0) {
        *last = '\0';
    }
    option_set_put(options, OPTION_DATA_DIR, (const char *)path.data);
    buf_done(&path);
}

/* Moves the options of a shard's member into a section, which release 0.8 can run too. */
static void put_section(struct option_set *options, struct buf *out)
{
    static const enum option_id of_member[] = {OPTION_NODE_ID,   OPTION_BIND,     OPTION_JOIN,
                                               OPTION_WITNESS,   OPTION_PRIORITY, OPTION_LISTEN,
                                               OPTION_HTTP_PORT, OPTION_ETCD_PORT};
    struct option_set section = {0};
    buf_print(out, "\n[shard %s]\n", options->at[OPTION_SHARD]);
    option_set_put(options, OPTION_SHARD, NULL);
    for (size_t i = 0; i < sizeof of_member / sizeof of_member[0]; i++) {
        option_set_put(&section, of_member[i], options->at[of_member[i]]);
        option_set_put(options, of_member[i], NULL);
    }
    option_set_write_lines(&section, out);
    option_set_done(&section);
}

static int write_new_file(struct machines *machines, const struct listed_member *machine,
                          const struct option_set *inherited)
{
    struct option_set options = {0};
    struct buf section = {0};
    option_set_put_all(&options, inherited);
    put_data_dir(&options, inherited->at[OPTION_DATA_DIR]);
    if (options.at[OPTION_NODE_ID] == NULL) {
        char *lists = new_member_read_lists(machines->cli);
        option_set_put(&options, OPTION_MACHINE, machine->address);
        option_set_put(&options, OPTION_CLUSTER,
                       lists != NULL ? lists : machines->cli->connection->options.cluster);
        option_set_put(&options, OPTION_SHARD, NULL);
        option_set_put(&options, OPTION_PRIORITY, NULL);
        free(lists);
    } else if (options.at[OPTION_SHARD] != NULL) {
        put_section(&options, &section);
    }
    if (strcmp(options.at[OPTION_DATA_DIR], CONFIG_AUTO_DATA_DIR) != 0) {
        machines->files.data_dir = "";
    }
    const int err = cluster_directory_write_machine(&machines->directory, machine, &options,
                                                    buf_slice(&section));
    option_set_done(&options);
    buf_done(&section);
    return err;
}

/* Takes the additional names, such as a load balancer's, from a recorded certificate. */
static void choose_model(struct machines *machines)
{
    struct machine_record record;
    for (struct reader items = reader_of(buf_slice(&machines->description));
         machines->directory.model.size == 0 && description_next_machine(&items, &record);) {
        buf_append_slice(&machines->directory.model, record.certificate);
    }
}

enum exit_status machines_write_file(struct machines *machines, const char *name, uint64_t number,
                                     const struct option_set *options)
{
    struct cluster_directory *directory = &machines->directory;
    struct certificate_directory *errors = &directory->signer.directory;
    struct listed_member machine = {.id = number};
    char path[CLUSTER_FILE_SIZE];
    struct config_file *file = NULL;
    text_copy(machine.address, sizeof machine.address, slice_of_string(name));
    choose_model(machines);
    (void)cluster_directory_server_path(directory, number, path);
    int err = options != NULL ? write_new_file(machines, &machine, options)
                              : cluster_directory_edit(directory, path, NULL, 0);
    if (err != 0 || config_file_read_first(path, errors->error, sizeof errors->error, &file) > 0) {
        config_file_free(file);
        return output_refusal(&machines->cli->output, "file",
                              "%s. Fix this, and run the same command again", errors->error);
    }
    /* If shard 0 is down, the machine reports its key later. */
    struct buf blocks = {0};
    config_copy_blocks(buf_slice(&file->text), &blocks);
    if (machines->is_described) {
        (void)machines_record(machines->client, name, buf_slice(&blocks));
        (void)machines_read(machines->client, &machines->description);
    }
    buf_done(&blocks);
    config_file_free(file);
    server_list_add(&machines->files.servers, &machine);
    machines->files.share_machines |= count_on_host(machines, name) > 1;
    return EXIT_DONE;
}

/* A repeated command replaces the file that it has written. */
static uint64_t choose_number(const struct machines *machines, const struct placement *member)
{
    const struct cluster_directory *directory = &machines->directory;
    char path[CLUSTER_FILE_SIZE];
    uint64_t number = has_reported(machines, member->machine)
                          ? 0
                          : cluster_directory_find_machine(directory, member->machine);
    if (shard_known_directory(machines->cli->client) == NULL && member->shard == 0 &&
        !machines->cli->connection->options.has_shard) {
        return member->id;
    }
    while (number == 0 || (cluster_directory_server_path(directory, number, path) &&
                           cluster_directory_find_machine(directory, member->machine) != number)) {
        number++;
    }
    return number;
}

enum exit_status machines_place(struct machines *machines, const struct placement *member,
                                const struct option_set *options, bool needs_file)
{
    struct output *output = &machines->cli->output;
    struct buf argument = {0};
    placement_encode(member, &argument);
    const int status = machines_change(machines->client, "place", buf_slice(&argument));
    buf_done(&argument);
    if (status != 0) {
        const enum exit_status exit_status = cli_show_error(machines->cli, status);
        (void)fputs("The member has no machine yet; run the same command again\n", stderr);
        return exit_status;
    }
    const bool is_known = has_reported(machines, member->machine);
    if (is_known && !output->json) {
        (void)fprintf(output->out,
                      "The machine %s starts node %" PRIu64 " as soon as kvapp runs there.\n",
                      member->machine, member->id);
    }
    return machines->has_directory && (!is_known || needs_file)
               ? machines_create_file(machines, member, options)
               : EXIT_DONE;
}

enum exit_status machines_create_file(struct machines *machines, const struct placement *member,
                                      const struct option_set *options)
{
    struct output *output = &machines->cli->output;
    const bool is_known = has_reported(machines, member->machine);
    char path[CLUSTER_FILE_SIZE];
    const uint64_t number = choose_number(machines, member);
    /* In a trial, the machine runs with this very file, whose sections locate its data. */
    const bool keeps_options =
        cluster_directory_server_path(&machines->directory, number, path) && is_known;
    const enum exit_status exit_status =
        machines_write_file(machines, member->machine, number, keeps_options ? NULL : options);
    if (exit_status == EXIT_DONE && !output->json) {
        (void)fprintf(output->out,
                      is_known ? "Only if it has lost its file, continue with %s, for node %" PRIu64
                                 " at %s.\n"
                               : "Created %s for node %" PRIu64 " at %s.\n",
                      path, member->id, member->address);
    }
    return exit_status;
}
