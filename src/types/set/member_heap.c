#include "types/set/member_heap.h"

#include "base/memory.h"

#include <stdlib.h>

void member_heap_init(struct member_heap *heap, size_t count_max)
{
    heap->first = memory_new(count_max, sizeof heap->first[0]);
    heap->count = 0;
}

void member_heap_add(struct member_heap *heap, struct slice member, size_t source)
{
    const struct next_member next = {.member = member, .source = source};
    size_t place = heap->count++;
    for (; place > 0 && next_member_is_before(&next, &heap->first[(place - 1) / 2]);
         place = (place - 1) / 2) {
        heap->first[place] = heap->first[(place - 1) / 2];
    }
    heap->first[place] = next;
}

void member_heap_done(struct member_heap *heap)
{
    free(heap->first);
    *heap = (struct member_heap){0};
}
