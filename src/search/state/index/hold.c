#include "search/state/index/hold.h"

#include "base/memory.h"
#include "search/state/merge/search_parts.h"
#include "search/state/words.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"

#include <stdlib.h>

static bool is_search(const struct command *command)
{
    return command->operation == OPERATION_READ_CALL && command_has_trait(command, READS_INDEX) &&
           !command_has_trait(command, READS_CURSOR);
}

bool hold_is_needed(const struct command *read)
{
    if (read->operation != OPERATION_READ_BATCH) {
        return is_search(read);
    }
    struct command_iterator commands = command_iterator_of(read);
    for (struct slice one; command_next_encoded(&commands, &one);) {
        if (command_is_call(one.data[0]) && (call_row(command_call_number(one))->traits &
                                             (READS_INDEX | READS_CURSOR)) == READS_INDEX) {
            return true;
        }
    }
    return false;
}

/* Returns false if the command needs no index, or its index does not exist. */
static bool find_entry(const struct map *map, const struct command *command,
                       struct catalog_entry *ret_entry)
{
    struct reader arguments = reader_of(command->arguments);
    const bool merges =
        map->shard.is_set && search_step_of((uint64_t)command->last) == SEARCH_MERGE;
    return is_search(command) && !merges && catalog_find(map, reader_sized(&arguments), ret_entry);
}

/* ---- before a search ---- */

static enum search_delay delay_of_engine(const struct search_engine *engine, const struct map *map)
{
    if (engine->is_busy) {
        return DELAY_OTHER;
    }
    const bool is_behind = engine_backlog(engine, map) > 0 || engine->borrowed.size > 0;
    return is_behind || engine_is_outdated(engine, map) ? DELAY_BACKLOG : DELAY_NONE;
}

/* Whether the text begins with the name, in which any character may be escaped. */
static bool begins_with_name(struct slice text, struct slice name)
{
    size_t at = 0;
    for (size_t i = 0; i < name.size; i++, at++) {
        at += at < text.size && text.data[at] == '\\' && name.data[i] != '\\';
        if (at == text.size || text.data[at] != name.data[i]) {
            return false;
        }
    }
    return at == text.size || !is_word_byte(text.data[at]);
}

static bool begins_with_new_field(const struct search_index *index, struct slice text)
{
    for (size_t i = index->complete_fields; i < index->schema->field_count; i++) {
        if (begins_with_name(text, index->schema->fields[i].name)) {
            return true;
        }
    }
    return false;
}

static bool has_new_text_field(const struct search_index *index)
{
    for (size_t i = index->complete_fields; i < index->schema->field_count; i++) {
        if (index->schema->fields[i].type == FIELD_TEXT) {
            return true;
        }
    }
    return false;
}

/* Whether a query seems to have a word that names no field, and so needs all TEXT fields. */
static bool has_word_without_field(struct slice query)
{
    bool follows_field = false;
    uint8_t closer = 0; /* of the brackets that are skipped */
    for (size_t at = 0; at < query.size; at++) {
        const uint8_t byte = query.data[at];
        if (closer != 0) {
            closer = byte == closer ? 0 : closer;
        } else if (byte == '[' || byte == '{' || (follows_field && (byte == '(' || byte == '"'))) {
            closer = byte == '[' ? ']' : byte == '{' ? '}' : byte == '(' ? ')' : '"';
            follows_field = false;
        } else if (byte == '@' || byte == ' ') {
            follows_field = byte == '@';
        } else if (!follows_field && is_word_byte(byte)) {
            return true;
        }
    }
    return false;
}

/* The query is parsed only after it has started, so this is a guess. A search that needs a new
 * field after all gets an error: search_may_use. */
static bool may_use_new_field(const struct search_index *index, const struct command *search)
{
    enum { COMPARISONS_MAX = 64 * 1024 };
    struct reader arguments = reader_of(search->arguments);
    (void)reader_sized(&arguments);
    size_t comparisons = 0;
    for (bool is_query = true; arguments.left > 0 && !arguments.failed; is_query = false) {
        const struct slice text = reader_sized(&arguments);
        if (is_query && has_new_text_field(index) && has_word_without_field(text)) {
            return true;
        }
        bool lists_fields = false; /* as in "@a|b:" */
        for (size_t at = 0; at < text.size; at++) {
            const uint8_t before = at == 0 ? 0 : text.data[at - 1];
            lists_fields = before == '@' || (lists_fields && before != ':');
            const bool may_be_name = at == 0 ? !is_query || arguments.left == 0
                                             : before == '@' || (before == '|' && lists_fields);
            comparisons += may_be_name ? index->schema->field_count - index->complete_fields : 0;
            if (may_be_name && (comparisons > COMPARISONS_MAX ||
                                begins_with_new_field(index, slice_after(text, at)))) {
                return true;
            }
        }
    }
    return false;
}

static enum search_delay delay_of_index(const struct search_engine *engine,
                                        struct search_index *index, const struct map *map,
                                        const struct command *search)
{
    const bool takes_part = command_has_trait(search, TAKES_PARTIAL_INDEX);
    if (index->state == INDEX_SCANNING) {
        return takes_part ? DELAY_NONE : DELAY_SCAN;
    }
    if (index_is_extending(index) && !takes_part &&
        (engine->now_ms < index->altered_ms + engine->alter_wait_ms ||
         may_use_new_field(index, search))) {
        return DELAY_OTHER;
    }
    if (index_is_behind(index, map)) {
        index->is_wanted = index->freeze_count > 0;
        return index->is_wanted ? DELAY_OTHER : DELAY_BACKLOG;
    }
    return index->is_reserved ? DELAY_OTHER : DELAY_NONE;
}

/* A delay would reveal the size of an index, so a user without permission gets the error now. */
static bool is_permitted(const struct command *search, const struct catalog_entry *entry)
{
    struct search_error unused = {0};
    return search->pattern.size == 0 || catalog_may_read_entry(search->pattern, entry, &unused);
}

enum search_delay hold_delay(struct search_engine *engine, const struct map *map,
                             const struct command *read)
{
    const enum search_delay of_engine = delay_of_engine(engine, map);
    enum search_delay longest = DELAY_NONE;
    struct command_iterator commands = command_iterator_of(read);
    struct catalog_entry entry;
    for (struct command one; command_next(&commands, &one);) {
        if (find_entry(map, &one, &entry)) {
            const enum search_delay delay =
                of_engine != DELAY_NONE
                    ? of_engine
                    : delay_of_index(engine, engine_find(engine, &entry), map, &one);
            longest = delay > longest && is_permitted(&one, &entry) ? delay : longest;
        }
    }
    return longest;
}

static void freeze(struct index_hold *hold, struct search_index *index)
{
    hold->indexes = memory_make_room(hold->indexes, hold->count, &hold->capacity,
                                     sizeof(struct search_index *));
    hold->indexes[hold->count++] = index;
    index->freeze_count++;
    index->hold_count++;
}

void hold_begin(struct index_hold *hold, struct search_engine *engine, const struct map *map,
                const struct command *read, const struct pauser *pauser)
{
    *hold = (struct index_hold){.pauser = pauser};
    list_push_new(&engine->holds, &hold->link);
    const bool is_current = delay_of_engine(engine, map) == DELAY_NONE;
    size_t search_count = 0;
    struct command_iterator commands = command_iterator_of(read);
    struct catalog_entry entry;
    for (struct command one; command_next(&commands, &one);) {
        if (!find_entry(map, &one, &entry)) {
            continue;
        }
        search_count++;
        struct search_index *index = engine_find(engine, &entry);
        const bool is_usable =
            index != NULL && !engine->is_busy &&
            (index->state != INDEX_READY || (is_current && !index_is_behind(index, map)));
        if (is_usable && hold_find(hold, &entry) == NULL) {
            freeze(hold, index);
        }
    }
    hold->is_shared = search_count > 1;
}

/* ---- during a search ---- */

struct search_index *hold_find(const struct index_hold *hold, const struct catalog_entry *entry)
{
    for (size_t i = 0; i < hold->count; i++) {
        if (slice_equal(hold->indexes[i]->name, entry->name)) {
            return hold->indexes[i];
        }
    }
    return NULL;
}

const struct index_hold *hold_on_index(const struct search_engine *engine,
                                       const struct search_index *index)
{
    LIST_EACH (const struct index_hold, hold, &engine->holds, link) {
        for (size_t i = 0; i < hold->count; i++) {
            if (hold->indexes[i] == index) {
                return hold;
            }
        }
    }
    return NULL;
}

size_t hold_deferred_size(const struct index_hold *hold)
{
    size_t size = 0;
    for (size_t i = 0; i < hold->count && hold_is_frozen(hold); i++) {
        size += hold->indexes[i]->deferred.size;
    }
    return size;
}

void hold_thaw(struct index_hold *hold, struct search_engine *engine)
{
    for (size_t i = 0; i < hold->count && hold_is_frozen(hold); i++) {
        struct search_index *index = hold->indexes[i];
        if (--index->freeze_count > 0) {
            continue;
        }
        engine->has_news |= index->is_wanted;
        index->is_wanted = false;
        if (index->is_dropped) {
            index_drop(index);
        }
    }
    list_remove(&hold->link);
}

void hold_end(struct index_hold *hold, struct search_engine *engine)
{
    hold_thaw(hold, engine);
    for (size_t i = 0; i < hold->count; i++) {
        hold->indexes[i]->hold_count--;
    }
    free(hold->indexes);
}
