#include "redis/pipeline_batch.h"

#include "wire/peer_frames/script_request.h"

enum {
    IDLE_CAPACITY = 16 * 1024, /* bytes that an empty buffer may keep */
    SIZE_BYTES = 4,            /* of the size before each command of a batch */
    /* A batch that the store has ended early may be ended again, at worst after each request. So
     * its rest is sent in smaller parts. `nest` takes all requests, so this must be no less than
     * the limit for a fork. */
    REST_COMMANDS_MAX = PIPELINE_BATCH_FORK_COMMANDS_MAX,
    SHARED_TEXTS_MAX = 32,
    SHARED_TEXT_SIZE_MIN = LIMIT(512, 64), /* A shorter text costs less to copy than to share. */
};

STATIC_CHECK((int)PIPELINE_BATCH_COMMANDS_MAX <= (int)BATCH_COUNT_MAX,
             "a pipeline batch fits into a command batch");

/* ---- requests ---- */

struct resp_request pipeline_batch_arguments(const struct pipeline_batch *batch,
                                             const struct redis_request *request,
                                             struct resp_decoder *decoder)
{
    const struct slice text = slice_of(batch->bytes.data + request->at, request->text_size);
    struct resp_request arguments;
    size_t size = 0;
    decoder->size_max = SIZE_MAX;
    CHECK(resp_decode(decoder, text, &arguments, &size) == 0);
    return arguments;
}

uint8_t pipeline_batch_share_text(struct pipeline_batch *batch, struct slice digest,
                                  struct slice text)
{
    if (batch->command_count == 0 || text.size < SHARED_TEXT_SIZE_MIN) {
        return 0;
    }
    uint8_t number = 1;
    for (struct reader texts = reader_of(buf_slice(&batch->texts)); texts.left > 0; number++) {
        if (slice_equal(reader_sized(&texts), digest)) {
            return number;
        }
        (void)reader_sized(&texts);
    }
    if (number > SHARED_TEXTS_MAX || batch->texts.size + text.size > PIPELINE_BATCH_BYTES_MAX) {
        return 0;
    }
    buf_put_sized(&batch->texts, digest);
    buf_put_sized(&batch->texts, text);
    return number;
}

static struct slice text_of(const struct pipeline_batch *batch, const struct redis_request *request)
{
    struct reader texts = reader_of(buf_slice(&batch->texts));
    for (size_t i = 1; i < 2 * (size_t)request->text_number; i++) {
        (void)reader_sized(&texts);
    }
    return reader_sized(&texts);
}

void pipeline_batch_take_commands(struct pipeline_batch *batch, struct buf *commands)
{
    if (commands->size > PIPELINE_BATCH_BYTES_MAX && pipeline_batch_commands_size(batch) == 0) {
        buf_move(&batch->commands, commands);
    } else if (commands->size > 0) {
        buf_append(pipeline_batch_out(batch), commands->data + BATCH_HEADER_MAX,
                   commands->size - BATCH_HEADER_MAX);
        redis_clear_buffer(commands);
    }
}

static void count(struct pipeline_batch *batch, const struct redis_request *request)
{
    batch->command_count += request->form.count;
    batch->store_count += request->form.count > 0;
    batch->traits |= request->traits;
}

void pipeline_batch_add(struct pipeline_batch *batch, const struct redis_request *request,
                        struct slice text, struct slice reply)
{
    struct redis_request *added = (void *)buf_extend(&batch->requests, sizeof *added);
    *added = *request;
    added->at = (uint32_t)batch->bytes.size;
    added->text_size = (uint32_t)text.size;
    added->reply_size = (uint32_t)reply.size;
    buf_append_slice(&batch->bytes, text);
    if (reply.size > 0) {
        buf_append_slice(&batch->bytes, reply);
    }
    count(batch, request);
}

/* Appends the bytes of a batch to another one's, and lets its records refer to them there. */
static void append_bytes(struct pipeline_batch *to, const struct pipeline_batch *from)
{
    for (size_t i = 0; i < pipeline_batch_count(from); i++) {
        pipeline_batch_requests(from)[i].at += (uint32_t)to->bytes.size;
    }
    buf_append_slice(&to->bytes, buf_slice(&from->bytes));
}

void pipeline_batch_move(struct pipeline_batch *to, struct pipeline_batch *queued)
{
    if (queued->bytes.size > PIPELINE_BATCH_BYTES_MAX) { /* A copy could delay heartbeats. */
        append_bytes(queued, to);
        buf_move(&to->bytes, &queued->bytes);
    } else {
        append_bytes(to, queued);
    }
    buf_append_slice(&to->requests, buf_slice(&queued->requests));
    pipeline_batch_clear(queued);
}

/* Returns the index of the next request, skipping the requests that an EXEC at `index` runs. */
static size_t next_of(const struct pipeline_batch *batch, size_t index)
{
    return index + 1 + pipeline_batch_requests(batch)[index].queued_count;
}

/* Counts the requests without a reply anew. */
static void count_all(struct pipeline_batch *batch)
{
    batch->command_count = 0;
    batch->store_count = 0;
    batch->traits = 0;
    for (size_t i = batch->answered; i < pipeline_batch_count(batch); i = next_of(batch, i)) {
        count(batch, &pipeline_batch_requests(batch)[i]);
    }
}

/* Returns the bytes of the commands before a request. */
static size_t commands_before(const struct pipeline_batch *batch, size_t index)
{
    size_t size = batch->answered_size;
    for (size_t i = batch->answered; i < index; i = next_of(batch, i)) {
        size += pipeline_batch_requests(batch)[i].commands_size;
    }
    return size;
}

void pipeline_batch_answer(struct pipeline_batch *batch, size_t index, struct slice reply)
{
    struct redis_request *request = &pipeline_batch_requests(batch)[index];
    for (size_t i = 1; i <= request->queued_count; i++) {
        request[i].is_uncounted = true;
    }
    /* The reply must stand behind the request's text, so that moves to the end. */
    uint8_t *text = buf_extend(&batch->bytes, request->text_size);
    memcpy(text, batch->bytes.data + request->at, request->text_size);
    request->at = (uint32_t)(text - batch->bytes.data);
    buf_append_slice(&batch->bytes, reply);
    request->reply_size = (uint32_t)reply.size;
    request->kind = REPLY_READY;
    request->form.count = 0;
    request->text_number = 0;
    request->traits = 0;
}

void pipeline_batch_drop_commands(struct pipeline_batch *batch)
{
    for (size_t i = batch->answered; i < pipeline_batch_count(batch); i++) {
        pipeline_batch_requests(batch)[i].commands_size = 0;
    }
    redis_clear_buffer(&batch->commands);
    batch->answered_size = 0;
}

void pipeline_batch_tidy(struct pipeline_batch *batch)
{
    size_t from = BATCH_HEADER_MAX + batch->answered_size;
    size_t to = from;
    for (size_t i = batch->answered; i < pipeline_batch_count(batch); i = next_of(batch, i)) {
        struct redis_request *request = &pipeline_batch_requests(batch)[i];
        const size_t size = request->commands_size;
        if (request->form.count == 0) {
            request->commands_size = 0;
        } else {
            memmove(batch->commands.data + to, batch->commands.data + from, size);
            to += size;
        }
        from += size;
    }
    batch->commands.size -= from - to;
    count_all(batch);
}

void pipeline_batch_advance(struct pipeline_batch *batch, size_t end)
{
    if (end == pipeline_batch_count(batch)) {
        pipeline_batch_clear(batch);
        return;
    }
    batch->answered_size = commands_before(batch, end);
    batch->answered = end;
    batch->is_complete = true; /* Its buffers keep what was answered, so they must not grow. */
    count_all(batch);
}

/* ---- the command ---- */

/* Appends a script whose text is in the batch's texts. `offset` tells where the nested request has
 * that text; 0: it does not yet. */
static void nest_script(struct pipeline_batch *batch, const struct redis_request *request,
                        const uint8_t *commands, size_t *offset)
{
    struct buf *out = &batch->nested;
    const struct slice script =
        slice_of(commands + SIZE_BYTES, request->commands_size - SIZE_BYTES);
    const struct slice text = text_of(batch, request);
    const size_t at = out->size;
    buf_put_u32(out, 0);
    if (*offset == 0) {
        *offset = script_put_with_text(script, text, out);
    } else {
        script_put_sharing(script, *offset, text.size, out);
    }
    put_u32(out->data + at, (uint32_t)(out->size - at - SIZE_BYTES));
}

/* Makes a request for the leader to run: the commands of a request stand together in it. */
static struct slice nest(struct pipeline_batch *batch, const uint8_t *commands)
{
    size_t text_offsets[SHARED_TEXTS_MAX] = {0};
    buf_clear(&batch->nested);
    buf_put_u8(&batch->nested, SCRIPT_PIPELINE);
    for (size_t i = batch->answered; i < pipeline_batch_count(batch); i = next_of(batch, i)) {
        const struct redis_request *request = &pipeline_batch_requests(batch)[i];
        if (request->form.count > 1) {
            buf_put_u32(&batch->nested, 1 + request->commands_size);
            buf_put_u8(&batch->nested, SCRIPT_TRANSACTION);
        }
        if (request->text_number != 0) {
            nest_script(batch, request, commands, &text_offsets[request->text_number - 1]);
        } else {
            buf_append(&batch->nested, commands, request->commands_size);
        }
        commands += request->commands_size;
    }
    return buf_slice(&batch->nested);
}

/* Describes the first requests with at most `count_max` commands, but at least one request that has
 * commands. Returns the bytes of their commands. */
static size_t take_prefix(const struct pipeline_batch *batch, uint32_t count_max,
                          struct batch_command *ret_command)
{
    struct batch_command command = {0};
    size_t size = 0;
    for (size_t i = batch->answered; i < pipeline_batch_count(batch); i = next_of(batch, i)) {
        const struct redis_request *request = &pipeline_batch_requests(batch)[i];
        if (request->form.count == 0) {
            continue;
        }
        if (command.count > 0 && command.count + request->form.count > count_max) {
            break;
        }
        command.is_shared = command.count > 0;
        command.end = next_of(batch, i);
        command.count += request->form.count;
        command.traits |= request->traits;
        size += request->commands_size;
    }
    *ret_command = command;
    return size;
}

/* Returns the first request that has commands and no reply. */
static size_t first_for_store(const struct pipeline_batch *batch)
{
    size_t index = batch->answered;
    while (pipeline_batch_requests(batch)[index].form.count == 0) {
        index = next_of(batch, index);
    }
    return index;
}

/* Returns the only command of the first request for the store as it is sent. */
static struct slice complete_single(struct pipeline_batch *batch, struct slice command)
{
    const struct redis_request *request = &pipeline_batch_requests(batch)[first_for_store(batch)];
    if (request->text_number == 0) {
        return command;
    }
    buf_clear(&batch->nested);
    (void)script_put_with_text(command, text_of(batch, request), &batch->nested);
    return buf_slice(&batch->nested);
}

struct batch_command pipeline_batch_command(struct pipeline_batch *batch, bool is_first_alone,
                                            bool may_retry)
{
    uint8_t *at = batch->commands.data + BATCH_HEADER_MAX + batch->answered_size;
    size_t size = pipeline_batch_commands_size(batch) - batch->answered_size;
    struct batch_command command = {
        .end = pipeline_batch_count(batch),
        .count = batch->command_count,
        .traits = batch->traits,
        .is_shared = batch->store_count > 1,
    };
    if (is_first_alone && command.is_shared) {
        size = take_prefix(batch, 0, &command);
    } else if (batch->answered > 0 && command.count > REST_COMMANDS_MAX) {
        size = take_prefix(batch, REST_COMMANDS_MAX, &command);
    }
    /* A guard works only within a command batch. A call consumes its uploads even if it lacks
     * memory, unless it is a transaction, which is rolled back. */
    command.is_list =
        command.count > 1 || operation_is_guard(at[SIZE_BYTES]) ||
        (may_retry && (command.traits & TRAIT_UPLOADS) != 0 && at[SIZE_BYTES] == OPERATION_CALL);
    if (!command.is_list) {
        command.bytes = complete_single(batch, slice_of(at + SIZE_BYTES, size - SIZE_BYTES));
    } else if (command.is_shared && (command.traits & TRAITS_OF_FORK) != 0) {
        command.bytes = nest(batch, at);
    } else if ((command.traits & TRAIT_ON_FORK) != 0) {
        at[-1] = SCRIPT_TRANSACTION;
        command.bytes = slice_of(at - 1, size + 1);
    } else {
        const bool writes = (command.traits & TRAIT_WRITES) != 0;
        const uint32_t options = (command.is_shared ? OPTION_PARTLY : 0) |
                                 (writes ? OPTION_LARGE : 0) |
                                 ((command.traits & TRAIT_UPLOADS) != 0 ? OPTION_UPLOADED : 0);
        command.bytes = command_encode_around(writes, options, at, size);
    }
    return command;
}

/* ---- the batch ---- */

void pipeline_batch_clear(struct pipeline_batch *batch)
{
    redis_clear_buffer(&batch->requests);
    redis_clear_buffer(&batch->bytes);
    redis_clear_buffer(&batch->commands);
    if (batch->nested.size + batch->texts.size > 0) {
        redis_clear_buffer(&batch->texts);
        redis_clear_buffer(&batch->nested);
    }
    *batch = (struct pipeline_batch){.requests = batch->requests,
                                     .bytes = batch->bytes,
                                     .commands = batch->commands,
                                     .texts = batch->texts,
                                     .nested = batch->nested};
}

size_t pipeline_batch_memory(const struct pipeline_batch *batch)
{
    return batch->requests.capacity + batch->bytes.capacity + batch->commands.capacity +
           batch->texts.capacity + batch->nested.capacity;
}

void pipeline_batch_shrink(struct pipeline_batch *batch)
{
    buf_shrink(&batch->requests, 0);
    buf_shrink(&batch->bytes, 0);
    buf_shrink(&batch->commands, 0);
    buf_shrink(&batch->texts, 0);
    buf_shrink(&batch->nested, 0);
}

void pipeline_batch_done(struct pipeline_batch *batch)
{
    buf_done(&batch->requests);
    buf_done(&batch->bytes);
    buf_done(&batch->commands);
    buf_done(&batch->texts);
    buf_done(&batch->nested);
}

void redis_clear_buffer(struct buf *buf)
{
    buf_reset(buf, IDLE_CAPACITY);
}
