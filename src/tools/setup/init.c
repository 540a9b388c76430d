/* The subcommand `kvapp init`, which creates the files of a new cluster (cluster_directory.h). */
#include "tools/subcommands.h"

#include "base/assert.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "config/program/config_save.h"
#include "server/option_checks/server_check.h"
#include "tools/common/exit_status.h"
#include "tools/connection/found.h"
#include "tools/setup/handover.h"
#include "tools/setup/host_list.h"
#include "tools/setup/inheritance.h"
#include "tools/setup/instructions.h"
#include "tools/setup/move.h"
#include "tools/setup/shard_files.h"

#include <inttypes.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <unistd.h>

static const char admin_name[] = "admin";

struct init {
    struct cluster_directory directory;
    struct shard_plan *plan; /* NULL without shards. Otherwise the next two lists are empty. */
    struct address_list members;
    struct address_list witnesses; /* the members that follow --witness, without their ids */
    struct option_set server;      /* the options for the servers' files */
    struct option_set admin;
    bool restores; /* The files name no members, and the plan is only a guess for admin.conf. */
    char password[CLUSTER_PASSWORD_SIZE];
};

/* ---- servers ---- */

static bool is_witness(const struct init *init, size_t place)
{
    return address_list_find_address(&init->witnesses, init->members.at[place].address) != NULL;
}

/* Returns the servers that get a file: the members, or the machines of a sharded cluster. */
static struct server_list servers_of(const struct init *init)
{
    return init->plan != NULL ? init->plan->machines : server_list_of(&init->members);
}

static bool share_machines(const struct init *init)
{
    const struct server_list servers = servers_of(init);
    return instructions_find_shared_machine(servers.at, servers.count);
}

/* ---- options ---- */

/* Returns why init does not accept an option of the server, or NULL. */
static const char *refusal_of(const struct init *init, enum option_id id)
{
    switch (id) {
    case OPTION_SHARD:
        return "--shards N creates all shards";
    case OPTION_PRIORITY:
        return init->plan == NULL ? NULL
                                  : "with shards, each shard's preferred leader gets its own";
    case OPTION_NODE_ID:
    case OPTION_BIND:
    case OPTION_CLUSTER:
    case OPTION_JOIN:
    case OPTION_MACHINE:
    case OPTION_RESTORE_ONTO:
        return "list the servers as arguments, as in `kvapp init db1 db2 db3`";
    case OPTION_TLS:
    case OPTION_TLS_CERT:
    case OPTION_TLS_KEY:
    case OPTION_TLS_CA:
        return "the cluster requires TLS, with certificates from the CA in the directory";
    case OPTION_REQUIREPASS:
    case OPTION_REQUIREPASS_FILE:
    case OPTION_INITIAL_ADMIN:
        return "the administrator gets a random password, and `kvapp client user add` creates "
               "more users";
    case OPTION_CONFIG:
        return "--dir sets where the new files go";
    default:
        return config_file_has(&option_table[id]) ? NULL : "it cannot be stored in a file";
    }
}

static int take_server_options(struct init *init, const struct options *options)
{
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        const struct option *option = &option_table[id];
        if (!options_typed(options, id) || (option->owners & OWNER_INIT) != 0) {
            continue;
        }
        if (refusal_of(init, id) != NULL) {
            return tool_error("init", EXIT_USAGE, "--%s cannot be used: %s", option->name,
                              refusal_of(init, id));
        }
        option_set_put(&init->server, id, options_string(options, id));
    }
    const struct option *unwritable = option_set_find_unwritable(&init->server);
    if (unwritable != NULL) {
        return tool_error("init", EXIT_USAGE,
                          "--%s: a value cannot contain a line break or both kinds of quotes",
                          unwritable->name);
    }
    static const enum option_id of_one_server[] = {OPTION_DATA_DIR, OPTION_LISTEN, OPTION_ETCD_PORT,
                                                   OPTION_HTTP_PORT};
    for (size_t i = 0; i < sizeof of_one_server / sizeof of_one_server[0]; i++) {
        const char *value = init->server.at[of_one_server[i]];
        const char *harmless = of_one_server[i] == OPTION_DATA_DIR ? CONFIG_AUTO_DATA_DIR : "0";
        if (value != NULL && strcmp(value, harmless) != 0 && share_machines(init)) {
            return tool_error("init", EXIT_USAGE,
                              "servers on the same host cannot share --%s; pass it to each `kvapp "
                              "server` instead",
                              option_table[of_one_server[i]].name);
        }
    }
    return EXIT_DONE;
}

/* Chooses the password, and appends its hash and a zero byte. */
static void choose_password(struct init *init, struct buf *out)
{
    uint8_t hash[SHA256_DIGEST_LENGTH];
    cluster_password_new(init->password);
    (void)SHA256((const uint8_t *)init->password, strlen(init->password), hash);
    for (size_t i = 0; i < sizeof hash; i++) {
        buf_print(out, "%02x", hash[i]);
    }
    buf_put_u8(out, 0);
    option_set_put(&init->admin, OPTION_USER, admin_name);
}

static void add_administrator(struct init *init)
{
    struct buf text = {0};
    buf_print(&text, "%s:", admin_name);
    choose_password(init, &text);
    option_set_put(&init->server, OPTION_INITIAL_ADMIN, (const char *)text.data);
    buf_done(&text);
}

static void write_list(const struct init *init, bool is_for_admin, struct buf *out)
{
    if (init->plan != NULL) {
        shard_plan_write_list(init->plan, out);
        return;
    }
    struct address_list listed = init->members;
    /* If the backup has shards, further hosts may have no member of shard 0. */
    if (init->restores && is_for_admin && listed.count > SHARD_PLAN_MEMBERS) {
        listed.count = SHARD_PLAN_MEMBERS - (init->witnesses.count > 0);
    }
    for (size_t i = 0; i < listed.count && is_for_admin; i++) {
        if (is_witness(init, i)) {
            host_list_move_last(&listed, init->members.at[i].id);
        }
    }
    address_list_write(&listed, out);
}

static void add_own_options(struct init *init)
{
    struct buf text = {0};
    if (init->server.at[OPTION_DATA_DIR] == NULL) {
        option_set_put(&init->server, OPTION_DATA_DIR, CONFIG_AUTO_DATA_DIR);
    }
    if (init->server.at[OPTION_HTTP_EDIT] == NULL) {
        option_set_put(&init->server, OPTION_HTTP_EDIT, "yes");
    }
    write_list(init, false, &text);
    option_set_put(&init->server, OPTION_CLUSTER, (const char *)text.data);
    buf_clear(&text);
    write_list(init, true, &text);
    option_set_put(&init->admin, OPTION_CLUSTER, (const char *)text.data);
    option_set_put(&init->admin, OPTION_CLIENT_PORT_OFFSET,
                   init->server.at[OPTION_CLIENT_PORT_OFFSET]);
    buf_done(&text);
}

/* Checks the options together, as each server will, before any file is written. */
static int check_servers(const struct init *init, const struct options *given)
{
    const struct slice word = slice_of_string("server");
    char error[OPTIONS_ERROR_SIZE];
    if (init->plan != NULL) {
        return shard_files_check(init->plan, &init->server, error, sizeof error)
                   ? EXIT_DONE
                   : tool_error("init", EXIT_USAGE, "%s", error);
    }
    struct options options;
    const int err = options_parse_words(OWNER_SERVER, &word, 0, &options, error, sizeof error);
    CHECK(err == 0);
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        options.values[id] = options_typed(given, id) ? given->values[id] : options.values[id];
    }
    const struct option_value typed = {.source = OPTION_FROM_COMMAND_LINE};
    options.values[OPTION_CLUSTER] = options.values[OPTION_BIND] = typed;
    options.values[OPTION_TLS_CERT] = typed;
    options.values[OPTION_TLS_CERT].text = word; /* The file is not read. */
    options.values[OPTION_TLS_CA] = options.values[OPTION_TLS_CERT];
    options.values[OPTION_CLUSTER].text = slice_of_string(init->server.at[OPTION_CLUSTER]);
    bool is_valid = true;
    for (size_t i = 0; i < init->members.count && is_valid; i++) {
        options.values[OPTION_BIND].text = slice_of_string(init->members.at[i].address);
        is_valid = server_check_first(&options, error, sizeof error);
    }
    options_done(&options);
    return is_valid ? EXIT_DONE : tool_error("init", EXIT_USAGE, "%s", error);
}

/* ---- files ---- */

static int refuse_existing(const struct cluster_directory *directory)
{
    char path[CLUSTER_FILE_SIZE];
    cluster_directory_admin_path(directory, path);
    if (access(path, F_OK) == 0) {
        return tool_error("init", EXIT_FAILED,
                          "%s already exists, so nothing was changed. To add a server to that "
                          "cluster, run `kvapp client member add HOST`. To create another cluster, "
                          "specify another --dir",
                          path);
    }
    const uint64_t id = cluster_directory_next_server(directory, 0);
    if (id != 0 && cluster_directory_server_path(directory, id, path)) {
        return tool_error("init", EXIT_FAILED,
                          "%s already exists, so nothing was changed. If no server uses the files "
                          "in this directory, delete them. Otherwise specify another --dir",
                          path);
    }
    return EXIT_DONE;
}

/* Without a password, the administrator's file exists, and only gets the new members. */
static int write_admin(struct init *init, const char *password)
{
    if (password != NULL) {
        return cluster_directory_write_admin(&init->directory, &init->admin, password);
    }
    char path[CLUSTER_FILE_SIZE];
    struct certificate_directory *errors = &init->directory.signer.directory;
    const struct config_change change = {.option = &option_table[OPTION_CLUSTER],
                                         .value = slice_of_string(init->admin.at[OPTION_CLUSTER])};
    cluster_directory_admin_path(&init->directory, path);
    return config_save(path, &change, 1, errors->error, sizeof errors->error);
}

/* A restored or recovered cluster exists already, so nobody may found it. */
static int write_ticket(struct init *init, bool is_new)
{
    char path[CLUSTER_FILE_SIZE];
    struct certificate_directory *errors = &init->directory.signer.directory;
    cluster_directory_admin_path(&init->directory, path);
    found_ticket_delete(path);
    return is_new ? found_ticket_create(path, errors->error, sizeof errors->error) : 0;
}

/* The administrator's file comes last, because tools use the directory as soon as it exists. */
static int write_files(struct init *init, const char *password)
{
    int err = cluster_directory_open(&init->directory);
    const struct server_list servers = servers_of(init);
    const bool has_sections = init->plan != NULL && !init->restores;
    for (size_t i = 0; i < servers.count && !has_sections && err == 0; i++) {
        if (init->restores) {
            option_set_put(&init->server, OPTION_MACHINE, servers.at[i].address);
        } else {
            option_set_put_member(&init->server, &servers.at[i]);
            option_set_put(&init->server, OPTION_WITNESS, is_witness(init, i) ? "yes" : NULL);
        }
        err = cluster_directory_write_machine(&init->directory, &servers.at[i], &init->server,
                                              slice_of(NULL, 0));
    }
    if (err == 0 && has_sections) {
        err = shard_files_write(init->plan, &init->server, &init->directory);
    }
    err = err != 0 ? err : write_ticket(init, password == init->password && !init->restores);
    err = err != 0 ? err : write_admin(init, password);
    for (size_t i = 0; i < servers.count && err != 0; i++) {
        char path[CLUSTER_FILE_SIZE];
        if (cluster_directory_server_path(&init->directory, servers.at[i].id, path)) {
            (void)unlink(path); /* so that init can run again */
        }
    }
    return err == 0
               ? EXIT_DONE
               : tool_error("init", EXIT_FAILED, "%s", cluster_directory_error(&init->directory));
}

/* ---- output ---- */

static struct instructions instructions_of(const struct init *init)
{
    return (struct instructions){
        .out = stdout,
        .directory = &init->directory,
        .servers = servers_of(init),
        .share_machines = share_machines(init),
        .has_shards = init->plan != NULL,
        .data_dir = init->server.at[OPTION_DATA_DIR],
    };
}

static void print_server_files(const struct init *init, const char *purpose)
{
    (void)printf("Created the files %s in %s. Keep them secret, and back them up.\n\n", purpose,
                 init->directory.path);
    const struct server_list servers = servers_of(init);
    for (size_t i = 0; i < servers.count; i++) {
        char path[CLUSTER_FILE_SIZE];
        (void)cluster_directory_server_path(&init->directory, servers.at[i].id, path);
        (void)printf("    %-16s options and certificate of %s%s\n", strrchr(path, '/') + 1,
                     servers.at[i].address,
                     init->plan == NULL && is_witness(init, i) ? ", a witness" : "");
    }
}

static void print_result(const struct init *init)
{
    print_server_files(init, "of a new cluster");
    (void)printf("    %-16s the password of the user %s\n"
                 "    %-16s the CA, which stays on this machine\n",
                 OPTIONS_ADMIN_FILE, admin_name, CLUSTER_CERTIFICATES "/");
    const struct instructions instructions = instructions_of(init);
    if (init->plan != NULL) {
        shard_files_print_plan(init->plan);
    }
    instructions_print_start(&instructions);
    (void)printf("\nThe servers wait for your first command, which founds the cluster. On this "
                 "machine,\n%screate a user for your application:\n\n",
                 init->plan != NULL ? "assign the slots, and " : "");
    instructions_print_environment(&instructions);
    (void)printf("%s    kvapp client user add app\n"
                 "\nTo open the cluster's web console in a browser:\n\n"
                 "    kvapp console\n",
                 init->plan != NULL ? "    kvapp client shard assemble\n" : "");
}

static void print_warnings(const struct init *init)
{
    const size_t count = init->plan != NULL ? init->plan->member_count : init->members.count;
    if (count % 2 == 0) {
        (void)fprintf(stderr,
                      "kvapp init: %zu servers tolerate no more failures than %zu; a cluster "
                      "usually has 3 or 5\n",
                      count, count - 1);
    }
    const char *data = init->server.at[OPTION_DATA_DIR];
    if (strchr("/~$", data[0]) == NULL && strcmp(data, CONFIG_AUTO_DATA_DIR) != 0) {
        (void)fprintf(stderr,
                      "kvapp init: --data-dir %s is relative, so each server must always start in "
                      "the same working directory\n",
                      data);
    }
    if (getenv(option_table[OPTION_CLUSTER].environment) != NULL) {
        (void)fputs("kvapp init: KVAPP_CLUSTER is set and overrides the new files; unset it\n",
                    stderr);
    }
}

/* ---- a new cluster ---- */

static int open_directory(struct init *init, const struct options *options, const char *path,
                          const char *names)
{
    return cluster_directory_init(&init->directory, path,
                                  (uint32_t)options_number(options, OPTION_DAYS), names) == 0
               ? EXIT_DONE
               : tool_error("init", EXIT_USAGE, "%s", cluster_directory_error(&init->directory));
}

static int take_servers(struct init *init, const struct options *options, unsigned shard_count)
{
    char error[OPTIONS_ERROR_SIZE];
    if (options->argument_count == 0) {
        return tool_error("init", EXIT_USAGE, "%s", refusal_of(init, OPTION_CLUSTER));
    }
    const uint32_t offset = (uint32_t)options_number(options, OPTION_CLIENT_PORT_OFFSET);
    int err = 0;
    if (shard_count > 0) {
        init->plan = memory_new(1, sizeof *init->plan);
        err = shard_plan_make(init->plan, shard_count, options->arguments, options->argument_count,
                              offset, error, sizeof error);
        if (err == 0 && !init->restores &&
            init->plan->machines.count > (size_t)shard_count * SHARD_PLAN_MEMBERS) {
            err = EXPLAINED(KV_ERR_INVALID, error, sizeof error,
                            "%u shards with three members each need at most %u hosts; list fewer "
                            "hosts, or use more shards",
                            shard_count, shard_count * SHARD_PLAN_MEMBERS);
        }
    } else {
        err = host_list_parse_roles(options->arguments, options->argument_count, &init->members,
                                    &init->witnesses, error, sizeof error);
        err = err != 0 ? err
                       : host_list_check(init->members.at, init->members.count, offset, error,
                                         sizeof error);
    }
    return err == 0 ? EXIT_DONE : tool_error("init", EXIT_USAGE, "%s", error);
}

static int create(struct init *init, const struct options *options, const char *path)
{
    const unsigned shard_count = (unsigned)options_number(options, OPTION_SHARDS);
    int exit_status = open_directory(init, options, path, options_string(options, OPTION_NAMES));
    exit_status = exit_status != EXIT_DONE ? exit_status : take_servers(init, options, shard_count);
    exit_status = exit_status != EXIT_DONE ? exit_status : take_server_options(init, options);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    add_administrator(init);
    add_own_options(init);
    exit_status = check_servers(init, options);
    exit_status = exit_status != EXIT_DONE ? exit_status : refuse_existing(&init->directory);
    exit_status = exit_status != EXIT_DONE ? exit_status : write_files(init, init->password);
    if (exit_status == EXIT_DONE) {
        print_warnings(init);
        print_result(init);
    }
    return exit_status;
}

/* ---- --restore ---- */

/* If the administrator's file is lost, the restore gives that user a new password. */
static int add_withdrawals(struct init *init, bool has_admin)
{
    struct buf hash = {0};
    if (!has_admin) {
        choose_password(init, &hash);
    }
    const int exit_status = inheritance_take_withdrawals(
        &init->directory, has_admin ? NULL : admin_name, (const char *)hash.data);
    buf_done(&hash);
    return exit_status;
}

/* The servers get ids above `highest`, so that their files replace none. */
static void add_hosts(struct init *init, uint64_t highest)
{
    if (init->plan != NULL) {
        inheritance_raise_ids(init->plan->machines.at, init->plan->machines.count, highest);
    }
    inheritance_raise_ids(init->members.at, init->members.count, highest);
    const struct server_list servers = servers_of(init);
    struct buf text = {0};
    for (size_t i = 0; i < servers.count; i++) {
        const bool has_flag = init->plan != NULL
                                  ? init->plan->has_witnesses && i + 1 == servers.count
                                  : is_witness(init, i);
        buf_print(&text, "%s%s%" PRIu64 "=%s", i == 0 ? "" : " ", has_flag ? "--witness " : "",
                  servers.at[i].id, servers.at[i].address);
    }
    buf_put_u8(&text, 0);
    option_set_put(&init->server, OPTION_RESTORE_ONTO, (const char *)text.data);
    buf_done(&text);
}

static int prepare_restore(struct init *init, const struct options *options, const char *path)
{
    char admin_path[CLUSTER_FILE_SIZE];
    uint64_t highest = 0;
    init->restores = true;
    if (open_directory(init, options, path, options_string(options, OPTION_NAMES)) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (!cluster_directory_has_certificate(init->directory.path, "ca-key")) {
        return tool_error("init", EXIT_FAILED,
                          "--restore needs the CA of the old cluster, but %s has none. Specify its "
                          "directory with --dir. If it is lost, omit --restore",
                          init->directory.path);
    }
    cluster_directory_admin_path(&init->directory, admin_path);
    const bool has_admin = access(admin_path, F_OK) == 0;
    int exit_status = take_servers(init, options, inheritance_guess_shards(options, admin_path));
    exit_status = exit_status != EXIT_DONE
                      ? exit_status
                      : inheritance_take_options(&init->directory, &init->server, &highest);
    exit_status = exit_status != EXIT_DONE ? exit_status : take_server_options(init, options);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    add_hosts(init, highest);
    add_own_options(init);
    exit_status = check_servers(init, options);
    exit_status = exit_status != EXIT_DONE ? exit_status : add_withdrawals(init, has_admin);
    exit_status = exit_status != EXIT_DONE ? exit_status
                                           : write_files(init, has_admin ? NULL : init->password);
    if (exit_status == EXIT_DONE) {
        struct instructions instructions = instructions_of(init);
        instructions.restores = instructions.has_shards = true;
        print_server_files(init, "for a restore");
        if (!has_admin) {
            (void)printf("    %-16s a new password, which the restore gives to the user %s\n",
                         OPTIONS_ADMIN_FILE, admin_name);
        }
        instructions_print_start(&instructions);
    }
    return exit_status;
}

/* ---- --recover ---- */

static int recover(struct init *init, const struct options *options, const char *path)
{
    int exit_status = open_directory(init, options, path, NULL);
    exit_status = exit_status != EXIT_DONE ? exit_status : refuse_existing(&init->directory);
    return exit_status != EXIT_DONE ? exit_status : handover_import(options, path);
}

/* ---- the subcommand ---- */

static int run(struct init *init, const struct options *options, const char *path)
{
    const int exit_status = options_given(options, OPTION_MOVE)      ? move_main(options, path)
                            : options_given(options, OPTION_RECOVER) ? recover(init, options, path)
                            : options_given(options, OPTION_RESTORE)
                                ? prepare_restore(init, options, path)
                                : create(init, options, path);
    return fflush(stdout) == 0 ? exit_status
                               : tool_error("init", EXIT_FAILED, "cannot write the output");
}

int init_main(const struct options *options)
{
    for (const struct option_text *at = options->texts.warnings; at != NULL; at = at->next) {
        (void)fprintf(stderr, "kvapp init: %s\n", at->text);
    }
    struct init init = {0};
    char *usual = options_default_directory();
    const int exit_status =
        run(&init, options,
            options_given(options, OPTION_DIR) ? options_string(options, OPTION_DIR) : usual);
    free(usual);
    free(init.plan);
    cluster_directory_done(&init.directory);
    option_set_done(&init.server);
    option_set_done(&init.admin);
    return exit_status;
}
