#include "etcd/state/layout.h"

#include "base/pause.h"
#include "base/protobuf.h"

STATIC_CHECK(ETCD_KEY_SIZE_MAX + 10 <= SHORT_KEY_SIZE_MAX, "each key of an item fits");
STATIC_CHECK(sizeof(struct key_room) >= SHORT_KEY_SIZE_MAX,
             "there is room for each key of an item");

enum { ESCAPE = 255 };

/* A longer bound is cut to this size. Then it still compares with each key as before. */
static struct slice shortened(struct slice key)
{
    return slice_of(key.data, key.size > ETCD_KEY_SIZE_MAX ? ETCD_KEY_SIZE_MAX + 1 : key.size);
}

static uint8_t *write_sorted_number(uint8_t *at, uint64_t number)
{
    const unsigned size = number == 0 ? 0 : (unsigned)(71 - __builtin_clzll(number)) / 8;
    *at++ = (uint8_t)size;
    for (unsigned i = size; i > 0; i--) {
        *at++ = (uint8_t)(number >> (8 * (i - 1)));
    }
    return at;
}

/* Returns 0 at the end. */
static uint64_t read_sorted_number(struct reader *reader)
{
    uint64_t number = 0;
    for (unsigned size = reader_u8(reader); size > 0; size--) {
        number = number << 8 | reader_u8(reader);
    }
    return number;
}

/* ---- facts ---- */

static struct slice facts_key(void)
{
    return slice_of_string("facts");
}

struct keyspace keyspace_of(const struct map *map)
{
    struct keyspace keyspace = {.map = map, .revision = 1, .compacted = -1};
    struct item room;
    const struct item *item = items_get(map_items(map, ETCD_FACTS_DATABASE), facts_key(), &room);
    if (item != NULL) {
        struct reader reader = reader_of(item->value);
        keyspace.revision = (int64_t)reader_u64(&reader);
        keyspace.compacted = (int64_t)reader_u64(&reader);
        keyspace.swept = reader_u64(&reader);
    }
    return keyspace;
}

void keyspace_save(const struct keyspace *keyspace, struct map *map)
{
    uint8_t bytes[FACTS_SIZE];
    put_u64(bytes, (uint64_t)keyspace->revision);
    put_u64(bytes + 8, (uint64_t)keyspace->compacted);
    put_u64(bytes + 16, keyspace->swept);
    layout_put(map, ETCD_FACTS_DATABASE, facts_key(), slice_of(bytes, sizeof bytes), 1);
}

/* ---- items ---- */

const struct item *layout_locate(struct map *map, unsigned database, struct slice key,
                                 struct item_place *ret_place)
{
    map_select(map, database);
    return items_find(&map->database->items, key, ret_place);
}

/* The leader reads leases and the revision while an entry has paused (view_lease_map), so no pause
 * may split a change of their trees. */
static bool is_read_in_pauses(unsigned database)
{
    return database == ETCD_LEASES_DATABASE || database == ETCD_FACTS_DATABASE;
}

/* Returns the budget for end_change. */
static int64_t begin_change(unsigned database, struct slice key)
{
    enum { CHANGE_WORK = 1000 };
    if (!is_read_in_pauses(database)) {
        return 0;
    }
    pause_point(CHANGE_WORK + key.size);
    const int64_t budget = pausing.budget;
    pausing.budget = INT64_MAX;
    return budget;
}

static void end_change(unsigned database, int64_t budget)
{
    /* If the change has waited for memory, a later turn has brought a new budget. */
    if (is_read_in_pauses(database) && pausing.budget > INT64_MAX / 2) {
        pausing.budget = budget;
    }
}

void layout_put(struct map *map, unsigned database, struct slice key, struct slice value,
                uint64_t stamp)
{
    const struct item item = {
        .key = key, .value = value, .facts = {.create = stamp, .modify = stamp, .version = 1}};
    struct item_place place;
    const int64_t budget = begin_change(database, key);
    (void)layout_locate(map, database, key, &place);
    map_put_with_facts(map, &place, &item);
    end_change(database, budget);
}

void layout_remove(struct map *map, unsigned database, struct slice key)
{
    struct item_place place;
    const int64_t budget = begin_change(database, key);
    if (layout_locate(map, database, key, &place) != NULL) {
        map_delete_at(map, &place);
    }
    end_change(database, budget);
}

bool layout_key_fits(struct slice key)
{
    size_t size = key.size;
    for (size_t i = 0; key.size > ETCD_KEY_SIZE_MAX / 2 && i < key.size; i++) {
        size += key.data[i] == 0;
    }
    return size <= ETCD_KEY_SIZE_MAX;
}

struct slice layout_copy_key(struct slice key, struct key_room *room)
{
    key = shortened(key);
    memmove(room->bytes, key.data, key.size);
    return slice_of(room->bytes, key.size);
}

/* ---- versions ---- */

struct pair pair_of(struct slice key, const struct item *item)
{
    struct reader reader = reader_of(item->value);
    const uint64_t lease = protobuf_read_varint(&reader);
    return (struct pair){
        .key = key,
        .value = slice_of(reader.at, reader.left),
        .create = (int64_t)item->facts.create,
        .modify = (int64_t)item->facts.modify,
        .version = (int64_t)item->facts.version,
        .lease = (int64_t)lease,
    };
}

bool pair_find(const struct map *map, struct slice key, int64_t revision, struct pair *ret_pair)
{
    struct item room;
    const struct item *item = items_get(map_items(map, ETCD_KEYS_DATABASE), key, &room);
    if (item != NULL && (int64_t)item->facts.modify <= revision) {
        *ret_pair = pair_of(key, item);
        return true;
    }
    return pair_find_older(map, key, revision, ret_pair);
}

bool pair_find_older(const struct map *map, struct slice key, int64_t revision,
                     struct pair *ret_pair)
{
    const struct items *history = map_items(map, ETCD_HISTORY_DATABASE);
    struct key_room key_room;
    struct elements_place place;
    struct item room;
    items_seek(history, history_key(key, revision + 1, &key_room), &place);
    const struct item *item = items_at(history, &place, &room);
    if (item == NULL || (int64_t)item->facts.modify > revision ||
        !slice_equal(history_key_read(item->key, &key_room), key)) {
        return false;
    }
    *ret_pair = pair_of(key, item);
    return true;
}

size_t pair_size(const struct pair *pair)
{
    return protobuf_bytes_size(1, pair->key.size) +
           protobuf_number_size(2, (uint64_t)pair->create) +
           protobuf_number_size(3, (uint64_t)pair->modify) +
           protobuf_number_size(4, (uint64_t)pair->version) +
           protobuf_bytes_size(5, pair->value.size) +
           protobuf_number_size(6, (uint64_t)pair->lease);
}

void pair_put(const struct pair *pair, uint32_t field, struct buf *out)
{
    pause_point(PAUSE_COMPARE + pair->value.size / PAUSE_COPIED_BYTES);
    protobuf_put_head(out, field, pair_size(pair));
    protobuf_put_bytes(out, 1, pair->key);
    protobuf_put_number(out, 2, (uint64_t)pair->create);
    protobuf_put_number(out, 3, (uint64_t)pair->modify);
    protobuf_put_number(out, 4, (uint64_t)pair->version);
    protobuf_put_bytes(out, 5, pair->value);
    protobuf_put_number(out, 6, (uint64_t)pair->lease);
}

struct slice history_key(struct slice key, int64_t until, struct key_room *room)
{
    size_t size = 0;
    key = shortened(key);
    for (size_t i = 0; i < key.size; i++) {
        room->bytes[size++] = key.data[i];
        if (key.data[i] == 0) {
            room->bytes[size++] = ESCAPE;
        }
    }
    room->bytes[size++] = 0;
    const uint8_t *end = write_sorted_number(room->bytes + size, (uint64_t)until);
    return slice_of(room->bytes, (size_t)(end - room->bytes));
}

struct slice history_key_read(struct slice stored, struct key_room *room)
{
    size_t size = 0;
    for (size_t i = 0; i + 1 < stored.size; i++) {
        const uint8_t byte = stored.data[i];
        if (byte == 0 && stored.data[++i] != ESCAPE) {
            break;
        }
        room->bytes[size++] = byte;
    }
    return slice_of(room->bytes, size);
}

int64_t history_key_until(struct slice stored, struct slice key)
{
    size_t at = key.size + 2; /* after the zero byte, and the size of the number */
    for (size_t i = 0; i < key.size; i++) {
        at += key.data[i] == 0;
    }
    uint64_t until = 0;
    for (; at < stored.size; at++) {
        until = until << 8 | stored.data[at];
    }
    return (int64_t)until;
}

/* ---- changes ---- */

struct slice change_key(int64_t revision, uint64_t sub, uint8_t room[CHANGE_KEY_SIZE_MAX])
{
    uint8_t *at = write_sorted_number(room, (uint64_t)revision);
    at = sub == 0 ? at : write_sorted_number(at, sub);
    return slice_of(room, (size_t)(at - room));
}

struct change change_of(const struct item *item)
{
    struct reader key = reader_of(item->key);
    struct reader value = reader_of(item->value);
    struct change change = {.before_ms = item->facts.modify * 1000};
    change.revision = (int64_t)read_sorted_number(&key);
    change.sub = read_sorted_number(&key);
    change.kind = (enum change_kind)reader_u8(&value);
    change.key = slice_of(value.at, value.left);
    return change;
}

void change_store(struct map *map, const struct change *change, struct buf *scratch)
{
    uint8_t room[CHANGE_KEY_SIZE_MAX];
    buf_clear(scratch);
    buf_put_u8(scratch, (uint8_t)change->kind);
    buf_append_slice(scratch, change->key);
    layout_put(map, ETCD_CHANGES_DATABASE, change_key(change->revision, change->sub, room),
               buf_slice(scratch), map->time_ms / 1000 + 1);
}

void change_seek(const struct map *map, int64_t revision, uint64_t sub,
                 struct elements_place *ret_place)
{
    uint8_t room[CHANGE_KEY_SIZE_MAX];
    items_seek(map_items(map, ETCD_CHANGES_DATABASE),
               change_key(revision < 0 ? 0 : revision, sub, room), ret_place);
}

bool change_next(const struct map *map, struct elements_place *place, struct change *ret_change)
{
    struct item room;
    const struct item *item = items_next(map_items(map, ETCD_CHANGES_DATABASE), place, &room);
    if (item != NULL) {
        *ret_change = change_of(item);
    }
    return item != NULL;
}

/* ---- leases ---- */

struct slice lease_key(uint8_t letter, uint64_t number, struct slice rest, struct key_room *room)
{
    rest = shortened(rest);
    room->bytes[0] = letter;
    put_u64(room->bytes + 1, __builtin_bswap64(number));
    slice_copy(room->bytes + LEASE_PREFIX_SIZE, rest);
    return slice_of(room->bytes, LEASE_PREFIX_SIZE + rest.size);
}
