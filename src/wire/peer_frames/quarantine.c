/*
 * Payloads, little-endian:
 *
 *     decision           kind u32 │ count u32 │ count × (first u64 │ last u64)
 *     QuarantineReport   held_index u64 │ applied_index u64 │ finished_index u64 │ hold_index u64
 *                        │ doubts u32 │ flags u32 (1: wants a snapshot)
 *                        │ count u32 │ count × (fingerprint u64 │ left_ms u32)
 */
#include "wire/peer_frames/quarantine.h"

#include "wire/native_frames/message.h"

void decision_encode(const struct decision *decision, struct buf *out)
{
    buf_put_u32(out, decision->kind);
    buf_put_u32(out, (uint32_t)decision->range_count);
    for (size_t i = 0; i < decision->range_count; i++) {
        buf_put_u64(out, decision->ranges[i].first);
        buf_put_u64(out, decision->ranges[i].last);
    }
}

int decision_decode(struct slice payload, uint64_t index, struct decision *ret_decision)
{
    struct reader reader = reader_of(payload);
    const uint32_t kind = reader_u32(&reader);
    struct decision decision = {.range_count = reader_u32(&reader)};
    if (kind >= DECISION_KINDS || decision.range_count == 0 ||
        decision.range_count > DECISION_RANGES_MAX) {
        return KV_ERR_MALFORMED;
    }
    decision.kind = (enum decision_kind)kind;
    uint64_t previous = 0;
    for (size_t i = 0; i < decision.range_count; i++) {
        struct index_range *range = &decision.ranges[i];
        range->first = reader_u64(&reader);
        range->last = reader_u64(&reader);
        if (range->first <= previous || range->last < range->first || range->last >= index) {
            return KV_ERR_MALFORMED;
        }
        previous = range->last;
    }
    if (!reader_finished(&reader)) {
        return KV_ERR_MALFORMED;
    }
    *ret_decision = decision;
    return 0;
}

const char *decision_name(enum decision_kind kind)
{
    static const char *const names[DECISION_KINDS] = {
        [DECISION_HOLD] = "hold", [DECISION_VOID] = "void", [DECISION_RELEASE] = "release"};
    return names[kind];
}

static void quarantine_report_fields(struct codec *codec, struct quarantine_report *report)
{
    codec_u64(codec, &report->held_index);
    codec_u64(codec, &report->applied_index);
    codec_u64(codec, &report->finished_index);
    codec_u64(codec, &report->hold_index);
    codec_u32(codec, &report->doubts);
    codec_require(codec, (report->doubts & ~(uint32_t)DOUBTS_ALL) == 0);
    codec_flags(codec, &report->wants_snapshot, NULL, NULL);
    codec_count(codec, &report->suspect_count, SUSPECTS_MAX);
    for (size_t i = 0; i < report->suspect_count; i++) {
        codec_u64(codec, &report->suspects[i].fingerprint);
        codec_u32(codec, &report->suspects[i].left_ms);
    }
}

DEFINE_MESSAGE(quarantine_report, FRAME_QUARANTINE_REPORT)
