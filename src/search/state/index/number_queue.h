/*
 * A scan meets the numbers of a field in any order, and each insertion into a large sorted list
 * takes several cache misses. While nobody can query the field, the first number of each document
 * therefore waits in a queue, from which the list gets them in ascending order.
 *
 * A removal leaves its entry in the queue, so a queued number counts only if the column still has
 * it.
 */
#ifndef SEARCH_STATE_INDEX_NUMBER_QUEUE_H
#define SEARCH_STATE_INDEX_NUMBER_QUEUE_H

#include "search/state/index/index.h"

/* Returns false if the caller must add the entry to the field's sorted list itself. */
bool number_queue_add(struct search_index *index, uint32_t field, struct number_entry entry);

/* Call it when a number of the field is removed. Takes NULL. */
void number_queue_note_removal(struct number_queue *queue);

/* Moves some numbers to their list, from a full queue, or from any after the scan's last key.
 * Returns false if there is no such queue. */
bool number_queues_step(struct search_index *index);

void number_queue_drop(struct search_index *index, struct field_index *field);

#endif
