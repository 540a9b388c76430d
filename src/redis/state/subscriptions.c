#include "redis/state/subscriptions.h"

#include "base/hash.h"
#include "base/memory.h"

#include <stdlib.h>

void subscriptions_init(struct subscriptions *subscriptions)
{
    *subscriptions = (struct subscriptions){0};
    pattern_index_init(&subscriptions->patterns);
    list_init(&subscriptions->told);
    list_init(&subscriptions->changes);
    for (size_t kind = 0; kind < CHANNEL_KINDS; kind++) {
        list_init(&subscriptions->active[kind]);
    }
}

void subscriptions_done(struct subscriptions *subscriptions)
{
    CHECK(subscriptions->table.count == 0);
    (void)subscriptions_settle(subscriptions, SIZE_MAX);
    CHECK(subscriptions->channels.count == 0);
    hash_table_done(&subscriptions->channels);
    hash_table_done(&subscriptions->table);
    pattern_index_done(&subscriptions->patterns);
}

/* ---- channels ---- */

static struct channel *find_channel(const struct subscriptions *subscriptions,
                                    enum channel_kind kind, struct slice name)
{
    struct hash_node *node =
        hash_table_find(&subscriptions->channels, hash_bytes_seeded(name.data, name.size, kind));
    for (; node != NULL; node = hash_node_next(node)) {
        struct channel *channel = CONTAINER_OF(node, struct channel, node);
        if (channel->kind == kind && slice_equal(channel_name(channel), name)) {
            return channel;
        }
    }
    return NULL;
}

static struct channel *add_channel(struct subscriptions *subscriptions, enum channel_kind kind,
                                   struct slice name)
{
    struct channel *channel = memory_new(1, sizeof *channel + name.size);
    list_init(&channel->change.link);
    list_init(&channel->active);
    list_init(&channel->subscriptions);
    list_init(&channel->remotes);
    channel->kind = kind;
    channel->name_size = (uint32_t)name.size;
    slice_copy(channel->name, name);
    hash_table_insert(&subscriptions->channels, &channel->node,
                      hash_bytes_seeded(name.data, name.size, kind));
    return channel;
}

/* Frees the channel if it has no subscriber and no server has to learn that. */
static void free_if_unused(struct subscriptions *subscriptions, struct channel *channel)
{
    if (channel->subscriber_count == 0 && channel->remote_count == 0 &&
        list_empty(&channel->change.link)) {
        hash_table_remove(&subscriptions->channels, &channel->node);
        free(channel);
    }
}

/* Call it after one of the channel's counts has changed. */
static void update_active(struct subscriptions *subscriptions, struct channel *channel)
{
    const bool is_active = channel->subscriber_count > 0 || channel->remote_count > 0;
    if (is_active && list_empty(&channel->active)) {
        list_push(&subscriptions->active[channel->kind], &channel->active);
        subscriptions->active_count[channel->kind]++;
        if (channel->kind == CHANNEL_PATTERN) {
            channel->indexed =
                pattern_index_add(&subscriptions->patterns, channel_name(channel), channel);
        }
    } else if (!is_active && !list_empty(&channel->active)) {
        list_remove(&channel->active);
        subscriptions->active_count[channel->kind]--;
        if (channel->kind == CHANNEL_PATTERN) {
            pattern_index_remove(&subscriptions->patterns, channel->indexed);
        }
    }
}

/* The number of this server's subscribers has changed. */
static void note_change(struct subscriptions *subscriptions, struct channel *channel)
{
    subscriptions->version++;
    list_move_node(&subscriptions->changes, &channel->change.link);
    update_active(subscriptions, channel);
}

/* ---- clients of this server ---- */

void subscriber_init(struct subscriber *subscriber)
{
    *subscriber = (struct subscriber){0};
    for (size_t kind = 0; kind < CHANNEL_KINDS; kind++) {
        list_init(&subscriber->subscriptions[kind]);
    }
}

static uint64_t hash_of_pair(const struct subscriber *subscriber, const struct channel *channel)
{
    const uintptr_t pair[] = {(uintptr_t)subscriber, (uintptr_t)channel};
    return hash_bytes(pair, sizeof pair);
}

static struct subscription *find_subscription(const struct subscriptions *subscriptions,
                                              const struct subscriber *subscriber,
                                              const struct channel *channel)
{
    struct hash_node *node =
        hash_table_find(&subscriptions->table, hash_of_pair(subscriber, channel));
    for (; node != NULL; node = hash_node_next(node)) {
        struct subscription *subscription = CONTAINER_OF(node, struct subscription, node);
        if (subscription->subscriber == subscriber && subscription->channel == channel) {
            return subscription;
        }
    }
    return NULL;
}

void subscriptions_add(struct subscriptions *subscriptions, struct subscriber *subscriber,
                       enum channel_kind kind, struct slice name)
{
    struct channel *channel = find_channel(subscriptions, kind, name);
    if (channel == NULL) {
        channel = add_channel(subscriptions, kind, name);
    } else if (find_subscription(subscriptions, subscriber, channel) != NULL) {
        return;
    }
    struct subscription *subscription = memory_new(1, sizeof *subscription);
    subscription->channel = channel;
    subscription->subscriber = subscriber;
    subscription->after_index = UINT64_MAX;
    list_init(&subscription->of_subscriber);
    list_push_new(&channel->subscriptions, &subscription->of_channel);
    list_push(&subscriber->subscriptions[kind], &subscription->of_subscriber);
    hash_table_insert(&subscriptions->table, &subscription->node,
                      hash_of_pair(subscriber, channel));
    subscriptions->names_size += name.size;
    subscriber->counts[kind]++;
    channel->subscriber_count++;
    note_change(subscriptions, channel);
}

void subscriber_confirm(struct subscriber *subscriber, uint64_t after_index)
{
    for (size_t kind = 0; kind < CHANNEL_KINDS; kind++) {
        const struct list *all = &subscriber->subscriptions[kind];
        for (struct list *at = all->prev; at != all; at = at->prev) {
            struct subscription *subscription =
                CONTAINER_OF(at, struct subscription, of_subscriber);
            if (subscription->after_index != UINT64_MAX) {
                break;
            }
            subscription->after_index = after_index;
        }
    }
}

static void remove_subscription(struct subscriptions *subscriptions,
                                struct subscription *subscription)
{
    struct channel *channel = subscription->channel;
    hash_table_remove(&subscriptions->table, &subscription->node);
    list_remove(&subscription->of_channel);
    list_remove(&subscription->of_subscriber);
    subscriptions->names_size -= channel->name_size;
    subscription->subscriber->counts[channel->kind]--;
    channel->subscriber_count--;
    free(subscription);
    note_change(subscriptions, channel);
}

void subscriptions_remove(struct subscriptions *subscriptions, struct subscriber *subscriber,
                          enum channel_kind kind, struct slice name)
{
    const struct channel *channel = find_channel(subscriptions, kind, name);
    struct subscription *subscription =
        channel == NULL ? NULL : find_subscription(subscriptions, subscriber, channel);
    if (subscription != NULL) {
        remove_subscription(subscriptions, subscription);
    }
}

bool subscriptions_has(const struct subscriptions *subscriptions,
                       const struct subscriber *subscriber, enum channel_kind kind,
                       struct slice name)
{
    const struct channel *channel = find_channel(subscriptions, kind, name);
    return channel != NULL && find_subscription(subscriptions, subscriber, channel) != NULL;
}

struct subscription *subscriber_first(const struct subscriber *subscriber, enum channel_kind kind)
{
    const struct list *all = &subscriber->subscriptions[kind];
    return list_empty(all) ? NULL : CONTAINER_OF(all->next, struct subscription, of_subscriber);
}

void subscriptions_remove_all(struct subscriptions *subscriptions, struct subscriber *subscriber)
{
    for (size_t kind = 0; kind < CHANNEL_KINDS; kind++) {
        const struct list *all = &subscriber->subscriptions[kind];
        struct list *at = all->next;
        while (at != all) {
            struct subscription *subscription =
                CONTAINER_OF(at, struct subscription, of_subscriber);
            at = at->next;
            remove_subscription(subscriptions, subscription);
        }
    }
}

/* ---- messages ---- */

const struct channel *subscriptions_match(struct subscriptions *subscriptions,
                                          enum channel_kind kind, struct slice name,
                                          const struct channel *previous)
{
    if (previous == NULL) {
        const struct channel *channel = find_channel(subscriptions, kind, name);
        if (channel != NULL) {
            return channel;
        }
    }
    if (kind != CHANNEL_PLAIN || subscriptions->patterns.count == 0) {
        return NULL;
    }
    if (previous == NULL || previous->kind != CHANNEL_PATTERN) {
        pattern_index_search(&subscriptions->patterns, name);
    }
    return pattern_index_next(&subscriptions->patterns);
}

uint64_t subscriptions_count(const struct subscriptions *subscriptions, enum channel_kind kind,
                             struct slice name)
{
    const struct channel *channel = find_channel(subscriptions, kind, name);
    return channel == NULL ? 0 : channel->subscriber_count + channel->remote_count;
}

uint64_t subscriptions_count_own(const struct subscriptions *subscriptions, enum channel_kind kind,
                                 struct slice name)
{
    const struct channel *channel = find_channel(subscriptions, kind, name);
    return channel == NULL ? 0 : channel->subscriber_count;
}

uint64_t subscriptions_receivers(struct subscriptions *subscriptions, enum channel_kind kind,
                                 struct slice name)
{
    uint64_t count = 0;
    const struct channel *channel = NULL;
    while ((channel = subscriptions_match(subscriptions, kind, name, channel)) != NULL) {
        count += channel->subscriber_count + channel->remote_count;
    }
    return count;
}

/* ---- other servers ---- */

void remote_server_init(struct remote_server *server)
{
    list_init(&server->channels);
}

static struct remote_channel *find_remote(const struct channel *channel,
                                          const struct remote_server *server)
{
    LIST_EACH (struct remote_channel, remote, &channel->remotes, of_channel) {
        if (remote->server == server) {
            return remote;
        }
    }
    return NULL;
}

static void remove_remote(struct subscriptions *subscriptions, struct remote_channel *remote)
{
    struct channel *channel = remote->channel;
    channel->remote_count -= remote->subscriber_count;
    list_remove(&remote->of_channel);
    list_remove(&remote->of_server);
    free(remote);
    update_active(subscriptions, channel);
    free_if_unused(subscriptions, channel);
}

void subscriptions_set_remote(struct subscriptions *subscriptions, struct remote_server *server,
                              const struct subscription_change *change)
{
    struct channel *channel = find_channel(subscriptions, change->kind, change->name);
    struct remote_channel *remote = channel == NULL ? NULL : find_remote(channel, server);
    if (change->subscribers == 0) {
        if (remote != NULL) {
            remove_remote(subscriptions, remote);
        }
        return;
    }
    if (channel == NULL) {
        channel = add_channel(subscriptions, change->kind, change->name);
    }
    if (remote == NULL) {
        remote = memory_new(1, sizeof *remote);
        remote->channel = channel;
        remote->server = server;
        list_init(&remote->of_server);
        list_push_new(&channel->remotes, &remote->of_channel);
        list_push(&server->channels, &remote->of_server);
    }
    channel->remote_count += change->subscribers;
    channel->remote_count -= remote->subscriber_count;
    remote->subscriber_count = change->subscribers;
    update_active(subscriptions, channel);
}

bool subscriptions_forget_remote(struct subscriptions *subscriptions, struct remote_server *server,
                                 size_t count)
{
    struct list *at = server->channels.next;
    for (; count > 0 && at != &server->channels; count--) {
        struct remote_channel *remote = CONTAINER_OF(at, struct remote_channel, of_server);
        at = at->next;
        remove_remote(subscriptions, remote);
    }
    return list_empty(&server->channels);
}

void subscriptions_begin_changes(struct subscriptions *subscriptions, struct change *cursor)
{
    struct list changes;
    list_init(&changes);
    list_move(&changes, &subscriptions->changes);
    cursor->is_cursor = true;
    list_push_new(&subscriptions->changes, &cursor->link);
    list_move(&subscriptions->changes, &subscriptions->told);
    list_move(&subscriptions->changes, &changes);
}

const struct channel *subscriptions_next_change(struct subscriptions *subscriptions,
                                                struct change *cursor)
{
    struct list *at = cursor->link.next;
    while (at != &subscriptions->changes && CONTAINER_OF(at, struct change, link)->is_cursor) {
        at = at->next;
    }
    if (at == &subscriptions->changes) {
        return NULL;
    }
    /* Inserting in front of a node appends to the list that begins there. */
    list_move_node(at->next, &cursor->link);
    return CONTAINER_OF(CONTAINER_OF(at, struct change, link), struct channel, change);
}

void subscriptions_end_changes(struct change *cursor)
{
    list_remove(&cursor->link);
}

bool subscriptions_settle(struct subscriptions *subscriptions, size_t count)
{
    while (!list_empty(&subscriptions->changes)) {
        struct change *change = CONTAINER_OF(subscriptions->changes.next, struct change, link);
        if (change->is_cursor) {
            return true;
        }
        if (count == 0) {
            return false;
        }
        count--;
        struct channel *channel = CONTAINER_OF(change, struct channel, change);
        list_remove(&change->link);
        if (channel->subscriber_count > 0) {
            list_push(&subscriptions->told, &change->link);
        } else {
            free_if_unused(subscriptions, channel);
        }
    }
    return true;
}
