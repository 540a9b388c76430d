/*
 * The context in which commands run: the map of keys, and the server resources that the running
 * command may use. Commands cannot access sessions or the rest of the state.
 */
#ifndef STORE_COMMANDS_STORE_H
#define STORE_COMMANDS_STORE_H

#include "store/encoding/command.h"
#include "store/executor/work_budget.h"
#include "store/values/collection.h"
#include "store/values/links.h"
#include "store/values/map.h"
#include "store/values/string_value.h"

struct command_row;
struct drain;
struct effects;
struct held_value;
struct index_hold;
struct loans;
struct search_engine;

/* How KV.FOLLOW AT has classified the rest of an entry: store/records/follow.h. */
struct following {
    enum { ENTRY_ORDINARY, ENTRY_FOLLOWED, ENTRY_FENCED } state;
    char link[LINK_TEXT_SIZE];
};

struct store {
    struct map map;
    uint64_t index;                /* of the log entry that is being applied */
    uint64_t revision_min;         /* After this entry, revisions continue above it; else 0. */
    bool ends_sessions;            /* With revision_min: all sessions end after this entry. */
    size_t room;                   /* bytes that the data of the reply may have */
    struct drain *drain;           /* empties the page: executor/drain.h; or NULL */
    size_t scratch_max;            /* of a read: see scratch_fits; 0: no limit */
    bool lacks_scratch;            /* scratch_fits has returned false. */
    bool is_query;                 /* The command is a read outside the log. */
    bool can_undo;                 /* The transaction has a savepoint. */
    bool has_met_limit;            /* A command of that transaction has called note_limit. */
    bool may_have_grown;           /* The budget applies to a command of the transaction. */
    struct work_budget work;       /* work that the command may still cause */
    struct entry_budget budget;    /* of the entry: executor.h */
    uint64_t weight_before;        /* map_weight when map.allocated was 0 */
    const struct command_row *row; /* of the call that is being executed */
    bool is_newer;                 /* The call has its row's second or third number. */
    bool is_newest;                /* It has the third one. */
    uint64_t random;     /* what the server has added to a call: usually a random number */
    uint64_t wait;       /* the wait that the last entry was to serve; 0: none */
    struct buf page;     /* the data of the reply, unless these are in an item */
    struct buf value;    /* a new value, while it is computed */
    struct buf replies;  /* the replies to the commands of a batch */
    struct loans *loans; /* of this server; NULL: nobody reads large strings of replies */
    bool reads_may_lend; /* The reply to a read may have a loan (store/large_values/loans.h), */
    bool call_may_lend;  /* and so may that to the call that is being executed. */
    size_t share_room;   /* bytes of values that GETs may still lend: see kv_share_values */
    struct string_value uploaded; /* with blocks: it stands for the command's value (uploads.h) */
    struct held_value *held;  /* large elements of the call: store/large_values/large_elements.h */
    bool has_large_option;    /* The call has OPTION_LARGE. */
    bool elements_may_lend;   /* The reply may have loans in place of large elements, */
    uint64_t lent_size;       /* and has some for this many bytes. */
    bool is_joined;           /* A JOIN is being executed. */
    struct fork_notes *notes; /* of a fork; else NULL */
    struct effects *effects;  /* for replicas; NULL: there are none */
    struct following following;
    struct search_engine *search; /* of this server; NULL in a log entry, and in tools */
    struct index_hold *hold;      /* of a fork that serves one read: search/state/index/hold.h */
    struct slice user;            /* the caller's key rules, with USES_USER: catalog_may_read */
    struct buf count_cache;       /* recent results of PFCOUNT; not part of the state */
};

/* Whether a command may use `size` bytes of scratch memory, for example to sort. If not, it must
 * fail with KV_ERR_REPLY_TOO_LARGE. Only reads have this limit. Outside the log, it depends on the
 * free memory of their server. */
static inline bool scratch_fits(struct store *store, uint64_t size)
{
    store->lacks_scratch = store->scratch_max != 0 && size > store->scratch_max;
    return !store->lacks_scratch;
}

/* Whether the entry or fork follows the rules of LEVEL_WORK. */
static inline bool executor_has_work_limit(const struct store *store)
{
    return store->budget.work_max != 0;
}

static inline void store_free_buffers(struct store *store)
{
    journal_done(&store->map.journal);
    buf_done(&store->map.unsettled_keys);
    changes_done(&store->map.changes);
    buf_done(&store->page);
    buf_done(&store->value);
    buf_done(&store->replies);
    buf_done(&store->count_cache);
}

#endif
