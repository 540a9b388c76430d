#include "server/process/log.h"

#include "base/memory.h"
#include "base/utf8.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { TIME_SIZE = 40, SETTLE_MS = 10 };

static const char *const level_names[] = {"ERROR", "WARN ", "INFO ", "DEBUG"};

/* red, yellow, green, grey */
static const char *const level_colours[] = {"\033[31m", "\033[33m", "\033[32m", "\033[90m"};

bool log_wants_colour(int file)
{
    const char *refused = getenv("NO_COLOR");
    return isatty(file) && (refused == NULL || refused[0] == '\0');
}

/* Formats the local time with milliseconds; `format` is for strftime. Returns the offset from UTC
 * in minutes. */
static long print_time(const char *format, char ret_text[TIME_SIZE])
{
    struct timespec now;
    struct tm parts;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    (void)localtime_r(&now.tv_sec, &parts);
    size_t size = strftime(ret_text, TIME_SIZE, format, &parts);
    (void)snprintf(ret_text + size, TIME_SIZE - size, ".%03ld", now.tv_nsec / 1000000);
    return parts.tm_gmtoff / 60;
}

/* ---- JSON ---- */

/* Splits "node 3: message", as a node begins its lines. Returns 0 for a line without an id. */
static uint64_t take_node_id(const char **line)
{
    uint64_t id = 0;
    int size = 0;
    if (sscanf(*line, "node %" SCNu64 ": %n", &id, &size) != 1 || size == 0) {
        return 0;
    }
    *line += size;
    return id;
}

static void print_json(const struct log_style *style, enum kvapp_log_level level, const char *line,
                       struct buf *out)
{
    static const char *const names[] = {"error", "warn", "info", "debug"};
    char time[TIME_SIZE];
    const long offset = print_time("%Y-%m-%dT%H:%M:%S", time);
    const long distance = offset < 0 ? -offset : offset;
    const uint64_t node = take_node_id(&line);
    buf_print(out, "{\"time\": \"%s%c%02ld:%02ld\", \"level\": \"%s\", ", time,
              offset < 0 ? '-' : '+', distance / 60, distance % 60, names[level]);
    if (style->has_shard) {
        buf_print(out, "\"shard\": %u, ", style->shard);
    }
    if (node != 0) {
        buf_print(out, "\"node\": %" PRIu64 ", ", node);
    }
    buf_print(out, "\"message\": ");
    utf8_put_json_string(slice_of_string(line), out);
    buf_print(out, "}");
}

/* ---- lines ---- */

static void print_priority(const struct log_style *style, enum kvapp_log_level level,
                           struct buf *out)
{
    static const int priorities[] = {3, 4, 6, 7}; /* syslog(3) */
    if (style->has_priority) {
        buf_print(out, "<%d>", priorities[level]);
    }
}

static void print_text(const struct log_style *style, const char *text, struct buf *out)
{
    if (style->has_shard) {
        buf_print(out, "shard %u: ", style->shard);
    }
    buf_print(out, "%s", text);
}

char *log_format(const struct log_style *style, enum kvapp_log_level level, const char *line)
{
    struct buf out = {0};
    print_priority(style, level, &out);
    if (style->json) {
        print_json(style, level, line, &out);
    } else {
        char time[TIME_SIZE];
        (void)print_time("%Y-%m-%d %H:%M:%S", time);
        buf_print(&out, "%s %s%s%s ", time, style->colour ? level_colours[level] : "",
                  level_names[level], style->colour ? "\033[0m" : "");
        print_text(style, line, &out);
    }
    buf_put_u8(&out, '\0');
    return (char *)out.data;
}

/* ---- the target ---- */

struct standard_error {
    struct line_file out;
    struct log_style style;
};

static int write_line(void *context, const char *line)
{
    return line_file_write(&((struct standard_error *)context)->out, line);
}

static char *describe_gap(void *context, uint64_t count)
{
    char text[100];
    (void)snprintf(text, sizeof text,
                   "%" PRIu64 " lines are missing here, because the log could not be written",
                   count);
    return log_format(&((struct standard_error *)context)->style, KVAPP_LOG_WARN, text);
}

void log_begin(struct log_style *style, int file)
{
    struct standard_error *target = memory_new(1, sizeof *target);
    *target = (struct standard_error){.out = {.file = file}, .style = *style};
    style->writer = line_writer_new(&(struct line_target){write_line, describe_gap, free, target});
    if (style->writer == NULL) {
        free(target);
    }
}

void log_end(struct log_style *style)
{
    if (style->writer != NULL) {
        (void)line_writer_free(style->writer);
        style->writer = NULL;
    }
}

/* Takes over the line. */
static void put(const struct log_style *style, char *line)
{
    if (style->writer != NULL) {
        line_writer_put(style->writer, line);
        line_writer_settle(style->writer, SETTLE_MS);
    } else {
        (void)line_file_write(&(struct line_file){.file = STDERR_FILENO}, line);
    }
    free(line);
}

void log_line(void *context, enum kvapp_log_level level, const char *line)
{
    const struct log_style *style = context;
    put(style, log_format(style, level, line));
}

void log_unwritten(void *context, struct kvapp_unwritten *ret_unwritten)
{
    const struct log_style *style = context;
    *ret_unwritten = (struct kvapp_unwritten){0};
    if (style->writer != NULL) {
        line_writer_look(style->writer, ret_unwritten);
    }
}

void log_sentence(struct log_style *style, const char *sentence)
{
    if (style->json) {
        log_line(style, KVAPP_LOG_ERROR, sentence);
        return;
    }
    struct buf out = {0};
    print_priority(style, KVAPP_LOG_ERROR, &out);
    print_text(style, sentence, &out);
    buf_put_u8(&out, '\0');
    put(style, (char *)out.data);
}
