#include "cluster/quarantine/explain.h"

#include "cluster/node.h"
#include "cluster/quarantine/voiding.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

enum { REMEDY_SIZE = 200 };

const char *quarantine_entry_text(uint64_t index, const struct label *label, uint64_t time_ms,
                                  char ret_text[ENTRY_TEXT_SIZE])
{
    char name[LABEL_TEXT_SIZE];
    char time[32] = "an unknown time";
    const time_t seconds = (time_t)(time_ms / 1000);
    struct tm parts;
    if (gmtime_r(&seconds, &parts) != NULL) {
        (void)strftime(time, sizeof time, "%Y-%m-%dT%H:%M:%SZ", &parts);
    }
    (void)snprintf(ret_text, ENTRY_TEXT_SIZE, "entry %" PRIu64 " (%s, logged at %s)", index,
                   label_text(label, name), time);
    return ret_text;
}

static const char *entry_text(const struct held_entry *held, char ret_text[ENTRY_TEXT_SIZE])
{
    if (held_entry_is_read(held)) {
        return quarantine_entry_text(held->index, &held->evidence.label, held->time_ms, ret_text);
    }
    (void)snprintf(ret_text, ENTRY_TEXT_SIZE, "entry %" PRIu64, held->index);
    return ret_text;
}

static const char *own_cause(const struct kvapp_node *node)
{
    return crash_cause_text(state_machine_lacks_memory(&node->machine)
                                ? CRASH_MEMORY
                                : node->quarantine->record->entry.cause);
}

/* ---- the log ---- */

void quarantine_log_crash(const struct kvapp_node *node)
{
    const struct crash *crash = &node->quarantine->record->last;
    char label[LABEL_TEXT_SIZE] = "a command";
    char place[48] = "a request that was not logged";
    if (crash->evidence.label.name[0] != '\0') {
        (void)label_text(&crash->evidence.label, label);
    }
    if (crash->evidence.index != 0) {
        (void)snprintf(place, sizeof place, "entry %" PRIu64, crash->evidence.index);
    }
    TRACE(&node->trace, TRACE_WARN,
          "quarantine: the previous process crashed (%s) while executing %s, in %s",
          crash_cause_text(crash->cause), label, place);
}

void quarantine_log_held(const struct kvapp_node *node)
{
    char entry[ENTRY_TEXT_SIZE];
    TRACE(&node->trace, TRACE_ERROR,
          "quarantine: %s is held, because this server cannot apply it (%s). The server still "
          "votes and replicates; run `kvapp client health` for the next steps",
          entry_text(&node->quarantine->held, entry), own_cause(node));
}

void quarantine_log_void(const struct kvapp_node *node, const struct logged_decision *logged,
                         bool is_new)
{
    const struct decision *decision = &logged->decision;
    TRACE(&node->trace, is_new ? TRACE_WARN : TRACE_INFO,
          "quarantine: entry %" PRIu64 " is void, as are %s after it up to entry %" PRIu64
          ": this server skips them (decided in entry %" PRIu64 ")",
          decision_subject(logged), decision->range_count == 1 ? "all writes" : "some writes",
          decision->ranges[decision->range_count - 1].last, logged->index);
}

/* ---- health ---- */

/* Writes why the testimony is no proof, although no present state contains the entry. */
static void write_doubt(const struct testimony *testimony, char ret_text[REMEDY_SIZE])
{
    if (testimony->finished_by != 0) {
        (void)snprintf(ret_text, REMEDY_SIZE,
                       "node %" PRIu64 " has applied it before, so clients may have seen it",
                       testimony->finished_by);
    } else if (testimony->absent != 0) {
        (void)snprintf(ret_text, REMEDY_SIZE,
                       "node %" PRIu64 " has not reported, and may have applied it",
                       testimony->absent);
    } else if (testimony->doubtful != 0) {
        (void)snprintf(
            ret_text, REMEDY_SIZE,
            "node %" PRIu64
            " has lost its crash record, for example in a reboot, and may have applied it",
            testimony->doubtful);
    } else {
        (void)snprintf(ret_text, REMEDY_SIZE, "a server that was just removed may have applied it");
    }
}

bool quarantine_explain_held(const struct kvapp_node *node, char ret_text[HEALTH_SENTENCE_SIZE])
{
    if (!quarantine_is_held(node->quarantine)) {
        return false;
    }
    const struct held_entry *held = &node->quarantine->held;
    const struct logged_decision *hold = decisions_open_hold(
        &node->quarantine->decisions, kv_applied_index(node_kv(node)), node->core.commit_index);
    const struct testimony testimony =
        voiding_testimony(node, held->index, hold == NULL ? 0 : hold->index);
    char entry[ENTRY_TEXT_SIZE];
    char state[REMEDY_SIZE] = "no member has applied it";
    const char *remedy = "it is voided automatically once a majority is held";
    if (testimony.applied_by != 0) {
        (void)snprintf(state, sizeof state, "node %" PRIu64 " has applied it",
                       testimony.applied_by);
        remedy = "the fault is local, and this server gets a snapshot from the leader";
    } else if (held_entry_is_read(held) && !voiding_is_possible(node->quarantine) &&
               quarantine_own_hold(node) != 0) {
        (void)snprintf(state, sizeof state, "it has no command that could be voided");
        remedy = "give the server more memory or another version of kvapp, or restore a backup";
    } else if (hold != NULL && testimony.lacks_hold != 0) {
        (void)snprintf(state, sizeof state, "it is voided when node %" PRIu64 " has caught up",
                       testimony.lacks_hold);
        remedy = "if this persists, free disk space there, or stop that server and see `kvapp "
                 "client quarantine void --dry-run`";
    } else if (!testimony_is_proof(&testimony)) {
        write_doubt(&testimony, state);
        remedy = testimony.finished_by != 0
                     ? "restart the server with more memory or another version of kvapp, or see "
                       "`kvapp client quarantine void --dry-run`"
                     : "if this persists, see `kvapp client quarantine void --dry-run`";
    }
    (void)snprintf(
        ret_text, HEALTH_SENTENCE_SIZE, "node %" PRIu64 " is held at %.230s: %s; %.130s: %s",
        node->config.id, entry_text(held, entry),
        quarantine_own_hold(node) != 0 ? own_cause(node) : "other servers cannot apply it", state,
        remedy);
    return true;
}

bool quarantine_explain_suspects(const struct quarantine *quarantine,
                                 char ret_text[HEALTH_SENTENCE_SIZE])
{
    if (!quarantine_has_suspects(quarantine)) {
        return false;
    }
    const struct evidence *last = &quarantine->record->last.evidence;
    char label[LABEL_TEXT_SIZE] = "a request";
    for (size_t i = 0; i < EVIDENCE_LEVELS; i++) {
        if (suspects_have(&quarantine->record->suspects, last->fingerprints[i])) {
            (void)label_text(&last->label, label);
        }
    }
    (void)snprintf(ret_text, HEALTH_SENTENCE_SIZE,
                   "%s has crashed a server, and is refused for %d minutes: %s report the bug, "
                   "with the quarantine messages from the logs",
                   label, SUSPECT_MINUTES,
                   quarantine_blocks_maintenance(quarantine)
                       ? "lease expiry or compaction is blocked until then;"
                       : "stop the client that sends it, and");
    return true;
}

/* The key may contain quotes, but the rest of the sentence has none. */
void quarantine_remove_key(char *sentence)
{
    char *key = strstr(sentence, " on key \"");
    if (key != NULL) {
        const char *rest = strrchr(key, '"') + 1;
        memmove(key, rest, strlen(rest) + 1);
    }
}

/* ---- the operator's VOID ---- */

static void describe_plan(const struct kvapp_node *node, const struct testimony *testimony,
                          struct buf *text)
{
    const struct held_entry *held = &node->quarantine->held;
    const struct decision *decision = &held->dependents.decision;
    char entry[ENTRY_TEXT_SIZE];
    buf_print(text, "held: %s\nto void:", entry_text(held, entry));
    for (size_t i = 0; i < decision->range_count; i++) {
        const struct index_range *range = &decision->ranges[i];
        buf_print(text, "%s %" PRIu64, i == 0 ? "" : ",", range->first);
        if (range->last > range->first) {
            buf_print(text, "-%" PRIu64, range->last);
        }
    }
    buf_print(text,
              " (%" PRIu64 " in total: the entry, the rest of its write batch, and its retries)",
              held->dependents.count);
    if (testimony_is_proof(testimony)) {
        buf_print(text, "\nrisk: none, because no member has applied it");
        return;
    }
    char doubt[REMEDY_SIZE];
    write_doubt(testimony, doubt);
    buf_print(text,
              "\n"
              "risk: %s. In that case these writes are lost even if they were acknowledged, and "
              "later writes may have different results",
              doubt);
}

int quarantine_plan_void(const struct kvapp_node *node, uint64_t index, bool force,
                         struct buf *text)
{
    const struct held_entry *held = &node->quarantine->held;
    if (held->index == 0 && index > kv_applied_index(node_kv(node)) &&
        index <= raft_last_index(node->core.raft)) {
        buf_print(text, "the leader has not reached entry %" PRIu64 " yet: try again", index);
        return KV_ERR_BUSY;
    }
    if (held->index == 0) {
        buf_print(text, "the leader is not held at any entry, so there is nothing to void");
        return KV_ERR_NOT_FOUND;
    }
    if (index != 0 && index != held->index) {
        buf_print(text, "the held entry is %" PRIu64 ", not %" PRIu64, held->index, index);
        return KV_ERR_NOT_FOUND;
    }
    if (held->next <= node->core.commit_index || !held_entry_is_read(held)) {
        buf_print(text, "the leader is still reading the log after the held entry: try again");
        return KV_ERR_BUSY;
    }
    const struct testimony testimony = voiding_testimony(node, held->index, 0);
    if (testimony.applied_by != 0) {
        buf_print(text,
                  "node %" PRIu64 " has applied entry %" PRIu64
                  ", so it is not voided: the held servers get a snapshot instead",
                  testimony.applied_by, held->index);
        return KV_ERR_REFUSED;
    }
    if (!voiding_is_possible(node->quarantine)) {
        buf_print(text, "entry %" PRIu64 " has no command, or is already void", held->index);
        return KV_ERR_REFUSED;
    }
    describe_plan(node, &testimony, text);
    if (testimony.finished_by != 0 && !force) {
        buf_print(text, "\nuse --even-if-applied to void the entry anyway");
        return KV_ERR_REFUSED;
    }
    return 0;
}
