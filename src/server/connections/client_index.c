#include "server/connections/client_index.h"

#include "base/hash.h"
#include "server/connections/front.h"
#include "store/users/accounts.h"
#include "store/users/user.h"

/* Bytes of user names that a connection remembers. A proxy's connection may carry more users. It
 * then matches every CLIENT KILL USER, since missing a revoked user is worse than a reconnect. */
enum { USERS_SIZE_MAX = 4096 };

void client_index_init(struct client_index *index)
{
    *index = (struct client_index){0};
    list_init(&index->all);
}

void client_index_done(struct client_index *index)
{
    hash_table_done(&index->ids);
    hash_table_done(&index->addresses);
}

void client_index_add(struct client_connection *connection)
{
    struct client_index *index = &connection->front->client_index;
    struct client_index_entry *entry = &connection->entry;
    const struct client_address peer = connection_peer(connection);
    connection->id = ++index->last_id;
    list_init(&entry->link);
    list_push(&index->all, &entry->link);
    hash_table_insert(&index->ids, &entry->by_id, connection->id);
    hash_table_insert(&index->addresses, &entry->by_address,
                      hash_bytes(peer.text, strlen(peer.text)));
}

void client_index_remove(struct client_connection *connection)
{
    struct client_index *index = &connection->front->client_index;
    struct client_index_entry *entry = &connection->entry;
    list_remove(&entry->link);
    hash_table_remove(&index->ids, &entry->by_id);
    hash_table_remove(&index->addresses, &entry->by_address);
    buf_done(&entry->users);
}

/* ---- lookups ---- */

struct client_connection *client_index_find(const struct client_index *index, uint64_t id)
{
    struct hash_node *node = hash_table_find(&index->ids, id);
    if (node == NULL) {
        return NULL;
    }
    struct client_connection *found = CONTAINER_OF(node, struct client_connection, entry.by_id);
    return connection_is_open(found) ? found : NULL;
}

static struct client_connection *next_from(const struct client_index *index, struct slice address,
                                           const struct client_connection *previous)
{
    struct hash_node *at =
        previous != NULL
            ? hash_node_next(&previous->entry.by_address)
            : hash_table_find(&index->addresses, hash_bytes(address.data, address.size));
    for (; at != NULL; at = hash_node_next(at)) {
        struct client_connection *found =
            CONTAINER_OF(at, struct client_connection, entry.by_address);
        const struct client_address peer = connection_peer(found);
        if (connection_is_open(found) && slice_equal(address, slice_of_string(peer.text))) {
            return found;
        }
    }
    return NULL;
}

struct client_connection *client_index_next(const struct client_index *index,
                                            const struct slice *address,
                                            const struct client_connection *previous)
{
    if (address != NULL) {
        return next_from(index, *address, previous);
    }
    for (struct list *at = previous == NULL ? index->all.next : previous->entry.link.next;
         at != &index->all; at = at->next) {
        struct client_connection *found = CONTAINER_OF(at, struct client_connection, entry.link);
        if (connection_is_open(found)) {
            return found;
        }
    }
    return NULL;
}

/* ---- users ---- */

static struct slice user_at(const struct client_index_entry *entry, size_t offset)
{
    return slice_of_string((const char *)entry->users.data + offset);
}

/* Returns the offset of the name, or the size of all names if it is not among them. */
static size_t find_user(const struct client_index_entry *entry, struct slice name)
{
    size_t offset = 0;
    while (offset < entry->users.size && !slice_equal(user_at(entry, offset), name)) {
        offset += user_at(entry, offset).size + 1;
    }
    return offset;
}

void client_note_user(struct client_connection *connection, struct slice name)
{
    struct client_index_entry *entry = &connection->entry;
    if (entry->users.size > USERS_SIZE_MAX) {
        entry->has_many_users = true;
        buf_clear(&entry->users);
    }
    entry->last_user = find_user(entry, name);
    if (entry->last_user == entry->users.size) {
        buf_append_slice(&entry->users, name);
        buf_put_u8(&entry->users, '\0');
    }
}

void client_forget_users(struct client_connection *connection)
{
    buf_done(&connection->entry.users);
    connection->entry.has_many_users = false;
}

bool client_has_noted_users(const struct client_connection *connection)
{
    return connection->entry.users.size > 0;
}

const char *client_user(const struct client_connection *connection)
{
    const struct client_index_entry *entry = &connection->entry;
    if (entry->users.size > 0) {
        return (const char *)entry->users.data + entry->last_user;
    }
    return connection->account != NULL ? connection->account->name : user_default_name;
}

bool client_has_user(const struct client_connection *connection, struct slice name)
{
    const struct client_index_entry *entry = &connection->entry;
    return entry->has_many_users || find_user(entry, name) < entry->users.size ||
           slice_equal(slice_of_string(client_user(connection)), name);
}
