#include "wire/peer_frames/script_request.h"

#include "base/assert.h"
#include "base/feature_level.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/encoding/command_iterator.h"
#include "store/large_values/uploads.h"
#include "store/slots/ownership.h"

enum { TEXT_REFERENCE_SIZE = 2 * sizeof(uint32_t) };

/* Appends the fields before the text. */
static void encode_header(const struct script_request *request, struct buf *out)
{
    buf_put_u8(out, SCRIPT_REQUEST);
    buf_put_u8(out, request->version);
    const bool has_user = request->caller.user.size > 0;
    buf_put_u8(out, (uint8_t)((request->caller.read_only ? SCRIPT_READ_ONLY : 0) |
                              (has_user ? SCRIPT_HAS_USER : 0) |
                              (request->shares_text ? SCRIPT_SHARES_TEXT : 0) |
                              (request->caller.reports_reads ? SCRIPT_REPORTS_READS : 0) |
                              (request->caller.calls_function ? SCRIPT_IS_FUNCTION : 0)));
    buf_put_u8(out, request->caller.database);
    buf_put_u32(out, request->key_count);
    if (has_user) {
        buf_put_sized(out, request->caller.user);
    }
}

void script_request_encode(const struct script_request *request, struct buf *out)
{
    encode_header(request, out);
    buf_put_sized(out, request->text);
    buf_append_slice(out, request->strings);
}

int script_request_decode(struct slice bytes, struct script_request *ret_request)
{
    struct reader reader = reader_of(bytes);
    const uint8_t kind = reader_u8(&reader);
    struct script_request request = {.version = reader_u8(&reader)};
    const uint8_t flags = reader_u8(&reader);
    request.caller.database = reader_u8(&reader);
    request.caller.read_only = (flags & SCRIPT_READ_ONLY) != 0;
    request.caller.calls_function = (flags & SCRIPT_IS_FUNCTION) != 0;
    request.caller.reports_reads = (flags & SCRIPT_REPORTS_READS) != 0;
    request.shares_text = (flags & SCRIPT_SHARES_TEXT) != 0;
    request.key_count = reader_u32(&reader);
    if ((flags & SCRIPT_HAS_USER) != 0) {
        request.caller.user = reader_sized(&reader);
    }
    request.text = reader_sized(&reader);
    request.strings = reader_bytes(&reader, reader.left);
    const size_t count = reader_count_sized(reader_of(request.strings));
    if (reader.failed || kind != SCRIPT_REQUEST || flags >= 2 * SCRIPT_REPORTS_READS ||
        (request.shares_text && request.text.size != TEXT_REFERENCE_SIZE) ||
        request.caller.database >= DATABASES || (request.version != 2 && request.version != 3) ||
        request.key_count > count || (count == 0 && request.strings.size > 0)) {
        return KV_ERR_MALFORMED;
    }
    *ret_request = request;
    return 0;
}

/* Checks a single script in a pipeline or transaction of `enclosing_size` bytes. */
static int check_script(struct slice script, size_t enclosing_size)
{
    struct script_request request;
    const int err = script_request_decode(script, &request);
    if (err != 0 || !request.shares_text) {
        return err;
    }
    const uint64_t offset = get_u32(request.text.data);
    const uint64_t size = get_u32(request.text.data + sizeof(uint32_t));
    return size > 0 && offset + size <= enclosing_size ? 0 : KV_ERR_MALFORMED;
}

struct script_parts script_parts_of(struct slice request)
{
    if (script_has_parts(request)) {
        return (struct script_parts){.outer = script_outer_parts(request)};
    }
    return (struct script_parts){.single = request};
}

bool script_parts_next(struct script_parts *parts, struct slice *ret_part)
{
    struct slice part = parts->single;
    parts->single = slice_of(NULL, 0);
    if (parts->inner.left == 0 && parts->outer.left > 0) {
        part = reader_sized(&parts->outer);
        if (part.size > 1 && part.data[0] == SCRIPT_TRANSACTION) {
            parts->inner = script_outer_parts(part);
        }
    }
    if (parts->inner.left > 0) {
        part = reader_sized(&parts->inner);
    }
    *ret_part = part;
    return part.size > 0;
}

static int check_parts(struct slice request)
{
    struct script_parts parts = script_parts_of(request);
    struct slice part;
    int err = 0;
    do {
        if (!script_parts_next(&parts, &part) ||
            (script_is_request(part) && part.data[0] != SCRIPT_REQUEST) ||
            (parts.inner.at != NULL && request.data[0] != SCRIPT_PIPELINE)) {
            return KV_ERR_MALFORMED;
        }
        const struct command command = command_batch(script_part_as_batch(part), true);
        err = script_is_request(part) ? check_script(part, request.size)
                                      : command_check_large(&command);
    } while (err == 0 && parts.outer.left + parts.inner.left > 0);
    return err;
}

int script_request_check(struct slice request)
{
    if (request.data[0] == SCRIPT_UPLOADED) {
        return request.size == 1 + UPLOAD_REFERENCE_SIZE ? 0 : KV_ERR_MALFORMED;
    }
    if (request.data[0] == SCRIPT_KILL) {
        return request.size == 2 && request.data[1] <= 1 ? 0 : KV_ERR_MALFORMED;
    }
    return request.data[0] == SCRIPT_REQUEST ? check_script(request, 0) : check_parts(request);
}

size_t script_put_with_text(struct slice script, struct slice text, struct buf *out)
{
    struct script_request request;
    CHECK(script_request_decode(script, &request) == 0);
    request.text = text;
    script_request_encode(&request, out);
    return out->size - request.strings.size - text.size;
}

void script_put_sharing(struct slice script, size_t offset, size_t text_size, struct buf *out)
{
    struct script_request request;
    uint8_t reference[TEXT_REFERENCE_SIZE];
    CHECK(script_request_decode(script, &request) == 0);
    put_u32(reference, (uint32_t)offset);
    put_u32(reference + sizeof(uint32_t), (uint32_t)text_size);
    request.shares_text = true;
    request.text = slice_of(reference, sizeof reference);
    script_request_encode(&request, out);
}

struct slice script_expand(struct script_expansion *expansion, struct slice script)
{
    struct script_request request;
    CHECK(script_request_decode(script, &request) == 0);
    if (!request.shares_text) {
        return script;
    }
    const struct slice text = slice_of(expansion->enclosing.data + get_u32(request.text.data),
                                       get_u32(request.text.data + sizeof(uint32_t)));
    struct buf *bytes = &expansion->bytes;
    request.shares_text = false;
    buf_clear(bytes);
    encode_header(&request, bytes);
    buf_put_u32(bytes, (uint32_t)text.size);
    if (text.data == expansion->text.data && text.size == expansion->text.size &&
        bytes->size == expansion->text_at) {
        bytes->size += text.size; /* The text is still there. */
    } else {
        expansion->text = text;
        expansion->text_at = bytes->size;
        buf_append_slice(bytes, text);
    }
    buf_append_slice(bytes, request.strings);
    return buf_slice(bytes);
}

static int find_foreign_slot(struct slice part, const struct shard_state *shard)
{
    struct script_request script;
    struct command command;
    int slot = -1;
    if (!script_is_request(part) && command_decode(part, &command) == 0) {
        struct command_iterator commands = command_iterator_of(&command);
        for (struct command one; slot < 0 && command_next(&commands, &one);) {
            slot = shard_find_foreign_slot(shard, &one);
        }
    } else if (script_request_decode(part, &script) == 0 && script.caller.database == 0) {
        struct reader keys = reader_of(script.strings);
        for (uint32_t i = 0; slot < 0 && i < script.key_count; i++) {
            const struct slice key = reader_sized(&keys);
            slot = shard_state_owns_key(shard, key) ? -1 : (int)pins_slot(&shard->pins, key);
        }
    }
    return slot;
}

int script_request_foreign_slot(struct slice request, const struct shard_state *shard)
{
    struct script_parts parts = script_parts_of(request);
    int slot = -1;
    for (struct slice part; slot < 0 && script_parts_next(&parts, &part);) {
        slot = find_foreign_slot(part, shard);
    }
    return slot;
}

struct slice script_request_keys(struct slice request, uint8_t *ret_database)
{
    struct script_request script;
    if (script_request_decode(request, &script) != 0 || script.caller.read_only) {
        return slice_of(NULL, 0);
    }
    struct reader keys = reader_of(script.strings);
    for (uint32_t i = 0; i < script.key_count; i++) {
        (void)reader_sized(&keys);
    }
    *ret_database = script.caller.database;
    return slice_of(script.strings.data, script.strings.size - keys.left);
}

static uint32_t level_of_parts(struct slice request)
{
    struct script_parts parts = script_parts_of(request);
    uint32_t level = LEVEL_FLOOR;
    for (struct slice part; script_parts_next(&parts, &part);) {
        const uint32_t own = script_is_request(part) ? script_request_level(part)
                                                     : commands_level(script_part_as_batch(part));
        level = own > level ? own : level;
    }
    return level;
}

uint32_t script_request_level(struct slice request)
{
    struct script_request script;
    if (request.data[0] == SCRIPT_UPLOADED || request.data[0] == SCRIPT_KILL) {
        return LEVEL_FLOOR;
    }
    if (request.data[0] != SCRIPT_REQUEST) {
        return level_of_parts(request);
    }
    const bool reports_reads =
        script_request_decode(request, &script) == 0 && script.caller.reports_reads;
    return reports_reads ? LEVEL_REPORTED_READS : LEVEL_FLOOR;
}

void script_encode_empty(struct buf *out)
{
    const struct script_request request = {
        .version = 2,
        .caller.read_only = true,
        .text = slice_of_string("return 0"),
    };
    script_request_encode(&request, out);
}

bool script_is_function(struct slice request)
{
    struct script_request script;
    return request.size > 0 && script_request_decode(request, &script) == 0 &&
           script.caller.calls_function;
}
