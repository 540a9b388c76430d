/* Authentication and authorization for native clients and the HTTP port. */
#ifndef SERVER_LOGINS_LOGIN_NATIVE_H
#define SERVER_LOGINS_LOGIN_NATIVE_H

#include "server/logins/login.h"

struct admin_response;
struct frame;

/* The bytes to keep of a frame of a client that has to log in. */
enum { STRANGER_FRAME_MAX = 16 * 1024 };

/* The reply to a frame that the user of the connection may not send. */
struct login_refusal {
    uint64_t request_id;
    int status; /* KV_ERR_LOGIN, KV_ERR_FORBIDDEN, KV_ERR_NO_LEADER or KV_ERR_NOT_LEADER */
    char sentence[256];
};

/*
 * Logs the connection in. Returns false if the reply has to wait until connection->login_due_ms.
 * Otherwise *ret_name is the user's name, or NULL if the name or the password is wrong. If `user`
 * is empty, the client is only asking for its current user.
 */
bool login_native(struct client_connection *connection, struct slice user, struct slice password,
                  const char **ret_name);

/* Whether the rules of an ACL SETUSER pass acl_check_rules. If not, writes the error. */
bool login_accepts_rules(struct client_connection *connection, const struct command *command,
                         char *ret_error, size_t error_size);

/* Checks whether a restricted connection may send the frame. Returns 0, the status of the refusal,
 * or FRAME_READER_RETRY if that is not known before connection->login_due_ms. */
int login_check_frame(struct client_connection *connection, const struct frame *frame,
                      struct login_refusal *ret_refusal);

/* Whether the user has the permission +info. A denial is not logged. */
bool login_may_run_info(const struct client_connection *connection);

/* Whether the user has changed since the request was checked. */
bool login_has_old_rights(struct client_connection *connection, const struct request *request);

/* Whether a client of the HTTP port may see the information in INFO, and with `keys` also the names
 * of all keys. `account` is the user of its session, or NULL; `user` is empty if it sent no login.
 * Returns 0, KV_ERR_LOGIN, KV_ERR_FORBIDDEN, KV_ERR_NO_LEADER if the server has not caught up, or
 * FRAME_READER_RETRY as above. */
int login_may_watch(struct client_connection *connection, struct account *account,
                    struct slice user, struct slice password, bool keys);

/* An incarnation proves membership at the peer port (cluster/peers/strangers.h). So a user who may
 * not read the log learns only whether a member has one. */
void login_hide_incarnations(const struct client_connection *connection,
                             struct admin_response *response);

#endif
