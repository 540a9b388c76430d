#include "server/connections/audit.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/secret.h"
#include "base/utf8.h"
#include "server/connections/front.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/encoding/reply_value.h"
#include "store/records/trust.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

/* A request that will be recorded when it ends. */
struct expected_end {
    struct hash_node node;
    const struct client_connection *connection;
    uint64_t request_id;
    bool is_batch;
    /* For each event: the place of its command in the batch u32, and its record as far as it is
     * known, sized. */
    struct buf events;
};

/* ---- records ---- */

static void put_time(const struct front *front, struct buf *record)
{
    const uint64_t now_ms = io_wall_ms(front->io);
    const time_t seconds = (time_t)(now_ms / 1000);
    char text[32];
    struct tm parts;
    (void)gmtime_r(&seconds, &parts);
    (void)strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &parts);
    buf_print(record, "{\"time\": \"%s.%03uZ\"", text, (unsigned)(now_ms % 1000));
}

struct buf *audit_begin_own(const struct front *front, const char *event)
{
    if (front->options->audit == NULL) {
        return NULL;
    }
    struct buf *record = memory_new(1, sizeof *record);

    put_time(front, record);
    if (front->options->has_shard) {
        audit_number(record, "shard", front->options->shard);
    }
    audit_number(record, "node", front->config->id);
    audit_text(record, "event", slice_of_string(event));
    return record;
}

struct buf *audit_begin(const struct client_connection *connection, const char *event)
{
    struct buf *record = audit_begin_own(connection->front, event);
    if (record == NULL) {
        return NULL;
    }
    audit_text(record, "address", slice_of_string(connection_peer(connection).text));
    if (connection->user != NULL) {
        audit_text(record, "user", slice_of_string(connection->user));
    }
    if (connection->console.is_active) {
        audit_text(record, "via", slice_of_string("console"));
    }
    return record;
}

void audit_text(struct buf *record, const char *name, struct slice text)
{
    if (record != NULL) {
        buf_print(record, ", \"%s\": ", name);
        utf8_put_json_string(text, record);
    }
}

void audit_number(struct buf *record, const char *name, uint64_t number)
{
    if (record != NULL) {
        buf_print(record, ", \"%s\": %" PRIu64, name, number);
    }
}

void audit_end(const struct client_connection *connection, struct buf *record)
{
    audit_end_own(connection->front, record);
}

void audit_end_own(const struct front *front, struct buf *record)
{
    if (record != NULL) {
        const struct kvapp_node_options *options = front->options;
        buf_append(record, "}", 2); /* with the NUL */
        options->audit(options->audit_context, (const char *)record->data);
        buf_done(record);
        free(record);
    }
}

void audit_refusal(const struct client_connection *connection, const char *kind, struct slice name)
{
    struct buf *record = audit_begin(connection, "refusal");
    audit_text(record, "kind", slice_of_string(kind));
    audit_text(record, "name", name);
    audit_end(connection, record);
}

void audit_option(const struct client_connection *connection, struct slice name, struct slice value,
                  int status)
{
    struct buf *record = audit_begin(connection, "option");
    audit_text(record, "name", name);
    audit_text(record, "value",
               secret_is_setting(name, value) ? slice_of_string("(redacted)") : value);
    if (status != 0) {
        audit_text(record, "error", slice_of_string(kvapp_err_sentence(status)));
    }
    audit_end(connection, record);
}

/* ---- requests ---- */

static uint64_t hash_of(const struct client_connection *connection, uint64_t request_id)
{
    const uint64_t parts[] = {(uint64_t)(uintptr_t)connection, request_id};
    return hash_bytes(parts, sizeof parts);
}

static struct expected_end *find(const struct client_connection *connection, uint64_t request_id)
{
    const struct hash_table *table = &connection->front->audit.expected;
    struct hash_node *at = hash_table_find(table, hash_of(connection, request_id));
    for (; at != NULL; at = hash_node_next(at)) {
        struct expected_end *found = CONTAINER_OF(at, struct expected_end, node);
        if (found->connection == connection && found->request_id == request_id) {
            return found;
        }
    }
    return NULL;
}

static void emit_pending(const struct client_connection *connection, const struct buf *record)
{
    struct buf *copy = memory_new(1, sizeof *copy);
    buf_append_slice(copy, buf_slice(record));
    buf_print(copy, ", \"pending\": true");
    audit_end(connection, copy);
}

/* Keeps the record until the request ends. `place` is that of its command in the batch. `is_call`:
 * the reply has the form of store/encoding/reply_value.h. */
static void expect(struct client_connection *connection, const struct request *request,
                   uint32_t place, bool is_call, struct buf *record)
{
    struct expected_end *end = find(connection, request->id);
    if (connection->console.is_active) {
        emit_pending(connection, record);
    }
    if (end == NULL) {
        end = memory_new(1, sizeof *end);
        end->connection = connection;
        end->request_id = request->id;
        hash_table_insert(&connection->front->audit.expected, &end->node,
                          hash_of(connection, request->id));
    }
    buf_put_u32(&end->events, place);
    buf_put_u8(&end->events, is_call);
    buf_put_sized(&end->events, buf_slice(record));
    buf_done(record);
    free(record);
}

static const char *recorded_prefixes(const struct client_connection *connection)
{
    return connection->console.is_active ? "*" : connection->front->config->audit_keys;
}

/* Whether one of the prefixes, which have commas between them, is that of the key. A "*" behind a
 * prefix is what people know from patterns. */
static bool is_recorded(const char *prefixes, struct slice key)
{
    while (*prefixes != '\0') {
        const size_t size = strcspn(prefixes, ",");
        const size_t kept = size > 0 && prefixes[size - 1] == '*' ? size - 1 : size;
        if (size > 0 && slice_has_prefix(key, slice_of(prefixes, kept))) {
            return true;
        }
        prefixes += size + (prefixes[size] == ',');
    }
    return false;
}

static struct buf *begin_write(const struct client_connection *connection, const char *command,
                               uint8_t database)
{
    struct buf *record = audit_begin(connection, "write");
    audit_text(record, "command", slice_of_string(command));
    if (database == ALL_DATABASES) {
        audit_text(record, "database", slice_of_string("all"));
    } else {
        audit_number(record, "database", database);
    }
    return record;
}

static void expect_key(struct client_connection *connection, const struct request *request,
                       const struct command *command, uint32_t place, struct slice key)
{
    struct buf *record = begin_write(connection, command_name(command), command->database);
    if (key.data != NULL) {
        audit_text(record, "key", key);
    }
    if (command->end.size > 0) {
        audit_text(record, "end", command->end);
    }
    if (command->prefix.size > 0) {
        audit_text(record, "prefix", command->prefix);
    }
    expect(connection, request, place, command_is_call(command->operation), record);
}

/* A change of users names them behind the subcommand: one, or for DELUSER perhaps several. */
static void expect_users(struct client_connection *connection, const struct request *request,
                         const struct command *command, uint32_t place)
{
    const bool has_rules = command_has(command, ROW_HAS_RULES);
    struct reader arguments = reader_of(command->arguments);
    const bool is_subcommand = strchr(command_name(command), '|') != NULL;
    const bool has_action = command->number == TRUST_NUMBER;
    const struct slice action =
        is_subcommand || has_action ? reader_sized(&arguments) : slice_of(NULL, 0);
    const bool has_many = (is_subcommand && !has_rules) || slice_is_word(action, "revoke");
    do {
        struct buf *record = audit_begin(connection, "user");
        audit_text(record, "command", slice_of_string(command_name(command)));
        if (has_action) {
            audit_text(record, "action", action);
        }
        audit_text(record, "name", reader_sized(&arguments));
        expect(connection, request, place, true, record);
    } while (has_many && arguments.left > 0);
}

static void expect_command(struct client_connection *connection, const struct request *request,
                           const struct command *command, uint32_t place)
{
    const char *prefixes = recorded_prefixes(connection);
    /* These may delete recorded keys without naming them. */
    if (prefixes[0] != '\0' && command_has_trait(command, DELETES_UNNAMED)) {
        expect_key(connection, request, command, place, command->key);
        return;
    }
    if (command_has(command, ROW_CHANGES_USERS)) {
        expect_users(connection, request, command, place);
        return;
    }
    struct command_keys keys;
    struct slice key;
    bool has_keys = false;
    for (command_keys_begin(&keys, command); command_keys_next(&keys, &key); has_keys = true) {
        if (is_recorded(prefixes, key)) {
            expect_key(connection, request, command, place, key);
        }
    }
    if (!has_keys && connection->console.is_active) {
        expect_key(connection, request, command, place, slice_of(NULL, 0));
    }
}

static void expect_batch_reply(const struct client_connection *connection,
                               const struct request *request)
{
    struct expected_end *end = find(connection, request->id);
    if (end != NULL) {
        end->is_batch = true;
    }
}

void audit_expect_write(struct client_connection *connection, const struct request *request,
                        uint32_t part, struct slice bytes)
{
    struct command command;
    if (connection->front->options->audit == NULL || command_decode(bytes, &command) != 0 ||
        !operation_is_write(command.operation)) {
        return;
    }
    struct command_iterator commands = command_iterator_of(&command);
    struct command one;
    for (uint32_t place = 0; command_next(&commands, &one); place++) {
        if (operation_is_write(one.operation)) {
            expect_command(connection, request, &one, part == AUDIT_WHOLE ? place : part);
        }
    }
    if (operation_is_batch(command.operation) || part != AUDIT_WHOLE) {
        expect_batch_reply(connection, request);
    }
}

void audit_expect_key(struct client_connection *connection, const struct request *request,
                      uint32_t part, const char *command, uint8_t database, struct slice key)
{
    const struct front *front = connection->front;
    if (front->options->audit != NULL && is_recorded(recorded_prefixes(connection), key)) {
        struct buf *record = begin_write(connection, command, database);
        if (key.data != NULL) {
            audit_text(record, "key", key);
        }
        expect(connection, request, part == AUDIT_WHOLE ? 0 : part, false, record);
        if (part != AUDIT_WHOLE) {
            expect_batch_reply(connection, request);
        }
    }
}

void audit_expect_range(struct client_connection *connection, const struct request *request,
                        const char *command, struct slice key, struct slice end)
{
    const char *prefixes = recorded_prefixes(connection);
    if (end.size > 0 ? prefixes[0] != '\0' : is_recorded(prefixes, key)) {
        struct buf *record = audit_begin(connection, "write");
        audit_text(record, "command", slice_of_string(command));
        audit_text(record, "key", key);
        if (end.size > 0) {
            audit_text(record, "end", end);
        }
        expect(connection, request, 0, false, record);
    }
}

void audit_expect_user(struct client_connection *connection, const struct request *request,
                       const char *command, struct slice name)
{
    struct buf *record = audit_begin(connection, "user");
    audit_text(record, "command", slice_of_string(command));
    audit_text(record, "name", name);
    expect(connection, request, 0, false, record);
}

static void put_edits(const struct admin_request *admin, struct buf *record)
{
    static const char *const names[] = {[EDIT_ADD_LEARNER] = "add",
                                        [EDIT_ADD_KEPT] = "add as a learner",
                                        [EDIT_PROMOTE] = "promote",
                                        [EDIT_REMOVE] = "remove",
                                        [EDIT_MOVE] = "move"};
    struct buf text = {0};
    for (size_t i = 0; i < admin->edit_count; i++) {
        const struct membership_edit *edit = &admin->edits[i];
        buf_print(&text, "%s%s %" PRIu64 "%s%s", i == 0 ? "" : ", ", names[edit->operation],
                  edit->id, edit->address[0] == '\0' ? "" : " at ", edit->address);
    }
    audit_text(record, "change", buf_slice(&text));
    buf_done(&text);
}

void audit_expect_admin(struct client_connection *connection, const struct request *request,
                        const struct admin_request *admin)
{
    static const char *const events[ADMIN_VERB_COUNT] = {[ADMIN_CHANGE] = "members",
                                                         [ADMIN_TRANSFER] = "transfer",
                                                         [ADMIN_SNAPSHOT] = "snapshot",
                                                         [ADMIN_UPGRADE] = "upgrade",
                                                         [ADMIN_VOID] = "void"};
    if (connection->front->options->audit == NULL || admin->dry_run ||
        events[admin->verb] == NULL) {
        return;
    }
    struct buf *record = audit_begin(connection, events[admin->verb]);
    if (admin->verb == ADMIN_CHANGE) {
        put_edits(admin, record);
    } else if (admin->verb == ADMIN_TRANSFER && admin->target != 0) {
        audit_number(record, "to", admin->target);
    } else if (admin->verb == ADMIN_VOID) {
        audit_number(record, "entry", admin->target);
    }
    expect(connection, request, 0, false, record);
}

/* The error of ACL SETUSER quotes the failed rule, which may be the hash of a password. */
static void put_error(struct buf *record, struct slice error)
{
    static const char quoted[] = "ERR Error in ACL SETUSER modifier '!";
    if (slice_has_prefix(error, slice_of_string(quoted))) {
        error = slice_of_string("ERR the password to remove is not one of the user's passwords");
    }
    audit_text(record, "error", error);
}

static void put_outcome(struct buf *record, const struct reply *reply, bool is_call)
{
    struct reader values = reader_of(reply->data);
    struct reply_value value;
    if (is_call && reply->status == 0 && values.left > 0 && reply_value_next(&values, &value) &&
        value.kind == VALUE_ERROR) {
        put_error(record, value.bytes);
    } else if (reply->status == 0) {
        audit_number(record, "revision", reply->revision);
    } else {
        audit_text(record, "error", slice_of_string(kvapp_err_sentence(reply->status)));
    }
}

/* The replies to a batch, which are read in order. */
struct batch_replies {
    struct reader reader;
    uint32_t count;    /* that were read, */
    struct slice last; /* and the last of them */
};

/*
 * Returns the reply to one command. A batch has a reply for each of its commands, but fewer if it
 * ended early; a batch of a session has only one for all. Returns false for a command that changed
 * nothing: its condition did not hold, or it was not executed.
 */
static bool reply_at(const struct reply *all, bool is_batch, uint32_t place,
                     struct batch_replies *replies, struct reply *ret_reply)
{
    *ret_reply = *all;
    if (is_batch && all->status == 0 && all->data.size > 0) {
        for (; replies->count <= place; replies->count++) {
            replies->last = reader_sized(&replies->reader);
        }
        if (reply_decode(replies->last, ret_reply) != 0) {
            return false;
        }
        /* A command that ran on the leader's fork takes its revision from the log entry. */
        ret_reply->revision = larger(ret_reply->revision, all->revision);
    }
    return ret_reply->status != KV_ERR_CONDITION && ret_reply->status != KV_ERR_NOT_FOUND;
}

void audit_ended(struct client_connection *connection, const struct request *request,
                 const struct result *result)
{
    struct audit *audit = &connection->front->audit;
    struct expected_end *end = audit->expected.count == 0 ? NULL : find(connection, request->id);
    if (end == NULL) {
        return;
    }
    struct reader events = reader_of(buf_slice(&end->events));
    struct batch_replies replies = {.reader = reader_of(result->reply.data)};
    while (events.left > 0) {
        const uint32_t place = reader_u32(&events);
        const bool is_call = reader_u8(&events) != 0;
        struct buf *record = memory_new(1, sizeof *record);
        struct reply reply;
        buf_append_slice(record, reader_sized(&events));
        if (result->admin != NULL) {
            reply =
                (struct reply){.status = result->admin->status, .revision = result->admin->index};
        } else if (!reply_at(&result->reply, end->is_batch, place, &replies, &reply)) {
            buf_done(record);
            free(record);
            continue;
        }
        put_outcome(record, &reply, is_call);
        audit_end(connection, record);
    }
    hash_table_remove(&audit->expected, &end->node);
    buf_done(&end->events);
    free(end);
}

void audit_done(struct audit *audit)
{
    CHECK(audit->expected.count == 0); /* Every request has ended. */
    hash_table_done(&audit->expected);
}
