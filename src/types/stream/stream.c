/* Stream ids, and the metadata that a stream stores besides its entries. */
#include "types/stream/stream.h"

#include "store/values/map.h"
#include "types/stream/stream_groups.h"

#include <endian.h>

/* ---- ids ---- */

bool stream_id_next(struct stream_id *id)
{
    if (id->ms == UINT64_MAX && id->sequence == UINT64_MAX) {
        return false;
    }
    id->ms += id->sequence == UINT64_MAX;
    id->sequence++;
    return true;
}

bool stream_id_previous(struct stream_id *id)
{
    if (stream_id_is_zero(*id)) {
        return false;
    }
    id->ms -= id->sequence == 0;
    id->sequence--;
    return true;
}

void stream_id_encode(struct stream_id id, uint8_t bytes[STREAM_ID_SIZE])
{
    const uint64_t words[2] = {htobe64(id.ms), htobe64(id.sequence)};
    memcpy(bytes, words, sizeof words);
}

struct stream_id stream_id_decode(const uint8_t *bytes)
{
    uint64_t words[2];
    memcpy(words, bytes, sizeof words);
    return (struct stream_id){be64toh(words[0]), be64toh(words[1])};
}

/* ---- facts ---- */

static const uint8_t facts_key = RECORD_FACTS;

bool stream_facts_read(struct slice value, struct stream *ret_stream)
{
    struct reader reader = reader_of(value);
    ret_stream->length = reader_u64(&reader);
    ret_stream->added = reader_u64(&reader);
    ret_stream->last = stream_id_read(&reader);
    ret_stream->max_deleted = stream_id_read(&reader);
    ret_stream->group_count = reader_u32(&reader);
    return reader_finished(&reader);
}

static void write_facts(struct stream *stream)
{
    uint8_t bytes[52];
    put_u64(bytes, stream->length);
    put_u64(bytes + 8, stream->added);
    put_u64(bytes + 16, stream->last.ms);
    put_u64(bytes + 24, stream->last.sequence);
    put_u64(bytes + 32, stream->max_deleted.ms);
    put_u64(bytes + 40, stream->max_deleted.sequence);
    put_u32(bytes + 48, stream->group_count);
    (void)elements_put(&stream->collection.members, slice_of(&facts_key, 1),
                       slice_of(bytes, sizeof bytes));
}

/* ---- opening and closing ---- */

struct stream stream_new(struct slice key)
{
    struct stream stream = {.collection = collection_new(TYPE_STREAM)};
    stream.collection.key = key;
    return stream;
}

static bool finish_opening(struct stream *stream)
{
    struct slice value;
    stream->exists = elements_get(&stream->collection.members, slice_of(&facts_key, 1), &value);
    if (stream->exists) {
        CHECK(stream_facts_read(value, stream));
    }
    return true;
}

bool stream_read(struct map *map, struct slice key, struct stream *ret_stream)
{
    *ret_stream = (struct stream){0};
    return collection_read(map, key, TYPE_STREAM, &ret_stream->collection) &&
           finish_opening(ret_stream);
}

bool stream_open(struct map *map, struct slice key, struct stream *ret_stream)
{
    *ret_stream = (struct stream){0};
    return collection_open(map, key, TYPE_STREAM, &ret_stream->collection) &&
           finish_opening(ret_stream);
}

struct stream stream_of(const struct collection *collection)
{
    struct stream stream = {.collection = *collection};
    (void)finish_opening(&stream);
    return stream;
}

void stream_close(struct map *map, struct stream *stream)
{
    write_facts(stream);
    collection_close(map, &stream->collection);
}

void stream_create(struct map *map, struct stream *stream, uint64_t expires_ms)
{
    write_facts(stream);
    collection_create(map, &stream->collection, expires_ms);
}
