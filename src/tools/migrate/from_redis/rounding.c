#include "tools/migrate/from_redis/rounding.h"

#include "base/limits.h"
#include "store/values/value_kind.h"
#include "types/json/comparison.h"
#include "types/rdb/file.h"

#include <inttypes.h>

struct rounding {
    struct rdb_sink sink;
    bool is_found;
};

static bool on_document(struct rdb_sink *sink, const struct slice *strings, size_t count)
{
    (void)count;
    CONTAINER_OF(sink, struct rounding, sink)->is_found = document_loses_digits(strings[0]);
    return true;
}

bool dump_is_rounded(struct slice dump)
{
    struct rdb_input input = {0};
    struct rounding rounding = {.sink.take = on_document};
    uint8_t type;
    if (!rdb_open_dump(&input, dump, &type)) {
        return false;
    }
    input.string_max = STRING_SIZE_MAX;
    input.packed_max = STRING_SIZE_MAX;
    return rdb_open_value(&input, type) == RDB_KIND_JSON && !input.has_error &&
           rdb_read_value(&input, type, &rounding.sink) && rounding.is_found;
}

static void add_loss(uint64_t database, struct slice key, struct losses *losses)
{
    (void)losses_add(losses, LOSS_DIGITS, key, "in database %" PRIu64 ": " ROUNDING_REASON,
                     database);
}

void document_find_rounding(struct slice text, uint64_t database, struct slice key,
                            struct losses *losses)
{
    if (document_loses_digits(text)) {
        add_loss(database, key, losses);
    }
}

void dump_find_rounding(struct slice dump, uint64_t database, struct slice key,
                        struct losses *losses)
{
    if (dump_is_rounded(dump)) {
        add_loss(database, key, losses);
    }
}
