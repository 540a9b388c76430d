#include "wire/native_frames/backup.h"

#include "wire/native_frames/message.h"

STATIC_CHECK(BACKUP_BLOCK_SIZE_MAX + 1024 <= FRAME_SIZE_MAX, "a block fits a frame");

static bool request_is_valid(const struct backup_request *request)
{
    if (request->action == BACKUP_READ) {
        return request->size >= 1 && request->size <= BACKUP_BLOCK_SIZE_MAX &&
               request->offset <= INT64_MAX;
    }
    return request->size == 0 && request->offset == 0;
}

static bool response_is_valid(const struct backup_response *response)
{
    if (response->file_size == 0) {
        return response->index == 0 && response->term == 0 && response->offset == 0 &&
               response->bytes.size == 0;
    }
    return response->index != 0 && response->term != 0 && response->file_size <= INT64_MAX &&
           response->bytes.size <= BACKUP_BLOCK_SIZE_MAX &&
           response->offset <= response->file_size &&
           response->bytes.size <= response->file_size - response->offset;
}

static void backup_request_fields(struct codec *codec, struct backup_request *request)
{
    codec_u64(codec, &request->request_id);
    codec_enum(codec, &request->action, BACKUP_ACTION_COUNT);
    codec_u32(codec, &request->size);
    codec_u64(codec, &request->offset);
    CODEC_CHECK(codec, request_is_valid(request));
}

DEFINE_MESSAGE(backup_request, FRAME_BACKUP_REQUEST)

static void backup_response_fields(struct codec *codec, struct backup_response *response)
{
    codec_u64(codec, &response->request_id);
    codec_u64(codec, &response->index);
    codec_u64(codec, &response->term);
    codec_u64(codec, &response->file_size);
    codec_u64(codec, &response->offset);
    codec_sized(codec, &response->bytes);
    CODEC_CHECK(codec, response_is_valid(response));
}

DEFINE_MESSAGE(backup_response, FRAME_BACKUP_RESPONSE)
