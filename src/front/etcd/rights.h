/* What the client of a call may do. Each function returns ETCD_OK or the reason for a refusal. */
#ifndef FRONT_ETCD_RIGHTS_H
#define FRONT_ETCD_RIGHTS_H

#include "etcd/request.h"
#include "front/etcd/call.h"

/* For a request that has passed etcd_request_check. */
enum etcd_error etcd_rights_for_request(struct etcd_call *call, enum etcd_kind kind,
                                        struct slice request);
/* For a watch, and for each key of a lease that is listed. */
enum etcd_error etcd_rights_to_read(struct etcd_call *call, struct slice key,
                                    struct slice range_end);
/* For what every user may do. */
enum etcd_error etcd_rights_of_user(struct etcd_call *call);
/* For administration. */
enum etcd_error etcd_rights_of_root(struct etcd_call *call);

#endif
