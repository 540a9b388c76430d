/*
 * Payloads, little-endian; "sized" is a u32 size and that many bytes:
 *
 *     AdminRequest   request_id u64 │ verb u32 │ flags u32 (1: dry run, 2: force) │ target u64
 *                    │ count u32 │ count × (operation u32 │ id u64 │ address sized)
 *     AdminResponse  request_id u64 │ id u64 │ status i32 │ flags u32 (1: membership, 2: plan,
 *                    4: health)
 *                    │ index u64 │ leader u64 │ text sized
 *                    │ membership sized (wire/peer_frames/membership.h)
 *                      │ each of its members: flags u32 (1: connected) │ priority u32 │ match u64
 *                    │ plan: flags u32 (1: joint) │ before, after: count u32, quorum u32, ready u32
 *                      │ wanted sized (wire/peer_frames/membership.h)
 *                    │ health: flags u32 (1: reads, 2: writes) │ count u32
 *                      │ count × (member u64 │ problem sized │ sentence sized)
 */
#include "wire/native_frames/admin.h"

#include "wire/native_frames/message.h"
#include "wire/peer_frames/membership.h"

/* ---- requests ---- */

static void edit_fields(struct codec *codec, struct membership_edit *edit)
{
    codec_enum(codec, &edit->operation, EDIT_OPERATIONS);
    codec_u64(codec, &edit->id);
    membership_address_field(codec, edit->address);
    const bool needs_address = edit->operation == EDIT_ADD_LEARNER ||
                               edit->operation == EDIT_ADD_KEPT || edit->operation == EDIT_MOVE;
    codec_require(codec, edit->id != 0 && needs_address == (edit->address[0] != '\0'));
}

/* Returns true if the request has exactly the fields that belong to its verb. */
static bool request_is_whole(const struct admin_request *request)
{
    bool is_change = request->verb == ADMIN_CHANGE;
    if (request->verb == ADMIN_VOID) {
        return request->edit_count == 0 && (request->dry_run || request->target != 0);
    }
    bool may_be_dry = is_change || request->verb == ADMIN_UPGRADE;
    return is_change == (request->edit_count > 0) && (may_be_dry || !request->dry_run) &&
           (is_change || request->verb == ADMIN_SNAPSHOT || !request->force) &&
           (request->verb == ADMIN_TRANSFER || request->target == 0);
}

static void admin_request_fields(struct codec *codec, struct admin_request *request)
{
    codec_u64(codec, &request->request_id);
    codec_enum(codec, &request->verb, ADMIN_VERB_COUNT);
    codec_flags(codec, &request->dry_run, &request->force, NULL);
    codec_u64(codec, &request->target);
    codec_count(codec, &request->edit_count, ADMIN_EDITS_MAX);
    for (size_t i = 0; i < request->edit_count; i++) {
        edit_fields(codec, &request->edits[i]);
    }
    CODEC_CHECK(codec, (request->edit_count > 0) == (request->verb == ADMIN_CHANGE));
    codec_require(codec, request_is_whole(request));
}

DEFINE_MESSAGE(admin_request, FRAME_ADMIN_REQUEST)

/* ---- responses ---- */

/* Encodes the membership without its feature level, because clients of the first release do not
 * know that field. */
static void members_field(struct codec *codec, struct raft_membership *membership)
{
    membership->level = 0;
    membership_field(codec, membership);
}

static void voters_fields(struct codec *codec, struct admin_voters *voters)
{
    codec_u32(codec, &voters->count);
    codec_u32(codec, &voters->quorum);
    codec_u32(codec, &voters->ready);
}

static void health_fields(struct codec *codec, struct admin_health *health)
{
    codec_flags(codec, &health->serves_reads, &health->serves_writes, NULL);
    codec_count(codec, &health->finding_count, ADMIN_FINDINGS_MAX);
    for (size_t i = 0; i < health->finding_count; i++) {
        codec_u64(codec, &health->findings[i].member);
        codec_sized(codec, &health->findings[i].problem);
        codec_sized(codec, &health->findings[i].sentence);
    }
}

static void admin_response_fields(struct codec *codec, struct admin_response *response)
{
    codec_u64(codec, &response->request_id);
    codec_u64(codec, &response->id);
    codec_i32(codec, &response->status);
    codec_flags(codec, &response->has_membership, &response->has_plan, &response->has_health);
    codec_u64(codec, &response->index);
    codec_u64(codec, &response->leader);
    codec_sized(codec, &response->text);
    codec_require(codec, response->id != 0 && response->status <= 0);
    if (response->has_membership) {
        members_field(codec, &response->membership);
        for (size_t i = 0; i < response->membership.count; i++) {
            codec_flags(codec, &response->members[i].connected, NULL, NULL);
            codec_u32(codec, &response->members[i].priority);
            codec_u64(codec, &response->members[i].match);
        }
    }
    if (response->has_plan) {
        codec_flags(codec, &response->plan.joint, NULL, NULL);
        voters_fields(codec, &response->plan.before);
        voters_fields(codec, &response->plan.after);
        members_field(codec, &response->plan.wanted);
    }
    if (response->has_health) {
        health_fields(codec, &response->health);
    }
}

DEFINE_MESSAGE(admin_response, FRAME_ADMIN_RESPONSE)

/* ---- options ---- */

/*
 *     ConfigRequest   request_id u64 │ verb u32 │ setting_count u32 │ settings
 *     ConfigResponse  request_id u64 │ id u64 │ status i32 │ text sized │ setting_count u32
 *                     │ settings
 *     each setting    flags u32 │ name sized │ value sized
 */

static void config_entry_fields(struct codec *codec, struct config_entry *entry)
{
    codec_flags(codec, &entry->at_run_time, NULL, NULL);
    codec_sized(codec, &entry->name);
    codec_sized(codec, &entry->value);
}

static void config_request_fields(struct codec *codec, struct config_request *request)
{
    codec_u64(codec, &request->request_id);
    codec_enum(codec, &request->verb, CONFIG_VERB_COUNT);
    codec_count(codec, &request->setting_count, CONFIG_SETTINGS_MAX);
    CODEC_CHECK(codec, (request->setting_count > 0) == (request->verb == CONFIG_CHANGE));
    for (size_t i = 0; i < request->setting_count; i++) {
        config_entry_fields(codec, &request->settings[i]);
        CODEC_CHECK(codec, !request->settings[i].at_run_time);
    }
}

DEFINE_MESSAGE(config_request, FRAME_CONFIG_REQUEST)

static void config_response_fields(struct codec *codec, struct config_response *response)
{
    codec_u64(codec, &response->request_id);
    codec_u64(codec, &response->id);
    codec_i32(codec, &response->status);
    codec_sized(codec, &response->text);
    codec_count(codec, &response->setting_count, CONFIG_ALL_MAX);
    for (size_t i = 0; i < response->setting_count; i++) {
        config_entry_fields(codec, &response->settings[i]);
    }
    CODEC_CHECK(codec, response->id != 0);
    codec_require(codec, response->status <= 0);
}

DEFINE_MESSAGE(config_response, FRAME_CONFIG_RESPONSE)

/* ---- founding ---- */

/*
 *     FoundRequest     request_id u64 │ cluster_id u64 │ shard_count u32
 *                      │ user (size u32, bytes) │ password (size u32, bytes)
 *     FoundResponse    request_id u64 │ state u32 │ cluster_id u64 │ text (size u32, bytes)
 */

static void found_request_fields(struct codec *codec, struct found_request *request)
{
    codec_u64(codec, &request->request_id);
    codec_u64(codec, &request->cluster_id);
    codec_u32(codec, &request->shard_count);
    codec_sized(codec, &request->user);
    codec_sized(codec, &request->password);
}

DEFINE_MESSAGE(found_request, FRAME_FOUND_REQUEST)

static void found_response_fields(struct codec *codec, struct found_response *response)
{
    codec_u64(codec, &response->request_id);
    codec_enum(codec, &response->state, FOUND_STATE_COUNT);
    codec_u64(codec, &response->cluster_id);
    codec_sized(codec, &response->text);
    codec_require(codec, (response->state == FOUND_PREPARED) == (response->cluster_id != 0));
}

DEFINE_MESSAGE(found_response, FRAME_FOUND_RESPONSE)
