/*
 * The login is the first request on a connection that has TLS or a user. Other requests wait for
 * its reply. A server that rejects the client's certificate or password has therefore received no
 * write, and no outcome is unknown.
 */
#include "client/client.h"

#include "wire/native_frames/native.h"

#include <stdio.h>

enum { LOGIN_ID = 1 }; /* No other request is open then. */

/* Returns the user name to log in with: `default` if only a password is configured. */
static const char *login_name(const struct access *access)
{
    return access->user[0] == '\0' && access->password[0] != '\0' ? "default" : access->user;
}

void login_begin(struct endpoint *endpoint)
{
    const struct access *access = endpoint->client->access;
    endpoint->is_logging_in = access->tls != NULL || login_name(access)[0] != '\0';
    if (!endpoint->is_logging_in) {
        return;
    }
    const struct login_request login = {
        .request_id = LOGIN_ID,
        .user = slice_of_string(login_name(access)),
        .password = slice_of_string(access->password),
    };
    login_request_encode(&login, &endpoint->connection.out);
    connection_send(&endpoint->connection);
}

static void describe_denial(const struct access *access, struct slice cause, char *text,
                            size_t text_size)
{
    const char *user = login_name(access);
    (void)snprintf(text, text_size, "refuses the login%s%.100s%s%.*s",
                   user[0] == '\0' ? "" : " as ", user, cause.size == 0 ? "" : ": ",
                   (int)(cause.size < 200 ? cause.size : 200),
                   cause.size == 0 ? "" : (const char *)cause.data);
}

void login_describe_denial(const struct access *access, char *text, size_t text_size)
{
    if (login_name(access)[0] == '\0') {
        text_copy(text, text_size, slice_of_string("requires a login"));
    } else {
        describe_denial(access, slice_of(NULL, 0), text, text_size);
    }
}

/* No other server would accept the login either, so the waiting requests fail at once. */
static void refused(struct endpoint *endpoint, int status, struct slice text)
{
    endpoint->connection.denial = DENIAL_LOGIN;
    endpoint->status_refusal = text.size == 0 ? status : 0;
    struct kvapp_client *client = endpoint->client;
    char reason[sizeof endpoint->connection.close_reason];
    describe_denial(client->access, text, reason, sizeof reason);
    for (enum route_kind route = ROUTE_LEADER; route < ROUTES; route++) {
        client_explain(client, "%s %s", endpoint->connection.address, reason);
        client_fail_waiting(client, route, status);
    }
    connection_close(&endpoint->connection, reason);
}

int login_received(struct endpoint *endpoint, const struct client_response *response)
{
    const int status = response->reply.status;
    const bool has_user = endpoint->client->access->user[0] != '\0';
    /* Without a login, the answers to requests say best what is missing. */
    if (status == 0 || (status == KV_ERR_LOGIN && !has_user)) {
        endpoint->is_logging_in = false;
        /* A server that cannot check the login, such as a witness, replies with an empty name. */
        if (status != 0 || response->reply.data.size > 0) {
            text_copy(endpoint->client->user_name, sizeof endpoint->client->user_name,
                      status == 0 ? response->reply.data : slice_of(NULL, 0));
        }
    } else {
        refused(endpoint, status, response->error);
    }
    loop_mark(endpoint->client->loop, &endpoint->client->user);
    return 0;
}

/* The user `default` may have got this client's password only after the connection began. The next
 * request then succeeds on a new connection. Requests that are on their way first get their
 * answers. */
void login_was_missing(struct endpoint *endpoint)
{
    if (endpoint->client->access->password[0] != '\0' && list_empty(&endpoint->sent)) {
        connection_close(&endpoint->connection, "refuses the login");
    }
}
