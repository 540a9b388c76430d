#include "types/rdb/template.h"

#include "types/rdb/packed.h"

struct shared_template {
    uint64_t id;
    size_t offset; /* of its names */
    size_t size;
    uint64_t skipped; /* as in rdb_input: a name that is too long affects each key that has it */
};

static bool fail_hash(struct rdb_input *input)
{
    rdb_fail(input, "the fields of a compact hash are damaged");
    return false;
}

/* ---- names ---- */

/* The names are held in memory together, and may be compressed, so they need a limit. */
static void read_counted_names(struct rdb_input *input, struct buf *names)
{
    const size_t begin = names->size;
    struct buf room = {0};
    for (uint64_t count = rdb_read_length(input); count > 0 && !input->has_error; count--) {
        buf_put_sized(names, rdb_read_string(input, &room));
        if (names->size - begin > input->packed_max) {
            rdb_fail(input, "the field names of a compact hash are too large");
        }
    }
    buf_done(&room);
}

static void read_own_names(struct rdb_input *input, struct buf *names)
{
    enum { IN_LISTPACK = 0, COUNTED = 1 };
    const uint64_t form = rdb_read_length(input);
    if (form == COUNTED) {
        read_counted_names(input, names);
        return;
    }
    struct buf room = {0};
    struct packed packed;
    struct packed_element name = {0};
    packed_begin(&packed, PACKED_LISTPACK, rdb_read_packed(input, &room));
    while (packed_next(&packed, &name)) {
        buf_put_sized(names, name.bytes);
    }
    if (form != IN_LISTPACK || packed.reader.failed) {
        (void)fail_hash(input);
    }
    buf_done(&room);
}

/* ---- the templates of a file ---- */

/* Returns the template, or NULL. `ret_offset` is where it is or belongs in the index. */
static const struct shared_template *find(const struct rdb_templates *templates, uint64_t id,
                                          size_t *ret_offset)
{
    const struct shared_template *all = (const void *)templates->index.data;
    const size_t count = templates->index.size / sizeof *all;
    size_t low = 0;
    for (size_t high = count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (all[middle].id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *ret_offset = low * sizeof *all;
    return low < count && all[low].id == id ? &all[low] : NULL;
}

void rdb_read_template(struct rdb_input *input)
{
    struct rdb_templates *templates = &input->templates;
    struct buf *index = &templates->index;
    struct shared_template added = {.id = rdb_read_length(input), .offset = templates->names.size};
    size_t at = 0;
    input->skipped = 0;
    read_counted_names(input, &templates->names);
    added.size = templates->names.size - added.offset;
    added.skipped = input->skipped;
    if (added.size == 0 || find(templates, added.id, &at) != NULL) {
        rdb_fail(input, "the templates of compact hashes are damaged");
        return;
    }
    const size_t after = index->size - at;
    (void)buf_extend(index, sizeof added);
    memmove(index->data + at + sizeof added, index->data + at, after);
    memcpy(index->data + at, &added, sizeof added);
}

static struct slice shared_names(struct rdb_input *input, uint64_t id)
{
    size_t at = 0;
    const struct shared_template *found = find(&input->templates, id, &at);
    if (found == NULL) {
        rdb_fail(input, "a compact hash refers to a template that is missing");
        return slice_of(NULL, 0);
    }
    input->skipped = found->skipped > input->skipped ? found->skipped : input->skipped;
    return slice_of(input->templates.names.data + found->offset, found->size);
}

void rdb_templates_done(struct rdb_templates *templates)
{
    buf_done(&templates->names);
    buf_done(&templates->index);
}

/* ---- values ---- */

static bool take_strings(struct rdb_input *input, struct slice all_names, struct buf *room,
                         struct rdb_sink *sink)
{
    bool goes_on = all_names.size > 0 || fail_hash(input);
    for (struct reader names = reader_of(all_names); goes_on && names.left > 0;) {
        const struct slice field[] = {reader_sized(&names), rdb_read_string(input, room)};
        goes_on = !input->has_error && sink->take(sink, field, 2);
    }
    return goes_on;
}

/* `own_names` is NULL if the listpack's id names the template. */
static bool take_listpack(struct rdb_input *input, const struct buf *own_names, struct buf *room,
                          struct rdb_sink *sink)
{
    struct packed packed;
    struct packed_element element = {0};
    packed_begin(&packed, PACKED_LISTPACK, rdb_read_packed(input, room));
    if (input->has_error || !packed_next(&packed, &element) || !element.is_number) {
        return fail_hash(input);
    }
    struct reader names = reader_of(
        own_names != NULL ? buf_slice(own_names) : shared_names(input, (uint64_t)element.number));
    do {
        if (names.left == 0 || !packed_next(&packed, &element)) {
            return fail_hash(input);
        }
        const struct slice field[] = {reader_sized(&names), element.bytes};
        if (!sink->take(sink, field, 2)) {
            return false;
        }
    } while (names.left > 0);
    return (!packed_next(&packed, &element) && !packed.reader.failed) || fail_hash(input);
}

bool rdb_read_template_hash(struct rdb_input *input, uint8_t type, struct rdb_sink *sink)
{
    const bool has_names = type == RDB_HASH_TEMPLATE || type == RDB_HASH_TEMPLATE_LISTPACK;
    struct buf names = {0};
    struct buf room = {0};
    bool goes_on;
    if (has_names) {
        read_own_names(input, &names);
    }
    if (type == RDB_HASH_TEMPLATE) {
        goes_on = take_strings(input, buf_slice(&names), &room, sink);
    } else if (type == RDB_HASH_SHARED_TEMPLATE) {
        goes_on = take_strings(input, shared_names(input, rdb_read_length(input)), &room, sink);
    } else {
        goes_on = take_listpack(input, has_names ? &names : NULL, &room, sink);
    }
    buf_done(&names);
    buf_done(&room);
    return goes_on;
}
