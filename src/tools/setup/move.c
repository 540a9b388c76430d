#include "tools/setup/move.h"

#include "base/assert.h"
#include "config/program/config_save.h"
#include "tools/common/exit_status.h"
#include "tools/common/terminal.h"
#include "tools/setup/host_list.h"
#include "tools/setup/instructions.h"

#include <inttypes.h>
#include <stdlib.h>

struct move {
    struct cluster_directory directory;
    struct address_list moved;
    struct address_list members; /* from the administrator's file, with the new addresses */
    struct config_file *admin;
    struct option_set options[MEMBERS_MAX]; /* one for each member */
    bool has_options;                       /* The directory has a file to take them from. */
};

/* ---- checks, which change no file ---- */

static int take_arguments(struct move *move, const struct options *options)
{
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (options_typed(options, id) && id != OPTION_MOVE && id != OPTION_DIR &&
            id != OPTION_DAYS && id != OPTION_NAMES) {
            return tool_error("init", EXIT_USAGE,
                              "--move changes only addresses, and cannot be used with --%s",
                              option_table[id].name);
        }
    }
    if (options->argument_count == 0 ||
        strchr((const char *)options->arguments[0].data, '=') == NULL) {
        return tool_error("init", EXIT_USAGE,
                          "--move needs each server's id and new host, as in `kvapp init --move "
                          "1=db4 2=db5`");
    }
    char error[OPTIONS_ERROR_SIZE];
    return host_list_parse(options->arguments, options->argument_count, &move->moved, error,
                           sizeof error) == 0
               ? EXIT_DONE
               : tool_error("init", EXIT_USAGE, "%s", error);
}

/* If KVAPP_CONFIG selects another cluster, the default directory must stay untouched. */
static int find_directory(struct move *move, const struct options *options, const char *path)
{
    const char *config = getenv(option_table[OPTION_CONFIG].environment);
    const bool uses_config =
        !options_given(options, OPTION_DIR) && config != NULL && config[0] != '\0';
    char found[CLUSTER_PATH_SIZE];
    if (uses_config ? !cluster_directory_find(config, found) : !cluster_directory_exists(path)) {
        return tool_error("init", EXIT_FAILED,
                          "--move needs the cluster's directory with the CA's key, but there is "
                          "none at %s. Specify it with --dir",
                          uses_config ? config : path);
    }
    return cluster_directory_init(&move->directory, uses_config ? found : path,
                                  (uint32_t)options_number(options, OPTION_DAYS),
                                  options_string(options, OPTION_NAMES)) == 0
               ? EXIT_DONE
               : tool_error("init", EXIT_USAGE, "%s", cluster_directory_error(&move->directory));
}

static int read_members(struct move *move)
{
    char path[CLUSTER_FILE_SIZE];
    char error[OPTIONS_ERROR_SIZE];
    cluster_directory_admin_path(&move->directory, path);
    if (config_file_read_first(path, error, sizeof error, &move->admin) > 0) {
        return tool_error("init", EXIT_FAILED, "%s", error);
    }
    const struct config_setting *list = &move->admin->settings[OPTION_CLUSTER];
    if (list->line != 0 && address_list_count_shards((const char *)list->text.data) > 1) {
        return tool_error("init", EXIT_FAILED,
                          "--move does not work with shards. Move one member at a time with "
                          "`kvapp client shard move`, or move a backup with `kvapp "
                          "init --restore`");
    }
    if (list->line == 0 || strchr((const char *)list->text.data, '=') == NULL ||
        address_list_parse((const char *)list->text.data, &move->members, error, sizeof error) !=
            0) {
        return tool_error("init", EXIT_FAILED,
                          "%s needs a line with all members and their ids, such as `cluster = "
                          "1=db1:8080,2=db2:8080,3=db3:8080`",
                          path);
    }
    return EXIT_DONE;
}

static uint32_t client_port_offset(const struct config_file *admin)
{
    const struct option *option = &option_table[OPTION_CLIENT_PORT_OFFSET];
    const struct config_setting *setting = &admin->settings[OPTION_CLIENT_PORT_OFFSET];
    uint64_t offset = setting->number;
    CHECK(setting->line != 0 || option_parse(option, slice_of_string(option->initial), &offset));
    return (uint32_t)offset;
}

static int check_moved(const struct move *move, const struct listed_member *moved)
{
    const struct listed_member *owner = address_list_find_address(&move->members, moved->address);
    char client[ADDRESS_SIZE_MAX];
    if (address_list_find(&move->members, moved->id) == NULL) {
        return tool_error("init", EXIT_USAGE, "%s lists no server %" PRIu64 ", only %s",
                          move->admin->path, moved->id,
                          (const char *)move->admin->settings[OPTION_CLUSTER].text.data);
    }
    /* Until `member move`, clients that look for the owner would be sent to the wrong server. */
    if (owner != NULL && owner->id != moved->id) {
        return tool_error("init", EXIT_USAGE,
                          "%s is the address of server %" PRIu64
                          "; finish moving that server first, or choose another port",
                          moved->address, owner->id);
    }
    if (address_add_port(moved->address, client_port_offset(move->admin), client) != 0) {
        return tool_error("init", EXIT_USAGE,
                          "the client port of %s would exceed 65535; choose a lower port",
                          moved->address);
    }
    return EXIT_DONE;
}

static int set_addresses(struct move *move)
{
    for (size_t i = 0; i < move->moved.count; i++) {
        if (check_moved(move, &move->moved.at[i]) != EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    for (size_t i = 0; i < move->members.count; i++) {
        const struct listed_member *moved = address_list_find(&move->moved, move->members.at[i].id);
        if (moved != NULL) {
            move->members.at[i] = *moved;
        }
    }
    char error[OPTIONS_ERROR_SIZE];
    return host_list_check(move->members.at, move->members.count, client_port_offset(move->admin),
                           error, sizeof error) == 0
               ? EXIT_DONE
               : tool_error("init", EXIT_USAGE, "%s", error);
}

/* A member gets the options of its own file, or else those of the newest one. */
static int read_options(struct move *move, size_t place)
{
    const struct listed_member *member = &move->members.at[place];
    struct option_set *options = &move->options[place];
    char path[CLUSTER_FILE_SIZE];
    char error[OPTIONS_ERROR_SIZE];
    const bool is_own = cluster_directory_server_path(&move->directory, member->id, path);
    bool exists = is_own;
    for (uint64_t number = 0;
         !is_own && (number = cluster_directory_next_server(&move->directory, number)) != 0;) {
        exists = cluster_directory_server_path(&move->directory, number, path);
    }
    struct config_file *file = NULL;
    int exit_status = EXIT_DONE;
    if (exists && config_file_read_first(path, error, sizeof error, &file) > 0) {
        exit_status = tool_error("init", EXIT_FAILED, "%s", error);
    } else if (exists && file->settings[OPTION_REPLACE_LOST].number != 0) {
        exit_status = tool_error("init", EXIT_FAILED,
                                 "the id in %s may be outdated because of --replace-lost, so "
                                 "nothing was changed. Take a backup, and move it with `kvapp init "
                                 "--restore`",
                                 path);
    } else if (exists) {
        option_set_inherit(options, file);
        option_set_put(options, OPTION_WITNESS,
                       is_own && file->settings[OPTION_WITNESS].number != 0 ? "yes" : NULL);
        if (move->directory.model.size == 0) {
            config_copy_blocks(buf_slice(&file->text), &move->directory.model);
        }
    } else {
        option_set_put(options, OPTION_DATA_DIR, CONFIG_AUTO_DATA_DIR);
        option_set_put(options, OPTION_CLIENT_PORT_OFFSET,
                       (const char *)move->admin->settings[OPTION_CLIENT_PORT_OFFSET].text.data);
    }
    config_file_free(file);
    move->has_options = exists;
    return exit_status;
}

/* ---- the change ---- */

/* Each file is replaced atomically, and a second run completes an interrupted one. */
static int write_files(struct move *move)
{
    struct certificate_directory *errors = &move->directory.signer.directory;
    struct buf list = {0};
    address_list_write(&move->members, &list);
    const struct config_change cluster = {.option = &option_table[OPTION_CLUSTER],
                                          .value = slice_of(list.data, list.size - 1)};
    int err = cluster_directory_open(&move->directory);
    for (size_t i = 0; i < move->members.count && err == 0; i++) {
        const struct listed_member *member = &move->members.at[i];
        struct option_set *options = &move->options[i];
        option_set_put_member(options, member);
        option_set_put(options, OPTION_CLUSTER, (const char *)list.data);
        /* Either line marks a machine's file, but release 0.8 knows only the first. */
        if (options->at[OPTION_INITIAL_ADMIN] == NULL) {
            option_set_put(options, OPTION_MACHINE, member->address);
        }
        err = cluster_directory_write_machine(&move->directory, member, options, slice_of(NULL, 0));
    }
    if (err == 0) {
        err = config_save(move->admin->path, &cluster, 1, errors->error, sizeof errors->error);
    }
    buf_done(&list);
    return err == 0
               ? EXIT_DONE
               : tool_error("init", EXIT_FAILED, "%s", cluster_directory_error(&move->directory));
}

static void warn_of_options(const struct move *move)
{
    if (!move->has_options) {
        (void)fputs("kvapp init: the directory had no server's file, so the new files have the "
                    "default options; add the others, especially tls-clients and audit\n",
                    stderr);
    }
    for (size_t i = 0; i < move->members.count; i++) {
        const struct listed_member *member = &move->members.at[i];
        const char *listen = move->options[i].at[OPTION_LISTEN];
        if (listen != NULL && address_list_find(&move->moved, member->id) != NULL) {
            (void)fprintf(stderr,
                          "kvapp init: server-%" PRIu64
                          ".conf still has `listen = %s`; check that it fits %s\n",
                          member->id, listen, member->address);
        }
    }
}

static void print_result(const struct move *move)
{
    const char *data_dir = move->options[0].at[OPTION_DATA_DIR];
    const struct instructions instructions = {
        .out = stdout,
        .directory = &move->directory,
        .servers = server_list_of(&move->members),
        .share_machines = instructions_find_shared_machine(move->members.at, move->members.count),
        .data_dir = data_dir != NULL ? data_dir : "",
    };
    (void)printf(
        "Created new files for all servers in %s.\n\n"
        "Stop all servers, including those that keep their addresses, and rename their old\n"
        "files. Each needs its new file, its existing data directory, and any options that\n"
        "were set only in its old file.\n",
        move->directory.path);
    instructions_print_start(&instructions);
    (void)printf("\nOnce all servers are ready, direct clients to the new addresses:\n\n");
    instructions_print_environment(&instructions);
    struct buf list = {0};
    address_list_write(&move->moved, &list);
    (void)printf("    kvapp client member move");
    shell_quote_print(stdout, (const char *)list.data);
    buf_done(&list);
    (void)printf("\n\nAlso update your applications' addresses, and any copies of %s.\n",
                 OPTIONS_ADMIN_FILE);
}

int move_main(const struct options *options, const char *path)
{
    struct move move = {0};
    int exit_status = take_arguments(&move, options);
    exit_status = exit_status != EXIT_DONE ? exit_status : find_directory(&move, options, path);
    exit_status = exit_status != EXIT_DONE ? exit_status : read_members(&move);
    exit_status = exit_status != EXIT_DONE ? exit_status : set_addresses(&move);
    for (size_t i = 0; i < move.members.count && exit_status == EXIT_DONE; i++) {
        exit_status = read_options(&move, i);
    }
    exit_status = exit_status != EXIT_DONE ? exit_status : write_files(&move);
    if (exit_status == EXIT_DONE) {
        warn_of_options(&move);
        print_result(&move);
    }
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        option_set_done(&move.options[i]);
    }
    config_file_free(move.admin);
    cluster_directory_done(&move.directory);
    return exit_status;
}
