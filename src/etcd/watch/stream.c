#include "etcd/watch/stream.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "base/protobuf.h"
#include "etcd/rights.h"
#include "server/connections/front.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    WATCHES_BYTES_MAX = 256 * 1024 * 1024, /* of a server: about a million watches */
    REQUESTS_BYTES_MAX = 4 * 1024 * 1024,  /* of a stream, while they wait */
    REQUEST_WORK = 8,
    NO_WATCH = -1,
};

enum { REQUEST_CREATE = 1, REQUEST_CANCEL, REQUEST_PROGRESS };
enum {
    CREATE_KEY = 1,
    CREATE_RANGE_END,
    CREATE_START_REVISION,
    CREATE_PROGRESS_NOTIFY,
    CREATE_FILTERS,
    CREATE_PREV_KV,
    CREATE_WATCH_ID,
    CREATE_FRAGMENT,
};
enum { CANCEL_WATCH_ID = 1 };
enum { FILTER_NO_PUT, FILTER_NO_DELETE };

static void mark_ready(struct watch_stream *stream)
{
    if (list_empty(&stream->ready_link)) {
        list_push(&stream->watches->ready, &stream->ready_link);
    }
}

/* Returns an empty buffer with the first field of a response. */
static struct buf *begin_response(const struct watch_stream *stream, int64_t id)
{
    struct buf *fields = &etcd_services_of(stream->watches->front)->piece;
    buf_clear(fields);
    protobuf_put_number(fields, WATCH_ID, (uint64_t)id);
    return fields;
}

/* ---- watches ---- */

static struct watch *find_watch(const struct watch_stream *stream, int64_t id)
{
    for (struct hash_node *node = hash_table_find(&stream->by_id, hash_bytes(&id, sizeof id));
         node != NULL; node = hash_node_next(node)) {
        struct watch *watch = CONTAINER_OF(node, struct watch, node);
        if (watch->id == id) {
            return watch;
        }
    }
    return NULL;
}

static size_t watch_size(struct slice key, struct slice end)
{
    return sizeof(struct watch) + key.size + end.size;
}

static void on_change(struct indexed_range *range, int64_t first, int64_t last)
{
    struct watch *watch = CONTAINER_OF(range, struct watch, range);
    if (last < watch->start) {
        return;
    }
    if (watch->next == 0) {
        watch->next = first > watch->start ? first : watch->start;
        list_push(&watch->stream->behind, &watch->behind_link);
    }
    watch->last = last > watch->last ? last : watch->last;
    mark_ready(watch->stream);
}

static void read_filters(struct watch *watch, struct slice request)
{
    struct reader reader = reader_of(request);
    for (struct protobuf_field field; protobuf_next(&reader, &field);) {
        struct reader packed = reader_of(field.bytes);
        for (bool has_one = !field.is_bytes;
             field.number == CREATE_FILTERS && (has_one || (packed.left > 0 && !packed.failed));
             has_one = false) {
            const uint64_t filter = has_one ? field.value : protobuf_read_varint(&packed);
            watch->omits_puts = watch->omits_puts || filter == FILTER_NO_PUT;
            watch->omits_deletes = watch->omits_deletes || filter == FILTER_NO_DELETE;
        }
    }
}

static struct watch *watch_new(struct watch_stream *stream, struct slice request, struct slice key,
                               struct slice end)
{
    struct watch *watch = memory_new(1, watch_size(key, end));
    memcpy(watch->range_bytes, key.data, key.size);
    slice_copy(watch->range_bytes + key.size, end);
    watch->range.key = slice_of(watch->range_bytes, key.size);
    watch->range.end = slice_of(watch->range_bytes + key.size, end.size);
    watch->range.on_change = on_change;
    watch->stream = stream;
    watch->rights_version = stream->watches->rights_version;
    watch->start = (int64_t)protobuf_number(request, CREATE_START_REVISION);
    watch->wants_progress = protobuf_number(request, CREATE_PROGRESS_NOTIFY) != 0;
    watch->with_prev_kv = protobuf_number(request, CREATE_PREV_KV) != 0;
    watch->may_fragment = protobuf_number(request, CREATE_FRAGMENT) != 0;
    read_filters(watch, request);
    watch->id = (int64_t)protobuf_number(request, CREATE_WATCH_ID);
    if (watch->id == 0) {
        while (find_watch(stream, stream->next_id) != NULL) {
            stream->next_id++;
        }
        watch->id = stream->next_id++;
    }
    hash_table_insert(&stream->by_id, &watch->node, hash_bytes(&watch->id, sizeof watch->id));
    list_init(&watch->behind_link);
    list_push_new(&stream->all, &watch->link);
    stream->watches->bytes += watch_size(key, end);
    return watch;
}

static void watch_free(struct watch *watch)
{
    struct watch_stream *stream = watch->stream;
    range_index_remove(&stream->watches->index, &watch->range);
    hash_table_remove(&stream->by_id, &watch->node);
    list_remove(&watch->link);
    list_remove(&watch->behind_link);
    stream->watches->bytes -= watch_size(watch->range.key, watch->range.end);
    free(watch);
}

void watch_cancel(struct watch *watch, int64_t revision, int64_t compacted)
{
    struct buf *fields = begin_response(watch->stream, watch->id);
    protobuf_put_number(fields, WATCH_CANCELED, true);
    protobuf_put_number(fields, WATCH_COMPACT_REVISION, (uint64_t)compacted);
    etcd_send(watch->stream->call, revision, buf_slice(fields));
    watch_free(watch);
}

/* ---- permissions ---- */

/* After UNAVAILABLE, clients log in again and recreate their watches, so they keep those that are
 * still allowed. */
bool watch_check_rights(struct watch *watch)
{
    struct etcd_watches *watches = watch->stream->watches;
    struct etcd_call *call = watch->stream->call;
    if (watch->rights_version == watches->rights_version || MUTATION(watch_keeps_permission)) {
        return true;
    }
    watch->rights_version = watches->rights_version;
    watches->work_left -= REQUEST_WORK;
    const enum etcd_error error = etcd_rights_to_read(call, watch->range.key, watch->range.end);
    if (error != ETCD_OK) {
        etcd_call_finish(call, CALL_UNAVAILABLE, etcd_error_text(error));
    }
    return error == ETCD_OK;
}

void watch_stream_recheck(struct watch_stream *stream)
{
    stream->unchecked = stream->by_id.count;
    mark_ready(stream);
}

/* Checks a limited number of watches, so that the turn has work left for events. */
static void continue_recheck(struct watch_stream *stream)
{
    enum { STEP_WATCHES = 256 };
    for (int count = 0;
         stream->unchecked > 0 && !list_empty(&stream->all) && !stream->call->is_over; count++) {
        if (count == STEP_WATCHES) {
            mark_ready(stream);
            return;
        }
        struct list *link = list_pop(&stream->all);
        list_push(&stream->all, link);
        stream->unchecked--;
        (void)watch_check_rights(CONTAINER_OF(link, struct watch, link));
    }
}

/* ---- requests ---- */

enum { REASON_SIZE = 160 };

/* Returns why there can be no such watch, or NULL. The Go client compares the whole text. */
static const char *refusal(const struct watch_stream *stream, struct slice request,
                           struct slice key, struct slice end, char room[REASON_SIZE])
{
    const enum etcd_error error = (int64_t)protobuf_number(request, CREATE_START_REVISION) < 0
                                      ? ETCD_ERR_COMPACTED
                                      : etcd_rights_to_read(stream->call, key, end);
    if (error == ETCD_ERR_COMPACTED) {
        return etcd_error_text(error);
    }
    if (error != ETCD_OK) {
        const char *code = error == ETCD_ERR_PERMISSION_DENIED ? "PermissionDenied"
                           : error == ETCD_ERR_AUTH_TOKEN      ? "Unauthenticated"
                                                               : "InvalidArgument";
        (void)snprintf(room, REASON_SIZE, "rpc error: code = %s desc = %s", code,
                       etcd_error_text(error));
        return room;
    }
    const int64_t id = (int64_t)protobuf_number(request, CREATE_WATCH_ID);
    const struct front *front = stream->watches->front;
    if (!etcd_range_has(key, end, key)) {
        return "mvcc: watcher range is empty";
    }
    if (id != 0 && (id == NO_WATCH || find_watch(stream, id) != NULL)) {
        return "mvcc: duplicate watch ID provided on the WatchStream";
    }
    if (stream->watches->bytes + watch_size(key, end) >
        memory_share(front->memory, WATCHES_BYTES_MAX)) {
        return "this server does not have enough memory for more watches";
    }
    return NULL;
}

static void create(struct watch_stream *stream, const struct map *map, struct slice request)
{
    struct etcd_watches *watches = stream->watches;
    const int64_t revision = etcd_revision(map);
    const struct slice given = protobuf_bytes(request, CREATE_KEY);
    const struct slice key = given.size > 0 ? given : slice_of("", 1); /* the least key */
    const struct slice end = protobuf_bytes(request, CREATE_RANGE_END);
    char room[REASON_SIZE];
    const char *reason = refusal(stream, request, key, end, room);
    struct watch *watch = reason == NULL ? watch_new(stream, request, key, end) : NULL;
    struct buf *fields = begin_response(stream, reason != NULL ? NO_WATCH : watch->id);
    protobuf_put_number(fields, WATCH_CREATED, true);
    if (reason != NULL) {
        protobuf_put_number(fields, WATCH_CANCELED, true);
        protobuf_put_bytes(fields, WATCH_CANCEL_REASON, slice_of_string(reason));
    } else {
        watch->start = watch->start == 0 ? revision + 1 : watch->start;
        etcd_watches_add(watches, map, &watch->range);
        on_change(&watch->range, watch->start, revision);
        if (watch->wants_progress && watches->progress_ms == UINT64_MAX) {
            watches->progress_ms =
                front_now_ms(watches->front) + watches->front->options->etcd_progress_interval_ms;
        }
    }
    etcd_send(stream->call, revision, buf_slice(fields));
}

static void on_confirmed(struct etcd_call *call)
{
    struct watch_stream *stream = call->state;
    stream->confirmed = stream->confirming;
    stream->confirming = 0;
    mark_ready(stream);
}

/* Returns the field that says what the request is; its number is 0 if there is none. */
static struct protobuf_field kind_of(struct slice request)
{
    struct protobuf_field kind = {0};
    struct reader reader = reader_of(request);
    for (struct protobuf_field field; protobuf_next(&reader, &field);) {
        kind = field.number <= REQUEST_PROGRESS ? field : kind;
    }
    return kind;
}

static void take_requests(struct watch_stream *stream, const struct map *map)
{
    struct reader reader = reader_of(buf_slice(&stream->requests));
    size_t taken = 0;
    bool needs_present = false;
    while (reader.left > 0 && stream->watches->work_left > 0) {
        const struct protobuf_field request = kind_of(reader_sized(&reader));
        needs_present = request.number == REQUEST_CREATE && taken >= stream->confirmed;
        if (needs_present) {
            break;
        }
        if (request.number == REQUEST_CREATE) {
            create(stream, map, request.bytes);
        } else if (request.number == REQUEST_CANCEL) {
            struct watch *watch =
                find_watch(stream, (int64_t)protobuf_number(request.bytes, CANCEL_WATCH_ID));
            if (watch != NULL) {
                watch_cancel(watch, etcd_revision(map), 0);
            }
        } else if (request.number == REQUEST_PROGRESS) {
            stream->owes_progress = true;
        }
        taken = stream->requests.size - reader.left;
        stream->watches->work_left -= REQUEST_WORK;
    }
    buf_consume(&stream->requests, taken);
    buf_shrink(&stream->requests, 4096);
    stream->confirmed -= taken < stream->confirmed ? taken : stream->confirmed;
    stream->confirming -= stream->confirming > 0 ? taken : 0;
    if (needs_present && stream->confirming == 0) {
        stream->confirming = stream->requests.size;
        etcd_await_present(stream->call, on_confirmed);
    } else if (!needs_present && stream->requests.size > 0) {
        mark_ready(stream);
    }
}

/* ---- progress ---- */

/* A server that lags behind the watch's start must not tell the client to continue before it. */
static bool is_up_to_date(const struct watch *watch)
{
    return watch->next == 0 && watch->start - 1 <= watch->stream->watches->told;
}

static void send_progress(const struct watch_stream *stream, int64_t id)
{
    etcd_send(stream->call, stream->watches->told, buf_slice(begin_response(stream, id)));
}

static void answer_progress(struct watch_stream *stream)
{
    stream->owes_progress = false;
    LIST_EACH (struct watch, watch, &stream->all, link) {
        if (!is_up_to_date(watch)) {
            return;
        }
    }
    if (!list_empty(&stream->all)) {
        send_progress(stream, NO_WATCH);
    }
}

void watch_stream_notify_progress(struct watch_stream *stream)
{
    if (stream->long_revision.watch != NULL || !etcd_call_has_room(stream->call)) {
        return;
    }
    LIST_EACH (struct watch, watch, &stream->all, link) {
        if (watch->wants_progress && !watch->has_sent && is_up_to_date(watch)) {
            send_progress(stream, watch->id);
        }
        watch->has_sent = false;
    }
}

/* ---- the call ---- */

void watch_stream_step(struct watch_stream *stream, const struct map *map)
{
    struct etcd_call *call = stream->call;
    continue_recheck(stream);
    if (stream->long_revision.watch == NULL && stream->requests.size > 0 && !call->is_over) {
        take_requests(stream, map);
    }
    while (!list_empty(&stream->behind)) {
        if (call->is_over || !etcd_call_has_room(call)) {
            return;
        }
        if (stream->watches->work_left <= 0 || !watch_send_events(stream, map)) {
            mark_ready(stream);
            return;
        }
    }
    if (stream->owes_progress) {
        answer_progress(stream);
    }
    if (stream->requests.size > 0 && stream->confirming == 0 && !call->is_over) {
        mark_ready(stream); /* The requests had to wait until a long revision was sent. */
    }
}

static void on_request(struct etcd_call *call, struct slice request)
{
    struct watch_stream *stream = call->state;
    if (stream->call == NULL) {
        stream->call = call;
        stream->watches = &etcd_services_of(call->front)->watches;
        list_init(&stream->ready_link);
        list_init(&stream->all);
        list_init(&stream->behind);
        list_push_new(&stream->watches->streams, &stream->link);
    }
    if (stream->requests.size > REQUESTS_BYTES_MAX) {
        (void)etcd_fail(call, ETCD_ERR_TOO_MANY_REQUESTS);
    } else if (!protobuf_is_message(kind_of(request).bytes)) {
        (void)etcd_fail(call, ETCD_ERR_MALFORMED);
    } else {
        buf_put_sized(&stream->requests, request);
        mark_ready(stream);
        node_wake(call->front->node);
    }
}

static void on_room(struct etcd_call *call)
{
    struct watch_stream *stream = call->state;
    if (stream->watches != NULL) {
        mark_ready(stream);
        node_wake(call->front->node);
    }
}

static void on_free(struct etcd_call *call)
{
    struct watch_stream *stream = call->state;
    if (stream->watches == NULL) {
        return;
    }
    LIST_EACH_SAFE (struct watch, watch, &stream->all, link) {
        watch_free(watch);
    }
    list_remove(&stream->link);
    list_remove(&stream->ready_link);
    if (list_empty(&stream->watches->streams)) {
        stream->watches->progress_ms = UINT64_MAX;
    }
    hash_table_done(&stream->by_id);
    buf_done(&stream->requests);
}

static const struct etcd_method watch_method = {
    .path = "/etcdserverpb.Watch/Watch",
    .takes_stream = true,
    .returns_stream = true,
    .works_before_replay = true,
    .state_size = sizeof(struct watch_stream),
    .is_lasting = true,
    .on_message = on_request,
    .on_room = on_room,
    .on_free = on_free,
};

const struct etcd_service etcd_watch_service = {&watch_method, 1};
