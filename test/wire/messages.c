#include "messages.h"
#include "shard_messages.h"

#include <stdio.h>

STATIC_CHECK((int)MESSAGE_VOTE_REQUEST == (int)RAFT_VOTE_REQUEST, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_CLIENT_REQUEST == (int)FRAME_CLIENT_REQUEST, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_STATUS_RESPONSE == (int)FRAME_STATUS_RESPONSE, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_SNAPSHOT_STATUS == (int)FRAME_SNAPSHOT_STATUS, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_TIMEOUT_NOW == (int)RAFT_TIMEOUT_NOW, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_STATE_DIGEST == (int)FRAME_STATE_DIGEST, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_MEMORY == (int)FRAME_MEMORY, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_FORWARD_RESPONSE == (int)FRAME_FORWARD_RESPONSE, "kinds are frame types");

STATIC_CHECK((int)MESSAGE_WAIT_END == (int)FRAME_WAIT_END, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_LOGIN_REQUEST == (int)FRAME_LOGIN_REQUEST, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_WAIT_OFFER == (int)FRAME_WAIT_OFFER, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_REPORT_RESPONSE == (int)FRAME_REPORT_RESPONSE, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_TIMELINE == (int)FRAME_TIMELINE, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_LOG_RESPONSE == (int)FRAME_LOG_RESPONSE, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_REVOKED_KEYS == (int)FRAME_REVOKED_KEYS, "kinds are frame types");
STATIC_CHECK((int)MESSAGE_ADMISSION_RESPONSE == (int)FRAME_ADMISSION_RESPONSE,
             "kinds are frame types");

bool message_kind_is_known(int kind)
{
    return (kind >= 0 && kind <= MESSAGE_SHARD_QUERY_RESULT) ||
           (kind >= MESSAGE_ASSIGNMENT_REQUEST && kind <= MESSAGE_ASSIGNMENT_RESPONSE) ||
           kind == MESSAGE_TUNNEL || kind == MESSAGE_RECEIPTS || kind == MESSAGE_CONTACTS;
}

/* ---- random contents ---- */

enum { ARENA_SIZE = 64 * 1024 };

/* Small numbers, large ones and everything between are equally likely. */
static uint64_t any_u64(struct prng *prng)
{
    return prng_next(prng) >> prng_between(prng, 0, 63);
}

static uint64_t any_id(struct prng *prng)
{
    return any_u64(prng) | 1;
}

enum message_kind message_kind_random(struct prng *prng)
{
    int kind = 0;
    do {
        kind = (int)prng_between(prng, 0, MESSAGE_KIND_COUNT - 1);
    } while (!message_kind_is_known(kind));
    return (enum message_kind)kind;
}

static bool any_bool(struct prng *prng)
{
    return prng_chance(prng, 1, 2);
}

/* The arena has been reserved, so that earlier slices stay where they are. */
static struct slice any_bytes(struct prng *prng, struct buf *arena, size_t low, size_t high)
{
    size_t size = prng_between(prng, low, high);
    uint8_t *at = buf_extend(arena, size);
    for (size_t i = 0; i < size; i++) {
        at[i] = (uint8_t)prng_next(prng);
    }
    return slice_of(at, size);
}

static struct slice any_address(struct prng *prng, struct buf *arena)
{
    struct slice address = any_bytes(prng, arena, 1, ADDRESS_SIZE_MAX - 1);
    uint8_t *at = arena->data + arena->size - address.size;
    for (size_t i = 0; i < address.size; i++) {
        at[i] = (uint8_t)('!' + at[i] % ('~' - '!' + 1));
    }
    return address;
}

static void any_append(struct prng *prng, struct raft_message *raft)
{
    struct raft_append_request *append = &raft->append_request;
    append->prev_index = any_u64(prng) >> 1;
    append->prev_term = any_u64(prng) >> 2;
    append->commit_index = any_u64(prng);
    append->read_round = any_u64(prng);
    append->removal = any_bool(prng);
    append->run_count = prng_between(prng, 0, RAFT_RUNS_MAX);
    uint64_t term = append->prev_term == 0 ? 1 : append->prev_term;
    for (size_t i = 0; i < append->run_count; i++) {
        term += prng_between(prng, 0, 3);
        append->runs[i] = (struct raft_run){.term = term, .count = prng_between(prng, 1, 20)};
        append->entry_count += append->runs[i].count;
    }
    raft->term = term + prng_between(prng, 0, 3);
}

static void any_raft(struct prng *prng, enum message_kind kind, struct raft_message *raft)
{
    *raft = (struct raft_message){.type = (enum raft_message_type)kind};
    raft->from = any_id(prng);
    raft->to = (any_u64(prng) | 2) & ~UINT64_C(1); /* even, unlike `from` */
    raft->term = any_u64(prng);
    switch (raft->type) {
    case RAFT_VOTE_REQUEST:
        raft->vote_request = (struct raft_vote_request){
            .pre = any_bool(prng), .last_index = any_u64(prng), .last_term = any_u64(prng)};
        raft->vote_request.transfer = !raft->vote_request.pre && any_bool(prng);
        break;
    case RAFT_VOTE_RESPONSE:
        raft->vote_response = (struct raft_vote_response){any_bool(prng), any_bool(prng)};
        break;
    case RAFT_APPEND_REQUEST:
        any_append(prng, raft);
        break;
    case RAFT_APPEND_RESPONSE:
        raft->append_response = (struct raft_append_response){
            any_bool(prng), any_bool(prng), any_u64(prng), any_u64(prng),
            any_u64(prng),  any_u64(prng),  any_u64(prng), any_bool(prng)};
        break;
    case RAFT_SNAPSHOT_REQUEST:
        UNREACHABLE();
    case RAFT_TIMEOUT_NOW:
        break;
    }
}

static void any_reply(struct prng *prng, struct buf *arena, struct reply *reply)
{
    reply->status = -(int)prng_between(prng, 0, 29);
    reply->more = any_bool(prng);
    reply->is_loan = any_bool(prng);
    reply->has_loans = any_bool(prng);
    reply->revision = any_u64(prng);
    reply->count = any_u64(prng);
    reply->data = any_bytes(prng, arena, 0, 200);
}

static void any_response(struct prng *prng, struct buf *arena, struct client_response *response)
{
    response->request_id = any_u64(prng);
    any_reply(prng, arena, &response->reply);
    if (response->reply.status != 0) {
        response->error = any_bytes(prng, arena, 0, 100);
    }
}

static void any_status(struct prng *prng, struct buf *arena, struct status_response *status)
{
    *status = (struct status_response){
        .request_id = any_u64(prng),
        .cluster_id = any_u64(prng),
        .id = any_id(prng),
        .address = any_address(prng, arena),
        .role = (uint8_t)prng_between(prng, 0, 3),
        .term = any_u64(prng),
        .leader = any_u64(prng),
        .commit_index = any_u64(prng),
        .applied_index = any_u64(prng),
        .last_index = any_u64(prng),
        .digest = any_u64(prng),
        .key_count = any_u64(prng),
        .uptime_ms = any_u64(prng),
        .log_writes = any_u64(prng),
        .log_syncs = any_u64(prng),
        .log_entries = any_u64(prng),
        .log_bytes = any_u64(prng),
        .io_backend = any_bytes(prng, arena, 0, 20),
        .version = any_bytes(prng, arena, 0, 20),
    };
}

static void any_hello(struct prng *prng, struct buf *arena, struct peer_hello *hello)
{
    hello->protocol_min = (uint16_t)prng_between(prng, 1, 9);
    hello->protocol_max = (uint16_t)prng_between(prng, 9, UINT16_MAX);
    hello->purpose = (enum peer_purpose)prng_between(prng, 0, PEER_PURPOSE_COUNT - 1);
    hello->from = any_id(prng);
    if (hello->purpose != PEER_JOIN) {
        hello->cluster_id = any_id(prng);
        hello->to = (any_u64(prng) | 2) & ~UINT64_C(1); /* even, unlike `from` */
    }
    hello->incarnation = any_u64(prng);
    hello->membership_index = any_u64(prng);
    hello->priority = (uint32_t)any_u64(prng);
    hello->unheard = any_bool(prng);
    hello->lost = any_bool(prng);
    hello->witness = any_bool(prng);
    hello->shard = (uint32_t)(any_u64(prng) % SHARDS_MAX);
    hello->term = any_u64(prng);
    hello->last_index = any_u64(prng);
    hello->address = any_address(prng, arena);
}

static void any_offer(struct prng *prng, struct snapshot_offer *offer)
{
    offer->from = any_id(prng);
    offer->to = (any_u64(prng) | 2) & ~UINT64_C(1); /* even, unlike `from` */
    offer->index = any_id(prng);
    offer->index_term = any_id(prng);
    offer->term = offer->index_term + any_u64(prng) % 9;
    offer->term = offer->term < offer->index_term ? offer->index_term : offer->term;
    offer->size = any_id(prng);
    offer->salt = any_u64(prng);
    offer->time_ms = any_u64(prng);
}

static void any_port(struct prng *prng, char ret_address[ADDRESS_SIZE_MAX])
{
    static const char *const hosts[] = {"127.0.0.1", "[::1]", "a", "kvapp.example.org"};
    (void)snprintf(ret_address, ADDRESS_SIZE_MAX, "%s:%u", hosts[prng_between(prng, 0, 3)],
                   (unsigned)prng_between(prng, 1, 65535));
}

static void any_copy_request(struct prng *prng, struct copy_request *request)
{
    request->index = any_u64(prng);
    request->is_urgent = any_bool(prng) && request->index != 0;
    request->share_size = any_bool(prng) ? any_u64(prng) : 0;
    request->limits_cache = any_bool(prng) && request->share_size != 0;
}

static void any_copy_response(struct prng *prng, struct copy_response *response)
{
    response->state_size = any_u64(prng);
    response->is_cache = any_bool(prng);
    response->is_blocked = any_bool(prng);
    response->has_limits = any_bool(prng);
    if (response->has_limits) {
        response->is_learner = any_bool(prng);
        response->snapshot_size = any_u64(prng);
        response->peak_size = any_u64(prng);
        response->state_max = any_u64(prng);
        response->stored_index = any_u64(prng);
        response->index_size = any_bool(prng) ? any_u64(prng) : 0;
        response->share_size = any_bool(prng) ? any_u64(prng) : 0;
    }
}

static void any_membership(struct prng *prng, struct raft_membership *membership)
{
    membership->count = prng_between(prng, 0, RAFT_MEMBERS_MAX);
    membership->joint = any_bool(prng);
    uint64_t id = 0;
    for (size_t i = 0; i < membership->count; i++) {
        struct raft_member *member = &membership->members[i];
        id += prng_between(prng, 1, 9);
        *member = (struct raft_member){.id = id, .incarnation = any_u64(prng)};
        member->voter = any_bool(prng);
        member->voter_old = any_bool(prng);
        member->keep_learner = any_bool(prng);
        any_port(prng, member->address);
    }
}

static void any_admin_request(struct prng *prng, struct admin_request *request)
{
    request->request_id = any_u64(prng);
    request->verb = (enum admin_verb)prng_between(prng, 0, ADMIN_VERB_COUNT - 1);
    if (request->verb == ADMIN_TRANSFER) {
        request->target = any_u64(prng);
    } else if (request->verb == ADMIN_CHANGE) {
        request->dry_run = any_bool(prng);
        request->force = any_bool(prng);
        request->edit_count = prng_between(prng, 1, ADMIN_EDITS_MAX);
    } else if (request->verb == ADMIN_VOID) {
        request->dry_run = prng_chance(prng, 1, 2);
        request->force = prng_chance(prng, 1, 2);
        request->target = any_id(prng);
    } else if (request->verb == ADMIN_UPGRADE) {
        request->dry_run = any_bool(prng);
    }
    for (size_t i = 0; i < request->edit_count; i++) {
        struct membership_edit *edit = &request->edits[i];
        edit->operation = (enum edit_operation)prng_between(prng, 0, EDIT_OPERATIONS - 1);
        edit->id = any_id(prng);
        if (edit->operation != EDIT_PROMOTE && edit->operation != EDIT_REMOVE) {
            any_port(prng, edit->address);
        }
    }
}

static struct admin_voters any_voters(struct prng *prng)
{
    return (struct admin_voters){(uint32_t)any_u64(prng), (uint32_t)any_u64(prng),
                                 (uint32_t)any_u64(prng)};
}

static void any_admin_response(struct prng *prng, struct buf *arena,
                               struct admin_response *response)
{
    response->request_id = any_u64(prng);
    response->id = any_id(prng);
    response->status = -(int)prng_between(prng, 0, 33);
    response->index = any_u64(prng);
    response->leader = any_u64(prng);
    response->text = any_bytes(prng, arena, 0, 100);
    response->has_membership = any_bool(prng);
    response->has_plan = any_bool(prng);
    if (response->has_membership) {
        any_membership(prng, &response->membership);
        for (size_t i = 0; i < response->membership.count; i++) {
            response->members[i] = (struct admin_member){
                .connected = any_bool(prng),
                .priority = (uint32_t)any_u64(prng),
                .match = any_u64(prng),
            };
        }
    }
    if (response->has_plan) {
        response->plan.joint = any_bool(prng);
        response->plan.before = any_voters(prng);
        response->plan.after = any_voters(prng);
        any_membership(prng, &response->plan.wanted);
    }
    response->has_health = any_bool(prng);
    if (response->has_health) {
        response->health.serves_reads = any_bool(prng);
        response->health.serves_writes = any_bool(prng);
        response->health.finding_count = prng_between(prng, 0, ADMIN_FINDINGS_MAX);
        for (size_t i = 0; i < response->health.finding_count; i++) {
            response->health.findings[i] = (struct admin_finding){
                .member = any_u64(prng),
                .problem = any_bytes(prng, arena, 0, 20),
                .sentence = any_bytes(prng, arena, 0, 100),
            };
        }
    }
}

static size_t any_settings(struct prng *prng, struct buf *arena, size_t low,
                           struct config_entry *settings)
{
    const size_t count = prng_between(prng, low, CONFIG_SETTINGS_MAX);
    for (size_t i = 0; i < count; i++) {
        settings[i] = (struct config_entry){
            .name = any_bytes(prng, arena, 0, 30),
            .value = any_bytes(prng, arena, 0, 100),
        };
    }
    return count;
}

static void any_config_request(struct prng *prng, struct buf *arena, struct config_request *request)
{
    request->request_id = any_u64(prng);
    request->verb = (enum config_verb)prng_between(prng, 0, CONFIG_VERB_COUNT - 1);
    if (request->verb == CONFIG_CHANGE) {
        request->setting_count = any_settings(prng, arena, 1, request->settings);
    }
}

static void any_config_response(struct prng *prng, struct buf *arena,
                                struct config_response *response)
{
    response->request_id = any_u64(prng);
    response->id = any_id(prng);
    response->status = -(int)prng_between(prng, 0, 33);
    response->text = any_bytes(prng, arena, 0, 100);
    response->setting_count = any_settings(prng, arena, 0, response->settings);
    for (size_t i = 0; i < response->setting_count; i++) {
        response->settings[i].at_run_time = any_bool(prng);
    }
}

/* What operators send, and the answers. */
static void any_administration(struct prng *prng, struct buf *arena, struct message *message)
{
    if (message->kind == MESSAGE_ADMIN_REQUEST) {
        any_admin_request(prng, &message->admin);
    } else if (message->kind == MESSAGE_ADMIN_RESPONSE) {
        any_admin_response(prng, arena, &message->admin_answer);
    } else if (message->kind == MESSAGE_CONFIG_REQUEST) {
        any_config_request(prng, arena, &message->config);
    } else {
        any_config_response(prng, arena, &message->config_answer);
    }
}

/* Bytes for the entries that an append says it has. */
static struct slice any_entries(struct prng *prng, struct buf *arena, const struct message *message)
{
    size_t count =
        message->kind == MESSAGE_APPEND_REQUEST ? message->raft.append_request.entry_count : 0;
    return count == 0 ? slice_of(NULL, 0) : any_bytes(prng, arena, count, count + 500);
}

static void any_read(struct prng *prng, struct buf *arena, struct message *message)
{
    switch (message->kind) {
    case MESSAGE_READ_INDEX_REQUEST:
        message->question.tag = any_id(prng);
        message->question.term = message->question.tag % 2 * any_id(prng);
        break;
    case MESSAGE_READ_INDEX_RESPONSE:
        message->index.tag = any_id(prng);
        message->index.index = any_u64(prng);
        break;
    case MESSAGE_READ_REQUEST:
    case MESSAGE_TRACE_REQUEST:
        message->read.request_id = any_u64(prng);
        message->read.reads = (enum kvapp_reads)prng_between(prng, 0, KVAPP_READS_COUNT - 1);
        message->read.addressed = (uint8_t)prng_between(prng, 0, SHARDS_MAX);
        message->read.command = any_bytes(prng, arena, 1, 300);
        break;
    case MESSAGE_STALE_RESPONSE:
        message->stale.request_id = any_u64(prng);
        message->stale.age_ms = any_u64(prng);
        message->stale.applied_index = any_u64(prng);
        any_reply(prng, arena, &message->stale.reply);
        break;
    case MESSAGE_FORWARD_REQUEST:
        message->forward.tag = any_u64(prng);
        message->forward.command = any_bytes(prng, arena, 0, 300);
        message->forward.term = any_u64(prng);
        message->forward.has_users = message->forward.term != 0 && any_bool(prng);
        message->forward.users = message->forward.has_users ? any_u64(prng) : 0;
        if (message->forward.has_users && any_bool(prng)) {
            message->forward.user = any_bytes(prng, arena, 1, 256);
        }
        break;
    case MESSAGE_FORWARD_RESPONSE:
        message->forward_answer.tag = any_u64(prng);
        any_reply(prng, arena, &message->forward_answer.reply);
        message->forward_answer.sentence = any_bytes(prng, arena, 0, 100);
        break;
    default:
        UNREACHABLE();
    }
}

static void any_welcome(struct prng *prng, struct buf *arena, struct peer_welcome *welcome)
{
    static const int statuses[] = {0, KV_ERR_VERSION, KV_ERR_FOREIGN, KV_ERR_REMOVED};
    welcome->status = statuses[prng_between(prng, 0, 3)];
    welcome->protocol = (uint16_t)(welcome->status == 0 ? prng_between(prng, 1, UINT16_MAX) : 0);
    welcome->cluster_id = any_u64(prng);
    welcome->id = any_id(prng);
    welcome->text = any_bytes(prng, arena, 0, 100);
}

static void any_backup(struct prng *prng, struct backup_request *request)
{
    request->request_id = any_u64(prng);
    request->action = (enum backup_action)prng_between(prng, 0, BACKUP_ACTION_COUNT - 1);
    if (request->action == BACKUP_READ) {
        request->size = (uint32_t)prng_between(prng, 1, BACKUP_BLOCK_SIZE_MAX);
        request->offset = any_u64(prng) >> 1;
    }
}

static void any_piece(struct prng *prng, struct buf *arena, struct backup_response *piece)
{
    piece->request_id = any_u64(prng);
    if (any_bool(prng)) {
        piece->index = any_id(prng);
        piece->term = any_id(prng);
        piece->offset = any_u64(prng) >> 2;
        piece->bytes = any_bytes(prng, arena, 0, 500);
        piece->file_size = piece->offset + piece->bytes.size + prng_between(prng, 1, 500);
    }
}

static void any_redirect(struct prng *prng, struct buf *arena, struct leader_redirect *redirect)
{
    redirect->request_id = any_u64(prng);
    redirect->has_leader = any_bool(prng);
    if (redirect->has_leader) {
        redirect->leader_id = any_id(prng);
        redirect->address = any_address(prng, arena);
    }
    redirect->text = any_bytes(prng, arena, 0, 100);
}

static void any_pubsub(struct prng *prng, struct buf *arena, struct message *message)
{
    if (message->kind == MESSAGE_SUBSCRIPTIONS) {
        struct buf changes = {0};
        message->subscriptions.tag = any_u64(prng);
        message->subscriptions.is_first = any_bool(prng);
        message->subscriptions.count = (uint32_t)prng_between(prng, 0, 5);
        for (uint32_t i = 0; i < message->subscriptions.count; i++) {
            const struct subscription_change change = {
                .subscribers = (uint32_t)any_u64(prng),
                .kind = (enum channel_kind)prng_between(prng, 0, CHANNEL_KINDS - 1),
                .name = any_bytes(prng, arena, 0, 30),
            };
            subscription_change_encode(&change, &changes);
        }
        uint8_t *at = buf_extend(arena, changes.size);
        if (changes.size > 0) {
            memcpy(at, changes.data, changes.size);
        }
        message->subscriptions.changes = slice_of(at, changes.size);
        buf_done(&changes);
    } else if (message->kind == MESSAGE_PUBLICATION) {
        message->publication.position = any_u64(prng);
        message->publication.kind = any_bool(prng) ? CHANNEL_PLAIN : CHANNEL_SHARD;
        message->publication.channel = any_bytes(prng, arena, 0, 30);
        message->publication.message = any_bytes(prng, arena, 0, 300);
        if (any_bool(prng)) {
            message->publication.index = any_id(prng);
            message->publication.number = (uint32_t)any_u64(prng);
        } else {
            message->publication.is_continued = any_bool(prng);
            message->publication.continues = any_bool(prng);
        }
    } else {
        message->progress = (struct pubsub_progress){any_u64(prng), any_u64(prng), any_u64(prng)};
    }
}

static void any_protections(struct prng *prng, struct buf *arena,
                            struct peer_protections *protections)
{
    protections->count = prng_between(prng, 0, PEER_PROTECTIONS_MAX);
    for (size_t i = 0; i < protections->count; i++) {
        protections->at[i].option = any_bytes(prng, arena, 0, 8);
        protections->at[i].value = any_bytes(prng, arena, 0, 8);
    }
}

/* How a server stands: its state, its clock, its memory. */
static void any_standing(struct prng *prng, struct message *message)
{
    if (message->kind == MESSAGE_STATE_DIGEST) {
        message->digest = (struct state_digest){any_id(prng), any_u64(prng)};
    } else if (message->kind == MESSAGE_CLOCK) {
        message->wall_ms = any_u64(prng);
    } else if (message->kind == MESSAGE_USERS_APPLIED) {
        message->applied_index = any_u64(prng);
    } else {
        message->memory.kind =
            (enum peer_memory_kind)prng_between(prng, 0, PEER_MEMORY_KIND_COUNT - 1);
        message->memory.size = any_u64(prng);
        message->memory.available = prng_between(prng, 0, message->memory.size);
        message->memory.state_max = any_u64(prng);
        message->memory.disk = (enum peer_disk)prng_between(prng, 0, PEER_DISK_COUNT - 1);
        message->memory.system_free = message->memory.state_max % 2 * message->memory.size;
        message->memory.is_compacting =
            message->memory.system_free != 0 && message->memory.available % 2 == 1;
        message->memory.is_rebuilding =
            message->memory.system_free != 0 && message->memory.available % 3 == 1;
    }
}

static void any_wait(struct prng *prng, struct buf *arena, struct message *message)
{
    const uint64_t id = prng_between(prng, 1, UINT64_MAX);
    if (message->kind == MESSAGE_WAIT) {
        message->wait = (struct wait_message){
            .id = id,
            .term = any_u64(prng),
            .applied = any_u64(prng),
            .waited_ms = any_u64(prng),
            .is_again = any_bool(prng),
            .is_over = any_bool(prng),
            .takes_offers = any_bool(prng),
            .command = any_bytes(prng, arena, 1, 300),
        };
    } else if (message->kind == MESSAGE_WAIT_OFFER) {
        message->wait_offer = (struct wait_offer){
            .id = id,
            .key = (uint32_t)any_u64(prng),
            .reason = (enum wait_offer_reason)prng_between(prng, 0, WAIT_OFFER_REASONS - 1),
        };
    } else {
        message->wait_end = (struct wait_end_message){
            .id = id,
            .applied = any_u64(prng),
            .reason = (enum wait_end_reason)prng_between(prng, 0, WAIT_END_REASONS - 1),
        };
    }
}

static void any_lease_message(struct prng *prng, struct buf *arena, struct message *message)
{
    if (message->kind == MESSAGE_RENEW_REQUEST) {
        message->renew.tag = any_u64(prng);
        message->renew.asked_ms = any_u64(prng);
        message->renew.lease = any_u64(prng);
        message->renew.caller = any_bytes(prng, arena, 0, 40);
    } else if (message->kind == MESSAGE_RENEW_RESPONSE) {
        message->renewed.tag = any_u64(prng);
        message->renewed.asked_ms = any_u64(prng);
        message->renewed.ttl = any_id(prng);
        message->renewed.revision = any_u64(prng);
    } else {
        const size_t size = 8 * prng_between(prng, 0, 20);
        message->renewals.term = any_id(prng);
        message->renewals.version_term = message->renewals.term - prng_between(prng, 0, 1);
        message->renewals.version_round = any_u64(prng);
        message->renewals.is_reply = prng_between(prng, 0, 1) == 1;
        message->renewals.has_all = prng_between(prng, 0, 1) == 1;
        message->renewals.leases = any_bytes(prng, arena, size, size);
    }
}

static void any_quarantine(struct prng *prng, struct quarantine_report *report)
{
    report->held_index = any_u64(prng);
    report->applied_index = any_u64(prng);
    report->finished_index = any_u64(prng);
    report->hold_index = any_u64(prng);
    report->doubts = (uint32_t)prng_between(prng, 0, DOUBTS_ALL);
    report->wants_snapshot = prng_chance(prng, 1, 2);
    report->suspect_count = prng_between(prng, 0, SUSPECTS_MAX);
    for (size_t i = 0; i < report->suspect_count; i++) {
        report->suspects[i].fingerprint = any_u64(prng);
        report->suspects[i].left_ms = (uint32_t)any_u64(prng);
    }
}

static void any_report(struct prng *prng, struct buf *arena, struct message *message)
{
    if (message->kind == MESSAGE_REPORT_REQUEST) {
        message->report_tag = any_id(prng);
    } else {
        message->report.tag = any_id(prng);
        message->report.report = any_bytes(prng, arena, 1, 300);
    }
}

static void any_admission(struct prng *prng, struct buf *arena, struct message *message)
{
    if (message->kind == MESSAGE_ADMISSION_REQUEST) {
        message->admission.list_hash = any_id(prng);
        message->admission.only_asks = any_bool(prng);
        message->admission.address = any_bytes(prng, arena, 1, ADDRESS_SIZE_MAX - 1);
    } else {
        struct admission_response *response = &message->admission_answer;
        response->state = (enum admission_state)prng_between(prng, 0, ADMISSION_STATE_COUNT - 1);
        response->cluster_id = any_id(prng);
        response->id = response->state == ADMISSION_ADMITTED ? any_id(prng) : 0;
        response->text = any_bytes(prng, arena, 0, 300);
    }
}

static void any_founding(struct prng *prng, struct buf *arena, struct message *message)
{
    if (message->kind == MESSAGE_FOUND_REQUEST) {
        message->found.request_id = any_u64(prng);
        message->found.cluster_id = any_u64(prng);
        message->found.shard_count = (uint32_t)any_u64(prng);
        message->found.user = any_bytes(prng, arena, 0, 30);
        message->found.password = any_bytes(prng, arena, 0, 100);
    } else {
        struct found_response *response = &message->found_answer;
        response->request_id = any_u64(prng);
        response->state = (enum found_state)prng_between(prng, 0, FOUND_STATE_COUNT - 1);
        response->cluster_id = response->state == FOUND_PREPARED ? any_id(prng) : 0;
        response->text = any_bytes(prng, arena, 0, 300);
    }
}

static void any_snapshot(struct prng *prng, struct buf *arena, struct message *message)
{
    if (message->kind == MESSAGE_SNAPSHOT_OFFER) {
        any_offer(prng, &message->offer);
    } else if (message->kind == MESSAGE_SNAPSHOT_BYTES) {
        message->bytes.offset = any_u64(prng) >> 1;
        message->bytes.bytes = any_bytes(prng, arena, 1, 500);
    } else {
        message->snapshot.state =
            (enum snapshot_state)prng_between(prng, 0, SNAPSHOT_STATE_COUNT - 1);
        message->snapshot.offset = any_u64(prng);
        message->snapshot.text = any_bytes(prng, arena, 0, 100);
    }
}

static void any_timeline(struct prng *prng, struct buf *arena, struct timeline_message *message)
{
    struct timeline timeline = {0};
    const size_t count = prng_between(prng, 0, STEPS_MAX);
    for (size_t i = 0; i < count; i++) {
        const enum step_kind kind = (enum step_kind)prng_between(prng, 0, STEP_KINDS - 1);
        timeline_add(&timeline, kind, any_u64(prng), any_u64(prng));
    }
    message->request_id = any_u64(prng);
    const size_t size = timeline.steps.size;
    message->steps = slice_of(buf_extend(arena, size), size);
    if (size > 0) {
        memcpy(arena->data + arena->size - size, timeline.steps.data, size);
    }
    buf_done(&timeline.steps);
}

static void any_activity(struct prng *prng, struct buf *arena, struct activity_response *response)
{
    struct buf entries = {0};
    *response = (struct activity_response){
        .request_id = any_u64(prng),
        .id = any_id(prng),
        .time_us = any_u64(prng),
        .window_us = any_u64(prng),
        .reads = any_u64(prng),
        .writes = any_u64(prng),
        .keys = any_u64(prng),
        .visited = any_u64(prng),
        .count = (uint32_t)prng_between(prng, 0, 5),
    };
    for (uint32_t i = 0; i < response->count; i++) {
        const struct activity_entry entry = {
            .kind = (enum activity_kind)prng_between(prng, 0, ACTIVITY_KINDS - 1),
            .database = (uint32_t)any_u64(prng),
            .numbers = {any_u64(prng), any_u64(prng)},
            .name = any_bytes(prng, arena, 0, 30),
        };
        activity_entry_encode(&entry, &entries);
    }
    uint8_t *at = buf_extend(arena, entries.size);
    if (entries.size > 0) {
        memcpy(at, entries.data, entries.size);
    }
    response->entries = slice_of(at, entries.size);
    buf_done(&entries);
}

static void any_log_request(struct prng *prng, struct buf *arena, struct log_request *request)
{
    request->request_id = any_u64(prng);
    request->action = any_bool(prng) ? LOG_MARK : LOG_READ;
    request->first = (any_u64(prng) >> 2) + 1;
    if (request->action == LOG_MARK) {
        request->place = any_bytes(prng, arena, 0, 300);
    } else {
        request->last = request->first + (any_u64(prng) >> 2);
        request->incarnation = any_u64(prng);
    }
}

static void any_log_response(struct prng *prng, struct buf *arena, struct log_response *response)
{
    *response = (struct log_response){.request_id = any_u64(prng)};
    response->action = any_bool(prng) ? LOG_MARK : LOG_READ;
    if (response->action == LOG_READ) {
        response->entries = any_bytes(prng, arena, 1, 500);
        return;
    }
    struct log_mark *mark = &response->mark;
    struct archive_note *note = &response->note;
    uint64_t *const numbers[] = {
        &mark->cluster_id,       &mark->index,          &mark->term,
        &mark->time_ms,          &mark->digest,         &mark->asked_ms,
        &response->incarnation,  &response->base_index, &response->previous_term,
        &response->voided_index, &note->chain,          &note->every_ms,
        &note->position,         &note->first_index,    &note->first_ms,
        &note->last_index,       &note->last_ms,        &note->complete_ms};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        *numbers[i] = any_u64(prng);
    }
    any_membership(prng, &mark->membership);
    mark->membership.level = any_bool(prng) ? LEVEL_ROLES : 0;
    for (size_t i = 0; i < mark->membership.count; i++) {
        mark->membership.members[i].witness = mark->membership.level != 0 && any_bool(prng);
        mark->membership.members[i].child =
            mark->membership.level == 0 ? 0 : (uint8_t)(any_u64(prng) % SHARDS_MAX);
    }
    memset(note->place, 'p', prng_between(prng, 0, ARCHIVE_PLACE_SIZE - 1));
}

static void any_split_notice(struct prng *prng, struct split_notice *notice)
{
    notice->kind = (uint32_t)(any_u64(prng) % SPLIT_NOTICE_KINDS);
    notice->index = any_u64(prng);
    notice->value = any_u64(prng);
    notice->disk_capacity = any_u64(prng);
}

static void any_key_uses(struct prng *prng, struct buf *arena, struct message *message)
{
    message->key_uses.table = any_id(prng);
    message->key_uses.held = any_u64(prng);
    message->key_uses.entries = any_bytes(prng, arena, 0, 300);
    message->key_uses.entries.size -= message->key_uses.entries.size % sizeof(uint64_t);
}

static void any_login(struct prng *prng, struct buf *arena, struct message *message)
{
    message->login.request_id = any_u64(prng);
    message->login.user = any_bytes(prng, arena, 0, 30);
    message->login.password = any_bytes(prng, arena, 0, 100);
}

static void any_newest(struct prng *prng, struct buf *arena, struct message *message)
{
    switch (message->kind) {
    case MESSAGE_LOGIN_REQUEST:
        any_login(prng, arena, message);
        return;
    case MESSAGE_TRACE_REQUEST:
        any_read(prng, arena, message);
        return;
    case MESSAGE_TIMELINE:
        any_timeline(prng, arena, &message->timeline);
        return;
    case MESSAGE_FOUND_REQUEST:
    case MESSAGE_FOUND_RESPONSE:
        any_founding(prng, arena, message);
        return;
    case MESSAGE_ACTIVITY_REQUEST:
        message->activity_request_id = any_u64(prng);
        return;
    case MESSAGE_ACTIVITY_RESPONSE:
        any_activity(prng, arena, &message->activity);
        return;
    case MESSAGE_LOG_REQUEST:
        any_log_request(prng, arena, &message->log);
        return;
    case MESSAGE_LOG_RESPONSE:
        any_log_response(prng, arena, &message->log_answer);
        return;
    case MESSAGE_RENEW_REQUEST:
    case MESSAGE_RENEW_RESPONSE:
    case MESSAGE_RENEWAL_SET:
        any_lease_message(prng, arena, message);
        return;
    case MESSAGE_PROTECTIONS:
        any_protections(prng, arena, &message->protections);
        return;
    case MESSAGE_COPY_REQUEST:
        any_copy_request(prng, &message->copy);
        return;
    case MESSAGE_COPY_RESPONSE:
        any_copy_response(prng, &message->copy_answer);
        return;
    case MESSAGE_OBSTACLE_NOTICE:
        message->obstacle.is_stall = any_bool(prng);
        message->obstacle.text = any_bytes(prng, arena, 0, 200);
        return;
    case MESSAGE_INTRODUCTION:
        message->introduction = (struct introduction){any_u64(prng), any_bytes(prng, arena, 2, 40)};
        return;
    case MESSAGE_SPLIT_NOTICE:
        any_split_notice(prng, &message->split);
        return;
    case MESSAGE_REVOKED_KEYS:
        message->revoked.hashes = any_bytes(prng, arena, 2 * KEY_HASH_SIZE, 2 * KEY_HASH_SIZE);
        return;
    case MESSAGE_DISPUTE_NOTICE:
        message->dispute.index = any_u64(prng);
        message->dispute.kind = (uint32_t)(any_u64(prng) % DISPUTE_NOTICE_KINDS);
        return;
    case MESSAGE_QUARANTINE_REPORT:
        any_quarantine(prng, &message->quarantine);
        return;
    case MESSAGE_KEY_USES:
        any_key_uses(prng, arena, message);
        return;
    case MESSAGE_REPORT_REQUEST:
    case MESSAGE_REPORT_RESPONSE:
        any_report(prng, arena, message);
        return;
    case MESSAGE_ADMISSION_REQUEST:
    case MESSAGE_ADMISSION_RESPONSE:
        any_admission(prng, arena, message);
        return;
    default:
        any_wait(prng, arena, message);
        return;
    }
}

void message_random(struct prng *prng, enum message_kind kind, struct buf *arena,
                    struct message *ret_message)
{
    buf_clear(arena);
    (void)buf_reserve(arena, ARENA_SIZE);
    *ret_message = (struct message){.kind = kind};
    if (message_is_of_shards(kind)) {
        shard_message_random(prng, arena, ret_message);
        return;
    }
    if (kind >= MESSAGE_WAIT) {
        any_newest(prng, arena, ret_message);
        return;
    }
    if (kind >= MESSAGE_SUBSCRIPTIONS) {
        any_pubsub(prng, arena, ret_message);
        return;
    }
    switch (kind) {
    case MESSAGE_CLIENT_REQUEST:
        ret_message->request.request_id = any_u64(prng);
        ret_message->request.command = any_bytes(prng, arena, 1, 300);
        break;
    case MESSAGE_CLIENT_RESPONSE:
        any_response(prng, arena, &ret_message->response);
        break;
    case MESSAGE_LEADER_REDIRECT:
        any_redirect(prng, arena, &ret_message->redirect);
        break;
    case MESSAGE_PEER_HELLO:
        any_hello(prng, arena, &ret_message->hello);
        break;
    case MESSAGE_PEER_WELCOME:
        any_welcome(prng, arena, &ret_message->welcome);
        break;
    case MESSAGE_STATUS_REQUEST:
        ret_message->status_request_id = any_u64(prng);
        break;
    case MESSAGE_STATUS_RESPONSE:
        any_status(prng, arena, &ret_message->status);
        break;
    case MESSAGE_SNAPSHOT_OFFER:
    case MESSAGE_SNAPSHOT_BYTES:
    case MESSAGE_SNAPSHOT_STATUS:
        any_snapshot(prng, arena, ret_message);
        break;
    case MESSAGE_STATE_DIGEST:
    case MESSAGE_CLOCK:
    case MESSAGE_USERS_APPLIED:
    case MESSAGE_MEMORY:
        any_standing(prng, ret_message);
        break;
    case MESSAGE_ADMIN_REQUEST:
    case MESSAGE_ADMIN_RESPONSE:
    case MESSAGE_CONFIG_REQUEST:
    case MESSAGE_CONFIG_RESPONSE:
        any_administration(prng, arena, ret_message);
        break;
    case MESSAGE_BACKUP_REQUEST:
        any_backup(prng, &ret_message->backup);
        break;
    case MESSAGE_BACKUP_RESPONSE:
        any_piece(prng, arena, &ret_message->piece);
        break;
    case MESSAGE_READ_INDEX_REQUEST:
    case MESSAGE_READ_INDEX_RESPONSE:
    case MESSAGE_READ_REQUEST:
    case MESSAGE_STALE_RESPONSE:
    case MESSAGE_FORWARD_REQUEST:
    case MESSAGE_FORWARD_RESPONSE:
        any_read(prng, arena, ret_message);
        break;
    default:
        any_raft(prng, kind, &ret_message->raft);
        ret_message->entries = any_entries(prng, arena, ret_message);
        break;
    }
}

/* ---- encoding and decoding by kind ---- */

static void encode_standing(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_STATE_DIGEST) {
        state_digest_encode(&message->digest, out);
    } else if (message->kind == MESSAGE_CLOCK) {
        peer_clock_encode(message->wall_ms, out);
    } else if (message->kind == MESSAGE_USERS_APPLIED) {
        users_applied_encode(message->applied_index, out);
    } else {
        peer_memory_encode(&message->memory, out);
    }
}

static void encode_administration(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_ADMIN_REQUEST) {
        admin_request_encode(&message->admin, out);
    } else if (message->kind == MESSAGE_ADMIN_RESPONSE) {
        admin_response_encode(&message->admin_answer, out);
    } else if (message->kind == MESSAGE_CONFIG_REQUEST) {
        config_request_encode(&message->config, out);
    } else {
        config_response_encode(&message->config_answer, out);
    }
}

static void encode_forward(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_FORWARD_REQUEST) {
        forward_request_encode(&message->forward, out);
    } else {
        forward_response_encode(&message->forward_answer, out);
    }
}

/* The client encodes its commands directly into the frame. Here they may be any bytes. */
static void encode_client_request(const struct client_request *request, struct buf *out)
{
    size_t mark = frame_begin(out, FRAME_CLIENT_REQUEST);
    buf_put_u64(out, request->request_id);
    buf_append_slice(out, request->command);
    frame_end(out, mark);
}

static void encode_read_request(enum frame_type type, const struct read_request *request,
                                struct buf *out)
{
    size_t mark = frame_begin(out, (uint8_t)type);
    buf_put_u64(out, request->request_id);
    buf_put_u64(out, (uint64_t)request->reads | (uint64_t)request->addressed << 8);
    buf_append_slice(out, request->command);
    frame_end(out, mark);
}

static void encode_stale_read(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_READ_REQUEST) {
        encode_read_request(FRAME_READ_REQUEST, &message->read, out);
    } else {
        stale_response_encode(&message->stale, out);
    }
}

static void encode_pubsub(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_SUBSCRIPTIONS) {
        subscriptions_message_encode(&message->subscriptions, out);
    } else if (message->kind == MESSAGE_PUBLICATION) {
        publication_encode(&message->publication, out);
    } else {
        pubsub_progress_encode(&message->progress, out);
    }
}

static void encode_newest(const struct message *message, struct buf *out)
{
    if (message_is_of_shards(message->kind)) {
        shard_message_encode(message, out);
    } else if (message->kind == MESSAGE_WAIT) {
        wait_message_encode(&message->wait, out);
    } else if (message->kind == MESSAGE_LOGIN_REQUEST) {
        login_request_encode(&message->login, out);
    } else if (message->kind == MESSAGE_WAIT_OFFER) {
        wait_offer_encode(&message->wait_offer, out);
    } else if (message->kind == MESSAGE_REPORT_REQUEST) {
        report_request_encode(message->report_tag, out);
    } else if (message->kind == MESSAGE_REPORT_RESPONSE) {
        report_response_encode(&message->report, out);
    } else if (message->kind == MESSAGE_QUARANTINE_REPORT) {
        quarantine_report_encode(&message->quarantine, out);
    } else if (message->kind == MESSAGE_KEY_USES) {
        peer_key_uses_encode(&message->key_uses, out);
    } else if (message->kind == MESSAGE_TRACE_REQUEST) {
        encode_read_request(FRAME_TRACE_REQUEST, &message->read, out);
    } else if (message->kind == MESSAGE_TIMELINE) {
        timeline_message_encode(&message->timeline, out);
    } else if (message->kind == MESSAGE_FOUND_REQUEST) {
        found_request_encode(&message->found, out);
    } else if (message->kind == MESSAGE_FOUND_RESPONSE) {
        found_response_encode(&message->found_answer, out);
    } else if (message->kind == MESSAGE_ACTIVITY_REQUEST) {
        activity_request_encode(message->activity_request_id, out);
    } else if (message->kind == MESSAGE_ACTIVITY_RESPONSE) {
        activity_response_encode(&message->activity, out);
    } else if (message->kind == MESSAGE_LOG_REQUEST) {
        log_request_encode(&message->log, out);
    } else if (message->kind == MESSAGE_LOG_RESPONSE) {
        log_response_encode(&message->log_answer, out);
    } else if (message->kind == MESSAGE_RENEW_REQUEST) {
        renew_request_encode(&message->renew, out);
    } else if (message->kind == MESSAGE_RENEW_RESPONSE) {
        renew_response_encode(&message->renewed, out);
    } else if (message->kind == MESSAGE_RENEWAL_SET) {
        renewal_set_encode(&message->renewals, out);
    } else if (message->kind == MESSAGE_PROTECTIONS) {
        peer_protections_encode(&message->protections, out);
    } else if (message->kind == MESSAGE_COPY_REQUEST) {
        copy_request_encode(&message->copy, out);
    } else if (message->kind == MESSAGE_COPY_RESPONSE) {
        copy_response_encode(&message->copy_answer, out);
    } else if (message->kind == MESSAGE_OBSTACLE_NOTICE) {
        obstacle_notice_encode(&message->obstacle, out);
    } else if (message->kind == MESSAGE_INTRODUCTION) {
        introduction_encode(&message->introduction, out);
    } else if (message->kind == MESSAGE_SPLIT_NOTICE) {
        split_notice_encode(&message->split, out);
    } else if (message->kind == MESSAGE_REVOKED_KEYS) {
        revoked_keys_encode(&message->revoked, out);
    } else if (message->kind == MESSAGE_DISPUTE_NOTICE) {
        dispute_notice_encode(&message->dispute, out);
    } else if (message->kind == MESSAGE_ADMISSION_REQUEST) {
        admission_request_encode(&message->admission, out);
    } else if (message->kind == MESSAGE_ADMISSION_RESPONSE) {
        admission_response_encode(&message->admission_answer, out);
    } else {
        wait_end_message_encode(&message->wait_end, out);
    }
}

static void encode_snapshot(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_SNAPSHOT_OFFER) {
        snapshot_offer_encode(&message->offer, out);
    } else if (message->kind == MESSAGE_SNAPSHOT_BYTES) {
        snapshot_bytes_encode(&message->bytes, out);
    } else {
        snapshot_status_encode(&message->snapshot, out);
    }
}

void message_encode(const struct message *message, struct buf *out)
{
    if (message->kind >= MESSAGE_WAIT && message->kind != MESSAGE_USERS_APPLIED) {
        encode_newest(message, out);
        return;
    }
    if (message->kind >= MESSAGE_SUBSCRIPTIONS && message->kind < MESSAGE_WAIT) {
        encode_pubsub(message, out);
        return;
    }
    switch (message->kind) {
    case MESSAGE_CLIENT_REQUEST:
        encode_client_request(&message->request, out);
        return;
    case MESSAGE_CLIENT_RESPONSE:
        client_response_encode(&message->response, out);
        return;
    case MESSAGE_LEADER_REDIRECT:
        leader_redirect_encode(&message->redirect, out);
        return;
    case MESSAGE_PEER_HELLO:
        peer_hello_encode(&message->hello, out);
        return;
    case MESSAGE_PEER_WELCOME:
        peer_welcome_encode(&message->welcome, out);
        return;
    case MESSAGE_STATUS_REQUEST:
        status_request_encode(message->status_request_id, out);
        return;
    case MESSAGE_STATUS_RESPONSE:
        status_response_encode(&message->status, out);
        return;
    case MESSAGE_SNAPSHOT_OFFER:
    case MESSAGE_SNAPSHOT_BYTES:
    case MESSAGE_SNAPSHOT_STATUS:
        encode_snapshot(message, out);
        return;
    case MESSAGE_STATE_DIGEST:
    case MESSAGE_CLOCK:
    case MESSAGE_USERS_APPLIED:
    case MESSAGE_MEMORY:
        encode_standing(message, out);
        return;
    case MESSAGE_ADMIN_REQUEST:
    case MESSAGE_ADMIN_RESPONSE:
    case MESSAGE_CONFIG_REQUEST:
    case MESSAGE_CONFIG_RESPONSE:
        encode_administration(message, out);
        return;
    case MESSAGE_BACKUP_REQUEST:
        backup_request_encode(&message->backup, out);
        return;
    case MESSAGE_BACKUP_RESPONSE:
        backup_response_encode(&message->piece, out);
        return;
    case MESSAGE_READ_INDEX_REQUEST:
        read_index_request_encode(&message->question, out);
        return;
    case MESSAGE_READ_INDEX_RESPONSE:
        read_index_response_encode(&message->index, out);
        return;
    case MESSAGE_READ_REQUEST:
    case MESSAGE_STALE_RESPONSE:
        encode_stale_read(message, out);
        return;
    case MESSAGE_FORWARD_REQUEST:
    case MESSAGE_FORWARD_RESPONSE:
        encode_forward(message, out);
        return;
    case MESSAGE_APPEND_REQUEST: {
        const size_t mark = peer_message_begin(&message->raft, out);
        buf_append_slice(out, message->entries);
        frame_end(out, mark);
        return;
    }
    default:
        peer_message_encode(&message->raft, out);
        return;
    }
}

/* What servers say to each other. */
static int decode_peer_message(const struct frame *frame, struct message *ret_message)
{
    switch (ret_message->kind) {
    case MESSAGE_PEER_HELLO:
        return peer_hello_decode(frame->payload, &ret_message->hello);
    case MESSAGE_PEER_WELCOME:
        return peer_welcome_decode(frame->payload, &ret_message->welcome);
    case MESSAGE_SNAPSHOT_OFFER:
        return snapshot_offer_decode(frame->payload, &ret_message->offer);
    case MESSAGE_SNAPSHOT_BYTES:
        return snapshot_bytes_decode(frame->payload, &ret_message->bytes);
    case MESSAGE_SNAPSHOT_STATUS:
        return snapshot_status_decode(frame->payload, &ret_message->snapshot);
    case MESSAGE_STATE_DIGEST:
        return state_digest_decode(frame->payload, &ret_message->digest);
    case MESSAGE_CLOCK:
        return peer_clock_decode(frame->payload, &ret_message->wall_ms);
    case MESSAGE_USERS_APPLIED:
        return users_applied_decode(frame->payload, &ret_message->applied_index);
    case MESSAGE_MEMORY:
        return peer_memory_decode(frame->payload, &ret_message->memory);
    case MESSAGE_SUBSCRIPTIONS:
        return subscriptions_message_decode(frame->payload, &ret_message->subscriptions);
    case MESSAGE_PUBLICATION:
        return publication_decode(frame->payload, &ret_message->publication);
    case MESSAGE_PUBSUB_PROGRESS:
        return pubsub_progress_decode(frame->payload, &ret_message->progress);
    case MESSAGE_WAIT:
        return wait_message_decode(frame->payload, &ret_message->wait);
    case MESSAGE_WAIT_END:
        return wait_end_message_decode(frame->payload, &ret_message->wait_end);
    case MESSAGE_WAIT_OFFER:
        return wait_offer_decode(frame->payload, &ret_message->wait_offer);
    case MESSAGE_RENEW_REQUEST:
        return renew_request_decode(frame->payload, &ret_message->renew);
    case MESSAGE_RENEW_RESPONSE:
        return renew_response_decode(frame->payload, &ret_message->renewed);
    case MESSAGE_RENEWAL_SET:
        return renewal_set_decode(frame->payload, &ret_message->renewals);
    case MESSAGE_PROTECTIONS:
        return peer_protections_decode(frame->payload, &ret_message->protections);
    case MESSAGE_COPY_REQUEST:
        return copy_request_decode(frame->payload, &ret_message->copy);
    case MESSAGE_COPY_RESPONSE:
        return copy_response_decode(frame->payload, &ret_message->copy_answer);
    case MESSAGE_OBSTACLE_NOTICE:
        return obstacle_notice_decode(frame->payload, &ret_message->obstacle);
    case MESSAGE_INTRODUCTION:
        return introduction_decode(frame->payload, &ret_message->introduction);
    case MESSAGE_SPLIT_NOTICE:
        return split_notice_decode(frame->payload, &ret_message->split);
    case MESSAGE_REVOKED_KEYS:
        return revoked_keys_decode(frame->payload, &ret_message->revoked);
    case MESSAGE_DISPUTE_NOTICE:
        return dispute_notice_decode(frame->payload, &ret_message->dispute);
    case MESSAGE_REPORT_REQUEST:
        return report_request_decode(frame->payload, &ret_message->report_tag);
    case MESSAGE_QUARANTINE_REPORT:
        return quarantine_report_decode(frame->payload, &ret_message->quarantine);
    case MESSAGE_KEY_USES:
        return peer_key_uses_decode(frame->payload, &ret_message->key_uses);
    case MESSAGE_REPORT_RESPONSE:
        return report_response_decode(frame->payload, &ret_message->report);
    case MESSAGE_ADMISSION_REQUEST:
        return admission_request_decode(frame->payload, &ret_message->admission);
    case MESSAGE_ADMISSION_RESPONSE:
        return admission_response_decode(frame->payload, &ret_message->admission_answer);
    case MESSAGE_READ_INDEX_REQUEST:
        return read_index_request_decode(frame->payload, &ret_message->question);
    case MESSAGE_READ_INDEX_RESPONSE:
        return read_index_response_decode(frame->payload, &ret_message->index);
    case MESSAGE_FORWARD_REQUEST:
        return forward_request_decode(frame->payload, &ret_message->forward);
    case MESSAGE_FORWARD_RESPONSE:
        return forward_response_decode(frame->payload, &ret_message->forward_answer);
    default:
        return peer_message_decode(frame, &ret_message->raft, &ret_message->entries);
    }
}

int message_decode(const struct frame *frame, struct message *ret_message)
{
    *ret_message = (struct message){.kind = (enum message_kind)frame->type};
    if (message_is_of_shards(ret_message->kind)) {
        return shard_message_decode(frame->payload, ret_message);
    }
    switch (ret_message->kind) {
    case MESSAGE_CLIENT_REQUEST:
        return client_request_decode(frame->payload, &ret_message->request);
    case MESSAGE_CLIENT_RESPONSE:
        return client_response_decode(frame->payload, &ret_message->response);
    case MESSAGE_LEADER_REDIRECT:
        return leader_redirect_decode(frame->payload, &ret_message->redirect);
    case MESSAGE_STATUS_REQUEST:
        return status_request_decode(frame->payload, &ret_message->status_request_id);
    case MESSAGE_STATUS_RESPONSE:
        return status_response_decode(frame->payload, &ret_message->status);
    case MESSAGE_ADMIN_REQUEST:
        return admin_request_decode(frame->payload, &ret_message->admin);
    case MESSAGE_ADMIN_RESPONSE:
        return admin_response_decode(frame->payload, &ret_message->admin_answer);
    case MESSAGE_CONFIG_REQUEST:
        return config_request_decode(frame->payload, &ret_message->config);
    case MESSAGE_CONFIG_RESPONSE:
        return config_response_decode(frame->payload, &ret_message->config_answer);
    case MESSAGE_BACKUP_REQUEST:
        return backup_request_decode(frame->payload, &ret_message->backup);
    case MESSAGE_BACKUP_RESPONSE:
        return backup_response_decode(frame->payload, &ret_message->piece);
    case MESSAGE_LOGIN_REQUEST:
        return login_request_decode(frame->payload, &ret_message->login);
    case MESSAGE_TIMELINE:
        return timeline_message_decode(frame->payload, &ret_message->timeline);
    case MESSAGE_FOUND_REQUEST:
        return found_request_decode(frame->payload, &ret_message->found);
    case MESSAGE_FOUND_RESPONSE:
        return found_response_decode(frame->payload, &ret_message->found_answer);
    case MESSAGE_ACTIVITY_REQUEST:
        return activity_request_decode(frame->payload, &ret_message->activity_request_id);
    case MESSAGE_ACTIVITY_RESPONSE:
        return activity_response_decode(frame->payload, &ret_message->activity);
    case MESSAGE_LOG_REQUEST:
        return log_request_decode(frame->payload, &ret_message->log);
    case MESSAGE_LOG_RESPONSE:
        return log_response_decode(frame->payload, &ret_message->log_answer);
    case MESSAGE_READ_REQUEST:
    case MESSAGE_TRACE_REQUEST:
        return read_request_decode(frame->payload, &ret_message->read);
    case MESSAGE_STALE_RESPONSE:
        return stale_response_decode(frame->payload, &ret_message->stale);
    default:
        return decode_peer_message(frame, ret_message);
    }
}
