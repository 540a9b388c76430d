/*
 * An intrusive doubly linked list. The head is a node, too, and an empty list points to itself.
 * After list_init or list_remove a node points to itself, so removing it twice is harmless.
 */
#ifndef BASE_LIST_H
#define BASE_LIST_H

#include "base/assert.h"

#include <stddef.h>

struct list {
    struct list *next;
    struct list *prev;
};

static inline void list_init(struct list *list)
{
    list->next = list;
    list->prev = list;
}

static inline bool list_empty(const struct list *list)
{
    return list->next == list;
}

static inline void list_remove(struct list *node)
{
    node->prev->next = node->next;
    node->next->prev = node->prev;
    list_init(node);
}

/* Appends a node, which must not be in a list. */
static inline void list_push(struct list *list, struct list *node)
{
    CHECK(list_empty(node));
    node->prev = list->prev;
    node->next = list;
    list->prev->next = node;
    list->prev = node;
}

/* Appends a node that has not been initialized. */
static inline void list_push_new(struct list *list, struct list *node)
{
    list_init(node);
    list_push(list, node);
}

/* Appends a node, and first removes it from the list that it is in, if any. */
static inline void list_move_node(struct list *list, struct list *node)
{
    list_remove(node);
    list_push(list, node);
}

/* Moves all nodes to the end of the list `to`. */
static inline void list_move(struct list *to, struct list *from)
{
    if (list_empty(from)) {
        return;
    }
    to->prev->next = from->next;
    from->next->prev = to->prev;
    to->prev = from->prev;
    from->prev->next = to;
    list_init(from);
}

/* Removes and returns the first node. Returns NULL if the list is empty. */
static inline struct list *list_pop(struct list *list)
{
    struct list *first = list->next;
    if (first == list) {
        return NULL;
    }
    list->next = first->next;
    first->next->prev = list;
    list_init(first);
    return first;
}

/* Returns the item that has `node` at `offset`, or NULL if `node` is the head of the list. */
static inline void *list_item(const struct list *list, struct list *node, size_t offset)
{
    return node == list ? NULL : (char *)node - offset;
}

/* Loops over the items of a list, which are linked through their `member`. The body must leave the
 * loop if it removes `item`. */
#define LIST_EACH(type, item, list, member)                                                        \
    for (type *item = list_item(list, (list)->next, offsetof(type, member)); item != NULL;         \
         item = list_item(list, item->member.next, offsetof(type, member)))

/* Like LIST_EACH, but the body may remove or free `item`, though no other item. */
#define LIST_EACH_SAFE(type, item, list, member)                                                   \
    for (type *item = list_item(list, (list)->next, offsetof(type, member)), *item##_next;         \
         item != NULL &&                                                                           \
         (item##_next = list_item(list, item->member.next, offsetof(type, member)), true);         \
         item = item##_next)

/* Removes the first item and runs the body, until the list is empty. */
#define LIST_DRAIN(type, item, list, member)                                                       \
    for (type *item = NULL;                                                                        \
         (item = list_item(NULL, list_pop(list), offsetof(type, member))) != NULL;)

#endif
