/* Dumps and loads documents. Their element in KV.LOAD is the JSON text, or a part of it
 * (text_parts.h). */
#include "base/amounts.h"
#include "types/json/cbor.h"
#include "types/json/document_write.h"
#include "types/json/json_kind.h"
#include "types/json/query.h"
#include "types/json/text_parts.h"
#include "types/rdb/write.h"

/* The text may be six times larger than the packed form, so a large document is measured. */
uint64_t document_dump_size(const struct item *item)
{
    enum { MEASURED_SIZE = VALUE_SIZE_MAX / 8 };
    struct document document = {.collection = collection_of_item(item, 0)};
    return document_size(&document) < MEASURED_SIZE
               ? document_size(&document)
               : printed_size(&document, document_root(&document));
}

/* Prints the text once, after a placeholder for its length. Only a short text is then compressed,
 * because compression needs a second copy, and cannot pause. */
void document_dump(const struct item *item, uint64_t time_ms, uint8_t, struct buf *out)
{
    struct document document = {.collection = collection_of_item(item, time_ms)};
    rdb_put_length(out, RDB_MODULE_STRING);
    const size_t length_at = out->size;
    rdb_put_length(out, UINT64_MAX);
    const size_t text_at = out->size;
    print_json_unless_cancelled(&document, document_root(&document), out);
    const uint64_t size = out->size - text_at;
    if (size > VALUE_SIZE_MAX) {
        put_u64(out->data + text_at - sizeof size, htobe64(size));
        return;
    }
    struct buf text = {0};
    buf_append(&text, out->data + text_at, size);
    out->size = length_at;
    rdb_put_string(out, buf_slice(&text));
    buf_done(&text);
}

/* ---- reading RDB ---- */

static void expect_opcode(struct rdb_input *input, enum rdb_module_opcode opcode)
{
    if (rdb_read_length(input) != opcode) {
        rdb_fail(input, "a JSON document is damaged");
    }
}

/* Early releases could store the name of an index with a document. */
static void skip_index(struct rdb_input *input)
{
    expect_opcode(input, RDB_MODULE_UNSIGNED);
    for (int left = rdb_read_length(input) != 0 ? 2 : 0; left > 0; left--) {
        expect_opcode(input, RDB_MODULE_STRING);
        rdb_skip_string(input);
    }
}

/* Converts CBOR to JSON text. Leaves the text empty if it would exceed the input's size limit. */
static void convert(struct rdb_input *input, struct slice cbor, struct buf *text)
{
    enum { TEXT_PER_BYTE_MAX = 16 }; /* as for an array of 16-bit floats */
    const uint64_t size_max = least(input->string_max, STRING_SIZE_MAX);
    if (cbor_to_json(cbor, size_max, text)) {
        return;
    }
    if (cbor.size > size_max / TEXT_PER_BYTE_MAX) {
        input->skipped = larger(input->skipped, size_max + 1);
    } else {
        rdb_fail(input, "a JSON document is damaged");
    }
}

bool document_read_module(struct rdb_input *input, unsigned version, struct rdb_sink *sink)
{
    if (version < JSON_RDB_OLD_TEXT || version > JSON_RDB_CBOR) {
        rdb_cure(input, "save the file with Redis 8.8, or with a RedisJSON release from 2.0 on");
        rdb_fail(input, "a JSON document has the unknown encoding %u", version);
        return false;
    }
    struct buf room = {0};
    struct buf converted = {0};
    expect_opcode(input, RDB_MODULE_STRING);
    if (version == JSON_RDB_TEXT && input->string_max >= STRING_SIZE_MAX &&
        (input->more != NULL || input->window.size > STRING_SIZE_MAX)) {
        return text_parts_read(input, sink);
    }
    struct slice text = rdb_read_string(input, &room);
    /* A string that exceeds the input's limit is returned empty, and the sink reports it. */
    if (version == JSON_RDB_CBOR && (text.size > 0 || input->skipped == 0)) {
        convert(input, text, &converted);
        text = buf_slice(&converted);
    } else if (version == JSON_RDB_OLD_TEXT) {
        skip_index(input);
    }
    const bool wants_more = !input->has_error && sink->take(sink, &text, 1);
    buf_done(&room);
    buf_done(&converted);
    return wants_more;
}

/* ---- KV.LOAD ---- */

bool document_prepare_load(struct store *store, struct load *load, struct reply *reply)
{
    struct matcher query = {.store = store, .reply = reply};
    struct parsing parsing = {0};
    struct reader elements = load->elements;
    struct reader text = reader_of(reader_sized(&elements));
    const uint8_t depth = load->mode == LOAD_MORE ? reader_u8(&text) : 0;
    if (!query_parse_json(&query, slice_of(text.at, text.left), &parsing, &load->prepared) ||
        (load->mode == LOAD_MORE && !text_part_check(store, load, depth, &parsing))) {
        return false;
    }
    const uint64_t size = load->prepared.size + parsing.overhead;
    return size <= VALUE_SIZE_MAX ||
           growth_fits(store, size + size / 4 + load->prepared.size, reply);
}

bool document_load(struct store *store, struct load *load)
{
    if (load->mode == LOAD_MORE) {
        text_part_append(store, load, reader_sized(&load->elements).data[0]);
        return true;
    }
    struct document document = {.collection = collection_new(TYPE_JSON),
                                .is_compact = uses_compact_layout(store)};
    document.collection.key = load->key;
    document_replace(&document, load->prepared.data);
    collection_create(&store->map, &document.collection, load->expires_ms);
    note_work(store, document.work);
    return true;
}
