#include "tools/backup/s3/settings.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/number.h"
#include "tools/common/line_input.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define FILE_VARIABLE "AWS_SHARED_CREDENTIALS_FILE"
#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

/* The file may have the same names in any case of letters, and without AWS_. */
static const struct {
    const char *name;
    enum s3_setting setting;
} variables[] = {
    {"AWS_ACCESS_KEY_ID", S3_KEY_ID},
    {"AWS_SECRET_ACCESS_KEY", S3_SECRET},
    {"AWS_SESSION_TOKEN", S3_TOKEN},
    {"AWS_REGION", S3_REGION},
    {"AWS_DEFAULT_REGION", S3_REGION},
    {"AWS_ENDPOINT_URL_S3", S3_ENDPOINT},
    {"AWS_ENDPOINT_URL", S3_ENDPOINT},
    {"AWS_CA_BUNDLE", S3_AUTHORITIES},
    {"AWS_S3_ADDRESSING_STYLE", S3_ADDRESSING_STYLE},
    {"AWS_ADDRESSING_STYLE", S3_ADDRESSING_STYLE},
};

enum { VARIABLES = sizeof variables / sizeof variables[0] };

/* ---- values ---- */

static struct slice trimmed(struct slice text)
{
    while (text.size > 0 && text.data[0] <= ' ') {
        text = slice_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && text.data[text.size - 1] <= ' ') {
        text.size--;
    }
    return text;
}

/* The first value of a setting counts. Secrets often end with a line break, and files that a shell
 * also reads have quotes: neither belongs to the value. */
static void offer(struct s3_settings *settings, enum s3_setting setting, struct slice text)
{
    text = trimmed(text);
    if (text.size >= 2 && (text.data[0] == '"' || text.data[0] == '\'') &&
        text.data[text.size - 1] == text.data[0]) {
        text = slice_of(text.data + 1, text.size - 2);
    }
    if (settings->values[setting] == NULL && text.size > 0) {
        settings->values[setting] = memory_new(1, text.size + 1);
        memcpy(settings->values[setting], text.data, text.size);
    }
}

static bool is_key(enum s3_setting setting)
{
    return setting <= S3_TOKEN;
}

/* ---- the file ---- */

static void read_assignment(struct s3_settings *settings, struct slice line, bool wants_keys)
{
    const struct slice export = slice_of_string("export ");
    const uint8_t *equals = memchr(line.data, '=', line.size);
    if (equals == NULL) {
        return;
    }
    const size_t skipped = slice_has_prefix(line, export) ? export.size : 0;
    const size_t before = (size_t)(equals - line.data);
    const struct slice name = trimmed(slice_of(line.data + skipped, before - skipped));
    for (size_t i = 0; i < VARIABLES; i++) {
        const size_t prefix = name.size == strlen(variables[i].name) ? 0 : strlen("AWS_");
        const char *wanted = variables[i].name + prefix;
        if (name.size == strlen(wanted) &&
            strncasecmp(wanted, (const char *)name.data, name.size) == 0 &&
            (wants_keys || !is_key(variables[i].setting))) {
            offer(settings, variables[i].setting, slice_of(equals + 1, line.size - before - 1));
        }
    }
}

static const char *profile_name(void)
{
    const char *chosen = getenv("AWS_PROFILE");
    return chosen != NULL && chosen[0] != '\0' ? chosen : "default";
}

/* Reads the profile's section, and the lines before the first section. The three keys belong
 * together, so the file's count only if no variable has one. */
static bool read_file(struct s3_settings *settings, const char *path, char *error,
                      size_t error_size)
{
    const bool wants_keys =
        settings->values[S3_KEY_ID] == NULL && settings->values[S3_SECRET] == NULL;
    struct line_input input = {.file = open(path, O_RDONLY | O_CLOEXEC)};
    if (input.file < 0) {
        /* The variable may have the content of the file by mistake. */
        return EXPLAINED(false, error, error_size,
                         "%.200s, which " FILE_VARIABLE " names, cannot be read: %s",
                         strpbrk(path, "=\n") == NULL ? path : "the file", strerror(errno));
    }
    bool is_in_profile = true;
    struct slice line;
    while (line_input_next(&input, &line)) {
        line = trimmed(line);
        if (line.size >= 2 && line.data[0] == '[') {
            const struct slice section = trimmed(slice_of(line.data + 1, line.size - 2));
            is_in_profile = slice_equal(section, slice_of_string(profile_name()));
        } else if (line.size > 0 && is_in_profile) {
            read_assignment(settings, line, wants_keys);
        }
    }
    const char *mistake = input.mistake;
    if (mistake != NULL) {
        (void)snprintf(error, error_size, "%s: %s", path, mistake);
    }
    (void)close(input.file);
    line_input_done(&input);
    return mistake == NULL;
}

/* ---- checks ---- */

static bool consists_of(const char *text, const char *allowed)
{
    return text[strspn(text, allowed)] == '\0';
}

/* Whether a header can have the text. */
static bool is_printable(const char *text)
{
    while (text != NULL && *text >= ' ' && *text <= '~') {
        text++;
    }
    return text == NULL || *text == '\0';
}

static bool has_style(const struct s3_settings *settings, const char *style)
{
    return strcasecmp(settings->values[S3_ADDRESSING_STYLE], style) == 0;
}

static bool check_values(const struct s3_settings *settings, const char *path, char *error,
                         size_t error_size)
{
    char *const *values = settings->values;
    if (values[S3_KEY_ID] == NULL || values[S3_SECRET] == NULL) {
        if (path == NULL || getenv("AWS_ACCESS_KEY_ID") != NULL) {
            return EXPLAINED(false, error, error_size,
                             "a bucket needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the "
                             "environment, or in a file that " FILE_VARIABLE " names");
        }
        return EXPLAINED(false, error, error_size,
                         "%s lacks aws_access_key_id or aws_secret_access_key in the section [%s]",
                         path, profile_name());
    }
    if (!is_printable(values[S3_KEY_ID]) || !is_printable(values[S3_TOKEN])) {
        return EXPLAINED(false, error, error_size,
                         "AWS_ACCESS_KEY_ID or AWS_SESSION_TOKEN contains a line break, a no-break "
                         "space or the like");
    }
    if (!has_style(settings, "auto") && !has_style(settings, "path") &&
        !has_style(settings, "virtual")) {
        return EXPLAINED(false, error, error_size,
                         "AWS_S3_ADDRESSING_STYLE must be auto, path or virtual");
    }
    return consists_of(values[S3_REGION], NAME_BYTES) ||
           EXPLAINED(false, error, error_size,
                     "AWS_REGION is not the name of a region, such as eu-central-1");
}

/* ---- the endpoint ---- */

/* Reads "host", "host:port", "[::1]" or "[::1]:port". */
static bool read_authority(struct s3_settings *settings, const char *text, size_t size)
{
    char *authority = settings->authority;
    if (size + sizeof ":443" > sizeof settings->authority) {
        return false;
    }
    (void)snprintf(authority, sizeof settings->authority, "%.*s", (int)size, text);
    const size_t bracket = authority[0] == '[' ? 1 : 0;
    const size_t host_size =
        strspn(authority + bracket, bracket == 1 ? "0123456789abcdefABCDEF:." : NAME_BYTES);
    if (host_size == 0 || (bracket == 1 && authority[1 + host_size] != ']')) {
        return false;
    }
    const size_t end = host_size + 2 * bracket;
    uint64_t port = settings->uses_tls ? 443 : 80;
    if (end < size &&
        (authority[end] != ':' ||
         !number_parse_digits(slice_of_string(authority + end + 1), &port) || port - 1 >= 65535)) {
        return false;
    }
    memcpy(settings->host, authority + bracket, host_size);
    settings->host[host_size] = '\0';
    (void)snprintf(settings->address, sizeof settings->address, "%.*s:%u", (int)end, authority,
                   (unsigned)port);
    if (port == (settings->uses_tls ? 443 : 80)) {
        authority[end] = '\0'; /* A proxy may drop such a port, and the signature covers it. */
    }
    return true;
}

bool s3_settings_try_virtual_host(struct s3_settings *settings)
{
    if (!settings->may_change_style || settings->authority[0] == '[') {
        return false;
    }
    char *slash = strrchr(settings->root, '/');
    char authority[ADDRESS_SIZE_MAX];
    const size_t size =
        (size_t)snprintf(authority, sizeof authority, "%s.%s", slash + 1, settings->authority);
    if (size + sizeof ":443" > sizeof authority) {
        return false;
    }
    *slash = '\0';
    settings->may_change_style = false;
    /* These hosts have no subdomains in the DNS, so only the Host header gets the name. */
    if (consists_of(settings->host, "0123456789.") || strcmp(settings->host, "localhost") == 0) {
        memcpy(settings->authority, authority, size + 1);
        return true;
    }
    return read_authority(settings, authority, size);
}

/* Amazon wants the bucket in the host name, unless a dot in it would not fit the certificate. Other
 * servers get it in the path, which needs no names in the DNS. */
static bool wants_virtual_host(const struct s3_settings *settings, const char *bucket)
{
    return has_style(settings, "virtual") ||
           (has_style(settings, "auto") && settings->values[S3_ENDPOINT] == NULL &&
            consists_of(bucket, "abcdefghijklmnopqrstuvwxyz0123456789-"));
}

/* Writes the URL of the bucket in path style. */
static void write_url(const struct s3_settings *settings, const char *bucket, struct buf *url)
{
    const char *endpoint = settings->values[S3_ENDPOINT];
    const char *region = settings->values[S3_REGION];
    const char *domain = strncmp(region, "cn-", 3) == 0 ? "amazonaws.com.cn" : "amazonaws.com";
    if (endpoint != NULL) {
        buf_print(url, "%s%s", strstr(endpoint, "://") == NULL ? "https://" : "", endpoint);
        if (url->data[url->size - 1] == '/' && url->data[url->size - 2] != '/') {
            url->size--;
        }
        buf_print(url, "/%s", bucket);
    } else {
        buf_print(url, "https://s3.%s.%s/%s", region, domain, bucket);
    }
    buf_put_u8(url, 0);
}

static bool find_bucket(struct s3_settings *settings, const char *bucket, char *error,
                        size_t error_size)
{
    if (bucket[0] == '\0' || !consists_of(bucket, NAME_BYTES)) {
        return EXPLAINED(
            false, error, error_size,
            "s3:// must be followed by the name of a bucket, as in s3://BUCKET/PREFIX; "
            "AWS_ENDPOINT_URL names the server, and the keys are variables, too");
    }
    struct buf text = {0};
    write_url(settings, bucket, &text);
    const char *url = (const char *)text.data;
    settings->uses_tls = strncasecmp(url, "https://", strlen("https://")) == 0;
    bool is_valid = settings->uses_tls || strncasecmp(url, "http://", strlen("http://")) == 0;
    if (is_valid) {
        const char *authority = strstr(url, "://") + strlen("://");
        const size_t size = strcspn(authority, "/");
        settings->root = memory_copy_string(authority + size);
        is_valid = read_authority(settings, authority, size) &&
                   consists_of(settings->root, NAME_BYTES "/");
    }
    buf_done(&text);
    if (!is_valid) {
        return EXPLAINED(false, error, error_size,
                         "AWS_ENDPOINT_URL is not like https://HOST or http://HOST:PORT");
    }
    settings->may_change_style = !has_style(settings, "path");
    return !wants_virtual_host(settings, bucket) || s3_settings_try_virtual_host(settings) ||
           EXPLAINED(false, error, error_size,
                     "the bucket's name cannot be part of this host name; set "
                     "AWS_S3_ADDRESSING_STYLE=path");
}

/* ---- the proxy ---- */

/* Returns the first of two variables that is not empty, or "". */
static const char *either_variable(const char *name, const char *other)
{
    const char *value = getenv(name);
    value = value != NULL && value[0] != '\0' ? value : getenv(other);
    return value != NULL ? value : "";
}

static bool find_proxy(struct s3_settings *settings, char *error, size_t error_size)
{
    const char *url = either_variable("HTTPS_PROXY", "https_proxy");
    struct proxy *proxy = &settings->proxy;
    const char *exceptions = either_variable("NO_PROXY", "no_proxy");
    if (!settings->uses_tls || url[0] == '\0' || proxy_init(proxy, url, exceptions)) {
        return true;
    }
    *proxy = (struct proxy){0};
    return proxy_is_exception(exceptions, settings->address) ||
           EXPLAINED(false, error, error_size,
                     "HTTPS_PROXY is not like http://HOST:PORT or http://USER:PASSWORD@HOST:PORT; "
                     "other kinds of proxies are not supported");
}

/* ---- all settings ---- */

bool s3_settings_init(struct s3_settings *settings, const char *bucket, char *error,
                      size_t error_size)
{
    *settings = (struct s3_settings){0};
    for (size_t i = 0; i < VARIABLES; i++) {
        const char *value = getenv(variables[i].name);
        offer(settings, variables[i].setting, slice_of_string(value == NULL ? "" : value));
    }
    const char *path = getenv(FILE_VARIABLE);
    path = path != NULL && path[0] != '\0' ? path : NULL;
    const bool is_read = path == NULL || read_file(settings, path, error, error_size);
    offer(settings, S3_REGION, slice_of_string("us-east-1"));
    offer(settings, S3_ADDRESSING_STYLE, slice_of_string("auto"));
    const bool is_valid = is_read && check_values(settings, path, error, error_size) &&
                          find_bucket(settings, bucket, error, error_size) &&
                          find_proxy(settings, error, error_size);
    if (!is_valid) {
        s3_settings_done(settings);
    }
    return is_valid;
}

void s3_settings_done(struct s3_settings *settings)
{
    for (size_t i = 0; i < S3_SETTING_COUNT; i++) {
        free(settings->values[i]);
    }
    free(settings->root);
}
