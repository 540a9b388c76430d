#include "search/indexer/index_problems.h"

#include "base/number.h"
#include "cluster/node.h"
#include "search/indexer/index_status.h"
#include "search/state/index/index.h"

#include <inttypes.h>

enum {
    BUILDING_MS = 3000,  /* A shorter build is not reported. */
    UNLINKED_MIN = 5000, /* Continuous writes always leave a few vectors unlinked. */
    NAME_SIZE_MAX = 60,
};

static bool is_building(const struct index_view *index)
{
    return index->is_scanning || index->counts.unlinked_vectors >= UNLINKED_MIN;
}

void index_problems_watch(const struct kvapp_node *node)
{
    for (struct index_view index = {0}; view_next_index(node, &index);) {
        if (!is_building(&index)) {
            index.position->building_since_ms = 0;
        } else if (index.position->building_since_ms == 0) {
            index.position->building_since_ms = shared_now_ms(&node->shared);
        }
    }
}

static bool has_problem(const struct kvapp_node *node, const struct index_view *index,
                        enum health_problem problem)
{
    const uint64_t since_ms = index->position->building_since_ms;
    switch (problem) {
    case HEALTH_INDEX_MEMORY:
        return index->is_out_of_memory;
    case HEALTH_INDEX_BUILDING:
        return is_building(index) && since_ms != 0 &&
               shared_now_ms(&node->shared) >= since_ms + BUILDING_MS;
    default: /* All servers have the same keys, so only the leader reports invalid ones. */
        return index->counts.invalid_keys > 0 && node_leads(node);
    }
}

static void explain(uint64_t id, const struct index_view *index, enum health_problem problem,
                    struct buf *out)
{
    const struct index_counts *counts = &index->counts;
    char size[SIZE_TEXT];
    buf_print(out, "index \"");
    index_text_put(index->name, NAME_SIZE_MAX, out);
    buf_print(out, "\" ");
    if (problem == HEALTH_INDEX_MEMORY) {
        buf_print(out,
                  "needs at least %s and does not fit on node %" PRIu64 ", so its queries fail "
                  "there: add memory, delete keys or drop an index; it is then rebuilt "
                  "automatically",
                  number_describe_size(index->position->memory_wanted, size), id);
    } else if (problem == HEALTH_INDEX_KEYS) {
        buf_print(
            out, "omits %" PRIu64 " %s not fit its schema: correct the values or delete the keys",
            counts->invalid_keys, counts->invalid_keys == 1 ? "key that does" : "keys that do");
    } else {
        buf_print(
            out, "is %" PRIu64 "%% built on node %" PRIu64 ", with %" PRIu64 " %s", counts->percent,
            id, index->is_scanning ? counts->unscanned_keys : counts->unlinked_vectors,
            index_is_extending(index->position)
                ? "keys left to scan: queries of its new fields wait meanwhile"
            : index->is_scanning ? "keys left to scan: its queries wait or are forwarded meanwhile"
                                 : "vectors left to link: its queries are slower meanwhile");
    }
}

static void check(const struct kvapp_node *node, enum health_problem problem, struct health *health)
{
    struct buf sentence = {0};
    size_t count = 0;
    for (struct index_view index = {0}; view_next_index(node, &index);) {
        if (has_problem(node, &index, problem) && ++count == 1) {
            explain(node->config.id, &index, problem, &sentence);
        }
    }
    if (count > 1) {
        buf_print(&sentence, " (%zu indexes are affected)", count);
    }
    if (count > 0) {
        health_add(health, problem, node->config.id, "%.*s", SLICE_ARGS(buf_slice(&sentence)));
    }
    buf_done(&sentence);
}

void index_problems_check(const struct kvapp_node *node, struct health *health)
{
    if (node->shared.state == NODE_SERVING && node->shared.fresh_ms != UINT64_MAX) {
        check(node, HEALTH_INDEX_MEMORY, health);
        check(node, HEALTH_INDEX_BUILDING, health);
        check(node, HEALTH_INDEX_KEYS, health);
    }
}
