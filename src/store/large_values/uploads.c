/* The key of an upload is its id (u64) and its number (u32). */
#include "store/large_values/uploads.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/large_values/large_elements.h"

enum { UPLOAD_KEY_SIZE = 12 };

/* ---- commands ---- */

void upload_encode(const struct upload *upload, struct buf *out)
{
    buf_put_u64(out, upload->id);
    buf_put_u32(out, upload->number);
    buf_put_u32(out, upload->size);
}

struct upload upload_decode(struct slice reference)
{
    CHECK(reference.size == UPLOAD_REFERENCE_SIZE);
    return (struct upload){.id = get_u64(reference.data),
                           .number = get_u32(reference.data + 8),
                           .size = get_u32(reference.data + 12)};
}

static struct upload upload_next(struct reader *references)
{
    return upload_decode(reader_bytes(references, UPLOAD_REFERENCE_SIZE));
}

struct command upload_part(const struct upload *upload, size_t offset, struct slice bytes)
{
    const bool tells_size = offset == 0 && upload->size > VALUE_SIZE_MAX;
    return (struct command){.operation = OPERATION_PART,
                            .has_expected = tells_size,
                            .expected_revision = tells_size ? upload->size : 0,
                            .options = upload->may_free ? OPTION_MAY_FREE : 0,
                            .last = (int64_t)upload->id,
                            .limit = upload->number,
                            .number = (int64_t)offset,
                            .value = bytes};
}

void upload_encode_join(const struct upload *upload, uint32_t count, uint32_t level,
                        struct buf *out)
{
    struct buf reference = {0};
    upload_encode(upload, &reference);
    const struct command join = {.operation = OPERATION_JOIN,
                                 .has_expected = upload->growth > 0,
                                 .expected_revision = upload->growth,
                                 .options = (upload->may_free ? OPTION_MAY_FREE : 0) |
                                            (upload->has_effects ? OPTION_EFFECTS : 0),
                                 .value = buf_slice(&reference),
                                 .limit = count - 1,
                                 .number = level};
    command_encode(&join, out);
    buf_done(&reference);
}

/* ---- finding uploads ---- */

/* An upload in the map. */
struct stored_upload {
    uint8_t key_bytes[UPLOAD_KEY_SIZE];
    struct slice key;
    struct item_place place;
    const struct item *item; /* NULL: it does not exist */
};

/* Also selects the database of uploads. Returns whether the upload exists. */
static struct slice key_of(const struct upload *upload, uint8_t bytes[UPLOAD_KEY_SIZE])
{
    put_u64(bytes, upload->id);
    put_u32(bytes + 8, upload->number);
    return slice_of(bytes, UPLOAD_KEY_SIZE);
}

static bool find(struct map *map, const struct upload *upload, struct stored_upload *ret_stored)
{
    ret_stored->key = key_of(upload, ret_stored->key_bytes);
    map_select(map, UPLOADS_DATABASE);
    ret_stored->item = map_locate(map, ret_stored->key, &ret_stored->place);
    return ret_stored->item != NULL;
}

static bool find_complete(struct map *map, const struct upload *upload,
                          struct stored_upload *ret_stored)
{
    return find(map, upload, ret_stored) && string_value_of(ret_stored->item).size == upload->size;
}

bool uploads_are_complete(struct map *map, struct slice commands)
{
    struct command_iterator iterator = command_iterator_of_batch(commands);
    for (struct command command; command_next(&iterator, &command);) {
        struct reader references = reader_of(command.value);
        while ((command.options & OPTION_UPLOADED) != 0 && references.left > 0) {
            const struct upload upload = upload_next(&references);
            struct stored_upload stored;
            if (!find_complete(map, &upload, &stored)) {
                return false;
            }
        }
    }
    return true;
}

uint64_t uploads_memory(const struct map *map)
{
    const bool exists = map->database_count > UPLOADS_DATABASE;
    return exists ? items_memory(&map->databases[UPLOADS_DATABASE].items) : 0;
}

bool upload_read(struct map *map, const struct upload *upload, struct buf *out)
{
    struct stored_upload stored;
    if (!find_complete(map, upload, &stored)) {
        return false;
    }
    const struct string_value string = string_value_of(stored.item);
    string_value_read(&string, 0, string.size, buf_extend(out, string.size));
    return true;
}

void upload_peek(const struct map *map, const struct upload *upload, struct buf *out)
{
    uint8_t key[UPLOAD_KEY_SIZE];
    struct item room;
    const struct item *item = map_find_stored(map, UPLOADS_DATABASE, key_of(upload, key), &room);
    if (item != NULL) {
        const struct string_value string = string_value_of(item);
        string_value_read(&string, 0, string.size, buf_extend(out, string.size));
    }
}

bool upload_remove(struct map *map, const struct upload *upload)
{
    struct stored_upload stored;
    if (!find(map, upload, &stored)) {
        return false;
    }
    map_delete(map, stored.item);
    return true;
}

/* ---- parts ---- */

/* Lets an upload expire a minute from now. Returns false if it does not exist, or expires then
 * anyway. In that case the uploads before it were renewed with it. */
static bool renew(struct map *map, const struct upload *upload)
{
    const uint64_t expires_ms = map->time_ms + UPLOAD_TTL_MS;
    struct stored_upload stored;
    if (!find(map, upload, &stored) || stored.item->facts.expires_ms == expires_ms) {
        return false;
    }
    map_put_copy(map, &stored.place, stored.key, stored.item, expires_ms);
    return true;
}

void upload_add_part(struct store *store, const struct command *command, struct reply *reply)
{
    struct upload upload = {.id = (uint64_t)command->last, .number = command->limit};
    struct stored_upload stored;
    (void)find(&store->map, &upload, &stored);
    if ((size_t)command->number > string_value_of(stored.item).size) {
        reply->status = KV_ERR_UPLOAD_GONE;
        return;
    }
    reply->count =
        string_value_write_key(&store->map, stored.key, (size_t)command->number, command->value);
    reply->revision = store->map.revision;
    while (renew(&store->map, &upload) && upload.number > 0) {
        upload.number--;
    }
}

void upload_drop_parts(struct store *store, const struct command *command, struct reply *reply)
{
    struct map *map = &store->map;
    uint8_t id[sizeof(uint64_t)] = {0};
    const struct slice prefix = slice_of(id, sizeof id);
    put_u64(id, (uint64_t)command->last);
    map_select(map, UPLOADS_DATABASE);
    for (;; reply->count++) {
        struct elements_place place;
        struct item room;
        items_seek(&map->database->items, prefix, &place);
        const struct item *item = items_next(&map->database->items, &place, &room);
        if (item == NULL || !slice_has_prefix(item->key, prefix)) {
            break;
        }
        map_delete(map, item);
    }
    reply->revision = map->revision;
}

/* ---- values ---- */

/* APPEND and SET_RANGE. They write the key once, so that it has one event. */
static void overlay(struct store *store, const struct command *command, struct reply *reply)
{
    const struct string_value *uploaded = &store->uploaded;
    const bool appends = command->operation == OPERATION_APPEND;
    struct item_place place;
    const struct item *item = map_locate(&store->map, command->key, &place);
    if (!is_string(item, reply)) {
        return;
    }
    const struct string_value before = string_value_of(item);
    const uint64_t offset = appends ? before.size : (uint64_t)command->number;
    if (offset > STRING_SIZE_MAX - uploaded->size) {
        reply->status = KV_ERR_VALUE_TOO_LARGE;
        return;
    }
    struct string_value after = string_value_copy(&before);
    for (size_t done = 0; done < uploaded->size;) {
        const struct slice piece = string_value_piece(uploaded, done, uploaded->size);
        string_value_write(&after, (size_t)offset + done, piece);
        done += piece.size;
    }
    reply->count = after.size;
    reply->revision = store->map.revision;
    event_rename(&store->map, appends ? "append" : "setrange");
    string_value_store(&store->map, &place, command->key, &after,
                       item == NULL ? 0 : item->facts.expires_ms);
    map_count_shared(&store->map, string_value_weight(&before));
}

/* ---- elements ---- */

/* An argument that stands for an upload in blocks. */
struct uploaded_element {
    size_t offset; /* in the call's arguments */
    struct string_value string;
};

/*
 * Copies the arguments of a call, and finds the uploads for those that are its references. An
 * upload in blocks goes to `elements`. Any other takes the place of its reference, as do members
 * and all uploads of KV.LOAD, which looks into them. Returns a status.
 */
static int resolve_references(struct map *map, const struct command *call, struct buf *arguments,
                              struct buf *elements)
{
    const struct command_row *row = call_row(call->number);
    struct reader rest = reader_of(call->arguments);
    struct reader references = reader_of(call->value);
    struct element_places places = element_places_begin(row, 1 + reader_count_sized(rest));
    const bool has_members = call_has_large_members(call);
    uint64_t copied = 0;
    while (rest.left > 0) {
        const struct slice argument = reader_sized(&rest);
        const bool is_element = element_places_next(&places, argument);
        if ((!is_element && !has_members) || references.left == 0 ||
            !slice_equal(argument, slice_of(references.at, UPLOAD_REFERENCE_SIZE))) {
            buf_put_sized(arguments, argument);
            continue;
        }
        const struct upload upload = upload_next(&references);
        struct stored_upload stored;
        if (!find_complete(map, &upload, &stored)) {
            return KV_ERR_UPLOAD_GONE;
        }
        const struct string_value string = string_value_of(stored.item);
        if (!is_element && string.size <= KEY_SIZE_MAX) {
            return KV_ERR_INVALID; /* It could become a key that no ACL check has seen. */
        }
        if (is_element && string_value_has_blocks(&string) && row->number != LOAD_NUMBER) {
            const struct uploaded_element element = {arguments->size + sizeof(uint32_t),
                                                     string_value_copy(&string)};
            buf_append(elements, &element, sizeof element);
            buf_put_sized(arguments, argument);
        } else if (copied + string.size <= STRING_SIZE_MAX) {
            copied += string.size;
            buf_put_u32(arguments, upload.size);
            string_value_read(&string, 0, string.size, buf_extend(arguments, string.size));
        } else {
            return KV_ERR_VALUE_TOO_LARGE;
        }
        map_delete(map, stored.item);
    }
    return references.left == 0 ? 0 : KV_ERR_VALUE_TOO_LARGE; /* Only elements may be large. */
}

static void execute_with_elements(struct store *store, const struct command *command,
                                  struct reply *reply)
{
    struct buf arguments = {0};
    struct buf elements = {0};
    reply->status = resolve_references(&store->map, command, &arguments, &elements);
    for (struct reader references = reader_of(command->value);
         reply->status != 0 && references.left > 0;) {
        const struct upload upload = upload_next(&references);
        (void)upload_remove(&store->map, &upload);
    }
    uint64_t weight = 0;
    for (size_t at = 0; at < elements.size; at += sizeof(struct uploaded_element)) {
        struct uploaded_element element;
        memcpy(&element, elements.data + at, sizeof element);
        weight += string_value_weight(&element.string);
        (void)large_value_hold(store, &element.string,
                               slice_of(arguments.data + element.offset, UPLOAD_REFERENCE_SIZE));
    }
    struct command call = *command;
    call.arguments = buf_slice(&arguments);
    if (reply->status == 0) {
        reply->status = call_check(&call, true);
    }
    if (reply->status == 0) {
        const uint64_t allocated = store->map.allocated;
        map_select(&store->map, command->database);
        call_execute(store, &call, reply);
        map_count_shared(&store->map, least(weight, minus(store->map.allocated, allocated)));
    }
    large_values_release(store);
    buf_done(&elements);
    buf_done(&arguments);
}

void upload_execute(struct store *store, const struct command *command, struct reply *reply)
{
    if (upload_has_elements(command)) {
        execute_with_elements(store, command, reply);
        return;
    }
    const struct upload upload = upload_decode(command->value);
    struct stored_upload stored;
    if (!find_complete(&store->map, &upload, &stored)) {
        reply->status = KV_ERR_UPLOAD_GONE;
        return;
    }
    const struct string_value string = string_value_of(stored.item);
    store->uploaded = string_value_copy(&string);
    if (!MUTATION(keep_used_upload)) {
        map_delete(&store->map, stored.item);
    }
    map_select(&store->map, command->database);
    if (command->operation == OPERATION_APPEND || command->operation == OPERATION_SET_RANGE) {
        overlay(store, command, reply);
    } else {
        operation_row(command->operation)->native.execute(store, command, reply);
    }
    if (string_value_has_blocks(&store->uploaded)) {
        string_value_drop(&store->uploaded, &store->map.garbage);
    } else {
        map_count_shared(&store->map, string_value_weight(&string)); /* A key has the blocks. */
    }
}
