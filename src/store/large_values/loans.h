/*
 * A reply does not contain a large string or element. It has a *loan* in its place: the number of a
 * frozen copy, which shares its blocks with the key's value and stays on the server that has
 * executed the command. The client's connection then reads the copy in chunks, as fast as the
 * client accepts them. So replies stay small wherever they are kept or sent.
 *
 *     loan    server u64 │ number u64 │ size u32 │ form u8
 *
 * Loans are not part of the state, and survive the installation of a snapshot. A loan ends when its
 * last byte is read, or when nobody has read or renewed it for LOAN_SECONDS.
 *
 * A shorter string above SLAB_BLOCK_SIZE_MAX is also lent if the client is connected to this
 * server. The connection then sends the stored value without copying it (loans_share).
 *
 * The loans of a script's transaction are collected separately, and then handed over to the loans
 * of the leader. The client's server gets copies (cluster/peers/forwarding/replies_ahead.h). Their
 * numbers have LOAN_OF_SCRIPT and are random, so they remain valid on another server.
 */
#ifndef STORE_LARGE_VALUES_LOANS_H
#define STORE_LARGE_VALUES_LOANS_H

#include "base/hash_table.h"
#include "base/list.h"
#include "base/shared_bytes.h"
#include "store/values/string_value.h"

struct continuation;
struct reply;

enum { LOAN_SIZE = 21, LOAN_SECONDS = 15 };

static const uint64_t LOAN_OF_SCRIPT = UINT64_C(1) << 63;

/* What the client gets. */
enum loan_form {
    LOAN_PLAIN,
    LOAN_DUMP, /* the string as DUMP returns it */
};

struct loan {
    uint64_t server;
    uint64_t number;
    uint32_t size; /* of the string */
    enum loan_form form;
};

void loan_encode(const struct loan *loan, struct buf *out);
/* Returns false if the bytes are malformed. */
bool loan_decode(struct slice bytes, struct loan *ret_loan);

/* Whether one of the replies to a batch has loans. */
bool replies_have_loans(struct reader replies);
/* May be wrongly true if a single command returns a value that looks like a batch's replies. */
bool reply_may_have_loans(const struct reply *reply);

/* The loans of a server. */
struct loans {
    uint64_t server;
    uint64_t next_number;
    uint64_t first_number;      /* of the request that is being executed */
    struct list lent;           /* in the order of their numbers */
    struct list of_scripts;     /* those that were handed over, in the same order for each script */
    bool awaits_commit;         /* These do not age, because a script's client is still waiting. */
    struct loans *server_loans; /* see loans_init_for; or NULL */
    struct hash_table numbers;
    uint64_t aged_ms; /* when the loans were last aged, which is once a second */
    struct elements_garbage garbage;
    /* Whether this server may need the reply to the entry that is being applied. NULL: always. */
    bool (*has_client)(struct loans *loans);
};

void loans_init(struct loans *loans);
void loans_done(struct loans *loans);

/* Initializes a collection of loans that do not expire until loans_hand_over moves them to those of
 * the server. It remains usable afterwards. */
void loans_init_for(struct loans *loans, struct loans *server_loans);
void loans_hand_over(struct loans *loans);

/* For copying such a collection. loans_next replaces *loan with the next one, or with the first one
 * if it is zeroed, and returns false at the end. loans_peek appends bytes that a loan has, without
 * ending it. loans_size returns the size of all strings. */
bool loans_next(const struct loans *loans, struct loan *loan);
void loans_peek(const struct loans *loans, uint64_t number, size_t offset, size_t size,
                struct buf *out);
uint64_t loans_size(const struct loans *loans);

/* For receiving it: appends bytes to a loan, which is created if necessary. Returns false if it
 * would be too large, or the number is invalid. */
bool loans_append(struct loans *loans, uint64_t number, struct slice bytes);

/* Whether a loan can only be read here, and not from another server. */
bool loans_own(const struct loans *loans, const struct loan *loan);

/* Lends `size` bytes of a string, from `from` on. With NULL for `loans` nobody can read them. */
struct loan loans_add(struct loans *loans, const struct string_value *string, size_t from,
                      size_t size);

/* Whether loans_add_value accepts the string item, and sharing it is faster than copying. */
bool loans_can_share(const struct item *item);

/* Lends the whole value of such an item, without a copy. */
struct loan loans_add_value(struct loans *loans, const struct item *item);

/* If loans_add_value has made the loan, ends it and passes its reference to the caller. */
bool loans_share(struct loans *loans, const struct loan *loan, struct shared_slice *ret_shared);

/* Keeps a continuation (executor/continuation.h) like a loan, and returns its number. */
uint64_t loans_add_continuation(struct loans *loans, struct continuation *continuation);
/* Hands it over to the caller. Returns NULL if it has ended. */
struct continuation *loans_take_continuation(struct loans *loans, uint64_t number);

/* Initializes `to`, and moves the loans from `first_number` on there. */
void loans_split(struct loans *loans, struct loans *to);

/* Appends `size` bytes of a loan, from `offset` on. Returns false if the loan has ended, or does
 * not have these bytes. Takes NULL for `loans`. */
bool loans_read(struct loans *loans, uint64_t number, size_t offset, size_t size, struct buf *out);

/* Renews the loans with the numbers from `first` to `last`, unless the first one has ended. */
void loans_renew(struct loans *loans, uint64_t first, uint64_t last);

/* Ends a loan that nobody will read. A loan on another server is left to expire. */
void loans_end(struct loans *loans, const struct loan *loan);
/* Ends all loans from this number on. */
void loans_end_from(struct loans *loans, uint64_t first);

/* Call once per turn. Ends unused loans, and frees some blocks. Returns false if more blocks remain
 * to be freed. */
bool loans_step(struct loans *loans, uint64_t now_ms);

#endif
