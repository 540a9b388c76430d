/*
 * Error codes, with their names, kinds and messages.
 *
 * Functions return 0 or one of these negative codes. Unless documented otherwise, a failed call has
 * no effect and leaves its `ret_` arguments unchanged. The numbers are part of the native protocol
 * (docs/reference/native-protocol.md) and never change. Messages may change between versions, so do
 * not match them.
 */
#ifndef KVAPP_ERR_H
#define KVAPP_ERR_H

/* Marks the functions that the library exports. All other symbols are hidden. */
#define KVAPP_PUBLIC __attribute__((visibility("default")))

#ifdef __cplusplus
extern "C" {
#endif

/* X(code, number, kind, sentence) */
#define KV_ERR_TABLE(X)                                                                            \
    X(NO_MEMORY, -1, "resource", "out of memory")                                                  \
    X(INVALID, -2, "usage", "an argument is not valid")                                            \
    X(NOT_FOUND, -3, "key-value", "the key was not found")                                         \
    X(CONDITION, -4, "key-value", "the key's revision does not match")                             \
    X(KEY_EMPTY, -5, "key-value", "the key is empty")                                              \
    X(KEY_TOO_LARGE, -6, "key-value", "the key is larger than 65536 bytes")                        \
    X(VALUE_TOO_LARGE, -7, "key-value", "the value is larger than 1048576 bytes")                  \
    X(COMMAND_UNKNOWN, -8, "key-value", "this version does not support the command")               \
    X(SESSION_UNKNOWN, -9, "key-value", "the session is unknown, has expired or was evicted")      \
    X(SEQUENCE_STALE, -10, "key-value", "the request's sequence number has already been used")     \
    X(NOT_LEADER, -11, "raft", "this server is not the leader")                                    \
    X(NO_LEADER, -12, "raft", "the cluster has no leader")                                         \
    X(OUTCOME_UNKNOWN, -13, "raft", "outcome unknown: the write may or may not have taken effect") \
    X(BUSY, -14, "raft", "the server is busy; try again")                                          \
    X(TIMEOUT, -15, "network", "the request timed out")                                            \
    X(CONNECTION, -16, "network", "the connection was refused or lost")                            \
    X(ADDRESS, -17, "network", "the address cannot be used")                                       \
    X(FOREIGN, -18, "network", "the peer has the wrong cluster id or node id")                     \
    X(MALFORMED, -19, "serialization", "the data is malformed")                                    \
    X(INCOMPLETE, -20, "serialization", "the data is incomplete")                                  \
    X(CHECKSUM, -21, "serialization", "the checksum does not match")                               \
    X(VERSION, -22, "serialization", "the format or protocol version is not supported")            \
    X(IO, -23, "I/O", "input/output error")                                                        \
    X(FULL, -24, "storage", "not enough memory or disk space")                                     \
    X(DAMAGED, -25, "storage", "stored data is damaged")                                           \
    X(LOCKED, -26, "storage", "the data directory is in use by another server")                    \
    X(MISMATCH, -27, "storage", "the data directory belongs to another node or cluster")           \
    X(NOT_CACHED, -28, "storage", "the entry is not in memory")                                    \
    X(STOPPED, -29, "usage", "the node or client was stopped")                                     \
    X(NO_IDENTITY, -30, "storage", "the data directory has not been initialized")                  \
    X(REMOVED, -31, "raft", "the server was removed from the cluster")                             \
    X(DIVERGED, -32, "raft", "the server's state differs from the leader's")                       \
    X(REFUSED, -33, "raft", "the change was refused")                                              \
    X(OUTDATED, -34, "storage", "the data directory is an outdated copy")                          \
    X(NOT_INTEGER, -35, "key-value", "the value is not an integer or out of range")                \
    X(NOT_FLOAT, -36, "key-value", "the value is not a number")                                    \
    X(OVERFLOW, -37, "key-value", "the result is out of range")                                    \
    X(REPLY_TOO_LARGE, -38, "key-value", "the reply would be too large")                           \
    X(TOO_MUCH_WORK, -39, "key-value",                                                             \
      "too much work: split the request, or raise --command-time-limit")                           \
    X(WRONG_TYPE, -40, "key-value", "the key holds the wrong type of value")                       \
    X(RESULT_GONE, -41, "key-value",                                                               \
      "the write was applied, but its result is no longer available")                              \
    X(LOGIN, -42, "access", "the user name or password is wrong or missing")                       \
    X(FORBIDDEN, -43, "access", "the user does not have the required permission")                  \
    X(UPLOAD_GONE, -44, "key-value",                                                               \
      "nothing was written, since the parts of a large request expired: send it again")            \
    X(READ_ONLY, -45, "key-value", "the cluster is read-only while it follows a source")           \
    X(WRONG_SHARD, -46, "key-value", "the request belongs to another shard")

enum kv_err {
#define KV_ERR_ENUM(code, number, kind, sentence) KV_ERR_##code = (number),
    KV_ERR_TABLE(KV_ERR_ENUM)
#undef KV_ERR_ENUM
};

/* Returns the name of the code, such as "NOT_FOUND": "OK" for 0, and "UNKNOWN" for a number that
 * is not in the table. */
KVAPP_PUBLIC const char *kvapp_err_name(int err);

/* Returns the category of the error, such as "key-value", "raft", "network" or "storage". */
KVAPP_PUBLIC const char *kvapp_err_kind(int err);

/* Returns a short message in lowercase, without a final period. The string is static and is never
 * NULL. */
KVAPP_PUBLIC const char *kvapp_err_sentence(int err);

#ifdef __cplusplus
}
#endif

#endif
