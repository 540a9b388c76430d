/*
 * The fields of each message as text, in the order of the protocol and with the names that
 * docs/PROTOCOL.md gives them.
 */
#include "base/assert.h"
#include "messages.h"
#include "shard_messages.h"
#include "wire/peer_frames/membership.h"

#include <inttypes.h>

void text_put_number(struct buf *out, const char *name, uint64_t value)
{
    buf_print(out, "%s %" PRIu64 "\n", name, value);
}

void text_put_signed(struct buf *out, const char *name, int64_t value)
{
    buf_print(out, "%s %" PRId64 "\n", name, value);
}

void text_put_bytes(struct buf *out, const char *name, struct slice bytes)
{
    buf_print(out, "%s ", name);
    for (size_t i = 0; i < bytes.size; i++) {
        buf_print(out, "%02x", bytes.data[i]);
    }
    buf_print(out, "\n");
}

#define NUMBER(from, field) text_put_number(out, #field, (uint64_t)(from)->field)
#define BYTES(from, field) text_put_bytes(out, #field, (from)->field)
#define STRING(from, field) text_put_bytes(out, #field, slice_of_string((from)->field))

void reply_text(const struct reply *reply, struct buf *out)
{
    text_put_signed(out, "status", reply->status);
    NUMBER(reply, more);
    text_put_number(out, "loan", reply->is_loan);
    text_put_number(out, "loans", reply->has_loans);
    NUMBER(reply, revision);
    NUMBER(reply, count);
    BYTES(reply, data);
}

void membership_text(const struct raft_membership *membership, struct buf *out)
{
    text_put_number(out, "version", membership->level == 0 ? 1 : 2);
    NUMBER(membership, joint);
    NUMBER(membership, count);
    if (membership->level != 0) {
        NUMBER(membership, level);
    }
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        NUMBER(member, id);
        NUMBER(member, incarnation);
        NUMBER(member, voter);
        NUMBER(member, voter_old);
        NUMBER(member, keep_learner);
        NUMBER(member, witness);
        text_put_number(out, "new_server", member->child != 0);
        STRING(member, address);
        if (member->child != 0) {
            NUMBER(member, child);
        }
    }
}

/* ---- client messages ---- */

static void status_text(const struct status_response *status, struct buf *out)
{
    NUMBER(status, request_id);
    NUMBER(status, cluster_id);
    NUMBER(status, id);
    NUMBER(status, role);
    NUMBER(status, term);
    NUMBER(status, leader);
    NUMBER(status, commit_index);
    NUMBER(status, applied_index);
    NUMBER(status, last_index);
    NUMBER(status, digest);
    NUMBER(status, key_count);
    NUMBER(status, uptime_ms);
    NUMBER(status, log_writes);
    NUMBER(status, log_syncs);
    NUMBER(status, log_entries);
    NUMBER(status, log_bytes);
    BYTES(status, address);
    BYTES(status, io_backend);
    BYTES(status, version);
}

static void admin_request_text(const struct admin_request *request, struct buf *out)
{
    NUMBER(request, request_id);
    NUMBER(request, verb);
    NUMBER(request, dry_run);
    NUMBER(request, force);
    NUMBER(request, target);
    NUMBER(request, edit_count);
    for (size_t i = 0; i < request->edit_count; i++) {
        NUMBER(&request->edits[i], operation);
        NUMBER(&request->edits[i], id);
        STRING(&request->edits[i], address);
    }
}

static void voters_text(const struct admin_voters *voters, struct buf *out)
{
    NUMBER(voters, count);
    NUMBER(voters, quorum);
    NUMBER(voters, ready);
}

static void admin_response_text(const struct admin_response *response, struct buf *out)
{
    NUMBER(response, request_id);
    NUMBER(response, id);
    text_put_signed(out, "status", response->status);
    text_put_number(out, "content",
                    (response->has_membership ? 1 : 0) | (response->has_plan ? 2 : 0) |
                        (response->has_health ? 4 : 0));
    NUMBER(response, index);
    NUMBER(response, leader);
    BYTES(response, text);
    if (response->has_membership) {
        membership_text(&response->membership, out);
        for (size_t i = 0; i < response->membership.count; i++) {
            NUMBER(&response->members[i], connected);
            NUMBER(&response->members[i], priority);
            NUMBER(&response->members[i], match);
        }
    }
    if (response->has_plan) {
        NUMBER(&response->plan, joint);
        voters_text(&response->plan.before, out);
        voters_text(&response->plan.after, out);
        membership_text(&response->plan.wanted, out);
    }
    if (response->has_health) {
        const struct admin_health *health = &response->health;
        text_put_number(out, "reads", health->serves_reads);
        text_put_number(out, "writes", health->serves_writes);
        text_put_number(out, "count", health->finding_count);
        for (size_t i = 0; i < health->finding_count; i++) {
            NUMBER(&health->findings[i], member);
            BYTES(&health->findings[i], problem);
            BYTES(&health->findings[i], sentence);
        }
    }
}

static void settings_text(const struct config_entry *settings, size_t count, struct buf *out)
{
    text_put_number(out, "setting_count", count);
    for (size_t i = 0; i < count; i++) {
        NUMBER(&settings[i], at_run_time);
        BYTES(&settings[i], name);
        BYTES(&settings[i], value);
    }
}

static void timeline_text(const struct timeline_message *message, struct buf *out)
{
    struct reader steps = reader_of(message->steps);
    struct step step;
    NUMBER(message, request_id);
    text_put_number(out, "count", message->steps.size / STEP_SIZE);
    while (step_next(&steps, &step)) {
        NUMBER(&step, kind);
        NUMBER(&step, server);
        NUMBER(&step, after_us);
    }
}

static void log_request_text(const struct log_request *request, struct buf *out)
{
    NUMBER(request, request_id);
    NUMBER(request, action);
    NUMBER(request, first);
    if (request->action == LOG_MARK) {
        BYTES(request, place);
    } else {
        NUMBER(request, last);
        NUMBER(request, incarnation);
    }
}

static void log_response_text(const struct log_response *response, struct buf *out)
{
    NUMBER(response, request_id);
    NUMBER(response, action);
    if (response->action == LOG_READ) {
        BYTES(response, entries);
        return;
    }
    NUMBER(&response->mark, cluster_id);
    NUMBER(&response->mark, index);
    NUMBER(&response->mark, term);
    NUMBER(&response->mark, time_ms);
    NUMBER(&response->mark, digest);
    NUMBER(&response->mark, asked_ms);
    membership_text(&response->mark.membership, out);
    NUMBER(response, incarnation);
    NUMBER(response, base_index);
    NUMBER(response, previous_term);
    NUMBER(response, voided_index);
    STRING(&response->note, place);
    NUMBER(&response->note, chain);
    NUMBER(&response->note, every_ms);
    NUMBER(&response->note, position);
    NUMBER(&response->note, first_index);
    NUMBER(&response->note, first_ms);
    NUMBER(&response->note, last_index);
    NUMBER(&response->note, last_ms);
    NUMBER(&response->note, complete_ms);
}

static void activity_text(const struct activity_response *response, struct buf *out)
{
    NUMBER(response, request_id);
    NUMBER(response, id);
    NUMBER(response, time_us);
    NUMBER(response, window_us);
    NUMBER(response, reads);
    NUMBER(response, writes);
    NUMBER(response, keys);
    NUMBER(response, visited);
    NUMBER(response, count);
    struct reader entries = reader_of(response->entries);
    struct activity_entry entry;
    while (activity_entry_next(&entries, &entry)) {
        NUMBER(&entry, kind);
        NUMBER(&entry, database);
        text_put_number(out, "first", entry.numbers[0]);
        text_put_number(out, "second", entry.numbers[1]);
        BYTES(&entry, name);
    }
}

static void client_text(const struct message *message, struct buf *out)
{
    switch (message->kind) {
    case MESSAGE_CLIENT_REQUEST:
        NUMBER(&message->request, request_id);
        BYTES(&message->request, command);
        return;
    case MESSAGE_CLIENT_RESPONSE:
        NUMBER(&message->response, request_id);
        BYTES(&message->response, error);
        reply_text(&message->response.reply, out);
        return;
    case MESSAGE_LEADER_REDIRECT:
        NUMBER(&message->redirect, request_id);
        NUMBER(&message->redirect, has_leader);
        NUMBER(&message->redirect, leader_id);
        BYTES(&message->redirect, address);
        BYTES(&message->redirect, text);
        return;
    case MESSAGE_READ_REQUEST:
    case MESSAGE_TRACE_REQUEST:
        NUMBER(&message->read, request_id);
        NUMBER(&message->read, reads);
        NUMBER(&message->read, addressed);
        BYTES(&message->read, command);
        return;
    case MESSAGE_STALE_RESPONSE:
        NUMBER(&message->stale, request_id);
        NUMBER(&message->stale, age_ms);
        NUMBER(&message->stale, applied_index);
        reply_text(&message->stale.reply, out);
        return;
    case MESSAGE_STATUS_REQUEST:
        text_put_number(out, "request_id", message->status_request_id);
        return;
    case MESSAGE_STATUS_RESPONSE:
        status_text(&message->status, out);
        return;
    case MESSAGE_ADMIN_REQUEST:
        admin_request_text(&message->admin, out);
        return;
    case MESSAGE_ADMIN_RESPONSE:
        admin_response_text(&message->admin_answer, out);
        return;
    case MESSAGE_LOGIN_REQUEST:
        NUMBER(&message->login, request_id);
        BYTES(&message->login, user);
        BYTES(&message->login, password);
        return;
    case MESSAGE_CONFIG_REQUEST:
        NUMBER(&message->config, request_id);
        NUMBER(&message->config, verb);
        settings_text(message->config.settings, message->config.setting_count, out);
        return;
    case MESSAGE_CONFIG_RESPONSE:
        NUMBER(&message->config_answer, request_id);
        NUMBER(&message->config_answer, id);
        text_put_signed(out, "status", message->config_answer.status);
        BYTES(&message->config_answer, text);
        settings_text(message->config_answer.settings, message->config_answer.setting_count, out);
        return;
    case MESSAGE_BACKUP_REQUEST:
        NUMBER(&message->backup, request_id);
        NUMBER(&message->backup, action);
        NUMBER(&message->backup, size);
        NUMBER(&message->backup, offset);
        return;
    case MESSAGE_BACKUP_RESPONSE:
        NUMBER(&message->piece, request_id);
        NUMBER(&message->piece, index);
        NUMBER(&message->piece, term);
        NUMBER(&message->piece, file_size);
        NUMBER(&message->piece, offset);
        BYTES(&message->piece, bytes);
        return;
    default:
        UNREACHABLE();
    }
}

/* ---- messages between servers ---- */

static void hello_text(const struct peer_hello *hello, struct buf *out)
{
    NUMBER(hello, protocol_min);
    NUMBER(hello, protocol_max);
    NUMBER(hello, purpose);
    NUMBER(hello, cluster_id);
    NUMBER(hello, from);
    NUMBER(hello, to);
    NUMBER(hello, incarnation);
    NUMBER(hello, membership_index);
    NUMBER(hello, priority);
    NUMBER(hello, unheard);
    NUMBER(hello, lost);
    NUMBER(hello, witness);
    text_put_number(out, "has_shard", hello->shard != 0);
    NUMBER(hello, term);
    NUMBER(hello, last_index);
    BYTES(hello, address);
    if (hello->shard != 0) {
        NUMBER(hello, shard);
    }
}

static void append_text(const struct raft_append_request *append, struct buf *out)
{
    NUMBER(append, prev_index);
    NUMBER(append, prev_term);
    NUMBER(append, commit_index);
    NUMBER(append, read_round);
    NUMBER(append, entry_count);
    NUMBER(append, run_count);
    NUMBER(append, removal);
    for (size_t i = 0; i < append->run_count; i++) {
        NUMBER(&append->runs[i], term);
        NUMBER(&append->runs[i], count);
    }
}

static void append_response_text(const struct raft_append_response *response, struct buf *out)
{
    NUMBER(response, success);
    NUMBER(response, lost);
    NUMBER(response, promise_ms);
    NUMBER(response, prev_index);
    NUMBER(response, match_index);
    NUMBER(response, hint_index);
    NUMBER(response, hint_term);
    NUMBER(response, read_round);
}

static void subscriptions_text(const struct subscriptions_message *message, struct buf *out)
{
    struct reader reader = reader_of(message->changes);
    struct subscription_change change;
    NUMBER(message, tag);
    text_put_number(out, "first", message->is_first);
    text_put_number(out, "change_count", message->count);
    while (subscription_change_next(&reader, &change)) {
        NUMBER(&change, subscribers);
        NUMBER(&change, kind);
        BYTES(&change, name);
    }
}

static void raft_text(const struct message *message, struct buf *out)
{
    const struct raft_message *raft = &message->raft;
    NUMBER(raft, from);
    NUMBER(raft, to);
    NUMBER(raft, term);
    switch (raft->type) {
    case RAFT_VOTE_REQUEST:
        NUMBER(&raft->vote_request, pre);
        NUMBER(&raft->vote_request, transfer);
        NUMBER(&raft->vote_request, last_index);
        NUMBER(&raft->vote_request, last_term);
        return;
    case RAFT_VOTE_RESPONSE:
        NUMBER(&raft->vote_response, pre);
        NUMBER(&raft->vote_response, granted);
        return;
    case RAFT_APPEND_REQUEST:
        append_text(&raft->append_request, out);
        BYTES(message, entries);
        return;
    case RAFT_APPEND_RESPONSE:
        append_response_text(&raft->append_response, out);
        return;
    case RAFT_TIMEOUT_NOW:
        return;
    case RAFT_SNAPSHOT_REQUEST:
        break;
    }
    UNREACHABLE();
}

static void offer_text(const struct snapshot_offer *offer, struct buf *out)
{
    NUMBER(offer, from);
    NUMBER(offer, to);
    NUMBER(offer, term);
    NUMBER(offer, index);
    NUMBER(offer, index_term);
    NUMBER(offer, size);
    NUMBER(offer, salt);
    NUMBER(offer, time_ms);
}

static void wait_text(const struct wait_message *wait, struct buf *out)
{
    NUMBER(wait, id);
    NUMBER(wait, term);
    NUMBER(wait, applied);
    NUMBER(wait, waited_ms);
    text_put_number(out, "again", wait->is_again);
    text_put_number(out, "over", wait->is_over);
    text_put_number(out, "offers", wait->takes_offers);
    BYTES(wait, command);
}

static void wait_answer_text(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_WAIT_END) {
        NUMBER(&message->wait_end, id);
        NUMBER(&message->wait_end, applied);
        NUMBER(&message->wait_end, reason);
    } else {
        NUMBER(&message->wait_offer, id);
        NUMBER(&message->wait_offer, key);
        NUMBER(&message->wait_offer, reason);
    }
}

static void lease_text(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_RENEW_REQUEST) {
        NUMBER(&message->renew, tag);
        NUMBER(&message->renew, asked_ms);
        NUMBER(&message->renew, lease);
        BYTES(&message->renew, caller);
    } else if (message->kind == MESSAGE_RENEW_RESPONSE) {
        NUMBER(&message->renewed, tag);
        NUMBER(&message->renewed, asked_ms);
        NUMBER(&message->renewed, ttl);
        NUMBER(&message->renewed, revision);
    } else {
        NUMBER(&message->renewals, term);
        NUMBER(&message->renewals, version_term);
        NUMBER(&message->renewals, version_round);
        text_put_number(out, "reply", message->renewals.is_reply);
        text_put_number(out, "all", message->renewals.has_all);
        BYTES(&message->renewals, leases);
    }
}

static void forward_text(const struct forward_request *request, struct buf *out)
{
    NUMBER(request, tag);
    BYTES(request, command);
    if (request->term != 0) {
        NUMBER(request, term);
    }
    if (request->has_users) {
        NUMBER(request, users);
    }
    const uint64_t flags = (request->is_traced ? 1U : 0) | (request->user.size > 0 ? 4U : 0);
    if (request->term != 0 && flags != 0) {
        text_put_number(out, "traced", flags);
    }
    if (request->user.size > 0) {
        BYTES(request, user);
    }
}

static void forward_answer_text(const struct forward_response *response, struct buf *out)
{
    NUMBER(response, tag);
    reply_text(&response->reply, out);
    text_put_bytes(out, "text", response->sentence);
    if (response->steps.size > 0) {
        text_put_bytes(out, "steps", response->steps);
    }
}

static void publication_text(const struct publication *publication, struct buf *out)
{
    NUMBER(publication, position);
    text_put_number(out, "kind",
                    (unsigned)publication->kind | (publication->is_continued ? 0x100u : 0) |
                        (publication->continues ? 0x200u : 0));
    BYTES(publication, channel);
    BYTES(publication, message);
    if (publication->index != 0) {
        NUMBER(publication, index);
        NUMBER(publication, number);
    }
}

static void progress_text(const struct pubsub_progress *progress, struct buf *out)
{
    NUMBER(progress, tag);
    NUMBER(progress, position);
    if (progress->applied != 0) {
        NUMBER(progress, applied);
    }
}

static void quarantine_text(const struct quarantine_report *report, struct buf *out)
{
    NUMBER(report, held_index);
    NUMBER(report, applied_index);
    NUMBER(report, finished_index);
    NUMBER(report, hold_index);
    NUMBER(report, doubts);
    NUMBER(report, wants_snapshot);
    NUMBER(report, suspect_count);
    for (size_t i = 0; i < report->suspect_count; i++) {
        NUMBER(&report->suspects[i], fingerprint);
        NUMBER(&report->suspects[i], left_ms);
    }
}

static void question_text(const struct read_index_request *question, struct buf *out)
{
    NUMBER(question, tag);
    if (question->term != 0) {
        NUMBER(question, term);
    }
}

static void memory_text(const struct peer_memory *memory, struct buf *out)
{
    NUMBER(memory, kind);
    NUMBER(memory, size);
    NUMBER(memory, available);
    NUMBER(memory, state_max);
    if (memory->disk != 0 || memory->system_free != 0) {
        NUMBER(memory, disk);
    }
    if (memory->system_free != 0) {
        NUMBER(memory, system_free);
    }
    if (memory->is_compacting || memory->is_rebuilding) {
        NUMBER(memory, is_compacting);
        NUMBER(memory, is_rebuilding);
    }
}

static void peer_text(const struct message *message, struct buf *out)
{
    switch (message->kind) {
    case MESSAGE_PEER_HELLO:
        hello_text(&message->hello, out);
        return;
    case MESSAGE_PEER_WELCOME:
        text_put_signed(out, "status", message->welcome.status);
        NUMBER(&message->welcome, protocol);
        NUMBER(&message->welcome, cluster_id);
        NUMBER(&message->welcome, id);
        BYTES(&message->welcome, text);
        return;
    case MESSAGE_SNAPSHOT_OFFER:
        offer_text(&message->offer, out);
        return;
    case MESSAGE_SNAPSHOT_BYTES:
        NUMBER(&message->bytes, offset);
        BYTES(&message->bytes, bytes);
        return;
    case MESSAGE_SNAPSHOT_STATUS:
        NUMBER(&message->snapshot, state);
        NUMBER(&message->snapshot, offset);
        BYTES(&message->snapshot, text);
        return;
    case MESSAGE_STATE_DIGEST:
        NUMBER(&message->digest, index);
        NUMBER(&message->digest, digest);
        return;
    case MESSAGE_CLOCK:
        NUMBER(message, wall_ms);
        return;
    case MESSAGE_MEMORY:
        memory_text(&message->memory, out);
        return;
    case MESSAGE_SUBSCRIPTIONS:
        subscriptions_text(&message->subscriptions, out);
        return;
    case MESSAGE_PUBLICATION:
        publication_text(&message->publication, out);
        return;
    case MESSAGE_PUBSUB_PROGRESS:
        progress_text(&message->progress, out);
        return;
    case MESSAGE_USERS_APPLIED:
        NUMBER(message, applied_index);
        return;
    case MESSAGE_WAIT:
        wait_text(&message->wait, out);
        return;
    case MESSAGE_WAIT_END:
    case MESSAGE_WAIT_OFFER:
        wait_answer_text(message, out);
        return;
    case MESSAGE_READ_INDEX_REQUEST:
        question_text(&message->question, out);
        return;
    case MESSAGE_READ_INDEX_RESPONSE:
        NUMBER(&message->index, tag);
        NUMBER(&message->index, index);
        return;
    case MESSAGE_FORWARD_REQUEST:
        forward_text(&message->forward, out);
        return;
    case MESSAGE_FORWARD_RESPONSE:
        forward_answer_text(&message->forward_answer, out);
        return;
    default:
        raft_text(message, out);
    }
}

static void protections_text(const struct peer_protections *protections, struct buf *out)
{
    NUMBER(protections, count);
    for (size_t i = 0; i < protections->count; i++) {
        BYTES(&protections->at[i], option);
        BYTES(&protections->at[i], value);
    }
}

static void copy_text(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_COPY_REQUEST) {
        NUMBER(&message->copy, index);
        NUMBER(&message->copy, is_urgent);
        if (message->copy.share_size != 0) {
            NUMBER(&message->copy, share_size);
            NUMBER(&message->copy, limits_cache);
        }
    } else {
        NUMBER(&message->copy_answer, state_size);
        NUMBER(&message->copy_answer, is_cache);
        NUMBER(&message->copy_answer, is_blocked);
    }
    if (message->kind == MESSAGE_COPY_RESPONSE && message->copy_answer.has_limits) {
        NUMBER(&message->copy_answer, is_learner);
        NUMBER(&message->copy_answer, snapshot_size);
        NUMBER(&message->copy_answer, peak_size);
        NUMBER(&message->copy_answer, state_max);
        NUMBER(&message->copy_answer, stored_index);
        if ((message->copy_answer.index_size | message->copy_answer.share_size) != 0) {
            NUMBER(&message->copy_answer, index_size);
            NUMBER(&message->copy_answer, share_size);
        }
    }
}

static void notice_text(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_COPY_REQUEST || message->kind == MESSAGE_COPY_RESPONSE) {
        copy_text(message, out);
    } else if (message->kind == MESSAGE_DISPUTE_NOTICE) {
        NUMBER(&message->dispute, index);
        NUMBER(&message->dispute, kind);
    } else if (message->kind == MESSAGE_OBSTACLE_NOTICE) {
        NUMBER(&message->obstacle, is_stall);
        BYTES(&message->obstacle, text);
    } else if (message->kind == MESSAGE_INTRODUCTION) {
        NUMBER(&message->introduction, index);
        BYTES(&message->introduction, addresses);
    } else if (message->kind == MESSAGE_SPLIT_NOTICE) {
        NUMBER(&message->split, kind);
        NUMBER(&message->split, index);
        NUMBER(&message->split, value);
        if (message->split.disk_capacity != 0) {
            NUMBER(&message->split, disk_capacity);
        }
    } else {
        BYTES(&message->revoked, hashes);
    }
}

static void founding_text(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_FOUND_REQUEST) {
        NUMBER(&message->found, request_id);
        NUMBER(&message->found, cluster_id);
        NUMBER(&message->found, shard_count);
        BYTES(&message->found, user);
        BYTES(&message->found, password);
    } else {
        NUMBER(&message->found_answer, request_id);
        NUMBER(&message->found_answer, state);
        NUMBER(&message->found_answer, cluster_id);
        BYTES(&message->found_answer, text);
    }
}

static void admission_text(const struct message *message, struct buf *out)
{
    if (message->kind == MESSAGE_ADMISSION_REQUEST) {
        text_put_number(out, "cluster_id", message->admission.list_hash);
        BYTES(&message->admission, address);
        if (message->admission.only_asks) {
            NUMBER(&message->admission, only_asks);
        }
    } else {
        NUMBER(&message->admission_answer, state);
        NUMBER(&message->admission_answer, cluster_id);
        NUMBER(&message->admission_answer, id);
        BYTES(&message->admission_answer, text);
    }
}

void message_text(const struct message *message, struct buf *out)
{
    switch (message->kind) {
    case MESSAGE_CLIENT_REQUEST:
    case MESSAGE_CLIENT_RESPONSE:
    case MESSAGE_LEADER_REDIRECT:
    case MESSAGE_READ_REQUEST:
    case MESSAGE_STALE_RESPONSE:
    case MESSAGE_STATUS_REQUEST:
    case MESSAGE_STATUS_RESPONSE:
    case MESSAGE_ADMIN_REQUEST:
    case MESSAGE_ADMIN_RESPONSE:
    case MESSAGE_BACKUP_REQUEST:
    case MESSAGE_BACKUP_RESPONSE:
    case MESSAGE_CONFIG_REQUEST:
    case MESSAGE_CONFIG_RESPONSE:
    case MESSAGE_LOGIN_REQUEST:
    case MESSAGE_TRACE_REQUEST:
        client_text(message, out);
        return;
    case MESSAGE_REPORT_REQUEST:
        text_put_number(out, "tag", message->report_tag);
        return;
    case MESSAGE_QUARANTINE_REPORT:
        quarantine_text(&message->quarantine, out);
        return;
    case MESSAGE_KEY_USES:
        NUMBER(&message->key_uses, table);
        NUMBER(&message->key_uses, held);
        BYTES(&message->key_uses, entries);
        return;
    case MESSAGE_REPORT_RESPONSE:
        NUMBER(&message->report, tag);
        BYTES(&message->report, report);
        return;
    case MESSAGE_ADMISSION_REQUEST:
    case MESSAGE_ADMISSION_RESPONSE:
        admission_text(message, out);
        return;
    case MESSAGE_TIMELINE:
        timeline_text(&message->timeline, out);
        return;
    case MESSAGE_FOUND_REQUEST:
    case MESSAGE_FOUND_RESPONSE:
        founding_text(message, out);
        return;
    case MESSAGE_ACTIVITY_REQUEST:
        text_put_number(out, "request_id", message->activity_request_id);
        return;
    case MESSAGE_ACTIVITY_RESPONSE:
        activity_text(&message->activity, out);
        return;
    case MESSAGE_RENEW_REQUEST:
    case MESSAGE_RENEW_RESPONSE:
    case MESSAGE_RENEWAL_SET:
        lease_text(message, out);
        return;
    case MESSAGE_PROTECTIONS:
        protections_text(&message->protections, out);
        return;
    case MESSAGE_COPY_REQUEST:
    case MESSAGE_COPY_RESPONSE:
    case MESSAGE_DISPUTE_NOTICE:
    case MESSAGE_OBSTACLE_NOTICE:
    case MESSAGE_REVOKED_KEYS:
    case MESSAGE_INTRODUCTION:
    case MESSAGE_SPLIT_NOTICE:
        notice_text(message, out);
        return;
    case MESSAGE_LOG_REQUEST:
        log_request_text(&message->log, out);
        return;
    case MESSAGE_LOG_RESPONSE:
        log_response_text(&message->log_answer, out);
        return;
    default:
        (message_is_of_shards(message->kind) ? shard_message_text : peer_text)(message, out);
    }
}

bool message_equal(const struct message *a, const struct message *b)
{
    struct buf texts[2] = {{0}, {0}};
    message_text(a, &texts[0]);
    message_text(b, &texts[1]);
    bool equal = a->kind == b->kind && slice_equal(buf_slice(&texts[0]), buf_slice(&texts[1]));
    buf_done(&texts[0]);
    buf_done(&texts[1]);
    return equal;
}
