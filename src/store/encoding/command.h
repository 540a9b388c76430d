/*
 * Commands and replies of the store, and their encoding. Every protocol translates its requests to
 * these commands. The bytes of a write are the payload of its log entry, and the bytes of any
 * command are the body of a ClientRequest in the native protocol.
 *
 * A command is encoded as follows, little-endian. A part in brackets exists if its flag is set:
 *
 *     operation u8 │ flags u16 │ database u8
 *     │ [SESSION: session u64, sequence u64, acknowledged u64]
 *     │ [EXPECT: expected_revision u64]
 *     │ [LIMIT: limit u32]
 *     │ [KEY: size u32, bytes] │ [VALUE: size u32, bytes] │ [END: size u32, bytes] │ [PREFIX: ...]
 *     │ [OPTIONS: options u32] │ [EXPIRY: kind u8, ms i64] │ [NUMBER: i64] │ [LAST: i64]
 *     │ [TARGET: size u32, bytes] │ [PATTERN: size u32, bytes] │ [COMMANDS: size u32, bytes]
 *     │ [ARGUMENTS: size u32, bytes]
 *     │ [BUDGET: weight_max u64, evictable u64; from LEVEL_WORK on: work_max u64, replies u8,
 *     │  [capacity u64, if `replies` has the bit 0x80], [scratch u64, unless 0]];
 *     │  `replies` is 3 for REPLIES_STREAMED with `limits_held`
 *
 * operation_parts says, for each operation, which parts it needs and which ones it may have.
 */
#ifndef STORE_ENCODING_COMMAND_H
#define STORE_ENCODING_COMMAND_H

#include "base/bytes.h"
#include "base/feature_level.h"
#include "kvapp/err.h"

/* The numbers are part of the protocol and of the log. New writes become calls instead:
 * store/commands/call.h. */
enum operation {
    OPERATION_GET = 0,
    OPERATION_PUT = 1,
    OPERATION_DELETE = 2,
    OPERATION_LIST = 3, /* keys of a range, in order, in pages */
    OPERATION_SCAN = 4, /* as LIST, with values and revisions */
    OPERATION_DELETE_RANGE = 5,
    OPERATION_OPEN_SESSION = 6, /* the reply's revision is the id of the session */
    OPERATION_CLOSE_SESSION = 7,
    OPERATION_OUTCOME = 8, /* whether a write of a session was applied */
    OPERATION_ADD = 9,
    OPERATION_ADD_FLOAT = 10,
    OPERATION_APPEND = 11,
    OPERATION_SET_RANGE = 12, /* overwrites a part of the value */
    OPERATION_EXPIRE = 13,    /* sets or removes the expiry */
    OPERATION_RENAME = 14,
    OPERATION_COPY = 15,
    OPERATION_CLEAR = 16, /* deletes every key */
    OPERATION_PURGE = 17, /* advances cluster time and removes expired keys */
    OPERATION_BATCH = 18, /* commands that are applied together; they may include reads */
    OPERATION_GUARD = 19, /* in a batch: a condition for the next commands */
    OPERATION_STAT = 20,  /* revisions, expiry and size of a key */
    OPERATION_GET_RANGE = 21,
    OPERATION_COUNT = 22,
    OPERATION_RANDOM = 23,
    OPERATION_MATCH = 24, /* keys that match a pattern */
    OPERATION_LCS = 25,   /* the longest common subsequence of two values */
    OPERATION_READ_BATCH = 26,
    OPERATION_CALL = 27,      /* a write that is identified by its row's number */
    OPERATION_READ_CALL = 28, /* the same for a read */
    OPERATION_PART = 29,      /* adds bytes to an upload: store/large_values/uploads.h */
    OPERATION_DROP_PARTS = 30,
    OPERATION_JOIN = 31, /* only in log entries: executes the commands in an upload */
};

enum { OPERATIONS = OPERATION_JOIN + 1 };

/* The flags say which parts follow. The parts are encoded in the order of the flags. */
enum command_flag {
    COMMAND_SESSION = 1 << 0,
    COMMAND_EXPECT = 1 << 1,
    COMMAND_LIMIT = 1 << 2,
    COMMAND_KEY = 1 << 3,
    COMMAND_VALUE = 1 << 4,
    COMMAND_END = 1 << 5,
    COMMAND_PREFIX = 1 << 6,
    COMMAND_OPTIONS = 1 << 7,
    COMMAND_EXPIRY = 1 << 8,
    COMMAND_NUMBER = 1 << 9,
    COMMAND_LAST = 1 << 10,
    COMMAND_TARGET = 1 << 11,
    COMMAND_PATTERN = 1 << 12,
    COMMAND_COMMANDS = 1 << 13,
    COMMAND_ARGUMENTS = 1 << 14,
    COMMAND_BUDGET = 1 << 15, /* only in log entries: the leader appends it */

    COMMAND_RANGE = COMMAND_KEY | COMMAND_END | COMMAND_PREFIX,
};

enum {
    ALL_DATABASES = 255,
    DATABASE_OFFSET = 3, /* of the database in an encoded command */
};

/* The bits of a command's options. operation_parts says which ones it takes. */
enum command_option {
    OPTION_ABSENT = 1 << 0,  /* PUT, RENAME: only if the key, or the target, does not exist */
    OPTION_PRESENT = 1 << 1, /* PUT, GUARD: only if the key exists */
    OPTION_RETURN = 1 << 2,  /* the reply contains the previous value */
    OPTION_REPLACE = 1 << 3, /* COPY: overwrite the target if it exists */
    /* EXPIRE: only if */
    OPTION_UNLIMITED = 1 << 4, /* the key has no expiry */
    OPTION_LIMITED = 1 << 5,   /* the key has an expiry */
    OPTION_LATER = 1 << 6,     /* the new expiry is later; a key without expiry expires latest */
    OPTION_EARLIER = 1 << 7,   /* the new expiry is earlier */
    /* LCS: */
    OPTION_MATCHES = 1 << 8, /* the reply contains the matching ranges instead of the bytes */
    /* BATCH, READ_BATCH: */
    OPTION_PARTLY = 1 << 9, /* The batch ends before a command that would be rejected only because
                               it shares the reply or the work budget with others. The commands
                               from there on are not executed and have no reply. */
    /* BATCH, only in log entries: a series (kv/multi_entry.c) */
    OPTION_CONTINUED = 1 << 10, /* The next entry continues the batch. Nothing is executed yet. */
    OPTION_CONTINUES = 1 << 11, /* The batch continues the previous entry's batch. */
    OPTIONS_OF_SERIES = OPTION_CONTINUED | OPTION_CONTINUES,
    /* APPEND, SET_RANGE: The value may grow beyond VALUE_SIZE_MAX. With RETURN, and for the reads
     * of a BATCH: The reply may have a loan in place of a large string. Needs LEVEL_LARGE_STRINGS.
     * CALL, READ_CALL: arguments and reply may have large elements. Needs LEVEL_LARGE_ELEMENTS. */
    OPTION_LARGE = 1 << 12,
    /* PUT, APPEND, SET_RANGE, CALL: the value refers to an upload, which holds the actual bytes. A
     * CALL with OPTION_LARGE may have several references, each equal to the argument that it stands
     * for. BATCH: nothing is executed unless the uploads of all its commands are complete. */
    OPTION_UPLOADED = 1 << 13,
    /* PART, JOIN: The upload has commands that may run when memory is full, such as deletes. */
    OPTION_MAY_FREE = 1 << 14,
    /* JOIN: The commands are the effects of a script. Each gets the same reply size limit as on the
     * fork, so that it has the same effect. Needs LEVEL_BUDGETS. */
    OPTION_EFFECTS = 1 << 15,
    /* CALL, READ_CALL: Members, field names and stream entries may have MEMBER_SIZE_MAX bytes, and
     * with UPLOADED a reference may stand for a member or name. Needs LEVEL_LARGE_MEMBERS. */
    OPTION_LARGE_MEMBERS = 1 << 16,
    /* MATCH: A missing target means the empty key. Needs LEVEL_LONG_KEYS. */
    OPTION_EMPTY_TARGET = 1 << 17,
    /* CALL, BATCH: The server that has sent this change of users, settings or indexes knows that
     * the cluster has shards: shards/changes.c. Needs LEVEL_SHARDS. */
    OPTION_SHARED = 1 << 18,
};

struct operation_parts {
    uint16_t required; /* bits of enum command_flag */
    uint16_t optional;
    uint32_t options; /* bits of enum command_option */
    bool is_batched;  /* A batch may contain the operation. */
};

extern const struct operation_parts operation_parts[OPERATIONS];

/* When a key expires, in cluster time. */
enum expiry_kind {
    EXPIRY_NEVER = 0,
    EXPIRY_AFTER = 1, /* `ms` after the command is applied */
    EXPIRY_AT = 2,    /* `ms` is a Unix time */
    EXPIRY_KEEP = 3,  /* PUT: keep the current expiry */
    EXPIRY_KINDS,
};

struct expiry {
    enum expiry_kind kind;
    int64_t ms; /* for EXPIRY_AFTER and EXPIRY_AT; otherwise 0 */
};

/* What happens when the reply to an entry exceeds its size limit. */
enum reply_mode {
    REPLIES_BOUNDED = 0,   /* The entry fails. */
    REPLIES_STREAMED = 1,  /* The entry continues, and the client's server streams the reply. */
    REPLIES_DISCARDED = 2, /* The entry continues, because no client reads its reply. */
    REPLY_MODES,
};

/* The limits that the leader has chosen for an entry: executor.h. */
struct entry_budget {
    uint64_t weight_max; /* the largest map_weight; 0: the entry has no budget */
    uint64_t evictable;  /* how far the leader could raise it by evicting keys */
    uint64_t work_max;   /* in work units; 0: the entry is below LEVEL_WORK */
    uint64_t scratch;  /* weight that a transaction or script may use in addition, until it ends */
    uint64_t capacity; /* the largest state that all members can hold; 0: below LEVEL_CAPACITY */
    enum reply_mode replies;
    bool limits_held; /* With REPLIES_STREAMED: what the reply holds must fit the budget, too. */
};

/* The byte that encodes `replies` and `limits_held`. */
enum { MODE_STREAMED_WITH_LIMIT = 3 };

static inline uint8_t budget_mode(const struct entry_budget *budget)
{
    return budget->limits_held ? MODE_STREAMED_WITH_LIMIT : (uint8_t)budget->replies;
}

static inline void budget_set_mode(struct entry_budget *budget, uint8_t mode)
{
    budget->limits_held = mode == MODE_STREAMED_WITH_LIMIT;
    budget->replies = budget->limits_held ? REPLIES_STREAMED : (enum reply_mode)mode;
}

/*
 * A command. The slices are borrowed. Those that the operation does not use are empty.
 *
 * GET            key
 * PUT            key, value; [expect]
 * DELETE         key; [expect]
 * LIST, SCAN     key: first key, included (empty: from the start); end: excluded (empty: no end);
 *                prefix: only keys with this prefix; limit: keys in the page, 0 or more than
 *                LIST_LIMIT_MAX: LIST_LIMIT_MAX. To continue, key = the last key followed by a
 *                zero byte. A page ends early when it would pass FRAME_SIZE_MAX / 2 bytes.
 * DELETE_RANGE   key, end, prefix as above; at least one of them; [no limit]. Deletes the first
 *                DELETE_LIMIT_MAX keys of the range. To continue, send it again as a new write
 * OPEN_SESSION   nothing; only in log entries: [number: the id, see below]
 * CLOSE_SESSION  session; ignores sequence and acknowledged
 * OUTCOME        session and sequence of the write; acknowledged: 0. A read
 *
 * PUT also:      [expiry; without it the key never expires], [options ABSENT or PRESENT, RETURN]
 * DELETE also:   [RETURN]
 * ADD            key, number: added to the value, a decimal number of 64 bits. A missing key is 0
 * ADD_FLOAT      key, value: the text of a number, which is added with 64 bits (base/extended.h)
 * APPEND         key, value
 * SET_RANGE      key, value, number: the offset; zeros fill a gap. An empty value changes nothing
 * EXPIRE         key, expiry; [options UNLIMITED, LIMITED, LATER, EARLIER, RETURN]
 * RENAME, COPY   key, target; [ABSENT; REPLACE], [number: the target's database, plus 1; 0: that of
 *                the key]. The target gets value and expiry
 * CLEAR, PURGE   nothing
 * STAT           key
 * GET_RANGE      key, number, last: offsets of the first and the last byte, negative: from the end
 * COUNT          nothing
 * RANDOM         number: a random number, which determines the returned key
 * MATCH          pattern; [key: the first to look at], [limit: keys to look at, 0: all],
 *                [number: only keys with this type of value, plus 1]. With a target: elements of
 *                this collection, whose type `number` says; key: the first one to look at
 * LCS            key, target; [option MATCHES, number: minimum size of a returned range]
 * BATCH, READ_BATCH  commands: each u32 size + bytes, at least one, at most BATCH_COUNT_MAX; none
 *                may have a session, be a batch or concern sessions. READ_BATCH has no writes
 * CALL, READ_CALL  number: of the command's row; arguments: each u32 size + bytes; [last: a random
 *                number, for commands that choose elements]. See store/commands/call.h
 * GUARD          key, number: how many of the next commands are skipped if the key's modify
 *                revision is not the expected one, or if the key is not PRESENT as required;
 *                [last: a revision after which the key must have no tombstone, only in a BATCH
 *                and from LEVEL_TOMBSTONES on: store/values/tombstones.h]
 * PART           value: bytes; last: the upload's id; limit: its number; number: the offset;
 *                [MAY_FREE], [expect: the size of the whole upload]
 * DROP_PARTS     last: the id of the uploads
 * JOIN           value: refers to an upload; limit: the commands in it before the last one;
 *                number: the feature level that they need; [MAY_FREE], [EFFECTS],
 *                [expect: their predicted growth]
 *
 * Patterns consist of * ? [a-z] [^a-z], and \ before a character that stands for itself.
 *
 * PUT, DELETE, DELETE_RANGE, ADD, APPEND, EXPIRE, BATCH, CALL, PART and DROP_PARTS may have a
 * session. A command with a session cannot have RETURN, except for a BATCH from LEVEL_BATCH_REPLIES
 * on. With a session, a batch has a different reply.
 */
struct command {
    enum operation operation;
    uint8_t database;  /* that of the keys, below DATABASES; for CLEAR also ALL_DATABASES. A batch
                          has 0, and its commands have their own. */
    bool has_expected; /* Execute the command only if the key's modify revision is
                          expected_revision. */
    uint64_t expected_revision; /* 0: the key must not exist */

    /* For writes that are applied once even if they are retried: session.h. Session 0 means none.
     * Sequence numbers begin at 1. The client has the replies up to `acknowledged`. */
    uint64_t session;
    uint64_t sequence;
    uint64_t acknowledged;

    struct slice key;
    struct slice value;
    struct slice end;
    struct slice prefix;

    uint32_t limit;
    uint32_t options; /* bits of enum command_option */
    struct expiry expiry;
    int64_t number;
    int64_t last;
    struct slice target;
    struct slice pattern;
    struct slice commands;
    struct slice arguments;
    struct entry_budget budget;
};

/* Whether the operation is a call: store/commands/call.h. */
static inline bool command_is_call(unsigned operation)
{
    return operation == OPERATION_CALL || operation == OPERATION_READ_CALL;
}

/* The next predicates are on the hot path, so they compare numbers instead of reading the row. */

/* Whether the operation contains other commands. */
static inline bool operation_is_batch(unsigned operation)
{
    return operation == OPERATION_BATCH || operation == OPERATION_READ_BATCH;
}

/* Whether it is a condition for the next commands, which is only valid in a batch. */
static inline bool operation_is_guard(unsigned operation)
{
    return operation == OPERATION_GUARD;
}

/* Whether it is the operation of command_encoded_purge. */
static inline bool operation_is_purge(unsigned operation)
{
    return operation == OPERATION_PURGE;
}

/* Whether the data of its reply are a struct key_stat. */
static inline bool operation_returns_stat(unsigned operation)
{
    return operation == OPERATION_STAT;
}

/* ---- constructors ---- */

/* command_row.h has the constructor for calls, and store/large_values/uploads.h those for parts. */

/* Returns the read of a key's value, or only of its revisions, expiry and size. */
static inline struct command command_read_key(uint8_t database, struct slice key, bool with_value)
{
    return (struct command){
        .operation = with_value ? OPERATION_GET : OPERATION_STAT, .database = database, .key = key};
}

/* Returns the batch of these encoded commands. `writes`: one of them may be a write. */
static inline struct command command_batch(struct slice commands, bool writes)
{
    return (struct command){.operation = writes ? OPERATION_BATCH : OPERATION_READ_BATCH,
                            .commands = commands};
}

/* No key has this revision. WATCH expects it of an absent key that has appeared. */
#define REVISION_APPEARED ((uint64_t)INT64_MAX)

/* Returns the guard that skips the next `count` commands unless the key has this revision. */
static inline struct command command_guard(struct slice key, uint64_t revision, int64_t count)
{
    return (struct command){.operation = OPERATION_GUARD,
                            .has_expected = true,
                            .expected_revision = revision,
                            .key = key,
                            .number = count};
}

/* Returns the command that removes all uploads with this id. */
static inline struct command command_drop_uploads(uint64_t id)
{
    return (struct command){.operation = OPERATION_DROP_PARTS, .last = (int64_t)id};
}

/* The cheapest read, for callers that only need their server to be up to date. */
extern const struct command command_barrier;

/* Returns a write that only advances cluster time and removes expired keys. */
struct slice command_encoded_purge(void);

/* ---- encoding ---- */

/* Returns the flags of the parts that are not empty. */
unsigned command_parts(const struct command *command);

/* Whether the command has a key, or a target. Either may be empty. */
bool command_has_key(const struct command *command);
bool command_has_target(const struct command *command);

/* Appends the encoded command, which must have passed command_check. */
void command_encode(const struct command *command, struct buf *out);

/* Whether an encoded write takes a budget. For all other writes, growth and work are proportional
 * to the size of the command. */
bool command_takes_budget(struct slice bytes);

/* Appends an encoded write that takes a budget, with this budget. Only the header changes, and the
 * budget is added at the end. So `bytes` may be the header alone, if the caller inserts the
 * rest. */
enum { COMMAND_HEADER_SIZE = 4 };
void command_encode_with_budget(struct slice bytes, const struct entry_budget *budget,
                                struct buf *out);

/* Encode a call without an extra copy of its arguments: the caller appends them to `out` between
 * these two functions. */
size_t command_begin_arguments(const struct command *call, struct buf *out);
void command_end_arguments(struct buf *out, size_t mark);

/* Appends a command to the encoded commands of a batch. */
void command_encode_into_batch(const struct command *command, struct buf *commands);

/* Wraps encoded commands in a BATCH or READ_BATCH without copying them. The batch's header is
 * written into the BATCH_HEADER_MAX bytes before `commands`. */
enum { BATCH_HEADER_MAX = 12 };
struct slice command_encode_around(bool writes, uint32_t options, uint8_t *commands, size_t size);

/* Returns the encoded commands of an encoded batch; empty if the batch is malformed. To iterate
 * over them, see command_iterator.h. */
struct slice command_batch_content(struct slice bytes);

/* Returns the first command of a checked batch, or the command itself if it is not a batch. */
struct command command_first(const struct command *command);

/*
 * Decodes a command; its slices point into `bytes`. Returns 0, KV_ERR_COMMAND_UNKNOWN, or
 * KV_ERR_MALFORMED, which includes extra bytes, a part that the operation does not have, and a
 * missing part that it needs. command_check checks the limits.
 */
int command_decode(struct slice bytes, struct command *ret_command);

/* The same, but may also change the command if it fails. That saves a copy. */
int command_decode_into(struct slice bytes, struct command *command);

/* Decodes a command that has passed command_check, with a fast path for a plain GET or PUT. */
void command_decode_checked(struct slice bytes, struct command *ret_command);

/* Returns the key of an encoded command without decoding all of it. Empty: it has none. For a call,
 * assumes that the first argument is the key and the second an element of its collection, which is
 * usually true. */
struct slice command_key(struct slice bytes, struct slice *ret_element);

/* Returns the number of an encoded call without decoding all of it. 0: the command is not a
 * call. */
int64_t command_call_number(struct slice bytes);

/*
 * A reply.
 *
 *     status i32 │ flags u8 │ zero u8 ×3 │ revision u64 │ count u64 │ size u32, data
 *
 * The flags are 1: more, 2: is_loan, 4: has_loans, and 8: is_continued.
 *
 * GET: data = value, revision = modify revision; or status NOT_FOUND.
 * PUT: revision = this write's. DELETE: likewise, count 1; or NOT_FOUND, count 0.
 * CONDITION: revision = the key's present modify revision, or 0 if it does not exist.
 * LIST: count keys in data, each u32 size + bytes; `more` if the range has more keys.
 * SCAN: count items in data, each key (u32 size + bytes), value (likewise), modify revision u64.
 * LIST, SCAN, GET of a missing key: revision = that of the state that was read.
 * DELETE_RANGE: revision = this write's, count = deleted keys. `more` if the range has more keys;
 * these may have expired.
 * OPEN_SESSION: revision = the id of the session.
 * OUTCOME: revision = that of the state that was read. If the write was applied, count
 * = 1, data = its reply, encoded like this one. If it was not applied so far, count = 0. Status
 * SESSION_UNKNOWN or SEQUENCE_STALE: it may have been applied, but will not be from now on.
 *
 * PUT, DELETE, EXPIRE with RETURN: data = the previous value, also with CONDITION. count = 1 if
 * there was one; this replaces the meaning that count has without RETURN.
 * ADD: count = the new value, an i64. ADD_FLOAT: data = the new value as text.
 * APPEND, SET_RANGE: count = the new size of the value.
 * EXPIRE: count = 1 if the expiry was set or removed. NOT_FOUND: the key does not exist. An expiry
 * in the past deletes the key.
 * RENAME, COPY: count = 1. NOT_FOUND: the key does not exist. CONDITION: the target exists.
 * CLEAR: count = deleted keys. PURGE: count = removed keys, `more` if more keys have expired.
 * STAT: data = struct key_stat, count = size and type of the value (stat_count), revision as for
 * GET.
 * GET_RANGE: data = the bytes, none if the key does not exist. COUNT: count.
 * RANDOM: data = a key, or NOT_FOUND.
 * MATCH: data = the last key that was looked at (u32 size + bytes), then `count` keys. `more` if
 * there are keys after it. With a target, each element of a hash is two strings, field and value,
 * and that of a sorted set its member and its score, a double of 8 bytes. The last key is left
 * empty if it exceeds VALUE_SIZE_MAX and is also that of the page's last element.
 * LCS: count = the length, data = the bytes, or struct lcs_match for each range.
 * CALL, READ_CALL: data = the value that the command returns (store/encoding/reply_value.h),
 * revision = this write's. PART: count = the size of the upload so far. DROP_PARTS: count = removed
 * uploads. JOIN: the reply to its last command.
 *
 * BATCH, READ_BATCH: count = commands, data = a reply for each: u32 size + bytes. A command that a
 * guard skipped has the status CONDITION. executor.h says what happens at a limit.
 * BATCH with a session: revision = this write's, count = the commands that succeeded, including
 * guards that held. CONDITION: a guard failed, and nothing but guards was executed. Then revision =
 * the present modify revision of the key of the first guard that failed, or 0.
 *
 * FULL, BUSY: the entry has exceeded its memory budget. count = the bytes that it needs at least.
 *
 * With any other status, all other fields are 0.
 */
struct reply {
    int status; /* 0 or KV_ERR_* */
    bool more;
    bool is_loan;      /* The data stand for a large string: store/large_values/loans.h. */
    bool has_loans;    /* The result of a call may have values of the kind VALUE_LOAN. */
    bool is_continued; /* The data name a continuation: executor/continuation.h. */
    uint64_t revision;
    uint64_t count;
    struct slice data; /* borrowed */
};

/* What STAT returns. */
struct key_stat {
    uint64_t create; /* revision of the write that created the key */
    uint64_t modify;
    uint64_t version;
    uint64_t expires_ms; /* cluster time; 0: never */
    uint64_t now_ms;     /* cluster time in the log, which does not advance without writes */
};

enum { KEY_STAT_SIZE = 40 };

/* The `count` of a STAT reply: the size of a string, or the memory of any other value. The highest
 * byte holds the value's type (enum value_type). */
enum { STAT_TYPE_SHIFT = 56 };

static inline uint64_t stat_count(unsigned type, uint64_t size)
{
    return (uint64_t)type << STAT_TYPE_SHIFT | size;
}

static inline unsigned stat_type(uint64_t count)
{
    return (unsigned)(count >> STAT_TYPE_SHIFT);
}

static inline uint64_t stat_size(uint64_t count)
{
    return count & ((UINT64_C(1) << STAT_TYPE_SHIFT) - 1);
}

void key_stat_encode(const struct key_stat *stat, struct buf *out);
int key_stat_decode(struct slice bytes, struct key_stat *ret_stat); /* 0 or KV_ERR_MALFORMED */

/* Copies an encoded key_stat to `out`, and advances its time to `now_ms` if that is later. Returns
 * the copy. */
struct slice key_stat_later(struct slice bytes, uint64_t now_ms, uint8_t out[KEY_STAT_SIZE]);

/* Equal ranges in both values, as offsets; `last` is included. The last range comes first. */
struct lcs_match {
    uint32_t first[2]; /* offset in the value of the key, and in that of the target */
    uint32_t last[2];
};

void lcs_match_encode(const struct lcs_match *match, struct buf *out);
bool lcs_match_next(struct reader *reader, struct lcs_match *ret_match); /* false at the end */

/* Bytes of one reply without data in the reply to a batch, including its u32 size. */
enum { BATCH_EMPTY_REPLY_SIZE = 4 + 28 };

void reply_encode(const struct reply *reply, struct buf *out);
int reply_decode(struct slice bytes, struct reply *ret_reply); /* 0 or KV_ERR_MALFORMED */

/* ---- session ids ---- */

/*
 * The ids of sessions. A client can outlive its cluster, and still send its id to a new cluster at
 * the same address. If that cluster had given the id to another client, it would take the writes
 * of one for retries of the other. So the leader draws each id, and logs it as the `number` of
 * OPEN_SESSION. Below LEVEL_SESSION_IDS, the entry has no number, and its revision is the id.
 *
 * An id has 52 random bits, and lies between 2^52 and 2^53. That is above the revisions, even after
 * a restore. Larger ids would be rounded by programs that read the shell's JSON into doubles.
 */

enum { SESSION_ID_RANDOM_BITS = 52 };

static inline bool session_id_is_random(uint64_t id)
{
    return id >> SESSION_ID_RANDOM_BITS == 1;
}

static inline bool command_opens_session(struct slice encoded)
{
    return encoded.size > 0 && encoded.data[0] == OPERATION_OPEN_SESSION;
}

/* Returns the command for the log, with an id made from these random bits. */
static inline struct command command_open_session(uint64_t random)
{
    const uint64_t first = UINT64_C(1) << SESSION_ID_RANDOM_BITS;
    return (struct command){.operation = OPERATION_OPEN_SESSION,
                            .number = (int64_t)(first + random % first)};
}

#endif
