#include "front/etcd/rights.h"

#include "node/node.h"

enum etcd_error etcd_rights_of_user(struct etcd_call *call)
{
    return kv_needs_no_password(call->node->machine.kv) ? ETCD_OK : ETCD_ERR_USER_EMPTY;
}

enum etcd_error etcd_rights_of_root(struct etcd_call *call)
{
    return etcd_rights_of_user(call);
}

enum etcd_error etcd_rights_to_read(struct etcd_call *call, struct slice key,
                                    struct slice range_end)
{
    (void)key;
    (void)range_end;
    return etcd_rights_of_user(call);
}

enum etcd_error etcd_rights_for_request(struct etcd_call *call, enum etcd_kind kind,
                                        struct slice request)
{
    (void)kind;
    (void)request;
    return etcd_rights_of_user(call);
}
