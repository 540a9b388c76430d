#include "tools/common/time_text.h"

#include "base/fixed_text.h"
#include "base/memory.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>

enum { MINUTE_S = 60, HOUR_S = 60 * MINUTE_S, DAY_S = 24 * HOUR_S };

/* ---- printing ---- */

static struct time_text offset_text(long offset_s)
{
    struct time_text result;
    const long minutes = labs(offset_s) / MINUTE_S;
    (void)snprintf(result.text, sizeof result.text, "%c%02ld:%02ld", offset_s < 0 ? '-' : '+',
                   minutes / 60, minutes % 60);
    return result;
}

static struct time_text format(const struct tm *parts, uint64_t ms)
{
    struct time_text result = {"-"};
    if (parts != NULL) {
        const size_t size = strftime(result.text, sizeof result.text, "%Y-%m-%dT%H:%M:%S", parts);
        (void)snprintf(result.text + size, sizeof result.text - size, ".%03u%.6s",
                       (unsigned)(ms % 1000),
                       parts->tm_gmtoff == 0 ? "Z" : offset_text(parts->tm_gmtoff).text);
    }
    return result;
}

struct time_text time_text_utc(uint64_t ms)
{
    const time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    return format(gmtime_r(&seconds, &parts), ms);
}

struct time_text time_text_local(uint64_t ms)
{
    const time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    return format(localtime_r(&seconds, &parts), ms);
}

/* ---- tokens: each function advances *at only if it returns true ---- */

static void skip_spaces(const char **at)
{
    *at += strspn(*at, " ");
}

static bool take_char(const char **at, char wanted)
{
    const bool is_there = tolower((unsigned char)**at) == wanted;
    *at += is_there;
    return is_there;
}

/* Takes a whole word, and the spaces around it. */
static bool take_word(const char **at, const char *word)
{
    const char *begin = *at + strspn(*at, " ");
    const size_t size = strlen(word);
    if (strncasecmp(begin, word, size) != 0 || isalpha((unsigned char)begin[size])) {
        return false;
    }
    *at = begin + size;
    skip_spaces(at);
    return true;
}

static bool take_number(const char **at, size_t digits_min, size_t digits_max, int64_t *ret_number)
{
    int64_t number = 0;
    size_t count = 0;
    for (; count < digits_max && isdigit((unsigned char)(*at)[count]); count++) {
        number = number * 10 + ((*at)[count] - '0');
    }
    if (count < digits_min) {
        return false;
    }
    *at += count;
    *ret_number = number;
    return true;
}

/* Takes the decimals of a second, if there are any, and returns whole milliseconds. */
static int64_t take_fraction(const char **at)
{
    int64_t ms = 0;
    if ((**at == '.' || **at == ',') && isdigit((unsigned char)(*at)[1])) {
        int64_t weight = 100;
        for (++*at; isdigit((unsigned char)**at); ++*at, weight /= 10) {
            ms += weight * (**at - '0');
        }
    }
    return ms;
}

/* ---- relative times ---- */

static bool take_unit(const char **at, int64_t *ret_ms)
{
    static const struct {
        const char *words[5];
        int ms;
    } units[] = {
        {{"ms"}, 1},
        {{"s", "sec", "secs", "second", "seconds"}, 1000},
        {{"m", "min", "mins", "minute", "minutes"}, MINUTE_S * 1000},
        {{"h", "hr", "hrs", "hour", "hours"}, HOUR_S * 1000},
        {{"d", "day", "days"}, DAY_S * 1000},
        {{"w", "week", "weeks"}, 7 * DAY_S * 1000},
    };
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        for (size_t j = 0; j < 5 && units[i].words[j] != NULL; j++) {
            if (take_word(at, units[i].words[j])) {
                *ret_ms = units[i].ms;
                return true;
            }
        }
    }
    return false;
}

/* Parses the forms that need no time zone. The result may be negative. */
static bool parse_without_zone(const char *at, int64_t now_ms, int64_t *ret_ms)
{
    int64_t count;
    if (take_word(&at, "now")) {
        *ret_ms = now_ms;
    } else if (take_char(&at, '@')) {
        if (!take_number(&at, 1, 11, &count)) {
            return false;
        }
        *ret_ms = count * 1000 + take_fraction(&at);
    } else {
        *ret_ms = now_ms;
        do {
            int64_t unit_ms;
            if (*ret_ms < 0 || !take_number(&at, 1, 9, &count)) {
                return false;
            }
            const int64_t thousandths = take_fraction(&at);
            if (!take_unit(&at, &unit_ms)) {
                return false;
            }
            *ret_ms -= count * unit_ms + thousandths * unit_ms / 1000;
        } while (!take_word(&at, "ago"));
    }
    return *at == '\0';
}

/* ---- dates and times of day ---- */

struct typed_time {
    enum { DAY_RECENT, DAY_TODAY, DAY_YESTERDAY, DAY_DATE } day;
    int64_t date_s; /* DAY_DATE: its midnight, as if the zone were UTC */
    int64_t day_ms; /* since midnight */
    bool has_offset;
    int64_t offset_s;
    const char *zone; /* without an offset: a name, an abbreviation, or empty */
};

static bool take_date(const char **text, struct typed_time *typed)
{
    const char *at = *text;
    int64_t year;
    int64_t month;
    int64_t day;
    if (!take_number(&at, 4, 4, &year) || !take_char(&at, '-') || !take_number(&at, 1, 2, &month) ||
        !take_char(&at, '-') || !take_number(&at, 1, 2, &day)) {
        return false;
    }
    struct tm parts = {.tm_year = (int)year - 1900, .tm_mon = (int)month - 1, .tm_mday = (int)day};
    const time_t date_s = timegm(&parts);
    if (parts.tm_mon != month - 1 || parts.tm_mday != day) {
        return false;
    }
    typed->day = DAY_DATE;
    typed->date_s = date_s;
    *text = at;
    return true;
}

static bool take_time_of_day(const char **text, struct typed_time *typed)
{
    const char *at = *text;
    int64_t hour;
    int64_t minute = 0;
    int64_t second = 0;
    int64_t ms = 0;
    if (!take_number(&at, 1, 2, &hour)) {
        return false;
    }
    const bool has_minute = take_char(&at, ':');
    if (has_minute && !take_number(&at, 2, 2, &minute)) {
        return false;
    }
    if (has_minute && take_char(&at, ':')) {
        if (!take_number(&at, 2, 2, &second)) {
            return false;
        }
        ms = take_fraction(&at);
    }
    const bool is_pm = take_word(&at, "pm");
    if (is_pm || take_word(&at, "am")) {
        hour = hour < 1 || hour > 12 ? 24 : hour % 12 + (is_pm ? 12 : 0);
    } else if (!has_minute) {
        return false;
    }
    typed->day_ms = (hour * HOUR_S + minute * MINUTE_S + second) * 1000 + ms;
    *text = at;
    return hour < 24 && minute < 60 && second <= 60;
}

static bool parse_zone(const char *at, struct typed_time *typed)
{
    skip_spaces(&at);
    typed->zone = at;
    typed->has_offset = take_word(&at, "z") || take_word(&at, "utc") || take_word(&at, "gmt");
    const bool is_west = take_char(&at, '-');
    if (!is_west && !take_char(&at, '+')) {
        return *at == '\0' || (!typed->has_offset && isalpha((unsigned char)*at));
    }
    int64_t hours;
    int64_t minutes = 0;
    if (!take_number(&at, 1, 2, &hours) ||
        ((take_char(&at, ':') || *at != '\0') && !take_number(&at, 2, 2, &minutes))) {
        return false;
    }
    typed->has_offset = true;
    typed->offset_s = (hours * HOUR_S + minutes * MINUTE_S) * (is_west ? -1 : 1);
    return *at == '\0' && hours < 24 && minutes < 60;
}

static bool parse_typed(const char *at, struct typed_time *typed)
{
    if (take_word(&at, "today")) {
        typed->day = DAY_TODAY;
    } else if (take_word(&at, "yesterday")) {
        typed->day = DAY_YESTERDAY;
    } else if (take_date(&at, typed)) {
        (void)take_char(&at, 't');
        skip_spaces(&at);
    }
    const bool needs_time = typed->day == DAY_RECENT || isdigit((unsigned char)*at);
    return (!needs_time || take_time_of_day(&at, typed)) && parse_zone(at, typed);
}

/* ---- time zones ---- */

static struct tm local_parts(int64_t seconds)
{
    const time_t time = (time_t)seconds;
    struct tm parts = {.tm_zone = ""};
    (void)localtime_r(&time, &parts);
    return parts;
}

/* Returns what the clocks of the zone showed, in ms, as if the zone were UTC. */
static int64_t wall_time_ms(const struct typed_time *typed, int64_t now_ms)
{
    if (typed->day == DAY_DATE) {
        return typed->date_s * 1000 + typed->day_ms;
    }
    const int64_t day_ms = (int64_t)DAY_S * 1000;
    const int64_t offset_s =
        typed->has_offset ? typed->offset_s : local_parts(now_ms / 1000).tm_gmtoff;
    const int64_t wall_now_ms = now_ms + offset_s * 1000;
    const int64_t today_ms = wall_now_ms / day_ms * day_ms + typed->day_ms;
    const bool is_yesterday =
        typed->day == DAY_YESTERDAY || (typed->day == DAY_RECENT && today_ms > wall_now_ms);
    return today_ms - (is_yesterday ? day_ms : 0);
}

/* Resolves a time in the zone of $TZ. `abbreviation` must be the zone's at that time, or empty. */
static bool resolve_local(int64_t wall_ms, const char *abbreviation, int64_t *ret_ms, char *error,
                          size_t error_size)
{
    const int64_t wall_s = wall_ms / 1000;
    const long offsets[2] = {local_parts(wall_s - DAY_S).tm_gmtoff,
                             local_parts(wall_s + DAY_S).tm_gmtoff};
    size_t count = 0;
    for (size_t i = 0; i < (offsets[0] == offsets[1] ? 1U : 2U); i++) {
        const struct tm parts = local_parts(wall_s - offsets[i]);
        if (parts.tm_gmtoff == offsets[i] &&
            (abbreviation[0] == '\0' || strcasecmp(abbreviation, parts.tm_zone) == 0)) {
            *ret_ms = wall_ms - (int64_t)offsets[i] * 1000;
            count++;
        }
    }
    if (count == 2) {
        return EXPLAINED(false, error, error_size,
                         "that time occurred twice, because the clocks were set back; append "
                         "%s for the first time or %s for the second",
                         offset_text(offsets[0]).text, offset_text(offsets[1]).text);
    }
    return count == 1 ||
           EXPLAINED(false, error, error_size, "%s",
                     abbreviation[0] == '\0'
                         ? "that time did not occur, because the clocks were set forward"
                         : "the local time zone had a different abbreviation at that time; use an "
                           "offset such as +01:00, or a name such as Europe/Berlin");
}

/* The C library takes an unknown zone for UTC, so look for its file. */
static bool zone_exists(const char *name)
{
    const char *directory = getenv("TZDIR");
    char path[512];
    struct stat about;
    const int size = snprintf(path, sizeof path, "%s/%s",
                              directory != NULL ? directory : "/usr/share/zoneinfo", name);
    return size < (int)sizeof path && strchr(name, '.') == NULL && stat(path, &about) == 0 &&
           S_ISREG(about.st_mode);
}

static void set_zone(const char *name)
{
    (void)(name == NULL ? unsetenv("TZ") : setenv("TZ", name, 1));
    tzset();
}

static bool resolve(const struct typed_time *typed, int64_t now_ms, int64_t *ret_ms, char *error,
                    size_t error_size)
{
    tzset();
    if (typed->has_offset) {
        *ret_ms = wall_time_ms(typed, now_ms) - typed->offset_s * 1000;
        return true;
    }
    if (strchr(typed->zone, '/') == NULL) {
        return resolve_local(wall_time_ms(typed, now_ms), typed->zone, ret_ms, error, error_size);
    }
    if (!zone_exists(typed->zone)) {
        return EXPLAINED(false, error, error_size,
                         "unknown time zone; use an offset such as +01:00");
    }
    const char *own = getenv("TZ");
    char *saved = own == NULL ? NULL : memory_copy_string(own);
    set_zone(typed->zone);
    const bool is_valid = resolve_local(wall_time_ms(typed, now_ms), "", ret_ms, error, error_size);
    set_zone(saved);
    free(saved);
    return is_valid;
}

bool time_text_parse(const char *text, uint64_t now_ms, uint64_t *ret_ms, char *error,
                     size_t error_size)
{
    struct typed_time typed = {0};
    int64_t ms = 0;
    skip_spaces(&text);
    if (!parse_without_zone(text, (int64_t)now_ms, &ms)) {
        if (!parse_typed(text, &typed)) {
            return EXPLAINED(false, error, error_size,
                             "invalid time; use a format such as '10m ago', 14:05, '2026-12-28 "
                             "14:05' or 2026-12-28T14:05:30+01:00");
        }
        if (!resolve(&typed, (int64_t)now_ms, &ms, error, error_size)) {
            return false;
        }
    }
    if (ms < 0) {
        return EXPLAINED(false, error, error_size, "that time is before 1970");
    }
    *ret_ms = (uint64_t)ms;
    return true;
}

bool time_text_parse_iso(const char *text, uint64_t *ret_ms)
{
    struct typed_time typed = {0};
    if (!take_date(&text, &typed) || !(take_char(&text, 't') || take_char(&text, ' ')) ||
        !take_time_of_day(&text, &typed) || !parse_zone(text, &typed)) {
        return false;
    }
    const int64_t ms = wall_time_ms(&typed, 0) - typed.offset_s * 1000;
    if (ms < 0 || (!typed.has_offset && typed.zone[0] != '\0')) {
        return false;
    }
    *ret_ms = (uint64_t)ms;
    return true;
}
