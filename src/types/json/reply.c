/*
 * Writes JSON values into a reply. A string's size precedes its bytes, so a text that is streamed
 * (executor/drain.h) is printed twice: once to measure it, and once to send it in chunks.
 */
#include "types/json/query.h"

#include "base/decimal.h"

enum {
    STEP_SIZE = DRAIN_CHUNK_SIZE / 4, /* bytes of text between two checks of the limits */
    PRINTED_BYTE_WORK = 4,
    STRING_HEADER_SIZE = 5,
};

/* ---- text ---- */

struct text_reply {
    struct printer printer;
    struct matcher *query;
    size_t begin;     /* of the text or the current chunk, in the page */
    uint64_t dropped; /* bytes that were only measured */
};

static void begin_string(struct text_reply *text, enum reply_value_kind kind)
{
    struct buf *page = text->printer.out;
    (void)reply_put_many(page, kind, 0);
    text->begin = page->size;
    text->printer.chunk_end = page->size + STEP_SIZE;
}

/* Returns the string's size. */
static size_t end_string(const struct text_reply *text)
{
    struct buf *page = text->printer.out;
    reply_set_count(page, text->begin - sizeof(uint32_t), page->size - text->begin);
    return page->size - text->begin;
}

static bool on_printed_chunk(struct printer *printer)
{
    struct text_reply *text = CONTAINER_OF(printer, struct text_reply, printer);
    struct store *store = text->query->store;
    struct buf *page = printer->out;
    printer->document->work += PRINTED_BYTE_WORK * (page->size + STEP_SIZE - printer->chunk_end);
    if (store->drain != NULL && text->dropped + page->size - text->begin >= DRAIN_CHUNK_SIZE) {
        text->dropped += page->size - text->begin;
        page->size = text->begin;
    }
    printer->chunk_end = page->size + STEP_SIZE;
    if (text->dropped > UINT32_MAX - DRAIN_CHUNK_SIZE) {
        text->query->error = "ERR the reply would have more than 4 GiB: select a part with a path";
    }
    return matcher_spend(text->query) && (store->drain != NULL || page->size <= store->room);
}

static bool on_sent_chunk(struct printer *printer)
{
    struct text_reply *text = CONTAINER_OF(printer, struct text_reply, printer);
    (void)end_string(text);
    const bool is_finished = reply_is_finished(text->query->store);
    begin_string(text, VALUE_CHUNK);
    return !is_finished;
}

static void send_in_chunks(struct text_reply *text, text_function *print, void *context)
{
    struct buf *page = text->printer.out;
    const size_t size = text->dropped + page->size - text->begin;
    page->size = text->begin - STRING_HEADER_SIZE;
    (void)reply_put_many(page, VALUE_LONG_BYTES, size);
    text->printer.on_chunk = on_sent_chunk;
    begin_string(text, VALUE_CHUNK);
    (void)print(&text->printer, context);
    if (end_string(text) > 0) {
        begin_string(text, VALUE_CHUNK);
    }
}

bool put_printed(struct matcher *query, const struct text_layout *layout, text_function *print,
                 void *context)
{
    struct text_reply text = {
        .printer = {.document = &query->document,
                    .out = &query->store->page,
                    .layout = layout != NULL ? *layout : (struct text_layout){.indent = {0}},
                    .on_chunk = on_printed_chunk},
        .query = query,
    };
    begin_string(&text, VALUE_BYTES);
    if (!print(&text.printer, context)) {
        query->store->page.size = text.begin - STRING_HEADER_SIZE;
        return false;
    }
    if (text.dropped == 0) {
        (void)end_string(&text);
    } else if (matcher_spend(query)) {
        send_in_chunks(&text, print, context);
    }
    return true;
}

static bool print_one(struct printer *printer, void *value)
{
    print_value(printer, *(const uint8_t **)value);
    return true;
}

void put_json(struct matcher *query, const struct text_layout *layout, const uint8_t *value)
{
    (void)put_printed(query, layout, print_one, &value);
}

/* ---- the protocol's own types ---- */

void put_json_number(struct store *store, const uint8_t *number)
{
    if (packed_is_i64(number)) {
        reply_put_integer(&store->page, (int64_t)packed_integer_of(number));
    } else if (is_resp3(store)) {
        reply_put_double(&store->page, packed_double_of(number));
    } else {
        uint8_t text[DECIMAL_TEXT_SIZE_MAX];
        const size_t size = decimal_format(packed_double_of(number), text);
        const bool is_whole = memcmp(text + size - 2, ".0", 2) == 0;
        reply_put_bytes(&store->page, slice_of(text, is_whole ? size - 2 : size));
    }
}

/* The recursion ends at PACKED_DEPTH_MAX. */
static void put_container(struct matcher *query, enum value_format format, const uint8_t *container)
{
    struct buf *page = &query->store->page;
    const bool is_object = packed_type(container) == IS_OBJECT;
    const uint64_t length = container_length(&query->document, container);
    if (format == FORMAT_RESP) {
        (void)reply_put_many(page, VALUE_ARRAY, 1 + (length << is_object));
        reply_put_status(page, is_object ? "{" : "[");
    } else {
        (void)reply_put_many(page, is_object ? VALUE_MAP : VALUE_ARRAY, length);
    }
    struct children children;
    children_begin(&children, &query->document, container, 0);
    for (struct child child; matcher_spend(query) && !reply_is_finished(query->store) &&
                             children_next(&children, &child);) {
        if (is_object) {
            reply_put_bytes(page, packed_content(child.name));
        }
        put_formatted(query, format, NULL, child.value);
    }
}

void put_formatted(struct matcher *query, enum value_format format,
                   const struct text_layout *layout, const uint8_t *value)
{
    struct buf *page = &query->store->page;
    const enum packed_type type = packed_type(value);
    query->document.work += WORK_ELEMENT_READ;
    if (format == FORMAT_TEXT || (format == FORMAT_EXPAND1 && type >= IS_STRING)) {
        put_json(query, layout, value);
    } else if (type == IS_NULL) {
        reply_put_null(page);
    } else if (type == IS_BOOLEAN && format == FORMAT_RESP) {
        reply_put_status(page, *value == PACKED_TRUE ? "true" : "false");
    } else if (type == IS_BOOLEAN) {
        reply_put_boolean(page, *value == PACKED_TRUE);
    } else if (type == IS_STRING) {
        reply_put_bytes(page, packed_content(value));
    } else if (packed_is_number(value)) {
        put_json_number(query->store, value);
    } else {
        put_container(query, format, value);
    }
}

bool parse_format(struct store *store, struct slice word, const char *text_word,
                  enum value_format *ret_format)
{
    if (!slice_is_one_of(word, "expand expand1") && !slice_is_word(word, text_word)) {
        return fail(store, "ERR wrong reply format");
    }
    if (!is_resp3(store)) {
        return fail(store, "ERR FORMAT argument is not supported on RESP2");
    }
    *ret_format = slice_is_word(word, "expand")    ? FORMAT_EXPAND
                  : slice_is_word(word, "expand1") ? FORMAT_EXPAND1
                                                   : FORMAT_TEXT;
    return true;
}
