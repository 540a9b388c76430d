#include "tools/migrate/redis/bloom_defaults.h"

#include "base/number.h"
#include "tools/migrate/migrate.h"

static const struct {
    const char *name;
    const char *option; /* of BF.INSERT */
    double own;
} settings[BF_SETTINGS] = {
    [BF_ERROR_RATE] = {"bf-error-rate", "ERROR", 0.01},
    [BF_INITIAL_SIZE] = {"bf-initial-size", "CAPACITY", 100},
    [BF_EXPANSION_FACTOR] = {"bf-expansion-factor", "EXPANSION", 2},
};

struct bloom_defaults bloom_defaults_of(struct response reply)
{
    struct bloom_defaults defaults = {0};
    for (size_t i = 0; reply.type == '*' && i < BF_SETTINGS; i++) {
        const struct slice text = response_field(reply, settings[i].name).text;
        double value = 0;
        if (number_parse_double(text, &value) && value != settings[i].own) {
            text_copy(defaults.values[i], sizeof defaults.values[i], text);
        }
    }
    return defaults;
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
