#include "tools/migrate/layout.h"

#include "base/number.h"
#include "store/commands/call.h"

void layout_set(struct layout *layout, const struct shard_directory *directory)
{
    static const struct pins none;
    layout->count = directory == NULL ? 1 : directory->count;
    pins_copy(&layout->pins, directory == NULL ? &none : &directory->pins);
    for (unsigned slot = 0; slot <= SLOT_OF_FIRST_SHARD; slot++) {
        layout->owners[slot] = directory == NULL ? 0 : directory->owners[slot];
    }
}

bool layout_is_outdated(const struct layout *layout, const struct shard_directory *directory)
{
    return directory != NULL &&
           (directory->count > layout->count ||
            (layout->count > 1 && directory->pins.generation > layout->pins.generation &&
             pin_rules_differ_in_placement(&directory->pins.rules, &layout->pins.rules)));
}

unsigned layout_owner(const struct layout *layout, uint64_t database, struct slice key)
{
    return layout->count == 1 || database != 0 || key_is_local(key)
               ? 0
               : layout->owners[pins_slot(&layout->pins, key)];
}

/* ---- the keys of a request ---- */

/* Adds the destination of MOVE, COPY, SORT and GEORADIUS, which the row does not describe. */
static void find_destination(size_t count, struct request_keys *keys)
{
    const struct slice *words = keys->words;
    struct key_range *destination = &keys->places.ranges[1];
    if (strcmp(keys->row->name, "move") == 0) {
        *destination = (struct key_range){.first = 1, .step = 1, .count = 1};
        (void)number_parse_digits(words[2], &keys->databases[1]);
    } else if (strcmp(keys->row->name, "copy") == 0) {
        keys->places.ranges[0].count = 1;
        *destination = (struct key_range){.first = 2, .step = 1, .count = 1};
        for (size_t i = 4; i < count; i++) {
            if (slice_is_word(words[i - 1], "db")) {
                (void)number_parse_digits(words[i], &keys->databases[1]);
            }
        }
    }
    for (size_t i = 3; (keys->row->flags & ROW_STORES) != 0 && i < count; i++) {
        if (slice_is_one_of(words[i - 1], "store storedist")) {
            *destination = (struct key_range){.first = i, .step = 1, .count = 1};
        }
    }
}

bool request_keys_find(struct buf *room, struct response command, uint64_t database,
                       struct request_keys *ret_keys)
{
    buf_clear(room);
    while (command.text.size > 0) {
        const struct slice word = response_next(&command).text;
        buf_append(room, &word, sizeof word);
    }
    const struct slice *words = (void *)room->data;
    const size_t count = room->size / sizeof *words;
    const struct command_row *row = count < 2 ? NULL
                                    : slice_is_word(words[0], "xgroup")
                                        ? command_row_of(words[0], words[1])
                                        : command_row_named(words[0]);
    if (row == NULL || !command_row_fits_arity(row, count)) {
        return false;
    }
    *ret_keys = (struct request_keys){row,
                                      words,
                                      command_row_keys(row, count, words[row->key_count_at], 0),
                                      {database, database}};
    find_destination(count, ret_keys);
    return true;
}

unsigned layout_shards_of(const struct layout *layout, const struct request_keys *keys)
{
    unsigned shards = 0;
    for (size_t i = 0; i < key_places_count(&keys->places); i++) {
        uint64_t database;
        const struct slice key = request_key_at(keys, i, &database);
        shards |= SHARD_BIT(layout_owner(layout, database, key));
    }
    return shards;
}
