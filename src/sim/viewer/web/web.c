/*
 * The viewer's web server. It serves one request per connection.
 *
 *     GET  /, /watch.js, ...                 the page
 *     GET  /run/FROM/UNTIL                   the events from number FROM on; the run first advances
 *                                            to UNTIL, in simulated microseconds
 *     POST /order/AT/VERB/SERVER/OTHER       rewinds to time AT and executes the order there
 *     POST /scene/NAME                       begins another scene
 *
 * Requests that access the run require the secret from the printed URL, which the page sends as
 * "Authorization: Bearer SECRET". Pages from other sites do not know the secret. They cannot read
 * this page either, because the Host header must be 127.0.0.1 or localhost.
 */
#include "base/amounts.h"
#include "base/json.h"
#include "base/memory.h"
#include "base/number.h"
#include "console/pages/pages.h"
#include "io/io.h"
#include "kvapp/err.h"
#include "sim/viewer/report.h"
#include "sim/viewer/scenes.h"
#include "sim/viewer/web/replay.h"
#include "sim/viewer/web/watch.h"
#include "wire/http/http_server.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    CONNECTIONS_MAX = 32,
    SECRET_SIZE = 33,
    ADVANCE_US_MAX = 5 * 1000 * 1000, /* how far one request lets the run go on */
    WORDS_MAX = 5,
    LAST_US = 3 * 1000 * 1000, /* how much of a seed's run one sees */
};

struct web {
    struct io *io;
    struct io_accept accept;
    struct io_listener *listener;
    struct io_signal signal;
    bool has_ended;
    uint16_t port;
    char secret[SECRET_SIZE];
    struct watch_recipe recipe;
    struct replay *replay;
    uint64_t number; /* of the run: it changes with each order and each scene */
    size_t connection_count;
};

struct connection {
    struct web *web;
    struct io_stream *stream;
    struct io_receive receive;
    struct io_send send;
    struct io_close close;
    struct http_server server;
    struct buf out;
};

struct answer {
    int status;
    const char *type;
    struct buf body;
};

/* ---- the run ---- */

static void answer_text(struct answer *answer, int status, const char *sentence)
{
    answer->status = status;
    answer->type = "text/plain; charset=utf-8";
    buf_print(&answer->body, "%s\n", sentence);
}

static void answer_run(struct web *web, const uint64_t *numbers, struct answer *answer)
{
    const uint64_t until_us = numbers[1];
    replay_advance(web->replay, least(until_us, replay_now_us(web->replay) + ADVANCE_US_MAX));
    answer->status = 200;
    answer->type = "application/json";
    struct buf *out = &answer->body;
    buf_put_u8(out, '{');
    json_put_number(out, "run", web->number);
    json_put_text(out, "scene", web->recipe.scene == NULL ? "" : web->recipe.scene->name);
    json_put_number(out, "from", web->recipe.from_us);
    json_put_name(out, "events");
    buf_put_u8(out, '[');
    const size_t count = replay_write(web->replay, numbers[0], out);
    buf_put_u8(out, ']');
    json_put_number(out, "count", count);
    json_put_number(out, "now", replay_now_us(web->replay));
    json_put_bool(out, "ended", replay_has_ended(web->replay));
    buf_put_u8(out, '}');
}

static void answer_order(struct web *web, const uint64_t *numbers, enum watch_verb verb,
                         struct answer *answer)
{
    const struct watch_order order = {
        .at_us = numbers[0],
        .verb = verb,
        .server = (uint32_t)numbers[2],
        .other = (uint32_t)numbers[3],
    };
    if (numbers[0] > replay_now_us(web->replay)) {
        answer_text(answer, 400, "the run has not reached that time yet");
    } else if (!replay_order(web->replay, &order)) {
        answer_text(answer, 400, "too many actions for one run: restart the scene");
    } else {
        web->number++;
        answer_text(answer, 200, "done");
    }
}

static void answer_scene(struct web *web, struct slice name, struct answer *answer)
{
    const struct scene *scene = scene_find(name);
    if (scene == NULL) {
        answer_text(answer, 404, "there is no such scene");
        return;
    }
    web->recipe.scene = scene;
    web->recipe.from_us = 0;
    replay_free(web->replay);
    web->replay = replay_new(&web->recipe);
    web->number++;
    answer_text(answer, 200, "done");
}

/* ---- requests ---- */

/* Splits "/a/b/c" into its words. Returns how many there are, or 0 if there are too many. */
static size_t split(struct slice path, struct slice words[WORDS_MAX])
{
    size_t count = 0;
    while (path.size > 0 && path.data[0] == '/') {
        path = slice_after(path, 1);
        const uint8_t *end = memchr(path.data, '/', path.size);
        const size_t size = end == NULL ? path.size : (size_t)(end - path.data);
        if (count == WORDS_MAX) {
            return 0;
        }
        words[count++] = slice_of(path.data, size);
        path = slice_after(path, size);
    }
    return count;
}

static bool is_word(struct slice word, const char *text)
{
    return slice_equal(word, slice_of_string(text));
}

/* Only names that no other site can have: a page of another site may let its own name resolve to
 * this machine. */
static bool is_own_host(struct slice host)
{
    /* The port may be another one, at the end of a tunnel, and browsers leave out port 80. */
    const uint8_t *colon = host.size == 0 ? NULL : memchr(host.data, ':', host.size);
    const struct slice name =
        colon == NULL ? host : slice_of(host.data, (size_t)(colon - host.data));
    return is_word(name, "127.0.0.1") || is_word(name, "localhost");
}

static bool knows_secret(const struct web *web, struct slice authorization)
{
    static const char scheme[] = "Bearer ";
    const size_t size = sizeof scheme - 1;
    return authorization.size == size + SECRET_SIZE - 1 &&
           memcmp(authorization.data, scheme, size) == 0 &&
           memcmp(authorization.data + size, web->secret, SECRET_SIZE - 1) == 0;
}

/* Answers what belongs to the run. */
static void answer_secret(struct web *web, const struct http_request *request,
                          const struct slice *words, size_t count, struct answer *answer)
{
    const bool posts = request->method == HTTP_OTHER;
    uint64_t numbers[WORDS_MAX] = {0};
    enum watch_verb verb = WATCH_WRITE;
    bool are_numbers = true;
    for (size_t i = 1; i < count && are_numbers; i++) {
        are_numbers = (is_word(words[0], "order") && i == 2) ||
                      number_parse_digits(words[i], &numbers[i - 1]);
    }
    if (!posts && count == 3 && is_word(words[0], "run") && are_numbers) {
        answer_run(web, numbers, answer);
    } else if (posts && count == 5 && is_word(words[0], "order") && are_numbers &&
               watch_verb_find(words[2], &verb)) {
        answer_order(web, numbers, verb, answer);
    } else if (posts && count == 2 && is_word(words[0], "scene")) {
        answer_scene(web, words[1], answer);
    } else {
        answer_text(answer, 404, "there is no such page");
    }
}

static void answer_request(struct web *web, const struct http_request *request,
                           struct answer *answer)
{
    struct slice words[WORDS_MAX];
    const size_t count = split(request->path, words);
    const bool is_root = is_word(request->path, "/");
    const struct page_file *file =
        pages_find(is_root ? slice_of_string("/watch.html") : request->path);
    if (!is_own_host(request->host)) {
        answer_text(answer, 421, "open the address that kvapp sim printed");
    } else if (file != NULL && request->method != HTTP_OTHER) {
        answer->status = 200;
        answer->type = file->type;
        buf_append_slice(&answer->body, file->bytes);
    } else if (is_word(request->path, "/lessons") || is_word(request->path, "/scenes")) {
        answer->status = 200;
        answer->type = "application/json";
        (is_word(request->path, "/lessons") ? lessons_write : scenes_write)(&answer->body);
    } else if (!knows_secret(web, request->authorization)) {
        answer_text(answer, 403,
                    "the secret is missing: open the address that kvapp sim printed, including the "
                    "part after the #");
    } else {
        answer_secret(web, request, words, count, answer);
    }
}

/* ---- connections ---- */

static void on_closed(struct io_close *close)
{
    struct connection *connection = CONTAINER_OF(close, struct connection, close);
    connection->web->connection_count--;
    buf_done(&connection->server.unread);
    buf_done(&connection->out);
    free(connection);
}

static void close_connection(struct connection *connection)
{
    connection->close.on_done = on_closed;
    io_stream_close(connection->web->io, connection->stream, &connection->close);
}

static void on_sent(struct io_send *send, int64_t)
{
    close_connection(CONTAINER_OF(send, struct connection, send));
}

static void send_answer(struct connection *connection, struct answer *answer)
{
    struct buf *out = &connection->out;
    http_put_status(answer->status, answer->status == 200 ? "OK" : "Refused", out);
    buf_print(out, PAGE_HEADERS "Cache-Control: no-store\r\n");
    http_put_last_body(answer->type, buf_slice(&answer->body), out);
    buf_done(&answer->body);
    connection->send = (struct io_send){
        .on_done = on_sent,
        .parts = {{.iov_base = out->data, .iov_len = out->size}},
        .part_count = 1,
    };
    io_send_start(connection->web->io, connection->stream, &connection->send);
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct connection *connection = CONTAINER_OF(receive, struct connection, receive);
    struct answer answer = {0};
    struct http_request request;
    struct http_refusal refusal;
    if (bytes.size == 0 || result < 0) {
        close_connection(connection);
        return;
    }
    buf_append_slice(&connection->server.unread, bytes);
    const int err = http_server_peek(&connection->server, &request, &refusal);
    if (err == KV_ERR_INCOMPLETE) {
        return;
    }
    io_receive_pause(connection->web->io, connection->stream);
    if (err != 0) {
        answer_text(&answer, refusal.status, refusal.sentence);
    } else {
        answer_request(connection->web, &request, &answer);
    }
    send_answer(connection, &answer);
}

static void on_accepted(struct io_accept *accept, struct io_stream *stream, int64_t)
{
    struct web *web = CONTAINER_OF(accept, struct web, accept);
    if (stream == NULL) {
        return;
    }
    if (web->connection_count == CONNECTIONS_MAX) {
        io_stream_close(web->io, stream, NULL);
        return;
    }
    struct connection *connection = memory_new(1, sizeof *connection);
    web->connection_count++;
    connection->web = web;
    connection->stream = stream;
    connection->receive.on_done = on_received;
    io_receive_start(web->io, stream, &connection->receive);
}

/* ---- the program ---- */

static void on_signal(struct io_signal *signal, int)
{
    CONTAINER_OF(signal, struct web, signal)->has_ended = true;
}

static int listen_on(struct web *web, uint16_t port)
{
    char text[32];
    struct io_address address;
    if (browsers_refuse_port(port)) {
        (void)fprintf(stderr,
                      "kvapp sim: browsers refuse port %u: choose another one, or omit --port\n",
                      port);
        return KV_ERR_ADDRESS;
    }
    (void)snprintf(text, sizeof text, "127.0.0.1:%u", port);
    CHECK(io_address_parse(text, &address) == 0);
    web->accept.on_done = on_accepted;
    const int err = io_listen(web->io, &address, &web->accept, &web->listener);
    if (err != 0) {
        (void)fprintf(stderr, "kvapp sim: cannot listen on %s: %s\n", text, io_error_sentence(err));
        return err;
    }
    web->port = io_listener_port(web->listener);
    return 0;
}

static int serve_page(const struct watch_recipe *recipe, uint16_t port)
{
    char reason[256];
    struct web web = {.recipe = *recipe, .signal = {.on_done = on_signal}};
    if (io_new(IO_BACKEND_PORTABLE, reason, sizeof reason, &web.io) != 0) {
        (void)fprintf(stderr, "kvapp sim: %s\n", reason);
        return 1;
    }
    (void)snprintf(web.secret, sizeof web.secret, "%016" PRIx64 "%016" PRIx64, io_random(web.io),
                   io_random(web.io));
    if (listen_on(&web, port) != 0) {
        io_free(web.io);
        return 1;
    }
    if (recipe->scene == NULL) {
        printf("simulating to find the end of this run\n");
        (void)fflush(stdout);
        const uint64_t end_us = replay_find_end(recipe);
        web.recipe.from_us = end_us > LAST_US ? end_us - LAST_US : 0;
    }
    web.replay = replay_new(&web.recipe);
    replay_advance(web.replay, web.recipe.from_us);
    (void)io_signal_start(web.io, &web.signal);
    printf("open http://127.0.0.1:%u/#%s\nstop with Ctrl-C\n", web.port, web.secret);
    (void)fflush(stdout);
    while (!web.has_ended && io_run(web.io, UINT64_MAX) == 0) {
    }
    replay_free(web.replay);
    return 0;
}

int watch_main(const struct options *options, const struct sim_plan *plan)
{
    struct watch_recipe recipe = {.options = plan->options};
    if (options_given(options, OPTION_SEED)) {
        recipe.options.seed = plan->first;
    } else {
        recipe.scene = scene_find(options->values[OPTION_SCENE].text);
        if (recipe.scene == NULL) {
            (void)fputs("kvapp sim: --scene must be one of the scenes listed in kvapp sim --help\n",
                        stderr);
            return SIM_USAGE;
        }
    }
    return serve_page(&recipe, (uint16_t)options_number(options, OPTION_PORT));
}
