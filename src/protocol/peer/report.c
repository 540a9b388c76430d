/*
 *     ReportRequest     tag u64
 *     ReportResponse    tag u64 │ report (size u32, bytes)
 */
#include "protocol/peer/report.h"

void report_request_encode(uint64_t tag, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_REPORT_REQUEST);
    buf_put_u64(out, tag);
    frame_end(out, mark);
}

int report_request_decode(struct slice payload, uint64_t *ret_tag)
{
    struct reader reader = reader_of(payload);
    const uint64_t tag = reader_u64(&reader);
    if (!reader_finished(&reader) || tag == 0) {
        return KV_ERR_MALFORMED;
    }
    *ret_tag = tag;
    return 0;
}

void report_response_encode(const struct report_response *response, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_REPORT_RESPONSE);
    buf_put_u64(out, response->tag);
    buf_put_sized(out, response->report);
    frame_end(out, mark);
}

int report_response_decode(struct slice payload, struct report_response *ret_response)
{
    struct reader reader = reader_of(payload);
    struct report_response response = {.tag = reader_u64(&reader)};
    response.report = reader_sized(&reader);
    if (!reader_finished(&reader) || response.tag == 0 || response.report.size == 0) {
        return KV_ERR_MALFORMED;
    }
    *ret_response = response;
    return 0;
}
