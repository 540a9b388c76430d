#include "store/executor/work.h"

#include "base/amounts.h"
#include "base/pause.h"
#include "store/encoding/command_row.h"
#include "store/encoding/reply_value.h"

enum {
    WORK_ARGUMENT = 800,    /* Most arguments of a long request are looked up or stored. */
    WORK_APPENDED = 200,    /* for each argument, with APPENDS_ARGUMENTS */
    WORK_REPLY_VALUE = 150, /* for each value of an array */
    HASHED_BYTES = 4,       /* that one unit copies and hashes */
};

void note_work(struct store *store, uint64_t units)
{
    struct work_budget *work = &store->work;
    if (executor_has_work_limit(store)) {
        work->shared = minus(work->shared, units);
        work->spent += units;
        work->noted = work->spent;
    } else {
        work->noted += units;
    }
    pause_point(units / PAUSE_COPIED_BYTES);
}

void note_call_work(struct store *store, const struct command_row *row, const struct command *call)
{
    const struct slice reply = buf_slice(&store->page);
    const unsigned kind = reply.size > WORK_FREE_SIZE ? reply.data[0] : VALUE_BYTES;
    const bool has_pairs = kind == VALUE_MAP || kind == VALUE_PAIRS;
    uint64_t values = 0;
    if (has_pairs || kind == VALUE_ARRAY || kind == VALUE_SET) {
        /* A reply that was cut off has fewer values than it announces. */
        values = least((uint64_t)get_u32(reply.data + 1) * (has_pairs ? 2 : 1), reply.size / 4);
    }
    const uint64_t bytes = call->arguments.size + reply.size;
    const bool appends = (row->traits & APPENDS_ARGUMENTS) != 0 && store->held == NULL;
    note_new_work(store, reader_count_sized(reader_of(call->arguments)) *
                                 (appends ? WORK_APPENDED : WORK_ARGUMENT) +
                             values * WORK_REPLY_VALUE + bytes);
}

/* Only an entry's first write copies and hashes the whole string: store/values/item_digest.h. */
uint64_t item_edit_work(const struct store *store, const struct item *item, size_t size)
{
    const bool is_first =
        item != NULL && item->type == TYPE_STRING && item->facts.modify != store->map.revision;
    return size + (is_first ? item->value.size / HASHED_BYTES : 0);
}

uint64_t element_bytes_work(const struct elements *elements, uint64_t count)
{
    if (elements->root == NULL || elements->bytes <= RUN_SIZE_MAX) {
        return 0;
    }
    return elements->bytes / elements->count * count / HASHED_BYTES;
}
