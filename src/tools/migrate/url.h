/* The URL of a source: SCHEME://[USER[:PASSWORD]@]HOST[:PORT][,HOST[:PORT]]..., with %XX escapes in
 * the login. */
#ifndef TOOLS_MIGRATE_URL_H
#define TOOLS_MIGRATE_URL_H

#include "base/address_list.h"
#include "config/program/password.h"
#include "tools/connection/channel.h"

struct source_url {
    bool is_etcd;
    bool uses_tls;
    struct address_list servers;
    char address[ADDRESS_SIZE_MAX]; /* host:port of the first server */
    /* The URL without the login, for messages and links. */
    char shown[MEMBERS_MAX * ADDRESS_SIZE_MAX + 16];
    char user[PASSWORD_SIZE]; /* empty: none */
    char password[PASSWORD_SIZE];
};

/* Returns NULL on success, or an error message. The message never quotes the URL, which may have a
 * password. */
const char *source_url_parse(const char *text, struct source_url *ret_url);

/* Also takes the login from the options and the environment. Returns false with a message. */
bool source_url_read(const struct options *options, const char *text, struct source_url *url,
                     char *error, size_t error_size);

/* Creates the context for the --source-tls options, unless the URL is for plain TCP. Returns false
 * with a message. */
bool source_url_open_tls(const struct options *options, const struct source_url *url, struct io *io,
                         char *error, size_t error_size, struct io_tls **ret_tls);

/* Returns a closed channel that borrows the URL's login. */
struct channel source_url_channel(const struct source_url *url, struct io *io,
                                  const struct io_tls *tls, uint32_t timeout_ms);

#endif
