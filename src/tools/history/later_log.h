/*
 * The archived log after a backup. Restore does not apply it, because members are restored
 * separately and must get the same state, while an archive may still grow.
 */
#ifndef TOOLS_HISTORY_LATER_LOG_H
#define TOOLS_HISTORY_LATER_LOG_H

/* If the backup at this path or URL is in an archive, prints how many later writes the log has, and
 * the rewind command that includes them. If that cannot be determined, prints why. `set` is the
 * place of the set that the backup belongs to, or NULL. */
void later_log_report(const char *backup, const char *set);

/* If the damaged backup is in an archive, prints the rewind command that does not need it. */
void later_log_suggest_fallback(const char *backup);

#endif
