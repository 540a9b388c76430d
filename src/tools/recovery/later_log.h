/*
 * The archived log after a backup. Restore does not apply it, because members are restored
 * separately and must get the same state, while an archive may still grow.
 */
#ifndef TOOLS_RECOVERY_LATER_LOG_H
#define TOOLS_RECOVERY_LATER_LOG_H

/* If the backup with this path or URL is in an archive, prints how many writes the log has after
 * it, and the rewind command that includes them; or why that is unknown. */
void later_log_report(const char *backup);

/* If the damaged backup is in an archive, prints the rewind command that does without it. */
void later_log_suggest_fallback(const char *backup);

#endif
