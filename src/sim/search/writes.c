/* Random writes to the shelf. No expression here draws twice, because compilers evaluate arguments
 * in different orders. */
#include "sim/redis/replies.h"
#include "sim/search/shelf.h"

enum { TTL_MS_MAX = 4000, INVALID_PERCENT = 4 };

struct writer {
    struct simulation *simulation;
    struct buf *words;
    const char *key;
    enum shelf_type type;
    enum shelf_field field;
};

void shelf_put_vector(struct buf *words, int coordinate)
{
    const float vector[] = {(float)coordinate, 1};
    uint32_t bits[2];
    memcpy(bits, vector, sizeof bits);
    buf_put_u32(words, sizeof bits);
    buf_put_u32(words, bits[0]);
    buf_put_u32(words, bits[1]);
}

static unsigned draw(const struct writer *writer, unsigned count)
{
    return (unsigned)simulation_draw(writer->simulation, 0, count - 1);
}

/* ---- values ---- */

static void print_value(const struct writer *writer, enum shelf_field field, struct buf *text)
{
    const bool is_json = writer->type == SHELF_JSON;
    if (field == SHELF_TAGS || field == SHELF_TEXT) {
        const char *first = shelf_words[draw(writer, SHELF_WORDS)];
        const char *second = shelf_words[draw(writer, SHELF_WORDS)];
        buf_print(text,
                  !is_json              ? "%s,%s"
                  : field == SHELF_TAGS ? "[\"%s\",\"%s\"]"
                                        : "\"%s %s\"",
                  first, second);
    } else if (simulation_chance(writer->simulation, INVALID_PERCENT)) {
        buf_print(text, "\"bad\"");
    } else if (field == SHELF_POINT && !is_json) {
        shelf_put_vector(text, (int)draw(writer, SHELF_NUMBER_MAX + 1));
        buf_consume(text, sizeof(uint32_t));
    } else {
        buf_print(text, field == SHELF_POINT ? "[%u,1]" : "%u", draw(writer, SHELF_NUMBER_MAX + 1));
    }
}

static void put_value(const struct writer *writer, enum shelf_field field)
{
    struct buf text = {0};
    print_value(writer, field, &text);
    buf_put_sized(writer->words, buf_slice(&text));
    buf_done(&text);
}

/* ---- keys ---- */

static void put_document(const struct writer *writer)
{
    struct buf json = {0};
    redis_put_words(writer->words, writer->type == SHELF_JSON ? "JSON.SET %s $" : "HSET %s",
                    writer->key);
    for (enum shelf_field field = 0; field < SHELF_FIELDS; field++) {
        if (field != writer->field && simulation_chance(writer->simulation, 20)) {
            continue;
        }
        if (writer->type == SHELF_JSON) {
            buf_print(&json, "%c\"%s\":", json.size == 0 ? '{' : ',', shelf_fields[field]);
            print_value(writer, field, &json);
        } else {
            redis_put_words(writer->words, "%s", shelf_fields[field]);
            put_value(writer, field);
        }
    }
    if (writer->type == SHELF_JSON) {
        buf_put_u8(&json, '}');
        buf_put_sized(writer->words, buf_slice(&json));
    }
    buf_done(&json);
}

static void put_field_change(const struct writer *writer)
{
    const bool is_json = writer->type == SHELF_JSON;
    const char *field = shelf_fields[writer->field];
    const unsigned choice = draw(writer, 5);
    if (choice == 0) {
        redis_put_words(writer->words, is_json ? "JSON.DEL %s $.%s" : "HDEL %s %s", writer->key,
                        field);
    } else if (choice == 1) {
        redis_put_words(writer->words, is_json ? "JSON.NUMINCRBY %s $.size 1" : "HINCRBY %s size 1",
                        writer->key);
    } else if (choice == 2 && is_json) {
        redis_put_words(writer->words, "JSON.CLEAR %s $.%s", writer->key,
                        draw(writer, 2) == 0 ? "tags" : "size");
    } else if (choice <= 3 && !is_json) {
        const unsigned ttl_ms = (unsigned)simulation_draw_wide(writer->simulation, 1, TTL_MS_MAX);
        redis_put_words(writer->words,
                        choice == 2 ? "HPEXPIRE %s %u FIELDS 1 %s"
                                    : "HPEXPIRE %s %u FIELDS 5 %s tags text size point",
                        writer->key, ttl_ms, field);
    } else {
        redis_put_words(writer->words, is_json ? "JSON.SET %s $.%s" : "HSET %s %s", writer->key,
                        field);
        put_value(writer, writer->field);
    }
}

static void put_key_change(const struct writer *writer)
{
    const char *other = shelf_keys[draw(writer, SHELF_KEYS)];
    const unsigned choice = draw(writer, 8);
    if (choice < 4) {
        redis_put_words(writer->words, choice < 2 ? "RENAME %s %s" : "COPY %s %s REPLACE",
                        writer->key, other);
    } else if (choice < 6) {
        redis_put_words(writer->words, "PEXPIRE %s %u", writer->key,
                        (unsigned)simulation_draw_wide(writer->simulation, 1, TTL_MS_MAX));
    } else {
        redis_put_words(writer->words, choice == 6 ? "DEL %s" : "SET %s string PX 1000",
                        writer->key);
    }
}

/* ---- definitions ---- */

static void put_creation(const struct writer *writer)
{
    static const char vector[] = "6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";
    const bool is_json = writer->type == SHELF_JSON;
    const char *root = is_json ? "$." : "";
    redis_put_words(writer->words,
                    "FT.CREATE %s ON %s PREFIX 1 " SHELF_PREFIX "in: SCHEMA %s AS tags TAG "
                    "%stext AS text TEXT %ssize AS size NUMERIC%s %spoint AS flat VECTOR FLAT %s "
                    "%spoint AS graph VECTOR HNSW %s",
                    shelf_indexes[writer->type], is_json ? "JSON" : "HASH",
                    is_json ? "$.tags[*]" : "tags", root, root,
                    draw(writer, 2) == 0 ? " SORTABLE" : "", root, vector, root, vector);
}

static void put_definition_change(const struct writer *writer, unsigned field_count)
{
    const char *index = shelf_indexes[writer->type];
    if (field_count == 0) {
        put_creation(writer);
    } else if (field_count < SHELF_FIELDS) {
        redis_put_words(writer->words, "FT.ALTER %s SCHEMA ADD %srank AS rank NUMERIC", index,
                        writer->type == SHELF_JSON ? "$." : "");
    } else {
        redis_put_words(writer->words, "FT.DROPINDEX %s%s", index,
                        draw(writer, 4) == 0 ? " DD" : "");
    }
}

void shelf_put_write(struct simulation *simulation, const struct shelf *shelf, struct buf *words)
{
    struct writer writer = {.simulation = simulation, .words = words};
    writer.type = (enum shelf_type)draw(&writer, SHELF_TYPES);
    if (simulation_chance(simulation, shelf->field_counts[writer.type] == 0 ? 50 : 5)) {
        put_definition_change(&writer, shelf->field_counts[writer.type]);
        return;
    }
    const unsigned key = draw(&writer, SHELF_KEYS);
    const bool exists = shelf->documents[key].type != SHELF_TYPES;
    writer.key = shelf_keys[key];
    writer.type = exists ? shelf->documents[key].type : writer.type;
    writer.field = (enum shelf_field)draw(&writer, SHELF_FIELDS);
    if (!exists || simulation_chance(simulation, 20)) {
        put_document(&writer);
    } else if (simulation_chance(simulation, 60)) {
        put_field_change(&writer);
    } else {
        put_key_change(&writer);
    }
}
