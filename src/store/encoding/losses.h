/*
 * The list of losses: whatever a copy of the data lacks or changes. Migrations, standby sites,
 * exports, imports, replicas and restores all use it. A copy with a loss fails, unless the operator
 * accepts that loss by name:
 *
 *     --skip index:shop --skip 'key:cache:*,user:app'
 *
 * A name is the kind, a colon and the subject. Bytes of the subject that are not printable ASCII,
 * or that have a meaning in a pattern or list, are written as %XX. The subject in --skip may be a
 * glob pattern, but the kind may not, so no option accepts everything.
 *
 * The list is bounded. An accepted loss is counted under the pattern that accepts it. Beyond
 * LOSSES_NAMED_MAX other losses of a kind, the rest are counted under "KIND:*".
 */
#ifndef STORE_ENCODING_LOSSES_H
#define STORE_ENCODING_LOSSES_H

#include "base/bytes.h"

/* The comments name the subjects. */
enum loss_kind {
    LOSS_KEY,          /* a key that is missing or differs */
    LOSS_TYPE,         /* a type whose keys are all missing */
    LOSS_DIGITS,       /* a key with numbers that are rounded */
    LOSS_FIELD_TTL,    /* a hash whose fields no longer expire */
    LOSS_PRODUCER_IDS, /* a stream that no longer recognizes a retried XADD IDMP */
    LOSS_USER,
    LOSS_INDEX,    /* a search index that is missing or differs */
    LOSS_COVERAGE, /* a search index that covers other keys */
    LOSS_LIBRARY,
    LOSS_KINDS,
};

#define LOSS_BIT(kind) (1U << (kind)) /* for a set of kinds */

enum {
    LOSSES_NAMED_MAX = 100,
    LOSS_NAME_SIZE = 256, /* A longer name is cut, and ends with "*". */
    LOSS_REASON_SIZE = 256,
};

struct loss {
    enum loss_kind kind;
    char name[LOSS_NAME_SIZE];     /* such as "index:shop" */
    char reason[LOSS_REASON_SIZE]; /* printable ASCII; of the first occurrence */
    uint64_t count;                /* of occurrences */
    bool is_accepted;
    bool has_changed; /* Each occurrence sets it, and the owner of the list may clear it. */
};

/* A zeroed struct is an empty list that accepts nothing. */
struct losses {
    const char *accepted; /* the value of --skip, which is borrowed; may be NULL */
    struct loss *at;
    size_t count;
    size_t capacity;
};

void losses_done(struct losses *losses);

/* Checks the value of --skip. Returns false with a message that lists the kinds. */
bool losses_check_accepted(const char *accepted, char *error, size_t error_size);

/* Records a loss. The reason is a clause that gives the cause, and the remedy if there is one.
 * Returns whether the operator has accepted the loss. */
bool losses_add(struct losses *losses, enum loss_kind kind, struct slice subject,
                const char *format, ...) __attribute__((format(printf, 4, 5)));

/* The same for "KIND:*", if it is unknown which subjects are affected. */
bool losses_add_unnamed(struct losses *losses, enum loss_kind kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The same for a loss from another list, such as a stored one. Ignores its `is_accepted`. */
bool losses_merge(struct losses *losses, const struct loss *loss);

/* Writes the name of a loss. */
void loss_name(enum loss_kind kind, struct slice subject, char ret_name[LOSS_NAME_SIZE]);

/* Finds the kind that a name begins with. */
bool loss_kind_of(struct slice name, enum loss_kind *ret_kind);

/* Appends the subject of a loss. Returns false if the name stands for several subjects. */
bool loss_put_subject(const struct loss *loss, struct buf *out);

const char *loss_kind_name(enum loss_kind kind);

/* Takes the first pattern of a value of --skip, which may be NULL. Returns false at its end. */
bool losses_next_pattern(const char **list, struct slice *ret_pattern);

/* Whether a value of --skip accepts the loss with this name. */
bool losses_accept(const char *accepted, const char *name);

size_t losses_count_unaccepted(const struct losses *losses);

/* Appends a line for each loss. If some are not accepted, a last line has the option that would
 * accept them. */
void losses_describe(const struct losses *losses, struct buf *out);

#endif
