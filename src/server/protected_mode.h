/*
 * Keeps a server from becoming ready if it listens on a network, but protected mode would deny its
 * clients (server/logins/login.h). So a rolling restart halts at the first server.
 *
 * Beside members of an older release, which still serve those clients, the server stops instead.
 * Otherwise it could become the leader, and the other members would redirect their clients to it.
 *
 * Once a server has passed, it stays ready. Removing a password must not take all servers out of a
 * load balancer at once.
 */
#ifndef SERVER_PROTECTED_MODE_H
#define SERVER_PROTECTED_MODE_H

struct health;
struct kvapp_node;

/* Returns why the server must not become ready, with the remedy: a static sentence, or NULL. */
const char *protected_mode_obstacle(const struct kvapp_node *node);

/* The callback `check_protected_mode` of cluster/callbacks.h. */
bool protected_mode_check(const struct kvapp_node *node, struct health *health);

void protected_mode_step(struct kvapp_node *node);

#endif
