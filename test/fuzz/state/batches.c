/* Turns generated requests into commands of the store, and renders their replies. */
#include "state.h"

#include "base/memory.h"
#include "redis/state/translate.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/large_values/large_elements.h"
#include "store/large_values/uploads.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- requests ---- */

void trace_request(const struct slice *arguments, size_t count, uint8_t database)
{
    enum { SHOWN_MAX = 48 };
    printf("# db %u:", database);
    for (size_t i = 0; i < count; i++) {
        printf(" ");
        for (size_t at = 0; at < arguments[i].size && at < SHOWN_MAX; at++) {
            const uint8_t byte = arguments[i].data[at];
            printf(byte > ' ' && byte <= '~' ? "%c" : "\\x%02x", byte);
        }
        if (arguments[i].size == 0 || arguments[i].size > SHOWN_MAX) {
            printf("(%zu bytes)", arguments[i].size);
        }
    }
    printf("\n");
}

/* Logs a large value in parts, and puts the reference to the upload in its place. */
static void upload_value(struct run *run, struct slice *value, struct buf *reference)
{
    struct upload upload;
    if (value->size > VALUE_SIZE_MAX && !generate_one_in(&run->generator, 4) &&
        upload_bytes(run, *value, &upload)) {
        upload_encode(&upload, reference);
        *value = slice_of(reference->data + reference->size - UPLOAD_REFERENCE_SIZE,
                          UPLOAD_REFERENCE_SIZE);
        run_reached(run, EVENT_UPLOADED);
    }
}

static void translate(struct run *run, struct batch *batch, const struct kv *kv,
                      struct translation *translation, struct slice references)
{
    const struct command_row *row = translation->row;
    const struct translation_context context = {
        .random = (row->flags & ROW_USES_TIME) != 0 ? run->time_ms : prng_next(&run->random),
        .now_ms = run->time_ms,
        .level = run->level,
        .database = generate_one_in(&run->generator, 24),
        .map = kv_map(kv),
        .references = references,
    };
    if (run->traces) {
        trace_request(translation->arguments, translation->count, context.database);
    }
    translation->context = &context;
    translation->protocol = (uint8_t)(2 + run->time_ms % 2); /* as in batch_render */
    translation->commands = &batch->commands;
    translation->notes = &batch->notes;
    const size_t before = batch->commands.size;
    if (command_translate(translation)) {
        buf_append(&batch->forms, &translation->form, sizeof translation->form);
        batch->count += translation->form.count;
        batch->has_uploads |= references.size > 0;
        struct command_iterator added = command_iterator_of_batch(
            slice_of(batch->commands.data + before, batch->commands.size - before));
        for (struct command command; command_next(&added, &command);) {
            batch->writes |= operation_is_write(command.operation);
        }
    }
    translation->context = NULL;
    buf_done(&translation->error);
}

/* Makes some of the elements large. There are few different ones, so that searches find them. */
static void enlarge_elements(struct run *run, const struct command_row *row,
                             struct slice *arguments, size_t count, struct buf *bytes)
{
    static const size_t sizes[] = {VALUE_SIZE_MAX, VALUE_SIZE_MAX + 1, 2 * REPLY_SIZE_MAX};
    struct element_places places = element_places_begin(row, count);
    memset(buf_extend(bytes, 2 * REPLY_SIZE_MAX), 'e', 2 * REPLY_SIZE_MAX);
    memset(bytes->data + STRING_BLOCK_SIZE, 0, 2 * STRING_BLOCK_SIZE); /* a gap */
    for (size_t i = 1; i < count; i++) {
        if (element_places_next(&places, arguments[i]) &&
            generate_one_in(&run->generator, 1 + count / 4)) {
            arguments[i] = slice_of(bytes->data, sizes[generate_below(&run->generator, 3)]);
        }
    }
}

/* As upload_value, for the elements among the arguments of a write. */
static void upload_elements(struct run *run, const struct command_row *row, struct slice *arguments,
                            size_t count, struct buf *references)
{
    struct element_places places = element_places_begin(row, count);
    (void)buf_extend(references, UPLOADS_MAX * UPLOAD_REFERENCE_SIZE); /* So they do not move. */
    buf_clear(references);
    for (size_t i = 1; i < count && references->size < UPLOADS_MAX * UPLOAD_REFERENCE_SIZE; i++) {
        if (element_places_next(&places, arguments[i])) {
            upload_value(run, &arguments[i], references);
        }
    }
}

static void add(struct run *run, struct batch *batch, const struct kv *kv, enum origin origin,
                const struct command_row *row, const char *syntax)
{
    struct buf request = {0};
    struct buf reference = {0};
    struct buf large = {0};
    generate_request(&run->generator, row, syntax, &request);
    struct reader reader = reader_of(buf_slice(&request));
    const size_t count = reader_count_sized(reader);
    struct slice *arguments = memory_new(count, sizeof *arguments);
    for (size_t i = 0; i < count; i++) {
        arguments[i] = reader_sized(&reader);
    }
    if (command_row_fits_arity(row, count)) {
        if (row->elements.first != 0 && generate_one_in(&run->generator, 6)) {
            enlarge_elements(run, row, arguments, count, &large);
        }
        if (origin == FROM_CLIENT && row->value_at != 0) {
            upload_value(run, &arguments[row->value_at], &reference);
        } else if (origin == FROM_CLIENT && (row->flags & ROW_WRITES) != 0) {
            upload_elements(run, row, arguments, count, &reference);
        }
        struct translation translation = {.row = row, .arguments = arguments, .count = count};
        translate(run, batch, kv, &translation, buf_slice(&reference));
    }
    free(arguments);
    buf_done(&large);
    buf_done(&reference);
    buf_done(&request);
}

void batch_add_request(struct run *run, struct batch *batch, const struct kv *kv,
                       enum origin origin)
{
    const struct command_row *row = generate_row(&run->generator);
    if (strcmp(row->name, "function|restore") == 0 && origin != FROM_SCRIPT) {
        /* The log has a policy and libraries in place of the client's payload. */
        add(run, batch, kv, origin, row, "{FLUSH | APPEND | REPLACE} function-code...");
    } else if (strcmp(row->name, "ft.create") == 0 && origin != FROM_SCRIPT &&
               generate_one_in(&run->generator, 3)) {
        /* The rows cannot say how many arguments a counted list has. */
        add(run, batch, kv, origin, row,
            "vector-index SCHEMA A TAG V VECTOR {FLAT | HNSW} vector-option-count TYPE FLOAT32 "
            "DIM dimensions DISTANCE_METRIC L2");
    } else if (strcmp(row->name, "ft.hybrid") == 0 && generate_one_in(&run->generator, 2)) {
        add(run, batch, kv, origin, row,
            "vector-index SEARCH query VSIM vector-field blob [FILTER query] [COMBINE {RRF | "
            "LINEAR}]");
    } else if (origin != FROM_SCRIPT || (row->flags & (ROW_NOSCRIPT | ROW_SHOWS_REVISION)) == 0) {
        add(run, batch, kv, origin, row, row->syntax);
    }
}

void batch_add_row(struct run *run, struct batch *batch, const struct command_row *row,
                   const char *syntax)
{
    add(run, batch, run->leader, FROM_CLIENT, row, syntax);
}

void batch_add_command(struct batch *batch, const struct command *command)
{
    const struct reply_form form = {.count = 1};
    buf_append(&batch->forms, &form, sizeof form);
    command_encode_into_batch(command, &batch->commands);
    batch->count++;
    batch->writes |= operation_is_write(command->operation);
}

struct command batch_command(const struct batch *batch, uint32_t options)
{
    return (struct command){
        .operation = batch->writes ? OPERATION_BATCH : OPERATION_READ_BATCH,
        .options = options | (batch->has_uploads && batch->writes ? OPTION_UPLOADED : 0),
        .commands = buf_slice(&batch->commands),
    };
}

struct command batch_unwrap(const struct batch *batch)
{
    struct command command = batch_command(batch, 0);
    struct command_iterator commands = command_iterator_of_batch(command.commands);
    if (batch->count == 1) {
        CHECK(command_next(&commands, &command));
    }
    return command;
}

void batch_done(struct batch *batch)
{
    buf_done(&batch->commands);
    buf_done(&batch->notes);
    buf_done(&batch->forms);
    *batch = (struct batch){0};
}

/* ---- replies ---- */

/* Keeps the payload of a bulk string for RESTORE. */
static void keep_dump(struct generator *generator, struct slice text)
{
    const uint8_t *payload = (const uint8_t *)memchr(text.data, '\n', text.size) + 1;
    const size_t size = text.size - (size_t)(payload - text.data);
    if (size > 2) {
        buf_clear(&generator->dump);
        buf_append(&generator->dump, payload, size - 2);
    }
}

void batch_render(struct run *run, const struct batch *batch, const struct command *command,
                  const struct reply *reply)
{
    const bool is_batch = command->commands.size > 0;
    struct store_replies replies = {.reader = reader_of(reply->data),
                                    .alone = is_batch ? NULL : reply};
    struct buf text = {0};
    struct buf gaps = {0};
    const struct rendering_context context = {.now_ms = run->time_ms,
                                              .map = kv_map(run->leader),
                                              .notes = buf_slice(&batch->notes),
                                              .gaps = &gaps};
    const struct resp_writer writer = {.out = &text, .version = 2 + (unsigned)(run->time_ms % 2)};
    uint64_t left = !is_batch ? 1 : reply->status == 0 ? reply->count : 0;
    for (size_t at = 0; at < batch->forms.size; at += sizeof(struct reply_form)) {
        struct reply_form form;
        memcpy(&form, batch->forms.data + at, sizeof form);
        if (form.count > left) {
            break;
        }
        left -= form.count;
        if (form.row == NULL) {
            (void)store_replies_next(&replies);
            continue;
        }
        buf_clear(&text);
        redis_render(&form, &replies, &context, &writer);
        if (text.data[0] != '-') {
            run_succeeded(run, form.row->name);
        }
        if (text.data[0] == '$' && strcmp(form.row->name, "dump") == 0) {
            keep_dump(&run->generator, buf_slice(&text));
        }
    }
    buf_done(&gaps);
    buf_done(&text);
}

void submit_and_render(struct run *run, struct batch *batch, struct command command)
{
    if (batch->count > 0) {
        const struct reply reply = submit(run, &command);
        batch_render(run, batch, &command, &reply);
    }
    batch_done(batch);
}

/* ---- the native protocol ---- */

static struct slice key_if(struct run *run, unsigned is_wanted, struct buf *room)
{
    if (is_wanted != 0) {
        generate_key(&run->generator, NULL, room);
    }
    return buf_slice(room);
}

static void choose_strings(struct run *run, unsigned parts, struct operation_strings *strings,
                           struct command *command)
{
    command->key = key_if(run, parts & COMMAND_KEY, &strings->key);
    command->end = key_if(run, parts & COMMAND_END, &strings->end);
    command->target = key_if(run, parts & COMMAND_TARGET, &strings->target);
    command->prefix = slice_of("st", (parts & COMMAND_PREFIX) != 0 ? 2 : 0);
    command->pattern = slice_of("*1*", (parts & COMMAND_PATTERN) != 0 ? 3 : 0);
    if ((parts & COMMAND_VALUE) != 0) {
        generate_value(&run->generator, &strings->value);
        command->value = buf_slice(&strings->value);
    }
}

struct command generate_operation(struct run *run, struct operation_strings *strings)
{
    struct generator *generator = &run->generator;
    size_t count = 0;
    while (operation_row((unsigned)count) != NULL) {
        count++;
    }
    struct command command = {.operation = (enum operation)generate_below(generator, count)};
    const struct command_row *row = operation_row(command.operation);
    unsigned parts =
        (unsigned)prng_next(&run->random) & operation_parts[row - operation_rows].optional;
    parts = (parts & (unsigned)prng_next(&run->random)) |
            operation_parts[row - operation_rows].required;
    choose_strings(run, parts, strings, &command);
    if ((parts & COMMAND_EXPECT) != 0) {
        command.has_expected = true;
        command.expected_revision = kv_applied_index(run->leader) * generate_below(generator, 2);
    }
    if ((parts & COMMAND_OPTIONS) != 0) {
        command.options =
            (uint32_t)prng_next(&run->random) & operation_parts[row - operation_rows].options;
        command.options &= (uint32_t)prng_next(&run->random);
    }
    if ((parts & COMMAND_EXPIRY) != 0) {
        command.expiry.kind = (enum expiry_kind)generate_below(generator, EXPIRY_KINDS);
        command.expiry.ms = generate_integer(generator);
    }
    command.limit = (parts & COMMAND_LIMIT) != 0 ? (uint32_t)generate_integer(generator) : 0;
    command.number = (parts & COMMAND_NUMBER) != 0 ? generate_integer(generator) : 0;
    command.last = (parts & COMMAND_LAST) != 0 ? generate_integer(generator) : 0;
    return command;
}

void operation_strings_done(struct operation_strings *strings)
{
    buf_done(&strings->key);
    buf_done(&strings->value);
    buf_done(&strings->end);
    buf_done(&strings->target);
}
