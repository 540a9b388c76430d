#include "tools/migrate/url.h"

#include "base/fixed_text.h"

#include <ctype.h>
#include <stdlib.h>

static const struct scheme {
    const char *prefix;
    const char *port;
    bool is_etcd;
    bool uses_tls;
} schemes[] = {
    {"redis://", ":6379", false, false},  {"rediss://", ":6379", false, true},
    {"valkey://", ":6379", false, false}, {"valkeys://", ":6379", false, true},
    {"etcd://", ":2379", true, false},    {"etcds://", ":2379", true, true},
};

static const struct scheme *find_scheme(const char *text)
{
    for (size_t i = 0; i < sizeof schemes / sizeof schemes[0]; i++) {
        if (strncmp(text, schemes[i].prefix, strlen(schemes[i].prefix)) == 0) {
            return &schemes[i];
        }
    }
    return NULL;
}

static bool unescape(const char *at, const char *end, char out[PASSWORD_SIZE])
{
    size_t size = 0;
    for (; at < end && size < PASSWORD_SIZE - 1; at++) {
        out[size] = *at;
        if (*at == '%') {
            if (end - at < 3 || !isxdigit((uint8_t)at[1]) || !isxdigit((uint8_t)at[2])) {
                return false;
            }
            const char digits[] = {at[1], at[2], '\0'};
            out[size] = (char)strtoul(digits, NULL, 16);
            at += 2;
        }
        size++;
    }
    out[size] = '\0';
    return at == end && strlen(out) == size;
}

static bool parse_login(const char *at, const char *end, struct source_url *url)
{
    const char *colon = memchr(at, ':', (size_t)(end - at));
    return unescape(at, colon == NULL ? end : colon, url->user) &&
           (colon == NULL || unescape(colon + 1, end, url->password));
}

static bool add_server(const char *host, size_t size, const char *default_port,
                       struct address_list *servers)
{
    const bool has_port = size > 0 && host[size - 1] != ']' && memchr(host, ':', size) != NULL;
    char text[ADDRESS_SIZE_MAX];
    const int written =
        snprintf(text, sizeof text, "%.*s%s", (int)size, host, has_port ? "" : default_port);
    struct listed_member server = {.id = servers->count + 1};
    if (size == 0 || (size_t)written >= sizeof text ||
        address_add_port(text, 0, server.address) != 0) {
        return false;
    }
    if (address_list_find_address(servers, server.address) == NULL) {
        servers->at[servers->count++] = server;
    }
    return true;
}

static void show(const struct scheme *scheme, struct source_url *url)
{
    size_t size = 0;
    for (size_t i = 0; i < url->servers.count; i++) {
        size += (size_t)snprintf(url->shown + size, sizeof url->shown - size, "%s%s",
                                 i == 0 ? scheme->prefix : ",", url->servers.at[i].address);
    }
}

const char *source_url_parse(const char *text, struct source_url *ret_url)
{
    const struct scheme *scheme = find_scheme(text);
    if (scheme == NULL) {
        return "the URL must start with redis://, rediss://, etcd:// or etcds://";
    }
    struct source_url url = {.is_etcd = scheme->is_etcd, .uses_tls = scheme->uses_tls};
    const char *host = text + strlen(scheme->prefix);
    const char *login_end = strrchr(host, '@');
    if (login_end != NULL && !parse_login(host, login_end, &url)) {
        return "the URL's user or password is too long or has an invalid escape; write % as %25";
    }
    host = login_end == NULL ? host : login_end + 1;
    const size_t size = strcspn(host, "/?#");
    if (host[size] != '\0' && strcmp(host + size, "/") != 0) {
        return "the URL must end after the port, because all databases are migrated";
    }
    for (const char *end = host + size; host <= end; host += strcspn(host, ",/") + 1) {
        if (url.servers.count == MEMBERS_MAX) {
            return "the URL may list at most nine servers";
        }
        if (!add_server(host, strcspn(host, ",/"), scheme->port, &url.servers)) {
            return "the URL needs a host and a valid port, as in redis://old:6379";
        }
    }
    memcpy(url.address, url.servers.at[0].address, sizeof url.address);
    show(scheme, &url);
    *ret_url = url;
    return NULL;
}

bool source_url_read(const struct options *options, const char *text, struct source_url *url,
                     char *error, size_t error_size)
{
    const char *problem = source_url_parse(text, url);
    if (problem != NULL) {
        return EXPLAINED(false, error, error_size, "%s", problem);
    }
    const char *user = options_string(options, OPTION_SOURCE_USER);
    const char *password = getenv("KVAPP_SOURCE_PASSWORD");
    const char *path = options_string(options, OPTION_SOURCE_PASSWORD_FILE);
    if (url->user[0] == '\0' && user != NULL) {
        (void)snprintf(url->user, sizeof url->user, "%s", user);
    }
    if (url->password[0] == '\0' && password != NULL) {
        /* Released versions use it verbatim, so a line break only gets a warning. */
        (void)snprintf(url->password, sizeof url->password, "%s", password);
    }
    if (path != NULL &&
        !password_read_file("source-password-file", path, url->password, error, error_size)) {
        return false;
    }
    password_warn("the source's login", url->password);
    return true;
}

bool source_url_open_tls(const struct options *options, const struct source_url *url, struct io *io,
                         char *error, size_t error_size, struct io_tls **ret_tls)
{
    const struct io_tls_options files = {
        .certificate = options_string(options, OPTION_SOURCE_TLS_CERT),
        .key = options_string(options, OPTION_SOURCE_TLS_KEY),
        .authorities = options_string(options, OPTION_SOURCE_TLS_CA),
    };
    if (!url->uses_tls) {
        return (files.certificate == NULL && files.authorities == NULL) ||
               EXPLAINED(false, error, error_size,
                         "the --source-tls options need a rediss:// or etcds:// URL");
    }
    return io_tls_new(io, &files, error, error_size, ret_tls) == 0;
}

struct channel source_url_channel(const struct source_url *url, struct io *io,
                                  const struct io_tls *tls, uint32_t timeout_ms)
{
    return (struct channel){.io = io,
                            .tls = tls,
                            .user = url->user,
                            .password = url->password,
                            .timeout_ms = timeout_ms};
}
