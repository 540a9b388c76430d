#include "tools/migrate/from_redis/dirty_keys.h"

#include "base/memory.h"
#include "store/commands/call.h"

#include <search.h>
#include <stdlib.h>

/* ---- the set ---- */

void dirty_keys_init(struct dirty_keys *keys, const struct applier *applier,
                     const struct position *position)
{
    *keys = (struct dirty_keys){.applier = applier, .unknown_until = position->ahead};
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
    if (!applier_wants(keys->applier, database, name)) {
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

static enum command_fate take_keys(struct dirty_keys *keys, struct response command,
                                   uint64_t database, bool is_skipped)
{
    struct request_keys found;
    if (!request_keys_find(&keys->words, command, database, &found)) {
        return COMMAND_REPEATED; /* The cluster reports it. */
    }
    if ((found.row->traits & DELETES_UNNAMED) != 0) {
        discard_copies(keys);
        return COMMAND_REPEATED;
    }
    const size_t count = key_places_count(&found.places);
    /* The patterns of SORT may read any key. */
    is_skipped = is_skipped || strcmp(found.row->name, "sort") == 0;
    for (size_t i = 0; i < count && !is_skipped; i++) {
        const struct slice name = request_key_at(&found, i, &database);
        is_skipped = find(keys, database, name) != NULL;
    }
    for (size_t i = 0; i < count && is_skipped; i++) {
        const struct slice name = request_key_at(&found, i, &database);
        mark(keys, database, name);
    }
    return is_skipped && count > 0 ? COMMAND_SKIPPED : COMMAND_REPEATED;
}

enum command_fate dirty_keys_take(struct dirty_keys *keys, struct response command,
                                  bool is_repeatable, const struct position *end)
{
    struct response arguments = command;
    const struct slice name = response_next(&arguments).text;
    const bool is_unknown = end->offset <= keys->unknown_until;
    keys->offset = end->offset;
    forget_copies_before(keys, end->offset);
    if (keys->root == NULL && is_repeatable && !is_unknown) {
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
        return take_keys(keys, command, end->database, !is_repeatable || is_unknown);
    }
    return COMMAND_REPEATED;
}
