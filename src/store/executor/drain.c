#include "store/executor/drain.h"

#include "base/pause.h"

bool drain_page(struct store *store)
{
    struct drain *drain = store->drain;
    const size_t size = store->page.size - drain->kept_size;
    if (size < DRAIN_CHUNK_SIZE || drain->has_stopped) {
        return !drain->has_stopped;
    }
    pause_point(size / PAUSE_COPIED_BYTES);
    if (drain->kind == DRAIN_DISCARD && !drain->has_overflowed) {
        drain->kept_size = size;
    }
    drain->has_overflowed = true;
    if (drain->kind == DRAIN_PROBE || (drain->on_chunk != NULL && !drain->on_chunk(drain))) {
        drain->has_stopped = true;
        store->room = 0;
        return false;
    }
    struct outline *outline = outline_update(store);
    if (outline != NULL) {
        outline->page_size = drain->kept_size;
    }
    drain->drained_size += size;
    store->page.size = drain->kept_size;
    return true;
}

/* A mark is the offset of a count from the beginning of the whole reply. */
size_t reply_open(struct store *store, enum reply_value_kind kind)
{
    const size_t at = reply_put_many(&store->page, kind, 0);
    if (store->drain == NULL) {
        return at;
    }
    struct outline *outline = outline_update(store);
    if (outline != NULL) {
        CHECK(store->drain->open_count < OUTLINE_DEPTH_MAX);
        outline->counts[store->drain->open_count] = outline->text.size - sizeof(uint32_t);
    }
    store->drain->open_count++;
    return store->drain->drained_size + at;
}

void reply_close(struct store *store, size_t mark, size_t count)
{
    struct drain *drain = store->drain;
    if (drain == NULL) {
        reply_set_count(&store->page, mark, count);
        return;
    }
    drain->open_count--;
    struct outline *outline = outline_update(store);
    if (outline != NULL) {
        reply_set_count(&outline->text, outline->counts[drain->open_count], count);
    }
    if (mark >= drain->drained_size + drain->kept_size) {
        reply_set_count(&store->page, mark - drain->drained_size, count);
    } else if (drain->kind == DRAIN_MEASURE) {
        buf_put_u64(&drain->late_counts, mark);
        buf_put_u64(&drain->late_counts, count);
    }
}

void drain_fill_counts(struct store *store, const struct drain *measured)
{
    const size_t begin = store->drain->drained_size;
    for (struct reader counts = reader_of(buf_slice(&measured->late_counts)); counts.left > 0;) {
        const size_t mark = reader_u64(&counts);
        const size_t count = reader_u64(&counts);
        if (mark >= begin && mark - begin < store->page.size) {
            reply_set_count(&store->page, mark - begin, count);
        }
    }
}

/* ---- outlines ---- */

/* An element of at most this size stays in the text, because a reference would save nothing. */
enum { INLINE_SIZE_MAX = 24 };

static struct outline *outline_of(const struct store *store)
{
    struct outline *outline = store->drain == NULL ? NULL : store->drain->outline;
    return outline != NULL && outline->put != NULL ? outline : NULL;
}

void outline_begin(struct store *store, outline_function *put)
{
    if (store->drain != NULL && store->drain->outline != NULL) {
        store->drain->outline->put = put;
    }
}

struct outline *outline_update(struct store *store)
{
    struct outline *outline = outline_of(store);
    if (outline != NULL && store->page.size > outline->page_size) {
        buf_append(&outline->text, store->page.data + outline->page_size,
                   store->page.size - outline->page_size);
        outline->page_size = store->page.size;
    }
    return outline;
}

void outline_open(struct store *store)
{
    (void)outline_update(store);
}

void outline_close(struct store *store, struct slice key, struct slice name)
{
    struct outline *outline = outline_of(store);
    if (outline == NULL || store->page.size - outline->page_size <= INLINE_SIZE_MAX) {
        return;
    }
    const bool is_new_key = outline->references.size == 0 || !slice_equal(key, outline->key);
    buf_put_u32(&outline->references, (uint32_t)(outline->text.size - outline->referred_size));
    buf_put_u8(&outline->references, is_new_key);
    if (is_new_key) {
        buf_put_sized(&outline->references, key);
    }
    buf_put_sized(&outline->references, name);
    outline->key = key;
    outline->referred_size = outline->text.size;
    outline->page_size = store->page.size;
}

void outline_render(struct store *store, outline_function *put, struct slice text,
                    struct slice references)
{
    struct reader rest = reader_of(text);
    struct slice key = {0};
    for (struct reader reader = reader_of(references);
         reader.left > 0 && !reply_is_too_large(store);) {
        buf_append_slice(&store->page, reader_bytes(&rest, reader_u32(&reader)));
        key = reader_u8(&reader) != 0 ? reader_sized(&reader) : key;
        put(store, key, reader_sized(&reader));
    }
    buf_append_slice(&store->page, reader_bytes(&rest, rest.left));
}

void outline_done(struct outline *outline)
{
    buf_done(&outline->text);
    buf_done(&outline->references);
    *outline = (struct outline){0};
}
