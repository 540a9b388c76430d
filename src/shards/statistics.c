/*
 * Every data member exports the same metrics about each shard. Their label is `of_shard`, because
 * the scrape configuration adds `shard` to all series of a server, including Prometheus's own `up`.
 */
#include "server/connections/front.h"
#include "shards/overview.h"
#include "shards/shards.h"
#include "shards/slot_check.h"

#include <inttypes.h>
#include <stdio.h>

enum { SHARD_METRICS = 8 };

static void put_info(const struct shard_overview *overview, unsigned shard, unsigned slots,
                     struct renderer *renderer)
{
    const struct shard_status *status = &overview->view.status;
    char field[24];
    struct buf text = {0};
    (void)snprintf(field, sizeof field, "shard%u", shard);
    buf_print(&text, "state=%s,slots=%u", shard_condition_name(overview->state), slots);
    if (overview->view.is_linked) {
        buf_print(&text,
                  ",leader=%" PRIu64 ",keys=%" PRIu64 ",memory=%" PRIu64 ",users_version=%" PRIu64,
                  status->leader, status->key_count, status->memory, status->users_version);
    }
    buf_put_u8(&text, 0);
    statistics_render(renderer, &(struct statistic){field, .text = (const char *)text.data}, 1);
    buf_done(&text);
}

static void put_metric(const struct shard_overview *overview, unsigned shard, unsigned slots,
                       size_t metric, struct renderer *renderer)
{
    const struct shard_status *status = &overview->view.status;
    const bool is_unknown = !overview->view.is_linked;
    struct statistic rows[SHARD_METRICS] = {
        {NULL, "kvapp_shard_up", GAUGE, "Whether this server is connected to the shard.",
         .value = overview->view.is_linked},
        {NULL, "kvapp_shard_has_leader", GAUGE, "Whether the shard is known to have a leader.",
         .value = overview->state > SHARD_NO_LEADER},
        {NULL, "kvapp_shard_serves", GAUGE, "Whether the shard is known to serve its keys.",
         .value = shard_overview_serves(overview)},
        {NULL, "kvapp_shard_slots", GAUGE, "Hash slots that the shard owns.", .value = slots},
        {NULL, "kvapp_shard_keys", GAUGE, "Keys in the shard.", .value = status->key_count,
         .no_metric = is_unknown},
        {NULL, "kvapp_shard_memory_bytes", GAUGE, "Memory used by the shard's keys and values.",
         .value = status->memory, .no_metric = is_unknown},
        {NULL, "kvapp_shard_memory_limit_bytes", GAUGE,
         "The memory limit of one of the shard's members.", .value = status->memory_max,
         .no_metric = is_unknown || status->memory_max == 0},
        {NULL, "kvapp_shard_users_version", GAUGE,
         "The version of the shard's users and settings. It should be the same in all shards.",
         .value = status->users_version, .no_metric = is_unknown},
    };
    char number[12];
    (void)snprintf(number, sizeof number, "%u", shard);
    rows[metric].label = (struct metric_label){"of_shard", number};
    statistics_render(renderer, &rows[metric], 1);
}

/* `kvapp client shard split` shows these. */
static void put_transfers(const struct front *front, struct renderer *renderer)
{
    const struct members servers = view_new_servers(front->node);
    for (const struct member_view *at = servers.at; at < servers.at + servers.count; at++) {
        char field[64];
        (void)snprintf(field, sizeof field, "split_snapshot_percent_%" PRIu64, at->id);
        const struct statistic row = {field, .value = at->peer.snapshot_percent,
                                      .no_info = at->peer.snapshot_index <= at->match_index};
        statistics_render(renderer, &row, 1);
    }
}

static void shard_rows(struct front *front, struct renderer *renderer)
{
    const struct shards *shards = front->shards;
    if (!shards->is_sharded ||
        (renderer->output != OUTPUT_INFO && renderer->output != OUTPUT_METRICS)) {
        return;
    }
    const size_t count = shards->directory == NULL ? 0 : shards->directory->count;
    const struct statistic rows[] = {
        {"shard", "kvapp_shard_number", GAUGE, "The number of this server's shard.",
         .value = shards->number},
        {"shards", "kvapp_shards", GAUGE,
         "Shards in the cluster. It is 0 until this server's shard is assembled.", .value = count},
    };
    statistics_render(renderer, rows, sizeof rows / sizeof rows[0]);
    if (count == 0) {
        return;
    }
    put_transfers(front, renderer);
    struct shard_overview overviews[SHARDS_MAX];
    unsigned slots[SHARDS_MAX];
    shards_count_slots(shards, slots);
    for (unsigned shard = 0; shard < count; shard++) {
        overviews[shard] = shards_overview(shards, shard);
        put_info(&overviews[shard], shard, slots[shard], renderer);
    }
    for (size_t metric = 0; metric < SHARD_METRICS; metric++) {
        for (unsigned shard = 0; shard < count; shard++) {
            put_metric(&overviews[shard], shard, slots[shard], metric, renderer);
        }
    }
}

static void cluster_rows(struct front *front, struct renderer *renderer)
{
    const struct statistic rows[] = {
        {"kvapp_slot_violations", "kvapp_slot_violations_total", COUNTER,
         "Requests that break the slot rules. They are counted unless check-slots is off.",
         .value = front->slot_check->failure_count, .is_reset = true},
    };
    RENDER(renderer, rows);
    shard_rows(front, renderer);
}

statistics_rows_fn *const shards_statistics[SECTION_COUNT] = {
    [SECTION_CLUSTER] = cluster_rows,
};
