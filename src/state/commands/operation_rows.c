/*
 * The rows of operations; command/operation_parts.c has their parts. Their numbers and names must
 * not change, because the logs and clients of released versions use them. New commands are calls.
 * The rows of CALL and READ_CALL say what holds for all calls.
 */
#include "state/commands/effects/verbatim.h"
#include "state/commands/large/uploads.h"
#include "state/commands/operations.h"

const struct command_row operation_rows[OPERATIONS] = {
    [OPERATION_GET] = {"get", .traits = IS_TRIVIAL | READS_VALUES,
                       .native = {.execute = ON_SERVER(string_get), .like = "get"}},
    [OPERATION_PUT] = {"put", .flags = ROW_WRITES | ROW_DENYOOM, .traits = IS_TRIVIAL,
                       .verbatim = {.emit = ON_SERVER(verbatim_string), .emits_result = true},
                       .native = {.execute = ON_SERVER(string_put), .like = "set"}},
    [OPERATION_DELETE] = {"delete", .flags = ROW_WRITES, .traits = IS_TRIVIAL,
                          .verbatim = {.emit = ON_SERVER(verbatim_string), .emits_result = true},
                          .native = {.execute = ON_SERVER(key_delete), .like = "del"}},
    [OPERATION_LIST] = {"list", .traits = IS_RANGE | HAS_POSITION,
                        .native = {.execute = ON_SERVER(range_list), .like = "scan"}},
    [OPERATION_SCAN] = {"scan", .traits = IS_RANGE | HAS_POSITION | READS_VALUES,
                        .native = {.execute = ON_SERVER(range_list), .like = "scan"}},
    [OPERATION_DELETE_RANGE] = {"delete-range", .flags = ROW_WRITES,
                                .traits = IS_RANGE | HAS_POSITION | IS_HEAVY | DELETES_UNNAMED,
                                .native = {.execute = ON_SERVER(range_delete), .like = "del"}},
    [OPERATION_OPEN_SESSION] = {"open-session", .flags = ROW_WRITES, .traits = IS_OF_SESSION},
    [OPERATION_CLOSE_SESSION] = {"close-session", .flags = ROW_WRITES, .traits = IS_OF_SESSION},
    [OPERATION_OUTCOME] = {"outcome", .traits = IS_OF_SESSION},
    [OPERATION_ADD] = {"add", .flags = ROW_WRITES | ROW_DENYOOM, .traits = IS_TRIVIAL,
                       .verbatim = {.emit = ON_SERVER(verbatim_string), .emits_result = true},
                       .native = {.execute = ON_SERVER(string_add), .like = "incrby"}},
    [OPERATION_ADD_FLOAT] = {"add-float", .flags = ROW_WRITES | ROW_DENYOOM,
                             .verbatim = {.emit = ON_SERVER(verbatim_string), .emits_result = true},
                             .native = {.execute = ON_SERVER(string_add_float),
                                        .like = "incrbyfloat"}},
    [OPERATION_APPEND] = {"append", .flags = ROW_WRITES | ROW_DENYOOM,
                          .verbatim.emit = ON_SERVER(verbatim_append),
                          .native = {.execute = ON_SERVER(string_append), .like = "append"}},
    [OPERATION_SET_RANGE] = {"set-range", .flags = ROW_WRITES | ROW_DENYOOM, .traits = IS_HEAVY,
                             .verbatim.emit = ON_SERVER(verbatim_set_range),
                             .native = {.execute = ON_SERVER(string_set_range),
                                        .like = "setrange"}},
    [OPERATION_EXPIRE] = {"expire", .flags = ROW_WRITES,
                          .verbatim = {.emit = ON_SERVER(verbatim_expiry), .emits_result = true},
                          .native = {.execute = ON_SERVER(key_expire), .like = "pexpire"}},
    [OPERATION_RENAME] = {"rename", .flags = ROW_WRITES, .traits = MAY_WAKE,
                          .verbatim.emit = ON_SERVER(verbatim_rename),
                          .native = {.execute = ON_SERVER(key_rename), .like = "rename"}},
    [OPERATION_COPY] = {"copy", .flags = ROW_WRITES | ROW_DENYOOM, .traits = MAY_WAKE | IS_HEAVY,
                        .verbatim.emit = ON_SERVER(verbatim_copy),
                        .native = {.execute = ON_SERVER(key_copy), .like = "copy"}},
    [OPERATION_CLEAR] = {"clear", .flags = ROW_WRITES, .traits = DELETES_UNNAMED,
                         .native = {.execute = ON_SERVER(keyspace_clear), .like = "flushdb"}},
    [OPERATION_PURGE] = {"purge", .flags = ROW_WRITES},
    [OPERATION_BATCH] = {"batch", .flags = ROW_WRITES},
    [OPERATION_GUARD] = {"guard", .traits = IS_TRIVIAL, .native = {.like = "watch"}},
    [OPERATION_STAT] = {"stat", .traits = IS_TRIVIAL,
                        .native = {.execute = ON_SERVER(key_stat_read), .like = "exists"}},
    [OPERATION_GET_RANGE] = {"get-range", .traits = READS_VALUES,
                             .native = {.execute = ON_SERVER(string_get_range),
                                        .like = "getrange"}},
    [OPERATION_COUNT] = {"count",
                         .native = {.execute = ON_SERVER(keyspace_count), .like = "dbsize"}},
    [OPERATION_RANDOM] = {"random", .flags = ROW_USES_RANDOM,
                          .native = {.execute = ON_SERVER(keyspace_random), .like = "randomkey"}},
    [OPERATION_MATCH] = {"match", .traits = HAS_POSITION | IS_HEAVY,
                         .native = {.execute = ON_SERVER(range_match), .like = "scan"}},
    [OPERATION_LCS] = {"lcs", .traits = IS_HEAVY,
                       .native = {.execute = ON_SERVER(string_lcs), .like = "lcs"}},
    [OPERATION_READ_BATCH] = {"read-batch"},
    [OPERATION_CALL] = {"call", .flags = ROW_WRITES, .traits = MAY_WAKE,
                        .native = {.execute = ON_SERVER(call_execute)}},
    [OPERATION_READ_CALL] = {"read-call", .native = {.execute = ON_SERVER(call_execute)}},
    [OPERATION_PART] = {"part", .flags = ROW_WRITES | ROW_DENYOOM, .traits = CHANGES_UPLOAD,
                        .native = {.execute = ON_SERVER(upload_add_part), .like = "set"}},
    [OPERATION_DROP_PARTS] = {"drop-parts", .flags = ROW_WRITES, .traits = CHANGES_UPLOAD,
                              .native = {.execute = ON_SERVER(upload_drop_parts), .like = "set"}},
    [OPERATION_JOIN] = {"join", .flags = ROW_WRITES | ROW_DENYOOM,
                        .traits = MAY_WAKE | RUNS_UPLOAD},
};

bool operation_is_write(enum operation operation)
{
    const struct command_row *row = operation_row(operation);
    return row != NULL && (row->flags & ROW_WRITES) != 0;
}

const char *operation_name(enum operation operation)
{
    const struct command_row *row = operation_row(operation);
    return row != NULL ? row->name : "unknown";
}
