#include "console/proxy/gate.h"

#include "base/fixed_text.h"
#include "base/secret.h"
#include "redis/state/resp/resp_client.h"

#include <inttypes.h>
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

enum { SECRET_SIZE_MIN = 32, HTTP_DEFAULT_PORT = 80 };

/* ---- the owner of a connection ---- */

/*
 * Finds out which user of this machine has opened a loopback connection.
 *
 * The kernel lists each end of a connection, with its addresses in hexadecimal:
 *
 *     sl  local_address rem_address   st tx_queue:rx_queue tr:when retrnsmt uid
 *     12: 0100007F:D431 0100007F:1BA8 01 00000000:00000000 00:00000000 00000000 1000
 *
 * In the table for IPv6, a mapped address ends with the same digits.
 */

enum { FIELD_SIZE = 64 };

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static bool has_own_socket(const char *path, const char *source, const char *destination)
{
    FILE *table = fopen(path, "re");
    char own[FIELD_SIZE];
    char line[512];
    bool is_found = false;
    (void)snprintf(own, sizeof own, "%u", geteuid());
    while (table != NULL && !is_found && fgets(line, sizeof line, table) != NULL) {
        char local[FIELD_SIZE];
        char remote[FIELD_SIZE];
        char state[FIELD_SIZE];
        char user[FIELD_SIZE];
        is_found =
            sscanf(line, "%*s %63s %63s %63s %*s %*s %*s %63s", local, remote, state, user) == 4 &&
            ends_with(local, source) && ends_with(remote, destination) &&
            strcmp(state, "01") == 0 && strcmp(user, own) == 0;
    }
    if (table != NULL) {
        (void)fclose(table);
    }
    return is_found;
}

/* Whether the connection from `peer`, an IPv4 address, to the local port is open, and belongs to
 * the user of this process. */
static bool socket_owner_is_self(const struct io_address *peer, uint16_t port)
{
    struct sockaddr_in address;
    char source[FIELD_SIZE];
    char destination[FIELD_SIZE];
    memcpy(&address, peer->bytes, sizeof address);
    (void)snprintf(source, sizeof source, "%08X:%04X", address.sin_addr.s_addr,
                   ntohs(address.sin_port));
    (void)snprintf(destination, sizeof destination, "%08X:%04X", htonl(INADDR_LOOPBACK), port);
    return has_own_socket("/proc/net/tcp", source, destination) ||
           has_own_socket("/proc/net/tcp6", source, destination);
}

/* ---- the gate ---- */

void gate_new_link(struct gate *gate, struct io *io, char *ret_link, size_t size)
{
    (void)snprintf(gate->token, sizeof gate->token, "%016" PRIx64 "%016" PRIx64, io_random(io),
                   io_random(io));
    gate->is_token_exposed = false;
    (void)snprintf(ret_link, size, "http://127.0.0.1:%u/#token=%s", gate->port, gate->token);
}

/* Another site can make its own name resolve to this machine, but it cannot have these names. */
static bool is_own_host(const struct gate *gate, struct slice host)
{
    static const char *const names[] = {"127.0.0.1", "localhost"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        char own[32];
        (void)snprintf(own, sizeof own, "%s:%u", names[i], gate->port);
        if (slice_is_word(host, own) ||
            (gate->port == HTTP_DEFAULT_PORT && slice_is_word(host, names[i]))) {
            return true;
        }
    }
    return false;
}

bool gate_is_own_site(const struct gate *gate, const struct http_request *request,
                      struct http_refusal *ret_refusal)
{
    if (!is_own_host(gate, request->host)) {
        return http_refuse(421, "unknown host name: open the link that kvapp console has printed",
                           ret_refusal);
    }
    char origin[64];
    (void)snprintf(origin, sizeof origin, "http://%.*s", SHOWN(request->host));
    if ((request->has_origin || request->is_post) &&
        !slice_equal(request->origin, slice_of_string(origin))) {
        return http_refuse(403, "the Origin header must be that of the console's page",
                           ret_refusal);
    }
    return true;
}

/* Returns false unless Kvapp-Login has this field, with the size of a secret. So an empty slot of
 * the gate matches nothing. */
static bool find_secret(const struct http_request *request, const char *name,
                        char ret_secret[GATE_SECRET_SIZE])
{
    struct buf value = {0};
    const bool is_found = request->is_by_script &&
                          http_query_find(request->browse_login, name, &value) &&
                          value.size >= SECRET_SIZE_MIN && value.size < GATE_SECRET_SIZE;
    text_copy_printable(ret_secret, GATE_SECRET_SIZE, buf_slice(&value));
    buf_done(&value);
    return is_found;
}

void gate_redeem(struct gate *gate, const struct http_request *request,
                 const struct io_address *sender)
{
    char token[GATE_SECRET_SIZE];
    char session[GATE_SECRET_SIZE];
    if (find_secret(request, "token", token) && find_secret(request, "session", session) &&
        secret_equal(slice_of_string(token), slice_of_string(gate->token)) &&
        (!gate->is_token_exposed || socket_owner_is_self(sender, gate->port))) {
        gate->token[0] = '\0';
        text_copy(gate->sessions[gate->session_count % GATE_SESSIONS_MAX], GATE_SECRET_SIZE,
                  slice_of_string(session));
        gate->session_count++;
    }
}

bool gate_admits(const struct gate *gate, const struct http_request *request,
                 struct http_refusal *ret_refusal)
{
    char session[GATE_SECRET_SIZE];
    if (find_secret(request, "session", session)) {
        for (size_t i = 0; i < GATE_SESSIONS_MAX; i++) {
            if (secret_equal(slice_of_string(session), slice_of_string(gate->sessions[i]))) {
                return true;
            }
        }
    }
    return http_refuse(
        403,
        "this browser has no valid session. Each link works only once: press Enter in "
        "the terminal of `kvapp console`, and open the new link",
        ret_refusal);
}
