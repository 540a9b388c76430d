/* Prints the client activity of all servers. */
#ifndef TOOLS_SHELL_TOP_TOP_OUTPUT_H
#define TOOLS_SHELL_TOP_TOP_OUTPUT_H

#include "tools/shell/output.h"
#include "tools/shell/top/top_report.h"

/* Prints the tables, in at most `lines` lines if that leaves room for a few rows. Names are
 * escaped. */
void top_output_text(FILE *out, const struct top_report *report, size_t lines);

/* Returns the report as JSON, with all rows. */
json_t *top_output_json(struct output *output, const struct top_report *report);

#endif
