/* Users as ACL LIST shows them, for both directions of a migration: tables of users, comparisons of
 * their rules, and the request that sets the rules. Pure. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_ACL_H
#define TOOLS_MIGRATE_FROM_REDIS_ACL_H

#include "redis/state/resp/resp_client.h"

/* ---- tables ---- */

struct user_entry {
    char *name;
    struct slice text; /* its rules, or its record (user_records.h) */
};

/* Sorted by name, and owns its strings. A zeroed table is empty. */
struct user_table {
    struct user_entry *entries;
    size_t count;
    size_t capacity;
};

/* Does nothing if the table has the name already. */
void user_table_add(struct user_table *table, struct slice name, struct slice text);
/* Adds the reply to ACL LIST. Adds nothing for an error. */
void user_table_add_list(struct user_table *table, struct response list);
/* Adds those pairs of a map whose names begin with `prefix`, without that prefix. */
void user_table_add_map(struct user_table *table, struct response map, const char *prefix);
void user_table_done(struct user_table *table);

/* Returns the user's text, or NULL. */
const struct slice *user_table_find(const struct user_table *table, const char *name);

/* ---- rules ---- */

/* Takes the next rule. A selector in parentheses is one rule, although it contains spaces. */
struct slice acl_next_rule(struct slice *rules);

bool acl_is_enabled(struct slice rules);
/* Whether the user is enabled, and needs no password. */
bool acl_is_open(struct slice rules);
bool acl_accepts(struct slice rules, const char *password);
/* Whether every login that `other` accepts also works with `rules`. */
bool acl_accepts_logins_of(struct slice rules, struct slice other);
/* Whether both are enabled or disabled, and have the same passwords. */
bool acl_same_login(struct slice one, struct slice other);
/* May return false for equal permissions, because servers print them in different ways. */
bool acl_same_permissions(struct slice one, struct slice other);

/* ACL SETUSER with `reset` and the rules, so that it replaces the user atomically. */
struct acl_request {
    const char **words;
    struct buf text;
};

/* `name` must outlive the request. */
void acl_request_init(struct acl_request *request, const char *name, struct slice rules);
void acl_request_done(struct acl_request *request);

/* Returns the rule that is quoted in an ACL SETUSER error, or an empty slice. */
struct slice acl_refused_rule(struct slice rules, struct slice error);

bool text_contains(struct slice text, struct slice part);

#endif
