/*
 * The Cluster service. A member's id is its node id, and its peer URL is its raft address.
 *
 *     permissions ─► catch up ─► get client URLs ─► list │ check the change ─► leader ─► list
 *
 * The leader decides on a change as it does for `kvapp client member`. The preceding check only
 * detects the errors for which etcd has its own messages.
 */
#include "base/protobuf.h"
#include "etcd/maintenance/cluster.h"
#include "etcd/rights.h"
#include "etcd/submit.h"
#include "server/connections/front.h"
#include "wire/peer_frames/membership.h"

#include <inttypes.h>

enum { MEMBER_ID = 1, MEMBER_NAME, MEMBER_PEER_URLS, MEMBER_CLIENT_URLS, MEMBER_IS_LEARNER };
enum { LIST_LINEARIZABLE = 1 };
enum { ADD_PEER_URLS = 1, ADD_IS_LEARNER };
enum { CHANGE_ID = 1, UPDATE_PEER_URLS };
enum { RESPONSE_FIRST = 2 }; /* the field behind the header */

enum {
    URLS_PAUSE_MS = 5,
    URLS_TRIES = 50, /* A member that has stalled keeps a list waiting no longer. */
    /* A new cluster changes its membership by itself, and etcd's clients do not ask again. */
    BUSY_PAUSE_MS = 200,
    BUSY_TRIES = 10,
};

struct member_call {
    bool is_change;
    struct membership_edit edit;
    unsigned url_tries;
    unsigned busy_tries;
};

static bool is_addition(const struct member_call *state)
{
    return state->is_change &&
           (state->edit.operation == EDIT_ADD_LEARNER || state->edit.operation == EDIT_ADD_KEPT);
}

/* ---- responses ---- */

/* As in etcd, a member that was added and has not started has no name and no client URL. */
static void put_member(const struct etcd_call *call, const struct member_view *member,
                       uint32_t field, struct buf *out)
{
    const struct front *front = call->front;
    const bool has_started = member->has_started || member->is_reachable;
    const size_t begin = protobuf_begin(out, field);
    protobuf_put_number(out, MEMBER_ID, member->id);
    if (has_started) {
        const size_t name = protobuf_begin(out, MEMBER_NAME);
        buf_print(out, "node-%" PRIu64, member->id);
        protobuf_end(out, name);
    }
    const size_t url = protobuf_begin(out, MEMBER_PEER_URLS);
    buf_print(out, "http%s://%s", front->tls->mode == KVAPP_TLS_REQUIRE ? "s" : "",
              member->address);
    protobuf_end(out, url);
    if (has_started && !member->is_witness) {
        client_urls_put(call, member, MEMBER_CLIENT_URLS, out);
    }
    protobuf_put_number(out, MEMBER_IS_LEARNER, member->is_learner);
    protobuf_end(out, begin);
}

static void respond(struct etcd_call *call, const struct members *members)
{
    const struct member_call *state = call->state;
    struct buf fields = {0};
    for (size_t i = 0; i < members->count && is_addition(state); i++) {
        if (members->at[i].id == state->edit.id) {
            put_member(call, &members->at[i], RESPONSE_FIRST, &fields);
        }
    }
    for (size_t i = 0; i < members->count; i++) {
        put_member(call, &members->at[i], RESPONSE_FIRST + is_addition(state), &fields);
    }
    etcd_respond(call, 0, buf_slice(&fields));
    buf_done(&fields);
}

static void proceed(struct etcd_call *call);

static void on_changed(struct etcd_call *call, const struct admin_response *response)
{
    struct member_call *state = call->state;
    if (response->status == KV_ERR_BUSY && state->busy_tries++ < BUSY_TRIES) {
        etcd_await_turn(call, BUSY_PAUSE_MS, proceed);
    } else if (response->status == KV_ERR_REFUSED && state->edit.operation == EDIT_PROMOTE) {
        (void)etcd_fail(call, ETCD_ERR_LEARNER_NOT_READY);
    } else if (!etcd_fail_by_answer(call, response)) {
        /* The leader's membership may be newer than this server's. */
        struct members members = {.count = response->membership.count};
        for (size_t i = 0; i < members.count; i++) {
            const struct raft_member *member = &response->membership.members[i];
            members.at[i] = view_of_member(call->front->node, member->id);
            members.at[i].address = member->address;
            members.at[i].has_started = member->incarnation != 0;
            members.at[i].is_learner = member->keep_learner;
        }
        respond(call, &members);
    }
}

/* ---- the steps ---- */

/* The log forgets removed members, so a new id is random, as in etcd. It has ten digits, which
 * keeps it apart from the ids that operators and --replace-lost choose. */
static uint64_t new_member_id(const struct front *front)
{
    enum { ID_MIN = 1000 * 1000 * 1000 };
    uint64_t id;
    do {
        id = ID_MIN + io_random(front->io) % (9ULL * ID_MIN);
    } while (view_of_member(front->node, id).address != NULL);
    return id;
}

/* Also chooses the id of a new member. */
static enum etcd_error check_change(const struct front *front, struct member_call *state)
{
    const struct members members = view_members(front->node);
    struct membership_edit *edit = &state->edit;
    for (size_t i = 0; i < members.count; i++) {
        if (strcmp(members.at[i].address, edit->address) == 0) {
            return ETCD_ERR_PEER_URL_EXISTS;
        }
    }
    if (is_addition(state)) {
        edit->id = new_member_id(front);
        return ETCD_OK;
    }
    const struct member_view member = view_of_member(front->node, edit->id);
    if (member.address == NULL) {
        return ETCD_ERR_MEMBER_NOT_FOUND;
    }
    if (edit->operation == EDIT_REMOVE && members.count == 1) {
        return ETCD_ERR_MEMBERS_NOT_STARTED;
    }
    return edit->operation == EDIT_PROMOTE && member.is_voter ? ETCD_ERR_MEMBER_NOT_LEARNER
                                                              : ETCD_OK;
}

/* Whether the call only lists, or gives a member the address that it has. */
static bool changes_nothing(const struct etcd_call *call)
{
    const struct member_call *state = call->state;
    const char *address = view_of_member(call->front->node, state->edit.id).address;
    return !state->is_change || (address != NULL && strcmp(address, state->edit.address) == 0);
}

static void proceed(struct etcd_call *call)
{
    struct member_call *state = call->state;
    if (!client_urls_learn(call) && state->url_tries++ < URLS_TRIES) {
        etcd_await_turn(call, URLS_PAUSE_MS, proceed);
    } else if (changes_nothing(call)) {
        const struct members members = view_members(call->front->node);
        respond(call, &members);
    } else if (!etcd_fail(call, check_change(call->front, state))) {
        const struct admin_request request = {
            .verb = ADMIN_CHANGE, .edit_count = 1, .edits = {state->edit}};
        etcd_ask_leader(call, &request, on_changed);
    }
}

/* ---- requests ---- */

static void on_list(struct etcd_call *call, struct slice request)
{
    if (etcd_fail(call, etcd_rights_to_list_members(call))) {
        return;
    }
    if (protobuf_number(request, LIST_LINEARIZABLE) != 0) {
        etcd_await_present_users(call, proceed);
    } else {
        proceed(call);
    }
}

/* A member has one address, so the field must have one URL. */
static bool take_address(struct slice request, uint32_t number, char ret_address[ADDRESS_SIZE_MAX])
{
    static const char *const schemes[] = {"http://", "https://"};
    struct reader reader = reader_of(request);
    size_t count = 0;
    for (struct protobuf_field field; protobuf_next(&reader, &field);) {
        count += field.number == number;
    }
    struct slice url = protobuf_bytes(request, number);
    url.size -= url.size > 0 && url.data[url.size - 1] == '/';
    for (size_t i = 0; i < sizeof schemes / sizeof schemes[0] && count == 1; i++) {
        const struct slice scheme = slice_of_string(schemes[i]);
        if (slice_has_prefix(url, scheme)) {
            const struct slice address = slice_after(url, scheme.size);
            return membership_address_decode(address, ret_address) == 0;
        }
    }
    return false;
}

static void on_change(struct etcd_call *call, struct slice request)
{
    struct member_call *state = call->state;
    state->is_change = true;
    state->edit.operation = (enum edit_operation)call->method->operation;
    if (is_addition(state) && protobuf_number(request, ADD_IS_LEARNER) != 0) {
        state->edit.operation = EDIT_ADD_KEPT;
    }
    state->edit.id = is_addition(state) ? 0 : protobuf_number(request, CHANGE_ID);
    if (etcd_fail(call, etcd_rights_of_root(call))) {
        return;
    }
    const bool has_address = is_addition(state) || state->edit.operation == EDIT_MOVE;
    const uint32_t urls = is_addition(state) ? ADD_PEER_URLS : UPDATE_PEER_URLS;
    if (has_address && !take_address(request, urls, state->edit.address)) {
        (void)etcd_fail(call, ETCD_ERR_MEMBER_BAD_URLS);
    } else {
        etcd_await_present_users(call, proceed);
    }
}

#define METHOD(name, function, edit_operation)                                                     \
    {.path = "/etcdserverpb.Cluster/" name,                                                        \
     .state_size = sizeof(struct member_call),                                                     \
     .operation = (edit_operation),                                                                \
     .on_message = (function)}

static const struct etcd_method methods[] = {
    METHOD("MemberList", on_list, 0),
    METHOD("MemberAdd", on_change, EDIT_ADD_LEARNER),
    METHOD("MemberRemove", on_change, EDIT_REMOVE),
    METHOD("MemberUpdate", on_change, EDIT_MOVE),
    METHOD("MemberPromote", on_change, EDIT_PROMOTE),
};

const struct etcd_service etcd_cluster_service = {methods, sizeof methods / sizeof methods[0]};
