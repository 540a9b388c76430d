/*
 * The pub/sub notifications of Redis Sentinel. Many clients keep their connection to a master until
 * the message +switch-master names another one.
 */
#ifndef REDIS_SENTINEL_H
#define REDIS_SENTINEL_H

#include "base/bytes.h"
#include "redis/members.h"
#include "redis/sentinel_role.h"

#define MASTER_NAME_USUAL "mymaster" /* Most clients use it. */

enum {
    MASTER_NAMES_MAX = 16,
    MASTER_NAME_SIZE = 128, /* bytes of a name, with a zero */
};

/* Every master name refers to the leader, but a client ignores messages with a name other than the
 * one it uses. So the server remembers the names that clients have asked for. */
struct sentinel {
    struct member_address leader; /* as clients know it; the id 0: there was none yet */
    uint64_t membership;          /* index of the membership in which the leader had this address */
    char names[MASTER_NAMES_MAX][MASTER_NAME_SIZE];
    size_t name_count; /* all names so far; a new one replaces the oldest */
    struct role_checks checks;
};

/* Notes the name by which a client asks for the leader. */
void sentinel_note_name(struct sentinel *sentinel, struct slice name);

#endif
