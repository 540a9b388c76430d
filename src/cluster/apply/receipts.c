#include "cluster/apply/receipts.h"

#include "cluster/apply/apply.h"
#include "cluster/interface/view.h"
#include "cluster/node.h"
#include "store/large_values/loans.h"

enum {
    GENERATION_MS = 15 * 1000,
    GENERATION_SIZE_MAX = 16 * 1024 * 1024, /* bytes; less on a server with little memory */
    READ_SIZE = 1024 * 1024,
    GENERATIONS = 4,      /* of both histories */
    KEPT_REPLIES_MIN = 4, /* in one generation, however large they are */
};

struct receipt {
    uint64_t tag;
    uint64_t index;
    uint32_t at; /* in the replies of its generation */
    uint32_t size;
};

static const struct receipt *receipts_of(const struct receipt_generation *generation,
                                         size_t *ret_count)
{
    *ret_count = generation->receipts.size / sizeof(struct receipt);
    return (const struct receipt *)generation->receipts.data;
}

static struct receipt_history *history_of(const struct kvapp_node *node, uint64_t tag)
{
    struct receipts *receipts = &node->apply->receipts;
    return (tag & TAG_BLOCKING) != 0 ? &receipts->of_blocking : &receipts->of_writes;
}

static void generation_done(struct receipt_generation *generation)
{
    buf_done(&generation->receipts);
    buf_done(&generation->replies);
}

static void begin_generation(struct receipt_history *history, uint64_t now_ms)
{
    size_t count;
    const struct receipt *dropped = receipts_of(&history->older, &count);
    if (count > 0) {
        history->forgotten_index = dropped[count - 1].index;
    }
    generation_done(&history->older);
    history->older = history->newer;
    history->newer = (struct receipt_generation){.began_ms = now_ms};
}

void receipts_add(struct kvapp_node *node, const struct entry *entry, const struct reply *reply)
{
    struct forwarded_command logged;
    CHECK(forwarded_command_decode(entry_forwarded(entry->kind, entry->payload), &logged) == 0);
    if ((logged.tag & TAG_RECEIPT) == 0) {
        return;
    }
    const size_t size_max =
        memory_share(&node->memory, GENERATIONS * GENERATION_SIZE_MAX) / GENERATIONS;
    struct receipt_history *history = history_of(node, logged.tag);
    struct receipt_generation *newer = &history->newer;
    if (newer->receipts.size + newer->replies.size >= size_max ||
        entry->time_ms >= newer->began_ms + GENERATION_MS) {
        begin_generation(history, entry->time_ms);
    }
    const bool has_answer = (logged.tag & TAG_SCRIPT) != 0 && reply->status == 0;
    struct reply kept = *reply;
    kept.data = has_answer ? logged.answer : kept.data;
    struct receipt receipt = {
        .tag = logged.tag, .index = entry->index, .at = (uint32_t)newer->replies.size};
    if (!(has_answer && kept.data.size == 0) && !kept.is_continued &&
        kept.data.size <= size_max / KEPT_REPLIES_MIN && !reply_may_have_loans(&kept)) {
        reply_encode(&kept, &newer->replies);
    }
    receipt.size = (uint32_t)newer->replies.size - receipt.at;
    buf_append(&newer->receipts, &receipt, sizeof receipt);
}

/* ---- entries that this server has not applied ---- */

static void add_skipped(struct skipped_receipts *skipped, const struct entry *entry)
{
    struct forwarded_command logged;
    if (entry_is_forwarded(entry_inner_kind(entry->kind, entry->payload)) &&
        forwarded_command_decode(entry_forwarded(entry->kind, entry->payload), &logged) == 0 &&
        (logged.tag & TAG_RECEIPT) != 0) {
        const struct receipt receipt = {.tag = logged.tag, .index = entry->index};
        struct receipt_generation *all =
            (logged.tag & TAG_BLOCKING) != 0 ? &skipped->of_blocking : &skipped->of_writes;
        buf_append(&all->receipts, &receipt, sizeof receipt);
    }
}

static void read_skipped(struct skipped_receipts *skipped)
{
    struct kvapp_node *node = skipped->node;
    skipped->is_reading = skipped->next_index <= skipped->last_index &&
                          skipped->next_index > raft_base_index(node->core.raft);
    if (skipped->is_reading) {
        storage_read_start(node->core.storage, &skipped->read, skipped->next_index,
                           skipped->last_index, READ_SIZE);
    }
}

static void on_read(struct storage_read *read, int err, struct slice entries, uint64_t count,
                    const char *)
{
    struct skipped_receipts *skipped = CONTAINER_OF(read, struct skipped_receipts, read);
    skipped->is_reading = false;
    if (err != 0 || !view_is_serving(skipped->node)) {
        return;
    }
    for (uint64_t i = 0; i < count; i++, skipped->next_index++) {
        struct entry entry;
        size_t size;
        CHECK(entry_decode(entries, &entry, &size) == 0);
        add_skipped(skipped, &entry);
        entries = slice_after(entries, size);
    }
    read_skipped(skipped);
}

/* Whether the last read was meant to cover all skipped entries after this one. */
static bool has_tried(const struct kvapp_node *node, uint64_t after_index)
{
    const struct skipped_receipts *skipped = &node->apply->receipts.skipped;
    return skipped->last_index == node->core.skipped_index &&
           skipped->first_index <= after_index + 1;
}

bool receipts_prepare(struct kvapp_node *node, uint64_t after_index)
{
    struct skipped_receipts *skipped = &node->apply->receipts.skipped;
    if (after_index >= node->core.skipped_index || after_index < raft_base_index(node->core.raft)) {
        return true;
    }
    if (!skipped->is_reading && !has_tried(node, after_index)) {
        generation_done(&skipped->of_writes);
        generation_done(&skipped->of_blocking);
        *skipped = (struct skipped_receipts){.node = node,
                                             .read.on_done = on_read,
                                             .first_index = after_index + 1,
                                             .next_index = after_index + 1,
                                             .last_index = node->core.skipped_index};
        read_skipped(skipped);
    }
    return !skipped->is_reading;
}

/* ---- finding ---- */

static void find_in(const struct receipt_generation *generation, uint64_t tag, uint64_t after_index,
                    struct buf *out)
{
    size_t count;
    const struct receipt *all = receipts_of(generation, &count);
    size_t first = count;
    while (first > 0 && all[first - 1].index > after_index) {
        first--;
    }
    for (size_t i = first; i < count; i++) {
        if (((all[i].tag ^ tag) & TAG_SERIES) == 0) {
            buf_put_u64(out, all[i].tag);
            buf_put_sized(out,
                          slice_of(all[i].size == 0 ? NULL : generation->replies.data + all[i].at,
                                   all[i].size));
        }
    }
}

bool receipts_find(const struct kvapp_node *node, uint64_t tag, uint64_t after_index,
                   struct buf *out)
{
    const struct receipt_history *history = history_of(node, tag);
    const struct skipped_receipts *skipped = &node->apply->receipts.skipped;
    const bool has_skipped =
        has_tried(node, after_index) && skipped->next_index > skipped->last_index;
    find_in((tag & TAG_BLOCKING) != 0 ? &skipped->of_blocking : &skipped->of_writes, tag,
            after_index, out);
    find_in(&history->older, tag, after_index, out);
    find_in(&history->newer, tag, after_index, out);
    return history->forgotten_index <= after_index &&
           (node->core.skipped_index <= after_index || has_skipped);
}

void receipts_done(struct receipts *receipts)
{
    generation_done(&receipts->skipped.of_writes);
    generation_done(&receipts->skipped.of_blocking);
    generation_done(&receipts->of_writes.older);
    generation_done(&receipts->of_writes.newer);
    generation_done(&receipts->of_blocking.older);
    generation_done(&receipts->of_blocking.newer);
}
