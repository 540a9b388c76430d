/*
 * The losses of a migration (store/encoding/losses.h). They are records of its links (follow.h),
 * which `kvapp migrate` keeps up to date:
 *
 *     "loss:" NAME       count │ " " │ reason
 *     "skip:" PATTERN    "1": the operator accepts these losses of the link
 *     "guarded"          "1": the link cannot be removed while it has a loss that is not accepted
 *
 * Older servers would remove such a link, so "guarded" is only written from feature level 12.
 *
 *     KV.LOSSES               lists the losses of all links
 *     KV.SKIPLOSSES names     accepts losses, as --skip does, and returns how many
 */
#ifndef STORE_RECORDS_LINK_LOSSES_H
#define STORE_RECORDS_LINK_LOSSES_H

#include "store/encoding/losses.h"
#include "store/values/links.h"

struct reply;
struct store;

enum { LINK_LOSSES_LEVEL = 12 };

/* The records of one link. A zeroed struct is empty. */
struct link_losses {
    struct loss *at; /* link_losses_add_record does not set `is_accepted`. */
    size_t count;
    size_t capacity;
    struct buf accepted; /* the patterns as a value of --skip; its data is NULL if there are none */
    bool is_guarded;
};

void link_losses_done(struct link_losses *losses);

/* Ignores records of other kinds. */
void link_losses_add_record(struct link_losses *losses, struct slice name, struct slice value);

/* Adds a value of --skip to the accepted patterns. */
void link_losses_accept(struct link_losses *losses, struct slice patterns);

static inline const char *link_losses_accepted(const struct link_losses *losses)
{
    return (const char *)losses->accepted.data;
}

/* Counts the link's losses that are not accepted, and adds their kinds to `kinds` as LOSS_BIT. */
size_t link_count_losses(const struct map *map, const char *link, unsigned *kinds);

/* Whether losses allow removing the links of these keyspaces, or only the named one. A NULL name
 * stands for all. If not, replies with an error. */
bool link_losses_allow_removal(struct store *store, unsigned keyspaces, struct slice name);

void link_losses_execute_list(struct store *store, struct reader *arguments, struct reply *reply);
void link_losses_execute_skip(struct store *store, struct reader *arguments, struct reply *reply);

#endif
