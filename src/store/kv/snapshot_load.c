/*
 * Makes a state machine from the chunks of a snapshot. The chunks are not trusted. A snapshot is
 * damaged if it does not follow the format in state.h, if no log could have led to its state, or if
 * it exceeds a limit. Items arrive in the order of their keys, so they fill one leaf after another.
 */
#include "base/limits.h"
#include "base/memory.h"
#include "store/encoding/plain_command.h"
#include "store/kv/etcd_databases.h"
#include "store/kv/state.h"
#include "store/slots/records.h"
#include "store/values/collection.h"
#include "store/values/value_kind.h"

#include <stdlib.h>

struct kv_load {
    struct kv *kv;
    unsigned kind; /* kind of the last piece (state.h); 0 before the first one */
    uint32_t format;
    unsigned database; /* that of the last item */
    uint64_t key_count;
    uint64_t session_count;
    struct buf last_key;
    bool has_last_key;          /* in this database */
    struct items_loader loader; /* the last items, which fill no leaf yet */
    /* The collection of the last key, which is stored when all of its records have come. */
    struct collection collection;
    struct collection blocks; /* of its next element, if that is large; else without a root */
    struct item_facts facts;  /* create is 0 if there is no collection */
    struct buf value;         /* from the records with RECORD_CONTINUES since the last item */
};

static void drop_blocks(struct kv_load *load)
{
    elements_drop(load->blocks.elements.root, &load->kv->store.map.garbage);
    load->blocks = collection_new(TYPE_STRING);
    load->blocks.elements.has_digest = true;
}

struct kv_load *kv_load_begin(const struct kv_options *options)
{
    struct kv_load *load = memory_new(1, sizeof *load);
    load->kv = kv_new(options);
    drop_blocks(load);
    return load;
}

void kv_load_free(struct kv_load *load)
{
    if (load == NULL) {
        return;
    }
    if (load->facts.create != 0) {
        (void)collection_load_end(NULL, NULL, &load->collection, slice_of(NULL, 0), &load->facts);
    }
    drop_blocks(load);
    items_load_end(&load->kv->store.map.database->items, &load->loader);
    kv_free(load->kv);
    buf_done(&load->last_key);
    buf_done(&load->value);
    free(load);
}

uint64_t kv_load_memory(const struct kv_load *load)
{
    return kv_memory(load->kv) + load->collection.elements.memory +
           load->collection.members.memory + load->blocks.elements.memory + load->value.size;
}

static int take_state(struct kv_load *load, struct reader *reader)
{
    load->format = reader_u32(reader);
    const uint32_t notify = reader_u32(reader);
    if (!reader->failed &&
        (load->format < SNAPSHOT_FORMAT_FIRST || load->format > SNAPSHOT_FORMAT_NEWEST)) {
        return KV_ERR_VERSION;
    }
    struct kv *kv = load->kv;
    kv->store.map.revision = reader_u64(reader);
    kv->store.map.time_ms = reader_u64(reader);
    kv->sessions.clock_ms = reader_u64(reader);
    load->key_count = reader_u64(reader);
    load->session_count = reader_u64(reader);
    kv->store.map.notify = notify;
    bool sound = !reader->failed && (notify == 0 || load->format > SNAPSHOT_FORMAT_FIRST);
    /* The clock of the sessions never runs ahead of the cluster time. */
    return sound && kv->sessions.clock_ms <= kv->store.map.time_ms ? 0 : KV_ERR_DAMAGED;
}

uint64_t snapshot_time_ms(struct slice first_chunk)
{
    enum { TIME_OFFSET = PIECE_HEADER_SIZE + 16 };
    return first_chunk.size >= TIME_OFFSET + sizeof(uint64_t) && first_chunk.data[0] == PIECE_STATE
               ? get_u64(first_chunk.data + TIME_OFFSET)
               : 0;
}

/* Whether a log up to this revision can have created such an item. A script can write a key
 * many times in one entry, but fewer than 2^32 times, because its changes are below 4 GiB. */
static bool facts_are_sound(const struct item_facts *facts, uint64_t revision)
{
    return facts->create >= 1 && facts->create <= facts->modify && facts->modify <= revision &&
           facts->version >= 1 && (facts->version - 1) >> 32 <= facts->modify - facts->create &&
           facts->expires_ms <= INT64_MAX;
}

/* Stores the collection whose records were read last, if there is one. Returns false if it is
 * damaged. */
static bool end_collection(struct kv_load *load)
{
    const bool is_sound =
        load->facts.create == 0 ||
        collection_load_end(&load->kv->store.map, &load->loader, &load->collection,
                            buf_slice(&load->last_key), &load->facts);
    load->facts = (struct item_facts){0};
    load->collection = (struct collection){0};
    return is_sound && load->blocks.elements.root == NULL;
}

/* Selects the database of the next item. */
static bool take_database(struct kv_load *load, unsigned database)
{
    const bool is_allowed = database == 0 || load->format > SNAPSHOT_FORMAT_FIRST;
    if (database < load->database || database >= STORED_DATABASES || !is_allowed) {
        return false;
    }
    if (database > load->database) {
        if (!end_collection(load)) {
            return false;
        }
        items_load_end(&load->kv->store.map.database->items, &load->loader);
        load->database = database;
        load->has_last_key = false;
    }
    map_select(&load->kv->store.map, database);
    return true;
}

/* Ends the previous key. Returns false if that is damaged, or if the keys are out of order. */
static bool begin_key(struct kv_load *load, struct slice key)
{
    if (!end_collection(load) ||
        (load->has_last_key && slice_compare(buf_slice(&load->last_key), key) >= 0)) {
        return false;
    }
    buf_set(&load->last_key, key);
    load->has_last_key = true;
    return true;
}

/* Adds the run of a record to the collection, or to the blocks of its next element. */
static bool take_run(struct kv_load *load, unsigned record_type, struct slice run)
{
    const bool has_members = (record_type & RECORD_HAS_MEMBERS) != 0;
    if ((record_type & RECORD_HAS_BLOCKS) != 0) {
        return collection_append_run(&load->blocks, run, false);
    }
    if (load->blocks.elements.root == NULL) {
        return collection_append_run(&load->collection, run, has_members);
    }
    const bool is_added =
        collection_append_large(&load->collection, run, has_members, &load->blocks.elements);
    drop_blocks(load);
    return is_added;
}

/* Adds elements of a collection. The first record of a key begins it. */
static int take_elements(struct kv_load *load, struct slice key, unsigned record_type,
                         struct slice run, const struct item_facts *facts)
{
    const enum value_type type =
        record_type == TYPE_LARGE_STRING
            ? TYPE_STRING
            : record_type & ~(unsigned)(RECORD_HAS_MEMBERS | RECORD_HAS_BLOCKS);
    if (type >= VALUE_TYPES || value_kinds[type] == &missing_kind) {
        return KV_ERR_VERSION;
    }
    if (load->facts.create == 0 || !slice_equal(buf_slice(&load->last_key), key)) {
        if (!begin_key(load, key)) {
            return KV_ERR_DAMAGED;
        }
        load->collection = collection_new(type);
        load->facts = *facts;
    }
    const bool fits = load->collection.type == type &&
                      memcmp(facts, &load->facts, sizeof *facts) == 0 &&
                      take_run(load, record_type, run);
    buf_done(&load->value);
    return fits ? 0 : KV_ERR_DAMAGED;
}

static int take_item(struct kv_load *load, struct reader *reader)
{
    struct kv *kv = load->kv;
    size_t key_size = reader_u16(reader);
    unsigned database = reader_u8(reader);
    unsigned type = reader_u8(reader);
    size_t value_size = reader_u32(reader);
    struct item_facts facts;
    facts.create = reader_u64(reader);
    facts.modify = reader_u64(reader);
    facts.version = reader_u64(reader);
    facts.expires_ms = reader_u64(reader);
    key_size = key_size == LONG_KEY_MARK ? reader_u32(reader) : key_size;
    struct slice key = reader_bytes(reader, key_size);
    struct slice value = reader_bytes(reader, value_size);
    const bool is_of_etcd = database >= ETCD_KEYS_DATABASE && database <= ETCD_FACTS_DATABASE;
    if (is_of_etcd && features_databases() == NULL) {
        return KV_ERR_VERSION;
    }
    /* Outside etcd's keyspace, this bit of a string's type means that it has blocks. */
    if ((type & RECORD_CONTINUES) != 0 &&
        is_of_etcd == (type == (TYPE_STRING | RECORD_CONTINUES))) {
        const size_t size_max =
            is_of_etcd ? ETCD_LARGE_REQUEST_SIZE_MAX : MEMBER_SIZE_MAX + COMMAND_SIZE_MAX;
        buf_append_slice(&load->value, value);
        return !reader->failed && load->value.size <= size_max + KV_CHUNK_SIZE ? 0 : KV_ERR_DAMAGED;
    }
    if (load->value.size > 0) {
        buf_append_slice(&load->value, value);
        value = buf_slice(&load->value);
    }
    const bool key_fits = database < DATABASES ? key_size <= KEY_SIZE_MAX : key_is_short(key);
    const bool is_possible =
        is_of_etcd
            ? type == TYPE_STRING &&
                  features_databases()->item_is_sound(database, key, value, &facts)
            : (type != TYPE_STRING || (load->value.size == 0 && value_size <= VALUE_SIZE_MAX)) &&
                  facts_are_sound(&facts, kv->store.map.revision);
    bool sound = !reader->failed && key_fits && is_possible && take_database(load, database);
    const bool is_synonym_tree = database == INDEXES_DATABASE && type == TYPE_HASH;
    sound = sound && (database < DATABASES || type == TYPE_STRING || type == TYPE_LARGE_STRING ||
                      is_synonym_tree);
    if (sound && type != TYPE_STRING && load->format > SNAPSHOT_FORMAT_FIRST) {
        return take_elements(load, key, type, value, &facts);
    }
    if (!sound || type != TYPE_STRING || !begin_key(load, key)) {
        return KV_ERR_DAMAGED;
    }
    map_load(&kv->store.map, &load->loader, key, value, TYPE_STRING, &facts, 0);
    buf_done(&load->value);
    return 0;
}

static int take_record(struct kv_load *load, struct reader *reader)
{
    switch (load->kind) {
    case PIECE_STATE:
        return take_state(load, reader);
    case PIECE_ITEMS:
        return take_item(load, reader);
    case PIECE_SESSIONS:
        return sessions_load(&load->kv->sessions, reader, load->kv->store.map.revision);
    default:
        return KV_ERR_DAMAGED;
    }
}

static int take_piece(struct kv_load *load, struct reader *reader)
{
    unsigned kind = reader_u8(reader);
    unsigned zero = reader_u8(reader);
    zero |= reader_u16(reader);
    uint32_t count = reader_u32(reader);
    bool is_state = kind == PIECE_STATE;
    bool in_order = is_state ? load->kind == 0 : load->kind != 0 && kind >= load->kind;
    if (reader->failed || zero != 0 || count == 0 || (is_state && count != 1) || !in_order) {
        return KV_ERR_DAMAGED;
    }
    load->kind = kind;
    int err = 0;
    for (uint32_t i = 0; i < count && err == 0; i++) {
        err = take_record(load, reader);
    }
    return err;
}

int kv_load_chunk(struct kv_load *load, struct slice chunk)
{
    struct reader reader = reader_of(chunk);
    int err = chunk.size == 0 ? KV_ERR_DAMAGED : 0;
    while (err == 0 && reader.left > 0) {
        err = take_piece(load, &reader);
    }
    return err;
}

int kv_load_end(struct kv_load *load, uint64_t index, uint64_t digest, struct kv **ret_kv)
{
    struct kv *kv = load->kv;
    const bool is_sound = end_collection(load) && load->value.size == 0;
    items_load_end(&kv->store.map.database->items, &load->loader);
    kv->store.index = index; /* The digest covers its distance from the revision. */
    bool complete = is_sound && load->kind != 0 && kv->store.map.revision >= index &&
                    load->format == snapshot_format(kv) &&
                    map_count(&kv->store.map) == load->key_count &&
                    kv->sessions.count == load->session_count && settings_load(&kv->store.map) &&
                    links_load(&kv->store.map) && shard_records_load(&kv->store.map);
    if (!complete || sessions_load_end(&kv->sessions) != 0 || kv_digest(kv) != digest) {
        return KV_ERR_DAMAGED;
    }
    if ((kv->store.map.followed & FOLLOWED_ETCD) != 0 && features_databases() == NULL) {
        return KV_ERR_VERSION;
    }
    buf_done(&load->last_key);
    buf_done(&load->value);
    free(load);
    *ret_kv = kv;
    return 0;
}
