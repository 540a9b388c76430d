/*
 *     ReportRequest     tag u64
 *     ReportResponse    tag u64 │ report (size u32, bytes)
 */
#include "wire/peer_frames/report.h"

#include "wire/native_frames/message.h"

void report_request_encode(uint64_t tag, struct buf *out)
{
    frame_encode_number(FRAME_REPORT_REQUEST, tag, out);
}

int report_request_decode(struct slice payload, uint64_t *ret_tag)
{
    uint64_t tag = 0;
    if (frame_decode_number(payload, &tag) != 0 || tag == 0) {
        return KV_ERR_MALFORMED;
    }
    *ret_tag = tag;
    return 0;
}

static void report_response_fields(struct codec *codec, struct report_response *response)
{
    codec_u64(codec, &response->tag);
    codec_sized(codec, &response->report);
    codec_require(codec, response->tag != 0 && response->report.size > 0);
}

DEFINE_MESSAGE(report_response, FRAME_REPORT_RESPONSE)

/* ---- security settings ---- */

static void peer_protections_fields(struct codec *codec, struct peer_protections *protections)
{
    codec_count(codec, &protections->count, PEER_PROTECTIONS_MAX);
    for (size_t i = 0; i < protections->count; i++) {
        codec_sized(codec, &protections->at[i].option);
        codec_sized(codec, &protections->at[i].value);
    }
}

DEFINE_MESSAGE(peer_protections, FRAME_PROTECTIONS)

/* ---- diverged states ---- */

/*
 *     DisputeNotice   index u64 │ kind u32
 */

static void dispute_notice_fields(struct codec *codec, struct dispute_notice *notice)
{
    codec_u64(codec, &notice->index);
    codec_enum(codec, &notice->kind, DISPUTE_NOTICE_KINDS);
}

DEFINE_MESSAGE(dispute_notice, FRAME_DISPUTE_NOTICE)
