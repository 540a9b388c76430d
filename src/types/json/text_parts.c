#include "types/json/text_parts.h"

#include "base/amounts.h"
#include "base/pause.h"
#include "types/json/name_index.h"
#include "types/json/update.h"

/* ---- cutting the text ---- */

enum { PART_SIZE = STRING_SIZE_MAX / 16, CHUNK_SIZE = PART_SIZE / 128 };

/* Tracks only strings and nesting. The server's parser finds all other errors. */
struct cutter {
    struct rdb_input *input;
    struct rdb_sink *sink;
    struct buf part;
    bool is_between_parts;
    bool is_in_string;
    bool is_escaped;
    size_t depth;
    size_t part_depth; /* the number of containers around the part's own */
    uint8_t closers[PACKED_DEPTH_MAX];
};

static bool require(struct cutter *cutter, bool condition)
{
    if (!condition) {
        rdb_fail(cutter->input, "a JSON document is damaged");
    }
    return condition;
}

static bool end_part(struct cutter *cutter)
{
    if (cutter->is_between_parts) {
        return true;
    }
    for (size_t depth = cutter->depth; depth > cutter->part_depth; depth--) {
        buf_put_u8(&cutter->part, cutter->closers[depth - 1]);
    }
    const struct slice part = buf_slice(&cutter->part);
    cutter->is_between_parts = true;
    return cutter->sink->take(cutter->sink, &part, 1);
}

static bool begin_part(struct cutter *cutter)
{
    if (!require(cutter, cutter->depth > 0) || !end_part(cutter)) {
        return false;
    }
    cutter->is_between_parts = false;
    cutter->part_depth = cutter->depth - 1;
    buf_clear(&cutter->part);
    buf_put_u8(&cutter->part, (uint8_t)cutter->part_depth);
    buf_put_u8(&cutter->part, cutter->closers[cutter->part_depth] == ']' ? '[' : '{');
    return true;
}

static bool close_container(struct cutter *cutter, uint8_t closer)
{
    if (!require(cutter, cutter->depth > 0 && cutter->closers[cutter->depth - 1] == closer)) {
        return false;
    }
    buf_put_u8(&cutter->part, closer);
    return --cutter->depth > cutter->part_depth || end_part(cutter);
}

static bool take_byte(struct cutter *cutter, uint8_t byte)
{
    if (cutter->is_in_string) {
        cutter->is_in_string = cutter->is_escaped || byte != '"';
        cutter->is_escaped = !cutter->is_escaped && byte == '\\';
    } else if (byte == ',' && (cutter->is_between_parts || cutter->part.size >= PART_SIZE)) {
        return begin_part(cutter);
    } else if (byte == ']' || byte == '}') {
        return close_container(cutter, byte);
    } else if (cutter->is_between_parts) {
        return require(cutter, byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n');
    } else if (byte == '[' || byte == '{') {
        if (!require(cutter, cutter->depth < PACKED_DEPTH_MAX)) {
            return false;
        }
        cutter->closers[cutter->depth++] = byte == '[' ? ']' : '}';
    } else {
        cutter->is_in_string = byte == '"';
    }
    buf_put_u8(&cutter->part, byte);
    return true;
}

/* If a part is too long, the rest is skipped, and input->skipped reports the document. */
static bool cut(struct cutter *cutter, struct rdb_chunks *chunks, uint64_t size)
{
    for (uint64_t at = 0; at < size && !cutter->input->has_error; at += CHUNK_SIZE) {
        const struct slice chunk = rdb_chunks_next(chunks, least(size - at, CHUNK_SIZE));
        for (size_t i = 0; i < chunk.size && cutter->part.size <= STRING_SIZE_MAX; i++) {
            if (!take_byte(cutter, chunk.data[i])) {
                return false;
            }
        }
        pause_point(chunk.size);
    }
    if (cutter->part.size > STRING_SIZE_MAX) {
        cutter->input->skipped = size;
        return true;
    }
    return require(cutter, cutter->is_between_parts && cutter->depth == 0);
}

bool text_parts_read(struct rdb_input *input, struct rdb_sink *sink)
{
    struct rdb_chunks chunks;
    const uint64_t size = rdb_chunks_begin(&chunks, input);
    bool wants_more;
    if (size <= STRING_SIZE_MAX) {
        const struct slice text = size > 0 ? rdb_chunks_next(&chunks, size) : slice_of("", 0);
        wants_more = !input->has_error && sink->take(sink, &text, 1);
    } else {
        struct cutter cutter = {.input = input, .sink = sink};
        wants_more = cut(&cutter, &chunks, size) && !input->has_error;
        buf_done(&cutter.part);
    }
    rdb_chunks_done(&chunks);
    return wants_more;
}

/* ---- loading a later part ---- */

/* A packed object has no index of its names, so the part gets one instead. */
static bool share_name(struct document *document, const uint8_t *object, const uint8_t *part)
{
    const bool is_large = packed_is_large(object);
    struct name_index names = is_large ? name_index_new() : name_index_of(packed_content(part));
    struct children members;
    bool is_shared = false;
    children_begin(&members, document, is_large ? part : object, 0);
    for (struct child member, found; !is_shared && children_next(&members, &member);) {
        const struct slice name = packed_content(member.name);
        is_shared = is_large ? object_find(document, object, name, &found)
                             : name_index_take(&names, name) != NULL;
        pause_point(WORK_ELEMENT_READ);
    }
    name_index_done(&names);
    return is_shared;
}

bool text_part_check(struct store *store, const struct load *load, uint8_t depth,
                     const struct parsing *parsing)
{
    struct update update = {.query.store = store};
    if (!query_read(&update.query, load->key)) {
        return false;
    }
    const uint8_t *part = load->prepared.data;
    const uint8_t *last =
        update.query.root == NULL ? NULL : update_select_last(&update, NULL, depth);
    const bool continues =
        last != NULL && packed_is_container(part) && !packed_is_empty(part) &&
        packed_type(last) == packed_type(part) && depth + parsing->depth <= PACKED_DEPTH_MAX &&
        (packed_type(part) == IS_ARRAY || !share_name(&update.query.document, last, part));
    update_clear(&update);
    query_release(&update.query);
    return continues || fail(store, "ERR the part does not continue the document");
}

static void append_children(struct update *update, const uint8_t *container, struct buf *out)
{
    struct document *document = &update->query.document;
    const uint8_t *part = update_operand(update);
    if (!packed_is_large(container)) {
        const size_t offset = packed_begin(out, packed_type(container));
        packed_append(out, packed_content(container));
        packed_append(out, packed_content(part));
        packed_end(out, offset);
    } else if (packed_type(container) == IS_ARRAY) {
        array_insert(document, container, UINT64_MAX, packed_content(part), update->operand_count,
                     out);
    } else {
        struct children members;
        children_begin(&members, document, part, 0);
        for (struct child member; children_next(&members, &member);) {
            large_add_member(document, container, member.name);
        }
        large_finish(document, container, out);
    }
}

void text_part_append(struct store *store, struct load *load, uint8_t depth)
{
    static const struct edit edit = {.apply = append_children};
    struct update update = {.query.store = store, .operand = load->prepared};
    load->prepared = (struct buf){0};
    CHECK(query_open(&update.query, load->key) &&
          update_select_last(&update, &edit, depth) != NULL);
    update.operand_count = container_length(&update.query.document, update_operand(&update));
    update_change(&update);
    update_clear(&update);
    query_release(&update.query);
}
