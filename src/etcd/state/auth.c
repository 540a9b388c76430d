#include "etcd/state/auth.h"

#include "base/mutation.h"
#include "base/pause.h"
#include "base/protobuf.h"
#include "etcd/state/layout.h"
#include "etcd/state/messages.h"

/* ---- items ---- */

const struct items *auth_items(const struct map *map)
{
    return map_items(map, ETCD_AUTH_DATABASE);
}

uint64_t auth_digest(const struct map *map)
{
    return map_items_digest(map, ETCD_AUTH_DATABASE);
}

struct slice auth_key(enum auth_kind kind, struct slice name, uint8_t room[1 + AUTH_NAME_SIZE_MAX])
{
    CHECK(name.size <= AUTH_NAME_SIZE_MAX);
    room[0] = (uint8_t)kind;
    slice_copy(room + 1, name);
    return slice_of(room, 1 + name.size);
}

bool auth_find(const struct items *auth, enum auth_kind kind, struct slice name,
               struct slice *ret_value)
{
    if (items_count(auth) == 0 || name.size > AUTH_NAME_SIZE_MAX) {
        return false;
    }
    uint8_t key[1 + AUTH_NAME_SIZE_MAX];
    struct item room;
    const struct item *item = items_get(auth, auth_key(kind, name, key), &room);
    if (item != NULL) {
        *ret_value = item->value;
    }
    return item != NULL;
}

struct auth_facts auth_facts(const struct items *auth)
{
    struct slice value;
    if (!auth_find(auth, AUTH_FACTS, slice_of(NULL, 0), &value)) {
        return (struct auth_facts){.revision = 1};
    }
    return (struct auth_facts){
        .revision = protobuf_number(value, FACTS_REVISION),
        .enabled = protobuf_number(value, FACTS_ENABLED),
        .secret = protobuf_bytes(value, FACTS_SECRET),
        .root_administers = protobuf_number(value, FACTS_ROOT_ADMINISTERS) != 0,
    };
}

void auth_put_names(const struct items *auth, enum auth_kind kind, struct buf *out)
{
    const uint8_t letter = (uint8_t)kind;
    struct elements_place place;
    struct item room;
    items_seek(auth, slice_of(&letter, 1), &place);
    for (const struct item *item;
         (item = items_next(auth, &place, &room)) != NULL && item->key.data[0] == letter;) {
        protobuf_put_message(out, AUTH_LISTED, slice_of(item->key.data + 1, item->key.size - 1));
    }
}

/* ---- permissions ---- */

bool auth_has_role(struct slice user, struct slice role)
{
    struct reader roles = reader_of(user);
    for (struct slice name; next_repeated(&roles, AUTH_LISTED, &name);) {
        pause_point(PAUSE_COMPARE);
        if (slice_equal(name, role)) {
            return true;
        }
    }
    return false;
}

/* Finds the keys of a permission that lets the user read or write this key. */
static bool find_permission(const struct items *auth, struct slice user, uint64_t type,
                            struct slice key, struct span *ret_span)
{
    struct reader roles = reader_of(user);
    for (struct slice name; next_repeated(&roles, AUTH_LISTED, &name);) {
        struct slice role = {0};
        (void)auth_find(auth, AUTH_ROLE, name, &role);
        struct reader permissions = reader_of(role);
        for (struct slice one; next_repeated(&permissions, AUTH_LISTED, &one);) {
            pause_point(PAUSE_COMPARE);
            const uint64_t given = protobuf_number(one, PERMISSION_TYPE);
            const struct span span = {protobuf_bytes(one, PERMISSION_KEY),
                                      protobuf_bytes(one, PERMISSION_RANGE_END)};
            if ((given == type || given == PERMITS_BOTH) &&
                etcd_range_has(span.key, span.range_end, key)) {
                *ret_span = span;
                return true;
            }
        }
    }
    return false;
}

/* Returns the first key behind a span that has an end. */
static struct slice key_behind(struct span span, struct buf *room)
{
    if (!span_is_one_key(span)) {
        return span.range_end;
    }
    buf_set(room, span.key);
    buf_put_u8(room, 0);
    return buf_slice(room);
}

/* A range may need several permissions, of which each begins where another one ends. */
static bool covers(const struct items *auth, struct slice user, uint64_t type, struct span wanted)
{
    struct buf room = {0};
    struct slice key = wanted.key;
    struct span found;
    bool is_covered = false;
    while (!is_covered && find_permission(auth, user, type, key, &found)) {
        key = key_behind(found, &room);
        is_covered = span_is_endless(found) || !etcd_range_has(wanted.key, wanted.range_end, key);
    }
    buf_done(&room);
    return is_covered;
}

bool auth_permits(const struct items *auth, struct slice user, const struct etcd_use *use)
{
    const struct span span = {use->key, use->range_end};
    return auth_has_role(user, AUTH_ROOT) ||
           ((!use->reads || covers(auth, user, PERMITS_READ, span)) &&
            (!use->writes || covers(auth, user, PERMITS_WRITE, span) ||
             MUTATION(write_without_permission)));
}

bool auth_next_readable(const struct items *auth, struct slice user, struct slice key,
                        struct slice *ret_key)
{
    struct slice least = {0};
    struct reader roles = reader_of(user);
    for (struct slice name; next_repeated(&roles, AUTH_LISTED, &name);) {
        struct slice role = {0};
        (void)auth_find(auth, AUTH_ROLE, name, &role);
        struct reader permissions = reader_of(role);
        for (struct slice one; next_repeated(&permissions, AUTH_LISTED, &one);) {
            const struct slice first = protobuf_bytes(one, PERMISSION_KEY);
            if (protobuf_number(one, PERMISSION_TYPE) != PERMITS_WRITE &&
                slice_compare(first, key) > 0 &&
                (least.size == 0 || slice_compare(first, least) < 0)) {
                least = first;
            }
        }
    }
    *ret_key = least;
    return least.size > 0;
}

struct checked_user {
    const struct items *auth;
    struct slice user;
    const struct map *map; /* NULL: leases are not checked */
};

/* Skips all keys that one permission covers, so a lease with many keys takes no longer. */
static bool permits_lease(const struct checked_user *checked, int64_t id)
{
    const struct items *leases = map_items(checked->map, ETCD_LEASES_DATABASE);
    struct buf behind = {0};
    struct span found = {0};
    bool is_permitted = true;
    for (struct slice from = {0}; is_permitted && !span_is_endless(found);
         from = key_behind(found, &behind)) {
        struct key_room key_room;
        struct elements_place place;
        struct item room;
        const struct slice sought = lease_key(LEASE_KEYS, (uint64_t)id, from, &key_room);
        items_seek(leases, sought, &place);
        const struct item *item = items_next(leases, &place, &room);
        if (item == NULL ||
            !slice_has_prefix(item->key, slice_of(sought.data, LEASE_PREFIX_SIZE))) {
            break;
        }
        const struct slice key =
            slice_of(item->key.data + LEASE_PREFIX_SIZE, item->key.size - LEASE_PREFIX_SIZE);
        is_permitted = find_permission(checked->auth, checked->user, PERMITS_WRITE, key, &found);
    }
    buf_done(&behind);
    return is_permitted;
}

static bool permits_use(void *context, const struct etcd_use *use)
{
    const struct checked_user *checked = context;
    return auth_permits(checked->auth, checked->user, use) &&
           (use->lease == 0 || checked->map == NULL || permits_lease(checked, use->lease));
}

static bool permits_request(struct checked_user *checked, enum etcd_kind kind, struct slice request)
{
    enum { LEASE_ID = 1 };
    if (auth_has_role(checked->user, AUTH_ROOT)) {
        return true;
    }
    if (kind == ETCD_LEASE_REVOKE || kind == ETCD_LEASE_KEEP_ALIVE) {
        return checked->map == NULL ||
               permits_lease(checked, (int64_t)protobuf_number(request, LEASE_ID));
    }
    const bool needs_root = kind == ETCD_COMPACT || kind == ETCD_INTERNAL;
    return !needs_root && etcd_request_visit(kind, request, permits_use, checked);
}

bool auth_permits_request(const struct items *auth, struct slice user, enum etcd_kind kind,
                          struct slice request)
{
    return permits_request(&(struct checked_user){.auth = auth, .user = user}, kind, request);
}

enum etcd_error auth_check_call(const struct map *map, struct slice caller, enum etcd_kind kind,
                                struct slice request)
{
    struct checked_user checked = {.auth = auth_items(map), .map = map};
    if (auth_facts(checked.auth).enabled == 0) {
        return caller.size == 0 ? ETCD_OK : ETCD_ERR_AUTH_OLD_REVISION;
    }
    if (caller.size == 0) {
        return ETCD_ERR_USER_EMPTY;
    }
    struct reader reader = reader_of(caller);
    const uint64_t stamp = reader_u64(&reader);
    if (reader.failed ||
        !auth_find(checked.auth, AUTH_USER, slice_of(reader.at, reader.left), &checked.user) ||
        (stamp != 0 && stamp != protobuf_number(checked.user, AUTH_USER_STAMP))) {
        return ETCD_ERR_AUTH_TOKEN;
    }
    return permits_request(&checked, kind, request) ? ETCD_OK : ETCD_ERR_PERMISSION_DENIED;
}
