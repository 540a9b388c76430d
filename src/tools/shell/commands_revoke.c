/* The command `revoke`. It records the keys in the administrator's directory first, then issues new
 * ones, and then tells the cluster. So after any failure, `revoke reapply` completes it. */
#include "base/fixed_text.h"
#include "base/memory.h"
#include "config/program/clock.h"
#include "tools/cert/pem_keys.h"
#include "tools/setup/revoked_file.h"
#include "tools/shell/commands_member.h"
#include "tools/shell/handlers.h"
#include "tools/shell/machines.h"
#include "tools/shell/shard_admin/machine_room.h"
#include "tools/shell/trust_calls.h"
#include "tools/shell/withdrawals.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

enum { POLL_NS = 100 * 1000000L, QUORUM_POLLS = 30 };

/* What the operator has named. With shards, a node id can fit several machines. A revocation cannot
 * be undone, so nothing is guessed. */
struct server_name {
    uint64_t id; /* 0: the name is `place` */
    struct machine_place place;
    bool has_shard; /* Only the ids of `shard` count. */
    unsigned shard;
};

struct revocation {
    struct cli *cli;
    bool has_directory; /* of `kvapp init` */
    struct cluster_directory directory;
    bool has_file; /* The client has a configuration file, next to which `file` is. */
    struct revoked_file file;
    struct buf revoked; /* the keys that the cluster has revoked */
    struct buf keys;    /* those that this command revokes */
    struct server_name server;
    struct machines machines;    /* of shard 0, for `revoke server` */
    char name[ADDRESS_SIZE_MAX]; /* of the machine, once that is known */
    struct certificate_pair renewed;
};

static enum exit_status refuse_directory(struct revocation *revocation)
{
    return output_refusal(&revocation->cli->output, "file", "%s",
                          cluster_directory_error(&revocation->directory));
}

/* ---- the steps ---- */

static enum exit_status open_files(struct revocation *revocation)
{
    const char *config = cli_config_path(revocation->cli);
    char path[CLUSTER_PATH_SIZE];
    revocation->has_file = config != NULL;
    revocation->has_directory = cluster_directory_find(config, path);
    if (revocation->has_directory &&
        (cluster_directory_init(&revocation->directory, path, 0, NULL) != 0 ||
         cluster_directory_open(&revocation->directory) != 0)) {
        return refuse_directory(revocation);
    }
    return config == NULL || revoked_file_open(&revocation->file, config)
               ? EXIT_DONE
               : output_refusal(&revocation->cli->output, "file", "%s", revocation->file.error);
}

static void revocation_done(struct revocation *revocation)
{
    cluster_directory_done(&revocation->directory);
    revoked_file_done(&revocation->file);
    buf_done(&revocation->revoked);
    buf_done(&revocation->keys);
    machines_done(&revocation->machines);
}

/* Takes the keys in a file, which may be missing. */
static bool add_keys_of_file(struct revocation *revocation, const char *path)
{
    struct buf text = {0};
    struct buf blocks = {0};
    const bool is_read = pem_read_file(path, &text);
    const int number = errno;
    config_copy_blocks(buf_slice(&text), &blocks);
    pem_add_keys(buf_slice(blocks.size > 0 ? &blocks : &text), PEM_HOLDERS, &revocation->keys);
    buf_done(&blocks);
    buf_done(&text);
    errno = number;
    return is_read;
}

/* Returns whether the directory has a certificate of that name. */
static bool add_key_of_pair(struct revocation *revocation, const char *name)
{
    char path[CLUSTER_FILE_SIZE + SIGNER_NAME_SIZE + sizeof "/.pem"];
    (void)snprintf(path, sizeof path, "%s/%s.pem", revocation->directory.certificates, name);
    return revocation->has_directory && add_keys_of_file(revocation, path);
}

/* The file also gets the keys that other administrators have revoked. */
static enum exit_status record(struct revocation *revocation)
{
    const bool is_saved = !revocation->has_file ||
                          (revoked_file_add(&revocation->file, buf_slice(&revocation->keys)) &&
                           revoked_file_add(&revocation->file, buf_slice(&revocation->revoked)));
    return is_saved
               ? EXIT_DONE
               : output_refusal(&revocation->cli->output, "file", "%s", revocation->file.error);
}

/* Gives the administrator's file the certificate that is now in the directory. */
static enum exit_status refresh(struct revocation *revocation, const char *path)
{
    char error[OPTIONS_ERROR_SIZE];
    struct config_file *file = NULL;
    bool has_changed;
    const enum exit_status exit_status =
        config_file_read_first(path, error, sizeof error, &file) > 0
            ? output_refusal(&revocation->cli->output, "file", "%s", error)
        : cluster_directory_refresh(&revocation->directory, file, &has_changed) != 0
            ? refuse_directory(revocation)
            : EXIT_DONE;
    config_file_free(file);
    return exit_status;
}

static enum exit_status remove_pair(struct revocation *revocation, const char *name)
{
    return certificate_directory_remove(&revocation->directory.signer.directory, name) == 0
               ? EXIT_DONE
               : refuse_directory(revocation);
}

static enum exit_status tell_cluster(struct revocation *revocation)
{
    const enum exit_status exit_status =
        trust_calls_revoke(revocation->cli, buf_slice(&revocation->keys));
    if (exit_status != EXIT_DONE && revocation->has_file) {
        (void)fprintf(stderr, "The keys are listed in %s; '%srevoke reapply' tries again\n",
                      revocation->file.path, output_program(&revocation->cli->output));
    }
    return exit_status;
}

static json_t *list_keys(struct slice keys)
{
    json_t *array = json_array();
    for (size_t at = 0; at < keys.size; at += KEY_HASH_SIZE) {
        output_add(array,
                   output_json_text(key_hash_text(slice_of(keys.data + at, KEY_HASH_SIZE)).text));
    }
    return array;
}

static void print_result(struct revocation *revocation)
{
    struct output *output = &revocation->cli->output;
    const struct certificate_pair *pair = &revocation->renewed;
    const size_t count = revocation->keys.size / KEY_HASH_SIZE;
    if (output->json) {
        json_t *object =
            json_pack("{s:b, s:o}", "ok", 1, "revoked", list_keys(buf_slice(&revocation->keys)));
        if (pair->key[0] != '\0') {
            output_set(object, "cert", output_json_text(pair->certificate));
            output_set(object, "key", output_json_text(pair->key));
        }
        output_json(output, object);
        return;
    }
    (void)fprintf(output->out, "Revoked %zu %s%s%s, and closed the connections that used %s.\n",
                  count, count == 1 ? "key" : "keys", revocation->name[0] != '\0' ? " of " : "",
                  revocation->name, count == 1 ? "it" : "them");
    if (pair->key[0] != '\0') {
        (void)fprintf(output->out, "\nThe user's new certificate and key:\n\n    %s\n    %s\n",
                      pair->certificate, pair->key);
    }
    if (revocation->machines.files.servers.count > 0) {
        instructions_print_update(&revocation->machines.files);
    }
    if (!revocation->has_file && count > 0) {
        (void)fflush(output->out);
        (void)fputs("Note: after a restore from an earlier backup, run this command again\n",
                    stderr);
    }
}

/* ---- users ---- */

/* The client's own connection must not end with the old key. */
static enum exit_status renew_user(struct revocation *revocation, const char *user,
                                   const char *name)
{
    struct cli *cli = revocation->cli;
    const struct config_file *own = cli->connection->given->file;
    enum exit_status exit_status = remove_pair(revocation, name);
    if (exit_status == EXIT_DONE &&
        signer_add_client(&revocation->directory.signer, user, &revocation->renewed) != 0) {
        return refuse_directory(revocation);
    }
    if (exit_status == EXIT_DONE && own->key_line != 0 &&
        slice_equal(own->settings[OPTION_USER].text, slice_of_string(user))) {
        exit_status = refresh(revocation, own->path);
        exit_status = exit_status != EXIT_DONE ? exit_status : cli_reconnect(cli);
    }
    return exit_status;
}

static enum exit_status revoke_user(struct revocation *revocation, const char *user)
{
    struct cli *cli = revocation->cli;
    char name[SIGNER_NAME_SIZE];
    bool exists = false;
    signer_name_client(user, name);
    const bool has_pair =
        signer_accepts_user(slice_of_string(user)) && add_key_of_pair(revocation, name);
    enum exit_status exit_status =
        trust_calls_read(cli, user, &revocation->revoked, &revocation->keys);
    if (exit_status == EXIT_DONE && revocation->keys.size == 0) {
        return output_refusal(
            &revocation->cli->output, "not_found",
            "no valid certificate of %.100s has been issued here or used in the cluster; "
            "'%srevoke file CERTIFICATE' revokes any other",
            user, output_program(&cli->output));
    }
    exit_status = exit_status != EXIT_DONE
                      ? exit_status
                      : commands_users_find(cli, slice_of_string(user), &exists);
    exit_status = exit_status != EXIT_DONE ? exit_status : record(revocation);
    if (exit_status == EXIT_DONE && has_pair) {
        exit_status = exists ? renew_user(revocation, user, name) : remove_pair(revocation, name);
    }
    exit_status = exit_status != EXIT_DONE ? exit_status : tell_cluster(revocation);
    if (exit_status == EXIT_DONE && revocation->renewed.key[0] != '\0') {
        exit_status = trust_calls_certify(cli, user, revocation->renewed.certificate);
    }
    return exit_status;
}

enum exit_status commands_revoke_predecessor(struct cli *cli, const char *user)
{
    struct revocation revocation = {.cli = cli};
    char name[SIGNER_NAME_SIZE];
    char path[CLUSTER_PATH_SIZE];
    signer_name_client(user, name);
    if (!cluster_directory_find(cli_config_path(cli), path) ||
        !cluster_directory_has_certificate(path, name)) {
        return EXIT_DONE;
    }
    enum exit_status exit_status = open_files(&revocation);
    if (exit_status == EXIT_DONE && add_key_of_pair(&revocation, name)) {
        exit_status = record(&revocation);
        exit_status = exit_status != EXIT_DONE ? exit_status : tell_cluster(&revocation);
        exit_status = exit_status != EXIT_DONE ? exit_status : remove_pair(&revocation, name);
        if (exit_status == EXIT_DONE) {
            (void)fprintf(stderr, "Note: an earlier certificate of %s was revoked\n", user);
        }
    }
    revocation_done(&revocation);
    return exit_status;
}

/* ---- servers ---- */

/* Returns the voter that can lead without the member `id`, or 0 if the others have no quorum. */
static uint64_t find_successor(const struct kvapp_peers *peers, uint64_t id)
{
    size_t voter_count = 0;
    size_t other_count = 0;
    uint64_t successor = 0;
    for (size_t i = 0; i < peers->count; i++) {
        const struct kvapp_peer *peer = &peers->at[i];
        const bool stays = peer->voter && peer->connected && peer->id != id;
        voter_count += peer->voter;
        other_count += stays;
        if (stays && !peer->witness && successor != peers->leader) {
            successor = peer->id;
        }
    }
    return 2 * other_count > voter_count ? successor : 0;
}

/* Returns whether the other voters are a quorum. If so, makes one of them the leader. A
 * new leader reports its followers as disconnected until they reply, so this waits a little. */
static bool spare_member(struct cli *cli, struct kvapp_client *client, struct kvapp_peers peers,
                         uint64_t id)
{
    if (peers.count == 1) {
        return true;
    }
    uint64_t successor;
    for (int polls = 0; (successor = find_successor(&peers, id)) == 0; polls++) {
        if (polls == QUORUM_POLLS || !cli_wait_until(cli, clock_now_ns() + POLL_NS) ||
            kvapp_members(client, &peers) != 0) {
            return false;
        }
    }
    uint64_t leader;
    if (successor != peers.leader) {
        (void)kvapp_transfer(client, successor, &leader); /* An election would do it too. */
    }
    return true;
}

/* The members of each shard. A cluster without shards counts as one. */
struct shard_members {
    uint32_t count;
    struct kvapp_client *clients[SHARDS_MAX];
    struct kvapp_peers peers[SHARDS_MAX];
};

static enum exit_status read_members(struct revocation *revocation, struct shard_members *shards)
{
    struct cli *cli = revocation->cli;
    int status = kvapp_shard_count(cli->client, &shards->count);
    const bool is_sharded = shards->count > 0;
    shards->clients[0] = cli->client;
    for (uint32_t i = 0; i < shards->count && status == 0; i++) {
        status = kvapp_shard_client(cli->client, i, &shards->clients[i]);
    }
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    shards->count = shards->count > 0 ? shards->count : 1;
    for (uint32_t i = 0; i < shards->count; i++) {
        status = kvapp_members(shards->clients[i], &shards->peers[i]);
        if (status != 0) {
            return !is_sharded ? cli_show_error(cli, status)
                               : output_refusal(
                                     &revocation->cli->output, "refused",
                                     "the members of shard %u cannot be read: %s; '%srevoke file "
                                     "CERTIFICATE' does not need them",
                                     i, kvapp_client_error(shards->clients[i]),
                                     output_program(&cli->output));
        }
    }
    return EXIT_DONE;
}

/* Adds a machine that has the name, unless it is the one that is known already. */
static void add_meaning(struct revocation *revocation, const char *name, size_t *count,
                        struct buf *meanings)
{
    *count += strcmp(revocation->name, name) != 0;
    buf_print(meanings, "%s%s", meanings->size == 0 ? "" : ", ", name);
    text_copy(revocation->name, sizeof revocation->name, slice_of_string(name));
}

/* Placements also name the members that were removed. */
static int find_by_id(struct revocation *revocation, const struct shard_members *shards,
                      size_t *count, struct buf *meanings)
{
    const struct server_name *server = &revocation->server;
    struct buf description = {0};
    int status = 0;
    for (unsigned shard = 0; shard < shards->count && status == 0; shard++) {
        struct placement one;
        status = machines_read(shards->clients[shard], &description);
        for (struct reader items = reader_of(buf_slice(&description));
             status == 0 && description_next_placement(&items, &one);) {
            if (one.shard == shard && one.id == server->id &&
                (!server->has_shard || shard == server->shard)) {
                add_meaning(revocation, one.machine, count, meanings);
                buf_print(meanings, " has node %" PRIu64 " of shard %u", one.id, shard);
            }
        }
    }
    buf_done(&description);
    return status;
}

/* Sets the machine's name, and takes all its keys. */
static enum exit_status find_machine(struct revocation *revocation,
                                     const struct shard_members *shards, const char *word)
{
    struct cli *cli = revocation->cli;
    const char *program = output_program(&cli->output);
    const struct slice description = buf_slice(&revocation->machines.description);
    struct machine_record record;
    struct buf meanings = {0};
    size_t count = 0;
    for (struct reader items = reader_of(description);
         revocation->server.id == 0 && description_next_machine(&items, &record);) {
        if (machine_place_has(&revocation->server.place, record.name)) {
            add_meaning(revocation, record.name, &count, &meanings);
        }
    }
    const int status =
        revocation->server.id == 0 ? 0 : find_by_id(revocation, shards, &count, &meanings);
    enum exit_status exit_status = status == 0 ? EXIT_DONE : cli_show_error(cli, status);
    if (status == 0 && count > 1) {
        exit_status = output_refusal(&cli->output, "refused",
                                     "%.100s is ambiguous, so nothing was revoked: %.*s. Name the "
                                     "machine: '%srevoke server HOST:PORT'",
                                     word, SLICE_ARGS(buf_slice(&meanings)), program);
    } else if (status == 0 && !description_find_machine(description, revocation->name, &record)) {
        exit_status =
            output_refusal(&cli->output, "not_found",
                           "the cluster describes no machine for %s%.100s; '%srevoke file "
                           "CERTIFICATE' revokes any certificate",
                           revocation->server.id != 0 ? "node " : "", word, program);
    } else if (status == 0) {
        (void)key_set_add(&revocation->keys, record.keys);
    }
    buf_done(&meanings);
    return exit_status;
}

/* Returns the shard's member on the machine, or NULL. */
static const struct kvapp_peer *find_member(const struct revocation *revocation,
                                            const struct shard_members *shards, unsigned shard)
{
    const struct kvapp_peers *peers = &shards->peers[shard];
    const struct kvapp_peer *found = NULL;
    struct buf description = {0};
    struct placement one;
    (void)machines_read(shards->clients[shard], &description);
    for (struct reader items = reader_of(buf_slice(&description));
         description_next_placement(&items, &one);) {
        const struct kvapp_peer *peer = host_list_find_peer(peers, one.id);
        if (one.shard == shard && peer != NULL && strcmp(peer->address, one.address) == 0 &&
            strcmp(one.machine, revocation->name) == 0) {
            found = peer;
        }
    }
    buf_done(&description);
    return found;
}

/* Only the key in the file counts for `kvapp cert --install`, so a new file needs no options. */
static enum exit_status issue_key(struct revocation *revocation)
{
    static const struct option_set none;
    struct machines *machines = &revocation->machines;
    char path[CLUSTER_FILE_SIZE];
    uint64_t number = cluster_directory_find_machine(&machines->directory, revocation->name);
    const bool exists = number != 0;
    while (!exists && cluster_directory_server_path(&machines->directory, ++number, path)) {
    }
    return machines_write_file(machines, revocation->name, number, exists ? NULL : &none);
}

/* A machine with members gets a new key. One without any is forgotten. */
static enum exit_status revoke_machine(struct revocation *revocation,
                                       const struct shard_members *shards, const char *word)
{
    struct cli *cli = revocation->cli;
    struct machines *machines = &revocation->machines;
    enum exit_status exit_status = machines_open(machines, cli, shards->clients[0]);
    exit_status = exit_status != EXIT_DONE ? exit_status : find_machine(revocation, shards, word);
    exit_status = exit_status != EXIT_DONE ? exit_status : record(revocation);
    bool has_members = false;
    bool has_quorums = true;
    for (unsigned shard = 0; shard < shards->count && exit_status == EXIT_DONE; shard++) {
        const struct kvapp_peer *member = find_member(revocation, shards, shard);
        has_members |= member != NULL;
        has_quorums = has_quorums &&
                      (member == NULL ||
                       spare_member(cli, shards->clients[shard], shards->peers[shard], member->id));
    }
    if (exit_status == EXIT_DONE && has_members && machines->has_directory) {
        exit_status = issue_key(revocation);
    }
    if (exit_status == EXIT_DONE && has_quorums) {
        exit_status = tell_cluster(revocation);
        if (exit_status == EXIT_DONE && !has_members) {
            (void)machines_change(machines->client, "forget", slice_of_string(revocation->name));
        }
    }
    if (exit_status != EXIT_DONE || has_quorums) {
        return exit_status;
    }
    if (!cli->output.json && machines->files.servers.count > 0) {
        instructions_print_update(&machines->files);
        (void)fflush(cli->output.out);
    }
    return output_refusal(
        &cli->output, "refused",
        "the old key is still valid, because the cluster has no quorum without %s: "
        "install the new certificate, then run '%srevoke reapply'",
        revocation->name, output_program(&cli->output));
}

static enum exit_status revoke_server(struct revocation *revocation, const char *word)
{
    struct shard_members *shards = memory_new(1, sizeof *shards);
    enum exit_status exit_status = read_members(revocation, shards);
    exit_status = exit_status != EXIT_DONE ? exit_status : revoke_machine(revocation, shards, word);
    free(shards);
    return exit_status;
}

/* ---- the other subcommands ---- */

static enum exit_status revoke_file(struct revocation *revocation, const char *path)
{
    if (!add_keys_of_file(revocation, path)) {
        return output_refusal(&revocation->cli->output, "file", "%.500s cannot be read: %s", path,
                              strerror(errno));
    }
    if (revocation->keys.size == 0) {
        return output_refusal(
            &revocation->cli->output, "file",
            "%.500s has no certificate of a server or user, in PEM or DER format; a CA is "
            "not revoked, but removed from tls-ca",
            path);
    }
    const enum exit_status exit_status = record(revocation);
    return exit_status != EXIT_DONE ? exit_status : tell_cluster(revocation);
}

static enum exit_status reapply(struct revocation *revocation)
{
    const struct buf *listed = &revocation->file.keys;
    if (!revocation->has_file) {
        return output_refusal(&revocation->cli->output, "file",
                              REVOKED_FILE_NAME
                              " is next to the administrator's file: pass that as --config");
    }
    for (size_t at = 0; at < listed->size; at += KEY_HASH_SIZE) {
        const struct slice key = slice_of(listed->data + at, KEY_HASH_SIZE);
        if (!key_set_has(buf_slice(&revocation->revoked), key)) {
            buf_append_slice(&revocation->keys, key);
        }
    }
    enum exit_status exit_status = record(revocation);
    exit_status = exit_status != EXIT_DONE ? exit_status : tell_cluster(revocation);
    return exit_status != EXIT_DONE ? exit_status : withdrawals_reapply(revocation->cli);
}

static enum exit_status run(struct revocation *revocation, const struct cli_call *call)
{
    const struct slice word = call->arguments[0];
    const char *subject = (const char *)call->arguments[call->count - 1].data;
    enum exit_status exit_status = open_files(revocation);
    exit_status = exit_status != EXIT_DONE
                      ? exit_status
                      : trust_calls_read(revocation->cli, NULL, &revocation->revoked, NULL);
    return exit_status != EXIT_DONE        ? exit_status
           : slice_is_word(word, "user")   ? revoke_user(revocation, subject)
           : slice_is_word(word, "server") ? revoke_server(revocation, subject)
           : slice_is_word(word, "file")   ? revoke_file(revocation, subject)
                                           : reapply(revocation);
}

static bool parse_server(struct cli *cli, struct slice word, struct server_name *name)
{
    return strspn((const char *)word.data, "0123456789") == word.size
               ? commands_member_parse_id(cli, word, &name->id)
               : machine_place_parse(cli, word, "revoke server db2", &name->place);
}

/* Only shard 0 takes revocations, so --shard only says which server is meant. */
static enum exit_status run_on_all_shards(struct revocation *revocation,
                                          const struct cli_call *call)
{
    struct cli *cli = revocation->cli;
    struct kvapp_client_options *options = &cli->connection->options;
    revocation->server.has_shard = true;
    revocation->server.shard = options->shard;
    options->has_shard = false;
    enum exit_status exit_status = cli_reconnect(cli);
    exit_status = exit_status != EXIT_DONE ? exit_status : run(revocation, call);
    options->has_shard = true;
    const enum exit_status reconnecting = cli_reconnect(cli);
    return exit_status != EXIT_DONE ? exit_status : reconnecting;
}

enum exit_status commands_revoke_run(struct cli *cli, const struct cli_call *call)
{
    const struct slice word = call->arguments[0];
    const bool has_subject =
        slice_is_word(word, "user") || slice_is_word(word, "server") || slice_is_word(word, "file");
    if (has_subject ? call->count != 2 : !slice_is_word(word, "reapply") || call->count != 1) {
        return cli_show_usage_with(cli, call->command, call->command->details);
    }
    struct revocation revocation = {.cli = cli};
    if (slice_is_word(word, "server") &&
        !parse_server(cli, call->arguments[1], &revocation.server)) {
        return EXIT_USAGE;
    }
    const enum exit_status exit_status =
        cli->connection != NULL && cli->connection->options.has_shard
            ? run_on_all_shards(&revocation, call)
            : run(&revocation, call);
    if (exit_status == EXIT_DONE) {
        print_result(&revocation);
    }
    revocation_done(&revocation);
    return exit_status;
}
