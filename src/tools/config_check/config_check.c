/*
 * The subcommand `kvapp config`: checks a configuration file, or makes a server reload it.
 *
 * `kvapp config check FILE`. First checks each line separately. If all lines are valid, checks the
 * options together, as `kvapp server --config FILE` would, and then the files that they name. Any
 * finding of the review (config/review.h) is an error.
 *
 * The variables in the environment do not override FILE, because they may be meant for a client.
 * Without FILE, they and the arguments after -- are the server's options.
 */
#include "tools/subcommands.h"

#include "base/address_list.h"
#include "base/memory.h"
#include "base/number.h"
#include "config/config_example.h"
#include "config/config_file.h"
#include "config/program/password.h"
#include "io/tls.h"
#include "server/option_checks/server_check.h"
#include "server/option_checks/shard_check.h"
#include "server/process/config_reload.h"
#include "server/process/server_review.h"
#include "tools/common/exit_status.h"
#include "tools/config_check/machine_check.h"
#include "tools/machine/machine.h"

#include <stdio.h>
#include <stdlib.h>

static void print_mistake(void *path, size_t line, const char *sentence)
{
    if (line == 0) {
        (void)fprintf(stderr, "%s: %s\n", (const char *)path, sentence);
    } else {
        (void)fprintf(stderr, "%s:%zu: %s\n", (const char *)path, line, sentence);
    }
}

struct checked {
    const struct config_file *file;
    size_t mistakes;
    bool is_complete; /* The server gets no further options. */
};

/* If a mistake that was printed before concerns one of the options, nothing is known about the
 * rest. */
static void print_contradiction(void *context, const struct server_mistake *mistake)
{
    struct checked *checked = context;
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (mistake->concerns[i] && checked->file != NULL && checked->file->settings[i].is_wrong) {
            return;
        }
    }
    (void)fprintf(stderr, "%s\n", mistake->sentence);
    checked->mistakes++;
}

/* Prints and releases the findings. */
static void print_findings(struct checked *checked, struct findings *findings)
{
    for (size_t i = 0; i < findings->count; i++) {
        (void)fprintf(stderr, "%s\n", findings->at[i].text);
    }
    checked->mistakes += findings->count;
    findings_done(findings);
}

static void set(struct options *options, enum option_id id, const char *text, uint64_t number)
{
    options->values[id] = (struct option_value){
        .source = OPTION_FROM_COMMAND_LINE, .text = slice_of_string(text), .number = number};
}

/* Several servers may share the file, and leave it to the command line which member each of them
 * is. The other options are then checked as for the first member. */
static bool choose_member(struct options *options)
{
    const char *cluster = options_string(options, OPTION_CLUSTER);
    const bool joins = options_given(options, OPTION_JOIN);
    const bool has_bind = options_given(options, OPTION_BIND);
    const bool has_id = options_given(options, OPTION_NODE_ID);
    struct address_list members;
    char error[OPTIONS_ERROR_SIZE];
    if (joins && cluster == NULL && (!has_id || !has_bind)) {
        if (!has_id) {
            set(options, OPTION_NODE_ID, "1", 1);
        }
        if (!has_bind) {
            set(options, OPTION_BIND, "127.0.0.1:8080", 0);
        }
        return true;
    }
    if (has_id || has_bind || joins || cluster == NULL ||
        address_list_parse_shard(cluster, options_number(options, OPTION_SHARD), &members, error,
                                 sizeof error) != 0 ||
        members.count < 2) {
        return false;
    }
    set(options, OPTION_NODE_ID, "", members.at[0].id);
    return true;
}

/* Empty variables override nothing, but some of them stop a server. */
static const char *read_empty_variable(void *context, const char *name)
{
    (void)context;
    const char *value = getenv(name);
    return value != NULL && value[0] == '\0' ? value : NULL;
}

/* `is_idle`: the member is only an example, so the data directory may belong to another. */
static void check_server(struct checked *checked, struct options *options, bool is_idle)
{
    const bool joins = options_given(options, OPTION_JOIN);
    const bool is_shared = !checked->is_complete && choose_member(options);
    const size_t before = checked->mistakes;
    checked->file = options->file;
    (void)server_check_options(options, print_contradiction, checked);
    if (checked->mistakes == 0) {
        struct findings findings = {0};
        server_review(options, &findings); /* before machine_check gives up root's permissions */
        checked->mistakes = machine_check(options, is_shared || is_idle);
        print_findings(checked, &findings);
    }
    if (is_shared && checked->mistakes == before) {
        (void)printf(
            "%s: does not identify a member, so start each server with --node-id %s --bind\n",
            options->file->path, joins ? "and" : "or");
    }
}

/* A machine without members is checked with one that it might get. Returns whether it has none. */
static bool add_example(struct machine *machine)
{
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (machine_runs(machine, shard)) {
            return false;
        }
    }
    char error[OPTIONS_ERROR_SIZE];
    const char *seeds = options_string(machine->options, OPTION_CLUSTER);
    struct machine_member *member = &machine->members[0];
    *member = (struct machine_member){.placement = {.id = INT32_MAX, .priority = 1}};
    memcpy(member->placement.address, machine->name, ADDRESS_SIZE_MAX);
    if (seeds == NULL ||
        address_list_parse_shard(seeds, 0, &member->peers, error, sizeof error) != 0) {
        address_list_add(&member->peers, member->placement.id, machine->name);
    }
    return true;
}

/* Stops at the first member with a mistake, since the others would repeat those of common lines. */
static void check_members(struct checked *checked, struct machine *machine)
{
    const struct options *options = machine->options;
    const size_t before = checked->mistakes;
    const bool is_idle = before == 0 && add_example(machine);
    size_t count = 0;
    for (unsigned shard = 0; shard < SHARDS_MAX && checked->mistakes == before; shard++) {
        if (machine_selects(machine, shard)) {
            struct options own;
            machine_member_options(machine, shard, &own);
            check_server(checked, &own, is_idle);
            options_done(&own);
            count++;
        }
    }
    checked->file = options->file;
    if (checked->mistakes > 0) {
        return;
    }
    char error[OPTIONS_ERROR_SIZE] = "this machine has no member of that shard";
    if (count == 0 ||
        (!options->file->has_selection && !shard_check_conflicts(options, error, sizeof error))) {
        (void)fprintf(stderr, "%s\n", error);
        checked->mistakes++;
    }
}

static void check_all(struct checked *checked, struct options *options)
{
    struct machine *machine = machine_load(options);
    if (machine == NULL) {
        check_server(checked, options, false);
    } else {
        check_members(checked, machine);
    }
    machine_free(machine);
}

/* Checks the options of the file together. `given` may select one shard. */
static void check_together(struct checked *checked, struct config_file *file,
                           const struct options *given)
{
    const struct slice word = slice_of_string("server");
    char error[OPTIONS_ERROR_SIZE];
    struct options options;
    int err = options_parse(&word, 1, read_empty_variable, NULL, &options, error, sizeof error);
    CHECK(err == 0);
    options_use_file(&options, file);
    options.file = file;
    const unsigned shard = (unsigned)options_number(given, OPTION_SHARD);
    const bool has_shard = options_given(given, OPTION_SHARD);
    if (has_shard) {
        options.values[OPTION_SHARD] = given->values[OPTION_SHARD];
    }
    if (!has_shard || !config_file_has_sections(file) ||
        (file->sections[shard] == NULL && config_file_is_of_machine(file)) ||
        options_select_shard(&options, shard, error, sizeof error) == 0) {
        check_all(checked, &options);
    } else {
        (void)fprintf(stderr, "%s\n", error);
        checked->mistakes++;
    }
    options.file = NULL; /* The caller frees it. */
    options_done(&options);
}

static size_t count_options(const struct config_file *file)
{
    size_t count = 0;
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        count += file->settings[i].line != 0;
        for (size_t shard = 0; shard < SHARDS_MAX && !file->has_selection; shard++) {
            count += file->sections[shard] != NULL && file->sections[shard][i].line != 0;
        }
    }
    return count;
}

static void check_client_tls(struct checked *checked, const struct config_file *file)
{
    const struct io_tls_options files = {
        .certificate = (const char *)file->settings[OPTION_TLS_CERT].text.data,
        .key = (const char *)file->settings[OPTION_TLS_KEY].text.data,
        .authorities = (const char *)file->settings[OPTION_TLS_CA].text.data,
    };
    char sentence[OPTIONS_ERROR_SIZE];
    struct io *io = NULL;
    struct io_tls *tls = NULL;
    if (io_new(IO_BACKEND_PORTABLE, sentence, sizeof sentence, &io) != 0 ||
        io_tls_new(io, &files, sentence, sizeof sentence, &tls) != 0) {
        print_mistake(file->path, 0, sentence);
        checked->mistakes++;
    }
    io_tls_free(tls);
    if (io != NULL) {
        io_free(io);
    }
}

static void review_client_file(struct checked *checked, struct config_file *file,
                               const struct options *given)
{
    struct options options = {.subcommand = given->subcommand, .file = file};
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct config_setting *setting = &file->settings[i];
        if (setting->line != 0 && !setting->is_wrong) {
            options.values[i] =
                (struct option_value){.source = OPTION_FROM_FILE, .text = setting->text};
        }
    }
    struct findings findings = {0};
    review_values(&options, &findings);
    print_findings(checked, &findings);
}

static int check(const char *path, const struct options *given)
{
    struct config_file *file = NULL;
    const size_t mistakes = config_file_read(path, print_mistake, (void *)(uintptr_t)path, &file);
    struct checked checked = {.file = file, .mistakes = mistakes};
    if (file != NULL) {
        for (const struct option_text *at = file->texts.warnings; at != NULL; at = at->next) {
            (void)fprintf(stderr, "%s\n", at->text);
        }
        if (file->is_for_client) {
            check_client_tls(&checked, file);
            review_client_file(&checked, file, given);
        } else {
            check_together(&checked, file, given);
        }
    }
    const size_t count = file == NULL ? 0 : count_options(file);
    if (checked.mistakes == 0) {
        (void)printf("%s: no errors, %zu option%s\n", path, count, count == 1 ? "" : "s");
    }
    config_file_free(file);
    return checked.mistakes == 0 ? EXIT_DONE : EXIT_FAILED;
}

/* The container image has no other program that could print a file. */
static int print_password(void)
{
    char password[PASSWORD_SIZE];
    char error[OPTIONS_ERROR_SIZE];
    const char *path = password_initial_file();
    if (path == NULL) {
        return tool_error("config", EXIT_FAILED,
                          "KVAPP_INITIAL_PASSWORD_FILE names no file: only the first server of a "
                          "new cluster generates a password, and only if it is given none");
    }
    if (!password_read_file("initial-password-file", path, password, error, sizeof error)) {
        return tool_error("config", EXIT_FAILED, "%s", error);
    }
    (void)puts(password);
    return EXIT_DONE;
}

static const char *read_variable(void *context, const char *name)
{
    (void)context;
    return getenv(name);
}

/* Checks what `kvapp server` would get from the environment and the arguments after `check`. */
static int check_start(const struct options *given)
{
    struct slice *words = memory_new(given->argument_count, sizeof *words);
    memcpy(words, given->arguments, given->argument_count * sizeof *words);
    words[0] = slice_of_string("server");
    char error[OPTIONS_ERROR_SIZE];
    struct options options;
    const int err = options_parse(words, given->argument_count, read_variable, NULL, &options,
                                  error, sizeof error);
    free(words);
    if (err != 0) {
        (void)fprintf(stderr, "%s\n", error);
        return EXIT_FAILED;
    }
    struct checked checked = {.is_complete = true};
    check_all(&checked, &options);
    size_t count = 0;
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        count += options_given(&options, id);
    }
    options_done(&options);
    if (checked.mistakes > 0) {
        return EXIT_FAILED;
    }
    if (count == 0) {
        return tool_error("config", EXIT_USAGE,
                          "the environment has no options to check; specify a FILE");
    }
    (void)printf("no errors, %zu option%s\n", count, count == 1 ? "" : "s");
    return EXIT_DONE;
}

int config_main(const struct options *options)
{
    if (options->argument_count == 1 &&
        slice_equal(options->arguments[0], slice_of_string("password"))) {
        return print_password();
    }
    if (options->argument_count == 1 &&
        slice_equal(options->arguments[0], slice_of_string("example"))) {
        config_example_print(stdout);
        return EXIT_DONE;
    }
    uint64_t process = 0;
    if (options->argument_count == 2 &&
        slice_equal(options->arguments[0], slice_of_string("reload")) &&
        number_parse_digits(options->arguments[1], &process) && process > 0 &&
        process <= INT32_MAX) {
        return config_reload((pid_t)process) ? EXIT_DONE : EXIT_FAILED;
    }
    const bool checks =
        options->argument_count > 0 && slice_equal(options->arguments[0], slice_of_string("check"));
    if (checks &&
        (options->argument_count == 1 || options_looks_like_option(options->arguments[1]))) {
        return check_start(options);
    }
    if (!checks || options->argument_count != 2) {
        return tool_error("config", EXIT_USAGE,
                          "expected `kvapp config check FILE`, `kvapp config reload PID` or `kvapp "
                          "config example`");
    }
    return check((const char *)options->arguments[1].data, options);
}
