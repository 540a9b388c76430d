/*
 * Leases. Each lease's expiry is stored in the state as a cluster time, so every leader knows it.
 * An expired lease exists until an entry ends it, and a keepalive before that entry still renews
 * it.
 *
 * From LEVEL_WORK on, a lease whose deletions exceed the entry's memory budget ends in steps, with
 * one revision each. In between it has a TTL of 0, so it cannot be renewed, and the leader
 * continues with it after the other leases that have expired.
 */
#include "base/limits.h"
#include "base/mutation.h"
#include "base/protobuf.h"
#include "etcd/state/calls.h"
#include "etcd/state/execute.h"
#include "etcd/state/import.h"
#include "etcd/state/messages.h"

enum { TTL_MIN = 2 }; /* seconds */
enum { STEP_KEYS_MAX = LIMIT(8192, 8) };

/* The fields of the responses to a grant and a keepalive. */
enum { RESPONSE_ID = 2, RESPONSE_TTL = 3 };

static const struct slice nothing = {0};

static const struct items *items_of(const struct map *map)
{
    return map_items(map, ETCD_LEASES_DATABASE);
}

static uint64_t number_at(const uint8_t *at)
{
    return __builtin_bswap64(get_u64(at));
}

/* Returns the walk's next item if its key begins with this letter, or NULL. */
static const struct item *next_item(struct etcd_lease_walk *walk, uint8_t letter, struct item *room)
{
    const struct item *item = items_next(items_of(walk->map), &walk->place, room);
    const bool fits =
        item != NULL && item->key.size >= LEASE_PREFIX_SIZE && item->key.data[0] == letter;
    return fits ? item : NULL;
}

static void begin_behind(struct etcd_lease_walk *walk, const struct map *map, struct slice key)
{
    struct item room;
    walk->map = map;
    if (elements_find(&items_of(map)->elements, key, &walk->place)) {
        (void)items_next(items_of(map), &walk->place, &room);
    }
}

static struct etcd_lease lease_of(const struct item *item)
{
    struct reader reader = reader_of(item->value);
    struct etcd_lease lease = {.id = (int64_t)number_at(item->key.data + 1)};
    lease.ttl = (int64_t)reader_u64(&reader);
    lease.end_ms = reader_u64(&reader);
    return lease;
}

/* ---- reading ---- */

bool etcd_lease_find(const struct map *map, int64_t id, struct etcd_lease *ret_lease)
{
    struct key_room key_room;
    struct item room;
    const struct item *item =
        items_get(items_of(map), lease_key(LEASE_FACTS, (uint64_t)id, nothing, &key_room), &room);
    if (item != NULL) {
        *ret_lease = lease_of(item);
    }
    return item != NULL;
}

int64_t etcd_lease_seconds_left(const struct etcd_lease *lease, uint64_t now_ms)
{
    const int64_t seconds = lease->end_ms > now_ms ? (int64_t)((lease->end_ms - now_ms) / 1000) : 0;
    return seconds < lease->ttl ? seconds : lease->ttl;
}

/* Finds the id and the end of the lease that ends first: see LEASE_ENDS, which sorts first. */
static bool first_to_end(const struct map *map, struct etcd_lease *ret_lease)
{
    struct etcd_lease_walk walk;
    struct item room;
    begin_behind(&walk, map, nothing);
    const struct item *item = next_item(&walk, LEASE_ENDS, &room);
    if (item == NULL || item->key.size != LEASE_PREFIX_SIZE + 8) {
        return false;
    }
    *ret_lease = (struct etcd_lease){.id = (int64_t)number_at(item->key.data + LEASE_PREFIX_SIZE),
                                     .end_ms = number_at(item->key.data + 1)};
    return true;
}

uint64_t etcd_leases_first_end_ms(const struct map *map)
{
    struct etcd_lease lease;
    return first_to_end(map, &lease) ? lease.end_ms : UINT64_MAX;
}

/* LEASE_FACTS sorts last, and no lease has the id 0. */
uint64_t etcd_leases_count(const struct map *map)
{
    struct etcd_lease_walk walk;
    etcd_leases_begin(&walk, map, 0);
    return items_count(items_of(map)) - elements_rank(&items_of(map)->elements, &walk.place);
}

void etcd_leases_begin(struct etcd_lease_walk *walk, const struct map *map, int64_t after)
{
    struct key_room room;
    begin_behind(walk, map, lease_key(LEASE_FACTS, (uint64_t)after, nothing, &room));
}

bool etcd_leases_next(struct etcd_lease_walk *walk, struct etcd_lease *ret_lease)
{
    struct item room;
    const struct item *item = next_item(walk, LEASE_FACTS, &room);
    if (item != NULL) {
        *ret_lease = lease_of(item);
    }
    return item != NULL;
}

void etcd_lease_keys_begin(struct etcd_lease_walk *walk, const struct map *map, int64_t id,
                           struct slice after)
{
    struct key_room room;
    walk->id = id;
    begin_behind(walk, map, lease_key(LEASE_KEYS, (uint64_t)id, after, &room));
}

bool etcd_lease_keys_next(struct etcd_lease_walk *walk, struct slice *ret_key)
{
    struct item room;
    const struct item *item = next_item(walk, LEASE_KEYS, &room);
    if (item == NULL || number_at(item->key.data + 1) != (uint64_t)walk->id) {
        return false;
    }
    *ret_key = slice_of(item->key.data + LEASE_PREFIX_SIZE, item->key.size - LEASE_PREFIX_SIZE);
    return true;
}

/* ---- writing ---- */

static struct slice end_key(const struct etcd_lease *lease, struct key_room *room)
{
    uint8_t id[8];
    put_u64(id, __builtin_bswap64((uint64_t)lease->id));
    return lease_key(LEASE_ENDS, lease->end_ms, slice_of(id, sizeof id), room);
}

/* Stores the lease with its full TTL from now on. */
static void store_lease(struct map *map, struct etcd_lease lease)
{
    struct key_room room;
    uint8_t value[16];
    lease.end_ms = map->time_ms + (MUTATION(lease_ends_early) ? 1 : 1000) * (uint64_t)lease.ttl;
    put_u64(value, (uint64_t)lease.ttl);
    put_u64(value + 8, lease.end_ms);
    layout_put(map, ETCD_LEASES_DATABASE,
               lease_key(LEASE_FACTS, (uint64_t)lease.id, nothing, &room),
               slice_of(value, sizeof value), 1);
    layout_put(map, ETCD_LEASES_DATABASE, end_key(&lease, &room), nothing, 1);
}

static void remove_lease(struct map *map, const struct etcd_lease *lease)
{
    struct key_room room;
    layout_remove(map, ETCD_LEASES_DATABASE, end_key(lease, &room));
    layout_remove(map, ETCD_LEASES_DATABASE,
                  lease_key(LEASE_FACTS, (uint64_t)lease->id, nothing, &room));
}

/* Stores the lease, and responds with it. */
static void renew(struct store *store, struct etcd_lease lease)
{
    store_lease(&store->map, lease);
    protobuf_put_number(&store->page, RESPONSE_ID, (uint64_t)lease.id);
    protobuf_put_number(&store->page, RESPONSE_TTL, (uint64_t)lease.ttl);
}

/* Once atomicity is lost, steps are small, so that the leader can make room between them. */
static bool is_step_over(const struct writer *writer, const struct etcd_lease *lease)
{
    return writer->store->budget.work_max != 0 &&
           (writer_deletes_too_much(writer) ||
            (etcd_lease_is_ending(lease) && writer->changes >= STEP_KEYS_MAX));
}

/* Removes a lease, and its keys in one revision, as far as the budget allows. Returns how many keys
 * it has deleted. */
static uint64_t revoke(struct writer *writer, const struct etcd_lease *lease)
{
    struct map *map = &writer->store->map;
    struct key_room room;
    struct etcd_lease_walk walk;
    struct slice key;
    etcd_lease_keys_begin(&walk, map, lease->id, nothing);
    bool has_keys = false;
    while (etcd_lease_keys_next(&walk, &key)) {
        if (is_step_over(writer, lease)) {
            has_keys = true;
            break;
        }
        key = layout_copy_key(key, &room);
        writer_delete(writer, key);
        etcd_lease_keys_begin(&walk, map, lease->id, key);
    }
    remove_lease(map, lease);
    if (has_keys) {
        store_lease(map, (struct etcd_lease){.id = lease->id});
    }
    const uint64_t count = writer->changes;
    writer_commit(writer);
    return count;
}

static int64_t unused_id(const struct map *map, uint64_t random)
{
    struct etcd_lease lease;
    while ((random & INT64_MAX) == 0 ||
           etcd_lease_find(map, (int64_t)(random & INT64_MAX), &lease)) {
        random++;
    }
    return (int64_t)(random & INT64_MAX);
}

enum etcd_error etcd_execute_grant(struct writer *writer, struct slice request)
{
    struct store *store = writer->store;
    const int64_t ttl = (int64_t)protobuf_number(request, 1);
    const int64_t id = (int64_t)protobuf_number(request, 2);
    struct etcd_lease lease;
    if (etcd_lease_find(&store->map, id, &lease)) {
        return ETCD_ERR_LEASE_EXISTS;
    }
    renew(store, (struct etcd_lease){.id = id != 0 ? id : unused_id(&store->map, store->random),
                                     .ttl = ttl < TTL_MIN ? TTL_MIN : ttl});
    return ETCD_OK;
}

enum etcd_error etcd_execute_revoke(struct writer *writer, struct slice request)
{
    struct etcd_lease lease;
    if (!etcd_lease_find(&writer->store->map, (int64_t)protobuf_number(request, 1), &lease)) {
        return ETCD_ERR_LEASE_NOT_FOUND;
    }
    (void)revoke(writer, &lease);
    if (etcd_lease_find(&writer->store->map, lease.id, &lease)) {
        protobuf_put_number(&writer->store->page, ETCD_REVOKE_ENDING_ID, (uint64_t)lease.id);
    }
    return ETCD_OK;
}

enum etcd_error etcd_execute_keep_alive(struct writer *writer, struct slice request)
{
    struct store *store = writer->store;
    const uint64_t id = protobuf_number(request, 1);
    struct etcd_lease lease;
    struct key_room room;
    if (etcd_lease_find(&store->map, (int64_t)id, &lease) && !etcd_lease_is_ending(&lease)) {
        layout_remove(&store->map, ETCD_LEASES_DATABASE, end_key(&lease, &room));
        renew(store, lease);
    } else {
        protobuf_put_number(&store->page, RESPONSE_ID, id);
    }
    return ETCD_OK;
}

/* Each lease and each key counts as one unit of work. */
enum etcd_error etcd_execute_end_leases(struct writer *writer, struct slice request)
{
    struct map *map = &writer->store->map;
    const uint64_t work_max = protobuf_number(request, 1);
    struct etcd_lease lease;
    for (uint64_t work = 0;
         work < work_max && first_to_end(map, &lease) && lease.end_ms <= map->time_ms;) {
        (void)etcd_lease_find(map, lease.id, &lease); /* for its TTL */
        if (!etcd_lease_is_ending(&lease) && etcd_import_holds_lease(map, lease.id)) {
            lease_import(map, lease.id, (uint64_t)lease.ttl);
        } else {
            work += revoke(writer, &lease);
        }
        work++;
        if (writer->store->budget.work_max != 0 && writer_exceeds_budget(writer)) {
            break;
        }
    }
    return ETCD_OK;
}

/* ---- during a migration ---- */

void lease_import(struct map *map, int64_t id, uint64_t ttl)
{
    const uint64_t ttl_max = (uint64_t)ETCD_LEASE_TTL_MAX;
    struct etcd_lease old;
    if (etcd_lease_find(map, id, &old)) {
        remove_lease(map, &old);
    }
    ttl = ttl < TTL_MIN ? TTL_MIN : ttl > ttl_max ? ttl_max : ttl;
    store_lease(map, (struct etcd_lease){.id = id, .ttl = (int64_t)ttl});
}

void lease_remove_if_unused(struct map *map, int64_t id)
{
    struct etcd_lease lease;
    struct etcd_lease_walk walk;
    struct slice key;
    if (id != 0 && etcd_lease_find(map, id, &lease)) {
        etcd_lease_keys_begin(&walk, map, id, nothing);
        if (!etcd_lease_keys_next(&walk, &key)) {
            remove_lease(map, &lease);
        }
    }
}
