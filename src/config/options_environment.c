/*
 * Options in the environment. A value may have quotes or a CR around it, because
 * `docker --env-file` and systemd pass on the lines of hand-written files.
 *
 * Earlier versions used such a value literally as the path of the data directory. If that directory
 * exists, it holds data, so the server continues to use it.
 */
#include "config/options_internal.h"

#include "base/edit_distance.h"
#include "base/fixed_text.h"
#include "config/config_file.h"
#include "config/config_text.h"

#include <stdlib.h>

/* ---- values ---- */

static bool has_part(struct slice name, const char *part, bool at_end)
{
    const uint8_t *found = memmem(name.data, name.size, part, strlen(part));
    return found != NULL && (!at_end || found + strlen(part) == name.data + name.size);
}

bool options_is_of_kubernetes(struct slice name, struct slice value)
{
    static const char *const protocols[] = {"tcp://", "udp://", "sctp://"};
    static const char *const endings[] = {"_SERVICE_HOST", "_TCP_ADDR",  "_TCP_PORT",  "_TCP_PROTO",
                                          "_UDP_ADDR",     "_UDP_PORT",  "_UDP_PROTO", "_SCTP_ADDR",
                                          "_SCTP_PORT",    "_SCTP_PROTO"};
    if (!slice_has_prefix(name, slice_of_string("KVAPP_"))) {
        return false;
    }
    for (size_t i = 0; i < sizeof protocols / sizeof protocols[0]; i++) {
        if (slice_has_prefix(value, slice_of_string(protocols[i]))) {
            return true;
        }
    }
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        if (has_part(name, endings[i], true)) {
            return true;
        }
    }
    return has_part(name, "_SERVICE_PORT", false);
}

/* As in KVAPP_PASSWORD, quotes and spaces belong to a password, but a final line break does not. */
static struct slice read_password(const char *text)
{
    size_t size = strlen(text);
    while (size > 0 && (text[size - 1] == '\n' || text[size - 1] == '\r')) {
        size--;
    }
    return slice_of(text, size);
}

static int read_variable(const struct parser *parser, const struct option *option, const char *text)
{
    const bool is_path = option->type == OPTION_PATH;
    struct slice value = slice_of_string(text);
    const char *mistake = NULL;
    if (option == &option_table[OPTION_REQUIREPASS]) {
        value = read_password(text);
    } else if (secret_is_in(value)) {
        return parser_set(parser, option, option->environment, value, OPTION_FROM_ENVIRONMENT);
    } else {
        mistake = config_value_read(value, CONFIG_IN_ENVIRONMENT, &value);
    }
    if ((mistake != NULL || value.size != strlen(text)) && is_path && option_path_exists(text)) {
        option_texts_warn(&parser->options->texts,
                          "%s has quotes or spaces around its value, but a file or directory with "
                          "that exact name exists: using %s",
                          option->environment, text);
        return parser_set(parser, option, option->environment, slice_of_string(text),
                          OPTION_FROM_ENVIRONMENT);
    }
    if (mistake != NULL) {
        return EXPLAINED(KV_ERR_INVALID, parser->error, parser->error_size, "%s: %s",
                         option->environment, mistake);
    }
    /* Quotes tell an empty value, which turns a cluster-wide setting off, from a missing one. */
    if (value.size == 0 && !(option->is_cluster_wide && strpbrk(text, "\"'") != NULL)) {
        parser->options->has_empty_variable[option - option_table] = true;
        option_texts_warn(&parser->options->texts, "%s is empty and is ignored",
                          option->environment);
        return 0;
    }
    if (is_path && value.size != strlen(text)) {
        option_texts_warn(
            &parser->options->texts,
            "%s has quotes or spaces around its value, which are ignored: using the path %.*s",
            option->environment, shown(value), (const char *)value.data);
    }
    return parser_set(parser, option, option->environment,
                      option_texts_keep(&parser->options->texts, value), OPTION_FROM_ENVIRONMENT);
}

int parser_read_environment(const struct parser *parser, environment_fn environment, void *context)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct option *option = &option_table[i];
        /* A variable for servers must not become an option of a client's command. */
        if (option->environment == NULL ||
            (option->owners & parser->options->subcommand->owner) == 0) {
            continue;
        }
        const char *text = environment(context, option->environment);
        /* A cluster-wide setting is never a port, and a password may look like an address. */
        const bool is_ours =
            text != NULL && (option->is_cluster_wide ||
                             !options_is_of_kubernetes(slice_of_string(option->environment),
                                                       slice_of_string(text)));
        int err = is_ours ? read_variable(parser, option, text) : 0;
        if (err != 0) {
            return err;
        }
    }
    return 0;
}

/* ---- unknown variables ---- */

static bool has_variable(const struct option *option)
{
    return option->environment != NULL;
}

bool options_is_unknown_variable(struct slice name)
{
    static const char *const others[] = {"KVAPP_PASSWORD", "KVAPP_SOURCE_PASSWORD",
                                         "KVAPP_HISTORY"};
    bool is_known = false;
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        is_known |= has_variable(&option_table[i]) &&
                    slice_equal(name, slice_of_string(option_table[i].environment));
    }
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        is_known |= slice_equal(name, slice_of_string(others[i]));
    }
    return !is_known && slice_has_prefix(name, slice_of_string("KVAPP_"));
}

const struct option *options_mistyped_variable(struct slice name, unsigned owners)
{
    enum { SIZE_MIN = 4, SIZE_MAX_KNOWN = 40 };
    const struct slice prefix = slice_of_string("KVAPP_");
    if (!options_is_unknown_variable(name) || name.size < prefix.size + SIZE_MIN ||
        name.size > prefix.size + SIZE_MAX_KNOWN) {
        return NULL;
    }
    char typed[SIZE_MAX_KNOWN];
    const size_t size = name.size - prefix.size;
    for (size_t i = 0; i < size; i++) {
        const uint8_t byte = name.data[prefix.size + i];
        typed[i] = (char)(byte == '_' ? '-' : byte >= 'A' && byte <= 'Z' ? byte - 'A' + 'a' : byte);
    }
    const struct option *option = option_find(slice_of(typed, size));
    if (option != NULL) {
        return has_variable(option) && (option->owners & owners) != 0 ? option : NULL;
    }
    option = option_nearest(slice_of(typed, size), owners, has_variable);
    if (option == NULL) {
        return NULL;
    }
    /* Only a very similar name is a mistyped one: KVAPP_DATA or KVAPP_TEST_PORT may be anything. */
    const struct slice known = slice_of_string(option->name);
    const size_t distance = edit_distance(slice_of(typed, size), known);
    const bool is_similar = distance <= 2 || distance <= size / 4;
    return is_similar && known.size <= size + 1 && size <= known.size + 1 ? option : NULL;
}

void options_done(struct options *options)
{
    option_texts_done(&options->texts);
    config_file_free(options->file);
    free(options->arguments);
    options->arguments = NULL;
    options->argument_count = 0;
    options->file = NULL;
}
