#include "types/rdb/foreign.h"

#include "types/rdb/format.h"

/* count │ for each path: path │ count │ for each field: field │ value */
static void skip_path_hash(struct rdb_input *input)
{
    for (uint64_t paths = rdb_read_length(input); paths > 0 && !input->has_error; paths--) {
        rdb_skip_string(input);
        for (uint64_t fields = rdb_read_length(input); fields > 0 && !input->has_error; fields--) {
            rdb_skip_string(input);
            rdb_skip_string(input);
        }
    }
}

/* count │ for each member: member │ when it expires i64 */
static void skip_expiring_set(struct rdb_input *input)
{
    for (uint64_t count = rdb_read_length(input); count > 0 && !input->has_error; count--) {
        rdb_skip_string(input);
        (void)rdb_read_u64(input);
    }
}

/* count │ 0, or 1 and the index of the last insertion │ for each element: index │ tag │ value */
static void skip_array(struct rdb_input *input)
{
    enum { STRING = 0, INTEGER = 1, DOUBLE = 2, SHORT_STRING = 3 };
    uint64_t count = rdb_read_length(input);
    if (rdb_read_length(input) != 0) {
        (void)rdb_read_length(input);
    }
    for (; count > 0 && !input->has_error; count--) {
        (void)rdb_read_length(input);
        const uint64_t tag = rdb_read_length(input);
        if (tag == INTEGER || tag == DOUBLE) {
            (void)rdb_read_u64(input);
        } else if (tag == STRING || tag == SHORT_STRING) {
            rdb_skip_string(input);
        } else {
            rdb_fail(input, "the elements of an array are damaged");
        }
    }
}

const struct rdb_foreign *rdb_foreign_of(const struct rdb_input *input, uint8_t type)
{
    static const struct rdb_foreign rows[] = {
        {RDB_VALKEY_PATH_HASH, true, "a Valkey path hash", skip_path_hash},
        {RDB_VALKEY_SET_EXPIRING, true, "a Valkey set with expiring members", skip_expiring_set},
        {RDB_ARRAY, false, "a Redis array", skip_array},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (rows[i].type == type && rows[i].is_valkey == input->is_valkey) {
            return &rows[i];
        }
    }
    return NULL;
}

const char *rdb_unreadable_name(const struct rdb_input *input, uint8_t type)
{
    enum { BITMAP = 33, SET_LISTPACK_EXPIRING = 34, SET_EXPIRING = 35, RATE_LIMITER = 36 };
    switch (input->is_valkey ? 0 : type) {
    case BITMAP:
        return "a Redis 8.12 compressed bitmap";
    case SET_LISTPACK_EXPIRING:
    case SET_EXPIRING:
        return "a Redis 8.12 set with expiring members";
    case RATE_LIMITER:
        return "a Redis 8.12 rate limiter";
    default:
        return NULL;
    }
}
