/*
 * A page of a collection's elements: MATCH with a target, for HSCAN, SSCAN and ZSCAN.
 *
 * Elements come in the order of their keys, so a page continues after the last key of the previous
 * page. A small collection is always one page, because its members may be in another order.
 */
#include "base/glob.h"
#include "store/commands/operations.h"
#include "store/large_values/large_elements.h"
#include "store/values/expiry.h"
#include "store/values/value_kind.h"
#include "types/multi_type/multi_type.h"
#include "types/sorted_set/sorted_set.h"

/* Returns a member of a small sorted set as an element of `members`. */
static struct element member_of(const struct element *element, double *score)
{
    const struct scored_member scored = sorted_set_decode(element);
    *score = scored.score;
    return (struct element){.key = scored.member, .value = slice_of(score, sizeof *score)};
}

static size_t entry_size(const struct store *store, const struct element *element, bool has_values)
{
    const size_t value_size =
        element->is_large
            ? LOAN_SIZE + room_for_large(store, element_value_size(field_value(element)))
            : element->value.size;
    return 4 + element->key.size + (has_values ? 4 + value_size : 0);
}

static void put_entry(struct store *store, const struct element *element, bool has_values)
{
    buf_put_sized(&store->page, element->key);
    if (element->is_large) {
        const size_t at = store->page.size;
        const struct string_value string = element_value_string(field_value(element));
        if (lend_or_copy(store, &string)) {
            put_u32(store->page.data + at, SCANNED_LOAN);
        }
    } else if (has_values) {
        buf_put_sized(&store->page, element->value);
    }
}

/* Fills the page, and returns the key of the last element that it has looked at. */
static struct slice fill_page(struct store *store, const struct command *command,
                              const struct collection *collection, struct reply *reply)
{
    const struct elements *elements = collection_by_key(collection);
    const bool is_small = elements->root == NULL;
    const bool is_small_sorted_set = is_small && collection->type == TYPE_SORTED_SET;
    const bool has_values = elements->has_values || is_small_sorted_set;
    struct glob *glob = glob_new(command->pattern);
    struct elements_place place;
    struct element element;
    struct slice last = {0};
    /* A page cannot be drained, so only its first element may have any size. */
    const bool is_drained = store->drain != NULL;
    if (is_small) {
        elements_seek(elements, 0, &place);
    } else {
        (void)elements_find(elements, command->key, &place);
    }
    for (uint64_t looked = 0; elements_next(elements, &place, &element); looked++) {
        double score = 0;
        element = is_small_sorted_set ? member_of(&element, &score) : element;
        if (!spend_work(store, WORK_ELEMENT_READ + glob_steps(glob, element.key), reply)) {
            break;
        }
        const bool matches = glob_fits(glob, element.key) &&
                             slice_compare(element.key, command->key) >= 0 &&
                             field_exists(collection, &element);
        const size_t size = matches ? entry_size(store, &element, has_values) : 0;
        /* A page does not have a large member twice. */
        const size_t last_size =
            matches && element.key.size > VALUE_SIZE_MAX ? 0 : element.key.size;
        const size_t with_last = store->page.size + size + 4 + last_size;
        const size_t room = is_drained && looked > 0 ? REPLY_SIZE_MAX : store->room;
        reply->more = !is_small && (looked == command->limit || with_last > room);
        if (reply->more) {
            break;
        }
        if (matches) {
            put_entry(store, &element, has_values);
            reply->count++;
        }
        last = slice_of(element.key.data, last_size);
    }
    glob_free(glob);
    return last;
}

void collection_match(struct store *store, const struct command *command, struct reply *reply)
{
    struct item room;
    const struct item *item = map_read(&store->map, command->target, &room);
    struct slice last = {0};
    reply->revision = store->map.revision;
    store->row = NULL;
    store->elements_may_lend = store->reads_may_lend;
    store->lent_size = 0;
    const unsigned type = item == NULL ? TYPE_STRING : item->type & ITEM_TYPE;
    const bool can_be_scanned = value_kind(type)->shape.has_members;
    if (item != NULL && (!can_be_scanned || command->number != type + 1)) {
        reply->status = KV_ERR_WRONG_TYPE;
        return;
    }
    if (item != NULL) {
        const struct collection collection = collection_of_item(item, map_expiry_time(&store->map));
        last = fill_page(store, command, &collection, reply);
    }
    if (reply->more && last.data == NULL) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    put_last_key(&store->page, last);
    reply->data = buf_slice(&store->page);
}
