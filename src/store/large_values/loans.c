#include "store/large_values/loans.h"

#include "base/memory.h"
#include "base/slabs.h"
#include "store/encoding/command.h"
#include "store/executor/continuation.h"

#include <stdlib.h>

enum { FREED_NODES = 256 }; /* in each turn: 4 MiB of blocks */

struct lent {
    struct list link;
    struct hash_node by_number; /* The hash is the number. */
    unsigned unused_seconds;
    struct string_value string;
    size_t from;
    size_t size;
    struct shared_bytes *owner;        /* owns the bytes of a contiguous string; or NULL */
    struct continuation *continuation; /* in place of a string; or NULL */
};

/* A value that is too large for a slab comes from malloc, so the last owner may simply free it. */
STATIC_CHECK(offsetof(struct outside_value, references) == 0 &&
                 offsetof(struct shared_bytes, references) == 0 &&
                 offsetof(struct outside_value, size) == sizeof(uint32_t),
             "an outside value starts with the same count as shared bytes");

void loan_encode(const struct loan *loan, struct buf *out)
{
    buf_put_u64(out, loan->server);
    buf_put_u64(out, loan->number);
    buf_put_u32(out, loan->size);
    buf_put_u8(out, (uint8_t)loan->form);
}

bool loan_decode(struct slice bytes, struct loan *ret_loan)
{
    struct reader reader = reader_of(bytes);
    struct loan loan = {.server = reader_u64(&reader)};
    loan.number = reader_u64(&reader);
    loan.size = reader_u32(&reader);
    const unsigned form = reader_u8(&reader);
    if (!reader_finished(&reader) || loan.size == 0 || loan.size > STRING_SIZE_MAX ||
        form > LOAN_DUMP) {
        return false;
    }
    loan.form = (enum loan_form)form;
    *ret_loan = loan;
    return true;
}

/* ---- the loans of a server ---- */

static struct lent *lent_of(struct list *link)
{
    return CONTAINER_OF(link, struct lent, link);
}

static struct elements_garbage *garbage_of(struct loans *loans)
{
    return loans->server_loans != NULL ? &loans->server_loans->garbage : &loans->garbage;
}

static void release(struct loans *loans, struct string_value *string, struct shared_bytes *owner)
{
    string_value_drop(string, garbage_of(loans));
    if (owner != NULL) {
        shared_bytes_release(owner);
    }
}

static void end(struct loans *loans, struct lent *lent)
{
    list_remove(&lent->link);
    hash_table_remove(&loans->numbers, &lent->by_number);
    release(loans, &lent->string, lent->owner);
    continuation_free(lent->continuation, &loans->garbage);
    free(lent);
}

void loans_init(struct loans *loans)
{
    *loans = (struct loans){0};
    list_init(&loans->lent);
    list_init(&loans->of_scripts);
}

void loans_done(struct loans *loans)
{
    size_t nodes = SIZE_MAX;
    list_move(&loans->lent, &loans->of_scripts);
    loans_end_from(loans, 0);
    hash_table_done(&loans->numbers);
    (void)elements_free_step(&loans->garbage, &nodes);
}

static void insert(struct loans *loans, struct lent *lent, uint64_t number)
{
    hash_table_insert(&loans->numbers, &lent->by_number, number);
    list_push_new(&loans->lent, &lent->link);
}

static struct loan add(struct loans *loans, struct lent content)
{
    struct lent *lent = memory_new(1, sizeof *lent);
    const uint64_t number = loans->next_number++;
    *lent = content;
    insert(loans, lent, number);
    return (struct loan){.server = loans->server, .number = number, .size = (uint32_t)lent->size};
}

struct loan loans_add(struct loans *loans, const struct string_value *string, size_t from,
                      size_t size)
{
    if (loans == NULL) {
        return (struct loan){.size = (uint32_t)size};
    }
    return add(loans,
               (struct lent){.string = string_value_copy(string), .from = from, .size = size});
}

static struct lent *find(const struct loans *loans, uint64_t number)
{
    struct hash_node *found = hash_table_find(&loans->numbers, number);
    return found == NULL ? NULL : CONTAINER_OF(found, struct lent, by_number);
}

bool loans_can_share(const struct item *item)
{
    return item->type == TYPE_STRING && item->value.size > SLAB_BLOCK_SIZE_MAX;
}

struct loan loans_add_value(struct loans *loans, const struct item *item)
{
    CHECK(loans_can_share(item));
    item->outside->references++;
    return add(loans, (struct lent){.string = string_value_of_bytes(item->value),
                                    .size = item->value.size,
                                    .owner = (struct shared_bytes *)(void *)item->outside});
}

bool loans_share(struct loans *loans, const struct loan *loan, struct shared_slice *ret_shared)
{
    struct lent *lent = loans_own(loans, loan) ? find(loans, loan->number) : NULL;
    if (lent == NULL || lent->owner == NULL) {
        return false;
    }
    *ret_shared = (struct shared_slice){lent->owner, slice_of(lent->string.bytes, lent->size)};
    lent->owner = NULL;
    end(loans, lent);
    return true;
}

uint64_t loans_add_continuation(struct loans *loans, struct continuation *continuation)
{
    return add(loans, (struct lent){.continuation = continuation}).number;
}

struct continuation *loans_take_continuation(struct loans *loans, uint64_t number)
{
    struct lent *lent = find(loans, number);
    struct continuation *continuation = lent == NULL ? NULL : lent->continuation;
    if (continuation != NULL) {
        lent->continuation = NULL;
        end(loans, lent);
    }
    return continuation;
}

void loans_split(struct loans *loans, struct loans *to)
{
    loans_init(to);
    to->server = loans->server;
    to->next_number = loans->next_number;
    for (uint64_t number = loans->first_number; number < to->next_number; number++) {
        struct lent *lent = find(loans, number);
        if (lent != NULL) {
            list_remove(&lent->link);
            hash_table_remove(&loans->numbers, &lent->by_number);
            insert(to, lent, number);
        }
    }
    loans->first_number = loans->next_number;
}

bool loans_read(struct loans *loans, uint64_t number, size_t offset, size_t size, struct buf *out)
{
    struct lent *lent = loans == NULL ? NULL : find(loans, number);
    if (lent == NULL || offset > lent->size || size > lent->size - offset) {
        return false;
    }
    /* A script pauses while it reads, and the loan may end meanwhile. */
    struct shared_bytes *owner = lent->owner;
    struct string_value string = owner != NULL ? lent->string : string_value_copy(&lent->string);
    const size_t from = lent->from + offset;
    if (owner != NULL) {
        owner->references++;
    }
    lent->unused_seconds = 0;
    if (offset + size == lent->size) {
        end(loans, lent);
    }
    if (size > 0) {
        string_value_read(&string, from, size, buf_extend(out, size));
    }
    release(loans, &string, owner);
    return true;
}

void loans_renew(struct loans *loans, uint64_t first, uint64_t last)
{
    struct lent *lent = find(loans, first);
    const struct list *head = (first & LOAN_OF_SCRIPT) != 0 ? &loans->of_scripts : &loans->lent;
    for (struct list *at = lent == NULL ? NULL : &lent->link;
         at != NULL && at != head && lent_of(at)->by_number.hash <= last; at = at->next) {
        lent_of(at)->unused_seconds = 0;
    }
}

bool loans_own(const struct loans *loans, const struct loan *loan)
{
    return loan->server == loans->server ||
           ((loan->number & LOAN_OF_SCRIPT) != 0 && find(loans, loan->number) != NULL);
}

void loans_end(struct loans *loans, const struct loan *loan)
{
    struct lent *lent = loans_own(loans, loan) ? find(loans, loan->number) : NULL;
    if (lent != NULL) {
        end(loans, lent);
    }
}

void loans_end_from(struct loans *loans, uint64_t first)
{
    for (struct list *at = loans->lent.prev;
         at != &loans->lent && lent_of(at)->by_number.hash >= first;) {
        struct lent *lent = lent_of(at);
        at = at->prev;
        end(loans, lent);
    }
}

static void age(struct loans *loans, struct list *list)
{
    LIST_EACH_SAFE (struct lent, lent, list, link) {
        if (++lent->unused_seconds > LOAN_SECONDS) {
            end(loans, lent);
        }
    }
}

/* However long the server has stood still, loans become only a second older: their readers had no
 * chance to renew them. */
bool loans_step(struct loans *loans, uint64_t now_ms)
{
    if (now_ms - loans->aged_ms >= 1000) {
        loans->aged_ms = now_ms;
        age(loans, &loans->lent);
        if (!loans->awaits_commit) {
            age(loans, &loans->of_scripts);
        }
    }
    size_t nodes = FREED_NODES;
    return loans->garbage.count == 0 || elements_free_step(&loans->garbage, &nodes);
}

/* ---- the loans of a script ---- */

void loans_init_for(struct loans *loans, struct loans *server_loans)
{
    loans_init(loans);
    loans->server_loans = server_loans;
}

void loans_hand_over(struct loans *loans)
{
    struct loans *to = loans->server_loans;
    for (struct list *at; (at = list_pop(&loans->lent)) != NULL;) {
        struct hash_node *node = &lent_of(at)->by_number;
        hash_table_remove(&loans->numbers, node);
        hash_table_insert(&to->numbers, node, node->hash);
        list_push(&to->of_scripts, at);
    }
}

bool loans_next(const struct loans *loans, struct loan *loan)
{
    struct list *at = loan->number == 0 ? loans->lent.next : find(loans, loan->number)->link.next;
    if (at == &loans->lent) {
        return false;
    }
    const struct lent *lent = lent_of(at);
    *loan = (struct loan){
        .server = loans->server, .number = lent->by_number.hash, .size = (uint32_t)lent->size};
    return true;
}

void loans_peek(const struct loans *loans, uint64_t number, size_t offset, size_t size,
                struct buf *out)
{
    const struct lent *lent = find(loans, number);
    string_value_read(&lent->string, lent->from + offset, size, buf_extend(out, size));
}

uint64_t loans_size(const struct loans *loans)
{
    uint64_t size = 0;
    LIST_EACH (const struct lent, lent, &loans->lent, link) {
        size += lent->size;
    }
    return size;
}

bool loans_append(struct loans *loans, uint64_t number, struct slice bytes)
{
    struct lent *lent = find(loans, number);
    if ((number & LOAN_OF_SCRIPT) == 0 ||
        (lent == NULL ? 0 : lent->size) + bytes.size > STRING_SIZE_MAX) {
        return false;
    }
    if (lent == NULL) {
        lent = memory_new(1, sizeof *lent);
        insert(loans, lent, number);
    }
    string_value_write(&lent->string, lent->size, bytes);
    lent->size += bytes.size;
    return true;
}

/* ---- replies ---- */

bool replies_have_loans(struct reader replies)
{
    struct reply reply;
    while (replies.left > 0 && reply_decode(reader_sized(&replies), &reply) == 0) {
        if (reply.is_loan || reply.has_loans) {
            return true;
        }
    }
    return false;
}

bool reply_may_have_loans(const struct reply *reply)
{
    return reply->is_loan || reply->has_loans ||
           (reply->data.size > reply->count * BATCH_EMPTY_REPLY_SIZE &&
            replies_have_loans(reader_of(reply->data)));
}
