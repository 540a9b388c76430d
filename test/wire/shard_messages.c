#include "shard_messages.h"

#include <inttypes.h>
#include <stdio.h>

STATIC_CHECK((int)MESSAGE_SHARD_RELAY_RESULT == (int)FRAME_SHARD_RELAY_RESULT,
             "kinds are frame types");
STATIC_CHECK((int)MESSAGE_SHARD_QUERY_RESULT == (int)FRAME_SHARD_QUERY_RESULT,
             "kinds are frame types");

static struct slice any_text(struct prng *prng, struct buf *arena, size_t low)
{
    const size_t size = prng_between(prng, low, 100);
    uint8_t *at = buf_extend(arena, size);
    for (size_t i = 0; i < size; i++) {
        at[i] = (uint8_t)prng_next(prng);
    }
    return slice_of(at, size);
}

static void any_status(struct prng *prng, struct shard_status *status)
{
    uint64_t *const numbers[] = {&status->from,         &status->term,          &status->leader,
                                 &status->commit_index, &status->users_version, &status->key_count,
                                 &status->memory,       &status->memory_max,    &status->problems};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        *numbers[i] = prng_next(prng);
    }
    status->is_serving = prng_chance(prng, 1, 2);
    status->offers_users = prng_chance(prng, 1, 2);
    status->serves_writes = prng_chance(prng, 1, 2);
    status->reachable_count = prng_between(prng, 0, MEMBERS_MAX);
    for (size_t i = 0; i < status->reachable_count; i++) {
        status->reachable[i] = prng_next(prng);
    }
    (void)snprintf(status->console, sizeof status->console, "%s",
                   prng_chance(prng, 1, 2) ? "" : "https://db1:9080");
}

static void any_contacts(struct prng *prng, struct contact_list *list)
{
    list->count = prng_between(prng, 0, CONTACTS_MAX);
    for (struct contact *contact = list->at; contact < list->at + list->count; contact++) {
        contact->id = prng_next(prng);
        contact->serves = prng_chance(prng, 1, 2);
        contact->direct_offset = (uint16_t)prng_next(prng);
        contact->port = (uint16_t)prng_next(prng);
        contact->direct_port = (uint16_t)prng_next(prng);
        (void)snprintf(contact->host, sizeof contact->host, "%s",
                       prng_chance(prng, 1, 2) ? "" : "db1.example");
    }
}

static struct tunnel_message any_tunnel(struct prng *prng, struct slice text, struct slice bytes)
{
    struct tunnel_message message = {.tunnel = prng_next(prng), .bytes = bytes};
    message.kind = (uint32_t)prng_between(prng, 0, TUNNEL_KINDS - 1);
    message.grant = (uint32_t)prng_next(prng);
    if (message.kind == TUNNEL_OPEN) {
        message.user = text;
        message.address = slice_of_string("192.0.2.1:40000");
    } else if (message.kind == TUNNEL_ROUND) {
        message.round.id = prng_next(prng);
        message.round.context = CONTEXT_RESP3 | (uint32_t)prng_between(prng, 0, DATABASES - 1);
        message.round.waited_ms = prng_next(prng);
        message.round.is_resumed = prng_chance(prng, 1, 2);
        message.round.after_index = message.round.is_resumed ? prng_next(prng) : 0;
        message.round.reply_count = message.round.is_resumed ? (uint32_t)prng_next(prng) : 0;
    }
    return message;
}

static struct placement any_placement(struct prng *prng)
{
    struct placement placement = {.shard = (uint32_t)prng_between(prng, 0, SHARDS_MAX - 1)};
    placement.id = prng_next(prng) | 1;
    placement.cluster_id = prng_next(prng);
    placement.is_witness = prng_chance(prng, 1, 2);
    placement.priority = (uint32_t)prng_next(prng);
    placement.etcd_port = (uint16_t)prng_next(prng);
    (void)snprintf(placement.address, ADDRESS_SIZE_MAX, "db%" PRIu32 ":8081", placement.shard);
    (void)snprintf(placement.machine, ADDRESS_SIZE_MAX, "%s",
                   prng_chance(prng, 1, 2) ? "" : "[::1]:8080");
    return placement;
}

static struct slice any_keys(struct prng *prng, struct buf *arena)
{
    const struct slice bytes = any_text(prng, arena, 0);
    return slice_of(bytes.data, bytes.size - bytes.size % KEY_HASH_SIZE);
}

static void any_assignment_request(struct prng *prng, struct buf *arena,
                                   struct assignment_request *request)
{
    *request = (struct assignment_request){.machine = "db1:8080"};
    request->certificate_version = prng_next(prng);
    request->authorities_version = prng_next(prng);
    request->revoked_count = prng_next(prng);
    request->certificate = any_text(prng, arena, 0);
    request->options = any_text(prng, arena, 0);
    request->converted = (uint32_t)prng_next(prng);
    request->member_count = prng_between(prng, 0, SHARDS_MAX);
    for (size_t i = 0; i < request->member_count; i++) {
        request->members[i] = any_placement(prng);
    }
}

static void any_assignment_response(struct prng *prng, struct buf *arena,
                                    struct assignment_response *response)
{
    *response = (struct assignment_response){.cluster_id = prng_next(prng)};
    response->shard = (uint32_t)prng_between(prng, 0, SHARDS_MAX - 1);
    response->shard_count = (uint32_t)prng_between(prng, 0, SHARDS_MAX);
    response->index = prng_next(prng);
    response->leader = prng_next(prng);
    response->member_count = prng_between(prng, 0, MEMBERS_MAX);
    for (size_t i = 0; i < response->member_count; i++) {
        response->members[i].placement = any_placement(prng);
        response->members[i].has_run = prng_chance(prng, 1, 2);
    }
    response->lists = any_text(prng, arena, 0);
    response->certificate_version = prng_next(prng);
    response->certificate = any_text(prng, arena, 0);
    response->authorities.version = prng_next(prng);
    response->authorities.certificates = any_text(prng, arena, 0);
    response->machine_keys = any_keys(prng, arena);
    response->revoked = any_keys(prng, arena);
}

void shard_message_random(struct prng *prng, struct buf *arena, struct message *message)
{
    const uint64_t first = prng_next(prng);
    const uint64_t second = prng_next(prng);
    const struct slice text = any_text(prng, arena, 0);
    const struct slice bytes = any_text(prng, arena, 1);
    switch (message->kind) {
    case MESSAGE_SHARD_HELLO:
        message->shard_hello = (struct shard_hello){11,   first,     second % SHARDS_MAX, second,
                                                    text, first % 2, first % 2 * second};
        break;
    case MESSAGE_SHARD_STATUS:
        message->shard_status = (struct shard_status){0};
        any_status(prng, &message->shard_status);
        break;
    case MESSAGE_SHARD_DIRECTORY:
        message->shard_directory.directory = bytes;
        break;
    case MESSAGE_SHARD_PAGE_REQUEST:
        message->page_request = (struct shard_page_request){text, first % 2 == 0 ? 0 : first};
        break;
    case MESSAGE_SHARD_PAGE:
        message->page = (struct shard_page){first, text, bytes};
        break;
    case MESSAGE_SHARD_RELAY:
        message->relay = (struct shard_relay){first, second, text, bytes};
        break;
    case MESSAGE_RECEIPTS:
        message->receipts = (struct receipts_message){first,
                                                      second,
                                                      prng_next(prng),
                                                      prng_next(prng),
                                                      prng_next(prng) % 2 == 0,
                                                      first % 2 == 0,
                                                      second % 2 == 0,
                                                      bytes};
        break;
    case MESSAGE_TUNNEL:
        message->tunnel = any_tunnel(prng, text, bytes);
        break;
    case MESSAGE_CONTACTS:
        any_contacts(prng, &message->contacts);
        break;
    case MESSAGE_ASSIGNMENT_REQUEST:
        any_assignment_request(prng, arena, &message->assignment);
        break;
    case MESSAGE_ASSIGNMENT_RESPONSE:
        any_assignment_response(prng, arena, &message->assignment_answer);
        break;
    case MESSAGE_SHARD_QUERY:
        message->query = (struct shard_query){first, text};
        break;
    case MESSAGE_SHARD_QUERY_RESULT:
        message->query_result =
            second % 2 == 0 ? (struct shard_query_result){first,
                                                          0,
                                                          (uint32_t)(bytes.size + text.size),
                                                          {0},
                                                          bytes}
                            : (struct shard_query_result){first, KV_ERR_BUSY, 0, text, {0}};
        break;
    default:
        message->relay_result = (struct shard_relay_result){first, second, text, bytes};
    }
}

void shard_message_encode(const struct message *message, struct buf *out)
{
    switch (message->kind) {
    case MESSAGE_SHARD_HELLO:
        shard_hello_encode(&message->shard_hello, out);
        break;
    case MESSAGE_SHARD_STATUS:
        shard_status_encode(&message->shard_status, out);
        break;
    case MESSAGE_SHARD_DIRECTORY:
        shard_directory_notice_encode(&message->shard_directory, out);
        break;
    case MESSAGE_SHARD_PAGE_REQUEST:
        shard_page_request_encode(&message->page_request, out);
        break;
    case MESSAGE_SHARD_PAGE:
        shard_page_encode(&message->page, out);
        break;
    case MESSAGE_SHARD_RELAY:
        shard_relay_encode(&message->relay, out);
        break;
    case MESSAGE_RECEIPTS:
        receipts_message_encode(&message->receipts, out);
        break;
    case MESSAGE_TUNNEL:
        tunnel_message_encode(&message->tunnel, out);
        break;
    case MESSAGE_CONTACTS:
        contact_list_encode(&message->contacts, out);
        break;
    case MESSAGE_ASSIGNMENT_REQUEST:
        assignment_request_encode(&message->assignment, out);
        break;
    case MESSAGE_ASSIGNMENT_RESPONSE:
        assignment_response_encode(&message->assignment_answer, out);
        break;
    case MESSAGE_SHARD_QUERY:
        shard_query_encode(&message->query, out);
        break;
    case MESSAGE_SHARD_QUERY_RESULT:
        shard_query_result_encode(&message->query_result, out);
        break;
    default:
        shard_relay_result_encode(&message->relay_result, out);
    }
}

int shard_message_decode(struct slice payload, struct message *message)
{
    switch (message->kind) {
    case MESSAGE_SHARD_HELLO:
        return shard_hello_decode(payload, &message->shard_hello);
    case MESSAGE_SHARD_STATUS:
        return shard_status_decode(payload, &message->shard_status);
    case MESSAGE_SHARD_DIRECTORY:
        return shard_directory_notice_decode(payload, &message->shard_directory);
    case MESSAGE_SHARD_PAGE_REQUEST:
        return shard_page_request_decode(payload, &message->page_request);
    case MESSAGE_SHARD_PAGE:
        return shard_page_decode(payload, &message->page);
    case MESSAGE_SHARD_RELAY:
        return shard_relay_decode(payload, &message->relay);
    case MESSAGE_RECEIPTS:
        return receipts_message_decode(payload, &message->receipts);
    case MESSAGE_TUNNEL:
        return tunnel_message_decode(payload, &message->tunnel);
    case MESSAGE_CONTACTS:
        return contact_list_decode(payload, &message->contacts);
    case MESSAGE_ASSIGNMENT_REQUEST:
        return assignment_request_decode(payload, &message->assignment);
    case MESSAGE_ASSIGNMENT_RESPONSE:
        return assignment_response_decode(payload, &message->assignment_answer);
    case MESSAGE_SHARD_QUERY:
        return shard_query_decode(payload, &message->query);
    case MESSAGE_SHARD_QUERY_RESULT:
        return shard_query_result_decode(payload, &message->query_result);
    default:
        return shard_relay_result_decode(payload, &message->relay_result);
    }
}

#define NUMBER(from, field) text_put_number(out, #field, (uint64_t)(from)->field)
#define BYTES(from, field) text_put_bytes(out, #field, (from)->field)

static void receipts_text(const struct receipts_message *message, struct buf *out)
{
    NUMBER(message, tunnel);
    NUMBER(message, round);
    NUMBER(message, after_index);
    NUMBER(message, last_index);
    NUMBER(message, is_reply);
    NUMBER(message, lacks_writes);
    NUMBER(message, lacks_blocking);
    BYTES(message, receipts);
}

static void tunnel_text(const struct tunnel_message *message, struct buf *out)
{
    NUMBER(message, tunnel);
    NUMBER(message, kind);
    NUMBER(message, grant);
    if (message->kind == TUNNEL_OPEN) {
        BYTES(message, user);
        BYTES(message, address);
    } else if (message->kind == TUNNEL_ROUND) {
        NUMBER(&message->round, id);
        NUMBER(&message->round, context);
        NUMBER(&message->round, waited_ms);
        NUMBER(&message->round, is_resumed);
    }
    if (message->round.is_resumed) {
        NUMBER(&message->round, after_index);
        NUMBER(&message->round, reply_count);
    }
    BYTES(message, bytes);
}

static void contacts_text(const struct contact_list *list, struct buf *out)
{
    NUMBER(list, count);
    for (const struct contact *contact = list->at; contact < list->at + list->count; contact++) {
        NUMBER(contact, id);
        NUMBER(contact, serves);
        NUMBER(contact, direct_offset);
        NUMBER(contact, port);
        NUMBER(contact, direct_port);
        text_put_bytes(out, "host", slice_of_string(contact->host));
    }
}

static void status_text(const struct shard_status *status, struct buf *out)
{
    NUMBER(status, from);
    NUMBER(status, term);
    NUMBER(status, leader);
    NUMBER(status, commit_index);
    NUMBER(status, users_version);
    NUMBER(status, is_serving);
    NUMBER(status, offers_users);
    NUMBER(status, serves_writes);
    NUMBER(status, reachable_count);
    for (size_t i = 0; i < status->reachable_count; i++) {
        text_put_number(out, "id", status->reachable[i]);
    }
    NUMBER(status, key_count);
    NUMBER(status, memory);
    NUMBER(status, memory_max);
    NUMBER(status, problems);
    text_put_bytes(out, "console", slice_of_string(status->console));
}

static void placement_text(const struct placement *placement, struct buf *out)
{
    NUMBER(placement, shard);
    NUMBER(placement, id);
    NUMBER(placement, cluster_id);
    text_put_bytes(out, "address", slice_of_string(placement->address));
    text_put_bytes(out, "machine", slice_of_string(placement->machine));
    NUMBER(placement, is_witness);
    NUMBER(placement, priority);
    NUMBER(placement, etcd_port);
}

static void assignment_request_text(const struct assignment_request *request, struct buf *out)
{
    text_put_bytes(out, "machine", slice_of_string(request->machine));
    NUMBER(request, certificate_version);
    NUMBER(request, authorities_version);
    NUMBER(request, revoked_count);
    BYTES(request, certificate);
    BYTES(request, options);
    NUMBER(request, member_count);
    for (size_t i = 0; i < request->member_count; i++) {
        placement_text(&request->members[i], out);
    }
    NUMBER(request, converted);
}

static void assignment_response_text(const struct assignment_response *response, struct buf *out)
{
    NUMBER(response, shard);
    NUMBER(response, shard_count);
    NUMBER(response, cluster_id);
    NUMBER(response, index);
    NUMBER(response, leader);
    NUMBER(response, member_count);
    for (size_t i = 0; i < response->member_count; i++) {
        placement_text(&response->members[i].placement, out);
        NUMBER(&response->members[i], has_run);
    }
    BYTES(response, lists);
    NUMBER(response, certificate_version);
    BYTES(response, certificate);
    text_put_number(out, "authorities_version", response->authorities.version);
    text_put_bytes(out, "authorities", response->authorities.certificates);
    BYTES(response, machine_keys);
    BYTES(response, revoked);
}

void shard_message_text(const struct message *message, struct buf *out)
{
    switch (message->kind) {
    case MESSAGE_SHARD_HELLO:
        NUMBER(&message->shard_hello, level);
        NUMBER(&message->shard_hello, directory_id);
        NUMBER(&message->shard_hello, shard);
        NUMBER(&message->shard_hello, identity);
        BYTES(&message->shard_hello, refusal);
        if (message->shard_hello.process != 0) {
            NUMBER(&message->shard_hello, process);
            NUMBER(&message->shard_hello, link);
        }
        break;
    case MESSAGE_SHARD_STATUS:
        status_text(&message->shard_status, out);
        break;
    case MESSAGE_SHARD_DIRECTORY:
        BYTES(&message->shard_directory, directory);
        break;
    case MESSAGE_SHARD_PAGE_REQUEST:
        BYTES(&message->page_request, after);
        if (message->page_request.base != 0) {
            NUMBER(&message->page_request, base);
        }
        break;
    case MESSAGE_SHARD_PAGE:
        NUMBER(&message->page, version);
        BYTES(&message->page, after);
        BYTES(&message->page, page);
        break;
    case MESSAGE_SHARD_RELAY:
        NUMBER(&message->relay, tag);
        NUMBER(&message->relay, users_version);
        BYTES(&message->relay, user);
        BYTES(&message->relay, command);
        break;
    case MESSAGE_RECEIPTS:
        receipts_text(&message->receipts, out);
        break;
    case MESSAGE_TUNNEL:
        tunnel_text(&message->tunnel, out);
        break;
    case MESSAGE_CONTACTS:
        contacts_text(&message->contacts, out);
        break;
    case MESSAGE_ASSIGNMENT_REQUEST:
        assignment_request_text(&message->assignment, out);
        break;
    case MESSAGE_ASSIGNMENT_RESPONSE:
        assignment_response_text(&message->assignment_answer, out);
        break;
    case MESSAGE_SHARD_QUERY:
        NUMBER(&message->query, tag);
        BYTES(&message->query, command);
        break;
    case MESSAGE_SHARD_QUERY_RESULT:
        NUMBER(&message->query_result, tag);
        text_put_signed(out, "status", message->query_result.status);
        NUMBER(&message->query_result, size);
        BYTES(&message->query_result, sentence);
        BYTES(&message->query_result, chunk);
        break;
    default:
        NUMBER(&message->relay_result, tag);
        NUMBER(&message->relay_result, users_version);
        BYTES(&message->relay_result, sentence);
        BYTES(&message->relay_result, reply);
    }
}
