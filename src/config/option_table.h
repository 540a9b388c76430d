/*
 * The table of options, whose rows are in server_options.h and tool_options.h. The library uses it
 * for struct kvapp_node_options, so nothing here prints, or reads files or the environment. That is
 * the job of the parser (options.h).
 */
#ifndef CONFIG_OPTION_TABLE_H
#define CONFIG_OPTION_TABLE_H

#include "base/bytes.h"

struct kvapp_node_options;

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
    OWNER_RESET_ADMIN = 1 << 30,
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
    OWNER_REWIND = 1 << 24,
    OWNER_UNDO = 1 << 25,
    OWNER_INIT = 1 << 26,
    OWNER_USER = 1 << 27, /* the client's user */
    OWNER_CONSOLE = 1 << 28,
    OWNER_SHARD = 1 << 29, /* the client's shard */
    OWNER_JOIN = 1U << 31,
    /* The subcommands that connect to a cluster. */
    OWNERS_CONNECTED = OWNER_CLIENT | OWNER_BENCH | OWNER_IMPORT | OWNER_EXPORT | OWNER_MIGRATE |
                       OWNER_UNDO | OWNER_CONSOLE,
    /* The subcommands that copy data, and have a list of losses (store/encoding/losses.h). */
    OWNERS_OF_COPIES = OWNER_MIGRATE | OWNER_IMPORT | OWNER_EXPORT,
    /* All commands of `kvapp client` that have their own options. */
    OWNERS_OF_COMMANDS = OWNER_CLIENT_CONFIG | OWNER_RANGE | OWNER_LIST | OWNER_MEMBER |
                         OWNER_BACKUP | OWNER_PUT | OWNER_PUT_IF | OWNER_TOP | OWNER_WATCH |
                         OWNER_QUARANTINE | OWNER_USER | OWNER_SHARD,
};

/* The sections of the server's help, in their order. */
enum option_group {
    GROUP_COMMON,
    GROUP_CLUSTER,
    GROUP_SECURITY,
    GROUP_MEMORY,
    GROUP_REDIS,
    GROUP_ETCD,
    GROUP_MONITORING,
    GROUP_STORAGE,
    GROUP_TIMING,
    OPTION_GROUPS,
};

#define OPTION(id, ...) OPTION_##id,
#define SERVER_OPTION OPTION
#define SHARED_OPTION OPTION
enum option_id {
#include "config/server_options.h"
#include "config/tool_options.h"
    OPTION_COUNT,
};
#undef OPTION
#undef SERVER_OPTION
#undef SHARED_OPTION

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
    enum option_group group; /* of a server's option */
    unsigned owners;         /* enum option_owner */
    unsigned gathered; /* commands (enum option_owner) for which each use of the option adds another
                          argument */
    enum option_id means; /* for a short form: the option that it sets */
    char letter;          /* such as v for -v; 0: none */
    bool is_list;         /* each use on the command line adds to a comma-separated list */
    bool at_run_time;     /* the option may change while a server runs */
    bool is_cluster_wide; /* a setting of store/records/settings.h, which checks the value,
                             too */
    bool tells_default;   /* The help text states the default, which varies by command. */
    const char *alone;    /* the value if none follows the option; NULL: it needs one */
    const char *off;      /* an extra valid value: "0", or a word for UINT64_MAX; NULL: none */
    /* Released clients accept only as many options as their server had, so CONFIG_LIST omits this
     * one. Newer clients ask with CONFIG_LIST_ALL. */
    bool is_new;
    struct {
        const char *name; /* NULL: src/server/process uses the value in another way */
        uint16_t offset;
        uint16_t size;
    } field; /* of struct kvapp_node_options that gets the value */
};

extern const struct option option_table[OPTION_COUNT];

/* Returns the option with this name, or NULL. */
const struct option *option_find(struct slice name);

/* Returns the position of `text` in "a|b|c", ignoring case, or -1. */
int option_choice_index(const char *choices, struct slice text);

/* Parses a number, a choice or a flag. Returns false if the option does not accept the text. */
bool option_parse(const struct option *option, struct slice text, uint64_t *ret_number);

/* ---- the fields of struct kvapp_node_options ---- */

/* Whether the option has a field, and that field is a number, a choice or a flag. */
bool option_has_number_field(const struct option *option);

/* Returns the value of a field that option_has_number_field accepts. */
uint64_t option_field_get(const struct option *option, const struct kvapp_node_options *fields);

/* Stores `number` in a number, choice or flag field, and the pointer `text` in any other field.
 * Does nothing if the option has no field. */
void option_field_set(const struct option *option, struct kvapp_node_options *fields,
                      uint64_t number, const char *text);

/* Checks a field that option_has_number_field accepts against the row's range or choices. Returns
 * 0, or KV_ERR_INVALID with a sentence that names the field in `error`. */
int option_field_check(const struct option *option, const struct kvapp_node_options *fields,
                       char *error, size_t error_size);

#endif
