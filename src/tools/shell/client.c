/* The subcommand `kvapp client`: executes one command, or starts the shell. */
#include "tools/common/cli.h"

#include "base/fixed_text.h"
#include "base/text_encoding.h"
#include "config/config_file.h"
#include "config/lookalike.h"
#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "tools/common/stale_lists.h"
#include "tools/common/unnamed_cluster.h"
#include "tools/connection/found.h"
#include "tools/shell/command_help.h"
#include "tools/shell/commands.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/output_result.h"
#include "tools/shell/shard_admin/scope.h"
#include "tools/shell/shell.h"

#include "base/hash.h"
#include "base/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READ_SIZE = 65536 }; /* bytes to read from standard input at once */

/* A configuration file is that of a server, whose certificate does not concern a client. But it
 * shows that the server speaks TLS. */
static bool uses_tls(const struct options *options)
{
    if (options_given(options, OPTION_TLS)) {
        return options_number(options, OPTION_TLS) != OPTION_TLS_OFF;
    }
    return options_given(options, OPTION_TLS_CA) || options_given(options, OPTION_TLS_CERT) ||
           options_given(options, OPTION_TLS_KEY) ||
           (options->file != NULL && options->file->settings[OPTION_TLS_CERT].line != 0);
}

/* Without a list of members, the file of a server has the address of that server. */
static void find_address(const struct options *options, char ret_address[ADDRESS_SIZE_MAX])
{
    static const char *const wildcards[] = {"0.0.0.0:", "[::]:"};
    const struct config_file *file = options->file;
    const char *address = "127.0.0.1:8080";
    if (file != NULL && file->settings[OPTION_BIND].line != 0) {
        address = (const char *)file->settings[OPTION_BIND].text.data;
    } else if (file != NULL && file->settings[OPTION_LISTEN].line != 0) {
        address = (const char *)file->settings[OPTION_LISTEN].text.data;
    }
    const char *port = address;
    for (size_t i = 0; i < 2; i++) {
        const size_t size = strlen(wildcards[i]);
        port = strncmp(address, wildcards[i], size) == 0 ? address + size : port;
    }
    (void)snprintf(ret_address, ADDRESS_SIZE_MAX, "%s%s",
                   port == address ? "" : "127.0.0.1:", port);
}

/* Returns whether the option names a regular file. A pipe can be read only once. */
static bool look_at_file(const struct options *options, enum option_id id, struct stat *ret_about)
{
    const char *path = id != OPTION_CONFIG              ? options_string(options, id)
                       : password_is_in_config(options) ? options->file->path
                                                        : NULL;
    return path != NULL && stat(path, ret_about) == 0 && S_ISREG(ret_about->st_mode);
}

static uint64_t stamp_files(const struct options *options)
{
    static const enum option_id files[] = {OPTION_PASSWORD_FILE, OPTION_TLS_CA, OPTION_TLS_CERT,
                                           OPTION_TLS_KEY, OPTION_CONFIG};
    uint64_t stamp = 0;
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        struct stat about;
        if (look_at_file(options, files[i], &about)) {
            const int64_t facts[] = {(int64_t)about.st_ino, about.st_size, about.st_ctim.tv_sec,
                                     about.st_ctim.tv_nsec};
            stamp = hash_bytes_seeded(facts, sizeof facts, stamp);
        }
    }
    return stamp;
}

bool cli_connection_init(struct cli_connection *connection, const struct options *options)
{
    const char *cluster = options_string(options, OPTION_CLUSTER);
    struct stat about;
    *connection = (struct cli_connection){
        .given = options,
        .has_password_file = look_at_file(options, OPTION_PASSWORD_FILE, &about) ||
                             look_at_file(options, OPTION_CONFIG, &about),
        .files_stamp = stamp_files(options),
    };
    unnamed_cluster_print_note(options);
    if (!password_find(options, connection->password, connection->reason,
                       sizeof connection->reason)) {
        return false;
    }
    if (options->subcommand->owner != OWNER_CLIENT) { /* The client waits for a refusal. */
        password_warn(options_given(options, OPTION_PASSWORD_FILE) ? "--password-file"
                                                                   : "KVAPP_PASSWORD",
                      connection->password);
    }
    find_address(options, connection->address);
    connection->options = (struct kvapp_client_options){
        .cluster = cluster == NULL ? connection->address : cluster,
        .timeout_ms = (uint32_t)options_number(options, OPTION_TIMEOUT),
        .client_port_offset = (uint32_t)options_number(options, OPTION_CLIENT_PORT_OFFSET),
        .reads = (enum kvapp_reads)options_number(options, OPTION_READS),
        .portable_io = options_number(options, OPTION_IO) == OPTION_IO_PORTABLE,
        .user = options_string(options, OPTION_USER),
        .password = connection->password[0] == '\0' ? NULL : connection->password,
        .reason = connection->reason,
        .reason_size = sizeof connection->reason,
    };
    if (uses_tls(options)) {
        connection->options.tls = true;
        connection->options.tls_ca = options_string(options, OPTION_TLS_CA);
        connection->options.tls_cert = options_string(options, OPTION_TLS_CERT);
        connection->options.tls_key = options_string(options, OPTION_TLS_KEY);
    }
    connection->has_founded = found_with_ticket(&connection->options, options->file);
    stale_lists_correct(connection);
    return shard_choice_apply(connection);
}

/* Whether standard output is a pipe whose reader has ended, as `head` does. */
static bool reader_is_gone(void)
{
    struct pollfd out = {.fd = STDOUT_FILENO, .events = POLLOUT};
    return poll(&out, 1, 0) == 1 && (out.revents & POLLERR) != 0;
}

/* Returns the command's exit status, or reports that its reply could not be printed. */
static enum exit_status finish(struct cli *cli, enum exit_status exit_status)
{
    if (fflush(cli->output.out) == 0 && !ferror(cli->output.out)) {
        /* Programs that control a shell compare its output, so it gets no hint. */
        const bool is_shell = cli->output.program == NULL;
        if (cli->output.has_escaped && !cli->output.quiet && !is_shell && !isatty(STDOUT_FILENO)) {
            (void)fputs("Some bytes are shown as \\xNN or \\\\; --raw prints them unchanged\n",
                        stderr);
        }
        return exit_status;
    }
    if (!reader_is_gone()) {
        (void)fputs("Error: the reply could not be written\n", stderr);
    }
    return EXIT_NO_ANSWER;
}

/*
 * `get KEY -x`: prints the bytes that `put KEY -x` has read, and nothing else. --json on the
 * command line contradicts that; in the environment it is only a default.
 */
static enum exit_status run_exactly(struct cli *cli, const struct options *options)
{
    if (options_typed(options, OPTION_JSON)) {
        return output_usage(&cli->output,
                            "Error: -x (raw bytes) and --json cannot be combined; use one of them");
    }
    cli->output.json = false;
    cli->output.exact = true;
    return cli_command_run(cli, options->arguments, options->argument_count, options);
}

/* Appends each line of the text that is not empty as a word, in place and without the spaces around
 * it. Returns their number. */
static size_t split_lines(struct buf *text, struct buf *words)
{
    size_t count = 0;
    for (char *at = (char *)text->data; at < (char *)text->data + text->size;) {
        size_t size = 0;
        while (at + size < (char *)text->data + text->size && at[size] != '\r' &&
               at[size] != '\n') {
            size++;
        }
        const struct slice line = lookalike_trim(slice_of(at, size));
        if (line.size > 0) {
            const size_t end = (size_t)((const char *)line.data - at) + line.size;
            if (end < size && (line.data[0] == '>' || line.data[0] == '<')) {
                (void)fputs("Note: trailing spaces on a line are not part of the password\n",
                            stderr);
            }
            at[end] = '\0';
            buf_append(words, &line, sizeof line);
            count++;
        }
        at += size + 1;
    }
    return count;
}

enum input_form {
    INPUT_BYTES, /* one argument, unchanged */
    INPUT_JSON,  /* one argument, converted to UTF-8 */
    INPUT_LINES, /* an argument for each line, converted to UTF-8 */
};

/* Executes a command that ends with standard input. */
static enum exit_status run_with_input(struct cli *cli, const struct options *options,
                                       enum input_form form)
{
    const bool has_lines = form == INPUT_LINES;
    struct buf input = {0};
    size_t size = 1;
    /* Stop reading when the input is too large for a value. The command then fails anyway. */
    interrupt_release();
    while (size > 0 && input.size <= (has_lines ? VALUE_SIZE_MAX : STRING_SIZE_MAX)) {
        size = fread(buf_reserve(&input, READ_SIZE), 1, READ_SIZE, stdin);
        input.size += size;
    }
    interrupt_hold();
    const char *problem = NULL;
    if (form != INPUT_BYTES && input.size <= STRING_SIZE_MAX) {
        struct buf encoded = input;
        input = (struct buf){0};
        problem = text_decode(buf_slice(&encoded), &input);
        buf_done(&encoded);
    }
    *buf_reserve(&input, 1) = 0; /* Commands expect a zero byte after every argument. */
    const struct slice all = buf_slice(&input);
    struct buf words = {0};
    buf_append(&words, options->arguments, options->argument_count * sizeof all);
    enum exit_status exit_status = EXIT_NO_ANSWER;
    if (!has_lines) {
        buf_append(&words, &all, sizeof all);
    }
    if (ferror(stdin)) {
        (void)output_usage(&cli->output, "Error: standard input cannot be read");
    } else if (problem != NULL) {
        exit_status = output_usage(&cli->output, "Error: standard input: %s", problem);
    } else if (has_lines && split_lines(&input, &words) == 0) {
        exit_status = output_usage(
            &cli->output, "Error: -x reads one rule per line from standard input, which is empty");
    } else {
        exit_status = cli_command_run(cli, (const struct slice *)(const void *)words.data,
                                      words.size / sizeof all, options);
    }
    buf_done(&words);
    buf_done(&input);
    return exit_status;
}

/* With -x, these subcommands read standard input, whereas the others print exact bytes. */
static bool loads_code(const struct slice *words, size_t count)
{
    return count > 1 &&
           (slice_is_word(words[0], "script") || slice_is_word(words[0], "function")) &&
           (slice_is_word(words[1], "load") || slice_is_word(words[1], "restore"));
}

static enum exit_status run_once(struct cli *cli, const struct options *options)
{
    struct cli_row_command scratch;
    const struct cli_command *command = cli_command_resolve(cli, options->arguments[0], &scratch);
    size_t count = options->argument_count;
    if (options_number(options, OPTION_STDIN) == 0 || command == NULL) {
        return cli_command_run(cli, options->arguments, count, options);
    }
    const bool takes_rules = options_precede_rules(options->arguments, count);
    if (!takes_rules && !loads_code(options->arguments, count) && command->prints_value &&
        count > command->arguments_min && count - 1 <= command->arguments_max) {
        return run_exactly(cli, options);
    }
    if (count - 1 < command->arguments_max) {
        /* The first argument of a JSON command is a key, which may have any bytes. */
        const bool is_json =
            count > 1 && command->group != NULL && strcmp(command->group, "json") == 0;
        return run_with_input(cli, options,
                              takes_rules ? INPUT_LINES
                              : is_json   ? INPUT_JSON
                                          : INPUT_BYTES);
    }
    /* There is no room for another argument, so do not wait for it. */
    return cli_show_usage(cli, command);
}

/* Lets the shell read its commands from --file. Returns false, with a sentence for the user, if
 * that is not possible. */
static bool use_file(const struct options *options, char *error, size_t error_size)
{
    const char *path = options_string(options, OPTION_FILE);
    if (path == NULL) {
        return true;
    }
    if (options->argument_count > 0) {
        return EXPLAINED(false, error, error_size,
                         "--file cannot be combined with a command on the command line");
    }
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0 || dup2(file, STDIN_FILENO) < 0) {
        return EXPLAINED(false, error, error_size, "%s cannot be read: %s", path, strerror(errno));
    }
    if (file != STDIN_FILENO) {
        (void)close(file);
    }
    return true;
}

static bool is_interrupted(void *context)
{
    const struct cli *cli = context;
    return interrupt_pending() || (cli->give_up_ns != 0 && clock_now_ns() >= cli->give_up_ns);
}

bool cli_wait_until(struct cli *cli, uint64_t until_ns)
{
    enum { NS_PER_MS = 1000000, NAP_MS = 100 /* how often to look for Ctrl-C */ };
    while (!cli_is_interrupted(cli) && clock_now_ns() < until_ns) {
        const uint64_t left_ms = (until_ns - clock_now_ns()) / NS_PER_MS;
        const uint32_t nap_ms = left_ms < NAP_MS ? (uint32_t)left_ms + 1 : NAP_MS;
        if (cli->client != NULL) {
            (void)kvapp_client_run(cli->client, nap_ms);
        } else {
            (void)usleep(nap_ms * 1000);
        }
    }
    return !cli_is_interrupted(cli);
}

static void use_client(struct cli *cli, struct kvapp_client *client)
{
    cli->client = client;
    kvapp_client_interrupt_when(client, is_interrupted, cli);
    if (options_number(cli->connection->given, OPTION_TRACE) != 0) {
        steps_begin(cli);
    }
}

static void replace_client(struct cli *cli, struct kvapp_client *client)
{
    keyspace_close_links(cli);
    kvapp_client_free(cli->client);
    cli->shards.found.has_leader = false;
    use_client(cli, client);
}

static bool fits_text(struct slice word, size_t size)
{
    return word.size < size && (word.size == 0 || memchr(word.data, '\0', word.size) == NULL);
}

enum exit_status cli_use_password(struct cli *cli, struct slice password)
{
    struct cli_connection *connection = cli->connection;
    text_copy(connection->password, sizeof connection->password, password);
    connection->options.password = connection->password;
    connection->has_password_file = false;
    return cli_reconnect(cli);
}

enum exit_status cli_reconnect(struct cli *cli)
{
    struct kvapp_client *client;
    const int err = kvapp_client_new(&cli->connection->options, &client);
    if (err != 0) {
        return output_error(&cli->output, err, cli->connection->reason);
    }
    replace_client(cli, client);
    return EXIT_DONE;
}

const char *cli_config_path(const struct cli *cli)
{
    const struct config_file *file = cli->connection == NULL ? NULL : cli->connection->given->file;
    return file != NULL && file->is_for_client ? file->path : NULL;
}

enum exit_status cli_run_auth(struct cli *cli, const struct cli_call *call)
{
    struct cli_connection *connection = cli->connection;
    if (cli->output.program != NULL || connection == NULL) {
        return output_usage(&cli->output, "Error: auth works only in the shell; --user NAME logs "
                                          "in and prompts for the password");
    }
    const struct slice user = call->count == 2 ? call->arguments[0] : slice_of_string("default");
    const struct slice password = call->arguments[call->count - 1];
    if (user.size == 0 || !fits_text(user, sizeof connection->user) ||
        !fits_text(password, sizeof connection->password)) {
        return output_usage(&cli->output, "Error: the user name is empty, or the name or password "
                                          "is too long or contains a zero byte");
    }
    text_copy(connection->user, sizeof connection->user, user);
    connection->options.user = connection->user;
    const enum exit_status exit_status = cli_use_password(cli, password);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    struct kvapp_peers peers;
    struct kvapp_client *serving = scope_serving_client(cli);
    const int err = kvapp_members(serving != NULL ? serving : cli->client, &peers);
    if (err != 0 && !(err == KV_ERR_LOGIN && grpc_link_accepts_login(keyspace_etcd_link(cli)))) {
        return cli_show_error(cli, err);
    }
    cli->has_failed_login = false;
    return output_status(&cli->output, "OK");
}

/* As long as the files are the same, the client stays: it has learned where the other servers
 * are. */
void cli_read_login_again(struct cli *cli)
{
    struct cli_connection *connection = cli->connection;
    const uint64_t stamp = connection == NULL ? 0 : stamp_files(connection->given);
    if (connection == NULL || stamp == connection->files_stamp) {
        return;
    }
    struct kvapp_client *client;
    const struct options *given = connection->given;
    const bool has_password =
        !connection->has_password_file ||
        (password_is_in_config(given)
             ? password_read_config(given->file->path, connection->password, connection->reason,
                                    sizeof connection->reason)
             : password_find(given, connection->password, connection->reason,
                             sizeof connection->reason));
    connection->options.password = connection->password[0] == '\0' ? NULL : connection->password;
    if (!has_password || kvapp_client_new(&connection->options, &client) != 0) {
        (void)fprintf(cli->remarks, "Note: still using the previous credentials: %s\n",
                      connection->reason);
        return;
    }
    connection->files_stamp = stamp;
    replace_client(cli, client);
}

void cli_copy_init(struct cli *copy, struct cli_connection *connection, const struct cli *cli)
{
    *connection = *cli->connection;
    struct kvapp_client_options *options = &connection->options;
    if (options->cluster == cli->connection->address) {
        options->cluster = connection->address;
    }
    options->password = options->password == NULL ? NULL : connection->password;
    options->reason = connection->reason;
    options->no_session = true;
    *copy = (struct cli){
        .connection = connection,
        .output = cli->output,
        .remarks = cli->remarks,
        .interrupted = cli->interrupted,
    };
    copy->output.scratch = (struct buf){0};
}

int cli_copy_connect(struct cli *copy)
{
    struct kvapp_client *client;
    const int err = kvapp_client_new(&copy->connection->options, &client);
    if (err == 0) {
        use_client(copy, client);
    }
    return err;
}

void cli_copy_done(struct cli *copy)
{
    kvapp_client_free(copy->client);
    buf_done(&copy->steps);
    output_done(&copy->output);
}

/* A session takes entries in the log, for which a full disk may have no room. */
static bool needs_no_session(const struct options *options)
{
    struct cli_row_command scratch;
    const struct cli_command *command =
        options->argument_count == 0 ? NULL : cli_command_find(options->arguments[0], &scratch);
    return command != NULL && command->needs_no_session;
}

/* Regular backups and `found` wait for the servers' names: containers have none until they run. */
static int make_client(struct cli *cli, const struct options *options)
{
    enum { FIRST_PAUSE_S = 1, PAUSE_S_MAX = 32, NS_PER_S = 1000000000 };
    struct cli_connection *connection = cli->connection;
    const struct slice name =
        options->argument_count > 0 ? options->arguments[0] : (struct slice){0};
    const bool is_regular =
        slice_is_word(name, "backup") && options_number(options, OPTION_EVERY) != 0;
    const uint64_t patience_s = is_regular                     ? PAUSE_S_MAX
                                : slice_is_word(name, "found") ? cli->timeout_ms / 2000
                                                               : 0;
    int err = kvapp_client_new(&connection->options, &cli->client);
    for (uint64_t pause_s = FIRST_PAUSE_S; pause_s <= patience_s && err == KV_ERR_ADDRESS;) {
        interrupt_hold_all();
        (void)output_error(&cli->output, err, connection->reason);
        (void)fflush(cli->output.out);
        if (!cli_wait_until(cli, clock_now_ns() + pause_s * NS_PER_S)) {
            break;
        }
        pause_s = pause_s < PAUSE_S_MAX ? 2 * pause_s : pause_s;
        err = kvapp_client_new(&connection->options, &cli->client);
    }
    return err;
}

int cli_client_main(const struct options *options, const struct backup_functions *backups)
{
    bool one_shot = options->argument_count > 0;
    struct cli cli = {
        .output = {.out = stdout,
                   .program = one_shot ? CLIENT_PROGRAM : NULL,
                   .complaints = one_shot ? stderr : stdout,
                   .json = options_number(options, OPTION_JSON) != 0,
                   .raw = options_number(options, OPTION_RAW) != 0,
                   .quiet = options_number(options, OPTION_QUIET) != 0},
        .has_redis_syntax = options_number(options, OPTION_REDIS_SYNTAX) != 0,
        .timeout_ms = (uint32_t)options_number(options, OPTION_TIMEOUT),
        .verbose = options_number(options, OPTION_VERBOSE) != 0,
        .remarks = stderr,
        .interrupted = interrupt_pending,
        .backups = backups,
    };
    if (!one_shot && options_number(options, OPTION_STDIN) != 0) {
        return (int)output_usage(&cli.output,
                                 "Error: --stdin needs a command: kvapp client put KEY --stdin");
    }
    if (options_given(options, OPTION_KEYSPACE) &&
        !keyspace_select(&cli, options->values[OPTION_KEYSPACE].text)) {
        return EXIT_USAGE;
    }
    char error[OPTIONS_ERROR_SIZE];
    if (!use_file(options, error, sizeof error)) {
        (void)fprintf(stderr, "Error: %s\n", error);
        return EXIT_USAGE;
    }
    struct cli_connection connection;
    if (!cli_connection_init(&connection, options)) {
        (void)fprintf(stderr, "Error: %s\n", connection.reason);
        return EXIT_USAGE;
    }
    enum exit_status exit_status;
    connection.options.no_session = needs_no_session(options);
    cli.connection = &connection;
    /* Ctrl-C still ends the process. */
    int err = make_client(&cli, options);
    interrupt_hold();
    if (err != 0) {
        exit_status = output_error(&cli.output, err, connection.reason);
    } else {
        use_client(&cli, cli.client);
        exit_status = one_shot ? run_once(&cli, options) : shell_run(&cli);
    }
    exit_status = finish(&cli, exit_status);
    if (err == 0 && exit_status == EXIT_NO_ANSWER) {
        cli_explain_failure(&cli);
    }
    keyspace_close_links(&cli);
    kvapp_client_free(err == 0 ? cli.client : NULL);
    output_done(&cli.output);
    interrupt_release(); /* After Ctrl-C, the process dies of SIGINT here, as its parent expects. */
    return (int)exit_status;
}
