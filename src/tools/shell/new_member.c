#include "tools/shell/new_member.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "client/shards.h"
#include "config/program/clock.h"
#include "config/program/config_save.h"
#include "tools/connection/shard_discovery.h"
#include "tools/setup/host_list.h"
#include "tools/setup/running_options.h"
#include "tools/shell/commands_member.h"
#include "tools/shell/shard_admin/machine_room.h"
#include "tools/shell/start_advice.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    CHOSEN_ID_MAX = 999, /* --replace-lost uses the ids above 1000. */
    POLL_MS = 100,
};

/* ---- shards ---- */

char *new_member_read_lists(const struct cli *cli)
{
    char error[OPTIONS_ERROR_SIZE];
    struct config_file *file = NULL;
    (void)config_file_read_first(cli_config_path(cli), error, sizeof error, &file);
    const char *text = file == NULL ? NULL : (const char *)file->settings[OPTION_CLUSTER].text.data;
    struct buf all = {0};
    if (text != NULL) {
        const struct shard_directory *shards = NULL;
        if (cli->connection->options.has_shard || shard_directory_is_confirmed(cli->client)) {
            (void)client_shard_directory(cli->client, &shards);
        }
        host_list_write_all_shards(text, shards, &all);
    }
    char *lists = text == NULL ? NULL : memory_copy_string((const char *)all.data);
    buf_done(&all);
    config_file_free(file);
    return lists;
}

/* Finds the shard that has these members. Returns false if the cluster has no shards. */
static bool find_shard(const struct cli *cli, const char *lists, const struct kvapp_peers *peers,
                       unsigned *ret_shard)
{
    const size_t count = lists == NULL ? 1 : address_list_count_shards(lists);
    *ret_shard = cli->connection->options.shard;
    for (unsigned shard = 0; shard < count && count > 1; shard++) {
        char error[OPTIONS_ERROR_SIZE];
        struct address_list listed = {0};
        (void)address_list_parse_shard(lists, shard, &listed, error, sizeof error);
        for (size_t i = 0; i < peers->count && !cli->connection->options.has_shard; i++) {
            if (address_list_find_address(&listed, peers->at[i].address) != NULL) {
                *ret_shard = shard;
            }
        }
    }
    return count > 1 || cli->connection->options.has_shard;
}

/* ---- before the change ---- */

bool new_member_check_address(struct cli *cli, const char *address)
{
    char sentence[ADDRESS_SENTENCE_SIZE];
    if (address_check_zeros(address, sentence) != ADDRESS_ZEROS_NONE) {
        (void)output_usage(&cli->output, "Error: %s", sentence);
        return false;
    }
    return true;
}

bool new_member_parse(struct cli *cli, struct slice word, struct new_member *new)
{
    char error[OPTIONS_ERROR_SIZE];
    struct address_list members;
    const bool has_id = memchr(word.data, '=', word.size) != NULL;
    const int err = has_id
                        ? address_list_parse((const char *)word.data, &members, error, sizeof error)
                        : host_list_parse(&word, 1, &members, error, sizeof error);
    if (err != 0 || members.count != 1) {
        (void)output_usage(&cli->output, "Error: %s",
                           err != 0 ? error : "specify only one member at a time");
        return false;
    }
    new->member = members.at[0];
    new->member.id = has_id ? new->member.id : 0;
    new->has_port = has_id || strstr((const char *)word.data, new->member.address) != NULL;
    return new_member_check_address(cli, new->member.address);
}

/* A successor keeps the port of the member that it replaces. A host without a port gets the first
 * one from there on that the other shards leave free. */
static enum exit_status choose_port(struct cli *cli, struct new_member *new,
                                    struct shard_directory *shards)
{
    char *address = new->member.address;
    const struct kvapp_peer *old = host_list_find_peer(&new->peers, new->leaving);
    for (size_t i = 0; i < new->peers.count && !new->has_port && old == NULL; i++) {
        /* The command is repeated. */
        const struct kvapp_peer *peer = &new->peers.at[i];
        old = new->leaving != 0 && peer->id > new->leaving && host_is_same(peer->address, address)
                  ? peer
                  : NULL;
    }
    if (old != NULL && !new->has_port) {
        char *port = strrchr(address, ':');
        (void)snprintf(port, ADDRESS_SIZE_MAX - (size_t)(port - address), "%s",
                       strrchr(old->address, ':'));
    }
    if (shards == NULL) {
        return EXIT_DONE;
    }
    char wanted[ADDRESS_SIZE_MAX];
    memcpy(wanted, address, sizeof wanted);
    shards->rows[new->placement.shard].member_count = 0;
    new->shares_host = machine_room_has_host(shards, new->placement.shard, address);
    return machine_room_find_port(shards, cli->connection->options.client_port_offset, address) &&
                   (!new->has_port || strcmp(wanted, address) == 0)
               ? EXIT_DONE
               : output_usage(&cli->output,
                              "Error: %s would share a port with a member of another shard; choose "
                              "another port",
                              wanted);
}

/* Without shards, a member's id is also the number of its file. */
static bool was_used(const struct new_member *new, uint64_t id)
{
    char path[CLUSTER_FILE_SIZE];
    return machines_highest_id(&new->machines, new->placement.shard, id) == id ||
           (new->machines.has_directory && !new->is_sharded &&
            cluster_directory_server_path(&new->machines.directory, id, path));
}

static void choose_id(struct new_member *new)
{
    uint64_t highest = new->leaving <= CHOSEN_ID_MAX ? new->leaving : 0;
    new->has_chosen_id = true;
    for (size_t i = 0; i < new->peers.count; i++) {
        const struct kvapp_peer *peer = &new->peers.at[i];
        /* `member add` for a server that has started before is a mistake, not a repetition. */
        if (strcmp(peer->address, new->member.address) == 0 && peer->id != new->leaving &&
            (new->leaving != 0 ? peer->id > new->leaving : peer->incarnation == 0)) {
            new->member.id = peer->id;
            new->is_added = true;
            return;
        }
        highest = peer->id > highest && peer->id <= CHOSEN_ID_MAX ? peer->id : highest;
    }
    /* If a split has given all members large ids, the small ones were its parent's. */
    const bool are_large = highest == 0 && new->peers.count > 0;
    highest = larger(are_large ? new->peers.at[new->peers.count - 1].id : highest,
                     machines_highest_id(&new->machines, new->placement.shard,
                                         are_large ? INT64_MAX - 1 : CHOSEN_ID_MAX));
    while (was_used(new, highest + 1)) {
        highest++;
    }
    new->member.id = highest + 1;
}

int new_member_get_members(struct cli *cli, bool needs_leader, struct kvapp_peers *ret_peers)
{
    const uint64_t deadline_ns = clock_now_ns() + cli->timeout_ms * 1000000ULL;
    int status = kvapp_members(cli->client, ret_peers);
    while (status == 0 && needs_leader && ret_peers->answered != ret_peers->leader &&
           clock_now_ns() < deadline_ns && !cli_is_interrupted(cli)) {
        (void)kvapp_client_run(cli->client, POLL_MS);
        status = kvapp_members(cli->client, ret_peers);
    }
    return status;
}

static int inherit_options(struct cli *cli, struct new_member *new, const struct kvapp_peers *peers)
{
    const uint32_t offset =
        cli->connection == NULL ? 0 : cli->connection->options.client_port_offset;
    return running_options_inherit(cli->client, offset, peers, new->member.address, &new->options,
                                   &new->notes);
}

/* The leaders of the shards stay spread if only a preferred leader's successor is preferred. A
 * leader that has restarted does not know the role of a dead member, but its placement does. */
static void inherit_role(struct new_member *new)
{
    const struct kvapp_peer *self = host_list_find_peer(&new->peers, new->member.id);
    const struct kvapp_peer *old = host_list_find_peer(&new->peers, new->leaving);
    struct placement before = {.priority = 1};
    old = old != NULL ? old : self;
    if (old != NULL && !machines_find_member(&new->machines, new->placement.shard, old, &before)) {
        before.priority = old->connected ? old->priority : 1;
    }
    if (old != NULL && (old->witness || (!old->connected && before.is_witness)) &&
        !new->is_witness) {
        new->is_witness = true;
        if (old != self) {
            buf_print(&new->notes, "Note: the new server is a witness, like node %" PRIu64 "\n",
                      old->id);
        }
    }
    if (new->is_sharded) {
        char text[16];
        (void)snprintf(text, sizeof text, "%" PRIu32, before.priority);
        option_set_put(&new->options, OPTION_PRIORITY, before.priority == 1 ? NULL : text);
    }
}

/* Sets `is_sharded` and the shard, and chooses the port. */
static enum exit_status find_place(struct cli *cli, struct new_member *new)
{
    struct shard_report report = {0};
    if (cli->connection == NULL || !(new->machines.is_described || new->machines.has_directory)) {
        new->is_sharded = cli->connection != NULL && cli->connection->options.has_shard;
        new->placement.shard = new->is_sharded ? cli->connection->options.shard : 0;
        return choose_port(cli, new, NULL);
    }
    const int status = client_shard_report(cli->client, true, &report);
    new->is_sharded = cli->connection->options.has_shard || report.directory != NULL;
    new->placement.shard =
        report.directory != NULL ? report.number : cli->connection->options.shard;
    const enum exit_status exit_status =
        status == 0 ? choose_port(cli, new, report.directory) : cli_show_error(cli, status);
    free(report.directory);
    return exit_status;
}

static enum exit_status find_id(struct cli *cli, struct new_member *new)
{
    const struct machines *machines = &new->machines;
    const uint64_t id = new->member.id;
    if (id == 0 && !new->needs_section && !machines->has_directory && !machines->is_described) {
        return output_usage(&cli->output,
                            "Error: specify one member as ID=HOST:PORT, such as 4=127.0.0.1:8083%s",
                            cli_config_path(cli) == NULL
                                ? ""
                                : "; or run this on the machine that has the CA's key, where it "
                                  "writes the new server's file");
    }
    if (id == 0) {
        choose_id(new);
    } else if (host_list_find_peer(&new->peers, id) == NULL && was_used(new, id)) {
        return output_usage(&cli->output,
                            "Error: the id %" PRIu64 " was used before, and ids are never reused; "
                            "omit it to get a new one",
                            id);
    }
    return EXIT_DONE;
}

/* The leader refuses such a change, and explains it. */
static bool takes_address_of_other(const struct new_member *new)
{
    for (size_t i = 0; i < new->peers.count; i++) {
        const struct kvapp_peer *peer = &new->peers.at[i];
        if (peer->id != new->member.id && peer->id != new->leaving &&
            strcmp(peer->address, new->member.address) == 0) {
            return true;
        }
    }
    return false;
}

/* A member that stays on its host stays on its machine. */
static enum exit_status find_machine(struct new_member *new)
{
    const struct kvapp_peer *self = host_list_find_peer(&new->peers, new->member.id);
    struct placement *placement = &new->placement;
    const bool stays = self != NULL && self->incarnation != 0 &&
                       host_is_same(self->address, new->member.address) &&
                       machines_find_member(&new->machines, placement->shard, self, placement);
    placement->id = new->member.id;
    memcpy(placement->address, new->member.address, ADDRESS_SIZE_MAX);
    placement->is_witness = new->is_witness;
    placement->priority = (uint32_t)option_set_number(&new->options, OPTION_PRIORITY);
    placement->etcd_port = (uint32_t)option_set_number(&new->options, OPTION_ETCD_PORT);
    return stays || (self != NULL && self->connected &&
                     strcmp(self->address, new->member.address) == 0)
               ? EXIT_DONE
               : machines_choose(&new->machines, &new->peers, new->leaving, placement);
}

enum exit_status new_member_prepare(struct cli *cli, struct new_member *new)
{
    char host[ADDRESS_SIZE_MAX];
    struct machines *machines = &new->machines;
    int status = new_member_get_members(cli, new->member.id == 0, &new->peers);
    enum exit_status exit_status =
        status == 0 ? machines_open(machines, cli, cli->client) : cli_show_error(cli, status);
    exit_status = exit_status != EXIT_DONE ? exit_status : find_place(cli, new);
    exit_status = exit_status != EXIT_DONE ? exit_status : find_id(cli, new);
    if (exit_status != EXIT_DONE || !(machines->has_directory || machines->is_described)) {
        return exit_status;
    }
    address_host(new->member.address, host);
    if (!signer_accepts_host(host)) {
        return output_usage(&cli->output, "Error: \"%s\" is not a host name or IP address", host);
    }
    status = inherit_options(cli, new, &new->peers);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    inherit_role(new);
    return machines->is_described && !takes_address_of_other(new) ? find_machine(new) : EXIT_DONE;
}

void new_member_done(struct new_member *new)
{
    machines_done(&new->machines);
    option_set_done(&new->options);
    buf_done(&new->notes);
}

/* ---- the administrator's file ---- */

/* Only files that `kvapp init` has written embed a key. */
static bool has_admin_file(const struct cli *cli)
{
    return cli_config_path(cli) != NULL && cli->connection->given->file->key_line != 0;
}

static void save_lists(const struct cli *cli, const char *lists)
{
    char error[OPTIONS_ERROR_SIZE];
    const struct config_change change = {.option = &option_table[OPTION_CLUSTER],
                                         .value = slice_of_string(lists)};
    if (config_save(cli_config_path(cli), &change, 1, error, sizeof error) != 0) {
        (void)fprintf(stderr, "Note: the administrator's file still lists the old members: %s\n",
                      error);
    }
}

void new_member_update_admin_file(struct cli *cli, const struct kvapp_peers *peers)
{
    if (!has_admin_file(cli) || peers->count == 0) {
        return;
    }
    struct address_list members;
    struct buf list = {0};
    host_list_of_peers(peers, &members);
    for (size_t i = 0; i < peers->count; i++) {
        if (peers->at[i].witness) {
            host_list_move_last(&members, peers->at[i].id);
        }
    }
    unsigned shard = 0;
    char *lists = new_member_read_lists(cli);
    (void)find_shard(cli, lists, peers, &shard);
    host_list_write_shard(lists, shard, &members, &list);
    free(lists);
    save_lists(cli, (const char *)list.data);
    buf_done(&list);
}

void new_member_list_all_shards(struct cli *cli)
{
    char *lists = has_admin_file(cli) ? new_member_read_lists(cli) : NULL;
    if (lists != NULL) {
        save_lists(cli, lists);
    }
    free(lists);
}

/* ---- after the change ---- */

/* Returns the member that the new one should ask to join: the leader, or a connected voter if the
 * leader leaves. Its address stays in the configuration of the new member. */
static const struct kvapp_peer *find_contact(const struct kvapp_peers *peers,
                                             const struct new_member *new)
{
    const struct kvapp_peer *contact = NULL;
    for (size_t i = 0; i < peers->count; i++) {
        const struct kvapp_peer *peer = &peers->at[i];
        const bool stays = peer->id != new->leaving && peer->id != new->member.id;
        if (stays &&
            (peer->id == peers->leader || (contact == NULL && peer->voter && peer->connected))) {
            contact = peer;
        }
    }
    return contact != NULL ? contact : host_list_find_peer(peers, peers->answered);
}

/* Until `upgrade finish`, a new machine's file names its member, so release 0.8 can run it too. */
static enum exit_status write_first_file(struct new_member *new)
{
    char number[16];
    struct placement *placement = &new->placement;
    (void)snprintf(number, sizeof number, "%" PRIu32, placement->shard);
    option_set_put(&new->options, OPTION_SHARD, new->is_sharded ? number : NULL);
    placement->id = new->member.id;
    memcpy(placement->address, new->member.address, ADDRESS_SIZE_MAX);
    memcpy(placement->machine, new->member.address, ADDRESS_SIZE_MAX);
    return machines_create_file(&new->machines, placement, &new->options);
}

static enum exit_status advise_operator(struct cli *cli, struct new_member *new,
                                        const struct kvapp_peers *peers, bool has_data)
{
    const struct kvapp_peer *contact = find_contact(peers, new);
    if (contact == NULL) {
        return EXIT_DONE;
    }
    if (!new->machines.has_directory) {
        if (inherit_options(cli, new, peers) != 0) {
            buf_print(
                &new->notes,
                "Note: the members' options cannot be read (%s). Give the new server the same "
                "ones, especially tls-clients and audit\n",
                kvapp_client_error(cli->client));
        }
        inherit_role(new);
    }
    option_set_put(&new->options, OPTION_WITNESS, new->is_witness ? "yes" : NULL);
    option_set_put_member(&new->options, &new->member);
    option_set_put(&new->options, OPTION_JOIN, contact->address);
    if (new->machines.has_directory && !new->shares_host) {
        return write_first_file(new);
    }
    if (!cli->output.json && (new->needs_section || new->machines.has_directory)) {
        start_advice_print_section(cli, new);
    } else if (!cli->output.json) {
        start_advice_print(cli, new, has_data);
    }
    return EXIT_DONE;
}

/* A dead member's machine may have lost its file with its disk. So may one without any member. */
static bool may_lack_file(const struct new_member *new)
{
    const struct kvapp_peer *old = host_list_find_peer(&new->peers, new->leaving);
    const struct kvapp_peer *self = host_list_find_peer(&new->peers, new->member.id);
    const bool keeps_machine =
        self != NULL && self->incarnation != 0 && host_is_same(self->address, new->member.address);
    return !keeps_machine &&
           (!new->is_sharded ||
            (old != NULL && !old->connected && host_is_same(old->address, new->member.address)));
}

enum exit_status new_member_advise(struct cli *cli, struct new_member *new)
{
    struct machines *machines = &new->machines;
    struct kvapp_peers peers;
    if (new->is_advised ||
        (cli->output.json && !machines->has_directory && !machines->is_described)) {
        return EXIT_DONE;
    }
    new->is_advised = true;
    if (kvapp_members(cli->client, &peers) != 0) {
        peers = new->peers;
    }
    const struct kvapp_peer *self = host_list_find_peer(&peers, new->member.id);
    const struct kvapp_peer *before = host_list_find_peer(&new->peers, new->member.id);
    const bool has_moved = before != NULL && strcmp(before->address, new->member.address) != 0;
    const bool has_data = self != NULL && self->incarnation != 0;
    if ((self != NULL && self->connected && !has_moved) ||
        (machines->is_described && new->placement.machine[0] == '\0')) {
        return EXIT_DONE;
    }
    const enum exit_status exit_status =
        machines->is_described
            ? machines_place(machines, &new->placement, &new->options, may_lack_file(new))
            : advise_operator(cli, new, &peers, has_data);
    if (exit_status == EXIT_DONE && machines->files.servers.count > 0 && !cli->output.json) {
        if (has_data) {
            (void)fputs("It needs its existing data directory, and any options that were set only "
                        "in its old file.\n",
                        cli->output.out);
        }
        instructions_print_start(&machines->files);
    }
    (void)fflush(cli->output.out);
    output_write(stderr, buf_slice(&new->notes));
    return exit_status;
}

/* ---- another role ---- */

/* The placement of a member that has just been converted is ahead of the membership. */
static bool keeps_data_majority(const struct new_member *new)
{
    size_t voter_count = 0;
    size_t data_count = 0;
    for (const struct kvapp_peer *peer = new->peers.at; peer < new->peers.at + new->peers.count;
         peer++) {
        struct placement other;
        (void)machines_find_member(&new->machines, new->placement.shard, peer, &other);
        voter_count += peer->voter;
        data_count += peer->voter && peer->connected && !peer->witness && !other.is_witness &&
                      peer->id != new->member.id;
    }
    return 2 * data_count > voter_count;
}

static enum exit_status convert(struct cli *cli, struct new_member *new)
{
    const uint64_t id = new->member.id;
    const struct kvapp_peer *peer = host_list_find_peer(&new->peers, id);
    if (peer == NULL) {
        return output_usage(&cli->output, "Error: node %" PRIu64 " is not a member", id);
    }
    unsigned shard = 0;
    while (shard < SHARDS_MAX &&
           !machines_find_member(&new->machines, shard, peer, &new->placement)) {
        shard++;
    }
    if (shard == SHARDS_MAX) {
        return output_refuse(&cli->output,
                             "the cluster describes no machine for node %" PRIu64
                             "; restart that server with or without --witness instead",
                             id);
    }
    if (new->is_witness && !keeps_data_majority(new)) {
        return output_refuse(&cli->output,
                             "without node %" PRIu64
                             ", the running data members would be no majority of the voters",
                             id);
    }
    new->placement.is_witness = new->is_witness;
    const enum exit_status exit_status =
        machines_place(&new->machines, &new->placement, NULL, false);
    if (exit_status == EXIT_DONE && cli->output.json) {
        output_json(&cli->output, json_pack("{s:b}", "ok", true));
    }
    return exit_status;
}

enum exit_status new_member_convert(struct cli *cli, const struct cli_call *call)
{
    struct new_member new = {.is_witness = slice_is_word(call->arguments[2], "witness")};
    if (!commands_member_parse_id(cli, call->arguments[1], &new.member.id)) {
        return EXIT_USAGE;
    }
    if (!new.is_witness && !slice_is_word(call->arguments[2], "data")) {
        return output_usage(&cli->output, "Error: the role must be `witness` or `data`");
    }
    const int status = new_member_get_members(cli, true, &new.peers);
    enum exit_status exit_status =
        status == 0 ? machines_open(&new.machines, cli, cli->client) : cli_show_error(cli, status);
    new.machines.has_directory = false; /* The machine needs no file. */
    exit_status = exit_status != EXIT_DONE ? exit_status : convert(cli, &new);
    new_member_done(&new);
    return exit_status;
}
