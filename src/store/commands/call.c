#include "store/commands/call.h"

#include "base/amounts.h"
#include "base/limits.h"
#include "store/commands/internal_call.h"
#include "store/commands/operations.h"
#include "store/encoding/command_iterator.h"
#include "store/encoding/plain_command.h"
#include "store/encoding/reply_value.h"
#include "store/executor/executor.h"
#include "store/large_values/large_elements.h"
#include "store/large_values/uploads.h"
#include "store/records/settings.h"
#include "store/slots/records.h"
#include "store/slots/scope.h"
#include "store/slots/shared_items.h"
#include "store/users/user.h"

#include <strings.h>

STATIC_CHECK(CALL_BLOCKS *CALLS_PER_BLOCK <= UINT16_MAX, "a row has room for its number");

const struct command_row *call_row(int64_t number)
{
    const struct command_rows *file = number > 0 && number < CALL_BLOCKS * CALLS_PER_BLOCK
                                          ? call_blocks[number / CALLS_PER_BLOCK]
                                          : NULL;
    if (file == NULL) {
        return internal_call_row(number);
    }
    const size_t place = (size_t)(number % CALLS_PER_BLOCK) - 1;
    if (place < file->count && file->rows[place].number == number) {
        return &file->rows[place]; /* The rows of most files have the order of their numbers. */
    }
    for (size_t i = 0; i < file->count; i++) {
        const struct command_row *row = &file->rows[i];
        if (row->number == number || row->newer.number == number || row->newest.number == number) {
            return row;
        }
    }
    return NULL;
}

uint16_t call_number(const struct command_row *row, struct reader arguments, uint32_t level)
{
    /* Without an `is_needed` of its own, the third number is used as soon as the level allows it.
     */
    const bool is_default =
        row->newest.is_needed == NULL || row->newest.is_needed == row->newer.is_needed;
    if (row->newest.number != 0 &&
        ((is_default && level >= row->newest.level) ||
         (row->newest.is_needed != NULL && row->newest.is_needed(arguments)))) {
        return row->newest.number;
    }
    const bool is_newer = row->newer.number != 0 &&
                          (level >= row->newer.level ||
                           (row->newer.is_needed != NULL && row->newer.is_needed(arguments)));
    return is_newer ? row->newer.number : row->number;
}

bool call_stores_producer_ids(const struct command_row *row, int64_t number, uint32_t level)
{
    return (row->traits & ADDS_ENTRY) != 0 && number == row->newest.number &&
           level >= LEVEL_PRODUCER_IDS;
}

const struct command_row *call_at(size_t index)
{
    for (size_t block = 1; block < CALL_BLOCKS; block++) {
        for (size_t i = 0; call_blocks[block] != NULL && i < call_blocks[block]->count; i++) {
            if (call_blocks[block]->rows[i].number != 0 && index-- == 0) {
                return &call_blocks[block]->rows[i];
            }
        }
    }
    return NULL;
}

const struct command_row *command_row_named(struct slice name)
{
    if (name.size == 0 || name.size >= sizeof((struct command_row *)0)->name) {
        return NULL;
    }
    for (size_t block = 1; block < CALL_BLOCKS; block++) {
        for (size_t i = 0; call_blocks[block] != NULL && i < call_blocks[block]->count; i++) {
            const struct command_row *row = &call_blocks[block]->rows[i];
            if (row->name[name.size] == '\0' && row->name[name.size - 1] != '\0' &&
                strncasecmp(row->name, (const char *)name.data, name.size) == 0) {
                return row;
            }
        }
    }
    return NULL;
}

const struct command_row *command_row_of(struct slice name, struct slice subcommand)
{
    struct buf both = {0};
    if (name.size + subcommand.size >= sizeof((struct command_row *)0)->name) {
        return NULL; /* longer than any name: perhaps a large value */
    }
    buf_append_slice(&both, name);
    buf_put_u8(&both, '|');
    buf_append_slice(&both, subcommand);
    const struct command_row *row = command_row_named(buf_slice(&both));
    buf_done(&both);
    return row;
}

const struct command_rows *command_rows_at(size_t index)
{
    for (size_t block = 1; block < CALL_BLOCKS; block++) {
        if (call_blocks[block] != NULL && index-- == 0) {
            return call_blocks[block];
        }
    }
    return NULL;
}

size_t command_rows_count(void)
{
    size_t count = 0;
    for (size_t block = 1; block < CALL_BLOCKS; block++) {
        count += call_blocks[block] != NULL;
    }
    return count;
}

/* ---- keys ---- */

/* Counts arguments as clients do: the command's name, which is not logged, is the first. Returns 0
 * if the bytes are malformed. Also returns whether all arguments have sizes that keys may have. */
static size_t count_arguments(struct slice arguments, bool *ret_fit_keys)
{
    struct reader reader = reader_of(arguments);
    size_t count = 1;
    *ret_fit_keys = true;
    for (; reader.left > 0 && !reader.failed; count++) {
        const size_t size = reader_sized(&reader).size;
        *ret_fit_keys = *ret_fit_keys && size <= KEY_SIZE_MAX;
    }
    return reader.failed ? 0 : count;
}

static bool has_target_database(const struct command *command)
{
    return command->operation == OPERATION_RENAME || command->operation == OPERATION_COPY;
}

uint8_t command_target_database(const struct command *command)
{
    const bool is_other = has_target_database(command) && command->number != 0;
    return is_other ? (uint8_t)(command->number - 1) : command->database;
}

/* Returns the place of the word behind which the keys are, or 0. */
static size_t find_word(const struct command_row *row, struct reader arguments)
{
    if (row->keys_behind.word != NULL) {
        for (size_t place = 1; arguments.left > 0; place++) {
            if (command_row_is_word(row, place, reader_sized(&arguments))) {
                return place;
            }
        }
    }
    return 0;
}

/* As command_keys_begin, for a command with this row and number of arguments; an operation has
 * none.
 */
static void keys_begin(struct command_keys *keys, const struct command *command,
                       const struct command_row *row, size_t count)
{
    *keys = (struct command_keys){
        .keys = {command->key, command->target},
        .is_left = {row == NULL && command_has_key(command),
                    row == NULL && command_has_target(command)},
        .database = command->database,
        .target_database = command_target_database(command),
    };
    if (row != NULL) {
        struct reader reader = reader_of(command->arguments);
        struct slice key_count = {0};
        for (size_t place = 1; place <= row->key_count_at; place++) {
            key_count = reader_sized(&reader);
        }
        keys->places =
            command_row_keys(row, count, key_count, find_word(row, reader_of(command->arguments)));
        keys->arguments = reader_of(command->arguments);
        keys->place = 1;
    }
}

void command_keys_begin(struct command_keys *keys, const struct command *command)
{
    const struct command_row *row =
        command_is_call(command->operation) ? call_row(command->number) : NULL;
    bool fit_keys;
    const size_t count = row == NULL ? 0 : count_arguments(command->arguments, &fit_keys);
    const bool fits = count > 0 && command_row_fits_arity(row, count);
    keys_begin(keys, command, fits ? row : NULL, count);
}

void command_keys_begin_without_position(struct command_keys *keys, const struct command *command)
{
    command_keys_begin(keys, command);
    keys->is_left[0] = keys->is_left[0] && !operation_has(command->operation, HAS_POSITION);
}

bool command_keys_next(struct command_keys *keys, struct slice *ret_key)
{
    for (size_t i = 0; i < 2; i++) {
        if (keys->is_left[i]) {
            keys->database = i == 0 ? keys->database : keys->target_database;
            *ret_key = keys->keys[i];
            keys->is_left[i] = false;
            return true;
        }
    }
    struct key_range *range = &keys->places.ranges[keys->places.ranges[0].count > 0 ? 0 : 1];
    if (range->count == 0) {
        return false;
    }
    for (; keys->place < range->first; keys->place++) {
        (void)reader_sized(&keys->arguments);
    }
    *ret_key = reader_sized(&keys->arguments);
    keys->place++;
    range->first += range->step;
    range->count--;
    return true;
}

bool command_first_key(const struct command *command, struct slice *ret_key)
{
    struct command_keys keys;
    command_keys_begin(&keys, command);
    return command_keys_next(&keys, ret_key);
}

/* ---- calls that wait ---- */

size_t command_waited_keys(const struct command *call)
{
    struct command_keys keys;
    struct slice key;
    size_t count = 0;
    for (command_keys_begin(&keys, call); command_keys_next(&keys, &key);) {
        count++;
    }
    return command_row_fixed_keys(call_row(call->number)).last > 0 ? 1 : count;
}

void command_with_key(const struct command *call, size_t place, struct buf *out)
{
    const size_t count = command_waited_keys(call);
    struct command_keys keys;
    struct buf arguments = {0};
    struct command one = *call;
    command_keys_begin(&keys, call);
    const struct key_range *range = &keys.places.ranges[keys.places.ranges[0].count > 0 ? 0 : 1];
    const size_t first = range->first;
    const struct command_row *row = call_row(call->number);
    const bool has_ids = row->keys_behind.word != NULL; /* one for each key, behind the keys */
    struct reader reader = reader_of(call->arguments);
    for (size_t at = 1; reader.left > 0; at++) {
        const struct slice argument = reader_sized(&reader);
        const bool is_of_key = at >= first && at < first + (has_ids ? 2 * count : count);
        if (is_of_key && (at - first) % count != place) {
            continue;
        }
        const bool is_count = row->key_count_at != 0 && at == row->key_count_at;
        buf_put_sized(&arguments, is_count ? slice_of_string("1") : argument);
    }
    one.arguments = buf_slice(&arguments);
    command_encode(&one, out);
    buf_done(&arguments);
}

/* ---- checking ---- */

static bool keys_fit(const struct command *call)
{
    struct command_keys keys;
    struct slice key;
    for (command_keys_begin(&keys, call); command_keys_next(&keys, &key);) {
        if (key.size > KEY_SIZE_MAX) {
            return false;
        }
    }
    return true;
}

static bool has_password(struct reader arguments)
{
    for (size_t place = 1; arguments.left > 0; place++) {
        const struct slice argument = reader_sized(&arguments);
        if (place > 2 && user_rule_has_password(argument)) {
            return true;
        }
    }
    return false;
}

static bool internal_call_is_valid(const struct command *call)
{
    struct reader reader = reader_of(call->arguments);
    const struct internal_call arguments = internal_call_read(&reader);
    const bool refers_to_upload = arguments.upload.size == UPLOAD_REFERENCE_SIZE &&
                                  arguments.request.size == 0 && call->operation == OPERATION_CALL;
    return reader.left == 0 && arguments.request.size <= ETCD_REQUEST_SIZE_MAX &&
           (arguments.upload.size == 0 || refers_to_upload);
}

int call_check(const struct command *call, bool is_large)
{
    const struct command_row *row = call_row(call->number);
    if (row == NULL) {
        return KV_ERR_COMMAND_UNKNOWN;
    }
    if (((row->flags & ROW_WRITES) != 0) != (call->operation == OPERATION_CALL)) {
        return KV_ERR_INVALID;
    }
    bool fit_keys;
    const size_t count = count_arguments(call->arguments, &fit_keys);
    if (count == 0 || (call->pattern.size > 0 && (row->traits & USES_USER) == 0)) {
        return KV_ERR_MALFORMED;
    }
    /* A call has a value only to refer to an upload. Older servers would not execute it. */
    const bool is_uploaded = (call->options & OPTION_UPLOADED) != 0;
    const bool has_option = (call->options & OPTION_LARGE) != 0;
    const bool has_elements = has_option && row->elements.first != 0;
    if (!command_row_fits_arity(row, count) ||
        (has_option && !has_elements && !row->elements.are_returned) ||
        (is_uploaded ? row->value_at == 0 && !has_elements && !call_has_large_members(call)
                     : call->value.size > 0)) {
        return KV_ERR_INVALID;
    }
    if (command_is_internal(call)) {
        return internal_call_is_valid(call) && call->session == 0 ? 0 : KV_ERR_INVALID;
    }
    if (!fit_keys && !keys_fit(call)) {
        return KV_ERR_KEY_TOO_LARGE;
    }
    if (call->arguments.size > VALUE_SIZE_MAX && !call_arguments_fit(row, call, is_large)) {
        return KV_ERR_VALUE_TOO_LARGE;
    }
    const bool has_rules = (row->flags & ROW_HAS_RULES) != 0;
    return has_rules && has_password(reader_of(call->arguments)) ? KV_ERR_INVALID : 0;
}

/* ---- feature levels ---- */

static uint32_t number_level(const struct command *call)
{
    const struct command_row *row = call_row(call->number);
    if (call->last != 0 && call_stores_producer_ids(row, call->number, LEVEL_NEWEST)) {
        return LEVEL_PRODUCER_IDS;
    }
    if (call->last != 0 && sets_newest_settings(row, reader_of(call->arguments))) {
        return LEVEL_NEWEST_SETTINGS;
    }
    if (call->last != 0 && row_changes_libraries(row)) {
        return LEVEL_SHARED_FUNCTIONS;
    }
    if (call->last == SHARED_IS_EXACT && call->number == SHARD_NUMBER) {
        return LEVEL_SHARED_PATCHES;
    }
    return call->number == row->number         ? row->level
           : call->number == row->newer.number ? row->newer.level
                                               : row->newest.level;
}

uint32_t command_level(const struct command *command)
{
    if (command->operation == OPERATION_GUARD && command->last != 0) {
        return LEVEL_TOMBSTONES;
    }
    if (command->operation == OPERATION_OPEN_SESSION && command->number != 0) {
        return LEVEL_SESSION_IDS;
    }
    if (command->operation == OPERATION_JOIN) {
        return (uint32_t)larger(LEVEL_FLOOR, (uint64_t)command->number);
    }
    if (command_is_call(command->operation) && !command_is_internal(command) &&
        call_row(command->number) != NULL) {
        return (uint32_t)larger(LEVEL_FLOOR, number_level(command));
    }
    return commands_level(command->commands);
}

uint32_t encoded_command_level(struct slice bytes)
{
    struct command command;
    return command_decode(bytes, &command) == 0 ? command_level(&command) : 0;
}

/* Most commands of a batch are plain. Only the others are decoded. */
uint32_t commands_level(struct slice commands)
{
    uint32_t level = LEVEL_FLOOR;
    struct command_iterator iterator = command_iterator_of_batch(commands);
    for (struct slice bytes; command_next_encoded(&iterator, &bytes);) {
        struct command command;
        if (!command_decode_plain(bytes, &command.key, &command.value) &&
            command_decode(bytes, &command) == 0) {
            const uint32_t needed = command_level(&command);
            level = needed > level ? needed : level;
        }
    }
    return level;
}

/* ---- executing ---- */

void call_execute(struct store *store, const struct command *command, struct reply *reply)
{
    if (store->room < VALUE_SIZE_SMALL) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
        return;
    }
    struct reader arguments = reader_of(command->arguments);
    const struct command_row *row = call_row(command->number);
    store->row = row;
    store->is_newer = command->number != row->number;
    store->is_newest = command->number == row->newest.number;
    /* A session would store the loan, which differs from server to server. */
    store->call_may_lend = command->operation == OPERATION_READ_CALL
                               ? store->reads_may_lend
                               : store->is_newer && command->session == 0;
    store->has_large_option = (command->options & OPTION_LARGE) != 0;
    store->elements_may_lend = command->operation == OPERATION_READ_CALL
                                   ? store->reads_may_lend
                                   : store->has_large_option && command->session == 0;
    store->lent_size = 0;
    store->user = command->pattern;
    store->random = (uint64_t)command->last;
    store->wait = (row->flags & ROW_BLOCKING) != 0 ? store->random : 0;
    buf_clear(&store->page);
    event_rename(&store->map, row->event != NULL ? row->event : row->name);
    row->execute(store, &arguments, reply);
    if ((row->flags & (ROW_CHANGES_USERS | ROW_CHANGES_SETTINGS)) != 0) {
        shared_items_update_version(&store->map);
    }
    if (command->arguments.size + store->page.size > WORK_FREE_SIZE) {
        note_call_work(store, row, command);
    }
    if (store->held != NULL) {
        large_values_release(store);
    }
    if (reply_lacks_memory(reply)) {
        store->wait = 0; /* The client keeps its place in the queue and tries again. */
    }
    if (reply->status == 0 && store->page.size > store->room &&
        store->page.data[0] == VALUE_ERROR) {
        reply->status = KV_ERR_REPLY_TOO_LARGE; /* After an error, nothing has changed. */
    }
    if (reply->status != 0) {
        return;
    }
    reply->revision = store->map.revision;
    reply->has_loans = store->lent_size > 0;
    reply->data = buf_slice(&store->page);
}
