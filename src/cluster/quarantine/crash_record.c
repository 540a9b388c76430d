#include "cluster/quarantine/crash_record.h"

#include "base/mutation.h"

/*
 * A death with a known cause blames its request immediately, and the second one holds its entry.
 * SIGKILL hits whatever happens to execute, so by itself it never counts. An OOM kill leaves two
 * signs: the call was exhausting the memory, and the machine's count of OOM kills has risen. With
 * only one of them, as under systemd-oomd, it takes three deaths in the same place.
 */
enum { FAULTS_MAX = 2, DEATHS_MAX = 3 };

uint64_t crash_record_held_index(const struct crash_record *record)
{
    const struct crash *crash = &record->entry;
    return crash->faults >= FAULTS_MAX || crash->deaths >= DEATHS_MAX ? crash->evidence.index : 0;
}

void crash_record_hold(struct crash_record *record)
{
    record->entry.faults = FAULTS_MAX;
}

void crash_record_allow_retry(struct crash_record *record)
{
    if (crash_record_held_index(record) != 0) {
        record->entry.faults = FAULTS_MAX - 1;
        record->entry.deaths = DEATHS_MAX - 1;
    }
}

void evidence_add_to(const struct evidence *evidence, struct suspects *suspects, uint64_t until_ms)
{
    for (size_t i = 0; i < EVIDENCE_LEVELS; i++) {
        suspects_add(suspects, evidence->fingerprints[i], until_ms);
    }
}

/* A sample may have caught any command of a script, so the script identifies the place. */
static bool is_same_place(const struct evidence *one, const struct evidence *other)
{
    const size_t level = one->fingerprints[EVIDENCE_WORDS] != 0 ? EVIDENCE_WORDS : EVIDENCE_COMMAND;
    return one->index != 0 ? one->index == other->index
                           : one->fingerprints[level] == other->fingerprints[level];
}

void crash_record_add_death(struct crash_record *record, enum crash_cause cause,
                            const struct evidence *evidence, uint64_t wall_ms)
{
    const bool is_replay = evidence->index != 0 && evidence->index <= record->finished_index;
    record->running_index = 0;
    record->has_sample = false;
    if (cause == CRASH_KILLED && is_replay) {
        return;
    }
    struct crash *crash = evidence->index != 0 ? &record->entry : &record->request;
    if (!is_same_place(evidence, &crash->evidence)) {
        *crash = (struct crash){0};
    }
    if (crash->deaths == 0 || evidence->label.name[0] != '\0') {
        crash->evidence = *evidence;
    }
    crash->cause = cause;
    crash->deaths++;
    crash->faults += cause != CRASH_KILLED;
    if (cause == CRASH_KILLED && crash->deaths < DEATHS_MAX) {
        return;
    }
    record->last = *crash;
    record->has_news = true;
    record->crash_count++;
    if (!is_replay) {
        evidence_add_to(&crash->evidence, &record->suspects, wall_ms + SUSPECT_MS);
    }
}

void crash_record_open(struct crash_record *record, const struct crash_record_start *start)
{
    if (start->owner == 0 || record->owner != start->owner ||
        record->suspects.count > SUSPECTS_MAX) {
        record->owner = 0; /* In case this process is killed half way. */
        __atomic_signal_fence(__ATOMIC_SEQ_CST);
        *record = (struct crash_record){
            .doubts = DOUBT_OWN, .mark = record->mark, .dispute = record->dispute};
        __atomic_signal_fence(__ATOMIC_SEQ_CST);
        record->owner = start->owner;
    }
    const bool has_sample = record->has_sample && record->sample.index == record->running_index;
    const bool has_oom_kill = start->oom_kills > record->oom_kills;
    if (has_sample || (has_oom_kill && record->running_index != 0)) {
        const struct evidence evidence =
            has_sample ? record->sample : (struct evidence){.index = record->running_index};
        crash_record_add_death(record, has_sample && has_oom_kill ? CRASH_MEMORY : CRASH_KILLED,
                               &evidence, start->wall_ms);
    }
    if (MUTATION(blame_any_kill) && record->finished_index != 0) {
        const struct evidence last = {.index = record->finished_index};
        crash_record_add_death(record, CRASH_SIGNAL, &last, start->wall_ms);
    }
    if (record->environment != start->environment) {
        crash_record_allow_retry(record); /* The bug may be fixed, or there is more memory. */
    }
    record->has_sample = false;
    record->running_index = 0;
    record->environment = start->environment;
    record->oom_kills = start->oom_kills;
}

const char *crash_cause_text(uint32_t cause)
{
    static const char *const texts[CRASH_CAUSES] = {
        [CRASH_NONE] = "unknown cause",   [CRASH_CHECK] = "failed check",
        [CRASH_SIGNAL] = "fatal signal",  [CRASH_TIMEOUT] = "stopped by the watchdog",
        [CRASH_MEMORY] = "out of memory", [CRASH_KILLED] = "killed repeatedly",
    };
    return texts[cause < CRASH_CAUSES ? cause : CRASH_NONE];
}
