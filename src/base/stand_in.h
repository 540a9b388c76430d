/* Recognizes texts that were written in the place of a name, a path or a password by mistake. */
#ifndef BASE_STAND_IN_H
#define BASE_STAND_IN_H

#include "base/bytes.h"

/* Whether the text is no, off, none or a similar word, in any letter case. */
bool stand_in_is_off(struct slice text);

/* Whether the text is a word that turns something on or off. */
bool stand_in_is_switch(struct slice text);

/* Whether the whole text is a template's placeholder that nothing has expanded: ${NAME}, $(NAME),
 * $NAME, %NAME%, {{ name }} or <name>. */
bool stand_in_is_placeholder(struct slice text);

/* Whether any part of the text is such a placeholder. */
bool stand_in_has_placeholder(struct slice text);

#endif
