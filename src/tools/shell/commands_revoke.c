/* The command `revoke`. It records the keys in the administrator's directory first, then issues new
 * ones, and then tells the cluster. So after any failure, `revoke reapply` completes it. */
#include "base/fixed_text.h"
#include "base/memory.h"
#include "config/program/clock.h"
#include "tools/cert/pem_keys.h"
#include "tools/setup/host_list.h"
#include "tools/setup/instructions.h"
#include "tools/setup/revoked_file.h"
#include "tools/setup/server_name.h"
#include "tools/shell/commands_member.h"
#include "tools/shell/handlers.h"
#include "tools/shell/trust_calls.h"
#include "tools/shell/withdrawals.h"

#include <errno.h>
#include <stdlib.h>

enum { POLL_NS = 100 * 1000000L, QUORUM_POLLS = 30 };

struct revocation {
    struct cli *cli;
    bool has_directory; /* of `kvapp init` */
    struct cluster_directory directory;
    bool has_file; /* The client has a configuration file, next to which `file` is. */
    struct revoked_file file;
    struct buf revoked;          /* the keys that the cluster has revoked */
    struct buf keys;             /* those that this command revokes */
    struct server_name server;   /* of `revoke server`, */
    char host[ADDRESS_SIZE_MAX]; /* and its host once that is known */
    struct certificate_pair renewed;
    struct instructions servers; /* those with new certificates */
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

/* Gives a server's or the administrator's file the certificate that is now in the directory. */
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
                  count, count == 1 ? "key" : "keys", revocation->host[0] != '\0' ? " of " : "",
                  revocation->host, count == 1 ? "it" : "them");
    if (pair->key[0] != '\0') {
        (void)fprintf(output->out, "\nThe user's new certificate and key:\n\n    %s\n    %s\n",
                      pair->certificate, pair->key);
    }
    if (revocation->servers.servers.count > 0) {
        instructions_print_update(&revocation->servers);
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

/* Servers on one host share a certificate. */
static enum exit_status renew_host(struct revocation *revocation, const struct kvapp_peers *peers,
                                   const char *address, bool *ret_has_member)
{
    struct address_list members;
    enum exit_status exit_status = EXIT_DONE;
    host_list_of_peers(peers, &members);
    revocation->servers.out = revocation->cli->output.out;
    revocation->servers.directory = &revocation->directory;
    revocation->servers.share_machines =
        revocation->servers.share_machines ||
        instructions_find_shared_machine(members.at, members.count);
    for (size_t i = 0; i < members.count && exit_status == EXIT_DONE; i++) {
        char path[CLUSTER_FILE_SIZE];
        struct listed_member named = members.at[i];
        named.id = cluster_directory_find_server(&revocation->directory, &members.at[i]);
        if (host_is_same(named.address, address) &&
            cluster_directory_server_path(&revocation->directory, named.id, path)) {
            *ret_has_member = true;
            server_list_add(&revocation->servers.servers, &named);
            exit_status = refresh(revocation, path);
        }
    }
    return exit_status;
}

/* Returns the voter that can lead without the host, or 0 if the other hosts have no quorum. */
static uint64_t find_successor(const struct kvapp_peers *peers, const char *address)
{
    size_t voter_count = 0;
    size_t other_count = 0;
    uint64_t successor = 0;
    for (size_t i = 0; i < peers->count; i++) {
        const struct kvapp_peer *peer = &peers->at[i];
        const bool stays = peer->voter && peer->connected && !host_is_same(peer->address, address);
        voter_count += peer->voter;
        other_count += stays;
        if (stays && !peer->witness && successor != peers->leader) {
            successor = peer->id;
        }
    }
    return 2 * other_count > voter_count ? successor : 0;
}

/* Returns whether the voters on other hosts are a quorum. If so, makes one of them the leader. A
 * new leader reports its followers as disconnected until they reply, so this waits a little. */
static bool spare_host(struct cli *cli, struct kvapp_client *client, struct kvapp_peers peers,
                       const char *address)
{
    if (peers.count == 1) {
        return true;
    }
    uint64_t successor;
    for (int polls = 0; (successor = find_successor(&peers, address)) == 0; polls++) {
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
    revocation->directory.has_shard = shards->count > 0;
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
            return !revocation->directory.has_shard
                       ? cli_show_error(cli, status)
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

/* Finds the machine, and takes the keys in its files. */
static enum exit_status find_host(struct revocation *revocation, const struct shard_members *shards,
                                  const char *word, char ret_address[ADDRESS_SIZE_MAX])
{
    const char *program = output_program(&revocation->cli->output);
    struct named_machine machine = {0};
    if (revocation->has_directory) {
        server_name_find(&revocation->server, &revocation->directory, shards->peers, shards->count,
                         &machine);
    }
    enum exit_status exit_status = EXIT_DONE;
    if (machine.host_count > 1) {
        exit_status =
            output_refusal(&revocation->cli->output, "refused",
                           "%.100s is ambiguous, so nothing was revoked: %.*s. Name the host: "
                           "'%srevoke server HOST'",
                           word, SLICE_ARGS(buf_slice(&machine.meanings)), program);
    } else if (machine.files.size == 0) {
        exit_status =
            output_refusal(&revocation->cli->output, "not_found",
                           "there is no file of `kvapp init` for %s%.100s here; '%srevoke file "
                           "CERTIFICATE' revokes any certificate",
                           revocation->server.id != 0 ? "node " : "", word, program);
    }
    for (struct reader numbers = reader_of(buf_slice(&machine.files));
         exit_status == EXIT_DONE && numbers.left > 0;) {
        char path[CLUSTER_FILE_SIZE];
        (void)cluster_directory_server_path(&revocation->directory, reader_u64(&numbers), path);
        (void)add_keys_of_file(revocation, path);
    }
    memcpy(ret_address, machine.address, ADDRESS_SIZE_MAX);
    named_machine_done(&machine);
    return exit_status;
}

static enum exit_status revoke_host(struct revocation *revocation,
                                    const struct shard_members *shards, const char *word)
{
    struct cli *cli = revocation->cli;
    char address[ADDRESS_SIZE_MAX];
    char *host = revocation->host;
    char name[SIGNER_NAME_SIZE];
    enum exit_status exit_status = find_host(revocation, shards, word, address);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    address_host(address, host);
    signer_name_server(host, name);
    (void)add_key_of_pair(revocation, name);
    exit_status = record(revocation);
    exit_status = exit_status != EXIT_DONE ? exit_status : remove_pair(revocation, name);
    bool has_quorums = true;
    for (uint32_t i = 0; i < shards->count && exit_status == EXIT_DONE; i++) {
        bool is_affected = false;
        revocation->directory.shard = i;
        exit_status = renew_host(revocation, &shards->peers[i], address, &is_affected);
        if (exit_status == EXIT_DONE && is_affected && has_quorums) {
            has_quorums = spare_host(cli, shards->clients[i], shards->peers[i], address);
        }
    }
    if (exit_status != EXIT_DONE || has_quorums) {
        return exit_status != EXIT_DONE ? exit_status : tell_cluster(revocation);
    }
    if (!cli->output.json) {
        instructions_print_update(&revocation->servers);
        (void)fflush(cli->output.out);
    }
    return output_refusal(
        &revocation->cli->output, "refused",
        "the old key is still valid, because the cluster has no quorum without %s: "
        "install the new certificate, then run '%srevoke reapply'",
        host, output_program(&cli->output));
}

static enum exit_status revoke_server(struct revocation *revocation, const char *word)
{
    struct shard_members *shards = memory_new(1, sizeof *shards);
    enum exit_status exit_status = read_members(revocation, shards);
    exit_status = exit_status != EXIT_DONE ? exit_status : revoke_host(revocation, shards, word);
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

/* `hosts` gets the address to which the name points. */
static bool parse_server(struct cli *cli, struct slice word, struct address_list *hosts,
                         struct server_name *name)
{
    char error[OPTIONS_ERROR_SIZE] = "name one server, by its id or its host";
    if (strspn((const char *)word.data, "0123456789") == word.size) {
        return commands_member_parse_id(cli, word, &name->id);
    }
    if (strchr((const char *)word.data, '=') != NULL ||
        host_list_parse(&word, 1, hosts, error, sizeof error) != 0 || hosts->count != 1) {
        (void)output_usage(&cli->output, "Error: %s", error);
        return false;
    }
    name->host = hosts->at[0].address;
    return true;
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
    struct address_list hosts;
    if (slice_is_word(word, "server") &&
        !parse_server(cli, call->arguments[1], &hosts, &revocation.server)) {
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
