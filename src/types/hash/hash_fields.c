#include "types/hash/hash_fields.h"

#include "store/large_values/large_elements.h"
#include "store/tree/elements.h"
#include "store/values/string_value.h"

bool hash_put(struct collection *hash, struct slice field, struct element_value value,
              uint64_t expires_ms)
{
    struct elements_place place;
    if (!elements_find(&hash->elements, field, &place)) {
        elements_insert_wide(&hash->elements, &place,
                             &(struct element){.key = field,
                                               .value = value.bytes,
                                               .expires_ms = expires_ms,
                                               .is_large = value.is_large});
        return true;
    }
    struct element before = {.expires_ms = 0};
    if (hash->expired_ms != 0) {
        (void)elements_at(&hash->elements, &place, &before);
    }
    const bool is_new = !field_exists(hash, &before);
    elements_set_value_until(&hash->elements, &place, value, expires_ms);
    return is_new;
}

bool hash_delete(struct collection *hash, struct slice field)
{
    struct elements_place place;
    struct element element;
    if (!elements_find(&hash->elements, field, &place) ||
        !elements_at(&hash->elements, &place, &element) || !field_exists(hash, &element)) {
        return false;
    }
    elements_remove(&hash->elements, &place);
    return true;
}

void set_field_expiry(struct store *store, struct collection *hash, const struct element *field,
                      struct slice name, uint64_t expires_ms)
{
    if (field->expires_ms == expires_ms) {
        return; /* A request may name a large field many times. */
    }
    note_work(store, field->value.size);
    (void)hash_put(hash, name, element_value_keep(store, field_value(field)), expires_ms);
}
