/*
 * Sends the events of a watch from history. A message has whole revisions, as many as fit in one
 * step. A single revision that does not fit, such as the deletion of a million keys, is sent over
 * several steps: as fragments if the client allows that, and otherwise as one message that is
 * measured first.
 */
#include "etcd/watch/stream.h"

#include "base/mutation.h"
#include "base/protobuf.h"
#include "etcd/state/range_changes.h"

enum {
    PIECE_SIZE = 1024 * 1024, /* A piece ends with the event that reaches this size. */
    PIECE_CHANGES = 4096,
    MESSAGE_WORK = 4,
};

/* What one step has read of history. */
struct piece {
    int64_t whole;     /* It has all events up to this revision, */
    size_t whole_size; /* in so many bytes of the buffer. */
    uint64_t more;     /* It has also looked at so many changes of the next revision. */
};

static bool is_wanted(const struct watch *watch, const struct etcd_change *change)
{
    return !(change->is_delete ? watch->omits_deletes || MUTATION(watch_misses_deletes)
                               : watch->omits_puts) &&
           etcd_range_has(watch->range.key, watch->range.end, change->key);
}

static bool next_change(struct etcd_changes *all, struct range_changes *found,
                        struct etcd_change *ret_change)
{
    return found != NULL ? range_changes_next(found, ret_change)
                         : etcd_changes_next(all, ret_change);
}

/* Appends events from the change `sub` of watch->next on, and up to the revision `last`. Takes the
 * changes from `found`, or if that is NULL, reads those of all keys. */
static struct piece read_piece(struct watch *watch, const struct map *map, uint64_t sub,
                               int64_t last, struct range_changes *found, struct buf *out)
{
    struct etcd_watches *watches = watch->stream->watches;
    struct piece piece = {.whole = watch->next - 1, .whole_size = out->size};
    struct etcd_changes changes;
    struct etcd_change change;
    etcd_changes_begin(&changes, map, watch->next, sub);
    watches->work_left -= MESSAGE_WORK;
    for (int count = 0; next_change(&changes, found, &change) && change.revision <= last; count++) {
        if (change.revision - 1 > piece.whole) {
            piece.whole = change.revision - 1;
            piece.whole_size = out->size;
        }
        if (count == PIECE_CHANGES || out->size >= PIECE_SIZE) {
            piece.more = change.sub;
            return piece;
        }
        if (is_wanted(watch, &change)) {
            etcd_watches_put_event(watches, &changes, &change, watch->with_prev_kv, out);
        }
        watches->work_left--;
    }
    return (struct piece){.whole = last, .whole_size = out->size};
}

/* Reads the watch's next piece. Skips the changes of other keys if that saves work. */
static struct piece find_piece(struct watch *watch, const struct map *map, int64_t last,
                               struct buf *out)
{
    struct range_changes search = {
        .key = watch->range.key, .end = watch->range.end, .first = watch->next, .last = last};
    const bool is_found = !watch->reads_all_changes && range_changes_find(&search, map);
    const struct piece piece = is_found ? read_piece(watch, map, 0, search.last, &search, out)
                                        : read_piece(watch, map, 0, last, NULL, out);
    watch->reads_all_changes =
        (watch->reads_all_changes || search.was_slower) && piece.whole < last;
    watch->stream->watches->work_left -= (int64_t)search.work;
    range_changes_done(&search);
    return piece;
}

/* The watch has sent all events up to this revision. The next watch of its stream has its turn. */
static void advance(struct watch *watch, int64_t revision)
{
    list_remove(&watch->behind_link);
    watch->next = revision >= watch->last ? 0 : revision + 1;
    if (watch->next != 0) {
        list_push(&watch->stream->behind, &watch->behind_link);
    }
}

static void continue_long_revision(struct watch_stream *stream, const struct map *map,
                                   struct buf *fields)
{
    struct long_revision *state = &stream->long_revision;
    struct watch *watch = state->watch;
    struct etcd_call *call = stream->call;
    const int64_t revision = watch->next;
    const size_t head_size = fields->size;
    const struct piece piece = read_piece(watch, map, state->sub, revision, NULL, fields);
    const struct slice events = slice_of(fields->data + head_size, fields->size - head_size);
    bool is_sent = piece.whole == revision;
    state->sub = piece.more;
    if (watch->may_fragment) {
        state->size += events.size;
        protobuf_put_number(fields, WATCH_FRAGMENT, !is_sent);
        if (events.size > 0 || (is_sent && state->size > 0)) {
            etcd_send(call, revision, buf_slice(fields));
        }
    } else if (!state->is_measured) {
        state->size += events.size;
        state->is_measured = is_sent && state->size > 0;
        if (state->is_measured) {
            etcd_send_header(call, revision, head_size + state->size);
            etcd_call_send_more(call, slice_of(fields->data, head_size));
            is_sent = false;
        }
    } else {
        etcd_call_send_more(call, events);
    }
    if (is_sent) {
        watch->has_sent = watch->has_sent || state->size > 0;
        *state = (struct long_revision){0};
        advance(watch, revision);
    }
}

bool watch_send_events(struct watch_stream *stream, const struct map *map)
{
    struct watch *watch = CONTAINER_OF(stream->behind.next, struct watch, behind_link);
    if (!watch_check_rights(watch)) {
        return true;
    }
    const int64_t told = stream->watches->told;
    const int64_t compacted = etcd_compacted(map);
    struct buf *fields = &etcd_services_of(stream->watches->front)->piece;
    buf_clear(fields);
    (void)buf_reserve(fields, 1);
    protobuf_put_number(fields, WATCH_ID, (uint64_t)watch->id);
    if (stream->long_revision.watch != NULL) {
        if (compacted >= watch->next && compacted != stream->long_revision.compacted) {
            etcd_call_finish(stream->call, CALL_UNAVAILABLE,
                             "the revision was compacted while its events were being sent");
        } else {
            continue_long_revision(stream, map, fields);
        }
        return true;
    }
    if (watch->next < compacted) {
        watch_cancel(watch, 0, compacted);
        return true;
    }
    if (watch->next > told) {
        return false; /* The index is still being told of this revision. */
    }
    const size_t head_size = fields->size;
    const struct piece piece =
        find_piece(watch, map, watch->last < told ? watch->last : told, fields);
    if (piece.whole < watch->next) {
        stream->long_revision = (struct long_revision){.watch = watch, .compacted = compacted};
        return true;
    }
    advance(watch, piece.whole);
    if (piece.whole_size > head_size) {
        watch->has_sent = true;
        etcd_send(stream->call, watch->next == 0 ? told : piece.whole,
                  slice_of(fields->data, piece.whole_size));
    }
    return true;
}
