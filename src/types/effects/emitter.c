#include "types/effects/emitter.h"

#include "base/amounts.h"
#include "base/number.h"
#include "base/pause.h"
#include "store/values/expiry.h"
#include "types/dump/needs.h"

enum {
    PREFIX_ROOM = 64,     /* for the first SELECT and MULTI, which are known last */
    HEADER_SIZE_MAX = 24, /* of an array or a bulk string */
    SHORT_HEADER_SIZE = sizeof "*9\r\n" - 1,
    KEPT_SIZE = 1024 * 1024,  /* of the buffers, between entries */
    COPIED_SIZE = 256 * 1024, /* of a value, between two pause points */
    /* A variadic command is split when it has reached either limit. */
    VARIADIC_COUNT_MAX = LIMIT(1024, 16),
    VARIADIC_SIZE_MAX = LIMIT(64 * 1024, 512),
};

static const char multi[] = "*1\r\n$5\r\nMULTI\r\n";

void emitter_done(struct emitter *out)
{
    buf_done(&out->bytes);
    buf_done(&out->fields);
    buf_done(&out->trail);
}

bool emitter_fits(struct emitter *out, uint64_t size)
{
    if (out->bytes.size + out->fields.size + size > out->limit) {
        out->state.is_lost = true;
    }
    return !out->state.is_lost;
}

struct emitter_state emitter_mark(struct emitter *out)
{
    emitter_end_command(out);
    struct emitter_state mark = out->state;
    mark.size = out->bytes.size;
    mark.fields_size = out->fields.size;
    return mark;
}

void emitter_rewind(struct emitter *out, const struct emitter_state *mark)
{
    out->name = NULL;
    out->state = *mark;
    out->bytes.size = mark->size;
    out->fields.size = mark->fields_size;
}

/* ---- arguments ---- */

/* Returns the header of an array or a bulk string, such as "$5\r\n". */
static struct slice format_header(char kind, size_t size, char room[HEADER_SIZE_MAX])
{
    char *line_end = &room[HEADER_SIZE_MAX - 2];
    line_end[0] = '\r';
    line_end[1] = '\n';
    char *start = number_write_before(line_end, (int64_t)size);
    *--start = kind;
    return slice_of(start, (size_t)(line_end - start) + 2);
}

void emitter_string(struct emitter *out, const struct string_value *string, size_t from,
                    size_t size)
{
    char room[HEADER_SIZE_MAX];
    const struct slice header = format_header('$', size, room);
    if (!emitter_fits(out, header.size + size + 2)) {
        return;
    }
    uint8_t *at = buf_extend(&out->bytes, header.size + size + 2);
    memcpy(at, header.data, header.size);
    at += header.size;
    for (size_t done = 0; done < size; done += COPIED_SIZE) {
        const size_t count = least(size - done, COPIED_SIZE);
        string_value_read(string, from + done, count, at + done);
        pause_point(count);
    }
    at[size] = '\r';
    at[size + 1] = '\n';
    out->argument_count++;
}

void emitter_bytes(struct emitter *out, struct slice bytes)
{
    const struct string_value string = string_value_of_bytes(bytes);
    emitter_string(out, &string, 0, string.size);
}

void emitter_element(struct emitter *out, struct element_value value)
{
    const struct string_value string = element_value_string(value);
    emitter_string(out, &string, 0, string.size);
}

void emitter_word(struct emitter *out, const char *word)
{
    emitter_bytes(out, slice_of_string(word));
}

void emitter_number(struct emitter *out, int64_t number)
{
    char room[HEADER_SIZE_MAX];
    const char *start = number_write_before(room + sizeof room, number);
    emitter_bytes(out, slice_of(start, (size_t)(room + sizeof room - start)));
}

/* ---- commands ---- */

void emitter_end_command(struct emitter *out)
{
    if (out->name != NULL && !out->state.is_lost) {
        char room[HEADER_SIZE_MAX];
        const struct slice header = format_header('*', out->argument_count, room);
        const size_t size = out->bytes.size - out->command_at - SHORT_HEADER_SIZE;
        (void)buf_extend(&out->bytes, header.size - SHORT_HEADER_SIZE);
        uint8_t *at = out->bytes.data + out->command_at;
        if (header.size > SHORT_HEADER_SIZE) {
            memmove(at + header.size, at + SHORT_HEADER_SIZE, size);
        }
        memcpy(at, header.data, header.size);
    }
    out->name = NULL;
}

static void begin_command(struct emitter *out, const char *name)
{
    emitter_end_command(out);
    out->name = name;
    out->command_at = out->bytes.size;
    out->argument_count = 0;
    if (emitter_fits(out, SHORT_HEADER_SIZE)) {
        (void)buf_extend(&out->bytes, SHORT_HEADER_SIZE);
        emitter_word(out, name);
    }
}

static void put_select(struct emitter *out, uint8_t database)
{
    begin_command(out, "SELECT");
    emitter_number(out, database);
    emitter_end_command(out);
}

void emitter_command(struct emitter *out, const char *name)
{
    out->state.count++;
    begin_command(out, name);
}

void emitter_command_in(struct emitter *out, uint8_t database, const char *name)
{
    if (!out->state.has_selected) {
        out->state.has_selected = true;
        out->state.first_selected = database;
    } else if (out->state.selected != database) {
        put_select(out, database);
    }
    out->state.selected = database;
    emitter_command(out, name);
}

void emitter_key_command(struct emitter *out, const char *name, struct emitter_key key)
{
    emitter_command_in(out, key.database, name);
    emitter_bytes(out, key.name);
}

void emitter_variadic(struct emitter *out, const char *name, struct emitter_key key)
{
    if (out->name == NULL || strcmp(out->name, name) != 0 ||
        out->argument_count >= VARIADIC_COUNT_MAX ||
        out->bytes.size - out->command_at >= VARIADIC_SIZE_MAX + key.name.size) {
        emitter_key_command(out, name, key);
    }
}

/* ---- expiries of fields ---- */

void emitter_note_field(struct emitter *out, struct emitter_key key, struct slice field)
{
    if (emitter_fits(out, key.name.size + field.size)) {
        buf_put_u8(&out->fields, out->state.origins[key.database]);
        buf_put_sized(&out->fields, key.name);
        buf_put_sized(&out->fields, field);
    }
}

void emitter_note_swap(struct emitter *out, uint8_t first, uint8_t second)
{
    const uint8_t origin = out->state.origins[first];
    out->state.origins[first] = out->state.origins[second];
    out->state.origins[second] = origin;
}

static void put_field_expiry(struct emitter *out, const struct map *map, struct emitter_key key,
                             struct slice name)
{
    struct item room;
    struct element field;
    const struct item *item = map_find_stored(map, key.database, key.name, &room);
    if (item == NULL || item->fields_ms == 0) {
        return;
    }
    const struct collection hash = collection_of_item(item, 0);
    if (field_find(&hash, name, &field) && field.expires_ms != 0) {
        out->state.needs |= NEED_FIELD_TTLS;
        emitter_key_command(out, "HPEXPIREAT", key);
        emitter_number(out, (int64_t)least(field.expires_ms, FIELD_EXPIRY_SENT_MAX));
        emitter_word(out, "FIELDS");
        emitter_number(out, 1);
        emitter_bytes(out, name);
    }
}

static void put_field_expiries(struct emitter *out, const struct map *map)
{
    for (struct reader fields = reader_of(buf_slice(&out->fields)); fields.left > 0;) {
        const uint8_t origin = reader_u8(&fields);
        struct emitter_key key = {.name = reader_sized(&fields)};
        while (out->state.origins[key.database] != origin) {
            key.database++;
        }
        put_field_expiry(out, map, key, reader_sized(&fields));
    }
}

/* ---- entries ---- */

void emitter_begin_entry(struct emitter *out)
{
    buf_reset(&out->bytes, KEPT_SIZE);
    buf_reset(&out->fields, KEPT_SIZE);
    (void)buf_extend(&out->bytes, PREFIX_ROOM);
    out->start = PREFIX_ROOM;
    out->state = (struct emitter_state){0};
    for (size_t i = 0; i < DATABASES; i++) {
        out->state.origins[i] = (uint8_t)i;
    }
}

static void prepend(struct emitter *out, struct slice bytes)
{
    out->start -= bytes.size;
    memcpy(out->bytes.data + out->start, bytes.data, bytes.size);
}

void emitter_end_entry(struct emitter *out, const struct map *map)
{
    if (out->state.count > 1) {
        prepend(out, slice_of_string(multi));
        emitter_command(out, "EXEC");
    }
    put_field_expiries(out, map);
    emitter_end_command(out);
    if (out->state.has_selected) {
        const size_t end = out->bytes.size;
        put_select(out, out->state.first_selected);
        prepend(out, slice_of(out->bytes.data + end, out->bytes.size - end));
        out->bytes.size = end;
    }
    if (out->state.is_lost) {
        emitter_done(out);
        out->start = 0;
    }
}
