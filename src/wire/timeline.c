#include "wire/timeline.h"

#include <stdio.h>

void timeline_begin(struct timeline *timeline, uint64_t started_us)
{
    buf_clear(&timeline->steps);
    *timeline = (struct timeline){.started_us = started_us, .steps = timeline->steps};
}

uint64_t timeline_waited_us(const struct timeline *timeline, uint64_t now_us)
{
    const uint64_t since_us = timeline->waits_since_us;
    return timeline->waited_us + (since_us != 0 && now_us > since_us ? now_us - since_us : 0);
}

void timeline_add(struct timeline *timeline, enum step_kind kind, uint64_t server, uint64_t at_us)
{
    struct buf *steps = &timeline->steps;
    timeline->waited_us = timeline_waited_us(timeline, at_us);
    timeline->waits_since_us = kind == STEP_FOUND_NOTHING ? at_us : 0;
    if (steps->size < (size_t)STEPS_MAX * STEP_SIZE) {
        buf_put_u32(steps, (uint32_t)kind);
        buf_put_u64(steps, server);
        buf_put_u64(steps, at_us > timeline->started_us ? at_us - timeline->started_us : 0);
    }
}

bool step_next(struct reader *steps, struct step *ret_step)
{
    if (steps->left == 0) {
        return false;
    }
    ret_step->kind = (enum step_kind)reader_u32(steps);
    ret_step->server = reader_u64(steps);
    ret_step->after_us = reader_u64(steps);
    return !steps->failed;
}

void step_text(const struct step *step, char ret_text[STEP_TEXT_SIZE])
{
    static const struct {
        const char *text;
        bool names_server;
    } texts[STEP_KINDS] = {
        [STEP_RECEIVED] = {"received by server", true},
        [STEP_FORWARDED] = {"forwarded to the leader, server", true},
        [STEP_LEADER_ANSWERED] = {"answered by server", true},
        [STEP_FOUND_NOTHING] = {"found nothing, waits for an element", false},
        [STEP_OFFERED] = {"woken, there is an element", false},
        [STEP_PROPOSED] = {"proposed as a log entry", false},
        [STEP_STORED] = {"stored by server", true},
        [STEP_ACKNOWLEDGED] = {"acknowledged by server", true},
        [STEP_COMMITTED] = {"committed", false},
        [STEP_APPLIED] = {"applied", false},
        [STEP_HELD] = {"held until waiting clients are served", false},
        [STEP_CONFIRMED] = {"confirmed by a quorum", false},
        [STEP_LEASE] = {"confirmed by the lease", false},
        [STEP_READ_INDEX] = {"confirmed by the leader, server", true},
        [STEP_ANSWERED] = {"answered", false},
    };
    if (texts[step->kind].names_server) {
        (void)snprintf(ret_text, STEP_TEXT_SIZE, "%s %llu", texts[step->kind].text,
                       (unsigned long long)step->server);
    } else {
        (void)snprintf(ret_text, STEP_TEXT_SIZE, "%s", texts[step->kind].text);
    }
}

void timeline_message_encode(const struct timeline_message *message, struct buf *out)
{
    const size_t mark = frame_begin(out, FRAME_TIMELINE);
    buf_put_u64(out, message->request_id);
    buf_put_u32(out, (uint32_t)(message->steps.size / STEP_SIZE));
    buf_append_slice(out, message->steps);
    frame_end(out, mark);
}

int timeline_message_decode(struct slice payload, struct timeline_message *ret_message)
{
    struct reader reader = reader_of(payload);
    struct timeline_message message = {.request_id = reader_u64(&reader)};
    const uint32_t count = reader_u32(&reader);
    if (reader.failed || count > STEPS_MAX || reader.left != (size_t)count * STEP_SIZE) {
        return KV_ERR_MALFORMED;
    }
    message.steps = slice_of(reader.at, reader.left);
    struct step step;
    while (step_next(&reader, &step)) {
        if ((unsigned)step.kind >= STEP_KINDS) {
            return KV_ERR_MALFORMED;
        }
    }
    *ret_message = message;
    return 0;
}
