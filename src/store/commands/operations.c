/*
 * Executes operations, and has what several of them need.
 *
 * A write that is rejected for its value, its work or the size of its reply only returns the
 * status. It decides that before it changes anything. A read changes nothing, so the size of its
 * reply is checked afterwards; pages end before they get too large.
 */
#include "store/commands/operations.h"

#include "base/limits.h"
#include "base/pause.h"
#include "store/encoding/reply_value.h"
#include "store/executor/drain.h"
#include "store/large_values/uploads.h"
#include "store/slots/ownership.h"

const char *operation_redis_name(const struct command *command)
{
    const bool returns = (command->options & OPTION_RETURN) != 0;
    if (returns && command->operation == OPERATION_PUT) {
        return "getset";
    }
    if (returns && command->operation == OPERATION_DELETE) {
        return "getdel";
    }
    if (command->operation == OPERATION_MATCH && command_has_target(command)) {
        return "hscan"; /* the elements of any collection */
    }
    return operation_rows[command->operation].native.like;
}

/* A CLEAR of all databases selects them itself. */
static void select_database(struct store *store, const struct command *command)
{
    map_select(&store->map, command->database == ALL_DATABASES ? 0 : command->database);
}

void operation_write(struct store *store, const struct command *command, struct reply *reply)
{
    if (!shard_admits(store, command, reply)) {
        return;
    }
    subject_set_command(command);
    select_database(store, command);
    event_begin(&store->map, NULL, "del", 0);
    if ((command->options & OPTION_UPLOADED) != 0) {
        upload_execute(store, command, reply);
    } else {
        operation_rows[command->operation].native.execute(store, command, reply);
    }
    subject_set_command(NULL);
}

void operation_read(struct store *store, const struct command *command, struct reply *reply)
{
    if (!shard_admits(store, command, reply)) {
        return;
    }
    select_database(store, command);
    buf_reset(&store->page, FRAME_SIZE_MAX);
    subject_set_command(command);
    operation_rows[command->operation].native.execute(store, command, reply);
    subject_set_command(NULL);
    if (reply->data.size > WORK_FREE_SIZE && command->operation != OPERATION_READ_CALL) {
        note_new_work(store, 2 * (uint64_t)reply->data.size);
    }
    if (reply->status == 0 && reply->data.size > store->room) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
    }
    if (reply->status == KV_ERR_REPLY_TOO_LARGE || reply->status == KV_ERR_TOO_MUCH_WORK) {
        *reply = (struct reply){.status = reply->status};
    }
}

/* ---- what several operations need ---- */

bool result_fits(const struct store *store, struct reply *reply)
{
    bool fits = store->page.size <= store->room;
    reply->status = fits ? 0 : KV_ERR_REPLY_TOO_LARGE;
    if (store->drain == NULL) {
        return fits;
    }
    store->drain->has_result = true;
    return fits && !store->drain->is_reply_only;
}

bool condition_holds(const struct command *command, const struct item *item, struct reply *reply)
{
    uint64_t revision = item == NULL ? 0 : item->facts.modify;
    bool expected = !command->has_expected || command->expected_revision == revision;
    uint32_t unwanted = item == NULL ? OPTION_PRESENT : OPTION_ABSENT;
    if (expected && (command->options & unwanted) == 0) {
        return true;
    }
    reply->status = KV_ERR_CONDITION;
    reply->revision = revision;
    return false;
}

static bool has_room(const struct store *store, size_t size, struct reply *reply)
{
    reply->status = size <= store->room ? reply->status : KV_ERR_REPLY_TOO_LARGE;
    return size <= store->room;
}

static bool lend(struct store *store, const struct string_value *string, size_t from, size_t size,
                 enum loan_form form, struct reply *reply)
{
    if (!has_room(store, LOAN_SIZE, reply)) {
        return false;
    }
    struct loan loan = loans_add(store->loans, string, from, size);
    loan.form = form;
    loan_encode(&loan, &store->page);
    reply->is_loan = true;
    return true;
}

static void append_string(struct buf *out, const struct string_value *string, size_t from,
                          size_t size)
{
    if (size > 0) {
        string_value_read(string, from, size, buf_extend(out, size));
    }
}

bool return_string(struct store *store, const struct string_value *string, size_t from, size_t size,
                   bool may_lend, struct reply *reply)
{
    const bool is_lent = may_lend && size > VALUE_SIZE_MAX;
    buf_clear(&store->page);
    if (is_lent ? !lend(store, string, from, size, LOAN_PLAIN, reply)
                : !has_room(store, size, reply)) {
        return false;
    }
    append_string(&store->page, string, from, is_lent ? 0 : size);
    reply->data = buf_slice(&store->page);
    return true;
}

void return_stored_string(struct store *store, const struct item *item, struct reply *reply)
{
    if (!loans_can_share(item) || item->value.size > store->share_room || !store->is_query ||
        !store->reads_may_lend || store->room < LOAN_SIZE) {
        reply->data = item->value;
        return;
    }
    const struct loan loan = loans_add_value(store->loans, item);
    store->share_room -= loan.size;
    buf_clear(&store->page);
    loan_encode(&loan, &store->page);
    reply->is_loan = true;
    reply->data = buf_slice(&store->page);
}

bool put_string_value(struct store *store, const struct string_value *string, struct reply *reply)
{
    if (!has_room(store, store->page.size + 1 + sizeof(uint32_t) + string->size, reply)) {
        return false;
    }
    buf_put_u8(&store->page, VALUE_BYTES);
    buf_put_u32(&store->page, (uint32_t)string->size);
    append_string(&store->page, string, 0, string->size);
    return true;
}

bool put_string_result(struct store *store, const struct item *item, enum loan_form form,
                       struct reply *reply)
{
    const struct string_value string = string_value_of(item);
    return store->call_may_lend && string_value_has_blocks(&string)
               ? lend(store, &string, 0, string.size, form, reply)
               : put_string_value(store, &string, reply);
}

bool return_previous_value(struct store *store, const struct command *command,
                           const struct item *item, struct reply *reply)
{
    if ((command->options & OPTION_RETURN) == 0) {
        return true;
    }
    map_count_read(&store->map, item);
    if (item == NULL) {
        return true;
    }
    if (!is_string(item, reply)) {
        return false;
    }
    const struct string_value string = string_value_of(item);
    if (!return_string(store, &string, 0, string.size, (command->options & OPTION_LARGE) != 0,
                       reply)) {
        return false;
    }
    reply->count = 1;
    return true;
}

bool spend_work(struct store *store, uint64_t work, struct reply *reply)
{
    if ((pausing.is_cancelled && !store->work.must_finish) ||
        !work_budget_spend(&store->work, work)) {
        *reply = (struct reply){.status = KV_ERR_TOO_MUCH_WORK};
        return false;
    }
    pause_point(work / PAUSE_COPIED_BYTES);
    return true;
}

size_t item_copy_size(const struct item *item)
{
    enum { TREES_SIZE = 56 }; /* Released log entries depend on this number. */
    return item_has_trees(item) ? TREES_SIZE : item->value.size;
}

uint64_t value_rewrite_work(size_t before, size_t after)
{
    uint64_t growth = after > before ? after - before : 0;
    return after + growth * WORK_NEW_BYTE;
}

uint64_t blocks_write_work(const struct store *store, const struct string_value *before,
                           size_t places, size_t size)
{
    const size_t moved = string_value_has_blocks(before) ? 0 : before->size;
    const uint64_t work =
        (uint64_t)places * STRING_BLOCK_SIZE + value_rewrite_work(0, moved + size);
    return work_estimate(store, work / 4, work);
}

uint64_t string_read_size(const struct string_value *string, size_t size)
{
    if (!string_value_has_blocks(string)) {
        return string->size;
    }
    const uint64_t stored = string->blocks.count * STRING_BLOCK_SIZE;
    return (stored < size ? stored : size) + size / STRING_BLOCK_SIZE * WORK_ELEMENT_READ;
}

uint64_t item_expiry_ms(const struct item *item)
{
    return item == NULL || item->facts.expires_ms == 0 ? EXPIRES_NEVER : item->facts.expires_ms;
}

uint64_t expiry_time_ms(const struct store *store, const struct expiry *expiry,
                        const struct item *item)
{
    uint64_t ms = (uint64_t)expiry->ms;
    switch (expiry->kind) {
    case EXPIRY_AT:
        return ms;
    case EXPIRY_AFTER:
        /* INT64_MAX is also the latest time that EXPIRY_AT can express. */
        if (store->map.time_ms >= INT64_MAX || ms >= INT64_MAX - store->map.time_ms) {
            return INT64_MAX;
        }
        return store->map.time_ms + ms;
    case EXPIRY_KEEP:
        return item_expiry_ms(item);
    case EXPIRY_NEVER:
    default:
        return EXPIRES_NEVER;
    }
}

void put_new_value(struct store *store, struct slice key, struct item_place *place,
                   const struct item *item, struct reply *reply)
{
    map_put(&store->map, place, key, buf_slice(&store->value),
            item == NULL ? 0 : item->facts.expires_ms);
    reply->revision = store->map.revision;
}

void store_string(struct store *store, struct item_place *place, struct slice key,
                  struct slice value, uint64_t expires_ms)
{
    if (string_value_has_blocks(&store->uploaded)) {
        string_value_store(&store->map, place, key, &store->uploaded, expires_ms);
    } else if (value.size > VALUE_SIZE_MAX) {
        struct string_value string = {0};
        string_value_write(&string, 0, value);
        string_value_store(&store->map, place, key, &string, expires_ms);
    } else {
        map_put(&store->map, place, key, value, expires_ms);
    }
}

void put_until(struct store *store, struct item_place *place, struct slice key, struct slice value,
               uint64_t expiry_ms)
{
    if (expiry_ms == EXPIRES_NEVER || expiry_ms > map_expiry_time(&store->map)) {
        store_string(store, place, key, value, expiry_ms == EXPIRES_NEVER ? 0 : expiry_ms);
        return;
    }
    struct item room;
    const struct item *item = map_find(&store->map, key, &room);
    if (item != NULL) {
        map_delete(&store->map, item);
    }
}
