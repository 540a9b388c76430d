/* Refuses requests that have crashed a server. Each check sits right before the execution. */
#include "cluster/node.h"

STATIC_CHECK(SUSPECT_MINUTES == 15, "the sentence names the time");

const char quarantine_refusal_sentence[] =
    "this request has crashed a server and is quarantined for 15 minutes: do not retry it, and "
    "report the bug";

static bool count(struct quarantine *quarantine, bool is_refused)
{
    quarantine->refused_count += is_refused;
    return is_refused;
}

bool quarantine_refuses(struct quarantine *quarantine, struct slice command)
{
    return count(quarantine, suspects_match(&quarantine->record->suspects, command) != 0);
}

bool quarantine_refuses_words(struct quarantine *quarantine, const struct raw_request *words)
{
    return count(quarantine,
                 suspects_have(&quarantine->record->suspects, fingerprint_words(words)));
}

bool quarantine_rejects_suspect(struct quarantine *quarantine, const struct request *request,
                                struct slice command)
{
    const uint64_t suspect = suspects_match(&quarantine->record->suspects, command);
    if (suspect != 0) {
        quarantine->maintenance =
            request->caller->is_maintenance ? suspect : quarantine->maintenance;
        quarantine_fail(request);
    }
    return count(quarantine, suspect != 0);
}

void quarantine_fail(const struct request *request)
{
    request_fail(request, KV_ERR_REFUSED, quarantine_refusal_sentence);
}
