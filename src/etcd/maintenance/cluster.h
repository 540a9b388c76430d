/* The services that are about servers, and not about keys. */
#ifndef ETCD_MAINTENANCE_CLUSTER_H
#define ETCD_MAINTENANCE_CLUSTER_H

#include "base/limits.h"
#include "cluster/interface/health.h"
#include "cluster/requests/request.h"
#include "etcd/call.h"
#include "wire/native_frames/admin.h"

/* The etcd version that this server reports. Clients use it to choose features. */
#define ETCD_VERSION "3.6.11"
#define ETCD_CLUSTER_VERSION "3.6.0"

/* Whether a finding is etcd's alarm NOSPACE: puts are refused for lack of memory or disk space. */
static inline bool etcd_is_nospace(const struct health_finding *finding)
{
    return finding->problem == HEALTH_MEMORY_FULL || finding->problem == HEALTH_DISK_FULL;
}

/* Status and the metrics report the whole state as the database, including the Redis keys, because
 * all keys share the same memory. The quota is 0 if it is unknown. */
uint64_t etcd_database_size(const struct front *front);
uint64_t etcd_database_quota(const struct front *front);

/* See put_panels in server/connections/connections.h. */
void etcd_put_panels(struct front *front, struct buf *out);

extern const struct etcd_service etcd_cluster_service;
extern const struct etcd_service etcd_maintenance_service;
extern const struct etcd_service etcd_snapshot_service;
extern const struct etcd_service etcd_health_service;

/* ---- client_urls.c ---- */

struct member_view;

/* The etcd port that each member last reported. It is kept while the member is unreachable. */
struct etcd_ports {
    struct {
        uint64_t id;
        uint32_t port; /* 0: it has none */
    } of[MEMBERS_MAX];
};

/* Asks the members for their ports, if the call needs them. Returns false while replies are
 * missing; then call it again in a later turn. */
bool client_urls_learn(const struct etcd_call *call);

/* Appends the member's URL as this field, unless the call's client cannot use the member. */
void client_urls_put(const struct etcd_call *call, const struct member_view *member, uint32_t field,
                     struct buf *out);

/* ---- ask_leader.c ---- */

/* Receives the leader's response. After an error, only the status and the text are set. Not called
 * if the call is over. */
typedef void etcd_on_answer(struct etcd_call *call, const struct admin_response *response);

void etcd_ask_leader(struct etcd_call *call, const struct admin_request *request,
                     etcd_on_answer *on_answer);

/* If the response is an error, ends the call and returns true. */
bool etcd_fail_by_answer(struct etcd_call *call, const struct admin_response *response);

/* The `reply` callback of the HTTP/2 and gateway protocols. Admin requests are their only requests
 * whose caller is the connection. */
void etcd_take_answer(struct client_connection *connection, const struct request *request,
                      const struct result *result);

#endif
