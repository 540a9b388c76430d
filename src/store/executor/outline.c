#include "store/executor/outline.h"

#include "store/executor/drain.h"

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
