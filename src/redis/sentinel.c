/*
 * Publishes Sentinel's messages about a new leader. Every server detects the change itself and
 * notifies its own clients, so nothing is sent between servers:
 *
 *     +switch-master   NAME OLD-IP OLD-PORT NEW-IP NEW-PORT
 *     +slave           slave IP:PORT IP PORT @ NAME MASTER-IP MASTER-PORT     for each follower
 *
 * The second message is for clients that only look for a new leader when the replicas change.
 */
#include "redis/sentinel.h"

#include "base/fixed_text.h"
#include "redis/connection.h"
#include "server/connections/front.h"

void sentinel_note_name(struct sentinel *sentinel, struct slice name)
{
    /* A blank would end the name in a message. */
    const bool is_usual = name.size > 0 && name.size < MASTER_NAME_SIZE &&
                          memchr(name.data, ' ', name.size) == NULL &&
                          memchr(name.data, '\0', name.size) == NULL;
    if (!is_usual || slice_equal(name, slice_of_string(MASTER_NAME_USUAL))) {
        return;
    }
    for (size_t i = 0; i < MASTER_NAMES_MAX; i++) {
        if (slice_equal(name, slice_of_string(sentinel->names[i]))) {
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
    const uint64_t membership = view_of(front->node).members_index;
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
