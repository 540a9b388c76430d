/*
 * A Redis replica, which moves to a random server every few seconds and asks to resume there.
 *
 * The bytes that a server sends for a given replication id and offset must equal the effects of the
 * committed entries, as computed by the reference state machine. So all servers send the same
 * bytes, and never send an uncommitted write. The replica skips the RDB file of a full sync.
 */
#include "sim/clients/client_kinds.h"

#include "base/memory.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/faults/faults.h"
#include "sim/redis/replies.h"
#include "store/kv/kv.h"
#include "store/records/source.h"
#include "types/dump/needs.h"
#include "types/effects/effects.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    STAY_US_MAX = 5 * 1000 * 1000,
    PAUSE_US_MAX = 300 * 1000,
};

struct expected_stream {
    char id[SOURCE_ID_SIZE + 1];
    struct buf bytes;
};

enum replica_step { AWAITS_REPLY, AWAITS_SIZE, SKIPS_FILE, READS_STREAM };

struct replica_client {
    struct tcp_link link;
    struct expected_stream *streams; /* all that have begun; a lagging server may send an old one */
    size_t stream_count;
    size_t stream_capacity;
    enum replica_step step;
    size_t file_left;
    char id[SOURCE_ID_SIZE + 1]; /* "?" before the first reply */
    uint64_t offset;
    const struct server *server; /* that has sent the last bytes */
};

/* ---- the expected stream ---- */

static struct buf *expected_bytes(const struct replica_client *client, const char *id)
{
    for (size_t i = 0; i < client->stream_count; i++) {
        if (strcmp(client->streams[i].id, id) == 0) {
            return &client->streams[i].bytes;
        }
    }
    return NULL;
}

/* Records the effects of the entry. The model must ignore KV.SOURCE. */
static bool intercept(void *state, const struct client_entry *entry)
{
    struct replica_client *client = state;
    struct kv *reference = client->link.simulation->reference_log->reference;
    const struct source source = source_of(kv_map(reference));
    struct buf *bytes = expected_bytes(client, source.id);
    if (bytes != NULL) {
        buf_append_slice(bytes, effects_bytes(kv_store(reference)->effects));
        if (source.written_revision == kv_revision(reference)) {
            buf_print(bytes, "*1\r\n$4\r\nPING\r\n");
        }
    } else if (source.id[0] != '\0') {
        client->streams = memory_make_room(client->streams, client->stream_count,
                                           &client->stream_capacity, sizeof *client->streams);
        struct expected_stream *stream = &client->streams[client->stream_count++];
        *stream = (struct expected_stream){0};
        memcpy(stream->id, source.id, sizeof stream->id);
        kv_note_effects(reference, true);
    }
    return command_call_number(entry->bytes) == SOURCE_NUMBER;
}

static void check_command(struct replica_client *client, struct slice command)
{
    const struct buf *bytes = expected_bytes(client, client->id);
    if (bytes == NULL || client->offset + command.size > bytes->size ||
        !slice_equal(command, slice_of(bytes->data + client->offset, command.size))) {
        simulation_fail(client->link.simulation, "replication",
                        "%s sends bytes at offset %" PRIu64
                        " of stream %s that differ from the committed entries",
                        client->link.server->name, client->offset, client->id);
    }
    client->offset += command.size;
    client->server = client->link.server;
}

/* ---- the connection ---- */

static void take_line(struct replica_client *client, const char *line)
{
    struct tcp_link *link = &client->link;
    if (line[0] == '$') {
        client->file_left = strtoull(line + 1, NULL, 10);
        client->step = SKIPS_FILE;
    } else if (sscanf(line, "+FULLRESYNC %40s", client->id) == 1) {
        client->offset = strtoull(strrchr(line, ' '), NULL, 10);
        client->step = AWAITS_SIZE;
    } else if (sscanf(line, "+CONTINUE %40s", client->id) == 1) {
        client->step = READS_STREAM;
        if (link->server != client->server && link->server->starts > 1) {
            simulation_reached(link->simulation, REACHED_REPLICA_RESUMED);
        }
    } else if (line[0] != '\0' && strcmp(line, "+OK\r") != 0) { /* Empty lines are keepalives. */
        tcp_link_close(link);
    }
}

/* Returns the number of bytes used, or 0 if more are needed. */
static size_t take_next(struct replica_client *client, struct slice bytes)
{
    size_t size = 0;
    if (client->step == SKIPS_FILE) {
        size = bytes.size < client->file_left ? bytes.size : client->file_left;
        client->file_left -= size;
        client->step = client->file_left == 0 ? READS_STREAM : SKIPS_FILE;
    } else if (client->step == READS_STREAM) {
        struct redis_reply command;
        const int err = redis_reply_next_whole(bytes, &command, &size);
        if (err != KV_ERR_INCOMPLETE) {
            check_command(client, err == 0 ? slice_of(bytes.data, size) : bytes);
        }
    } else {
        const uint8_t *end = memchr(bytes.data, '\n', bytes.size);
        if (end != NULL) {
            char line[128];
            size = (size_t)(end - bytes.data) + 1;
            (void)snprintf(line, sizeof line, "%.*s", (int)size - 1, (const char *)bytes.data);
            take_line(client, line);
        }
    }
    return size;
}

static size_t on_received(struct tcp_link *link, struct slice bytes)
{
    struct replica_client *client = link->clients;
    size_t used = 0;
    for (size_t size = 1; size > 0 && used < bytes.size && !link->must_close; used += size) {
        size = take_next(client, slice_after(bytes, used));
    }
    return used;
}

static void next(struct tcp_link *link)
{
    struct replica_client *client = link->clients;
    struct simulation *simulation = client->link.simulation;
    if (!simulation->healed) {
        client->step = AWAITS_REPLY;
        tcp_link_ask_line(link, simulation_draw(simulation, 1, STAY_US_MAX),
                          "REPLCONF capa " NEEDS_ALL_CAPABILITY "\r\nPSYNC %s %" PRIu64, client->id,
                          client->offset + 1);
    }
}

static void on_lost(struct tcp_link *link)
{
    tcp_link_end_round(link);
    tcp_link_pause(link);
}

/* With crash faults, the reference may lag behind the servers. */
static bool may_run(const struct simulation *simulation)
{
    return !crash_faults_are_drawn(simulation->crashes);
}

static void init(struct client_group *group)
{
    struct replica_client *client = group->state;
    client->id[0] = '?';
    tcp_link_init(&client->link, group, next, on_received, on_lost);
    client->link.pause_us_max = PAUSE_US_MAX;
}

static void done(void *state)
{
    struct replica_client *client = state;
    for (size_t i = 0; i < client->stream_count; i++) {
        buf_done(&client->streams[i].bytes);
    }
    free(client->streams);
}

const struct client_kind replica_kind = {
    .size = sizeof(struct replica_client),
    .init = init,
    .may_run = may_run,
    .done = done,
    .intercept = intercept,
};
