/* Tells the two connections of redis-rs's Sentinel client apart by the order in which they
 * arrive. */
#include "redis/sentinel_role.h"

#include "base/hash.h"
#include "base/number.h"
#include "redis/connection.h"
#include "server/connections/front.h"

/* A client connects at once. One that never does must not take the answer of others for long. */
enum { CHECK_WAIT_MS = 2000 };

/* Takes the number before the next dot from a version; 0 if there is none. */
static uint64_t take_number(struct slice *version)
{
    struct slice digits = {.data = version->data};
    while (digits.size < version->size && version->data[digits.size] != '.') {
        digits.size++;
    }
    if (digits.size < version->size) {
        version->data += digits.size + 1;
        version->size -= digits.size + 1;
    } else {
        version->size = 0;
    }
    uint64_t number;
    return number_parse_digits(digits, &number) ? number : 0;
}

/* Whether ROLE is the first request after the handshake of redis-rs 1.6 or later. */
static bool may_look_for_sentinel(const struct redis_connection *redis)
{
    if (redis->row_before == NULL || redis_id(redis->row_before) != REDIS_CLIENT_SETINFO ||
        !slice_equal(buf_slice(&redis->library), slice_of_string("redis-rs"))) {
        return false;
    }
    struct slice version = buf_slice(&redis->library_version);
    const uint64_t major = take_number(&version);
    return major > 1 || (major == 1 && take_number(&version) >= 6);
}

static uint64_t host_of(const struct client_connection *connection)
{
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(connection->stream, peer);
    const char *port = strrchr(peer, ':');
    return hash_bytes(peer, port == NULL ? strlen(peer) : (size_t)(port - peer));
}

/* Returns the newest check that this connection can be, or NULL. Older checks fit more
 * connections, so they are left for these. */
static struct role_check *find_check(const struct client_connection *connection)
{
    struct role_checks *checks = &connection->front->redis->sentinel.checks;
    const uint64_t host = host_of(connection);
    const uint64_t now_ms = front_now_ms(connection->front);
    for (uint64_t age = 1; age <= checks->count && age <= ROLE_CHECKS_MAX; age++) {
        struct role_check *check = &checks->at[(checks->count - age) % ROLE_CHECKS_MAX];
        if (check->host == host && check->after_id < connection->id && now_ms < check->until_ms) {
            return check;
        }
    }
    return NULL;
}

enum told_role sentinel_role_tell(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    if (!redis->sees_sentinel && may_look_for_sentinel(redis)) {
        struct role_check *check = find_check(connection);
        if (check != NULL) {
            check->until_ms = 0;
            return check->role;
        }
        redis->sees_sentinel = true;
    }
    if (redis->sees_sentinel) {
        return TOLD_SENTINEL;
    }
    return members_is_master(connection->front) ? TOLD_MASTER : TOLD_REPLICA;
}

bool sentinel_role_offer(struct client_connection *connection, enum told_role role)
{
    struct front *front = connection->front;
    const bool takes_writes =
        front->options->redis_writes == KVAPP_REDIS_FORWARD || members_is_master(front);
    if (!redis_of(connection)->sees_sentinel || (role == TOLD_MASTER && !takes_writes)) {
        return false;
    }
    struct role_checks *checks = &front->redis->sentinel.checks;
    checks->at[checks->count++ % ROLE_CHECKS_MAX] = (struct role_check){
        .host = host_of(connection),
        .after_id = front->client_index.last_id,
        .until_ms = front_now_ms(front) + CHECK_WAIT_MS,
        .role = role,
    };
    return true;
}
