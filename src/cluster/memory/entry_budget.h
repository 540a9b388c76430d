/*
 * The leader cannot predict how much memory a write like SORT ... STORE needs, so it logs a memory
 * budget with the write, and every server enforces that (store/executor/executor.h).
 *
 *     memory that is left ──► budget in the entry ──exceeded──► OOM
 *                                     ▲                └─in a cache─► evict
 *                                     └──────── the write is sent again ◄─┘
 */
#ifndef CLUSTER_MEMORY_ENTRY_BUDGET_H
#define CLUSTER_MEMORY_ENTRY_BUDGET_H

#include "store/encoding/command.h"

struct kvapp_node;
struct request;
struct result;

/* Leader: returns the budget for the next batch of scripts. */
struct entry_budget entry_budget_for_scripts(const struct kvapp_node *node);

/* Leader: returns the budget that is logged with a write; zeros: none. */
struct entry_budget entry_budget_for(const struct kvapp_node *node, struct slice command);

enum { ENTRY_BUDGET_SENTENCE_SIZE = 200 };

/* Turns the reply to a write that has exceeded its budget into the result for its client. The
 * leader of a cache also begins to make room for the retry. */
struct result entry_budget_exceeded(struct kvapp_node *node, const struct reply *reply,
                                    char sentence[ENTRY_BUDGET_SENTENCE_SIZE]);

#endif
