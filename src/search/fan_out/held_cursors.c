/*
 * A large cursor across shards has only stubs at its coordinator, and one member of each shard
 * holds their values: search/state/aggregate/row_stubs.c. A held cursor belongs first to the query
 * that has received its part, and then to the coordinator's cursor. Its owner releases it.
 */
#include "search/fan_out/fan_out.h"

#include "base/feature_level.h"
#include "base/number.h"
#include "cluster/node.h"
#include "search/state/index/engine.h"
#include "search/state/merge/search_parts.h"
#include "store/commands/call.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- FT.CURSOR ---- */

bool command_uses_cursor(const struct command *command)
{
    return command->operation == OPERATION_READ_CALL && command_has_trait(command, READS_CURSOR);
}

uint64_t command_cursor_id(const struct command *command)
{
    if (!command_uses_cursor(command)) {
        return 0;
    }
    struct reader arguments = reader_of(command->arguments);
    uint64_t id;
    (void)reader_sized(&arguments);
    (void)reader_sized(&arguments);
    return number_parse_digits(reader_sized(&arguments), &id) ? id : 0;
}

struct command command_read_cursor(struct command aggregate, uint64_t id, struct buf *arguments)
{
    struct reader words = reader_of(aggregate.arguments);
    char text[sizeof "18446744073709551615"];
    (void)snprintf(text, sizeof text, "%" PRIu64, id);
    buf_put_sized(arguments, slice_of_string("READ"));
    buf_put_sized(arguments, reader_sized(&words));
    buf_put_sized(arguments, slice_of_string(text));
    aggregate.number = command_row_named(slice_of_string("ft.cursor"))->number;
    aggregate.arguments = buf_slice(arguments);
    return aggregate;
}

/* ---- this server's cursors ---- */

struct remote_values *held_cursors_find(const struct shard_server *server, uint64_t id)
{
    const struct search_engine *engine = node_search(server->host.node);
    return engine == NULL || id == 0 ? NULL : cursors_find_remote(engine->cursors, id);
}

bool held_cursors_serve(struct shards *shards, const struct command *command)
{
    return held_cursors_find(server_of(shards), command_cursor_id(command)) != NULL;
}

void held_cursors_abandon(const struct shard_server *server, uint64_t id)
{
    const struct search_engine *engine = node_search(server->host.node);
    if (engine != NULL) {
        cursors_abandon(engine->cursors, id);
        node_wake(server->host.node);
    }
}

/* ---- those of other servers ---- */

struct link *held_cursors_link(const struct shard_server *server, size_t shard, uint64_t member)
{
    EACH_LINK (server, link) {
        if (link->shard == shard && link->has_status && link->status.from == member &&
            link->level >= LEVEL_SEARCH_STUBS && links_find(server, link->number) != NULL) {
            return link;
        }
    }
    return NULL;
}

void held_cursors_release(const struct shard_server *server, struct held_cursor held)
{
    if (held.id == 0) {
        return;
    }
    if (held.member == 0) {
        held_cursors_abandon(server, held.id);
        return;
    }
    struct link *link = held_cursors_link(server, held.shard, held.member);
    if (link != NULL) {
        shard_query_encode(&(struct shard_query){.tag = HELD_CURSOR_TAG | held.id},
                           link_begin_message(link));
        link_end_message(link);
    }
}

void held_cursors_step(const struct shard_server *server)
{
    const struct search_engine *engine = node_search(server->host.node);
    for (struct held_cursor held;
         engine != NULL && cursors_take_released(engine->cursors, &held);) {
        held_cursors_release(server, held);
    }
}
