/* Tells the console which actions to offer, and the cluster time for new expiry times. The front
 * checks each command again. */
#include "base/json.h"
#include "console/browse/reply.h"
#include "redis/state/resp/resp_client.h"

enum { NAMES_MAX = 128 };

enum route_step route_permissions(struct query *query)
{
    const struct slice key = query_text(query, PARAMETER_KEY);
    struct slice names = query_text(query, PARAMETER_QUERY);
    json_put_number(&query->out, "time_ms", query->now_ms);
    json_begin_array(&query->out, "allowed");
    for (size_t count = 0; names.size > 0; count++) {
        const struct slice name = text_split(&names, ',');
        if (count == NAMES_MAX) {
            return reply_fail(query, 400, "query can name at most 128 commands");
        }
        if (viewer_may_use(&query->viewer, name, key)) {
            reply_put_element(&query->out, name);
        }
    }
    buf_put_u8(&query->out, ']');
    return ROUTE_DONE;
}
