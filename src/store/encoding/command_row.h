/*
 * A row describes a command completely: its metadata for clients, how it is logged, and the
 * function that executes it. The row and its function are in the same file, that of the value type
 * which the command works on.
 *
 * The log and the native protocol name a command either by the number of its row (call.h) or by an
 * operation, whose rows are in operation_rows.c. command_row returns the row in both cases, so
 * other modules ask for a property and not for an operation.
 */
#ifndef STORE_ENCODING_COMMAND_ROW_H
#define STORE_ENCODING_COMMAND_ROW_H

#include "base/server_function.h"
#include "store/encoding/command.h"

struct emitter;
struct executed_write;
struct redis_handler;
struct rendering;
struct store;
struct translation;

/* COMMAND INFO shows the flags up to ROW_BLOCKING, under their names in Redis. */
enum command_row_flag {
    ROW_WRITES = 1 << 0, /* "write" */
    ROW_READS = 1 << 1,  /* "readonly" */
    /* the command may need space, so it is rejected when memory or disk are full */
    ROW_DENYOOM = 1 << 2,
    ROW_FAST = 1 << 3,
    ROW_LOADING = 1 << 4,
    ROW_STALE = 1 << 5,
    ROW_NOSCRIPT = 1 << 6,
    ROW_ADMIN = 1 << 7,
    ROW_NO_MULTI = 1 << 8,
    ROW_NO_AUTH = 1 << 9,
    ROW_MOVABLE_KEYS = 1 << 10,
    ROW_PUBSUB = 1 << 11,
    ROW_SKIP_SLOWLOG = 1 << 12,
    ROW_ALLOW_BUSY = 1 << 13,
    ROW_NO_MANDATORY_KEYS = 1 << 14,
    ROW_SKIP_MONITOR = 1 << 15,
    ROW_BLOCKING = 1 << 16, /* the command may wait for an element: cluster/waits/waits.h */

    /* Clients do not see the following flags. */
    /* the command may become more calls than one log entry has room for */
    ROW_MAY_BE_LARGE = 1 << 17,
    /* the reply depends on earlier requests, so those get their replies first. An internal call
     * with this flag is the first entry that a turn applies. */
    ROW_BEGINS_BATCH = 1 << 18,
    /* an argument has library source code, which is logged with the list of its functions */
    ROW_HAS_LIBRARY = 1 << 19,
    /* an argument is the cursor of a SCAN, which this server resolves to a position among its
     * keys */
    ROW_HAS_CURSOR = 1 << 21,
    ROW_MAY_RETURN = 1 << 20, /* With the option GET, the command also reads its key. */
    /* the command changes settings of the server, which the connection's next request must see */
    ROW_CHANGES_SETTINGS = 1 << 22,
    ROW_HAS_RULES = 1 << 23, /* the arguments are the rules of a user, perhaps with passwords */
    ROW_CONTAINER = 1 << 24, /* the command only has subcommands, and HELP */
    /* the server chooses a random number before the command is executed */
    ROW_USES_RANDOM = 1 << 25,
    ROW_SCANS_KEYS = 1 << 26, /* the command looks at every key, so it gets a batch of its own */
    /* scripts cannot use the command: revisions are known only when a script is logged */
    ROW_SHOWS_REVISION = 1 << 27,
    /* the server adds the cluster time to the read, which has no log entry to take it from */
    ROW_USES_TIME = 1 << 28,
    ROW_STORES = 1 << 29, /* the option STORE or STOREDIST names another key */
    ROW_CHANGES_USERS = 1 << 30,
    /* Write further flags as UINT64_C(1) << n. */
};

/* Properties of a command for the server and its tools. Clients do not see them. */
enum command_trait {
    IS_RANGE = 1 << 0,
    MAY_WAKE = 1 << 1,        /* It may wake blocked clients. Writes to strings never do. */
    IS_OF_SESSION = 1 << 2,   /* It is about a session, and not about keys. */
    HAS_POSITION = 1 << 3,    /* Its key is only the position at which it starts. */
    IS_TRIVIAL = 1 << 4,      /* It spends no work, and grows the state by no more than its size. */
    IS_HEAVY = 1 << 5,        /* Its work or growth may be out of all proportion to its size. */
    READS_VALUES = 1 << 6,    /* It is a read that returns the bytes of strings. */
    DELETES_UNNAMED = 1 << 7, /* It may delete keys that it does not name. */
    CHANGES_UPLOAD = 1 << 8,  /* It changes the upload whose id is in `last`, and no key. */
    RUNS_UPLOAD = 1 << 9,     /* It executes the commands in the upload that its value refers to. */
    /* Its work grows with the stored data, so a migration puts only a few into one transaction. */
    IS_COSTLY = 1 << 10,
    ADDS_ENTRY = 1 << 11, /* Its last arguments are the fields of a stream entry. */
    /* It runs when memory is full, so that queues can drain, but it adds pending entries. */
    DELIVERS_ENTRIES = 1 << 12,
    MAY_OVERFLOW = 1 << 13,    /* It may find its reply too large after it has changed something. */
    LIMITS_OWN_WORK = 1 << 14, /* Its work is limited even in a JOIN without a budget. */
    /* Its reply has another form in RESP3, so the call has the version: see is_resp3. */
    USES_PROTOCOL = 1 << 15,
    /* It reads a search index, which each server derives, so it never runs in a log entry. */
    READS_INDEX = 1 << 16,
    /* It does not name its keys, so it checks the user's permissions itself. */
    USES_USER = 1 << 17,
    APPENDS_ARGUMENTS = 1 << 18, /* It adds its arguments to an end of a list, without lookups. */
    /* It names keys or elements to remove or expire, so undo respects it even if it has found
     * none. A pop, a move or a range of elements names none. */
    IS_REMOVAL = 1 << 19,
    /* With arguments besides its key, it may remove elements from all over a tree. */
    REMOVES_SCATTERED = 1 << 20,
    /* With READS_INDEX: it needs only the definition of the index, and changes a cursor. */
    READS_CURSOR = 1 << 21,
    TAKES_PARTIAL_INDEX = 1 << 22, /* With READS_INDEX: it also works while the index is built. */
};

typedef void operation_function(struct store *store, const struct command *command,
                                struct reply *reply);

/* Emits the commands that repeat a write on a replica: types/effects/verbatim.h. */
typedef void verbatim_function(struct emitter *out, const struct executed_write *write);

/*
 * Reads the arguments, which have the right number and sizes, and executes the command. Writes the
 * result to store->page, with the functions of store/encoding/reply_value.h. To reject the command,
 * sets reply->status to an error and changes no key.
 */
typedef void execute_function(struct store *store, struct reader *arguments, struct reply *reply);

/* How a command states times, as arguments or in its reply. */
enum time_form {
    TIME_SECONDS = 1 << 0,  /* in seconds, not in milliseconds */
    TIME_ABSOLUTE = 1 << 1, /* counted from 1970, not from now */
};

/* Which arguments are keys. The command's name has place 0. */
struct fixed_keys {
    int first; /* 0: no keys */
    int last;  /* negative: counted from the end */
    int step;
};

/* Which arguments are elements, starting at the place `elements.first`. */
enum element_layout {
    ELEMENTS_ALL,
    ELEMENTS_IN_PAIRS,     /* the values in the trailing field-value pairs */
    ELEMENTS_AFTER_FIELDS, /* the values in "FIELDS count {field value}..." */
    ELEMENTS_IN_TRIPLES,   /* the values in "{key path value}..." */
};

struct command_row {
    char name[40];  /* in lower case; a subcommand has a name like "client|list" */
    int arity;      /* number of arguments, the name included; negative: at least that many */
    uint64_t flags; /* enum command_row_flag */
    struct fixed_keys keys; /* only if they do not follow from the syntax: command_row_fixed_keys */
    uint8_t key_count_at; /* place of the argument that says how many keys follow it; 0: none does.
                             The command then has ROW_MOVABLE_KEYS. */
    bool counts_pairs;    /* Each of these keys is followed by a value. */
    uint8_t value_at;     /* place of a string's value, which may be large; 0: there is none. If the
                             keys have the step 2, each has such a value. */
    struct {
        uint8_t first;     /* place; 0: no argument is an element that may be large */
        uint8_t layout;    /* enum element_layout */
        bool are_returned; /* The command may be logged, and returns or copies stored elements. */
    } elements;            /* store/large_values/large_elements.h */
    uint8_t waits_for; /* ROW_BLOCKING: the type (enum value_type) of the keys that it waits for */
    struct {
        const char *word; /* keys are the first half of the arguments after this word; or NULL */
        uint8_t from;     /* the first place where the word may appear */
    } keys_behind;        /* The command then has ROW_MOVABLE_KEYS. */
    /*
     * What the command does with its first key, and with all others, in the words of COMMAND INFO.
     * The first word is about the key, and the others are about its value:
     *
     *     RO reads │ RW changes │ OW replaces │ RM removes
     *     access: returns or copies some of the value │ update │ insert │ delete
     *
     * ACL key permissions follow from the words about the value. NULL: "RO access" if the command
     * only reads, else "RW access update".
     */
    const char *key_uses[2];
    /* With IS_REMOVAL: whether these arguments name what it removes. NULL: they always do. */
    bool (*names_removal)(struct reader arguments);
    const char *group;
    const char *since;
    const char *complexity;
    const char *summary;
    const char *syntax; /* "key [NX | XX]"; NULL: no arguments */
    const char *event;  /* of its writes, for keyspace notifications; NULL: the command's name */
    /* The ACL categories follow from the flags and the group (access_categories). If set, this
     * replaces the group's category: "keyspace dangerous". */
    const char *categories;

    /*
     * The next four fields are for calls (call.h). Log entries name the command by `number`, so a
     * number is never reused. Its hundreds identify the file with the row: see
     * store/commands/call_numbers.h.
     */
    uint16_t number;
    uint8_t level; /* the feature level that the command needs; 0: at most LEVEL_FLOOR */
    execute_function *execute;
    /*
     * Old log entries must keep their effect, even if that was an error or a bug. So a call that
     * gains options or changes its result gets a second number, which `execute` detects by
     * store->is_newer. call_number chooses between the two.
     */
    struct {
        uint16_t number; /* 0: the call has only one */
        uint8_t level;   /* from which it is the default; 0: also for native clients */
        bool (*is_needed)(struct reader arguments); /* whether they need it regardless; or NULL */
    } newer, newest; /* A third number is only used where it is needed: store->is_newest. */

    /*
     * Commands that are older than calls become operations (operations.h), whose bytes in the log
     * and in the native protocol stay as they are. The first function reads the arguments and adds
     * the operations (translation.h), the second one returns the value (rendering.h). SET has both:
     * with options that the operation does not know, it becomes a call. The other fields are for
     * functions that serve several commands.
     */
    bool (*translate)(struct translation *translation);
    void (*render)(struct rendering *rendering);
    uint8_t operation; /* enum operation */
    uint8_t times;     /* enum time_form */
    uint8_t scanned;   /* whose elements a scan returns (enum value_type); TYPE_STRING: keys */

    /* Tells apart the commands that share an `execute` function, which defines the meaning. */
    uint8_t variant;

    const struct redis_handler *redis; /* for commands that the connection executes itself */

    uint32_t traits; /* enum command_trait */
    /*
     * How to send the write to replicas without comparing states. Set this for a call only if Redis
     * 7.0 has all of its options, it uses no time and no random number, and it reads only the keys
     * that its row names.
     */
    struct verbatim {
        verbatim_function *emit;
        bool (*accepts)(struct reader arguments); /* NULL: any arguments */
        uint16_t number_max; /* Calls with a higher number fall back to comparing states. */
        bool emits_result;   /* `emit` sends the key's new state, whatever the replica has. */
    } verbatim;

    /* Only the rows of operations have this. */
    struct {
        operation_function *execute; /* NULL: batch.c or src/store/kv executes it */
        const char *like; /* the command of Redis whose permission a user needs; NULL: none */
    } native;
};

extern const struct command_row operation_rows[OPERATIONS];

/* Returns NULL for an unknown operation. */
static inline const struct command_row *operation_row(unsigned operation)
{
    return operation < OPERATIONS ? &operation_rows[operation] : NULL;
}

/* Whether the operation has one of these traits. `operation` is the first byte of an encoded
 * command. */
static inline bool operation_has(unsigned operation, unsigned traits)
{
    const struct command_row *row = operation_row(operation);
    return row != NULL && (row->traits & traits) != 0;
}

/* Whether the operation is a write. Returns false for an unknown operation. */
bool operation_is_write(enum operation operation);

/* "get", "put", "delete", "list", "scan", "delete-range", ...; "unknown" for an invalid number. */
const char *operation_name(enum operation operation);

/* Returns a call of the row, with its first number. Each argument has its size in front. */
static inline struct command command_call(const struct command_row *row, uint8_t database,
                                          struct slice arguments)
{
    return (struct command){
        .operation = (row->flags & ROW_WRITES) != 0 ? OPERATION_CALL : OPERATION_READ_CALL,
        .database = database,
        .number = row->number,
        .arguments = arguments,
    };
}

/*
 * A file defines ROW_DEFAULTS as the fields that its rows have in common. A row gets them with its
 * name, and then must not set them itself:
 *
 *     #define ROW_DEFAULTS .group = "set"
 *     {.name = WITH_DEFAULTS("sadd"), .number = 401, ...},
 *
 * The row still begins with a designator, or the formatter would run its fields together.
 */
#define WITH_DEFAULTS(name) name, ROW_DEFAULTS

/* The rows of one file, sorted by name. */
struct command_rows {
    const struct command_row *rows;
    size_t count;
};

#define COMMAND_ROWS(array) {.rows = (array), .count = sizeof(array) / sizeof(array)[0]}

/* Returns the keys that are always at the same places. If the row does not say, they are the
 * argument "key" with which the syntax begins, or all arguments if the syntax is "key...". */
struct fixed_keys command_row_fixed_keys(const struct command_row *row);

/* Whether `count` arguments, including the name, match the command's arity. */
bool command_row_fits_arity(const struct command_row *row, size_t count);

/* Places of keys among the arguments: `count` keys, the first at place `first`, then every `step`
 * places. */
struct key_range {
    size_t first;
    size_t step;
    size_t count;
};

/* The keys of a command: first those at fixed places, then those whose number the arguments
 * give. */
struct key_places {
    struct key_range ranges[2];
};

static inline size_t key_places_count(const struct key_places *places)
{
    return places->ranges[0].count + places->ranges[1].count;
}

/* Returns the place of a key; `index` is below the count. */
static inline size_t key_places_at(const struct key_places *places, size_t index)
{
    const bool is_fixed = index < places->ranges[0].count;
    const struct key_range *range = &places->ranges[is_fixed ? 0 : 1];
    return range->first + (is_fixed ? index : index - places->ranges[0].count) * range->step;
}

/* Whether the argument at this place is the keyword that precedes the command's keys. */
static inline bool command_row_is_word(const struct command_row *row, size_t place,
                                       struct slice argument)
{
    return row->keys_behind.word != NULL && place >= row->keys_behind.from &&
           slice_is_word(argument, row->keys_behind.word);
}

/* Returns where the keys are among `count` arguments, which must match the command's arity.
 * `key_count` is the argument at row->key_count_at, and `word_at` the first place for which
 * command_row_is_word is true, or 0. */
struct key_places command_row_keys(const struct command_row *row, size_t count,
                                   struct slice key_count, size_t word_at);

/* Whether a command counts as an access to its keys, for eviction. As in Redis, a command that only
 * reads their metadata does not. */
bool command_row_uses_keys(const struct command_row *row);

#endif
