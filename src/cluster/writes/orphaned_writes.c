#include "cluster/writes/orphaned_writes.h"

#include "cluster/node.h"
#include "log/entry.h"

struct orphaned_write {
    uint64_t index; /* of its entry */
    struct request request;
};

void orphaned_writes_add(struct kvapp_node *node, uint64_t index, const struct request *request)
{
    struct orphaned_write write = {.index = index, .request = *request};
    write.request.deadline_ms = leader_deadline_ms(node, shared_now_ms(&node->shared)) -
                                state_machine_busy_ms(&node->machine);
    if (orphaned_writes_none(&node->orphaned_writes)) {
        node->orphaned_writes.skips = node->core.skip_count;
    }
    buf_append(&node->orphaned_writes.writes, &write, sizeof write);
}

static struct orphaned_write first_of(const struct orphaned_writes *orphans)
{
    struct orphaned_write first;
    memcpy(&first, orphans->writes.data + orphans->ended, sizeof first);
    return first;
}

static void remove_first(struct orphaned_writes *orphans)
{
    orphans->ended += sizeof(struct orphaned_write);
    if (orphans->ended == orphans->writes.size) {
        buf_done(&orphans->writes);
        orphans->ended = 0;
    }
}

static void end_unknown(struct orphaned_writes *orphans)
{
    const struct orphaned_write first = first_of(orphans);
    remove_first(orphans);
    request_fail(&first.request, KV_ERR_OUTCOME_UNKNOWN, leadership_lost_sentence);
}

void orphaned_writes_applied(struct kvapp_node *node, const struct entry *entry,
                             const struct reply *reply)
{
    struct orphaned_writes *orphans = &node->orphaned_writes;
    while (!orphaned_writes_none(orphans)) {
        const struct orphaned_write first = first_of(orphans);
        if (orphans->skips != node->core.skip_count) {
            /* A snapshot may have replaced the write's entry. */
            end_unknown(orphans);
        } else if (first.request.term == entry->term && first.index == entry->index) {
            const struct result result = {.reply = *reply};
            remove_first(orphans);
            request_finish(&first.request, &result);
            return;
        } else if (first.request.term < entry->term) {
            remove_first(orphans);
            request_fail(&first.request, KV_ERR_NOT_LEADER, NULL);
        } else {
            return;
        }
    }
}

void orphaned_writes_expire(struct orphaned_writes *orphans, uint64_t now_ms)
{
    while (!orphaned_writes_none(orphans) && first_of(orphans).request.deadline_ms <= now_ms) {
        end_unknown(orphans);
    }
}
