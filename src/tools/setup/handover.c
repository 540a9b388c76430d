#include "tools/setup/handover.h"

#include "base/fixed_text.h"
#include "tools/cert/pem_keys.h"
#include "tools/common/exit_status.h"
#include "tools/machine/machine.h"
#include "tools/setup/revoked_file.h"
#include "tools/shell/machines.h"

#include <openssl/crypto.h>
#include <unistd.h>

/* ---- --export ---- */

static json_t *take_text(struct buf *text)
{
    json_t *string = json_stringn(text->size == 0 ? "" : (const char *)text->data, text->size);
    buf_done(text);
    return string;
}

static json_t *list_members(const struct raft_membership *membership, bool only_witnesses)
{
    struct address_list members = {0};
    struct buf list = {0};
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        if (member->witness || !only_witnesses) {
            address_list_add(&members, member->id, member->address);
        }
    }
    address_list_write(&members, &list);
    list.size--; /* the NUL */
    return take_text(&list);
}

static json_t *list_options(const struct config_file *file)
{
    struct option_set options = {0};
    json_t *object = json_object();
    option_set_inherit(&options, file);
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (options.at[id] != NULL) {
            (void)json_object_set_new(object, option_table[id].name, json_string(options.at[id]));
        }
    }
    option_set_done(&options);
    return object;
}

static const char *text_of(const struct config_file *file, enum option_id id)
{
    return (const char *)file->settings[id].text.data;
}

/* Returns the description in hexadecimal, or NULL. Release it with OPENSSL_free. The client
 * presents the machine's certificate, because the servers may require one. */
static char *read_description(const struct options *options, const struct machine *machine,
                              const char *cluster, const char *user, const char *password)
{
    const bool is_embedded = machine_has_embedded_certificate(machine);
    const struct config_file *file = machine->file;
    const struct kvapp_client_options how = {
        .cluster = cluster,
        .timeout_ms = (uint32_t)options_number(options, OPTION_TIMEOUT),
        .client_port_offset = (uint32_t)file->settings[OPTION_CLIENT_PORT_OFFSET].number,
        .user = user,
        .password = password,
        .tls = true,
        .tls_ca = is_embedded ? machine->bundle_path : text_of(file, OPTION_TLS_CA),
        .tls_cert = is_embedded ? machine->bundle_path : text_of(file, OPTION_TLS_CERT),
        .tls_key = is_embedded ? machine_key_path(machine) : text_of(file, OPTION_TLS_KEY),
    };
    struct kvapp_client *client = NULL;
    struct buf bytes = {0};
    if (kvapp_client_new(&how, &client) == 0) {
        (void)machines_read(client, &bytes);
        kvapp_client_free(client);
    }
    char *text = bytes.size == 0 ? NULL : OPENSSL_buf2hexstr(bytes.data, (long)bytes.size);
    buf_done(&bytes);
    return text;
}

int handover_export(const struct options *options, const struct machine *machine,
                    const struct raft_membership *membership, const char *user,
                    const char *password)
{
    struct buf lists = {0};
    struct buf blocks = {0};
    struct buf authorities = {0};
    struct buf names = {0};
    const bool is_described = machine != NULL && machine_list_members(machine, &lists);
    char *description =
        is_described ? read_description(options, machine, (const char *)lists.data, user, password)
                     : NULL;
    if (is_described) {
        buf_append_slice(&blocks, buf_slice(&machine->authorities));
        buf_append_slice(&blocks, buf_slice(&machine->certificate));
    } else {
        config_copy_blocks(buf_slice(&options->file->text), &blocks);
    }
    pem_put_certificates(buf_slice(&blocks), PEM_AUTHORITIES, &authorities);
    pem_put_more_names(buf_slice(&blocks), &names);
    json_t *json = json_pack(
        "{s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:s*, s:s*}", "user", user, "password", password,
        "members", list_members(membership, false), "witnesses", list_members(membership, true),
        "options", list_options(machine != NULL ? machine->file : options->file), "names",
        take_text(&names), "ca", take_text(&authorities), "description", description, "shards",
        is_described && machine->contacts[1].count > 0 ? (const char *)lists.data : NULL);
    const char *failure = is_described && description == NULL ? "cannot read the list of machines"
                          : json == NULL || json_dumpf(json, stdout, JSON_COMPACT) != 0 ||
                                  putchar('\n') == EOF || fflush(stdout) != 0
                              ? "cannot print the export"
                              : NULL;
    json_decref(json);
    OPENSSL_free(description);
    buf_done(&blocks);
    buf_done(&lists);
    return failure == NULL ? EXIT_DONE
                           : tool_error("reset-admin", EXIT_FAILED, "%s; run it again", failure);
}

/* ---- --recover ---- */

/* The strings belong to `json`. */
struct handover {
    json_t *json;
    const char *user;
    const char *password;
    const char *authorities; /* in PEM format */
    const char *names;       /* as for --names */
    struct address_list members;
    struct address_list witnesses;
    struct server_list machines; /* empty if the cluster describes none, as before an upgrade */
    struct buf keys;             /* of those machines */
    struct option_set options;
};

static bool parse_list(const char *text, struct address_list *ret_list)
{
    char error[OPTIONS_ERROR_SIZE];
    return text[0] == '\0' || address_list_parse(text, ret_list, error, sizeof error) == 0;
}

static bool take_description(struct handover *handover, const char *text)
{
    long size = 0;
    uint8_t *bytes = OPENSSL_hexstr2buf(text, &size);
    struct machine_record record;
    for (struct reader items = reader_of(slice_of(bytes, (size_t)size));
         description_next_machine(&items, &record);) {
        struct listed_member machine = {.id = handover->machines.count + 1};
        memcpy(machine.address, record.name, sizeof machine.address);
        server_list_add(&handover->machines, &machine);
        (void)key_set_add(&handover->keys, record.keys);
    }
    OPENSSL_free(bytes);
    return handover->machines.count > 0;
}

/* Clients send some commands to the first server, so witnesses come last. */
static void put_members(struct handover *handover)
{
    struct address_list members = handover->members;
    struct buf list = {0};
    for (size_t i = 0; i < handover->witnesses.count; i++) {
        host_list_move_last(&members, handover->witnesses.at[i].id);
    }
    address_list_write(&members, &list);
    option_set_put(&handover->options, OPTION_CLUSTER, (const char *)list.data);
    buf_done(&list);
}

static bool read_input(struct handover *handover)
{
    const char *members;
    const char *witnesses;
    const char *description = NULL;
    const char *shards = NULL;
    json_t *options;
    handover->json = isatty(STDIN_FILENO) ? NULL : json_loadf(stdin, 0, NULL);
    if (json_unpack(handover->json, "{s:s, s:s, s:s, s:s, s:o, s:s, s:s, s?s, s?s}", "user",
                    &handover->user, "password", &handover->password, "members", &members,
                    "witnesses", &witnesses, "options", &options, "names", &handover->names, "ca",
                    &handover->authorities, "description", &description, "shards", &shards) != 0 ||
        !parse_list(members, &handover->members) || handover->members.count == 0 ||
        !parse_list(witnesses, &handover->witnesses)) {
        return false;
    }
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (config_file_has(&option_table[id])) {
            option_set_put(&handover->options, id,
                           json_string_value(json_object_get(options, option_table[id].name)));
        }
    }
    option_set_put(&handover->options, OPTION_CLUSTER, shards);
    if (shards == NULL) {
        put_members(handover);
    }
    return (description == NULL || take_description(handover, description)) &&
           option_set_find_unwritable(&handover->options) == NULL &&
           config_edit_can_write(slice_of_string(handover->password)) &&
           signer_accepts_user(slice_of_string(handover->user));
}

static int write_machine(struct handover *handover, struct cluster_directory *directory,
                         const struct listed_member *server)
{
    struct option_set *options = &handover->options;
    if (handover->machines.count > 0) {
        option_set_put(options, OPTION_MACHINE, server->address);
    } else {
        option_set_put_member(options, server);
        option_set_put(options, OPTION_WITNESS,
                       address_list_find(&handover->witnesses, server->id) != NULL ? "yes" : NULL);
    }
    return cluster_directory_write_machine(directory, server, options, slice_of(NULL, 0));
}

/* The lost directory had the keys of the machines and of the CA. Unless they are revoked, the new
 * CA would sign them, or any key that a thief reports as a machine's. */
static int list_old_keys(struct handover *handover, struct cluster_directory *directory)
{
    char path[CLUSTER_FILE_SIZE];
    struct certificate_directory *errors = &directory->signer.directory;
    struct revoked_file file;
    cluster_directory_admin_path(directory, path);
    pem_add_keys(slice_of_string(handover->authorities), PEM_AUTHORITIES, &handover->keys);
    const int err =
        revoked_file_open(&file, path) && revoked_file_add(&file, buf_slice(&handover->keys))
            ? 0
            : EXPLAINED(KV_ERR_IO, errors->error, sizeof errors->error, "%.500s", file.error);
    revoked_file_done(&file);
    return err;
}

/* The administrator's file comes last, because tools use the directory as soon as it exists. */
static int write_files(struct handover *handover, struct cluster_directory *directory,
                       const struct server_list *servers)
{
    const struct option_set admin = {
        .at = {[OPTION_USER] = (char *)(uintptr_t)handover->user,
               [OPTION_CLUSTER] = handover->options.at[OPTION_CLUSTER],
               [OPTION_CLIENT_PORT_OFFSET] = handover->options.at[OPTION_CLIENT_PORT_OFFSET]}};
    int err = cluster_directory_open(directory);
    err = err != 0 ? err
                   : certificate_directory_trust(&directory->signer.directory,
                                                 slice_of_string(handover->authorities));
    for (size_t i = 0; i < servers->count && err == 0; i++) {
        err = write_machine(handover, directory, &servers->at[i]);
    }
    err = err != 0 ? err : list_old_keys(handover, directory);
    return err != 0 ? err : cluster_directory_write_admin(directory, &admin, handover->password);
}

static int recover(struct handover *handover, struct cluster_directory *directory)
{
    struct instructions instructions = {
        .out = stdout,
        .directory = directory,
        .servers =
            handover->machines.count > 0 ? handover->machines : server_list_of(&handover->members),
    };
    const struct server_list *servers = &instructions.servers;
    instructions.share_machines = instructions_find_shared_machine(servers->at, servers->count);
    if (write_files(handover, directory, servers) != 0) {
        return tool_error("init", EXIT_FAILED, "%s", cluster_directory_error(directory));
    }
    (void)printf("Created the files of the running cluster, with a new CA, in %s. Keep them "
                 "secret, and back them up.\n\n"
                 "First give the applications %s/ca.pem, which has both CAs.\n",
                 directory->path, directory->certificates);
    instructions_print_update(&instructions);
    (void)printf("\nThen issue new client certificates, if there are any. Revoke the machines' old "
                 "keys,\nand stop trusting the old CA:\n\n");
    instructions_print_environment(&instructions);
    (void)printf("    kvapp client revoke reapply\n    kvapp cert --drop-old-ca\n");
    return EXIT_DONE;
}

int handover_import(const struct options *options, const char *path)
{
    struct cluster_directory *directory = &(struct cluster_directory){0};
    struct handover handover = {0};
    int exit_status = EXIT_USAGE;
    if (options->argument_count > 0 || options_given(options, OPTION_RESTORE) ||
        options_given(options, OPTION_SHARDS) || !read_input(&handover)) {
        (void)tool_error("init", EXIT_USAGE,
                         "--recover takes no servers, and reads the output of a server: `ssh db1 "
                         "kvapp reset-admin --config kvapp.conf --export | kvapp init --recover`");
    } else if (cluster_directory_init(
                   directory, path, (uint32_t)options_number(options, OPTION_DAYS),
                   options_given(options, OPTION_NAMES) ? options_string(options, OPTION_NAMES)
                                                        : handover.names) != 0) {
        (void)tool_error("init", EXIT_USAGE, "%s", cluster_directory_error(directory));
    } else {
        exit_status = recover(&handover, directory);
    }
    cluster_directory_done(directory);
    json_decref(handover.json);
    buf_done(&handover.keys);
    option_set_done(&handover.options);
    return exit_status;
}
