/* The payloads of one kind of entry that recovery finds in the log, such as memberships. */
#ifndef LOG_PAYLOAD_LIST_H
#define LOG_PAYLOAD_LIST_H

#include "log/storage.h"

struct payload_list {
    struct storage_payload *at; /* ordered by index; the list owns the payloads */
    size_t count;
};

void payload_list_done(struct payload_list *list);

/* Adds an entry with a higher index than all others. Copies the payload. */
void payload_list_add(struct payload_list *list, uint64_t index, struct slice payload);

/* Removes the entries from `from` on. */
void payload_list_truncate(struct payload_list *list, uint64_t from);

/* Removes the entries up to and including `index`. */
void payload_list_remove_below(struct payload_list *list, uint64_t index);

#endif
