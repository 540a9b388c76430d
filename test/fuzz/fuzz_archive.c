/*
 * Reads any bytes as an object of a log archive. Checksums keep random bytes from getting far, so
 * it also builds an object of entries from the input, changes one byte, and repairs the checksums
 * of the header and the first chunk.
 */
#include "base/hash.h"
#include "kvapp/err.h"
#include "log/snapshot_format.h"
#include "tools/history/archive_object.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { CHAIN = 7, AFTER = 10 };

struct input {
    struct archive_reader reader;
    struct history_visitor visitor;
    struct slice bytes;
    uint64_t index;
};

static bool read_bytes(struct archive_reader *reader, uint64_t offset, size_t size, uint8_t *at)
{
    const struct slice bytes = CONTAINER_OF(reader, struct input, reader)->bytes;
    if (offset > bytes.size || size > bytes.size - offset) {
        return false;
    }
    memcpy(at, bytes.data + offset, size);
    return true;
}

static bool on_entry(struct history_visitor *visitor, const struct entry *entry, bool is_void)
{
    (void)is_void;
    struct input *input = CONTAINER_OF(visitor, struct input, visitor);
    input->index++;
    CHECK(entry->index == input->index);
    return true;
}

static bool on_mark(struct history_visitor *visitor, uint64_t index, uint64_t digest)
{
    (void)digest;
    CHECK(index == CONTAINER_OF(visitor, struct input, visitor)->index);
    return true;
}

static int read_object(struct slice bytes)
{
    struct input input = {
        .reader.read = read_bytes, .visitor = {on_entry, on_mark}, .bytes = bytes};
    const int err = archive_header_decode(bytes, &input.reader.header);
    input.index = input.reader.header.after.index;
    return err != 0 ? err : archive_reader_visit(&input.reader, 0, &input.visitor);
}

static void build_object(struct reader *fields, struct buf *object)
{
    struct buf entries = {0};
    for (uint64_t index = AFTER + 1; index == AFTER + 1 || (fields->left > 0 && !fields->failed);
         index++) {
        struct entry entry = {.index = index, .term = 1};
        entry.kind = reader_u8(fields) == ENTRY_DECISION ? ENTRY_DECISION : ENTRY_COMMAND;
        entry.payload = reader_bytes(fields, reader_u8(fields));
        entry_encode(&entry, buf_extend(&entries, entry_encoded_size(entry.payload.size)));
    }
    struct archive_writer writer;
    archive_writer_init(&writer, &(struct archive_header){.chain = CHAIN, .last.index = AFTER});
    archive_writer_add(&writer, buf_slice(&entries));
    archive_header_encode(&writer.header, object);
    buf_append_slice(object, buf_slice(&writer.out));
    archive_writer_done(&writer);
    buf_done(&entries);
}

static void repair_checksums(struct buf *object)
{
    uint8_t *at = object->data + ARCHIVE_HEADER_SIZE;
    struct snapshot_chunk chunk;
    put_u64(object->data, hash_bytes(object->data + 8, ARCHIVE_HEADER_SIZE - 8));
    if (snapshot_chunk_decode(at, &chunk) == 0 &&
        chunk.stored_size <= object->size - ARCHIVE_HEADER_SIZE - SNAPSHOT_CHUNK_HEADER_SIZE) {
        snapshot_chunk_encode(&chunk, (struct snapshot_place){CHAIN + AFTER, ARCHIVE_HEADER_SIZE},
                              at);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader fields = reader_of(slice_of(data, size));
    struct buf object = {0};
    const size_t position = reader_u16(&fields);
    const uint8_t change = reader_u8(&fields);
    (void)read_object(slice_of(data, size));
    build_object(&fields, &object);
    object.data[position % object.size] ^= change;
    const int err = read_object(buf_slice(&object));
    CHECK(change == 0 ? err == 0 || err == KV_ERR_VERSION : err != 0);
    repair_checksums(&object);
    (void)read_object(buf_slice(&object));
    buf_done(&object);
    return 0;
}
