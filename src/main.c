/* The program `kvapp`: finds the subcommand on the command line and starts it. */
#include "base/version.h"
#include "config/review.h"
#include "console/proxy/console.h"
#include "sim/cli/sim.h"
#include "sim/viewer/web/watch.h"
#include "static_program.h"
#include "tools/archive/archive.h"
#include "tools/common/cli.h"
#include "tools/common/shard_facts.h"
#include "tools/common/storage_blocking.h"
#include "tools/inspect/inspect.h"
#include "tools/machine/machine.h"
#include "tools/migrate/migrate.h"
#include "tools/probe/probe.h"
#include "tools/shell/command_help.h"
#include "tools/subcommands.h"

#include "base/edit_distance.h"
#include "base/last_words.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/secret.h"
#include "io/io.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

enum { EXIT_NO_SUBCOMMAND = 1, EXIT_BAD_OPTION = 2 };

static const char *environment(void *context, const char *name)
{
    (void)context;
    return getenv(name);
}

static const struct backup_functions backup_functions = {
    .verify = shard_facts_of_backup,
    .read = backup_read_facts,
    .archive = archive_run,
    .find_archived = archive_find_position,
};

static const char *const version_note = KVAPP_TINY ? " with tiny limits, for tests only" : "";

static int run_subcommand(const struct options *options)
{
    if (options_number(options, OPTION_HELP) != 0) {
        cli_print_help_for(options);
        return EXIT_SUCCESS;
    }
    if (options_number(options, OPTION_VERSION) != 0) {
        (void)printf("kvapp %s%s\n", KVAPP_VERSION, version_note);
        return EXIT_SUCCESS;
    }
    if (KVAPP_TINY && options->subcommand->owner != OWNER_SIM) {
        (void)fputs("kvapp: this build has tiny limits for tests and only runs \"kvapp sim\"; "
                    "build a server with ./dev build\n",
                    stderr);
        return EXIT_NO_SUBCOMMAND;
    }
    switch (options->subcommand->owner) {
    case OWNER_SERVER:
        return options_given(options, OPTION_PROBE) ? probe_main(options) : machine_main(options);
    case OWNER_CLIENT:
        return cli_client_main(options, &backup_functions);
    case OWNER_CONSOLE:
        return console_main(options);
    case OWNER_BENCH:
        return cli_bench_main(options);
    case OWNER_MIGRATE:
        return migrate_main(options);
    case OWNER_IMPORT:
        return import_main(options);
    case OWNER_EXPORT:
        return export_main(options);
    case OWNER_INIT:
        return init_main(options);
    case OWNER_JOIN:
        return join_main(options);
    case OWNER_CONFIG:
        return config_main(options);
    case OWNER_CERT:
        return cert_main(options);
    case OWNER_SIM:
        return sim_main(options, watch_main);
    case OWNER_INSPECT:
        return inspect_main(options);
    case OWNER_VERIFY:
        return verify_main(options);
    case OWNER_RESTORE:
        return restore_main(options);
    case OWNER_UNDO:
        return undo_main(options);
    case OWNER_REWIND:
        return rewind_main(options);
    case OWNER_RECOVER:
        return recover_main(options);
    case OWNER_RESET_ADMIN:
        return reset_admin_main(options);
    default:
        return EXIT_NO_SUBCOMMAND;
    }
}

/* Names the command that an unknown one probably means, as in `kvapp get`, `kvapp set` and
 * `kvapp sever`. Returns false if there is no idea. */
static bool suggest_command(struct slice name)
{
    struct cli_row_command scratch;
    const struct cli_command *command = cli_command_find(name, &scratch);
    if (command != NULL) {
        (void)fprintf(stderr, "; did you mean \"kvapp client %s\"?\n", command->name);
        return true;
    }
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        if (edit_is_near(name, slice_of_string(at->name))) {
            (void)fprintf(stderr, "; did you mean \"kvapp %s\"?\n", at->name);
            return true;
        }
    }
    const char *likely = command_help_suggest(name);
    if (likely != NULL) {
        (void)fprintf(stderr, "; did you mean \"kvapp client %s\"?\n", likely);
    }
    return likely != NULL;
}

/* Reports an unknown subcommand, if there is one. Prints the overview, unless there is a
 * suggestion, which would scroll away. */
static int refuse_command(struct slice name)
{
    if (name.data != NULL) {
        (void)fprintf(stderr, "kvapp: unknown command \"%.*s\"", secret_shown(name),
                      (const char *)name.data);
        if (suggest_command(name)) {
            (void)fputs("\"kvapp help\" lists all commands.\n", stderr);
            return EXIT_NO_SUBCOMMAND;
        }
        (void)fputs("\n\n", stderr);
    }
    options_print_overview(stderr);
    return EXIT_NO_SUBCOMMAND;
}

/* Whether the words begin with an option of the server. The images of Redis and Valkey take such a
 * command, so people try it with that of kvapp. */
static bool lacks_word_server(const struct slice *words, size_t count)
{
    if (count == 0 || !slice_has_prefix(words[0], slice_of_string("--")) ||
        options_first_word(words, count).data != NULL) {
        return false;
    }
    const char *name = (const char *)words[0].data + 2;
    const struct option *option = option_find(slice_of(name, strcspn(name, "=")));
    return option != NULL && (option->owners & OWNER_SERVER) != 0;
}

/* Handles a command line without a subcommand: `help [subcommand]`, --help and --version. */
static int run_program(const struct options *options, const struct slice *words, size_t count)
{
    bool wants_version = options_number(options, OPTION_VERSION) != 0 ||
                         (count == 1 && slice_equal(words[0], slice_of_string("version")));
    bool wants_help = count > 0 && slice_equal(words[0], slice_of_string("help"));
    if (wants_help && count > 1) {
        const struct subcommand *subject = subcommand_find(words[1]);
        bool of_client = subject == NULL || (subject->owner == OWNER_CLIENT && count > 2);
        if (of_client && cli_print_command_help(stdout, words[count - 1])) {
            return EXIT_SUCCESS;
        }
        if (subject == NULL) {
            return refuse_command(words[1]);
        }
        cli_print_help(stdout, subject);
        return EXIT_SUCCESS;
    }
    if (wants_version) {
        (void)printf("kvapp %s%s\n", KVAPP_VERSION, version_note);
        return EXIT_SUCCESS;
    }
    if (wants_help || options_number(options, OPTION_HELP) != 0) {
        options_print_overview(stdout);
        return EXIT_SUCCESS;
    }
    if (lacks_word_server(words, count)) {
        (void)fputs(
            "kvapp: missing command; to start a server, put \"server\" before the options\n\n",
            stderr);
    }
    return refuse_command(options_first_word(words, count));
}

/* Raises the limit of open files to its maximum. Servers and benchmarks need many connections, and
 * the limit that a shell sets may be low. */
static void allow_many_connections(void)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
}

/* A server reviews its options itself, because the outcome depends on its data. */
static bool needs_review(const struct options *options)
{
    return options->subcommand != NULL && options->subcommand->owner != OWNER_SERVER &&
           options_number(options, OPTION_HELP) == 0 &&
           options_number(options, OPTION_VERSION) == 0;
}

/* Parses the command line, and adds what the default files say. */
static int read_options(const struct slice *words, size_t count, struct options *ret_options,
                        char error[OPTIONS_ERROR_SIZE])
{
    int err =
        options_parse(words, count, environment, NULL, ret_options, error, OPTIONS_ERROR_SIZE);
    if (err != 0) {
        return err;
    }
    char *directory = options_default_directory();
    err = options_find_admin_file(ret_options, directory, error, OPTIONS_ERROR_SIZE);
    free(directory);
    if (err == 0) {
        options_find_servers(ret_options, "/etc/kvapp/kvapp.conf");
        machine_guide_client(ret_options);
    }
    if (err == 0 && needs_review(ret_options)) {
        err = review_tool(ret_options, environ, error, OPTIONS_ERROR_SIZE);
    }
    if (err != 0) {
        options_done(ret_options);
    }
    return err;
}

int main(int argc, char **argv)
{
#ifdef KVAPP_STATIC
    static_program_begin();
#endif
    io_occupy_standard_streams();
    allow_many_connections();
    size_t count = argc > 0 ? (size_t)argc - 1 : 0;
    struct slice *words = memory_new(count + 1, sizeof *words);
    for (size_t i = 0; i < count; i++) {
        words[i] = slice_of_string(argv[i + 1]);
    }
    struct options options;
    char error[OPTIONS_ERROR_SIZE];
    int exit_status = EXIT_BAD_OPTION;
    if (read_options(words, count, &options, error) != 0) {
        (void)fprintf(stderr, "%skvapp %s: %s\n", journal_reads(STDERR_FILENO) ? "<3>" : "",
                      options_subcommand(words, count)->name, error);
    } else {
        exit_status = options.subcommand == NULL ? run_program(&options, words, count)
                                                 : run_subcommand(&options);
        options_done(&options);
    }
    free(words);
    return exit_status;
}
