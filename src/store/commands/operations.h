/*
 * The operations of store/encoding/command.h on keys and values. Before one of these functions
 * runs, command_check has accepted the command, and its session, if it has one, has admitted it.
 * store->room says how many bytes the reply's data may have.
 *
 * The caller passes a zeroed reply. Its data point into an item or into a buffer of the state, so
 * they are valid until the next operation.
 */
#ifndef STORE_COMMANDS_OPERATIONS_H
#define STORE_COMMANDS_OPERATIONS_H

#include "store/commands/store.h"
#include "store/encoding/command_iterator.h"
#include "store/encoding/command_row.h"
#include "store/executor/work.h"
#include "store/large_values/loans.h"

/* Returns the name of the equivalent Redis command, or NULL if there is none. */
const char *operation_redis_name(const struct command *command);

/* Executes a write other than a batch or a session operation. Only executor.c calls this. */
void operation_write(struct store *store, const struct command *command, struct reply *reply);

/* Executes a read other than a batch or a session operation. */
void operation_read(struct store *store, const struct command *command, struct reply *reply);

/* Executes the commands of a BATCH or READ_BATCH in order. */
void batch_execute(struct store *store, const struct command *command, struct reply *reply);

/* These two are also for transactions with scripts, which the leader executes in steps. */

/* Appends the reply to one command of a batch. */
void batch_add_reply(struct buf *replies, const struct reply *reply);

/* A guard has failed: skips the commands that it covers, and appends their replies unless `replies`
 * is NULL. Returns their number. */
uint64_t batch_skip(const struct command *guard, struct command_iterator *commands,
                    struct buf *replies);

/* ---- call.c ---- */

/* Executes a command by the function of its row. */
void call_execute(struct store *store, const struct command *command, struct reply *reply);

/* ---- string.c ---- */

void string_put(struct store *store, const struct command *command, struct reply *reply);

/* ---- string_compare.c ---- */

/*
 * Compares the string of an item, or NULL, as SET and DELEX do. `condition` is IFEQ or IFNE if the
 * operand is a value, and IFDEQ or IFDNE if it is the digest of one. A key that does not exist
 * differs from every value. Returns false after it has put an error or set the status.
 */
bool compare_string(struct store *store, const struct item *item, struct slice condition,
                    struct slice operand, struct reply *reply, bool *ret_holds);

/* ---- string_parts.c ---- */

void string_append(struct store *store, const struct command *command, struct reply *reply);
void string_get(struct store *store, const struct command *command, struct reply *reply);
void string_get_range(struct store *store, const struct command *command, struct reply *reply);
void string_set_range(struct store *store, const struct command *command, struct reply *reply);

/*
 * Changes a part of a string of up to VALUE_SIZE_MAX bytes. A long string is edited in place, and a
 * short one in store->value. `item` and `place` come from map_locate, so `item` may be NULL.
 */

/* Returns the work of an edit that writes `written` bytes, after which the string has this size. */
uint64_t string_edit_work(const struct store *store, const struct item *item, size_t size,
                          size_t written);

/* Returns the bytes of the string, extended with zeros to `size`. */
uint8_t *string_edit_begin(struct store *store, struct item_place *place, const struct item *item,
                           size_t size);

/* Writes the key. This may be omitted only if the string has neither grown nor changed. */
void string_edit_end(struct store *store, struct slice key, struct item_place *place,
                     const struct item *item, struct reply *reply);

/* ---- string_numbers.c ---- */

void string_add(struct store *store, const struct command *command, struct reply *reply);
void string_add_float(struct store *store, const struct command *command, struct reply *reply);

/* ---- lcs.c ---- */

void string_lcs(struct store *store, const struct command *command, struct reply *reply);

/* ---- keys.c ---- */

void key_copy(struct store *store, const struct command *command, struct reply *reply);
void key_delete(struct store *store, const struct command *command, struct reply *reply);
void key_rename(struct store *store, const struct command *command, struct reply *reply);
void key_stat_read(struct store *store, const struct command *command, struct reply *reply);

/* ---- expiry.c ---- */

void key_expire(struct store *store, const struct command *command, struct reply *reply);

/* ---- ranges.c ---- */

void range_delete(struct store *store, const struct command *command, struct reply *reply);
void range_list(struct store *store, const struct command *command, struct reply *reply);
void range_match(struct store *store, const struct command *command, struct reply *reply);

/* ---- keyspace.c ---- */

void keyspace_clear(struct store *store, const struct command *command, struct reply *reply);
void keyspace_count(struct store *store, const struct command *command, struct reply *reply);
void keyspace_random(struct store *store, const struct command *command, struct reply *reply);

/* ---- operations.c: what several operations need ---- */

/*
 * Checks the command's conditions (expected revision, ABSENT, PRESENT) against the key's item,
 * which is NULL if the key does not exist. If a condition does not hold, the reply gets
 * KV_ERR_CONDITION and the key's revision.
 */
bool condition_holds(const struct command *command, const struct item *item, struct reply *reply);

/* As map_read. If the key does not exist, the reply gets KV_ERR_NOT_FOUND. */
static inline const struct item *read_command_key(struct store *store,
                                                  const struct command *command, struct item *room,
                                                  struct reply *reply)
{
    const struct item *item = map_read(&store->map, command->key, room);
    if (item == NULL) {
        reply->status = KV_ERR_NOT_FOUND;
        reply->revision = store->map.revision;
    }
    return item;
}

/* Whether the item is a string, or NULL. Otherwise the reply gets KV_ERR_WRONG_TYPE. */
static inline bool is_string(const struct item *item, struct reply *reply)
{
    const bool is = item == NULL || item_is_string(item);
    reply->status = is ? reply->status : KV_ERR_WRONG_TYPE;
    return is;
}

/*
 * Sets the reply's data to `size` bytes of a string, starting at `from`. The data are a copy, or a
 * loan if the range is large and `may_lend` is set. Returns false, with the status set, if the
 * reply has no room for them.
 */
bool return_string(struct store *store, const struct string_value *string, size_t from, size_t size,
                   bool may_lend, struct reply *reply);

/* Returns the value of a TYPE_STRING item without copying it, either directly or as a loan. */
void return_stored_string(struct store *store, const struct item *item, struct reply *reply);

/* As return_string, for a call that returns an item's string. `form` applies if it is lent. */
bool put_string_result(struct store *store, const struct item *item, enum loan_form form,
                       struct reply *reply);

/* Appends a string of any size to the result of a call. Returns false, with the status set, if the
 * reply has no room for it. */
bool put_string_value(struct store *store, const struct string_value *string, struct reply *reply);

/*
 * Copies the item's value into the reply if the command has OPTION_RETURN. Returns false, with the
 * status set, if the reply has no room for it or the value is not a string.
 */
bool return_previous_value(struct store *store, const struct command *command,
                           const struct item *item, struct reply *reply);

/* Whether the reply has room for the result of a call, which is in store->page. Returns false with
 * the status set: the command must then change nothing. A write calls it before its first change.
 * When a continuation produces the reply later, this returns false without an error. */
bool result_fits(const struct store *store, struct reply *reply);

/* Spends the command's work. Returns false, with the status set, if the work budget is too small:
 * the command must then change nothing. May pause (base/pause.h). */
bool spend_work(struct store *store, uint64_t work, struct reply *reply);

/* Inserts the last key that a page has looked at, with its size, at the beginning of the page. */
void put_last_key(struct buf *page, struct slice key);

/* Returns the bytes that map_put_copy looks at: trees are shared, not copied. */
size_t item_copy_size(const struct item *item);

/* Returns the work of replacing a value of `before` bytes by one of `after` bytes. */
uint64_t value_rewrite_work(size_t before, size_t after);

/* Returns the work of writing `size` bytes at `places` offsets of a string that will be stored in
 * blocks afterwards. */
uint64_t blocks_write_work(const struct store *store, const struct string_value *before,
                           size_t places, size_t size);

/* Returns the cost, in bytes, of reading `size` bytes of a string while skipping its gaps. A small
 * string counts in full, as it does in the logs of released versions. */
uint64_t string_read_size(const struct string_value *string, size_t size);

/* The expiry of a key that never expires, so that comparisons treat it as the latest one. */
static const uint64_t EXPIRES_NEVER = UINT64_MAX;

/* Returns the cluster time at which the item expires; EXPIRES_NEVER if it does not, or if it is
 * NULL. */
uint64_t item_expiry_ms(const struct item *item);

/* Converts a command's expiry to cluster time. `item` is the key's current item, for EXPIRY_KEEP;
 * it may be NULL. */
uint64_t expiry_time_ms(const struct store *store, const struct expiry *expiry,
                        const struct item *item);

/* Replaces the key's value by store->value. `item` is the old one, whose expiry stays, or NULL. */
void put_new_value(struct store *store, struct slice key, struct item_place *place,
                   const struct item *item, struct reply *reply);

/* As map_put, for a value of any size. If the command has an upload, that is the value. */
void store_string(struct store *store, struct item_place *place, struct slice key,
                  struct slice value, uint64_t expires_ms);

/* Puts the value at the place that map_locate found, with this expiry. Deletes the key instead if
 * that time has already been reached. */
void put_until(struct store *store, struct item_place *place, struct slice key, struct slice value,
               uint64_t expiry_ms);

#endif
