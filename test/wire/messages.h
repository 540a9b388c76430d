/*
 * Every message of both ports under one struct, for tests that treat them alike: made at random,
 * encoded, decoded, shown field by field.
 */
#ifndef TEST_WIRE_MESSAGES_H
#define TEST_WIRE_MESSAGES_H

#include "base/prng.h"
#include "wire/native_frames/activity.h"
#include "wire/native_frames/admin.h"
#include "wire/native_frames/backup.h"
#include "wire/native_frames/log.h"
#include "wire/native_frames/native.h"
#include "wire/native_frames/timeline.h"
#include "wire/peer_frames/assignment.h"
#include "wire/peer_frames/contact.h"
#include "wire/peer_frames/forward.h"
#include "wire/peer_frames/leases.h"
#include "wire/peer_frames/peer.h"
#include "wire/peer_frames/pubsub.h"
#include "wire/peer_frames/quarantine.h"
#include "wire/peer_frames/report.h"
#include "wire/peer_frames/shards.h"
#include "wire/peer_frames/tunnel.h"
#include "wire/peer_frames/waits.h"

enum message_kind {
    MESSAGE_VOTE_REQUEST,
    MESSAGE_VOTE_RESPONSE,
    MESSAGE_APPEND_REQUEST,
    MESSAGE_APPEND_RESPONSE,
    MESSAGE_CLIENT_REQUEST,
    MESSAGE_CLIENT_RESPONSE,
    MESSAGE_LEADER_REDIRECT,
    MESSAGE_PEER_HELLO,
    MESSAGE_PEER_WELCOME,
    MESSAGE_STATUS_REQUEST,
    MESSAGE_STATUS_RESPONSE,
    MESSAGE_SNAPSHOT_OFFER,
    MESSAGE_SNAPSHOT_BYTES,
    MESSAGE_SNAPSHOT_STATUS,
    MESSAGE_TIMEOUT_NOW,
    MESSAGE_STATE_DIGEST,
    MESSAGE_READ_INDEX_REQUEST,
    MESSAGE_READ_INDEX_RESPONSE,
    MESSAGE_CLOCK,
    MESSAGE_MEMORY,
    MESSAGE_ADMIN_REQUEST = FRAME_ADMIN_REQUEST,
    MESSAGE_ADMIN_RESPONSE,
    MESSAGE_BACKUP_REQUEST,
    MESSAGE_BACKUP_RESPONSE,
    MESSAGE_READ_REQUEST,
    MESSAGE_STALE_RESPONSE,
    MESSAGE_FORWARD_REQUEST,
    MESSAGE_FORWARD_RESPONSE,
    MESSAGE_CONFIG_REQUEST,
    MESSAGE_CONFIG_RESPONSE,
    MESSAGE_SUBSCRIPTIONS,
    MESSAGE_PUBLICATION,
    MESSAGE_PUBSUB_PROGRESS,
    MESSAGE_WAIT,
    MESSAGE_WAIT_END,
    MESSAGE_LOGIN_REQUEST,
    MESSAGE_WAIT_OFFER,
    MESSAGE_REPORT_REQUEST,
    MESSAGE_REPORT_RESPONSE,
    MESSAGE_TRACE_REQUEST,
    MESSAGE_TIMELINE,
    MESSAGE_ACTIVITY_REQUEST,
    MESSAGE_ACTIVITY_RESPONSE,
    MESSAGE_ADMISSION_REQUEST,
    MESSAGE_ADMISSION_RESPONSE,
    MESSAGE_USERS_APPLIED,
    MESSAGE_KEY_USES,
    MESSAGE_QUARANTINE_REPORT,
    MESSAGE_LOG_REQUEST,
    MESSAGE_LOG_RESPONSE,
    MESSAGE_RENEW_REQUEST,
    MESSAGE_RENEW_RESPONSE,
    MESSAGE_RENEWAL_SET,
    MESSAGE_PROTECTIONS,
    MESSAGE_COPY_REQUEST,
    MESSAGE_COPY_RESPONSE,
    MESSAGE_DISPUTE_NOTICE,
    MESSAGE_OBSTACLE_NOTICE,
    MESSAGE_REVOKED_KEYS,
    MESSAGE_SHARD_HELLO,
    MESSAGE_SHARD_STATUS,
    MESSAGE_SHARD_DIRECTORY,
    MESSAGE_SHARD_PAGE_REQUEST,
    MESSAGE_SHARD_PAGE,
    MESSAGE_SHARD_RELAY,
    MESSAGE_SHARD_RELAY_RESULT,
    MESSAGE_INTRODUCTION,
    MESSAGE_SPLIT_NOTICE,
    MESSAGE_FOUND_REQUEST,
    MESSAGE_FOUND_RESPONSE,
    MESSAGE_SHARD_QUERY,
    MESSAGE_SHARD_QUERY_RESULT,
    MESSAGE_ASSIGNMENT_REQUEST = FRAME_ASSIGNMENT_REQUEST,
    MESSAGE_ASSIGNMENT_RESPONSE,
    MESSAGE_TUNNEL = FRAME_TUNNEL,
    MESSAGE_RECEIPTS = FRAME_RECEIPTS,
    MESSAGE_CONTACTS = FRAME_CONTACT,
    MESSAGE_KIND_COUNT,
};

struct message {
    enum message_kind kind; /* the same numbers as the frame types */
    union {
        struct raft_message raft;
        struct client_request request;
        struct client_response response;
        struct leader_redirect redirect;
        struct peer_hello hello;
        struct peer_welcome welcome;
        uint64_t status_request_id;
        struct status_response status;
        struct snapshot_offer offer;
        struct snapshot_bytes bytes;
        struct snapshot_status snapshot;
        struct state_digest digest;
        struct admin_request admin;
        struct admin_response admin_answer;
        struct backup_request backup;
        struct backup_response piece;
        struct read_index_request question;
        struct read_index_response index;
        uint64_t wall_ms;
        struct peer_memory memory;
        struct read_request read;
        struct login_request login;
        struct stale_response stale;
        struct forward_request forward;
        struct forward_response forward_answer;
        struct config_request config;
        struct config_response config_answer;
        struct subscriptions_message subscriptions;
        struct publication publication;
        uint64_t applied_index; /* of UsersApplied */
        struct pubsub_progress progress;
        struct wait_message wait;
        struct wait_end_message wait_end;
        struct wait_offer wait_offer;
        struct renew_request renew;
        struct renew_response renewed;
        struct renewal_set renewals;
        struct peer_protections protections;
        struct copy_request copy;
        struct copy_response copy_answer;
        struct dispute_notice dispute;
        struct obstacle_notice obstacle;
        struct revoked_keys revoked;
        struct introduction introduction;
        struct split_notice split;
        struct found_request found;
        struct found_response found_answer;
        struct shard_hello shard_hello;
        struct shard_status shard_status;
        struct contact_list contacts;
        struct tunnel_message tunnel;
        struct receipts_message receipts;
        struct shard_directory_notice shard_directory;
        struct shard_page_request page_request;
        struct shard_page page;
        struct shard_relay relay;
        struct shard_relay_result relay_result;
        struct shard_query query;
        struct shard_query_result query_result;
        uint64_t report_tag;
        struct report_response report;
        struct peer_key_uses key_uses;
        struct quarantine_report quarantine;
        struct timeline_message timeline;
        uint64_t activity_request_id;
        struct activity_response activity;
        struct log_request log;
        struct log_response log_answer;
        struct admission_request admission;
        struct admission_response admission_answer;
        struct assignment_request assignment;
        struct assignment_response assignment_answer;
    };
    struct slice entries; /* of an append */
};

bool message_kind_is_known(int kind);

/* Any kind. */
enum message_kind message_kind_random(struct prng *prng);

/* Variable parts live in `arena`, which is cleared first and must stay until the message is no
 * longer used. */
void message_random(struct prng *prng, enum message_kind kind, struct buf *arena,
                    struct message *ret_message);

/* Appends the whole frame. */
void message_encode(const struct message *message, struct buf *out);

/* 0 or KV_ERR_MALFORMED; slices borrow from the frame. The frame's type must be known. */
int message_decode(const struct frame *frame, struct message *ret_message);

bool message_equal(const struct message *a, const struct message *b);

/*
 * Appends a line "name value" for each field, in the order of the protocol. Names are those of
 * docs/PROTOCOL.md, flags have a line each, and bytes are hexadecimal.
 */
void message_text(const struct message *message, struct buf *out);
void reply_text(const struct reply *reply, struct buf *out);
void membership_text(const struct raft_membership *membership, struct buf *out);

void text_put_number(struct buf *out, const char *name, uint64_t value);
void text_put_signed(struct buf *out, const char *name, int64_t value);
void text_put_bytes(struct buf *out, const char *name, struct slice bytes);

#endif
