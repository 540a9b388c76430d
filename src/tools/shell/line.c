#include "tools/shell/line.h"

#include "base/fixed_text.h"
#include "base/number.h"
#include "base/secret.h"
#include "base/utf8.h"
#include "config/lookalike.h"
#include "tools/shell/command_help.h"
#include "tools/shell/data_commands/multi.h"
#include "tools/shell/data_commands/notes.h"
#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/shell_words.h"

#include <stdio.h>

enum { SENTENCE_SIZE = 192 };

bool line_is_blank(struct slice line)
{
    size_t at = 0;
    while (at < line.size && (line.data[at] == ' ' || line.data[at] == '\t')) {
        at++;
    }
    return at == line.size || line.data[at] == '#';
}

static bool is_letter(uint8_t byte)
{
    return (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
}

struct slice line_name(struct slice line)
{
    if (line_is_blank(line)) {
        return slice_of(NULL, 0);
    }
    size_t start = 0;
    while (start < line.size && !is_letter(line.data[start])) {
        start++;
    }
    size_t end = start;
    while (end < line.size &&
           (is_letter(line.data[end]) || (end + 1 < line.size && is_letter(line.data[end + 1]) &&
                                          (line.data[end] == '.' || line.data[end] == '-')))) {
        end++;
    }
    return slice_of(line.data + start, end - start);
}

uint64_t line_take_repeat_count(struct slice *line)
{
    size_t start = 0;
    while (start < line->size && ascii_is_space(line->data[start])) {
        start++;
    }
    size_t end = start;
    while (end < line->size && !ascii_is_space(line->data[end])) {
        end++;
    }
    uint64_t count = 0;
    if (end == line->size ||
        !number_parse_digits(slice_of(line->data + start, end - start), &count) || count == 0) {
        return 1;
    }
    const struct slice command = slice_of(line->data + end, line->size - end);
    if (line_name(command).size == 0) {
        return 1;
    }
    *line = command;
    return count;
}

/* ---- words ---- */

static bool is_redis_command(struct slice name)
{
    struct cli_row_command scratch;
    const struct cli_command *command = cli_command_find(name, &scratch);
    return command != NULL && (command->group != NULL || command->has_namesake);
}

/*
 * Splits a Redis command by the rules of both the shell and redis-cli. If both accept the line,
 * they can only disagree about a quote inside a word. That is an error, unless the shell would cut
 * a quoted text into several arguments, which nobody means; but `append` joins those again.
 */
static int split(const struct cli *cli, struct slice line, struct shell_words *words,
                 char error[SENTENCE_SIZE])
{
    if (cli->has_redis_syntax) {
        return shell_words_split_redis(words, line, error, SENTENCE_SIZE);
    }
    int err = shell_words_split(words, line, error, SENTENCE_SIZE);
    const struct slice name = line_name(line);
    if (!is_redis_command(name)) {
        return err;
    }
    struct shell_words redis = {0};
    const int redis_err = shell_words_split_redis(&redis, line, error, SENTENCE_SIZE);
    const bool disagree = err == 0 && redis_err == 0 && !shell_words_equal(words, &redis);
    if (err != 0 || (disagree && words->count != redis.count && !slice_is_word(name, "append"))) {
        const struct shell_words own = *words;
        *words = redis;
        redis = own;
        err = redis_err;
    } else if (disagree) {
        err = EXPLAINED(KV_ERR_INVALID, error, SENTENCE_SIZE,
                        "quotes inside a word are ambiguous: quote the whole argument to keep "
                        "them, or pass --redis-syntax to remove them");
    }
    shell_words_done(&redis);
    return err;
}

bool line_is_open(const struct cli *cli, struct slice line)
{
    struct shell_words words = {0};
    char error[SENTENCE_SIZE];
    const bool is_open =
        !line_is_blank(line) && split(cli, line, &words, error) == KV_ERR_INCOMPLETE;
    shell_words_done(&words);
    return is_open;
}

static bool is_bare(const struct shell_words *words, size_t index, const char *text)
{
    return slice_equal(words->at[index], slice_of_string(text)) &&
           !shell_words_is_quoted(words, index);
}

/* Whether an unquoted -- may be meant to end the options, as it does in `put KEY -- -v`. redis-cli
 * passes it as an argument. */
static bool may_have_separator(const struct cli_command *command, const struct shell_words *words)
{
    size_t at = 1;
    while (at < words->count && !options_looks_like_option(words->at[at])) {
        at++;
    }
    return at + 1 < words->count && is_bare(words, at, "--") &&
           words->count - 2 >= command->arguments_min;
}

/* Whether the line asks for the help of a command on which the following lines depend. In a script
 * that counts as a failure, or they would run outside their transaction, keyspace or login. */
static bool is_unsafe_help(const struct shell_words *words)
{
    bool has_help = false;
    for (size_t i = 1; i < words->count; i++) {
        has_help = has_help || slice_equal(words->at[i], slice_of_string("--help")) ||
                   slice_equal(words->at[i], slice_of_string("-h"));
    }
    return has_help &&
           (slice_is_word(words->at[0], "multi") || slice_is_word(words->at[0], "select") ||
            slice_is_word(words->at[0], "watch") || slice_is_word(words->at[0], "auth"));
}

static bool is_help(const struct cli *cli, const struct shell_words *words)
{
    return words->count == 2 && (is_bare(words, 1, "--help") || is_bare(words, 1, "-h")) &&
           !cli->multi.is_open && !cli->has_redis_syntax;
}

/* Whether all words are arguments, even those that look like options. */
static bool is_verbatim(const struct cli *cli, const struct cli_command *command, size_t count)
{
    return command->group != NULL ||
           (command->has_namesake &&
            (cli->has_redis_syntax ||
             (command->options == OWNER_NOBODY && count - 1 == command->arguments_min)));
}

static enum exit_status run_words(struct cli *cli, const struct shell_words *words)
{
    struct cli_row_command scratch;
    const struct cli_command *command =
        words->count == 0 ? NULL : cli_command_resolve(cli, words->at[0], &scratch);
    if (command == NULL || command->is_local || is_help(cli, words)) {
        return cli_command_run(cli, words->at, words->count, NULL);
    }
    if (cli->multi.is_open) {
        return multi_queue(cli, command, words->at, words->count);
    }
    if (command->group != NULL && !cli->has_redis_syntax && may_have_separator(command, words)) {
        return output_usage(&cli->output,
                            "Error: -- is ambiguous: remove it, since Redis commands have no "
                            "options; or make it an argument with quotes or --redis-syntax");
    }
    return is_verbatim(cli, command, words->count)
               ? cli_command_run_verbatim(cli, words->at, words->count)
               : cli_command_run(cli, words->at, words->count, NULL);
}

/* ---- what the user meant ---- */

/* Returns the command that a name means, even if it is a typo or a synonym; or the name itself. */
static struct slice intended_command(struct slice name)
{
    struct cli_row_command scratch;
    const bool is_unknown = name.size > 0 && cli_command_find(name, &scratch) == NULL &&
                            !slice_is_word(name, "connect");
    const char *likely = is_unknown ? command_help_suggest(name) : NULL;
    return likely == NULL ? name : slice_of(likely, strcspn(likely, " "));
}

static bool mentions(struct slice line, const char *word)
{
    for (size_t at = 0; at < line.size; at++) {
        if (slice_starts_with_word(slice_of(line.data + at, line.size - at), word)) {
            return true;
        }
    }
    return false;
}

/* Matches the name by prefix, in case the user forgot a space, as in `authsecret`. */
static bool command_has_password(struct slice name, struct slice line)
{
    if (slice_starts_with_word(name, "config") || slice_starts_with_word(name, "hello") ||
        slice_starts_with_word(name, "migrate")) {
        return mentions(line, "pass") || mentions(line, "auth") || secret_is_in_url(line);
    }
    /* A URL is data in a Redis command, but a login in `connect` or a pasted `redis-cli -u`. */
    return slice_starts_with_word(name, "auth") ||
           (slice_starts_with_word(name, "acl") && mentions(line, "setuser")) ||
           (secret_is_in_url(line) && !is_redis_command(name));
}

bool line_may_have_password(struct slice line)
{
    struct shell_words words = {0};
    struct buf unquoted = {0};
    char error[SENTENCE_SIZE];
    (void)shell_words_split_redis(&words, line, error, sizeof error);
    shell_words_join(words.at, 0, words.count, &unquoted);
    const struct slice readings[] = {line, buf_slice(&unquoted)};
    bool may_have = false;
    for (size_t i = 0; !may_have && i < sizeof readings / sizeof readings[0]; i++) {
        const struct slice name = line_name(readings[i]);
        may_have = command_has_password(name, readings[i]) ||
                   command_has_password(intended_command(name), readings[i]);
    }
    buf_done(&unquoted);
    shell_words_done(&words);
    return may_have;
}

/* ---- the consequences of a failure ---- */

static bool changes_login(struct slice name, struct slice line)
{
    /* redis-cli's `connect` switches to another server. */
    return slice_is_word(name, "auth") || slice_is_word(name, "reset") ||
           slice_is_word(name, "connect") ||
           (slice_is_word(name, "hello") && mentions(line, "auth"));
}

static void note_failure(struct cli *cli, struct slice name, struct slice line)
{
    if (!cli->multi.is_open && slice_is_word(name, "multi")) {
        notes_warn(cli, "this counts as a failed MULTI, so no command is run until after the next "
                        "EXEC or DISCARD");
    }
    if (cli->multi.is_open || slice_is_word(name, "multi")) {
        multi_abort(cli);
    }
    if (slice_is_word(name, "select") || slice_is_word(name, "reset")) {
        cli->keyspace = KEYSPACE_NONE;
    }
    cli->multi.has_failed_watch |= slice_is_word(name, "watch") || slice_is_word(name, "kv.fence");
    cli->has_failed_login |= changes_login(name, line);
}

/* The name is read in two ways. line_name skips stray bytes before it, but stops at a quote, an
 * escape or a digit inside it. The first word includes all of these. Either may be what the user
 * meant, so both count. */
static void handle_failure(struct cli *cli, enum exit_status exit_status, struct slice line,
                           const struct shell_words *words)
{
    const struct slice name = line_name(line);
    note_failure(cli, intended_command(name), line);
    if (words->count > 0 && !slice_equal(words->at[0], name)) {
        note_failure(cli, intended_command(words->at[0]), line);
    }
    char clause[LOOKALIKE_SENTENCE_SIZE];
    /* The explanation quotes a part of the line, which must not be a password. */
    if (exit_status == EXIT_USAGE && !cli->output.json && !line_may_have_password(line) &&
        lookalike_explain(line, clause)) {
        (void)fprintf(cli->output.complaints, "In this command, %s\n", clause);
    }
}

enum exit_status line_run(struct cli *cli, struct slice line)
{
    if (line_is_blank(line)) {
        return EXIT_DONE;
    }
    struct shell_words words = {0};
    char error[SENTENCE_SIZE];
    const enum exit_status exit_status = split(cli, line, &words, error) != 0
                                             ? output_usage(&cli->output, "Error: %s", error)
                                             : run_words(cli, &words);
    if (exit_status != EXIT_DONE ||
        (cli->is_script && !cli->has_redis_syntax && is_unsafe_help(&words))) {
        handle_failure(cli, exit_status, line, &words);
    }
    shell_words_done(&words);
    return exit_status;
}
