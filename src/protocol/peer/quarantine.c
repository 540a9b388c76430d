/*
 * Payloads, little-endian:
 *
 *     decision           kind u32 │ count u32 │ count × (first u64 │ last u64)
 *     QuarantineReport   held_index u64 │ applied_index u64 │ finished_index u64 │ hold_index u64
 *                        │ doubts u32 │ flags u32 (1: wants a snapshot)
 *                        │ count u32 │ count × (fingerprint u64 │ left_ms u32)
 */
#include "protocol/peer/quarantine.h"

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

void quarantine_report_encode(const struct quarantine_report *report, struct buf *out)
{
    const size_t mark = frame_begin(out, FRAME_QUARANTINE_REPORT);
    buf_put_u64(out, report->held_index);
    buf_put_u64(out, report->applied_index);
    buf_put_u64(out, report->finished_index);
    buf_put_u64(out, report->hold_index);
    buf_put_u32(out, report->doubts);
    buf_put_u32(out, report->wants_snapshot);
    buf_put_u32(out, (uint32_t)report->suspect_count);
    for (size_t i = 0; i < report->suspect_count; i++) {
        buf_put_u64(out, report->suspects[i].fingerprint);
        buf_put_u32(out, report->suspects[i].left_ms);
    }
    frame_end(out, mark);
}

int quarantine_report_decode(struct slice payload, struct quarantine_report *ret_report)
{
    struct reader reader = reader_of(payload);
    struct quarantine_report report = {.held_index = reader_u64(&reader)};
    report.applied_index = reader_u64(&reader);
    report.finished_index = reader_u64(&reader);
    report.hold_index = reader_u64(&reader);
    report.doubts = reader_u32(&reader);
    const uint32_t flags = reader_u32(&reader);
    report.wants_snapshot = flags != 0;
    report.suspect_count = reader_u32(&reader);
    if ((report.doubts & ~(uint32_t)DOUBTS_ALL) != 0 || flags > 1 ||
        report.suspect_count > SUSPECTS_MAX) {
        return KV_ERR_MALFORMED;
    }
    for (size_t i = 0; i < report.suspect_count; i++) {
        report.suspects[i].fingerprint = reader_u64(&reader);
        report.suspects[i].left_ms = reader_u32(&reader);
    }
    if (!reader_finished(&reader)) {
        return KV_ERR_MALFORMED;
    }
    *ret_report = report;
    return 0;
}
