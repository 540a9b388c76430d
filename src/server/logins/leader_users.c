#include "server/logins/leader_users.h"

#include "cluster/peers/messages.h"
#include "server/connections/front.h"
#include "store/commands/call.h"
#include "store/records/users.h"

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
