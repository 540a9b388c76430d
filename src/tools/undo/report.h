/* What undo prints: the plan, its outcomes, and the commands to run next. */
#ifndef TOOLS_UNDO_REPORT_H
#define TOOLS_UNDO_REPORT_H

#include "config/options.h"
#include "tools/undo/plan.h"

/* Prints the moment, the mistake, and how far the later writes are known. `obstacle` says why the
 * replay is not current. */
void report_plan(const struct plan *plan, const struct notable_write *mistake,
                 const char *obstacle);

/* Prints the counts of a preview, with advice and the command that does the work. */
void report_preview(const struct plan *plan, const struct options *options);

/* Prints the counts after the keys were written. */
void report_result(const struct plan *plan);

/* Prints the user's command with --yes, and with revisions in place of times. */
void report_command(const struct plan *plan, const struct options *options, FILE *out);

#endif
