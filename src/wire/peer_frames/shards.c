#include "wire/peer_frames/shards.h"

#include "base/fixed_text.h"
#include "wire/native_frames/message.h"

static void shard_hello_fields(struct codec *codec, struct shard_hello *hello)
{
    codec_u32(codec, &hello->level);
    codec_u64(codec, &hello->directory_id);
    codec_enum(codec, &hello->shard, SHARDS_MAX);
    codec_u64(codec, &hello->identity);
    codec_sized(codec, &hello->refusal);
    if (codec_has_more(codec, hello->process != 0)) {
        codec_u64(codec, &hello->process);
        codec_u64(codec, &hello->link);
        codec_require(codec, hello->process != 0);
    }
}

DEFINE_MESSAGE(shard_hello, FRAME_SHARD_HELLO)

static void shard_status_fields(struct codec *codec, struct shard_status *status)
{
    codec_u64(codec, &status->from);
    codec_u64(codec, &status->term);
    codec_u64(codec, &status->leader);
    codec_u64(codec, &status->commit_index);
    codec_u64(codec, &status->users_version);
    codec_flags(codec, &status->is_serving, &status->offers_users, &status->serves_writes);
    codec_count(codec, &status->reachable_count, MEMBERS_MAX);
    for (size_t i = 0; i < status->reachable_count; i++) {
        codec_u64(codec, &status->reachable[i]);
    }
    codec_u64(codec, &status->key_count);
    codec_u64(codec, &status->memory);
    codec_u64(codec, &status->memory_max);
    codec_u64(codec, &status->problems);
    struct slice console =
        codec->out != NULL ? slice_of_string(status->console) : (struct slice){0};
    codec_sized(codec, &console);
    codec_require(codec, console.size < sizeof status->console &&
                             (console.size == 0 || memchr(console.data, 0, console.size) == NULL));
    if (codec->out == NULL) {
        text_copy(status->console, sizeof status->console, console);
    }
}

DEFINE_MESSAGE(shard_status, FRAME_SHARD_STATUS)

static void shard_directory_notice_fields(struct codec *codec,
                                          struct shard_directory_notice *notice)
{
    codec_sized(codec, &notice->directory);
}

DEFINE_MESSAGE(shard_directory_notice, FRAME_SHARD_DIRECTORY)

static void shard_page_request_fields(struct codec *codec, struct shard_page_request *request)
{
    codec_sized(codec, &request->after);
    if (codec_has_more(codec, request->base != 0)) {
        codec_u64(codec, &request->base);
        codec_require(codec, request->base != 0);
    }
}

DEFINE_MESSAGE(shard_page_request, FRAME_SHARD_PAGE_REQUEST)

static void shard_page_fields(struct codec *codec, struct shard_page *page)
{
    codec_u64(codec, &page->version);
    codec_sized(codec, &page->after);
    codec_sized(codec, &page->page);
    codec_require(codec, page->after.size + page->page.size <= VALUE_SIZE_MAX);
}

DEFINE_MESSAGE(shard_page, FRAME_SHARD_PAGE)

static void shard_relay_fields(struct codec *codec, struct shard_relay *relay)
{
    codec_u64(codec, &relay->tag);
    codec_u64(codec, &relay->users_version);
    codec_sized(codec, &relay->user);
    codec_sized(codec, &relay->command);
    codec_require(codec, relay->command.size > 0 && relay->command.size <= COMMAND_SIZE_MAX);
}

DEFINE_MESSAGE(shard_relay, FRAME_SHARD_RELAY)

static void shard_relay_result_fields(struct codec *codec, struct shard_relay_result *result)
{
    codec_u64(codec, &result->tag);
    codec_u64(codec, &result->users_version);
    codec_sized(codec, &result->sentence);
    codec_sized(codec, &result->reply);
}

DEFINE_MESSAGE(shard_relay_result, FRAME_SHARD_RELAY_RESULT)

/* ---- searches ---- */

static void shard_query_fields(struct codec *codec, struct shard_query *query)
{
    codec_u64(codec, &query->tag);
    codec_sized(codec, &query->command);
    codec_require(codec, query->command.size <= COMMAND_SIZE_MAX);
}

DEFINE_MESSAGE(shard_query, FRAME_SHARD_QUERY)

static void shard_query_result_fields(struct codec *codec, struct shard_query_result *result)
{
    codec_u64(codec, &result->tag);
    codec_i32(codec, &result->status);
    codec_u32(codec, &result->size);
    codec_sized(codec, &result->sentence);
    codec_sized(codec, &result->chunk);
    codec_require(codec, result->status <= 0 && result->chunk.size <= result->size &&
                             (result->status == 0) == (result->chunk.size > 0));
}

DEFINE_MESSAGE(shard_query_result, FRAME_SHARD_QUERY_RESULT)

/* ---- splits ---- */

static void split_notice_fields(struct codec *codec, struct split_notice *notice)
{
    codec_enum(codec, &notice->kind, SPLIT_NOTICE_KINDS);
    codec_u64(codec, &notice->index);
    codec_u64(codec, &notice->value);
    if (codec_has_more(codec, notice->disk_capacity != 0)) {
        codec_u64(codec, &notice->disk_capacity);
        codec_require(codec, notice->disk_capacity != 0);
    }
}

DEFINE_MESSAGE(split_notice, FRAME_SPLIT_NOTICE)
