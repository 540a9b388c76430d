#include "cluster/quarantine/suspects.h"

#include "store/encoding/command_iterator.h"

/* A suspect with less time left is not reported, or servers would pass it around forever. */
enum { REPORTED_MS_MIN = 10 * 1000 };

static size_t find(const struct suspects *suspects, uint64_t fingerprint)
{
    size_t at = 0;
    while (at < suspects->count && suspects->at[at].fingerprint != fingerprint) {
        at++;
    }
    return at;
}

bool suspects_have(const struct suspects *suspects, uint64_t fingerprint)
{
    return find(suspects, fingerprint) < suspects->count;
}

void suspects_add(struct suspects *suspects, uint64_t fingerprint, uint64_t until_ms)
{
    if (fingerprint == 0) {
        return;
    }
    size_t at = find(suspects, fingerprint);
    if (at == SUSPECTS_MAX) {
        at = 0;
        for (size_t i = 1; i < SUSPECTS_MAX; i++) {
            at = suspects->at[i].until_ms < suspects->at[at].until_ms ? i : at;
        }
    }
    if (at == suspects->count || suspects->at[at].until_ms < until_ms) {
        suspects->at[at] = (struct suspect){.fingerprint = fingerprint, .until_ms = until_ms};
    }
    if (at == suspects->count) {
        suspects->count++;
    }
}

void suspects_remove(struct suspects *suspects, uint64_t fingerprint)
{
    const size_t at = find(suspects, fingerprint);
    if (at < suspects->count) {
        suspects->at[at] = suspects->at[--suspects->count];
    }
}

void suspects_expire(struct suspects *suspects, uint64_t now_ms)
{
    for (size_t i = suspects->count; i > 0; i--) {
        struct suspect *suspect = &suspects->at[i - 1];
        if (suspect->until_ms <= now_ms) {
            *suspect = suspects->at[--suspects->count];
        } else if (suspect->until_ms > now_ms + SUSPECT_MS) { /* The clock was set back. */
            suspect->until_ms = now_ms + SUSPECT_MS;
        }
    }
}

uint64_t suspects_match(const struct suspects *suspects, struct slice bytes)
{
    struct command command;
    if (command_decode(bytes, &command) != 0) {
        return 0;
    }
    struct command_iterator commands = command_iterator_of_batch(command.commands);
    for (struct command one; command_next(&commands, &one);) {
        if (suspects_have(suspects, fingerprint_command(&one))) {
            return fingerprint_command(&one);
        }
    }
    const uint64_t whole = fingerprint_command(&command);
    return suspects_have(suspects, whole) ? whole : 0;
}

void suspects_report(const struct suspects *suspects, uint64_t now_ms,
                     struct quarantine_report *report)
{
    report->suspect_count = 0;
    for (size_t i = 0; i < suspects->count; i++) {
        const struct suspect *suspect = &suspects->at[i];
        if (suspect->until_ms >= now_ms + REPORTED_MS_MIN) {
            report->suspects[report->suspect_count++] = (struct reported_suspect){
                .fingerprint = suspect->fingerprint,
                .left_ms = (uint32_t)(suspect->until_ms - now_ms),
            };
        }
    }
}

/* Small differences are the report's latency, and must not extend the time again and again. */
void suspects_learn(struct suspects *suspects, uint64_t now_ms,
                    const struct quarantine_report *report)
{
    for (size_t i = 0; i < report->suspect_count; i++) {
        const struct reported_suspect *reported = &report->suspects[i];
        const size_t at = find(suspects, reported->fingerprint);
        const uint64_t until_ms = now_ms + reported->left_ms;
        if (reported->left_ms == 0) {
            suspects_remove(suspects, reported->fingerprint);
        } else if (at == suspects->count ||
                   suspects->at[at].until_ms + REPORTED_MS_MIN < until_ms) {
            suspects_add(suspects, reported->fingerprint, until_ms);
        }
    }
}
