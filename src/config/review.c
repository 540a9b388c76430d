#include "config/review.h"

#include "base/memory.h"
#include "config/config_file.h"
#include "config/options_internal.h"

#include <stdlib.h>

void findings_done(struct findings *findings)
{
    free(findings->at);
    *findings = (struct findings){0};
}

void findings_add(struct findings *findings, enum finding_level level,
                  const struct options *options, enum option_id id, const char *format, ...)
{
    findings->at =
        memory_make_room(findings->at, findings->count, &findings->capacity, sizeof *findings->at);
    struct review_finding *finding = &findings->at[findings->count++];
    *finding = (struct review_finding){.level = level, .option = id};
    if (id != OPTION_COUNT) {
        char place[CONFIG_PLACE_SIZE];
        options_find_place(options, id, place, sizeof place);
        finding->place_size = (size_t)snprintf(finding->text, sizeof finding->text, "%s: ", place);
    }
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(finding->text + finding->place_size, sizeof finding->text - finding->place_size,
                    format, arguments);
    va_end(arguments);
}

/* Ignores the place, because a line moves when the file is edited. */
static bool contains(const struct findings *findings, const struct review_finding *wanted)
{
    for (size_t i = 0; findings != NULL && i < findings->count; i++) {
        const struct review_finding *one = &findings->at[i];
        if (one->option == wanted->option &&
            strcmp(one->text + one->place_size, wanted->text + wanted->place_size) == 0) {
            return true;
        }
    }
    return false;
}

const struct review_finding *findings_refusal(const struct findings *findings,
                                              const struct findings *tolerated)
{
    const struct review_finding *first = NULL;
    for (size_t i = 0; i < findings->count; i++) {
        const struct review_finding *finding = &findings->at[i];
        if (finding->level == FINDING_DANGER) {
            return finding;
        }
        if (first == NULL && !contains(tolerated, finding)) {
            first = finding;
        }
    }
    return first;
}

int review_tool(const struct options *options, char *const *environment, char *error,
                size_t error_size)
{
    struct findings findings = {0};
    review_values(options, &findings);
    if (environment != NULL) {
        review_variables(options, environment, &findings);
    }
    const struct review_finding *refusal = findings_refusal(&findings, NULL);
    const int err = refusal == NULL ? 0 : KV_ERR_INVALID;
    if (refusal != NULL) {
        (void)snprintf(error, error_size, "%s", refusal->text);
    }
    findings_done(&findings);
    return err;
}

bool review_has_password(const struct options *options)
{
    return options->values[OPTION_REQUIREPASS].text.size > 0 ||
           options_given(options, OPTION_REQUIREPASS_FILE) ||
           options_given(options, OPTION_INITIAL_ADMIN);
}
