#include "tools/migrate/from_redis/indexes.h"

/* ---- listing ---- */

static void note_refusal(struct server_indexes *indexes, const struct response *reply)
{
    if (reply->type == '-' && !response_is_error(reply, "ERR unknown command")) {
        text_copy(indexes->refusal, sizeof indexes->refusal, reply->text);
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
        text_copy(indexes->refusal, sizeof indexes->refusal, reply.text);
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
    note_refusal(indexes, &reply);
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

static bool add_refusals(const struct both_sides *sides, struct losses *losses)
{
    const bool is_of_cluster = sides->source.refusal[0] == '\0' && sides->source.list.size > 0 &&
                               sides->cluster.refusal[0] != '\0';
    const char *refusal = is_of_cluster ? sides->cluster.refusal : sides->source.refusal;
    if (refusal[0] != '\0') {
        (void)losses_add_unnamed(losses, LOSS_INDEX, "the %s does not describe its indexes (%s)",
                                 is_of_cluster ? "cluster" : "source", refusal);
    }
    return refusal[0] != '\0';
}

static bool agree(const struct source *source, const struct index_command *one,
                  const struct index_command *other)
{
    return source->is_kvapp ? slice_equal(one->words, other->words)
                            : index_commands_agree(one, other);
}

static void add_difference(struct losses *losses, const struct index_command *command,
                           const char *difference)
{
    struct search_error error = {0};
    const char *separator = index_command_is_supported(command, &error) ? "" : ": ";
    (void)losses_add(losses, LOSS_INDEX, index_command_index(command), "the %s %.*s %s%s%s",
                     index_command_noun(command), SHOWN(command->name), difference, separator,
                     error.text);
}

static void add_differences(const struct source *source, const struct both_sides *sides,
                            struct losses *losses)
{
    const struct slice theirs = buf_slice(&sides->source.list);
    const struct slice ours = buf_slice(&sides->cluster.list);
    struct index_command command;
    struct index_command other;
    for (struct slice rest = theirs; index_list_next(&rest, &command);) {
        if (!index_list_find(ours, &command, &other)) {
            add_difference(losses, &command, "is missing in the cluster");
        } else if (!agree(source, &command, &other)) {
            add_difference(losses, &command, "differs");
        }
    }
    for (struct slice rest = ours; index_list_next(&rest, &command);) {
        if (!index_list_find(theirs, &command, &other)) {
            add_difference(losses, &command, "exists only in the cluster");
        }
    }
}

static void add_obstacles(const struct source *source, const struct both_sides *sides,
                          struct losses *losses)
{
    const bool has_shards = source->migration->target.shard_count > 0;
    struct slice rest = buf_slice(&sides->source.list);
    for (struct index_command command, own; index_list_next(&rest, &command);) {
        const bool exists = has_shards &&
                            index_list_find(buf_slice(&sides->cluster.list), &command, &own) &&
                            agree(source, &command, &own);
        if (!exists && index_copy_check(&command, source->migration->level, has_shards, losses) &&
            source->uses_scan) {
            index_copy_add_doubt(&command, losses);
        }
    }
}

bool source_compare_indexes(struct source *source, struct losses *losses)
{
    struct both_sides sides = {0};
    const bool is_listed = list_both(source, &sides);
    source->hides_indexes = is_listed && !sides.source.has_search;
    if (is_listed && !add_refusals(&sides, losses)) {
        (source->migration->mode == MIGRATE_CHECK ? add_obstacles : add_differences)(source, &sides,
                                                                                     losses);
    }
    both_done(&sides);
    return is_listed;
}

/* ---- the rollback ---- */

static bool is_restorable(const struct both_sides *sides, const struct index_command *ours)
{
    struct index_command theirs;
    return sides->source.has_search &&
           (!index_list_find(buf_slice(&sides->source.list), ours, &theirs) ||
            (index_command_kind(ours) != CATALOG_INDEX && !index_commands_agree(ours, &theirs)));
}

/* The source keeps an unsupported index, which the cluster has never had. */
bool source_check_index_rollback(struct source *source, struct losses *losses)
{
    struct both_sides sides = {0};
    struct index_command command;
    struct index_command other;
    const bool is_listed = list_both(source, &sides);
    const struct slice theirs = buf_slice(&sides.source.list);
    const struct slice ours = buf_slice(&sides.cluster.list);
    const bool is_known =
        is_listed && (ours.size + theirs.size == 0 || !add_refusals(&sides, losses));
    for (struct slice rest = ours; is_known && index_list_next(&rest, &command);) {
        if (!sides.source.has_search) {
            add_difference(losses, &command,
                           "cannot be created: the source lacks the search module");
        } else if (!is_restorable(&sides, &command) && index_list_find(theirs, &command, &other) &&
                   !index_commands_agree(&command, &other)) {
            add_difference(losses, &command, "has an older definition at the source");
        }
    }
    for (struct slice rest = theirs; is_known && index_list_next(&rest, &command);) {
        if (index_command_kind(&command) == CATALOG_INDEX &&
            !index_list_find(ours, &command, &other) &&
            index_command_is_supported(&command, &(struct search_error){0})) {
            add_difference(losses, &command, "stays at the source, although the cluster lacks it");
        }
    }
    both_done(&sides);
    return is_listed;
}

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
        migrate_say("The source refuses the %s %.*s: %.*s", index_command_noun(command),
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
    for (struct index_command ours; is_up && index_list_next(&rest, &ours);) {
        is_up = !is_restorable(&sides, &ours) || create_at_source(&source->shards[0], &ours);
    }
    both_done(&sides);
}
