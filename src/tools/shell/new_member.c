#include "tools/shell/new_member.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "client/shards.h"
#include "config/program/clock.h"
#include "config/program/config_save.h"
#include "tools/setup/host_list.h"
#include "tools/setup/instructions.h"
#include "tools/setup/machine_files.h"
#include "tools/setup/running_options.h"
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

/* A host without a port gets the first port that the other shards leave free. */
static enum exit_status join_shard(struct cli *cli, struct new_member *new)
{
    struct cluster_directory *directory = &new->directory;
    char *lists = new_member_read_lists(cli);
    struct listed_member wanted = new->member;
    directory->has_shard = find_shard(cli, lists, &new->peers, &directory->shard);
    const bool has_port =
        !directory->has_shard ||
        machine_files_find_port(directory, lists, cli->connection->options.client_port_offset,
                                new->member.address);
    free(lists);
    const bool may_differ =
        wanted.id == 0 && strcmp(strrchr(wanted.address, ':'), ADDRESS_DEFAULT_PORT) == 0;
    if (!has_port || (!may_differ && strcmp(wanted.address, new->member.address) != 0)) {
        return output_usage(&cli->output,
                            "Error: %s would share a port with a member of another shard; choose "
                            "another port",
                            wanted.address);
    }
    return EXIT_DONE;
}

/* ---- before the change ---- */

bool new_member_has_directory(const struct cli *cli)
{
    char path[CLUSTER_PATH_SIZE];
    return cluster_directory_find(cli_config_path(cli), path);
}

bool new_member_check_address(struct cli *cli, const char *address)
{
    char sentence[ADDRESS_SENTENCE_SIZE];
    if (address_check_zeros(address, sentence) != ADDRESS_ZEROS_NONE) {
        (void)output_usage(&cli->output, "Error: %s", sentence);
        return false;
    }
    return true;
}

bool new_member_parse(struct cli *cli, struct slice word, struct listed_member *ret_member)
{
    char error[OPTIONS_ERROR_SIZE];
    struct address_list members;
    const bool has_id = memchr(word.data, '=', word.size) != NULL;
    if (!has_id && !new_member_has_directory(cli)) {
        (void)output_usage(&cli->output,
                           "Error: specify one member as ID=HOST:PORT, such as 4=127.0.0.1:8083%s",
                           cli_config_path(cli) == NULL
                               ? ""
                               : "; or run this on the machine that has the CA's key, where it "
                                 "writes the new server's file");
        return false;
    }
    const int err = has_id
                        ? address_list_parse((const char *)word.data, &members, error, sizeof error)
                        : host_list_parse(&word, 1, &members, error, sizeof error);
    if (err != 0 || members.count != 1) {
        (void)output_usage(&cli->output, "Error: %s",
                           err != 0 ? error : "specify only one member at a time");
        return false;
    }
    *ret_member = members.at[0];
    ret_member->id = has_id ? ret_member->id : 0;
    return new_member_check_address(cli, ret_member->address);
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
    if (!new->has_directory || new->directory.has_shard) {
        /* If a split has given all members large ids, the small ones were its parent's. */
        const bool are_large = highest == 0 && new->peers.count > 0;
        const uint64_t limit = are_large ? INT64_MAX - 1 : CHOSEN_ID_MAX;
        highest = are_large ? new->peers.at[new->peers.count - 1].id : highest;
        const uint64_t used =
            new->has_directory ? machine_files_highest_id(&new->directory, limit) : 0;
        new->member.id = larger(highest, used) + 1;
        return;
    }
    for (uint64_t id = highest; id != 0 && id <= CHOSEN_ID_MAX;
         id = cluster_directory_next_server(&new->directory, id)) {
        highest = id;
    }
    new->member.id = highest + 1;
}

static enum exit_status open_directory(struct cli *cli, struct new_member *new, const char *path)
{
    char host[ADDRESS_SIZE_MAX];
    char file[CLUSTER_FILE_SIZE];
    if (cluster_directory_init(&new->directory, path, 0, NULL) != 0 ||
        cluster_directory_open(&new->directory) != 0) {
        return output_refusal(&cli->output, "file", "%s", cluster_directory_error(&new->directory));
    }
    address_host(new->member.address, host);
    if (!signer_accepts_host(host)) {
        return output_usage(&cli->output, "Error: \"%s\" is not a host name or IP address", host);
    }
    if (join_shard(cli, new) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (new->member.id == 0) {
        choose_id(new);
    } else if (new->directory.has_shard) {
        if (host_list_find_peer(&new->peers, new->member.id) == NULL &&
            machine_files_highest_id(&new->directory, new->member.id) == new->member.id) {
            return output_usage(&cli->output,
                                "Error: the id %" PRIu64 " was used before in this shard, and ids "
                                "are never reused; omit it to get a new one",
                                new->member.id);
        }
    } else if (host_list_find_peer(&new->peers, new->member.id) == NULL &&
               cluster_directory_server_path(&new->directory, new->member.id, file)) {
        return output_usage(&cli->output,
                            "Error: the id %" PRIu64 " was used before, as %s shows, and ids are "
                            "never reused; omit it to get a new one",
                            new->member.id, file);
    }
    return EXIT_DONE;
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

/* Returns NULL if the member has no file. */
static struct config_file *read_file_of(const struct new_member *new, const struct kvapp_peer *peer)
{
    struct listed_member member = {.id = peer->id};
    text_copy(member.address, sizeof member.address, slice_of_string(peer->address));
    return cluster_directory_read_server(&new->directory,
                                         cluster_directory_find_server(&new->directory, &member));
}

static bool is_witness_in_file(const struct new_member *new, const struct kvapp_peer *peer)
{
    struct config_file *file = read_file_of(new, peer);
    const bool is_witness = file != NULL && file->settings[OPTION_WITNESS].number != 0;
    config_file_free(file);
    return is_witness;
}

/* The leaders of the shards stay spread if only a preferred leader's successor is preferred. */
static void inherit_priority(struct new_member *new)
{
    const struct kvapp_peer *old = host_list_find_peer(&new->peers, new->leaving);
    struct config_file *file = old == NULL || !new->has_directory ? NULL : read_file_of(new, old);
    char running[16];
    const char *priority = NULL;
    if (file != NULL) {
        priority = (const char *)file->settings[OPTION_PRIORITY].text.data;
    } else if (old != NULL && old->connected && !old->witness) {
        (void)snprintf(running, sizeof running, "%u", old->priority);
        priority = strcmp(running, option_table[OPTION_PRIORITY].initial) == 0 ? NULL : running;
    }
    option_set_put(&new->options, OPTION_PRIORITY, priority);
    config_file_free(file);
}

/* A leader that has restarted does not know the role of a dead member, but its file does. That file
 * is outdated if the cluster has no room for another witness. */
static bool replaces_witness(const struct new_member *new)
{
    const struct kvapp_peer *old = host_list_find_peer(&new->peers, new->leaving);
    if (old == NULL || old->witness || old->connected || !new->has_directory) {
        return old != NULL && old->witness;
    }
    size_t voter_count = 0;
    size_t witness_count = 1;
    for (size_t i = 0; i < new->peers.count; i++) {
        const struct kvapp_peer *peer = &new->peers.at[i];
        voter_count += peer->voter;
        witness_count += peer->voter && peer->witness;
    }
    return 2 * witness_count < voter_count && is_witness_in_file(new, old);
}

enum exit_status new_member_prepare(struct cli *cli, struct new_member *new)
{
    char path[CLUSTER_PATH_SIZE];
    int status = new_member_get_members(cli, new->member.id == 0, &new->peers);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    new->has_directory = cluster_directory_find(cli_config_path(cli), path);
    if (!new->has_directory) {
        if (new->member.id == 0) {
            choose_id(new);
        }
        return EXIT_DONE;
    }
    char file[CLUSTER_FILE_SIZE];
    const enum exit_status exit_status = open_directory(cli, new, path);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    const struct cluster_directory *directory = &new->directory;
    if (!directory->has_shard && cluster_directory_server_path(directory, new->member.id, file)) {
        return EXIT_DONE;
    }
    status = inherit_options(cli, new, &new->peers);
    if (status == 0 && new->directory.has_shard) {
        inherit_priority(new);
    }
    return status == 0 ? EXIT_DONE : cli_show_error(cli, status);
}

void new_member_done(struct new_member *new)
{
    cluster_directory_done(&new->directory);
    option_set_done(&new->options);
    buf_done(&new->notes);
}

/* ---- with the directory of `kvapp init` ---- */

/* Updates the addresses and the certificate in an existing file, which the user may have edited. */
static int update_file(struct new_member *new, const struct kvapp_peers *peers, const char *path)
{
    char *error = new->directory.signer.directory.error;
    const size_t error_size = sizeof new->directory.signer.directory.error;
    struct config_file *file = NULL;
    struct address_list members;
    struct buf list = {0};
    host_list_of_peers(peers, &members);
    address_list_write(&members, &list);
    int err = config_file_read_first(path, error, error_size, &file) == 0 ? 0 : KV_ERR_INVALID;
    if (err == 0) {
        const bool has_list = file->settings[OPTION_CLUSTER].line != 0;
        const struct config_change changes[] = {
            {.option = &option_table[OPTION_BIND], .value = slice_of_string(new->member.address)},
            {.option = &option_table[has_list ? OPTION_CLUSTER : OPTION_JOIN],
             .value = slice_of_string(has_list ? (const char *)list.data
                                               : new->options.at[OPTION_JOIN])},
            {.option = &option_table[OPTION_WITNESS], .value = slice_of_string("yes")},
        };
        err = cluster_directory_edit(&new->directory, path, changes, new->is_witness ? 3 : 2);
        option_set_put(&new->options, OPTION_DATA_DIR,
                       file->has_auto_data_dir
                           ? CONFIG_AUTO_DATA_DIR
                           : (const char *)file->settings[OPTION_DATA_DIR].text.data);
    }
    config_file_free(file);
    buf_done(&list);
    return err;
}

static enum exit_status refuse_file(struct cli *cli, const struct new_member *new)
{
    (void)output_refusal(&cli->output, "file", "%s", cluster_directory_error(&new->directory));
    (void)fputs("The membership has changed; fix this, and run the same command again\n", stderr);
    return EXIT_FAILED;
}

static void print_notes(struct cli *cli, struct buf *notes)
{
    (void)fflush(cli->output.out);
    output_write(stderr, buf_slice(notes));
    buf_clear(notes);
}

static enum exit_status write_section(struct cli *cli, struct new_member *new,
                                      const struct kvapp_peers *peers, bool has_data)
{
    struct machine_change change = {.options = &new->options, .notes = &new->notes};
    struct address_list members;
    host_list_of_peers(peers, &members);
    for (size_t i = 0; i < members.count; i++) {
        if (members.at[i].id != new->member.id && members.at[i].id != new->leaving) {
            change.staying.at[change.staying.count++] = members.at[i];
        }
    }
    struct listed_member machine = new->member;
    bool is_new = false;
    char *lists = new_member_read_lists(cli);
    change.lists = lists;
    const int err = machine_files_put(&new->directory, &change, &machine.id, &is_new);
    free(lists);
    print_notes(cli, &new->notes);
    if (err != 0 || cli->output.json) {
        return err != 0 ? refuse_file(cli, new) : EXIT_DONE;
    }
    char path[CLUSTER_FILE_SIZE];
    (void)cluster_directory_server_path(&new->directory, machine.id, path);
    (void)fprintf(
        cli->output.out, "%s %s for node %" PRIu64 " of shard %u at %s, which needs %s.\n",
        is_new ? "Created" : "Updated", path, new->member.id, new->directory.shard,
        new->member.address, has_data ? "its existing data directory" : "an empty data directory");
    const struct instructions instructions = {
        .out = cli->output.out,
        .directory = &new->directory,
        .servers = {.count = 1, .at = {machine}},
        .share_machines = instructions_find_shared_machine(members.at, members.count),
        .data_dir = new->options.at[OPTION_DATA_DIR] == NULL ? CONFIG_AUTO_DATA_DIR
                                                             : new->options.at[OPTION_DATA_DIR],
        .has_shards = true,
    };
    (is_new ? instructions_print_start : instructions_print_reload)(&instructions);
    return EXIT_DONE;
}

static enum exit_status write_file(struct cli *cli, struct new_member *new,
                                   const struct kvapp_peers *peers, bool has_data)
{
    char path[CLUSTER_FILE_SIZE];
    const bool exists = cluster_directory_server_path(&new->directory, new->member.id, path);
    if (new->options.at[OPTION_DATA_DIR] == NULL) {
        option_set_put(&new->options, OPTION_DATA_DIR, CONFIG_AUTO_DATA_DIR);
    }
    if ((exists
             ? update_file(new, peers, path)
             : cluster_directory_write_server(&new->directory, &new->member, &new->options)) != 0) {
        return refuse_file(cli, new);
    }
    if (cli->output.json) {
        return EXIT_DONE;
    }
    (void)fprintf(cli->output.out, "%s %s for node %" PRIu64 " at %s, which needs %s.\n",
                  exists ? "Updated" : "Created", path, new->member.id, new->member.address,
                  has_data ? "its existing data directory, and any options that were set only in "
                             "its old file"
                           : "an empty data directory");
    struct address_list members;
    host_list_of_peers(peers, &members);
    const struct instructions instructions = {
        .out = cli->output.out,
        .directory = &new->directory,
        .servers = {.count = 1, .at = {new->member}},
        .share_machines = instructions_find_shared_machine(members.at, members.count),
        .data_dir = new->options.at[OPTION_DATA_DIR],
    };
    instructions_print_start(&instructions);
    return EXIT_DONE;
}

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

enum exit_status new_member_advise(struct cli *cli, struct new_member *new)
{
    struct kvapp_peers peers;
    if (new->is_advised || (cli->output.json && !new->has_directory)) {
        return EXIT_DONE;
    }
    new->is_advised = true;
    if (kvapp_members(cli->client, &peers) != 0) {
        peers = new->peers;
    }
    const struct kvapp_peer *contact = find_contact(&peers, new);
    const struct kvapp_peer *self = host_list_find_peer(&peers, new->member.id);
    const struct kvapp_peer *before = host_list_find_peer(&new->peers, new->member.id);
    const bool has_moved = before != NULL && strcmp(before->address, new->member.address) != 0;
    const bool has_data = self != NULL && self->incarnation != 0;
    if (contact == NULL || (self != NULL && self->connected && !has_moved)) {
        return EXIT_DONE;
    }
    if (!new->has_directory && inherit_options(cli, new, &peers) != 0) {
        buf_print(&new->notes,
                  "Note: the members' options cannot be read (%s). Give the new server the same "
                  "ones, especially tls-clients and audit\n",
                  kvapp_client_error(cli->client));
    }
    if (!new->has_directory && new->needs_section) {
        inherit_priority(new);
    }
    if (!new->is_witness && replaces_witness(new)) {
        new->is_witness = true;
        buf_print(&new->notes,
                  "Note: the new server is a witness, like node %" PRIu64
                  ". For a data member, start it without the witness option\n",
                  new->leaving);
    }
    option_set_put(&new->options, OPTION_WITNESS, new->is_witness ? "yes" : NULL);
    option_set_put_member(&new->options, &new->member);
    option_set_put(&new->options, OPTION_JOIN, contact->address);
    print_notes(cli, &new->notes);
    if (new->has_directory) {
        return (new->directory.has_shard ? write_section : write_file)(cli, new, &peers, has_data);
    }
    if (new->needs_section) {
        start_advice_print_section(cli, new);
    } else {
        start_advice_print(cli, new, has_data);
    }
    return EXIT_DONE;
}
