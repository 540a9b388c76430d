/* Options: where their values come from, which value counts, and the message for every mistake. */
#include "config/options.h"

#include "base/prng.h"
#include "config/config_file.h"
#include "config/review.h"
#include "store/records/settings.h"
#include "store/values/map.h"
#include "wire/native_frames/admin.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { WORDS_MAX = 16 };

/* Looks up a variable in a list of "NAME=value". */
static const char *fake_environment(void *context, const char *name)
{
    const char *const *settings = context;
    for (size_t i = 0; settings != NULL && settings[i] != NULL; i++) {
        size_t size = strlen(name);
        if (strncmp(settings[i], name, size) == 0 && settings[i][size] == '=') {
            return settings[i] + size + 1;
        }
    }
    return NULL;
}

/* Splits a string at spaces, so that tests can write a command line as one string. */
static size_t split(char *line, struct slice *words)
{
    size_t count = 0;
    char *rest = NULL;
    for (char *word = strtok_r(line, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        assert_true(count < WORDS_MAX);
        words[count++] = slice_of_string(word);
    }
    return count;
}

struct parsed {
    char line[512];
    struct slice words[WORDS_MAX];
    struct options options;
    char error[OPTIONS_ERROR_SIZE];
};

static int parse(struct parsed *parsed, const char *line, const char *const *settings)
{
    (void)snprintf(parsed->line, sizeof parsed->line, "%s", line);
    size_t count = split(parsed->line, parsed->words);
    parsed->error[0] = '\0';
    return options_parse(parsed->words, count, fake_environment, (void *)(uintptr_t)settings,
                         &parsed->options, parsed->error, sizeof parsed->error);
}

static void parse_well(struct parsed *parsed, const char *line, const char *const *settings)
{
    int err = parse(parsed, line, settings);
    assert_string_equal(parsed->error, "");
    assert_int_equal(err, 0);
}

static void defaults_hold_where_nothing_is_given(void **state)
{
    (void)state;
    struct parsed parsed;
    parse_well(&parsed, "server", NULL);
    assert_string_equal(parsed.options.subcommand->name, "server");
    assert_string_equal(options_string(&parsed.options, OPTION_DATA_DIR), "./data");
    assert_string_equal(options_string(&parsed.options, OPTION_TIMING_MODE), "fast");
    assert_int_equal(options_number(&parsed.options, OPTION_CLIENT_PORT_OFFSET), 1000);
    assert_int_equal(options_number(&parsed.options, OPTION_SEGMENT_SIZE), 16 * 1024 * 1024);
    assert_null(options_string(&parsed.options, OPTION_BIND));
    assert_null(options_string(&parsed.options, OPTION_CLUSTER));
    assert_false(options_given(&parsed.options, OPTION_DATA_DIR));
    options_done(&parsed.options);
}

static void value_may_follow_an_equals_sign_or_a_space(void **state)
{
    (void)state;
    struct parsed parsed;
    parse_well(&parsed, "server --node-id 3 --data-dir=/a=b --bind=[::1]:80", NULL);
    assert_int_equal(options_number(&parsed.options, OPTION_NODE_ID), 3);
    assert_string_equal(options_string(&parsed.options, OPTION_DATA_DIR), "/a=b");
    assert_string_equal(options_string(&parsed.options, OPTION_BIND), "[::1]:80");
    options_done(&parsed.options);
}

static void options_may_come_before_the_subcommand(void **state)
{
    (void)state;
    static const char *const lines[] = {
        "-v --cluster a:1 client get k", "--cluster=a:1 client -v get k",
        "client get -v k --cluster a:1", "client get k --cluster a:1 --verbose"};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        struct parsed parsed;
        parse_well(&parsed, lines[i], NULL);
        assert_string_equal(parsed.options.subcommand->name, "client");
        assert_int_equal(options_number(&parsed.options, OPTION_VERBOSE), 1);
        assert_string_equal(options_string(&parsed.options, OPTION_CLUSTER), "a:1");
        assert_int_equal(parsed.options.argument_count, 2);
        assert_string_equal((const char *)parsed.options.arguments[0].data, "get");
        assert_string_equal((const char *)parsed.options.arguments[1].data, "k");
        options_done(&parsed.options);
    }
}

static void last_timing_mode_wins_in_any_spelling(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        const char *mode;
    } cases[] = {
        {"server --fast-mode --demo-mode", "demo"},
        {"server --demo-mode --timing-mode debug", "debug"},
        {"server --timing-mode=demo --debug-mode --fast-mode", "fast"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct parsed parsed;
        parse_well(&parsed, cases[i].line, NULL);
        assert_string_equal(options_string(&parsed.options, OPTION_TIMING_MODE), cases[i].mode);
        options_done(&parsed.options);
    }
}

static void command_line_wins_over_environment_over_default(void **state)
{
    (void)state;
    static const char *const settings[] = {"KVAPP_NODE_ID=7", "KVAPP_DATA_DIR=/env",
                                           "KVAPP_VERBOSE=on", "KVAPP_IO=", NULL};
    struct parsed parsed;
    parse_well(&parsed, "server --data-dir /line", settings);
    assert_int_equal(options_number(&parsed.options, OPTION_NODE_ID), 7);
    assert_int_equal(parsed.options.values[OPTION_NODE_ID].source, OPTION_FROM_ENVIRONMENT);
    assert_string_equal(options_string(&parsed.options, OPTION_DATA_DIR), "/line");
    assert_int_equal(options_number(&parsed.options, OPTION_VERBOSE), 1);
    assert_string_equal(options_string(&parsed.options, OPTION_IO), "auto");
    options_done(&parsed.options);
}

static void environment_variables_of_other_subcommands_are_ignored(void **state)
{
    (void)state;
    static const char *const settings[] = {"KVAPP_NODE_ID=nonsense", NULL};
    struct parsed parsed;
    parse_well(&parsed, "client get k", settings);
    options_done(&parsed.options);
}

static void quotes_around_a_variable_do_not_belong_to_its_value(void **state)
{
    (void)state;
    static const char *const settings[] = {"KVAPP_DATA_DIR=\"/no such/dir\"", "KVAPP_BIND='a:1'\r",
                                           "KVAPP_LISTEN=", NULL};
    struct parsed parsed;
    parse_well(&parsed, "server", settings);
    assert_string_equal(options_string(&parsed.options, OPTION_DATA_DIR), "/no such/dir");
    assert_string_equal(options_string(&parsed.options, OPTION_BIND), "a:1");
    assert_false(options_given(&parsed.options, OPTION_LISTEN));
    const struct option_text *warning = parsed.options.texts.warnings;
    assert_string_equal(warning->text, "KVAPP_LISTEN is empty and is ignored");
    assert_non_null(strstr(warning->next->text, "KVAPP_DATA_DIR has quotes"));
    assert_null(warning->next->next);
    options_done(&parsed.options);
}

static void a_path_may_begin_with_the_home_directory(void **state)
{
    (void)state;
    static const struct {
        const char *path;
        const char *meant;
    } cases[] = {
        {"~/kv", "/me/kv"},
        {"~", "/me"},
        {"$HOME/kv", "/me/kv"},
        {"${HOME}/kv", "/me/kv"},
        {"~daemon/kv", "/usr/sbin/kv"},
        {"/srv/~/kv", "/srv/~/kv"},
        {"~nobody-of-this-name/kv", "~nobody-of-this-name/kv"},
        {"$HOMES/kv", "$HOMES/kv"},
        {"\u00a0/no such/kv\u200b", "/no such/kv"},
    };
    assert_int_equal(setenv("HOME", "/me", 1), 0);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char variable[100] = "KVAPP_DATA_DIR=";
        (void)snprintf(variable + strlen(variable), 64, "%s", cases[i].path);
        const char *const settings[] = {variable, NULL};
        const struct slice words[] = {slice_of_string("server"), slice_of_string("--data-dir"),
                                      slice_of_string(cases[i].path)};
        print_message("%s\n", cases[i].path);
        for (size_t count = 1; count <= 3; count += 2) {
            struct parsed parsed;
            assert_int_equal(options_parse(words, count, fake_environment,
                                           (void *)(uintptr_t)settings, &parsed.options,
                                           parsed.error, sizeof parsed.error),
                             0);
            assert_string_equal(options_string(&parsed.options, OPTION_DATA_DIR), cases[i].meant);
            const bool is_literal = cases[i].meant[0] == '~' || cases[i].meant[0] == '$';
            assert_int_equal(review_tool(&parsed.options, NULL, parsed.error, sizeof parsed.error),
                             is_literal ? KV_ERR_INVALID : 0);
            options_done(&parsed.options);
        }
    }
}

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void a_client_finds_the_servers_of_this_machine(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        const char *text;
        const char *cluster;
        const char *found; /* NULL: it does not look */
    } cases[] = {
        {"client get k", "cluster = a:1,b:2\n", "a:1,b:2", "these addresses come from "},
        {"client get k", "bind = a:1\n", NULL, "these addresses come from "},
        {"client get k", "cluster = a:1,b\n", NULL, ":1: cluster: \"b\" is not an address"},
        {"client get k", "cluster = a:65000\n", NULL, "exceed 65535"},
        {"client get k --cluster c:3", "cluster = a:1\n", "c:3", NULL},
        {"server", "cluster = a:1\n", NULL, NULL},
        {"bench put", "cluster = a:1\n", NULL, NULL},
    };
    char path[] = "/tmp/kvapp-options-XXXXXX";
    const int file = mkstemp(path);
    assert_true(file >= 0);
    assert_int_equal(close(file), 0);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct parsed parsed;
        print_message("%s: %s", cases[i].line, cases[i].text);
        write_file(path, cases[i].text);
        parse_well(&parsed, cases[i].line, NULL);
        options_find_servers(&parsed.options, path);
        const char *cluster = options_string(&parsed.options, OPTION_CLUSTER);
        assert_string_equal(cluster == NULL ? "" : cluster,
                            cases[i].cluster == NULL ? "" : cases[i].cluster);
        assert_true((parsed.options.found == NULL) == (cases[i].found == NULL));
        if (cases[i].found != NULL) {
            assert_non_null(strstr(parsed.options.found, cases[i].found));
        }
        options_done(&parsed.options);
    }
    assert_int_equal(unlink(path), 0);
    struct parsed parsed;
    parse_well(&parsed, "client get k", NULL);
    options_find_servers(&parsed.options, path);
    assert_null(parsed.options.found);
    options_done(&parsed.options);
}

static void variables_of_kubernetes_are_no_options(void **state)
{
    (void)state;
    static const char *const settings[] = {"KVAPP_HTTP_PORT=tcp://10.96.12.7:80",
                                           "KVAPP_REQUIREPASS=tcp://secret", NULL};
    struct parsed parsed;
    parse_well(&parsed, "server", settings);
    assert_false(options_given(&parsed.options, OPTION_HTTP_PORT));
    assert_true(options_given(&parsed.options, OPTION_REQUIREPASS));
    options_done(&parsed.options);
    static const struct {
        const char *name;
        const char *value;
        bool is_of_kubernetes;
    } cases[] = {
        {"KVAPP_PORT", "tcp://10.0.0.1:8080", true},
        {"KVAPP_PORT_8080_TCP_ADDR", "10.0.0.1", true},
        {"KVAPP_HTTP_SERVICE_PORT_METRICS", "80", true},
        {"KVAPP_SERVICE_HOST", "10.0.0.1", true},
        {"KVAPP_HTTP_PORT", "80", false},
        {"KVAPP_HTTP_HOST", "0.0.0.0", false},
        {"OTHER_PORT", "tcp://10.0.0.1:8080", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        print_message("%s\n", cases[i].name);
        assert_true(options_is_of_kubernetes(slice_of_string(cases[i].name),
                                             slice_of_string(cases[i].value)) ==
                    cases[i].is_of_kubernetes);
    }
}

static void only_mistyped_variables_are_suspicious(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        const char *meant; /* NULL: something else */
    } cases[] = {
        {"KVAPP_DATA_DRI", "data-dir"},
        {"KVAPP_ELECTION_TIMEOUT_MINS", "election-timeout-min"},
        {"KVAPP_DATA_DIR", NULL},
        {"KVAPP_TIMEOUT", NULL},
        {"KVAPP_HOME", NULL},
        {"KVAPP_PORT", NULL},
        {"KVAPP_PORT_8080_TCP", NULL},
        {"KVAPP_SERVICE_HOST", NULL},
        {"KVAPP_VERSION", NULL},
        {"KVAPP_IMAGE", NULL},
        {"KVAPP_BIN", NULL},
        {"KVAPP_DATA", NULL},
        {"DATA_DRI", NULL},
        {"KVAPP_TEST_PORT", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct option *option =
            options_mistyped_variable(slice_of_string(cases[i].name), OWNER_SERVER);
        print_message("%s\n", cases[i].name);
        assert_string_equal(option == NULL ? "" : option->name,
                            cases[i].meant == NULL ? "" : cases[i].meant);
    }
}

static void sizes_take_suffixes(void **state)
{
    (void)state;
    struct parsed parsed;
    parse_well(&parsed, "server --segment-size 64M --cache-size 1g", NULL);
    assert_int_equal(options_number(&parsed.options, OPTION_SEGMENT_SIZE), 64 << 20);
    assert_int_equal(options_number(&parsed.options, OPTION_CACHE_SIZE), 1 << 30);
    options_done(&parsed.options);
    parse_well(&parsed, "bench put --value-size 4k", NULL);
    assert_int_equal(options_number(&parsed.options, OPTION_VALUE_SIZE), 4096);
    options_done(&parsed.options);
}

static void negative_numbers_and_a_single_dash_are_arguments(void **state)
{
    (void)state;
    struct parsed parsed;
    parse_well(&parsed, "client put k -5 - -0.1", NULL);
    assert_int_equal(parsed.options.argument_count, 5);
    options_done(&parsed.options);
    parse_well(&parsed, "client put -- k --json -v", NULL);
    assert_int_equal(parsed.options.argument_count, 4);
    assert_string_equal((const char *)parsed.options.arguments[2].data, "--json");
    assert_int_equal(options_number(&parsed.options, OPTION_JSON), 0);
    assert_int_equal(options_number(&parsed.options, OPTION_VERBOSE), 0);
    options_done(&parsed.options);
}

static void an_unknown_subcommand_is_not_an_error_of_the_parser(void **state)
{
    (void)state;
    static const char *const lines[] = {"", "serve", "-v", "--unknown server", "Server", "--bind"};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        struct parsed parsed;
        parse_well(&parsed, lines[i], NULL);
        assert_null(parsed.options.subcommand);
        assert_int_equal(options_number(&parsed.options, OPTION_HELP), 0);
        options_done(&parsed.options);
    }
    struct parsed parsed;
    parse_well(&parsed, "--version", NULL);
    assert_int_equal(options_number(&parsed.options, OPTION_VERSION), 1);
    options_done(&parsed.options);
    parse_well(&parsed, "-h", NULL);
    assert_int_equal(options_number(&parsed.options, OPTION_HELP), 1);
    options_done(&parsed.options);
}

static void every_mistake_has_its_own_message(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        const char *sentence;
    } cases[] = {
        {"server --node-id x", "--node-id: \"x\" is not a number in 1..92233720368547758"},
        {"server --node-id 0", "--node-id: \"0\" is not a number in 1..92233720368547758"},
        {"server --node-id -1", "--node-id: \"-1\" is not a number in 1..92233720368547758"},
        {"server --node-id=", "--node-id: \"\" is not a number in 1..92233720368547758"},
        {"server --node-id 1x", "--node-id: \"1x\" is not a number in 1..92233720368547758"},
        {"server --node-id 99999999999999999999999",
         "--node-id: \"99999999999999999999999\" is not a number in 1..92233720368547758"},
        {"server --heartbeat-interval 0", "--heartbeat-interval: \"0\" is not a number in "
                                          "1..3600000 ms; a unit is allowed, as in 60s or 5m"},
        {"server --network-delay 3600001", "--network-delay: \"3600001\" is not a number in "
                                           "0..3600000 ms; a unit is allowed, as in 60s or 5m"},
        {"server --segment-size 1M",
         "--segment-size: \"1M\" is not a size in 4M..4G; use bytes, or a unit as in 512M"},
        {"server --segment-size 20000000000000000G",
         "--segment-size: \"20000000000000000G\" is not a size in 4M..4G; use bytes, or a unit as "
         "in 512M"},
        {"server --io epoll", "--io: \"epoll\" is not one of auto, uring, portable"},
        {"server --timing-mode slow", "--timing-mode: \"slow\" is not one of fast, debug, demo"},
        {"server --bind localhost",
         "--bind: \"localhost\" is not an address: expected host:port (port 1 to 65535)"},
        {"server --bind a:0",
         "--bind: \"a:0\" is not an address: expected host:port (port 1 to 65535)"},
        {"server --cluster a:1,,b:2",
         "--cluster: the list of members \"a:1,,b:2\" has an empty element"},
        {"server --cluster a:1,a:1", "--cluster: address a:1 is given twice"},
        {"server --data-dir=", "--data-dir: the value must not be empty"},
        {"server --data-dir", "--data-dir needs a value: --data-dir PATH"},
        {"server --verbose=yes", "--verbose takes no value, but was given \"yes\""},
        {"server --demo-mode=1", "--demo-mode takes no value, but was given \"1\""},
        {"server --heartbeat 3", "unknown option --heartbeat; did you mean --heartbeat-interval?"},
        {"server --data-dri=3", "unknown option --data-dri=3; did you mean --data-dir?"},
        {"server --loud", "unknown option --loud; \"kvapp server --help\" lists the options"},
        {"client get -z", "unknown option -z; \"kvapp client --help\" lists the options; put -- "
                          "before arguments that begin with a dash"},
        {"client --key k", "unknown option --key; --tls-cert FILE and --tls-key FILE specify the "
                           "client certificate"},
        {"server --json",
         "--json is an option of kvapp client and kvapp bench and kvapp inspect, not of kvapp "
         "server"},
        {"bench --limit 4", "--limit is an option of kvapp client and kvapp inspect, not of kvapp "
                            "bench"},
        {"client --cache-size 4M",
         "--cache-size is an option of kvapp server, not of kvapp client"},
        {"server now", "unexpected argument \"now\""},
        {"server \u2013bind a:1",
         "unexpected argument \"\u2013bind\"; it begins with a typographic dash; retype it"},
        {"server --node-id\u00a07", "unknown option --node-id\u00a07; did you mean --node-id?; "
                                    "there is a no-break space after \"--node-id\"; retype it"},
        {"server --bind a:65000", "--bind: the client port of a:65000 (its port plus "
                                  "--client-port-offset 1000) would exceed 65535"},
        {"client --cluster a:1,b:60000 --client-port-offset 5536 get k",
         "--cluster: the client port of b:60000 (its port plus --client-port-offset 5536) would "
         "exceed 65535"},
        {"client --client-port-offset 65535",
         "--client-port-offset: \"65535\" is not a number in 1..65534"},
        {"bench --clients 0 put", "--clients: \"0\" is not a number in 1..10000"},
        {"bench --value-size 2M put",
         "--value-size: \"2M\" is not a size in 0..1M; use bytes, or a unit as in 512M"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct parsed parsed;
        assert_int_equal(parse(&parsed, cases[i].line, NULL), KV_ERR_INVALID);
        assert_string_equal(parsed.error, cases[i].sentence);
        assert_non_null(options_subcommand(parsed.words, 1 + (cases[i].line[0] == '-')));
    }
}

static void mistake_in_the_environment_names_the_variable(void **state)
{
    (void)state;
    static const char *const settings[] = {"KVAPP_HEARTBEAT_INTERVAL=soon", NULL};
    static const char *const flags[] = {"KVAPP_VERBOSE=perhaps", NULL};
    struct parsed parsed;
    assert_int_equal(parse(&parsed, "server", settings), KV_ERR_INVALID);
    assert_string_equal(parsed.error, "KVAPP_HEARTBEAT_INTERVAL: \"soon\" is not a number in "
                                      "1..3600000 ms; a unit is allowed, as in 60s or 5m");
    assert_int_equal(parse(&parsed, "server", flags), KV_ERR_INVALID);
    assert_string_equal(parsed.error, "KVAPP_VERBOSE: \"perhaps\" is not one of yes, no");
}

static void messages_shorten_very_long_words(void **state)
{
    (void)state;
    struct parsed parsed;
    static char huge[20000];
    memset(huge, 'x', sizeof huge - 1);
    struct slice words[] = {slice_of_string("server"), slice_of_string("--bind"),
                            slice_of_string(huge)};
    assert_int_equal(options_parse(words, 3, fake_environment, NULL, &parsed.options, parsed.error,
                                   sizeof parsed.error),
                     KV_ERR_INVALID);
    assert_true(strlen(parsed.error) < 400);
}

static void random_words_are_parsed_or_rejected_with_a_message(void **state)
{
    (void)state;
    static const char *const pieces[] = {
        "server",   "client",    "bench",      "put",         "--",
        "-",        "-v",        "-x",         "--bind",      "--bind=",
        "a:1",      "--cluster", "a:1,b:2",    "--json",      "--help",
        "--limit",  "3",         "--node-id=", "--node-id=3", "99999999999999999999",
        "-7",       "--=",       "--io",       "auto",        "--demo-mode",
        "--start=", "",          "k",          "--verbose",   "--segment-size",
        "4M"};
    enum { PIECES = sizeof pieces / sizeof pieces[0] };
    uint64_t seed = 77;
    print_message("# seed %llu\n", (unsigned long long)seed);
    struct prng prng;
    prng_init(&prng, seed);
    int accepted = 0;
    int refused = 0;
    for (int round = 0; round < 20000; round++) {
        struct slice words[WORDS_MAX];
        size_t count = prng_between(&prng, 0, 6);
        for (size_t i = 0; i < count; i++) {
            words[i] = slice_of_string(pieces[prng_between(&prng, 0, PIECES - 1)]);
        }
        struct options options;
        char error[OPTIONS_ERROR_SIZE] = "";
        if (options_parse(words, count, fake_environment, NULL, &options, error, sizeof error) ==
            0) {
            accepted++;
            assert_true(options.argument_count <= count);
            options_done(&options);
        } else {
            refused++;
            assert_true(strlen(error) > 0 && strlen(error) < 300);
            assert_non_null(options_subcommand(words, count));
        }
    }
    assert_true(accepted > 1000 && refused > 1000);
}

static void data_dir_options_of_recover_are_added_to_the_arguments(void **state)
{
    (void)state;
    struct parsed parsed;
    parse_well(&parsed, "recover --data-dir a --yes b --data-dir=c", NULL);
    assert_int_equal(parsed.options.argument_count, 3);
    static const char *const expected[] = {"a", "b", "c"};
    for (size_t i = 0; i < 3; i++) {
        assert_string_equal((const char *)parsed.options.arguments[i].data, expected[i]);
    }
    assert_int_equal(options_number(&parsed.options, OPTION_YES), 1);
    options_done(&parsed.options);
}

static void a_command_in_the_shell_accepts_only_its_own_options(void **state)
{
    (void)state;
    struct options options;
    char error[OPTIONS_ERROR_SIZE];
    struct slice words[] = {slice_of_string("--limit"), slice_of_string("3"),
                            slice_of_string("prefix"), slice_of("--start=a\0b", 11)};
    assert_int_equal(
        options_parse_words(OWNER_RANGE | OWNER_LIST, words, 4, &options, error, sizeof error), 0);
    assert_int_equal(options_number(&options, OPTION_LIMIT), 3);
    assert_true(slice_equal(options.values[OPTION_START].text, slice_of("a\0b", 3)));
    assert_int_equal(options.argument_count, 1);
    options_done(&options);
    struct slice foreign = slice_of_string("--cluster=a:1");
    assert_int_equal(
        options_parse_words(OWNER_RANGE | OWNER_LIST, &foreign, 1, &options, error, sizeof error),
        KV_ERR_INVALID);
    assert_string_equal(error, "--cluster is not an option of this command, only of kvapp client "
                               "itself; put -- before arguments that begin with a dash");
    struct slice unknown = slice_of_string("--lim");
    assert_int_equal(
        options_parse_words(OWNER_RANGE | OWNER_LIST, &unknown, 1, &options, error, sizeof error),
        KV_ERR_INVALID);
    assert_string_equal(error,
                        "unknown option --lim; put -- before arguments that begin with a dash");
}

static char *help_of(void (*print)(FILE *out, const struct subcommand *subcommand),
                     const struct subcommand *subcommand)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    assert_non_null(out);
    print(out, subcommand);
    (void)fclose(out);
    return text;
}

static void the_option_table_is_valid_and_help_lists_every_option(void **state)
{
    (void)state;
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        char *help = help_of(options_print_help, at);
        for (size_t i = 0; i < OPTION_COUNT; i++) {
            const struct option *option = &option_table[i];
            assert_non_null(option->name);
            assert_non_null(option->help);
            bool takes_value = option->type != OPTION_FLAG && option->type != OPTION_SHORT_FORM;
            assert_true(takes_value == (option->value_name != NULL));
            char flag[64];
            (void)snprintf(flag, sizeof flag, "--%s", option->name);
            const char *place = strstr(help, flag);
            if ((option->owners & at->owner) != 0) {
                assert_non_null(place);
                bool is_word = (option->gathered & at->owner) !=
                               0; /* an argument has no default and no environment variable */
                assert_true(option->environment == NULL ||
                            (strstr(help, option->environment) != NULL) == !is_word);
            }
        }
        for (const char *line = help; *line != '\0'; line += strcspn(line, "\n") + 1) {
            assert_true(strcspn(line, "\n") <= 80);
        }
        free(help);
    }
}

/* Released clients refuse a longer list, so CONFIG_LIST must omit each new option. */
static void all_options_of_a_server_fit_into_the_reply_to_config_get(void **state)
{
    (void)state;
    size_t count = 1; /* --config is listed, too. */
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        count += config_file_has(&option_table[i]) && !option_table[i].is_cluster_wide &&
                 !option_table[i].is_new;
    }
    assert_int_equal(count, CONFIG_SETTINGS_MAX); /* Only a full list makes clients ask for all. */
    assert_in_range(OPTION_COUNT, 1, CONFIG_ALL_MAX);
}

static void cluster_wide_options_agree_with_the_state_machine(void **state)
{
    (void)state;
    static struct map empty;
    assert_true(settings_load(&empty));
    for (size_t id = 0; id < CLUSTER_SETTINGS; id++) {
        const struct option *option = option_find(slice_of_string(cluster_setting_name(id)));
        assert_true(option != NULL && option->is_cluster_wide);
        /* The help shows what a new cluster logs, not what an empty state has. */
        const char *initial = id == SETTING_REDIS_COMPATIBILITY ? setting_compatibility_text(true)
                              : id < SETTINGS                   ? empty.settings[id].text
                                                                : "";
        assert_string_equal(option->initial == NULL ? "" : option->initial, initial);
        const uint64_t edges[] = {option->min - 1, option->min, option->max, option->max + 1};
        for (size_t i = 0; i < 4 && option->type == OPTION_U64; i++) {
            char text[24];
            char canonical[SETTING_SIZE_MAX];
            char problem[SETTING_PROBLEM_SIZE];
            (void)snprintf(text, sizeof text, "%llu", (unsigned long long)edges[i]);
            assert_int_equal(cluster_setting_parse(id, slice_of_string(text), canonical, problem),
                             i == 1 || i == 2);
        }
    }
}

static void an_option_of_two_commands_has_a_help_text_for_each(void **state)
{
    (void)state;
    for (enum option_owner owner = OWNER_MEMBER; owner <= OWNER_BACKUP; owner *= 2) {
        char *text = NULL;
        size_t size = 0;
        FILE *out = open_memstream(&text, &size);
        assert_non_null(out);
        options_print_list(out, owner);
        (void)fclose(out);
        bool backup = owner == OWNER_BACKUP;
        assert_true((strstr(text, "Overwrite an existing file") != NULL) == backup);
        assert_true((strstr(text, "Make the change even") != NULL) == !backup);
        free(text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(defaults_hold_where_nothing_is_given),
        cmocka_unit_test(value_may_follow_an_equals_sign_or_a_space),
        cmocka_unit_test(options_may_come_before_the_subcommand),
        cmocka_unit_test(last_timing_mode_wins_in_any_spelling),
        cmocka_unit_test(command_line_wins_over_environment_over_default),
        cmocka_unit_test(environment_variables_of_other_subcommands_are_ignored),
        cmocka_unit_test(quotes_around_a_variable_do_not_belong_to_its_value),
        cmocka_unit_test(a_path_may_begin_with_the_home_directory),
        cmocka_unit_test(a_client_finds_the_servers_of_this_machine),
        cmocka_unit_test(variables_of_kubernetes_are_no_options),
        cmocka_unit_test(only_mistyped_variables_are_suspicious),
        cmocka_unit_test(sizes_take_suffixes),
        cmocka_unit_test(negative_numbers_and_a_single_dash_are_arguments),
        cmocka_unit_test(an_unknown_subcommand_is_not_an_error_of_the_parser),
        cmocka_unit_test(every_mistake_has_its_own_message),
        cmocka_unit_test(mistake_in_the_environment_names_the_variable),
        cmocka_unit_test(messages_shorten_very_long_words),
        cmocka_unit_test(random_words_are_parsed_or_rejected_with_a_message),
        cmocka_unit_test(data_dir_options_of_recover_are_added_to_the_arguments),
        cmocka_unit_test(a_command_in_the_shell_accepts_only_its_own_options),
        cmocka_unit_test(the_option_table_is_valid_and_help_lists_every_option),
        cmocka_unit_test(all_options_of_a_server_fit_into_the_reply_to_config_get),
        cmocka_unit_test(cluster_wide_options_agree_with_the_state_machine),
        cmocka_unit_test(an_option_of_two_commands_has_a_help_text_for_each),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
