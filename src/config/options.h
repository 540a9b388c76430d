/*
 * The options of kvapp. One table describes each option: its name, type, range, default,
 * environment variable and help text, which subcommands have it, and whether it may change while a
 * server runs. The parser, the help and the error messages all use this table.
 *
 * The command line overrides the environment, the environment overrides the configuration file
 * (config_file.h), and that overrides the default. If an option is repeated on the command line,
 * the last value counts.
 */
#ifndef CONFIG_OPTIONS_H
#define CONFIG_OPTIONS_H

#include "base/bytes.h"
#include "kvapp/err.h"

#include <stdio.h>

enum { OPTIONS_ERROR_SIZE = 1024 }; /* the size of the buffer for an error message */

enum option_type {
    OPTION_U64,
    OPTION_MS,      /* milliseconds; or with a unit, such as 250ms, 60s, 5m and 2h */
    OPTION_BYTES,   /* a size; K, M and G after the number multiply by 1024, ... */
    OPTION_ADDRESS, /* host:port */
    OPTION_MEMBERS, /* a list of members (base/address_list.h) */
    OPTION_TEXT,
    OPTION_PATH,       /* of a file or directory */
    OPTION_ENUM,       /* one of `choices`; the option's number is the position in them */
    OPTION_FLAG,       /* takes no value */
    OPTION_SHORT_FORM, /* a flag that sets the option `means` to the value `choices` */
};

/* The subcommands and commands that have an option, as a set of bits. */
enum option_owner {
    OWNER_NOBODY = 0,
    OWNER_SERVER = 1 << 0,
    OWNER_CLIENT = 1 << 1,
    OWNER_BENCH = 1 << 2,
    OWNER_RANGE = 1 << 3,   /* the client's list, scan and delete-range */
    OWNER_LIST = 1 << 17,   /* the client's list and scan */
    OWNER_PROGRAM = 1 << 4, /* kvapp without a subcommand */
    OWNER_SIM = 1 << 5,
    OWNER_INSPECT = 1 << 6,
    OWNER_VERIFY = 1 << 7,
    OWNER_MEMBER = 1 << 8, /* the client's member */
    OWNER_BACKUP = 1 << 9, /* the client's backup */
    OWNER_RESTORE = 1 << 10,
    OWNER_RECOVER = 1 << 11,
    OWNER_PUT = 1 << 12,    /* the client's put */
    OWNER_PUT_IF = 1 << 13, /* the client's put-if */
    OWNER_CONFIG = 1 << 14,
    OWNER_CLIENT_CONFIG = 1 << 15, /* the client's config */
    OWNER_CERT = 1 << 16,
    OWNER_TOP = 1 << 18, /* the client's top */
    OWNER_IMPORT = 1 << 19,
    OWNER_EXPORT = 1 << 20,
    OWNER_WATCH = 1 << 21,      /* the client's watch */
    OWNER_QUARANTINE = 1 << 22, /* the client's quarantine */
    OWNER_MIGRATE = 1 << 23,
    /* All commands of `kvapp client` that have their own options. */
    OWNERS_OF_COMMANDS = OWNER_CLIENT_CONFIG | OWNER_RANGE | OWNER_LIST | OWNER_MEMBER |
                         OWNER_BACKUP | OWNER_PUT | OWNER_PUT_IF | OWNER_TOP | OWNER_WATCH |
                         OWNER_QUARANTINE,
};

enum option_id {
    OPTION_CONFIG,
    OPTION_NODE_ID,
    OPTION_BIND,
    OPTION_LISTEN,
    OPTION_CLUSTER,
    OPTION_JOIN,
    OPTION_REPLACE_LOST,
    OPTION_DATA_DIR,
    OPTION_TIMING_MODE,
    OPTION_FAST_MODE,
    OPTION_DEBUG_MODE,
    OPTION_DEMO_MODE,
    OPTION_EVENT_LOOP_DELAY,
    OPTION_HEARTBEAT_INTERVAL,
    OPTION_ELECTION_TIMEOUT_MIN,
    OPTION_ELECTION_TIMEOUT_MAX,
    OPTION_NETWORK_DELAY,
    OPTION_CLIENT_DELAY,
    OPTION_CLIENT_PORT_OFFSET,
    OPTION_IO,
    OPTION_NETWORK_THREADS,
    OPTION_COMMAND_TIME_LIMIT,
    OPTION_WATCHDOG,
    OPTION_READS,
    OPTION_SCRIPT_TIME_LIMIT,
    OPTION_REDIS_WRITES,
    OPTION_REDIS_MODE,
    OPTION_REDIS_ROLE,
    OPTION_REDIS_VERSION,
    OPTION_ENABLE_DEBUG_COMMAND,
    OPTION_CLIENTS_MAX,
    OPTION_CLIENT_TIMEOUT,
    OPTION_SEGMENT_SIZE,
    OPTION_CACHE_SIZE,
    OPTION_MEMORY_MAX,
    OPTION_MAXMEMORY,
    OPTION_MAXMEMORY_POLICY,
    OPTION_MAXMEMORY_SAMPLES,
    OPTION_LFU_LOG_FACTOR,
    OPTION_LFU_DECAY_TIME,
    OPTION_NOTIFY_KEYSPACE_EVENTS,
    OPTION_CHANGES_STREAM,
    OPTION_CHANGES_STREAM_LENGTH,
    OPTION_REQUIREPASS,
    OPTION_REQUIREPASS_FILE,
    OPTION_HOLD_FEATURE_LEVEL,
    OPTION_SNAPSHOT_ENTRIES,
    OPTION_SNAPSHOT_BYTES,
    OPTION_SNAPSHOT_RATE,
    OPTION_PRIORITY,
    OPTION_HTTP_HOST,
    OPTION_HTTP_PORT,
    OPTION_HTTP_URL,
    OPTION_HTTP_NAMES,
    OPTION_HTTP_BROWSE,
    OPTION_ETCD_PORT,
    OPTION_ETCD_PROGRESS_INTERVAL,
    OPTION_ETCD_HISTORY,
    OPTION_ETCD_HISTORY_PERCENT,
    OPTION_ETCD_MAX_TXN_OPS,
    OPTION_ETCD_MAX_REQUEST_BYTES,
    OPTION_ETCD_TOKEN_TTL,
    OPTION_TLS,
    OPTION_TLS_CERT,
    OPTION_TLS_KEY,
    OPTION_TLS_CA,
    OPTION_TLS_CLIENTS,
    OPTION_SLOWLOG_LOG_SLOWER_THAN,
    OPTION_SLOWLOG_MAX_LEN,
    OPTION_TRACKING_TABLE_MAX_KEYS,
    OPTION_REPL_BACKLOG_SIZE,
    OPTION_LATENCY_MONITOR_THRESHOLD,
    OPTION_AUDIT,
    OPTION_AUDIT_KEYS,
    OPTION_LOG_FORMAT,
    OPTION_LOG_LEVEL,
    OPTION_PROBE,
    OPTION_TIMEOUT,
    OPTION_JSON,
    OPTION_RAW,
    OPTION_STDIN,
    OPTION_FILE,
    OPTION_QUIET,
    OPTION_KEYSPACE,
    OPTION_LIMIT,
    OPTION_START,
    OPTION_END,
    OPTION_VALUES,
    OPTION_TTL,
    OPTION_IF_ABSENT,
    OPTION_DRY_RUN,
    OPTION_EVEN_IF_APPLIED,
    OPTION_FORCE,
    OPTION_EVERY,
    OPTION_KEEP,
    OPTION_ONCE,
    OPTION_LEARNER,
    OPTION_YES,
    OPTION_APPLY,
    OPTION_SKIP,
    OPTION_NEW_REVISION,
    OPTION_DIR,
    OPTION_USER,
    OPTION_PASSWORD_FILE,
    OPTION_REPLACE_KEYS,
    OPTION_SKIP_MODULES,
    OPTION_CHECK,
    OPTION_VERIFY,
    OPTION_CUT_OVER,
    OPTION_ONE_WAY,
    OPTION_ROLL_BACK,
    OPTION_SOURCE_USER,
    OPTION_SOURCE_PASSWORD_FILE,
    OPTION_SOURCE_TLS_CA,
    OPTION_SOURCE_TLS_CERT,
    OPTION_SOURCE_TLS_KEY,
    OPTION_PSYNC_COMMAND,
    OPTION_SCAN,
    OPTION_BACKUP,
    OPTION_TARGET,
    OPTION_DAYS,
    OPTION_NAMES,
    OPTION_CLIENTS,
    OPTION_REQUESTS,
    OPTION_KEY_SPACE,
    OPTION_VALUE_SIZE,
    OPTION_PIPELINE,
    OPTION_SEED,
    OPTION_SEEDS,
    OPTION_FOR,
    OPTION_NODES,
    OPTION_DURATION,
    OPTION_FAULTS,
    OPTION_BEYOND,
    OPTION_CRASH_POINT,
    OPTION_CRASH_POINTS,
    OPTION_TRACE,
    OPTION_JOBS,
    OPTION_SHRINK,
    OPTION_WATCH,
    OPTION_SCENE,
    OPTION_PORT,
    OPTION_ENTRIES,
    OPTION_FROM,
    OPTION_TO,
    OPTION_VERBOSE,
    OPTION_HELP,
    OPTION_VERSION,
    OPTION_COUNT,
};

/* The positions of the choices of --tls. */
enum option_tls { OPTION_TLS_OFF, OPTION_TLS_ALLOW, OPTION_TLS_REQUIRE };

/* The positions of the choices of --io. Those of --reads are enum kvapp_reads. */
enum option_io { OPTION_IO_AUTO, OPTION_IO_URING, OPTION_IO_PORTABLE };

/* One option. Its id (enum option_id) is its position in the table. */
struct option {
    const char *name;       /* without the dashes */
    const char *value_name; /* the placeholder in help, such as HOST:PORT; NULL for flags */
    uint64_t min;           /* the smallest valid number */
    uint64_t max;
    const char *initial;     /* the default, as a user would write it; NULL: none */
    const char *choices;     /* "a|b|c" */
    const char *environment; /* NULL: none */
    const char *help;        /* whole sentences */
    const char *other_help;  /* the help text for `other_owners`, in place of `help` */
    unsigned other_owners;
    enum option_type type;
    unsigned owners;   /* enum option_owner */
    unsigned gathered; /* commands (enum option_owner) for which each use of the option adds another
                          argument */
    enum option_id means; /* for a short form: the option that it sets */
    char letter;          /* such as v for -v; 0: none */
    bool at_run_time;     /* the option may change while a server runs */
    bool is_cluster_wide; /* a setting of state/commands/admin/settings.h, which checks the value,
                             too */
    bool tells_default;   /* The help texts name the default, since commands differ in it. */
    const char *alone;    /* the value if none follows the option; NULL: it needs one */
    const char *off;      /* valid besides the range: "0", or a text for UINT64_MAX; NULL: none */
    struct {
        uint16_t offset;
        uint16_t size; /* 0: src/server/process/server_options.c uses the value in another way */
    } field;           /* of struct kvapp_node_options that gets the value */
};

extern const struct option option_table[OPTION_COUNT];

struct subcommand {
    const char *name;
    const char *usage;   /* the arguments in "Usage: kvapp name [options] arguments" */
    const char *summary; /* a short phrase for the overview */
    const char *about;   /* the text of its help */
    enum option_owner owner;
    bool takes_arguments;
};

/* All subcommands. The last element has no name. */
extern const struct subcommand subcommand_table[];

/* Finds a subcommand by its name. Returns NULL if there is none. */
const struct subcommand *subcommand_find(struct slice name);

/* Where the value of an option comes from. Later ones override earlier ones. */
enum option_source {
    OPTION_NOT_GIVEN, /* the value is the default, if there is one */
    OPTION_FROM_FILE,
    OPTION_FROM_ENVIRONMENT,
    OPTION_FROM_COMMAND_LINE,
    OPTION_CHANGED, /* while the server was running */
};

struct option_value {
    enum option_source source;
    struct slice text; /* borrowed and followed by a zero byte; data is NULL without a value */
    uint64_t number;   /* the value of numbers, choices and flags */
};

struct option_text {
    struct option_text *next;
    char text[];
};

/* Texts that were made while options were read, and live as long as these. */
struct option_texts {
    struct option_text *kept;     /* copies of values, which the options own */
    struct option_text *warnings; /* whole sentences */
};

struct config_file;

struct options {
    const struct subcommand *subcommand; /* NULL if the first word is not a subcommand */
    struct option_value values[OPTION_COUNT];
    bool has_empty_variable[OPTION_COUNT]; /* which counts as not set */
    struct slice *arguments; /* all words that are not options, without the subcommand */
    size_t argument_count;
    struct config_file *file; /* NULL: none was named */
    struct option_texts texts;
    const char *found; /* a clause about the file that options_find_servers has found, or NULL */
};

/* Returns the value of an environment variable, or NULL. */
typedef const char *(*environment_fn)(void *context, const char *name);

/* Returns the first word that is not an option. Its data is NULL if there is none, or if an unknown
 * option comes before it: the next word may be that option's value. */
struct slice options_first_word(const struct slice *words, size_t count);

/* Returns the subcommand that the first word names, or NULL. */
const struct subcommand *options_subcommand(const struct slice *words, size_t count);

/*
 * Parses the command line without the program's name. The first word that is not an option is the
 * subcommand. Options may be anywhere before a word "--". A zero byte must follow each word.
 * Without a known subcommand, it returns 0 with `subcommand` NULL and sets only OPTION_HELP and
 * OPTION_VERSION.
 *
 * Returns 0, or KV_ERR_INVALID with a message for the user in `error`. After an error there is
 * nothing to release, and options_subcommand finds the subcommand.
 */
int options_parse(const struct slice *words, size_t count, environment_fn environment,
                  void *context, struct options *ret_options, char *error, size_t error_size);

/* Parses the words after a command in the shell. They may contain only options of `owner`, and the
 * environment is not used. */
int options_parse_words(enum option_owner owner, const struct slice *words, size_t count,
                        struct options *ret_options, char *error, size_t error_size);

void options_done(struct options *options);

/* Sets the options that neither the environment nor the command line has from `file`, and the rest
 * of them to their defaults. The file must stay in place. */
void options_use_file(struct options *options, const struct config_file *file);

/*
 * Lets a client that was not told where the cluster is take it from the configuration file of this
 * machine's service, if there is one. Sets options->found, for messages about servers that cannot
 * be reached.
 */
void options_find_servers(struct options *options, const char *path);

/* Checks what options say together, as options_parse does. */
int options_check_ports(const struct options *options, char *error, size_t error_size);

/* Whether the variable begins with KVAPP_, but no subcommand reads it. */
bool options_is_unknown_variable(struct slice name);

/* Returns the option of these owners that an unknown variable probably means, or NULL. */
const struct option *options_mistyped_variable(struct slice name, unsigned owners);

/*
 * Whether Kubernetes has set the variable for one of its services, and not a user for kvapp. For a
 * service named kvapp-http it sets KVAPP_HTTP_PORT=tcp://10.0.0.1:80, KVAPP_HTTP_SERVICE_HOST and
 * others in each container. None of them is an option.
 */
bool options_is_of_kubernetes(struct slice name, struct slice value);

static inline bool options_given(const struct options *options, enum option_id id)
{
    return options->values[id].source != OPTION_NOT_GIVEN;
}

/* Whether the option was given on the command line. */
static inline bool options_typed(const struct options *options, enum option_id id)
{
    return options->values[id].source == OPTION_FROM_COMMAND_LINE;
}

static inline uint64_t options_number(const struct options *options, enum option_id id)
{
    return options->values[id].number;
}

/* Returns the option's value as text, or NULL if it has none. */
static inline const char *options_string(const struct options *options, enum option_id id)
{
    return (const char *)options->values[id].text.data;
}

/* Returns the option with this name, or NULL. */
const struct option *option_find(struct slice name);

typedef bool (*option_filter_fn)(const struct option *option);

/* Returns the option of `owners` whose name is close to a mistyped one, or NULL. Without a filter,
 * all options count. */
const struct option *option_nearest(struct slice name, unsigned owners, option_filter_fn filter);

/*
 * Checks whether `text` is a valid value for the option. A flag accepts yes/no, true/false, on/off
 * and 1/0. Returns 0, or KV_ERR_INVALID with a message in `error` that begins with `name`.
 */
int option_check(const struct option *option, const char *name, struct slice text,
                 uint64_t *ret_number, char *error, size_t error_size);

/*
 * Reads a value as people write it (options_read.c), and checks it. Sets the text and the number of
 * *ret_value. The text is the given one, or belongs to `texts`, which also gets the warnings. Both
 * texts are followed by a zero byte. Returns the same as option_check.
 */
int option_read(const struct option *option, const char *name, struct slice text,
                struct option_texts *texts, struct option_value *ret_value, char *error,
                size_t error_size);

/* Whether a value of --http-host is a switch or has a port. The server then has no HTTP port, as in
 * version 0.2, instead of waiting for a host of this name. */
bool options_is_no_host(const char *text);

/* Adds a sentence to the warnings. */
__attribute__((format(printf, 2, 3))) void option_texts_warn(struct option_texts *texts,
                                                             const char *format, ...);
/* Returns a copy of the text, with a zero byte behind it. */
struct slice option_texts_keep(struct option_texts *texts, struct slice text);
void option_texts_done(struct option_texts *texts);

/* Returns the path with the user's home directory in place of a ~, $HOME or ${HOME} at its
 * beginning, or a copy. The caller frees it. */
char *option_path(const char *path);

/* ---- help (options_help.c) ---- */

/* Prints the list of subcommands. */
void options_print_overview(FILE *out);

/* Prints the first part of a subcommand's help, which ends before the options. */
void options_print_about(FILE *out, const struct subcommand *subcommand);

/* Prints the help of one subcommand. */
void options_print_help(FILE *out, const struct subcommand *subcommand);

/* Prints the options of `owner`. */
void options_print_list(FILE *out, enum option_owner owner);

/* Returns the explanation of an option for a subcommand or command. */
const char *option_help(const struct option *option, enum option_owner owner);

/* Writes the default, the range and the environment variable: "default 8M; 1M..64G; $KVAPP_...". */
void option_write_range(const struct option *option, char *out, size_t out_size);

/* Whether the words are a command of `kvapp client` that ends with the rules of a user, which may
 * begin with a dash: ACL SETUSER. The last rules may come from standard input. */
bool options_precede_rules(const struct slice *words, size_t count);

#endif
