#include "store/strings/string_edit.h"

#include "store/commands/operations.h"
#include "store/values/item_digest.h"

uint64_t string_edit_work(const struct store *store, const struct item *item, size_t size,
                          size_t written)
{
    const size_t before = item == NULL ? 0 : item->value.size;
    return work_estimate(store, item_edit_work(store, item, written + size - before),
                         value_rewrite_work(before, size));
}

uint8_t *string_edit_begin(struct store *store, struct item_place *place, const struct item *item,
                           size_t size)
{
    if (item_is_long_string(item)) {
        return map_edit_string(&store->map, place, size);
    }
    const struct string_value before = string_value_of(item);
    buf_clear(&store->value);
    if (size > 0) {
        string_value_read(&before, 0, size, buf_extend(&store->value, size));
    }
    return store->value.data;
}

void string_edit_end(struct store *store, struct slice key, struct item_place *place,
                     const struct item *item, struct reply *reply)
{
    if (item_is_long_string(item)) {
        map_put_edited(&store->map, place, key);
        reply->revision = store->map.revision;
    } else {
        put_new_value(store, key, place, item, reply);
    }
}
