/* The requests and logins that this server has denied, for ACL LOG. */
#ifndef STORE_USERS_ACL_LOG_H
#define STORE_USERS_ACL_LOG_H

#include "base/bytes.h"

enum {
    ACL_LOG_TOGETHER_MS = 60 * 1000, /* Equal entries within this time are counted as one. */
};

/* The texts that the entry shows; all are borrowed. */
struct acl_event {
    const char *reason;  /* "command", "key", "channel" or "auth" */
    const char *context; /* "toplevel", "multi" or "lua" */
    struct slice object; /* the command, key or channel */
    struct slice username;
    struct slice client; /* as CLIENT INFO describes it */
};

struct acl_entry {
    struct acl_entry *older;
    uint64_t id;
    uint64_t count;
    uint64_t created_ms;
    uint64_t time_ms; /* of the newest event */
    const char *reason;
    const char *context;
    struct buf object;
    struct buf username;
    struct buf client;
};

/* A zeroed log is empty, and records nothing until count_max is set. */
struct acl_log {
    struct acl_entry *newest;
    size_t count;
    size_t count_max; /* Older entries are dropped. */
    uint64_t next_id; /* ACL LOG RESET keeps it, so that an id is never reused. */
};

/* `now_ms` is Unix time. */
void acl_log_add(struct acl_log *log, const struct acl_event *event, uint64_t now_ms);

void acl_log_clear(struct acl_log *log);

#endif
