#include "tools/undo/mistake.h"

#include "base/glob.h"
#include "base/memory.h"
#include "etcd/state/calls.h"
#include "search/state/definitions/catalog.h"
#include "store/slots/records.h"
#include "tools/undo/selection.h"

#include <ctype.h>
#include <stdlib.h>

bool mistake_spans(const struct mistake *mistake, const struct entry *entry, uint64_t first_index)
{
    return mistake->first <= mistake->last && mistake->first <= entry->index &&
           first_index <= mistake->last && mistake->since_ms <= entry->time_ms &&
           entry->time_ms <= mistake->until_ms;
}

bool mistake_has_write(const struct mistake *mistake, const struct logged_write *write,
                       uint64_t first_index)
{
    if (mistake->is_search && mistake->selection != NULL) {
        return selection_takes(mistake->selection, write, first_index);
    }
    return mistake_spans(mistake, write->entry, first_index) &&
           (!mistake->is_search || logged_write_matches(write, &mistake->filter));
}

bool mistake_ignores(const struct command *command)
{
    return command_is_call(command->operation) &&
           (command->number == ETCD_CALL_END_LEASES || command->number == SHARD_NUMBER);
}

/* The change stream describes writes, so it is never restored. */
bool mistake_has_key(const struct mistake *mistake, const struct map *map, struct key_name key)
{
    const struct write_filter *filter = &mistake->filter;
    if ((mistake->databases >> key.database & 1) == 0 || key_is_foreign(map, key)) {
        return false;
    }
    if (key.database == USERS_DATABASE || key.database == LIBRARIES_DATABASE) {
        return glob_fits(key.database == USERS_DATABASE ? mistake->users : mistake->functions,
                         key.name);
    }
    return (filter->key.data == NULL || slice_equal(filter->key, key.name)) &&
           (filter->pattern == NULL || glob_fits(filter->pattern, key.name)) &&
           slice_has_prefix(key.name, mistake->etcd_prefix) &&
           !changes_is_stream(map, key.database, key.name);
}

/* ---- keys that a split has moved ---- */

bool key_is_foreign(const struct map *map, struct key_name key)
{
    return key.database == 0 && map->shard.is_set && map->shard.is_ready &&
           !shard_state_owns_key(&map->shard, key.name);
}

enum key_home moved_keys_find(struct moved_keys *moved, const struct map *present,
                              struct key_name key, uint64_t index)
{
    if (!key_is_foreign(present, key)) {
        return KEY_IS_HERE;
    }
    if (moved->records_digest != map_items_digest(present, SHARDS_DATABASE)) {
        free(moved->directory);
        moved->directory = shard_directory_decode(shard_stored_directory(present));
        moved->records_digest = map_items_digest(present, SHARDS_DATABASE);
    }
    const unsigned owner = moved->directory->owners[pins_slot(&present->shard.pins, key.name)];
    const bool is_reached = moved->first_indexes != NULL && moved->first_indexes[owner] <= index;
    return !is_reached && shard_directory_descends(moved->directory, owner, present->shard.number)
               ? KEY_IS_STRANDED
               : KEY_IS_ELSEWHERE;
}

void moved_keys_done(struct moved_keys *moved)
{
    free(moved->directory);
}

/* ---- --settled ---- */

/* The whole text is a pattern, too, since a key may have a comma. */
struct settled_keys settled_keys_parse(struct slice text)
{
    struct settled_keys settled = {.patterns = memory_new(text.size + 2, sizeof(struct glob *))};
    settled.patterns[settled.count++] = glob_new(text);
    for (size_t begin = 0, end = 0; end <= text.size; end++) {
        if (end + 1 < text.size && text.data[end] == '\\') {
            end++;
        } else if (end == text.size || text.data[end] == ',') {
            settled.patterns[settled.count++] = glob_new(slice_of(text.data + begin, end - begin));
            begin = end + 1;
        }
    }
    return settled;
}

void settled_keys_done(struct settled_keys *settled)
{
    for (size_t i = 0; i < settled->count; i++) {
        glob_free(settled->patterns[i]);
    }
    free(settled->patterns);
    *settled = (struct settled_keys){0};
}

static struct slice name_of(struct key_name key)
{
    return key.database == INDEXES_DATABASE ? catalog_name_of(key.name) : key.name;
}

bool settled_keys_have(const struct settled_keys *settled, struct key_name key)
{
    for (size_t i = 0; i < settled->count; i++) {
        if (glob_fits(settled->patterns[i], name_of(key))) {
            return true;
        }
    }
    return false;
}

/* A byte that cannot be typed becomes "?". */
void settled_keys_put_pattern(struct key_name key, struct buf *list)
{
    const struct slice name = name_of(key);
    if (list->size > 0) {
        buf_put_u8(list, ',');
    }
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t byte = name.data[i];
        if (isprint(byte) && strchr("*?[\\,", byte) != NULL) {
            buf_put_u8(list, '\\');
        }
        buf_put_u8(list, isprint(byte) ? byte : '?');
    }
}
