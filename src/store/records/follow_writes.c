/* Which requests a cluster accepts while it follows a source, and what a failed write does. */
#include "store/records/follow.h"

#include "base/mutation.h"
#include "store/commands/call.h"
#include "store/commands/internal_call.h"
#include "store/encoding/reply_value.h"
#include "store/executor/fork_notes.h"
#include "store/kv/etcd_databases.h"

#include <stdio.h>

/* Returns the keyspace that a write changes, or 0 for ACL users, settings, uploads and so on. */
static unsigned keyspace_written(const struct command *command)
{
    if (command->operation == OPERATION_CALL) {
        const bool is_admin = (call_row(command->number)->flags & ROW_ADMIN) != 0;
        if (command->number == ETCD_IMPORT_NUMBER ||
            (command_is_internal(command) &&
             (!is_admin || features_databases()->import_would_undo(command)))) {
            return FOLLOWED_ETCD;
        }
        return is_admin && command->number != EVICT_NUMBER ? 0 : FOLLOWED_REDIS;
    }
    return operation_has(command->operation, CHANGES_UPLOAD) ? 0 : FOLLOWED_REDIS;
}

/* Whether the link of a followed entry belongs to another keyspace. */
static bool follows_other(const struct store *store, unsigned keyspace)
{
    struct source_link link;
    return store->map.followed != keyspace &&
           link_find(&store->map, store->following.link, &link) && link.keyspace != keyspace;
}

bool follow_admits(const struct store *store, const struct command *command)
{
    const unsigned keyspace = keyspace_written(command);
    if (keyspace == 0) {
        return true;
    }
    if (store->following.state == ENTRY_FOLLOWED) {
        return !follows_other(store, keyspace);
    }
    return store->following.state != ENTRY_FENCED &&
           ((store->map.followed & keyspace) == 0 || MUTATION(write_while_following));
}

bool follow_reads_keys(const struct command *command)
{
    if (command->operation != OPERATION_READ_CALL) {
        /* COUNT is also the barrier, and DBSIZE shows the progress of a copy. */
        return !operation_is_write(command->operation) && command->operation != OPERATION_GUARD &&
               command->operation != OPERATION_COUNT &&
               !operation_has(command->operation, IS_OF_SESSION);
    }
    const unsigned traits = call_row(command->number)->traits;
    return (traits & (READS_INDEX | TAKES_PARTIAL_INDEX)) == READS_INDEX ||
           (!command_is_internal(command) && command_first_key(command, &(struct slice){0}));
}

bool follow_discards_reply(const struct store *store, const struct command *command)
{
    const bool is_for_script = store->notes != NULL && store->notes->is_for_script;
    return !is_for_script && command->operation == OPERATION_CALL &&
           keyspace_written(command) == FOLLOWED_REDIS;
}

/* A link's error is replicated state, so its text must be the same in all versions. These are the
 * released sentences of the statuses that a write can have and that err.h now words differently. */
static const char *stored_sentence(int status)
{
    switch (status) {
    case KV_ERR_COMMAND_UNKNOWN:
        return "the command is not known to this version";
    case KV_ERR_BUSY:
        return "too much is in flight; try again";
    case KV_ERR_MALFORMED:
        return "the bytes do not follow the format";
    case KV_ERR_FULL:
        return "no space is left";
    case KV_ERR_WRONG_TYPE:
        return "the key has another type of value";
    case KV_ERR_READ_ONLY:
        return "the cluster follows a source, and takes no other writes";
    default:
        return kvapp_err_sentence(status);
    }
}

/* A source may define an index that kvapp does not support. The keys remain an exact copy. */
static bool only_defines_index(const struct command *call)
{
    const struct command_row *row = call_row(call->number);
    return strncmp(row->name, "ft.", strlen("ft.")) == 0 && strcmp(row->group, "search") == 0 &&
           (row->traits & DELETES_UNNAMED) == 0;
}

/* Returns why a write has failed, or nothing. */
static struct slice failure_of(const struct command *command, const struct reply *reply)
{
    if (reply->status != 0) {
        const bool is_result =
            reply->status == KV_ERR_NOT_FOUND || reply->status == KV_ERR_CONDITION;
        return slice_of_string(is_result ? "" : stored_sentence(reply->status));
    }
    struct reader reader = reader_of(reply->data);
    struct reply_value value;
    const bool is_error = command->operation == OPERATION_CALL && !command_is_internal(command) &&
                          reply_value_next(&reader, &value) && value.kind == VALUE_ERROR;
    return is_error && !only_defines_index(command) ? value.bytes : slice_of_string("");
}

void follow_check_result(struct store *store, const struct command *command,
                         const struct reply *reply)
{
    if (store->following.state != ENTRY_FOLLOWED || keyspace_written(command) == 0) {
        return;
    }
    const struct slice failure = failure_of(command, reply);
    struct source_link link;
    if (failure.size > 0 && link_find(&store->map, store->following.link, &link) &&
        link.error[0] == '\0') {
        char text[LINK_TEXT_SIZE];
        (void)snprintf(text, sizeof text, "%s: %.*s", command_name(command), SLICE_ARGS(failure));
        link_set_text(link.error, slice_of_string(text));
        link_store(&store->map, &link);
    }
}
