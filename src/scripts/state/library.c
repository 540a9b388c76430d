#include "scripts/state/library.h"

#include "base/pause.h"
#include "scripts/state/functions.h"
#include "types/rdb/crc64.h"
#include "types/rdb/file.h"

enum { WORK_PER_LIBRARY = 20 * 1000 }; /* for its Lua state */

static bool fail(const struct resp_writer *writer, const char *text)
{
    return WITH_ERROR(false, writer, "ERR %s", text);
}

/* Whether the argument is "name=..." in any case of letters. Returns what follows. */
static bool read_name(struct slice argument, struct slice *ret_name)
{
    enum { PREFIX_SIZE = 5 };
    const bool is_name = slice_starts_with_word(argument, "name=");
    if (is_name) {
        *ret_name = slice_after(argument, PREFIX_SIZE);
    }
    return is_name;
}

/* Checks the words of the first line, and returns the name. */
static bool read_words(const struct resp_request *line, const struct resp_writer *writer,
                       struct slice *ret_name)
{
    bool has_name = false;
    for (size_t i = 1; i < line->count; i++) {
        const struct slice word = line->arguments[i];
        struct slice name;
        if (!read_name(word, &name)) {
            return WITH_ERROR(false, writer, "ERR Invalid metadata value given: %.*s",
                              SLICE_ARGS(word));
        }
        if (has_name) {
            return fail(writer, "Invalid metadata value, name argument was given multiple times");
        }
        has_name = true;
        *ret_name = name;
    }
    if (!has_name) {
        return fail(writer, "Library name was not given");
    }
    if (ret_name->size > FUNCTION_NAME_SIZE_MAX) {
        return fail(writer, "the name of the library is too long");
    }
    if (!function_name_is_valid(*ret_name)) {
        return fail(writer, "Library names can only contain letters, numbers, or underscores(_) "
                            "and must be at least one character long");
    }
    const struct slice engine =
        slice_of(line->arguments[0].data + 2, line->arguments[0].size - 2); /* behind "#!" */
    if (!slice_is_word(engine, "lua")) {
        return WITH_ERROR(false, writer, "ERR Engine '%.*s' not found", SLICE_ARGS(engine));
    }
    return true;
}

/* Appends the name from the first line, sized. Its words may be quoted like those of a request that
 * is typed as a line. */
static bool put_name(struct slice text, struct buf *record, const struct resp_writer *writer)
{
    if (!slice_has_prefix(text, slice_of_string("#!"))) {
        return fail(writer, "Missing library metadata");
    }
    const uint8_t *end = memchr(text.data, '\n', text.size);
    struct resp_decoder decoder = {0};
    struct resp_request line;
    size_t size;
    if (end == NULL || memchr(text.data, '\0', (size_t)(end - text.data)) != NULL ||
        resp_decode(&decoder, slice_of(text.data, (size_t)(end - text.data) + 1), &line, &size) !=
            0) {
        resp_decoder_done(&decoder);
        return fail(writer, "Invalid library metadata");
    }
    struct slice name = {0};
    const bool is_valid = read_words(&line, writer, &name);
    if (is_valid) {
        buf_put_sized(record, name);
    }
    resp_decoder_done(&decoder);
    return is_valid;
}

bool library_load(struct lua_interpreter *interpreter, struct slice text, struct buf *record,
                  const struct resp_writer *writer)
{
    if (text.size > LIBRARY_TEXT_MAX) {
        interpreter->has_met_limit = true;
        return WITH_ERROR(false, writer, "ERR a library can have at most %d bytes",
                          LIBRARY_TEXT_MAX);
    }
    lua_interpreter_set_version(interpreter, writer->is_redis_8);
    struct buf functions = {0};
    const size_t before = record->size;
    bool is_loaded = put_name(text, record, writer) &&
                     lua_interpreter_load(interpreter, text, &functions, writer);
    if (is_loaded && text.size + functions.size + sizeof(uint32_t) > LIBRARY_SIZE_MAX) {
        interpreter->has_met_limit = true;
        is_loaded = fail(writer, "the descriptions of the functions are too long");
    }
    if (is_loaded) {
        buf_put_sized(record, text);
        buf_append_slice(record, buf_slice(&functions));
    } else {
        record->size = before;
    }
    buf_done(&functions);
    return is_loaded;
}

/* Loads the next library of a dump. Returns false after it has appended an error. */
static bool load_next(struct lua_interpreter *interpreter, struct rdb_input *input, uint8_t type,
                      struct buf *libraries, const struct resp_writer *writer)
{
    struct buf room = {0};
    struct buf library = {0};
    const struct slice text =
        type == RDB_FUNCTION ? rdb_read_string(input, &room) : slice_of(NULL, 0);
    bool is_loaded = false;
    if (type != RDB_FUNCTION) {
        (void)fail(writer, "given type is not a function");
    } else if (input->has_error) {
        (void)fail(writer, "Failed loading library payload");
    } else if (input->skipped > 0) {
        interpreter->has_met_limit = true;
        resp_error(writer, "ERR a library can have at most %d bytes", LIBRARY_TEXT_MAX);
    } else {
        is_loaded = library_load(interpreter, text, &library, writer);
    }
    if (is_loaded) {
        buf_put_sized(libraries, buf_slice(&library));
    }
    buf_done(&library);
    buf_done(&room);
    return is_loaded;
}

/* Without libraries a dump has only its end. */
static bool is_empty_dump(struct slice dump)
{
    const size_t checksum_at = RDB_FOOTER_SIZE - RDB_CHECKSUM_SIZE;
    return dump.size == RDB_FOOTER_SIZE && get_u16(dump.data) <= RDB_VERSION_MAX &&
           get_u64(dump.data + checksum_at) == crc64(0, slice_of(dump.data, checksum_at));
}

bool library_load_dump(struct lua_interpreter *interpreter, struct slice dump, size_t size_max,
                       struct buf *libraries, const struct resp_writer *writer)
{
    struct rdb_input input = {.string_max = LIBRARY_TEXT_MAX};
    uint8_t type;
    if (is_empty_dump(dump)) {
        return true;
    }
    if (!rdb_open_dump(&input, dump, &type)) {
        return fail(writer, "DUMP payload version or checksum are wrong");
    }
    while (load_next(interpreter, &input, type, libraries, writer)) {
        pause_point(WORK_PER_LIBRARY);
        if (libraries->size > size_max) {
            return WITH_ERROR(
                false, writer,
                "ERR the libraries are too large: this server allows %zu bytes in total", size_max);
        }
        if (input.window.size == 0) {
            return true;
        }
        type = rdb_read_u8(&input);
    }
    return false;
}
