/* --trace: prints the steps that the servers report for each request. */
#ifndef TOOLS_SHELL_STEPS_H
#define TOOLS_SHELL_STEPS_H

struct cli;

/* Enables tracing for subsequent requests. */
void steps_begin(struct cli *cli);

/* Prints the steps reported since the last call. */
void steps_print(struct cli *cli);

#endif
