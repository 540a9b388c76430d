/* Requests as Redis's clients write them, with the reply as text: 1, "value", OK, null, [1, "b"],
 * or an error's text. */
#ifndef TEST_KV_REQUESTS_H
#define TEST_KV_REQUESTS_H

#include "kv_driver.h"
#include "store/commands/call.h"
#include "store/commands/rendering.h"

#include <stdio.h>

enum { REQUEST_WORDS_MAX = 64 };

/* A request and what it answers. "wait 100" lets 100 ms pass. In words, ~ stands for a blank. */
struct exchange {
    const char *request;
    const char *reply;
};

struct text_sink {
    struct value_sink sink;
    struct buf *values;
};

static inline void put_text_value(const struct value_sink *sink, const struct reply_value *value)
{
    reply_put_value(CONTAINER_OF(sink, struct text_sink, sink)->values, value);
}

/* Writes the next value, with those in it. */
static inline void print_value(struct reader *values, struct buf *out)
{
    struct reply_value value;
    assert_true(reply_value_next(values, &value));
    const bool has_pairs = value.kind == VALUE_MAP || value.kind == VALUE_PAIRS;
    switch (value.kind) {
    case VALUE_NULL:
    case VALUE_NULL_ARRAY:
        buf_print(out, "null");
        return;
    case VALUE_INTEGER:
        buf_print(out, "%lld", (long long)value.integer);
        return;
    case VALUE_OK:
        buf_print(out, "OK");
        return;
    case VALUE_BYTES:
        buf_print(out, "\"%.*s\"", (int)value.bytes.size, (const char *)value.bytes.data);
        return;
    case VALUE_ERROR:
    case VALUE_STATUS:
        buf_append_slice(out, value.bytes);
        return;
    default:
        buf_print(out, "[");
        for (int64_t i = 0; i < value.integer * (has_pairs ? 2 : 1); i++) {
            buf_print(out, i > 0 ? ", " : "");
            print_value(values, out);
        }
        buf_print(out, "]");
    }
}

/* Executes the commands that the request has become, and writes their reply. */
static inline void execute_translated(struct driver *driver, const struct translation *translation,
                                      struct buf *out)
{
    struct buf values = {0};
    struct reply reply;
    buf_clear(&driver->bytes);
    command_encode(&(struct command){.operation = OPERATION_BATCH,
                                     .commands = buf_slice(translation->commands)},
                   &driver->bytes);
    reply = apply_bytes(driver, buf_slice(&driver->bytes));
    assert_int_equal(reply.status, 0);
    struct store_replies replies = {.reader = reader_of(reply.data)};
    const struct text_sink sink = {.sink.put = put_text_value, .values = &values};
    const struct rendering_context context = {.now_ms = driver->time_ms};
    struct rendering rendering = {
        .form = &translation->form, .replies = &replies, .context = &context, .sink = &sink.sink};
    if (translation->row->render != NULL) {
        translation->row->render(&rendering);
    } else {
        buf_append_slice(&values, rendering_next(&rendering, 0).data);
    }
    if (rendering.status != 0) {
        buf_print(out, "%s", kvapp_err_name(rendering.status));
    } else {
        struct reader reader = reader_of(buf_slice(&values));
        print_value(&reader, out);
    }
    buf_done(&values);
}

/* Executes a request and writes its reply. */
static inline void execute_request(struct driver *driver, const char *request, struct buf *out)
{
    struct slice words[REQUEST_WORDS_MAX];
    char *copy = memory_copy_string(request);
    char *rest = NULL;
    size_t count = 0;
    for (char *word = strtok_r(copy, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        for (char *at = strchr(word, '~'); at != NULL; at = strchr(at, '~')) {
            *at = ' ';
        }
        assert_true(count < REQUEST_WORDS_MAX);
        words[count++] = text(word);
    }
    struct buf commands = {0};
    struct buf notes = {0};
    const struct translation_context context = {.random = 1, .now_ms = driver->time_ms};
    struct translation translation = {.row = command_row_named(words[0]),
                                      .arguments = words,
                                      .count = count,
                                      .context = &context,
                                      .commands = &commands,
                                      .notes = &notes};
    assert_non_null(translation.row);
    if (!command_row_fits_arity(translation.row, count)) {
        buf_print(out, "wrong number of arguments");
    } else if (command_translate(&translation)) {
        execute_translated(driver, &translation, out);
    } else {
        buf_append_slice(out, buf_slice(&translation.error));
        buf_done(&translation.error);
    }
    buf_done(&commands);
    buf_done(&notes);
    free(copy);
}

/* Asserts that each request answers as it should. */
static inline void assert_exchanges(struct driver *driver, const struct exchange *exchanges,
                                    size_t count)
{
    struct buf reply = {0};
    for (size_t i = 0; i < count; i++) {
        if (strncmp(exchanges[i].request, "wait ", 5) == 0) {
            driver->time_ms += strtoull(exchanges[i].request + 5, NULL, 10);
            continue;
        }
        buf_clear(&reply);
        execute_request(driver, exchanges[i].request, &reply);
        buf_put_u8(&reply, 0);
        if (strcmp((const char *)reply.data, exchanges[i].reply) != 0) {
            fail_msg("%s answers %s instead of %s", exchanges[i].request, (const char *)reply.data,
                     exchanges[i].reply);
        }
    }
    buf_done(&reply);
}

#endif
