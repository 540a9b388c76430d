#include "redis/client_state/tracked_prefixes.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"

#include <stdlib.h>

/* Prefixes have few different sizes. So a key needs one look into the table for each of them,
 * however many prefixes there are. */
struct prefix_size {
    uint32_t size;
    uint32_t count; /* of prefixes */
};

static struct prefix_size *sizes_of(const struct tracked_prefixes *prefixes, size_t *ret_count)
{
    *ret_count = prefixes->sizes.size / sizeof(struct prefix_size);
    return (struct prefix_size *)prefixes->sizes.data;
}

static void count_size(struct tracked_prefixes *prefixes, uint32_t size)
{
    size_t count;
    struct prefix_size *sizes = sizes_of(prefixes, &count);
    for (size_t i = 0; i < count; i++) {
        if (sizes[i].size == size) {
            sizes[i].count++;
            return;
        }
    }
    const struct prefix_size added = {.size = size, .count = 1};
    buf_append(&prefixes->sizes, &added, sizeof added);
}

static void discount_size(struct tracked_prefixes *prefixes, uint32_t size)
{
    size_t count;
    struct prefix_size *sizes = sizes_of(prefixes, &count);
    size_t at = 0;
    while (sizes[at].size != size) {
        at++;
        CHECK(at < count);
    }
    sizes[at].count--;
    if (sizes[at].count == 0) {
        sizes[at] = sizes[count - 1];
        prefixes->sizes.size -= sizeof sizes[0];
    }
}

/* ---- prefixes ---- */

void tracked_prefixes_init(struct tracked_prefixes *prefixes)
{
    *prefixes = (struct tracked_prefixes){0};
    list_init(&prefixes->written);
}

void tracked_prefixes_done(struct tracked_prefixes *prefixes)
{
    CHECK(prefixes->table.count == 0);
    hash_table_done(&prefixes->table);
    buf_done(&prefixes->sizes);
}

static struct tracked_prefix *find(const struct tracked_prefixes *prefixes, struct slice text)
{
    struct hash_node *at = hash_table_find(&prefixes->table, hash_bytes(text.data, text.size));
    for (; at != NULL; at = hash_node_next(at)) {
        struct tracked_prefix *prefix = CONTAINER_OF(at, struct tracked_prefix, node);
        if (slice_equal(tracked_prefix_text(prefix), text)) {
            return prefix;
        }
    }
    return NULL;
}

static struct tracked_prefix *new_prefix(struct tracked_prefixes *prefixes, struct slice text)
{
    struct tracked_prefix *prefix = memory_new(1, sizeof *prefix + text.size);
    prefix->size = (uint32_t)text.size;
    slice_copy(prefix->text, text);
    list_init(&prefix->written);
    list_init(&prefix->clients);
    hash_table_insert(&prefixes->table, &prefix->node, hash_bytes(text.data, text.size));
    count_size(prefixes, prefix->size);
    prefixes->text_size += text.size;
    return prefix;
}

static struct slice text_at(const struct list *of_client)
{
    return tracked_prefix_text(CONTAINER_OF(of_client, struct prefix_client, of_client)->prefix);
}

/* Compares slices, or structs that begin with one. */
static int compare(const void *one, const void *other)
{
    return slice_compare(*(const struct slice *)one, *(const struct slice *)other);
}

void tracked_prefixes_add(struct tracked_prefixes *prefixes, struct list *own, void *owner,
                          struct slice *texts, size_t count)
{
    struct list *at = own->next;
    qsort(texts, count, sizeof *texts, compare);
    for (size_t i = 0; i < count; i++) {
        while (at != own && slice_compare(text_at(at), texts[i]) < 0) {
            at = at->next;
        }
        if (at != own && slice_equal(text_at(at), texts[i])) {
            continue;
        }
        struct prefix_client *client = memory_new(1, sizeof *client);
        struct tracked_prefix *prefix = find(prefixes, texts[i]);
        client->owner = owner;
        client->prefix = prefix != NULL ? prefix : new_prefix(prefixes, texts[i]);
        list_init(&client->of_client);
        list_push_new(&client->prefix->clients, &client->of_prefix);
        list_push(at, &client->of_client); /* in front of the next larger one */
    }
}

struct numbered_text {
    struct slice text;
    size_t index;
};

/* In sorted order, a text is directly followed by all texts that begin with it. */
size_t tracked_prefixes_find_overlap(const struct list *own, const struct slice *texts,
                                     size_t count)
{
    if (count == 0) {
        return 0;
    }
    struct buf room = {0};
    for (size_t i = 0; i < count; i++) {
        const struct numbered_text added = {texts[i], i};
        buf_append(&room, &added, sizeof added);
    }
    for (const struct list *at = own == NULL ? NULL : own->next; at != own; at = at->next) {
        const struct numbered_text existing = {text_at(at), count};
        buf_append(&room, &existing, sizeof existing);
    }
    struct numbered_text *all = (void *)room.data;
    size_t first = count;
    qsort(all, room.size / sizeof *all, sizeof *all, compare);
    for (size_t i = 1, shortest = 0; i < room.size / sizeof *all; i++) {
        if (slice_has_prefix(all[i].text, all[shortest].text)) {
            first = least(first, least(all[i].index, all[shortest].index));
        } else {
            shortest = i;
        }
    }
    buf_done(&room);
    return first;
}

void tracked_prefixes_remove_all(struct tracked_prefixes *prefixes, struct list *own)
{
    struct list all;
    list_init(&all);
    list_move(&all, own);
    LIST_EACH_SAFE (struct prefix_client, client, &all, of_client) {
        struct tracked_prefix *prefix = client->prefix;
        list_remove(&client->of_prefix);
        free(client);
        if (list_empty(&prefix->clients)) {
            hash_table_remove(&prefixes->table, &prefix->node);
            list_remove(&prefix->written);
            discount_size(prefixes, prefix->size);
            prefixes->text_size -= prefix->size;
            buf_done(&prefix->keys);
            free(prefix);
        }
    }
}

/* ---- keys ---- */

struct tracked_prefix *tracked_prefixes_match(const struct tracked_prefixes *prefixes,
                                              struct slice key, size_t *place)
{
    size_t count;
    const struct prefix_size *sizes = sizes_of(prefixes, &count);
    while (*place < count) {
        const uint32_t size = sizes[*place].size;
        (*place)++;
        struct tracked_prefix *prefix =
            size > key.size ? NULL : find(prefixes, slice_of(key.data, size));
        if (prefix != NULL) {
            return prefix;
        }
    }
    return NULL;
}

void tracked_prefix_note(struct tracked_prefixes *prefixes, struct tracked_prefix *prefix,
                         struct slice key, uint64_t writer)
{
    if (list_empty(&prefix->written)) {
        list_push(&prefixes->written, &prefix->written);
    }
    buf_put_u64(&prefix->keys, writer);
    buf_put_sized(&prefix->keys, key);
}

size_t tracked_prefix_keys(const struct tracked_prefix *prefix, struct buf *room)
{
    buf_clear(room);
    for (struct reader reader = reader_of(buf_slice(&prefix->keys)); reader.left > 0;) {
        struct written_key written = {.writer = reader_u64(&reader)};
        written.key = reader_sized(&reader);
        buf_append(room, &written, sizeof written);
    }
    struct written_key *keys = (struct written_key *)room->data;
    const size_t count = room->size / sizeof keys[0];
    size_t kept = 0;
    qsort(keys, count, sizeof keys[0], compare);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || !slice_equal(keys[kept - 1].key, keys[i].key)) {
            keys[kept++] = keys[i];
        } else if (keys[kept - 1].writer != keys[i].writer) {
            keys[kept - 1].writer = 0;
        }
    }
    return kept;
}
