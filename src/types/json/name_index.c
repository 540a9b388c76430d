#include "types/json/name_index.h"

#include "base/pause.h"
#include "types/json/packed.h"

struct name_index name_index_new(void)
{
    return (struct name_index){.names = {.is_sorted = true, .has_values = true}};
}

struct name_index name_index_of(struct slice members)
{
    struct name_index index = name_index_new();
    for (const uint8_t *name = members.data; name != slice_end(members);) {
        const uint8_t *value = name + packed_size(name);
        (void)name_index_put(&index, packed_content(name), value);
        name = value + packed_size(value);
    }
    return index;
}

void name_index_done(struct name_index *index)
{
    enum { FREED_NODES = 64 };
    struct elements_garbage garbage = {0};
    elements_drop(index->names.root, &garbage);
    for (size_t nodes = FREED_NODES; !elements_free_step(&garbage, &nodes); nodes = FREED_NODES) {
        pause_point(FREED_NODES * PAUSE_COMPARE);
    }
}

bool name_index_put(struct name_index *index, struct slice name, const uint8_t *value)
{
    pause_point(PAUSE_SORT + name.size);
    return elements_put(&index->names, name, slice_of(&value, sizeof value));
}

const uint8_t *name_index_take(struct name_index *index, struct slice name)
{
    const uint8_t *value = NULL;
    struct elements_place place;
    struct element element;
    pause_point(PAUSE_SORT + name.size);
    if (elements_find(&index->names, name, &place) &&
        elements_at(&index->names, &place, &element)) {
        memcpy(&value, element.value.data, sizeof value);
        elements_remove(&index->names, &place);
    }
    return value;
}
