/*
 * An administrator and a visitor, which some runs have. The administrator creates users with the
 * password "old", and then changes it to "new". The visitor logs in as these users at any server,
 * with either password, and then reads a key.
 *
 *   - A server that has accepted a new password never refuses it again, and never accepts the old
 *     one again, also after a restart.
 *   - A restarted server without a leader may accept an old password if it has missed the change.
 *     That connection must not survive to read the present state.
 */
#ifndef SIM_SCENARIOS_LOGIN_CLIENTS_H
#define SIM_SCENARIOS_LOGIN_CLIENTS_H

struct login_clients;
struct workload;

/* Returns NULL if this run has no such clients. The other functions accept NULL. */
struct login_clients *login_clients_new(struct workload *workload);
void login_clients_free(struct login_clients *clients);
void login_clients_begin(struct login_clients *clients);

#endif
