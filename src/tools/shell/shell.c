/*
 *     shell_run ──► connect ──► terminal: editor_next ──────────┐
 *                      └──────► file or pipe: line_input_next ──┴─► run_line ──► line_run
 *
 * Ctrl-C interrupts a waiting command. On a terminal, the shell then shows its prompt again.
 * Otherwise, it prints the command's outcome and exits.
 */
#include "tools/shell/shell.h"

#include "config/program/clock.h"
#include "config/program/interrupt.h"
#include "config/program/line_input.h"
#include "tools/common/advice.h"
#include "tools/shell/completion.h"
#include "tools/shell/data_commands/multi.h"
#include "tools/shell/data_commands/notes.h"
#include "tools/shell/editor.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/line.h"
#include "tools/shell/range/key_pages.h"
#include "tools/shell/shard_admin/scope.h"
#include "tools/shell/status/status.h"

#include "base/limits.h"
#include "base/utf8.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    CONNECT_PAUSE_MS = 100,
    KEYS_WAIT_NS = 500 * 1000 * 1000, /* how long the tab key may take to find keys */
};

struct shell {
    struct cli *cli;
    bool connected;   /* the shell has printed that it is connected */
    bool needs_login; /* The login was refused, but the first command may supply one. */
    bool stops_on_error;
    bool is_stopped; /* by --stop-on-error */
};

/* Prints a line for people. With --json and --quiet, standard output contains only replies. */
static void say(const struct shell *shell, const char *line)
{
    if (!shell->cli->output.json && !shell->cli->output.quiet) {
        (void)fprintf(shell->cli->output.out, "%s\n", line);
        (void)fflush(shell->cli->output.out);
    }
}

static void say_connected(struct shell *shell)
{
    shell->connected = true;
    say(shell, "Connected to kvapp cluster");
}

/* Whether cli_get_status has just failed because the servers refused the login. */
static bool is_refused(const struct shell *shell)
{
    return advice_unreachable_status(kvapp_client_error(shell->cli->client)) == KV_ERR_LOGIN;
}

/* After a refused login: whether the user is one of etcd, which the native protocol does not know.
 */
static bool is_etcd_user(struct cli *cli)
{
    return cli->connection->options.user != NULL &&
           grpc_link_accepts_login(keyspace_etcd_link(cli));
}

/*
 * Waits until a leader is known, but no longer than a request timeout. Servers that have just
 * started need time to elect one. Returns whether any server replied. A refused login is not sent
 * again.
 */
static bool connect_cluster(struct shell *shell, bool on_terminal)
{
    struct cli *cli = shell->cli;
    uint64_t deadline_ns = clock_now_ns() + (uint64_t)cli->timeout_ms * 1000000U;
    bool any = false;
    for (bool first = true;; first = false) {
        struct kvapp_member members[MEMBERS_MAX] = {0};
        size_t count = 0;
        const bool has_shard = scope_serving_client(cli) != NULL;
        any = has_shard || cli_get_status(cli, members, &count);
        if (has_shard || (any && status_leader(members, count) != 0)) {
            say_connected(shell);
            return true;
        }
        bool interrupted = cli_is_interrupted(cli);
        if (clock_now_ns() >= deadline_ns || interrupted || (!any && is_refused(shell))) {
            return any;
        }
        if (first && on_terminal) {
            say(shell, "Waiting for the cluster ...");
        }
        (void)usleep(CONNECT_PAUSE_MS * 1000);
    }
}

static void report_unconnected(struct shell *shell, bool any)
{
    const struct kvapp_reply reply = {.status = KV_ERR_NO_LEADER};
    if (any) {
        output_failure(&shell->cli->output, slice_of(NULL, 0), &reply,
                       kvapp_client_error(shell->cli->client));
    } else {
        cli_show_unreachable(shell->cli);
    }
    (void)fflush(shell->cli->output.complaints);
}

static enum exit_status run_command(struct shell *shell, struct slice line)
{
    struct cli *cli = shell->cli;
    cli->output.has_missed = false;
    const enum exit_status exit_status = line_run(cli, line);
    shell->is_stopped =
        shell->stops_on_error && exit_status != EXIT_DONE && !cli->output.has_missed;
    if (!shell->connected && kvapp_client_leader(cli->client) != 0) {
        say_connected(shell);
    }
    (void)fflush(cli->output.out);
    return exit_status;
}

/* Runs a line as often as its repeat count says, and returns the worst exit status. */
static enum exit_status run_line(struct shell *shell, struct slice line)
{
    struct cli *cli = shell->cli;
    uint64_t left = line_take_repeat_count(&line) - 1;
    if (slice_is_word(line_name(line), "top") || slice_is_word(line_name(line), "watch")) {
        left = 0; /* These run until Ctrl-C, and must not start again then. */
    }
    enum exit_status worst = run_command(shell, line);
    for (; left > 0 && !cli->quit && !shell->is_stopped && !ferror(cli->output.out); left--) {
        if (worst == EXIT_NO_ANSWER || cli_is_interrupted(cli)) {
            notes_warn(cli, "the remaining repetitions (%llu) were not run%s",
                       (unsigned long long)left,
                       cli->multi.is_open ? ", so EXEC will apply nothing" : "");
            if (cli->multi.is_open) {
                multi_abort(cli);
            }
            return EXIT_NO_ANSWER;
        }
        const enum exit_status exit_status = run_command(shell, line);
        worst = exit_status > worst ? exit_status : worst;
    }
    return worst;
}

/* Returns the path of the history file: $KVAPP_HISTORY, or a file in the home directory. NULL:
 * there is none. The caller frees the path. */
static char *history_path(void)
{
    const char *chosen = getenv("KVAPP_HISTORY");
    if (chosen != NULL) {
        return option_path(chosen);
    }
    const char *home = getenv("HOME");
    char *path = NULL;
    if (home == NULL || home[0] == '\0' || asprintf(&path, "%s/.kvapp_history", home) < 0) {
        return NULL;
    }
    return path;
}

static void run_terminal(struct shell *shell, struct editor *editor)
{
    struct cli *cli = shell->cli;
    struct buf text = {0}; /* of a command, which may have several lines */
    struct slice line;
    while (!cli->quit) {
        char prompt[32];
        char name[KEYSPACE_NAME_SIZE];
        const char *mode = cli->multi.is_open ? "(TX)" : "";
        if (cli->keyspace == 0) {
            (void)snprintf(prompt, sizeof prompt, "kvapp%s> ", mode);
        } else {
            (void)snprintf(prompt, sizeof prompt, "kvapp[%s]%s> ",
                           keyspace_name(cli->keyspace, name), mode);
        }
        switch (editor_next(editor, text.size == 0 ? prompt : "    \"> ", &line)) {
        case EDITOR_LINE:
            buf_append_slice(&text, line);
            if (line_is_open(cli, buf_slice(&text))) {
                buf_put_u8(&text, '\n');
            } else {
                (void)run_line(shell, buf_slice(&text));
                buf_clear(&text);
            }
            break;
        case EDITOR_CANCELLED:
            buf_clear(&text);
            break;
        case EDITOR_END:
            (void)fputc('\n', cli->output.out);
            cli->quit = true;
            say(shell, "Goodbye!");
            break;
        }
    }
    buf_done(&text);
}

/* Whether the shell reads the key back as it is shown. */
static bool is_plain(const struct kvapp_item *item)
{
    const uint8_t *bytes = item->key;
    for (size_t i = 0; i < item->key_size; i++) {
        if (bytes[i] <= ' ' || bytes[i] == 0x7f || strchr("\"'\\", bytes[i]) != NULL) {
            return false;
        }
    }
    return item->key_size < COMPLETION_SIZE;
}

/* The tab key was pressed behind the beginning of a key. */
static void offer_keys(void *context, struct slice prefix, struct completion *completion)
{
    struct cli *cli = context;
    const struct kvapp_range range = {.prefix = prefix.data, .prefix_size = prefix.size};
    struct key_pages pages;
    struct kvapp_item item;
    uint64_t left = COMPLETIONS_MAX + 1; /* The last one only shows that there are more. */
    if (cli->keyspace == KEYSPACE_NONE || cli->has_failed_login) {
        return;
    }
    cli->give_up_ns = clock_now_ns() + KEYS_WAIT_NS;
    (void)keyspace_enter(cli, cli_command_find_own(slice_of_string("list")));
    key_pages_init(&pages, cli, &range, NULL);
    for (; left > 0 && key_pages_next(&pages, left, &item); left--) {
        char name[COMPLETION_SIZE];
        if (left > 1 && is_plain(&item)) {
            (void)snprintf(name, sizeof name, "%.*s", (int)item.key_size, (const char *)item.key);
            completion_offer(completion, prefix, name);
        }
    }
    cli->give_up_ns = 0;
    /* With the keys that are not listed, all may have a shorter beginning in common. */
    if (left == 0 || (pages.status != 0 && completion->count > 0)) {
        completion->common_size = completion->word_size;
        completion->whole = false;
    }
    key_pages_done(&pages);
}

/* Errors name the line if the commands are in a file. Programs that write into a pipe know what
 * they have sent. */
static bool reads_file(void)
{
    struct stat about;
    return fstat(STDIN_FILENO, &about) == 0 && S_ISREG(about.st_mode);
}

/* Keys and values may be any bytes. But a file that Windows saved in an old encoding has other ones
 * than its user sees. */
static void say_bytes(const struct shell *shell, size_t line)
{
    if (!shell->cli->output.quiet) {
        (void)fprintf(shell->cli->remarks,
                      "Note: line %zu is not in UTF-8; its bytes are used unchanged\n", line);
    }
}

/* Whether a later line, of those that have arrived, uses or cancels a WATCH. */
static bool is_multi_ahead(struct line_input *input)
{
    for (struct slice text = line_input_peek(input); text.size > 0;) {
        size_t size = 0;
        while (size < text.size && text.data[size] != '\n' && text.data[size] != '\r') {
            size++;
        }
        const struct slice name = line_name(slice_of(text.data, size));
        if (slice_is_word(name, "multi") || slice_is_word(name, "unwatch")) {
            return true;
        }
        size += size < text.size;
        text = slice_of(text.data + size, text.size - size);
    }
    return false;
}

/* Whether the line is AUTH, or the `select etcd` of an etcd user. */
static bool supplies_login(struct cli *cli, struct slice line)
{
    const struct slice name = line_name(line);
    const size_t end = (size_t)(name.data - line.data) + name.size;
    const struct slice argument = line_name(slice_of(line.data + end, line.size - end));
    return slice_is_word(name, "auth") ||
           (slice_is_word(name, "select") && slice_is_word(argument, "etcd") && is_etcd_user(cli));
}

static enum exit_status run_input_line(struct shell *shell, struct line_input *input,
                                       struct slice line)
{
    if (!slice_is_word(line_name(line), "watch")) {
        return run_line(shell, line);
    }
    struct buf copy = {0};
    buf_append_slice(&copy, line);
    shell->cli->is_multi_ahead = is_multi_ahead(input);
    const enum exit_status exit_status = run_line(shell, buf_slice(&copy));
    shell->cli->is_multi_ahead = false;
    buf_done(&copy);
    return exit_status;
}

static enum exit_status run_pipe(struct shell *shell)
{
    enum exit_status worst = EXIT_DONE;
    struct output *output = &shell->cli->output;
    struct line_input input = {.file = STDIN_FILENO};
    struct slice line;
    const bool has_numbers = reads_file();
    bool is_utf8 = true;
    shell->stops_on_error =
        options_number(shell->cli->connection->given, OPTION_STOP_ON_ERROR) != 0;
    while (!shell->cli->quit && !ferror(output->out)) {
        interrupt_release();
        const bool has_line = line_input_next(&input, &line);
        interrupt_hold();
        if (!has_line) {
            break;
        }
        if (shell->needs_login && !line_is_blank(line)) {
            if (!supplies_login(shell->cli, line)) {
                break;
            }
            shell->needs_login = false;
        }
        output->line = has_numbers ? input.number : 0;
        if (has_numbers && is_utf8 && !utf8_is_valid(line)) {
            is_utf8 = false;
            say_bytes(shell, input.number);
        }
        const enum exit_status exit_status = run_input_line(shell, &input, line);
        worst = exit_status > worst ? exit_status : worst;
        if (shell->is_stopped) {
            (void)fprintf(shell->cli->remarks, "Stopped at line %zu because of --stop-on-error\n",
                          input.number);
            break;
        }
    }
    output->line = 0;
    if (shell->needs_login) {
        report_unconnected(shell, false);
        worst = EXIT_NO_ANSWER;
    }
    if (input.mistake != NULL) {
        (void)output_usage(output, "Error: %s", input.mistake);
        worst = input.is_misencoded ? EXIT_USAGE : EXIT_NO_ANSWER;
    }
    line_input_done(&input);
    return worst;
}

/* Returns whether the shell may read commands. Prints why it is not connected. */
static bool start(struct shell *shell, bool on_terminal)
{
    struct cli *cli = shell->cli;
    const struct kvapp_client_options *options = &cli->connection->options;
    if (cli->keyspace == KEYSPACE_ETCD &&
        (options->password != NULL || options->tls_cert != NULL)) {
        /* Log in as a single command does, since this may be an etcd user. */
        const int status = grpc_link_open(keyspace_etcd_link(cli));
        if (status == 0) {
            say_connected(shell);
            return true;
        }
        if (status == KV_ERR_LOGIN) {
            (void)cli_show_error(cli, status);
            return false;
        }
    }
    const bool any = connect_cluster(shell, on_terminal);
    const bool is_login_refused = !any && is_refused(shell);
    if (is_login_refused && on_terminal && is_etcd_user(cli)) {
        say_connected(shell);
        notes_print(cli, "this user exists only for etcd: use 'select etcd'");
        return true;
    }
    shell->needs_login = is_login_refused && !on_terminal;
    if (!shell->connected && !shell->needs_login) {
        report_unconnected(shell, any);
    }
    return any || shell->needs_login || (on_terminal && !is_login_refused);
}

enum exit_status shell_run(struct cli *cli)
{
    struct shell shell = {.cli = cli};
    struct editor *editor = NULL;
    if (isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)) {
        char *path = history_path();
        editor = editor_new(path, offer_keys, cli);
        free(path);
    }
    cli->is_script = editor == NULL;
    const bool is_started = start(&shell, editor != NULL);
    enum exit_status exit_status = is_started ? EXIT_DONE : EXIT_NO_ANSWER;
    if (is_started && !shell.needs_login) {
        say(&shell, "Type 'help' for available commands, 'quit' to exit");
    }
    if (is_started && editor != NULL) {
        run_terminal(&shell, editor);
    } else if (is_started) {
        exit_status = run_pipe(&shell);
    }
    const enum exit_status last = multi_done(cli);
    exit_status = editor == NULL && last > exit_status ? last : exit_status;
    editor_free(editor);
    return exit_status;
}
