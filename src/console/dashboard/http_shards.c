/* What the console learns about the shards. In a cluster without shards, nothing is appended. */
#include "console/dashboard/dashboard.h"

#include "base/json.h"
#include "server/connections/front.h"
#include "shards/overview.h"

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

void http_shards_put_session(const struct front *front, struct buf *out)
{
    const struct shards *shards = front->shards;
    if (shards->is_sharded) {
        json_put_number(out, "shard", shards->number);
        json_put_number(out, "shard_count",
                        shards->directory == NULL ? 0 : shards->directory->count);
    }
}
