/* Declarations that the list commands share. list.c has their rows, and the commands that work on
 * the ends of a list. list_positions.c has those that work by position or by value. */
#ifndef TYPES_LIST_LIST_COMMANDS_H
#define TYPES_LIST_LIST_COMMANDS_H

#include "store/large_values/large_elements.h"
#include "store/values/collection.h"

enum list_end { LEFT, RIGHT };

static inline void insert_at(struct collection *list, uint64_t rank, struct element_value value)
{
    struct elements_place place;
    elements_seek(&list->elements, rank, &place);
    elements_insert(&list->elements, &place,
                    &(struct element){.key = value.bytes, .is_large = value.is_large});
}

static inline void push_at(struct collection *list, enum list_end end, struct element_value value)
{
    insert_at(list, end == LEFT ? 0 : elements_count(&list->elements), value);
}

STATIC_CHECK((int)RUN_SIZE_MAX <= (int)VALUE_SIZE_MAX, "an argument that fits a leaf is not large");

/* Pushes one or more of the arguments. */
static inline void push_arguments(struct store *store, struct collection *list, enum list_end end,
                                  struct reader *arguments)
{
    push_at(list, end, element_argument(store, reader_sized(arguments)));
    /* With held values, a short argument may refer to an upload. */
    if (end == RIGHT && arguments->left > 0 && store->held == NULL) {
        elements_fill_last_leaf(&list->elements, arguments);
    }
}

/* Begins a walk that starts at one end of the list. */
static inline void walk_from(const struct collection *list, enum list_end end,
                             struct elements_walk *ret_walk)
{
    const uint64_t rank = end == LEFT ? 0 : elements_count(&list->elements);
    elements_walk_begin(&list->elements, rank, end == RIGHT, ret_walk);
}

void execute_lindex(struct store *store, struct reader *arguments, struct reply *reply);
void execute_linsert(struct store *store, struct reader *arguments, struct reply *reply);
void execute_lmove(struct store *store, struct reader *arguments, struct reply *reply);
void execute_lmpop(struct store *store, struct reader *arguments, struct reply *reply);
/* LPOP, RPOP. The row's variant is the enum list_end. */
void execute_list_pop(struct store *store, struct reader *arguments, struct reply *reply);
void execute_lpos(struct store *store, struct reader *arguments, struct reply *reply);
void execute_lrange(struct store *store, struct reader *arguments, struct reply *reply);
void execute_lrem(struct store *store, struct reader *arguments, struct reply *reply);
void execute_rpoplpush(struct store *store, struct reader *arguments, struct reply *reply);
void execute_lset(struct store *store, struct reader *arguments, struct reply *reply);
void execute_ltrim(struct store *store, struct reader *arguments, struct reply *reply);

#endif
