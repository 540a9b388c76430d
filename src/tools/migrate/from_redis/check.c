/* --check lists what would stop the migration (problems) or the cut-over (losses), or endanger them
 * (warnings). It changes nothing. */
#include "tools/migrate/from_redis/source.h"

#include "base/amounts.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/number.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/kv/kv.h"
#include "tools/migrate/from_redis/dumps.h"
#include "tools/migrate/from_redis/mirror.h"
#include "tools/migrate/from_redis/scan.h"
#include "types/dump/load.h"
#include "types/rdb/file.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- the estimate of the memory ---- */

/*
 * Predicts how much memory the cluster needs for a source's keys. Redis's own figure can be far off
 * in either direction, so a sample of the keys is loaded into a state machine in this process.
 */

enum { SAMPLED_KEY_SIZE_MAX = 1024 * 1024 - 1 };

struct memory_estimate {
    struct kv *kv;
    uint64_t stride; /* One in `stride` keys is sampled. */
    /* bytes at the source */
    uint64_t small_size;
    uint64_t sample_size;
    uint64_t large_size; /* of keys too large to DUMP without blocking the source; counted as is */
};

enum {
    SAMPLE_COUNT = 10000,
    SAMPLE_SIZE = 32 * 1024 * 1024,
};

/* The arguments are the totals of the source. */
static void memory_estimate_init(struct memory_estimate *estimate, uint64_t key_count,
                                 uint64_t memory)
{
    *estimate = (struct memory_estimate){
        .kv = kv_new(&kv_options_default),
        .stride = larger(key_count / SAMPLE_COUNT, memory / SAMPLE_SIZE) + 1,
    };
}

/* The arguments are the totals of the source. */
static void memory_estimate_done(struct memory_estimate *estimate)
{
    kv_free(estimate->kv);
}

/* If the source forbids MEMORY USAGE, all keys have the same weight. */
static uint64_t weight_of(uint64_t size)
{
    return larger(size, 1);
}

/* Counts a key with its MEMORY USAGE, or 0 if that is unknown. Returns whether it belongs to the
 * sample. */
static bool memory_estimate_wants(struct memory_estimate *estimate, struct slice key, uint64_t size)
{
    if (size > SAMPLED_KEY_SIZE_MAX) {
        estimate->large_size += size;
        return false;
    }
    estimate->small_size += weight_of(size);
    return hash_bytes(key.data, key.size) % estimate->stride == 0;
}

struct loading {
    struct load_arguments load;
    struct kv *kv;
};

static bool apply_part(struct load_arguments *load)
{
    struct kv *kv = CONTAINER_OF(load, struct loading, load)->kv;
    struct command call = command_call(call_row(LOAD_NUMBER), 0, buf_slice(&load->arguments));
    call.number = call_number(call_row(LOAD_NUMBER), reader_of(call.arguments), 0);
    struct buf encoded = {0};
    struct reply reply = {.status = command_check(&call)};
    if (reply.status == 0) {
        /* Without a budget, a value would get the layout of an old feature level. */
        call.budget = (struct entry_budget){
            .weight_max = UINT64_MAX / 4, .work_max = UINT64_MAX / 4, .capacity = UINT64_MAX};
        command_encode(&call, &encoded);
        kv_apply(kv, kv_applied_index(kv) + 1, 1, buf_slice(&encoded), &reply);
    }
    buf_done(&encoded);
    return reply.status == 0;
}

/* Adds a sampled key, given its DUMP payload. If kvapp cannot read the value, appends why. */
static void memory_estimate_add(struct memory_estimate *estimate, struct slice key, uint64_t size,
                                struct slice dump, struct buf *problem)
{
    struct rdb_input input = {0};
    uint8_t type;
    if (!rdb_open_dump(&input, dump, &type)) {
        return;
    }
    /* Other databases may have a key with the same name. */
    struct buf name = {0};
    buf_append_slice(&name, key);
    for (struct item room;
         map_find_stored(kv_map(estimate->kv), 0, buf_slice(&name), &room) != NULL;) {
        buf_put_u8(&name, (uint8_t)kv_applied_index(estimate->kv));
    }
    input.string_max = input.packed_max = STRING_SIZE_MAX;
    struct loading loading = {
        .load = {.words = {buf_slice(&name), slice_of_string("REPLACE"), slice_of_string("0")},
                 .kind = rdb_open_value(&input, type),
                 .part = apply_part},
        .kv = estimate->kv,
    };
    if (!input.has_error) {
        load_arguments_begin(&loading.load);
        if (rdb_read_value(&input, type, &loading.load.sink) && apply_part(&loading.load)) {
            estimate->sample_size += weight_of(size);
        } else if (loading.load.kind >= RDB_KIND_KNOWN_MODULE) {
            /* The value is too large for one call, although its module reported little memory. */
            estimate->large_size += estimate->stride * loading.load.arguments.size;
        }
    }
    if (input.has_error) {
        buf_print(problem, "kvapp cannot read the value: %s", input.error);
    }
    load_arguments_done(&loading.load);
    buf_done(&name);
}

static uint64_t memory_estimate_bytes(const struct memory_estimate *estimate)
{
    const double ratio = estimate->sample_size == 0
                             ? 1
                             : (double)kv_memory(estimate->kv) / (double)estimate->sample_size;
    return estimate->large_size + (uint64_t)(ratio * (double)estimate->small_size);
}

/* ---- the check ---- */

enum {
    REPORTED_MAX = 20,
    MIB = 1024 * 1024,
    TIGHT_PARTS = 10, /* of the cluster's memory should remain free */
    BACKLOG_MIB_MIN = 64,
    OUTPUT_BUFFER_MIB_MIN = 256,
};

struct check {
    struct scan scan;
    struct source *source;
    struct shard *shard;
    uint64_t problem_count;
    uint64_t bad_key_count;
    uint64_t key_count;
    bool has_json;
    uint32_t sampled_types; /* type_bit */
    struct missing_types missing;
    struct memory_estimate memory;
    uint64_t weights[SHARDS_MAX]; /* of the keys for each of the cluster's shards */
    uint64_t weight;              /* their sum */
};

/* ---- keys ---- */

static void report_key(struct check *check, struct slice key, const char *problem)
{
    if (check->bad_key_count++ < REPORTED_MAX) {
        scan_report(&check->scan, key, problem);
    }
}

/* How to list the elements that are limited to 32 MiB: every `step`th string of a scan. */
static const struct key_type {
    const char *name;
    const char *scan;
    int step;
} key_types[] = {{"set", "SSCAN", 1}, {"zset", "ZSCAN", 2}, {"hash", "HSCAN", 2}};

/* Returns NULL if kvapp lacks the type. */
static const struct key_type *find_type(struct slice name)
{
    static const struct key_type unscanned = {0};
    for (size_t i = 0; i < sizeof key_types / sizeof key_types[0]; i++) {
        if (slice_is_word(name, key_types[i].name)) {
            return &key_types[i];
        }
    }
    return value_type_named(name) < VALUE_TYPES || slice_is_word(name, "none") ? &unscanned : NULL;
}

static bool check_members(struct check *check, struct slice key, const struct key_type *type)
{
    struct channel *channel = check->scan.channel;
    char cursor[64] = "0";
    do {
        struct response reply;
        request_begin(&channel->out, 5);
        request_add(&channel->out, slice_of_string(type->scan));
        request_add(&channel->out, key);
        request_add(&channel->out, slice_of_string(cursor));
        request_add(&channel->out, slice_of_string("COUNT"));
        request_add(&channel->out, slice_of_string("1000"));
        if (!channel_read(channel, &reply)) {
            return false;
        }
        text_copy(cursor, sizeof cursor, response_next(&reply).text);
        struct response members = response_next(&reply);
        for (int64_t i = 0; members.text.size > 0; i++) {
            if (response_next(&members).text.size > MEMBER_SIZE_MAX && i % type->step == 0) {
                report_key(check, key, "a member or field name is larger than 32 MiB");
                return true;
            }
        }
    } while (cursor[0] != '\0' && strcmp(cursor, "0") != 0);
    return true;
}

/* A key that needs more requests. */
struct noted_key {
    struct slice name;
    const struct key_type *type;
    uint64_t size; /* 0: unknown */
    bool is_sampled;
    bool may_be_rounded;
};

/* Reads the key's TYPE and MEMORY USAGE, and appends a struct noted_key if kvapp can store it. */
static bool check_key(struct check *check, struct slice key, struct buf *noted)
{
    struct response reply;
    uint64_t database = 0;
    if (!channel_read(check->scan.channel, &reply)) {
        return false;
    }
    const struct key_type *type = find_type(reply.text);
    const enum value_type known = value_type_named(reply.text);
    char unknown[128] = "";
    check->has_json |= known == TYPE_JSON;
    if (type == NULL) {
        (void)snprintf(unknown, sizeof unknown, "kvapp does not support the type %s",
                       missing_types_add(&check->missing, reply.text));
    }
    if (!channel_read(check->scan.channel, &reply)) {
        return false;
    }
    (void)number_parse_digits(slice_of_string(check->scan.database), &database);
    const char *problem = type == NULL ? unknown : source_key_problem(key, database);
    check->key_count++;
    if (problem != NULL) {
        report_key(check, key, problem);
    } else {
        const uint64_t size = reply.type == ':' ? (uint64_t)reply.number : 0;
        struct noted_key one = {key, type, size, memory_estimate_wants(&check->memory, key, size),
                                known == TYPE_JSON && size <= SAMPLED_KEY_SIZE_MAX &&
                                    !check->source->is_kvapp};
        check->weights[layout_owner(&check->source->migration->layout, database, key)] +=
            weight_of(size);
        check->weight += weight_of(size);
        /* One key of each type shows whether kvapp can read the source's version of its format. */
        if (known < VALUE_TYPES && size <= SAMPLED_KEY_SIZE_MAX) {
            one.is_sampled |=
                value_kinds[known]->module != NULL && (check->sampled_types & type_bit(known)) == 0;
            check->sampled_types |= type_bit(known);
        }
        buf_append(noted, &one, sizeof one);
    }
    return true;
}

static bool look_closer(struct check *check, const struct noted_key *key)
{
    struct response dump = {0};
    if (key->is_sampled || key->may_be_rounded) {
        request_put_key(&check->scan.channel->out, WORDS("DUMP"), key->name);
        if (!channel_read(check->scan.channel, &dump)) {
            return false;
        }
        dump_find_rounding(dump.text, strtoull(check->scan.database, NULL, 10), key->name,
                           &check->source->unstored);
    }
    if (key->is_sampled) {
        struct buf problem = {0};
        memory_estimate_add(&check->memory, key->name, key->size, dump.text, &problem);
        if (problem.size > 0) {
            buf_put_u8(&problem, 0);
            report_key(check, key->name, (const char *)problem.data);
        }
        buf_done(&problem);
    }
    const bool may_be_large = key->size == 0 || key->size > VALUE_SIZE_MAX;
    return key->type->scan == NULL || !may_be_large || check_members(check, key->name, key->type);
}

static bool on_page(struct scan *scan, struct response keys)
{
    struct check *check = CONTAINER_OF(scan, struct check, scan);
    for (struct response rest = keys; rest.text.size > 0;) {
        const struct slice key = response_next(&rest).text;
        request_put_key(&scan->channel->out, WORDS("TYPE"), key);
        request_put_key(&scan->channel->out, WORDS("MEMORY", "USAGE"), key);
    }
    struct buf noted = {0};
    bool is_read = true;
    while (is_read && keys.text.size > 0) {
        is_read = check_key(check, response_next(&keys).text, &noted);
    }
    for (size_t at = 0; is_read && at < noted.size; at += sizeof(struct noted_key)) {
        struct noted_key key;
        memcpy(&key, noted.data + at, sizeof key);
        is_read = look_closer(check, &key);
    }
    buf_done(&noted);
    return is_read || shard_fail(check->shard);
}

/* ---- servers ---- */

/* The reply to COMMAND INFO has null for an unknown command. */
static bool is_described(struct response reply)
{
    return response_next(&reply).number > 0;
}

static bool is_write(struct response reply)
{
    struct response command = response_next(&reply);
    (void)response_next(&command);
    (void)response_next(&command);
    for (struct response flags = response_next(&command);
         flags.type == '*' && flags.text.size > 0;) {
        if (slice_is_word(response_next(&flags).text, "write")) {
            return true;
        }
    }
    return false;
}

static bool check_command(struct check *check, const char *name)
{
    struct response reply;
    if (!target_demand(&check->source->migration->target, WORDS("COMMAND", "INFO", name), &reply)) {
        return migrate_fail_at_target(check->source->migration);
    }
    if (is_described(reply)) {
        return true;
    }
    if (!shard_call(check->shard, WORDS("COMMAND", "INFO", name), &reply)) {
        return false;
    }
    if (is_write(reply)) {
        migrate_say("Warning: clients of %s have used %s, which kvapp does not support",
                    check->shard->address, name);
    }
    return true;
}

static bool check_commands(struct check *check)
{
    const struct slice prefix = slice_of_string("cmdstat_");
    struct response info;
    struct buf statistics = {0};
    bool is_checked = shard_demand(check->shard, WORDS("INFO", "commandstats"), &info);
    if (is_checked) {
        buf_append_slice(&statistics, info.text);
    }
    for (struct slice lines = buf_slice(&statistics); is_checked && lines.size > 0;) {
        struct slice line = text_split(&lines, '\n');
        const struct slice field = text_split(&line, ':');
        if (slice_has_prefix(field, prefix)) {
            char name[128];
            (void)snprintf(name, sizeof name, "%.*s", (int)(field.size - prefix.size),
                           (const char *)field.data + prefix.size);
            is_checked = check_command(check, name);
        }
    }
    buf_done(&statistics);
    return is_checked;
}

/* The setting is "normal 0 0 0 slave HARD SOFT SECONDS pubsub ...". Returns 0 without a limit. */
static uint64_t replica_buffer_limit(struct slice setting)
{
    uint64_t limit = 0;
    while (setting.size > 0) {
        const struct slice word = text_split(&setting, ' ');
        if (slice_is_word(word, "slave") || slice_is_word(word, "replica")) {
            (void)number_parse_digits(text_split(&setting, ' '), &limit);
        }
    }
    return limit;
}

static bool check_psync(struct check *check)
{
    struct shard *shard = check->shard;
    const char *psync = options_string(check->source->migration->options, OPTION_PSYNC_COMMAND);
    struct response reply;
    /* Without arguments, the command fails whether or not it exists, and starts nothing. */
    if (!shard_call(shard, WORDS(psync), &reply)) {
        return false;
    }
    if (!response_is_error(&reply, "ERR wrong number")) {
        check->problem_count++;
        migrate_say("Problem: %s refuses %s (%.*s). If it was renamed, use --psync-command; if it "
                    "is unavailable, use --scan.",
                    shard->address, psync, SHOWN(reply.text));
    }
    return true;
}

/* A migration reads each changed document again: dirty_keys.h. */
static bool check_recopying(struct check *check)
{
    struct shard *shard = check->shard;
    const char *commands[] = {"DUMP", check->source->major_version >= 7 ? "PEXPIRETIME" : "PTTL"};
    for (size_t i = 0; i < 2 && check->has_json && !check->source->is_kvapp; i++) {
        struct response reply;
        if (!shard_call(shard, WORDS(commands[i], "kvapp-check"), &reply)) {
            return false;
        }
        if (response_is_error(&reply, "NOPERM") || response_is_error(&reply, "ERR")) {
            check->problem_count++;
            migrate_say("Problem: %s refuses %s (%.*s). Following JSON documents needs it on all "
                        "keys.",
                        shard->address, commands[i], SHOWN(reply.text));
        }
    }
    return true;
}

static bool check_settings(struct check *check)
{
    struct shard *shard = check->shard;
    struct response reply;
    if (!shard_call(shard, WORDS("CONFIG", "GET", "client-output-buffer-limit"), &reply)) {
        return false;
    }
    const uint64_t limit =
        replica_buffer_limit(response_field(reply, "client-output-buffer-limit").text);
    if (limit != 0 && limit / MIB < OUTPUT_BUFFER_MIB_MIN) {
        migrate_say("Warning: %s drops a replica with %" PRIu64 " MiB of unread writes, which a "
                    "full sync may exceed. Increase its client-output-buffer-limit.",
                    shard->address, limit / MIB);
    }
    if (!shard_demand(shard, WORDS("INFO"), &reply)) {
        return false;
    }
    const uint64_t backlog = response_info_number(reply.text, "repl_backlog_size");
    if (backlog / MIB < BACKLOG_MIB_MIN && !check->source->uses_scan) {
        migrate_say("Warning: the backlog of %s has only %" PRIu64 " MiB, so a short interruption "
                    "may need a new full sync. Fix: CONFIG SET repl-backlog-size 256mb",
                    shard->address, backlog / MIB);
    }
    return true;
}

static bool check_memory(struct check *check, struct target *target)
{
    struct response info;
    if (!target_demand(target, WORDS("INFO", "memory", "migration"), &info)) {
        return migrate_fail_at(target);
    }
    /* The migration replaces the keys that the cluster has now. */
    const uint64_t room = response_info_number(info.text, "migration_free_memory") +
                          response_info_number(info.text, "used_memory_keys");
    const double share = (double)check->weights[target->shard] / (double)larger(check->weight, 1);
    const uint64_t needed = (uint64_t)(share * (double)memory_estimate_bytes(&check->memory));
    if (needed > room - room / TIGHT_PARTS) {
        check->problem_count += needed > room;
        migrate_say(
            "%s: the keys need about %" PRIu64 " MiB of memory, and %s has %" PRIu64
            " MiB for them. It evicts nothing during a migration, so raise its memory limit.",
            needed > room ? "Problem" : "Warning", needed / MIB, target_name(target).text,
            room / MIB);
    }
    return true;
}

static bool check_empty(struct check *check, struct target *target)
{
    const struct source *source = check->source;
    const bool is_new =
        source->link_count == 0 || (source->unlinked_shards & SHARD_BIT(target->shard)) != 0;
    bool is_empty = true;
    if (!source->migration->replaces && is_new && !source_target_is_empty(target, &is_empty)) {
        return false;
    }
    if (!is_empty) {
        check->problem_count++;
        migrate_say("Problem: %s is not empty; --replace deletes its data",
                    target_name(target).text);
    }
    return true;
}

static bool check_rollback(struct source *source)
{
    enum way_back way = WAY_BACK_NONE;
    if (!source_find_way_back(source, source->uses_scan, &way)) {
        return false;
    }
    if (way == WAY_BACK_OPEN) {
        migrate_say("The source's version allows a rollback without loss.");
    }
    return true;
}

static bool check_primary(struct check *check, struct shard *shard)
{
    struct source *source = check->source;
    check->shard = shard;
    check->scan = (struct scan){.channel = &shard->channel, .on_page = on_page};
    check->problem_count += source->uses_scan && !mirror_is_possible(source);
    return (source->uses_scan || check_psync(check)) && check_settings(check) &&
           check_commands(check) && scan_all(&check->scan) && check_recopying(check);
}

static bool check_keys(struct check *check, uint64_t *ret_memory_size)
{
    struct source *source = check->source;
    struct migration *migration = source->migration;
    struct response info;
    if (!shard_demand(source->shards, WORDS("INFO", "memory"), &info)) {
        return false;
    }
    const uint64_t memory = response_info_number(info.text, "used_memory");
    if (!shard_demand(source->shards, WORDS("INFO", "keyspace"), &info)) {
        return false;
    }
    /* The primaries have similar sizes. */
    memory_estimate_init(&check->memory, source->count * key_count_in_info(info.text),
                         source->count * memory);
    bool is_checked = true;
    for (size_t i = 0; i < source->count && is_checked; i++) {
        is_checked = check_primary(check, &source->shards[i]);
    }
    if (is_checked) {
        scan_report_types(&check->missing);
    }
    for (size_t i = 0; i < migration->layout.count && is_checked; i++) {
        struct target *target = migration_target(migration, i);
        is_checked = check_memory(check, target) && check_empty(check, target);
    }
    *ret_memory_size = memory_estimate_bytes(&check->memory);
    memory_estimate_done(&check->memory);
    return is_checked;
}

static bool check_all(struct check *check)
{
    struct source *source = check->source;
    uint64_t memory_size = 0;
    source_warn_of_division(source);
    if (!source_check_slots(source) || !check_keys(check, &memory_size)) {
        return false;
    }
    if (!source_compare_settings(source) || !source_compare_users(source, true) ||
        !source_compare_definitions(source)) {
        return false;
    }
    check->problem_count += !site_check(source);
    if (source->hides_events) {
        migrate_say("The source's settings cannot be read, so the cut-over needs a --verify. Make "
                    "sure that notify-keyspace-events includes EA.");
    }
    size_t loss_count = 0;
    if (!check_rollback(source) || !source_report_losses(source, &loss_count)) {
        return false;
    }
    migrate_say("Checked %" PRIu64 " keys (%" PRIu64 " MiB): %" PRIu64
                " cannot be migrated, %" PRIu64 " other problem%s.",
                check->key_count, memory_size / MIB, check->bad_key_count, check->problem_count,
                check->problem_count == 1 ? "" : "s");
    return check->bad_key_count + check->problem_count + loss_count == 0;
}

bool source_check(struct source *source)
{
    struct check check = {.source = source};
    return migration_check_level(source->migration) && source_check_no_cycle(source) &&
           check_all(&check);
}
