#include "tools/migrate/redis/indexes.h"

bool migration_find_search(struct migration *migration)
{
    struct target_abilities abilities;
    if (!target_read_abilities(&migration->target, &abilities)) {
        return migrate_fail_at_target(migration);
    }
    migration->level = (uint8_t)abilities.level;
    return true;
}

/* ---- listing ---- */

static void note_refusal(struct server_indexes *indexes, const struct response *reply)
{
    if (reply->type == '-' && !response_is_error(reply, "ERR unknown command")) {
        indexes->is_refused = true;
        migrate_say("Warning: search indexes cannot be listed: %.*s", SHOWN(reply->text));
    }
}

/* Takes the reply to KV.INDEXES. */
static void add_requests(struct server_indexes *indexes, struct response reply)
{
    note_refusal(indexes, &reply);
    indexes->has_search = reply.type == '*';
    if (indexes->has_search) {
        index_list_add_requests(&indexes->list, reply);
    }
}

static bool ask_about(struct channel *channel, const char *verb, struct slice name,
                      struct response *ret_reply)
{
    request_put_key(&channel->out, WORDS(verb), name);
    return channel_read(channel, ret_reply);
}

static bool add_index(struct channel *channel, struct slice name, struct server_indexes *indexes)
{
    struct response reply;
    if (!ask_about(channel, "FT.INFO", name, &reply)) {
        return false;
    }
    if (reply.type != '*') {
        migrate_say("Warning: the index %.*s cannot be read: %.*s", SHOWN(name), SHOWN(reply.text));
        return true;
    }
    index_list_add_info(&indexes->list, name, reply);
    if (!ask_about(channel, "FT.ALIASLIST", name, &reply)) {
        return false;
    }
    indexes->hides_aliases = reply.type != '*';
    while (reply.type == '*' && reply.text.size > 0) {
        index_list_add_alias(&indexes->list, response_next(&reply).text, name);
    }
    if (!ask_about(channel, "FT.SYNDUMP", name, &reply)) {
        return false;
    }
    if (reply.type == '-' && !response_is_error(&reply, "ERR unknown command")) {
        migrate_say("Warning: the synonyms of the index %.*s cannot be read: %.*s", SHOWN(name),
                    SHOWN(reply.text));
    }
    index_list_add_dump(&indexes->list, name, reply);
    return true;
}

bool channel_list_indexes(struct channel *channel, bool is_kvapp, struct server_indexes *indexes)
{
    struct response reply;
    if (!channel_call(channel, WORDS("SELECT", "0"), &reply) ||
        !channel_call(channel, WORDS(is_kvapp ? "KV.INDEXES" : "FT._LIST"), &reply)) {
        return false;
    }
    if (error_is_transient(&reply)) {
        return channel_fail(channel, "%.*s", SHOWN(reply.text));
    }
    if (is_kvapp || reply.type != '*') {
        add_requests(indexes, reply);
        return true;
    }
    struct buf names = {0};
    bool is_listed = true;
    indexes->has_search = true;
    buf_append_slice(&names, reply.text);
    for (reply.text = buf_slice(&names); is_listed && reply.text.size > 0;) {
        is_listed = add_index(channel, response_next(&reply).text, indexes);
    }
    buf_done(&names);
    return is_listed;
}

struct both_sides {
    struct server_indexes source;
    struct server_indexes cluster;
};

/* A Redis that does not list aliases can still resolve the cluster's. */
static bool resolve_aliases(struct channel *channel, struct both_sides *sides)
{
    struct slice rest = buf_slice(&sides->cluster.list);
    for (struct index_command alias;
         sides->source.hides_aliases && index_list_next(&rest, &alias);) {
        struct response info = {0};
        if (index_command_is_alias(&alias) && !ask_about(channel, "FT.INFO", alias.name, &info)) {
            return false;
        }
        if (info.type == '*') {
            index_list_add_alias(&sides->source.list, alias.name,
                                 response_field(info, "index_name").text);
        }
    }
    return true;
}

/* All shards of a Redis Cluster have the same indexes. */
static bool list_both(struct source *source, struct both_sides *sides)
{
    struct shard *shard = &source->shards[0];
    struct response reply;
    if (!target_call(&source->migration->target, WORDS("KV.INDEXES"), &reply)) {
        return migrate_fail_at_target(source->migration);
    }
    add_requests(&sides->cluster, reply);
    return shard_call(shard, WORDS("PING"), &reply) &&
           ((channel_list_indexes(&shard->channel, source->is_kvapp, &sides->source) &&
             resolve_aliases(&shard->channel, sides)) ||
            shard_fail(shard));
}

static void both_done(struct both_sides *sides)
{
    buf_done(&sides->source.list);
    buf_done(&sides->cluster.list);
}

/* ---- comparing ---- */

bool source_check_indexes(struct source *source, uint64_t *problem_count)
{
    struct both_sides sides = {0};
    const bool is_listed = migration_find_search(source->migration) && list_both(source, &sides);
    struct slice rest = buf_slice(&sides.source.list);
    for (struct index_command command, own; is_listed && index_list_next(&rest, &command);) {
        if (source->is_paired && !index_list_find(buf_slice(&sides.cluster.list), &command, &own)) {
            ++*problem_count;
            migrate_say("Problem: the %s %.*s is not migrated into shards. Create it in kvapp "
                        "before you start the migration.",
                        index_command_noun(&command), SHOWN(command.name));
            continue;
        }
        struct search_error error = {0};
        const unsigned level = index_command_level(&command);
        if (source->migration->level < level) {
            search_error_set(&error, "the cluster needs feature level %u", level);
        }
        if (search_has_failed(&error) || !index_command_is_supported(&command, &error)) {
            migrate_say("Warning: the %s %.*s cannot be migrated: %s", index_command_noun(&command),
                        SHOWN(command.name), error.text);
        }
    }
    both_done(&sides);
    return is_listed;
}

static uint64_t report_differences(const struct both_sides *sides, bool is_exact)
{
    const struct slice theirs = buf_slice(&sides->source.list);
    const struct slice ours = buf_slice(&sides->cluster.list);
    struct index_command command;
    struct index_command other;
    uint64_t count = 0;
    for (struct slice rest = theirs; index_list_next(&rest, &command);) {
        struct search_error error = {0};
        const bool exists = index_list_find(ours, &command, &other);
        if (!exists || !(is_exact ? slice_equal(command.words, other.words)
                                  : index_commands_agree(&command, &other))) {
            const char *separator = index_command_is_supported(&command, &error) ? "" : ": ";
            migrate_say("The %s %.*s: %s%s%s", index_command_noun(&command), SHOWN(command.name),
                        exists ? "the definitions differ" : "missing in the cluster", separator,
                        error.text);
            count++;
        }
    }
    for (struct slice rest = ours; index_list_next(&rest, &command);) {
        if (!index_list_find(theirs, &command, &other)) {
            migrate_say("The %s %.*s: only in the cluster", index_command_noun(&command),
                        SHOWN(command.name));
            count++;
        }
    }
    return count;
}

bool source_compare_indexes(struct source *source, uint64_t *ret_different_count)
{
    struct both_sides sides = {0};
    const bool is_listed = list_both(source, &sides);
    const bool is_known = is_listed && !sides.source.is_refused && !sides.cluster.is_refused;
    *ret_different_count = is_known ? report_differences(&sides, source->is_kvapp) : 0;
    both_done(&sides);
    return is_listed;
}

/* ---- the rollback ---- */

static bool create_at_source(struct shard *shard, const struct index_command *command)
{
    struct buf list = {0};
    struct response reply = {0};
    bool is_up = true;
    index_list_add_portable(&list, command);
    struct slice rest = buf_slice(&list);
    for (struct index_command part; is_up && reply.type != '-' && index_list_next(&rest, &part);) {
        index_command_put_request(&part, &shard->channel.out);
        is_up = channel_read(&shard->channel, &reply);
    }
    buf_done(&list);
    if (!is_up) {
        return shard_fail(shard);
    }
    if (reply.type == '-') {
        migrate_say("Warning: the source refuses the %s %.*s: %.*s", index_command_noun(command),
                    SHOWN(command->name), SHOWN(reply.text));
    } else {
        migrate_say("Created the %s %.*s at the source", index_command_noun(command),
                    SHOWN(command->name));
    }
    return true;
}

/* Never drops an index: kvapp may have skipped it as unsupported, and dropping a TEMPORARY index
 * deletes its keys. */
void source_restore_indexes(struct source *source)
{
    struct both_sides sides = {0};
    bool is_up = list_both(source, &sides);
    struct slice rest = buf_slice(&sides.cluster.list);
    if (is_up && rest.size > 0 && !sides.source.has_search && !sides.source.is_refused) {
        migrate_say("Warning: the source lacks the search module, so FT.* commands fail there.");
    }
    for (struct index_command ours, theirs;
         is_up && sides.source.has_search && index_list_next(&rest, &ours);) {
        if (!index_list_find(buf_slice(&sides.source.list), &ours, &theirs) ||
            (index_command_kind(&ours) != CATALOG_INDEX && !index_commands_agree(&ours, &theirs))) {
            is_up = create_at_source(&source->shards[0], &ours);
        }
    }
    both_done(&sides);
    uint64_t count = 0;
    if (!is_up || !source_compare_indexes(source, &count) || count > 0) {
        migrate_say("Warning: check the source's search indexes. KV.INDEXES returns the commands "
                    "that create the cluster's.");
    }
}
