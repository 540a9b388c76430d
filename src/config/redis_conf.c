#include "config/redis_conf.h"

#include "base/escape.h"
#include "base/number.h"
#include "config/config_file.h"
#include "config/config_text.h"
#include "config/lookalike.h"
#include "config/options_internal.h"

#include <inttypes.h>

enum {
    VALUE_SHOWN_MAX = 100,
    NAME_SHOWN_MAX = 40,
    OTHERS_SHOWN_MAX = 5,
    REDIS_PORT = 6379,
    CLIENT_PORT_OFFSET = 1000,
};

static const char durable[] =
    "every acknowledged write is on disk, and `kvapp import` loads an RDB "
    "file";
static const char replicated[] = "the cluster option lists all servers, which elect their leader";
static const char users[] = "`kvapp client acl setuser` stores users and their permissions";
static const char foreground[] = "the server runs in the foreground and logs to standard error";
static const char ports[] =
    "clients connect to the bind port plus 1000, so 127.0.0.1:5379 serves them at 6379";

/* Directives that have another name in kvapp, or no option at all. */
static const struct directive {
    const char *names; /* "a|b" */
    const char *option;
    const char *unit;    /* follows the value */
    const char *values;  /* "a|b", which become the words at the same places in `becomes` */
    const char *becomes; /* "x y" */
    const char *advice;  /* if there is no option */
} directives[] = {
    {"dir", .option = "data-dir"},
    {"maxclients", .option = "clients-max"},
    {"timeout", .option = "client-timeout", .unit = "s"},
    {"io-threads", .option = "network-threads"},
    {"loglevel", .option = "log-level", .values = "debug|verbose|notice|warning|nothing",
     .becomes = "debug debug info warn error"},
    {"tls-cert-file", .option = "tls-cert"},
    {"tls-key-file", .option = "tls-key"},
    {"tls-ca-cert-file", .option = "tls-ca"},
    {"tls-auth-clients", .option = "tls-clients", .values = "yes|no|optional",
     .becomes = "required ignored optional"},
    {"port|tls-port", .advice = ports},
    {"save|appendonly|appendfsync|dbfilename|appendfilename", .advice = durable},
    {"replicaof|slaveof|cluster-enabled|masterauth", .advice = replicated},
    {"user|aclfile|rename-command", .advice = users},
    {"daemonize|supervised|pidfile|logfile", .advice = foreground},
    {"databases", .advice = "there are always 16 databases"},
    {"include", .advice = "run `kvapp config check` on the included file, too"},
};

enum { DIRECTIVES = sizeof directives / sizeof directives[0] };

/* ---- lines ---- */

struct redis_line {
    struct slice name;
    struct slice value;
    const struct directive *directive; /* NULL: the table has none with this name */
    const struct option *option;       /* the equivalent, or NULL */
};

static const struct directive *find_directive(struct slice name)
{
    for (size_t i = 0; i < DIRECTIVES; i++) {
        if (option_choice_index(directives[i].names, name) >= 0) {
            return &directives[i];
        }
    }
    return NULL;
}

/* Takes the first word off a text without spaces around it. */
static struct slice take_word(struct slice *text)
{
    size_t size = 0;
    while (size < text->size && text->data[size] > ' ') {
        size++;
    }
    const struct slice word = slice_of(text->data, size);
    *text = lookalike_trim(slice_of(text->data + size, text->size - size));
    return word;
}

/* Returns false unless the line has the form "name value". */
static bool read_line(struct slice text, struct redis_line *ret_line)
{
    struct redis_line line = {.value = lookalike_trim(text)};
    if (line.value.size == 0 || line.value.data[0] == '#' || line.value.data[0] == ';') {
        return false;
    }
    line.name = take_word(&line.value);
    if (line.name.size == 0 || line.value.size == 0 || line.value.data[0] == '=' ||
        memchr(line.name.data, '=', line.name.size) != NULL || slice_is_word(line.name, "export")) {
        return false;
    }
    line.directive = find_directive(line.name);
    if (line.directive == NULL) {
        const struct option *same = config_file_option(line.name);
        line.option = same != NULL && config_file_has(same) ? same : NULL;
    } else if (line.directive->option != NULL) {
        line.option = option_find(slice_of_string(line.directive->option));
    }
    *ret_line = line;
    return true;
}

static void put_shown(struct slice text, size_t size_max, struct buf *out)
{
    const size_t size = (size_t)secret_shown(text);
    escape_text(slice_of(text.data, size < size_max ? size : size_max), out);
}

/* Appends "option = value". */
static void put_equivalent(const struct redis_line *line, struct buf *out)
{
    const struct directive *directive = line->directive;
    struct slice value = line->value;
    uint64_t threads = 0;
    buf_print(out, "%s = ", line->option->name);
    if (line->option == &option_table[OPTION_REQUIREPASS]) {
        buf_print(out, "PASSWORD");
        return;
    }
    if (directive != NULL && line->option == &option_table[OPTION_NETWORK_THREADS] &&
        number_parse_digits(value, &threads) && threads > 0) {
        buf_print(out, "%" PRIu64, threads - 1); /* Redis counts its main thread. */
        return;
    }
    if (directive != NULL && directive->values != NULL) {
        const char *words = directive->becomes;
        for (int place = option_choice_index(directive->values, value); place >= 0; place--) {
            (void)slice_next_word(&words, &value);
        }
    }
    const bool is_quoted =
        value.size > 1 && value.data[0] == '"' && value.data[value.size - 1] == '"';
    buf_print(out, "%s", is_quoted ? "\"" : "");
    put_shown(is_quoted ? slice_of(value.data + 1, value.size - 2) : value, VALUE_SHOWN_MAX, out);
    buf_print(out, "%s%s", is_quoted ? "\"" : "",
              directive != NULL && directive->unit != NULL ? directive->unit : "");
}

/* Whether the line is Redis's `bind`, which has hosts without a port. */
static bool has_hosts(const struct redis_line *line)
{
    struct slice rest = line->value;
    const struct slice first = take_word(&rest);
    const uint8_t *colon = first.size == 0 ? NULL : memchr(first.data, ':', first.size);
    const bool has_port =
        colon != NULL && (first.data[0] == '[' || colon == memrchr(first.data, ':', first.size));
    return line->option == &option_table[OPTION_BIND] && !has_port;
}

bool redis_conf_explain(struct slice name, const char *dashes, char ret_clause[REDIS_CLAUSE_SIZE])
{
    const struct directive *directive = find_directive(name);
    if (directive == NULL) {
        return false;
    }
    const bool has_option = directive->option != NULL;
    (void)snprintf(ret_clause, REDIS_CLAUSE_SIZE, "%s%.*s is a Redis directive: %s%s%s", dashes,
                   (int)name.size, (const char *)name.data, has_option ? "use " : "",
                   has_option ? dashes : "", has_option ? directive->option : directive->advice);
    return true;
}

bool redis_conf_explain_line(struct slice text, char ret_clause[REDIS_CLAUSE_SIZE])
{
    struct redis_line line;
    if (!read_line(text, &line)) {
        return false;
    }
    if (line.option == NULL || has_hosts(&line)) {
        return redis_conf_explain(line.name, "", ret_clause);
    }
    struct buf equivalent = {0};
    put_equivalent(&line, &equivalent);
    (void)snprintf(ret_clause, REDIS_CLAUSE_SIZE, "missing \"=\": write \"%.*s\"",
                   (int)equivalent.size, (const char *)equivalent.data);
    buf_done(&equivalent);
    return true;
}

/* ---- whole files ---- */

struct translation {
    struct redis_line lines[OPTION_COUNT]; /* the last one for each option, as in Redis */
    struct slice host;                     /* the first one of `bind`; empty: there is none */
    uint64_t port;                         /* 0: there is none */
    struct slice advised[DIRECTIVES];      /* the first name in the file for each advice */
    struct buf others;                     /* the first names without an equivalent */
    size_t other_count;
    bool is_recognized;
};

static void add_line(struct translation *translation, const struct redis_line *line)
{
    uint64_t port = 0;
    translation->is_recognized |= line->directive != NULL || line->option != NULL;
    if (has_hosts(line)) {
        struct slice hosts = line->value;
        translation->host = take_word(&hosts);
    } else if (line->option != NULL) {
        translation->lines[line->option - option_table] = *line;
    } else if (line->directive == NULL) {
        if (translation->other_count++ < OTHERS_SHOWN_MAX) {
            buf_print(&translation->others, "%s", translation->others.size == 0 ? "" : ", ");
            put_shown(line->name, NAME_SHOWN_MAX, &translation->others);
        }
    } else if (line->directive->advice == ports && number_parse_digits(line->value, &port) &&
               (port == 0 || port > CLIENT_PORT_OFFSET)) {
        translation->port = port == 0 ? translation->port : port;
    } else if (translation->advised[line->directive - directives].size == 0) {
        translation->advised[line->directive - directives] = line->name;
    }
}

static void put_address(const struct translation *translation, struct buf *out)
{
    const uint64_t port = translation->port == 0 ? REDIS_PORT : translation->port;
    struct slice host = translation->host;
    if (host.size > 1 && host.data[0] == '-') {
        host = slice_of(host.data + 1, host.size - 1); /* Redis's mark for an optional address */
    }
    const bool is_ipv6 = host.size > 0 && memchr(host.data, ':', host.size) != NULL;
    const bool is_any = host.size > 0 && option_choice_index("*|0.0.0.0|::|::*", host) >= 0;
    if (is_any) {
        buf_print(out, "\n    listen = %s:%" PRIu64, is_ipv6 ? "[::]" : "0.0.0.0",
                  port - CLIENT_PORT_OFFSET);
    }
    const bool has_brackets = is_ipv6 && !is_any;
    buf_print(out, "\n    bind = %s", has_brackets ? "[" : "");
    put_shown(is_any || host.size == 0 ? slice_of_string("127.0.0.1") : host, VALUE_SHOWN_MAX, out);
    buf_print(out, "%s:%" PRIu64 "   # for the other servers; clients connect to port %" PRIu64,
              has_brackets ? "]" : "", port - CLIENT_PORT_OFFSET, port);
}

static void put_translation(const struct translation *translation, struct buf *out)
{
    buf_print(out, "this file looks like a redis.conf; the equivalent lines for kvapp are:");
    if (translation->host.size > 0 || translation->port != 0) {
        put_address(translation, out);
    }
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (translation->lines[i].option != NULL) {
            buf_print(out, "\n    ");
            put_equivalent(&translation->lines[i], out);
        }
    }
    for (size_t i = 0; i < DIRECTIVES; i++) {
        const struct slice name = translation->advised[i];
        if (name.size > 0 && directives[i].advice != NULL) {
            buf_print(out, "\n    # %.*s: %s", (int)name.size, (const char *)name.data,
                      directives[i].advice);
        }
    }
    if (translation->other_count > 0) {
        buf_print(out, "\n    # no equivalent: ");
        buf_append_slice(out, buf_slice(&translation->others));
    }
    if (translation->other_count > OTHERS_SHOWN_MAX) {
        buf_print(out, " and %zu more", translation->other_count - OTHERS_SHOWN_MAX);
    }
    buf_put_u8(out, 0);
}

bool redis_conf_translate(struct slice text, struct buf *out)
{
    struct translation translation = {.port = 0};
    struct config_text lines = config_text_of(text);
    struct config_line line;
    bool has_own_line = false;
    while (config_text_next(&lines, &line) && !has_own_line) {
        struct redis_line redis;
        if (read_line(line.whole, &redis)) {
            add_line(&translation, &redis);
        } else {
            has_own_line = line.name.size > 0;
        }
    }
    const bool is_redis = translation.is_recognized && !has_own_line;
    if (is_redis) {
        put_translation(&translation, out);
    }
    buf_done(&translation.others);
    return is_redis;
}
