#include "etcd/leader/outage.h"

#include "server/connections/front.h"

enum { OUTAGE_MS_MIN = 1000, OUTAGE_ELECTIONS = 3 };

uint64_t outage_min_ms(const struct front *front)
{
    const uint64_t elections_ms =
        OUTAGE_ELECTIONS * (uint64_t)front->config->timing.election_max_ms;
    return elections_ms > OUTAGE_MS_MIN ? elections_ms : OUTAGE_MS_MIN;
}

uint64_t outage_hiccup_ms(const struct front *front)
{
    return outage_min_ms(front) / 2;
}

bool outage_is_led_since(const struct outage *outage, const struct front *front, uint64_t since_ms)
{
    return outage->hiccup_ms <= since_ms &&
           front_now_ms(front) - outage->led_ms < outage_hiccup_ms(front);
}

bool outage_step(struct outage *outage, const struct front *front)
{
    if (view_leader(front->node) == 0 || view_outage(front->node) != NULL) {
        return false;
    }
    const uint64_t now_ms = front_now_ms(front);
    outage->gap_ms = now_ms - outage->led_ms;
    if (outage->gap_ms >= outage_hiccup_ms(front)) {
        outage->hiccup_ms = now_ms;
    }
    const bool has_ended = outage->term == 0 || outage->gap_ms >= outage_min_ms(front);
    if (has_ended || outage->term != view_of(front->node).term || view_is_leader(front->node) ||
        view_freshness(front->node).fresh_ms == UINT64_MAX) {
        outage->steady_ms = now_ms;
    }
    outage->is_unhandled =
        has_ended || (outage->is_unhandled && now_ms < outage->steady_ms + outage_min_ms(front));
    outage->led_ms = now_ms;
    outage->term = view_of(front->node).term;
    return has_ended;
}
