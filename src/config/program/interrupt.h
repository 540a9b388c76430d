/*
 * Ctrl-C without a signal handler. While SIGINT is blocked, it stays pending, and commands check
 * for it where they wait. So a command can finish in an orderly way and needs no global variable.
 * When SIGINT is unblocked at the end, the process dies of the signal, as its parent expects.
 */
#ifndef CONFIG_PROGRAM_INTERRUPT_H
#define CONFIG_PROGRAM_INTERRUPT_H

#include <stddef.h>
#include <stdint.h>

/* Blocks SIGINT, also in threads that are created from now on. */
void interrupt_hold(void);

/* The same for SIGTERM and SIGHUP as well, which then count as Ctrl-C. */
void interrupt_hold_all(void);

/* Unblocks SIGINT. If Ctrl-C was pressed while it was blocked, the process dies immediately. */
void interrupt_release(void);

/* Whether Ctrl-C was pressed while SIGINT was blocked. */
bool interrupt_pending(void);

/* Discards a pending SIGINT. */
void interrupt_forget(void);

/* Reads a line from a terminal, without its line break. Returns false, with an empty line, after
 * Ctrl-C or at the end of the input. */
bool interrupt_read_line(int terminal, char *line, size_t line_size);

#endif
