/*
 * A program as users wrote it for the headers of the first release, d64cdcb: every function,
 * struct, field and constant of include/kvapp that a program can use, with initialisers by name and
 * by place. It is compiled with today's headers, linked with today's library, and run:
 *
 *     program ADDRESS DIRECTORY
 *
 * serves the directory at the address, uses it as a client, and prints what is not as it was. This
 * file stays as it is. What a later release added is used in a file of its own: program.h.
 */
#include "program.h"

#include <kvapp/err.h>
#include <kvapp/raft.h>
#include <kvapp/reads.h>

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

static atomic_int wrong;

void complain(const char *file, int line, const char *condition)
{
    wrong++;
    (void)fprintf(stderr, "%s:%d: %s\n", file, line, condition);
}

/* ---- constants: programs have their numbers compiled in, store them, and switch over them ---- */

static void check_errors(void)
{
    static const struct {
        int err;
        int number;
        const char *name;
    } table[] = {
#define ERR(name, number) {KV_ERR_##name, number, #name}
        ERR(NO_MEMORY, -1),
        ERR(INVALID, -2),
        ERR(NOT_FOUND, -3),
        ERR(CONDITION, -4),
        ERR(KEY_EMPTY, -5),
        ERR(KEY_TOO_LARGE, -6),
        ERR(VALUE_TOO_LARGE, -7),
        ERR(COMMAND_UNKNOWN, -8),
        ERR(SESSION_UNKNOWN, -9),
        ERR(SEQUENCE_STALE, -10),
        ERR(NOT_LEADER, -11),
        ERR(NO_LEADER, -12),
        ERR(OUTCOME_UNKNOWN, -13),
        ERR(BUSY, -14),
        ERR(TIMEOUT, -15),
        ERR(CONNECTION, -16),
        ERR(ADDRESS, -17),
        ERR(FOREIGN, -18),
        ERR(MALFORMED, -19),
        ERR(INCOMPLETE, -20),
        ERR(CHECKSUM, -21),
        ERR(VERSION, -22),
        ERR(IO, -23),
        ERR(FULL, -24),
        ERR(DAMAGED, -25),
        ERR(LOCKED, -26),
        ERR(MISMATCH, -27),
        ERR(NOT_CACHED, -28),
        ERR(STOPPED, -29),
        ERR(NO_IDENTITY, -30),
        ERR(REMOVED, -31),
        ERR(DIVERGED, -32),
        ERR(REFUSED, -33),
        ERR(OUTDATED, -34),
        ERR(NOT_INTEGER, -35),
        ERR(NOT_FLOAT, -36),
        ERR(OVERFLOW, -37),
        ERR(REPLY_TOO_LARGE, -38),
        ERR(TOO_MUCH_WORK, -39),
#undef ERR
    };
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        EXPECT(table[i].err == table[i].number);
        EXPECT(strcmp(kvapp_err_name(table[i].err), table[i].name) == 0);
        EXPECT(kvapp_err_kind(table[i].err)[0] != '\0');
        EXPECT(kvapp_err_sentence(table[i].err)[0] != '\0');
    }
    int count = 0;
#define COUNT(code, number, kind, sentence) count += sizeof(kind) > 1 && sizeof(sentence) > 1;
    KV_ERR_TABLE(COUNT)
#undef COUNT
    EXPECT(count >= 39);
}

static void check_numbers(void)
{
    EXPECT(KVAPP_READS_DEFAULT == 0 && KVAPP_READS_LEADER == 1 && KVAPP_READS_LINEARIZABLE == 2);
    EXPECT(KVAPP_READS_LEASE == 3 && KVAPP_READS_STALE == 4 && KVAPP_READS_COUNT >= 5);
    EXPECT(KVAPP_ALWAYS == 0 && KVAPP_IF_ABSENT == 1 && KVAPP_IF_PRESENT == 2);
    EXPECT(KVAPP_IF_REVISION == 3);
    EXPECT(KVAPP_COMMAND_GUARD == 0 && KVAPP_COMMAND_PUT == 1 && KVAPP_COMMAND_DELETE == 2);
    EXPECT(KVAPP_COMMAND_ADD == 3 && KVAPP_COMMAND_APPEND == 4 && KVAPP_COMMAND_EXPIRE == 5);
    EXPECT(KVAPP_ADD_LEARNER == 0 && KVAPP_ADD_KEPT == 1 && KVAPP_PROMOTE == 2);
    EXPECT(KVAPP_REMOVE == 3 && KVAPP_MOVE == 4);
    EXPECT(KVAPP_GET == 0 && KVAPP_PUT == 1 && KVAPP_DELETE == 2);
    EXPECT(KVAPP_IO_AUTO == 0 && KVAPP_IO_URING == 1 && KVAPP_IO_PORTABLE == 2);
    EXPECT(KVAPP_LOG_ERROR == 0 && KVAPP_LOG_WARN == 1 && KVAPP_LOG_INFO == 2);
    EXPECT(KVAPP_LOG_DEBUG == 3);
    EXPECT(KVAPP_REDIS_FORWARD == 0 && KVAPP_REDIS_MOVED == 1 && KVAPP_REDIS_REFUSE == 2);
    EXPECT(RAFT_FOLLOWER == 0 && RAFT_PRE_CANDIDATE == 1 && RAFT_CANDIDATE == 2);
    EXPECT(RAFT_LEADER == 3 && RAFT_MEMBERS_MAX >= 9 && RAFT_ADDRESS_SIZE == 264);
}

/* ---- kvapp/raft.h: the library has no function of it, but its types may be used ---- */

static void check_raft_messages(void)
{
    const struct raft_message messages[] = {
        {.type = RAFT_VOTE_REQUEST,
         .from = 1,
         .to = 2,
         .term = 3,
         .vote_request = {.pre = true, .transfer = true, .last_index = 4, .last_term = 5}},
        {.type = RAFT_VOTE_RESPONSE, .vote_response = {.pre = true, .granted = true}},
        {.type = RAFT_APPEND_REQUEST,
         .append_request = {.prev_index = 1,
                            .prev_term = 2,
                            .commit_index = 3,
                            .read_round = 4,
                            .entry_count = 5,
                            .removal = false,
                            .run_count = 1,
                            .runs = {{.term = 6, .count = 5}}}},
        {.type = RAFT_APPEND_RESPONSE,
         .append_response = {.success = true,
                             .lost = false,
                             .prev_index = 1,
                             .match_index = 2,
                             .hint_index = 3,
                             .hint_term = 4,
                             .read_round = 5,
                             .promise_ms = 6}},
        {.type = RAFT_SNAPSHOT_REQUEST, .snapshot_request = {.index = 1, .term = 2}},
        {.type = RAFT_TIMEOUT_NOW},
    };
    EXPECT(messages[0].type == 0 && messages[1].type == 1 && messages[2].type == 2);
    EXPECT(messages[3].type == 3 && messages[4].type == 11 && messages[5].type == 14);
    EXPECT(RAFT_RUNS_MAX >= 16 && RAFT_MESSAGES_MAX >= 64 && RAFT_LEASE_PERCENT < 67);
}

static void check_raft_events(void)
{
    const struct raft_logged_membership logged = {
        .index = 1,
        .membership = {.count = 1,
                       .members = {{.id = 1,
                                    .voter = true,
                                    .voter_old = false,
                                    .keep_learner = false,
                                    .incarnation = 2,
                                    .address = "a:1"}},
                       .joint = false},
    };
    const struct raft_event events[] = {
        {.type = RAFT_TICKED, .now_ms = 1, .memberships = &logged, .membership_count = 1},
        {.type = RAFT_RECEIVED, .message = NULL},
        {.type = RAFT_PROPOSED, .propose_count = 1},
        {.type = RAFT_READ_ASKED, .read_tag = 1},
        {.type = RAFT_STORED, .ticket = 1},
        {.type = RAFT_COMPACTED, .compacted = {.snapshot_index = 2, .compacted_index = 1}},
        {.type = RAFT_SNAPSHOT_ENDED, .snapshot_ended = {.id = 1, .index = 2, .ok = true}},
        {.type = RAFT_INSTALLED, .installed = {.index = 1, .term = 1, .membership = NULL}},
        {.type = RAFT_MEMBERSHIP_PROPOSED, .membership = &logged.membership},
        {.type = RAFT_TRANSFER_ASKED, .transfer_to = 1},
        {.type = RAFT_STEP_DOWN_ASKED},
    };
    for (int i = 0; i < (int)(sizeof events / sizeof events[0]); i++) {
        EXPECT((int)events[i].type == i);
    }
}

static void check_raft_effects(void)
{
    static const struct raft_effects effects = {
        .store = {.flags = RAFT_STORE_VOTE | RAFT_STORE_TRUNCATE | RAFT_STORE_ENTRIES |
                           RAFT_STORE_NOOP | RAFT_STORE_RESET | RAFT_STORE_MEMBERSHIP,
                  .ticket = 1,
                  .term = 2,
                  .voted_for = 3,
                  .truncate_from = 4,
                  .reset_index = 5,
                  .reset_term = 6,
                  .append_first = 7,
                  .append_count = 8,
                  .membership = {.count = 0}},
        .message_count = 1,
        .messages = {{.type = RAFT_TIMEOUT_NOW}},
        .read_tag = 1,
        .read_index = 2,
        .snapshot_wanted = true,
        .snapshot_index = 3,
        .snapshot_term = 4,
        .commit_index = 5,
        .term = 6,
        .leader = 7,
        .role = RAFT_LEADER,
        .role_changed = true,
        .membership_changed = true,
        .removed = false,
        .repaired = false,
        .wake_ms = 8,
    };
    EXPECT(effects.store.flags == 63);
}

static void check_raft_start(void)
{
    static const struct raft_config config = {
        .id = 1,
        .membership = {.count = 0},
        .seed = 2,
        .heartbeat_ms = 3,
        .election_min_ms = 4,
        .election_max_ms = 5,
        .disk_stall_ms = 6,
        .lease = true,
        .window_appends = 7,
        .append_entries_max = 8,
        .uncommitted_max = 9,
        .fit = NULL,
        .fit_context = NULL,
        .trace = NULL,
    };
    static const struct raft_restored restored = {
        .term = 1,
        .voted_for = 2,
        .snapshot_index = 3,
        .snapshot_term = 4,
        .first_index = 5,
        .previous_term = 6,
        .runs = NULL,
        .run_count = 0,
        .snapshot_membership = NULL,
        .memberships = NULL,
        .membership_count = 0,
        .lost_until = 7,
        .lost_term = 8,
    };
    EXPECT(config.lease && restored.lost_term == 8);
}

/* ---- initialisers by place: new fields may only come behind the old ones ---- */

static bool begin(struct kvapp_backup *backup);
static bool piece(struct kvapp_backup *backup, const void *bytes, size_t size);
static void done(struct kvapp_request *request, const struct kvapp_reply *reply);
static void proposed(struct kvapp_proposal *proposal, int status, uint64_t revision);

static void check_places_of_client(void)
{
    const struct kvapp_client_options options = {"a:1", 2, 3,    4,     KVAPP_READS_STALE,
                                                 5,     6, true, false, NULL};
    EXPECT(options.timeout_ms == 2 && options.retries == 3 && options.backoff_ms == 4);
    EXPECT(options.reads == KVAPP_READS_STALE && options.nearest == 5);
    EXPECT(options.client_port_offset == 6 && options.portable_io && !options.no_session);
    EXPECT(options.cluster[0] == 'a' && options.share_loop_with == NULL);

    const struct kvapp_how how = {1, true, KVAPP_IF_REVISION, 2};
    EXPECT(how.ttl_ms == 1 && how.keep_ttl && how.only_if == KVAPP_IF_REVISION);
    EXPECT(how.revision == 2);

    const struct kvapp_command command = {KVAPP_COMMAND_ADD, "key", 3, "value", 5, -7,
                                          {8, 0, 0, 0}};
    EXPECT(command.kind == KVAPP_COMMAND_ADD && command.key_size == 3 && command.value_size == 5);
    EXPECT(memcmp(command.key, "key", 3) == 0 && memcmp(command.value, "value", 5) == 0);
    EXPECT(command.delta == -7 && command.how.ttl_ms == 8);
    const struct kvapp_batch batch = {&command, 1};
    EXPECT(batch.commands == &command && batch.count == 1);

    const struct kvapp_range range = {"s", 1, "en", 2, "pre", 3, 4, true};
    EXPECT(range.start_size == 1 && range.end_size == 2 && range.prefix_size == 3);
    EXPECT(*(const char *)range.start == 's' && *(const char *)range.end == 'e');
    EXPECT(*(const char *)range.prefix == 'p' && range.limit == 4 && range.values);

    const struct kvapp_edit edit = {KVAPP_MOVE, 2, "b:1"};
    EXPECT(edit.kind == KVAPP_MOVE && edit.id == 2 && edit.address[0] == 'b');
    const struct kvapp_change change = {&edit, 1, true, false};
    EXPECT(change.edits == &edit && change.edit_count == 1 && change.dry_run && !change.force);

    const struct kvapp_backup backup = {begin, piece, 1, 2};
    EXPECT(backup.begin == begin && backup.piece == piece && backup.index == 1 && backup.size == 2);
    const struct kvapp_request request = {
        KVAPP_PUT, KVAPP_READS_LEASE, "k", 1, "va", 2, done, &wrong, NULL};
    EXPECT(request.kind == KVAPP_PUT && request.reads == KVAPP_READS_LEASE);
    EXPECT(*(const char *)request.key == 'k' && *(const char *)request.value == 'v');
    EXPECT(request.key_size == 1 && request.value_size == 2 && request.done == done);
    EXPECT(request.context == &wrong && request.state == NULL);
}

static void check_places_of_node(void)
{
    const struct kvapp_timing timing = {"mine", 1, 2, 3, 4, 5, 6, true};
    EXPECT(timing.name[0] == 'm' && timing.event_loop_ms == 1 && timing.heartbeat_ms == 2);
    EXPECT(timing.election_min_ms == 3 && timing.election_max_ms == 4 && timing.paced);
    EXPECT(timing.network_delay_ms == 5 && timing.client_delay_ms == 6);
    const struct kvapp_proposal proposal = {proposed, &wrong};
    EXPECT(proposal.done == proposed && proposal.context == &wrong);

    /* Nobody fills it by place, since kvapp_node_options_init comes first. */
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    EXPECT(options.node_id == 0 && options.bind == NULL && options.listen == NULL);
    EXPECT(options.cluster == NULL && options.join == NULL && options.data_dir != NULL);
    EXPECT(options.client_port_offset == 1000 && options.io == KVAPP_IO_AUTO);
    EXPECT(strcmp(options.timing.name, "fast") == 0 && options.priority == 1);
    EXPECT(options.segment_size > 0 && options.cache_size > 0 && options.snapshot_entries > 0);
    EXPECT(options.snapshot_bytes > 0 && options.snapshot_rate > 0 && !options.handle_signals);
    EXPECT(options.redis_writes == KVAPP_REDIS_FORWARD && options.log == NULL);
    EXPECT(options.reads == KVAPP_READS_DEFAULT || options.reads == KVAPP_READS_LEADER);
    for (const char *const *mode = (const char *const[]){"fast", "debug", "demo", NULL};
         *mode != NULL; mode++) {
        EXPECT(kvapp_timing_mode(*mode, &options.timing) == 0);
    }
    EXPECT(kvapp_timing_mode("none", &options.timing) == KV_ERR_INVALID);
}

/* ---- a server inside the program ---- */

struct server {
    struct kvapp_node *node;
    struct kvapp_proposal proposal;
    atomic_bool ends;
    bool proposed;
    atomic_int lines;
};

static void log_line(void *context, enum kvapp_log_level level, const char *line)
{
    struct server *server = context;
    EXPECT(level <= KVAPP_LOG_INFO && line[0] != '\0');
    server->lines++;
}

static void proposed(struct kvapp_proposal *proposal, int status, uint64_t revision)
{
    struct server *server = proposal->context;
    EXPECT(status == 0 && revision > 0);
    server->proposed = true;
}

/* docs/PROTOCOL.md, "Commands": a put of "proposed", whose value is "1". */
static const char put[] = "\1\x18\0\0\x08\0\0\0proposed\1\0\0\0001";

static void look_in(const struct kvapp_node *node)
{
    uint64_t last = kvapp_node_last_index(node);
    EXPECT(kvapp_node_id(node) == 1 && kvapp_node_leader(node) == 1 && kvapp_node_term(node) > 0);
    EXPECT(kvapp_node_role(node) == RAFT_LEADER && kvapp_node_digest(node) != 0);
    EXPECT(kvapp_node_commit_index(node) <= last && kvapp_node_applied_index(node) <= last);
    EXPECT(kvapp_node_is_committed(node, 1) && !kvapp_node_is_committed(node, last + 1));
    struct kvapp_entry entry = {0};
    EXPECT(kvapp_node_entry(node, last + 1, &entry) == KV_ERR_NOT_FOUND);
    EXPECT(kvapp_node_entry(node, 1, &entry) == 0 && entry.index == 1 && entry.term > 0);
    EXPECT(entry.time_ms > 0 && entry.command_size == 0);
    EXPECT(kvapp_node_error(node) != NULL);
}

static void *serve(void *context)
{
    struct server *server = context;
    struct kvapp_node *node = server->node;
    int err = 0;
    while (err == 0 && kvapp_node_role(node) != RAFT_LEADER) {
        err = kvapp_node_step(node, 10);
    }
    server->proposal = (struct kvapp_proposal){.done = proposed, .context = server};
    EXPECT(kvapp_node_propose(node, put, sizeof put - 1, &server->proposal) == 0);
    while (err == 0 && !server->proposed) {
        err = kvapp_node_step(node, 10);
    }
    look_in(node);
    while (err == 0 && !server->ends) {
        err = kvapp_node_step(node, 10);
    }
    kvapp_node_stop(node);
    EXPECT(err == 0 && kvapp_node_run(node) == 0);
    kvapp_node_free(node);
    return NULL;
}

/* ---- a client of it ---- */

static void use_keys(struct kvapp_client *client)
{
    struct kvapp_reply reply;
    EXPECT(kvapp_put(client, "key", 3, "value", 5, &reply) == 0 && reply.revision > 0);
    uint64_t revision = reply.revision;
    EXPECT(kvapp_get(client, "key", 3, &reply) == 0 && reply.status == 0);
    EXPECT(reply.size == 5 && memcmp(reply.data, "value", 5) == 0 && reply.revision == revision);
    EXPECT(reply.age_ms == 0 && reply.applied_index == 0 && reply.session == 0);
    EXPECT(kvapp_put_if(client, "key", 3, "x", 1, revision + 1, &reply) == KV_ERR_CONDITION);
    EXPECT(kvapp_put_if(client, "key", 3, "x", 1, revision, &reply) == 0);
    const struct kvapp_how how = {.ttl_ms = 60000, .only_if = KVAPP_IF_ABSENT};
    EXPECT(kvapp_put_with(client, "key", 3, "y", 1, &how, &reply) == KV_ERR_CONDITION);
    EXPECT(kvapp_put_with(client, "short", 5, "y", 1, &how, &reply) == 0);
    EXPECT(kvapp_add(client, "sum", 3, -5, &reply) == 0 && (int64_t)reply.count == -5);
    EXPECT(kvapp_append(client, "key", 3, "yz", 2, &reply) == 0 && reply.count == 3);
    EXPECT(kvapp_expire(client, "key", 3, 60000, &reply) == 0 && reply.count == 1);
    struct kvapp_stat stat;
    EXPECT(kvapp_stat(client, "key", 3, &reply, &stat) == 0 && stat.created == revision);
    EXPECT(stat.revision > revision && stat.version == 4 && stat.size == 3);
    EXPECT(stat.ttl_ms > 0 && stat.ttl_ms <= 60000);
    EXPECT(kvapp_delete_if(client, "key", 3, revision, &reply) == KV_ERR_CONDITION);
    EXPECT(kvapp_delete(client, "key", 3, &reply) == 0);
    EXPECT(kvapp_get(client, "key", 3, &reply) == KV_ERR_NOT_FOUND);
    EXPECT(kvapp_outcome(client, 1, 1, &reply) == KV_ERR_SESSION_UNKNOWN);
    EXPECT(kvapp_cancel(client, 1, 1, &reply) == KV_ERR_SESSION_UNKNOWN && reply.sequence == 0);
}

static void use_ranges(struct kvapp_client *client)
{
    struct kvapp_reply reply;
    const struct kvapp_command commands[] = {
        {.kind = KVAPP_COMMAND_GUARD, .key = "r1", .key_size = 2, .how.only_if = KVAPP_IF_ABSENT},
        {.kind = KVAPP_COMMAND_PUT, .key = "r1", .key_size = 2, .value = "1", .value_size = 1},
        {.kind = KVAPP_COMMAND_ADD, .key = "r1", .key_size = 2, .delta = 1},
        {.kind = KVAPP_COMMAND_APPEND, .key = "r2", .key_size = 2, .value = "2", .value_size = 1},
        {.kind = KVAPP_COMMAND_EXPIRE, .key = "r2", .key_size = 2, .how = {.ttl_ms = 60000}},
        {.kind = KVAPP_COMMAND_DELETE, .key = "sum", .key_size = 3},
    };
    const struct kvapp_batch batch = {.commands = commands, .count = 6};
    EXPECT(kvapp_batch(client, &batch, &reply) == 0 && reply.count == 6);
    EXPECT(kvapp_batch(client, &batch, &reply) == KV_ERR_CONDITION);

    const struct kvapp_range range = {.prefix = "r", .prefix_size = 1, .limit = 1, .values = true};
    EXPECT(kvapp_list(client, &range, &reply) == 0 && reply.count == 1 && reply.more);
    size_t cursor = 0;
    struct kvapp_item item;
    EXPECT(kvapp_reply_next(&reply, true, &cursor, &item));
    EXPECT(item.key_size == 2 && memcmp(item.key, "r1", 2) == 0 && item.revision > 0);
    EXPECT(item.value_size == 1 && memcmp(item.value, "2", 1) == 0);
    EXPECT(!kvapp_reply_next(&reply, true, &cursor, &item));
    EXPECT(kvapp_delete_range(client, &range, &reply) == 0 && reply.count == 2);
}

static bool begin(struct kvapp_backup *backup)
{
    return backup->size > 0;
}

static bool piece(struct kvapp_backup *backup, const void *bytes, size_t size)
{
    return size > 0 && size <= backup->size && bytes != NULL;
}

static void use_cluster(struct kvapp_client *client, const char *address)
{
    struct kvapp_member at[9];
    size_t count = 0;
    EXPECT(kvapp_status(client, 5000, at, &count) == 0 && count == 1 && at[0].reachable);
    EXPECT(at[0].id == 1 && strcmp(at[0].address, address) == 0 && at[0].cluster_id != 0);
    EXPECT(strcmp(at[0].role, "leader") == 0 && at[0].term > 0 && at[0].leader == 1);
    EXPECT(at[0].commit_index > 0 && at[0].applied_index > 0 && at[0].last_index > 0);
    EXPECT(at[0].digest != 0 && at[0].key_count > 0 && at[0].uptime_ms > 0);
    EXPECT(at[0].log_writes > 0 && at[0].log_syncs > 0 && at[0].log_entries > 0);
    EXPECT(at[0].log_bytes > 0 && at[0].io_backend[0] != '\0' && at[0].version[0] != '\0');

    struct kvapp_peers peers;
    EXPECT(kvapp_members(client, &peers) == 0 && peers.answered == 1 && peers.leader == 1);
    EXPECT(peers.count == 1 && !peers.joint && peers.index < UINT64_MAX);
    EXPECT(peers.at[0].id == 1 && strcmp(peers.at[0].address, address) == 0 && peers.at[0].voter);
    EXPECT(!peers.at[0].voter_old && !peers.at[0].keep_learner && peers.at[0].connected);
    EXPECT(peers.at[0].priority == 1 && peers.at[0].match > 0);
    EXPECT(peers.at[0].incarnation < UINT64_MAX);

    const struct kvapp_edit edit = {.kind = KVAPP_ADD_KEPT, .id = 2, .address = "127.0.0.1:1"};
    const struct kvapp_change change = {.edits = &edit, .edit_count = 1, .dry_run = true};
    struct kvapp_change_result result;
    EXPECT(kvapp_change(client, &change, &result) == 0 && result.has_plan);
    EXPECT(result.peers.count == 1 && result.plan.wanted.count == 2 && !result.plan.joint);
    EXPECT(result.plan.before.count == 1 && result.plan.after.quorum == 1);
    EXPECT(result.plan.after.ready == 1);

    uint64_t number = 0;
    EXPECT(kvapp_transfer(client, 0, &number) != 0 && kvapp_client_error(client)[0] != '\0');
    EXPECT(kvapp_snapshot(client, address, &number) == 0 && number > 0);
    struct kvapp_backup backup = {.begin = begin, .piece = piece};
    EXPECT(kvapp_backup(client, &backup) == 0 && backup.index >= number && backup.size > 0);
    EXPECT(kvapp_client_leader(client) == 1);
}

static void done(struct kvapp_request *request, const struct kvapp_reply *reply)
{
    EXPECT(reply->status == 0);
    *(int *)request->context += 1;
}

static void use_requests(struct kvapp_client *client)
{
    int count = 0;
    struct kvapp_request request = {
        .kind = KVAPP_PUT,
        .key = "key",
        .key_size = 3,
        .value = "value",
        .value_size = 5,
        .done = done,
        .context = &count,
    };
    kvapp_submit(client, &request);
    while (count == 0) {
        EXPECT(kvapp_client_run(client, 100) == 0);
    }
}

static void use_client(const char *address)
{
    const struct kvapp_client_options options = {.cluster = address, .timeout_ms = 20000};
    struct kvapp_client *client;
    EXPECT(kvapp_client_new(&options, &client) == 0);
    use_keys(client);
    use_ranges(client);
    use_requests(client);
    use_cluster(client, address);
    kvapp_client_free(client);
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        return 2;
    }
    check_errors();
    check_numbers();
    check_raft_messages();
    check_raft_events();
    check_raft_effects();
    check_raft_start();
    check_places_of_client();
    check_places_of_node();
    check_places_bd824df();
    check_places_4b95f18();
    check_places_732657f8();
    check_places_e33d4c93();
    check_places_6c11fd36();
    check_places_e2670409();
    check_places_834378b9();

    struct server server = {.ends = false};
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    options.bind = argv[1];
    options.data_dir = argv[2];
    options.log = log_line;
    options.log_context = &server;
    options.log_level = KVAPP_LOG_INFO;
    set_options_bd824df(&options);
    set_options_4b95f18(&options);
    set_options_732657f8(&options);
    set_options_e33d4c93(&options);
    set_options_6c11fd36(&options);
    char error[512];
    pthread_t thread;
    if (kvapp_node_new(&options, error, sizeof error, &server.node) != 0 ||
        pthread_create(&thread, NULL, serve, &server) != 0) {
        (void)fprintf(stderr, "no server: %s\n", error);
        return 1;
    }
    use_client(argv[1]);
    use_client_bd824df(argv[1]);
    use_client_4b95f18(argv[1]);
    use_client_732657f8(argv[1]);
    use_client_e33d4c93(argv[1]);
    use_client_e2670409(argv[1]);
    use_client_834378b9(argv[1]);
    server.ends = true;
    (void)pthread_join(thread, NULL);
    EXPECT(server.lines > 0);
    return wrong == 0 ? 0 : 1;
}
