/* Times as people type and read them. Times are in milliseconds since 1970. */
#ifndef TOOLS_COMMON_TIME_TEXT_H
#define TOOLS_COMMON_TIME_TEXT_H

#include <stddef.h>
#include <stdint.h>

/*
 * Parses one of these forms, in any letter case. Returns false with a message in `error`.
 *
 *     now │ 10m ago │ 1h30m ago │ 2 hours ago │ @1798466700.5
 *     [2026-12-28 │ today │ yesterday] [T] 14:05[:30[.123]] [am │ pm] [Z │ UTC │ +01:00 │ ZONE]
 *
 * A date alone means midnight, and a time of day alone its most recent occurrence. ZONE is a name
 * such as Europe/Berlin, or an abbreviation of the local zone, which is the default. A time that is
 * skipped or repeated by a daylight saving change is an error.
 *
 * A named zone temporarily changes $TZ, so call this before starting threads.
 */
bool time_text_parse(const char *text, uint64_t now_ms, uint64_t *ret_ms, char *error,
                     size_t error_size);

/* Parses an ISO 8601 date and time, in UTC unless it has an offset. Safe in any thread. */
bool time_text_parse_iso(const char *text, uint64_t *ret_ms);

/* A string returned by value, for use in an expression: time_text_utc(ms).text. */
struct time_text {
    char text[64];
};

/* These return RFC 3339 with milliseconds, which time_text_parse accepts. */
struct time_text time_text_utc(uint64_t ms);
struct time_text time_text_local(uint64_t ms);

#endif
