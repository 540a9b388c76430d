/* What the quarantine tells operators: log lines, health findings, and the dry run of a VOID. */
#ifndef CLUSTER_QUARANTINE_EXPLAIN_H
#define CLUSTER_QUARANTINE_EXPLAIN_H

#include "cluster/health/health.h"
#include "cluster/quarantine/quarantine.h"

enum { ENTRY_TEXT_SIZE = LABEL_TEXT_SIZE + 80 };

/* Writes `entry 17 (hset on key "user:1", logged at 2026-01-31T12:00:00Z)`, and returns the text.
 */
const char *quarantine_entry_text(uint64_t index, const struct label *label, uint64_t time_ms,
                                  char ret_text[ENTRY_TEXT_SIZE]);

void quarantine_log_crash(const struct kvapp_node *node);
void quarantine_log_held(const struct kvapp_node *node);
/* `is_new`: this server has not passed the entry before. */
void quarantine_log_void(const struct kvapp_node *node, const struct logged_decision *logged,
                         bool is_new);

/* These write a health finding, and return false if there is none: the held entry with its remedy,
 * and the refused requests. */
bool quarantine_explain_held(const struct kvapp_node *node, char ret_text[HEALTH_SENTENCE_SIZE]);
bool quarantine_explain_suspects(const struct quarantine *quarantine,
                                 char ret_text[HEALTH_SENTENCE_SIZE]);
/* Removes the name of the key from one of these two sentences. */
void quarantine_remove_key(char *sentence);

/*
 * Leader: appends what voiding the entry `index` would do and could lose. 0 stands for the held
 * entry. Returns 0 if it may be voided; otherwise the text has the reason, and the result is
 * KV_ERR_NOT_FOUND (the entry is not held), KV_ERR_REFUSED, or KV_ERR_BUSY (ask again).
 */
int quarantine_plan_void(const struct kvapp_node *node, uint64_t index, bool force,
                         struct buf *text);

#endif
