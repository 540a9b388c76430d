/* Requests for the leader that are not commands, but travel like forwarded ones. */
#include "cluster/peers/forwarding/forward.h"

#include "cluster/admin/admin.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "wire/peer_frames/forward.h"

/* ---- operators' requests ---- */

/* Followers forward admin requests to the leader, for clients that do not know the leader. */

bool forward_admin(const struct request *request, const struct admin_request *admin)
{
    struct buf frame = {0};
    CHECK(request->is_read);
    admin_request_encode(admin, &frame);
    uint8_t *command = frame.data + FRAME_HEADER_SIZE - 1;
    *command = FORWARD_ADMIN;
    const bool is_sent =
        forward_send(request, slice_of(command, frame.size - FRAME_HEADER_SIZE + 1));
    buf_done(&frame);
    return is_sent;
}

static void respond(struct caller *caller, const struct request *request,
                    const struct result *result)
{
    const struct admin_response *admin = result->admin;
    struct buf text = {0};
    struct result encoded = *result;
    if (admin != NULL && admin->status == 0) {
        admin_response_encode(admin, &text);
        encoded.reply.revision = admin->index;
        encoded.reply.data = slice_of(text.data + FRAME_HEADER_SIZE, text.size - FRAME_HEADER_SIZE);
    } else if (admin != NULL) {
        buf_append_slice(&text, admin->text);
        buf_put_u8(&text, '\0');
        encoded.reply.status = admin->status;
        encoded.sentence = (const char *)text.data;
    }
    forward_respond(caller, request, &encoded);
    buf_done(&text);
}

void forward_admin_start(struct kvapp_node *node)
{
    caller_init(&node->peers->forwards.admin_caller, node, respond);
}

int forward_take_admin(struct kvapp_node *node, uint64_t from, uint64_t tag, struct slice command)
{
    struct admin_request admin;
    const int err = admin_request_decode(slice_of(command.data + 1, command.size - 1), &admin);
    if (err != 0) {
        return err;
    }
    const struct request request = {
        .caller = &node->peers->forwards.admin_caller, .id = tag, .context = from};
    request_accept(&request);
    if (node->shared.state == NODE_SERVING) {
        admin_submit(node, &request, &admin);
    } else {
        request_fail(&request, KV_ERR_NOT_LEADER, NULL);
    }
    return 0;
}

/* ---- WAIT ---- */

/* Implements Redis WAIT on a follower, which asks the leader how far each follower has replicated.
 */

bool ask_for_replicas(const struct request *request)
{
    static const uint8_t question = FORWARD_REPLICAS;
    struct kvapp_node *node = request->caller->node;
    return forward_has_way(node) &&
           ask_server(request, node->core.leader, slice_of(&question, sizeof question));
}

void forward_tell_replicas(struct kvapp_node *node, uint64_t to, uint64_t tag)
{
    struct buf indexes = {0};
    const struct raft_membership *members = newest_members(node);
    const bool leads = view_is_leader(node);
    for (size_t i = 0; leads && i < members->count; i++) {
        if (members->members[i].id != node->config.id) {
            buf_put_u64(&indexes, raft_match_index(node->core.raft, members->members[i].id));
        }
    }
    const struct request asked = {.id = tag, .context = to};
    const struct result result = {
        .reply = {.status = leads ? 0 : KV_ERR_NOT_LEADER, .data = buf_slice(&indexes)}};
    forward_respond(&node->peers->forwards.caller, &asked, &result);
    buf_done(&indexes);
}
