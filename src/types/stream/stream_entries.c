/* The entries of a stream, in blocks: stream.h has their format. */
#include "types/stream/stream.h"

#include "base/assert.h"
#include "store/values/string_value.h"
#include "types/stream/stream_groups.h"

/* A larger distance between ids begins a new block. */
static const uint64_t BLOCK_MS_MAX = UINT64_C(1) << 48;

/* What a block has in place of a large value: the size 0 in two bytes. */
static const uint8_t LARGE_VALUE[] = {0x80, 0};

enum { BLOCK_LIVE = 0, BLOCK_REMOVED = 1, BLOCK_NAMES = 2 }; /* offsets in a block */

/* ---- numbers and names in a block ---- */

static void put_number(struct buf *out, uint64_t number)
{
    for (; number >= 0x80; number >>= 7) {
        buf_put_u8(out, (uint8_t)(number | 0x80));
    }
    buf_put_u8(out, (uint8_t)number);
}

static uint64_t read_number(struct reader *reader)
{
    uint64_t number = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        const uint8_t byte = reader_u8(reader);
        number |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return number;
        }
    }
    reader->failed = true;
    return 0;
}

static void put_text(struct buf *out, struct slice text)
{
    put_number(out, text.size);
    buf_append_slice(out, text);
}

static struct slice read_text(struct reader *reader)
{
    const uint64_t size = read_number(reader);
    return reader_bytes(reader, size);
}

bool stream_entry_field(struct stream_entry *entry, struct slice *ret_name, struct slice *ret_value)
{
    *ret_name = read_text(entry->has_own_names ? &entry->rest : &entry->names);
    const size_t left = entry->rest.left;
    *ret_value = read_text(&entry->rest);
    entry->fields_read++;
    return ret_value->size > 0 || left - entry->rest.left != sizeof LARGE_VALUE;
}

/* ---- large values ---- */

enum { LARGE_KEY_SIZE = 1 + STREAM_ID_SIZE + sizeof(uint32_t) };

static struct slice large_key(struct stream_id id, uint32_t index, uint8_t room[LARGE_KEY_SIZE])
{
    room[0] = RECORD_LARGE_VALUE;
    stream_id_encode(id, room + 1);
    put_u32(room + 1 + STREAM_ID_SIZE, __builtin_bswap32(index));
    return slice_of(room, LARGE_KEY_SIZE);
}

struct element_value stream_entry_large_value(const struct stream *stream,
                                              const struct stream_entry *entry)
{
    const struct elements *records = &stream->collection.members;
    uint8_t room[LARGE_KEY_SIZE];
    struct elements_place place;
    struct element record = {0};
    if (elements_find(records, large_key(entry->id, entry->fields_read - 1, room), &place)) {
        (void)elements_at(records, &place, &record);
    }
    return field_value(&record);
}

static uint64_t large_rank(const struct elements *records, struct stream_id id, uint32_t index)
{
    uint8_t room[LARGE_KEY_SIZE];
    struct elements_place place;
    (void)elements_find(records, large_key(id, index, room), &place);
    return elements_rank(records, &place);
}

/* Their records are the last ones, so this needs no search. */
static bool may_have_large_values(const struct stream *stream)
{
    return large_elements_may_end(&stream->collection.members);
}

/* Removes the large values of the entries from `first` to `last`. */
static void remove_large_values(struct stream *stream, struct stream_id first,
                                struct stream_id last)
{
    struct elements *records = &stream->collection.members;
    const uint64_t rank = large_rank(records, first, 0);
    elements_remove_range(records, rank, large_rank(records, last, UINT32_MAX) - rank);
}

/* ---- reading blocks ---- */

/* Reads an entry, and leaves the reader behind it. `first` is the id of the block. */
static struct stream_entry read_entry(struct reader *reader, struct stream_id first,
                                      struct reader names, uint64_t name_count)
{
    const uint64_t head = read_number(reader);
    const uint64_t ms = head >> 1;
    const uint64_t sequence = read_number(reader);
    struct stream_entry entry = {
        .id = {first.ms + ms, ms == 0 ? first.sequence + sequence : sequence},
        .has_own_names = (head & 1) != 0,
        .names = names,
    };
    entry.field_count = entry.has_own_names ? read_number(reader) : name_count;
    entry.rest = *reader;
    const unsigned texts = entry.has_own_names ? 2 : 1;
    for (uint64_t i = 0; i < entry.field_count && !reader->failed; i++) {
        for (unsigned j = 0; j < texts; j++) {
            (void)read_text(reader);
        }
    }
    return entry;
}

size_t stream_block_read(const struct element *block, struct stream_entry entries[])
{
    struct reader reader = reader_of(block->value);
    const size_t live = reader_u8(&reader);
    const size_t removed = reader_u8(&reader);
    if (block->key.size != STREAM_ID_SIZE || live == 0 || live + removed > BLOCK_ENTRIES_MAX) {
        return 0;
    }
    const struct stream_id first = stream_id_decode(block->key.data);
    const uint64_t name_count = read_number(&reader);
    const struct reader names = reader;
    for (uint64_t i = 0; i < name_count && !reader.failed; i++) {
        (void)read_text(&reader);
    }
    for (size_t i = 0; i < live; i++) {
        entries[i] = read_entry(&reader, first, names, name_count);
    }
    return reader_finished(&reader) ? live : 0;
}

/* Returns the block at a rank, which exists. */
static struct element block_at(const struct elements *elements, uint64_t rank,
                               struct elements_place *ret_place)
{
    struct element block;
    elements_seek(elements, rank, ret_place);
    struct elements_place next = *ret_place;
    CHECK(elements_next(elements, &next, &block));
    return block;
}

/* Returns the rank of the block that an id belongs to. */
static uint64_t rank_of_block(const struct elements *elements, struct stream_id id)
{
    uint8_t key[STREAM_ID_SIZE];
    struct elements_place place;
    stream_id_encode(id, key);
    const bool is_first = elements_find(elements, slice_of(key, sizeof key), &place);
    const uint64_t rank = elements_rank(elements, &place);
    return is_first || rank == 0 ? rank : rank - 1;
}

/* ---- walking ---- */

/* Reads the next block of the walk. Returns false if there is none. */
static bool walk_to_block(struct stream_walk *walk)
{
    struct elements_place place;
    const uint64_t count = elements_count(walk->elements);
    if (walk->is_backward ? walk->block == 0 : walk->block >= count) {
        return false;
    }
    walk->block -= walk->is_backward;
    const struct element block = block_at(walk->elements, walk->block, &place);
    walk->block += !walk->is_backward;
    walk->at = 0;
    walk->end = stream_block_read(&block, walk->entries);
    CHECK(walk->end > 0);
    return true;
}

void stream_walk_begin(const struct stream *stream, struct stream_id from, bool is_backward,
                       struct stream_walk *ret_walk)
{
    struct stream_walk *walk = ret_walk;
    walk->elements = &stream->collection.elements;
    walk->is_backward = is_backward;
    walk->at = 0;
    walk->end = 0;
    walk->block = rank_of_block(walk->elements, from);
    const uint64_t count = elements_count(walk->elements);
    walk->block += is_backward && walk->block < count;
    if (!walk_to_block(walk)) {
        return;
    }
    if (is_backward) {
        while (walk->end > 0 && stream_id_compare(walk->entries[walk->end - 1].id, from) > 0) {
            walk->end--;
        }
    } else {
        while (walk->at < walk->end && stream_id_compare(walk->entries[walk->at].id, from) < 0) {
            walk->at++;
        }
    }
}

bool stream_walk_next(struct stream_walk *walk, struct stream_entry *ret_entry)
{
    if (walk->at == walk->end && !walk_to_block(walk)) {
        return false;
    }
    *ret_entry = walk->entries[walk->is_backward ? --walk->end : walk->at++];
    return true;
}

bool stream_find(const struct stream *stream, struct stream_id id, struct stream_entry *ret_entry)
{
    struct stream_walk walk;
    stream_walk_begin(stream, id, false, &walk);
    return stream_walk_next(&walk, ret_entry) && stream_id_compare(ret_entry->id, id) == 0;
}

static struct stream_id edge(const struct stream *stream, struct stream_id from, bool is_last)
{
    struct stream_walk walk;
    struct stream_entry entry;
    stream_walk_begin(stream, from, is_last, &walk);
    return stream_walk_next(&walk, &entry) ? entry.id : (struct stream_id){0};
}

struct stream_id stream_first(const struct stream *stream)
{
    return edge(stream, (struct stream_id){0}, false);
}

struct stream_id stream_top(const struct stream *stream)
{
    return edge(stream, STREAM_ID_MAX, true);
}

/* ---- adding ---- */

/* Whether the fields have the names of the block. Leaves the reader behind these. */
static bool has_same_names(struct reader *block, struct reader fields, size_t count)
{
    const uint64_t name_count = read_number(block);
    bool is_same = name_count == count;
    for (uint64_t i = 0; i < name_count; i++) {
        const struct slice name = read_text(block);
        if (is_same) {
            is_same = slice_equal(name, reader_sized(&fields));
            (void)reader_sized(&fields);
        }
    }
    return is_same;
}

static void put_entry(struct buf *out, struct stream_id first, struct stream_id id, bool is_same,
                      struct reader fields, size_t count)
{
    const uint64_t ms = id.ms - first.ms;
    put_number(out, ms << 1 | !is_same);
    put_number(out, ms == 0 ? id.sequence - first.sequence : id.sequence);
    if (!is_same) {
        put_number(out, count);
    }
    for (size_t i = 0; i < count; i++) {
        const struct slice name = reader_sized(&fields);
        if (!is_same) {
            put_text(out, name);
        }
        put_text(out, reader_sized(&fields));
    }
}

/* Writes what a new block has before its first entry. */
static void begin_block(struct reader names, size_t count, struct buf *scratch)
{
    buf_clear(scratch);
    buf_put_u8(scratch, 1);
    buf_put_u8(scratch, 0);
    put_number(scratch, count);
    for (size_t i = 0; i < count; i++) {
        put_text(scratch, reader_sized(&names));
        (void)reader_sized(&names);
    }
}

static void add_block(struct elements *elements, struct stream_id id, const struct buf *scratch)
{
    uint8_t key[STREAM_ID_SIZE];
    struct elements_place place;
    stream_id_encode(id, key);
    CHECK(!elements_find(elements, slice_of(key, sizeof key), &place));
    elements_insert(
        elements, &place,
        &(struct element){.key = slice_of(key, sizeof key), .value = buf_slice(scratch)});
}

/* Puts the block with the new entry into `scratch`, unless the block is full. */
static bool extend_block(const struct element *block, struct stream_id id, struct reader fields,
                         size_t count, struct buf *scratch)
{
    const struct stream_id first = stream_id_decode(block->key.data);
    const uint8_t *bytes = block->value.data;
    const size_t all = (size_t)bytes[BLOCK_LIVE] + bytes[BLOCK_REMOVED];
    if (all >= BLOCK_ENTRIES_MAX || id.ms - first.ms >= BLOCK_MS_MAX ||
        block->value.size + fields.left > BLOCK_SIZE_MAX) {
        return false;
    }
    struct reader names = reader_of(slice_of(bytes + BLOCK_NAMES, block->value.size - BLOCK_NAMES));
    buf_set(scratch, block->value);
    scratch->data[BLOCK_LIVE]++;
    put_entry(scratch, first, id, has_same_names(&names, fields, count), fields, count);
    return true;
}

static void count_entry(struct stream *stream, struct stream_id id)
{
    stream->length++;
    stream->added++;
    stream->last = id;
}

void stream_append(struct stream *stream, struct stream_id id, struct reader fields, size_t count,
                   struct buf *scratch)
{
    struct elements *elements = &stream->collection.elements;
    const uint64_t blocks = elements_count(elements);
    struct elements_place place;
    CHECK(stream_id_compare(id, stream->last) > 0);
    bool is_extended = false;
    if (blocks > 0) {
        const struct element block = block_at(elements, blocks - 1, &place);
        is_extended = extend_block(&block, id, fields, count, scratch);
    }
    if (is_extended) {
        elements_set_value(elements, &place, buf_slice(scratch));
    } else {
        begin_block(fields, count, scratch);
        put_entry(scratch, id, id, true, fields, count);
        add_block(elements, id, scratch);
    }
    count_entry(stream, id);
}

/* The entry begins a new block. */
void stream_append_large(struct stream *stream, struct stream_id id, struct reader fields,
                         const struct element_value values[], size_t count, struct buf *scratch)
{
    struct elements *records = &stream->collection.members;
    CHECK(stream_id_compare(id, stream->last) > 0);
    begin_block(fields, count, scratch);
    put_entry(scratch, id, id, true, fields, 0);
    for (size_t i = 0; i < count; i++) {
        if (!values[i].is_large) {
            put_text(scratch, values[i].bytes);
            continue;
        }
        uint8_t room[LARGE_KEY_SIZE];
        struct elements_place place;
        const struct element record = {
            .key = large_key(id, (uint32_t)i, room), .value = values[i].bytes, .is_large = true};
        buf_append(scratch, LARGE_VALUE, sizeof LARGE_VALUE);
        CHECK(!elements_find(records, record.key, &place));
        elements_insert(records, &place, &record);
    }
    add_block(&stream->collection.elements, id, scratch);
    count_entry(stream, id);
}

/* ---- removing ---- */

/* Removes so many entries, from the one with this index on, from the block at the place, which
 * keeps others. */
static void cut_block(struct elements *elements, struct elements_place *place,
                      const struct element *block, size_t index, size_t count, struct buf *scratch)
{
    const uint8_t *end = slice_end(block->value);
    struct reader reader = reader_of(block->value);
    (void)reader_bytes(&reader, BLOCK_NAMES);
    const uint64_t name_count = read_number(&reader);
    const struct reader names = reader;
    for (uint64_t i = 0; i < name_count; i++) {
        (void)read_text(&reader);
    }
    for (size_t i = 0; i < index; i++) {
        (void)read_entry(&reader, STREAM_ID_ZERO, names, name_count);
    }
    const uint8_t *from = reader.at;
    for (size_t i = 0; i < count; i++) {
        (void)read_entry(&reader, STREAM_ID_ZERO, names, name_count);
    }
    buf_clear(scratch);
    buf_append(scratch, block->value.data, (size_t)(from - block->value.data));
    buf_append(scratch, reader.at, (size_t)(end - reader.at));
    scratch->data[BLOCK_LIVE] = (uint8_t)(scratch->data[BLOCK_LIVE] - count);
    scratch->data[BLOCK_REMOVED] = (uint8_t)(scratch->data[BLOCK_REMOVED] + count);
    elements_set_value(elements, place, buf_slice(scratch));
}

bool stream_remove(struct stream *stream, struct stream_id id, struct buf *scratch)
{
    struct elements *elements = &stream->collection.elements;
    const uint64_t rank = rank_of_block(elements, id);
    struct stream_entry entries[BLOCK_ENTRIES_MAX];
    struct elements_place place;
    if (rank >= elements_count(elements)) {
        return false;
    }
    const struct element block = block_at(elements, rank, &place);
    const size_t live = stream_block_read(&block, entries);
    size_t index = 0;
    while (index < live && stream_id_compare(entries[index].id, id) < 0) {
        index++;
    }
    if (index == live || stream_id_compare(entries[index].id, id) != 0) {
        return false;
    }
    if (live == 1) {
        elements_remove(elements, &place);
    } else {
        cut_block(elements, &place, &block, index, 1, scratch);
    }
    if (may_have_large_values(stream)) {
        remove_large_values(stream, id, id);
    }
    stream->length--;
    return true;
}

/* ---- trimming ---- */

/* What to trim: whole blocks, and entries of the one behind them. */
struct cut {
    uint64_t blocks;
    uint64_t entries; /* in these blocks */
    size_t more;
};

/* Returns how many of the block's entries are to be removed, if `left` entries still exist. */
static size_t entries_to_trim(const struct stream_trim *trim, const struct element *block,
                              uint64_t left)
{
    if (trim->by == TRIM_LENGTH) {
        const size_t live = block->value.data[BLOCK_LIVE];
        const uint64_t surplus = left > trim->length ? left - trim->length : 0;
        return surplus < live ? (size_t)surplus : live;
    }
    struct stream_entry entries[BLOCK_ENTRIES_MAX];
    const size_t live = stream_block_read(block, entries);
    size_t count = 0;
    while (count < live && stream_id_compare(entries[count].id, trim->id) < 0) {
        count++;
    }
    return count;
}

static struct cut find_cut(const struct stream *stream, const struct stream_trim *trim)
{
    const struct elements *elements = &stream->collection.elements;
    struct cut cut = {0};
    struct elements_place place;
    struct element block;
    if (trim->by == TRIM_NOTHING) {
        return cut;
    }
    elements_seek(elements, 0, &place);
    while (elements_next(elements, &place, &block)) {
        const size_t live = block.value.data[BLOCK_LIVE];
        const size_t count = entries_to_trim(trim, &block, stream->length - cut.entries);
        if (trim->limit > 0 && cut.entries + live > trim->limit) {
            break;
        }
        if (count < live) {
            cut.more = trim->is_rough ? 0 : count;
            break;
        }
        cut.blocks++;
        cut.entries += live;
    }
    return cut;
}

uint64_t stream_trim_blocks(const struct stream *stream, const struct stream_trim *trim)
{
    return find_cut(stream, trim).blocks;
}

uint64_t stream_trim(struct stream *stream, const struct stream_trim *trim, struct buf *scratch)
{
    struct elements *elements = &stream->collection.elements;
    const struct cut cut = find_cut(stream, trim);
    struct elements_place place;
    elements_remove_range(elements, 0, cut.blocks);
    if (cut.more > 0) {
        const struct element block = block_at(elements, 0, &place);
        cut_block(elements, &place, &block, 0, cut.more, scratch);
    }
    stream->length -= cut.entries + cut.more;
    if (cut.entries + cut.more > 0 && may_have_large_values(stream)) {
        struct stream_id last = stream_first(stream);
        remove_large_values(stream, STREAM_ID_ZERO,
                            stream_id_previous(&last) ? last : STREAM_ID_MAX);
    }
    return cut.entries + cut.more;
}
