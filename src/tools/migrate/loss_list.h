/*
 * Keeps the losses of a link (store/records/link_losses.h) up to date. There are two ways to
 * find a loss:
 *
 *     by comparing both sides    A loss_list replaces the stored losses of the compared kinds.
 *     while copying              A loss_writer stores the loss in the transaction that causes it.
 */
#ifndef TOOLS_MIGRATE_LOSS_LIST_H
#define TOOLS_MIGRATE_LOSS_LIST_H

#include "store/records/link_losses.h"
#include "tools/migrate/applier.h"

/* The functions that return false leave the reason in the target's channel. */
struct loss_list {
    const struct migration *migration;
    struct target *target;
    const char *link;
    uint64_t level;
    struct link_losses stored; /* Its patterns include those of --skip. */
    struct losses found;       /* The caller adds to it. */
};

/* Call it before comparing, and call loss_list_done even after a failure. */
bool loss_list_open(struct loss_list *list, const struct migration *migration,
                    struct target *target, const char *link);
void loss_list_done(struct loss_list *list);

/* Replaces the stored losses of these kinds (LOSS_BIT) with the found ones. --check stores nothing,
 * and a link may be missing. The losses then go to `unstored`, unless that is NULL. */
bool loss_list_store(struct loss_list *list, unsigned kinds, struct losses *unstored);

/* Appends the stored losses of these kinds to another list. */
void loss_list_collect(const struct loss_list *list, unsigned kinds, struct losses *all);

/* Stores the patterns of --skip with an existing link. `resets` first removes all its losses and
 * patterns. */
bool loss_list_accept(const struct migration *migration, struct target *target, const char *link,
                      bool resets);

/* Prints the losses. Returns whether all are accepted. */
bool losses_report(const struct losses *losses);

/* ---- while copying ---- */

struct loss_writer {
    const struct migration *migration;
    struct applier *applier;
    struct losses losses; /* The caller adds to it, and frees it. */
    size_t reported_count;
};

struct loss_writer loss_writer_of(const struct migration *migration, struct applier *applier);

/* Adds the new losses to the applier's transaction. Call it just before submitting that. */
void loss_writer_flush(struct loss_writer *writer);

void loss_writer_remove(struct loss_writer *writer, enum loss_kind kind, struct slice subject);

/* For a transaction that deletes all keys: removes all losses, except for those of users. */
void loss_writer_reset(struct loss_writer *writer);

#endif
