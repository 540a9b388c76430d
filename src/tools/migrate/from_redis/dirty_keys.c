#include "tools/migrate/from_redis/dirty_keys.h"

#include "base/memory.h"
#include "store/commands/call.h"

#include <search.h>
#include <stdlib.h>

/* ---- the set ---- */

void dirty_keys_init(struct dirty_keys *keys, const struct position *position)
{
    *keys = (struct dirty_keys){.unknown_until = position->ahead};
    list_init(&keys->dirty);
    list_init(&keys->ahead);
}

void dirty_keys_done(struct dirty_keys *keys)
{
    tdestroy(keys->root, free);
    buf_done(&keys->words);
}

static int compare_keys(const void *first, const void *second)
{
    const struct dirty_key *a = first;
    const struct dirty_key *b = second;
    return a->database == b->database ? slice_compare(a->name, b->name)
                                      : (a->database > b->database) - (a->database < b->database);
}

static struct dirty_key *find(struct dirty_keys *keys, uint64_t database, struct slice name)
{
    const struct dirty_key wanted = {.database = database, .name = name};
    struct dirty_key **found = tfind(&wanted, &keys->root, compare_keys);
    return found == NULL ? NULL : *found;
}

static void make_dirty(struct dirty_keys *keys, struct dirty_key *key)
{
    key->is_ahead = false;
    list_remove(&key->link);
    list_push(&keys->dirty, &key->link);
    keys->marked_count++;
}

/* A key stays ahead if its copy certainly includes the current command. */
static void mark(struct dirty_keys *keys, uint64_t database, struct slice name)
{
    struct dirty_key *key = find(keys, database, name);
    if (key != NULL) {
        if (key->is_ahead && key->copied.earliest < keys->offset) {
            make_dirty(keys, key);
        }
        return;
    }
    key = memory_new(1, sizeof *key + name.size);
    key->database = database;
    key->name = slice_of(key + 1, name.size);
    if (name.size > 0) {
        memcpy(key + 1, name.data, name.size);
    }
    list_init(&key->link);
    make_dirty(keys, key);
    CHECK(tsearch(key, &keys->root, compare_keys) != NULL);
}

void dirty_keys_note_copy(struct dirty_keys *keys, struct dirty_key *key, struct copy_time time)
{
    key->is_ahead = true;
    key->copied = time;
    list_remove(&key->link);
    list_push(&keys->ahead, &key->link);
}

static void forget_copies_before(struct dirty_keys *keys, uint64_t offset)
{
    while (!list_empty(&keys->ahead) && DIRTY_KEY_OF(keys->ahead.next)->copied.latest < offset) {
        struct dirty_key *key = DIRTY_KEY_OF(list_pop(&keys->ahead));
        (void)tdelete(key, &keys->root, compare_keys);
        free(key);
    }
}

/* ---- commands that do not name their keys ---- */

/* The cluster executes such a command on the copies too, although they already include it. */
static void discard_copies(struct dirty_keys *keys)
{
    while (!list_empty(&keys->ahead)) {
        make_dirty(keys, DIRTY_KEY_OF(keys->ahead.next));
    }
}

static uint64_t database_in(struct slice word, uint64_t otherwise)
{
    uint64_t number;
    return number_parse_digits(word, &number) ? number : otherwise;
}

static void take_swap(struct dirty_keys *keys, struct response arguments)
{
    const uint64_t first = database_in(response_next(&arguments).text, 0);
    const uint64_t second = database_in(response_next(&arguments).text, 0);
    discard_copies(keys);
    for (struct list *at = keys->dirty.next; at != &keys->dirty; at = at->next) {
        const struct dirty_key *key = DIRTY_KEY_OF(at);
        if (key->database == first || key->database == second) {
            mark(keys, first + second - key->database, key->name);
        }
    }
}

/* ---- commands with keys ---- */

struct request_keys {
    const struct slice *words;
    struct key_places places;
    uint64_t databases[2]; /* of the two ranges of `places` */
};

/* Adds the destination of MOVE, COPY, SORT and GEORADIUS, which the row does not describe. */
static void find_destination(const struct command_row *row, size_t count, struct request_keys *keys)
{
    const struct slice *words = keys->words;
    struct key_range *destination = &keys->places.ranges[1];
    if (strcmp(row->name, "move") == 0) {
        *destination = (struct key_range){.first = 1, .step = 1, .count = 1};
        keys->databases[1] = database_in(words[2], keys->databases[0]);
    } else if (strcmp(row->name, "copy") == 0) {
        keys->places.ranges[0].count = 1;
        *destination = (struct key_range){.first = 2, .step = 1, .count = 1};
        for (size_t i = 4; i < count; i++) {
            if (slice_is_word(words[i - 1], "db")) {
                keys->databases[1] = database_in(words[i], keys->databases[0]);
            }
        }
    }
    for (size_t i = 3; (row->flags & ROW_STORES) != 0 && i < count; i++) {
        if (slice_is_one_of(words[i - 1], "store storedist")) {
            *destination = (struct key_range){.first = i, .step = 1, .count = 1};
        }
    }
}

/* Returns false if the command is unknown or malformed. The cluster then reports it. */
static bool find_keys(struct buf *room, struct response command, uint64_t database,
                      const struct command_row **ret_row, struct request_keys *ret_keys)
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
    *ret_row = row;
    *ret_keys = (struct request_keys){
        words, command_row_keys(row, count, words[row->key_count_at], 0), {database, database}};
    find_destination(row, count, ret_keys);
    return true;
}

static enum command_fate take_keys(struct dirty_keys *keys, struct response command,
                                   uint64_t database, bool is_skipped)
{
    const struct command_row *row;
    struct request_keys found;
    if (!find_keys(&keys->words, command, database, &row, &found)) {
        return COMMAND_REPEATED;
    }
    if ((row->traits & DELETES_UNNAMED) != 0) {
        discard_copies(keys);
        return COMMAND_REPEATED;
    }
    const size_t count = key_places_count(&found.places);
    const size_t first_count = found.places.ranges[0].count;
    is_skipped = is_skipped || strcmp(row->name, "sort") == 0; /* Its patterns may read any key. */
    for (size_t i = 0; i < count && !is_skipped; i++) {
        is_skipped = find(keys, found.databases[i >= first_count],
                          found.words[key_places_at(&found.places, i)]) != NULL;
    }
    for (size_t i = 0; i < count && is_skipped; i++) {
        mark(keys, found.databases[i >= first_count], found.words[key_places_at(&found.places, i)]);
    }
    return is_skipped && count > 0 ? COMMAND_SKIPPED : COMMAND_REPEATED;
}

enum command_fate dirty_keys_take(struct dirty_keys *keys, struct response command,
                                  const struct position *end)
{
    struct response arguments = command;
    const struct slice name = response_next(&arguments).text;
    const bool is_json = slice_starts_with_word(name, "json.");
    const bool is_unknown = end->offset <= keys->unknown_until;
    keys->offset = end->offset;
    forget_copies_before(keys, end->offset);
    if (keys->root == NULL && !is_json && !is_unknown) {
        return COMMAND_REPEATED;
    }
    /* An interrupted copy repeats the commands before it, and these two are not idempotent. */
    if (is_unknown && slice_is_one_of(name, "swapdb function")) {
        return COMMAND_NEEDS_SYNC;
    }
    if (slice_is_word(name, "swapdb")) {
        take_swap(keys, arguments);
    } else if (slice_is_one_of(name, "flushall flushdb ft.create")) {
        discard_copies(keys); /* With SKIPINITIALSCAN, an index would miss the later writes. */
    } else {
        return take_keys(keys, command, end->database, is_json || is_unknown);
    }
    return COMMAND_REPEATED;
}
