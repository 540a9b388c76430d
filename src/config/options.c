/*
 * The option parser. It makes two passes over the command line. First it finds the subcommand,
 * which may come after some options. Then it reads the options, which must belong to that
 * subcommand.
 *
 *     subcommand ─► defaults ─► environment ─► command line ─► configuration file ─► ports
 *
 * The configuration file is read last, because the environment or the command line names it. It
 * sets only the options that neither of them has set.
 */
#include "config/config_file.h"
#include "config/lookalike.h"
#include "config/options_internal.h"
#include "config/other_tools.h"
#include "config/redis_conf.h"

#include "base/address_list.h"
#include "base/assert.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/secret.h"
#include "store/commands/call.h"
#include "store/encoding/losses.h"

#include <stdio.h>

/* The command line of `kvapp client` may also contain the options of its commands. */
static unsigned subcommand_owners(const struct subcommand *subcommand)
{
    unsigned owners = subcommand->owner;
    return subcommand->owner == OWNER_CLIENT ? owners | OWNERS_OF_COMMANDS : owners;
}

/* `kvapp init` also accepts the server's options, which it writes to the servers' files. */
static unsigned accepted_owners(const struct subcommand *subcommand)
{
    return subcommand_owners(subcommand) | (subcommand->owner == OWNER_INIT ? OWNER_SERVER : 0);
}

int parser_set(const struct parser *parser, const struct option *option, const char *name,
               struct slice text, enum option_source source)
{
    struct option_value value = {.source = source};
    if ((parser->owners & ~option->owners & OWNER_INIT) != 0 && option->type == OPTION_PATH) {
        /* The path is on another machine, so the server expands ~ itself. */
        value.text = text;
        parser->options->values[option - option_table] = value;
        return option_check(option, name, text, &value.number, parser->error, parser->error_size);
    }
    int err = option_read(option, name, text, &parser->options->texts, &value, parser->error,
                          parser->error_size);
    if (err == 0) {
        parser->options->values[option - option_table] = value;
    }
    return err;
}

/* ---- words ---- */

bool options_looks_like_option(struct slice word)
{
    return !slice_equal(word, slice_of_string("-inf")) && word.size > 1 && word.data[0] == '-' &&
           (word.data[1] < '0' || word.data[1] > '9');
}

/* Returns the option for a word such as --name, --name=value or -v, or NULL. */
static const struct option *find_option(struct slice word, struct slice *ret_value)
{
    *ret_value = slice_of(NULL, 0);
    bool is_long = word.size > 2 && word.data[1] == '-';
    struct slice name = slice_of(word.data + 2, is_long ? word.size - 2 : 0);
    const uint8_t *equals = is_long ? memchr(name.data, '=', name.size) : NULL;
    if (equals != NULL) {
        *ret_value = slice_of(equals + 1, (size_t)(name.data + name.size - equals) - 1);
        name.size = (size_t)(equals - name.data);
    }
    for (size_t i = 0; i < OPTION_COUNT && !is_long && word.size == 2; i++) {
        if (word.data[1] == (uint8_t)option_table[i].letter) {
            return &option_table[i];
        }
    }
    return is_long ? option_find(name) : NULL;
}

static bool takes_value(const struct option *option)
{
    return option->type != OPTION_FLAG && option->type != OPTION_SHORT_FORM;
}

/* Whether the word after an option is its value. If the option can stand alone, only a valid value
 * is one. */
static bool takes_next(const struct option *option, const struct slice *words, size_t count,
                       size_t at)
{
    uint64_t number;
    char error[OPTIONS_ERROR_SIZE];
    return takes_value(option) &&
           (option->alone == NULL ||
            (at + 1 < count &&
             option_check(option, "", words[at + 1], &number, error, sizeof error) == 0));
}

/*
 * Returns the position of the first word that is not an option, or `count` if there is none. Also
 * returns `count` if an unknown option comes first, since the next word may be its value.
 */
static size_t find_first_word(const struct slice *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!options_looks_like_option(words[i])) {
            return i;
        }
        struct slice value;
        const struct option *option = find_option(words[i], &value);
        if (option == NULL) {
            return count;
        }
        i += value.data == NULL && takes_next(option, words, count, i);
    }
    return count;
}

/* Reports an option that belongs to other subcommands. The message names these subcommands. */
static int refuse_option(const struct parser *parser, const struct option *option)
{
    if (parser->options->subcommand == NULL) {
        return EXPLAINED(
            KV_ERR_INVALID, parser->error, parser->error_size,
            "--%s is not an option of this command%s", option->name,
            (option->owners & OWNER_CLIENT) == 0
                ? ""
                : ", only of kvapp client itself; put -- before arguments that begin with a dash");
    }
    int used = snprintf(parser->error, parser->error_size, "--%s is an option of", option->name);
    const char *joint = "";
    for (const struct subcommand *at = subcommand_table; at->name != NULL; at++) {
        if ((option->owners & subcommand_owners(at)) != 0) {
            used += snprintf(parser->error + used, parser->error_size - (size_t)used, "%s kvapp %s",
                             joint, at->name);
            joint = " and";
        }
    }
    return EXPLAINED(KV_ERR_INVALID, parser->error + used, parser->error_size - (size_t)used,
                     ", not of kvapp %s", parser->options->subcommand->name);
}

/* Returns the option that a mistyped word such as --data-dri or --data-dri=x means, or NULL. */
static const struct option *find_nearest(const struct parser *parser, struct slice word)
{
    const size_t dashes = word.size > 1 && word.data[1] == '-' ? 2 : 1; /* -data-dir is one, too */
    if (word.size < 3) {
        return NULL;
    }
    const uint8_t *equals = memchr(word.data, '=', word.size);
    const size_t size = equals == NULL ? word.size : (size_t)(equals - word.data);
    return option_nearest(slice_of(word.data + dashes, size - dashes), parser->owners, NULL);
}

/* Names characters of the word that only look right, such as the dash that a word processor makes
 * of two. */
static void explain_word(const struct parser *parser, struct slice word)
{
    char clause[LOOKALIKE_SENTENCE_SIZE];
    const size_t used = strlen(parser->error);
    if (!secret_is_in(word) && lookalike_explain(word, clause)) {
        (void)snprintf(parser->error + used, parser->error_size - used, "; %s", clause);
    }
}

static void describe_unknown(const struct parser *parser, struct slice word)
{
    const struct subcommand *subcommand = parser->options->subcommand;
    const struct option *nearest = find_nearest(parser, word);
    const bool of_client = subcommand == NULL || subcommand->owner == OWNER_CLIENT;
    char clause[256];
    if (of_client && other_tools_option(word, subcommand == NULL ? "" : "kvapp client ", clause,
                                        sizeof clause)) {
        /* A value such as -a is more likely than a mistyped long option. */
        (void)snprintf(parser->error, parser->error_size, "unknown option %.*s; %s%s", shown(word),
                       (const char *)word.data, clause,
                       word.size == 2 ? "; put -- before arguments that begin with a dash" : "");
    } else if (nearest != NULL) {
        (void)snprintf(parser->error, parser->error_size, "unknown option %.*s; did you mean --%s?",
                       shown(word), (const char *)word.data, nearest->name);
    } else if (subcommand == NULL) {
        (void)snprintf(parser->error, parser->error_size,
                       "unknown option %.*s; put -- before arguments that begin with a dash",
                       shown(word), (const char *)word.data);
    } else {
        (void)snprintf(
            parser->error, parser->error_size,
            "unknown option %.*s; \"kvapp %s --help\" lists the options%s", shown(word),
            (const char *)word.data, subcommand->name,
            subcommand->takes_arguments ? "; put -- before arguments that begin with a dash" : "");
    }
}

/* Whether an option of another subcommand is meant as that of redis-cli or etcdctl, as --key is. */
static bool is_of_other_client(const struct parser *parser, struct slice word,
                               const struct option *option)
{
    const struct subcommand *subcommand = parser->options->subcommand;
    char clause[256];
    return (subcommand == NULL || subcommand->owner == OWNER_CLIENT) &&
           (option->owners & (OWNER_CLIENT | OWNERS_OF_COMMANDS)) == 0 &&
           other_tools_option(word, "", clause, sizeof clause);
}

/* Reports an argument of redis-server that is no option of kvapp's server. */
static bool refuses_directive(const struct parser *parser, struct slice word,
                              const struct option *option)
{
    char clause[REDIS_CLAUSE_SIZE];
    const char *name = (const char *)word.data + 2;
    if (parser->owners != OWNER_SERVER || !slice_has_prefix(word, slice_of_string("--")) ||
        (option != NULL && (option->owners & OWNER_SERVER) != 0) ||
        !redis_conf_explain(slice_of(name, strcspn(name, "=")), "--", clause)) {
        return false;
    }
    return EXPLAINED(true, parser->error, parser->error_size, "%s", clause);
}

/* A client's command line has the options of all commands, but only `shard` gathers any. */
static bool is_gathered(const struct parser *parser, const struct option *option)
{
    const struct options *options = parser->options;
    const bool is_other_command =
        (parser->owners & OWNER_CLIENT) != 0 &&
        (options->argument_count == 0 || !slice_is_word(options->arguments[0], "shard"));
    return !is_other_command && (option->gathered & parser->owners) != 0;
}

/* Returns the value, after the list that the command line has given so far. */
static struct slice extend_list(const struct parser *parser, const struct option *option,
                                struct slice value)
{
    const enum option_id id = (enum option_id)(option - option_table);
    if (!option->is_list || !options_typed(parser->options, id)) {
        return value;
    }
    struct buf list = {0};
    buf_print(&list, "%s,", options_string(parser->options, id));
    buf_append_slice(&list, value);
    value = option_texts_keep(&parser->options->texts, buf_slice(&list));
    buf_done(&list);
    return value;
}

/* Sets the option in words[*at]. If its value is the next word, moves *at there. */
static int read_option(const struct parser *parser, const struct slice *words, size_t count,
                       size_t *at)
{
    struct slice value;
    const struct option *option = find_option(words[*at], &value);
    if (refuses_directive(parser, words[*at], option)) {
        return KV_ERR_INVALID;
    }
    if (option == NULL || is_of_other_client(parser, words[*at], option)) {
        describe_unknown(parser, words[*at]);
        explain_word(parser, words[*at]);
        return KV_ERR_INVALID;
    }
    if ((option->owners & parser->owners) == 0) {
        return refuse_option(parser, option);
    }
    char name[64];
    (void)snprintf(name, sizeof name, "--%s", option->name);
    if (!takes_value(option)) {
        if (value.data != NULL) {
            return EXPLAINED(KV_ERR_INVALID, parser->error, parser->error_size,
                             "%s takes no value, but was given \"%.*s\"", name, shown(value),
                             (const char *)value.data);
        }
        /* A gathered flag stays among the arguments, because it applies to the next one. */
        if (is_gathered(parser, option)) {
            parser->options->arguments[parser->options->argument_count++] = words[*at];
        }
        bool is_short = option->type == OPTION_SHORT_FORM;
        return parser_set(parser, is_short ? &option_table[option->means] : option, name,
                          slice_of_string(is_short ? option->choices : "yes"),
                          OPTION_FROM_COMMAND_LINE);
    }
    if (value.data == NULL && !takes_next(option, words, count, *at)) {
        value = slice_of_string(option->alone);
    } else if (value.data == NULL) {
        if (*at + 1 == count) {
            return EXPLAINED(KV_ERR_INVALID, parser->error, parser->error_size,
                             "%s needs a value: %s %s", name, name, option->value_name);
        }
        value = words[++*at];
    }
    if (is_gathered(parser, option)) {
        struct option_value read;
        int err = option_read(option, name, value, &parser->options->texts, &read, parser->error,
                              parser->error_size);
        if (err == 0) {
            parser->options->arguments[parser->options->argument_count++] = read.text;
        }
        return err;
    }
    return parser_set(parser, option, name, extend_list(parser, option, value),
                      OPTION_FROM_COMMAND_LINE);
}

bool options_precede_rules(const struct slice *words, size_t count)
{
    if (count > 2 && slice_is_word(words[0], "user") && slice_is_word(words[1], "add")) {
        return true;
    }
    const struct command_row *row = count < 2 ? NULL : command_row_of(words[0], words[1]);
    return row != NULL && (row->flags & ROW_HAS_RULES) != 0;
}

/* Whether the word is a rule for a user, such as -@dangerous. */
static bool is_rule(const struct options *options, struct slice word)
{
    return options->subcommand != NULL && options->subcommand->owner == OWNER_CLIENT &&
           word.size > 2 && word.data[1] != '-' &&
           options_precede_rules(options->arguments, options->argument_count);
}

/* Sets all options in the words and collects the arguments. words[skipped] is the subcommand. */
static int read_words(const struct parser *parser, const struct slice *words, size_t count,
                      size_t skipped)
{
    struct options *options = parser->options;
    bool options_end = false;
    for (size_t i = 0; i < count; i++) {
        if (i == skipped) {
            continue;
        }
        if (!options_end && slice_equal(words[i], slice_of("--", 2))) {
            options_end = true;
        } else if (!options_end && options_looks_like_option(words[i]) &&
                   !is_rule(options, words[i])) {
            int err = read_option(parser, words, count, &i);
            if (err != 0) {
                return err;
            }
        } else if (options->subcommand != NULL && !options->subcommand->takes_arguments) {
            const bool is_file = parser->owners == OWNER_SERVER &&
                                 strstr((const char *)words[i].data, ".conf") != NULL;
            (void)snprintf(parser->error, parser->error_size, "unexpected argument \"%.*s\"%s",
                           shown(words[i]), (const char *)words[i].data,
                           is_file ? "; use --config to specify a configuration file" : "");
            explain_word(parser, words[i]);
            return KV_ERR_INVALID;
        } else {
            options->arguments[options->argument_count++] = words[i];
        }
    }
    return 0;
}

/* ---- the command line ---- */

static void set_default(const struct parser *parser, const struct option *option)
{
    if (option->initial != NULL && (option->owners & parser->owners) != 0) {
        CHECK(parser_set(parser, option, option->name, slice_of_string(option->initial),
                         OPTION_NOT_GIVEN) == 0);
    }
}

static void set_defaults(const struct parser *parser)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        set_default(parser, &option_table[i]);
    }
}

void options_find_place(const struct options *options, enum option_id id, char *place, size_t size)
{
    const struct option *option = &option_table[id];
    const enum option_source source = options->values[id].source;
    if (source == OPTION_FROM_FILE && options->file != NULL) {
        config_file_place(options->file, id, place, size);
        const size_t used = strlen(place);
        (void)snprintf(place + used, size - used, "%s", option->name);
    } else if (source == OPTION_FROM_ENVIRONMENT) {
        (void)snprintf(place, size, "%s", option->environment);
    } else {
        (void)snprintf(place, size, "%s%s", source == OPTION_CHANGED ? "" : "--", option->name);
    }
}

static int check_port(const struct options *options, enum option_id id, const char *address,
                      char *error, size_t error_size)
{
    char client_address[ADDRESS_SIZE_MAX];
    uint32_t offset = (uint32_t)options_number(options, OPTION_CLIENT_PORT_OFFSET);
    if (address == NULL || address_add_port(address, offset, client_address) == 0) {
        return 0;
    }
    char name[CONFIG_PLACE_SIZE];
    options_find_place(options, id, name, sizeof name);
    return EXPLAINED(
        KV_ERR_INVALID, error, error_size,
        "%s: the client port of %s (its port plus --client-port-offset %u) would exceed 65535",
        name, address, offset);
}

int options_check_ports(const struct options *options, char *error, size_t error_size)
{
    int err =
        check_port(options, OPTION_BIND, options_string(options, OPTION_BIND), error, error_size);
    if (err == 0) {
        err = check_port(options, OPTION_LISTEN, options_string(options, OPTION_LISTEN), error,
                         error_size);
    }
    const char *cluster = options_string(options, OPTION_CLUSTER);
    for (size_t shard = 0; cluster != NULL && shard < address_list_count_shards(cluster); shard++) {
        struct address_list members;
        CHECK(address_list_parse_shard(cluster, shard, &members, error, error_size) == 0);
        for (size_t i = 0; i < members.count && err == 0; i++) {
            err = check_port(options, OPTION_CLUSTER, members.at[i].address, error, error_size);
        }
    }
    return err;
}

/* ---- the configuration file ---- */

/* Whether the file sets this option for the subcommand. A server's file does not set an option that
 * has another meaning for the subcommand, such as a client's --tls-cert. */
static bool takes_from_file(const struct config_file *file, const struct subcommand *subcommand,
                            const struct option *option)
{
    return (option->owners & subcommand->owner) != 0 &&
           (file->is_for_client
                ? config_file_of_client_has(option)
                : config_file_has(option) && (option->other_owners & subcommand->owner) == 0);
}

void options_use_file(struct options *options, const struct config_file *file)
{
    const struct parser parser = {.options = options, .owners = options->subcommand->owner};
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        struct option_value *value = &options->values[i];
        const struct config_setting *setting = &file->settings[i];
        /* A line can override an assigned option that may change at run time. */
        const bool overrides = option_table[i].at_run_time && setting->line != 0 &&
                               !slice_equal(setting->text, slice_of_string(file->path));
        if (value->source > OPTION_FROM_FILE || (options->is_assigned[i] && !overrides) ||
            !takes_from_file(file, options->subcommand, &option_table[i])) {
            continue;
        }
        *value = (struct option_value){0};
        if (setting->line != 0 && !setting->is_wrong) {
            *value = (struct option_value){
                .source = OPTION_FROM_FILE, .text = setting->text, .number = setting->number};
        } else if (i == OPTION_DATA_DIR && file->service_data.size > 0) {
            value->text = file->service_data;
        } else if (i == OPTION_DATA_DIR && file->shard_data.size > 0) {
            value->text = file->shard_data;
        } else {
            set_default(&parser, &option_table[i]);
        }
    }
}

static int read_file(const struct parser *parser)
{
    const char *path = options_string(parser->options, OPTION_CONFIG);
    if (path == NULL) {
        return 0;
    }
    size_t mistakes =
        config_file_read_first(path, parser->error, parser->error_size, &parser->options->file);
    if (mistakes == 0 && parser->options->file->is_for_client &&
        (parser->owners & (OWNER_SERVER | OWNER_RESTORE)) != 0) {
        return EXPLAINED(KV_ERR_INVALID, parser->error, parser->error_size,
                         "%.200s%s is a client's file, because it has a user and a password; "
                         "specify the server's own file with --config",
                         path,
                         options_typed(parser->options, OPTION_CONFIG) ? "" : " (KVAPP_CONFIG)");
    }
    const struct config_file *file = parser->options->file;
    const unsigned shard = (unsigned)options_number(parser->options, OPTION_SHARD);
    if (mistakes == 0 && config_file_has_sections(file) &&
        options_given(parser->options, OPTION_SHARD) &&
        (file->sections[shard] != NULL || !config_file_is_of_machine(file)) &&
        (parser->options->subcommand->owner & option_table[OPTION_DATA_DIR].owners) != 0) {
        return options_select_shard(parser->options, shard, parser->error, parser->error_size);
    }
    if (mistakes == 0) {
        options_use_file(parser->options, parser->options->file);
        return 0;
    }
    const size_t used = strlen(parser->error);
    if (mistakes > 1) {
        (void)snprintf(parser->error + used, parser->error_size - used,
                       " (`kvapp config check %.200s` lists all %zu errors)", path, mistakes);
    }
    return KV_ERR_INVALID;
}

/* Without a subcommand, only --help and --version are allowed. */
static void read_program_options(struct options *options, const struct slice *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct slice value;
        const struct option *option =
            options_looks_like_option(words[i]) ? find_option(words[i], &value) : NULL;
        if (option == NULL || (option->owners & OWNER_PROGRAM) == 0) {
            return;
        }
        options->values[option - option_table].number = 1;
    }
}

struct slice options_first_word(const struct slice *words, size_t count)
{
    size_t first = find_first_word(words, count);
    return first == count ? slice_of(NULL, 0) : words[first];
}

const struct subcommand *options_subcommand(const struct slice *words, size_t count)
{
    struct slice first = options_first_word(words, count);
    return first.data == NULL ? NULL : subcommand_find(first);
}

int options_parse(const struct slice *words, size_t count, environment_fn environment,
                  void *context, struct options *ret_options, char *error, size_t error_size)
{
    CHECK(error_size >= OPTIONS_ERROR_SIZE);
    struct options options = {0};
    options.subcommand = options_subcommand(words, count);
    if (options.subcommand == NULL) {
        read_program_options(&options, words, count);
        *ret_options = options;
        return 0;
    }
    struct parser parser = {.options = &options,
                            .owners = accepted_owners(options.subcommand),
                            .error = error,
                            .error_size = error_size};
    options.arguments = memory_new(count, sizeof *options.arguments);
    set_defaults(&parser);
    int err = environment == NULL ? 0 : parser_read_environment(&parser, environment, context);
    if (err == 0) {
        err = read_words(&parser, words, count, find_first_word(words, count));
    }
    /* Help is for those whose options are wrong, too. */
    if (err == 0 && options_number(&options, OPTION_HELP) == 0) {
        err = read_file(&parser);
    }
    if (err == 0) {
        err = options_check_ports(&options, error, error_size);
    }
    if (err == 0 && (options.subcommand->owner & OWNERS_OF_COPIES) != 0 &&
        !losses_check_accepted(options_string(&options, OPTION_SKIP), error, error_size)) {
        err = KV_ERR_INVALID;
    }
    if (err != 0) {
        options_done(&options);
        return err;
    }
    *ret_options = options;
    return 0;
}

int options_parse_words(enum option_owner owner, const struct slice *words, size_t count,
                        struct options *ret_options, char *error, size_t error_size)
{
    CHECK(error_size >= OPTIONS_ERROR_SIZE);
    struct options options = {0};
    struct parser parser = {
        .options = &options, .owners = owner, .error = error, .error_size = error_size};
    options.arguments = memory_new(count + 1, sizeof *options.arguments);
    set_defaults(&parser);
    int err = read_words(&parser, words, count, SIZE_MAX);
    if (err != 0) {
        options_done(&options);
        return err;
    }
    *ret_options = options;
    return 0;
}
