#include "redis/sentinel.h"

#include "base/fixed_text.h"
#include "base/hash.h"
#include "base/number.h"
#include "redis/connection.h"
#include "redis/contacts.h"
#include "server/connections/front.h"

/* ---- notifications ---- */

/*
 * Publishes Sentinel's messages about a new leader. Every server detects the change itself and
 * notifies its own clients, so nothing is sent between servers:
 *
 *     +switch-master   NAME OLD-IP OLD-PORT NEW-IP NEW-PORT
 *     +slave           slave IP:PORT IP PORT @ NAME MASTER-IP MASTER-PORT     for each follower
 *
 * The second message is for clients that only look for a new leader when the replicas change.
 */

void sentinel_note_name(struct sentinel *sentinel, struct slice name)
{
    /* A blank would end the name in a message. */
    const bool is_usual = name.size > 0 && name.size < MASTER_NAME_SIZE &&
                          memchr(name.data, ' ', name.size) == NULL &&
                          memchr(name.data, '\0', name.size) == NULL;
    if (!is_usual || slice_equal_string(name, MASTER_NAME_USUAL)) {
        return;
    }
    for (size_t i = 0; i < MASTER_NAMES_MAX; i++) {
        if (slice_equal_string(name, sentinel->names[i])) {
            return;
        }
    }
    text_copy(sentinel->names[sentinel->name_count++ % MASTER_NAMES_MAX], MASTER_NAME_SIZE, name);
}

static void publish(struct front *front, const char *channel, const struct buf *text)
{
    const struct publication publication = {
        .kind = CHANNEL_PLAIN, .channel = slice_of_string(channel), .message = buf_slice(text)};
    pubsub_queue(front, FROM_HERE, &publication);
}

static void tell(struct front *front, const char *name, const struct member_address *before,
                 const struct member_address *leader)
{
    struct member_address members[MEMBERS_MAX];
    const size_t count = members_list(front, leader->id, members);
    struct buf text = {0};
    buf_print(&text, "%s %s %u %s %u", name, before->host, before->port, leader->host,
              leader->port);
    publish(front, "+switch-master", &text);
    for (size_t i = 0; i < count; i++) {
        const struct member_address *member = &members[i];
        buf_clear(&text);
        buf_print(&text, "slave %s:%u %s %u @ %s %s %u", member->host, member->port, member->host,
                  member->port, name, leader->host, leader->port);
        publish(front, "+slave", &text);
    }
    buf_done(&text);
}

/* Tells the clients of this server if there is another leader. */
static void step(struct front *front)
{
    struct sentinel *sentinel = &front->redis->sentinel;
    const uint64_t membership = view_of(front->node).members_index + contacts_version(front);
    const struct member_address before = sentinel->leader;
    if ((view_leader(front->node) == before.id && membership == sentinel->membership) ||
        !members_find_leader(front, &sentinel->leader)) {
        return;
    }
    const struct member_address *leader = &sentinel->leader;
    sentinel->membership = membership;
    if (before.id == 0 || (strcmp(before.host, leader->host) == 0 && before.port == leader->port)) {
        return;
    }
    tell(front, MASTER_NAME_USUAL, &before, leader);
    for (size_t i = 0; i < MASTER_NAMES_MAX && sentinel->names[i][0] != '\0'; i++) {
        tell(front, sentinel->names[i], &before, leader);
    }
    node_wake(front->node); /* pubsub_step hands out the messages. */
}

const struct redis_hooks sentinel_hooks = {.step = step};

/* ---- ROLE ---- */

/* Tells the two connections of redis-rs's Sentinel client apart by the order in which they
 * arrive. */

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
        !slice_equal_string(buf_slice(&redis->library), "redis-rs")) {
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
