/*
 * Helpers for the functions that execute calls (call.h): parsing arguments, and checking the
 * reply's size. A function that returns false has put an error into the reply, with Redis's text.
 */
#ifndef STORE_COMMANDS_ARGUMENTS_H
#define STORE_COMMANDS_ARGUMENTS_H

#include "store/commands/operations.h"
#include "store/encoding/command_row.h"
#include "store/encoding/reply_value.h"
#include "store/executor/drain.h"
#include "store/tree/elements.h"

/* Puts the error and returns false. These functions are inline so that the static analyzer sees
 * what they return. */
static inline bool fail(struct store *store, const char *text)
{
    reply_put_error(&store->page, text);
    return false;
}

/* Fails because an older feature level cannot do `action` with a large value. This error aborts a
 * script. */
bool fail_size(struct store *store, const char *action);

/* Puts a formatted error. */
void put_error(struct store *store, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Calls put_error and returns false. */
#define fail_with(...) (put_error(__VA_ARGS__), false)

static inline bool fail_syntax(struct store *store)
{
    return fail(store, "ERR syntax error");
}

/* Whether the client of a command with USES_PROTOCOL expects RESP3. */
static inline bool is_resp3(const struct store *store)
{
    return store->random == 3;
}

/* Returns `fits`. If it is false, puts a WRONGTYPE error. */
bool fits_type(struct store *store, bool fits);

/* As collection_read and collection_open. If the key has another type, the reply gets the error
 * WRONGTYPE. */
bool read_collection(struct store *store, struct slice key, enum value_type type,
                     struct collection *ret_collection);
bool open_collection(struct store *store, struct slice key, enum value_type type,
                     struct collection *ret_collection);

/* Puts Redis's error for a wrong number of arguments, and returns false. */
bool fail_arity(struct store *store);

/* Skips up to `count` arguments, and returns a reader for only those. */
struct reader take_arguments(struct reader *arguments, uint64_t count);

/* Reads the optional count of LPOP, SPOP, ZPOPMIN and so on, which is -1 if it is missing. As in
 * Redis, the error for extra arguments differs for lists. */
bool parse_pop_count(struct store *store, struct reader *arguments, bool is_list,
                     int64_t *ret_count);

/* Puts a member of a set, or the name of a field. */
void put_element_key(struct store *store, const struct element *element);

/* LLEN, SCARD, ZCARD. The row's variant is the enum value_type. */
void execute_element_count(struct store *store, struct reader *arguments, struct reply *reply);

/* Executes a command with the arguments "key element...": adds or removes each element with
 * `change`, and puts how often that returned true. */
void change_elements(struct store *store, struct reader *arguments, enum value_type type,
                     bool change(struct collection *collection, struct slice element));

/* Stores a new collection in place of the key's value, and puts how many elements it has. */
void replace_collection(struct store *store, struct collection *collection);

/* As growth_fits, for a new collection that a command is filling. */
bool collection_fits(struct store *store, const struct collection *collection, struct reply *reply);

/* Notes the work of looking at all fields of a hash, if some have expired and must be skipped. */
void note_expired_fields(struct store *store, const struct collection *hash);

/* Whether the destination key of an option is absent or has a valid size. If not, sets the
 * status. */
bool check_stored_key(const struct store *store, struct slice key, struct reply *reply);

/* Reads an integer. */
bool parse_integer(struct store *store, struct slice argument, int64_t *ret_number);

/* Parses an integer of at least `low`. A smaller integer fails with `text`. */
bool parse_integer_from(struct store *store, struct slice argument, int64_t low, const char *text,
                        int64_t *ret_number);

/* The same, but an argument that is not an integer also fails with `text`. */
bool parse_count(struct store *store, struct slice argument, int64_t low, const char *text,
                 int64_t *ret_number);

/* Puts the error that the time of an expiry is out of range. */
bool fail_time(struct store *store);

/* Reads a time in the given form, as translation_expiry does. */
bool parse_expiry(struct store *store, struct slice argument, enum time_form form,
                  bool must_be_positive, struct expiry *ret_expiry);

/* The parsed arguments of LMPOP and ZMPOP. */
struct pop_request {
    struct reader keys;
    int64_t key_count;
    bool is_last; /* Pop from the end instead of the beginning. */
    int64_t count;
};

/* Reads the arguments "numkeys key... {FIRST | LAST} [COUNT count]". `first` and `last` are the
 * words of the command, in lower case. */
bool parse_pop_request(struct store *store, struct reader *arguments, const char *first,
                       const char *last, struct pop_request *ret_request);

/* Converts LRANGE-style positions, where negative ones count from the end, into the half-open range
 * of ranks [*ret_first, *ret_end). Returns false if the range is empty. */
bool resolve_range(int64_t start, int64_t stop, uint64_t count, uint64_t *ret_first,
                   uint64_t *ret_end);

/* Chooses `count` distinct ranks below `from`, seeded by `random`, and returns them in order. The
 * caller frees them. `count` is at most `from`. */
uint64_t *choose_ranks(uint64_t random, uint64_t count, uint64_t from);

/* Whether a reply with `count` elements is too large, even if all are empty. Check this before you
 * allocate memory for each of them. */
bool count_is_too_large(const struct store *store, uint64_t count, struct reply *reply);

/* Whether an array of `count` integers fits the reply. Check this before you change a key. */
bool integers_fit(const struct store *store, size_t count, struct reply *reply);

/* Puts an element, or a part of it, into the reply. */
typedef void put_element_function(struct store *store, const struct element *element);

/* Puts the element with this rank. */
void put_element_at(struct store *store, const struct elements *elements, uint64_t rank,
                    put_element_function *put);

/*
 * Executes a command with the arguments "key [count [option]]": puts one random element of the
 * collection or null, or an array of `count` random elements. `put` puts an element, and `put_pair`
 * the two values that the option asks for.
 */
void put_random_of_key(struct store *store, struct reader *arguments, enum value_type type,
                       const char *option, put_element_function *put,
                       put_element_function *put_pair, struct reply *reply);

#endif
