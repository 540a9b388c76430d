/*
 * Applying the effects of a fork's entries makes the store equal to the fork. So once these entries
 * are committed, the leader can adopt the fork's trees instead of executing the effects again:
 *
 *     fork    entry │ entry ──► fork_result_take ──► entry │ entry │ entry ──► fork_result_take
 *                                      │ committed                                    │ committed
 *     store                         kv_adopt                                       kv_adopt
 *
 * Adopting is only a shortcut. The store executes the entries as usual whenever that would do more
 * than the fork has done, for example because a client has enabled tracking meanwhile.
 */
#ifndef STORE_KV_FORK_RESULT_H
#define STORE_KV_FORK_RESULT_H

#include "store/kv/kv.h"

/* The frozen state of a fork after some entries. */
struct fork_result;

/* Sets up a new fork of `kv` to record what fork_result_take needs. */
void fork_result_prepare(struct kv *fork, const struct kv *kv);

/* Call this after each entry of the fork. `index` is the last log index of its effects. */
void fork_result_end_entry(struct kv *fork, uint64_t index);

/*
 * Returns the result of the entries since the previous call, or NULL if there are none or it cannot
 * be adopted. Each of them must be logged with all of its effects, and with the fork's time.
 * The caller frees the result.
 */
struct fork_result *fork_result_take(struct kv *fork);

/* Free a result before the store executes its entries, or this may have to free whole trees. */
void fork_result_free(struct fork_result *result);

/* Returns what the entries have added to a section of the journal that is not PER_ENTRY. */
struct slice fork_result_records(const struct fork_result *result, enum journal_section section);

/* Applies all entries of the result, which must be the next ones. kv_last_counts then covers all of
 * them. Returns false, and changes nothing, if the store has to execute them. */
bool kv_adopt(struct kv *kv, struct fork_result *result);

/* Call this once for each adopted entry. The sections of the journal that are PER_ENTRY, and
 * kv_has_new_changes, are then those of that entry. */
void kv_report_adopted(struct kv *kv);

#endif
