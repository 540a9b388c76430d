#include "server/logins/current_rules.h"

#include "base/rules_lease.h"
#include "cluster/peers/messages.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "server/route.h"
#include "store/commands/call.h"
#include "store/records/users.h"

enum { WAIT_LEASES = 3 };

const char old_rules_sentence[] = "this server cannot confirm that its users and permissions are "
                                  "current: use another server, or see `kvapp client health`";

static uint64_t lease_ms(const struct front *front)
{
    return rules_lease_ms(front->config->timing.heartbeat_ms);
}

bool rules_are_current(const struct front *front)
{
    return front_now_ms(front) < front->users->current.until_ms && !rules_are_of_older_shard(front);
}

bool rules_are_overdue(const struct front *front)
{
    const uint64_t lapsed_ms = front->users->current.lapsed_ms;
    return lapsed_ms != 0 && front_now_ms(front) >= lapsed_ms + WAIT_LEASES * lease_ms(front);
}

bool rules_are_of_older_shard(const struct front *front)
{
    return front->shards->lacks_users && front->users->current.until_ms != UINT64_MAX;
}

/* ---- a follower that lags, because it receives a snapshot or its disk is full ---- */

static void on_leader_users(struct caller *caller, const struct request *request,
                            const struct result *result)
{
    struct current_rules *current = &front_of(caller->node)->users->current;
    (void)request;
    current->is_asking = false;
    if (result->reply.status == 0 && view_map(caller->node) != NULL &&
        leader_users_match(front_of(caller->node), result)) {
        current->same_ms = current->asked_ms;
        current->same_digest = users_digest(view_map(caller->node));
        node_wake(caller->node);
    }
}

static void ask_leader(struct front *front)
{
    struct current_rules *current = &front->users->current;
    const uint64_t now_ms = front_now_ms(front);
    if (current->is_asking || now_ms < current->asked_ms + lease_ms(front) / RULES_LEASE_RENEWALS ||
        !view_is_serving(front->node) || view_leader(front->node) == 0 ||
        view_is_leader(front->node)) {
        return;
    }
    current->asked_ms = now_ms;
    current->is_asking = leader_users_ask(front, &current->caller);
}

/* ---- the lease ---- */

/* Returns when the lease ends, and tries to extend one that the node fails to renew. */
static uint64_t renew(struct front *front)
{
    const struct users *users = front->users;
    const uint64_t fresh_ms = view_freshness(front->node).fresh_ms;
    /* The leader's reply does not have etcd's users. */
    const bool can_compare = !users->has_etcd_auth;
    const bool is_same = can_compare && users->current.same_digest == users->accounts.digest;
    const uint64_t confirmed_ms =
        larger(fresh_ms == UINT64_MAX ? 0 : fresh_ms, is_same ? users->current.same_ms : 0);
    if (can_compare && front_now_ms(front) >= confirmed_ms + lease_ms(front) / 2) {
        ask_leader(front);
    }
    /* A leader's successor needs an election timeout before it begins to wait for this server. */
    const uint64_t election_ms =
        view_is_leader(front->node) ? front->config->timing.election_min_ms : 0;
    const uint64_t length_ms = lease_ms(front) + election_ms;
    /* The margin allows for a leader whose clock runs faster. */
    return confirmed_ms == 0 ? 0 : confirmed_ms + length_ms - length_ms / 16;
}

void current_rules_update(struct front *front)
{
    struct current_rules *current = &front->users->current;
    const bool has_rules = front->users->accounts.digest != 0 || front->users->has_etcd_auth;
    if (kv_is_suspended(view_keys(front->node))) {
        current->lapsed_ms = 0; /* Clients wait for as long as the present entry takes. */
        return;
    }
    current->until_ms = has_rules ? renew(front) : UINT64_MAX;
    if (rules_are_current(front)) {
        current->lapsed_ms = 0;
    } else if (current->lapsed_ms == 0) {
        current->lapsed_ms = front_now_ms(front);
    }
}

void current_rules_init(struct front *front)
{
    front->users->current.until_ms = UINT64_MAX;
    caller_init(&front->users->current.caller, front->node, on_leader_users);
}

void current_rules_done(struct front *front)
{
    caller_done(&front->users->current.caller);
}

/* ---- the leader's users ---- */

static struct command read_users(void)
{
    return command_call(call_row(USERS_NUMBER), 0, slice_of(NULL, 0));
}

bool leader_users_ask(struct front *front, struct caller *caller)
{
    struct buf bytes = {0};
    const struct command command = read_users();
    command_encode(&command, &bytes);
    const struct request request = {.caller = caller,
                                    .started_us = io_now_us(front->io),
                                    .size = (uint32_t)bytes.size,
                                    .is_read = true};
    const bool is_sent = ask_server(&request, view_leader(front->node), buf_slice(&bytes));
    buf_done(&bytes);
    return is_sent;
}

bool leader_users_match(struct front *front, const struct result *result)
{
    const struct command command = read_users();
    struct reply own;
    view_query(front->node, &command, &own);
    return own.status == 0 && slice_equal(own.data, result->reply.data);
}
