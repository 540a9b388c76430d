/*
 * The run executes in a child process, connected to this one by a socket. The parent sends the time
 * up to which the run may advance. The run replies with its events, one per line, followed by the
 * time that it has reached:
 *
 *     parent ── u64 ──► run
 *     parent ◄── {"at":...}\n{"at":...}\n=1204393\n ── run
 *
 * To rewind, the parent terminates the child and starts a new one, which repeats the run up to the
 * target time.
 */
#include "sim/viewer/web/replay.h"

#include "base/json.h"
#include "base/memory.h"
#include "base/number.h"
#include "config/program/destination.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    PART_SIZE = 64 * 1024,
    EVENTS_MAX = 500 * 1000,
    TEXT_MAX = 256 * 1024 * 1024, /* bytes of all events together */
    FILES_MAX = 256,
    SEARCH_US = 100 * 1000, /* how exactly the end of a run is found */
};

struct event {
    uint64_t at_us;
    size_t end; /* in `text` */
};

struct replay {
    struct watch_recipe recipe;
    pid_t process; /* 0: not running */
    int socket;
    uint64_t now_us;
    bool has_ended;
    struct buf text; /* all events, without anything between them */
    struct event *events;
    size_t event_count;
    size_t event_capacity;
    struct buf unread;
};

/* ---- the process of the run ---- */

struct teller {
    struct watch_audience audience;
    int parent;
    struct buf out;
};

static void flush(struct teller *teller)
{
    if (!destination_write(teller->parent, buf_slice(&teller->out))) {
        _exit(0); /* The parent has ended. */
    }
    buf_clear(&teller->out);
}

static void tell(struct watch_audience *audience, struct slice event)
{
    struct teller *teller = CONTAINER_OF(audience, struct teller, audience);
    buf_append_slice(&teller->out, event);
    buf_put_u8(&teller->out, '\n');
    if (teller->out.size > PART_SIZE) {
        flush(teller);
    }
}

static uint64_t wait_for_parent(struct watch_audience *audience, uint64_t now_us)
{
    struct teller *teller = CONTAINER_OF(audience, struct teller, audience);
    uint64_t until_us = 0;
    ssize_t size = -1;
    buf_print(&teller->out, "=%" PRIu64 "\n", now_us);
    flush(teller);
    do {
        size = read(teller->parent, &until_us, sizeof until_us);
    } while (size < 0 && errno == EINTR);
    if (size != sizeof until_us) {
        _exit(0);
    }
    return until_us;
}

/* ---- the parent ---- */

/* Returns how the process has ended, as waitpid tells it; it may have ended before. */
static int end_process(struct replay *replay)
{
    int status = 0;
    if (replay->process != 0) {
        (void)close(replay->socket);
        (void)kill(replay->process, SIGKILL);
        (void)waitpid(replay->process, &status, 0);
        replay->process = 0;
    }
    return status;
}

static void add_event(struct replay *replay, struct slice line)
{
    static const char at[] = "{\"at\":";
    struct event event = {0};
    const uint8_t *comma = memchr(line.data, ',', line.size);
    if (comma != NULL) {
        const uint8_t *digits = line.data + sizeof at - 1;
        (void)number_parse_digits(slice_of(digits, (size_t)(comma - digits)), &event.at_us);
    }
    buf_append_slice(&replay->text, line);
    event.end = replay->text.size;
    replay->events = memory_make_room(replay->events, replay->event_count, &replay->event_capacity,
                                      sizeof *replay->events);
    replay->events[replay->event_count++] = event;
}

/* Ends the run, and says why in its last event. */
static void end_replay(struct replay *replay, const char *sentence)
{
    struct buf line = {0};
    buf_put_u8(&line, '{');
    json_put_number(&line, "at", replay->now_us);
    json_put_text(&line, "kind", "end");
    json_put_text(&line, "text", sentence);
    buf_put_u8(&line, '}');
    add_event(replay, buf_slice(&line));
    buf_done(&line);
    replay->has_ended = true;
    (void)end_process(replay);
}

/* Takes the complete lines. Returns true after the last one of an answer. */
static bool take_lines(struct replay *replay)
{
    size_t taken = 0;
    bool is_complete = false;
    while (!is_complete) {
        const uint8_t *line = replay->unread.data + taken;
        const uint8_t *end = memchr(line, '\n', replay->unread.size - taken);
        if (end == NULL) {
            break;
        }
        const struct slice text = slice_of(line, (size_t)(end - line));
        taken += text.size + 1;
        if (text.size > 0 && text.data[0] == '=') {
            (void)number_parse_digits(slice_after(text, 1), &replay->now_us);
            is_complete = true;
        } else {
            add_event(replay, text);
        }
    }
    buf_consume(&replay->unread, taken);
    return is_complete;
}

/* Reads what the run tells until it waits. */
static void read_answer(struct replay *replay)
{
    while (replay->process != 0 && !take_lines(replay)) {
        ssize_t size = read(replay->socket, buf_reserve(&replay->unread, PART_SIZE), PART_SIZE);
        if (size > 0) {
            replay->unread.size += (size_t)size;
        } else if (size == 0 || errno != EINTR) {
            end_replay(replay,
                       WIFSIGNALED(end_process(replay))
                           ? "a simulated server has failed an assertion; the message is in the "
                             "terminal of kvapp sim"
                           : "the run has ended");
        }
    }
}

/* The connections of browsers belong to the parent. They would stay open if the run had them, too.
 */
static void close_others(int socket)
{
    for (int file = STDERR_FILENO + 1; file < FILES_MAX; file++) {
        if (file != socket) {
            (void)close(file);
        }
    }
}

static void run(const struct watch_recipe *recipe, int socket)
{
    close_others(socket);
    struct teller teller = {
        .audience = {.tell = tell, .wait = wait_for_parent},
        .parent = socket,
    };
    watch_run(recipe, &teller.audience);
    flush(&teller);
}

static void start_process(struct replay *replay)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) {
        end_replay(replay, "cannot create a socket for the run");
        return;
    }
    const pid_t process = fork();
    if (process == 0) {
        run(&replay->recipe, ends[1]);
        _exit(0);
    }
    (void)close(ends[1]);
    if (process < 0) {
        (void)close(ends[0]);
        end_replay(replay, "cannot create a process for the run");
        return;
    }
    replay->process = process;
    replay->socket = ends[0];
    read_answer(replay);
}

/* ---- the time line ---- */

struct replay *replay_new(const struct watch_recipe *recipe)
{
    struct replay *replay = memory_new(1, sizeof *replay);
    replay->recipe = *recipe;
    return replay;
}

void replay_free(struct replay *replay)
{
    if (replay != NULL) {
        (void)end_process(replay);
        buf_done(&replay->text);
        buf_done(&replay->unread);
        free(replay->events);
        free(replay);
    }
}

void replay_advance(struct replay *replay, uint64_t until_us)
{
    if (replay->has_ended) {
        return;
    }
    if (replay->process == 0) {
        start_process(replay);
    }
    if (replay->event_count > EVENTS_MAX || replay->text.size > TEXT_MAX) {
        end_replay(replay, "the timeline is full: go back, or start another scene");
    }
    if (replay->process != 0 && replay->now_us < until_us) {
        (void)destination_write(replay->socket, slice_of(&until_us, sizeof until_us));
        read_answer(replay);
    }
}

uint64_t replay_find_end(const struct watch_recipe *recipe)
{
    struct watch_recipe silent = *recipe;
    silent.from_us = UINT64_MAX;
    struct replay *replay = replay_new(&silent);
    while (!replay->has_ended) {
        replay_advance(replay, replay->now_us + SEARCH_US);
    }
    const uint64_t end_us = replay->now_us;
    replay_free(replay);
    return end_us;
}

/* Forgets the events after `at_us`. */
static void forget_after(struct replay *replay, uint64_t at_us)
{
    while (replay->event_count > 0 && replay->events[replay->event_count - 1].at_us > at_us) {
        replay->event_count--;
    }
    replay->text.size = replay->event_count == 0 ? 0 : replay->events[replay->event_count - 1].end;
}

bool replay_order(struct replay *replay, const struct watch_order *order)
{
    struct watch_recipe *recipe = &replay->recipe;
    while (recipe->order_count > 0 &&
           recipe->orders[recipe->order_count - 1].at_us > order->at_us) {
        recipe->order_count--;
    }
    if (recipe->order_count == WATCH_ORDERS_MAX) {
        return false;
    }
    (void)end_process(replay);
    buf_clear(&replay->unread);
    forget_after(replay, order->at_us);
    recipe->told_us = order->at_us;
    recipe->orders[recipe->order_count] = *order;
    /* The order comes after everything that the audience has seen. */
    recipe->orders[recipe->order_count++].at_us = order->at_us + 1;
    replay->now_us = order->at_us;
    replay->has_ended = false;
    return true;
}

uint64_t replay_now_us(const struct replay *replay)
{
    return replay->now_us;
}

bool replay_has_ended(const struct replay *replay)
{
    return replay->has_ended;
}

size_t replay_write(const struct replay *replay, size_t first, struct buf *out)
{
    for (size_t i = first; i < replay->event_count; i++) {
        const size_t begin = i == 0 ? 0 : replay->events[i - 1].end;
        if (i > first) {
            buf_put_u8(out, ',');
        }
        buf_append(out, replay->text.data + begin, replay->events[i].end - begin);
    }
    return replay->event_count;
}
