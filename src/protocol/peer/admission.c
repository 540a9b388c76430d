/*
 *     AdmissionRequest     cluster_id u64 │ address (size u32, bytes)
 *     AdmissionResponse    state u32 │ cluster_id u64 │ id u64 │ text (size u32, bytes)
 */
#include "protocol/peer/admission.h"

void admission_request_encode(const struct admission_request *request, struct buf *out)
{
    const size_t mark = frame_begin(out, FRAME_ADMISSION_REQUEST);
    buf_put_u64(out, request->cluster_id);
    buf_put_sized(out, request->address);
    frame_end(out, mark);
}

int admission_request_decode(struct slice payload, struct admission_request *ret_request)
{
    struct reader reader = reader_of(payload);
    struct admission_request request = {.cluster_id = reader_u64(&reader)};
    request.address = reader_sized(&reader);
    if (!reader_finished(&reader) || request.cluster_id == 0 || request.address.size == 0 ||
        request.address.size >= ADDRESS_SIZE_MAX) {
        return KV_ERR_MALFORMED;
    }
    *ret_request = request;
    return 0;
}

void admission_response_encode(const struct admission_response *response, struct buf *out)
{
    const size_t mark = frame_begin(out, FRAME_ADMISSION_RESPONSE);
    buf_put_u32(out, response->state);
    buf_put_u64(out, response->cluster_id);
    buf_put_u64(out, response->id);
    buf_put_sized(out, response->text);
    frame_end(out, mark);
}

int admission_response_decode(struct slice payload, struct admission_response *ret_response)
{
    struct reader reader = reader_of(payload);
    const uint32_t state = reader_u32(&reader);
    struct admission_response response = {.cluster_id = reader_u64(&reader)};
    response.id = reader_u64(&reader);
    response.text = reader_sized(&reader);
    if (!reader_finished(&reader) || state >= ADMISSION_STATE_COUNT || response.cluster_id == 0 ||
        (state == ADMISSION_ADMITTED) != (response.id != 0)) {
        return KV_ERR_MALFORMED;
    }
    response.state = (enum admission_state)state;
    *ret_response = response;
    return 0;
}
