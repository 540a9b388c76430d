/*
 * With several shards, a placement may change only for prefixes without keys, because no key is
 * ever moved. The operator's tool takes three steps, and each reaches all shards before the next:
 *
 *     KV.PIN edits    Stores the next rules. No shard serves the affected keys from now on.
 *     KV.PINS         Each shard confirms that it has this generation, and none of those keys.
 *     KV.PIN COMMIT   The next rules take effect. Or CANCEL keeps the old ones.
 *
 * A shard that lacks the last step still refuses the keys, so they never have two owners.
 */
#include "store/slots/pin_commands.h"

#include "store/commands/arguments.h"
#include "store/slots/records.h"

#include <stdlib.h>

/* ---- the keys that a change affects ---- */

static void extend_match(const struct pin_rules *rules, struct slice key, struct slice *longest)
{
    struct reader reader = pin_rules_reader(rules);
    for (struct pin_rule rule; pin_rules_next(&reader, &rule);) {
        if (rule.prefix.size > longest->size && slice_has_prefix(key, rule.prefix)) {
            *longest = rule.prefix;
        }
    }
}

/* Returns a key whose longest prefix in both rules is `prefix`, or NULL. Keys are sorted, so this
 * takes one lookup for each longer prefix. */
static const struct item *find_key(const struct items *items, const struct pin_rules *both[2],
                                   struct slice prefix, struct item *room)
{
    struct buf cursor = {0};
    const struct item *found = NULL;
    buf_set(&cursor, prefix);
    for (bool continues = true; continues;) {
        struct elements_place place;
        items_seek(items, buf_slice(&cursor), &place);
        const struct item *item = items_next(items, &place, room);
        if (item == NULL || !slice_has_prefix(item->key, prefix)) {
            break;
        }
        struct slice longest = key_is_local(item->key) ? slice_of_string(LOCAL_KEY_PREFIX) : prefix;
        extend_match(both[0], item->key, &longest);
        extend_match(both[1], item->key, &longest);
        found = longest.size == prefix.size ? item : NULL;
        continues = found == NULL && buf_set_prefix_end(&cursor, longest);
    }
    buf_done(&cursor);
    return found;
}

/* Returns a key whose placement differs, or NULL. Keys that wait to be swept count, too, because
 * they could otherwise come back. */
static const struct item *find_affected_key(const struct map *map, const struct pin_rules *before,
                                            const struct pin_rules *after, struct item *room)
{
    const struct pin_rules *both[2] = {before, after};
    const struct item *found = NULL;
    for (size_t i = 0; i < 2; i++) {
        struct reader reader = pin_rules_reader(both[i]);
        for (struct pin_rule rule; found == NULL && pin_rules_next(&reader, &rule);) {
            if (pin_rules_pin(before, rule.prefix) != pin_rules_pin(after, rule.prefix)) {
                found = find_key(&map->databases[0].items, both, rule.prefix, room);
            }
        }
    }
    return found;
}

void pins_sweep_if_moved(struct map *map)
{
    struct pins copied;
    struct item room;
    CHECK(pins_decode(shard_stored_pins(map), &copied));
    if (find_affected_key(map, &map->shard.pins.rules, &copied.rules, &room) != NULL) {
        shard_store_sweep_cursor(map, &(struct slice){0});
    }
}

/* ---- counting ---- */

uint64_t count_keys_with_prefix(const struct map *map, struct slice prefix)
{
    const struct items *items = &map->databases[0].items;
    struct buf after = {0};
    const uint64_t end = buf_set_prefix_end(&after, prefix) ? items_rank(items, buf_slice(&after))
                                                            : items_count(items);
    buf_done(&after);
    return end - items_rank(items, prefix);
}

/* Each rule that differs from the shorter ones adds or subtracts the keys with its prefix. */
static uint64_t count_pinned(const struct map *map, const struct pin_rules *rules)
{
    uint64_t count = 0;
    struct reader reader = pin_rules_reader(rules);
    for (struct pin_rule rule; pin_rules_next(&reader, &rule);) {
        const bool was_pinned =
            rule.prefix.size > 0 &&
            pin_rules_pin(rules, slice_of(rule.prefix.data, rule.prefix.size - 1));
        if (rule.kind == (was_pinned ? PIN_SPREAD : PIN_PINNED)) {
            const uint64_t keys = count_keys_with_prefix(map, rule.prefix);
            count = was_pinned ? count - keys : count + keys;
        }
    }
    return count;
}

/* ---- the commands ---- */

/* Applies pairs of a word and a prefix. Returns false after it has put an error. */
static bool edit(struct store *store, struct reader *arguments, struct pin_rules *rules)
{
    if (reader_count_sized(*arguments) % 2 != 0) {
        return fail_syntax(store);
    }
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        const struct pin_rule rule = {
            (enum pin_kind)slice_find_word(word, pin_kind_names, PIN_KINDS),
            reader_sized(arguments)};
        if (slice_is_word(word, "remove")) {
            (void)pin_rules_remove(rules, rule.prefix);
        } else if (rule.kind >= PIN_KINDS) {
            return fail_syntax(store);
        } else if (key_is_local(rule.prefix)) {
            return fail(store, "ERR each shard has its own keys with the prefix " LOCAL_KEY_PREFIX);
        } else if (!pin_rules_add(rules, rule)) {
            return fail_with(store,
                             "ERR a prefix may have at most %d bytes, and all rules together %d",
                             PIN_PREFIX_SIZE_MAX, PIN_RULES_SIZE_MAX);
        }
    }
    return true;
}

static size_t count_shards(const struct map *map)
{
    struct shard_directory *directory = shard_directory_decode(shard_stored_directory(map));
    const size_t count = directory == NULL ? 0 : directory->count;
    free(directory);
    return count;
}

static bool begin_change(struct store *store, struct reader *arguments, struct pins *pins)
{
    struct pin_rules edited = pins->rules;
    if (!edit(store, arguments, &edited)) {
        return false;
    }
    const size_t shard_count = count_shards(&store->map);
    const bool moves = pin_rules_differ_in_placement(&pins->rules, &edited);
    /* This replaces a change whose tool has stopped, or makes its COMMIT fail. */
    pins->generation += shard_count > 0 && (moves || pins->is_changing);
    pins->is_changing = moves && shard_count > 1;
    *(pins->is_changing ? &pins->next : &pins->rules) = edited;
    return true;
}

static bool end_change(struct store *store, struct reader *arguments, bool commits,
                       struct pins *pins)
{
    int64_t generation;
    if (reader_count_sized(*arguments) != 1) {
        return fail_syntax(store);
    }
    if (!parse_integer(store, reader_sized(arguments), &generation)) {
        return false;
    }
    if (!pins->is_changing || (uint64_t)generation != pins->generation) {
        return fail(store, "ERR the rules have changed meanwhile: run the command again");
    }
    if (commits) {
        pins->rules = pins->next;
    }
    pins->generation++;
    pins->is_changing = false;
    return true;
}

void execute_pin(struct store *store, struct reader *arguments, struct reply *)
{
    struct pins pins;
    pins_copy(&pins, &store->map.shard.pins);
    const bool commits = reader_take_word(arguments, "commit");
    if (commits || reader_take_word(arguments, "cancel")
            ? end_change(store, arguments, commits, &pins)
            : begin_change(store, arguments, &pins)) {
        shard_store_pins(&store->map, &pins);
        CHECK(shard_records_load(&store->map));
        reply_put_integer(&store->page, pins.is_changing ? (int64_t)pins.generation : 0);
    }
}

void execute_pins(struct store *store, struct reader *arguments, struct reply *)
{
    const struct map *map = &store->map;
    const struct pins *pins = &map->shard.pins;
    struct pin_rules next = pins->is_changing && arguments->left == 0 ? pins->next : pins->rules;
    if (!edit(store, arguments, &next)) {
        return;
    }
    struct item room;
    const struct item *affected = find_affected_key(map, &pins->rules, &next, &room);
    (void)reply_put_many(&store->page, VALUE_ARRAY, 6);
    reply_put_bytes(&store->page, shard_stored_pins(map));
    reply_put_integer(&store->page, (int64_t)count_shards(map));
    reply_put_integer(&store->page, (int64_t)items_count(&map->databases[0].items));
    reply_put_integer(&store->page, (int64_t)count_pinned(map, &next));
    reply_put_integer(&store->page, pin_rules_differ_in_placement(&pins->rules, &next));
    if (affected == NULL) {
        reply_put_null(&store->page);
    } else {
        reply_put_bytes(&store->page, affected->key);
    }
}
