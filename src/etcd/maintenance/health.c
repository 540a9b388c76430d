/*
 * The standard gRPC health service, for load balancers. As in etcd, it reports whether the server
 * accepts calls, even without a leader. A stopping server accepts no new calls, and ends each
 * Watch.
 */
#include "base/protobuf.h"
#include "etcd/call.h"
#include "etcd/maintenance/cluster.h"

enum { REQUEST_SERVICE = 1, SERVING = 1, SERVICE_UNKNOWN = 3 };

static void on_request(struct etcd_call *call, struct slice request)
{
    const bool is_known = protobuf_bytes(request, REQUEST_SERVICE).size == 0;
    const uint8_t response[] = {1 << 3, is_known ? SERVING : SERVICE_UNKNOWN};
    if (call->method->returns_stream) {
        etcd_call_send(call, slice_of(response, sizeof response));
    } else if (is_known) {
        etcd_call_send(call, slice_of(response, sizeof response));
        etcd_call_finish(call, CALL_OK, NULL);
    } else {
        etcd_call_finish(call, CALL_NOT_FOUND, "unknown service");
    }
}

static const struct etcd_method methods[] = {
    {.path = "/grpc.health.v1.Health/Check", .works_before_replay = true, .on_message = on_request},
    {.path = "/grpc.health.v1.Health/Watch",
     .returns_stream = true,
     .works_before_replay = true,
     .on_message = on_request},
};

const struct etcd_service etcd_health_service = {methods, sizeof methods / sizeof methods[0]};
