/*
 * Compare-and-set and compare-and-delete, for locks and other updates that must not overwrite
 * another client's write. SET with such a condition is in string.c.
 *
 * The digest of a value is its XXH3 hash of 64 bits, as 16 hexadecimal digits.
 */
#include "base/hash.h"
#include "store/commands/arguments.h"

#include <inttypes.h>
#include <stdio.h>

enum { DIGEST_DIGITS = 16 };

/* What is left to hash of a string. */
struct unhashed {
    struct string_value string;
    size_t from;
};

static struct slice next_piece(void *context)
{
    struct unhashed *rest = context;
    if (rest->from == rest->string.size) {
        return slice_of(NULL, 0);
    }
    const struct slice piece = string_value_piece(&rest->string, rest->from, rest->string.size);
    rest->from += piece.size;
    return piece;
}

/* Returns false, with the status set, if the digest is too much work. */
static bool format_digest(struct store *store, const struct item *item, struct reply *reply,
                          char ret_text[DIGEST_DIGITS + 1])
{
    struct unhashed all = {.string = string_value_of(item)};
    const bool is_large = string_value_has_blocks(&all.string);
    if (is_large && !spend_work(store, all.string.size / 2, reply)) {
        return false;
    }
    note_new_work(store, item->value.size / 8);
    const uint64_t hash = is_large ? hash_pieces(next_piece, &all, 0)
                                   : hash_bytes(item->value.data, item->value.size);
    (void)snprintf(ret_text, DIGEST_DIGITS + 1, "%016" PRIx64, hash);
    return true;
}

static bool has_bytes(const struct item *item, struct slice bytes)
{
    const struct string_value string = string_value_of(item);
    bool is_equal = string.size == bytes.size;
    for (size_t at = 0; is_equal && at < bytes.size;) {
        const struct slice piece = string_value_piece(&string, at, bytes.size);
        is_equal = slice_equal(piece, slice_of(bytes.data + at, piece.size));
        at += piece.size;
    }
    return is_equal;
}

bool compare_string(struct store *store, const struct item *item, struct slice condition,
                    struct slice operand, struct reply *reply, bool *ret_holds)
{
    const bool wants_equal = slice_is_word(condition, "ifeq") || slice_is_word(condition, "ifdeq");
    const bool has_digest = slice_is_word(condition, "ifdeq") || slice_is_word(condition, "ifdne");
    if (item == NULL) {
        *ret_holds = !wants_equal;
        return true;
    }
    if (!has_digest) {
        *ret_holds = has_bytes(item, operand) == wants_equal;
        return true;
    }
    if (operand.size != DIGEST_DIGITS) {
        return fail(store, "ERR must be exactly 16 hexadecimal characters");
    }
    char digest[DIGEST_DIGITS + 1];
    if (!format_digest(store, item, reply, digest)) {
        return false;
    }
    *ret_holds = slice_is_word(operand, digest) == wants_equal;
    return true;
}

/* Deletes the key if the condition holds, and puts whether it did. */
static void delete_if(struct store *store, const struct item *item, struct slice condition,
                      struct slice operand, struct reply *reply)
{
    bool holds = false;
    if (compare_string(store, item, condition, operand, reply, &holds)) {
        holds = holds && item != NULL;
        if (holds) {
            map_delete(&store->map, item);
        }
        reply_put_integer(&store->page, holds);
    }
}

static void execute_delex(struct store *store, struct reader *arguments, struct reply *reply)
{
    static const char *const conditions[] = {"ifeq", "ifne", "ifdeq", "ifdne"};
    struct item room;
    const struct item *item = map_find(&store->map, reader_sized(arguments), &room);
    if (arguments->left == 0) {
        if (item != NULL) {
            map_delete(&store->map, item);
        }
        reply_put_integer(&store->page, item != NULL);
        return;
    }
    const struct slice condition = reader_sized(arguments);
    const size_t count = sizeof conditions / sizeof conditions[0];
    const bool is_known = slice_find_word(condition, conditions, count) < count;
    if (reader_count_sized(*arguments) != 1) {
        (void)fail(store, "ERR wrong number of arguments for 'delex' command");
    } else if (!is_known) {
        (void)fail(store, "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    } else if (item != NULL && !item_is_string(item)) {
        (void)fail(store, "ERR Key should be of string type if conditions are specified");
    } else {
        delete_if(store, item, condition, reader_sized(arguments), reply);
    }
}

static void execute_delifeq(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct item room;
    const struct item *item = map_find(&store->map, reader_sized(arguments), &room);
    if (is_string(item, reply)) {
        delete_if(store, item, slice_of_string("ifeq"), reader_sized(arguments), reply);
    }
}

static void execute_digest(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct item room;
    const struct item *item = map_read(&store->map, reader_sized(arguments), &room);
    char digest[DIGEST_DIGITS + 1];
    if (item == NULL) {
        reply_put_null(&store->page);
    } else if (is_string(item, reply) && format_digest(store, item, reply, digest)) {
        reply_put_bytes(&store->page, slice_of_string(digest));
    }
}

#define ROW_DEFAULTS .group = "string"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("delex"),
     .number = 1901,
     .arity = -2,
     .flags = ROW_WRITES | ROW_FAST,
     .traits = IS_REMOVAL,
     .key_uses = {"RW delete"},
     .since = "8.4.0",
     .complexity = "O(N), N bytes of the value",
     .summary = "Deletes a key if its value, or the digest of its value, is as expected",
     .syntax = "key [IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | IFDNE ifdne-digest]",
     .execute = ON_SERVER(execute_delex)},
    {.name = WITH_DEFAULTS("delifeq"),
     .number = 1902,
     .arity = 3,
     .flags = ROW_WRITES | ROW_FAST,
     .traits = IS_REMOVAL,
     .key_uses = {"RW delete"},
     .since = "8.4.0",
     .complexity = "O(N), N bytes of the value",
     .summary = "Deletes a key if it has this value",
     .syntax = "key value",
     .execute = ON_SERVER(execute_delifeq)},
    {.name = WITH_DEFAULTS("digest"),
     .number = 1903,
     .arity = 2,
     .flags = ROW_READS | ROW_FAST,
     .since = "8.4.0",
     .complexity = "O(N), N bytes of the value",
     .summary = "Returns the digest of a value, for the conditions of SET and DELEX",
     .syntax = "key",
     .execute = ON_SERVER(execute_digest)},
};

const struct command_rows string_compare_rows = COMMAND_ROWS(rows);
