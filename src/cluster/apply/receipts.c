#include "cluster/apply/receipts.h"

#include "cluster/apply/apply.h"
#include "cluster/node.h"
#include "store/large_values/loans.h"

enum {
    GENERATION_MS = 15 * 1000,
    GENERATION_SIZE_MAX = 16 * 1024 * 1024, /* bytes; less on a server with little memory */
    GENERATIONS = 4,                        /* of both histories */
    KEPT_REPLIES_MIN = 4,                   /* in one generation, however large they are */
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

static void find_in(const struct receipt_generation *generation, uint64_t tag, uint64_t after_index,
                    uint64_t last_index, struct buf *out)
{
    size_t count;
    const struct receipt *all = receipts_of(generation, &count);
    size_t first = count;
    while (first > 0 && all[first - 1].index > after_index) {
        first--;
    }
    for (size_t i = first; i < count && all[i].index <= last_index; i++) {
        if (((all[i].tag ^ tag) & TAG_SERIES) == 0) {
            buf_put_u64(out, all[i].tag);
            buf_put_sized(out,
                          slice_of(all[i].size == 0 ? NULL : generation->replies.data + all[i].at,
                                   all[i].size));
        }
    }
}

uint64_t receipts_skipped_index(const struct kvapp_node *node)
{
    return node->core.skipped_index;
}

bool receipts_find(const struct kvapp_node *node, uint64_t tag, uint64_t after_index,
                   uint64_t last_index, struct buf *out)
{
    const struct receipt_history *history = history_of(node, tag);
    find_in(&history->older, tag, after_index, last_index, out);
    find_in(&history->newer, tag, after_index, last_index, out);
    return history->forgotten_index <= after_index && node->core.skipped_index <= after_index;
}

void receipts_done(struct receipts *receipts)
{
    generation_done(&receipts->of_writes.older);
    generation_done(&receipts->of_writes.newer);
    generation_done(&receipts->of_blocking.older);
    generation_done(&receipts->of_blocking.newer);
}
