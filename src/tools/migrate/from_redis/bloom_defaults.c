/*
 * Redis replicates a command that creates a Bloom filter without the parameters that it took from
 * its settings. The migration adds them, so that both sides create the same filter.
 */
#include "tools/migrate/from_redis/feed.h"

#include "base/number.h"
#include "tools/migrate/migrate.h"

static const struct {
    const char *name;
    const char *name_in_valkey;
    const char *argument; /* of RedisBloom 2, or NULL */
    const char *option;   /* of BF.INSERT */
    double own;
} settings[BF_SETTINGS] = {
    [BF_ERROR_RATE] = {"bf-error-rate", "bf.bloom-fp-rate", "error_rate", "ERROR", 0.01},
    [BF_INITIAL_SIZE] = {"bf-initial-size", "bf.bloom-capacity", "initial_size", "CAPACITY", 100},
    [BF_EXPANSION_FACTOR] = {"bf-expansion-factor", "bf.bloom-expansion", NULL, "EXPANSION", 2},
};

static void take_value(struct bloom_defaults *defaults, size_t index, struct slice text)
{
    double value = 0;
    if (number_parse_double(text, &value)) {
        defaults->are_known = true;
        text_copy(defaults->values[index], sizeof defaults->values[index],
                  value != settings[index].own ? text : slice_of_string(""));
    }
}

/* Takes the reply to CONFIG GET. */
static void take_settings(struct bloom_defaults *defaults, struct response reply)
{
    for (size_t i = 0; i < BF_SETTINGS; i++) {
        take_value(defaults, i, response_field(reply, settings[i].name).text);
        take_value(defaults, i, response_field(reply, settings[i].name_in_valkey).text);
    }
}

/* Takes an element of MODULE LIST, which has the arguments since Redis 7.0. */
static void take_arguments(struct bloom_defaults *defaults, struct response module)
{
    struct response arguments = response_field(module, "args");
    if (!slice_is_word(response_field(module, "name").text, "bf") || arguments.type != '*') {
        return;
    }
    defaults->are_known = true;
    while (arguments.text.size > 0) {
        const struct slice name = response_next(&arguments).text;
        const struct slice text = response_next(&arguments).text;
        for (size_t i = 0; i < BF_SETTINGS; i++) {
            if (settings[i].argument != NULL && slice_is_word(name, settings[i].argument)) {
                take_value(defaults, i, text);
            }
        }
    }
}

bool bloom_defaults_read(struct channel *channel, struct bloom_defaults *ret_defaults)
{
    static const char *const patterns[] = {"bf-*", "bf.bloom-*"};
    struct bloom_defaults defaults = {0};
    struct response reply = {0};
    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0] && !defaults.are_known; i++) {
        if (!channel_call(channel, WORDS("CONFIG", "GET", patterns[i]), &reply)) {
            return false;
        }
        take_settings(&defaults, reply);
    }
    if (!defaults.are_known) {
        const bool hides_settings = reply.type != '*';
        if (!channel_call(channel, WORDS("MODULE", "LIST"), &reply)) {
            return false;
        }
        while (reply.type == '*' && reply.text.size > 0) {
            take_arguments(&defaults, response_next(&reply));
        }
        defaults.are_known &= !hides_settings;
    }
    *ret_defaults = defaults;
    return true;
}

void bloom_defaults_warn(const struct bloom_defaults *defaults)
{
    for (size_t i = 0; i < BF_SETTINGS; i++) {
        if (defaults->values[i][0] != '\0') {
            migrate_say(
                "Warning: %s is %s at the source, but %g for Bloom filters that are created "
                "after the cut-over. Create those with BF.RESERVE and explicit parameters.",
                settings[i].name, defaults->values[i], settings[i].own);
        }
    }
}

/* The command's own options come later, and so override the defaults. With a default expansion of
 * 0, Redis never creates a scaling filter. */
static void put_insert(const struct bloom_defaults *defaults, struct response arguments,
                       bool has_only_items, struct buf *out)
{
    const char *words[2 * BF_SETTINGS + 2];
    size_t count = 0;
    for (size_t i = 0; i < BF_SETTINGS; i++) {
        if (defaults->values[i][0] != '\0') {
            words[count++] = settings[i].option;
            words[count++] = defaults->values[i];
        }
    }
    if (strcmp(defaults->values[BF_EXPANSION_FACTOR], "0") == 0) {
        words[count++] = "NONSCALING";
    }
    if (has_only_items) {
        words[count++] = "ITEMS";
    }
    request_begin(out, (size_t)arguments.number + count);
    request_add(out, slice_of_string("BF.INSERT"));
    request_add(out, response_next(&arguments).text);
    for (size_t i = 0; i < count; i++) {
        request_add(out, slice_of_string(words[i]));
    }
    buf_append_slice(out, arguments.text);
}

/* A source also replicates a BF.ADD that a full filter has refused. Its error would stop the
 * migration, but BF.INSERT returns it in an array. */
void bloom_defaults_put_add(const struct bloom_defaults *defaults, struct response arguments,
                            struct buf *out)
{
    put_insert(defaults, arguments, true, out);
}

void bloom_defaults_put_insert(const struct bloom_defaults *defaults, struct response arguments,
                               struct buf *out)
{
    put_insert(defaults, arguments, false, out);
}

void bloom_defaults_put_reserve(const struct bloom_defaults *defaults, struct response arguments,
                                struct buf *out)
{
    enum { REQUIRED = 3 }; /* the key, the error rate and the capacity */
    const struct slice expansion = slice_of_string(defaults->values[BF_EXPANSION_FACTOR]);
    struct response options = arguments;
    for (size_t i = 0; i < REQUIRED; i++) {
        (void)response_next(&options);
    }
    const size_t required_size = arguments.text.size - options.text.size;
    bool uses_default = expansion.size > 0;
    while (uses_default && options.text.size > 0) {
        uses_default = !slice_is_one_of(response_next(&options).text, "expansion nonscaling");
    }
    request_begin(out, uses_default ? 1 + REQUIRED + 2 : (size_t)arguments.number);
    request_add(out, slice_of_string("BF.RESERVE"));
    buf_append(out, arguments.text.data, uses_default ? required_size : arguments.text.size);
    if (uses_default) {
        request_add(out, slice_of_string("EXPANSION"));
        request_add(out, expansion);
    }
}
