/*
 * After a cut-over, the source needs the modules for the cluster's keys, or it cannot replicate
 * them. These functions print why they fail.
 */
#include "tools/migrate/from_redis/source.h"

#include "base/number.h"
#include "types/dump/needs.h"

#include <inttypes.h>

static bool is_listed(struct response modules, const char *name)
{
    while (modules.text.size > 0) {
        const struct slice listed = response_field(response_next(&modules), "name").text;
        if (slice_equal(listed, slice_of_string(name))) {
            return true;
        }
    }
    return false;
}

/* A command proves more than MODULE LIST, which is only the fallback: Valkey's JSON module has
 * another name, and its Bloom module has the same name but another format. If the source refuses
 * both requests, the module is assumed to exist. */
bool shard_find_module(struct shard *shard, const struct value_kind *kind, bool *ret_exists)
{
    struct response reply = {0};
    if (!shard_call(shard, WORDS("COMMAND", "INFO", kind->read_command), &reply)) {
        return false;
    }
    if (reply.type == '*') {
        *ret_exists = response_next(&reply).number > 0;
        return true;
    }
    if (!shard_call(shard, WORDS("MODULE", "LIST"), &reply)) {
        return false;
    }
    *ret_exists = reply.type != '*' || is_listed(reply, kind->module_name);
    return true;
}

bool shard_keeps_empty_documents(struct shard *shard, bool *ret_keeps)
{
    enum { DELETING_VERSION = 80000 };
    struct response modules = {0};
    if (!shard_call(shard, WORDS("MODULE", "LIST"), &modules)) {
        return false;
    }
    if (modules.type != '*') { /* Managed services forbid MODULE, but allow HELLO. */
        if (!shard_call(shard, WORDS("HELLO", "2"), &modules)) {
            return false;
        }
        modules = modules.type == '*' ? response_field(modules, "modules") : modules;
    }
    bool keeps = false;
    while (modules.type == '*' && modules.text.size > 0 && !keeps) {
        const struct response module = response_next(&modules);
        const struct slice name = response_field(module, "name").text;
        keeps = slice_is_word(name, "json") ||
                (slice_is_word(name, "rejson") &&
                 response_field(module, "ver").number < DELETING_VERSION);
    }
    *ret_keeps = keeps;
    return true;
}

static bool find_missing(struct source *source, uint32_t types, uint32_t *ret_missing)
{
    uint32_t missing = 0;
    for (unsigned type = 0; type < VALUE_TYPES; type++) {
        bool exists = true;
        if ((types & type_bit(type)) != 0 &&
            !shard_find_module(&source->shards[0], value_kinds[type], &exists)) {
            return false;
        }
        missing |= exists ? 0 : type_bit(type);
    }
    *ret_missing = missing;
    return true;
}

bool source_note_missing_modules(struct source *source)
{
    uint32_t missing = 0;
    char names[MODULE_NAMES_SIZE];
    if (!find_missing(source, module_types(), &missing)) {
        return false;
    }
    if (missing != 0) {
        migrate_say("Note: the source lacks these modules: %s. If applications use their commands "
                    "after the cut-over, it stops replicating, and a rollback fails.",
                    module_names_text(missing, names));
    }
    struct response reply = {0};
    if (!shard_call(&source->shards[0], WORDS("COMMAND", "INFO", "FT.CREATE"), &reply)) {
        return false;
    }
    if (reply.type == '*' && response_next(&reply).number <= 0) {
        migrate_say("Note: the source lacks the search module, so indexes would be losses in a "
                    "rollback.");
    }
    return true;
}

static bool find_command(struct shard *shard, const char *name, uint32_t need, uint32_t *abilities)
{
    struct response reply = {0};
    if (!shard_call(shard, WORDS("COMMAND", "INFO", name), &reply)) {
        return false;
    }
    *abilities |= reply.type == '*' && response_next(&reply).number > 0 ? need : 0;
    return true;
}

/* If the source connects from another address, the cluster's health shows the right record. */
bool source_declare_abilities(struct source *source)
{
    struct shard *shard = &source->shards[0];
    uint32_t abilities = 0;
    for (unsigned type = 0; type < VALUE_TYPES; type++) {
        if (value_kinds[type]->module != NULL &&
            !find_command(shard, value_kinds[type]->read_command, type_bit(type), &abilities)) {
            return false;
        }
    }
    if (!find_command(shard, "HPEXPIREAT", NEED_FIELD_TTLS, &abilities) ||
        !find_command(shard, "XIDMPRECORD", NEED_PRODUCERS, &abilities)) {
        return false;
    }
    char peer[ADDRESS_SIZE_MAX];
    char host[ADDRESS_SIZE_MAX];
    const char *port;
    io_stream_peer(shard->channel.stream, peer);
    address_host_and_port(peer, host, &port);
    char name[2 * ADDRESS_SIZE_MAX];
    (void)snprintf(name, sizeof name, NEEDS_RECORD_PREFIX "%s:%s", host, port);
    struct buf words = {0};
    struct response reply;
    needs_print(abilities, &words);
    buf_put_u8(&words, '\0');
    const bool is_sent =
        target_call(&source->migration->target,
                    WORDS("KV.FOLLOW", "RECORD", "", name, (const char *)words.data), &reply);
    buf_done(&words);
    return is_sent || migrate_fail_at_target(source->migration);
}

/* Reads a field such as "ReJSON-RL=3,MBbloom--=1", and returns the set of its types. */
static uint32_t read_counts(struct slice field, uint64_t counts[VALUE_TYPES])
{
    uint32_t types = 0;
    while (field.size > 0) {
        struct slice count = text_split(&field, ',');
        const enum value_type type = value_type_named(text_split(&count, '='));
        if (type < VALUE_TYPES && number_parse_digits(count, &counts[type])) {
            types |= type_bit(type);
        }
    }
    return types & module_types();
}

bool source_find_needed_modules(struct source *source, const char *severity, bool *ret_has_all)
{
    struct target *target = &source->migration->target;
    struct response reply = {0};
    if (!target_read_current_info(target, "replication", &reply)) {
        return migrate_fail_at_target(source->migration);
    }
    uint64_t counts[VALUE_TYPES] = {0};
    uint32_t missing = 0;
    const uint32_t stored = read_counts(info_field(reply.text, "repl_module_keys"), counts);
    if (!find_missing(source, stored, &missing)) {
        return false;
    }
    for (unsigned type = 0; type < VALUE_TYPES; type++) {
        if ((missing & type_bit(type)) != 0) {
            migrate_say("%s: the cluster has %" PRIu64 " key%s of the type %s, but %s lacks the "
                        "module %s.",
                        severity, counts[type], counts[type] == 1 ? "" : "s", value_type_name(type),
                        source->shards[0].address, value_kinds[type]->module_name);
        }
    }
    *ret_has_all = missing == 0;
    return true;
}
