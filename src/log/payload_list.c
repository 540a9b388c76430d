#include "log/payload_list.h"

#include "base/memory.h"

#include <stdlib.h>

static void release(const struct storage_payload *found)
{
    free((void *)(uintptr_t)found->payload.data);
}

void payload_list_done(struct payload_list *list)
{
    payload_list_truncate(list, 0);
    free(list->at);
    *list = (struct payload_list){0};
}

void payload_list_add(struct payload_list *list, uint64_t index, struct slice payload)
{
    CHECK(list->count == 0 || list->at[list->count - 1].index < index);
    list->at = memory_grow(list->at, (list->count + 1) * sizeof list->at[0]);
    uint8_t *copy = memory_new(1, payload.size);
    memcpy(copy, payload.data, payload.size);
    list->at[list->count++] = (struct storage_payload){
        .index = index,
        .payload = slice_of(copy, payload.size),
    };
}

void payload_list_truncate(struct payload_list *list, uint64_t from)
{
    while (list->count > 0 && list->at[list->count - 1].index >= from) {
        release(&list->at[--list->count]);
    }
}

void payload_list_remove_below(struct payload_list *list, uint64_t index)
{
    size_t gone = 0;
    while (gone < list->count && list->at[gone].index <= index) {
        release(&list->at[gone++]);
    }
    list->count -= gone;
    for (size_t i = 0; i < list->count; i++) {
        list->at[i] = list->at[i + gone];
    }
}
