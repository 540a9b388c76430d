/* What the console learns about the shards. */
#include "console/dashboard/dashboard.h"

#include "base/amounts.h"
#include "base/json.h"
#include "server/connections/front.h"
#include "shards/overview.h"
#include "store/slots/records.h"

#include <stdlib.h>

static void put_figures(const struct shard_overview *overview, struct buf *out)
{
    const struct shard_status *status = &overview->view.status;
    json_put_number(out, "reachable", status->reachable_count);
    json_put_number(out, "keys", status->key_count);
    json_put_number(out, "state_bytes", status->memory);
    json_put_number(out, "limit_bytes", status->memory_max);
    json_begin_array(out, "problems");
    for (enum health_problem problem = 0; problem < HEALTH_PROBLEM_COUNT; problem++) {
        if (shard_overview_has(overview, problem)) {
            json_next_element(out);
            buf_print(out, "\"%s\"", health_problem_name(problem));
        }
    }
    buf_put_u8(out, ']');
}

void http_shards_put_overview(const struct front *front, struct buf *out)
{
    const struct shards *shards = front->shards;
    if (!shards->is_sharded) {
        return;
    }
    unsigned slots[SHARDS_MAX] = {0};
    const size_t count = shards->directory == NULL ? 0 : shards->directory->count;
    json_put_number(out, "shard", shards->number);
    json_begin_array(out, "shards");
    if (count > 0) {
        shards_count_slots(shards, slots);
    }
    for (unsigned shard = 0; shard < count; shard++) {
        const struct shard_overview overview = shards_overview(shards, shard);
        json_next_object(out);
        json_put_text(out, "state", shard_condition_name(overview.state));
        json_put_number(out, "id", overview.view.primary->id);
        json_put_text(out, "address", overview.view.primary->address);
        json_put_number(out, "slots", slots[shard]);
        json_put_number(out, "members", shards->directory->rows[shard].member_count);
        if (overview.view.status.console[0] != '\0') {
            json_put_text(out, "http", overview.view.status.console);
        }
        if (overview.view.is_linked) {
            put_figures(&overview, out);
        }
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ']');
}

/* Only the leader knows how much they have copied. */
static void put_new_servers(const struct front *front, const struct shard_row *row, struct buf *out)
{
    const uint64_t committed = larger(view_of(front->node).commit_index, 1);
    json_begin_array(out, "servers");
    for (const struct shard_member *at = row->members; at < row->members + row->member_count;
         at++) {
        json_next_object(out);
        json_put_number(out, "id", at->id);
        json_put_text(out, "address", at->address);
        json_put_bool(out, "witness", at->is_witness);
        if (view_is_leader(front->node)) {
            const struct member_view server = view_of_member(front->node, at->id);
            const bool gets_snapshot = server.peer.snapshot_index > server.match_index;
            json_put_bool(out, "reachable", server.is_reachable);
            json_put_bool(out, "gets_snapshot", gets_snapshot);
            json_put_number(out, "percent",
                            gets_snapshot ? server.peer.snapshot_percent
                                          : 100 * least(server.match_index, committed) / committed);
        }
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ']');
}

void http_shards_put_split(const struct front *front, struct buf *out)
{
    const struct map *map = kv_map(view_keys(front->node));
    if (map == NULL) {
        return;
    }
    const struct shard_split split = shard_stored_split(map);
    if (split.phase == SPLIT_NONE) {
        json_put_name(out, "split");
        buf_print(out, map->shard.has_foreign_keys ? "{\"stage\":\"sweeping\"}" : "null");
        return;
    }
    struct shard_directory *after = shard_directory_decode(split.directory);
    const unsigned child = (unsigned)after->count - 1;
    json_begin_object(out, "split");
    json_put_text(out, "stage", split.phase == SPLIT_COPYING ? "copying" : "handing_over");
    json_put_number(out, "new_shard", child);
    json_put_number(out, "slot_count", shard_directory_count_slots(after, child));
    put_new_servers(front, &after->rows[child], out);
    buf_put_u8(out, '}');
    free(after);
}

void http_shards_put_session(const struct front *front, struct buf *out)
{
    const struct shards *shards = front->shards;
    if (shards->is_sharded) {
        json_put_number(out, "shard", shards->number);
        json_put_number(out, "shard_count",
                        shards->directory == NULL ? 0 : shards->directory->count);
    }
}
