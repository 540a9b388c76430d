#include "store/slots/shared_items.h"

#include "base/amounts.h"
#include "base/key_hash.h"
#include "base/mutation.h"
#include "store/encoding/command.h"
#include "store/encoding/shard_assembly.h"
#include "store/feature.h"
#include "store/records/trust.h"
#include "store/slots/records.h"
#include "store/tree/elements_diff.h"
#include "store/tree/item_record.h"
#include "store/users/user.h"
#include "store/values/map.h"
#include "store/values/shared_libraries.h"

#include <stdlib.h>

enum { PAGE_SIZE = LIMIT(256 * 1024, 512) }; /* A page ends with the item that exceeds this. */

enum kind { NOTIFY = 'n', SETTING = 's', TRUST = 't', USER = 'u', CATALOG = 'v' };

enum { PATCH = 2 }; /* in the place of a page's is_last */

enum edit { EDIT_PUT, EDIT_DELETE, EDIT_ADD };

STATIC_CHECK(CATALOG - SETTING + 1 == SHARED_DATABASES, "each of these kinds has a database");

struct shared_item {
    uint8_t kind;
    struct slice key;
    struct slice value;
};

static unsigned database_of(uint8_t kind)
{
    return kind == SETTING ? SETTINGS_DATABASE
           : kind == TRUST ? TRUST_DATABASE
           : kind == USER  ? USERS_DATABASE
                           : INDEXES_DATABASE;
}

static struct shared_item item_named(struct slice name)
{
    if (name.size == 0) {
        return (struct shared_item){0};
    }
    return (struct shared_item){.kind = name.data[0],
                                .key = slice_of(name.data + 1, name.size - 1)};
}

static int compare(const struct shared_item *a, const struct shared_item *b)
{
    return a->kind != b->kind ? a->kind - b->kind : slice_compare(a->key, b->key);
}

static bool is_shared(const struct shared_item *item)
{
    return item->kind != TRUST || trust_item_kind(item->key) != TRUST_ITEM_OF_SHARD;
}

static bool may_be_deleted(const struct shared_item *item)
{
    return item->kind == TRUST ? trust_item_kind(item->key) == TRUST_ITEM_SHARED
                               : item->kind >= SETTING && item->kind <= CATALOG;
}

/* It includes the items' revisions, so it differs between shards. */
static uint64_t items_digest(const struct map *map)
{
    return map_items_digest(map, USERS_DATABASE) + trust_digest(map) +
           map_items_digest(map, SETTINGS_DATABASE) + map_items_digest(map, INDEXES_DATABASE) +
           map->notify;
}

/* Moves to the name of the next item that is stored in a database, and returns that item in `room`.
 * Returns false after the last one. */
static bool next_stored(const struct map *map, struct shared_item *at, struct item *room)
{
    if (at->kind < SETTING) {
        *at = (struct shared_item){.kind = SETTING};
    }
    while (at->kind <= CATALOG) {
        const struct item *item = map_next_stored(map, database_of(at->kind), at->key, room);
        if (item == NULL) {
            *at = (struct shared_item){.kind = (uint8_t)(at->kind + 1)};
            continue;
        }
        at->key = item->key;
        if (is_shared(at)) {
            return true;
        }
    }
    return false;
}

/* ---- reading ---- */

static void put_item(const struct shared_item *item, struct buf *out)
{
    buf_put_u32(out, (uint32_t)(1 + item->key.size));
    buf_put_u8(out, item->kind);
    buf_append_slice(out, item->key);
    buf_put_sized(out, item->value);
}

static void put_notify(const struct map *map, struct buf *out)
{
    struct buf letters = {0};
    event_classes_format(map->notify, &letters);
    put_item(&(struct shared_item){.kind = NOTIFY, .value = buf_slice(&letters)}, out);
    buf_done(&letters);
}

static void put_stored(uint8_t kind, const struct item *item, struct buf *out)
{
    struct buf room = {0};
    const bool is_string = kind != CATALOG || features_catalog() == NULL;
    const struct slice value = is_string ? item->value : features_catalog()->value(item, &room);
    put_item(&(struct shared_item){kind, item->key, value}, out);
    buf_done(&room);
}

void shared_items_put_page(const struct map *map, struct slice after, struct buf *out)
{
    const size_t begin = out->size;
    struct shared_item at = item_named(after);
    buf_put_u8(out, false);
    if (at.kind < NOTIFY) {
        put_notify(map, out);
    }
    for (struct item item; out->size - begin < PAGE_SIZE; put_stored(at.kind, &item, out)) {
        if (!next_stored(map, &at, &item)) {
            out->data[begin] = true;
            return;
        }
        const size_t size = out->size - begin;
        const bool is_string = at.kind != CATALOG || features_catalog() == NULL;
        if (size > 1 && size + (is_string ? item.value.size : features_catalog()->size(&item)) >
                            SHARED_VALUE_SIZE_MAX) {
            return; /* It needs a page of its own. */
        }
    }
}

/* ---- checking ---- */

bool shared_items_fit_pages(const struct map *map)
{
    for (struct item item = {0}; map_next_stored(map, INDEXES_DATABASE, item.key, &item) != NULL;) {
        if (features_catalog() == NULL || features_catalog()->size(&item) > SHARED_VALUE_SIZE_MAX) {
            return false;
        }
    }
    return true;
}

static struct shared_item read_item(struct reader *page)
{
    struct shared_item item = item_named(reader_sized(page));
    item.value = reader_sized(page);
    return item;
}

static bool is_valid(const struct shared_item *item)
{
    uint32_t classes;
    switch (item->kind) {
    case NOTIFY:
        return item->key.size == 0 && event_classes_parse(item->value, &classes);
    case SETTING:
        return setting_item_is_valid(item->key, item->value);
    case TRUST:
        return trust_item_kind(item->key) > TRUST_ITEM_OF_SHARD;
    case USER:
        return item->key.size > 0 && item->key.size <= USER_NAME_SIZE_MAX &&
               !access_has_blanks(item->key) && item->value.size <= USER_RULES_SIZE_MAX;
    case CATALOG:
        return features_catalog() != NULL && features_catalog()->is_valid(item->key, item->value);
    default:
        return false;
    }
}

/* Takes the next step of a patch, and returns its edits. */
static struct reader read_step(struct reader *steps)
{
    (void)reader_u64(steps);
    return reader_of(reader_sized(steps));
}

static bool steps_are_valid(struct reader steps)
{
    bool is_sound = true;
    while (is_sound && steps.left > 0) {
        struct reader edits = read_step(&steps);
        for (is_sound = !steps.failed; is_sound && edits.left > 0;) {
            const uint8_t edit = reader_u8(&edits);
            const struct shared_item item = read_item(&edits);
            is_sound = !edits.failed &&
                       (edit == EDIT_DELETE
                            ? may_be_deleted(&item)
                            : (edit == EDIT_PUT || (edit == EDIT_ADD && item.kind == CATALOG)) &&
                                  is_valid(&item));
        }
    }
    return is_sound;
}

bool shared_items_is_patch(struct slice page)
{
    return page.size > 0 && page.data[0] == PATCH;
}

bool shared_items_page_is_valid(struct slice after, struct slice page)
{
    struct reader reader = reader_of(page);
    const uint8_t is_last = reader_u8(&reader);
    if (is_last == PATCH) {
        return reader.left > 0 && steps_are_valid(reader);
    }
    bool is_sound = is_last == 1 || (is_last == 0 && reader.left > 0);
    for (struct shared_item before = item_named(after); is_sound && reader.left > 0;) {
        const struct shared_item item = read_item(&reader);
        is_sound = !reader.failed && compare(&before, &item) < 0 && is_valid(&item);
        before = item;
    }
    return is_sound && reader_finished(&reader);
}

/* ---- writing ---- */

/* `value` is NULL to delete the item. The key must not belong to the map. */
static void write_item(struct map *map, const struct shared_item *item, const struct slice *value)
{
    if (item->kind == NOTIFY) {
        CHECK(event_classes_parse(item->value, &map->notify));
        return;
    }
    const unsigned database = database_of(item->kind);
    struct item room;
    if (item->kind == SETTING && setting_find(item->key) == SETTING_CHANGES_STREAM &&
        features_change_stream() != NULL) {
        features_change_stream()->will_rename(map, value == NULL ? slice_of(NULL, 0) : *value);
    }
    const struct item *old = map_find_stored(map, database, item->key, &room);
    if (value == NULL ? old == NULL : old != NULL && slice_equal(old->value, *value)) {
        return;
    }
    const bool was_loaded = old != NULL && old->value.size > SHARED_LIBRARY_HEADER_SIZE;
    if (value == NULL) {
        map_select(map, database);
        map_delete(map, old);
    } else {
        map_put_in(map, database, item->key, *value);
    }
    if (item->kind == SETTING && key_is_shared_library(item->key)) {
        features_install_library(map, item->key, was_loaded);
    }
}

/* Deletes the items between two others. Without `end`, deletes all that follow. */
static void delete_between(struct map *map, struct shared_item at, const struct shared_item *end)
{
    struct buf key = {0};
    for (struct item room;
         next_stored(map, &at, &room) && (end == NULL || compare(&at, end) < 0);) {
        buf_clear(&key);
        buf_append_slice(&key, at.key);
        at.key = buf_slice(&key);
        if (at.kind != TRUST || trust_item_kind(at.key) != TRUST_ITEM_REVOCATION) {
            write_item(map, &at, NULL);
        }
    }
    buf_done(&key);
}

/* Deletes a changed definition, so that its index is rebuilt. Overwriting it would look like
 * FT.ALTER, but the skipped versions may have dropped the index and created it again. */
static void drop_if_redefined(struct map *map, const struct shared_item *item)
{
    struct item room;
    const struct item *old = map_find_stored(map, INDEXES_DATABASE, item->key, &room);
    if (old != NULL && !slice_equal(old->value, item->value)) {
        write_item(map, item, NULL);
    }
}

/* Returns the name of the page's last item, or an empty slice if no page follows. */
static struct slice replace_range(struct map *map, struct slice after, struct slice page,
                                  bool skips_versions)
{
    struct reader reader = reader_of(page);
    const bool is_last = reader_u8(&reader) != 0;
    struct shared_item before = item_named(after);
    while (reader.left > 0) {
        const struct shared_item item = read_item(&reader);
        delete_between(map, before, &item);
        if (item.kind == CATALOG && skips_versions) {
            drop_if_redefined(map, &item);
        }
        write_item(map, &item, &item.value);
        before = item;
    }
    if (is_last && !MUTATION(keep_deleted_users)) {
        delete_between(map, before, NULL);
    }
    CHECK(settings_load(map));
    return is_last ? slice_of(NULL, 0) : slice_of(before.key.data - 1, before.key.size + 1);
}

static void apply_steps(struct map *map, struct reader steps)
{
    while (steps.left > 0) {
        for (struct reader edits = read_step(&steps); edits.left > 0;) {
            const uint8_t edit = reader_u8(&edits);
            const struct shared_item item = read_item(&edits);
            if (edit == EDIT_ADD) {
                features_catalog()->add(map, item.key, item.value);
            } else if (edit == EDIT_PUT || !MUTATION(keep_deleted_users)) {
                write_item(map, &item, edit == EDIT_PUT ? &item.value : NULL);
            }
        }
        CHECK(settings_load(map));
    }
}

/* Whether only exact pages and patches have changed the items. A restore may edit the users. */
static bool is_untouched(const struct map *map, const struct users_version *own)
{
    return own->digest == items_digest(map) + own->newest;
}

uint64_t shared_items_exact_version(const struct map *map)
{
    const struct users_version own = shard_users_version(map);
    return map->shard.number != 0 && own.complete == own.newest && is_untouched(map, &own)
               ? own.complete
               : 0;
}

void shared_items_put_own(struct map *map, struct slice key, struct slice value)
{
    const bool is_exact = map->shard.is_set && shared_items_exact_version(map) != 0;
    map_put_in(map, TRUST_DATABASE, key, value);
    if (is_exact) {
        struct users_version own = shard_users_version(map);
        own.digest = items_digest(map) + own.newest;
        shard_store_users_version(map, &own);
    }
}

bool shared_items_take_page(struct map *map, uint64_t version, struct slice after,
                            struct slice page, bool is_exact)
{
    struct users_version own = shard_users_version(map);
    const bool is_source = map->shard.number == 0 && map->shard.is_ready;
    const bool stays_exact = is_exact && (after.size == 0 || is_untouched(map, &own));
    if (is_source || version < own.newest || version <= own.complete ||
        !slice_equal(after, own.cursor)) {
        return false;
    }
    if (shared_items_is_patch(page)) {
        const uint64_t base = get_u64(page.data + 1);
        if (base == 0 || base != shared_items_exact_version(map)) {
            return false;
        }
        apply_steps(map, reader_of(slice_of(page.data + 1, page.size - 1)));
    } else {
        own.cursor = replace_range(map, after, page, version > own.complete + 1);
    }
    own.begun = after.size == 0 ? version : own.begun;
    own.newest = version;
    own.complete = own.cursor.size == 0 ? own.begun : own.complete;
    own.digest = stays_exact ? items_digest(map) + version : own.digest;
    shard_store_users_version(map, &own);
    return true;
}

/* ---- versions ---- */

void shared_items_update_version(struct map *map)
{
    if (!map->shard.is_set || map->shard.number != 0 || !map->shard.is_ready) {
        return;
    }
    struct shard_directory *directory = shard_directory_decode(shard_stored_directory(map));
    const uint64_t first = users_version_of_epoch(directory->rows[0].epoch);
    const bool is_replaced = directory->rows[0].identity != shard_stored_own(map).identity;
    free(directory);
    if (is_replaced) {
        return; /* Only the new shard 0 may create versions in the new epoch. */
    }
    const struct users_version old = shard_users_version(map);
    const uint64_t digest = items_digest(map);
    if (digest != old.digest || old.complete < first) {
        const uint64_t next = larger(old.newest + 1, first);
        shard_store_users_version(
            map, &(struct users_version){.complete = next, .newest = next, .digest = digest});
    }
}

/* ---- recent changes ---- */

/* Appends the edits that turn one side of a difference into the other. */
static void put_edits(uint8_t kind, const struct elements_diff *diff, struct buf *out)
{
    struct item before = {0};
    struct item after = {0};
    if (diff->before.has_element) {
        record_read(&diff->before.element, &before);
    }
    if (diff->after.has_element) {
        record_read(&diff->after.element, &after);
    }
    struct shared_item item = {.kind = kind,
                               .key = diff->after.has_element ? after.key : before.key};
    struct buf added = {0};
    if (!is_shared(&item)) {
        return;
    }
    /* An index that one transaction drops and creates must not look like FT.ALTER. */
    const bool stays = diff->before.has_element && diff->after.has_element &&
                       before.facts.create == after.facts.create;
    if (diff->before.has_element && !stays && may_be_deleted(&item)) {
        buf_put_u8(out, EDIT_DELETE);
        put_item(&item, out);
    }
    if (stays && kind == CATALOG &&
        features_catalog()->list_added(&before, &after, SHARED_VALUE_SIZE_MAX, &added) &&
        added.size > 0) {
        item.value = buf_slice(&added);
        buf_put_u8(out, EDIT_ADD);
        put_item(&item, out);
    } else if (diff->after.has_element) {
        buf_put_u8(out, EDIT_PUT);
        put_stored(kind, &after, out);
    }
    buf_done(&added);
}

/* Shard 0 finds the step by comparing its trees with their frozen versions. */
static void add_own_step(struct shared_history *history, const struct map *map)
{
    struct buf edits = {0};
    if (map->notify != history->notify) {
        buf_put_u8(&edits, EDIT_PUT);
        put_notify(map, &edits);
    }
    for (uint8_t kind = SETTING; kind <= (uint8_t)CATALOG; kind++) {
        struct elements_diff diff;
        elements_diff_begin(&diff, &history->frozen[kind - SETTING],
                            &map_items(map, database_of(kind))->elements);
        while (elements_diff_next(&diff)) {
            put_edits(kind, &diff, &edits);
        }
    }
    buf_put_u64(&history->steps, history->version);
    buf_put_sized(&history->steps, buf_slice(&edits));
    buf_done(&edits);
}

/* The other shards keep the steps of their patches. Returns false if the command has no patch. */
static bool add_received_steps(struct shared_history *history, struct slice bytes)
{
    struct command command;
    struct slice patch = {0};
    if (command_decode(bytes, &command) == 0 && command.operation == OPERATION_CALL &&
        command.number == SHARD_NUMBER && command.last == SHARED_IS_EXACT) {
        for (struct reader arguments = reader_of(command.arguments); arguments.left > 0;) {
            patch = reader_sized(&arguments);
        }
    }
    if (shared_items_is_patch(patch)) {
        buf_append(&history->steps, patch.data + 1, patch.size - 1);
    }
    return shared_items_is_patch(patch);
}

/* Drops a quarter more than necessary, so that the steps seldom move. */
static void drop_old_steps(struct buf *steps)
{
    struct reader kept = reader_of(buf_slice(steps));
    while (kept.left > (size_t)SHARED_VALUE_SIZE_MAX / 4 * 3) {
        (void)read_step(&kept);
    }
    memmove(steps->data, kept.at, kept.left);
    steps->size = kept.left;
}

void shared_history_note(struct shared_history *history, const struct map *map, uint64_t index,
                         struct slice command)
{
    const uint64_t version = map->shard.is_set ? shard_users_version(map).complete : 0;
    const bool has_gap = index != history->index + 1; /* A snapshot has replaced the state. */
    history->index = index;
    if (version == history->version && !has_gap) {
        return;
    }
    const bool continues = !has_gap && history->version != 0 && version > history->version;
    if (continues && map->shard.number == 0) {
        add_own_step(history, map);
    } else if (!continues || !add_received_steps(history, command)) {
        buf_done(&history->steps);
    }
    if (history->steps.size > SHARED_VALUE_SIZE_MAX) {
        drop_old_steps(&history->steps);
    }
    history->version = version;
    history->notify = map->notify;
    for (uint8_t kind = SETTING; kind <= (uint8_t)CATALOG; kind++) {
        struct elements *frozen = &history->frozen[kind - SETTING];
        elements_release(frozen->root);
        *frozen = (struct elements){0};
        if (version != 0) {
            *frozen = map_items(map, database_of(kind))->elements;
        }
        elements_share(frozen->root);
    }
}

bool shared_history_put_patch(const struct shared_history *history, uint64_t base, struct buf *out)
{
    struct reader steps = reader_of(buf_slice(&history->steps));
    while (steps.left > 0 && get_u64(steps.at) != base) {
        (void)read_step(&steps);
    }
    if (steps.left > 0) {
        buf_put_u8(out, PATCH);
        buf_append(out, steps.at, steps.left);
    }
    return steps.left > 0;
}

void shared_history_done(struct shared_history *history)
{
    for (size_t i = 0; i < SHARED_DATABASES; i++) {
        elements_release(history->frozen[i].root);
    }
    buf_done(&history->steps);
}
