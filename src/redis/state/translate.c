/*
 * Renders the store's replies and errors as Redis clients expect them.
 */
#include "redis/state/translate.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/number.h"
#include "base/pause.h"
#include "types/dump/dump.h"

bool redis_translate(const struct command_row *row, const struct resp_request *request,
                     const struct translation_context *context, const struct resp_writer *writer,
                     struct buf *commands, struct buf *notes, struct reply_form *ret_form)
{
    struct translation translation = {
        .row = row,
        .arguments = request->arguments,
        .count = request->count,
        .context = context,
        .protocol = (uint8_t)writer->version,
        .commands = commands,
        .notes = notes,
    };
    const bool is_translated = command_translate(&translation);
    if (is_translated) {
        *ret_form = translation.form;
    } else {
        ret_form->flags = translation.form.flags & FORM_EXCEEDS_LIMIT;
        ret_form->number = ret_form->flags != 0 ? translation.form.number : 0;
        resp_error(writer, "%.*s", SLICE_ARGS(translation.error));
        buf_done(&translation.error);
    }
    return is_translated;
}

/* ---- values ---- */

/* Writes the values of one reply. */
struct resp_sink {
    struct value_sink sink;
    const struct resp_writer *writer;
    const struct rendering_context *context;
    struct rendering *rendering;
    size_t begin;           /* of the reply in the writer's buffer */
    bool has_flushed;       /* A part of the reply was sent. */
    uint64_t left;          /* values that put_values still expects, */
    uint64_t left_of_pairs; /* and how many of them belong to PAIRS */
};

/* Appends one value. Of an array, a set or a map, that is only the header. */
static void put_value(const struct value_sink *sink, const struct reply_value *value)
{
    const struct resp_writer *writer = CONTAINER_OF(sink, struct resp_sink, sink)->writer;
    const size_t count = (size_t)value->integer;
    /* A script that reads a large collection must not stop the server. */
    pause_point(PAUSE_COMPARE + value->bytes.size / PAUSE_COPIED_BYTES);
    switch (value->kind) {
    case VALUE_NULL:
        resp_null(writer);
        break;
    case VALUE_NULL_ARRAY:
        resp_null_array(writer);
        break;
    case VALUE_INTEGER:
        resp_integer(writer, value->integer);
        break;
    case VALUE_BYTES:
        resp_bulk(writer, value->bytes);
        break;
    case VALUE_OK:
        buf_append(writer->out, "+OK\r\n", 5);
        break;
    case VALUE_STATUS:
        resp_status_of(writer, value->bytes);
        break;
    case VALUE_ERROR:
        resp_error(writer, "%.*s", SLICE_ARGS(value->bytes));
        break;
    case VALUE_DOUBLE:
        resp_double(writer, value->number);
        break;
    case VALUE_COORDINATE:
        resp_coordinate(writer, value->number);
        break;
    case VALUE_ARRAY:
        resp_array(writer, count);
        break;
    case VALUE_SET:
        resp_set(writer, count);
        break;
    case VALUE_MAP:
        resp_map(writer, count);
        break;
    case VALUE_PAIRS:
        resp_array(writer, writer->version < 3 ? 2 * count : count);
        break;
    case VALUE_TABLE:
        (writer->version < 3 ? resp_array : resp_map)(writer, count);
        break;
    case VALUE_ROW:
        if (writer->version < 3) {
            resp_array(writer, 2);
        }
        break;
    case VALUE_BOOLEAN:
        resp_boolean(writer, value->integer != 0);
        break;
    case VALUE_LONG_BYTES:
        buf_print(writer->out, "$%zu\r\n", count);
        break;
    case VALUE_CHUNK:
        buf_append_slice(writer->out, value->bytes.size > 0 ? value->bytes : slice_of("\r\n", 2));
        break;
    case VALUE_LOAN: /* put_values puts it. */
    case VALUE_KINDS:
        break;
    }
}

/* Sends the buffer if the reply is streamed and has filled a chunk. Returns false if the client is
 * gone. */
static bool flush(struct resp_sink *resp)
{
    struct reply_outlet *outlet = resp->context->outlet;
    if (outlet == NULL || resp->writer->out->size - resp->begin < OUTLET_CHUNK_SIZE) {
        return true;
    }
    resp->begin = 0;
    resp->has_flushed = true;
    return outlet->flush(outlet);
}

static void put_streamed(const struct value_sink *sink, const struct reply_value *value)
{
    struct resp_sink *resp = CONTAINER_OF(sink, struct resp_sink, sink);
    struct buf *out = resp->writer->out;
    if (value->kind != VALUE_BYTES || value->bytes.size < OUTLET_CHUNK_SIZE) {
        put_value(sink, value);
    } else {
        buf_print(out, "$%zu\r\n", value->bytes.size);
        for (struct reader rest = reader_of(value->bytes); rest.left > 0 && flush(resp);) {
            buf_append_slice(out, reader_bytes(&rest, least(rest.left, OUTLET_CHUNK_SIZE)));
        }
        buf_append(out, "\r\n", 2);
    }
    (void)flush(resp);
}

/* Copies the string of a loan into the reply, for a script or an outlet. */
static bool copy_loan(struct resp_sink *resp, const struct loan *loan)
{
    enum { PIECE_SIZE = 256 * 1024 };
    struct buf *out = resp->writer->out;
    struct loan_writer writer = loan_put_head(loan, out);
    while (writer.done < loan->size) {
        const size_t left = loan->size - writer.done;
        const size_t size = left < PIECE_SIZE ? left : PIECE_SIZE;
        if (!loans_read(resp->context->loans, loan->number, writer.done, size, out)) {
            return false;
        }
        loan_note_piece(&writer, slice_of(out->data + out->size - size, size));
        if (!flush(resp)) {
            return false;
        }
    }
    loan_put_tail(&writer, out);
    return true;
}

static bool put_loan(const struct value_sink *sink, const struct loan *loan)
{
    struct resp_sink *resp = CONTAINER_OF(sink, struct resp_sink, sink);
    struct buf *out = resp->writer->out;
    buf_print(out, "$%zu\r\n", loan_formed_size(loan));
    if (resp->context->gaps != NULL) {
        const struct reply_gap gap = {.at = out->size, .loan = *loan};
        buf_append(resp->context->gaps, &gap, sizeof gap);
    } else if (!copy_loan(resp, loan)) {
        return false;
    }
    buf_append(out, "\r\n", 2);
    return true;
}

/* Each value says how many others it contains, so one pass over all of them is enough. Only PAIRS
 * need a header for each pair, and their values contain no others. */
static void put_values(const struct value_sink *sink, struct slice values)
{
    struct resp_sink *resp = CONTAINER_OF(sink, struct resp_sink, sink);
    struct reader reader = reader_of(values);
    struct reply_value value;
    for (; resp->left > 0 && reply_value_next(&reader, &value); resp->left--) {
        const bool is_in_pair = resp->left_of_pairs > 0;
        if (is_in_pair && value.kind >= VALUE_ARRAY && value.kind != VALUE_STATUS &&
            value.kind != VALUE_LOAN) {
            break; /* No command has written these bytes. */
        }
        if (is_in_pair && resp->left_of_pairs-- % 2 == 0 && resp->writer->version >= 3) {
            resp_array(resp->writer, 2);
        }
        sink->put(sink, &value);
        if (value.kind == VALUE_MAP || value.kind == VALUE_PAIRS) {
            resp->left += 2 * (uint64_t)value.integer;
            resp->left_of_pairs = value.kind == VALUE_PAIRS ? 2 * (uint64_t)value.integer : 0;
        } else if (value.kind == VALUE_ARRAY || value.kind == VALUE_SET ||
                   value.kind == VALUE_TABLE) {
            resp->left += (uint64_t)value.integer;
        } else if (value.kind == VALUE_ROW) {
            resp->left += 2;
        } else if (value.kind == VALUE_LONG_BYTES ||
                   (value.kind == VALUE_CHUNK && value.bytes.size > 0)) {
            resp->left++;
        } else if (value.kind == VALUE_LOAN) {
            rendering_loan(resp->rendering, value.bytes);
        }
    }
}

/* Writes the value that a call (store/commands/call.h) returns. */
static void put_result(struct resp_sink *resp)
{
    struct rendering *rendering = resp->rendering;
    const struct reply reply = rendering_next(rendering, 0);
    if (reply.is_loan) {
        rendering_string(rendering, &reply);
        return;
    }
    put_values(&resp->sink, reply.data);
    if (resp->left > 0 && rendering->status == 0) {
        rendering->status = KV_ERR_MALFORMED;
    }
}

/* ---- errors ---- */

/*
 * The first word tells a client whether it may send the command again. It may after CLUSTERDOWN,
 * TRYAGAIN, LOADING and OOM, since the command was not logged. After UNKNOWN the command might take
 * effect twice. A write that was logged and timed out must therefore have the status
 * OUTCOME_UNKNOWN, not TIMEOUT.
 */
static const char *error_word(int status)
{
    switch (status) {
    case KV_ERR_OUTCOME_UNKNOWN:
    case KV_ERR_SESSION_UNKNOWN:
    case KV_ERR_SEQUENCE_STALE:
    case KV_ERR_CONNECTION:
    case KV_ERR_IO:
        return "UNKNOWN";
    case KV_ERR_NO_LEADER:
    case KV_ERR_NOT_LEADER:
    case KV_ERR_REMOVED:
        return "CLUSTERDOWN";
    case KV_ERR_BUSY:
    case KV_ERR_TIMEOUT:
        return "TRYAGAIN";
    case KV_ERR_FULL:
    case KV_ERR_NO_MEMORY:
        return "OOM";
    case KV_ERR_STOPPED:
        return "LOADING";
    case KV_ERR_LOGIN:
        return "NOAUTH";
    default:
        return "ERR";
    }
}

void redis_error_of(int status, const char *sentence, const struct resp_writer *writer)
{
    const char *text = sentence != NULL ? sentence : kvapp_err_sentence(status);
    resp_error(writer, "%s %s", error_word(status), text);
}

/* Returns Redis's error for a status that is about the command or its key; NULL for any other. */
static const char *error_of_command(int status)
{
    switch (status) {
    case KV_ERR_NOT_INTEGER:
        return "ERR value is not an integer or out of range";
    case KV_ERR_NOT_FLOAT:
        return "ERR value is not a valid float";
    case KV_ERR_OVERFLOW:
        return "ERR increment or decrement would overflow";
    case KV_ERR_VALUE_TOO_LARGE:
        return "ERR string exceeds maximum allowed size (proto-max-bulk-len)";
    case KV_ERR_NOT_FOUND:
        return "ERR no such key";
    case KV_ERR_WRONG_TYPE:
        return "WRONGTYPE Operation against a key holding the wrong kind of value";
    case KV_ERR_READ_ONLY:
        return "READONLY the cluster follows a source until kvapp migrate --cut-over";
    case KV_ERR_INCOMPLETE:
        return "MASTERDOWN the data is incomplete until kvapp migrate has finished its full sync";
    case KV_ERR_WRONG_SHARD:
        return "ERR the key belongs to another shard, and databases 1 to 15 to shard 0";
    case KV_ERR_REPLY_TOO_LARGE:
        return "ERR the reply would be too large";
    case KV_ERR_TOO_MUCH_WORK:
        return "ERR too much work for one transaction: split it or raise command-time-limit (with "
               "scripts: script-time-limit)";
    case KV_ERR_REFUSED:
        return "ERR a script in this transaction was stopped, so the transaction had no effect";
    default:
        return NULL;
    }
}

void redis_error_of_command(int status, const struct resp_writer *writer)
{
    const char *text = error_of_command(status);
    if (text != NULL) {
        resp_error(writer, "%s", text);
    } else {
        redis_error_of(status, NULL, writer);
    }
}

/* ---- a whole reply ---- */

int redis_render(const struct reply_form *form, struct store_replies *replies,
                 const struct rendering_context *context, const struct resp_writer *writer)
{
    struct resp_sink resp = {.sink = {.put = context->outlet == NULL ? put_value : put_streamed,
                                      .put_loan = put_loan,
                                      .put_values = put_values},
                             .writer = writer,
                             .context = context,
                             .begin = writer->out->size,
                             .left = 1};
    struct rendering rendering = {.form = form,
                                  .replies = replies,
                                  .context = context,
                                  .sink = &resp.sink,
                                  .is_redis_8 = writer->is_redis_8};
    resp.rendering = &rendering;
    const size_t gaps_size = context->gaps == NULL ? 0 : context->gaps->size;
    if (form->row->render != NULL) {
        form->row->render(&rendering);
    } else {
        put_result(&resp);
    }
    CHECK(rendering.taken == form->count);
    if (rendering.status != 0 && resp.has_flushed) {
        context->outlet->status = rendering.status;
    } else if (rendering.status != 0) {
        writer->out->size = resp.begin;
        if (context->gaps != NULL) {
            context->gaps->size = gaps_size;
        }
        if (rendering.error != NULL) {
            resp_error(writer, "%s", rendering.error);
        } else {
            redis_error_of_command(rendering.status, writer);
        }
    }
    return rendering.status;
}

void redis_render_ping(const struct resp_request *request, const struct resp_writer *writer)
{
    if (request->count > 2) {
        resp_error(writer, "ERR wrong number of arguments for 'ping' command");
    } else if (request->count == 2) {
        resp_bulk(writer, request->arguments[1]);
    } else {
        resp_status(writer, "PONG");
    }
}

void redis_render_time(uint64_t now_ms, const struct resp_writer *writer)
{
    const uint64_t parts[] = {now_ms / 1000, now_ms % 1000 * 1000};
    resp_array(writer, 2);
    for (size_t i = 0; i < 2; i++) {
        char text[INTEGER_TEXT_SIZE_MAX];
        const char *from = number_write_before(text + sizeof text, (int64_t)parts[i]);
        resp_bulk(writer, slice_of(from, (size_t)(text + sizeof text - from)));
    }
}

bool reads_unnamed_keys(const struct command_row *row, const struct resp_request *request)
{
    const bool is_sort = strcmp(row->name, "sort_ro") == 0;
    for (size_t i = 3; is_sort && i < request->count; i++) {
        if (slice_contains(request->arguments[i], "*")) {
            return true;
        }
    }
    return (row->traits & READS_INDEX) != 0;
}
