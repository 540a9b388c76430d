#include "etcd/state/errors.h"

#include "base/assert.h"
#include "base/protected_mode.h"

STATIC_CHECK(ETCD_ERR_PERMISSION_DENIED == 54, "servers of version 0.4 know these numbers");

/* Status codes of gRPC. */
enum {
    CANCELED = 1,
    INVALID = 3,
    NOT_FOUND = 5,
    DENIED = 7,
    EXHAUSTED = 8,
    PRECONDITION = 9,
    OUT_OF_RANGE = 11,
    UNAVAILABLE = 14,
    UNAUTHENTICATED = 16,
};

static const struct {
    unsigned code;
    const char *text;
} errors[ETCD_ERRORS] = {
    [ETCD_OK] = {0, ""},
    [ETCD_ERR_MALFORMED] = {INVALID, "etcdserver: request is malformed"},
    [ETCD_ERR_KEY_EMPTY] = {INVALID, "etcdserver: key is not provided"},
    [ETCD_ERR_KEY_TOO_LARGE] =
        {INVALID,
         "etcdserver: key is too long: the limit is 4000 bytes, counting each zero byte twice"},
    [ETCD_ERR_KEY_NOT_FOUND] = {INVALID, "etcdserver: key not found"},
    [ETCD_ERR_VALUE_PROVIDED] = {INVALID, "etcdserver: value is provided"},
    [ETCD_ERR_LEASE_PROVIDED] = {INVALID, "etcdserver: lease is provided"},
    [ETCD_ERR_TOO_MANY_OPERATIONS] = {INVALID, "etcdserver: too many operations in txn request"},
    [ETCD_ERR_DUPLICATE_KEY] = {INVALID, "etcdserver: duplicate key given in txn request"},
    [ETCD_ERR_SORT_OPTION] = {INVALID, "etcdserver: invalid sort option"},
    [ETCD_ERR_REQUEST_TOO_LARGE] = {INVALID, "etcdserver: request is too large"},
    [ETCD_ERR_RESPONSE_TOO_LARGE] =
        {EXHAUSTED, "etcdserver: response is too large, and nothing was changed: the response to a "
                    "txn or a delete is limited to 64 MiB; read with Range instead"},
    [ETCD_ERR_COMPACTED] = {OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted"},
    [ETCD_ERR_FUTURE_REVISION] = {OUT_OF_RANGE,
                                  "etcdserver: mvcc: required revision is a future revision"},
    [ETCD_ERR_NO_SPACE] = {EXHAUSTED, "etcdserver: mvcc: database space exceeded"},

    [ETCD_ERR_LEASE_NOT_FOUND] = {NOT_FOUND, "etcdserver: requested lease not found"},
    [ETCD_ERR_LEASE_EXISTS] = {PRECONDITION, "etcdserver: lease already exists"},
    [ETCD_ERR_LEASE_TTL_TOO_LARGE] = {OUT_OF_RANGE, "etcdserver: too large lease TTL"},

    [ETCD_ERR_NO_LEADER] = {UNAVAILABLE, "etcdserver: no leader"},
    [ETCD_ERR_NOT_LEADER] = {PRECONDITION, "etcdserver: not leader"},
    [ETCD_ERR_LEADER_CHANGED] = {UNAVAILABLE, "etcdserver: leader changed"},
    [ETCD_ERR_NOT_CAPABLE] = {PRECONDITION, "etcdserver: not capable"},
    [ETCD_ERR_STOPPED] = {UNAVAILABLE, "etcdserver: server stopped"},
    [ETCD_ERR_TIMEOUT] = {UNAVAILABLE, "etcdserver: request timed out"},
    [ETCD_ERR_TIMEOUT_LEADER_FAILED] =
        {UNAVAILABLE, "etcdserver: request timed out, possibly due to previous leader failure"},
    [ETCD_ERR_TIMEOUT_CONNECTION_LOST] =
        {UNAVAILABLE, "etcdserver: request timed out, possibly due to connection lost"},
    [ETCD_ERR_TOO_MANY_REQUESTS] = {EXHAUSTED, "etcdserver: too many requests"},
    [ETCD_ERR_UNHEALTHY] = {UNAVAILABLE, "etcdserver: unhealthy cluster"},
    [ETCD_ERR_BAD_TRANSFEREE] = {PRECONDITION, "etcdserver: bad leader transferee"},
    [ETCD_ERR_WATCH_CANCELED] = {CANCELED, "etcdserver: watch canceled"},

    [ETCD_ERR_MEMBER_EXISTS] = {PRECONDITION, "etcdserver: member ID already exist"},
    [ETCD_ERR_PEER_URL_EXISTS] = {PRECONDITION, "etcdserver: Peer URLs already exists"},
    [ETCD_ERR_MEMBER_BAD_URLS] = {INVALID, "etcdserver: given member URLs are invalid"},
    [ETCD_ERR_MEMBER_NOT_FOUND] = {NOT_FOUND, "etcdserver: member not found"},
    [ETCD_ERR_MEMBERS_NOT_STARTED] =
        {PRECONDITION, "etcdserver: re-configuration failed due to not enough started members"},
    [ETCD_ERR_MEMBER_NOT_LEARNER] = {PRECONDITION, "etcdserver: can only promote a learner member"},
    [ETCD_ERR_LEARNER_NOT_READY] =
        {PRECONDITION,
         "etcdserver: can only promote a learner member which is in sync with leader"},
    [ETCD_ERR_TOO_MANY_LEARNERS] = {PRECONDITION,
                                    "etcdserver: too many learner members in cluster"},

    [ETCD_ERR_ROOT_USER_MISSING] = {PRECONDITION, "etcdserver: root user does not exist"},
    [ETCD_ERR_ROOT_ROLE_MISSING] = {PRECONDITION, "etcdserver: root user does not have root role"},
    [ETCD_ERR_USER_EXISTS] = {PRECONDITION, "etcdserver: user name already exists"},
    [ETCD_ERR_USER_EMPTY] = {INVALID, "etcdserver: user name is empty"},
    [ETCD_ERR_USER_NOT_FOUND] = {PRECONDITION, "etcdserver: user name not found"},
    [ETCD_ERR_ROLE_EXISTS] = {PRECONDITION, "etcdserver: role name already exists"},
    [ETCD_ERR_ROLE_EMPTY] = {INVALID, "etcdserver: role name is empty"},
    [ETCD_ERR_ROLE_NOT_FOUND] = {PRECONDITION, "etcdserver: role name not found"},
    [ETCD_ERR_ROLE_NOT_GRANTED] = {PRECONDITION, "etcdserver: role is not granted to the user"},
    [ETCD_ERR_AUTH_FAILED] = {INVALID,
                              "etcdserver: authentication failed, invalid user ID or password"},
    [ETCD_ERR_AUTH_NOT_ENABLED] = {PRECONDITION, "etcdserver: authentication is not enabled"},
    [ETCD_ERR_AUTH_TOKEN] = {UNAUTHENTICATED, "etcdserver: invalid auth token"},
    [ETCD_ERR_AUTH_MANAGEMENT] = {INVALID, "etcdserver: invalid auth management"},
    [ETCD_ERR_AUTH_OLD_REVISION] = {INVALID, "etcdserver: revision of auth store is old"},
    [ETCD_ERR_PERMISSION_NOT_GIVEN] = {INVALID, "etcdserver: permission not given"},
    [ETCD_ERR_PERMISSION_NOT_GRANTED] = {PRECONDITION,
                                         "etcdserver: permission is not granted to the role"},
    [ETCD_ERR_PERMISSION_DENIED] = {DENIED, "etcdserver: permission denied"},
    [ETCD_ERR_PROTECTED_MODE] = {DENIED, "etcdserver: " PROTECTED_MODE_DENIAL},
};

unsigned etcd_error_code(enum etcd_error error)
{
    CHECK(error < ETCD_ERRORS);
    return errors[error].code;
}

const char *etcd_error_text(enum etcd_error error)
{
    CHECK(error < ETCD_ERRORS);
    return errors[error].text;
}
