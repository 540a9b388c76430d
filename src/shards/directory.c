/*
 * Keeps a server's directory current, and decides from it whether the shard serves. A server uses
 * newer rows as soon as it hears of them, since their shards have committed them. The leader also
 * logs them, so that a restarted server finds the other shards at their present addresses.
 */
#include "shards/internal.h"

#include "base/fixed_text.h"
#include "base/mutation.h"
#include "shards/proxy/proxy.h"
#include "store/commands/call.h"
#include "store/records/settings.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define ASSEMBLE "run `kvapp client shard assemble`"

/* ---- whether the shard serves ---- */

__attribute__((format(printf, 3, 4))) static void
set_obstacle(struct shard_server *server, bool is_brief, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(server->obstacle, sizeof server->obstacle, format, arguments);
    va_end(arguments);
    server->shared.obstacle = server->obstacle;
    server->shared.is_obstacle_brief = is_brief;
}

static void judge(struct shard_server *server)
{
    struct shards *shards = &server->shared;
    const unsigned number = shards->number;
    const bool had_obstacle = shards->obstacle != NULL;
    const struct shard_row *row =
        shards->directory == NULL ? NULL : &shards->directory->rows[number];
    if (row == NULL && !view_freshness(server->host.node).is_replayed) {
        set_obstacle(server, true, "%s", replay_sentence);
    } else if (server->data_number != number && server->is_splitting) {
        set_obstacle(server, true,
                     "this server is copying shard %u, and serves as shard %u when the split ends",
                     server->data_number, number);
    } else if (row == NULL && !view_lag(server->host.node).is_caught_up) {
        /* A member that is new or has been down may only lack the entry that assembled its shard.
         */
        set_obstacle(server, true, "this server has not caught up with a leader of shard %u",
                     number);
    } else if (server->data_number != number) {
        set_obstacle(server, false,
                     "this server has the data of shard %u, but was started with --shard %u: "
                     "correct its options",
                     server->data_number, number);
    } else if (row == NULL) {
        set_obstacle(server, false, "shard %u %s, and serves no keys until you " ASSEMBLE, number,
                     server->records_digest == 0 ? "is new" : "was restored or recovered");
    } else if (shard_is_replaced(server) && !MUTATION(serve_when_replaced)) {
        set_obstacle(server, false,
                     "another cluster has replaced this one as shard %u: stop these servers",
                     number);
    } else if (server->users.complete < row->users_min) {
        set_obstacle(server, true, "shard %u is waiting for the users of the other shards", number);
    } else {
        shards->obstacle = NULL;
    }
    if (had_obstacle && shards->obstacle == NULL) {
        TRACE(server->host.trace, TRACE_INFO, "serving as shard %u of %zu", number,
              shards->directory->count);
    } else if (!had_obstacle && shards->obstacle != NULL) {
        TRACE(server->host.trace, TRACE_WARN, "%s", shards->obstacle);
    }
}

void directory_refuse(const struct shards *shards, const struct request *request)
{
    const struct result result = {
        .reply.status = shards->is_obstacle_brief ? KV_ERR_BUSY : KV_ERR_REFUSED,
        .sentence = shards->obstacle,
        .is_shard_down = !shards->is_obstacle_brief,
    };
    request_finish(request, &result);
}

/* ---- the replicated records ---- */

/* Merges another directory into the server's. Returns whether that has changed. */
static bool learn(struct shard_server *server, const struct shard_directory *other)
{
    struct shards *shards = &server->shared;
    const size_t count = shards->directory->count;
    const bool has_changed = shard_directory_merge(shards->directory, other);
    for (size_t shard = count; shard < shards->directory->count; shard++) {
        const struct shard_row *row = &shards->directory->rows[shard];
        TRACE(server->host.trace, TRACE_INFO, "shard %zu has taken %u slots of shard %" PRIu32,
              shard, shard_directory_count_slots(shards->directory, (unsigned)shard), row->parent);
        shards->slot_losses += row->parent == shards->number;
    }
    return has_changed;
}

/* Takes over the directory of the state. */
static void take_stored(struct shard_server *server, struct shard_directory *stored)
{
    struct shards *shards = &server->shared;
    struct shard_directory *known = shards->directory;
    const bool is_related = known != NULL && shard_directory_is_related(known, stored);
    const bool has_changed = !is_related || learn(server, stored);
    server->is_directory_stored = !is_related || !shard_directory_merge(stored, known);
    server->directory_version += has_changed;
    /* A lagging server may apply a whole first split in one turn. */
    shards->slot_losses += !is_related && stored->count > 1;
    shards->directory = stored;
    free(known);
}

static void read_records(struct shard_server *server, const struct map *map)
{
    struct shards *shards = &server->shared;
    const struct shard_own own = shard_stored_own(map);
    struct shard_directory *stored = shard_directory_decode(shard_stored_directory(map));
    const struct shard_row *row = &stored->rows[own.number];
    /* A replaced cluster keeps its directory. One that was restored must not use its old one. */
    const bool is_assembled =
        row->cluster_id == view_of(server->host.node).cluster_id || row->identity != own.identity;
    server->records_digest = map_items_digest(map, SHARDS_DATABASE);
    server->identity = own.identity;
    server->users = shard_users_version(map);
    server->users.cursor = slice_of(NULL, 0);
    server->data_number = own.number;
    server->is_splitting = map->shard.phase != SPLIT_NONE;
    shards->is_sharded = true;
    if (is_assembled && own.number == shards->number) {
        take_stored(server, stored);
    } else {
        free(stored);
    }
    server->has_news = true;
}

/* The first split of a cluster was cancelled, or this server has not applied it yet. */
static void forget_records(struct shard_server *server)
{
    struct shards *shards = &server->shared;
    free(shards->directory);
    shards->directory = NULL;
    shards->obstacle = NULL;
    shards->is_sharded = server->host.options->has_shard;
    server->records_digest = 0;
    server->is_splitting = false;
    server->users = (struct users_version){0};
    proxy_forget_shards(server);
}

void shards_expect_split(struct shards *shards)
{
    shards->is_sharded = true;
    set_obstacle(server_of(shards), true, "%s", replay_sentence);
}

void directory_read(struct shard_server *server, const struct map *map)
{
    if (map->shard.is_set && map_items_digest(map, SHARDS_DATABASE) != server->records_digest) {
        read_records(server, map);
    } else if (!map->shard.is_set &&
               (server->records_digest != 0 || (!server->host.options->has_shard &&
                                                view_freshness(server->host.node).is_replayed))) {
        forget_records(server);
    }
    if (server->shared.is_sharded) {
        judge(server);
    }
}

/* ---- other shards ---- */

void directory_tell(struct link *link)
{
    const struct shard_server *server = link->server;
    if (link->told_directory == server->directory_version) {
        return;
    }
    struct buf bytes = {0};
    shard_directory_encode(server->shared.directory, &bytes);
    shard_directory_notice_encode(&(struct shard_directory_notice){buf_slice(&bytes)},
                                  link_begin_message(link));
    link_end_message(link);
    link->told_directory = server->directory_version;
    buf_done(&bytes);
}

int directory_received(struct link *link, struct slice payload)
{
    struct shard_server *server = link->server;
    struct shard_directory_notice notice;
    struct shard_directory *other = shard_directory_notice_decode(payload, &notice) == 0
                                        ? shard_directory_decode(notice.directory)
                                        : NULL;
    const bool is_related =
        other != NULL && shard_directory_is_related(server->shared.directory, other);
    if (is_related && learn(server, other)) {
        server->is_directory_stored = false;
        server->directory_version++;
        judge(server);
        shard_server_wake(server);
    }
    free(other);
    return is_related ? 0 : KV_ERR_MALFORMED;
}

/* ---- the leader ---- */

void directory_submit(struct caller *caller, struct buf *arguments, bool is_exact)
{
    struct command call = command_call(call_row(SHARD_NUMBER), 0, buf_slice(arguments));
    call.last = is_exact ? SHARED_IS_EXACT
                         : sets_newest_settings(call_row(SHARD_NUMBER), reader_of(call.arguments));
    submit_own((struct request){.caller = caller}, &call);
    buf_done(arguments);
}

static void on_logged(struct caller *caller, const struct request *request,
                      const struct result *result)
{
    struct shard_server *server = CONTAINER_OF(caller, struct shard_server, directory_caller);
    (void)request;
    (void)result; /* After a failure, a later look finds the same difference. */
    server->is_logging_directory = false;
    server->directory_retry_ms = shard_now_ms(server) + shard_heartbeat_ms(server);
}

/* Gives the row this shard's present members. Returns whether they differ. */
static bool update_members(const struct shard_server *server, struct shard_row *row)
{
    const struct members members = view_members(server->host.node);
    const uint32_t offset = server->host.config->client_port_offset;
    /* The first revision shows `shard assemble` that the shard has run. */
    bool differs = row->revision == 0 || row->member_count != members.count ||
                   row->client_port_offset != offset;
    row->member_count = members.count;
    row->client_port_offset = offset;
    for (size_t i = 0; i < members.count; i++) {
        const struct member_view *member = &members.at[i];
        struct shard_member *listed = &row->members[i];
        differs |= listed->id != member->id || listed->is_witness != member->is_witness ||
                   strcmp(listed->address, member->address) != 0;
        listed->id = member->id;
        listed->is_witness = member->is_witness;
        text_copy(listed->address, sizeof listed->address, slice_of_string(member->address));
    }
    row->revision += differs;
    return differs;
}

void directory_step(struct shard_server *server)
{
    struct shard_directory *directory = server->shared.directory;
    if (!view_is_leader(server->host.node) || server->is_logging_directory ||
        shard_now_ms(server) < server->directory_retry_ms) {
        return;
    }
    /* The changed row is only a proposal until it is applied. */
    struct shard_row *own = &directory->rows[server->shared.number];
    const struct shard_row known = *own;
    const bool is_due =
        (!shard_is_replaced(server) && update_members(server, own)) || !server->is_directory_stored;
    struct buf bytes = {0};
    if (is_due) {
        shard_directory_encode(directory, &bytes);
    }
    *own = known;
    if (is_due) {
        struct buf arguments = {0};
        buf_put_sized(&arguments, slice_of_string("merge"));
        buf_put_sized(&arguments, buf_slice(&bytes));
        server->is_logging_directory = true;
        directory_submit(&server->directory_caller, &arguments, false);
    }
    buf_done(&bytes);
}

void directory_init(struct shard_server *server)
{
    const struct kvapp_node_options *options = server->host.options;
    caller_init(&server->directory_caller, server->host.node, on_logged);
    server->directory_caller.has_many_clients = true;
    server->directory_caller.needs_no_login = true;
    server->shared.is_sharded = options->has_shard;
    server->shared.number = server->data_number = options->has_shard ? options->shard : 0;
    if (options->has_shard) {
        set_obstacle(server, true, "%s", replay_sentence);
    }
}
