/* The clients write only a few forms of values, so looking for words is enough to parse them. */
#include "sim/search/shelf.h"

#include "base/amounts.h"
#include "base/number.h"
#include "search/state/definitions/catalog.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"
#include "store/kv/kv.h"

#define KEY(name) SHELF_PREFIX name

const char *const shelf_keys[SHELF_KEYS] = {
    KEY("in:a"), KEY("in:b"), KEY("in:c"), KEY("in:d"), KEY("in:e"), KEY("in:f"), KEY("in:g"),
    KEY("in:h"), KEY("in:i"), KEY("in:j"), KEY("in:k"), KEY("in:l"), KEY("in"),   KEY("out"),
};
const char *const shelf_marks[SHELF_CLIENTS] = {KEY("mark:1"), KEY("mark:2")};
const char *const shelf_indexes[SHELF_TYPES] = {KEY("hashes"), KEY("documents")};
const char *const shelf_fields[SHELF_FIELDS] = {"tags", "text", "size", "point", "rank"};
const char *const shelf_words[SHELF_WORDS] = {"red", "green", "blue", "black"};

static const uint8_t *find(struct slice text, const char *word)
{
    return text.size == 0 ? NULL : memmem(text.data, text.size, word, strlen(word));
}

bool shelf_mentions(struct slice text, const char *word)
{
    return find(text, word) != NULL;
}

static int value_of(enum shelf_type type, enum shelf_field field, struct slice text)
{
    if (shelf_mentions(text, "bad")) {
        return SHELF_INVALID;
    }
    if (field == SHELF_TAGS || field == SHELF_TEXT) {
        int words = 0;
        for (int i = 0; i < SHELF_WORDS; i++) {
            words |= shelf_mentions(text, shelf_words[i]) << i;
        }
        return words;
    }
    if (field == SHELF_POINT && type == SHELF_HASH) {
        const uint32_t bits = get_u32(text.data);
        float coordinate;
        memcpy(&coordinate, &bits, sizeof bits);
        return (int)coordinate;
    }
    int number = 0;
    for (size_t at = field == SHELF_POINT;
         at < text.size && text.data[at] >= '0' && text.data[at] <= '9'; at++) {
        number = 10 * number + text.data[at] - '0';
    }
    return number;
}

static struct reader query(struct kv *reference, const char *name, struct slice key)
{
    struct buf arguments = {0};
    buf_put_sized(&arguments, key);
    const struct command call =
        command_call(command_row_named(slice_of_string(name)), 0, buf_slice(&arguments));
    struct reply reply;
    kv_query(reference, &call, REPLY_SIZE_MAX, &reply);
    CHECK(reply.status == 0 && !reply_is_error(&reply));
    buf_done(&arguments);
    return reader_of(reply.data);
}

static struct slice next_string(struct reader *reply)
{
    struct reply_value value;
    CHECK(reply_value_next(reply, &value));
    return value.bytes;
}

static void read_hash(struct shelf_document *document, struct reader reply)
{
    (void)next_string(&reply); /* the number of fields */
    while (reply.left > 0) {
        const struct slice name = next_string(&reply);
        const struct slice text = next_string(&reply);
        document->type = SHELF_HASH;
        for (enum shelf_field field = 0; field < SHELF_FIELDS; field++) {
            if (slice_is_word(name, shelf_fields[field])) {
                document->values[field] = value_of(SHELF_HASH, field, text);
            }
        }
    }
}

static void read_json(struct shelf_document *document, struct reader reply)
{
    const struct slice json = next_string(&reply);
    document->type = json.size > 0 ? SHELF_JSON : SHELF_TYPES;
    for (enum shelf_field field = 0; field < SHELF_FIELDS; field++) {
        const uint8_t *name = find(json, shelf_fields[field]);
        if (name != NULL) {
            const uint8_t *begin = name + strlen(shelf_fields[field]) + strlen("\":");
            const struct slice rest = slice_of(begin, (size_t)(slice_end(json) - begin));
            const uint8_t *end = find(rest, ":");
            document->values[field] = value_of(
                SHELF_JSON, field, end == NULL ? rest : slice_of(begin, (size_t)(end - begin)));
        }
    }
}

static void scan_key(struct shelf *shelf, struct kv *reference, size_t number)
{
    struct shelf_document *document = &shelf->documents[number];
    document->type = SHELF_TYPES;
    for (size_t field = 0; field < SHELF_FIELDS; field++) {
        document->values[field] = SHELF_ABSENT;
    }
    const struct slice key = slice_of_string(shelf_keys[number]);
    struct item room;
    const struct item *item = map_find_stored(kv_map(reference), 0, key, &room);
    if (item == NULL) {
        return;
    }
    const uint64_t expiries_ms[] = {item->facts.expires_ms, item->fields_ms};
    for (size_t i = 0; i < 2; i++) {
        shelf->due_ms = least(shelf->due_ms, expiries_ms[i] == 0 ? UINT64_MAX : expiries_ms[i]);
    }
    if ((item->type & ITEM_TYPE) == TYPE_HASH) {
        read_hash(document, query(reference, "hgetall", key));
    } else if ((item->type & ITEM_TYPE) == TYPE_JSON) {
        read_json(document, query(reference, "json.get", key));
    }
}

void shelf_scan(struct shelf *shelf, struct kv *reference)
{
    const struct map *map = kv_map(reference);
    shelf->index = kv_applied_index(reference);
    shelf->due_ms = UINT64_MAX;
    for (size_t i = 0; i < SHELF_KEYS; i++) {
        scan_key(shelf, reference, i);
    }
    for (size_t type = 0; type < SHELF_TYPES; type++) {
        struct catalog_entry entry;
        shelf->field_counts[type] =
            !catalog_find(map, slice_of_string(shelf_indexes[type]), &entry) ? 0
            : shelf_mentions(entry.definition, shelf_fields[SHELF_RANK])     ? SHELF_FIELDS
                                                                             : SHELF_RANK;
    }
    for (size_t client = 0; client < SHELF_CLIENTS; client++) {
        struct item room;
        const struct item *item =
            map_find_stored(map, 0, slice_of_string(shelf_marks[client]), &room);
        uint64_t mark = 0;
        CHECK(item == NULL || number_parse_digits(item->value, &mark));
        shelf->marks[client] = larger(shelf->marks[client], mark);
    }
}
