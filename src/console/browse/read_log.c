/*
 * The key browser's records in the audit log. Live views repeat their requests every few seconds,
 * so a record is left out if the same one was written in the last minute: same client host, same
 * user, same content.
 */
#include "console/browse/query.h"

#include "base/memory.h"
#include "console/site.h"
#include "io/address.h"
#include "server/connections/front.h"
#include "store/users/user.h"

enum {
    REPEAT_MS = 60 * 1000,
    RECORDS_MAX = 256, /* Beyond that the oldest is forgotten, and so may be written again early. */
};

/* A ring of the newest records. They are identified by SHA-256, so that a viewer cannot hide a read
 * by a collision. */
struct recent_reads {
    struct {
        char hash[PASSWORD_HASH_SIZE + 1];
        uint64_t until_ms;
    } records[RECORDS_MAX];
    size_t next;
};

/* Returns whether the record is new, and remembers it if so. */
static bool is_new(struct front *front, struct slice identity)
{
    if (front->console->recent_reads == NULL) {
        front->console->recent_reads = memory_new(1, sizeof *front->console->recent_reads);
    }
    struct recent_reads *recent = front->console->recent_reads;
    const uint64_t now_ms = front_now_ms(front);
    char hash[PASSWORD_HASH_SIZE + 1];
    password_hash(identity, hash);
    for (size_t i = 0; i < RECORDS_MAX; i++) {
        if (now_ms < recent->records[i].until_ms && strcmp(recent->records[i].hash, hash) == 0) {
            return false;
        }
    }
    memcpy(recent->records[recent->next].hash, hash, sizeof hash);
    recent->records[recent->next].until_ms = now_ms + REPEAT_MS;
    recent->next = (recent->next + 1) % RECORDS_MAX;
    return true;
}

/* Writes a record with these fields, unless it is a repetition. Frees the fields. */
static void write_once(const struct viewer *viewer, const char *event, struct buf *fields)
{
    struct client_connection *connection = viewer->connection;
    if (connection->front->options->audit != NULL) {
        char peer[ADDRESS_SIZE_MAX];
        char host[ADDRESS_SIZE_MAX] = "";
        char port[PORT_TEXT_SIZE_MAX];
        struct buf identity = {0};
        io_stream_peer(connection->stream, peer);
        (void)address_split(peer, host, port);
        buf_put_sized(&identity, slice_of_string(host));
        buf_put_sized(&identity, slice_of_string(viewer->name));
        buf_append_slice(&identity, buf_slice(fields));
        if (is_new(connection->front, buf_slice(&identity))) {
            struct buf *record = audit_begin(connection, event);
            buf_append_slice(record, buf_slice(fields));
            audit_end(connection, record);
        }
        buf_done(&identity);
    }
    buf_done(fields);
}

void read_log_success(const struct query *query, const char *route)
{
    struct buf fields = {0};
    audit_text(&fields, "command", slice_of_string(route));
    if (query->viewer.is_etcd) {
        audit_text(&fields, "keyspace", slice_of_string("etcd"));
    } else {
        audit_number(&fields, "database", query->viewer.database);
    }
    for (enum parameter i = PARAMETER_KEY; i <= PARAMETER_GROUP; i++) {
        if (query->parameters[i].size > 0) {
            audit_text(&fields, parameter_names[i], query_text(query, i));
        }
    }
    write_once(&query->viewer, "read", &fields);
}

void read_log_refusal(const struct query *query, const char *kind, struct slice name)
{
    struct buf fields = {0};
    audit_text(&fields, "kind", slice_of_string(kind));
    audit_text(&fields, "name", name);
    write_once(&query->viewer, "refusal", &fields);
}
