#include "store/kv/compaction.h"

#include "base/assert.h"
#include "store/kv/state.h"

bool kv_pack_step(struct kv *kv, struct kv_pack_cursor *cursor)
{
    CHECK(!kv->is_suspended);
    if (cursor->database >= kv->store.map.database_count) {
        return true;
    }
    struct items *items = &kv->store.map.databases[cursor->database].items;
    items->known.is_found = false;
    cursor->rank = elements_pack(&items->elements, cursor->rank);
    if (cursor->rank == UINT64_MAX) {
        *cursor = (struct kv_pack_cursor){.database = cursor->database + 1};
    }
    return false;
}

bool kv_move_step(struct kv *kv, struct kv_move_cursor *cursor)
{
    CHECK(!kv->is_suspended);
    if (cursor->database >= kv->store.map.database_count) {
        return true;
    }
    struct items *items = &kv->store.map.databases[cursor->database].items;
    cursor->database += items_move_step(items, &cursor->items);
    return false;
}

void kv_move_cursor_reset(struct kv_move_cursor *cursor)
{
    move_cursor_reset(&cursor->items);
    cursor->database = 0;
}
