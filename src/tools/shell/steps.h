/* --trace: what servers say they did for each request. */
#ifndef TOOLS_SHELL_STEPS_H
#define TOOLS_SHELL_STEPS_H

struct cli;

/* Lets the servers tell from now on. */
void steps_begin(struct cli *cli);

/* Prints what they have told since the last call. */
void steps_print(struct cli *cli);

#endif
