#include "tools/data_reader/logged_writes.h"

#include "base/fixed_text.h"
#include "base/glob.h"
#include "base/memory.h"
#include "etcd/state/calls.h"
#include "etcd/state/messages.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/encoding/command_iterator.h"
#include "store/large_values/uploads.h"
#include "store/slots/records.h"
#include "tools/data_reader/inspection.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

/* ---- requests in parts (store/large_values/uploads.h) ---- */

struct logged_upload {
    uint64_t id;
    uint32_t number;
    uint64_t renewed_ms;
    uint64_t used_index; /* the entry that has used it; 0: none */
    struct buf bytes;
};

static struct logged_upload *find_upload(const struct logged_writes *writes, uint64_t id,
                                         uint32_t number)
{
    for (size_t i = 0; i < writes->upload_count; i++) {
        if (writes->uploads[i].id == id && writes->uploads[i].number == number) {
            return &writes->uploads[i];
        }
    }
    return NULL;
}

/* Frees the uploads that have expired or were used, except the last used ones: their request may be
 * retried. Renews those with this id. */
static void sweep_uploads(struct logged_writes *writes, uint64_t id, uint64_t now_ms)
{
    size_t kept = 0;
    for (size_t i = 0; i < writes->upload_count; i++) {
        struct logged_upload *upload = &writes->uploads[i];
        upload->renewed_ms = upload->id == id ? now_ms : upload->renewed_ms;
        if (upload->renewed_ms + UPLOAD_TTL_MS < now_ms ||
            (upload->used_index != 0 && upload->used_index < writes->used_index)) {
            buf_done(&upload->bytes);
        } else {
            writes->uploads[kept++] = *upload;
        }
    }
    writes->upload_count = kept;
}

static void add_part(struct logged_writes *writes, const struct command *part, uint64_t now_ms)
{
    const uint64_t id = (uint64_t)part->last;
    sweep_uploads(writes, id, now_ms);
    struct logged_upload *upload = find_upload(writes, id, part->limit);
    if (upload == NULL) {
        writes->uploads = memory_make_room(writes->uploads, writes->upload_count,
                                           &writes->upload_capacity, sizeof *upload);
        upload = &writes->uploads[writes->upload_count++];
        *upload = (struct logged_upload){.id = id, .number = part->limit, .renewed_ms = now_ms};
    }
    if ((uint64_t)part->number == upload->bytes.size) { /* A part may be logged twice. */
        buf_append_slice(&upload->bytes, part->value);
    }
}

static void mark_used(struct logged_writes *writes, uint64_t id, uint64_t index)
{
    writes->used_index = index;
    for (size_t i = 0; i < writes->upload_count; i++) {
        if (writes->uploads[i].id == id) {
            writes->uploads[i].used_index = index;
        }
    }
}

/* Returns the bytes of an upload, valid until the next entry; none if it is incomplete. */
static struct slice use_upload(struct logged_writes *writes, struct slice reference, uint64_t index)
{
    const struct upload wanted = upload_decode(reference);
    mark_used(writes, wanted.id, index);
    const struct logged_upload *upload = find_upload(writes, wanted.id, wanted.number);
    return upload != NULL && upload->bytes.size == wanted.size ? buf_slice(&upload->bytes)
                                                               : slice_of(NULL, 0);
}

void logged_writes_done(struct logged_writes *writes)
{
    for (size_t i = 0; i < writes->upload_count; i++) {
        buf_done(&writes->uploads[i].bytes);
    }
    free(writes->uploads);
}

/* ---- splitting entries ---- */

static bool add_single(struct logged_writes *writes, const struct entry *entry,
                       const struct command *command)
{
    if ((command->options & OPTION_UPLOADED) != 0 && command->value.size >= UPLOAD_REFERENCE_SIZE) {
        (void)use_upload(writes, slice_of(command->value.data, UPLOAD_REFERENCE_SIZE),
                         entry->index);
    }
    if (!operation_is_write(command->operation) || operation_is_purge(command->operation) ||
        operation_has(command->operation, IS_OF_SESSION | CHANGES_UPLOAD)) {
        return true;
    }
    return writes->on_write(writes, &(struct logged_write){entry, command});
}

static bool add_command(struct logged_writes *writes, const struct entry *entry,
                        const struct command *command)
{
    struct command_iterator rest = command_iterator_of(command);
    size_t count = 0;
    for (struct command one; count < 2 && command_next(&rest, &one);) {
        count += one.operation != OPERATION_GUARD && operation_is_write(one.operation);
    }
    writes->has_several = writes->has_several || count > 1;
    rest = command_iterator_of(command);
    for (struct command one; command_next(&rest, &one); writes->position++) {
        if (!add_single(writes, entry, &one)) {
            return false;
        }
    }
    return true;
}

static void add_join(struct logged_writes *writes, const struct entry *entry,
                     const struct command *join)
{
    const struct slice upload = use_upload(writes, join->value, entry->index);
    if (upload.size == 0) {
        (void)writes->on_write(writes, &(struct logged_write){entry, join});
        return;
    }
    struct joined_commands joined = joined_commands_of(join, upload);
    for (struct slice bytes; joined_commands_next(&joined, &bytes);) {
        struct command command;
        if (command_decode(bytes, &command) != 0 || command_check_large(&command) != 0 ||
            !add_command(writes, entry, &command)) {
            return;
        }
    }
}

static void add_etcd_upload(struct logged_writes *writes, const struct entry *entry,
                            struct command call)
{
    const struct slice request = use_upload(writes, internal_call_of(&call).upload, entry->index);
    struct buf arguments = {0};
    buf_put_sized(&arguments, request);
    call.arguments = buf_slice(&arguments);
    call.operation = request.size > 0 ? call.operation : OPERATION_JOIN;
    (void)writes->on_write(writes, &(struct logged_write){entry, &call});
    buf_done(&arguments);
}

void logged_writes_add(struct logged_writes *writes, const struct entry *entry)
{
    struct command command;
    if (entry->kind == ENTRY_MEMBERSHIP) {
        writes->level = membership_level(entry->payload);
    }
    if (command_decode(entry_command(entry->kind, entry->payload), &command) != 0 ||
        command_check_logged(&command) != 0) {
        return;
    }
    writes->has_several = false;
    if ((command.options & OPTION_CONTINUES) == 0) {
        writes->first_index = entry->index;
        writes->position = 0;
    } else if (writes->last_index + 1 != entry->index) {
        writes->first_index = 0;
    }
    writes->last_index = entry->index;
    if (command.operation == OPERATION_PART) {
        add_part(writes, &command, entry->time_ms);
    } else if (command.operation == OPERATION_DROP_PARTS) {
        mark_used(writes, (uint64_t)command.last, entry->index);
    } else if (command.operation == OPERATION_JOIN) {
        add_join(writes, entry, &command);
    } else if (command_is_internal(&command) &&
               internal_call_of(&command).upload.size == UPLOAD_REFERENCE_SIZE) {
        add_etcd_upload(writes, entry, command);
    } else {
        (void)add_command(writes, entry, &command);
    }
}

/* ---- origins ---- */

struct write_origin logged_write_origin(const struct logged_write *write, uint64_t position,
                                        uint32_t level)
{
    enum { STAMP_SIZE = 8 }; /* precedes the name of etcd's user */
    const bool is_etcd = command_is_internal(write->command);
    const struct slice caller =
        is_etcd ? internal_call_of(write->command).caller : slice_of(NULL, 0);
    const struct slice origin = entry_origin(write->entry->kind, write->entry->payload);
    if (caller.size > STAMP_SIZE) {
        return (struct write_origin){.user = slice_after(caller, STAMP_SIZE)};
    }
    if (origin.size == 0 && level < LEVEL_ORIGINS) {
        return (struct write_origin){.user = origin_unknown_user(),
                                     .kind = is_etcd ? ORIGIN_COMMAND : ORIGIN_UNKNOWN};
    }
    return origin_of_write(origin, position);
}

struct write_origin logged_writes_origin(const struct logged_writes *writes,
                                         const struct logged_write *write)
{
    struct write_origin origin = logged_write_origin(write, writes->position, writes->level);
    /* Without the start of a series or an upload, the position is not known. */
    if (writes->first_index == 0 || (write->command->operation == OPERATION_JOIN &&
                                     (write->command->options & OPTION_EFFECTS) != 0)) {
        origin.kind = ORIGIN_UNKNOWN;
    }
    return origin;
}

/* ---- names ---- */

/* The log does not tell apart the commands that become the same operation. A search finds the
 * operation by any of these names, and shows the first. */
static const char *const operation_names[OPERATIONS][2] = {
    [OPERATION_PUT] = {"set", "put setex psetex setnx getset mset msetnx msetex"},
    [OPERATION_DELETE] = {"del", "delete unlink getdel"},
    [OPERATION_DELETE_RANGE] = {"delete-range", "del delete"},
    [OPERATION_ADD] = {"incrby", "add incr decr decrby"},
    [OPERATION_ADD_FLOAT] = {"incrbyfloat", ""},
    [OPERATION_APPEND] = {"append", ""},
    [OPERATION_SET_RANGE] = {"setrange", ""},
    [OPERATION_EXPIRE] = {"expire", "pexpire expireat pexpireat persist getex"},
    [OPERATION_RENAME] = {"rename", "renamenx move"},
    [OPERATION_COPY] = {"copy", ""},
    [OPERATION_CLEAR] = {"flushdb", "clear"},
};

static const char etcd_put_names[] = "etcd.put put";
static const char etcd_delete_names[] = "etcd.del etcd.delete del delete";
static const char etcd_txn_names[] = "etcd.txn txn";

/* Returns ETCD_PUT, ETCD_DELETE_RANGE or ETCD_TXN with the request, or else ETCD_INTERNAL. */
static enum etcd_kind etcd_request_of(const struct command *command, struct slice *ret_request)
{
    if (!command_is_internal(command) || command->number > ETCD_CALL_TXN_WITHOUT_PUTS) {
        return ETCD_INTERNAL;
    }
    const enum etcd_kind kind = command->number == ETCD_CALL_PUT            ? ETCD_PUT
                                : command->number == ETCD_CALL_DELETE_RANGE ? ETCD_DELETE_RANGE
                                                                            : ETCD_TXN;
    struct etcd_summary summary;
    *ret_request = internal_call_of(command).request;
    return etcd_request_check_within(&etcd_largest_limits, kind, *ret_request, &summary) == ETCD_OK
               ? kind
               : ETCD_INTERNAL;
}

const char *logged_write_name(const struct logged_write *write)
{
    const struct command *command = write->command;
    if (command->operation == OPERATION_CLEAR && command->database == ALL_DATABASES) {
        return "flushall";
    }
    if (command_is_internal(command) && command->number == ETCD_CALL_DELETE_RANGE) {
        return "etcd.del";
    }
    if (command_is_internal(command) && command->number == ETCD_CALL_TXN_WITHOUT_PUTS) {
        return "etcd.txn";
    }
    const char *name = operation_names[command->operation][0];
    return name != NULL ? name : command_name(command);
}

void logged_write_describe(const struct logged_write *write, struct buf *out)
{
    const struct command *command = write->command;
    if (command->operation == OPERATION_JOIN) {
        buf_print(out, "a large request whose first parts are not in this history");
        return;
    }
    if (command->database != 0 && command->database != ALL_DATABASES) {
        buf_print(out, "database %u: ", command->database);
    }
    const bool is_etcd = command_is_internal(command);
    /* A subcommand is also the first argument. */
    for (const char *at = logged_write_name(write); *at != '\0' && *at != '|'; at++) {
        buf_put_u8(out, (uint8_t)(!is_etcd ? toupper(*at) : *at == '.' ? ' ' : *at));
    }
    struct command shown = *command;
    if ((command->options & OPTION_UPLOADED) != 0) {
        shown.value = slice_of_string("(large)");
    }
    command_describe_arguments(&shown, out);
}

/* ---- matching ---- */

/* The name of a command finds only that command. Any other word is a part of names. */
static bool name_matches(const char *wanted, const char *name, const char *other_names)
{
    const struct slice word = slice_of_string(wanted);
    char typed[sizeof operation_rows[0].name];
    text_copy(typed, sizeof typed, slice_of_string(name));
    const size_t first_size = strcspn(typed, "|.");
    typed[first_size] = typed[first_size] == '\0' ? '\0' : ' '; /* as in "acl setuser" */
    return slice_is_word(word, name) || slice_is_one_of(word, other_names) ||
           (word.size == first_size && strncasecmp(wanted, name, first_size) == 0) ||
           (strcasestr(typed, wanted) != NULL && command_row_named(word) == NULL);
}

bool write_filter_has_key(const struct write_filter *filter, struct slice key)
{
    return (filter->key.data == NULL || slice_equal(filter->key, key)) &&
           (filter->pattern == NULL || glob_fits(filter->pattern, key));
}

/* Whether a wanted key may be among those with `prefix` from `start` up to `end` (empty: no end).
 */
static bool range_matches(const struct write_filter *filter, struct slice start, struct slice end,
                          struct slice prefix)
{
    const bool is_exact = filter->key.data != NULL;
    const struct slice first = is_exact ? filter->key : filter->prefix;
    return (end.size == 0 || slice_compare(first, end) < 0) &&
           (slice_compare(start, first) <= 0 || (!is_exact && slice_has_prefix(start, first))) &&
           (slice_has_prefix(first, prefix) || (!is_exact && slice_has_prefix(prefix, first)));
}

/* Whether the command drops an index with its keys. Only the state tells which keys those are. */
static bool drops_documents(const struct command *command)
{
    if (command->operation != OPERATION_CALL || command_is_internal(command)) {
        return false;
    }
    const struct slice name = slice_of_string(command_name(command));
    struct reader arguments = reader_of(command->arguments);
    (void)reader_sized(&arguments);
    const struct slice option = reader_sized(&arguments);
    if (option.size == 0) {
        return slice_is_one_of(name, "ft.drop ft._dropifx");
    }
    return slice_is_word(option, "dd") &&
           slice_is_one_of(name, "ft.drop ft._dropifx ft.dropindex ft._dropindexifx");
}

static bool keys_match(const struct write_filter *filter, const struct command *command)
{
    if ((filter->key.data == NULL && filter->pattern == NULL) ||
        command->operation == OPERATION_CLEAR || drops_documents(command) ||
        (command->operation == OPERATION_CALL && command->number == SWAPDB_NUMBER)) {
        return true;
    }
    if (command->operation == OPERATION_DELETE_RANGE) {
        return range_matches(filter, command->key, command->end, command->prefix);
    }
    if (command_is_internal(command)) {
        return false;
    }
    struct command_keys keys;
    command_keys_begin(&keys, command);
    for (struct slice key; command_keys_next(&keys, &key);) {
        if (write_filter_has_key(filter, key)) {
            return true;
        }
    }
    /* The row does not say where the key after STORE is. */
    struct reader arguments = reader_of(command->arguments);
    while (command_has(command, ROW_STORES) && arguments.left > 0) {
        const struct slice word = reader_sized(&arguments);
        if ((slice_is_word(word, "store") || slice_is_word(word, "storedist")) &&
            arguments.left > 0 && write_filter_has_key(filter, reader_sized(&arguments))) {
            return true;
        }
    }
    return false;
}

bool write_filter_takes_etcd(const struct write_filter *filter, bool is_put, bool is_in_txn)
{
    const char *wanted = filter->command;
    return wanted == NULL ||
           (is_in_txn && slice_is_one_of(slice_of_string(wanted), etcd_txn_names)) ||
           name_matches(wanted, is_put ? "etcd.put" : "etcd.del",
                        is_put ? etcd_put_names : etcd_delete_names);
}

static bool etcd_operation_matches(const struct write_filter *filter, enum etcd_kind kind,
                                   struct slice request, bool is_in_txn)
{
    const bool is_put = kind == ETCD_PUT;
    if (!write_filter_takes_etcd(filter, is_put, is_in_txn)) {
        return false;
    }
    if (is_put) {
        return write_filter_has_key(filter, put_request_of(request).key);
    }
    const struct span span = delete_request_of(request).span;
    const struct slice none = slice_of(NULL, 0);
    return span_is_one_key(span)
               ? write_filter_has_key(filter, span.key)
               : range_matches(filter, span.key, span_is_endless(span) ? none : span.range_end,
                               none);
}

/* Looks at both branches, since only the state tells which was taken. */
static bool txn_matches(const struct write_filter *filter, struct slice request)
{
    struct txn_walk walk;
    txn_walk_begin(&walk, request);
    for (struct txn_step step; txn_walk_next(&walk, &step);) {
        if (step.kind == TXN_OPERATION && step.operation != ETCD_RANGE &&
            etcd_operation_matches(filter, step.operation, step.request, true)) {
            return true;
        }
    }
    return false;
}

bool logged_write_matches(const struct logged_write *write, const struct write_filter *filter)
{
    const struct command *command = write->command;
    if (command->operation == OPERATION_JOIN) {
        return true;
    }
    if ((filter->field.data != NULL || filter->path != NULL) &&
        !named_parts_match(command, filter)) {
        return false;
    }
    struct slice request;
    const enum etcd_kind kind = etcd_request_of(command, &request);
    if (kind != ETCD_INTERNAL) {
        return kind == ETCD_TXN ? txn_matches(filter, request)
                                : etcd_operation_matches(filter, kind, request, false);
    }
    const char *other_names = operation_names[command->operation][1];
    return (filter->command == NULL || name_matches(filter->command, logged_write_name(write),
                                                    other_names != NULL ? other_names : "")) &&
           keys_match(filter, command);
}

bool logged_write_deletes(const struct logged_write *write)
{
    return command_has_trait(write->command, DELETES_UNNAMED) ||
           slice_is_one_of(
               slice_of_string(logged_write_name(write)),
               "acl|deluser function|delete function|flush ft.aliasdel ft._aliasdelifx") ||
           (write->command->operation != OPERATION_JOIN &&
            logged_write_matches(write, &(struct write_filter){.command = "del"}));
}

bool logged_write_is_backup_note(const struct logged_write *write)
{
    return slice_has_prefix(slice_of_string(logged_write_name(write)),
                            slice_of_string("kv.backup"));
}

bool logged_write_is_sweep(const struct logged_write *write)
{
    const struct command *command = write->command;
    struct reader arguments = reader_of(command->arguments);
    return command->operation == OPERATION_CALL && command->number == SHARD_NUMBER &&
           slice_is_word(reader_sized(&arguments), "sweep");
}

enum write_target logged_write_target(const struct logged_write *write)
{
    const struct command *command = write->command;
    struct slice bytes;
    if (command_is_internal(command)) {
        const bool has_keys = command->number == ETCD_CALL_LEASE_REVOKE ||
                              etcd_request_of(command, &bytes) != ETCD_INTERNAL;
        return has_keys ? WRITES_KEYS : WRITES_OTHER;
    }
    if (!command_is_call(command->operation) || command->number == SWAPDB_NUMBER ||
        command_first_key(command, &bytes)) {
        return WRITES_KEYS;
    }
    const struct slice name = slice_of_string(command_name(command));
    return slice_has_prefix(name, slice_of_string("function|")) ? WRITES_FUNCTIONS
           : slice_has_prefix(name, slice_of_string("acl|"))    ? WRITES_USERS
           : slice_has_prefix(name, slice_of_string("ft."))     ? WRITES_KEYS
                                                                : WRITES_OTHER;
}
